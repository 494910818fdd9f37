//! Samples a backup's keys, so that the next backup can estimate how many were lost. No I/O.
//!
//! Key counts cannot show that: they also fall when keys expire, and they rise again when clients write to an emptied group.

use std::collections::{BTreeMap, HashMap};

use crc_fast::CrcAlgorithm;
use duke_resp::slots::COUNT;
use jiff::Timestamp;
use pipeline_mover_translate::walk::{Key, Visitor};
use serde::{Deserialize, Serialize};

use crate::key_slot::{SlotSet, slot_of};

const KEYS_PER_CLASS: usize = 32;
/// Higher databases share the classes of the lower ones, which limits the sample's size.
const DATABASES: u64 = 16;
const SLOT_MASK: u64 = COUNT as u64 - 1;

/// The classes that have keys.
#[derive(Debug, Default, Deserialize, Serialize)]
pub(super) struct Sample {
    classes: Vec<Class>,
}

/// The keys of one database, either with or without a TTL. Classes are sampled separately, so that a large one cannot hide
/// the loss of another.
#[derive(Debug, Default, Deserialize, Serialize)]
struct Class {
    total: u64,
    /// The keys with the lowest hashes. Each is stored as its hash with its slot in the low bits, and maps to its expiry
    /// time in seconds.
    keys: BTreeMap<u64, Option<i64>>,
}

/// Takes the sample of a backup, and looks for the keys of the preceding one.
#[derive(Default)]
pub(super) struct Sampler {
    classes: BTreeMap<(u64, bool), Class>,
    /// Whether each hash of the preceding sample was found.
    found: HashMap<u64, bool>,
}

impl Sampler {
    pub(super) fn after(earlier: Option<&Sample>) -> Self {
        let classes = earlier.iter().flat_map(|it| &it.classes);
        let keys = classes.flat_map(|it| it.keys.keys());
        Self {
            found: keys.map(|key| (key & !SLOT_MASK, false)).collect(),
            ..Self::default()
        }
    }

    /// Estimates the keys that are gone from the classes that lost more than half of theirs. Keys that had expired at `time`,
    /// or that belong to other shards than the one with `slots`, are not lost.
    pub(super) fn lost_keys(
        &self,
        earlier: &Sample,
        time: Timestamp,
        slots: Option<&SlotSet>,
    ) -> u64 {
        let lost_in = |class: &Class| {
            let (mut own, mut lost) = (0_u64, 0_u64);
            for (key, expiry) in &class.keys {
                let slot = u16::try_from(key & SLOT_MASK).unwrap_or_default();
                if slots.is_none_or(|it| it.has(slot)) {
                    let is_found = self.found.get(&(key & !SLOT_MASK)) == Some(&true);
                    own += 1;
                    lost += u64::from(!is_found && expiry.is_none_or(|it| it > time.as_second()));
                }
            }
            (lost * 2 > own).then(|| class.total.saturating_mul(lost) / class.keys.len() as u64)
        };
        // Ignore a class with only a few keys that have a TTL. Those are mostly locks, which clients delete before they expire.
        let counts = |class: &&Class| {
            class.keys.len() == KEYS_PER_CLASS || class.keys.values().all(Option::is_none)
        };
        let classes = earlier.classes.iter().filter(counts);
        classes.filter_map(lost_in).fold(0, u64::saturating_add)
    }

    pub(super) fn finish(self) -> Sample {
        Sample {
            classes: self.classes.into_values().collect(),
        }
    }
}

