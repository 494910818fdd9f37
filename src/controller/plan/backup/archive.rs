//! Turns the archiver's status into the `Archiving` condition and the recoverable ranges.

use jiff::{SignedDuration, Timestamp};
use pipeline_mover_api::{Cause, Failure, STATUS_PORT, archive::Status, fork};

use super::verdict;
use crate::{
    api::{BackupStatus, ConditionType, Reason, Verdict, condition, mover::Task},
    controller::{
        observe::mover::MoverPod,
        plan::input::{backup::Request, view::GroupView},
        state::BackupState,
    },
};

/// How far the archive may lag beyond its interval. It covers a failover.
const TOLERANCE_MILLIS: u64 = 30_000;
/// How long a new or busy pod may take to serve its status.
const PATIENCE: SignedDuration = SignedDuration::from_secs(30);

pub(super) struct Archive {
    pub(super) verdict: Verdict,
    /// Since when the archiver has been storing writes that no backup leads to.
    pub(super) needs_backup_since: Option<Timestamp>,
}

impl Archive {
    /// Updates the ranges and flushes in `stored`. `None` if the spec has no archive.
    pub(super) fn observe(
        now: &GroupView<'_>,
        request: &Request,
        stored: &mut BackupStatus,
        state: &mut BackupState,
    ) -> Option<Self> {
        let Some(interval) = request.interval_seconds else {
            stored.set_archive(&[], &[], false);
            return None;
        };
        let pod = now.observed.mover(Task::Archive);
        let pod = pod.filter(|pod| pod.store.as_ref() == Some(&request.store));
        let before = condition::holds(&now.observed.status.conditions, ConditionType::Archiving);
        let Some(status) = pod.and_then(MoverPod::status::<Status>) else {
            let is_recent =
                |observed: Timestamp| now.observed.time.duration_since(observed) < PATIENCE;
            let is_brief = pod.is_some() && state.archiver_seen.is_some_and(is_recent);
            let found = match before {
                Some(true) if is_brief => working(),
                _ if is_brief => starting(),
                _ => silence(now),
            };
            return Some(Self {
                verdict: verdict(ConditionType::Archiving, found),
                needs_backup_since: None,
            });
        };
        state.archiver_seen = Some(now.observed.time);
        let found = match judge(&status, interval) {
            // Until the archiver follows a server, it does not know whether the stored stream continues.
            (Reason::AsWanted, _) if !status.streaming && before != Some(true) => starting(),
            found => found,
        };
        let mut verdict = verdict(ConditionType::Archiving, found);
        if verdict.reason == Reason::AwaitingBackup && request.is_suspended {
            let remedy = "; automatic backups are suspended, so run kubectl pipeline backup ";
            verdict
                .message
                .extend([remedy, now.desired.names.pipeline()]);
        }
        // An archiver that has not read the store yet has empty lists.
        if status.stored.is_some() || !status.ranges.is_empty() {
            let is_growing = verdict.reason == Reason::AsWanted;
            stored.set_archive(&status.ranges, &status.flushes, is_growing);
        }
        let is_forked = status.streaming && fork::is_reported(&verdict.message);
        Some(Self {
            needs_backup_since: (status.needs_backup_since)
                .filter(|_| verdict.reason == Reason::AwaitingBackup || is_forked),
            verdict,
        })
    }
}

fn working() -> (Reason, String) {
    (Reason::AsWanted, "writes are being archived".to_owned())
}

fn starting() -> (Reason, String) {
    (Reason::NotYet, "waiting for the archiver".to_owned())
}

fn silence(now: &GroupView<'_>) -> (Reason, String) {
    if let Some(trouble) = now
        .observed
        .mover_trouble(Task::Archive, &now.desired.names)
    {
        return (Reason::PodsStuck, trouble);
    }
    let pod = now.observed.mover(Task::Archive);
    let pod = pod
        .filter(|it| it.answer.given().is_none())
        .map(|it| &it.facts);
    let running = pod.filter(|it| it.ready && it.has_been_so_for(PATIENCE, now.observed.time));
    running.map_or_else(starting, |pod| {
        let message = format!(
            "{} does not respond; check that the operator can reach its port {STATUS_PORT}",
            pod.name
        );
        (Reason::Unobserved, message)
    })
}

fn judge(status: &Status, interval: u16) -> (Reason, String) {
    if let Some(failure) = (status.failure.as_ref()).filter(|it| fork::is_reported(&it.message)) {
        return (Reason::from(failure.cause), failure.message.clone());
    }
    let is_behind = status.lag_millis > u64::from(interval) * 1000 + TOLERANCE_MILLIS;
    let may_pass =
        |failure: &Failure| matches!(failure.cause, Cause::NoReplica | Cause::ServerUnavailable);
    if let Some(failure) = (status.failure.as_ref()).filter(|it| is_behind || !may_pass(it)) {
        // A new group can take long to have a replica, above all during a restore.
        let is_new = may_pass(failure) && status.stored.is_none() && status.ranges.is_empty();
        let reason = if is_new {
            Reason::NotYet
        } else {
            Reason::from(failure.cause)
        };
        return (reason, failure.to_string());
    }
    if is_behind {
        let message = "the archive is more than 30 seconds late; check the store's latency and the \
            archiver's CPU limit";
        return (Reason::ArchiveLagging, message.to_owned());
    }
    if status.needs_backup_since.is_some() && status.streaming {
        let message = "the archive is new or has a gap, so current writes are not recoverable \
            until the next backup completes";
        return (Reason::AwaitingBackup, message.to_owned());
    }
    if status.needs_backup_since.is_some() || status.ranges.is_empty() {
        return starting();
    }
    working()
}
