//! The output buffer of one client.
//!
//! Appending never blocks, and the backlog is bounded, although a single reply may be of any size. A client that does
//! not read is disconnected, so it cannot slow down the others.
//!
//! There are two writers, which are never active together. A shared loop gives each socket a *turn*, in which it writes
//! what the socket accepts at once. The connection's own task writes the rest.

use duke_resp::{Buf as _, BytesMut};

/// The largest allocation that is kept for the next reply. Each of ten thousand idle clients may hold one.
const KEPT_BYTES: usize = 256;
/// The most bytes that wait for a turn when the connection's task could write them instead.
const QUEUED_BYTES_MAX: usize = 4 * 1024;

/// How a connection is to be closed.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum End {
    /// After everything appended so far was written.
    Flushed,
    /// At once.
    Cut,
}

/// What a connection's own task is to do next.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Work {
    /// Close the connection.
    Close,
    /// Wait until it is woken or the client sends something.
    Idle,
    /// Write this, and then ask again.
    Write(BytesMut),
}

/// Whether the connection's task must be woken after a turn.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Wake {
    /// The task has nothing to do.
    Nobody,
    /// Wake the task, because it has [`Work`].
    Task,
    /// Wake the task, and abort any write in progress.
    Abort,
}

/// The buffer has exceeded its limit, so the client must be disconnected.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) struct Overflow;

/// A bounded queue of bytes.
#[derive(Debug, Default)]
pub(super) struct SendBuffer {
    pending: BytesMut,
    /// Bytes handed to the connection's task that the socket has not accepted yet.
    writing: usize,
    /// A turn is queued.
    queued: bool,
    end: Option<End>,
}

impl SendBuffer {
    /// Lets `print` append to the buffer. Returns whether the caller must queue a turn.
    pub(super) fn append(
        &mut self,
        bytes_max: usize,
        print: impl FnOnce(&mut BytesMut),
    ) -> Result<bool, Overflow> {
        if self.end.is_some() {
            return Ok(false);
        }
        // The limit applies to the backlog. A single reply may be of any size.
        if self.pending.len().saturating_add(self.writing) > bytes_max {
            return Err(Overflow);
        }
        print(&mut self.pending);
        let is_first = !self.queued && !self.pending.is_empty();
        self.queued |= is_first;
        Ok(is_first)
    }

    /// Marks the connection for closing. [`End::Cut`] overrides [`End::Flushed`]. Returns whether the caller must queue
    /// a turn.
    pub(super) fn finish(&mut self, end: End) -> bool {
        if self.end != Some(End::Cut) {
            self.end = Some(end);
        }
        if end == End::Cut {
            self.pending = BytesMut::new();
        }
        !std::mem::replace(&mut self.queued, true)
    }

    pub(super) const fn is_open(&self) -> bool {
        self.end.is_none()
    }

    /// The bytes that are held because the socket does not accept them.
    pub(super) fn stuck_bytes(&self) -> usize {
        if self.writing == 0 || self.end == Some(End::Cut) {
            return 0;
        }
        self.writing.saturating_add(self.pending.len())
    }

    /// The bytes that may be written in this turn.
    pub(super) fn front(&self) -> &[u8] {
        if self.writing == 0 && self.end.is_none() {
            &self.pending
        } else {
            &[]
        }
    }

    /// Ends a turn in which the socket accepted `taken` bytes.
    pub(super) fn advance(&mut self, taken: usize) -> Wake {
        self.queued = false;
        if taken < self.pending.len() {
            self.pending.advance(taken);
        } else if self.pending.capacity() > KEPT_BYTES {
            self.pending = BytesMut::new();
        } else {
            self.pending.clear();
        }
        match self.end {
            Some(End::Cut) => Wake::Abort,
            None if self.pending.is_empty() => Wake::Nobody,
            None | Some(End::Flushed) => Wake::Task,
        }
    }

    /// The next job for the connection's task. The bytes from its previous job count as written.
    pub(super) fn work(&mut self) -> Work {
        self.writing = 0;
        if self.end == Some(End::Cut) {
            return Work::Close;
        }
        // Leave a small amount for the turn that is already queued.
        let waits = self.queued && self.end.is_none() && self.pending.len() <= QUEUED_BYTES_MAX;
        if !self.pending.is_empty() && !waits {
            let chunk = std::mem::take(&mut self.pending);
            self.writing = chunk.len();
            return Work::Write(chunk);
        }
        if self.end.is_some() {
            Work::Close
        } else {
            Work::Idle
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn append(buffer: &mut SendBuffer, text: &[u8]) -> Result<bool, Overflow> {
        buffer.append(4, |pending| pending.extend_from_slice(text))
    }

    #[test]
    fn bytes_come_out_in_order_and_then_the_end() {
        let mut buffer = SendBuffer::default();
        assert_eq!(buffer.work(), Work::Idle);
        assert_eq!(append(&mut buffer, b"ab"), Ok(true));
        assert_eq!(
            append(&mut buffer, b"c"),
            Ok(false),
            "its turn comes anyway"
        );
        assert_eq!(buffer.work(), Work::Idle, "it is written in its turn");
        assert_eq!(buffer.front(), b"abc");
        assert_eq!(buffer.advance(2), Wake::Task);
        assert_eq!(buffer.work(), Work::Write(BytesMut::from(&b"c"[..])));
        assert_eq!(append(&mut buffer, b"d"), Ok(true));
        assert_eq!(buffer.front(), b"", "somebody else is writing");
        assert_eq!(buffer.advance(0), Wake::Task);
        assert!(buffer.finish(End::Flushed));
        assert_eq!(append(&mut buffer, b"late"), Ok(false));
        assert_eq!(buffer.work(), Work::Write(BytesMut::from(&b"d"[..])));
        assert_eq!(buffer.work(), Work::Close);
    }

    #[test]
    fn what_the_socket_did_not_take_counts_against_the_limit() {
        let mut buffer = SendBuffer::default();
        assert_eq!(
            append(&mut buffer, b"abcde"),
            Ok(true),
            "one answer may be longer"
        );
        assert_eq!(buffer.advance(0), Wake::Task);
        assert!(matches!(buffer.work(), Work::Write(_)));
        assert_eq!(append(&mut buffer, b"f"), Err(Overflow));
        buffer.finish(End::Cut);
        assert_eq!(buffer.advance(0), Wake::Abort);
        assert_eq!(buffer.work(), Work::Close);
    }
}
