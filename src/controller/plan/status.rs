//! Computes a Pipeline's status from the observation and the planner's decisions. Pure.
//!
//! The status has no running counters or remaining times, so client writes alone cause no status
//! update. `master` is empty while the group has none. `lastMaster` is kept regardless, because
//! after a total outage it shows where the newest data is.

use std::collections::BTreeSet;

use k8s_openapi::{api::apps::v1::Deployment, apimachinery::pkg::apis::meta::v1::Time};

use super::{
    backup,
    config::{
        config_file,
        credentials::{self, application::Users},
        hostnames::Hostnames,
        rotation::Rotation,
        settings::{Settings, encryption},
        sizing::Sizing,
        synchronous::Synchronous,
    },
    input::{
        mode::{Activity, Halt},
        view::GroupView,
    },
    master::{
        data_loss::{self, Order},
        follow::Follow,
        membership::crowd::has_room,
        roles,
        seeding::{self, Seeding, record},
        shard::start,
        switchover::Switchover,
    },
    objects::{Troubles, external},
    pods::{
        roll::{self, Roll},
        storage,
    },
};
use crate::{
    api::{
        BindingReference, ConditionStatus, ConditionType, Failover, LastMaster, Phase,
        PipelineStatus, Reason, Verdict, condition,
        label::{self, Component},
    },
    controller::{observe::DataPod, state::ReconcileState},
    kubernetes::kind::Kind,
};

mod conditions;
mod disk;
pub mod failover;
pub mod figures;
mod image;
mod master;
mod nodes;
pub mod phase;
mod pods;
mod reach;
mod replicas;
mod resources;
mod shard;
pub mod spread;
mod sync;
mod synchronous;
mod volumes;

/// The planner's decisions that the status reports.
#[derive(Debug)]
pub struct Decisions<'a> {
    /// The decision on a bootstrap.
    pub seeding: &'a Seeding,
    /// The decision on a request to accept a data loss.
    pub order: &'a Order<'a>,
    /// The next action of the rolling update.
    pub roll: &'a Roll,
    /// The uids of the pods that must restart although they have the desired revision.
    pub restarts: &'a BTreeSet<String>,
    /// The decision on a switchover request.
    pub switchover: &'a Switchover,
    /// The state of the directives that can change at run time.
    pub settings: &'a Settings,
    /// The state of the application users.
    pub users: &'a Users,
    /// Why objects differ from the desired state.
    pub troubles: &'a Troubles,
    /// The live Deployment of the Dukes.
    pub deployment: Option<&'a Deployment>,
    /// The state of a rotation of the internal passwords.
    pub rotation: &'a Rotation,
    /// Whether the binding Secret exists.
    pub binding: bool,
    /// The kinds of workloads for which this operator version has a newer pod template.
    pub behind: &'a [Kind],
    /// The sizes of memory and replication buffers.
    pub(crate) sizing: &'a Sizing,
    pub(crate) synchronous: &'a Synchronous,
    pub(crate) hostnames: &'a Hostnames,
    /// The operation that keeps pods or volumes from being up to date.
    pub(crate) operation: Option<&'a (Reason, String)>,
    /// The state of a restore or standby.
    pub(crate) follow: &'a Follow,
    /// The state of the backups and the archive.
    pub(crate) backup: &'a backup::Outcome,
    /// Whether the live StatefulSet has an outdated claim template.
    pub(crate) has_successor: bool,
    /// What the stages are waiting for.
    pub(crate) waiting_for: Vec<String>,
}

const OLD_CRD: &str = "the CRD is older than the operator and drops spec.noPassword, so this group has a password even if its \
    manifest declines one; apply the CRDs of this operator version, and then the manifest again";

/// The whole status.
#[must_use]
pub fn status(
    now: &GroupView<'_>,
    decisions: &Decisions<'_>,
    state: &ReconcileState,
) -> PipelineStatus {
    let mut status = observed(now, state);
    record::keep(&mut status, now, state);
    nodes::count(&mut status, now);
    show_decisions(&mut status, now, decisions);
    let mut verdicts = verdicts(now, decisions, state);
    shard::show(&mut status, now);
    let mut findings = resources::findings(now, decisions.sizing, state);
    findings.extend(shard::findings(now));
    findings.extend(start::finding(now));
    let mut warnings = now.desired.status.warnings.clone();
    if now.observed.status.defaults.is_none()
        && state.outcomes.unkept.iter().any(|it| it.lacks_defaults())
    {
        warnings.push(OLD_CRD.to_owned());
    }
    if !warnings.is_empty() {
        let (kind, warnings) = (ConditionType::SpecAccepted, warnings.join("; "));
        findings.push(Verdict::new(kind, true, Reason::SpecWarning, warnings));
    }
    let promise = synchronous::Finding::of(now, decisions.synchronous);
    findings.extend(
        promise
            .effect()
            .into_iter()
            .chain(decisions.hostnames.finding()),
    );
    verdicts.extend(promise.verdict());
    conditions::substitute(&mut verdicts, findings);
    conclude(status, now, verdicts, None)
}

