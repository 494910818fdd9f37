//! Decodes a server's replies, in RESP2 and RESP3.
//!
//! A data server is trusted as little as a client, so malformed and oversized replies are rejected. Input may arrive in pieces of
//! any size: each byte is examined once, and a partly received array is not parsed again. Decoding does not recurse, so nesting
//! uses no stack.

use bytes::{Buf as _, Bytes, BytesMut};
use thiserror::Error;

use crate::frame::Frame;
use crate::number;

/// The longest status, error or length line in bytes.
const LINE_BYTES_MAX: usize = 64 * 1024;

/// Why decoding of a server's replies cannot continue.
#[derive(Clone, Copy, Debug, Eq, Error, PartialEq)]
pub enum ReplyError {
    /// A line that ends without a carriage return, or a string without its line end.
    #[error("a value does not end where it should")]
    BadEnd,
    /// A length that is not a number, or is negative for a type that cannot be null.
    #[error("a length is not a number")]
    BadLength,
    /// A malformed number, boolean, double or text format.
    #[error("a value does not fit its type")]
    BadValue,
    /// A line beyond 64 KiB.
    #[error("a line is too long")]
    LongLine,
    /// Arrays within arrays beyond the limit.
    #[error("values are nested too deeply")]
    TooDeep,
    /// More bytes or more elements than the limit in one reply.
    #[error("a reply is too large")]
    TooLarge,
    /// A first byte that is not a known type.
    #[error("unknown type {:?}", char::from(*.0))]
    UnknownType(u8),
}

/// How much a server may send in one reply.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct ReplyLimit {
    /// The maximum nesting depth of aggregates.
    pub depth: usize,
    /// Values in one reply, at all depths together.
    pub values: usize,
    /// All strings of one reply together, in bytes.
    pub reply_bytes: usize,
}

impl Default for ReplyLimit {
    /// Room for an INFO of a very large server, and for SENTINEL replies about thousands of
    /// groups.
    fn default() -> Self {
        Self {
            depth: 16,
            values: 1024 * 1024,
            reply_bytes: 16 * 1024 * 1024,
        }
    }
}

/// Decodes the replies of one connection.
///
/// An error is fatal: close the connection and drop the decoder.
#[derive(Debug)]
pub struct ReplyDecoder {
    limit: ReplyLimit,
    /// The aggregates that are still open, outermost first.
    open: Vec<Aggregate>,
    /// The string whose bytes are awaited.
    string: Option<(StringKind, usize)>,
    /// How far the current line was searched for its end.
    searched: usize,
    values: usize,
    bytes: usize,
}

#[derive(Clone, Copy, Debug)]
enum StringKind {
    Bulk,
    Error,
    Verbatim,
}

#[derive(Clone, Copy, Debug)]
enum AggregateKind {
    Array,
    /// Metadata about the next value, which is read and dropped.
    Attribute,
    Map,
    Push,
    Set,
}

#[derive(Debug)]
struct Aggregate {
    kind: AggregateKind,
    missing: usize,
    items: Vec<Frame>,
}

/// The result of one decoding step.
enum Step {
    /// More bytes are needed.
    Starved,
    /// An aggregate or a string has begun.
    Opened,
    /// A whole value.
    Value(Frame),
}

impl ReplyDecoder {
    /// A decoder at the start of a connection.
    #[must_use]
    pub const fn new(limit: ReplyLimit) -> Self {
        Self {
            limit,
            open: Vec::new(),
            string: None,
            searched: 0,
            values: 0,
            bytes: 0,
        }
    }

    /// Removes the next complete reply from `buffer`, or returns `None` if more bytes are needed.
    ///
    /// # Errors
    ///
    /// The reply is malformed or exceeds the limits.
    pub fn decode(&mut self, buffer: &mut BytesMut) -> Result<Option<Frame>, ReplyError> {
        loop {
            let step = match self.string {
                Some((kind, length)) => self.read_string(kind, length, buffer)?,
                None => self.read_line(buffer)?,
            };
            let value = match step {
                Step::Starved => return Ok(None),
                Step::Opened => self.close_full(None),
                Step::Value(value) => self.close_full(Some(value)),
            };
            if let Some(value) = value {
                self.values = 0;
                self.bytes = 0;
                return Ok(Some(value));
            }
        }
    }

    /// Adds `value` to the innermost open aggregate, and closes all that are full. Returns the top-level value once it is complete.
    fn close_full(&mut self, mut value: Option<Frame>) -> Option<Frame> {
        loop {
            let Some(innermost) = self.open.last_mut() else {
                return value;
            };
            if let Some(value) = value.take() {
                innermost.items.push(value);
                innermost.missing = innermost.missing.saturating_sub(1);
            }
            if innermost.missing > 0 {
                return None;
            }
            let full = self.open.pop()?;
            // An attribute is not an element, and the value that it describes is still to come.
            value = Some(full.close()?);
        }
    }

    fn read_string(
        &mut self,
        kind: StringKind,
        length: usize,
        buffer: &mut BytesMut,
    ) -> Result<Step, ReplyError> {
        if buffer.len() < length.saturating_add(2) {
            return Ok(Step::Starved);
        }
        self.string = None;
        // Copied, so that a value kept for long does not keep the whole buffer alive.
        let text = Bytes::copy_from_slice(buffer.get(..length).unwrap_or_default());
        buffer.advance(length);
        if !buffer.starts_with(b"\r\n") {
            return Err(ReplyError::BadEnd);
        }
        buffer.advance(2);
        let value = match kind {
            StringKind::Bulk => Frame::Bulk(text),
            StringKind::Error => Frame::Error(text),
            StringKind::Verbatim => match text.as_ref() {
                [a, b, c, b':', ..] => Frame::Verbatim {
                    format: [*a, *b, *c],
                    text: text.slice(4..),
                },
                _ => return Err(ReplyError::BadValue),
            },
        };
        Ok(Step::Value(value))
    }

