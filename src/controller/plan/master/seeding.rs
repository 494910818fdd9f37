//! Bootstrap ("seeding" in the code and the status): selects a master when the Dukes cannot elect one. Pure.
//!
//! The operator leaves the decision to the Dukes whenever they can make it. These are the main cases in which they cannot:
//!
//! - No majority of the Dukes has election state, and none can exist behind a partition. They get new state.
//! - The Dukes have state, but every server restarted at a new address, so they recognise none of them.
//! - The Dukes lack enough witnesses of confirmed writes, but disks that hold all of those writes are back.
//! - A user has selected a pod with `accept-data-loss`.
//!
//! A bootstrap is recorded in the status before any server is promoted, so an interrupted one is completed later.
//!
//! `choice` selects the master or what to wait for, `absence` decides whether an unreachable server may still be master,
//! `evidence` compares the servers' data, and `record` maintains the status fields that they rely on.

use std::{collections::BTreeSet, net::SocketAddr};

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;

use self::choice::Choice;
use super::{
    data_loss::{self, Order},
    membership::Membership,
    rollback,
};
use crate::{
    api::{
        ConditionStatus, ConditionType, Failover, FailoverKind, LastMaster, PipelineStatus, Reason,
        Verdict, condition,
    },
    controller::{
        observe::{DataPod, Observation},
        plan::{
            input::{
                Requirements,
                view::{self, GroupView, positive},
            },
            pods::one_pod,
            step::{Action, ApiRequest, Cause, DukeCommand, ServerCommand, Step},
        },
        state::{MasterState, lasted},
    },
    redis_client::{
        duke::{KnownNode, Seed},
        node::{Expected, NodeReport, Role},
    },
};

pub use choice::PATIENCE;
pub(crate) use choice::back_off;

mod absence;
mod choice;
mod confirmed;
mod evidence;
mod lineage;
pub(crate) mod promotion;
pub(crate) mod record;

/// Precedes the description of the lost data in a bootstrap's reason.
pub const IS_LOST: &str = "; data is lost: ";

/// The decision on a bootstrap.
#[derive(Clone, Debug, PartialEq)]
pub enum Seeding {
    /// None is needed: the Dukes decide.
    NotNeeded,
    /// It has to wait; the status message explains why.
    Waiting(String),
    /// A user has to choose; the message lists the choices.
    Undecided(String),
    /// These steps, in this order.
    Steps(Vec<Step>),
}

/// Decides whether the group needs a bootstrap, and plans its steps.
#[must_use]
pub fn seed(now: &GroupView<'_>, state: &mut MasterState, order: &Order<'_>) -> Seeding {
    let has_to_choose = remember(now, state);
    let ordered = match order {
        Order::Seed(pod) => Some(*pod),
        Order::None | Order::Waiting(_) | Order::Answered(_) => None,
    };
    let refusal = refusal(now);
    state.unfit_since = refusal.map(|_| state.unfit_since.unwrap_or(now.observed.at));
    if ordered.is_none() && !has_to_choose {
        let has_lasted = lasted(state.unfit_since, now.observed.at);
        return match refusal.filter(|_| choice::is_time_to_ask(now, has_lasted)) {
            Some(why) => Seeding::Undecided(with_order(choice::offer(now, why), order)),
            None => Seeding::NotNeeded,
        };
    }
    let answering = now
        .answering()
        .filter(|(pod, _)| !pod.facts.terminating)
        .count();
    // Count against the desired number of Dukes too, because the previous ones may be gone.
    let majority = view::majority(now.desired.dukes).min(now.majority());
    if answering < majority {
        return Seeding::Waiting(format!(
            "{answering} of the required {majority} Dukes respond"
        ));
    }
    let without_dukes = now.is_dukeless().then(|| Membership {
        quorum: 0,
        members: Vec::new(),
        nodes: BTreeSet::new(),
    });
    let Some(membership) = Membership::of(now).or(without_dukes) else {
        return Seeding::Waiting("too few Dukes have an IP address".to_owned());
    };
    // Sufficient evidence overrides a user's selection, which is answered once the group has its master.
    let choice = if has_to_choose {
        promotion::choose(now).unwrap_or_else(|| choice::choose(now, state))
    } else {
        Choice::Wait(String::new())
    };
    match (choice, ordered) {
        (Choice::Take { pod, why, lost }, _) => {
            let lost = lost.or_else(|| rollback::loss(now, pod));
            let chosen = Chosen {
                pod,
                why: &why,
                lost: lost.as_deref(),
                by_order: false,
            };
            Seeding::Steps(steps(now, &membership, &chosen, state))
        }
        (_, Some(pod)) => {
            let chosen = Chosen {
                pod,
                why: "a user chose it and accepted the data loss",
                lost: None,
                by_order: true,
            };
            Seeding::Steps(steps(now, &membership, &chosen, state))
        }
        (Choice::Wait(why), None) => Seeding::Waiting(with_order(why, order)),
        (Choice::Undecided(why), None) => Seeding::Undecided(with_order(why, order)),
    }
}

