//! Keeps the Dukes' two membership lists up to date: the Dukes (the *roster*), and the data pods. Pure.
//!
//! The Dukes themselves ensure that no epoch has two leaders across roster changes, by accepting a version only after the
//! previous one has become active. The operator therefore sends the newest version to every Duke that lacks it, and derives a new
//! version only from an active one. It keeps no state between reconciles.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::SocketAddr,
};

use k8s_openapi::api::apps::v1::Deployment;

use crate::{
    controller::{
        observe::DukePod,
        plan::{
            input::view::{GroupView, majority},
            step::{Action, DukeCommand, Step},
        },
    },
    redis_client::duke::{DukeReport, Member, Roster, Version},
};

pub(crate) mod crowd;
mod data_nodes;
pub mod respread;

/// The lists that every Duke should have.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Membership {
    /// How many Dukes must agree that the master is down.
    pub quorum: u32,
    /// The Dukes.
    pub members: Vec<Member>,
    /// The addresses of the data servers.
    pub nodes: BTreeSet<SocketAddr>,
}

impl Membership {
    /// The desired lists. `None` while too few Dukes are known to start a group, or the group follows a mover.
    #[must_use]
    pub fn of(now: &GroupView<'_>) -> Option<Self> {
        let members = members(now);
        let count = u32::try_from(members.len()).unwrap_or(u32::MAX);
        let is_begun = now.newest.is_some();
        let enough = majority(now.desired.dukes);
        (!now.is_following() && (is_begun || members.len() >= enough)).then(|| Self {
            quorum: now.desired.quorum_of(count),
            members,
            nodes: data_nodes::of_record(now),
        })
    }

    /// The steps that bring every answering Duke's lists up to date.
    #[must_use]
    pub fn steps(&self, now: &GroupView<'_>) -> Vec<Step> {
        let mut steps = self.roster_steps(now);
        steps.extend(self.server_list_steps(now));
        steps
    }

    /// The steps that update the roster. Departing Dukes get it too, because they could still vote under the previous one.
    fn roster_steps(&self, now: &GroupView<'_>) -> Vec<Step> {
        let Some(newest) = now.newest else {
            return Vec::new();
        };
        let lists = Lists {
            version: &newest.version,
            former: former(now, newest),
            newest: roster(now, &newest.version, &newest.members),
            next: self.next(now, newest),
        };
        let step = |(pod, report): (&DukePod, &DukeReport)| {
            let roster = lists.due(report);
            let elects = report.memory && newest.electors.contains(&report.id);
            if roster.is_held_by(report) || !(roster.names(report) || elects) {
                return None;
            }
            let (name, number) = (&pod.facts.name, roster.number);
            let why = format!("{name} lacks version {number} of the Duke membership list");
            let told = Action::Duke(
                pod.address()?,
                DukeCommand::TellRoster {
                    roster: roster.clone(),
                },
            );
            Some(Step::new(told, why))
        };
        now.answering().filter_map(step).collect()
    }

    /// The roster after the newest one. That is the newest itself while it is not active yet, or needs no change.
    ///
    /// There is also no next version while too few Dukes are reachable to activate it. Those that accepted it could no longer
    /// vote with the unreachable ones, to which another operator might send a different version.
    fn next(&self, now: &GroupView<'_>, newest: &DukeReport) -> Roster {
        let next = self.next_members(now, newest);
        let changes = newest.members.iter().any(|one| !next.contains(one))
            || next.len() != newest.members.len();
        let held = roster(now, &newest.version, &newest.members);
        let reached = now.answering().filter(|(_, report)| held.names(report));
        if !(changes && newest.in_force) || reached.count() < majority(newest.size()) {
            return held;
        }
        let version = Version {
            number: newest.version.number.saturating_add(1),
            ..newest.version.clone()
        };
        roster(now, &version, &next)
    }

    /// The members of the next roster. They stay unchanged while too few remaining Dukes could pass the election state to new ones.
    ///
    /// Deleted Dukes that keep running because their kubelet is down prevent a bootstrap, and may hold the only election state.
    /// They stay listed until their replacements have recovered that state from them.
    fn next_members(&self, now: &GroupView<'_>, newest: &DukeReport) -> Vec<Member> {
        let (listed, mut desired) = (&newest.members, self.members.clone());
        if !desired.iter().any(|one| is_among(listed, one)) {
            desired.extend(lingering(now));
        }
        let next = successors(&desired, listed);
        let stays = |(_, report): &(_, &DukeReport)| next.iter().any(|one| one.id == report.id);
        let remembering = now.remembering().filter(stays).count();
        if remembering < tellers(next.len()).max(1) {
            return listed.clone();
        }
        next
    }

