//! Temporarily changes two timers on a standby's servers, unless the spec sets them. Pure.
//!
//! While the standby follows, `repl-ping-replica-period` is longer, so that an idle source is not taken for a lost one. During a shard's
//! promotion, `cluster-node-timeout` is shorter, so that the new master stops replying `CLUSTERDOWN` sooner.
//!
//! Each temporary value is recognisable, so it is reverted without any record, also after `spec.standby` was removed.

use crate::{
    api::{FollowStage, mover::Task},
    controller::{
        observe::DataPod,
        plan::{
            config::settings,
            input::{mode::Change, view::GroupView},
            step::Step,
        },
    },
    redis_client::node::{HEARTBEAT_PERIOD, NodeReport, Role},
};

/// A directive, its usual value, and its temporary one.
type Timer = (&'static str, &'static str, &'static str);

/// The operator and the agent expect a heartbeat at a replica's own period. An idle source may send one only every 10 seconds.
const HEARTBEAT: Timer = (HEARTBEAT_PERIOD, "1", "11");

/// The directive that bounds how long a new master of a cluster replies `CLUSTERDOWN`.
pub(crate) const NODE_TIMEOUT: &str = "cluster-node-timeout";

/// A server that was promoted from behind a placeholder waits up to five seconds for news of a rival. The first master of a
/// standby has none, and applications are waiting. The servers never wait less than 500 ms.
const REJOIN_DELAY: Timer = (NODE_TIMEOUT, "15000", "500");

pub(crate) fn steps(now: &GroupView<'_>) -> Vec<Step> {
    let stage = now.stage();
    let stage = stage.filter(|_| now.followed_task() == Some(Task::Link));
    let mut steps = Vec::new();
    for (pod, report) in now.servers().filter(|_| now.may(Change::Settings)) {
        let is_following = stage == Some(FollowStage::Following) && report.role != Role::Master;
        let is_delayed = stage == Some(FollowStage::Promoting) && is_cluster_down(report);
        steps.extend(set(now, pod, HEARTBEAT, is_following));
        steps.extend(set(now, pod, REJOIN_DELAY, is_delayed));
    }
    steps
}

/// Whether a master of a shard replies `CLUSTERDOWN`.
pub(super) fn is_cluster_down(report: &NodeReport) -> bool {
    let mut cluster = report.cluster.iter();
    cluster.any(|it| it.state.as_deref() == Some("fail"))
}

fn set(now: &GroupView<'_>, pod: &DataPod, timer: Timer, applies: bool) -> Option<Step> {
    let (directive, usual, temporary) = timer;
    let (from, to) = if applies {
        (usual, temporary)
    } else {
        (temporary, usual)
    };
    let reported = pod.answer.given()?.config.get(directive)?;
    let live = &now.desired.config.live;
    let old_name = directive.replace("replica", "slave");
    if reported != from || live.contains_key(directive) || live.contains_key(&old_name) {
        return None;
    }
    settings::set(pod, directive, to.to_owned())
}
