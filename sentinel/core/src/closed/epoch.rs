//! Which epochs and generations are believed.
//!
//! Both only rise, and what was believed once is believed for ever: one near the highest number there is would
//! leave no room for another election, or for the operator's next seeding. So one Duke alone, be it a member,
//! moves this one by a bounded step; further it takes a majority that says so.

use crate::{
    closed::{Closed, member::hello::Hello},
    mutation::Mutant,
};

/// How far ahead of ours an epoch or generation may be that one Duke alone tells of.
const JUMP_MAX: u64 = 1 << 20;
/// No epoch or generation is higher, whoever tells of it: there is always room for the next, and Sentinel's
/// replies hold numbers of 63 bits.
pub(crate) const HIGHEST: u64 = 1 << 62;

impl Closed {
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

    /// Whether a number is not far ahead of the one that is known, or a majority tells of about the same.
    fn is_in_reach(&self, number: u64, known: u64, told: impl Fn(&Hello) -> u64) -> bool {
        let fresh = self.peers.values().filter(|peer| self.is_fresh(peer));
        let all = fresh.filter_map(|peer| peer.hello.as_ref());
        let agreeing = all.filter(|hello| told(hello).abs_diff(number) <= JUMP_MAX);
        // A list of one other Duke, which outlives this one's place in the group, must not make that one a majority.
        let agreed = agreeing.count() >= self.durable.roster.majority().max(2);
        (number <= HIGHEST && (number <= known.saturating_add(JUMP_MAX) || agreed))
            || self.broken.is(Mutant::BelieveAbsurdEpochs)
    }

    /// Takes an epoch another member told of; false if it is beyond reason.
    pub(crate) fn hear_epoch(&mut self, epoch: u64) -> bool {
        if !self.is_reasonable(epoch) {
            tracing::warn!(
                epoch,
                current = self.durable.current_epoch,
                "refused an epoch beyond reason"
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

/// Drops the answers whose generation or epoch, as `numbers` gives them, is far ahead of what `needed` answers reach.
pub(crate) fn reasonable<T>(
    mut told: Vec<T>,
    needed: usize,
    numbers: fn(&T) -> (u64, u64),
) -> Vec<T> {
    let limit = |mut all: Vec<u64>| {
        all.sort_unstable_by(|one, other| other.cmp(one));
        let agreed = all.get(needed.saturating_sub(1));
        agreed.map_or(0, |agreed| agreed.saturating_add(JUMP_MAX).min(HIGHEST))
    };
    let (generations, epochs) = told.iter().map(numbers).unzip();
    let (generation_max, epoch_max) = (limit(generations), limit(epochs));
    told.retain(|answer| {
        let (generation, epoch) = numbers(answer);
        generation <= generation_max && epoch <= epoch_max
    });
    told
}

#[cfg(test)]
mod tests {
    use super::*;

    fn epochs(told: &[(u64, u64)], needed: usize) -> Vec<u64> {
        let left = reasonable(told.to_vec(), needed, |told| *told);
        left.iter().map(|(_, epoch)| *epoch).collect()
    }

    #[test]
    fn one_duke_alone_tells_no_newcomer_of_absurd_numbers() {
        assert_eq!(epochs(&[(1, 10), (1, 12)], 2), [10, 12]);
        assert_eq!(epochs(&[(1, 10), (1, u64::MAX)], 2), [10]);
        assert_eq!(epochs(&[(1, 10), (u64::MAX, 12)], 2), [10]);
        assert_eq!(epochs(&[(1, u64::MAX), (1, 11), (1, 10)], 2), [11, 10]);
        let far = 1 << 40;
        assert_eq!(
            epochs(&[(1, far), (1, far + 1), (1, 10)], 2),
            [far, far + 1, 10],
            "a majority says so"
        );
        assert_eq!(
            epochs(&[(1, u64::MAX), (1, u64::MAX)], 2),
            [] as [u64; 0],
            "not that"
        );
    }
}
