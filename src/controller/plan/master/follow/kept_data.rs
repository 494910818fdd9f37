//! Records which data a new group found on its volumes. Pure.
//!
//! The movers compare it with the store before they first write there. So the group serves without waiting for the store, a
//! recreated group continues its backups, and outdated or unrelated volumes do not supersede them.

use std::collections::BTreeMap;

use jiff::SignedDuration;
use pipeline_mover_api::backup::PVC_CREATED;

use crate::{
    api::{
        ConditionType, FollowStage, FollowStatus, directive::takes_last_snapshot, follow::RETAINED,
        label::ROLE_MASTER, mover::Task,
    },
    controller::{
        observe::{DataPod, LineageEnd},
        plan::{
            input::view::GroupView,
            master::seeding::Seeding,
            step::{Action, ApiRequest},
        },
    },
    redis_client::node::{NodeReport, Role},
};

/// How long the bootstrap waits for the archiver that started before the data was found.
const STOP_MAX: SignedDuration = SignedDuration::from_secs(30);
/// The offset of a replication ID of which the data has every write.
const WHOLE: u64 = u64::MAX;

/// Adds the data's replication IDs to the status that the group's first bootstrap writes.
pub(super) fn record(now: &GroupView<'_>, mut seeding: Seeding) -> Seeding {
    let request = &now.desired.master.follow;
    let (Some(link), Seeding::Steps(steps)) = (&request.backup, &mut seeding) else {
        return seeding;
    };
    let is_new = request.origin.is_none() && now.observed.status.last_master.is_none();
    for step in steps {
        let Action::Api(ApiRequest::RecordSeed { status, .. }) = &mut step.action else {
            continue;
        };
        let stage = status.restore.as_ref().map(|it| it.stage);
        if let (true, Some(restore)) = (link.awaits_kept_data, &mut status.restore) {
            if let Some(pod) = former_archiver(now) {
                return Seeding::Waiting(format!("waiting for {pod} to stop"));
            }
            restore.history = describe(now);
        } else if is_new && stage.is_none_or(|it| it == FollowStage::Pending) {
            // A running archiver is harmless here, because it may not take the store over.
            status.restore = retained(now);
        }
    }
    seeding
}

/// The same record for a group that needs no bootstrap, because the master of a deleted Pipeline still runs.
pub(super) fn of_adopted_master(now: &GroupView<'_>) -> Option<FollowStatus> {
    let request = &now.desired.master.follow;
    let is_adopted = now.observed.is_before_first_master() && now.master_answers();
    let is_due = is_adopted && request.backup.is_some() && request.origin.is_none();
    is_due.then(|| retained(now)).flatten()
}

/// The record of a group without `restoreWhenEmpty`. It has the age of the volumes, so that copies of them do not inherit.
fn retained(now: &GroupView<'_>) -> Option<FollowStatus> {
    let created = |(pod, _): (&DataPod, &NodeReport)| {
        let claim = now.observed.claims.get(&pod.ordinal);
        let claim = claim.filter(|it| pod.facts.claim.as_ref() == Some(&it.name));
        claim.and_then(|it| it.volume.created).or(pod.facts.created)
    };
    let oldest = holders(now).filter_map(created).min();
    let mut words = vec![describe(now)?];
    words.extend(oldest.map(|it| format!("{PVC_CREATED}:{}", it.as_second())));
    Some(FollowStatus {
        stage: FollowStage::Promoted,
        source: Some(RETAINED.to_owned()),
        history: Some(words.join(" ")),
        ..FollowStatus::default()
    })
}

/// The servers with keys. If there are none, those that have loaded an empty RDB file or AOF, and an adopted master.
fn holders<'a>(
    now: &GroupView<'a>,
) -> impl Iterator<Item = (&'a DataPod, &'a NodeReport)> + use<'a> {
    let is_empty = now.servers().all(|(_, it)| it.keys == 0);
    now.servers().filter(move |(pod, it)| {
        let has_aof = pod.lineage.given().is_some_and(|noted| noted.kept_log);
        let is_adopted = it.role == Role::Master && pod.facts.role.as_deref() == Some(ROLE_MASTER);
        it.keys > 0 || (is_empty && (has_aof || it.has_place() || is_adopted))
    })
}

/// An archiver that would follow the new master without comparing its data. A user's selection of a pod is never delayed.
fn former_archiver<'a>(now: &GroupView<'a>) -> Option<&'a str> {
    let observed = now.observed;
    let mut conditions = observed.status.conditions.iter();
    let skipped = conditions.find(|it| it.type_ == ConditionType::Restored.as_str())?;
    let may_wait = observed.time.duration_since(skipped.last_transition_time.0) < STOP_MAX;
    let mut movers = observed.movers.iter();
    let pod = movers.find(|it| it.task == Task::Archive && !it.facts.is_over())?;
    (may_wait && observed.order.is_none()).then_some(pod.facts.name.as_str())
}

/// The data of all servers together, in the form of [`pipeline_mover_api::backup::Config::kept_data`].
fn describe(now: &GroupView<'_>) -> Option<String> {
    let mut all = BTreeMap::new();
    for (id, offset) in holders(now).flat_map(|(pod, it)| positions(pod, it)) {
        let known = all.entry(id).or_insert(offset);
        *known = offset.max(*known);
    }
    let word = |(id, offset): (&str, u64)| match offset {
        WHOLE => id.to_owned(),
        _ => format!("{id}:{offset}"),
    };
    let words: Vec<String> = all.into_iter().map(word).collect();
    (!words.is_empty()).then(|| words.join(" "))
}

/// The replication IDs of one server's data, each with the offset that it has reached at least.
fn positions<'a>(pod: &'a DataPod, report: &'a NodeReport) -> Vec<(&'a str, u64)> {
    let lineage = pod.lineage.given();
    let noted = lineage.map_or(&[][..], |it| &it.streams);
    let newest = match lineage.zip(noted.first()) {
        // The former archiver may still be storing this master's writes.
        _ if report.role == Role::Master => (report.history.id.as_str(), WHOLE),
        // An AOF has no position, and its end is known only from a snapshot at shutdown.
        Some((lineage, id)) if !report.has_place() => {
            let is_unknowable = lineage.kept_log
                && lineage.end == LineageEnd::Unknown
                && !takes_last_snapshot(&report.config);
            let reached = lineage.reached.get(id).copied().unwrap_or(0);
            (id.as_str(), if is_unknowable { WHOLE } else { reached })
        }
        Some(_) | None => (report.history.id.as_str(), report.offset),
    };
    // An RDB file can be older than the newest IDs in the lineage file.
    let index = noted.iter().position(|id| id == newest.0);
    let older = noted.iter().skip(index.map_or(0, |index| index + 1));
    let older = older.map(|id| (id.as_str(), WHOLE));
    older.chain([newest]).collect()
}
