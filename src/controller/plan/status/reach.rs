//! Names the network as the cause when pods run and the operator cannot connect to them. Pure.
//!
//! The operator reads no policies but its own, and cannot see whether the network plugin enforces them.

use jiff::SignedDuration;

use crate::{
    api::{ConditionStatus, ConditionType, Verdict},
    controller::{
        observe::{Answer, MainContainer, PodFacts},
        plan::input::view::GroupView,
    },
    redis_client::Error,
};

/// How long a new pod may refuse connections. Some network plugins refuse them for a policy, and others drop them.
const START: SignedDuration = SignedDuration::from_secs(30);

/// Puts the cause in front of a verdict that waits for the pods' answers.
pub(super) fn explain(now: &GroupView<'_>, mut verdict: Verdict) -> Verdict {
    let waits = verdict.kind == ConditionType::MasterAvailable || verdict.reason.is_copying();
    if waits
        && verdict.truth != ConditionStatus::True
        && let Some(pods) = unreachable(now)
    {
        verdict.message = format!(
            "{pods} run, but the operator cannot connect to them. If the namespace has a NetworkPolicy, set \
             spec.networking.networkPolicy.enabled to true, which admits the operator and the namespace's pods. Otherwise check \
             the nodes, firewalls and the operator's egress policies; {}",
            verdict.message
        );
    }
    verdict
}

/// Which pods the network seems to block. Once a group has had a master, a failed server or node is more likely, unless all of
/// several pods are unreachable.
fn unreachable(now: &GroupView<'_>) -> Option<&'static str> {
    let (data, dukes) = (&now.observed.data, &now.observed.dukes);
    let are_data = data
        .iter()
        .all(|it| is_shut_off(now, &it.facts, &it.answer));
    let are_dukes = dukes
        .iter()
        .all(|it| is_shut_off(now, &it.facts, &it.answer));
    let is_new = now.observed.status.last_master.is_none();
    if are_data && are_dukes && data.len() + dukes.len() >= if is_new { 1 } else { 2 } {
        Some("the group's pods")
    } else if is_new && are_data && !data.is_empty() {
        Some("the data pods")
    } else {
        (is_new && are_dukes && !dukes.is_empty()).then_some("the Dukes")
    }
}

fn is_shut_off<T>(now: &GroupView<'_>, pod: &PodFacts, answer: &Answer<T>) -> bool {
    let has_started = |created| now.observed.time.duration_since(created) >= START;
    let is_refused = matches!(answer, Answer::Missing(Error::Unreachable { .. }))
        && pod.created.is_some_and(has_started);
    let runs = pod.main == MainContainer::Running && pod.trouble.is_none() && !pod.terminating;
    runs && (answer.is_timeout() || is_refused)
}
