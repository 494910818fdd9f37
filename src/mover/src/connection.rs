//! A connection for copying keys, with binary arguments, pipelining, and replies as large as the largest key.

use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use bytes::BytesMut;
use duke_resp::{Frame, ReplyDecoder, ReplyLimit, encode_command};
use pipeline_mover_api::connection::Access;
use pipeline_mover_api::session::Live;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::time::timeout;

use crate::client::{Client, Info};
use crate::group;
use crate::tls::Stream;

/// A server is silent for seconds while it serialises or loads a large key.
const SILENCE_MAX: Duration = Duration::from_mins(2);
const READ_BYTES: usize = 64 << 10;

/// After a failed or cancelled call, the connection must be dropped.
pub(crate) struct Connection {
    stream: Stream,
    /// Bytes that were received but not yet consumed.
    pub(crate) input: BytesMut,
    output: BytesMut,
    unanswered: usize,
}

impl From<Client> for Connection {
    fn from(client: Client) -> Self {
        Self {
            input: client.buffer,
            ..Self::new(client.stream)
        }
    }
}

/// The credentials with which the group's applications log in.
pub(crate) fn client_access(live: &Live) -> Access {
    Access {
        password_files: live.password_files.clone(),
        tls: live.group.tls_folder.as_deref().and_then(group::client_tls),
        ..Access::default()
    }
}

impl Connection {
    pub(crate) fn new(stream: Stream) -> Self {
        Self {
            stream,
            input: BytesMut::new(),
            output: BytesMut::new(),
            unanswered: 0,
        }
    }

    /// Logs in to the group's master as an application.
    pub(crate) async fn to_master(live: &Live) -> Result<Self> {
        let mut master = Self::to_service(live).await?;
        ensure!(
            master.info("replication").await?.is_master(),
            "{} is not the master; try again after the failover",
            live.master.host
        );
        Ok(master)
    }

    /// Like [`Self::to_master`], but accepts the server behind the master's Service in any role.
    pub(crate) async fn to_service(live: &Live) -> Result<Self> {
        let (access, service) = (client_access(live), &live.master);
        let port = if access.tls.is_some() {
            service.tls_port
        } else {
            service.port
        };
        let address = format!("{}:{port}", service.host);
        let client = Box::pin(Client::connect(&address, &access)).await;
        Ok(client
            .with_context(|| format!("connecting to {address}"))?
            .into())
    }

    /// Adds a command to the pipeline.
    pub(crate) fn queue(&mut self, words: &[impl AsRef<[u8]>]) {
        encode_command(words, &mut self.output);
        self.unanswered += 1;
    }

    /// Sends the pipeline without waiting for replies.
    pub(crate) async fn flush(&mut self) -> Result<()> {
        let write = async {
            self.stream.write_all_buf(&mut self.output).await?;
            self.stream.flush().await
        };
        let sent = timeout(SILENCE_MAX, write).await;
        Ok(sent.context("the server stopped reading")??)
    }

    /// Receives more into [`Self::input`].
    pub(crate) async fn fill(&mut self) -> Result<()> {
        self.input.reserve(READ_BYTES);
        let read = timeout(SILENCE_MAX, self.stream.read_buf(&mut self.input)).await;
        let length = read.context("the server stopped responding")??;
        ensure!(length > 0, "the server closed the connection");
        Ok(())
    }

    /// Sends the pipeline, and returns all of its replies, including errors.
    pub(crate) async fn exchange(&mut self) -> Result<Vec<Frame>> {
        self.flush().await?;
        let mut decoder = ReplyDecoder::new(ReplyLimit {
            reply_bytes: usize::MAX / 2,
            ..ReplyLimit::default()
        });
        let count = std::mem::take(&mut self.unanswered);
        let mut replies = Vec::with_capacity(count);
        while replies.len() < count {
            match decoder.decode(&mut self.input)? {
                Some(reply) => replies.push(reply),
                None => self.fill().await?,
            }
        }
        Ok(replies)
    }

    /// Like [`Self::exchange`], but fails if a command did.
    pub(crate) async fn replies(&mut self) -> Result<Vec<Frame>> {
        let replies = self.exchange().await?;
        if let Some(error) = replies.iter().find_map(Frame::as_error) {
            bail!("the server replied: {}", String::from_utf8_lossy(error));
        }
        Ok(replies)
    }

    /// Runs a command after those in the pipeline, and returns its reply.
    pub(crate) async fn call(&mut self, words: &[impl AsRef<[u8]>]) -> Result<Frame> {
        self.queue(words);
        self.replies().await?.pop().context("a reply is missing")
    }

    /// Like [`Self::call`], for a reply that is text.
    pub(crate) async fn text(&mut self, words: &[&str]) -> Result<String> {
        let reply = self.call(words).await?;
        let text = reply.as_text().context("a reply is not text")?;
        Ok(String::from_utf8_lossy(text).into_owned())
    }

    pub(crate) async fn info(&mut self, section: &str) -> Result<Info> {
        Ok(Info::parse(&self.text(&["INFO", section]).await?))
    }
}
