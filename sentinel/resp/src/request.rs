//! Decodes a client's requests: inline commands and arrays of bulk strings.
//!
//! Malformed and oversized requests are rejected with Redis's error messages. Input may arrive in pieces of any size, and each byte
//! is examined once.
//!
//! Memory grows only with the bytes received, so a client cannot reserve it by announcing a large length.

use bytes::{Buf as _, Bytes, BytesMut};
use thiserror::Error;

use crate::inline::split_words;
use crate::number;

/// The longest inline command, and the longest line that holds a length, in bytes.
const LINE_BYTES_MAX: usize = 64 * 1024;
/// The memory of a decoded word in addition to its bytes: its handle, spare room for handles, and the allocator's smallest block.
const WORD_OVERHEAD_BYTES: usize = 96;

/// The approximate memory of a decoded request, in bytes. Short words take many times their size on the wire.
#[must_use]
pub fn footprint(words: &[Bytes]) -> usize {
    let sizes = words
        .iter()
        .map(|word| word.len().saturating_add(WORD_OVERHEAD_BYTES));
    // The vector of words counts as one more word.
    sizes.fold(WORD_OVERHEAD_BYTES, usize::saturating_add)
}

/// Why decoding of a client's requests cannot continue. The messages are those of Redis.
#[derive(Clone, Copy, Debug, Eq, Error, PartialEq)]
pub enum RequestError {
    /// An element of the array does not begin with `$`.
    #[error("Protocol error: expected '$', got '{}'", char::from(*.0))]
    ExpectedBulk(u8),
    /// A line of an HTTP request (`POST`, `Host:`), which a browser can be tricked into sending. Redis closes such a connection
    /// without a reply.
    #[error("Possible SECURITY ATTACK detected")]
    ForeignProtocol,
    /// The length of a bulk string is not a number, is negative or exceeds the limit.
    #[error("Protocol error: invalid bulk length")]
    InvalidBulkLength,
    /// The number of words is not a number or exceeds the limit.
    #[error("Protocol error: invalid multibulk length")]
    InvalidMultibulkLength,
    /// The line with a bulk string's length is too long.
    #[error("Protocol error: too big bulk count string")]
    TooBigBulkCount,
    /// An inline command is too long.
    #[error("Protocol error: too big inline request")]
    TooBigInline,
    /// The line with the number of words is too long.
    #[error("Protocol error: too big mbulk count string")]
    TooBigMultibulkCount,
    /// Quotes of an inline command do not match.
    #[error("Protocol error: unbalanced quotes in request")]
    UnbalancedQuotes,
}

/// How much a client may send in one request.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct RequestLimit {
    /// The maximum number of words, including the command's name.
    pub words: usize,
    /// The longest word in bytes.
    pub word_bytes: usize,
    /// All words together, in bytes.
    pub request_bytes: usize,
}

impl Default for RequestLimit {
    /// Generous for every Sentinel command, and small enough for ten thousand clients.
    fn default() -> Self {
        Self {
            words: 1024,
            word_bytes: 64 * 1024,
            request_bytes: 256 * 1024,
        }
    }
}

/// Decodes the requests of one connection.
///
/// An error is fatal: send the error reply, close the connection and drop the decoder.
#[derive(Debug)]
pub struct RequestDecoder {
    limit: RequestLimit,
    stage: Stage,
    /// How far the current line was searched for its end.
    searched: usize,
}

#[derive(Debug)]
enum Stage {
    /// Before the first byte of a request.
    Start,
    /// Inside an array of bulk strings.
    Words {
        missing: usize,
        word_bytes: Option<usize>,
        taken_bytes: usize,
        words: Vec<Bytes>,
    },
}

impl RequestDecoder {
    /// A decoder at the start of a connection.
    #[must_use]
    pub const fn new(limit: RequestLimit) -> Self {
        Self {
            limit,
            stage: Stage::Start,
            searched: 0,
        }
    }

    /// Whether the decoder has not yet consumed or examined any byte of the next request.
    #[must_use]
    pub const fn is_between(&self) -> bool {
        matches!(self.stage, Stage::Start) && self.searched == 0
    }

    /// The approximate memory held for an incomplete request, in bytes. See [`footprint`].
    #[must_use]
    pub const fn held_bytes(&self) -> usize {
        match &self.stage {
            Stage::Start => 0,
            Stage::Words {
                taken_bytes, words, ..
            } => words
                .len()
                .saturating_mul(WORD_OVERHEAD_BYTES)
                .saturating_add(*taken_bytes),
        }
    }

    /// Removes the next complete request from `buffer`, and returns its words, of which there is at least one.
    ///
    /// Returns `None` if more bytes are needed. Empty lines and empty arrays are skipped, as in Redis.
    ///
    /// # Errors
    ///
    /// The request is malformed or exceeds the limits.
    pub fn decode(&mut self, buffer: &mut BytesMut) -> Result<Option<Vec<Bytes>>, RequestError> {
        loop {
            let request = match self.stage {
                Stage::Start => match buffer.first() {
                    None => return Ok(None),
                    Some(b'*') => {
                        if !self.open_array(buffer)? {
                            return Ok(None);
                        }
                        continue;
                    }
                    Some(_) => self.read_inline(buffer)?,
                },
                Stage::Words { .. } => self.read_words(buffer)?,
            };
            match request {
                None => return Ok(None),
                Some(words) => {
                    self.stage = Stage::Start;
                    match words.first() {
                        None => {}
                        Some(name) if is_foreign(name) => {
                            return Err(RequestError::ForeignProtocol);
                        }
                        Some(_) => return Ok(Some(words)),
                    }
                }
            }
        }
    }

