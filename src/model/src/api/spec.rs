//! The parts of a Pipeline's spec.
//!
//! Every field has a default, so that `spec: {}` is a whole Pipeline. Defaults that may change with
//! the operator's version (images, resources) are not written into the schema: they would stick to
//! stored objects. Checks that need one field stand beside it; their texts are in [`rule`](super::rule).

use k8s_openapi::api::core::v1::{EnvVar, ResourceRequirements};
use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, Serialize};

pub mod auth;
pub mod backup;
pub mod binding;
pub mod external;
pub mod follow;
pub mod lifecycle;
pub mod memory;
pub mod module;
pub mod monitoring;
pub mod network;
pub mod pod;
pub mod service;
pub mod storage;
pub mod store;
pub mod tls;
pub mod user;

/// Which writes survive the loss of the master. With `Async`, a partitioned master keeps accepting
/// writes, which a failover discards. `Bounded` fences it, typically within a second. `Acked` also
/// keeps every write that half of the data pods, rounded down, acknowledged as replicas (`WAIT`);
/// it needs two data pods. `AckedDurable` keeps writes acknowledged on disk (`WAITAOF`) even if all
/// pods fail; it also needs volumes and Redis 7.2. `Synchronous` holds every reply until those
/// replicas have the write, so clients need no `WAIT`; it needs three data pods. Defaults to
/// `Bounded`, or `Async` with one data pod.
#[derive(Clone, Copy, Debug, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
pub enum Durability {
    /// It takes them. They are lost when the others have made another one.
    Async,
    /// They wait when neither a majority of the Dukes nor all replicas stand by the master, 0.7 s after
    /// it was cut off at most. So they do where a majority of the Dukes is lost together with a replica,
    /// until there is one again. No replica that is seconds behind is promoted while another pod, also the
    /// lost master, may come back with more.
    Bounded,
    /// The same as `Bounded`; and no write is lost that a majority of the data pods has, the master among
    /// them. If too many pods are lost at once to be sure of that, nobody takes the master's place before
    /// enough of them are back as they were, or a person accepts the loss.
    Acked,
    /// The same of writes that are on the disks of a majority. They outlive the loss of all pods at once,
    /// too, if the master's volume is left. Servers keep an append-only file, and write it with each write
    /// unless `customConfig` says `appendfsync everysec`.
    AckedDurable,
    /// Like `Acked`, and each agent holds replies until a majority of the data pods has the writes
    /// behind them. Without enough replicas, the master stops answering.
    Synchronous,
}

impl Durability {
    /// Whether clients rely on writes that were confirmed to them.
    #[must_use]
    pub fn is_confirmed(self) -> bool {
        matches!(self, Self::Acked | Self::AckedDurable | Self::Synchronous)
    }

    /// How many of so many data pods have to be heard so that no write is lost that clients had confirmed: all but half of
    /// them, rounded down. 0 where nobody relies on that.
    #[must_use]
    pub fn witnesses(self, pods: usize) -> usize {
        if self.is_confirmed() {
            pods.div_ceil(2)
        } else {
            0
        }
    }

    /// What becomes of writes at a master that is cut off.
    #[must_use]
    pub fn when_cut_off(self) -> duke_core::settings::Durability {
        match self {
            Self::Async => duke_core::settings::Durability::Async,
            Self::Bounded | Self::Acked | Self::AckedDurable | Self::Synchronous => {
                duke_core::settings::Durability::Bounded
            }
        }
    }
}

/// A `redis_exporter` sidecar.
#[derive(Clone, Debug, Default, Deserialize, JsonSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ExporterSpec {
    /// Run the exporter.
    #[serde(default)]
    pub enabled: bool,

    /// Exporter image. Defaults to `docker.io/oliver006/redis_exporter:v1.86.0`, or the operator's
    /// `--exporter-image`.
    #[schemars(length(min = 1, max = 512))]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub image: Option<String>,

    /// Image pull policy. Defaults to `IfNotPresent`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub image_pull_policy: Option<PullPolicy>,

    /// Resources of the exporter container. Defaults to requests of 10m CPU and 24Mi.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub resources: Option<ResourceRequirements>,

    /// Omit the exporter's liveness probe, which can fail under heavy load. Defaults to `false`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub disable_probes: bool,

    /// Exporter arguments. The operator sets addresses and credentials; the exporter's user cannot
    /// read keys.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub args: Vec<String>,

    /// Additional environment variables.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub env: Vec<EnvVar>,
}

/// Image pull policy. Defaults to `IfNotPresent`.
#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
pub enum PullPolicy {
    /// At every start.
    Always,
    /// When the node does not have it.
    #[default]
    IfNotPresent,
    /// Never; the image must be on the node.
    Never,
}

impl PullPolicy {
    /// The word in a pod's specification.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Always => "Always",
            Self::IfNotPresent => "IfNotPresent",
            Self::Never => "Never",
        }
    }
}

pub(super) fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

fn yes() -> bool {
    true
}

/// Reads `null` as `{}`. That is what server-side apply leaves of an object that a manifest still has, but without the
/// fields it had before, and `{}` asks for protection.
pub(super) fn null_is_empty<'de, D, T>(deserializer: D) -> Result<Option<T>, D::Error>
where
    D: Deserializer<'de>,
    T: Default + Deserialize<'de>,
{
    let read = Option::<T>::deserialize(deserializer)?;
    Ok(Some(read.unwrap_or_default()))
}
