//! Selects the server that a bootstrap promotes. Pure.
//!
//! The first row that applies decides.
//!
//! | Observation | Decision |
//! |---|---|
//! | a replica is connected to an unreachable master (but see [`absence::has_dead_link`]) | wait: that master is alive |
//! | an unreachable recorded server may be alive ([`super::absence`]) | wait |
//! | a server is master already | keep it, unless another has newer data |
//! | but the status records a later master ([`Candidate::is_deposed`]) | keep it only after the waits below, if it has the most data |
//! | or writes are confirmed, and it has too few replicas for that | likewise |
//! | too few pods remain to cover confirmed writes ([`super::confirmed`]), but one AOF has them all | promote that pod |
//! | a replica was in sync until the master was lost, and none has more | promote it, after [`PATIENCE`] if another is silent |
//! | a pod that may hold data is loading it, or may still start | wait |
//! | too few pods remain to cover confirmed writes | wait |
//! | one server has at least as much data as each other ([`super::evidence`]) | promote it |
//! | all servers are empty | promote the last master's pod, or else the first |
//! | the servers cannot be compared | a user chooses |
//!
//! After a wait of at least [`PATIENCE`], the status also offers the choices to a user. The group still recovers by itself if the
//! awaited pod returns.

use std::{cmp::Reverse, net::IpAddr, time::Duration};

use pipeline_model::controller::observe::Restart;

use super::{
    absence, confirmed,
    evidence::{self, Candidate, Provenance, is_last_master},
};
use crate::{
    controller::{
        observe::{Answer, DataPod, MainContainer},
        plan::{input::view::GroupView, master::rollback, pods::retained},
        state::{MasterState, lasted},
    },
    redis_client::{Error, node::Role},
};

mod diverged;
mod serving;

/// How long to wait before asking a user, or before promoting an in-sync replica although another one does not respond.
pub const PATIENCE: Duration = Duration::from_secs(12);

/// How long pods may take to start before a user is asked to choose without them. Attaching a volume
/// or pulling an image can take minutes.
const START_LIMIT: Duration = Duration::from_mins(5);

/// How long containers may keep restarting before a user is asked. It covers two of the kubelet's longest back-offs.
const RESTART_LIMIT: Duration = Duration::from_mins(11);

/// The result of the selection.
#[derive(Debug)]
pub(super) enum Choice<'a> {
    /// Promote this pod.
    Take {
        pod: &'a DataPod,
        why: String,
        /// The data that is lost with this choice, if the group may have had more.
        lost: Option<String>,
    },
    /// Wait; the message explains why.
    Wait(String),
    /// A user has to choose; the message lists the choices.
    Undecided(String),
}

/// A pod that may hold data and cannot be compared yet.
struct Pending {
    why: String,
    /// Whether its server reports that it is loading its data.
    is_loading: bool,
}

/// Applies the rules in the module's table.
pub(super) fn choose<'a>(now: &GroupView<'a>, state: &MasterState) -> Choice<'a> {
    let candidates = candidates(now);
    let wait = |why: String| wait(now, state, &candidates, why);
    if let Some(why) = living_master(now).or_else(|| absence::doubt(now, state)) {
        return wait(why);
    }
    if candidates
        .iter()
        .any(|candidate| candidate.report.role == Role::Master)
    {
        return serving::choose(now, state, &candidates);
    }
    let best = best(now, &candidates);
    let doubt = confirmed::doubt(now, &candidates, best.unwrap_or_default());
    if doubt.is_some()
        && let Some(log) = confirmed::complete_log(now, &candidates)
    {
        // Report no loss against the recorded last master: the status may have missed this pod's promotion.
        return Choice::Take {
            pod: log.pod,
            why: "its AOF contains all confirmed writes".to_owned(),
            lost: None,
        };
    }
    if let Ok(Some(best)) = best
        && best.provenance == Provenance::InTouch
        && doubt.is_none()
        // A replica that missed the master's end has also missed its last writes.
        && !absence::has_dead_link(now, best.report)
    {
        let has_lasted = lasted(state.leaderless_since, now.observed.at);
        return match silent_equal(now).filter(|_| has_lasted < PATIENCE) {
            Some(name) => Choice::Wait(format!("{name} may have newer data and does not respond")),
            None => take(now, best),
        };
    }
    if let Some(waiting) = wait_for_more(now, state, &candidates, doubt) {
        return waiting;
    }
    match best {
        Ok(Some(best)) => take(now, best),
        Ok(None) => Choice::Wait("no data pod responds yet".to_owned()),
        Err(why) => Choice::Undecided(with_choices(why, &candidates)),
    }
}

