//! How a group's pods keep their data, and how they may be replaced.

use crate::api::Pipeline;

/// How pods keep their data, and how they may be replaced.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct PodsRequirements {
    /// Set if the spec has no Dukes. The first stage of a plan then adds the borrowed pods to both numbers.
    pub(crate) one_pod: Option<OnePod>,
    /// Whether a data pod keeps its data across a clean restart.
    pub(crate) persists: bool,
    /// Which changes the operator may make, and how.
    pub(crate) lifecycle: crate::api::Lifecycle,
}

/// The decisions for a spec with `duke.replicas: 0`.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
#[expect(clippy::struct_excessive_bools, reason = "independent decisions")]
pub(crate) struct OnePod {
    /// Whether the pod may be evicted although the group has borrowed nothing yet.
    pub(crate) is_evictable: bool,
    /// Whether the pod may go only after a replica is in sync.
    pub(crate) waits_for_replica: bool,
    /// Why the group borrows one now, as a clause.
    pub(crate) need: Option<String>,
    /// Whether it needs a Duke for that, or for a restore or standby.
    pub(crate) needs_duke: bool,
    /// Whether the spec names `emptyDir`, rather than omitting the storage.
    pub(crate) is_ephemeral: bool,
}

impl OnePod {
    /// The state before the first stage of a plan.
    pub(crate) fn of(pipeline: &Pipeline) -> Self {
        let storage = pipeline.spec.pipeline.storage.as_ref();
        Self {
            is_ephemeral: storage.is_some_and(|it| it.empty_dir.is_some()),
            ..Self::default()
        }
    }
}
