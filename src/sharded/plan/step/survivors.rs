//! Finds the owner of a step's slots from the replicas, after both masters were lost in its cut-over.
//!
//! A target announces its takeover to every server before it accepts a write, and the source deletes its keys only on that
//! announcement. So if no replica of either shard has heard of it, the source's replicas still have the newest keys.

use super::Stage;
use crate::{api::Durability, sharded::observation::Server};

impl Stage<'_> {
    /// `None` if too few replicas have survived, or if they disagree. A restarted server is no member, and is not among them.
    pub(super) fn owner_among_survivors(&self) -> Option<u16> {
        let [source, target] = self.shards().map(|index| self.observed.servers_of(index));
        let is_witness = |it: &Server| !it.is_master && it.owner == Some(self.step.source);
        let has_witnesses = |servers: &[Server]| {
            servers.len() >= self.witnesses() && servers.iter().all(is_witness)
        };
        if !has_witnesses(source) || !has_witnesses(target) {
            return None;
        }
        // Deletions replicate even while the cluster bus is down. The target's copy is then the only one.
        let has_keys = source.first()?.has_keys?;
        let is_unanimous = source.iter().all(|it| it.has_keys == Some(has_keys));
        is_unanimous.then_some(if has_keys {
            self.step.source
        } else {
            self.step.target
        })
    }

    /// How many replicas of a shard have to answer. One of them must have received any confirmed write.
    fn witnesses(&self) -> usize {
        let template = &self.observed.parent.spec.template;
        let pods = usize::try_from(template.pipeline.replicas).unwrap_or_default();
        match template.durability {
            Some(Durability::Acked | Durability::AckedDurable | Durability::Synchronous) => {
                pods.div_ceil(2).max(1)
            }
            Some(Durability::Async | Durability::Bounded) | None => 1,
        }
    }
}
