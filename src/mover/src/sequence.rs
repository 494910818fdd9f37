//! Finds, reads and deletes the archive's segments: the numbered pieces of the replication stream under `stream/`.
//!
//! At one segment a second, a week has 600,000 of them, so nothing here lists or reads them all. Each header summarises its run
//! (the unbroken series of segments that it belongs to) and points to the previous segment with a flush command, and a binary
//! search finds a time or an offset.

use std::ops::RangeInclusive;

use pipeline_mover_api::{Cause, Failure, catalogue::Flush};
use tracing::warn;

use crate::segment::{self, Header, OBJECT_BYTES_MAX, Run};
use crate::store::{Store, damaged};
use crate::timeline::Timeline;

const FOLDER: &str = "stream";
/// The number of segments in a block, which is one folder and fits one page of an S3 listing.
const BLOCK: u64 = 1000;

pub(crate) fn key(number: u64) -> String {
    format!("{}/{}", folder(number / BLOCK), name(number))
}

fn folder(block: u64) -> String {
    format!("{FOLDER}/{block:09}")
}

fn name(number: u64) -> String {
    format!("{number:012}")
}

/// The segments that existed in a store when this was opened.
pub(crate) struct Sequence<'a> {
    store: &'a Store,
    blocks: Vec<u64>,
    /// The number for the next segment.
    pub(crate) next: u64,
    /// The newest readable segment.
    pub(crate) tail: Option<Header>,
}

impl<'a> Sequence<'a> {
    pub(crate) async fn open(store: &'a Store) -> Result<Self, Failure> {
        let folders = store.folders(FOLDER).await?;
        let is_ours = |block: &u64| folders.contains(&format!("{block:09}"));
        let mut blocks: Vec<u64> = folders
            .iter()
            .flat_map(|name| name.parse::<u32>())
            .map(u64::from)
            .filter(is_ours)
            .collect();
        blocks.sort_unstable();
        let mut sequence = Self {
            store,
            blocks,
            next: 0,
            tail: None,
        };
        if let Some(last) = sequence.listed_before(u64::MAX).await? {
            sequence.next = last + 1;
            sequence.tail = sequence.readable_before(sequence.next).await?;
        }
        Ok(sequence)
    }

    /// The numbers and sizes in a block, in order.
    async fn list(&self, block: u64) -> Result<Vec<(u64, u64)>, Failure> {
        let files = self.store.files(&folder(block)).await?.into_iter();
        let mut found: Vec<(u64, u64)> = files
            .filter_map(|(name, size)| Some((name.parse().ok()?, size)))
            .collect();
        found.retain(|(number, _)| number / BLOCK == block);
        found.sort_unstable();
        Ok(found)
    }

    async fn listed_before(&self, limit: u64) -> Result<Option<u64>, Failure> {
        let count = self.blocks.partition_point(|block| block * BLOCK < limit);
        for &block in self.blocks[..count].iter().rev() {
            if let Some((number, _)) = self
                .list(block)
                .await?
                .into_iter()
                .rfind(|(number, _)| *number < limit)
            {
                return Ok(Some(number));
            }
        }
        Ok(None)
    }

    /// Reads a segment's header. Returns `None` for a missing or damaged segment, which must not hide the rest of the archive.
    async fn header(&self, number: u64) -> Result<Option<Header>, Failure> {
        let key = key(number);
        let object = self.store.read(&key, OBJECT_BYTES_MAX).await;
        match object.and_then(|object| {
            object
                .map(|object| Ok(segment::open(&key, &object)?.0))
                .transpose()
        }) {
            Ok(header) => Ok(header.filter(|header| header.number() == number)),
            Err(failure) if failure.cause == Cause::ObjectDamaged => {
                warn!("{}", failure.message);
                Ok(None)
            }
            Err(failure) => Err(failure),
        }
    }

    async fn readable_before(&self, limit: u64) -> Result<Option<Header>, Failure> {
        let mut candidate = limit.checked_sub(1);
        while let Some(number) = candidate {
            if let Some(header) = self.header(number).await? {
                return Ok(Some(header));
            }
            candidate = self.listed_before(number).await?;
        }
        Ok(None)
    }

    /// Fails if the newest segment is unreadable, so that an earlier state is not mistaken for the latest.
    pub(crate) fn check_tail(&self) -> Result<(), Failure> {
        let readable = self.tail.as_ref().map_or(0, |tail| tail.number() + 1);
        if readable < self.next {
            return Err(unreadable(readable));
        }
        Ok(())
    }

    fn has_block(&self, block: u64) -> bool {
        self.blocks.binary_search(&block).is_ok()
    }

    /// The first number after the last deleted block before this segment.
    fn unbroken_from(&self, number: u64) -> u64 {
        let deleted = (0..number / BLOCK).rfind(|block| !self.has_block(*block));
        deleted.map_or(0, |block| (block + 1) * BLOCK)
    }

    /// Reads the last segment of each run. Deleted blocks split a run in two.
    pub(crate) async fn timeline(&self) -> Result<Timeline, Failure> {
        let (mut runs, mut last) = (Vec::new(), self.tail.clone());
        while let Some(Header { mut run, .. }) = last {
            let unbroken = self.unbroken_from(run.last_segment);
            run.first_segment = run.first_segment.max(unbroken);
            last = self.readable_before(run.first_segment).await?;
            if last.is_none() || run.first_segment == unbroken {
                // The start of the run may have been pruned.
                let first = self.search(&run, |_| true).await?;
                run.first_segment = first.number();
                run.from = first.marks[0];
            }
            runs.push(run);
        }
        runs.reverse();
        Ok(Timeline { runs })
    }

