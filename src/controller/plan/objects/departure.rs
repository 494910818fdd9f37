//! Delays a new StatefulSet until the pods of a deleted one are gone. Pure.
//!
//! Kubernetes cannot create a pod while an old pod has its name. It retries with a back-off that
//! soon reaches minutes, and the old pod's deletion does not trigger a retry.

use std::time::Duration;

use crate::controller::{
    memory::Memory,
    plan::{
        mode::{Change, workloads},
        situation::Situation,
    },
};

/// How long the garbage collector may take to delete the pods of a deleted StatefulSet.
const COLLECTION: Duration = Duration::from_secs(10);
/// The longest wait for terminating pods. A pod on a lost node never finishes.
const TERMINATION: Duration = Duration::from_mins(2);

/// Notes since when the group has had data pods, but no StatefulSet.
pub(crate) fn remember(now: &Situation<'_>, memory: &mut Memory) {
    let (seen, [set, _]) = (now.seen, workloads(&now.wanted.names));
    let is_missing = !seen.live.contains_key(&set) && !seen.lost.contains_key(&set);
    let since = memory.old_pods_since.unwrap_or(seen.at);
    memory.old_pods_since = (is_missing && !seen.data.is_empty()).then_some(since);
}

/// Whether the creation of the StatefulSet has to wait.
pub(super) fn is_awaited(now: &Situation<'_>, memory: &Memory) -> bool {
    // A paused group gets its StatefulSet back only while it has pods, so it cannot wait.
    let Some(since) = memory.old_pods_since.filter(|_| now.may(Change::Workloads)) else {
        return false;
    };
    let waited = now.seen.at.saturating_duration_since(since);
    let mut pods = now.seen.data.iter().map(|pod| &pod.facts);
    let is_terminating = pods.any(|pod| pod.terminating && !pod.is_overdue(now.seen.time));
    (now.seen.has_owned_pods && waited < COLLECTION) || (is_terminating && waited < TERMINATION)
}
