//! One RESP connection to a data server or a Duke: login, requests, and detection of its end.
//!
//! A data server gets the password with `AUTH`, because it supports nothing else. With a Duke, both sides prove that they know the
//! password without sending it.
//!
//! Callers must apply their own timeouts. Replies are untrusted, and their size is limited.

use std::fmt::Debug;
use std::fs;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};

use duke_proof::{Exchange, Nonce, Party, User};
use duke_resp::{Bytes, BytesMut, Frame, Protocol, ReplyDecoder, ReplyError, ReplyLimit, encode};
use thiserror::Error;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};

#[cfg(not(test))]
use self::network::dial;
use self::tls::Tls;
use crate::settings::{Server, Settings};
#[cfg(test)]
use crate::stage::dial;

pub(crate) mod kept;
pub(crate) mod orphan;
pub(crate) mod tls;

/// The agent's user name at the server and at the Dukes.
pub(crate) const USER: &str = "agent";
/// The maximum length of a peer's message that is kept, in characters.
const TEXT_MAX: usize = 200;
/// Bytes that are read at a time.
const CHUNK: usize = 4096;
/// The reply limit for untrusted peers.
const LIMIT: ReplyLimit = ReplyLimit {
    depth: 4,
    values: 4096,
    reply_bytes: 64 * 1024,
};
/// The reply limit after a login at a data server. It fits the ACL rules of as many users as a Pipeline may have.
const SERVER_LIMIT: ReplyLimit = ReplyLimit {
    reply_bytes: 2 * 1024 * 1024,
    ..LIMIT
};

/// Why a connection or a request failed.
#[derive(Debug, Error)]
pub(crate) enum LinkError {
    /// The other side closed it.
    #[error("the connection was closed")]
    Closed,
    /// An I/O error.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// The reply is not valid RESP, or is too large.
    #[error(transparent)]
    Protocol(#[from] ReplyError),
    /// The login or the command was refused, with the reason.
    #[error("{0}")]
    Refused(String),
    /// An unrequested message arrived, with its text if it has one.
    #[error("unexpected message: {0}")]
    Unasked(String),
    /// The password file cannot be read.
    #[error("cannot read the password file {}: {source}", path.display())]
    Unreadable {
        /// The file.
        path: PathBuf,
        /// The I/O error.
        source: io::Error,
    },
}

impl LinkError {
    /// Whether the server refused the connection because it has reached `maxclients`.
    pub(crate) fn is_full(&self) -> bool {
        matches!(self, Self::Refused(text) if text.starts_with("ERR max number of clients"))
    }

    /// Whether no process listens at the address.
    pub(crate) fn is_absence(&self) -> bool {
        let absent = [io::ErrorKind::ConnectionRefused, io::ErrorKind::NotFound];
        matches!(self, Self::Io(error) if absent.contains(&error.kind()))
    }
}

/// A bidirectional byte stream.
pub(crate) trait Transport: AsyncRead + AsyncWrite + Debug + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Debug + Send + Unpin> Transport for T {}

/// One connection.
#[derive(Debug)]
pub(crate) struct Link {
    stream: Box<dyn Transport>,
    is_encrypted: bool,
    decoder: ReplyDecoder,
    buffer: BytesMut,
    /// How many replies are still to come.
    owed: usize,
}

impl Link {
    /// Connects to `HOST:PORT`, or to a socket by its path.
    pub(crate) async fn connect(address: &str) -> io::Result<Self> {
        Ok(Self {
            stream: dial(address).await?,
            is_encrypted: false,
            decoder: ReplyDecoder::new(LIMIT),
            buffer: BytesMut::new(),
            owed: 0,
        })
    }

    /// Performs the TLS handshake with a Duke. Call it before sending any request.
    pub(crate) async fn encrypt(self, tls: &Tls) -> io::Result<Self> {
        Ok(Self {
            stream: Box::new(tls.handshake(self.stream).await?),
            is_encrypted: true,
            ..self
        })
    }

