//! Cuts a replication stream into segments, recording arrival times and flushes. No I/O and no clock.
//!
//! A segment ends between commands and outside transactions, unless one write fills a whole segment. Its arrival times
//! (marks) let a restore convert a point in time to an offset.

use bytes::Bytes;
use jiff::Timestamp;
use pipeline_mover_api::{Position, catalogue::Flush};

use super::choice::Start;
use crate::scanner::{Kind, Malformed, Scanner};
use crate::segment::{self, DATA_BYTES_MAX, Header, Mark, Run, distance};

/// The granularity of point-in-time recovery.
const MARK_NANOSECONDS: i128 = 10_000_000;
const MARKS_MAX: usize = 4096;
const FLUSHES_MAX: usize = 64;

/// An encoded segment.
pub(super) struct Cut {
    pub(super) header: Header,
    pub(super) object: Bytes,
    /// When its first write arrived. `None` if it has only heartbeats.
    pub(super) first_write: Option<Timestamp>,
    /// Whether the stream has shown a slot migration.
    pub(super) has_migration: bool,
}

pub(super) struct Cutter {
    /// The header of the segment that is being filled.
    header: Header,
    data: Vec<u8>,
    scanner: Scanner,
    first_write: Option<Timestamp>,
    /// The first flush in the unfinished transaction.
    flush: Option<&'static str>,
    has_migration: bool,
}

impl Cutter {
    /// Continues the run of `tail`, the newest stored segment, if the stream starts exactly at its end. Otherwise begins a new run.
    pub(super) fn new(start: Start, tail: Option<&Header>, number: u64, now: Timestamp) -> Self {
        let Start {
            position: Position { history, offset },
            parent,
            slots,
        } = start;
        let from = Mark {
            time: tail.map_or(now, |tail| tail.run.to.time.max(now)),
            offset,
        };
        let run = match tail {
            Some(tail)
                if tail.run.history == history
                    && tail.run.slots == slots
                    && tail.end == offset
                    && tail.number() + 1 == number =>
            {
                Run {
                    last_segment: number,
                    ..tail.run.clone()
                }
            }
            _ => Run {
                history,
                parent,
                first_segment: number,
                last_segment: number,
                from,
                to: from,
                slots,
            },
        };
        let header = Header {
            marks: vec![run.to],
            run,
            start: offset,
            end: offset,
            flushes: Vec::new(),
            previous_flush: tail.and_then(Header::last_flush),
            seal: None,
            heir: None,
        };
        Self {
            header,
            data: Vec::with_capacity(DATA_BYTES_MAX),
            scanner: Scanner::default(),
            first_write: None,
            flush: None,
            has_migration: false,
        }
    }

    /// How many bytes [`Self::push`] accepts before the next cut.
    pub(super) fn room(&self) -> usize {
        if self.header.marks.len() < MARKS_MAX {
            DATA_BYTES_MAX - self.data.len()
        } else {
            0
        }
    }

    pub(super) fn first_write(&self) -> Option<Timestamp> {
        self.first_write
    }

    /// The run, up to the last complete command that has arrived.
    pub(super) fn run(&self) -> &Run {
        &self.header.run
    }

    pub(super) fn begins_run(&self) -> bool {
        self.header.run.first_segment == self.header.number()
    }

    /// Whether a command or transaction has ended since the last cut.
    pub(super) fn has_commands(&self) -> bool {
        self.header.run.to.offset > self.header.start
    }

    pub(super) fn push(&mut self, mut input: &[u8], now: Timestamp) -> Result<(), Malformed> {
        // Searches by time need marks in order, even if the clock is set back.
        let time = now.max(self.header.run.to.time);
        self.data.extend_from_slice(input);
        let end = self.header.start + self.data.len() as u64;
        while let Some(kind) = self.scanner.advance(&mut input)? {
            if kind != Kind::Heartbeat {
                self.first_write.get_or_insert(now);
            }
            self.has_migration |= kind == Kind::Migration;
            if let Kind::Flush(command) = kind {
                self.flush.get_or_insert(command);
            }
            if self.scanner.is_at_boundary() {
                self.mark(Mark {
                    time,
                    offset: end - input.len() as u64,
                });
            }
        }
        Ok(())
    }

    fn mark(&mut self, mark: Mark) {
        let Header {
            run,
            marks,
            flushes,
            ..
        } = &mut self.header;
        if let Some(command) = self.flush.take() {
            let position = Position {
                history: run.history.clone(),
                offset: run.to.offset,
            };
            flushes.truncate(FLUSHES_MAX - 1);
            flushes.push(Flush {
                command: command.to_owned(),
                time: mark.time,
                position,
            });
        }
        let slot = |mark: Mark| mark.time.as_nanosecond() / MARK_NANOSECONDS;
        if marks.len() > 1 && slot(run.to) == slot(mark) {
            marks.pop();
        }
        marks.push(mark);
        run.to = mark;
    }

