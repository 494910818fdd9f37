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
        memory::{MasterState, Missed},
        observe::{DataPod, Kubelet, MainContainer, Phase},
        plan::input::view::{Situation, majority},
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
pub(super) fn note(now: &Situation<'_>, state: &mut MasterState) {
    let missing: Vec<&DataNode> = missing(now).collect();
    state
        .missed
        .retain(|uid, _| missing.iter().any(|node| node.uid == *uid));
    for node in missing {
        let missed = state
            .missed
            .entry(node.uid.clone())
            .or_insert_with(|| Missed {
                renewed: None,
                running: running(now, node).map(str::to_owned).collect(),
            });
        if let Some(Kubelet::Ready { renewed }) = now.seen.kubelets.get(&node.node) {
            missed.renewed.get_or_insert_with(|| renewed.clone());
        }
    }
}

/// The uids of the group's pods that run on a data node's node.
fn running<'s>(now: &Situation<'s>, node: &DataNode) -> impl Iterator<Item = &'s str> {
    let place = node.node.clone();
    let data = now.seen.data.iter().map(|pod| &pod.facts);
    let dukes = now.seen.dukes.iter().map(|pod| &pod.facts);
    data.chain(dukes)
        .filter(move |facts| facts.phase == Phase::Running && facts.node.as_ref() == Some(&place))
        .map(|facts| facts.uid.as_str())
}

/// Whether a kubelet has told of a pod that it started since a data node was missed there.
fn has_started_another(now: &Situation<'_>, state: &MasterState, node: &DataNode) -> bool {
    state
        .missed
        .get(&node.uid)
        .is_some_and(|missed| running(now, node).any(|uid| !missed.running.contains(uid)))
}

/// The nodes whose kubelets have to be asked, because pods vanished from them without a word.
pub(super) fn silent_nodes(now: &Situation<'_>) -> Vec<String> {
    let mut nodes: Vec<String> = missing(now)
        .filter(|node| !is_known_to_have_ended(now, node))
        .map(|node| node.node.clone())
        .collect();
    nodes.sort();
    nodes.dedup();
    nodes
}

/// Why nobody may be made master yet: somebody may be master out of our sight.
pub(super) fn doubt(now: &Situation<'_>, state: &MasterState) -> Option<String> {
    let recorded = &now.seen.status.data_nodes;
    if recorded.is_empty() {
        return unrecorded(now);
    }
    let last_master = now.seen.status.last_master.as_ref();
    let is_master = |node: &&DataNode| {
        last_master.is_some_and(|last| last.address == node.address || last.pod == node.pod)
    };
    let mut answering = 0_usize;
    let mut doubts = Vec::new();
    for node in recorded {
        match liveness(now, state, node) {
            Liveness::Answers => answering = answering.saturating_add(1),
            Liveness::Dead => {}
            Liveness::MayLive(why) if is_master(&node) => {
                let pod = &node.pod;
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
pub(super) fn has_dead_link(now: &Situation<'_>, report: &NodeReport) -> bool {
    let Role::Replica {
        host,
        link_up: true,
        ..
    } = &report.role
    else {
        return false;
    };
    let has_ended = |uid: &String| now.seen.ended.contains(uid);
    // What a kubelet said last may be old: a link that carries something is believed.
    report.is_link_silent()
        && host.parse().is_ok_and(|ip: IpAddr| {
            let was_there = |node: &DataNode| {
                node.address
                    .parse()
                    .is_ok_and(|at: SocketAddr| at.ip() == ip)
            };
            let mut recorded = now.seen.status.data_nodes.iter();
            recorded.any(|node| was_there(node) && has_ended(&node.uid))
                && now
                    .seen
                    .data_at(ip)
                    .is_none_or(|pod| has_ended(&pod.facts.uid))
        })
}

/// A group with a past whose data nodes nobody wrote down: most of those that are wanted must answer.
fn unrecorded(now: &Situation<'_>) -> Option<String> {
    let answering = now.seen.data.iter().filter(|pod| answers(pod)).count();
    let needed = majority(now.wanted.data.into());
    (!now.is_fresh() && answering < needed)
        .then(|| format!("{answering} of the required {needed} data pods respond"))
}

fn liveness(now: &Situation<'_>, state: &MasterState, node: &DataNode) -> Liveness {
    let Some(pod) = present(now, node) else {
        return liveness_of_missing(now, state, node);
    };
    if answers(pod) {
        return Liveness::Answers;
    }
    if pod.facts.is_over() || pod.facts.main != MainContainer::Running {
        return Liveness::Dead;
    }
    let (name, place) = (&node.pod, &node.node);
    Liveness::MayLive(format!("{name} runs on {place} and does not respond"))
}

fn liveness_of_missing(now: &Situation<'_>, state: &MasterState, node: &DataNode) -> Liveness {
    if is_known_to_have_ended(now, node) || has_started_another(now, state, node) {
        return Liveness::Dead;
    }
    let (pod, place) = (&node.pod, &node.node);
    let may_live = |why: &str| {
        Liveness::MayLive(format!(
            "{pod} was removed from {place} and may still be running there: {why}"
        ))
    };
    match now.seen.kubelets.get(place) {
        Some(Kubelet::Gone) => Liveness::Dead,
        Some(Kubelet::Ready { renewed }) => {
            let missed = state.missed.get(&node.uid);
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

fn is_known_to_have_ended(now: &Situation<'_>, node: &DataNode) -> bool {
    let is_successor = |pod: &DataPod| {
        pod.facts.name == node.pod
            && pod.facts.uid != node.uid
            && pod.facts.phase == Phase::Running
            && pod.facts.node.as_deref() == Some(node.node.as_str())
    };
    now.seen.ended.contains(&node.uid) || now.seen.data.iter().any(is_successor)
}

fn missing<'s>(now: &Situation<'s>) -> impl Iterator<Item = &'s DataNode> + use<'s> {
    let seen = now.seen;
    let is_there = |node: &DataNode| seen.data.iter().any(|pod| pod.facts.uid == node.uid);
    seen.status
        .data_nodes
        .iter()
        .filter(move |node| !is_there(node))
}

fn present<'s>(now: &Situation<'s>, node: &DataNode) -> Option<&'s DataPod> {
    now.seen.data.iter().find(|pod| pod.facts.uid == node.uid)
}

fn answers(pod: &DataPod) -> bool {
    pod.answer.given().is_some()
}