    /// The first readable segment of a run for which `is_reached` holds, or else its last one.
    pub(crate) async fn search(
        &self,
        run: &Run,
        is_reached: impl Fn(&Header) -> bool,
    ) -> Result<Header, Failure> {
        let (mut low, mut high) = (run.first_segment, run.last_segment);
        while low < high {
            let middle = low.midpoint(high);
            match self.readable_before(middle + 1).await? {
                Some(header) if header.number() >= low && is_reached(&header) => {
                    high = header.number();
                }
                _ => low = middle + 1,
            }
        }
        self.header(high).await?.ok_or_else(|| unreadable(high))
    }

    /// The newest flushes, oldest first.
    pub(crate) async fn flushes(&self, count: usize) -> Result<Vec<Flush>, Failure> {
        let (mut flushes, mut next) = (Vec::new(), self.tail.as_ref().and_then(Header::last_flush));
        while flushes.len() < count
            && let Some(number) = next
        {
            if !self.has_block(number / BLOCK) {
                let earlier = self.readable_before(number).await?;
                next = earlier.as_ref().and_then(Header::last_flush);
            } else if let Some(header) = self.header(number).await? {
                flushes.extend(header.flushes.into_iter().rev());
                next = header.previous_flush;
            } else {
                break;
            }
        }
        flushes.truncate(count);
        flushes.reverse();
        Ok(flushes)
    }

    /// The size of each of these segments. Fails if one is missing.
    pub(crate) async fn sizes(&self, numbers: RangeInclusive<u64>) -> Result<Vec<u64>, Failure> {
        let (mut sizes, mut expected) = (Vec::new(), *numbers.start());
        while numbers.contains(&expected) {
            let before = expected;
            for (number, size) in self.list(expected / BLOCK).await? {
                if number == expected
                    && numbers.contains(&number)
                    && (1..=OBJECT_BYTES_MAX).contains(&size)
                {
                    sizes.push(size);
                    expected += 1;
                }
            }
            if expected == before {
                return Err(unreadable(expected));
            }
        }
        Ok(sizes)
    }

    /// Deletes the segments before the first `needed` one, and later blocks that have no needed segment. Only whole blocks
    /// are deleted from the middle of the archive, because readers detect those gaps from the list of folders.
    pub(crate) async fn keep_only(&self, needed: &[RangeInclusive<u64>]) -> Result<(), Failure> {
        let Some(first) = needed.iter().map(|it| *it.start()).min() else {
            return Ok(());
        };
        self.delete_before(first).await?;
        for &block in self.blocks.iter().filter(|block| **block > first / BLOCK) {
            let mut blocks = needed
                .iter()
                .map(|it| it.start() / BLOCK..=it.end() / BLOCK);
            if !blocks.any(|it| it.contains(&block)) {
                self.store.delete_folder(&folder(block)).await?;
            }
        }
        Ok(())
    }

    async fn delete_before(&self, limit: u64) -> Result<(), Failure> {
        let last = limit / BLOCK;
        for &block in self.blocks.iter().take_while(|block| **block < last) {
            self.store.delete_folder(&folder(block)).await?;
        }
        let numbers = self.list(last).await?.into_iter().map(|(number, _)| number);
        let names = numbers.filter(|number| *number < limit).map(name).collect();
        self.store.delete(&folder(last), names).await
    }
}

pub(crate) fn unreadable(number: u64) -> Failure {
    damaged(&key(number), "it is missing or damaged")
}

#[cfg(test)]
mod tests {
    use rand::{RngExt as _, SeedableRng as _, rngs::ChaCha8Rng};

    use super::*;
    use crate::segment::tests::{header, mark};

    async fn store_with(numbers: impl IntoIterator<Item = u64>) -> Store {
        let store = Store::in_memory();
        for number in numbers {
            store
                .create(&key(number), segment::encode(&header(number, 1), b"x"))
                .await
                .unwrap();
        }
        store
    }

    #[tokio::test]
    async fn search_agrees_with_a_scan_despite_missing_and_damaged_segments() {
        for seed in 0..30 {
            let mut random = ChaCha8Rng::seed_from_u64(seed);
            let (intact, lost): (Vec<u64>, Vec<u64>) =
                (980..1020).partition(|_| random.random_bool(0.7));
            let store = store_with(intact.clone()).await;
            for number in lost.into_iter().step_by(2) {
                store.create(&key(number), "junk".into()).await.unwrap();
            }
            let sequence = Sequence::open(&store).await.unwrap();
            let run = sequence.timeline().await.unwrap().runs.remove(0);
            for wanted in 975..=run.last_segment {
                let found = sequence
                    .search(&run, |header| header.start >= wanted)
                    .await
                    .unwrap();
                assert_eq!(
                    Some(&found.number()),
                    intact.iter().find(|number| **number >= wanted),
                    "seed {seed}"
                );
            }
        }
    }

    #[tokio::test]
    async fn pruning_and_sizes_cross_block_boundaries() {
        let store = store_with((990..1010).filter(|number| *number != 1007)).await;
        let sequence = Sequence::open(&store).await.unwrap();
        assert_eq!(sequence.sizes(995..=1004).await.unwrap().len(), 10);
        assert_eq!(sequence.sizes(995..=1009).await, Err(unreadable(1007)));
        sequence.delete_before(1003).await.unwrap();
        let sequence = Sequence::open(&store).await.unwrap();
        assert_eq!(sequence.next, 1010);
        assert_eq!(
            sequence.timeline().await.unwrap().runs[0].from,
            mark(1003, 1003)
        );
    }
}
