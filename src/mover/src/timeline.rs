//! Decides what is recoverable from a list of runs and backups, and where archiving can resume. No I/O.
//!
//! A run is an unbroken piece of the stream of one replication ID. A time is recoverable if replay from some backup reaches
//! it through runs that continue each other, as they do across a failover.

use std::iter;

use pipeline_mover_api::Position;
use pipeline_mover_api::catalogue::{Backup, Range};

use crate::segment::Run;

/// The archive's runs, in the order in which they were written.
#[derive(Clone, Debug, Default)]
pub(crate) struct Timeline {
    pub(crate) runs: Vec<Run>,
}

/// The part of one run that a restore replays.
#[derive(Debug)]
pub(crate) struct Leg<'a> {
    pub(crate) run: &'a Run,
    pub(crate) from: u64,
    pub(crate) to: u64,
}

/// The replication IDs of a stream, each with the last offset to which it applies.
fn lineage<'a>(
    history: &'a str,
    parent: Option<&'a Position>,
) -> impl Iterator<Item = (&'a str, u64)> {
    iter::once((history, u64::MAX))
        .chain(parent.map(|parent| (parent.history.as_str(), parent.offset)))
}

impl Run {
    /// The last offset up to which this run and another stream are identical.
    fn shared_with(&self, history: &str, parent: Option<&Position>) -> Option<u64> {
        let shared = lineage(&self.history, self.parent.as_ref()).filter_map(|(ours, our_end)| {
            let (_, their_end) = lineage(history, parent).find(|(theirs, _)| *theirs == ours)?;
            Some(our_end.min(their_end))
        });
        shared.max()
    }

    fn passes(&self, position: &Position, end: u64) -> bool {
        let shared = self.shared_with(&position.history, None);
        shared.is_some_and(|shared| (self.from.offset..=end.min(shared)).contains(&position.offset))
    }

    pub(crate) fn contains(&self, position: &Position) -> bool {
        self.passes(position, self.to.offset)
    }

    /// Whether the run contains the position, or would if it were continued.
    pub(crate) fn leads_to(&self, position: &Position) -> bool {
        self.passes(position, u64::MAX)
    }

    /// The last offset of this run from which another stream continues.
    fn exit_to(&self, history: &str, parent: Option<&Position>) -> Option<u64> {
        let offset = self.shared_with(history, parent)?.min(self.to.offset);
        (offset >= self.from.offset).then_some(offset)
    }
}

impl Timeline {
    /// Adds a run, or extends the last one if it is the same run.
    pub(crate) fn record(&mut self, mut run: Run) {
        if let Some(known) = self
            .runs
            .pop_if(|last| last.last_segment >= run.first_segment)
        {
            (run.first_segment, run.from) = (known.first_segment, known.from);
        }
        self.runs.push(run);
    }

    /// The offset from which a server with these replication IDs continues the archive. After a failover that lost writes,
    /// it lies before the archive's end.
    pub(crate) fn resume_offset(&self, history: &str, parent: Option<&Position>) -> Option<u64> {
        self.runs
            .iter()
            .rev()
            .find_map(|run| run.exit_to(history, parent))
    }

    /// The run that run `index` continues. `None` after a gap.
    pub(crate) fn predecessor(&self, index: usize) -> Option<usize> {
        let run = &self.runs[index];
        self.runs[..index].iter().rposition(|earlier| {
            let exit = earlier.exit_to(&run.history, run.parent.as_ref());
            earlier.slots == run.slots
                && exit.is_some_and(|exit| (earlier.from.offset..=exit).contains(&run.from.offset))
        })
    }

    /// The nearest backup from which replay reaches offset `to` of run `index`, and what to replay.
    pub(crate) fn route<'a>(
        &'a self,
        mut index: usize,
        mut to: u64,
        backups: &'a [Backup],
    ) -> Option<(&'a Backup, Vec<Leg<'a>>)> {
        let mut legs = Vec::new();
        loop {
            let run = &self.runs[index];
            let usable = backups
                .iter()
                .filter(|backup| run.passes(&backup.position, to));
            let nearest = usable.max_by_key(|backup| backup.position.offset);
            let from = nearest.map_or(run.from.offset, |backup| backup.position.offset);
            if from < to {
                legs.push(Leg { run, from, to });
            }
            if let Some(backup) = nearest {
                legs.reverse();
                return Some((backup, legs));
            }
            (index, to) = (self.predecessor(index)?, from);
        }
    }

    /// The first run after the last gap, if no backup can be replayed to the stream that is now being archived.
    pub(crate) fn without_backup(&self, backups: &[Backup]) -> Option<&Run> {
        let last = self.runs.len().checked_sub(1)?;
        // A new backup can be ahead of the stored stream.
        if self.route(last, u64::MAX, backups).is_some() {
            return None;
        }
        let first = iter::successors(Some(last), |index| self.predecessor(*index)).last()?;
        self.runs.get(first)
    }

    /// The recoverable times, oldest first.
    pub(crate) fn ranges(&self, backups: &[Backup]) -> Vec<Range> {
        let mut ranges: Vec<Range> = Vec::new();
        // For each run, the lowest offset that is recoverable.
        let mut lowest: Vec<Option<u64>> = Vec::new();
        for (index, run) in self.runs.iter().enumerate() {
            let inherited = self.predecessor(index).and_then(|earlier| lowest[earlier]);
            let is_continued = inherited.is_some_and(|offset| offset <= run.from.offset);
            let own = backups
                .iter()
                .filter(|backup| run.contains(&backup.position));
            let start = if is_continued {
                Some((run.from.offset, run.from.time))
            } else {
                own.map(|backup| (backup.position.offset, backup.time.max(run.from.time)))
                    .min()
            };
            if let Some((_, from)) = start {
                let to = run.to.time.max(from);
                match ranges.last_mut() {
                    Some(range) if is_continued && lowest[index - 1].is_some() => {
                        range.to = to.max(range.to);
                    }
                    _ => ranges.push(Range { from, to }),
                }
            }
            lowest.push(start.map(|(offset, _)| offset));
        }
        ranges
    }
}

#[cfg(test)]
pub(crate) mod tests;