    /// Connects to another server of the group, with `tls` if the group's links require it.
    pub(crate) async fn connect_to_peer(
        settings: &Settings,
        tls: Option<&Tls>,
        host: IpAddr,
    ) -> io::Result<Self> {
        let tls = tls.zip(settings.tls_port);
        let port = tls.map_or_else(|| settings.announced().port(), |(_, port)| port);
        let link = Self::connect(&SocketAddr::new(host, port).to_string()).await?;
        let Some((tls, _)) = tls else {
            return Ok(link);
        };
        Ok(Self {
            // Without SNI, that server's relay does not forward the connection to the master.
            stream: Box::new(tls.handshake_with(link.stream, Some(host)).await?),
            is_encrypted: true,
            ..link
        })
    }

    pub(crate) const fn is_encrypted(&self) -> bool {
        self.is_encrypted
    }

    /// Connects to the server, and logs in there.
    pub(crate) async fn enter(server: &Server, users: &Path) -> Result<Self, LinkError> {
        let link = Self::connect(&server.to_string()).await?;
        link.log_in(users).await
    }

    /// Logs in to a data server.
    pub(crate) async fn log_in(mut self, users: &Path) -> Result<Self, LinkError> {
        self.decoder = ReplyDecoder::new(SERVER_LIMIT);
        let mut refusal = LinkError::Refused("the agent has no password".to_owned());
        // A server that started before or after a password rotation may know only one of them.
        for password in passwords(users)? {
            match self.order(&["AUTH", USER, &password]).await {
                Ok(_) => {
                    // Exempts the connection from `maxmemory-clients`. An older ACL refuses this, which is harmless.
                    self.ask_one(&["CLIENT", "NO-EVICT", "ON"]).await?;
                    return Ok(self);
                }
                Err(error @ LinkError::Refused(_)) if !error.is_full() => refusal = error,
                Err(error) => return Err(error),
            }
        }
        Err(refusal)
    }

    /// Sends one command and returns its reply. An error reply becomes [`LinkError::Refused`].
    pub(crate) async fn order(&mut self, words: &[&str]) -> Result<Frame, LinkError> {
        let reply = self.ask_one(words).await?;
        match reply.as_error() {
            Some(refusal) => Err(LinkError::Refused(shown(refusal))),
            None => Ok(reply),
        }
    }

    /// Authenticates to a Duke of `group` as the agent of the server `name`, and verifies the Duke's proof.
    pub(crate) async fn prove(
        &mut self,
        users: &Path,
        group: &str,
        name: String,
    ) -> Result<(), LinkError> {
        let passwords = passwords(users)?;
        let passwords: Vec<&str> = passwords.iter().map(String::as_str).collect();
        let nonce = Nonce(rand::random());
        let initiator = Party { name, nonce };
        let words = initiator.challenge(User::Agent);
        let reply = self.ask_one(&words.each_ref().map(String::as_str)).await?;
        let Some(responder) = Party::answered(&reply) else {
            return Err(refused(&reply));
        };
        let exchange = Exchange {
            group: group.to_owned(),
            user: User::Agent,
            initiator,
            responder,
        };
        let words = exchange.prove(&passwords);
        let words: Vec<&str> = words.iter().map(String::as_str).collect();
        let reply = self.ask_one(&words).await?;
        if exchange.is_proven_by(&reply, &passwords) {
            Ok(())
        } else {
            Err(refused(&reply))
        }
    }

    /// Sends one request; returns its reply.
    pub(crate) async fn ask_one(&mut self, words: &[&str]) -> Result<Frame, LinkError> {
        let reply = self.ask(&[words]).await?.pop();
        reply.ok_or(LinkError::Closed)
    }

    /// Pipelines the requests, and returns their replies in order. First discards the replies to cancelled requests.
    pub(crate) async fn ask(&mut self, requests: &[&[&str]]) -> Result<Vec<Frame>, LinkError> {
        self.replies().await?;
        self.send(requests).await?;
        self.replies().await
    }

