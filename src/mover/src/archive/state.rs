//! The archiver's state of the store and of its connection, and the status derived from that.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use jiff::{SignedDuration, Timestamp};
use pipeline_mover_api::archive::{LISTED_MAX, Status};
use pipeline_mover_api::catalogue::{Backup, Flush};
use pipeline_mover_api::{Failure, Position};
use tracing::warn;

use super::choice::Candidate;
use super::cutter::{Cut, Cutter};
use crate::segment::{Header, Run, Seal};
use crate::timeline::Timeline;

const SILENT_AFTER: SignedDuration = SignedDuration::from_secs(2);

#[derive(Clone)]
pub(super) struct Shared(Arc<Mutex<State>>);

impl Shared {
    pub(super) fn new() -> Self {
        Self(Arc::new(Mutex::new(State {
            last_contact: Timestamp::now(),
            ..State::default()
        })))
    }

    pub(super) fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[derive(Default)]
pub(super) struct State {
    pub(super) timeline: Timeline,
    pub(super) backups: Vec<Backup>,
    pub(super) flushes: Vec<Flush>,
    /// The newest stored segment.
    pub(super) tail: Option<Header>,
    /// The number of the next segment.
    pub(super) next: u64,
    /// The run that is arriving, while the archiver follows a server.
    receiving: Option<Run>,
    follows_master: bool,
    /// Where the stream of a master that is shutting down ends.
    final_position: Option<Position>,
    last_contact: Timestamp,
    /// When the first write of each queued segment arrived.
    queue: VecDeque<Option<Timestamp>>,
    /// When the first write of the segment that is being filled arrived.
    filling: Option<Timestamp>,
    stored_bytes: u64,
    store_failure: Option<Failure>,
    /// Why the archiver writes to a fork, if it does.
    pub(super) fork: Option<Failure>,
    stream_failure: Option<Failure>,
    /// When the archiver stopped at a slot migration, until it follows a server again.
    migration: Option<Timestamp>,
}

impl State {
    pub(super) fn resume_after(&mut self, tail: Option<Header>, next: u64) {
        // A restored group has another master than the one that shut down.
        if tail.as_ref().is_some_and(|it| it.heir.is_some()) {
            self.final_position = None;
        }
        (self.tail, self.next) = (tail, next);
    }

    pub(super) fn is_sealed(&self) -> bool {
        self.tail.as_ref().is_some_and(|it| it.seal.is_some())
    }

    /// The number of the next segment, unless the archiver may be storing it.
    pub(super) fn next_while_idle(&self) -> Option<u64> {
        (self.receiving.is_none() && self.queue.is_empty()).then_some(self.next)
    }

    pub(super) fn connected(&mut self, server: &Candidate, run: &Run) {
        (self.receiving, self.stream_failure) = (Some(run.clone()), None);
        (self.filling, self.last_contact) = (None, Timestamp::now());
        (self.follows_master, self.migration) = (server.info.is_master(), None);
        self.final_position.take_if(|_| !server.is_stopping());
    }

    pub(super) fn stopped_at_migration(&mut self) {
        self.abandon_queue();
        self.migration.get_or_insert_with(Timestamp::now);
    }

    /// Whether a migration lies between the stored stream and a server with these slots.
    pub(super) fn is_before_migration(&self, slots: Option<&str>) -> bool {
        let tail = self.tail.as_ref();
        self.migration.is_some() || tail.is_some_and(|it| it.run.slots.as_deref() != slots)
    }

    pub(super) fn follows_replica(&self) -> bool {
        self.receiving.is_some() && !self.follows_master
    }

    pub(super) fn is_silent(&self) -> bool {
        Timestamp::now().duration_since(self.last_contact) > SILENT_AFTER
    }

    /// The stored runs, and what has arrived since.
    pub(super) fn received_timeline(&self) -> Timeline {
        let mut timeline = self.timeline.clone();
        if let Some(run) = &self.receiving {
            timeline.record(run.clone());
        }
        timeline
    }

    /// Records where a stopping master's stream ends. The first position that it reports counts, because only heartbeats follow.
    pub(super) fn master_stops_at(&mut self, position: Position) {
        self.final_position
            .take_if(|known| known.history != position.history);
        self.final_position.get_or_insert(position);
    }

