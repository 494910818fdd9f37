//! The resolved form of `spec.bootstrap`, `spec.standby` and `spec.readOnly`.
//!
//! During a restore or as a standby, a group has no master and "follows": its servers replicate from a mover pod.

#![expect(missing_docs, reason = "the remaining names explain themselves")]

use pipeline_mover_api::{Position, restore::Target};

use super::{
    ConditionType, FollowStatus, PipelineStatus, Promote, SourceSpec, StoreSpec, mover::Task,
};

/// The value of `accept-data-loss` that lets a restore or a standby overwrite existing data.
pub const REPLACE: &str = "replace";

/// The `source` in `status.restore` of a group without `restoreWhenEmpty` that began with the data on its volumes.
pub const RETAINED: &str = "retained PVCs";

/// Why edits of a promoted `spec.standby` have no effect, and the remedy.
pub const SPENT_STANDBY: &str = "spec.standby is ignored because the group was promoted; remove it, and to follow a source \
                                 again, add it in a second change";

/// The entry of `status.waitingFor` while a promotion lacks only the fence. The plugin waits for this exact text.
pub const AWAITS_FENCE: &str = "waiting for the source to be fenced: set spec.readOnly on a source Pipeline, or \
                                       min-replicas-to-write 999 on every server of another source";

/// The restore, standby and write fence that a spec requests.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Request {
    /// Where the servers take their data from. Absent once the group is promoted.
    pub origin: Option<Box<Origin>>,
    /// Whether the spec has `standby`, even a promoted one.
    pub has_standby: bool,
    /// The last writes of the source's masters, if the spec names them.
    pub fenced_at: Vec<Position>,
    pub read_only: bool,
    /// Set if the origin is the store of `spec.backup`, with the purpose of reading it.
    pub own_store: Option<OwnStore>,
    /// Whether `spec.bootstrap` has yet to run.
    pub has_bootstrap: bool,
    /// The settings of `spec.backup` that concern restores.
    pub backup: Option<BackupLink>,
}

/// What a restore does with the store of `spec.backup`.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum OwnStore {
    /// It looks for data that is newer than `spec.bootstrap`.
    Check,
    /// It takes the store over and restores its newest state.
    Restore,
}

/// The settings of `spec.backup` that affect restores.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct BackupLink {
    /// The store's location.
    pub store: String,
    /// The Pipeline's namespace, which with its name identifies its backups.
    pub namespace: String,
    pub restores_when_empty: bool,
    /// Whether the group may take over the store from a previous Pipeline. A group that started empty without checking the
    /// store may not, because it would expire backups that a user still needs.
    pub inherits: bool,
    /// Identifies the data that the group found on its volumes and kept instead of restoring. The movers compare it with the store.
    pub kept_data: Option<String>,
    /// Whether the group has found such data, which is not recorded yet. No mover may run until it is.
    pub awaits_kept_data: bool,
}

/// Where the servers of a group without a master take their data from.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Origin {
    Restore(StoreSpec, Target),
    Standby(SourceSpec, Promote),
}

impl Origin {
    /// The mover that the servers replicate from.
    #[must_use]
    pub fn task(&self) -> Task {
        match self {
            Self::Restore(..) => Task::Restore,
            Self::Standby(..) => Task::Link,
        }
    }

    /// The condition that reports the progress.
    #[must_use]
    pub fn condition(&self) -> ConditionType {
        match self {
            Self::Restore(..) => ConditionType::Restored,
            Self::Standby(..) => ConditionType::Following,
        }
    }

    /// The section of the spec.
    #[must_use]
    pub fn field(&self) -> &'static str {
        match self {
            Self::Restore(..) => "spec.bootstrap",
            Self::Standby(..) => "spec.standby",
        }
    }

    /// The recorded progress.
    #[must_use]
    pub fn progress<'a>(&self, status: &'a PipelineStatus) -> Option<&'a FollowStatus> {
        match self {
            Self::Restore(..) => status.restore.as_ref(),
            Self::Standby(..) => status.standby.as_ref(),
        }
    }
}

/// The restore or standby that has begun to change the servers and is not promoted yet.
#[must_use]
pub fn under_way(status: &PipelineStatus) -> Option<(Task, &FollowStatus)> {
    let restore = status.restore.as_ref().map(|it| (Task::Restore, it));
    let standby = status.standby.as_ref().map(|it| (Task::Link, it));
    let mut both = restore.into_iter().chain(standby);
    both.find(|(_, progress)| progress.stage.is_under_way())
}
