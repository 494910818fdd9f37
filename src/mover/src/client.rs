//! A connection to a server or Sentinel: TLS, login, commands and the start of replication.

use std::ops::Deref;
use std::time::Duration;
use std::{fs, io};

use bytes::BytesMut;
use duke_resp::{Frame, ReplyDecoder, ReplyLimit, encode_command, info};
use pipeline_mover_api::connection::Access;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::secret;
use crate::tls::{self, Stream};

/// The limit for connecting, for a TLS handshake and for a command.
const TIMEOUT: Duration = Duration::from_secs(5);
/// The longest silence on a replication connection: the servers' default `repl-timeout`.
pub(crate) const REPLICATION_TIMEOUT: Duration = Duration::from_mins(1);
const LINE_BYTES_MAX: usize = 4096;
const READ_BYTES: usize = 16 * 1024;

#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error("{0}")]
    Unreachable(String),
    #[error("TLS failed: {0}")]
    Tls(String),
    #[error("login failed: {0}")]
    Login(String),
    #[error("{command} failed: {reply}")]
    Refused { command: String, reply: String },
    #[error("unexpected reply: {0}")]
    Protocol(String),
}

impl Error {
    fn timed_out() -> Self {
        Self::Unreachable("timed out".to_owned())
    }

    fn from_reply(command: &str, reply: &str) -> Self {
        // The reply to an unknown command repeats its arguments, which may include a password.
        let reply = reply
            .split(", with args")
            .next()
            .unwrap_or(reply)
            .to_owned();
        if reply.starts_with("NOAUTH") || reply.starts_with("WRONGPASS") {
            return Self::Login(reply);
        }
        let command = command.to_owned();
        Self::Refused { command, reply }
    }
}

impl From<io::Error> for Error {
    fn from(error: io::Error) -> Self {
        // In TLS 1.3, a server rejects a client certificate only after the handshake.
        match error.downcast::<rustls::Error>() {
            Ok(error) => Self::Tls(error.to_string()),
            Err(error) => Self::Unreachable(error.to_string()),
        }
    }
}

/// The reply to `PSYNC`.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) enum Psync {
    /// A snapshot at this position follows.
    Full { history: String, offset: u64 },
    /// The stream follows. Only a replica that announced `psync2` is sent the replication ID.
    Continue { history: Option<String> },
}

/// After an error other than [`Error::Refused`], or a cancelled call, the connection must be dropped.
pub(crate) struct Client {
    pub(crate) stream: Stream,
    /// Bytes that were received but not yet consumed.
    pub(crate) buffer: BytesMut,
}

impl Client {
    /// Connects to `host:port` and logs in.
    pub(crate) async fn connect(address: &str, access: &Access) -> Result<Self, Error> {
        let tcp = timeout(TIMEOUT, TcpStream::connect(address)).await;
        let tcp = tcp.map_err(|_| Error::timed_out())??;
        tcp.set_nodelay(true)?;
        let stream: Stream = match &access.tls {
            None => Box::new(tcp),
            Some(settings) => {
                let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
                let handshake = tls::connect(tcp, host.trim_matches(['[', ']']), settings);
                timeout(TIMEOUT, Box::pin(handshake))
                    .await
                    .map_err(|_| Error::Tls("the handshake timed out".to_owned()))?
                    .map_err(|error| Error::Tls(format!("{error:#}")))?
            }
        };
        let buffer = BytesMut::new();
        let mut client = Self { stream, buffer };
        if !access.password_files.is_empty() {
            client.log_in(access).await?;
        }
        // Applications that exhaust `maxmemory-clients` must not cost the mover its connection.
        match client.call(&["CLIENT", "NO-EVICT", "ON"]).await {
            Ok(_) | Err(Error::Refused { .. } | Error::Login(_)) => Ok(client),
            Err(error) => Err(error),
        }
    }

    async fn log_in(&mut self, access: &Access) -> Result<(), Error> {
        let file = access.username_file.as_ref();
        let username = file.and_then(|file| fs::read_to_string(file).ok());
        let username = username.as_deref().or(access.username.as_deref());
        let username = username.map(str::trim).filter(|name| !name.is_empty());
        let mut refusal = "the Secret contains no password".to_owned();
        for password in secret::passwords(&access.password_files) {
            let mut words = vec![b"AUTH".as_slice()];
            words.extend(username.map(str::as_bytes));
            words.push(&password);
            self.write(&words).await?;
            match self.reply("AUTH").await {
                Err(Error::Login(reply) | Error::Refused { reply, .. }) => refusal = reply,
                other => return other.map(drop),
            }
        }
        Err(Error::Login(refusal))
    }

