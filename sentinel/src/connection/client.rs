//! Incoming connections: bytes in and out, as the driver says.
//!
//! Decides nothing: whatever is read goes through the driver, which answers it or makes an event of it. A client
//! that does not read its answers is not read from either. Knows no command.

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

/// Silence after which the kernel asks whether a client's host is still there.
const KEEPALIVE: Duration = Duration::from_mins(5);
/// Rest after the system refused to accept, for want of files or memory.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// Accepts connections for ever. Whoever gets no place is told so and closed, as stock does.
pub(crate) async fn accept(listener: Listener, port: Port, shared: Arc<Shared>) {
    loop {
        let accepted = tokio::select! {
            accepted = listener.accept() => accepted,
            // Whoever connects to a Duke that ends is refused and asks another.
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
            // A signature may take milliseconds, and thousands come back at once after a failover.
            yield_now().await;
        }
    }
}

/// The task of one connection. One that is cut off frees its file at once, whatever it waits for.
async fn attend(incoming: Incoming, place: Place) {
    let lane = || place.shared.with(|driver| driver.lane(place.client));
    // A task is as large as its largest state for all its life, so what happens only once has memory of its own.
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

/// Shakes hands where that is to be done. Whoever only pretends to has a place until that is taken away, and nothing else.
async fn welcome(incoming: Incoming, place: &Place) -> Option<Connection<'_>> {
    let from = incoming.address();
    match Box::pin(incoming.handshake()).await {
        Ok((stream, users)) => return Connection::join(place, stream, users).await.ok(),
        Err(error) if error.is_nothing() => debug!(%from, %error, "a client left at once"),
        Err(error) => {
            let error = error.to_string();
            let failed = ErrandInput::HandshakeFailed { from, error };
            let told = place.shared.lanes.send(Lane::Public, Event::Errand(failed));
            // Nobody hears it if the driver's task is gone.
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
    /// Tells the driver of a client that may be served. Its certificate names `users`.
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

    /// Reads and writes by turns, until the driver has the connection closed.
    async fn converse(&mut self) -> Result<(), Abandoned> {
        let client = self.place.client;
        let mut buffer = BytesMut::new();
        // Whether anything more is to come, whether what came may hold requests, and whether anything can be written.
        let (mut reads, mut unread, mut writes) = (true, false, true);
        // The last read took all that it might.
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
                        // Whoever never stops asking takes turns with everybody else.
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

    /// More is there, and reading it would not wait: also what is no request has to take turns. Says how much may be read.
    async fn take_turn(&self) -> usize {
        let has_room = self.place.shared.lanes.take_turn(self.lane()).await;
        if has_room { READ_BYTES } else { FREE_BYTES }
    }

    fn lane(&self) -> Lane {
        let Place { client, shared, .. } = self.place;
        shared.with(|driver| driver.lane(*client))
    }
}

/// Waits until somebody heard of last then has said nothing for as long as it may.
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
