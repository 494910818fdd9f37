//! How the operator applies changes to running pods.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// How new CPU and memory values are applied. `InPlace` resizes running pods, and falls back to a
/// rolling update. Defaults to `InPlace`.
#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
pub enum ResizePolicy {
    /// Resize running pods where the cluster can.
    #[default]
    InPlace,
    /// Always replace the pods.
    Restart,
}

/// With `Supervised`, a rolling update stops before the master until you request a switchover.
/// Defaults to `Unsupervised`.
#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
pub enum MasterUpdateStrategy {
    /// The operator requests the switchover.
    #[default]
    Unsupervised,
    /// A user requests the switchover.
    Supervised,
}

/// The resolved settings that control which changes the operator may make, and how.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Lifecycle {
    /// Whether workloads, pods and volumes are left as they are.
    pub paused: bool,
    /// Whether the group should have no pods.
    pub hibernated: bool,
    /// Whether a failed master is replaced without a request.
    pub automatic_failover: bool,
    /// How new CPU and memory values are applied.
    pub resize_policy: ResizePolicy,
    /// How a rolling update treats the master.
    pub master_update: MasterUpdateStrategy,
    /// The size of each PVC, as a quantity. `None` without PVCs.
    pub volume_size: Option<String>,
    /// The storage class of the PVCs, if the spec names one.
    pub volume_class: Option<String>,
}

impl Default for Lifecycle {
    fn default() -> Self {
        Self {
            paused: false,
            hibernated: false,
            automatic_failover: true,
            resize_policy: ResizePolicy::default(),
            master_update: MasterUpdateStrategy::default(),
            volume_size: None,
            volume_class: None,
        }
    }
}
