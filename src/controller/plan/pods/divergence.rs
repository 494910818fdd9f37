//! Keeps a switchover from promoting a replica that has failed to apply commands. Pure.
//!
//! A replica skips commands that its version does not know, and stays connected. It has its master's offset without all of its data.

use std::net::SocketAddr;

use crate::{
    controller::{observe::DataPod, plan::input::view::GroupView},
    redis_client::node::{NodeReport, Role},
};

/// Whether a replica lacks writes that a server of the `other` one's version has applied.
pub(in crate::controller::plan) fn lacks_writes(replica: &NodeReport, other: &NodeReport) -> bool {
    replica.role != Role::Master
        && replica.usage.replication_errors > 0
        && replica.version != other.version
}

/// The target of a switchover that was meant for `to`, or for any replica. Older Dukes would also choose a diverged one.
///
/// # Errors
/// Why the master has to stay, as a sentence for the status.
pub(in crate::controller::plan) fn target(
    now: &GroupView<'_>,
    to: Option<SocketAddr>,
) -> Result<Option<SocketAddr>, String> {
    let master = now.master.and_then(|pod| pod.answer.given());
    let is_diverged = |pod: &&DataPod| {
        let reports = pod.answer.given().zip(master);
        reports.is_some_and(|(replica, master)| lacks_writes(replica, master))
    };
    let candidates = || {
        now.others()
            .filter(|pod| to.is_none() || pod.address() == to)
    };
    let Some(diverged) = candidates().find(is_diverged) else {
        return Ok(to);
    };
    let stays = |pod: &DataPod| pod.ordinal < now.desired.data && !pod.facts.terminating;
    let sound = candidates().find(|pod| !is_diverged(pod) && stays(pod) && now.keeps_up(pod));
    sound.map(DataPod::address).ok_or_else(|| {
        format!(
            "{} failed to apply commands from the master and cannot replace it",
            diverged.facts.name
        )
    })
}