/// Updates the timers and departures in `state`, and returns whether the operator has to choose a master.
pub(super) fn remember(now: &GroupView<'_>, state: &mut MasterState) -> bool {
    let has_to_choose = has_to_choose(now);
    state.leaderless_since =
        has_to_choose.then(|| state.leaderless_since.unwrap_or(now.observed.at));
    absence::note(now, state);
    record::note_departure(now, state);
    has_to_choose
}

/// Prefixes a message with what a user's request is waiting for, if anything.
fn with_order(why: String, order: &Order<'_>) -> String {
    match order {
        Order::Waiting(waits) => format!("{waits}; {why}"),
        Order::None | Order::Seed(_) | Order::Answered(_) => why,
    }
}

/// The nodes whose kubelets must be checked before a bootstrap: those from which recorded data pods have vanished.
#[must_use]
pub fn nodes_to_ask(desired: &Requirements, observed: &Observation) -> Vec<String> {
    let now = GroupView::of(desired, observed);
    if has_to_choose(&now) {
        absence::silent_nodes(&now)
    } else {
        Vec::new()
    }
}

/// Whether the group needs a bootstrap, because its Dukes cannot produce a master.
#[must_use]
pub fn is_needed(now: &GroupView<'_>) -> bool {
    if now.is_dukeless() {
        // The agent keeps a master ready while it is too busy to reply.
        let is_busy = |pod: &DataPod| pod.facts.ready && pod.answer.given().is_none();
        let has_master = now.master_answers() || now.master.is_some_and(is_busy);
        return !has_master || has_new_dukes(now);
    }
    if now.has_majority() {
        // The Dukes of a shard promote only cluster members.
        let asking = now.remembering().filter(|(_, it)| it.awaits_bootstrap());
        return is_orphaned(now) || is_half_seeded(now) || asking.count() >= now.majority();
    }
    !now.is_following() && !now.may_have_majority()
}

/// Whether enough Dukes have started to take over a master that served without them, and no former one can still act.
fn has_new_dukes(now: &GroupView<'_>) -> bool {
    let new = now.answering().filter(|(pod, _)| !pod.facts.terminating);
    now.desired.dukes > 0
        && now.master_answers()
        && now.silent().next().is_none()
        && new.count() >= view::majority(now.desired.dukes)
}

/// Whether the operator must select the master. That is also the case if the Dukes refuse to elect one, and either the disks
/// prove that no confirmed write is lost or the spec accepts the loss.
fn has_to_choose(now: &GroupView<'_>) -> bool {
    let may_overrule = || choice::rests_on_disks(now) || one_pod::accepts_loss(now);
    is_needed(now) || (refusal(now).is_some() && may_overrule())
}

/// Whether a bootstrap promoted its master but reached no Duke. The Dukes would never adopt that master by themselves.
pub(crate) fn is_half_seeded(now: &GroupView<'_>) -> bool {
    let status = &now.observed.status;
    let last = status.last_master.as_ref();
    let address = last.and_then(|last| last.address.parse::<SocketAddr>().ok());
    let chosen = address.and_then(|at| now.observed.data_at(at.ip())?.answer.given());
    let mut reports = now.answering();
    reports.all(|(_, report)| report.generation < positive(status.seed_generation))
        && chosen.is_some_and(|report| report.role == Role::Master)
        && (!now.master_answers() || now.master_is_down())
}

/// The Dukes' reason for promoting no server although a majority considers the master down. The remaining servers may have less
/// data than a master that can still return.
fn refusal<'s>(now: &GroupView<'s>) -> Option<&'s str> {
    // The Dukes have the last copy saved before they promote it.
    let is_saving = now
        .servers()
        .any(|(_, it)| it.role != Role::Master && it.usage.fork_percent.is_some());
    let is_stuck =
        now.has_majority() && now.master_is_down() && !now.is_replacing_master() && !is_saving;
    now.remembering()
        .map(|(_, report)| report.reason.as_str())
        .find(|reason| is_stuck && !reason.is_empty())
}

