//! Decides whether a server that is already master keeps that role in a bootstrap. Pure.
//!
//! Keeping it avoids an interruption, but is safe only if no other server may have newer or confirmed writes that it lacks.

use std::cmp::Ordering;

use super::{Choice, wait_for_more, with_choices};
use crate::{
    controller::{
        observe::DataPod,
        plan::{
            input::view::GroupView,
            master::seeding::{
                confirmed,
                evidence::{Candidate, is_last_master},
                is_marked,
            },
        },
        state::MasterState,
    },
    redis_client::node::{NodeReport, Role},
};

/// Selects the master to keep among the current masters, or else waits or asks a user.
pub(super) fn choose<'a>(
    now: &GroupView<'a>,
    state: &MasterState,
    candidates: &[Candidate<'a>],
) -> Choice<'a> {
    let masters: Vec<&Candidate<'a>> = candidates
        .iter()
        .filter(|candidate| candidate.report.role == Role::Master)
        .collect();
    let followers = |pod: &DataPod| {
        let follows =
            |report: &NodeReport| pod.facts.ip.is_some_and(|ip| report.is_in_sync_with(ip));
        let reports = now
            .observed
            .data
            .iter()
            .filter_map(|pod| pod.answer.given());
        reports.filter(|report| follows(report)).count()
    };
    let most = masters
        .iter()
        .map(|master| followers(master.pod))
        .max()
        .unwrap_or(0);
    let followed: Vec<&&Candidate<'a>> = masters
        .iter()
        .filter(|master| followers(master.pod) == most)
        .collect();
    let recorded = |candidate: &Candidate<'_>| is_last_master(now, candidate.pod);
    let chosen = match followed.as_slice() {
        [only] => Some(**only),
        several => several
            .iter()
            .find(|one| {
                several
                    .iter()
                    .all(|other| one.compare(other).is_some_and(Ordering::is_ge))
            })
            .or_else(|| several.iter().find(|one| recorded(one)))
            .map(|one| **one),
    };
    let Some(chosen) = chosen else {
        let why = "several servers are master (split-brain), and the operator cannot determine which \
             has the newest data";
        return Choice::Undecided(with_choices(why, candidates));
    };
    let newer = other_streams(candidates, chosen)
        .filter(|other| other.report.role != Role::Master)
        .find(|other| other.compare(chosen) == Some(Ordering::Greater));
    if let Some(newer) = newer.filter(|_| !is_being_seeded(now, chosen)) {
        let (name, master) = (&newer.pod.facts.name, &chosen.pod.facts.name);
        let why = format!("{master} is master, but {name} has newer data");
        return Choice::Undecided(with_choices(&why, candidates));
    }
    if chosen.is_deposed(now) {
        return deposed(now, state, candidates, chosen);
    }
    let is_doubted = confirmed::is_outnumbered(now, most) && !is_being_seeded(now, chosen);
    if is_doubted && let Some(doubt) = outnumbered(now, state, candidates, chosen) {
        return doubt;
    }
    Choice::Take {
        pod: chosen.pod,
        why: "it is already master".to_owned(),
        lost: None,
    }
}

/// Why a master with too few replicas cannot be kept yet. The other servers may have confirmed writes under a master that the
/// status does not record.
fn outnumbered<'a>(
    now: &GroupView<'a>,
    state: &MasterState,
    candidates: &[Candidate<'a>],
    chosen: &Candidate<'a>,
) -> Option<Choice<'a>> {
    wait_for_more(now, state, candidates, None).or_else(|| {
        let recorded = &now.observed.status.histories;
        let is_recorded = recorded.contains(&chosen.report.history.id);
        // A delayed command may have promoted it while the group continued without it.
        let is_stray = |other| !is_recorded && chosen.has_left_behind(other);
        // An interrupted bootstrap promoted it, so its new replication ID cannot be compared with any other.
        let was_chosen = !is_recorded && is_last_master(now, chosen.pod);
        let has_all = |other| was_chosen || chosen.is_of(other) || chosen.covers(other, candidates);
        let may_have_more = |other| is_stray(other) || !has_all(other);
        let other = other_streams(candidates, chosen).find(|other| may_have_more(other))?;
        let (name, other) = (&chosen.pod.facts.name, &other.pod.facts.name);
        let why = format!("{name} is master, but {other} may have confirmed writes that it lacks");
        Some(Choice::Undecided(with_choices(&why, candidates)))
    })
}

/// The candidates whose replication ID differs from a master's. Its own replicas are left out, because one that was queried a
/// moment later reports a higher offset.
fn other_streams<'c, 'a>(
    candidates: &'c [Candidate<'a>],
    master: &Candidate<'a>,
) -> impl Iterator<Item = &'c Candidate<'a>> + use<'c, 'a> {
    let stream = &master.report.history.id;
    let all = candidates.iter();
    all.filter(move |other| other.report.history.id != *stream)
}

/// Handles a master that was replaced without noticing. It lacks its successor's writes, so it is kept only if no copy of them remains.
fn deposed<'a>(
    now: &GroupView<'a>,
    state: &MasterState,
    candidates: &[Candidate<'a>],
    chosen: &Candidate<'a>,
) -> Choice<'a> {
    let doubt = confirmed::doubt(now, candidates, Some(chosen));
    if let Some(waiting) = wait_for_more(now, state, candidates, doubt) {
        return waiting;
    }
    let name = &chosen.pod.facts.name;
    let mut others = other_streams(candidates, chosen);
    if let Some(other) = others.find(|other| !chosen.covers(other, candidates)) {
        let other = &other.pod.facts.name;
        let why = format!("{name} is master, but was replaced, and {other} may have newer data");
        return Choice::Undecided(with_choices(&why, candidates));
    }
    let status = &now.observed.status;
    let last = status.last_master.as_ref();
    let last = last.filter(|_| status.had_data == Some(true));
    Choice::Take {
        pod: chosen.pod,
        why: "it is still master, and no newer data remains".to_owned(),
        lost: last.map(|last| {
            let last = &last.pod;
            format!(
                "the writes that {last} accepted as master are gone; the previous master {name} \
                 continues without them"
            )
        }),
    }
}

/// Whether an interrupted bootstrap promoted this master, on the evidence available then.
fn is_being_seeded(now: &GroupView<'_>, chosen: &Candidate<'_>) -> bool {
    is_marked(now) && is_last_master(now, chosen.pod)
}
