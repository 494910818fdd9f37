//! Reports on backups and the archive, and starts the backups that cannot wait for the schedule. Pure.

use self::{archive::Archive, jobs::Backups};
use super::{objects::Changes, situation::Situation, step::Step};
use crate::{
    api::{
        BackupStatus, PipelineStatus,
        condition::{self, ConditionType, Reason, Verdict},
        resolved::Resolved,
    },
    controller::memory::Memory,
    kubernetes::kind::Kind,
};

mod archive;
mod jobs;

/// The replication backlog that lets an archiver restart without a gap, in bytes.
const ARCHIVE_BACKLOG: u64 = 64 << 20;

/// What plans need of `spec.backup`.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct Request {
    /// The store's location.
    pub(crate) store: String,
    pub(crate) is_suspended: bool,
    pub(crate) is_hibernated: bool,
    /// The archiver's interval, if there is an archive.
    pub(crate) interval_seconds: Option<u16>,
}

impl Request {
    pub(crate) fn of(resolved: &Resolved) -> Option<Self> {
        let backup = resolved.backup.as_ref()?;
        Some(Self {
            store: backup.store.location(),
            is_suspended: backup.suspend,
            is_hibernated: resolved.lifecycle.hibernated,
            interval_seconds: backup.interval_seconds,
        })
    }

    /// The smallest replication backlog to derive, where the memory budget allows it.
    pub(crate) fn backlog_floor(&self) -> u64 {
        self.interval_seconds.map_or(0, |_| ARCHIVE_BACKLOG)
    }
}

/// Sets `status.backup`, `BackedUp` and `Archiving`, and returns the Jobs to create or delete.
pub(super) fn settle(
    now: &Situation<'_>,
    changes: &Changes,
    status: &mut PipelineStatus,
    memory: &mut Memory,
) -> Vec<Step> {
    // Each Job has a new name and is never written again.
    memory.written.retain(|id, _| id.kind != Kind::Job);
    let request = now.wanted.backup.as_ref();
    let before = status.backup.take();
    status.backup = request.map(|Request { store, .. }| {
        let same = before.filter(|it| it.store == *store);
        same.unwrap_or_else(|| BackupStatus {
            store: store.clone(),
            ..BackupStatus::default()
        })
    });
    let (mut steps, mut verdicts) = (Vec::new(), Vec::new());
    if let Some((request, stored)) = request.zip(status.backup.as_mut())
        && !request.is_hibernated
    {
        let archive = Archive::observe(now, request, stored, memory);
        let backups = Backups::observe(now, request, stored);
        steps = backups.steps(archive.as_ref(), changes);
        verdicts.push(backups.verdict(memory));
        verdicts.extend(archive.map(|it| it.verdict));
    }
    for kind in [ConditionType::BackedUp, ConditionType::Archiving] {
        if !verdicts.iter().any(|verdict| verdict.kind == kind) {
            status.conditions.retain(|it| it.type_ != kind.as_str());
        }
    }
    let (generation, time) = (now.seen.spec_generation, now.seen.time);
    condition::merge(&mut status.conditions, &verdicts, generation, time);
    steps
}

fn verdict(kind: ConditionType, (reason, message): (Reason, String)) -> Verdict {
    Verdict {
        kind,
        truth: (reason == Reason::AsWanted).into(),
        reason,
        message,
    }
}
