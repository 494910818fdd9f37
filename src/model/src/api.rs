//! The Pipeline API: the spec that users write, the status that the operator reports, and the names and labels that others rely on.
//!
//! This module does no I/O. The CRDs are generated from [`Pipeline`] and [`ShardedPipeline`], with parts from [`spec`] and
//! [`status`]. [`rule`] holds the validation that the API server runs before the operator sees an object, and [`directive`]
//! decides which directives a custom configuration may contain. Object names are defined only in [`names`], and default
//! images only in [`image`].

pub mod access;
pub mod cert_manager;
#[expect(clippy::duplicated_attributes, reason = "printer columns share types")]
pub mod class;
pub mod condition;
pub mod crd;
pub mod defaults;
pub mod directive;
pub mod discovery;
pub mod external;
pub mod follow;
pub mod gate;
pub mod image;
pub mod label;
pub mod maintenance;
pub mod mover;
pub mod names;
#[expect(
    dead_code,
    unreachable_pub,
    reason = "the derive of KubeSchema repeats the type inside a function"
)]
mod pipeline;
pub mod prometheus;
pub mod quantity;
pub mod reason;
pub mod resolved;
pub mod rights;
pub mod rule;
pub(crate) mod schedule;
pub mod shard;
pub mod shard_backup;
pub mod sharded;
pub mod share;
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
pub mod yaml;

pub use class::PipelineClass;
pub use condition::{ConditionType, Verdict};
pub use crd::crd_yaml;
pub use pipeline::{DataSpec, DukeSpec, Pipeline, PipelineSpec, ServicesSpec};
pub use reason::Reason;
pub use shard::{ShardIdentity, ShardSpec, ShardStatus, ShardStep};
pub use sharded::spec::{ShardedPipeline, ShardedPipelineSpec};
pub use slots::Slots;
pub use spec::{
    Durability, ExporterSpec, PullPolicy,
    auth::{AuthSpec, Discovery, DukeUser},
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
    service::{AdditionalService, ServiceOptions, ServiceTarget},
    storage::{ClaimMetadata, ClaimTemplate, StorageSpec},
    store::StoreSpec,
    tls::{ClientAuth, IssuerRef, Plaintext, TlsSpec},
    user::{PasswordSecret, UserChannels, UserCommands, UserKeys, UserSpec},
};
pub use status::{
    ArchiveGap, ArchivedFlush, BackupStatus, BackupStoreStatus, BindingReference, DataNode,
    ExternalEndpoint, Failover, FailoverKind, FollowStage, FollowStatus, HeldBackup, LastFailover,
    LastMaster, MemoryStatus, Node, Phase, PipelineStatus, RecoverableRange, StoredBackup,
    SyncProgress, Timings, truth::ConditionStatus,
};

/// The API group.
pub const GROUP: &str = "kubernetes.lol";
/// The API version.
pub const VERSION: &str = "v1";
/// The master name under which the Dukes monitor the group and Sentinel clients look it up.
pub const MASTER_NAME: &str = "mymaster";
/// The operator's field manager name for server-side apply, and its `managed-by` value on EndpointSlices.
pub const FIELD_MANAGER: &str = "pipeline-operator";

/// The port of the data servers.
pub const REDIS_PORT: u16 = 6379;
/// The TLS port of the data servers. It differs from the plaintext port so that clients can migrate gradually. A server is
/// always identified by [`REDIS_PORT`], even when it no longer listens there.
pub const REDIS_TLS_PORT: u16 = 6380;
/// The cluster bus port of a shard's servers, with and without TLS.
pub const CLUSTER_BUS_PORT: u16 = 16379;

/// The port on which Dukes serve the Sentinel protocol.
pub const DUKE_PORT: u16 = 26379;
/// A Duke's readiness port, on which it listens only while it has election state for its group.
pub const DUKE_READY_PORT: u16 = 26380;
/// The port on which a data pod's agent answers the kubelet's probes.
pub const AGENT_PORT: u16 = duke_core::settings::AGENT_PORT;
/// The port on which a Duke serves its metrics.
pub const DUKE_METRICS_PORT: u16 = 26382;
/// The port of the metrics exporter.
pub const METRICS_PORT: u16 = 9121;

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::kubernetes::decode::Decode as _;

    #[test]
    fn the_fields_of_a_newer_crd_are_written_back() {
        let mut object = json!(Pipeline::new("shop", PipelineSpec::default()));
        object["status"] = json!(PipelineStatus::default());
        for part in ["/spec", "/spec/pipeline", "/spec/duke", "/status"] {
            object.pointer_mut(part).unwrap()["later"] = json!({ "in": part });
        }
        let pipeline = Pipeline::decode_value(&object).unwrap();
        assert_eq!(json!(pipeline), object);
        assert_eq!(pipeline.status.unwrap().unknown.len(), 1);

        let mut object = json!(ShardedPipeline::new("shop", ShardedPipelineSpec::default()));
        object["status"] = json!({ "conditions": [] });
        for part in ["/spec", "/spec/template", "/status"] {
            object.pointer_mut(part).unwrap()["later"] = json!([part]);
        }
        assert_eq!(
            json!(ShardedPipeline::decode_value(&object).unwrap()),
            object
        );
    }
}
