//! Reports on backups and the archive, and starts the backups that cannot wait for the schedule. Pure.

use jiff::SignedDuration;

use self::{archive::Archive, jobs::Backups};
use super::{mode::Activity, objects::Changes, situation::Situation, step::Step};
use crate::{
    api::{BackupStatus, ConditionType, Reason, Verdict, resolved::Resolved},
    controller::memory::Memory,
    kubernetes::kind::Kind,
};

mod archive;
mod jobs;
mod lost_node;
mod outdated;

/// What plans need of `spec.backup`.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct Request {
    /// The store's location.
    pub(crate) store: String,
    pub(crate) is_suspended: bool,
    /// The age that the newest backup reaches at most while the schedule is kept. A suspended schedule has none.
    pub(crate) age_max: Option<SignedDuration>,
    /// The archiver's interval, if there is an archive.
    pub(crate) interval_seconds: Option<u16>,
}

impl Request {
    pub(crate) fn of(resolved: &Resolved) -> Option<Self> {
        let backup = resolved.backup.as_ref()?;
        Some(Self {
            store: backup.store.location(),
            is_suspended: backup.suspend,
            age_max: backup.age_max.filter(|_| !backup.suspend),
            interval_seconds: backup.interval_seconds,
        })
    }
}

/// The decisions about backups.
#[derive(Debug, Default)]
pub(crate) struct Outcome {
    /// The next value of `status.backup`.
    pub(super) status: Option<BackupStatus>,
    /// `BackedUp` and `Archiving`, where the spec has them, and `Restored` for a group with outdated data.
    pub(super) verdicts: Vec<Verdict>,
    /// The Jobs to create or delete, and the mover pods to replace.
    pub(super) steps: Vec<Step>,
}

pub(super) fn settle(now: &Situation<'_>, changes: &Changes, memory: &mut Memory) -> Outcome {
    // Each Job has a new name and is never written again.
    memory.written.retain(|id, _| id.kind != Kind::Job);
    let mut outcome = Outcome {
        steps: lost_node::steps(now, memory),
        ..Outcome::default()
    };
    let Some(request) = &now.wanted.backup else {
        outcome.verdicts.extend(outdated::verdict(now, &[]));
        return outcome;
    };
    let before = now.seen.status.backup.clone();
    let before = before.filter(|it| it.store == request.store);
    let stored = outcome
        .status
        .insert(before.unwrap_or_else(|| BackupStatus {
            store: request.store.clone(),
            ..BackupStatus::default()
        }));
    if now.mode().activity != Activity::Hibernating {
        // The archive's ranges depend on the held backups.
        let backups = Backups::observe(now, request, stored);
        let archive = Archive::observe(now, request, stored, memory);
        outcome
            .steps
            .extend(backups.steps(archive.as_ref(), changes));
        outcome.verdicts.push(backups.verdict(memory));
        outcome.verdicts.extend(archive.map(|it| it.verdict));
        let restored = outdated::verdict(now, &outcome.verdicts);
        outcome.verdicts.extend(restored);
    }
    outcome
}

fn verdict(kind: ConditionType, (reason, message): (Reason, String)) -> Verdict {
    Verdict {
        kind,
        truth: (reason == Reason::AsWanted).into(),
        reason,
        message,
    }
}