impl Visitor for Sampler {
    fn end(&mut self, key: &Key) {
        // The multiplication scatters the checksums of similar names.
        let checksum = crc_fast::checksum(CrcAlgorithm::Crc64Redis, &key.name);
        let hash = (checksum ^ key.database).wrapping_mul(0x9e37_79b9_7f4a_7c15) & !SLOT_MASK;
        if let Some(is_found) = self.found.get_mut(&hash) {
            *is_found = true;
        }
        let class = self.classes.entry((key.database % DATABASES, key.expires));
        let Class { total, keys } = class.or_default();
        *total += 1;
        if keys.len() < KEYS_PER_CLASS || keys.last_key_value().is_some_and(|(it, _)| hash < *it) {
            let expiry = key.expires.then_some(key.expiry_second);
            keys.insert(hash | u64::from(slot_of(&key.name)), expiry);
            if keys.len() > KEYS_PER_CLASS {
                keys.pop_last();
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::ops::Range;

    use super::*;
    use crate::store::Store;

    /// The numbers in the names, the database, and the expiry.
    type Keys = (Range<u32>, u64, Option<i64>);

    fn sampled(earlier: Option<&Sample>, all: &[Keys], slots: Option<&SlotSet>) -> Sampler {
        let mut sampler = Sampler::after(earlier);
        for (numbers, database, expiry) in all {
            let names = numbers.clone().map(|it| format!("key:{it}").into_bytes());
            for name in names.filter(|name| slots.is_none_or(|it| it.has_key(name))) {
                sampler.end(&Key {
                    name,
                    database: *database,
                    expires: expiry.is_some(),
                    expiry_second: expiry.unwrap_or_default(),
                    ..Key::default()
                });
            }
        }
        sampler
    }

    /// The later backup is from second 100.
    fn lost(earlier: &[Keys], later: &[Keys], slots: Option<&SlotSet>) -> u64 {
        let earlier = sampled(None, earlier, None).finish();
        let time = Timestamp::from_second(100).unwrap();
        sampled(Some(&earlier), later, slots).lost_keys(&earlier, time, slots)
    }

    #[test]
    fn missing_keys_are_lost_unless_they_expired_or_are_few() {
        let lasting = |numbers| (numbers, 0, None);
        let expiring = |second| (5000..9000, 0, Some(second));
        let second_database = (0..10, 1, None);
        for (earlier, later, expected) in [
            (vec![lasting(0..1000)], vec![], 1000),
            (vec![lasting(0..1000)], vec![lasting(1000..9000)], 1000),
            (vec![lasting(0..1000)], vec![lasting(0..9000)], 0),
            (vec![lasting(0..1000)], vec![lasting(100..1000)], 0),
            (vec![lasting(0..10)], vec![lasting(0..4)], 6),
            (vec![], vec![], 0),
            (vec![expiring(100)], vec![], 0),
            (vec![expiring(101)], vec![], 4000),
            (vec![(0..2, 0, Some(101))], vec![], 0),
            (vec![expiring(101)], vec![lasting(5000..9000)], 0),
            (vec![lasting(0..3), expiring(50)], vec![expiring(150)], 3),
            (
                vec![lasting(0..1000), second_database],
                vec![lasting(0..1000)],
                10,
            ),
        ] {
            assert_eq!(
                lost(&earlier, &later, None),
                expected,
                "{earlier:?} {later:?}"
            );
        }
    }

    #[test]
    fn keys_that_moved_to_another_shard_are_not_lost() {
        let (all, quarter) = ([(0..1000, 0, None)], SlotSet::parse("0-4095").unwrap());
        assert_eq!(lost(&all, &all, Some(&quarter)), 0);
        assert_eq!(lost(&all, &[], Some(&SlotSet::parse("").unwrap())), 0);
        assert!((1..500).contains(&lost(&all, &[], Some(&quarter))));
    }

    #[tokio::test]
    async fn the_largest_sample_can_be_read_back() {
        let classes = (0..40).flat_map(|it| [None, Some(1 << 33)].map(|ttl| (0..99, it, ttl)));
        let sample = sampled(None, &classes.collect::<Vec<_>>(), None).finish();
        let store = Store::in_memory();
        store.create_json("sample", &sample).await.unwrap();
        let read: Sample = store.read_json("sample").await.unwrap().unwrap();
        assert_eq!(read.classes.len(), 32);
        assert_eq!(read.classes[31].keys, sample.classes[31].keys);
    }
}
