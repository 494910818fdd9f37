//! Whether the data pods and the Dukes are spread over nodes. Pure.
//!
//! After nodes were drained one after the other, one of them may hold a majority of the Dukes and
//! the master: lost together, the group cannot replace its master by itself. The status says so until
//! [`crate::controller::plan::membership::respread`] has had one of them scheduled anew.
//!
//! Nodes are not watched. That there is a free one is known from a data pod that runs on it, or assumed because the Dukes
//! were spread before: a drain leaves nothing of the group on its node.

use std::collections::BTreeMap;

use crate::{
    api::condition::{ConditionStatus, ConditionType, Reason, Verdict},
    controller::{
        observe::PodFacts,
        plan::situation::{Situation, majority},
    },
};

/// On so many nodes any three or more Dukes can be placed without a majority on one.
const ROOM: usize = 3;

/// Whether the Dukes run on enough nodes to bear the loss of any one, or did under the present spec: another one may allow
/// fewer nodes.
#[must_use]
pub fn has_room(now: &Situation<'_>) -> bool {
    let nodes = by_node(now.seen.dukes.iter().map(|duke| &duke.facts));
    let before = &now.seen.status;
    let is_same_spec = before.observed_generation == now.seen.spec_generation;
    nodes.len() >= ROOM || (before.was_spread == Some(true) && is_same_spec)
}

/// The condition `Spread`.
#[must_use]
pub fn verdict(now: &Situation<'_>) -> Verdict {
    let problem = single_node(now)
        .map(|message| (Reason::SingleNode, message))
        .or_else(|| Some((Reason::NodeCrowded, crowded(now)?)))
        .or_else(|| Some((Reason::SingleZone, single_zone(now)?)));
    let truth = ConditionStatus::from(problem.is_none());
    let spread = "the operator found no avoidable concentration of data pods or Dukes";
    let (reason, message) = problem.unwrap_or_else(|| (Reason::AsWanted, spread.to_owned()));
    Verdict {
        kind: ConditionType::Spread,
        truth,
        reason,
        message,
    }
}

fn single_node(now: &Situation<'_>) -> Option<String> {
    let node = shared_place(now, |facts| facts.node.as_deref())?;
    Some(format!(
        "all data pods run on node {node}, so its failure affects every copy of the data; add \
         nodes, and require pod anti-affinity or a topology spread constraint"
    ))
}

/// Nodes are not watched: only a Duke elsewhere shows that the cluster has another zone.
fn single_zone(now: &Situation<'_>) -> Option<String> {
    let zone = shared_place(now, |facts| facts.zone.as_deref())?;
    let dukes = now.seen.dukes.iter();
    let other = dukes
        .filter_map(|duke| duke.facts.zone.as_deref())
        .find(|other| *other != zone)?;
    Some(format!(
        "all data pods run in zone {zone}, although the cluster also has zone {other}; add a \
         topology spread constraint for zones"
    ))
}

/// The node or zone of all scheduled data pods, if there are several and they share it.
fn shared_place<'a>(now: &Situation<'a>, place: fn(&PodFacts) -> Option<&str>) -> Option<&'a str> {
    let pods = now.seen.data.iter().map(|pod| &pod.facts);
    let scheduled = pods.filter(|facts| facts.node.is_some() && !facts.is_over());
    let places: Vec<&str> = scheduled.map(place).collect::<Option<_>>()?;
    let (first, others) = places.split_first()?;
    (!others.is_empty() && others.iter().all(|other| other == first)).then_some(*first)
}

/// What is wrong with the spread, as a sentence; `None` if nothing is, or nothing better is known.
#[must_use]
pub fn crowded(now: &Situation<'_>) -> Option<String> {
    let crowd = Crowd::of(now)?;
    let (node, room) = (crowd.node, crowd.room());
    let master = now.master.map(|master| &master.facts);
    let and_the_master = match master {
        Some(facts) if facts.node.as_deref() == Some(node) => " and so does the master",
        Some(_) | None => "",
    };
    Some(format!(
        "{} run on node {node}{and_the_master}, while {room}: if {node} fails, too few Dukes \
         remain for a failover. The operator reschedules one of them once the group has been \
         stable for a minute; if it stays on that node, check the pod's events",
        crowd.dukes.join(" and "),
    ))
}

/// A majority of the Dukes on one node, while another one is free.
#[derive(Debug)]
pub struct Crowd<'a> {
    /// Where they are.
    pub node: &'a str,
    /// The names of their pods.
    pub dukes: Vec<&'a str>,
    /// A node without a Duke that is known to be of use: a data pod is ready on it.
    free: Option<&'a str>,
}

impl<'a> Crowd<'a> {
    /// The one there is, if any.
    #[must_use]
    pub fn of(now: &Situation<'a>) -> Option<Self> {
        let mut dukes = by_node(now.seen.dukes.iter().map(|duke| &duke.facts));
        let enough = majority(now.wanted.dukes);
        let ready = now.seen.data.iter().map(|pod| &pod.facts);
        let used = by_node(ready.filter(|facts| facts.ready));
        let free = used.into_keys().find(|node| !dukes.contains_key(*node));
        let is_crowded = |names: &Vec<&str>| names.len() >= enough && names.len() > 1;
        let node = dukes.iter().find(|(_, names)| is_crowded(names));
        let node = *node.filter(|_| free.is_some() || has_room(now))?.0;
        Some(Self {
            node,
            dukes: dukes.remove(node)?,
            free,
        })
    }

    /// Why there is thought to be a better place, as a clause.
    #[must_use]
    pub fn room(&self) -> String {
        match self.free {
            Some(free) => format!("node {free} has no Duke"),
            None => "they were spread over more nodes before".to_owned(),
        }
    }
}

/// The names of the pods on each node, without those that are leaving.
fn by_node<'a>(pods: impl Iterator<Item = &'a PodFacts>) -> BTreeMap<&'a str, Vec<&'a str>> {
    let mut nodes: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for facts in pods.filter(|facts| !facts.terminating && !facts.is_over()) {
        if let Some(node) = &facts.node {
            nodes.entry(node).or_default().push(&facts.name);
        }
    }
    nodes
}
