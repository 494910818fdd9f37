//! The stored format of a segment: a piece of the replication stream, with a header that places it in the archive.
//!
//! The data is compressed with LZ4, and a SHA-256 checksum covers the whole object, so a reader detects any damage.

use bytes::{BufMut as _, Bytes};
use jiff::Timestamp;
use pipeline_mover_api::{Failure, Position, catalogue::Flush};
use ring::digest::{SHA256, SHA256_OUTPUT_LEN, digest};
use serde::{Deserialize, Serialize};

use crate::store::{VERSION, damaged, newer_layout};

const MAGIC: &[u8] = b"PIPESTRM";
/// The limit for the stream bytes in a segment.
pub(crate) const DATA_BYTES_MAX: usize = 4 << 20;
/// The limit for a stored segment.
pub(crate) const OBJECT_BYTES_MAX: u64 = 5 << 20;

/// An arrival time: everything before `offset` had arrived at `time`. The offset lies between commands and outside transactions.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub(crate) struct Mark {
    pub(crate) time: Timestamp,
    pub(crate) offset: u64,
}

/// Consecutive segments that hold an unbroken piece of the stream of one replication ID.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Run {
    pub(crate) history: String,
    /// The replication ID before a failover, and the offset up to which the two streams are identical.
    pub(crate) parent: Option<Position>,
    pub(crate) first_segment: u64,
    pub(crate) last_segment: u64,
    pub(crate) from: Mark,
    pub(crate) to: Mark,
    /// The hash slots of a shard, which are the same throughout a run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) slots: Option<String>,
}

#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Header {
    /// The run, up to and including this segment.
    pub(crate) run: Run,
    /// The offset before the first byte.
    pub(crate) start: u64,
    /// The offset after the last byte. It exceeds `run.to` if the segment ends inside a very large write.
    pub(crate) end: u64,
    /// The last mark before this segment, followed by those inside it.
    pub(crate) marks: Vec<Mark>,
    pub(crate) flushes: Vec<Flush>,
    /// The nearest earlier segment that has flushes.
    pub(crate) previous_flush: Option<u64>,
    /// Set on an empty segment that records the end of the group. Later segments belong to its successor.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) seal: Option<Seal>,
    /// Set on the seal that a restore appends: the UID of the Pipeline that continues from here.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) heir: Option<String>,
}

/// Whether the archive has the last writes of a group that has stopped.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) enum Seal {
    /// The master shut down, and the archive has all of its writes.
    Complete,
    /// The master's last writes may be missing.
    #[serde(other)]
    Unconfirmed,
}

impl Header {
    pub(crate) fn number(&self) -> u64 {
        self.run.last_segment
    }

    /// The newest segment with flushes, up to and including this one.
    pub(crate) fn last_flush(&self) -> Option<u64> {
        if self.flushes.is_empty() {
            self.previous_flush
        } else {
            Some(self.number())
        }
    }

    /// The header of a seal, the empty segment that follows this one and records the end of the group.
    pub(crate) fn sealed(&self, seal: Seal) -> Self {
        Self {
            run: Run {
                last_segment: self.number() + 1,
                ..self.run.clone()
            },
            start: self.end,
            end: self.end,
            marks: vec![self.run.to],
            flushes: Vec::new(),
            previous_flush: self.last_flush(),
            seal: Some(seal),
            heir: None,
        }
    }

    /// Checks the invariants that readers rely on to bound their memory and to terminate.
    fn is_consistent(&self) -> bool {
        self.end
            .checked_sub(self.start)
            .is_some_and(|length| length <= DATA_BYTES_MAX as u64)
            && self.run.first_segment <= self.number()
            && self.previous_flush < Some(self.number())
            && self.marks.last() == Some(&self.run.to)
    }
}

pub(crate) fn encode(header: &Header, data: &[u8]) -> Bytes {
    let header = serde_json::to_vec(header).expect("a header has only strings and numbers");
    let compressed = lz4_flex::block::compress(data);
    let mut object = Vec::with_capacity(header.len() + compressed.len() + 2 * SHA256_OUTPUT_LEN);
    object.put_slice(MAGIC);
    object.put_u32(VERSION);
    object.put_slice(&header);
    object.put_u8(b'\n');
    object.put_slice(&compressed);
    let checksum = digest(&SHA256, &object);
    object.put_slice(checksum.as_ref());
    object.into()
}