    /// The steps that update the list of data servers.
    #[must_use]
    pub fn server_list_steps(&self, now: &GroupView<'_>) -> Vec<Step> {
        if self.nodes.is_empty() {
            return Vec::new();
        }
        let known = |report: &DukeReport| -> BTreeSet<SocketAddr> {
            report.nodes.iter().map(|server| server.address).collect()
        };
        let reports = || now.answering().map(|(_, report)| report);
        let newest = reports().map(|report| report.nodes_version).max();
        let newest = newest.unwrap_or(0);
        let is_other =
            |report: &DukeReport| report.nodes_version == newest && known(report) != self.nodes;
        let version = newest.saturating_add(u64::from(reports().any(is_other)));
        let staying = now
            .answering()
            .filter(|(pod, report)| now.is_in_office(pod, report));
        let lacking = staying.filter(|(_, report)| known(report) != self.nodes);
        let step = |(pod, _): (&DukePod, &DukeReport)| {
            let (name, count) = (&pod.facts.name, self.nodes.len());
            let why = format!("{name} lacks the current list of {count} data pods");
            let action = Action::Duke(
                pod.address()?,
                DukeCommand::TellNodes {
                    version,
                    nodes: self.nodes.iter().copied().collect(),
                },
            );
            Some(Step::new(action, why))
        };
        lacking.filter_map(step).collect()
    }
}

/// Three consecutive versions of the roster.
struct Lists<'a> {
    /// The version of `newest`.
    version: &'a Version,
    /// The roster before the newest, while the newest is not active.
    former: Option<Roster>,
    newest: Roster,
    next: Roster,
}

impl Lists<'_> {
    /// The roster to send to a Duke now. A member of the newest roster must hold it before it can accept the next. It may in turn
    /// need the previous roster first, while the newest is not active.
    fn due(&self, report: &DukeReport) -> &Roster {
        let place = (report.version.generation, report.version.number);
        let lacks = |list: &&Roster| list.names(report) && place < (list.generation, list.number);
        let former = self.former.as_ref().filter(|_| report.memory);
        former.filter(lacks).unwrap_or_else(|| {
            let behind = self.newest.names(report) && report.version != *self.version;
            if behind { &self.newest } else { &self.next }
        })
    }
}

fn former(now: &GroupView<'_>, newest: &DukeReport) -> Option<Roster> {
    let (version, members) = newest.former.as_ref()?;
    Some(roster(now, version, members))
}

/// Builds the roster of a version. A version fixes only the members' IDs, so each member is listed with its current address.
/// Otherwise a pending roster might never become active.
fn roster(now: &GroupView<'_>, version: &Version, members: &[Member]) -> Roster {
    let count = u32::try_from(members.len()).unwrap_or(u32::MAX);
    let present = |member: &Member| Member {
        address: answers_at(now, &member.id).unwrap_or(member.address),
        ..member.clone()
    };
    Roster {
        generation: version.generation,
        number: version.number,
        quorum: now.desired.quorum_of(count),
        members: members.iter().map(present).collect(),
    }
}

/// The address at which the Duke with this ID responds, if it does.
fn answers_at(now: &GroupView<'_>, id: &str) -> Option<SocketAddr> {
    let (pod, _) = now.answering().find(|(_, report)| report.id == id)?;
    pod.address()
}

/// Whether the Deployment has the desired number of Dukes, all with the current template.
#[must_use]
pub fn dukes_are_updated(now: &GroupView<'_>, deployment: Option<&Deployment>) -> bool {
    deployment.is_some_and(|live| {
        let Some(status) = &live.status else {
            return false;
        };
        let count = i32::try_from(now.desired.dukes).ok();
        status.observed_generation >= live.metadata.generation
            && status.updated_replicas.or(Some(0)) == count
            && status.replicas.or(Some(0)) == count
    })
}

/// Whether an update may replace all Dukes at once, because they have no election state.
pub(crate) fn may_replace_all(now: &GroupView<'_>) -> bool {
    if now.desired.dukes == 0 {
        // The API server refuses a strategy that may replace no pod.
        return false;
    }
    now.is_fresh() || now.is_following() || now.cannot_be_seeded()
}

