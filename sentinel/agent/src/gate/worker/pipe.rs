//! One client's connection to the local server. Replies wait until the [ledger](crate::gate::ledger) releases them. Requests pass
//! at once, except while replies are overdue or the connection is about to be closed.

use std::collections::VecDeque;
use std::future::poll_fn;
use std::io;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use tokio::io::{AsyncRead as _, AsyncWrite as _, Interest, ReadBuf};
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::session::{Session, Signal};
use super::shared::Shared;
use crate::gate::ledger::Ticket;
use crate::relay::tunnel::{LAST_ANSWER, QUIET};

/// What a queued chunk costs besides its bytes.
const CHUNK_OVERHEAD: usize = 96;
/// An empty queue keeps room for at most this many chunks.
const IDLE_CHUNKS: usize = 4;

#[derive(Debug)]
struct Chunk {
    ticket: Ticket,
    bytes: Box<[u8]>,
    sent: usize,
}

/// The bytes of one direction that were read and not yet written.
#[derive(Debug, Default)]
struct Queue {
    chunks: VecDeque<Chunk>,
    /// Counts against the budget.
    cost: usize,
    /// Whether no more bytes will come.
    is_ended: bool,
}

impl Queue {
    fn push(&mut self, ticket: Ticket, bytes: &[u8], shared: &Shared) {
        self.chunks.push_back(Chunk {
            ticket,
            bytes: bytes.into(),
            sent: 0,
        });
        self.cost += bytes.len() + CHUNK_OVERHEAD;
        shared.budget.take(bytes.len() + CHUNK_OVERHEAD);
    }

    /// Writes the first chunk.
    fn poll_write(
        &mut self,
        cx: &mut Context<'_>,
        to: &mut TcpStream,
        shared: &Shared,
    ) -> Poll<io::Result<()>> {
        let Some(chunk) = self.chunks.front_mut() else {
            return Poll::Ready(Ok(()));
        };
        while chunk.sent < chunk.bytes.len() {
            chunk.sent += ready!(Pin::new(&mut *to).poll_write(cx, &chunk.bytes[chunk.sent..]))?;
        }
        self.cost -= chunk.sent + CHUNK_OVERHEAD;
        shared.budget.give_back(chunk.sent + CHUNK_OVERHEAD);
        self.chunks.pop_front();
        if self.chunks.is_empty() {
            self.chunks.shrink_to(IDLE_CHUNKS);
        }
        Poll::Ready(Ok(()))
    }

    /// Reads one chunk. Pending without a waker if there is no room: writing makes room, and has the waker.
    fn poll_read(
        &mut self,
        cx: &mut Context<'_>,
        from: &mut TcpStream,
        shared: &Shared,
        ticket: impl FnOnce() -> Ticket,
    ) -> Poll<()> {
        let mut scratch = shared.scratch.borrow_mut();
        let room = shared.budget.room(self.cost).min(scratch.len());
        if room == 0 || self.is_ended {
            return Poll::Pending;
        }
        let mut buffer = ReadBuf::new(&mut scratch[..room]);
        match (
            ready!(Pin::new(from).poll_read(cx, &mut buffer)),
            buffer.filled(),
        ) {
            (Ok(()), bytes @ [_, ..]) => self.push(ticket(), bytes, shared),
            (Ok(()) | Err(_), _) => self.is_ended = true,
        }
        Poll::Ready(())
    }

    fn discard(&mut self, shared: &Shared) {
        shared.budget.give_back(std::mem::take(&mut self.cost));
        (self.chunks, self.is_ended) = (VecDeque::new(), true);
    }
}

#[derive(Debug)]
pub(super) struct Pipe<'a> {
    client: &'a mut TcpStream,
    server: TcpStream,
    shared: &'a Shared,
    session: Rc<Session>,
    requests: Queue,
    replies: Queue,
    /// The ticket for which the session has this task's waker.
    awaited: Ticket,
    /// Whether a request was passed on since the last reply was read.
    is_asking: bool,
    /// Whether the server knows that no more requests come.
    is_shut: bool,
}

impl Drop for Pipe<'_> {
    fn drop(&mut self) {
        self.requests.discard(self.shared);
        self.replies.discard(self.shared);
    }
}

impl<'a> Pipe<'a> {
    pub(super) fn new(
        client: &'a mut TcpStream,
        server: TcpStream,
        shared: &'a Shared,
        session: Rc<Session>,
    ) -> Self {
        Self {
            client,
            server,
            shared,
            session,
            requests: Queue::default(),
            replies: Queue::default(),
            awaited: 0,
            is_asking: false,
            is_shut: false,
        }
    }

