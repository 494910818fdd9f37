//! Feeds every write since the start of an undo's period to [`Damage`]: first from the archive, then from the master itself.
//!
//! It also paces a large repair, so that the archiver keeps up with it.

use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail, ensure};
use duke_resp::cluster_nodes;
use jiff::Timestamp;
use pipeline_mover_api::Position;
use pipeline_mover_api::session::Live;
use tokio::time::sleep;

use super::damage::Damage;
use crate::changes::archive::Archive;
use crate::changes::{Decoder, UNDO_CHANNEL, marker_key};
use crate::client::{Info, Psync};
use crate::connection::Connection;
use crate::group;
use crate::key_slot::SlotSet;
use crate::session::Session;
use crate::shard::{is_shard, own_slots};
use crate::store::Store;

/// How long to wait for the archive to catch up. It exceeds the archiver's longest interval.
const ARCHIVE_WAIT_MAX: Duration = Duration::from_secs(90);
const ARCHIVE_POLL: Duration = Duration::from_millis(100);
/// The minimum amount to write between two waits for the archiver. It spans several full segments, which the archiver
/// stores without waiting for its interval.
const STRETCH_BYTES_MIN: u64 = 16 << 20;
const ATTACH_ATTEMPTS: u32 = 5;
pub(super) const GAP: &str = "the archive has a gap since then, so it cannot show which keys were written. \
    See kubectl pipeline backups, and restore a copy or use restore --in-place";

pub(super) fn position_of(info: &Info) -> Result<Position> {
    let position = info
        .get("master_replid")
        .zip(info.number("master_repl_offset"));
    let (history, offset) = position.context("the master reports no replication offset")?;
    let history = history.to_owned();
    Ok(Position { history, offset })
}

/// Opens the archive once it holds every write that the master has accepted so far.
pub(super) async fn current_archive<'a>(
    store: &'a Store,
    master: &mut Connection,
    session: &mut Session,
) -> Result<Archive<'a>> {
    let mut present = position_of(&master.info("replication").await?)?;
    // The archiver stores heartbeats only once a minute, but stores any other command at its next interval.
    if is_shard(&master.info("cluster").await?) {
        // A time is recoverable only once every archive has something later.
        present.offset += u64::from(write_marker(master).await?);
    } else {
        master.call(&["PUBLISH", UNDO_CHANNEL, ""]).await?;
    }
    archive_with(store, &present, session).await
}

/// Adds a write without an effect to a shard's stream. Returns false if the master refuses it, as a full one does.
async fn write_marker(master: &mut Connection) -> Result<bool> {
    let nodes = master.text(&["CLUSTER", "NODES"]).await?;
    let slots = own_slots(&cluster_nodes::parse(&nodes).unwrap_or_default());
    let slot = SlotSet::parse(&slots.unwrap_or_default())?.first();
    let key = marker_key(slot.context("the master has no slots")?, "");
    master.queue(&["MULTI"]);
    master.queue(&["SET", &key, ""]);
    master.queue(&["UNLINK", &key]);
    master.queue(&["EXEC"]);
    let replies = master.exchange().await?;
    Ok(replies.iter().all(|it| it.as_error().is_none()))
}

/// Opens the archive once it reaches a position.
async fn archive_with<'a>(
    store: &'a Store,
    position: &Position,
    session: &mut Session,
) -> Result<Archive<'a>> {
    let begun = Instant::now();
    loop {
        let archive = Archive::open(store).await?;
        if archive
            .timeline
            .runs
            .iter()
            .any(|run| run.contains(position))
        {
            return Ok(archive);
        }
        ensure!(
            begun.elapsed() < ARCHIVE_WAIT_MAX,
            "the archive does not reach the master's latest writes; see the condition Archiving"
        );
        session
            .progress("waiting for the archive to catch up".to_owned())
            .await;
        sleep(ARCHIVE_POLL.max(begun.elapsed() / 10)).await;
    }
}

/// Keeps a large repair from outrunning the archiver, which would leave a gap once the backlog overflows.
pub(super) struct Pacer<'a> {
    store: &'a Store,
    /// What the archive has to reach before the next stretch is written. `None` if the group is not being archived.
    checkpoint: Option<Position>,
}

