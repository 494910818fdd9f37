//! Reports in the condition `Restored` that a group started from volumes whose data is older than its backups. Pure.
//!
//! A backup Job or the archiver detects that. The report stays until one of them succeeds or the spec has no backups, because a pod that
//! fails or restarts shows nothing about the store.

use pipeline_mover_api::fork;

use crate::{
    api::{ConditionType, Reason, Verdict},
    controller::plan::input::view::GroupView,
};

/// The verdict on `Restored`, given those on `BackedUp` and `Archiving`. `None` leaves the condition as it is.
pub(super) fn verdict(now: &GroupView<'_>, verdicts: &[Verdict]) -> Option<Verdict> {
    let (kind, status) = (ConditionType::Restored, &now.observed.status);
    status.restore.as_ref()?.history.as_ref()?;
    let reported = verdicts.iter().find(|it| fork::is_outdated(&it.message));
    let state = if let Some(reported) = reported {
        (Reason::ExistingData, reported.message.clone())
    } else {
        let mut conditions = status.conditions.iter();
        let before =
            conditions.find(|it| it.type_ == kind.as_str() && fork::is_outdated(&it.message))?;
        // A mover that fails or restarts shows nothing about the store.
        let is_resolved =
            verdicts.is_empty() || verdicts.iter().any(|it| it.reason == Reason::AsWanted);
        if is_resolved {
            let message = "the group has kept the data on its volumes, so nothing was restored";
            (Reason::AsWanted, message.to_owned())
        } else {
            (Reason::ExistingData, before.message.clone())
        }
    };
    Some(super::verdict(kind, state))
}