    fn read_line(&mut self, buffer: &mut BytesMut) -> Result<Step, ReplyError> {
        let fresh = buffer.get(self.searched..).unwrap_or_default();
        let found = fresh.iter().position(|byte| *byte == b'\n');
        let end = found.map(|offset| self.searched.saturating_add(offset));
        if end.unwrap_or(buffer.len()) > LINE_BYTES_MAX {
            return Err(ReplyError::LongLine);
        }
        let Some(end) = end else {
            self.searched = buffer.len();
            return Ok(Step::Starved);
        };
        self.searched = 0;
        let step = match buffer.get(..end) {
            Some([kind, text @ .., b'\r']) => self.read_value(*kind, text),
            _ => Err(ReplyError::BadEnd),
        };
        buffer.advance(end.saturating_add(1));
        step
    }

    fn read_value(&mut self, kind: u8, text: &[u8]) -> Result<Step, ReplyError> {
        self.count(1, 0)?;
        let value = match kind {
            b'$' => return self.open_string(StringKind::Bulk, text),
            b'!' => return self.open_string(StringKind::Error, text),
            b'=' => return self.open_string(StringKind::Verbatim, text),
            b'*' => return self.open_aggregate(AggregateKind::Array, text),
            b'|' => return self.open_aggregate(AggregateKind::Attribute, text),
            b'%' => return self.open_aggregate(AggregateKind::Map, text),
            b'>' => return self.open_aggregate(AggregateKind::Push, text),
            b'~' => return self.open_aggregate(AggregateKind::Set, text),
            b'+' => Frame::Simple(self.keep(text)?),
            b'-' => Frame::Error(self.keep(text)?),
            b'(' => Frame::BigNumber(self.keep(text)?),
            b':' => Frame::Integer(number::parse(text).ok_or(ReplyError::BadValue)?),
            b',' => Frame::Double(parse_double(text).ok_or(ReplyError::BadValue)?),
            b'#' => match text {
                b"t" => Frame::Boolean(true),
                b"f" => Frame::Boolean(false),
                _ => return Err(ReplyError::BadValue),
            },
            b'_' if text.is_empty() => Frame::Null,
            b'_' => return Err(ReplyError::BadValue),
            other => return Err(ReplyError::UnknownType(other)),
        };
        Ok(Step::Value(value))
    }

    fn open_string(&mut self, kind: StringKind, text: &[u8]) -> Result<Step, ReplyError> {
        let length = number::parse(text).ok_or(ReplyError::BadLength)?;
        if length == -1 && matches!(kind, StringKind::Bulk) {
            return Ok(Step::Value(Frame::Null));
        }
        let length = usize::try_from(length).map_err(|_| ReplyError::BadLength)?;
        self.count(0, length)?;
        self.string = Some((kind, length));
        Ok(Step::Opened)
    }

    fn open_aggregate(&mut self, kind: AggregateKind, text: &[u8]) -> Result<Step, ReplyError> {
        let length = number::parse(text).ok_or(ReplyError::BadLength)?;
        if length == -1 && matches!(kind, AggregateKind::Array) {
            return Ok(Step::Value(Frame::NullArray));
        }
        let length = usize::try_from(length).map_err(|_| ReplyError::BadLength)?;
        let missing = match kind {
            AggregateKind::Attribute | AggregateKind::Map => length.saturating_mul(2),
            AggregateKind::Array | AggregateKind::Push | AggregateKind::Set => length,
        };
        if missing > self.limit.values {
            return Err(ReplyError::TooLarge);
        }
        if self.open.len() >= self.limit.depth {
            return Err(ReplyError::TooDeep);
        }
        let items = Vec::with_capacity(missing.min(64));
        self.open.push(Aggregate {
            kind,
            missing,
            items,
        });
        Ok(Step::Opened)
    }

    fn keep(&mut self, text: &[u8]) -> Result<Bytes, ReplyError> {
        self.count(0, text.len())?;
        Ok(Bytes::copy_from_slice(text))
    }

    fn count(&mut self, values: usize, bytes: usize) -> Result<(), ReplyError> {
        self.values = self.values.saturating_add(values);
        self.bytes = self.bytes.saturating_add(bytes);
        if self.values > self.limit.values || self.bytes > self.limit.reply_bytes {
            return Err(ReplyError::TooLarge);
        }
        Ok(())
    }
}

impl Aggregate {
    /// The completed value, or `None` for an attribute.
    fn close(self) -> Option<Frame> {
        match self.kind {
            AggregateKind::Array => Some(Frame::Array(self.items)),
            AggregateKind::Attribute => None,
            AggregateKind::Map => {
                let mut items = self.items.into_iter();
                let mut pairs = Vec::with_capacity(items.len().div_euclid(2));
                while let (Some(key), Some(value)) = (items.next(), items.next()) {
                    pairs.push((key, value));
                }
                Some(Frame::Map(pairs))
            }
            AggregateKind::Push => Some(Frame::Push(self.items)),
            AggregateKind::Set => Some(Frame::Set(self.items)),
        }
    }
}

fn parse_double(text: &[u8]) -> Option<f64> {
    std::str::from_utf8(text).ok()?.parse().ok()
}

#[cfg(test)]
mod tests;
