//! The Pipeline API: what a user may write, what the operator answers, and every name and label
//! that others rely on.
//!
//! Pure data. The CRDs are generated from `resource`, with parts from [`spec`] and [`status`]; [`rule`] holds what the API server
//! checks before the operator ever sees an object, [`directive`] what may stand in a custom
//! configuration. [`names`] is the only place that spells the names of a Pipeline's objects,
//! [`image`] the only one that names an image.

pub mod access;
pub mod cert_manager;
pub mod crd;
pub mod defaults;
pub mod directive;
pub mod discovery;
#[doc(hidden)]
pub mod external;
#[doc(hidden)]
pub mod follow;
pub mod gate;
pub mod image;
pub mod label;
#[doc(hidden)]
pub mod maintenance;
#[doc(hidden)]
pub mod mover;
pub mod names;
pub mod prometheus;
#[doc(hidden)]
pub mod quantity;
mod released;
pub mod resolved;
#[doc(hidden)]
pub mod resource;
pub mod rights;
pub mod rule;
pub(crate) mod schedule;
pub mod shard;
pub mod shard_backup;
pub mod sharded;
pub mod slots;
#[expect(
    unreachable_pub,
    reason = "the derive of KubeSchema repeats the type inside a function"
)]
pub mod spec;
#[expect(
    unreachable_pub,
    reason = "the derive of KubeSchema repeats the type inside a function"
)]
pub mod status;
#[doc(hidden)]
pub mod yaml;

pub use crd::crd_yaml;
pub use released::condition;
pub use shard::{ShardIdentity, ShardSpec, ShardStatus, ShardStep};
pub use slots::Slots;
pub use spec::{
    DataSpec, DukeSpec, Durability, ExporterSpec, Pipeline, PipelineSpec, PullPolicy,
    auth::{AuthSpec, Discovery},
    backup::{BackupSpec, ContinuousSpec},
    binding::{BindingSpec, UserBinding},
    external::{Expose, ExternalSpec, ExternalType},
    follow::{BootstrapSpec, Promote, SourceSentinel, SourceSpec, SourceTls, StandbySpec},
    lifecycle::{Lifecycle, MasterUpdateStrategy, ResizePolicy},
    memory::MemorySpec,
    module::{Module, ModulesSpec},
    monitoring::MonitoringSpec,
    network::{ClientPods, NetworkPolicySpec, NetworkingSpec},
    pod::{DisruptionBudgetSpec, Metadata, PodTemplate},
    service::{AdditionalService, ServiceOptions, ServiceTarget, ServicesSpec},
    storage::{ClaimMetadata, ClaimTemplate, StorageSpec},
    store::StoreSpec,
    tls::{ClientAuth, IssuerRef, Plaintext, TlsSpec},
    user::{PasswordSecret, UserChannels, UserCommands, UserKeys, UserSpec},
};
pub use status::{
    ArchiveGap, ArchivedFlush, BackupStatus, BackupStoreStatus, BindingReference, DataNode,
    ExternalEndpoint, Failover, FailoverKind, FollowStage, FollowStatus, HeldBackup, LastFailover,
    LastMaster, MemoryStatus, Node, Phase, PipelineStatus, RecoverableRange, StoredBackup,
    SyncProgress, Timings,
};

/// The API group.
pub const GROUP: &str = "kubernetes.lol";
/// The API version.
pub const VERSION: &str = "v1";
/// The name of the group that the Dukes watch, as Sentinel clients ask for it.
pub const MASTER_NAME: &str = "mymaster";
/// The manager of fields in server-side apply, and of EndpointSlices.
pub const FIELD_MANAGER: &str = "pipeline-operator";

/// The port of the data servers.
pub const REDIS_PORT: u16 = 6379;
/// The port on which data servers speak TLS. It is another one, so that clients can be moved from one
/// to the other; a server is known by [`REDIS_PORT`], whether or not it still listens there.
pub const REDIS_TLS_PORT: u16 = 6380;
/// The cluster bus port of a shard's servers, with and without TLS.
pub const CLUSTER_BUS_PORT: u16 = 16379;

/// The port on which Dukes speak Sentinel's protocol.
pub const DUKE_PORT: u16 = 26379;
/// The port on which a Duke listens only while it has memory of its group.
pub const DUKE_READY_PORT: u16 = 26380;
/// The port on which the agent beside a data server answers the kubelet.
pub const AGENT_PORT: u16 = duke_core::settings::AGENT_PORT;
/// The port on which a Duke tells its metrics.
pub const DUKE_METRICS_PORT: u16 = 26382;
/// The port of the metrics exporter.
pub const METRICS_PORT: u16 = 9121;
