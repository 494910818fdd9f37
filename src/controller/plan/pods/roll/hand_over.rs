//! Has the Dukes move a master that lives, one order at a time. Pure.

use std::{net::SocketAddr, time::Duration};

use crate::{
    controller::{
        observe::DataPod,
        plan::{
            input::view::GroupView,
            pods::divergence,
            step::{Action, DukeCommand, Step},
        },
        state::{Outcomes, ReconcileState, lasted},
    },
    kubernetes::backoff,
};

/// How long a Duke that was asked to move the master is given before it is asked again.
pub const FAILOVER_PAUSE: Duration = Duration::from_secs(5);

/// After so many attempts in vain the status says so.
const ATTEMPTS_TOLD: u32 = 3;

/// Why a master that is in no hurry is not moved again yet: each attempt holds its clients' writes, so that the pauses grow.
#[must_use]
pub fn pause(now: &GroupView<'_>, master: &DataPod, state: &ReconcileState) -> Option<String> {
    let last = state
        .outcomes
        .accepted_move
        .as_ref()
        .filter(|last| Some(last.from) == master.address())?;
    let passed = lasted(Some(last.at), now.observed.at);
    if passed >= backoff::pause((FAILOVER_PAUSE, backoff::LONGEST), last.attempts, 0) {
        return None;
    }
    let may_succeed = passed < FAILOVER_PAUSE || now.is_failing_over();
    let in_vain = last.attempts.saturating_sub(u32::from(may_succeed));
    let name = &master.facts.name;
    Some(if in_vain < ATTEMPTS_TOLD {
        format!("a switchover from {name} is in progress")
    } else {
        format!(
            "the switchover from {name} was aborted repeatedly, and the operator will retry \
             within a minute; check the replication lag and the Dukes' logs"
        )
    })
}

/// Asks a Duke to move the master away from a pod: to the data node `to`, or to whoever is best.
///
/// # Errors
/// What has to happen first, as a sentence for the status; above all, that the master is being moved already.
pub fn hand_over(
    now: &GroupView<'_>,
    master: &DataPod,
    to: Option<SocketAddr>,
    outcomes: &Outcomes,
    why: &str,
) -> Result<Step, String> {
    let to = divergence::target(now, to)?;
    request(
        now,
        (&master.facts.name, master.address()),
        to,
        outcomes,
        why,
    )
}

/// The same for a master of this name and address, whose pod may be gone.
pub(in crate::controller::plan) fn request(
    now: &GroupView<'_>,
    (name, address): (&str, Option<SocketAddr>),
    to: Option<SocketAddr>,
    outcomes: &Outcomes,
    why: &str,
) -> Result<Step, String> {
    let asked = lasted(outcomes.failover_asked, now.observed.at);
    if now.is_failing_over() || (outcomes.failover_asked.is_some() && asked < FAILOVER_PAUSE) {
        return Err(format!("a switchover from {name} is in progress"));
    }
    let duke = now
        .remembering()
        .filter(|(pod, report)| {
            !pod.facts.terminating && now.agreed.map(|agreed| agreed.address) == report.master
        })
        .find_map(|(pod, _)| Some((pod, pod.address()?)));
    let (Some((pod, duke)), Some(from)) = (duke.filter(|_| now.has_majority()), address) else {
        return Err("too few Dukes have election state for a switchover".to_owned());
    };
    let why = format!(
        "{why}; {} performs a switchover from {name}",
        pod.facts.name
    );
    Ok(Step::new(
        Action::Duke(duke, DukeCommand::FailOver { from, to }),
        why,
    ))
}
