//! Samples the replication stream, to find the key patterns that are written most.
//!
//! Each sample continues from the server's current offset, so no server forks. The connection acknowledges nothing, and ends
//! with the sample, so no server waits long for it at shutdown.

use anyhow::Result;
use pipeline_mover_api::Position;
use pipeline_mover_api::patterns::Patterns;
use pipeline_mover_api::usage::Servers;
use tokio::io::AsyncReadExt as _;
use tokio::time::{Instant, timeout_at};

use crate::archive::sources::replicate;
use crate::backup::snapshot;
use crate::changes::Decoder;
use crate::client::Client;
use crate::group;

/// A sample ends early after this many writes or bytes, which bounds its cost for the server.
const WRITES_MAX: u64 = 10_000;
const BYTES_MAX: usize = 8 << 20;
const READ_BYTES: usize = 64 << 10;
const PATTERNS_MAX: usize = 200;

/// The writes until `end`, scaled to a thousand seconds. `None` if no suitable server has a backlog.
pub(super) async fn sample(
    servers: &Servers,
    decoder: &mut Decoder,
    end: Instant,
) -> Result<Option<Vec<(Vec<u8>, u64)>>> {
    let Ok(Some((mut client, begun))) = timeout_at(end, Box::pin(attach(servers))).await else {
        return Ok(None);
    };
    decoder.restart();
    let (mut patterns, mut writes, mut bytes) = (Patterns::default(), 0, 0);
    loop {
        let mut input = &client.buffer[..];
        bytes += input.len();
        while decoder.advance(&mut input).await? {
            writes += 1;
            for key in &decoder.keys {
                patterns.add_key(decoder.command().word(key.word), &1_u64);
            }
        }
        client.buffer.clear();
        client.buffer.reserve(READ_BYTES);
        if writes >= WRITES_MAX || bytes >= BYTES_MAX || Instant::now() >= end {
            break;
        }
        let read = timeout_at(end, client.stream.read_buf(&mut client.buffer)).await;
        if !matches!(read, Ok(Ok(1..))) {
            break;
        }
    }
    let micros = u64::try_from(begun.elapsed().as_micros())?.max(1);
    let scale = |(pattern, count): (Vec<u8>, u64)| (pattern, count * 1_000_000_000 / micros);
    let found = patterns.heaviest(PATTERNS_MAX).into_iter();
    Ok(Some(found.map(scale).collect()))
}

/// Starts replicating from a server's current offset. Returns the connection and the time at which the sample begins.
async fn attach(servers: &Servers) -> Option<(Client, Instant)> {
    let found = match &servers.replicas {
        Some(replicas) => snapshot::replica(replicas, &servers.group).await,
        None => group::connect(&servers.master, &servers.group).await,
    };
    let ((mut client, info), begun) = (found.ok()?, Instant::now());
    // Without a backlog, the server would answer with a full sync.
    info.number("repl_backlog_active").filter(|it| *it == 1)?;
    // A master would count the connection as a replica for `min-replicas-to-write`.
    if info.is_master() && info.get("min_slaves_good_slaves").is_some() {
        return None;
    }
    let position = Position {
        history: info.get("master_replid")?.to_owned(),
        offset: info.number("master_repl_offset")?,
    };
    replicate(&mut client, &position).await.ok()?;
    Some((client, begun))
}
