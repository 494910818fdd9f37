//! What the archiver knows about the store and its connection, and the status derived from that.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use jiff::Timestamp;
use pipeline_mover_api::archive::{LISTED_MAX, Status};
use pipeline_mover_api::catalogue::{Backup, Flush};
use pipeline_mover_api::{Failure, Position};
use tracing::warn;

use super::cutter::Cut;
use crate::{segment::Header, timeline::Timeline};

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
    streaming: bool,
    last_contact: Timestamp,
    /// When the first write of each queued segment arrived.
    queue: VecDeque<Option<Timestamp>>,
    /// The same for the segment that is being filled.
    filling: Option<Timestamp>,
    stored_bytes: u64,
    store_failure: Option<Failure>,
    stream_failure: Option<Failure>,
}

impl State {
    pub(super) fn connected(&mut self) {
        (self.streaming, self.stream_failure) = (true, None);
        self.received(None);
    }

    pub(super) fn disconnected(&mut self, failure: Option<&Failure>) {
        self.streaming = false;
        replace(&mut self.stream_failure, failure);
    }

    pub(super) fn set_store_failure(&mut self, failure: Option<&Failure>) {
        replace(&mut self.store_failure, failure);
    }

    pub(super) fn received(&mut self, first_write: Option<Timestamp>) {
        (self.filling, self.last_contact) = (first_write, Timestamp::now());
    }

    pub(super) fn queued(&mut self, cut: &Cut) {
        self.filling = None;
        self.queue.push_back(cut.first_write);
    }

    pub(super) fn abandon_queue(&mut self) {
        (self.streaming, self.filling) = (false, None);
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

    /// Whether a backup leads to the end of the stored stream.
    pub(super) fn is_recoverable(&self) -> bool {
        let runs = &self.timeline.runs;
        runs.last().is_some_and(|run| {
            self.timeline
                .route(runs.len() - 1, run.to.offset, &self.backups)
                .is_some()
        })
    }

    pub(super) fn status(&self) -> Status {
        let unstored = self.queue.iter().flatten().copied().chain(self.filling);
        let oldest = unstored
            .chain((!self.streaming).then_some(self.last_contact))
            .min();
        let lag = oldest.map_or(0, |time| Timestamp::now().duration_since(time).as_millis());
        let mut ranges = self.timeline.ranges(&self.backups);
        let mut flushes = self.flushes.clone();
        flushes.retain(|flush| ranges.first().is_some_and(|range| flush.time >= range.from));
        keep_newest(&mut ranges);
        Status {
            streaming: self.streaming,
            failure: self
                .store_failure
                .as_ref()
                .or(self.stream_failure.as_ref())
                .cloned(),
            stored: self.tail.as_ref().map(|tail| Position {
                history: tail.run.history.clone(),
                offset: tail.run.to.offset,
            }),
            lag_millis: lag.try_into().unwrap_or_default(),
            stored_bytes: self.stored_bytes,
            needs_backup_since: self
                .timeline
                .without_backup(&self.backups)
                .map(|run| run.from.time),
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
