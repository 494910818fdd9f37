//! Decides how a group without data uses its own backup store, that of `spec.backup`. Pure.
//!
//! With `restoreWhenEmpty`, the group restores from that store instead of starting empty. Otherwise, a restore from `spec.bootstrap`
//! waits for a user if the store has newer data of this Pipeline, so that a recreated group does not return to outdated data unnoticed.

use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use pipeline_mover_api::{Cause, restore::Coverage};

use super::{
    restore,
    source::{Finding, silent_mover},
};
use crate::{
    api::{
        BackupStoreStatus, FollowStage, FollowStatus, Reason,
        follow::{BackupLink, Origin, OwnStore, REPLACE},
        label::ACCEPT_DATA_LOSS,
        mover::Task,
    },
    controller::plan::{
        input::view::GroupView,
        master::seeding::Seeding,
        step::{Action, ApiRequest},
    },
    redis_client::node::Role,
};

/// The progress with which a group begins to restore itself, in place of a bootstrap from empty servers.
pub(super) fn recovery(now: &GroupView<'_>, seeding: &Seeding) -> Option<FollowStatus> {
    let request = &now.desired.master.follow;
    let link = request
        .backup
        .as_ref()
        .filter(|it| it.restores_when_empty)?;
    let Seeding::Steps(steps) = seeding else {
        return None;
    };
    let begins = steps
        .iter()
        .any(|step| matches!(step.action, Action::Api(ApiRequest::RecordSeed { .. })));
    let status = &now.observed.status;
    // The data for which the restore was skipped can belong to pods of a former Pipeline, and go with them.
    let was_skipped = status
        .restore
        .as_ref()
        .is_some_and(|it| it.backup_store.is_none());
    let is_due = match request.own_store {
        Some(_) => now.stage().is_none(),
        None => request.origin.is_none() && (status.last_master.is_some() || was_skipped),
    };
    let mut reports = now
        .observed
        .data
        .iter()
        .filter_map(|pod| pod.answer.given());
    let is_empty = reports.all(|it| it.keys == 0 && it.role != Role::Master);
    (begins && is_due && is_empty).then(|| FollowStatus {
        stage: FollowStage::Demoting,
        backup_store: Some(as_source(link)),
        ..FollowStatus::default()
    })
}

/// Records what the restore pod found in the store. `None` if the servers are to copy from that pod.
pub(super) fn settle(now: &GroupView<'_>, progress: &mut FollowStatus) -> Option<Finding> {
    let request = &now.desired.master.follow;
    let Some((purpose, link)) = request.own_store.zip(request.backup.as_ref()) else {
        progress.backup_store.take_if(|it| it.is_source);
        return None;
    };
    let store = &link.store;
    let report = restore::report(now, store);
    let failure = report.as_ref().and_then(|it| it.failure.as_ref());
    let cause = failure.map(|it| it.cause);
    let is_empty = cause == Some(Cause::BackupNotFound);
    let has_data = now
        .servers()
        .any(|(_, it)| it.keys > 0 || it.role == Role::Master);
    let skipped = |backup_store, why: String| {
        let progress = FollowStatus {
            stage: FollowStage::Promoted,
            backup_store,
            ..FollowStatus::default()
        };
        (
            progress,
            (Reason::AsWanted, format!("{why}, so nothing was restored")),
        )
    };
    let checked = |latest| checked(store, latest);
    let (next, finding) = match (purpose, &report) {
        (OwnStore::Restore, _) if has_data => {
            let (progress, (reason, message)) =
                skipped(None, "the servers already have data".to_owned());
            let advice = format!("the first backup checks whether {store} has newer data");
            (progress, (reason, format!("{message}; {advice}")))
        }
        (_, _) if is_empty && request.has_bootstrap => checked(None),
        (OwnStore::Restore, _) if is_empty => {
            skipped(Some(as_source(link)), format!("{store} has no backups"))
        }
        (OwnStore::Restore, _) => {
            progress.backup_store = Some(as_source(link));
            let waiting = || {
                (
                    Reason::Syncing,
                    "waiting for the pods of a former Pipeline to stop".to_owned(),
                )
            };
            return (!now.is_following()).then(waiting);
        }
        (OwnStore::Check, _) if cause == Some(Cause::BucketNotFound) => checked(None),
        (OwnStore::Check, Some(report)) if report.serving => {
            checked(own_latest(now, link, &report.coverage))
        }
        (OwnStore::Check, _) => {
            let failure = failure.map(|it| (Reason::from(it.cause), it.to_string()));
            let (reason, why) = failure.unwrap_or_else(|| silent_mover(now, Task::Restore));
            let message = format!(
                "looking in {store} for backups that are newer than spec.bootstrap (to skip that, annotate the \
                 Pipeline with {ACCEPT_DATA_LOSS}={REPLACE}): {why}"
            );
            (FollowStatus::default(), (reason, message))
        }
    };
    *progress = next;
    Some(finding)
}

/// The progress once the group's own store is known to end at `latest`, or to be empty.
fn checked(store: &str, latest: Option<Timestamp>) -> (FollowStatus, Finding) {
    // The API stores whole seconds.
    let latest = latest.and_then(|it| Timestamp::from_second(it.as_second()).ok());
    let progress = FollowStatus {
        backup_store: Some(BackupStoreStatus {
            store: store.to_owned(),
            is_source: false,
            latest: latest.map(Time),
        }),
        ..FollowStatus::default()
    };
    let message = "reading the store of spec.bootstrap".to_owned();
    (progress, (Reason::Restoring, message))
}

/// Why `spec.bootstrap` must not run: the group has backed up a newer state.
pub(super) fn hold(
    now: &GroupView<'_>,
    origin: &Origin,
    progress: &FollowStatus,
) -> Option<Finding> {
    let request = &now.desired.master.follow;
    let (Origin::Restore(store, _), Some(link), None) =
        (origin, &request.backup, request.own_store)
    else {
        return None;
    };
    let report = restore::report(now, &store.location())?;
    let latest = if store.location() == link.store {
        own_latest(now, link, &report.coverage)?
    } else {
        progress.backup_store.as_ref()?.latest.as_ref()?.0
    };
    let message = format!(
        "{} has this Pipeline's data as of {latest:.0}, which is newer than spec.bootstrap, so nothing was copied. \
         To restore the newer data, set spec.backup.restoreWhenEmpty. To restore the older, annotate the Pipeline \
         with {ACCEPT_DATA_LOSS}={REPLACE}",
        link.store
    );
    // An RDB file has no time, and was there before the group's first backup.
    (report.time < Some(latest)).then_some((Reason::ExistingData, message))
}

fn as_source(link: &BackupLink) -> BackupStoreStatus {
    BackupStoreStatus {
        store: link.store.clone(),
        is_source: true,
        latest: None,
    }
}

/// The store's newest state, unless it is that of a Pipeline with another namespace or name.
fn own_latest(now: &GroupView<'_>, link: &BackupLink, coverage: &Coverage) -> Option<Timestamp> {
    let owner = coverage.owner.as_ref();
    let is_own = owner
        .is_none_or(|it| it.namespace == link.namespace && it.name == now.desired.names.pipeline());
    coverage.latest.filter(|_| is_own)
}
