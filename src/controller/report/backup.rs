//! Events about backups and the archive. Pure.

use kube::runtime::events::EventType;

use crate::api::{
    FollowStage, PipelineStatus,
    condition::{ConditionType, Reason},
};

/// Reasons that are routine, or that already raise an event for every condition.
const SKIPPED: [Reason; 5] = [
    Reason::AsWanted,
    Reason::AwaitingBackup,
    Reason::Blocked,
    Reason::NotYet,
    Reason::PodsStuck,
];

/// The type, reason and note of each event that a change of status causes.
pub(super) fn events<'a>(
    before: &PipelineStatus,
    after: &'a PipelineStatus,
) -> Vec<(EventType, &'a str, String)> {
    let newest =
        |status: &PipelineStatus| Some(status.backup.as_ref()?.backups.first()?.id.clone());
    let added = newest(after).filter(|id| Some(id) != newest(before).as_ref());
    let completed = added.map(|id| {
        (
            EventType::Normal,
            "BackupCompleted",
            format!("backup {id} is verified"),
        )
    });
    let kinds = [ConditionType::BackedUp, ConditionType::Archiving].map(ConditionType::as_str);
    let problems = after.conditions.iter().filter(|it| {
        let mut formers = before.conditions.iter();
        kinds.contains(&it.type_.as_str())
            && !SKIPPED.map(Reason::as_str).contains(&it.reason.as_str())
            && !formers.any(|former| former.type_ == it.type_ && former.reason == it.reason)
    });
    let warnings = problems.map(|it| (EventType::Warning, it.reason.as_str(), it.message.clone()));
    let is_restored = |status: &PipelineStatus| {
        status
            .restore
            .as_ref()
            .is_some_and(|it| it.stage == FollowStage::Promoted)
    };
    let restore = after
        .restore
        .iter()
        .filter(|_| is_restored(after) && !is_restored(before));
    let omitted = restore.flat_map(|it| &it.findings);
    let omitted = omitted.map(|note| (EventType::Warning, "RestoreIncomplete", note.clone()));
    completed
        .into_iter()
        .chain(warnings)
        .chain(omitted)
        .collect()
}