impl<'a> Pacer<'a> {
    pub(super) async fn new(store: &'a Store, master: &mut Connection) -> Result<Self> {
        let present = position_of(&master.info("replication").await?)?;
        let end = Archive::open(store).await.ok().and_then(|it| it.end());
        let is_archived = end.is_some_and(|end| end.history == present.history);
        Ok(Self {
            store,
            checkpoint: is_archived.then_some(present),
        })
    }

    /// Waits for the archiver if the repair is too far ahead of it. Call this after each transaction.
    pub(super) async fn pace(
        &mut self,
        master: &mut Connection,
        session: &mut Session,
    ) -> Result<()> {
        let Some(checkpoint) = &self.checkpoint else {
            return Ok(());
        };
        let info = master.info("replication").await?;
        let present = position_of(&info)?;
        let stretch = (info.number("repl_backlog_size").unwrap_or(0) / 4).max(STRETCH_BYTES_MIN);
        if present.offset > checkpoint.offset + stretch {
            // Finishing the repair matters more than an archiver that has stopped.
            let keeps_up = archive_with(self.store, checkpoint, session).await.is_ok();
            self.checkpoint = keeps_up.then_some(present);
        }
        Ok(())
    }
}

pub(super) struct Follower<'a> {
    decoder: Decoder,
    /// The replication ID at the decoder's offset.
    history: String,
    pub(super) damage: Damage<'a>,
}

impl<'a> Follower<'a> {
    /// Starts at the beginning of the period, where the stream has selected `database`.
    pub(super) fn new(scratch: Connection, database: u32, damage: Damage<'a>) -> Self {
        let mut decoder = Decoder::new(scratch);
        decoder.seek(damage.start.offset, Some(database));
        Self {
            decoder,
            history: damage.start.history.clone(),
            damage,
        }
    }

    /// Reads the archive up to a position.
    pub(super) async fn read(
        &mut self,
        archive: &Archive<'_>,
        to: &Position,
        session: &mut Session,
    ) -> Result<()> {
        let from = Position {
            history: self.history.clone(),
            offset: self.decoder.offset,
        };
        for leg in archive.legs(&from, to).context(GAP)? {
            let mut reader = archive.read(&leg).await?;
            while let Some(piece) = reader.next().await? {
                let mut input = piece.bytes();
                while self.decoder.advance(&mut input).await? {
                    self.damage
                        .record(&self.decoder, piece.time_at(self.decoder.offset))?;
                }
                let time = piece.time_at(self.decoder.offset);
                session
                    .progress(format!("reading the archive at {time:.0}"))
                    .await;
            }
        }
        self.history.clone_from(&to.history);
        Ok(())
    }

    /// Continues with the master's replication stream. If its backlog does not reach back far enough, reads more of the archive.
    pub(super) async fn attach(
        &mut self,
        live: &Live,
        store: &Store,
        master: &mut Connection,
        session: &mut Session,
    ) -> Result<Connection> {
        for _ in 0..ATTACH_ATTEMPTS {
            let (mut client, info) = Box::pin(group::connect(&live.master, &live.group)).await?;
            let next = self.decoder.offset + 1;
            // A request that the backlog cannot serve would make the master fork for a full sync.
            let oldest = info.number("repl_backlog_first_byte_offset");
            if position_of(&info)?.history == self.history
                && oldest.is_some_and(|oldest| (1..=next).contains(&oldest))
                && let Psync::Continue { .. } =
                    client.psync(&self.history, next.cast_signed()).await?
            {
                return Ok(client.into());
            }
            drop(client);
            let archive = current_archive(store, master, session).await?;
            self.read(&archive, &archive.end().context(GAP)?, session)
                .await?;
        }
        bail!(
            "the master's backlog does not reach back to the end of the archive; raise repl-backlog-size"
        )
    }

    /// Reads the master's stream up to a position.
    pub(super) async fn catch_up(&mut self, stream: &mut Connection, to: &Position) -> Result<()> {
        ensure!(to.history == self.history, "the master has changed");
        // Offset 0 keeps the connection alive without confirming any write.
        stream.queue(&["REPLCONF", "ACK", "0"]);
        stream.flush().await?;
        while self.decoder.offset < to.offset {
            if stream.input.is_empty() {
                stream.fill().await.context("following the master")?;
            }
            let (mut input, now) = (&stream.input[..], Timestamp::now());
            while self.decoder.advance(&mut input).await? {
                self.damage.record(&self.decoder, now)?;
            }
            stream.input.clear();
        }
        Ok(())
    }
}