/// Whether too few servers kept running to cover the confirmed writes, but disks make up for that: those of cleanly stopped pods,
/// or the last master's complete AOF.
pub(super) fn rests_on_disks(now: &GroupView<'_>) -> bool {
    let candidates = candidates(now);
    let best = best(now, &candidates).unwrap_or_default();
    if confirmed::doubt(now, &candidates, best).is_some() {
        return confirmed::complete_log(now, &candidates).is_some();
    }
    best.is_some_and(Candidate::has_data) && !confirmed::are_enough_in_touch(now, &candidates)
}

/// Appends a user's choices to the reason why no server is selected.
pub(super) fn offer(now: &GroupView<'_>, why: &str) -> String {
    with_choices(why, &candidates(now))
}

fn candidates<'a>(now: &GroupView<'a>) -> Vec<Candidate<'a>> {
    let pods = now.observed.data.iter().filter(|pod| !pod.facts.is_over());
    let pods = pods.filter(|pod| !retained::is_passed_over(now, pod.ordinal));
    diverged::leave_out(pods.filter_map(|pod| Candidate::of(now, pod)).collect())
}

/// Whether to offer `accept-data-loss` after waiting for so long. It is not offered while a data pod
/// is starting, restarting or stopping: the group is likely to recover without a loss.
pub(super) fn is_time_to_ask(now: &GroupView<'_>, waited: Duration) -> bool {
    let pods = || now.observed.data.iter().filter(|pod| !pod.facts.is_over());
    let is_stopping =
        |pod: &DataPod| pod.facts.gone_by.is_some() && !pod.facts.is_overdue(now.observed.time);
    let mut claimed = now.observed.claims.range(..now.holders_end());
    let lacks_pod = claimed.any(|(ordinal, _)| pods().all(|pod| pod.ordinal != *ordinal));
    let patience = if restarting(now).next().is_some() {
        RESTART_LIMIT
    } else if lacks_pod || pods().any(is_starting) {
        START_LIMIT
    } else {
        PATIENCE
    };
    // Older Dukes report a master with a full disk as down. More space repairs that without a loss.
    waited >= patience && !pods().any(is_stopping) && !now.is_master_full()
}

/// The pods that may hold data, and whose container is in back-off or has just left it.
fn restarting<'a>(now: &GroupView<'a>) -> impl Iterator<Item = &'a DataPod> {
    now.observed.data.iter().filter(move |pod| {
        let is_under_way = pod.facts.restart.is_some_and(|restart| match restart {
            Restart::Due(_) => true,
            Restart::Done(at) => now.observed.time.duration_since(at).unsigned_abs() < PATIENCE,
        });
        is_under_way && !pod.facts.is_over() && !pod.facts.terminating && may_hold_data(now, pod)
    })
}

/// Describes the pods in back-off that may hold data. It gives points in time, so that it stays the same between polls.
pub(crate) fn back_off(now: &GroupView<'_>) -> Option<String> {
    let describe = |pod: &DataPod| {
        let when = match pod.facts.restart.filter(|_| pod.answer.given().is_none())? {
            Restart::Due(Some(time)) => format!("at about {time:.0}"),
            Restart::Due(None) => "within five minutes".to_owned(),
            Restart::Done(_) => return None,
        };
        let cause = pod
            .facts
            .trouble
            .as_deref()
            .unwrap_or("its container stopped");
        Some(format!(
            "the kubelet restarts {} {when} ({cause})",
            pod.facts.name
        ))
    };
    let pods: Vec<String> = restarting(now).filter_map(describe).collect();
    (!pods.is_empty()).then(|| {
        format!(
            "{}. Do not delete a pod in back-off or its volume, which may hold the newest data",
            pods.join(", and ")
        )
    })
}

fn is_starting(pod: &DataPod) -> bool {
    if let Some(report) = pod.answer.given() {
        return report.loading;
    }
    let facts = &pod.facts;
    // A pod gets its role label once its server is in sync.
    let is_new = facts.main == MainContainer::NeverRan || (!facts.ready && facts.role.is_none());
    is_new && !facts.terminating && (facts.trouble.is_none() || facts.claim_awaited_since.is_some())
}

/// Keeps waiting, and also offers the choices to a user once that takes too long.
fn wait<'a>(
    now: &GroupView<'_>,
    state: &MasterState,
    candidates: &[Candidate<'_>],
    why: String,
) -> Choice<'a> {
    let has_lasted = lasted(state.leaderless_since, now.observed.at);
    if !is_time_to_ask(now, has_lasted) || candidates.is_empty() {
        return Choice::Wait(why);
    }
    let why = match retained::unread(now) {
        Some(unread) => format!("{why}; {unread}"),
        None => why,
    };
    Choice::Undecided(with_choices(&why, candidates))
}

