//! Sets of hash slots, written as `0-5460,6000`.

use std::{
    fmt,
    ops::{BitAnd, BitOr, Sub},
    str::FromStr,
};

use duke_resp::slots::parse_range;
use serde::{Deserialize, Serialize};

/// A set of hash slots.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
#[serde(try_from = "String", into = "String")]
pub struct Slots {
    /// Inclusive, ascending, and neither overlapping nor adjacent.
    ranges: Vec<(u16, u16)>,
}

/// The error for text that is neither a slot nor a range of slots.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
#[error("{0:?} is not a slot or an ascending range of slots between 0 and 16383")]
pub struct InvalidSlots(String);

impl Slots {
    /// The number of slots in a cluster.
    pub const COUNT: u16 = duke_resp::slots::COUNT;

    /// Every slot.
    #[must_use]
    pub fn all() -> Self {
        Self::range(0, Self::COUNT - 1)
    }

    /// The slots from `first` to `last`, inclusive.
    #[must_use]
    pub fn range(first: u16, last: u16) -> Self {
        Self::merged(vec![(first, last)])
    }

    /// The first and last slot of each range, in ascending order.
    #[must_use]
    pub fn ranges(&self) -> &[(u16, u16)] {
        &self.ranges
    }

    /// The slots in ascending order.
    #[must_use]
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = u16> + Clone {
        self.ranges.iter().flat_map(|(first, last)| *first..=*last)
    }

    /// The number of slots.
    #[must_use]
    pub fn len(&self) -> usize {
        let sizes = self.ranges.iter().map(|(first, last)| last - first + 1);
        sizes.map(usize::from).sum()
    }

    /// Whether there is no slot.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.ranges.is_empty()
    }

    /// Whether the set has `slot`.
    #[must_use]
    pub fn contains(&self, slot: u16) -> bool {
        let mut ranges = self.ranges.iter();
        ranges.any(|(first, last)| (*first..=*last).contains(&slot))
    }

    fn merged(mut given: Vec<(u16, u16)>) -> Self {
        given.sort_unstable();
        let mut ranges: Vec<(u16, u16)> = Vec::new();
        for (first, last) in given {
            let last = last.min(Self::COUNT - 1);
            match ranges.last_mut() {
                _ if first > last => {}
                Some((_, end)) if first <= *end + 1 => *end = last.max(*end),
                Some(_) | None => ranges.push((first, last)),
            }
        }
        Self { ranges }
    }

    fn complement(&self) -> Self {
        let (mut ranges, mut next) = (Vec::new(), 0);
        for (first, last) in &self.ranges {
            ranges.extend(first.checked_sub(1).map(|end| (next, end)));
            next = last + 1;
        }
        ranges.push((next, Self::COUNT - 1));
        Self::merged(ranges)
    }
}

impl FromIterator<u16> for Slots {
    fn from_iter<I: IntoIterator<Item = u16>>(slots: I) -> Self {
        Self::merged(slots.into_iter().map(|slot| (slot, slot)).collect())
    }
}

impl BitOr for &Slots {
    type Output = Slots;

    fn bitor(self, other: Self) -> Slots {
        Slots::merged([self.ranges(), other.ranges()].concat())
    }
}

impl Sub for &Slots {
    type Output = Slots;

    fn sub(self, other: Self) -> Slots {
        self.complement().bitor(other).complement()
    }
}

impl BitAnd for &Slots {
    type Output = Slots;

    fn bitand(self, other: Self) -> Slots {
        self.sub(&other.complement())
    }
}

impl FromStr for Slots {
    type Err = InvalidSlots;

    /// Ranges are separated by commas, or by spaces as in `CLUSTER NODES`.
    fn from_str(text: &str) -> Result<Self, InvalidSlots> {
        let range = |word: &str| parse_range(word).ok_or_else(|| InvalidSlots(word.to_owned()));
        let words = text.split([',', ' ']).filter(|word| !word.is_empty());
        Ok(Self::merged(words.map(range).collect::<Result<_, _>>()?))
    }
}

impl fmt::Display for Slots {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, (first, last)) in self.ranges.iter().enumerate() {
            write!(f, "{}{first}", if index == 0 { "" } else { "," })?;
            if first != last {
                write!(f, "-{last}")?;
            }
        }
        Ok(())
    }
}

impl TryFrom<String> for Slots {
    type Error = InvalidSlots;

    fn try_from(text: String) -> Result<Self, InvalidSlots> {
        text.parse()
    }
}

impl From<Slots> for String {
    fn from(slots: Slots) -> Self {
        slots.to_string()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn slots(text: &str) -> Slots {
        text.parse().unwrap()
    }

    #[test]
    fn ranges_are_sorted_and_merged() {
        assert_eq!(slots("7 0-3,4,2-5,16383").to_string(), "0-5,7,16383");
        assert_eq!(slots("").to_string(), "");
        assert_eq!(Slots::all().len(), 16_384);
        assert_eq!([3, 1, 2, 9].into_iter().collect::<Slots>(), slots("1-3,9"));
    }

    #[test]
    fn invalid_ranges_are_refused() {
        for text in ["16384", "5-4", "-1", "1-", "a", "1-2-3"] {
            assert!(text.parse::<Slots>().is_err(), "{text}");
        }
    }

    #[test]
    fn set_operations_agree_with_membership() {
        let sets = ["", "0", "0-16383", "0-9,20-29", "5-24,16383", "10-19"].map(slots);
        for (a, b) in sets.iter().flat_map(|a| sets.iter().map(move |b| (a, b))) {
            let (union, difference, common) = (a | b, a - b, a & b);
            for slot in (0..40).chain(16_380..16_384) {
                let (in_a, in_b) = (a.contains(slot), b.contains(slot));
                assert_eq!(union.contains(slot), in_a || in_b);
                assert_eq!(difference.contains(slot), in_a && !in_b);
                assert_eq!(common.contains(slot), in_a && in_b);
            }
        }
    }
}
