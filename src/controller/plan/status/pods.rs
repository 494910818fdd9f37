//! The condition `Updated`: whether all pods exist, are Ready and are up to date, and if not, why.
//! Pure.
//!
//! A problem that a user can fix is reported before work that only takes time: a missing image, for
//! example, before the rolling update that waits for it.

use jiff::SignedDuration;
use k8s_openapi::api::apps::v1::Deployment;

use super::{Decisions, disk, volumes};
use crate::{
    api::{ConditionType, Reason, Verdict, label},
    controller::{
        observe::{Hindrance, MainContainer, PodFacts},
        plan::{
            input::view::GroupView,
            master::membership,
            pods::{one_pod, roll::Roll},
        },
        state::ReconcileState,
    },
    kubernetes::kind::Kind,
};

/// How long a pod may outlast its grace period before it is reported as stuck.
const OVERDUE: SignedDuration = SignedDuration::from_mins(1);

/// The verdict on `Updated`.
pub(super) fn updated(
    now: &GroupView<'_>,
    decisions: &Decisions<'_>,
    state: &ReconcileState,
) -> Verdict {
    if let Some((reason, why)) = &decisions.sizing.blocker {
        return Verdict::new(ConditionType::Updated, false, *reason, why);
    }
    let trouble = trouble(now, decisions.deployment, state);
    let operation = decisions.operation.cloned();
    let verdict = match operation.or_else(|| unfinished(now, decisions, state)) {
        None => as_desired(now.desired.names.pipeline(), decisions.behind),
        Some((reason, why)) => {
            let (reason, why) = match trouble {
                None => (reason, why),
                Some(trouble) if why.contains(&trouble) => (Reason::PodsStuck, why),
                Some(trouble) => (Reason::PodsStuck, format!("{trouble}; {why}")),
            };
            Verdict::new(ConditionType::Updated, false, reason, why)
        }
    };
    one_pod::explain(now, verdict)
}

/// The first way in which the pods differ from the desired state.
fn unfinished(
    now: &GroupView<'_>,
    decisions: &Decisions<'_>,
    state: &ReconcileState,
) -> Option<(Reason, String)> {
    match decisions.roll {
        Roll::Step(step) => return Some((Reason::RollingUpdate, step.why.clone())),
        Roll::Waiting(why) => return Some((Reason::RollingUpdate, why.clone())),
        Roll::Done => {}
    }
    let desired = now.desired;
    let living = now
        .observed
        .data
        .iter()
        .filter(|pod| !pod.facts.terminating);
    let living = living.count();
    if living != usize::from(desired.data) {
        let why = format!("{living} of {} data pods exist", desired.data);
        return Some((Reason::Scaling, why));
    }
    if !membership::dukes_are_updated(now, decisions.deployment) {
        let why = "the Dukes are being updated".to_owned();
        return Some((Reason::RollingUpdate, why));
    }
    let told: Vec<u32> = now.remembering().map(|(_, report)| report.size()).collect();
    if told.iter().any(|size| *size != desired.dukes) {
        let why = "the Dukes are being scaled".to_owned();
        return Some((Reason::Scaling, why));
    }
    if let Some(why) = disk::full(now, state) {
        return Some((Reason::PodsStuck, why));
    }
    // The counts above are met without terminating pods, which turn unready as they stop.
    let is_stopping = |facts: &PodFacts| {
        let is_lost = facts.hindrance == Some(Hindrance::SilentKubelet);
        facts.terminating && !is_lost && !facts.is_overdue(now.observed.time)
    };
    let waiting = pods(now).find(|facts| !facts.ready && !is_stopping(facts))?;
    let is_server = now.servers().any(|(pod, _)| pod.facts.uid == waiting.uid);
    let usual = if is_server && now.is_following() {
        "its server is not in sync with the source"
    } else {
        "it is starting"
    };
    let why = waiting.trouble.as_deref().unwrap_or(usual);
    let why = format!("{} is not ready: {why}", waiting.name);
    Some((Reason::PodsStarting, why))
}

fn pods<'a>(now: &GroupView<'a>) -> impl Iterator<Item = &'a PodFacts> {
    let data = now.observed.data.iter().map(|pod| &pod.facts);
    let dukes = now.observed.dukes.iter().map(|pod| &pod.facts);
    data.chain(dukes)
}

/// What prevents a pod from being created, starting or running, if a cause is known.
pub(super) fn trouble(
    now: &GroupView<'_>,
    deployment: Option<&Deployment>,
    state: &ReconcileState,
) -> Option<String> {
    let of_pod = |facts: &PodFacts| {
        // A large server may be killed at the end of its grace period, while it saves.
        let has_left = facts.terminating && facts.main == MainContainer::Stopped;
        let is_stuck = !facts.ready && !has_left && !volumes::is_under_way(now, facts);
        let trouble = facts.trouble.as_ref().filter(|_| is_stuck)?;
        Some(format!("{} is not ready: {trouble}", facts.name))
    };
    let warnings = now.observed.warnings.first().cloned();
    let overdue = || pods(now).find_map(|facts| overdue(now, facts));
    volumes::obstacle(now)
        .or(warnings)
        .or_else(|| disk::full(now, state))
        .or_else(overdue)
        .or_else(|| pods(now).find_map(of_pod))
        .or_else(|| {
            let failure = replica_failure(deployment?)?;
            Some(format!(
                "Deployment/{}: {failure}",
                now.desired.names.duke()
            ))
        })
}

/// The message for a pod that is stuck terminating, which keeps Kubernetes from replacing it.
fn overdue(now: &GroupView<'_>, facts: &PodFacts) -> Option<String> {
    let late = now.observed.time.duration_since(facts.gone_by?);
    let (name, node) = (&facts.name, facts.node.as_ref()?);
    (late > OVERDUE).then(|| {
        if facts.is_over() {
            return format!("{name} has terminated but still exists; check its finalizers");
        }
        format!(
            "{name} is stuck terminating on node {node}. If the node is permanently powered off, \
             reschedule the pod with kubectl taint node {node} \
             node.kubernetes.io/out-of-service=nodeshutdown:NoExecute"
        )
    })
}

/// The Deployment controller's reason for not creating the Dukes' pods.
fn replica_failure(deployment: &Deployment) -> Option<&str> {
    let conditions = deployment.status.as_ref()?.conditions.iter().flatten();
    let mut failures = conditions.filter(|condition| {
        // A resolved failure may remain with the status False.
        let (kind, status) = (&condition.type_, &condition.status);
        kind.as_deref() == Some("ReplicaFailure") && status.as_deref() == Some("True")
    });
    failures.next()?.message.as_deref()
}

/// The verdict when all pods are up to date. It mentions a newer template of this operator version,
/// if there is one.
fn as_desired(name: &str, behind: &[Kind]) -> Verdict {
    let kind = ConditionType::Updated;
    let message = "all pods are ready and up to date";
    if behind.is_empty() {
        return Verdict::new(kind, true, Reason::AsWanted, message);
    }
    let of = |kind: &Kind| {
        if *kind == Kind::Deployment {
            "the Dukes"
        } else {
            "the data pods"
        }
    };
    let pods: Vec<&str> = behind.iter().map(of).collect();
    let message = format!(
        "{message}; this operator version has a newer pod template for {}. It takes effect \
         with the next spec change to those pods, or when you run kubectl pipeline restart {name}, \
         which sets the annotation {} to the current time",
        pods.join(" and "),
        label::RESTARTED_AT,
    );
    Verdict::new(kind, true, Reason::UpdateAvailable, message)
}