/// Waits for pods that may hold data and can still come, and then while there is a `doubt` about confirmed writes.
fn wait_for_more<'a>(
    now: &GroupView<'_>,
    state: &MasterState,
    candidates: &[Candidate<'_>],
    doubt: Option<String>,
) -> Option<Choice<'a>> {
    let pending = pending(now);
    if let Some(loading) = pending.iter().find(|pending| pending.is_loading) {
        return Some(Choice::Wait(loading.why.clone()));
    }
    let why = pending
        .first()
        .map(|pending| pending.why.clone())
        .or(doubt)?;
    Some(wait(now, state, candidates, why))
}

fn with_choices(why: &str, candidates: &[Candidate<'_>]) -> String {
    let choices: Vec<String> = candidates.iter().map(Candidate::describe).collect();
    format!(
        "{why}. To promote one pod and permanently lose the writes that it lacks, annotate \
         the Pipeline with kubernetes.lol/accept-data-loss=<pod>: {}",
        choices.join("; ")
    )
}

/// Describes a master that the operator cannot reach, but that must be alive because a replica is connected to it or syncing from it.
fn living_master(now: &GroupView<'_>) -> Option<String> {
    now.observed.data.iter().find_map(|pod| {
        let report = pod.answer.given()?;
        let Role::Replica {
            host,
            port,
            link_up,
            syncing,
        } = &report.role
        else {
            return None;
        };
        let answers = |ip: IpAddr| {
            let followed = now.observed.data_at(ip);
            followed.is_some_and(|followed| followed.answer.given().is_some())
        };
        let is_known = host.parse().is_ok_and(answers);
        let is_linked = *link_up && !absence::has_dead_link(now, report);
        ((is_linked || *syncing) && !report.is_blank() && !is_known).then(|| {
            let name = &pod.facts.name;
            format!(
                "{name} is replicating from a master at {host}:{port} that the operator cannot reach"
            )
        })
    })
}

/// The candidate with at least as much data as each of the others. `None` without candidates, and an error if they cannot be compared.
fn best<'c, 'a>(
    now: &GroupView<'_>,
    candidates: &'c [Candidate<'a>],
) -> Result<Option<&'c Candidate<'a>>, &'static str> {
    let has_most =
        |one: &&Candidate<'a>| candidates.iter().all(|other| one.covers(other, candidates));
    let best = candidates.iter().filter(has_most).max_by_key(|candidate| {
        let is_last = is_last_master(now, candidate.pod);
        (
            !absence::has_dead_link(now, candidate.report),
            is_last,
            candidate.report.keys,
            Reverse(candidate.pod.ordinal),
        )
    });
    if best.is_none() && !candidates.is_empty() {
        return Err("the servers' data cannot be compared because their replication IDs differ");
    }
    Ok(best)
}

/// A running pod that was also in sync and does not respond. It may have received more writes.
fn silent_equal<'s>(now: &GroupView<'s>) -> Option<&'s str> {
    let was_in_sync = |pod: &&DataPod| {
        let recorded = &now.observed.status.data_nodes;
        recorded
            .iter()
            .any(|server| server.uid == pod.facts.uid && server.in_sync)
    };
    now.observed
        .data
        .iter()
        .filter(|pod| {
            pod.facts.is_living()
                && pod.facts.main == MainContainer::Running
                && pod.answer.given().is_none()
        })
        .find(was_in_sync)
        .map(|pod| pod.facts.name.as_str())
}

/// The pods that may hold data and cannot be compared yet, but may still become available.
fn pending(now: &GroupView<'_>) -> Vec<Pending> {
    let mut pending: Vec<Pending> = now
        .observed
        .data
        .iter()
        .filter(|pod| !pod.facts.is_over() && pod.ordinal < now.holders_end())
        .filter(|pod| !retained::is_passed_over(now, pod.ordinal))
        .filter_map(|pod| pending_pod(now, pod))
        .collect();
    // A pod that has ended will be replaced, so treat it as missing.
    let pods = || now.observed.data.iter().filter(|pod| !pod.facts.is_over());
    let exists = |ordinal: u16| pods().any(|pod| pod.ordinal == ordinal);
    let unborn = now
        .observed
        .claims
        .keys()
        .filter(|ordinal| **ordinal < now.holders_end() && !exists(**ordinal))
        .filter(|ordinal| claim_may_hold_data(now, **ordinal));
    pending.extend(unborn.map(|ordinal| Pending {
        why: format!(
            "{} does not exist yet, and its volume may hold data",
            now.desired.names.pod(*ordinal)
        ),
        is_loading: false,
    }));
    pending
}

