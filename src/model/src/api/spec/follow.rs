//! Where a Pipeline takes its data from: a backup at creation, or a running server as a standby.

use k8s_openapi::api::core::v1::ResourceRequirements;
use kube::{KubeSchema, core::Rule};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{is_default, pod::PodTemplate, store::StoreSpec};

pub(crate) const ONE_TARGET: &str = "set at most one of backup, time, before and rdb";
pub(crate) const ONE_SOURCE: &str = "set exactly one of address and sentinel";
pub(crate) const RESTORE_UNFINISHED: &str = "cannot be removed while the servers hold a partial restore; \
    correct it, or delete the Pipeline and its PVCs";
pub(crate) const NOT_PROMOTED: &str =
    "cannot be removed before promotion; set spec.standby.promote to WhenFenced or Force first";

/// The data that a new Pipeline starts with.
#[derive(Clone, Debug, Default, Deserialize, KubeSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
#[x_kube(validation = one_target())]
pub struct BootstrapSpec {
    /// The store to read from.
    pub store: StoreSpec,

    /// ID of a backup, or `latest`, to restore without the archive. Excludes `time`, `before` and `rdb`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub backup: Option<String>,

    /// Replay the archive up to an RFC 3339 time. `latest`, the default if no target is set, restores
    /// the end of the archive, or the last backup if that is newer or there is no archive.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub time: Option<String>,

    /// Replay the archive up to just before `REPLICATION_ID:OFFSET`, or before `lastFlush`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub before: Option<String>,

    /// Path of any RDB file within the store.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rdb: Option<String>,

    /// Resources of the restore pod.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub resources: Option<ResourceRequirements>,

    /// Merged over the template of that pod, whose container is `mover`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub pod_template: PodTemplate,
}

/// A Pipeline that replicates from another server until it is promoted.
#[derive(Clone, Debug, Default, Deserialize, JsonSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct StandbySpec {
    /// The server or Sentinel group to follow. Set `address` or `sentinel`.
    pub source: SourceSpec,

    /// When to stop following and accept writes.
    #[serde(default, skip_serializing_if = "is_default")]
    pub promote: Promote,

    /// Where the source's writes ended, as `REPLICATION_ID:OFFSET` for each master. `WhenFenced` then waits for
    /// that position, and does not check the source. Set it only while no client can write there.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 256))]
    pub fenced_at: Vec<String>,

    /// Resources of the link pod, which connects the servers to the source.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub resources: Option<ResourceRequirements>,

    /// Merged over the template of that pod, whose container is `mover`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub pod_template: PodTemplate,
}

/// When to stop following and accept writes. `WhenFenced` waits until the source rejects writes and
/// all of its data has arrived. `Force` promotes now and may lose writes. Defaults to `Never`.
#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
pub enum Promote {
    /// Keep following.
    #[default]
    Never,
    /// Once the source rejects writes and all of its data has arrived.
    WhenFenced,
    /// Now, with the data that has arrived.
    Force,
}

/// The server or Sentinel group that a standby follows.
#[derive(Clone, Debug, Default, Deserialize, Eq, KubeSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
#[x_kube(validation = one_source())]
pub struct SourceSpec {
    /// The source's master, as `host:port`. For a `ShardedPipeline`, also any server of a cluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub address: Option<String>,

    /// The Sentinels that know the source's master and replicas.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sentinel: Option<SourceSentinel>,

    /// A replica of the source to copy from, as `host:port`. Ignored for a cluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replica_address: Option<String>,

    /// Secret with the key `password` and optionally `username`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub secret_name: Option<String>,

    /// Key of the password in that Secret. Defaults to `password`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub password_key: Option<String>,

    /// Connect with TLS. `{}` trusts public CAs.
    #[serde(
        default,
        deserialize_with = "super::null_is_empty",
        skip_serializing_if = "Option::is_none"
    )]
    pub tls: Option<SourceTls>,
}

/// The Sentinels of a source.
#[derive(Clone, Debug, Default, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct SourceSentinel {
    /// Sentinel addresses, as `host:port`.
    #[schemars(length(min = 1, max = 16))]
    pub addresses: Vec<String>,

    /// Name of the monitored master. Defaults to `mymaster`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub master_name: Option<String>,

    /// Secret with the Sentinels' `password` and optionally `username`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub secret_name: Option<String>,

    /// Key of the password in that Secret. Defaults to `password`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub password_key: Option<String>,
}

/// TLS towards a source.
#[derive(Clone, Debug, Default, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct SourceTls {
    /// Secret with the source's `ca.crt`, and optionally a client's `tls.crt` and `tls.key`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub secret_name: Option<String>,

    /// Name that the source's certificate must have. Defaults to any name with `secretName`, else the host.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub server_name: Option<String>,
}

fn one_target() -> Rule {
    let set = ["backup", "time", "before", "rdb"].map(|it| format!("(has(self.{it}) ? 1 : 0)"));
    Rule::new(format!("{} <= 1", set.join(" + "))).message(ONE_TARGET)
}

fn one_source() -> Rule {
    Rule::new("has(self.address) != has(self.sentinel)").message(ONE_SOURCE)
}

pub(in crate::api) fn bootstrap_at_creation() -> Rule {
    Rule::new("!has(self.spec.bootstrap) || has(oldSelf.spec.bootstrap)")
        .field_path(".spec.bootstrap")
        .message("can only be set at creation; restore into a new Pipeline")
}

pub(in crate::api) fn bootstrap_stays() -> Rule {
    stays("bootstrap", "restore").message(RESTORE_UNFINISHED)
}

pub(in crate::api) fn standby_stays() -> Rule {
    stays("standby", "standby").message(NOT_PROMOTED)
}

/// Refuses the removal of a section while its status is under way.
fn stays(spec: &str, status: &str) -> Rule {
    Rule::new(format!(
        "has(self.spec.{spec}) || !has(oldSelf.spec.{spec}) || !has(oldSelf.status) || \
         !has(oldSelf.status.{status}) || oldSelf.status.{status}.stage in ['Pending', 'Promoted']"
    ))
    .field_path(format!(".spec.{spec}"))
}