    /// Sends requests without waiting for their replies, or for earlier ones.
    pub(crate) async fn send(&mut self, requests: &[&[&str]]) -> Result<(), LinkError> {
        let mut bytes = BytesMut::new();
        for words in requests {
            let words = words
                .iter()
                .map(|word| Bytes::copy_from_slice(word.as_bytes()));
            encode(&Frame::command(words), Protocol::Resp2, &mut bytes);
        }
        self.stream.write_all(&bytes).await?;
        self.owed += requests.len();
        Ok(self.stream.flush().await?)
    }

    /// Waits for all replies that are still to come.
    pub(crate) async fn replies(&mut self) -> Result<Vec<Frame>, LinkError> {
        let mut replies = Vec::with_capacity(self.owed);
        while self.owed > 0 {
            replies.push(self.reply().await?);
        }
        Ok(replies)
    }

    /// Waits for the next reply. Cancelling this loses nothing.
    pub(crate) async fn reply(&mut self) -> Result<Frame, LinkError> {
        loop {
            if let Some(reply) = self.decoder.decode(&mut self.buffer)? {
                self.owed = self.owed.saturating_sub(1);
                return Ok(reply);
            }
            self.read().await?;
        }
    }

    /// Waits until an idle connection ends. Any incoming message counts as its end.
    pub(crate) async fn end(&mut self) -> LinkError {
        loop {
            match self.decoder.decode(&mut self.buffer) {
                Ok(None) => {}
                Ok(Some(said)) => {
                    let text = said.as_error().or_else(|| said.as_text());
                    return LinkError::Unasked(text.map(shown).unwrap_or_default());
                }
                Err(error) => return error.into(),
            }
            if let Err(error) = self.read().await {
                return error;
            }
        }
    }

    async fn read(&mut self) -> Result<(), LinkError> {
        self.buffer.reserve(CHUNK);
        match self.stream.read_buf(&mut self.buffer).await? {
            0 => Err(LinkError::Closed),
            _ => Ok(()),
        }
    }
}

/// Reads the agent's current passwords, which may have changed. The first is the preferred one.
pub(crate) fn passwords(users: &Path) -> Result<Vec<String>, LinkError> {
    let path = users.join(USER);
    let text =
        fs::read_to_string(&path).map_err(|source| LinkError::Unreadable { path, source })?;
    Ok(duke_proof::passwords(&text).map(str::to_owned).collect())
}

/// The error for a peer that failed the authentication.
fn refused(reply: &Frame) -> LinkError {
    let told = reply.as_error().map(shown);
    LinkError::Refused(
        told.unwrap_or_else(|| "the peer does not know the agent's password".to_owned()),
    )
}

/// A peer's text without control characters, and shortened for logs and responses.
pub(crate) fn shown(text: &Bytes) -> String {
    String::from_utf8_lossy(text)
        .chars()
        .filter(|character| !character.is_control())
        .take(TEXT_MAX)
        .collect()
}

/// The real network. Unit tests replace it with in-memory connections, which work with a paused clock.
#[cfg(not(test))]
mod network {
    use std::io;
    use std::net::{SocketAddr, ToSocketAddrs as _};

    use tokio::net::{TcpStream, UnixStream};
    use tokio::sync::Mutex;
    use tokio::task::spawn_blocking;

    use super::Transport;

    /// Allows one DNS lookup at a time. A lookup blocks a thread and cannot be cancelled, so during a DNS outage they would queue
    /// ahead of all disk work, including the server's start.
    static LOOK_UP: Mutex<()> = Mutex::const_new(());

    /// Connects to `HOST:PORT`, or to a socket by its path.
    pub(super) async fn dial(address: &str) -> io::Result<Box<dyn Transport>> {
        if address.starts_with('/') {
            return Ok(Box::new(UnixStream::connect(address).await?));
        }
        let stream = TcpStream::connect(look_up(address).await?.as_slice()).await?;
        stream.set_nodelay(true)?;
        Ok(Box::new(stream))
    }

    async fn look_up(address: &str) -> io::Result<Vec<SocketAddr>> {
        if let Ok(address) = address.parse() {
            return Ok(vec![address]);
        }
        let (turn, name) = (LOOK_UP.lock().await, address.to_owned());
        let found = spawn_blocking(move || {
            let _turn = turn;
            name.to_socket_addrs()
        });
        Ok(found.await??.collect())
    }
}
