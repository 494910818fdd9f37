//! Reads the archived stream between two times or positions.

use std::ops::Range;

use anyhow::Result;
use jiff::{SignedDuration, Timestamp};
use pipeline_mover_api::Position;

use crate::segment::{self, Mark, Run, distance};
use crate::sequence::{self, Sequence};
use crate::store::{Prefetch, Store, damaged};
use crate::timeline::{Leg, Timeline};

/// The first instant after a period. Times are shown in milliseconds, so a period includes its whole last one.
pub(crate) fn end_of(last: Timestamp) -> Timestamp {
    let end = last.checked_add(SignedDuration::from_millis(1));
    end.unwrap_or(Timestamp::MAX)
}

/// The archive as it was when it was opened.
pub(crate) struct Archive<'a> {
    store: &'a Store,
    sequence: Sequence<'a>,
    pub(crate) timeline: Timeline,
}

impl<'a> Archive<'a> {
    pub(crate) async fn open(store: &'a Store) -> Result<Self> {
        let sequence = Sequence::open(store).await?;
        Ok(Self {
            store,
            timeline: sequence.timeline().await?,
            sequence,
        })
    }

    pub(crate) fn end(&self) -> Option<Position> {
        let run = self.timeline.runs.last()?;
        Some(position(run, run.to.offset))
    }

    /// The offset in a run up to which everything had arrived before `time`.
    pub(crate) async fn offset_before(&self, run: &Run, time: Timestamp) -> Result<u64> {
        let header = self
            .sequence
            .search(run, |it| it.run.to.time >= time)
            .await?;
        let mark = header.marks.iter().rfind(|mark| mark.time < time);
        Ok(mark
            .or_else(|| header.marks.first())
            .unwrap_or(&run.from)
            .offset)
    }

    /// When the write that begins at `offset` in a run arrived.
    pub(crate) async fn time_after(&self, run: &Run, offset: u64) -> Result<Timestamp> {
        let header = self
            .sequence
            .search(run, |it| it.run.to.offset > offset)
            .await?;
        let mark = header.marks.iter().find(|mark| mark.offset > offset);
        Ok(mark.unwrap_or(&header.run.to).time)
    }

    /// The parts of the runs that lie between two positions, without the writes that a failover discarded. `None` if there
    /// is a gap between them.
    pub(crate) fn legs(&self, from: &Position, to: &Position) -> Option<Vec<Leg<'_>>> {
        let runs = &self.timeline.runs;
        let mut index = runs.iter().rposition(|run| run.contains(to))?;
        let (mut to, mut legs) = (to.offset, Vec::new());
        loop {
            let run = &runs[index];
            let is_first = run.contains(from) && from.offset <= to;
            let from = if is_first {
                from.offset
            } else {
                run.from.offset
            };
            legs.insert(0, Leg { run, from, to });
            if is_first {
                return Some(legs);
            }
            (index, to) = (self.timeline.predecessor(index)?, from);
        }
    }

    /// Opens a reader for one leg. Fails if a segment is missing.
    pub(crate) async fn read(&self, leg: &Leg<'_>) -> Result<Reader<'a>> {
        let (mut first, mut sizes) = (0, Vec::new());
        if leg.from < leg.to {
            let search = |offset: u64| self.sequence.search(leg.run, move |it| it.end >= offset);
            first = search(leg.from + 1).await?.number();
            let last = search(leg.to).await?.number();
            sizes = self.sequence.sizes(first..=last).await?;
        }
        let objects = (first..).zip(sizes);
        let objects = objects.map(|(number, size)| (sequence::key(number), 0..size));
        Ok(Reader {
            objects: Prefetch::new(self.store, objects),
            history: leg.run.history.clone(),
            left: leg.from..leg.to,
        })
    }
}

pub(crate) fn position(run: &Run, offset: u64) -> Position {
    Position {
        history: run.history.clone(),
        offset,
    }
}

/// Reads a [`Leg`], one segment at a time.
pub(crate) struct Reader<'a> {
    objects: Prefetch<'a>,
    history: String,
    left: Range<u64>,
}

/// The part of a segment that belongs to a leg.
pub(crate) struct Piece {
    data: Vec<u8>,
    wanted: Range<usize>,
    marks: Vec<Mark>,
}

impl Reader<'_> {
    pub(crate) async fn next(&mut self) -> Result<Option<Piece>> {
        let Some((key, object)) = self.objects.next().await? else {
            return Ok(None);
        };
        let (header, data) = segment::decode(&key, &object)?;
        let from = self.left.start;
        if header.run.history != self.history || !(header.start..=header.end).contains(&from) {
            return Err(damaged(&key, "it does not continue the previous segment").into());
        }
        self.left.start = header.end.min(self.left.end);
        Ok(Some(Piece {
            data,
            wanted: distance(header.start, from)..distance(header.start, self.left.start),
            marks: header.marks,
        }))
    }
}

impl Piece {
    pub(crate) fn bytes(&self) -> &[u8] {
        &self.data[self.wanted.clone()]
    }

    /// When the stream up to `offset` had arrived.
    pub(crate) fn time_at(&self, offset: u64) -> Timestamp {
        let index = self.marks.partition_point(|mark| mark.offset < offset);
        let mark = self.marks.get(index).or_else(|| self.marks.last());
        mark.map_or(Timestamp::UNIX_EPOCH, |mark| mark.time)
    }
}
