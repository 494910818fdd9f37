//! Which epochs and generations are believed.
//!
//! Both only rise, and what was believed once is believed for ever: one near the highest number there is would
//! leave no room for another election, or for the operator's next seeding. So one Duke alone, be it a member,
//! moves this one by a bounded step; further it takes a majority that says so. Decides that for both kinds of groups,
//! which differ by the length of that step.

use crate::mutation::{Broken, Mutant};

/// No epoch or generation is higher, whoever tells of it: Sentinel's replies hold numbers of 63 bits.
pub(crate) const HIGHEST: u64 = 1 << 62;
/// A majority is followed no further, so that there is room for the next ones: in an open group anybody can pose as one.
const HIGHEST_AGREED: u64 = HIGHEST / 2;

/// How far a Duke follows what others tell of an epoch or a generation.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Horizon {
    /// The highest one that it believes so far.
    pub(crate) known: u64,
    /// How far ahead of that one Duke alone is believed.
    pub(crate) step: u64,
    /// How many Dukes are a majority.
    pub(crate) majority: usize,
    pub(crate) broken: Broken,
}

impl Horizon {
    /// Whether `number` is not far ahead, or a majority tells of about the same. `told` is what each other Duke said lately.
    pub(crate) fn includes(self, number: u64, told: impl Iterator<Item = u64>) -> bool {
        let is_near = number <= self.known.saturating_add(self.step);
        let agreeing = told.filter(|told| told.abs_diff(number) <= self.step);
        // A list of one other Duke, which outlives this one's place in the group, must not make that one a majority.
        let is_agreed = number <= HIGHEST_AGREED && agreeing.count() >= self.majority.max(2);
        (number <= HIGHEST && (is_near || is_agreed)) || self.broken.is(Mutant::BelieveAbsurdEpochs)
    }
}

/// For a Duke that knows nothing yet: drops the answers whose generation or epoch, as `numbers` gives them, is more than a `step`
/// ahead of what `needed` answers reach.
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
