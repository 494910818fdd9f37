//! Finds a node that holds a majority of the Dukes while another node is free. Pure.
//!
//! The operator does not watch Nodes. It knows of a free one because a data pod runs there, or assumes one because the Dukes
//! were spread before: a drain leaves no pod of the group on its node.

use std::collections::BTreeMap;

use crate::controller::{
    observe::PodFacts,
    plan::input::view::{GroupView, majority},
};

/// The number of nodes on which three or more Dukes can always be placed without a majority on one.
const ROOM: usize = 3;

/// Whether the Dukes run on enough nodes to survive the loss of any one, or did so under the current spec. A changed spec may
/// allow fewer nodes.
#[must_use]
pub(crate) fn has_room(now: &GroupView<'_>) -> bool {
    let nodes = by_node(now.observed.dukes.iter().map(|duke| &duke.facts));
    let before = &now.observed.status;
    let is_same_spec = before.observed_generation == now.observed.spec_generation;
    nodes.len() >= ROOM || (before.was_spread == Some(true) && is_same_spec)
}

/// A majority of the Dukes on one node, while another one is free.
#[derive(Debug)]
pub(crate) struct Crowd<'a> {
    /// The node with the majority.
    pub(crate) node: &'a str,
    /// The names of their pods.
    pub(crate) dukes: Vec<&'a str>,
    /// A node without a Duke that is known to be usable, because a data pod is Ready on it.
    free: Option<&'a str>,
}

impl<'a> Crowd<'a> {
    /// Finds such a majority, if there is one.
    #[must_use]
    pub(crate) fn of(now: &GroupView<'a>) -> Option<Self> {
        let mut dukes = by_node(now.observed.dukes.iter().map(|duke| &duke.facts));
        let enough = majority(now.desired.dukes);
        let ready = now.observed.data.iter().map(|pod| &pod.facts);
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

    /// Why a better placement seems possible, as a clause.
    #[must_use]
    pub(crate) fn room(&self) -> String {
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
