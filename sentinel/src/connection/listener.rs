//! Accepts clients on TCP ports, with or without TLS, and on a Unix socket.
//!
//! Every kind of connection becomes the same stream type. The driver decides whether to admit a client.

mod local;
mod tcp;

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use tokio::net::{TcpListener, TcpStream, UnixListener, UnixStream};
use tokio::time::timeout;
use tracing::debug;

pub use self::{local::LocalError, tcp::ListenError};
pub(crate) use self::{local::listen_locally, tcp::listen};
use crate::connection::tls::{Acceptor, HandshakeError, Stream};

/// The first byte of a TLS handshake. No RESP request begins with it.
const HANDSHAKE: u8 = 0x16;
/// How long to wait for a client's first byte before treating it as plaintext. Only plaintext clients may stay silent.
const FIRST_BYTE_PATIENCE: Duration = Duration::from_secs(5);

/// A listening socket.
#[derive(Debug)]
pub(crate) enum Listener {
    /// A plaintext port.
    Plain(TcpListener),
    /// A port for TLS.
    Secured(TcpListener, Acceptor),
    /// A port for both plaintext and TLS, which the first byte distinguishes.
    Either(TcpListener, Acceptor),
    /// A Unix socket.
    Local(UnixListener),
}

/// An accepted connection from which nothing has been read yet.
#[derive(Debug)]
pub(crate) enum Incoming {
    Plain(TcpStream, SocketAddr),
    Secured(TcpStream, SocketAddr, Acceptor),
    Either(TcpStream, SocketAddr, Acceptor),
    Local(UnixStream),
}

impl Listener {
    /// Waits for the next connection.
    pub(crate) async fn accept(&self) -> io::Result<Incoming> {
        match self {
            Self::Plain(listener) => {
                let (stream, address) = listener.accept().await?;
                Ok(Incoming::Plain(stream, address))
            }
            Self::Secured(listener, acceptor) => {
                let (stream, address) = listener.accept().await?;
                Ok(Incoming::Secured(stream, address, acceptor.clone()))
            }
            Self::Either(listener, acceptor) => {
                let (stream, address) = listener.accept().await?;
                Ok(Incoming::Either(stream, address, acceptor.clone()))
            }
            Self::Local(listener) => {
                let (stream, _) = listener.accept().await?;
                Ok(Incoming::Local(stream))
            }
        }
    }
}

impl Incoming {
    /// The client's address. A client of the Unix socket is reported as localhost.
    pub(crate) fn address(&self) -> SocketAddr {
        match self {
            Self::Plain(_, address)
            | Self::Secured(_, address, _)
            | Self::Either(_, address, _) => *address,
            Self::Local(_) => (Ipv4Addr::LOCALHOST, 0).into(),
        }
    }

    /// Sends an error line and closes the connection. One attempt suffices: the send buffer is empty, so the line fits unless the
    /// client has disconnected.
    pub(crate) fn refuse(self, line: &[u8]) {
        let address = self.address();
        let told = match self {
            Self::Plain(stream, _) | Self::Secured(stream, ..) | Self::Either(stream, ..) => {
                stream.try_write(line)
            }
            Self::Local(stream) => stream.try_write(line),
        };
        debug!(%address, ?told, "refused a client");
    }

    /// Completes the TLS handshake, if any. Also returns the users in the client's certificate, if certificate login is enabled.
    ///
    /// # Errors
    ///
    /// The handshake fails.
    pub(crate) async fn handshake(self) -> Result<(Stream, Vec<String>), HandshakeError> {
        let stream = match self {
            Self::Plain(stream, _) => Stream::Plain(Arc::new(stream)),
            Self::Secured(stream, address, acceptor) => {
                return acceptor.handshake(stream, address).await;
            }
            Self::Either(stream, address, acceptor) => {
                if begins_handshake(&stream).await {
                    return acceptor.handshake(stream, address).await;
                }
                Stream::Plain(Arc::new(stream))
            }
            Self::Local(stream) => Stream::Local(stream),
        };
        Ok((stream, Vec::new()))
    }
}

/// Waits for a client's first byte without consuming it.
async fn begins_handshake(stream: &TcpStream) -> bool {
    let mut first = [0];
    let seen = timeout(FIRST_BYTE_PATIENCE, stream.peek(&mut first)).await;
    matches!(seen, Ok(Ok(1))) && first == [HANDSHAKE]
}
