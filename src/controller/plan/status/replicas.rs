//! The condition `ReplicasInSync`: whether the desired number of replicas is in sync, and if not, why each one is not. Pure.

use super::figures;
use crate::{
    api::{ConditionType, Reason, Verdict},
    controller::{
        observe::DataPod,
        plan::{input::view::GroupView, pods::one_pod},
    },
    redis_client::node::Role,
};

/// The verdict on `ReplicasInSync`.
pub(super) fn in_sync(now: &GroupView<'_>) -> Verdict {
    let kind = ConditionType::ReplicasInSync;
    let desired = usize::from(now.replicas_wanted());
    if figures::replicas_in_sync(now) >= desired {
        return Verdict::new(
            kind,
            true,
            Reason::AsWanted,
            format!("{desired} replicas are in sync with the master"),
        );
    }
    let lagging: Vec<String> = now
        .others()
        .filter(|pod| !now.keeps_up(pod))
        .map(|pod| match now.why_unreadable(pod) {
            Some(why) => format!("{} {} ({why})", pod.facts.name, lag(pod)),
            None => format!("{} {}", pod.facts.name, lag(pod)),
        })
        .collect();
    if lagging.is_empty() {
        let message = one_pod::purpose(now);
        let message =
            message.unwrap_or_else(|| format!("fewer than {desired} replicas are running"));
        return Verdict::new(kind, false, Reason::PodsStarting, message);
    }
    let message = format!("not in sync with the master: {}", lagging.join(", "));
    Verdict::new(kind, false, Reason::Syncing, message)
}

/// Why a replica is not in sync, as a clause.
fn lag(pod: &DataPod) -> &'static str {
    let Some(report) = pod.answer.given() else {
        return "does not respond to the operator";
    };
    match &report.role {
        _ if report.loading => "is loading its data",
        _ if report.is_blank() => "has not been assigned a master yet",
        Role::Master => "reports the master role",
        Role::Replica { syncing: true, .. } => "is performing a full sync",
        Role::Replica { link_up: false, .. } => "is disconnected from its master",
        _ if report.is_link_silent() => "receives no traffic from its master",
        Role::Replica { .. } => "replicates from another server",
    }
}
