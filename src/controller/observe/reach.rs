//! Detects that the operator is partitioned from other nodes' pods, although it still reaches the API server. Pure.
//!
//! Such an operator would keep its Lease but miss master changes, while a standby on another node could keep the Services correct.

use std::collections::BTreeSet;

use super::{Answer, Observation, PodFacts};
use crate::redis_client::Error;

impl Observation {
    /// Whether a pod responded on at least half of the nodes that have Ready pods of the group. `None` if no such pod was queried.
    #[must_use]
    pub fn is_in_reach(&self) -> Option<bool> {
        let data = self.data.iter().map(|pod| contact(&pod.facts, &pod.answer));
        let dukes = self
            .dukes
            .iter()
            .map(|pod| contact(&pod.facts, &pod.answer));
        let (mut asked, mut heard) = (BTreeSet::new(), BTreeSet::new());
        for (node, is_heard) in data.chain(dukes).flatten() {
            asked.insert(node);
            heard.extend(is_heard.then_some(node));
        }
        (!asked.is_empty()).then_some(heard.len() * 2 >= asked.len())
    }
}

/// The node of a Ready pod that was queried, and whether the pod responded, even with an error.
fn contact<'a, T>(facts: &'a PodFacts, answer: &Answer<T>) -> Option<(&'a str, bool)> {
    let is_heard = match answer {
        Answer::NotAsked => return None,
        Answer::Missing(Error::Silent { .. } | Error::Unreachable { .. }) => false,
        Answer::Given(_) | Answer::Missing(_) => true,
    };
    Some((facts.node.as_deref().filter(|_| facts.ready)?, is_heard))
}