    /// Whether the master has shut down, and all of its writes are stored.
    pub(super) fn has_final_write(&self) -> bool {
        let both = self.tail.as_ref().zip(self.final_position.as_ref());
        both.is_some_and(|(tail, last)| {
            tail.run.history == last.history && tail.run.to.offset >= last.offset
        })
    }

    /// The segment that seals the archive, unless it is empty or sealed.
    pub(super) fn seal(&self) -> Option<Header> {
        let tail = self
            .tail
            .as_ref()
            .filter(|it| it.seal.is_none() && it.number() + 1 == self.next)?;
        Some(tail.sealed(if self.has_final_write() {
            Seal::Complete
        } else {
            Seal::Unconfirmed
        }))
    }

    pub(super) fn disconnected(&mut self, failure: Option<&Failure>) {
        self.receiving = None;
        replace(&mut self.stream_failure, failure);
    }

    pub(super) fn set_store_failure(&mut self, failure: Option<&Failure>) {
        replace(&mut self.store_failure, failure);
    }

    pub(super) fn received(&mut self, cutter: &Cutter) {
        (self.filling, self.last_contact) = (cutter.first_write(), Timestamp::now());
        if let Some(run) = &mut self.receiving {
            run.to = cutter.run().to;
        }
    }

    pub(super) fn queued(&mut self, cut: &Cut) {
        self.filling = None;
        self.queue.push_back(cut.first_write);
    }

    pub(super) fn abandon_queue(&mut self) {
        (self.receiving, self.filling) = (None, None);
        self.queue.clear();
    }

    pub(super) fn stored(&mut self, cut: Cut) {
        self.queue.pop_front();
        self.stored_bytes += cut.object.len() as u64;
        self.timeline.record(cut.header.run.clone());
        self.flushes.extend_from_slice(&cut.header.flushes);
        keep_newest(&mut self.flushes);
        self.next = cut.header.number() + 1;
        self.tail = Some(cut.header);
    }

    /// Whether the end of the stored stream can be reached by replaying from some backup.
    pub(super) fn is_recoverable(&self) -> bool {
        let runs = &self.timeline.runs;
        runs.last().is_some_and(|run| {
            self.timeline
                .route(runs.len() - 1, run.to.offset, &self.backups)
                .is_some()
        })
    }

    pub(super) fn status(&self) -> Status {
        // Skipping a migration is a gap, not a delay.
        let skips = self.migration.filter(|_| self.stream_failure.is_none());
        let unstored = self.queue.iter().flatten().copied().chain(self.filling);
        let oldest = unstored
            .chain(self.receiving.is_none().then_some(self.last_contact))
            .min()
            .filter(|_| skips.is_none());
        let lag = oldest.map_or(0, |time| Timestamp::now().duration_since(time).as_millis());
        let mut ranges = self.timeline.ranges(&self.backups);
        let mut flushes = self.flushes.clone();
        flushes.retain(|flush| ranges.first().is_some_and(|range| flush.time >= range.from));
        keep_newest(&mut ranges);
        Status {
            streaming: self.receiving.is_some() || skips.is_some(),
            failure: self
                .store_failure
                .as_ref()
                .or(self.fork.as_ref())
                .or(self.stream_failure.as_ref())
                .cloned(),
            stored: self.tail.as_ref().map(|tail| Position {
                history: tail.run.history.clone(),
                offset: tail.run.to.offset,
            }),
            lag_millis: lag.try_into().unwrap_or_default(),
            stored_bytes: self.stored_bytes,
            needs_backup_since: self
                .received_timeline()
                .without_backup(&self.backups)
                .map(|run| run.from.time)
                .or(self.migration),
            ranges,
            flushes,
        }
    }
}

/// Logs a failure once, however often it repeats.
fn replace(current: &mut Option<Failure>, new: Option<&Failure>) {
    if let Some(failure) = new.filter(|_| current.as_ref() != new) {
        warn!("{failure}");
    }
    *current = new.cloned();
}

fn keep_newest<T>(list: &mut Vec<T>) {
    list.drain(..list.len().saturating_sub(LISTED_MAX));
}
