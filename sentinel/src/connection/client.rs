//! Accepts client connections, and moves bytes between each socket and the driver.
//!
//! This module interprets no command. It passes all input to the driver, which replies or turns it into an event. A client that
//! does not read its replies is not read from either, which limits the output that it can cause.

use std::future::pending;
use std::io;
use std::mem;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::BytesMut;
use duke_core::ErrandInput;
use duke_core::driver::{Driver, Event, Lane, Received, Work};
use socket2::{SockRef, TcpKeepalive};
use tokio::net::TcpStream;
use tokio::task::{coop::consume_budget, yield_now};
use tokio::time::{Instant, sleep_until};
use tracing::{debug, warn};

use crate::connection::lanes::{Abandoned, FREE_BYTES};
use crate::connection::listener::{Incoming, Listener};
use crate::connection::shared::{Place, Port, Shared};
use crate::connection::tls::{READ_BYTES, Stream};

/// The idle time after which the kernel sends TCP keepalive probes.
const KEEPALIVE: Duration = Duration::from_mins(5);
/// The delay after a failed `accept`, for example for lack of file descriptors or memory.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// Accepts connections until Duke shuts down. A client above the limit gets an error and is disconnected, as in Redis Sentinel.
pub(crate) async fn accept(listener: Listener, port: Port, shared: Arc<Shared>) {
    loop {
        let accepted = tokio::select! {
            accepted = listener.accept() => accepted,
            // Close the listener at shutdown, so that clients are refused and try another Duke.
            () = shared.lanes.closed() => return,
        };
        let incoming = match accepted {
            Ok(incoming) => incoming,
            Err(error) => {
                warn!(%error, "could not accept a connection");
                tokio::time::sleep(ACCEPT_PAUSE).await;
                continue;
            }
        };
        let Some(place) = shared.admit(incoming.address(), &port) else {
            incoming.refuse(&Driver::refusal());
            continue;
        };
        let may_shake_hands = matches!(incoming, Incoming::Secured(..) | Incoming::Either(..));
        tokio::spawn(attend(incoming, place));
        if may_shake_hands {
            // A signature can take milliseconds, and thousands of clients reconnect at once after a failover.
            yield_now().await;
        }
    }
}

/// The task of one connection. An aborted connection frees its file descriptor at once, whatever it is waiting for.
async fn attend(incoming: Incoming, place: Place) {
    let lane = || place.shared.with(|driver| driver.lane(place.client));
    // A task keeps the memory of its largest state for its whole life, so steps that run only once are boxed.
    let welcome = Box::pin(welcome(incoming, &place));
    let connection = pin!(async {
        let Some(mut connection) = welcome.await else {
            return;
        };
        if connection.converse().await.is_ok() {
            Box::pin(connection.stream.farewell()).await;
        }
    });
    tokio::select! {
        biased;
        () = place.socket.aborted.notified() => {}
        () = place.shared.lanes.run(connection, lane) => {}
    }
}

/// Completes the TLS handshake, if any. A client that stalls in it holds only its connection slot, until it is evicted or times
/// out.
async fn welcome(incoming: Incoming, place: &Place) -> Option<Connection<'_>> {
    let from = incoming.address();
    match Box::pin(incoming.handshake()).await {
        Ok((stream, users)) => return Connection::join(place, stream, users).await.ok(),
        Err(error) if error.is_nothing() => debug!(%from, %error, "a client left at once"),
        Err(error) => {
            let error = error.to_string();
            let failed = ErrandInput::HandshakeFailed { from, error };
            let told = place.shared.lanes.send(Lane::Public, Event::Errand(failed));
            // This fails only if the driver's task has ended.
            drop(told.await);
        }
    }
    None
}

struct Connection<'a> {
    stream: Stream,
    place: &'a Place,
}

