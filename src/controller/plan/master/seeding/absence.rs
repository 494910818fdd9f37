//! Decides whether an unreachable server may still be accepting writes. Pure.
//!
//! To prevent two masters, a bootstrap needs a majority of the recorded data pods to respond, or all the others to be known dead.
//! The last master must respond or be known dead in any case. A server counts as dead only on evidence from its kubelet or Node:
//!
//! | Observation | The server |
//! |---|---|
//! | its pod responds | responds, even if its process has restarted |
//! | its kubelet reports that its process is not running, or that its pod has ended | is dead |
//! | its pod is gone, and its kubelet had stopped the process | is dead |
//! | its pod is gone, and the successor of the same name runs on the same node | is dead: that kubelet has seen the deletion |
//! | its pod is gone, and another pod of the group has since started on its node | is dead |
//! | its pod is gone, its node is Ready, and its kubelet has since renewed its Lease | is dead |
//! | its pod is gone, and the Node was deleted or tainted `out-of-service` | is dead, as an administrator asserts |
//! | its pod is running and does not respond | may be alive |
//! | its pod is gone, and its node is not Ready or cannot be read | may be alive: a forced deletion proves nothing |

use std::net::{IpAddr, SocketAddr};

use crate::{
    api::DataNode,
    controller::{
        observe::{DataPod, Kubelet, MainContainer, Phase},
        plan::input::view::{GroupView, majority},
        state::{MasterState, Missed},
    },
    redis_client::node::{NodeReport, Role},
};

/// What is known about a recorded server.
enum Liveness {
    Answers,
    Dead,
    MayLive(String),
}

/// Records the state of a pod's node when the pod was first found missing, so that later activity of its kubelet can be detected.
pub(super) fn note(now: &GroupView<'_>, state: &mut MasterState) {
    let missing: Vec<&DataNode> = missing(now).collect();
    state
        .missed
        .retain(|uid, _| missing.iter().any(|server| server.uid == *uid));
    for server in missing {
        let missed = state
            .missed
            .entry(server.uid.clone())
            .or_insert_with(|| Missed {
                renewed: None,
                running: running(now, server).map(str::to_owned).collect(),
            });
        if let Some(Kubelet::Ready { renewed }) = now.observed.kubelets.get(&server.node) {
            missed.renewed.get_or_insert_with(|| renewed.clone());
        }
    }
}

/// The uids of the group's pods that run on a recorded server's node.
fn running<'s>(now: &GroupView<'s>, server: &DataNode) -> impl Iterator<Item = &'s str> {
    let place = server.node.clone();
    let data = now.observed.data.iter().map(|pod| &pod.facts);
    let dukes = now.observed.dukes.iter().map(|pod| &pod.facts);
    data.chain(dukes)
        .filter(move |facts| facts.phase == Phase::Running && facts.node.as_ref() == Some(&place))
        .map(|facts| facts.uid.as_str())
}

/// Whether the kubelet has reported starting another pod since the server's pod went missing from its node.
fn has_started_another(now: &GroupView<'_>, state: &MasterState, server: &DataNode) -> bool {
    state
        .missed
        .get(&server.uid)
        .is_some_and(|missed| running(now, server).any(|uid| !missed.running.contains(uid)))
}

/// The nodes whose kubelets must be checked, because pods vanished from them without being reported as stopped.
pub(super) fn silent_nodes(now: &GroupView<'_>) -> Vec<String> {
    let mut nodes: Vec<String> = missing(now)
        .filter(|server| !is_known_to_have_ended(now, server))
        .map(|server| server.node.clone())
        .collect();
    nodes.sort();
    nodes.dedup();
    nodes
}

/// Why no server may be promoted yet: an unreachable one may still be master.
pub(super) fn doubt(now: &GroupView<'_>, state: &MasterState) -> Option<String> {
    let recorded = &now.observed.status.data_nodes;
    if recorded.is_empty() {
        return unrecorded(now);
    }
    let last_master = now.observed.status.last_master.as_ref();
    let is_master = |server: &&DataNode| {
        last_master.is_some_and(|last| last.address == server.address || last.pod == server.pod)
    };
    let mut answering = 0_usize;
    let mut doubts = Vec::new();
    for server in recorded {
        match liveness(now, state, server) {
            Liveness::Answers => answering = answering.saturating_add(1),
            Liveness::Dead => {}
            Liveness::MayLive(why) if is_master(&server) => {
                let pod = &server.pod;
                return Some(format!(
                    "{pod} was the last master and may still accept writes: {why}"
                ));
            }
            Liveness::MayLive(why) => doubts.push(why),
        }
    }
    let needed = majority(u32::try_from(recorded.len()).unwrap_or(u32::MAX));
    (!doubts.is_empty() && answering < needed).then(|| {
        format!(
            "{answering} of the required {needed} data pods respond, and others may still be \
             running: {}",
            doubts.join("; ")
        )
    })
}