/// The number of Dukes to run now. A scale-down removes one at a time, so that the remaining Dukes are always a majority of the roster.
#[must_use]
pub fn dukes_now(now: &GroupView<'_>) -> u32 {
    let desired = now.desired.dukes;
    let lingering = u32::try_from(lingering(now).len()).unwrap_or(u32::MAX);
    let size = now
        .newest
        .map_or(0, DukeReport::size)
        .saturating_sub(lingering);
    if size <= desired {
        return desired;
    }
    let mut present = now
        .answering()
        .filter(|(pod, _)| !pod.facts.is_overdue(now.observed.time));
    let settled = present.all(|(_, report)| is_up_to_date(now, report)) && now.has_majority();
    // The Deployment regards an unreachable Ready Duke as healthy, and might remove a working one instead.
    let is_lost =
        |pod: &DukePod| pod.facts.ready && pod.facts.is_living() && pod.answer.given().is_none();
    size.saturating_sub(u32::from(
        settled && !now.observed.dukes.iter().any(is_lost),
    ))
}

/// Whether a node drain may evict a Duke now, for reasons that readiness does not show.
///
/// # Errors
/// The reason against it, as a sentence for the PDB's annotation.
pub fn may_be_evicted(now: &GroupView<'_>) -> Result<(), &'static str> {
    let is_lost = |pod: &DukePod| pod.facts.is_ready_in_vain() && pod.facts.is_living();
    if now.observed.dukes.iter().any(is_lost) {
        return Err(
            "a ready Duke is unreachable from the other Dukes; if this persists, delete the pod \
             labelled out-of-sync",
        );
    }
    Ok(())
}

/// The Dukes on the newest roster that are stuck terminating and have election state.
fn lingering(now: &GroupView<'_>) -> Vec<Member> {
    let all = now
        .remembering()
        .filter(|(pod, report)| now.lingers(pod, report));
    let member = |(pod, report): (&DukePod, &DukeReport)| {
        let (id, address) = (report.id.clone(), pod.address()?);
        Some(Member { id, address })
    };
    all.filter_map(member).collect()
}

/// Whether a Duke holds the newest roster, and knows that it is active.
fn is_up_to_date(now: &GroupView<'_>, report: &DukeReport) -> bool {
    let holds = |newest: &DukeReport| report.version == newest.version;
    report.in_force && now.newest.is_some_and(holds)
}

/// Every Duke whose ID is known, from its own report or from another Duke's roster.
///
/// An unresponsive Duke stays while its pod exists, and a deleted one until it is replaced. Absence does not prove that it has
/// stopped, and a smaller majority would be no safer.
fn members(now: &GroupView<'_>) -> Vec<Member> {
    let listed = now.newest.map_or(&[][..], |newest| &newest.members);
    let told: BTreeMap<SocketAddr, &Member> = now
        .answering()
        .flat_map(|(_, report)| &report.members)
        // The previous address of a Duke that responds may belong to another Duke by now.
        .filter(|member| answers_at(now, &member.id).is_none())
        .map(|member| (member.address, member))
        .collect();
    let dukes = now.observed.dukes.iter();
    let staying = dukes.filter(|pod| !pod.facts.terminating);
    let mut members: Vec<Member> = staying
        .filter_map(|pod| {
            let address = pod.address()?;
            let id = match pod.answer.given() {
                Some(report) => report.id.clone(),
                None => told.get(&address)?.id.clone(),
            };
            Some(Member { id, address })
        })
        .collect();
    members.sort();
    members.dedup_by(|one, other| one.id == other.id);
    let desired = usize::try_from(now.desired.dukes).unwrap_or(usize::MAX);
    for gone in listed {
        if members.len() < desired.min(listed.len()) && !is_among(&members, gone) {
            members.push(gone.clone());
        }
    }
    members.sort();
    members
}

/// Whether a Duke is among `members`, by ID. Its address may have changed with a restart of its node.
fn is_among(members: &[Member], duke: &Member) -> bool {
    members.iter().any(|one| one.id == duke.id)
}

/// The desired Dukes that may be on the next roster. New Dukes recover the election state from a majority, so only as many join
/// at once as the remaining ones can inform. If none remains, the roster stays unchanged until a bootstrap.
fn successors(desired: &[Member], listed: &[Member]) -> Vec<Member> {
    let stays = |one: &Member| is_among(listed, one);
    let (mut next, new): (Vec<_>, Vec<_>) = desired.iter().cloned().partition(stays);
    let staying = next.len();
    if staying == 0 {
        return listed.to_vec();
    }
    let may_come = |count: &usize| tellers(*count) <= staying;
    let most = (staying..=desired.len()).rfind(may_come).unwrap_or(staying);
    next.extend(new.into_iter().take(most.saturating_sub(staying)));
    next.sort();
    next
}

/// How many Dukes on a roster of this size need election state so that the others can recover it.
fn tellers(listed: usize) -> usize {
    majority(u32::try_from(listed).unwrap_or(u32::MAX)).min(listed.saturating_sub(1))
}