/// Whether the Dukes' master no longer exists, and they know no server that could replace it.
///
/// If that master is still at its old address, the Dukes promote it again themselves, as they would any replica that still has
/// its role.
fn is_orphaned(now: &GroupView<'_>) -> bool {
    let is_refused = refusal(now).is_some();
    let is_unfit = |report: &NodeReport| is_unfit_to_lead(report, is_refused);
    let blank = |pod: &DataPod| pod.answer.given().is_none_or(is_unfit);
    let answers = |server: &&KnownNode| {
        let pod = now.observed.data_at(server.address.ip());
        pod.is_some_and(|pod| pod.answer.given().is_some())
    };
    let anyone_lives = now.answering().any(|(_, report)| {
        let mut unseen = report.nodes.iter().filter(|server| !answers(server));
        report.memory && unseen.any(KnownNode::has_lineage)
    });
    !now.observed.data.is_empty()
        && now.master.is_none()
        && now
            .observed
            .data
            .iter()
            .filter(|pod| !pod.facts.is_over())
            .all(blank)
        && now
            .observed
            .data
            .iter()
            .any(|pod| pod.answer.given().is_some())
        && !anyone_lives
}

/// Whether the Dukes would not promote a server, because it has no master or never received data from its master.
///
/// If they have refused all servers (`is_refused`), either of two signs is enough: it has no replication position, as after an
/// aborted sync, or it was never connected, as when it loaded its disk and was pointed at a dying master.
fn is_unfit_to_lead(report: &NodeReport, is_refused: bool) -> bool {
    let is_served = match (report.was_in_touch, report.has_place()) {
        (true, true) => true,
        (false, false) => false,
        (true, false) | (false, true) => !is_refused,
    };
    let may_lead = report.role == Role::Master || is_served || evidence::is_syncing(report);
    report.is_blank() || !may_lead
}

/// The selected pod, and the grounds for selecting it.
struct Chosen<'a> {
    pod: &'a DataPod,
    why: &'a str,
    /// The data that the group loses with this choice.
    lost: Option<&'a str>,
    by_order: bool,
}

impl Chosen<'_> {
    /// The command that promotes the server, unless it is master already. It fails if the server has changed since the selection.
    fn promotion(&self, now: &GroupView<'_>, server: SocketAddr) -> Option<Action> {
        let report = self.pod.answer.given()?;
        if report.role == Role::Master {
            return None;
        }
        let expected = Expected {
            run_id: report.run_id.clone(),
            history: report.history.id.clone(),
            offset: report.offset,
            may_be_linked: self.by_order || absence::has_dead_link(now, report),
        };
        Some(Action::Server(server, ServerCommand::Promote { expected }))
    }
}

/// The steps of a bootstrap: record it in the status, promote the server, send the list of servers, and seed the Dukes. In this
/// order, the next reconcile can resume after a crash at any point.
fn steps(
    now: &GroupView<'_>,
    membership: &Membership,
    chosen: &Chosen<'_>,
    state: &mut MasterState,
) -> Vec<Step> {
    let (Some(node), Some(resource_version)) =
        (chosen.pod.address(), now.observed.resource_version.clone())
    else {
        return Vec::new();
    };
    let (name, why) = (&chosen.pod.facts.name, chosen.why);
    let mut steps = Vec::new();
    let begun = begun(now, chosen.pod, node);
    // Each generation must have exactly one roster. Two rosters could elect different masters.
    let begun = begun.filter(|seed| state.is_seeding(seed.generation, &membership.members));
    let seed = begun.unwrap_or_else(|| {
        let generation = now.generation().saturating_add(1);
        let epoch = now.epoch().saturating_add(1);
        let seed = Seed {
            generation,
            master: node,
            epoch,
        };
        let status = Box::new(recorded(now, chosen, &seed));
        let action = Action::Api(ApiRequest::RecordSeed {
            status,
            resource_version,
        });
        let lost = chosen.lost.map(|lost| format!("{IS_LOST}{lost}"));
        let lost = lost.unwrap_or_default();
        let cause = chosen.lost.map_or(Cause::Routine, |_| Cause::DataLoss);
        let occasion = if now.is_fresh() {
            "the group is new"
        } else if now.stage().is_some() {
            "the group has stopped following its source"
        } else if now.is_dukeless() && now.master_answers() {
            "the group has new Dukes"
        } else if now.is_dukeless() {
            "the only server has restarted"
        } else {
            "the Dukes cannot elect a master"
        };
        let why = format!("{occasion}, so the operator selected {name}: {why}{lost}");
        steps.push(Step::new(action, why).caused_by(cause));
        seed
    });
    if let Some(promotion) = chosen.promotion(now, node) {
        steps.push(Step::new(
            promotion,
            format!("the operator selected {name}: {why}"),
        ));
    }
    state.seeding = Some((seed.generation, membership.members.clone()));
    let mut told = membership.clone();
    told.nodes.insert(node);
    steps.extend(told.server_list_steps(now));
    for (pod, _) in now.answering().filter(|(pod, _)| !pod.facts.terminating) {
        if let Some(duke) = pod.address().filter(|_| !membership.members.is_empty()) {
            let why = format!("bootstrapping {} with {name} as master", pod.facts.name);
            let action = Action::Duke(
                duke,
                DukeCommand::SeedDuke {
                    seed,
                    quorum: membership.quorum,
                    members: membership.members.clone(),
                },
            );
            steps.push(Step::new(action, why));
        }
    }
    steps.extend(promotion::label_master(now, chosen.pod));
    steps
}