    fn read_inline(&mut self, buffer: &mut BytesMut) -> Result<Option<Vec<Bytes>>, RequestError> {
        let Some(end) = self.find(b'\n', buffer, RequestError::TooBigInline)? else {
            return Ok(None);
        };
        let line = buffer.split_to(end);
        buffer.advance(1);
        let words = split_words(&line).map_err(|_| RequestError::UnbalancedQuotes)?;
        if words.len() > self.limit.words {
            return Err(RequestError::TooBigInline);
        }
        Ok(Some(words))
    }

    /// Reads `*<count>`. Returns false if more bytes are needed.
    fn open_array(&mut self, buffer: &mut BytesMut) -> Result<bool, RequestError> {
        let Some(end) = self.read_count(buffer, RequestError::TooBigMultibulkCount)? else {
            return Ok(false);
        };
        let count = buffer.get(1..end).and_then(number::parse);
        buffer.advance(end.saturating_add(2));
        let count = count.ok_or(RequestError::InvalidMultibulkLength)?;
        // A count of zero or less is an empty request.
        let missing = usize::try_from(count.max(0)).unwrap_or(usize::MAX);
        if missing > self.limit.words {
            return Err(RequestError::InvalidMultibulkLength);
        }
        if missing > 0 {
            let words = Vec::with_capacity(missing.min(16));
            self.stage = Stage::Words {
                missing,
                word_bytes: None,
                taken_bytes: 0,
                words,
            };
        }
        Ok(true)
    }

    fn read_words(&mut self, buffer: &mut BytesMut) -> Result<Option<Vec<Bytes>>, RequestError> {
        loop {
            let Stage::Words {
                missing,
                word_bytes,
                taken_bytes,
                words,
            } = &mut self.stage
            else {
                return Ok(None);
            };
            if *missing == 0 {
                return Ok(Some(std::mem::take(words)));
            }
            let Some(bytes) = *word_bytes else {
                if !self.open_word(buffer)? {
                    return Ok(None);
                }
                continue;
            };
            // Like Redis, skip the two bytes after a word without checking them.
            if buffer.len() < bytes.saturating_add(2) {
                return Ok(None);
            }
            // Copied, so that a word kept for long does not keep the whole buffer alive.
            words.push(Bytes::copy_from_slice(
                buffer.get(..bytes).unwrap_or_default(),
            ));
            buffer.advance(bytes.saturating_add(2));
            *taken_bytes = taken_bytes.saturating_add(bytes);
            *word_bytes = None;
            *missing = missing.saturating_sub(1);
        }
    }

    /// Reads `$<length>`. Returns false if more bytes are needed.
    fn open_word(&mut self, buffer: &mut BytesMut) -> Result<bool, RequestError> {
        let Some(end) = self.read_count(buffer, RequestError::TooBigBulkCount)? else {
            return Ok(false);
        };
        let length = match buffer.get(..end).unwrap_or_default() {
            [b'$', digits @ ..] => number::parse(digits),
            // The line is empty, so the unexpected byte is its carriage return.
            [] => return Err(RequestError::ExpectedBulk(b'\r')),
            [other, ..] => return Err(RequestError::ExpectedBulk(*other)),
        };
        buffer.advance(end.saturating_add(2));
        let length = length.and_then(|length| usize::try_from(length).ok());
        let length = length.ok_or(RequestError::InvalidBulkLength)?;
        let Stage::Words {
            word_bytes,
            taken_bytes,
            ..
        } = &mut self.stage
        else {
            return Ok(false);
        };
        let total = taken_bytes.saturating_add(length);
        if length > self.limit.word_bytes || total > self.limit.request_bytes {
            return Err(RequestError::InvalidBulkLength);
        }
        *word_bytes = Some(length);
        Ok(true)
    }

    /// The position of the carriage return that ends the first line, once another byte follows. Like Redis, this assumes that byte
    /// to be the line feed.
    fn read_count(
        &mut self,
        buffer: &BytesMut,
        too_big: RequestError,
    ) -> Result<Option<usize>, RequestError> {
        let Some(end) = self.find(b'\r', buffer, too_big)? else {
            return Ok(None);
        };
        if buffer.len() < end.saturating_add(2) {
            // The next search resumes at the carriage return.
            self.searched = end;
            return Ok(None);
        }
        Ok(Some(end))
    }

    /// The position of `wanted` in `buffer`. The search resumes where the last one ended.
    fn find(
        &mut self,
        wanted: u8,
        buffer: &BytesMut,
        too_big: RequestError,
    ) -> Result<Option<usize>, RequestError> {
        let fresh = buffer.get(self.searched..).unwrap_or_default();
        let found = fresh.iter().position(|byte| *byte == wanted);
        let end = found.map(|offset| self.searched.saturating_add(offset));
        if end.unwrap_or(buffer.len()) > LINE_BYTES_MAX {
            return Err(too_big);
        }
        self.searched = if end.is_some() { 0 } else { buffer.len() };
        Ok(end)
    }
}

fn is_foreign(name: &[u8]) -> bool {
    name.eq_ignore_ascii_case(b"post") || name.eq_ignore_ascii_case(b"host:")
}

#[cfg(test)]
mod tests;
