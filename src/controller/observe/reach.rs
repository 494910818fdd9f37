//! Whether it is the operator that is cut off, from other nodes' pods but not from the API server. Pure.
//!
//! It would keep its Lease and hear of no new master, while a standby on another node could keep Services right.

use std::collections::BTreeSet;

use super::{Answer, Observation, PodFacts};
use crate::redis_client::Error;

impl Observation {
    /// Whether somebody is heard from half of the nodes whose kubelets call pods of the group ready. Nothing if none was asked.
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

/// The node of a ready pod that was asked, and whether it answered, be it with an error.
fn contact<'a, T>(facts: &'a PodFacts, answer: &Answer<T>) -> Option<(&'a str, bool)> {
    let is_heard = match answer {
        Answer::NotAsked => return None,
        Answer::Missing(Error::Silent { .. } | Error::Unreachable { .. }) => false,
        Answer::Given(_) | Answer::Missing(_) => true,
    };
    Some((facts.node.as_deref().filter(|_| facts.ready)?, is_heard))
}
