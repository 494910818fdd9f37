//! The types that make up a Pipeline's spec.
//!
//! Every field has a default, so `spec: {}` is a complete Pipeline. Defaults that may change with the operator's version, such as
//! images and resources, are not in the schema, because the API server would persist them in stored objects. Validation rules for
//! a single field are attached to that field, and defined in [`rule`](super::rule) or next to its type.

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
pub mod written;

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
    /// Whether the class promises to keep writes that replicas have confirmed.
    #[must_use]
    pub fn is_confirmed(self) -> bool {
        matches!(self, Self::Acked | Self::AckedDurable | Self::Synchronous)
    }

    /// How many of `pods` data pods must respond so that at least one has every confirmed write: half of them, rounded up.
    /// Returns 0 for classes without that promise.
    #[must_use]
    pub fn witnesses(self, pods: usize) -> usize {
        if self.is_confirmed() {
            pods.div_ceil(2)
        } else {
            0
        }
    }

    /// The Duke setting that decides whether a partitioned master keeps accepting writes.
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
    /// The value of `imagePullPolicy` in a pod spec.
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

/// Reads `null` as `{}`. Server-side apply leaves `null` when a manifest keeps an object but drops all of its fields.
/// Reading that as absent would turn off the protection that `{}` enables.
pub(super) fn null_is_empty<'de, D, T>(deserializer: D) -> Result<Option<T>, D::Error>
where
    D: Deserializer<'de>,
    T: Default + Deserialize<'de>,
{
    let read = Option::<T>::deserialize(deserializer)?;
    Ok(Some(read.unwrap_or_default()))
}
