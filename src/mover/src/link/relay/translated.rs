//! Translates the replication stream of Redis 7.4 or later for a Valkey server while relaying it. The offsets stay those of
//! the source.

use std::convert::Infallible;
use std::time::Duration;

use anyhow::Context as _;
use pipeline_mover_api::RdbFormat;
use pipeline_mover_translate::{Commands, Snapshot, Valkey};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::time::sleep;

use super::{Relay, send};
use crate::client::Info;
use crate::translation;

/// Small, because compressed input can grow a hundredfold.
const BUFFER_BYTES: usize = 64 * 1024;
const LOAD_POLL: Duration = Duration::from_millis(10);

pub(super) struct Translation {
    valkey: Valkey,
    /// The snapshot of a full sync, and the mark that ends it for the server.
    snapshot: Option<(Snapshot, String)>,
}

impl Translation {
    /// Returns `None` if a server with this `REPLCONF version` needs no translation of the source's stream.
    pub(super) fn new(version: Option<&str>, source: &Info) -> Option<Self> {
        // Valkey reports itself as Redis 7.2 here.
        let written = RdbFormat::of_release(false, source.get("redis_version")?);
        Some(Self {
            valkey: translation::target(version, written)?,
            snapshot: None,
        })
    }

    /// Takes the source's announcement of a snapshot, and returns the one for the server.
    pub(super) fn announce(&mut self, announcement: &str) -> anyhow::Result<String> {
        let mark = translation::end_mark();
        let translated = format!("$EOF:{mark}");
        self.snapshot = Some((Snapshot::transfer(announcement, self.valkey)?, mark));
        Ok(translated)
    }
}

impl Relay<'_> {
    pub(super) async fn translate(
        &self,
        translation: Translation,
        mut source: impl AsyncRead + Unpin,
        mut server: impl AsyncWrite + Unpin,
    ) -> anyhow::Result<Infallible> {
        let (mut buffer, mut output) = (vec![0; BUFFER_BYTES], Vec::new());
        let mut unread = 0..0;
        if let Some((mut snapshot, mark)) = translation.snapshot {
            let mut has_ended = false;
            while !has_ended {
                let length = self.read(&mut source, &mut buffer).await?;
                let mut input = &buffer[..length];
                has_ended = snapshot.push(&mut input, &mut output)?;
                unread = length - input.len()..length;
                if has_ended {
                    output.extend_from_slice(mark.as_bytes());
                }
                flush(&mut server, &mut output).await?;
            }
            while self.is_syncing() {
                sleep(LOAD_POLL).await;
            }
        }
        let mut commands = Commands::aligned(translation.valkey);
        loop {
            let translated = commands.push(&buffer[unread], &mut output);
            let sent = flush(&mut server, &mut output).await?;
            self.link.state().relay(self.peer, sent);
            translated?;
            unread = 0..self.read(&mut source, &mut buffer).await?;
        }
    }
}

/// Sends and clears `output`, and returns the number of bytes sent.
async fn flush(
    server: &mut (impl AsyncWrite + Unpin),
    output: &mut Vec<u8>,
) -> anyhow::Result<u64> {
    let length = output.len() as u64;
    send(server, output)
        .await
        .context("writing to the server")?;
    output.clear();
    output.shrink_to(4 * BUFFER_BYTES);
    Ok(length)
}
