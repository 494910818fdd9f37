//! Finds a replica and the offset at which to follow it. The archiver never follows a master or requests a snapshot.

use std::time::Duration;

use pipeline_mover_api::{Cause, Failure, Position, archive::Config};
use tokio::time::sleep;
use tracing::warn;

use crate::client::{Client, Info, Psync};
use crate::group::{self, broken};
use crate::timeline::Timeline;

/// Before a gap is accepted, the Service gets this many chances to select a replica that can continue the archive.
const RETRIES: u32 = 10;
const RETRY_PAUSE: Duration = Duration::from_millis(200);

/// Where a connection's stream begins.
pub(super) struct Start {
    pub(super) position: Position,
    pub(super) parent: Option<Position>,
}

pub(super) async fn to_replica(
    config: &Config,
    timeline: &Timeline,
) -> Result<(Client, Start), Failure> {
    let mut retries = 0..RETRIES;
    loop {
        let (mut client, info) = group::connect(&config.replicas, &config.group).await?;
        let (mut start, oldest) =
            backlog(&info).ok_or_else(|| no_replica("No replica is in sync with a master"))?;
        match timeline.resume_offset(&start.position.history, start.parent.as_ref()) {
            Some(offset) if offset > start.position.offset => {
                return Err(no_replica("The replica is behind the archive"));
            }
            Some(offset) if offset >= oldest => start.position.offset = offset,
            _ if timeline.runs.is_empty() => {}
            _ if retries.next().is_some() => {
                sleep(RETRY_PAUSE).await;
                continue;
            }
            _ => warn!(
                "no replica's backlog continues the archive, so it has a gap until the next backup"
            ),
        }
        let Position { history, offset } = &start.position;
        client
            .call(&["REPLCONF", "capa", "eof", "capa", "psync2"])
            .await
            .map_err(broken)?;
        return match client
            .psync(history, offset.cast_signed() + 1)
            .await
            .map_err(broken)?
        {
            // A server that was promoted since INFO has a new replication ID.
            Psync::Continue {
                history: Some(current),
            } if current == *history => Ok((client, start)),
            Psync::Continue { .. } | Psync::Full { .. } => {
                Err(no_replica("The replica's role or backlog changed"))
            }
        };
    }
}

/// A synced replica's current position, and the oldest offset from which it can continue.
fn backlog(info: &Info) -> Option<(Start, u64)> {
    // These two fields count from one, and the first is -1 without a parent.
    let before = |field| info.number(field)?.checked_sub(1);
    let (branch, oldest) = (
        before("second_repl_offset"),
        before("repl_backlog_first_byte_offset")?,
    );
    let position = |field, offset: Option<u64>| {
        Some(Position {
            history: info.get(field)?.to_owned(),
            offset: offset?,
        })
    };
    let start = Start {
        position: position("master_replid", info.number("master_repl_offset"))?,
        parent: position("master_replid2", branch),
    };
    info.is_synced_replica().then_some((start, oldest))
}

fn no_replica(message: &str) -> Failure {
    Failure::new(Cause::NoReplica, message)
}
