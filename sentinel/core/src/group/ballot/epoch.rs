//! Rejects implausibly high epochs and bootstrap generations.
//!
//! Both counters only increase, so accepting a value near the maximum would prevent every later election or bootstrap.
//! A single Duke, even a member, can therefore advance this Duke's counters only by a bounded step at a time. A larger
//! jump needs a majority that reports a similar value. Managed and standalone mode use different step sizes, and only
//! managed mode has generations.

use crate::mutation::{Broken, Mutant};

/// The highest epoch or generation accepted from any source. Sentinel's replies hold 63-bit integers.
pub(crate) const HIGHEST: u64 = 1 << 62;
/// The highest value accepted from a majority. It leaves room for later epochs, because in standalone mode any client
/// can pose as a majority.
const HIGHEST_AGREED: u64 = HIGHEST / 2;

/// The range of epochs or generations that this Duke accepts from others.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Horizon {
    /// The highest value accepted so far.
    pub(crate) known: u64,
    /// How far beyond `known` a single Duke's value may be.
    pub(crate) step: u64,
    /// How many Dukes form a majority.
    pub(crate) majority: usize,
    pub(crate) broken: Broken,
}

impl Horizon {
    /// Whether `number` is at most one step ahead, or a majority reports a value within one step of it. `told` has each
    /// other Duke's recent value.
    pub(crate) fn includes(self, number: u64, told: impl Iterator<Item = u64>) -> bool {
        let is_near = number <= self.known.saturating_add(self.step);
        let agreeing = told.filter(|told| told.abs_diff(number) <= self.step);
        // A removed Duke may be left with a list of just one other Duke, which must not count as a majority.
        let is_agreed = number <= HIGHEST_AGREED && agreeing.count() >= self.majority.max(2);
        (number <= HIGHEST && (is_near || is_agreed)) || self.broken.is(Mutant::BelieveAbsurdEpochs)
    }
}

/// Filters the replies to a Duke that has no state to compare them with. Drops each reply whose generation or epoch, as
/// extracted by `numbers`, is more than `step` above the value that `needed` replies reach.
pub(crate) fn reasonable<T>(
    mut told: Vec<T>,
    needed: usize,
    step: u64,
    numbers: fn(&T) -> (u64, u64),
) -> Vec<T> {
    let limit = |mut all: Vec<u64>| {
        all.sort_unstable_by(|one, other| other.cmp(one));
        let agreed = all.get(needed.saturating_sub(1));
        agreed.map_or(0, |agreed| agreed.saturating_add(step).min(HIGHEST))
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
        let left = reasonable(told.to_vec(), needed, 1 << 20, |told| *told);
        left.iter().map(|(_, epoch)| *epoch).collect()
    }

    #[test]
    fn what_is_far_ahead_takes_a_majority_of_at_least_two() {
        let includes = |majority, number, told: &[u64]| {
            let horizon = Horizon {
                known: 5,
                step: 100,
                majority,
                broken: Broken::default(),
            };
            horizon.includes(number, told.iter().copied())
        };
        assert!(includes(2, 105, &[]));
        assert!(!includes(2, 106, &[106, 5]));
        assert!(includes(2, 900, &[900, 850]));
        assert!(!includes(3, 900, &[900, 850, 5, 5]));
        assert!(!includes(1, 900, &[900]));
        assert!(!includes(2, HIGHEST, &[HIGHEST; 2]));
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
