//! Plans one reconcile of a `ShardedPipeline`: its slot map, the next action of a resharding, the changes to its shards, its
//! status, and when to reconcile again. Pure: no I/O and no clock.

use std::time::Duration;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::ResourceExt as _;

use self::{
    action::{Command, Notice, Plan, Write},
    record::{Record, StandbyData},
    status::Findings,
};
use super::{
    backup,
    observation::{Observation, Question},
};
use crate::api::{
    Reason,
    sharded::{SLOT_OWNER, ShardedPipelineStatus, StepStage},
};

pub(super) mod action;
mod ingress;
mod layout;
mod loss;
mod maintenance;
mod record;
mod reshard;
pub(super) mod shards;
mod spread;
pub(super) mod standby;
mod status;
mod step;

/// The poll interval at rest. Changes of objects trigger a reconcile at once.
const IDLE: Duration = Duration::from_secs(30);
/// The poll interval while a resharding waits for a user or for memory, and during the update to a changed class.
const BLOCKED: Duration = Duration::from_secs(5);
/// The poll interval while a resharding waits for something else.
const WAITING: Duration = Duration::from_secs(1);
/// The shortest poll interval while servers migrate. It grows with the age of the step, up to [`WAITING`].
const MOVING: Duration = Duration::from_millis(50);
/// Replaces [`MOVING`] around a cut-over, which the servers complete within 100 ms.
const CUTTING_OVER: Duration = Duration::from_millis(20);
/// The status stores times in whole seconds, so a step may be this much younger than it seems.
const ROUNDING: Duration = Duration::from_secs(1);

/// What [`plan`] needs to know from the servers.
pub(super) fn questions(observed: &Observation) -> Vec<Question> {
    let status = observed.parent.status.as_ref();
    status.map_or_else(Vec::new, |status| reshard::questions(observed, status))
}

pub(super) fn plan(observed: &Observation) -> Plan {
    let mut plan = Plan {
        status: observed.parent.status.clone().unwrap_or_default(),
        notes: observed.notes.clone(),
        ..Plan::default()
    };
    let mut findings = Findings {
        invalid: observed.invalid.clone(),
        ..Findings::default()
    };
    let had_map = plan.status.slot_map.is_some();
    if !had_map && record::has_garbage(observed) {
        findings.pending =
            Some("waiting for the deletion of the shards of a previous ShardedPipeline");
    } else if let Err(why) = slot_map(observed, &mut plan) {
        findings.invalid.get_or_insert(why);
    } else {
        if had_map {
            findings.resharding = reshard::plan(observed, &mut plan);
        } else {
            findings.pending = Some("creating the shards");
        }
        loss::track(observed, &mut plan);
        objects(observed, &mut findings, &mut plan);
    }
    // It is removed only after the status has recorded the decision, and must not decide a later cut-over.
    let step = plan
        .status
        .resharding
        .as_ref()
        .and_then(|it| it.step.as_ref());
    let is_open = step.is_some_and(|step| step.stage == StepStage::CuttingOver);
    if !is_open && observed.parent.annotations().contains_key(SLOT_OWNER) {
        plan.writes.push(Write::RemoveDecision);
    }
    status::complete(observed, &findings, &mut plan);
    plan.requeue = requeue(observed, &findings, &plan);
    plan
}

