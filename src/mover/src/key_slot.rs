//! The hash slot of a key, and sets of slots. No I/O.

use std::sync::LazyLock;

use anyhow::{Context as _, Result};
use duke_resp::slots::{COUNT, parse_range};

/// For each slot, the lowest number that hashes to it.
static TAGS: LazyLock<Vec<Option<u32>>> = LazyLock::new(|| {
    let (mut tags, mut missing, mut number) = (vec![None; COUNT.into()], COUNT, 0_u32);
    while missing > 0 {
        let tag = &mut tags[usize::from(slot_of(number.to_string().as_bytes()))];
        missing -= u16::from(tag.is_none());
        tag.get_or_insert(number);
        number += 1;
    }
    tags
});

/// The CRC-16 (XMODEM) of the key's hash tag, or else of the whole key, modulo the number of slots.
pub(crate) fn slot_of(key: &[u8]) -> u16 {
    let tag = key.iter().position(|it| *it == b'{').and_then(|open| {
        let rest = &key[open + 1..];
        Some(&rest[..rest.iter().position(|it| *it == b'}')?])
    });
    let mut crc = 0_u16;
    for byte in tag.filter(|it| !it.is_empty()).unwrap_or(key) {
        crc ^= u16::from(*byte) << 8;
        for _ in 0..8 {
            crc = (crc << 1) ^ if crc & 0x8000 == 0 { 0 } else { 0x1021 };
        }
    }
    crc % COUNT
}

/// A hash tag, with its braces, that puts a key into this slot.
pub(crate) fn tag_for(slot: u16) -> String {
    format!("{{{}}}", TAGS[usize::from(slot)].unwrap_or_default())
}

/// A set of hash slots, with one flag per slot.
pub(crate) struct SlotSet(Vec<bool>);

impl SlotSet {
    /// Reads a list such as `0-5460,6000`.
    pub(crate) fn parse(text: &str) -> Result<Self> {
        let mut slots = vec![false; COUNT.into()];
        for word in text.split(',').filter(|it| !it.is_empty()) {
            let range = parse_range(word);
            let (first, last) = range.with_context(|| format!("{word} is not a range of slots"))?;
            slots[usize::from(first)..=usize::from(last)].fill(true);
        }
        Ok(Self(slots))
    }

    pub(crate) fn first(&self) -> Option<u16> {
        (0..COUNT).find(|slot| self.0[usize::from(*slot)])
    }

    pub(crate) fn has(&self, slot: u16) -> bool {
        self.0[usize::from(slot)]
    }

    pub(crate) fn has_key(&self, key: &[u8]) -> bool {
        self.has(slot_of(key))
    }

    /// The number of slots that are in both sets.
    pub(crate) fn overlap(&self, other: &Self) -> usize {
        let pairs = self.0.iter().zip(&other.0);
        pairs.filter(|(ours, theirs)| **ours && **theirs).count()
    }

    pub(crate) fn includes(&self, other: &Self) -> bool {
        self.overlap(other) == other.overlap(other)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_first_tag_counts_and_only_if_it_is_not_empty() {
        assert_eq!((slot_of(b"123456789"), slot_of(b"")), (0x31c3, 0));
        assert_eq!(slot_of(b"x{b}{a}"), 3300);
        assert_eq!(slot_of(b"}{{b}}"), slot_of(b"{b"));
        assert_ne!(slot_of(b"{}{b}"), slot_of(b"b"));
        assert_ne!(slot_of(b"{}{b}"), slot_of(b""));
    }

    #[test]
    fn every_slot_has_a_tag() {
        assert!((0..COUNT).all(|slot| slot_of(tag_for(slot).as_bytes()) == slot));
    }

    #[test]
    fn sets_are_compared_by_their_slots() {
        let [all, some, none] = ["0-16383", "7-9,3300", ""].map(|it| SlotSet::parse(it).unwrap());
        assert_eq!((some.first(), none.first()), (Some(7), None));
        assert!(some.has_key(b"{b}") && !some.has_key(b"{a}"));
        assert!(all.includes(&some) && !some.includes(&all));
        assert_eq!(all.overlap(&some), 4);
        assert!(SlotSet::parse("9-7").is_err());
    }
}