fn pending_pod(now: &GroupView<'_>, pod: &DataPod) -> Option<Pending> {
    let name = &pod.facts.name;
    if let Some(report) = pod.answer.given() {
        let is_stopping = pod.facts.terminating && !pod.facts.is_overdue(now.observed.time);
        let why = if report.loading {
            format!("{name} is still loading its data")
        } else if evidence::is_syncing(report) {
            format!("{name} is performing a full sync")
        } else if is_stopping && claim_may_hold_data(now, pod.ordinal) {
            format!("{name} is being deleted, and its replacement will reuse its volume")
        } else if matches!(pod.lineage, Answer::Missing(Error::Unreachable { .. }))
            || rollback::is_unknown(now, pod)
        {
            format!("the agent of {name} has not reported its replication history yet")
        } else {
            return None;
        };
        let is_loading = report.loading;
        return Some(Pending { why, is_loading });
    }
    let returns = pod.facts.claim.is_some() || !pod.facts.terminating;
    (may_hold_data(now, pod) && returns).then(|| {
        let trouble = pod.facts.trouble.as_deref();
        let trouble = trouble.unwrap_or("no cause is reported");
        Pending {
            why: format!("{name} may hold data and does not respond yet: {trouble}"),
            is_loading: false,
        }
    })
}

fn may_hold_data(now: &GroupView<'_>, pod: &DataPod) -> bool {
    if pod.facts.claim.is_some() {
        return claim_may_hold_data(now, pod.ordinal);
    }
    let mut recorded = now.observed.status.data_nodes.iter();
    let ran = pod.facts.main != MainContainer::NeverRan;
    recorded.any(|server| server.uid == pod.facts.uid) || (ran && is_unrecorded(now))
}

/// Whether a pod's volume may hold the group's data: it is recorded in the status, older than the Pipeline, or provided by a user.
fn claim_may_hold_data(now: &GroupView<'_>, ordinal: u16) -> bool {
    let Some(claim) = now.observed.claims.get(&ordinal) else {
        return false;
    };
    let recorded = &now.observed.status.data_nodes;
    let is_of_record = recorded
        .iter()
        .any(|server| server.claim.as_ref() == Some(&claim.uid));
    let is_retained = claim.inherited && !retained::is_passed_over(now, ordinal);
    is_retained || is_of_record || is_unrecorded(now)
}

/// Whether the group has existed before, but its status does not record which pods hold the data.
fn is_unrecorded(now: &GroupView<'_>) -> bool {
    now.observed.status.data_nodes.is_empty() && !now.is_fresh()
}

fn take<'a>(now: &GroupView<'a>, best: &Candidate<'a>) -> Choice<'a> {
    let (keys, name) = (best.report.keys, &best.pod.facts.name);
    let had_data = now.observed.status.had_data == Some(true);
    let former = now.observed.status.last_master.as_ref();
    let former = former.map_or("the last master", |last| last.pod.as_str());
    let is_last = evidence::is_last_masters_storage(now, best.pod);
    let last_has_data = now.observed.data.iter().any(|pod| {
        evidence::is_last_masters_storage(now, pod)
            && Candidate::of(now, pod).is_some_and(|one| one.has_data())
    });
    let (why, lost) = match best.provenance {
        Provenance::Empty => (
            "all data pods are empty".to_owned(),
            Some("every server is empty, and no volume that may hold data remains".to_owned()),
        ),
        Provenance::InTouch => ("it is the most up-to-date replica of the lost master".to_owned(), None),
        Provenance::LastMaster => ("it was the last master".to_owned(), None),
        Provenance::Master => ("it is already master".to_owned(), None),
        Provenance::Kept => (
            format!("it has the newest remaining data ({keys} keys)"),
            (!is_last && !last_has_data).then(|| {
                format!(
                    "{former} and its data are gone; {name} recovered {keys} keys from its own disk and \
                     lacks later writes"
                )
            }),
        ),
    };
    let is_outdated = best.has_data() && retained::is_last_resort(now, best.pod.ordinal);
    let outdated = is_outdated.then(|| {
        format!("the PVCs with the newest data are gone; {name} recovered {keys} keys from a PVC that a scale-down had left")
    });
    Choice::Take {
        pod: best.pod,
        why,
        lost: lost.filter(|_| had_data).or(outdated),
    }
}
