//! One client's requests on their way from its socket to the engine, and the memory that they take meanwhile.

use duke_resp::{Bytes, BytesMut, RequestDecoder, RequestError, RequestLimit};

/// Requests of one client that are handed on at once. Nothing else is done in between.
const BATCH: usize = 16;
/// No client library sends more than so many bytes when it connects.
const GREETING_BYTES_MAX: usize = 1024;

/// What a client has sent that has no place in a lane yet.
#[derive(Debug)]
pub(super) struct Intake {
    decoder: RequestDecoder,
    /// What came behind its last request was none.
    broken: Option<RequestError>,
    /// The size of the block that its unread bytes lie in. One byte keeps all of it.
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

    /// Takes the next whole requests off the buffer; none, if more bytes have to come first. While memory `is_tight` a greeting
    /// is taken request by request: as bytes it costs a tenth, so that all clients can come back at once.
    ///
    /// # Errors
    /// When what comes next is no request.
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

    /// This is left of a buffer that had `capacity` before requests were taken off it. A small rest moves to a block of its own
    /// size, and no rest needs none: ten thousand idle clients should cost sockets, not buffers.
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

    /// About how much memory the requests take that are not decoded yet, in bytes.
    pub(super) const fn held_bytes(&self) -> usize {
        self.decoder.held_bytes().saturating_add(self.buffer_bytes)
    }
}