/// Verifies a stored segment, and returns its header and compressed data.
pub(crate) fn open<'a>(key: &str, object: &'a [u8]) -> Result<(Header, &'a [u8]), Failure> {
    let foreign = || damaged(key, "it is not a segment");
    let (content, checksum) = object
        .split_last_chunk::<SHA256_OUTPUT_LEN>()
        .ok_or_else(foreign)?;
    let (version, rest) = content
        .strip_prefix(MAGIC)
        .and_then(<[u8]>::split_first_chunk)
        .ok_or_else(foreign)?;
    if digest(&SHA256, content).as_ref() != checksum {
        return Err(damaged(key, "its checksum is wrong"));
    }
    let version = u32::from_be_bytes(*version);
    if version != VERSION {
        return Err(newer_layout(key, version));
    }
    let newline = rest
        .iter()
        .position(|byte| *byte == b'\n')
        .ok_or_else(foreign)?;
    let header: Header =
        serde_json::from_slice(&rest[..newline]).map_err(|error| damaged(key, error))?;
    if !header.is_consistent() {
        return Err(damaged(key, "its header is inconsistent"));
    }
    Ok((header, &rest[newline + 1..]))
}

pub(crate) fn decode(key: &str, object: &[u8]) -> Result<(Header, Vec<u8>), Failure> {
    let (header, compressed) = open(key, object)?;
    let mut data = vec![0; distance(header.start, header.end)];
    match lz4_flex::block::decompress_into(compressed, &mut data) {
        Ok(length) if length == data.len() => Ok((header, data)),
        Ok(_) => Err(damaged(key, "it is shorter than its header states")),
        Err(error) => Err(damaged(key, error)),
    }
}

/// The number of bytes between two offsets, as an index.
pub(crate) fn distance(from: u64, to: u64) -> usize {
    usize::try_from(to.saturating_sub(from)).unwrap_or(usize::MAX)
}

#[cfg(test)]
pub(crate) mod tests {
    use pipeline_mover_api::Cause;
    use rand::{RngExt as _, SeedableRng as _, rngs::ChaCha8Rng};

    use super::*;
    use crate::scanner::tests::random_stream;

    pub(crate) fn mark(second: u64, offset: u64) -> Mark {
        Mark {
            time: Timestamp::from_second(second.cast_signed()).unwrap(),
            offset,
        }
    }

    /// Segment `number` of a run with one segment of `length` bytes a second.
    pub(crate) fn header(number: u64, length: u64) -> Header {
        let (from, to) = (
            mark(number, number * length),
            mark(number + 1, (number + 1) * length),
        );
        let run = Run {
            history: "a".repeat(40),
            parent: None,
            first_segment: 0,
            last_segment: number,
            from: mark(0, 0),
            to,
            slots: None,
        };
        Header {
            run,
            start: from.offset,
            end: to.offset,
            marks: vec![from, to],
            flushes: Vec::new(),
            previous_flush: None,
            seal: None,
            heir: None,
        }
    }

    fn with_valid_checksum(mut object: Vec<u8>) -> Vec<u8> {
        object.truncate(object.len() - SHA256_OUTPUT_LEN);
        [&object, digest(&SHA256, &object).as_ref()].concat()
    }

    #[test]
    fn segments_round_trip_and_any_damage_is_found() {
        for seed in 0..500 {
            let mut random = ChaCha8Rng::seed_from_u64(seed);
            let (data, _) = random_stream(&mut random);
            let header = header(seed, data.len() as u64);
            let mut object = encode(&header, &data).to_vec();
            assert_eq!(decode("key", &object), Ok((header, data)), "seed {seed}");
            let index = random.random_range(0..object.len());
            object[index] ^= random.random_range(1..=u8::MAX);
            for damaged in [&object[..index], &object] {
                assert_eq!(
                    decode("key", damaged).unwrap_err().cause,
                    Cause::ObjectDamaged,
                    "seed {seed}"
                );
            }
            // Behind a valid checksum, the parsers see the damage.
            if let Ok((header, data)) = decode("key", &with_valid_checksum(object)) {
                assert_eq!(header.start + data.len() as u64, header.end, "seed {seed}");
            }
        }
    }

    #[test]
    fn a_header_cannot_demand_unbounded_memory_or_point_forward() {
        let looping = Header {
            previous_flush: Some(3),
            ..header(3, 1)
        };
        for header in [header(0, 1 << 40), looping] {
            let failure = decode("key", &encode(&header, b"x")).unwrap_err();
            assert!(failure.message.contains("inconsistent"), "{failure}");
        }
    }

    #[test]
    fn a_later_version_is_not_reported_as_damage() {
        let mut object = encode(&header(0, 0), b"").to_vec();
        assert!(decode("key", &object).is_ok());
        object[MAGIC.len() + 3] = 2;
        assert_eq!(
            decode("key", &with_valid_checksum(object))
                .unwrap_err()
                .cause,
            Cause::UnsupportedFormat
        );
    }
}
