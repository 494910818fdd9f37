//! Reports on backups and the archive, and starts the backups that cannot wait for the schedule. Pure.

use self::{archive::Archive, jobs::Backups};
use super::{
    input::{mode::Activity, view::GroupView},
    objects::Changes,
    step::Step,
};
use crate::{
    api::{BackupStatus, ConditionType, Reason, Verdict},
    controller::state::{BackupState, ObjectsState, Outcomes},
    kubernetes::kind::Kind,
};

mod archive;
mod jobs;
mod lost_node;
mod outdated;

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

pub(super) fn settle(
    now: &GroupView<'_>,
    changes: &Changes,
    state: &mut BackupState,
    objects_state: &mut ObjectsState,
    outcomes: &Outcomes,
) -> Outcome {
    // Each Job has a new name and is never written again.
    objects_state.written.retain(|id, _| id.kind != Kind::Job);
    let mut outcome = Outcome {
        steps: lost_node::steps(now, state),
        ..Outcome::default()
    };
    let Some(request) = &now.desired.backup else {
        outcome.verdicts.extend(outdated::verdict(now, &[]));
        return outcome;
    };
    let before = now.observed.status.backup.clone();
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
        let archive = Archive::observe(now, request, stored, state);
        outcome
            .steps
            .extend(backups.steps(archive.as_ref(), changes));
        outcome.verdicts.push(backups.verdict(outcomes));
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