impl<'a> Connection<'a> {
    /// Registers a client with the driver. `users` are the names in its certificate.
    async fn join(place: &'a Place, stream: Stream, users: Vec<String>) -> Result<Self, Abandoned> {
        if let Some(socket) = stream.socket()
            && let Err(error) = prepare(socket)
        {
            debug!(client = ?place.client, %error, "could not prepare a socket");
        }
        let secured = stream.is_secured();
        if let Some(plain) = stream.plain() {
            place.open(plain);
        }
        let connection = Self { stream, place };
        let client = connection.place.client;
        let joined = if place.external.is_some() {
            Event::JoinedExternally { client, secured }
        } else {
            Event::Joined {
                client,
                secured,
                users,
            }
        };
        connection.tell(joined).await?;
        Ok(connection)
    }

    /// Alternates between reading and writing until the driver closes the connection.
    async fn converse(&mut self) -> Result<(), Abandoned> {
        let client = self.place.client;
        let mut buffer = BytesMut::new();
        // Whether more input can arrive, whether the buffer may hold requests, and whether the socket still accepts writes.
        let (mut reads, mut unread, mut writes) = (true, false, true);
        // Whether the last read filled its limit.
        let mut has_more = false;
        let mut heard = Instant::now();
        loop {
            match self.place.shared.with(|driver| driver.work(client)) {
                Work::Close => return Ok(()),
                Work::Write(chunk) => {
                    if writes && self.stream.write(&chunk).await.is_err() {
                        (reads, writes) = (false, false);
                        self.tell(Event::Left { client }).await?;
                    }
                    continue;
                }
                Work::Idle => {}
            }
            if reads && unread {
                match self.receive(&mut buffer) {
                    Received::Answered => {
                        unread = !buffer.is_empty();
                        // Yield periodically, so that a client that never stops sending cannot starve other tasks.
                        consume_budget().await;
                        continue;
                    }
                    Received::Event(event) => {
                        reads = !matches!(event, Event::Broken { .. });
                        self.tell(event).await?;
                        continue;
                    }
                    Received::Nothing => unread = false,
                }
            }
            let most = if reads && mem::take(&mut has_more) {
                self.take_turn().await
            } else {
                FREE_BYTES
            };
            tokio::select! {
                biased;
                () = self.place.socket.woken.notified() => {}
                taken = self.stream.read(&mut buffer, most), if reads => {
                    (heard, unread) = (Instant::now(), true);
                    has_more = taken.as_ref().is_ok_and(|taken| *taken == most);
                    if !matches!(taken, Ok(1..)) {
                        reads = false;
                        self.tell(Event::Left { client }).await?;
                    }
                }
                () = quiet_since(heard, self.place.shared.idle_max), if reads => {
                    heard = Instant::now();
                    self.tell(Event::Quiet { client }).await?;
                }
            }
        }
    }

    fn receive(&self, buffer: &mut BytesMut) -> Received {
        let Place { client, shared, .. } = self.place;
        let now = shared.now();
        shared.with(|driver| driver.receive(now, *client, buffer))
    }

    fn tell(&self, event: Event) -> impl Future<Output = Result<(), Abandoned>> {
        self.place.shared.lanes.send(self.lane(), event)
    }

    /// Waits for a turn before reading more of a full socket, and returns how many bytes may be read. Such a read never blocks, so
    /// input that contains no request could otherwise starve other tasks.
    async fn take_turn(&self) -> usize {
        let has_room = self.place.shared.lanes.take_turn(self.lane()).await;
        if has_room { READ_BYTES } else { FREE_BYTES }
    }

    fn lane(&self) -> Lane {
        let Place { client, shared, .. } = self.place;
        shared.with(|driver| driver.lane(*client))
    }
}

/// Waits until a client that last sent data at `heard` has reached the idle timeout.
async fn quiet_since(heard: Instant, idle_max: Option<Duration>) {
    match idle_max {
        Some(longest) => sleep_until(heard + longest).await,
        None => pending().await,
    }
}

fn prepare(stream: &TcpStream) -> io::Result<()> {
    stream.set_nodelay(true)?;
    let keepalive = TcpKeepalive::new()
        .with_time(KEEPALIVE)
        .with_interval(KEEPALIVE / 3);
    SockRef::from(stream).set_tcp_keepalive(&keepalive)
}