/// The fields that need no valid spec.
fn observed(now: &GroupView<'_>, state: &ReconcileState) -> PipelineStatus {
    let mut status = follow(now, state);
    show_master(&mut status, roles::present_master(now));
    nodes::show(&mut status, now);
    status.external = now.external_endpoints();
    status.observed_generation = now.observed.spec_generation;
    status
}

fn show_decisions(status: &mut PipelineStatus, now: &GroupView<'_>, decisions: &Decisions<'_>) {
    let names = &now.desired.names;
    status.was_spread = has_room(now).then_some(true);
    status.memory = decisions.sizing.status();
    status.target_master = decisions.switchover.target(now);
    status.pending_restart = roll::pending(now, decisions.restarts);
    status.binding = decisions.binding.then(|| BindingReference {
        name: names.binding_secret(),
    });
    let selector = label::selector(names.pipeline(), Component::Data);
    status.selector = Some(label::query(&selector));
    status.restore = decisions.follow.restore_status(now);
    status.standby = decisions.follow.standby_status(now);
    status.backup.clone_from(&decisions.backup.status);
    status.discovery.clone_from(&decisions.hostnames.record);
    status.defaults.clone_from(&now.desired.status.defaults);
    status.volume_size = storage::size(now);
    status.template_storage_class = storage::template::last_class(now);
    status.target_storage_class = storage::template::target_class(now, decisions.has_successor);
    if now.is_following() {
        // These describe data that is being replaced.
        status.last_master = None;
        // A group that finds no backups to return to has lost its data.
        status
            .had_data
            .take_if(|_| now.desired.master.follow.own_store.is_none());
        status.data_nodes.clear();
        status.histories.clear();
    }
    if now.mode().activity == Activity::Hibernating {
        status.stopped_pods = now.observed.ended.iter().cloned().collect();
        status.waiting_for.clear();
    } else {
        let is_recorded = |uid: &String| status.data_nodes.iter().any(|server| server.uid == *uid);
        status.stopped_pods.retain(is_recorded);
        status.waiting_for.clone_from(&decisions.waiting_for);
    }
}

/// The verdicts on all conditions. Of two with the same rank, `Ready` quotes the earlier one.
fn verdicts(
    now: &GroupView<'_>,
    decisions: &Decisions<'_>,
    state: &ReconcileState,
) -> Vec<Verdict> {
    let mut verdicts = vec![
        accepted(),
        objects(decisions.troubles),
        credentials::verdict(now, decisions.users, decisions.rotation),
        master::with_back_off(now, master::available(now, decisions, state)),
        master::agreement(now),
        sync::explain(replicas::in_sync(now), now, state),
        configuration(now, decisions.settings),
        pods::updated(now, decisions, state),
        resources::available(now, decisions.sizing, state),
        spread::verdict(now),
    ];
    let optional = [
        encryption::verdict(now),
        decisions.follow.verdict.clone(),
        master::switching_over(now),
        data_loss::loss(now, decisions.order),
        resources::memory_safe(now, decisions.sizing, state),
        image::supported(now),
        external::verdict(now),
    ];
    verdicts.extend(optional.into_iter().flatten());
    verdicts.extend(decisions.backup.verdicts.iter().cloned());
    verdicts
        .into_iter()
        .map(|it| reach::explain(now, it))
        .collect()
}

/// Writes the conditions and the phase.
fn conclude(
    mut status: PipelineStatus,
    now: &GroupView<'_>,
    verdicts: Vec<Verdict>,
    halt: Option<Halt<'_>>,
) -> PipelineStatus {
    let verdicts = conditions::write(&mut status, now, verdicts, false);
    let obstacle = phase::obstacle(&verdicts);
    let (phase, mut ready) = phase::summary(now, &status, verdicts, halt);
    let reason = if ready.truth == ConditionStatus::True {
        caveats(now).inspect(|it| ready.message = format!("the group is healthy, but {it}"))
    } else {
        Some(ready.message.clone())
    };
    status.phase = Some(phase);
    status.phase_reason = halt.map(|it| it.message().to_owned()).or(reason);
    let is_held = matches!(phase, Phase::Paused | Phase::Hibernated | Phase::Deleting);
    let mut summaries = Vec::from_iter(condition::progress(&ready, obstacle, is_held));
    summaries.push(ready);
    conditions::write(&mut status, now, summaries, true);
    status
}

/// What a user would not expect of a group that is `Ready`.
fn caveats(now: &GroupView<'_>) -> Option<String> {
    let fence = "spec.readOnly makes it reject writes";
    let mut all = Vec::from_iter(now.desired.master.follow.read_only.then_some(fence));
    all.extend(now.desired.status.warnings.iter().map(String::as_str));
    (!all.is_empty()).then(|| all.join("; "))
}