    /// Runs until the server has closed the connection and the client has its replies, or until the session ends.
    pub(super) async fn run(mut self) -> io::Result<()> {
        let (mut signals, mut was_stopped) = (self.session.signals(), false);
        loop {
            let signal = *signals.borrow_and_update();
            let passes = match signal {
                Signal::Flow => true,
                Signal::Stop => false,
                Signal::Drain => return Box::pin(self.drain()).await,
                Signal::Abort => return Box::pin(self.abort()).await,
            };
            if std::mem::replace(&mut was_stopped, !passes) && Box::pin(self.is_abandoned()).await {
                return Err(io::ErrorKind::ConnectionAborted.into());
            }
            let both = poll_fn(|cx| {
                self.poll_requests(cx, passes)?;
                self.poll_replies(cx)
            });
            tokio::select! {
                biased;
                _ = signals.changed() => {}
                ended = both => return ended,
            }
        }
    }

    /// Whether the client closed its connection behind more requests than the queue has room for.
    async fn is_abandoned(&self) -> bool {
        if self.requests.is_ended || self.shared.budget.room(self.requests.cost) > 0 {
            return false;
        }
        let ready = timeout(Duration::ZERO, self.client.ready(Interest::READABLE)).await;
        ready.is_ok_and(|it| !it.is_ok_and(|it| !it.is_read_closed()))
    }

    fn poll_requests(&mut self, cx: &mut Context<'_>, passes: bool) -> io::Result<()> {
        loop {
            while passes && !self.requests.chunks.is_empty() {
                self.is_asking = true;
                match self.requests.poll_write(cx, &mut self.server, self.shared) {
                    Poll::Ready(Ok(())) => {}
                    // The server has closed the connection. Its last replies may still be confirmed.
                    Poll::Ready(Err(_)) => self.requests.discard(self.shared),
                    Poll::Pending => return Ok(()),
                }
            }
            if self
                .requests
                .poll_read(cx, self.client, self.shared, || 0)
                .is_pending()
            {
                break;
            }
            if self.requests.is_ended && !passes {
                // The client has given up. Its requests must not run later, after its retries.
                return Err(io::ErrorKind::ConnectionAborted.into());
            }
        }
        if passes && self.requests.is_ended && !std::mem::replace(&mut self.is_shut, true) {
            drop(Pin::new(&mut self.server).poll_shutdown(cx));
        }
        Ok(())
    }

    /// Ready when the server's last reply has been written.
    fn poll_replies(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        loop {
            while let Some(ticket) = self.replies.chunks.front().map(|it| it.ticket) {
                if !self.session.is_released(ticket) {
                    if std::mem::replace(&mut self.awaited, ticket) != ticket {
                        self.session.wake_at(ticket, cx.waker());
                    }
                    break;
                }
                if self
                    .replies
                    .poll_write(cx, self.client, self.shared)?
                    .is_pending()
                {
                    break;
                }
            }
            if self.replies.is_ended && self.replies.chunks.is_empty() {
                return Poll::Ready(Ok(()));
            }
            let shared = self.shared;
            ready!(
                self.replies
                    .poll_read(cx, &mut self.server, shared, || shared.ticket())
            );
            self.is_asking = false;
        }
    }

    /// Passes no more requests, and ends once those that were passed are answered.
    async fn drain(&mut self) -> io::Result<()> {
        let answered = async {
            loop {
                let is_answered = |pipe: &Self| !pipe.is_asking && pipe.replies.chunks.is_empty();
                let was_answered = is_answered(self);
                match timeout(QUIET, poll_fn(|cx| self.poll_replies(cx))).await {
                    Ok(ended) => return ended,
                    Err(_) if was_answered && is_answered(self) => return Ok(()),
                    Err(_) => {}
                }
            }
        };
        timeout(LAST_ANSWER, answered).await?
    }

    /// Sends the replies that were released, and drops the others.
    async fn abort(&mut self) -> io::Result<()> {
        const FLUSH: Duration = Duration::from_secs(1);
        let flushed = poll_fn(|cx| {
            while self
                .replies
                .chunks
                .front()
                .is_some_and(|it| self.session.is_released(it.ticket))
            {
                ready!(self.replies.poll_write(cx, self.client, self.shared))?;
            }
            Poll::Ready(Ok(()))
        });
        timeout(FLUSH, flushed).await?
    }
}
