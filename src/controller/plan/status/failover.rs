//! Determines the cause of a master change, for `status.failovers`. Pure.
//!
//! | Observation | Recorded kind |
//! |---|---|
//! | a Duke had accepted a switchover request for the former master | `Order`, with the request's reason |
//! | a user's switchover request names the new master | `Order` |
//! | the former master's pod is or was being stopped, so its agent asked for a switchover | `Order` |
//! | its server is not running, the Dukes cannot reach it, or its pod was removed without a shutdown | `Outage` |
//! | none of these, as when no operator was running | as the leading Duke reports, or `Unknown` if it is gone |

use std::{collections::BTreeMap, net::SocketAddr, time::Duration};

use jiff::{SignedDuration, Timestamp};

use crate::{
    api::{FailoverKind, LastMaster, PipelineStatus, Timings, label},
    controller::{
        observe::{DataPod, MainContainer},
        plan::input::view::GroupView,
        state::{ReconcileState, StatusState},
    },
    redis_client::duke::DukeReport,
};

/// How long after an accepted switchover request a master change is attributed to it.
const ORDER_LIFE: Duration = Duration::from_secs(30);
/// How long replicas may take to follow the new master after a switchover, before the group counts as degraded.
const FOLLOWING: SignedDuration = SignedDuration::from_secs(10);

/// The status message during a switchover.
pub const IS_MOVED: &str = "the Dukes are performing a switchover";

/// Whether the latest master change was a switchover so recent that replicas may still be reconnecting.
pub(super) fn is_freshly_moved(status: &PipelineStatus, time: Timestamp) -> bool {
    let last = status.failovers.first();
    last.is_some_and(|last| {
        last.kind == FailoverKind::Order && time.duration_since(last.time.0) < FOLLOWING
    })
}

/// The kind and description of the master change from `former` to the pod `to`.
pub(super) fn origin(
    now: &GroupView<'_>,
    state: &ReconcileState,
    former: &LastMaster,
    to: &str,
) -> (FailoverKind, String) {
    ordered(now, state, former, to).map_or_else(
        || observed(now, state, former),
        |why| (FailoverKind::Order, why),
    )
}

/// Adds the Dukes' reports to the latest master change as they arrive. The leading Duke has the evidence and timings, and any
/// Duke may report the bytes that the former master discarded on its return.
pub(super) fn add_account(status: &mut PipelineStatus, now: &GroupView<'_>) {
    let epoch = status.epoch;
    let last = status.failovers.first_mut();
    let Some(last) = last.filter(|last| Some(last.epoch) == epoch) else {
        return;
    };
    let is_of_it = |report: &&DukeReport| i64::try_from(report.config_epoch).ok() == epoch;
    let reports = now.remembering().map(|(_, report)| report);
    for report in reports.filter(is_of_it) {
        let given_up = report.given_up_bytes.and_then(|it| i64::try_from(it).ok());
        last.discarded_bytes = last.discarded_bytes.max(given_up);
        let Some(account) = &report.account else {
            continue;
        };
        last.timings = Some(timings(&account.stages));
        last.evidence = Some(account.evidence.clone()).filter(|text| !text.is_empty());
        if last.kind == FailoverKind::Unknown {
            last.kind = match last.evidence {
                Some(_) => FailoverKind::Outage,
                None => FailoverKind::Order,
            };
        }
    }
}

fn timings(stages: &BTreeMap<String, u64>) -> Timings {
    let stage = |name: &str| stages.get(name).and_then(|ms| i64::try_from(*ms).ok());
    Timings {
        detection: stage("detection"),
        agreement: stage("agreement"),
        election: stage("election").unwrap_or(0),
        selection: stage("selection").unwrap_or(0),
        promotion: stage("promotion").unwrap_or(0),
    }
}

/// The reason of the switchover request behind the change, if one is known.
fn ordered(
    now: &GroupView<'_>,
    state: &ReconcileState,
    former: &LastMaster,
    to: &str,
) -> Option<String> {
    let taken = state.outcomes.accepted_move.as_ref().filter(|taken| {
        let age = now.observed.at.saturating_duration_since(taken.at);
        taken.from.to_string() == former.address && age < ORDER_LIFE
    });
    if let Some(taken) = taken {
        return Some(taken.why.clone());
    }
    let order = now.observed.switchover.as_deref().map(str::trim);
    (order == Some(to)).then(|| format!("requested by {}", label::SWITCHOVER_TO))
}

/// Derives the cause from the state of the former master.
fn observed(
    now: &GroupView<'_>,
    state: &ReconcileState,
    former: &LastMaster,
) -> (FailoverKind, String) {
    let name = &former.pod;
    let at_its_address = |pod: &&DataPod| {
        let address = pod.address().map(|address| address.to_string());
        pod.facts.name == *name && address.as_ref() == Some(&former.address)
    };
    let Some(pod) = now.observed.data.iter().find(at_its_address) else {
        return vanished(now, state, former);
    };
    if pod.facts.terminating {
        return (FailoverKind::Order, format!("{name} was being stopped"));
    }
    if pod.facts.main != MainContainer::Running {
        return (FailoverKind::Outage, format!("the server in {name} exited"));
    }
    let out_of_reach = now.remembering().any(|(_, report)| {
        let mut nodes = report.nodes.iter();
        nodes.any(|server| server.address.to_string() == former.address && !server.up)
    });
    if out_of_reach {
        return (
            FailoverKind::Outage,
            format!("the Dukes could not reach {name}"),
        );
    }
    let why = format!("{name} had recovered before the operator observed the failover");
    (FailoverKind::Unknown, why)
}

/// Remembers that the recorded master is alive. Its successor is remembered only once the status records it too, because until
/// then the cause of the change still has to be determined.
pub(crate) fn remember(now: &GroupView<'_>, state: &mut StatusState) {
    let recorded = now.observed.status.last_master.as_ref();
    let is_recorded =
        |address: &SocketAddr| recorded.is_some_and(|last| last.address == address.to_string());
    let living = now.master.filter(|pod| pod.facts.is_living());
    if let Some(address) = living.and_then(DataPod::address).filter(is_recorded) {
        state.living_master = Some(address);
    }
}

/// Derives the cause for a former master whose pod is gone.
fn vanished(
    now: &GroupView<'_>,
    state: &ReconcileState,
    former: &LastMaster,
) -> (FailoverKind, String) {
    let (name, recorded) = (&former.pod, &now.observed.status.data_nodes);
    let uid = recorded
        .iter()
        .find(|server| server.address == former.address)
        .map(|server| &server.uid);
    if uid.is_some_and(|uid| now.observed.ended.contains(uid)) {
        return (FailoverKind::Order, format!("{name} was stopped"));
    }
    let living = state
        .status
        .living_master
        .map(|address| address.to_string());
    if living.as_ref() == Some(&former.address) {
        let why = format!("{name} was removed without a graceful shutdown");
        return (FailoverKind::Outage, why);
    }
    let why = format!("{name} was gone before the operator observed the failover");
    (FailoverKind::Unknown, why)
}
