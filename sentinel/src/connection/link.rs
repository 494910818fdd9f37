//! Outgoing connections to data servers and other sentinels.
//!
//! A link connects once, pipelines commands and forwards every reply. The driver decides when to connect, what to send and when to
//! give up, and matches replies to commands. A link that ends by itself, for example because connecting timed out, reports why. It
//! never reconnects. Commands that are unsent when a link is dropped are never sent.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use duke_core::driver::Event;
use duke_core::{LinkError, LinkId};
use duke_resp::{ReplyDecoder, ReplyLimit, encode_command};
use rustix::io::Errno;
use tokio::net::TcpStream;
use tokio::sync::mpsc;
use tokio::task::{AbortHandle, yield_now};
use tokio::time::timeout;
use tracing::debug;

use crate::connection::outbox::Outbox;
use crate::connection::tls::{Connector, READ_BYTES, Stream};

/// One outgoing connection. Dropping it resets the connection and reports no event.
///
/// The reset discards commands in the socket's send buffer. After an orderly close the kernel could deliver them minutes later, and
/// a server that was presumed dead would execute them.
#[derive(Debug)]
pub(crate) struct Link {
    outbox: Arc<Outbox>,
    task: AbortHandle,
}

impl Link {
    /// Starts connecting to `address`, with TLS if there is a `connector`, and times out after `patience`.
    pub(crate) fn start(
        link: LinkId,
        address: SocketAddr,
        patience: Duration,
        connector: Option<Connector>,
        events: mpsc::Sender<Event>,
    ) -> Self {
        let outbox = Arc::new(Outbox::default());
        let connection = Connection {
            link,
            outbox: Arc::clone(&outbox),
            events,
        };
        let task = tokio::spawn(connection.run(address, patience, connector)).abort_handle();
        Self { outbox, task }
    }

    /// Queues a command for [`Link::push`].
    pub(crate) fn send(&self, words: &[Bytes]) {
        self.outbox.append(|buffer| encode_command(words, buffer));
    }

    /// Sends the queued commands together, if possible without waking the connection's task.
    pub(crate) fn push(&self) {
        self.outbox.push();
    }
}

impl Drop for Link {
    fn drop(&mut self) {
        self.outbox.close();
        self.task.abort();
    }
}

struct Connection {
    link: LinkId,
    outbox: Arc<Outbox>,
    events: mpsc::Sender<Event>,
}

impl Connection {
    async fn run(self, address: SocketAddr, patience: Duration, connector: Option<Connector>) {
        let link = self.link;
        let error = match timeout(patience, connect(address, connector)).await {
            Err(_) => LinkError::TimedOut,
            Ok(Err(error)) if is_shortage(&error) => LinkError::Shortage,
            Ok(Err(error)) => reason(&error),
            Ok(Ok(stream)) => {
                let local = stream
                    .socket()
                    .and_then(|socket| socket.local_addr().ok())
                    .map(|address| address.ip());
                self.outbox.open(stream.plain());
                if !self.report(Event::LinkUp { link, local }).await {
                    return;
                }
                self.converse(stream).await
            }
        };
        debug!(?link, %address, ?error, "a link ended");
        self.report(Event::LinkDown { link, error }).await;
    }

    /// Alternates between writing and reading until the connection ends.
    async fn converse(&self, mut stream: Stream) -> LinkError {
        let mut decoder = ReplyDecoder::new(ReplyLimit::default());
        let mut buffer = BytesMut::new();
        loop {
            if let Some(chunk) = self.outbox.next() {
                if let Err(error) = stream.write(&chunk).await {
                    return reason(&error);
                }
                continue;
            }
            tokio::select! {
                biased;
                () = self.outbox.woken() => {}
                taken = stream.read(&mut buffer, READ_BYTES) => {
                    let delivered = self.deliver(&mut decoder, &mut buffer).await;
                    match taken {
                        Ok(0) => return LinkError::Closed,
                        // More input is waiting. Let the driver process this first, which keeps each link's backlog small.
                        Ok(READ_BYTES..) => yield_now().await,
                        Ok(_) => {}
                        Err(error) => return reason(&error),
                    }
                    if let Err(error) = delivered {
                        return error;
                    }
                }
            }
        }
    }

    /// Forwards every complete frame to the driver.
    async fn deliver(
        &self,
        decoder: &mut ReplyDecoder,
        buffer: &mut BytesMut,
    ) -> Result<(), LinkError> {
        let link = self.link;
        loop {
            let frame = match decoder.decode(buffer) {
                Ok(Some(frame)) => frame,
                Ok(None) => break,
                Err(error) => {
                    debug!(?link, %error, "received an invalid reply");
                    return Err(LinkError::Protocol);
                }
            };
            if !self.report(Event::Received { link, frame }).await {
                return Err(LinkError::Closed);
            }
        }
        if buffer.is_empty() {
            // Free the buffer, because thousands of links are idle nearly all the time.
            *buffer = BytesMut::new();
        }
        Ok(())
    }

    /// Returns false if the driver's task has ended.
    async fn report(&self, event: Event) -> bool {
        // Unlike `send` this keeps no further copies of the event in every link's task.
        let place = self.events.reserve().await;
        place.map(|place| place.send(event)).is_ok()
    }
}

/// Whether the process or host has run out of file descriptors or memory for sockets.
fn is_shortage(error: &io::Error) -> bool {
    let short = [Errno::MFILE, Errno::NFILE, Errno::NOBUFS, Errno::NOMEM];
    Errno::from_io_error(error).is_some_and(|error| short.contains(&error))
}

