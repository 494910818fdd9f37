//! Whether a data node that nobody can ask may still take writes somewhere. Pure.
//!
//! Before a group is given a master, a majority of its data nodes of record must answer, or all
//! others be known dead; its last master must answer or be known dead in any case. A data node is
//! known dead when somebody who must know says so:
//!
//! | what is seen | the node |
//! |---|---|
//! | its pod answers | answers, whatever its process did in between |
//! | its kubelet says that its process does not run, or that its pod ended | is dead |
//! | its pod is gone, and its kubelet had stopped the process before | is dead |
//! | its pod is gone, and its successor of the same name runs on the same node | is dead: that kubelet knows of its removal |
//! | its pod is gone, and another pod of the group has begun to run on its node since | is dead |
//! | its pod is gone, its node is Ready, and its kubelet has spoken since the pod was missed | is dead |
//! | its pod is gone, and the Node was removed or tainted `out-of-service` | is dead: somebody vouches for it |
//! | its pod runs and does not answer | may live |
//! | its pod is gone, and its node is silent or may not be looked at | may live: a forced deletion proves nothing |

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

/// What is known of a data node of record.
enum Liveness {
    Answers,
    Dead,
    MayLive(String),
}

/// Keeps in mind what kubelets had said when pods were missed.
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

/// The uids of the group's pods that run on a data node's node.
fn running<'s>(now: &GroupView<'s>, server: &DataNode) -> impl Iterator<Item = &'s str> {
    let place = server.node.clone();
    let data = now.observed.data.iter().map(|pod| &pod.facts);
    let dukes = now.observed.dukes.iter().map(|pod| &pod.facts);
    data.chain(dukes)
        .filter(move |facts| facts.phase == Phase::Running && facts.node.as_ref() == Some(&place))
        .map(|facts| facts.uid.as_str())
}

/// Whether a kubelet has told of a pod that it started since a data node was missed there.
fn has_started_another(now: &GroupView<'_>, state: &MasterState, server: &DataNode) -> bool {
    state
        .missed
        .get(&server.uid)
        .is_some_and(|missed| running(now, server).any(|uid| !missed.running.contains(uid)))
}

/// The nodes whose kubelets have to be asked, because pods vanished from them without a word.
pub(super) fn silent_nodes(now: &GroupView<'_>) -> Vec<String> {
    let mut nodes: Vec<String> = missing(now)
        .filter(|server| !is_known_to_have_ended(now, server))
        .map(|server| server.node.clone())
        .collect();
    nodes.sort();
    nodes.dedup();
    nodes
}

/// Why nobody may be made master yet: somebody may be master out of our sight.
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

/// Whether a replica takes its link for up although the kubelet of its master has seen that one end. It was cut off at that moment,
/// and nobody is left at the address to tell it: it would believe so for a minute.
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
    // What a kubelet said last may be old: a link that carries something is believed.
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

/// A group with a past whose data nodes nobody wrote down: most of those that are wanted must answer.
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
