//! The parts of a `ShardedPipeline`'s plan: writes to the API server, commands to masters, and events. Pure data.

use std::time::Duration;

use kube::ResourceExt as _;

use crate::{
    api::{
        Pipeline, Reason,
        sharded::{MigrationStep, ShardedPipelineStatus, StepStage},
    },
    sharded::observation::Notes,
};

/// The decisions of one reconcile.
#[derive(Clone, Debug, Default)]
pub(in crate::sharded) struct Plan {
    /// Written first. Nothing else happens if that fails.
    pub(in crate::sharded) status: ShardedPipelineStatus,
    /// Published once the status is written.
    pub(in crate::sharded) notices: Vec<Notice>,
    /// Whether the shared objects may be written.
    pub(in crate::sharded) writes_shared: bool,
    /// The shards that this plan deletes. They get no update.
    pub(super) deleted: Vec<u16>,
    /// Independent of each other.
    pub(in crate::sharded) writes: Vec<Write>,
    /// In order, up to the first failure.
    pub(in crate::sharded) commands: Vec<Command>,
    /// Remembered if all commands succeed.
    pub(in crate::sharded) notes: Notes,
    /// Whether the plan waits before it repeats a migration.
    pub(in crate::sharded) is_backing_off: bool,
    pub(in crate::sharded) requeue: Duration,
}

/// An event.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(in crate::sharded) struct Notice {
    pub(in crate::sharded) reason: Reason,
    pub(in crate::sharded) note: String,
}

impl Notice {
    pub(super) fn new(reason: Reason, note: String) -> Self {
        Self { reason, note }
    }
}

/// A request to the API server.
#[derive(Clone, Debug, PartialEq)]
pub(in crate::sharded) enum Write {
    Create(Box<Pipeline>),
    Update(Box<Pipeline>),
    /// Replaces a shard's status, unless that has changed since.
    ReportLoss(Box<Pipeline>),
    Delete {
        shard: String,
        uid: String,
    },
    Switchover {
        shard: String,
        pod: String,
    },
    MarkClaim {
        claim: String,
        record: String,
    },
    DeleteClaim {
        claim: String,
        uid: String,
    },
    RemoveDecision,
}

impl Write {
    /// The label of the metric.
    pub(in crate::sharded) fn name(&self) -> &'static str {
        match self {
            Self::Create(_) => "CreateShard",
            Self::Update(_) => "UpdateShard",
            Self::ReportLoss(_) => "ReportShardLoss",
            Self::Delete { .. } => "DeleteShard",
            Self::Switchover { .. } => "SpreadMaster",
            Self::MarkClaim { .. } => "RecordSlotMap",
            Self::DeleteClaim { .. } => "DeleteShardClaim",
            Self::RemoveDecision => "RemoveSlotOwner",
        }
    }

    pub(in crate::sharded) fn target(&self) -> String {
        match self {
            Self::Create(shard) | Self::Update(shard) | Self::ReportLoss(shard) => {
                format!("Pipeline/{}", shard.name_any())
            }
            Self::Delete { shard, .. } | Self::Switchover { shard, .. } => {
                format!("Pipeline/{shard}")
            }
            Self::MarkClaim { claim, .. } | Self::DeleteClaim { claim, .. } => {
                format!("PersistentVolumeClaim/{claim}")
            }
            Self::RemoveDecision => "the annotations".to_owned(),
        }
    }

    /// The event for a write that succeeded.
    pub(in crate::sharded) fn notice(&self) -> Option<Notice> {
        let (reason, note) = match self {
            Self::Create(shard) => (
                Reason::ShardCreated,
                format!("Created {}", shard.name_any()),
            ),
            Self::Delete { shard, .. } => (
                Reason::ShardDeleted,
                format!("Deleted {shard}, which has no slots left"),
            ),
            Self::Switchover { shard, pod } => (
                Reason::MasterSpread,
                format!("Requested a switchover of {shard} to {pod}, whose node has fewer masters"),
            ),
            Self::Update(_)
            | Self::ReportLoss(_)
            | Self::MarkClaim { .. }
            | Self::DeleteClaim { .. }
            | Self::RemoveDecision => return None,
        };
        Some(Notice::new(reason, note))
    }
}

/// A command to the masters of the numbered shards.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(in crate::sharded) enum Command {
    /// Gives the target the function libraries that it lacks. With `replaces`, the source's versions win.
    CopyFunctions {
        source: u16,
        target: u16,
        replaces: bool,
    },
    /// Makes a cache evict about this much.
    Evict {
        shard: u16,
        bytes: u64,
    },
    /// Starts the copy, held before the cut-over.
    Start(MigrationStep),
    /// Lifts the hold.
    Release(u16),
    /// Sets the hold again. It fails if the source has passed it.
    Hold(u16),
    Cancel(u16),
    /// Withdraws the source's login from the target.
    Revoke {
        source: u16,
        target: u16,
    },
    Save(u16),
    /// Returns once the AOF on disk has the keys.
    AwaitFsync(u16),
    /// Writes the step into the status, now that the commands before this one have succeeded.
    Record(Option<MigrationStep>),
}

impl Command {
    /// The label of the metric.
    pub(in crate::sharded) fn name(&self) -> &'static str {
        match self {
            Self::CopyFunctions { .. } => "CopyFunctions",
            Self::Evict { .. } => "EvictKeys",
            Self::Start(_) => "StartMigration",
            Self::Release(_) => "CutOver",
            Self::Hold(_) => "PostponeCutOver",
            Self::Cancel(_) => "CancelMigration",
            Self::Revoke { .. } => "RevokeMigration",
            Self::Save(_) => "SaveMovedSlots",
            Self::AwaitFsync(_) => "AwaitFsync",
            Self::Record(_) => "RecordMigration",
        }
    }
}

/// Carries out [`Command::Record`] on a status.
pub(in crate::sharded) fn record_step(
    status: &mut ShardedPipelineStatus,
    step: Option<MigrationStep>,
) {
    let Some((resharding, map)) = status.resharding.as_mut().zip(status.slot_map.as_mut()) else {
        return;
    };
    let before = std::mem::replace(&mut resharding.step, step);
    // The copies of the map include an open cut-over.
    map.version += i64::from(before.is_some_and(|it| it.stage == StepStage::CuttingOver));
}

/// Why the slots are not where the spec wants them.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(super) struct Delay {
    /// The reason of the condition `Resharding`.
    pub(super) reason: Reason,
    pub(super) message: String,
}

impl Delay {
    pub(super) fn new(reason: Reason, message: String) -> Self {
        Self { reason, message }
    }

    /// Whether it lasts until a user acts.
    pub(super) fn needs_user(&self) -> bool {
        ![Reason::MovingSlots, Reason::Waiting].contains(&self.reason)
    }
}