/// Whether a replica reports its link as up although the kubelet saw its master end. A replica that was partitioned at that
/// moment never saw the connection close, and reports it as up for another minute.
pub(super) fn has_dead_link(now: &GroupView<'_>, report: &NodeReport) -> bool {
    let Role::Replica {
        host,
        link_up: true,
        ..
    } = &report.role
    else {
        return false;
    };
    let has_ended = |uid: &String| now.observed.ended.contains(uid);
    // The kubelet's last report may be outdated, so trust a link that still carries traffic.
    report.is_link_silent()
        && host.parse().is_ok_and(|ip: IpAddr| {
            let was_there = |server: &DataNode| {
                server
                    .address
                    .parse()
                    .is_ok_and(|at: SocketAddr| at.ip() == ip)
            };
            let mut recorded = now.observed.status.data_nodes.iter();
            recorded.any(|server| was_there(server) && has_ended(&server.uid))
                && now
                    .observed
                    .data_at(ip)
                    .is_none_or(|pod| has_ended(&pod.facts.uid))
        })
}

/// The rule for a group whose status lists no data pods: unless it is new, a majority of the desired pods must respond.
fn unrecorded(now: &GroupView<'_>) -> Option<String> {
    let answering = now.observed.data.iter().filter(|pod| answers(pod)).count();
    let needed = majority(now.desired.data.into());
    (!now.is_fresh() && answering < needed)
        .then(|| format!("{answering} of the required {needed} data pods respond"))
}

fn liveness(now: &GroupView<'_>, state: &MasterState, server: &DataNode) -> Liveness {
    let Some(pod) = present(now, server) else {
        return liveness_of_missing(now, state, server);
    };
    if answers(pod) {
        return Liveness::Answers;
    }
    if pod.facts.is_over() || pod.facts.main != MainContainer::Running {
        return Liveness::Dead;
    }
    let (name, place) = (&server.pod, &server.node);
    Liveness::MayLive(format!("{name} runs on {place} and does not respond"))
}

fn liveness_of_missing(now: &GroupView<'_>, state: &MasterState, server: &DataNode) -> Liveness {
    if is_known_to_have_ended(now, server) || has_started_another(now, state, server) {
        return Liveness::Dead;
    }
    let (pod, place) = (&server.pod, &server.node);
    let may_live = |why: &str| {
        Liveness::MayLive(format!(
            "{pod} was removed from {place} and may still be running there: {why}"
        ))
    };
    match now.observed.kubelets.get(place) {
        Some(Kubelet::Gone) => Liveness::Dead,
        Some(Kubelet::Ready { renewed }) => {
            let missed = state.missed.get(&server.uid);
            let before = missed.and_then(|missed| missed.renewed.as_ref());
            if before.is_some_and(|before| before != renewed) {
                Liveness::Dead
            } else {
                may_live("its kubelet has not reported since")
            }
        }
        Some(Kubelet::NotReady) => may_live(
            "that node is not Ready; if it is permanently powered off, delete the Node or taint it \
             with node.kubernetes.io/out-of-service",
        ),
        Some(Kubelet::Unknown(why)) => may_live(why),
        None => may_live("the operator has not checked its kubelet yet"),
    }
}

fn is_known_to_have_ended(now: &GroupView<'_>, server: &DataNode) -> bool {
    let is_successor = |pod: &DataPod| {
        pod.facts.name == server.pod
            && pod.facts.uid != server.uid
            && pod.facts.phase == Phase::Running
            && pod.facts.node.as_deref() == Some(server.node.as_str())
    };
    now.observed.ended.contains(&server.uid) || now.observed.data.iter().any(is_successor)
}

fn missing<'s>(now: &GroupView<'s>) -> impl Iterator<Item = &'s DataNode> + use<'s> {
    let observed = now.observed;
    let is_there = |server: &DataNode| observed.data.iter().any(|pod| pod.facts.uid == server.uid);
    observed
        .status
        .data_nodes
        .iter()
        .filter(move |server| !is_there(server))
}

fn present<'s>(now: &GroupView<'s>, server: &DataNode) -> Option<&'s DataPod> {
    now.observed
        .data
        .iter()
        .find(|pod| pod.facts.uid == server.uid)
}

fn answers(pod: &DataPod) -> bool {
    pod.answer.given().is_some()
}
