//! Gives a group a master that has none and cannot get one by itself. Pure.
//!
//! Four cases. Either no majority of Dukes remembers the group, and none may exist behind a cut
//! cable: they are given memory. Or the Dukes remember, but every data node was started anew at a
//! new address, so that none of them is the node they know: they are told which one it is now. Or they
//! miss nodes that confirmed writes, and disks that have all of these are back. Or a human has chosen.
//! In all other cases the Dukes decide and nothing here happens. What was begun is brought to its end.
//!
//! `choice` says who becomes master and what is waited for; `absence` who may still be master out of
//! sight; `evidence` whose data is newer; `record` what the status keeps for all that.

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
            input::view::{self, GroupView, positive},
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

/// In the reason of a seeding: what follows is lost by it.
pub const IS_LOST: &str = "; data is lost: ";

/// What is to be done about a missing master.
#[derive(Clone, Debug, PartialEq)]
pub enum Seeding {
    /// Nothing: the Dukes decide.
    NotNeeded,
    /// Something has to happen first; a sentence for the status.
    Waiting(String),
    /// A human has to choose; a sentence with the choices.
    Undecided(String),
    /// These steps, in this order.
    Steps(Vec<Step>),
}

/// Decides whether the group needs a master from us, and takes the steps.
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
    // Of the Dukes there are to be: those of before may be gone.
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
    // Where the evidence is enough a human need not choose, and is told so when the group has its master.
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

/// Updates the timers and departures in `memory`, and returns whether the operator has to choose a master.
pub(super) fn remember(now: &GroupView<'_>, state: &mut MasterState) -> bool {
    let has_to_choose = has_to_choose(now);
    state.leaderless_since =
        has_to_choose.then(|| state.leaderless_since.unwrap_or(now.observed.at));
    absence::note(now, state);
    record::note_departure(now, state);
    has_to_choose
}

/// A sentence that says what an order waits for, too.
fn with_order(why: String, order: &Order<'_>) -> String {
    match order {
        Order::Waiting(waits) => format!("{waits}; {why}"),
        Order::None | Order::Seed(_) | Order::Answered(_) => why,
    }
}

/// The nodes whose kubelets have to be asked before it can be decided: those from which data nodes of
/// record have vanished, when a master is missing.
#[must_use]
pub fn nodes_to_ask(
    desired: &crate::controller::plan::Requirements,
    observed: &Observation,
) -> Vec<String> {
    let now = GroupView::of(desired, observed);
    if has_to_choose(&now) {
        absence::silent_nodes(&now)
    } else {
        Vec::new()
    }
}

/// Whether the group is without anybody who could make a master.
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

/// Whether the Dukes cannot make a master, miss witnesses of which only disks can tell, or guard data that the spec gives up.
fn has_to_choose(now: &GroupView<'_>) -> bool {
    let may_overrule = || choice::rests_on_disks(now) || one_pod::accepts_loss(now);
    is_needed(now) || (refusal(now).is_some() && may_overrule())
}

/// Whether a seeding has made its master, and has reached no Duke: they would never take that one.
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

/// Why a majority of Dukes that holds the master for lost makes nobody master, in their words: whoever
/// is left may have less than a master that can come back.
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

/// Whether the Dukes know a master that no longer exists, and nobody who could take its place.
///
/// Where the master they know is at its old address they promote it again by themselves, as they
/// do with any replica that still has a role.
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

/// Whether a server has nothing that Dukes go by: it follows nobody, or somebody from whom it never got anything.
///
/// Where they say that nobody is fit (`is_refused`) it is enough that it has no place in a stream, as after a copy that was broken off, or
/// has never been in touch, like one that has read its disk and was pointed at a master in its last seconds.
fn is_unfit_to_lead(report: &NodeReport, is_refused: bool) -> bool {
    let is_served = match (report.was_in_touch, report.has_place()) {
        (true, true) => true,
        (false, false) => false,
        (true, false) | (false, true) => !is_refused,
    };
    let may_lead = report.role == Role::Master || is_served || evidence::is_syncing(report);
    report.is_blank() || !may_lead
}

/// Who was chosen, and how.
struct Chosen<'a> {
    pod: &'a DataPod,
    why: &'a str,
    /// What the group loses by it.
    lost: Option<&'a str>,
    by_order: bool,
}

impl Chosen<'_> {
    /// The order to become master, unless it is one. It holds only for what was chosen.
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

/// Record, promote, tell, seed: in this order, so that a crash anywhere leaves something that the
/// next pass can go on from.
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
    // A generation is that of one list of Dukes: two could elect apart.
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

/// A seeding of this very node that was recorded and then interrupted before anyone else's.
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

/// Whether the status says that a seeding has begun and is not over.
fn is_marked(now: &GroupView<'_>) -> bool {
    now.observed.status.conditions.iter().any(|known| {
        known.type_ == ConditionType::MasterAvailable.as_str()
            && known.reason == Reason::Seeding.as_str()
    })
}

/// The status that begins a seeding. Who was chosen is of record from now on: it may be master the
/// moment after.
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
