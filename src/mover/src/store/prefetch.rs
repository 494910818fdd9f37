//! Reads objects or ranges from the store concurrently, with bounded memory, and delivers them in order.

use std::collections::VecDeque;
use std::ops::Range;

use bytes::Bytes;
use pipeline_mover_api::Failure;
use tokio_util::task::AbortOnDropHandle;

use super::{Store, failure};

const CHUNK_BYTES: u64 = 2 << 20;
/// No further read starts while this much is in flight or waiting.
const AHEAD_BYTES: u64 = 6 << 20;
const REQUESTS_MAX: usize = 32;

type Request = AbortOnDropHandle<Result<Bytes, Failure>>;

/// An ordered stream of reads. Each is its own task, so no request times out while a server pauses for minutes to load a snapshot.
pub(crate) struct Prefetch<'a> {
    store: &'a Store,
    wanted: Box<dyn Iterator<Item = (String, Range<u64>)> + Send + 'a>,
    started: VecDeque<(String, u64, Request)>,
}

impl<'a> Prefetch<'a> {
    pub(crate) fn new(
        store: &'a Store,
        wanted: impl Iterator<Item = (String, Range<u64>)> + Send + 'a,
    ) -> Self {
        Self {
            store,
            wanted: Box::new(wanted),
            started: VecDeque::new(),
        }
    }

    /// Reads one large object in chunks.
    pub(crate) fn chunks(store: &'a Store, key: &'a str, size: u64) -> Self {
        let starts = (0..size.div_ceil(CHUNK_BYTES)).map(|index| index * CHUNK_BYTES);
        Self::new(
            store,
            starts.map(move |start| (key.to_owned(), start..size.min(start + CHUNK_BYTES))),
        )
    }

    /// The next key and its bytes.
    pub(crate) async fn next(&mut self) -> Result<Option<(String, Bytes)>, Failure> {
        while self.started.len() < REQUESTS_MAX
            && self.started.iter().map(|(_, size, _)| size).sum::<u64>() < AHEAD_BYTES
            && let Some((key, range)) = self.wanted.next()
        {
            let (store, name, size) = (self.store.clone(), key.clone(), range.end - range.start);
            let request = tokio::spawn(async move { store.read_range(&name, range).await });
            self.started
                .push_back((key, size, AbortOnDropHandle::new(request)));
        }
        let Some((key, _, request)) = self.started.pop_front() else {
            return Ok(None);
        };
        let bytes = request
            .await
            .map_err(|error| failure("read", &key, &error))??;
        Ok(Some((key, bytes)))
    }
}
