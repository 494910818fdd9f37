//! Takes the epochs and generations that other members tell of, as far as [`Horizon`] believes them.

use crate::{
    group::ballot::epoch::Horizon,
    managed::{Managed, member::hello::Hello},
    mutation::Mutant,
};

/// How far ahead of ours an epoch or generation may be that one Duke alone tells of.
pub(super) const STEP: u64 = 1 << 20;

impl Managed {
    /// Whether an epoch that one Duke tells of can be true.
    pub(crate) fn is_reasonable(&self, epoch: u64) -> bool {
        self.is_in_reach(epoch, self.durable.current_epoch, |hello| {
            hello.said.current_epoch
        })
    }

    /// Whether a hello's epochs and generation can be true.
    pub(crate) fn is_believable(&self, hello: &Hello) -> bool {
        let known = self.durable.generation;
        self.is_reasonable(hello.said.current_epoch)
            && self.is_in_reach(hello.generation, known, |hello| hello.generation)
            && (hello.said.config_epoch <= hello.said.current_epoch
                || self.broken.is(Mutant::BelieveAbsurdEpochs))
    }

    /// Whether a number can be true beside the one that is `known`, and what the others have `told` in their hellos.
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

    /// Takes an epoch another member told of; false if it is beyond reason.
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
            // Somebody else has been elected since, or is about to be.
            self.yield_to_another();
        }
        true
    }
}