/// Gives a new `ShardedPipeline` its map: a recovered one, that of a restore, or an even one.
fn slot_map(observed: &Observation, plan: &mut Plan) -> Result<(), String> {
    let (now, shards) = (Time(observed.now), observed.pipelines());
    let status = &mut plan.status;
    if status.slot_map.is_some() {
        status.restore = backup::restore(&observed.parent, &shards, false);
        standby::advance(observed, status);
    } else {
        if let Some(why) = observed
            .invalid
            .as_ref()
            .or(observed.shared.blocked.as_ref())
        {
            return Err(why.clone());
        }
        let recovered =
            record::recover(observed)?.filter(|it| it.standby != Some(StandbyData::Empty));
        status.standby = standby::begin(observed, recovered.as_ref());
        let has_own_data = recovered.is_some() && status.standby.is_none();
        // Only data that was restored completely has a map, so a manifest may keep its `bootstrap`.
        let restore = backup::restore(&observed.parent, &shards, recovered.is_some());
        status.restore = restore.filter(|_| recovered.is_none() && status.standby.is_none());
        if let Some(record) = &recovered {
            let note = format!(
                "Found the slot map of {} existing shards",
                record.shards.len()
            );
            plan.notices
                .push(Notice::new(Reason::SlotMapRecovered, note));
        }
        let even = || Record {
            shards: layout::even(observed.desired_shards()),
            ..Record::default()
        };
        recovered.unwrap_or_else(even).install(status, &now);
        if has_own_data {
            status.data_holders = loss::missing(observed, status);
        }
    }
    let restore = status.restore.as_ref().filter(|it| it.is_under_way());
    if let Some((restore, map)) = restore.zip(status.slot_map.as_mut())
        && !restore.slot_map.is_empty()
        && restore.slot_map != map.shards
    {
        map.shards.clone_from(&restore.slot_map);
        map.version += 1;
    }
    Ok(())
}

fn objects(observed: &Observation, findings: &mut Findings, plan: &mut Plan) {
    if observed.invalid.is_none() {
        // The image of a class is recorded once its update is done, so that a failed one can be taken back.
        if maintenance::active(observed).is_none() {
            plan.status.image = Some(shards::image(observed));
        }
        plan.status
            .class
            .clone_from(&observed.maintenance.class.status);
        plan.status.defaults.clone_from(&observed.defaults);
    }
    plan.writes_shared = true;
    let changes = shards::changes(observed, &plan.status, &plan.deleted);
    plan.writes.extend(changes.writes);
    findings.blocked = changes.blocked.or_else(|| observed.shared.blocked.clone());
    if changes.is_behind || observed.shared.is_behind {
        findings.pending.get_or_insert("applying the spec");
    } else if observed.shards.values().any(spread::is_switching) {
        findings.pending.get_or_insert("switching a master over");
    } else if findings.resharding.is_none()
        && observed.undo_pod.is_none()
        && let Some(switchover) = spread::switchover(observed)
    {
        plan.writes.push(switchover);
        findings.pending = Some("spreading the masters over the nodes");
    }
}

fn requeue(observed: &Observation, findings: &Findings, plan: &Plan) -> Duration {
    let progress = |status: &ShardedPipelineStatus| {
        (
            status.slot_map.clone(),
            status.resharding.clone(),
            status.restore.clone(),
            status.maintenance.clone(),
        )
    };
    let is_recorded = |command: &Command| matches!(command, Command::Record(_));
    if observed.parent.status.as_ref().map(progress) != Some(progress(&plan.status))
        || plan.commands.iter().any(is_recorded)
    {
        return Duration::ZERO;
    }
    match &findings.resharding {
        Some(delay) if delay.needs_user() => BLOCKED,
        Some(delay) if delay.reason == Reason::MovingSlots => {
            let step = plan
                .status
                .resharding
                .as_ref()
                .and_then(|it| it.step.as_ref());
            let age = step.map(|step| observed.now.duration_since(step.started_at.0));
            let age = age.and_then(|age| Duration::try_from(age).ok());
            let shortest = match step.map(|step| step.stage) {
                Some(StepStage::CuttingOver | StepStage::Moved) => CUTTING_OVER,
                _ => MOVING,
            };
            (age.unwrap_or_default().saturating_sub(ROUNDING) / 20).clamp(shortest, WAITING)
        }
        Some(_) if standby::unpromoted(&plan.status).is_none() => WAITING,
        _ if findings.invalid.is_some() || findings.blocked.is_some() => BLOCKED,
        _ if plan.status.slot_map.is_none() => WAITING,
        _ if maintenance::is_due(&plan.status) => BLOCKED,
        _ => IDLE,
    }
}

#[cfg(test)]
mod tests;