/// The recorded but interrupted bootstrap of this same server, unless a later one or an election has superseded it.
fn begun(now: &GroupView<'_>, chosen: &DataPod, server: SocketAddr) -> Option<Seed> {
    let status = &now.observed.status;
    let generation = positive(status.seed_generation);
    let epoch = positive(status.epoch);
    let same = status
        .last_master
        .as_ref()
        .is_some_and(|last| last.pod == chosen.facts.name && last.address == server.to_string());
    let superseded = now.answering().any(|(_, report)| {
        let known = (report.generation, report.current_epoch);
        report.generation > generation
            || (report.memory && known == (generation, epoch) && report.master != Some(server))
            || report.current_epoch > epoch
    });
    let is_begun = is_marked(now) && same && generation > 0 && epoch > 0 && !superseded;
    is_begun.then_some(Seed {
        generation,
        master: server,
        epoch,
    })
}

/// Whether the status shows an unfinished bootstrap.
fn is_marked(now: &GroupView<'_>) -> bool {
    now.observed.status.conditions.iter().any(|known| {
        known.type_ == ConditionType::MasterAvailable.as_str()
            && known.reason == Reason::Seeding.as_str()
    })
}

/// The status that begins a bootstrap. It already records the selected pod, which may be master a moment later.
fn recorded(now: &GroupView<'_>, chosen: &Chosen<'_>, seed: &Seed) -> PipelineStatus {
    let name = &chosen.pod.facts.name;
    let mut status = now.observed.status.clone();
    status.seed_generation = i64::try_from(seed.generation).ok();
    status.epoch = i64::try_from(seed.epoch).ok();
    let master = LastMaster {
        pod: name.clone(),
        address: seed.master.to_string(),
    };
    if status.last_master.as_ref() != Some(&master) {
        let former = status.last_master.take();
        status.add_failover(Failover {
            epoch: i64::try_from(seed.epoch).unwrap_or(i64::MAX),
            from: former.map_or_else(String::new, |former| former.pod),
            to: name.clone(),
            kind: FailoverKind::Seeding,
            cause: chosen.why.to_owned(),
            time: Time(now.observed.time),
            evidence: None,
            timings: None,
            discarded_bytes: None,
        });
    }
    status.last_master = Some(master);
    if let Some(server) = record::server(now, chosen.pod, true) {
        status.data_nodes.retain(|known| known.pod != server.pod);
        status.data_nodes.push(server);
        status
            .data_nodes
            .sort_by(|one, other| one.pod.cmp(&other.pod));
    }
    let is_empty = chosen
        .pod
        .answer
        .given()
        .is_some_and(|report| report.keys == 0);
    if is_empty && status.had_data.is_some() {
        status.had_data = Some(false);
    }
    let mut verdicts = vec![Verdict {
        kind: ConditionType::MasterAvailable,
        truth: ConditionStatus::False,
        reason: Reason::Seeding,
        message: format!("the operator is promoting {name}"),
    }];
    // New Dukes do not interrupt a master that served without them.
    verdicts.retain(|_| !(now.is_dukeless() && now.master_answers()));
    verdicts.extend(chosen.lost.map(|what| data_loss::lost_in(now, what, name)));
    condition::merge(
        &mut status.conditions,
        &verdicts,
        now.observed.spec_generation,
        now.observed.time,
    );
    status
}
