//! Asks the Dukes for a switchover, one request at a time and with backoff. Pure.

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

/// How long to wait after a switchover request before sending another.
pub const FAILOVER_PAUSE: Duration = Duration::from_secs(5);

/// The number of failed attempts from which the status reports them.
const ATTEMPTS_TOLD: u32 = 3;

/// Why a switchover that is not urgent is not retried yet. Each attempt pauses the clients' writes, so the retries back off.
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

/// Asks a Duke for a switchover from `master` to the server `to`, or to the best replica.
///
/// # Errors
/// What has to happen first, as a sentence for the status. Usually a switchover is already running.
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

/// Like [`hand_over`], for a master given by name and address, whose pod may be gone.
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