    pub(crate) async fn call(&mut self, words: &[&str]) -> Result<Frame, Error> {
        self.send(words).await?;
        self.reply(words.first().unwrap_or(&"")).await
    }

    /// Sends a command without waiting for a reply.
    pub(crate) async fn send(&mut self, words: &[&str]) -> Result<(), Error> {
        self.write(words).await
    }

    async fn write(&mut self, words: &[impl AsRef<[u8]> + Sync]) -> Result<(), Error> {
        let mut bytes = BytesMut::new();
        encode_command(words, &mut bytes);
        self.stream.write_all(&bytes).await?;
        Ok(self.stream.flush().await?)
    }

    /// Reads the reply to the oldest unanswered command.
    pub(crate) async fn reply(&mut self, command: &str) -> Result<Frame, Error> {
        let mut decoder = ReplyDecoder::new(ReplyLimit::default());
        loop {
            match decoder.decode(&mut self.buffer) {
                Ok(Some(Frame::Error(reply))) => {
                    return Err(Error::from_reply(command, &String::from_utf8_lossy(&reply)));
                }
                Ok(Some(frame)) => return Ok(frame),
                Ok(None) => self.fill(TIMEOUT).await?,
                Err(error) => return Err(Error::Protocol(error.to_string())),
            }
        }
    }

    async fn fill(&mut self, limit: Duration) -> Result<(), Error> {
        self.buffer.reserve(READ_BYTES);
        let read = timeout(limit, self.stream.read_buf(&mut self.buffer)).await;
        match read.map_err(|_| Error::timed_out())?? {
            0 => Err(Error::Unreachable("the connection was closed".to_owned())),
            _ => Ok(()),
        }
    }

    /// The default sections of `INFO`.
    pub(crate) async fn info(&mut self) -> Result<Info, Error> {
        Info::from_reply(&self.call(&["INFO"]).await?)
    }

    /// Reads a line, skipping the newlines that a master sends while it prepares a snapshot.
    pub(crate) async fn line(&mut self) -> Result<String, Error> {
        loop {
            if let Some(end) = self.buffer.iter().position(|byte| *byte == b'\n') {
                let line = self.buffer.split_to(end + 1);
                if !line.trim_ascii().is_empty() {
                    return Ok(String::from_utf8_lossy(line.trim_ascii()).into_owned());
                }
            } else if self.buffer.len() > LINE_BYTES_MAX {
                return Err(Error::Protocol("a line is too long".to_owned()));
            } else {
                self.fill(REPLICATION_TIMEOUT).await?;
            }
        }
    }

    /// Starts replication. `offset` is that of the first missing byte.
    pub(crate) async fn psync(&mut self, history: &str, offset: i64) -> Result<Psync, Error> {
        self.send(&["PSYNC", history, &offset.to_string()]).await?;
        let line = self.line().await?;
        if let Some(reply) = line.strip_prefix('-') {
            return Err(Error::from_reply("PSYNC", reply));
        }
        let mut words = line.split(' ');
        let (kind, history) = (words.next(), words.next().map(str::to_owned));
        match (kind, history, words.next().map(str::parse)) {
            (Some("+FULLRESYNC"), Some(history), Some(Ok(offset))) => {
                Ok(Psync::Full { history, offset })
            }
            (Some("+CONTINUE"), history, None) => Ok(Psync::Continue { history }),
            _ => Err(Error::Protocol(line)),
        }
    }
}

/// A reply to `INFO`, whose [`number`](Self::number) distinguishes an absent field from zero.
#[derive(Clone, Debug, Default)]
pub(crate) struct Info(info::Info);

impl Info {
    pub(crate) fn from_reply(reply: &Frame) -> Result<Self, Error> {
        let text = reply.as_text();
        let text = text.ok_or_else(|| Error::Protocol("INFO is not text".to_owned()))?;
        Ok(Self::parse(&String::from_utf8_lossy(text)))
    }

    pub(crate) fn parse(text: &str) -> Self {
        Self(info::Info::parse(text))
    }

    pub(crate) fn number(&self, name: &str) -> Option<u64> {
        self.get(name)?.parse().ok()
    }
}

impl Deref for Info {
    type Target = info::Info;

    fn deref(&self) -> &Self::Target {
        &self.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_does_not_repeat_the_arguments() {
        let reply = "ERR unknown command 'AUTH', with args beginning with: 'secret'";
        let error = Error::from_reply("AUTH", reply).to_string();
        assert_eq!(error, "AUTH failed: ERR unknown command 'AUTH'");
    }
}
