//! Fills in `status.nodes` and the pod counts, without changing the status on every client write. Pure.

use crate::{
    api::{Node, PipelineStatus, label},
    controller::{
        observe::{DataPod, PodFacts},
        plan::input::view::GroupView,
    },
    redis_client::node::{NodeReport, Role},
};

/// The lag, in bytes, that is normal under load and reported as 0.
const USUAL: u64 = 1 << 20;

/// Sets `status.nodes`, and the image and version of the master if it responds.
pub(super) fn show(status: &mut PipelineStatus, now: &GroupView<'_>) {
    let nodes = nodes(now);
    let without_offset = |node: &Node| Node {
        offset: None,
        keys: None,
        ..node.clone()
    };
    // A user may have to choose a pod by these numbers, and they do not change without a master.
    let mut reports = now
        .observed
        .data
        .iter()
        .filter_map(|pod| pod.answer.given());
    let is_unlinked =
        |it: &NodeReport| matches!(it.role, Role::Replica { link_up: false, .. }) && !it.loading;
    let is_still = reports.all(is_unlinked);
    if is_still
        || !nodes
            .iter()
            .map(without_offset)
            .eq(status.nodes.iter().map(without_offset))
    {
        status.nodes = nodes;
    }
    if let Some(master) = now.master
        && let Some(report) = master.answer.given()
    {
        status.image.clone_from(&master.facts.image);
        status.server_version = Some(report.version.clone());
    }
}

/// Sets the total and Ready counts of data pods and Dukes.
pub(super) fn count(status: &mut PipelineStatus, now: &GroupView<'_>) {
    let observed = now.observed;
    let ready = |facts: &PodFacts| facts.ready && !facts.terminating;
    let data = observed.data.iter().filter(|pod| ready(&pod.facts)).count();
    let dukes = observed
        .dukes
        .iter()
        .filter(|pod| ready(&pod.facts))
        .count();
    status.replicas_column = Some(format!("{data}/{}", now.desired.data));
    status.dukes_column = Some(format!("{dukes}/{}", now.desired.dukes));
    status.ready_replicas = i32::try_from(data).ok();
    status.replicas = i32::try_from(observed.data.len()).ok();
    status.ready_dukes = i32::try_from(dukes).ok();
    status.dukes = i32::try_from(observed.dukes.len()).ok();
}

/// All servers, by the names of their pods.
fn nodes(now: &GroupView<'_>) -> Vec<Node> {
    let former = &now.observed.status.nodes;
    let of = |pod: &DataPod| {
        let former = former.iter().find(|node| node.pod == pod.facts.name);
        node(now, pod, former.and_then(|node| node.lag_bytes))
    };
    let mut nodes: Vec<Node> = now.observed.data.iter().map(of).collect();
    nodes.sort_by(|one, other| one.pod.cmp(&other.pod));
    nodes
}

fn node(now: &GroupView<'_>, pod: &DataPod, former: Option<i64>) -> Node {
    let master = now.master.and_then(|pod| pod.answer.given());
    let is_master = now.master.is_some_and(|it| it.facts.uid == pod.facts.uid);
    let report = pod.answer.given();
    let link_up = |report: &NodeReport| match report.role {
        Role::Master => None,
        Role::Replica {
            link_up, syncing, ..
        } => Some(link_up && !syncing),
    };
    let role = |report: &NodeReport| match report.role {
        Role::Master => label::ROLE_MASTER,
        Role::Replica { .. } => label::ROLE_REPLICA,
    };
    Node {
        pod: pod.facts.name.clone(),
        role: report.map(|report| role(report).to_owned()),
        offset: report.and_then(|report| report.offset.try_into().ok()),
        keys: report.and_then(|report| report.keys.try_into().ok()),
        in_sync: now.keeps_up(pod) || (is_master && now.master_answers()),
        link_up: report.and_then(link_up),
        lag_bytes: report
            .zip(master)
            .and_then(|(own, master)| lag(own, master, former)),
        sync: super::sync::progress(now, pod),
        version: report.map(|report| report.version.clone()),
        revision: pod.facts.revision.clone(),
        node: pod.facts.node.clone(),
        zone: pod.facts.zone.clone(),
    }
}

/// A replica's lag, rounded to a power of two. The `former` value is kept while it is roughly right, because a status that
/// changed with every write would load the API server.
fn lag(replica: &NodeReport, master: &NodeReport, former: Option<i64>) -> Option<i64> {
    let is_comparable = replica.role != Role::Master && replica.history.id == master.history.id;
    let behind = master.offset.saturating_sub(replica.offset);
    let step = if behind < USUAL {
        0
    } else {
        1_u64 << behind.ilog2()
    };
    let is_about = |former: &i64| {
        let former = u64::try_from(*former).unwrap_or(0);
        (former / 4..former.max(USUAL).saturating_mul(4)).contains(&behind)
    };
    let told = former.filter(is_about);
    is_comparable.then(|| told.unwrap_or_else(|| i64::try_from(step).unwrap_or(i64::MAX)))
}
