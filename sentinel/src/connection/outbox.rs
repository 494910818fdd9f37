//! Buffers the outgoing commands of one link.
//!
//! The driver's task never waits here. It writes what the socket accepts immediately, and the link's task writes the rest.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::{Buf as _, BytesMut};
use tokio::net::TcpStream;
use tokio::sync::Notify;

/// A queue of bytes from the driver's task to a link's task.
#[derive(Debug, Default)]
pub(crate) struct Outbox {
    state: Mutex<State>,
    /// Signals that the link's task has bytes to write.
    woken: Notify,
}

#[derive(Debug, Default)]
struct State {
    /// The socket for direct writes. `None` with TLS, or before the connection is established.
    socket: Option<Arc<TcpStream>>,
    pending: BytesMut,
    /// Whether the link's task is still writing earlier bytes.
    writing: bool,
}

impl Outbox {
    /// Records that the connection is established. Bytes can be written directly to `socket`, if there is one.
    pub(crate) fn open(&self, socket: Option<Arc<TcpStream>>) {
        self.lock().socket = socket;
    }

    /// Lets `print` append to the pending bytes.
    pub(crate) fn append(&self, print: impl FnOnce(&mut BytesMut)) {
        print(&mut self.lock().pending);
    }

    /// Writes what the socket accepts now, and wakes the link's task for the rest. This avoids a task switch for every command.
    pub(crate) fn push(&self) {
        let mut state = self.lock();
        let State {
            socket,
            pending,
            writing,
        } = &mut *state;
        if let Some(socket) = socket
            && !*writing
            && !pending.is_empty()
        {
            // If this fails, the link's task gets the error again.
            if let Ok(written) = socket.try_write(pending) {
                pending.advance(written);
            }
            if pending.is_empty() {
                // Free the buffer, because there may be thousands of links.
                *pending = BytesMut::new();
                return;
            }
        }
        drop(state);
        self.woken.notify_one();
    }

    /// Discards the pending bytes. The socket closes once the link's task has dropped it too.
    pub(crate) fn close(&self) {
        *self.lock() = State::default();
    }

    /// The next bytes for the link's task to write. Calling this means that the previous ones have been written.
    pub(crate) fn next(&self) -> Option<BytesMut> {
        let mut state = self.lock();
        state.writing = !state.pending.is_empty();
        state.writing.then(|| std::mem::take(&mut state.pending))
    }

    /// Waits until [`Outbox::next`] may have something.
    pub(crate) async fn woken(&self) {
        self.woken.notified().await;
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        // A panic ends the process, so the lock is never poisoned.
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