/// The stored status, updated with the master that the Dukes agree on.
#[must_use]
pub fn follow(now: &GroupView<'_>, state: &ReconcileState) -> PipelineStatus {
    let mut status = now.observed.status.clone();
    let (Some(agreed), Some(master)) = (now.agreed, now.master) else {
        return status;
    };
    // The Dukes do not know of the bootstrapped master yet, and the status is its only record.
    if seeding::is_half_seeded(now) {
        return status;
    }
    let address = agreed.address.to_string();
    let name = &master.facts.name;
    let epoch = i64::try_from(agreed.epoch).unwrap_or(i64::MAX);
    let is_later = status.epoch.is_some_and(|known| known < epoch);
    let former = status.last_master.clone();
    if let Some(former) = former.filter(|former| former.address != address && is_later) {
        let (kind, cause) = failover::origin(now, state, &former, name);
        status.add_failover(Failover {
            epoch,
            from: former.pod,
            to: name.clone(),
            kind,
            cause,
            time: Time(now.observed.time),
            evidence: None,
            timings: None,
            discarded_bytes: None,
        });
    }
    status.seed_generation = i64::try_from(agreed.generation).ok();
    status.epoch = Some(epoch);
    status.last_master = Some(LastMaster {
        pod: name.clone(),
        address,
    });
    failover::add_account(&mut status, now);
    status
}

/// Sets the fields of the current master, or clears them.
fn show_master(status: &mut PipelineStatus, master: Option<&DataPod>) {
    status.master = master.map(|pod| pod.facts.name.clone());
    status.master_address = master
        .and_then(DataPod::address)
        .map(|address| address.to_string());
    let made = status.failovers.first();
    let made = made.filter(|last| Some(&last.to) == status.master.as_ref());
    status.master_since = made.map(|last| last.time.clone());
}

/// The status right after a master change, when only the Dukes have been queried.
#[must_use]
pub fn announced(now: &GroupView<'_>, state: &ReconcileState) -> PipelineStatus {
    let mut status = follow(now, state);
    if let (Some(master), false) = (now.master, now.is_failing_over()) {
        show_master(&mut status, Some(master));
        let switching = ConditionType::SwitchingOver.as_str();
        status.conditions.retain(|known| known.type_ != switching);
        let message = format!("{} accepts writes", master.facts.name);
        let verdict = Verdict::new(
            ConditionType::MasterAvailable,
            true,
            Reason::AsWanted,
            message,
        );
        let generation = now.observed.spec_generation;
        condition::merge(
            &mut status.conditions,
            &[verdict],
            generation,
            now.observed.time,
        );
    }
    status
}

/// The status of a Pipeline whose spec is not applied.
#[must_use]
pub fn halted(now: &GroupView<'_>, why: Halt<'_>, state: &ReconcileState) -> PipelineStatus {
    let mut status = observed(now, state);
    shard::show(&mut status, now);
    status.target_master = None;
    status.waiting_for = vec![why.message().to_owned()];
    let mut verdicts = vec![
        master::with_back_off(now, master::available_while_halted(now)),
        master::agreement(now),
        replicas::in_sync(now),
    ];
    verdicts.extend(encryption::verdict(now));
    verdicts.extend(master::switching_over(now));
    if let Halt::BadSpec(errors) = why {
        let kind = ConditionType::SpecAccepted;
        verdicts.push(Verdict::new(kind, false, Reason::InvalidSpec, errors));
    }
    conclude(status, now, verdicts, Some(why))
}

fn accepted() -> Verdict {
    let kind = ConditionType::SpecAccepted;
    Verdict::new(kind, true, Reason::AsWanted, "the spec is valid")
}

fn objects(troubles: &Troubles) -> Verdict {
    let kind = ConditionType::ObjectsApplied;
    let Troubles {
        foreign,
        refused,
        contested,
        rewritten,
    } = troubles;
    for (reason, sentences) in [
        (Reason::ForeignObject, foreign),
        (Reason::Blocked, refused),
        (Reason::Contested, contested),
    ] {
        if !sentences.is_empty() {
            return Verdict::new(kind, false, reason, sentences.join("; "));
        }
    }
    let mut clauses = vec!["all objects are up to date"];
    clauses.extend(rewritten.iter().map(String::as_str));
    Verdict::new(kind, true, Reason::AsWanted, clauses.join("; "))
}

fn configuration(now: &GroupView<'_>, settings: &Settings) -> Verdict {
    let kind = ConditionType::ConfigApplied;
    if !settings.refused.is_empty() {
        let refused = settings.refused.join("; ");
        return Verdict::new(kind, false, Reason::DirectiveRefused, refused);
    }
    if !settings.steps.is_empty() {
        return Verdict::new(
            kind,
            false,
            Reason::NotYet,
            "the operator is applying the configuration",
        );
    }
    if !settings.unfinished.is_empty() {
        return Verdict::new(kind, false, Reason::NotYet, settings.unfinished.join("; "));
    }
    if let Some((reason, message)) = config_file::progress(now, settings) {
        return Verdict::new(kind, false, reason, message);
    }
    Verdict::new(
        kind,
        true,
        Reason::AsWanted,
        "every server has the desired configuration",
    )
}