    /// Ends the segment at the last boundary. A write that fills a whole segment is split.
    pub(super) fn cut(&mut self) -> Cut {
        let end = if self.has_commands() {
            self.header.run.to.offset
        } else {
            self.header.start + self.data.len() as u64
        };
        let next = Header {
            run: Run {
                last_segment: self.header.number() + 1,
                ..self.header.run.clone()
            },
            start: end,
            end,
            marks: vec![self.header.run.to],
            flushes: Vec::new(),
            previous_flush: self.header.last_flush(),
            seal: None,
            heir: None,
        };
        let header = Header {
            end,
            ..std::mem::replace(&mut self.header, next)
        };
        let object = segment::encode(
            &header,
            self.data.drain(..distance(header.start, end)).as_slice(),
        );
        Cut {
            header,
            object,
            first_write: self.first_write.take(),
            has_migration: self.has_migration,
        }
    }
}

#[cfg(test)]
mod tests {
    use rand::{RngExt as _, SeedableRng as _, rngs::ChaCha8Rng};

    use super::*;
    use crate::scanner::tests::{random_stream, resp};
    use crate::segment::OBJECT_BYTES_MAX;

    const NOW: Timestamp = Timestamp::UNIX_EPOCH;

    fn cutter(offset: u64, tail: Option<&Header>) -> Cutter {
        let start = Start {
            position: Position {
                history: "a".repeat(40),
                offset,
            },
            parent: None,
            slots: None,
        };
        Cutter::new(start, tail, tail.map_or(0, |tail| tail.number() + 1), NOW)
    }

    #[test]
    fn segments_add_up_to_the_stream_and_marks_lie_on_boundaries() {
        for seed in 0..300 {
            let mut random = ChaCha8Rng::seed_from_u64(seed);
            let (stream, mut boundaries) = random_stream(&mut random);
            boundaries.push(0);
            let (mut cutter, mut cuts) = (cutter(0, None), Vec::new());
            for chunk in stream.chunks(random.random_range(1..200)) {
                cutter
                    .push(
                        chunk,
                        Timestamp::from_millisecond(random.random_range(0..500)).unwrap(),
                    )
                    .unwrap();
                cuts.extend(random.random_bool(0.2).then(|| cutter.cut()));
            }
            cuts.push(cutter.cut());
            let (mut joined, mut marks, mut flushes) = (Vec::new(), Vec::new(), Vec::new());
            for cut in cuts {
                let (header, data) = segment::decode("key", &cut.object).unwrap();
                assert_eq!(header.start, joined.len() as u64, "seed {seed}");
                joined.extend(data);
                marks.extend(header.marks);
                flushes.extend(
                    header
                        .flushes
                        .iter()
                        .map(|flush| distance(0, flush.position.offset)),
                );
            }
            assert_eq!(joined, stream, "seed {seed}");
            assert!(marks.is_sorted_by_key(|mark| mark.time), "seed {seed}");
            assert!(
                marks
                    .iter()
                    .all(|mark| boundaries.contains(&distance(0, mark.offset))),
                "seed {seed}"
            );
            // In these streams, every transaction has a flush.
            boundaries.retain(|offset| stream[*offset..].starts_with(&resp("multi")));
            boundaries.sort_unstable();
            assert_eq!(flushes, boundaries, "seed {seed}");
        }
    }

    #[test]
    fn a_run_that_ends_inside_a_write_is_not_continued() {
        let mut first = cutter(0, None);
        first.push(&resp("PING; MULTI; SET a 1"), NOW).unwrap();
        let (whole, split) = (first.cut().header, first.cut().header);
        assert_eq!(split.run.to.offset, whole.end);
        assert!(!cutter(whole.end, Some(&whole)).begins_run());
        assert!(cutter(whole.end, Some(&split)).begins_run());
    }

    #[test]
    fn the_largest_header_leaves_room_for_incompressible_data() {
        let (mut cutter, mut second) = (cutter(1 << 62, None), 0);
        while cutter.room() > 0 {
            second += 1;
            cutter
                .push(&resp("FLUSHALL"), Timestamp::new(second, 1).unwrap())
                .unwrap();
        }
        let cut = cutter.cut();
        assert_eq!(cut.header.flushes.last().unwrap().time.as_second(), second);
        let largest = cut.object.len() + lz4_flex::block::get_maximum_output_size(DATA_BYTES_MAX);
        assert!(largest as u64 <= OBJECT_BYTES_MAX);
    }
}
