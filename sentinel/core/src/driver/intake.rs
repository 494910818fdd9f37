//! Decodes one client's requests in batches, and tracks the memory that its undecoded bytes occupy.

use duke_resp::{Bytes, BytesMut, RequestDecoder, RequestError, RequestLimit};

/// The most requests of one client in a batch. No other work is done during a batch.
const BATCH: usize = 16;
/// No client library sends more bytes than this when it connects.
const GREETING_BYTES_MAX: usize = 1024;

/// The decoding state for bytes that have not been queued as requests yet.
#[derive(Debug)]
pub(super) struct Intake {
    decoder: RequestDecoder,
    /// A protocol error, which is reported after the valid requests before it.
    broken: Option<RequestError>,
    /// The size of the allocation that holds the unread bytes. A single byte keeps all of it alive.
    buffer_bytes: usize,
}

impl Intake {
    pub(super) fn new() -> Self {
        Self {
            decoder: RequestDecoder::new(RequestLimit::default()),
            broken: None,
            buffer_bytes: 0,
        }
    }

    /// Takes the next complete requests from the buffer. The result is empty if more bytes are needed.
    ///
    /// While memory `is_tight`, a new client's first requests are decoded one at a time. Raw bytes take a tenth of the
    /// memory, which lets all clients reconnect at once.
    ///
    /// # Errors
    /// If the next bytes are not a valid request.
    pub(super) fn decode(
        &mut self,
        buffer: &mut BytesMut,
        is_tight: bool,
    ) -> Result<Vec<Vec<Bytes>>, RequestError> {
        let mut requests = Vec::new();
        let goes_singly = is_tight && buffer.len() <= GREETING_BYTES_MAX;
        let most = if goes_singly { 1 } else { BATCH };
        while requests.len() < most && self.broken.is_none() {
            match self.decoder.decode(buffer) {
                Ok(Some(words)) => requests.push(words),
                Ok(None) => break,
                Err(error) => self.broken = Some(error),
            }
        }
        self.broken
            .take_if(|_| requests.is_empty())
            .map_or(Ok(requests), Err)
    }

    /// Shrinks a buffer that had `capacity` before requests were taken from it. A small remainder moves to an
    /// allocation of its own size, and an empty buffer is freed, so that ten thousand idle clients hold no buffers.
    pub(super) fn keep(&mut self, buffer: &mut BytesMut, capacity: usize) {
        self.buffer_bytes = self.buffer_bytes.max(capacity);
        if buffer.len().saturating_mul(2) < self.buffer_bytes {
            *buffer = BytesMut::from(buffer.as_ref());
            self.buffer_bytes = buffer.len();
        }
    }

    /// Whether the next byte begins a request.
    pub(super) const fn is_between(&self) -> bool {
        self.decoder.is_between()
    }

    /// The approximate memory of the undecoded requests, in bytes.
    pub(super) const fn held_bytes(&self) -> usize {
        self.decoder.held_bytes().saturating_add(self.buffer_bytes)
    }
}
