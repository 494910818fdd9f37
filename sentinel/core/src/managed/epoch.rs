//! Rejects implausibly high epochs and generations from other Dukes.
//!
//! Both numbers only grow, so accepting one near the maximum would leave no room for another election or bootstrap. A
//! single Duke can therefore advance them by at most [`STEP`] at a time. A larger jump needs recent hellos from a
//! majority. [`Horizon`] implements that rule.

use crate::{
    group::ballot::epoch::Horizon,
    managed::{Managed, member::hello::Hello},
    mutation::Mutant,
};

/// The largest jump in epoch or generation that is accepted from a single Duke.
pub(super) const STEP: u64 = 1 << 20;

impl Managed {
    /// Whether an epoch reported by another Duke is plausible.
    pub(crate) fn is_reasonable(&self, epoch: u64) -> bool {
        self.is_in_reach(epoch, self.durable.current_epoch, |hello| {
            hello.said.current_epoch
        })
    }

    /// Whether a hello's epochs and generation are plausible.
    pub(crate) fn is_believable(&self, hello: &Hello) -> bool {
        let known = self.durable.generation;
        self.is_reasonable(hello.said.current_epoch)
            && self.is_in_reach(hello.generation, known, |hello| hello.generation)
            && (hello.said.config_epoch <= hello.said.current_epoch
                || self.broken.is(Mutant::BelieveAbsurdEpochs))
    }

    /// Whether `number` is plausible, given this Duke's `known` value and the values that `told` extracts from recent
    /// hellos.
    fn is_in_reach(&self, number: u64, known: u64, told: impl Fn(&Hello) -> u64) -> bool {
        let horizon = Horizon {
            known,
            step: STEP,
            majority: self.durable.roster.majority(),
            broken: self.broken,
        };
        let fresh = self.peers.values().filter(|peer| self.is_fresh(peer));
        let hellos = fresh.filter_map(|peer| peer.hello.as_ref());
        horizon.includes(number, hellos.map(told))
    }

    /// Adopts an epoch reported by another member, if it is newer. Returns `false` if it is implausible.
    pub(crate) fn hear_epoch(&mut self, epoch: u64) -> bool {
        if !self.is_reasonable(epoch) {
            tracing::warn!(
                epoch,
                current = self.durable.current_epoch,
                "ignored an implausibly high epoch"
            );
            return false;
        }
        if epoch > self.durable.current_epoch {
            let unsaved = self.durable.change(|state| state.raise_epoch(epoch));
            self.publish("+new-epoch", &epoch.to_string());
            self.persist(unsaved);
            // Another Duke has been elected in the newer epoch, or is about to be.
            self.yield_to_another();
        }
        true
    }
}
