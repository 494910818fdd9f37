//! Sets of Cluster hash slots, and the operator's record of which slots a shard owns.

use std::{fmt, str::FromStr};

use duke_resp::slots::parse_range;

/// The empty set in the state file, whose values are words.
const NONE: &str = "-";

/// A set of slots, stored as the ascending slots at which membership changes.
#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
pub(crate) struct Slots(Vec<u16>);

impl Slots {
    /// Reads words like `7` and `0-5460`, in any order.
    pub(crate) fn read(words: impl Iterator<Item = impl AsRef<str>>) -> Option<Self> {
        let ranges = words.map(|word| parse_range(word.as_ref()));
        let mut ranges: Vec<(u16, u16)> = ranges.collect::<Option<_>>()?;
        ranges.sort_unstable();
        let mut edges: Vec<u16> = Vec::new();
        for (start, last_slot) in ranges {
            let end = last_slot.saturating_add(1);
            match edges.last_mut() {
                Some(last) if start <= *last => *last = end.max(*last),
                Some(_) | None => edges.extend([start, end]),
            }
        }
        Some(Self(edges))
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The first and last slot of each range.
    pub(crate) fn ranges(&self) -> impl Iterator<Item = [u16; 2]> {
        let (pairs, _) = self.0.as_chunks();
        pairs
            .iter()
            .map(|&[start, end]| [start, end.saturating_sub(1)])
    }

    pub(crate) fn union(&self, other: &Self) -> Self {
        self.combine(other, |ours, theirs| ours || theirs)
    }

    pub(crate) fn intersection(&self, other: &Self) -> Self {
        self.combine(other, |ours, theirs| ours && theirs)
    }

    pub(crate) fn difference(&self, other: &Self) -> Self {
        self.combine(other, |ours, theirs| ours && !theirs)
    }

    pub(crate) fn is_subset(&self, other: &Self) -> bool {
        self == other || self.difference(other).is_empty()
    }

    fn contains(&self, slot: u16) -> bool {
        !self
            .0
            .partition_point(|edge| *edge <= slot)
            .is_multiple_of(2)
    }

    fn combine(&self, other: &Self, keeps: impl Fn(bool, bool) -> bool) -> Self {
        let mut edges = [self.0.as_slice(), other.0.as_slice()].concat();
        edges.sort_unstable();
        let mut is_inside = false;
        edges.retain(|edge| {
            let next = keeps(self.contains(*edge), other.contains(*edge));
            std::mem::replace(&mut is_inside, next) != next
        });
        Self(edges)
    }
}

impl FromStr for Slots {
    type Err = ();

    fn from_str(text: &str) -> Result<Self, ()> {
        if text.is_empty() {
            return Ok(Self::default());
        }
        Self::read(text.split(',')).ok_or(())
    }
}

impl fmt::Display for Slots {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, [first, last]) in self.ranges().enumerate() {
            let separator = if index == 0 { "" } else { "," };
            write!(f, "{separator}{first}")?;
            if last > first {
                write!(f, "-{last}")?;
            }
        }
        Ok(())
    }
}

/// The arguments of `DUKE SLOTS`.
#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
pub(crate) struct Assignment {
    /// 0 until the operator has sent one.
    pub(crate) version: u64,
    /// The shard's slots before the step.
    pub(crate) slots: Slots,
    /// The slots that an open resharding step moves into or out of the shard.
    pub(crate) step: Slots,
}

impl Assignment {
    /// Whether the step moves slots out of the shard, if there is one.
    pub(crate) fn is_export(&self) -> bool {
        self.step.is_subset(&self.slots)
    }

    /// The shard's slots once the step has finished.
    pub(crate) fn after_step(&self) -> Slots {
        if self.is_export() {
            self.slots.difference(&self.step)
        } else {
            self.slots.union(&self.step)
        }
    }

    /// The line for the state file, if the operator has sent slots.
    pub(crate) fn line(&self) -> Option<String> {
        let word = |slots: &Slots| {
            if slots.is_empty() {
                NONE.to_owned()
            } else {
                slots.to_string()
            }
        };
        let version = self.version;
        (version > 0).then(|| {
            let (slots, step) = (word(&self.slots), word(&self.step));
            format!("duke slots {version} {slots} {step}")
        })
    }

    /// Reads the values of [`Assignment::line`].
    pub(crate) fn read(version: &str, slots: &str, step: &str) -> Option<Self> {
        let read = |word: &str| if word == NONE { "" } else { word }.parse().ok();
        Some(Self {
            version: version.parse().ok()?,
            slots: read(slots)?,
            step: read(step)?,
        })
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use duke_resp::slots::COUNT;
    use proptest::prelude::*;

    use super::*;

    fn slots(members: &BTreeSet<u16>) -> Slots {
        let words: Vec<String> = members.iter().rev().map(u16::to_string).collect();
        words.join(",").parse().unwrap()
    }

    proptest! {
        #[test]
        fn operations_agree_with_those_of_sets(
            one in proptest::collection::btree_set(16_360_u16..COUNT, 0..24),
            other in proptest::collection::btree_set(16_360_u16..COUNT, 0..24),
        ) {
            let (ours, theirs) = (slots(&one), slots(&other));
            prop_assert_eq!(ours.union(&theirs), slots(&(&one | &other)));
            prop_assert_eq!(ours.intersection(&theirs), slots(&(&one & &other)));
            prop_assert_eq!(ours.difference(&theirs), slots(&(&one - &other)));
            prop_assert_eq!(ours.is_subset(&theirs), one.is_subset(&other));
            prop_assert_eq!(ours.to_string().parse(), Ok(ours));
        }
    }

    #[test]
    fn ranges_are_merged_and_checked() {
        let merged: Slots = "9,3-5,0-3,6,16383".parse().unwrap();
        assert_eq!(merged.to_string(), "0-6,9,16383");
        for text in ["16384", "5-4", "1,,2", "-", "1-", "a", "1 2"] {
            assert_eq!(text.parse::<Slots>(), Err(()), "{text}");
        }
    }
}
