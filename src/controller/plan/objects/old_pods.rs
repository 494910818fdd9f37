//! Delays a group's pods until the pods of a deleted StatefulSet are gone. Pure.
//!
//! Kubernetes cannot create a pod while an old pod has its name. It retries with a back-off that
//! soon reaches minutes, and the old pod's deletion does not trigger a retry.
//!
//! The wait lasts two minutes at most, because a pod on a lost node never finishes terminating.

use std::time::Duration;

use crate::{
    controller::{
        plan::input::{
            mode::{Change, workloads},
            view::GroupView,
        },
        state::{ObjectsState, lasted},
    },
    kubernetes::kind::ObjectId,
};

/// How long the garbage collector may take to delete the pods of a deleted StatefulSet.
const COLLECTION: Duration = Duration::from_secs(10);
/// The longest wait for terminating pods. A pod on a lost node never finishes.
const TERMINATION: Duration = Duration::from_mins(2);

/// The workloads whose creation has to wait.
pub(super) fn withheld(now: &GroupView<'_>, state: &ObjectsState) -> Vec<ObjectId> {
    let is_missing =
        |id: &ObjectId| !now.observed.live.contains_key(id) && !now.observed.lost.contains_key(id);
    if !is_awaited(now, state) {
        return Vec::new();
    }
    let all = workloads(&now.desired.names).into_iter();
    all.filter(is_missing).collect()
}

fn is_awaited(now: &GroupView<'_>, state: &ObjectsState) -> bool {
    // Once the pods are gone, a paused group gets no StatefulSet, and a shrinking group leaves out
    // volumes that may have the only copy.
    let may_wait = now.may(Change::Workloads) && now.holders_end() <= now.desired.data;
    let waited = lasted(state.old_pods_since, now.observed.at);
    may_wait
        && now.observed.old_pods.iter().any(|(_, pod)| {
            let limit = if pod.terminating {
                TERMINATION
            } else {
                COLLECTION
            };
            waited < limit && !pod.is_overdue(now.observed.time)
        })
}