async fn connect(address: SocketAddr, connector: Option<Connector>) -> io::Result<Stream> {
    let stream = TcpStream::connect(address).await?;
    stream.set_nodelay(true)?;
    // Closing the socket then always resets the connection.
    stream.set_zero_linger()?;
    match connector {
        None => Ok(Stream::Plain(Arc::new(stream))),
        // Boxed, because a task keeps the memory of its largest state for its whole life.
        Some(connector) => Box::pin(connector.handshake(stream, address)).await,
    }
}

/// Classifies an I/O error for the driver.
fn reason(error: &io::Error) -> LinkError {
    use io::ErrorKind as Kind;
    let kind = error.kind();
    let is = |kinds: &[Kind]| kinds.contains(&kind);
    if is(&[Kind::ConnectionRefused]) {
        LinkError::Refused
    } else if is(&[
        Kind::ConnectionReset,
        Kind::ConnectionAborted,
        Kind::BrokenPipe,
    ]) {
        LinkError::Reset
    } else if is(&[Kind::UnexpectedEof]) {
        LinkError::Closed
    } else if is(&[Kind::TimedOut]) {
        LinkError::TimedOut
    } else if is(&[Kind::HostUnreachable, Kind::NetworkUnreachable]) {
        LinkError::Unreachable
    } else if is(&[Kind::InvalidData]) {
        // Only the TLS layer reports invalid data.
        LinkError::Untrusted
    } else {
        LinkError::Other
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use duke_resp::Frame;
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    use tokio::net::TcpListener;

    use super::*;

    const PATIENCE: Duration = Duration::from_secs(20);

    struct Peer {
        link: Link,
        events: mpsc::Receiver<Event>,
        stream: TcpStream,
    }

    /// A link that stands, and the other end of it.
    async fn peer() -> Peer {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
        let (sender, mut events) = mpsc::channel(8);
        let link = Link::start(
            LinkId(1),
            listener.local_addr().unwrap(),
            PATIENCE,
            None,
            sender,
        );
        let (stream, _) = listener.accept().await.unwrap();
        let up = events.recv().await;
        let link_up = matches!(
            up,
            Some(Event::LinkUp {
                link: LinkId(1),
                local: Some(_)
            })
        );
        assert!(link_up, "{up:?}");
        Peer {
            link,
            events,
            stream,
        }
    }

    async fn end(events: &mut mpsc::Receiver<Event>) -> LinkError {
        loop {
            if let Event::LinkDown { error, .. } = events.recv().await.unwrap() {
                return error;
            }
        }
    }

    #[tokio::test]
    async fn replies_come_back_in_order() {
        let Peer {
            link,
            mut events,
            mut stream,
        } = peer().await;
        link.send(&[Bytes::from_static(b"PING")]);
        link.send(&[Bytes::from_static(b"ROLE")]);
        link.push();
        let mut sent = [0; 28];
        stream.read_exact(&mut sent).await.unwrap();
        assert_eq!(&sent, b"*1\r\n$4\r\nPING\r\n*1\r\n$4\r\nROLE\r\n");
        for piece in [b"+PO".as_slice(), b"NG\r\n-ERR", b" no\r\n"] {
            stream.write_all(piece).await.unwrap();
        }
        let mut replies = Vec::new();
        while replies.len() < 2 {
            if let Some(Event::Received { frame, .. }) = events.recv().await {
                replies.push(frame);
            }
        }
        assert_eq!(replies, [Frame::simple("PONG"), Frame::error("ERR no")]);
        drop(stream);
        assert_eq!(end(&mut events).await, LinkError::Closed);
    }

    #[tokio::test]
    async fn a_port_nobody_listens_on_refuses() {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
        let address = listener.local_addr().unwrap();
        drop(listener);
        let (sender, mut events) = mpsc::channel(8);
        let _link = Link::start(LinkId(1), address, PATIENCE, None, sender);
        assert_eq!(end(&mut events).await, LinkError::Refused);
    }

    #[tokio::test]
    async fn a_killed_peer_is_a_reset() {
        let Peer {
            link: _link,
            mut events,
            stream,
        } = peer().await;
        // What the kernel does to the sockets of a process that leaves data unread.
        stream.set_zero_linger().unwrap();
        drop(stream);
        assert_eq!(end(&mut events).await, LinkError::Reset);
    }

    #[tokio::test]
    async fn a_peer_that_speaks_junk_is_left() {
        let Peer {
            link: _link,
            mut events,
            mut stream,
        } = peer().await;
        stream.write_all(b"SSH-2.0\r\n").await.unwrap();
        assert_eq!(end(&mut events).await, LinkError::Protocol);
    }

    #[tokio::test]
    async fn what_a_link_did_not_send_is_withdrawn_with_it() {
        let Peer {
            link,
            events: _events,
            mut stream,
        } = peer().await;
        // More than the sockets hold of one whose other side does not read.
        let word = Bytes::from(vec![b'x'; 1024 * 1024]);
        let mut sent = 0;
        for _ in 0..16 {
            link.send(std::slice::from_ref(&word));
            link.push();
            sent += word.len();
        }
        drop(link);
        let mut taken = Vec::new();
        let end = stream.read_to_end(&mut taken).await;
        let kind = end.map_err(|error| error.kind());
        assert_eq!(kind, Err(io::ErrorKind::ConnectionReset));
        assert!(taken.len() < sent, "all of it arrived");
    }
}
