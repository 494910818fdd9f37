//! Copies keys from the scratch server, which holds the earlier state, to the master with `DUMP` and `RESTORE`, and deletes keys
//! there. Undos and rollbacks both use it.
//!
//! It writes in small batches, because a transaction blocks the master's other clients. On a shard, the keys of a command or
//! transaction must share a hash slot, so an undo splits each batch by slot and a rollback uses no transactions.

use std::num::NonZeroUsize;
use std::sync::Arc;

use anyhow::{Context as _, Result, bail, ensure};
use bytes::Bytes;
use duke_resp::Frame;
use pipeline_mover_api::session::{Counts, Event};

use super::damage::Name;
use crate::changes::command::quote;
use crate::changes::{UNDO_CHANNEL, marker_key};
use crate::client::Info;
use crate::connection::Connection;
use crate::key_slot::slot_of;
use crate::session::Session;
use crate::shard::is_shard;

/// The maximum number of keys in a transaction. A transaction blocks the master's other clients, so it is kept short.
pub(super) const BATCH_KEYS: usize = 500;
const BATCH_BYTES: u64 = 1 << 20;
/// How long each batch waits for the replicas, which keeps their buffers on the master from overflowing.
const REPLICA_WAIT_MILLIS: &str = "1000";

/// A key to copy or delete.
pub(super) struct Item {
    pub(super) name: Name,
    /// Shared by adjacent items that must be written in one transaction.
    pub(super) unit: Option<NonZeroUsize>,
    /// Its memory in the scratch server. `None` if it is absent or has expired there.
    pub(super) bytes: Option<u64>,
}

impl Item {
    pub(super) fn joins(&self, other: &Self) -> bool {
        self.unit.is_some() && self.unit == other.unit
    }

    pub(super) fn slot(&self) -> u16 {
        slot_of(&self.name.1)
    }
}

/// A key's earlier state.
#[derive(Clone)]
pub(super) struct Value<'a> {
    pub(super) item: &'a Item,
    /// The output of `DUMP`. `None` deletes the key.
    payload: Option<Bytes>,
    /// The expiry time in milliseconds, or 0.
    deadline: i64,
}

/// The databases in which a server has keys.
pub(super) async fn databases(server: &mut Connection) -> Result<Vec<u32>> {
    let text = server.text(&["INFO", "keyspace"]).await?;
    let number = |line: &str| line.strip_prefix("db")?.split_once(':')?.0.parse().ok();
    Ok(text.lines().filter_map(number).collect())
}

pub(super) async fn select(server: &mut Connection, database: u32) -> Result<()> {
    server
        .call(&["SELECT", &database.to_string()])
        .await
        .map(drop)
}

/// An iteration over the keys of the selected database.
pub(super) struct Scan {
    cursor: Option<Bytes>,
}

impl Scan {
    pub(super) fn new() -> Self {
        Self {
            cursor: Some(Bytes::from_static(b"0")),
        }
    }

    pub(super) async fn next(&mut self, server: &mut Connection) -> Result<Option<Vec<Vec<u8>>>> {
        let Some(cursor) = self.cursor.take() else {
            return Ok(None);
        };
        let count = BATCH_KEYS.to_string();
        let words = [b"SCAN".as_slice(), &cursor, b"COUNT", count.as_bytes()];
        let reply = server.call(&words).await?;
        let Some([Frame::Bulk(cursor), Frame::Array(keys)]) = reply.as_array() else {
            bail!("unexpected reply to SCAN");
        };
        self.cursor = (cursor != "0").then(|| cursor.clone());
        let keys = keys.iter().filter_map(Frame::as_text);
        Ok(Some(keys.map(|key| key.to_vec()).collect()))
    }
}

/// Whether each key exists in the selected database.
pub(super) async fn exist(server: &mut Connection, keys: &[impl AsRef<[u8]>]) -> Result<Vec<bool>> {
    for key in keys {
        server.queue(&[b"EXISTS".as_slice(), key.as_ref()]);
    }
    let replies = server.replies().await?;
    Ok(replies
        .iter()
        .map(|it| it.as_integer() == Some(1))
        .collect())
}

/// Looks keys up in the scratch server's selected database.
pub(super) async fn measure(
    scratch: &mut Connection,
    database: u32,
    keys: Vec<impl AsRef<[u8]> + Into<Arc<[u8]>>>,
) -> Result<Vec<Item>> {
    let present = exist(scratch, &keys).await?;
    for key in &keys {
        scratch.queue(&[b"MEMORY".as_slice(), b"USAGE", key.as_ref()]);
    }
    let sizes = scratch.replies().await?;
    let found = keys.into_iter().zip(present).zip(sizes);
    let items = found.map(|((key, is_present), size)| Item {
        name: (database, key.into()),
        unit: None,
        bytes: is_present.then(|| size.as_integer().unwrap_or(0).unsigned_abs()),
    });
    Ok(items.collect())
}

/// Splits items into transactions. A large key or unit gets one of its own.
pub(super) fn batches(items: &[Item]) -> Vec<&[Item]> {
    let (mut batches, mut start, mut bytes) = (Vec::new(), 0, 0);
    let mut index = 0;
    for unit in items.chunk_by(Item::joins) {
        let size: u64 = unit.iter().filter_map(|it| it.bytes).sum();
        if index > start && (index - start + unit.len() > BATCH_KEYS || bytes + size > BATCH_BYTES)
        {
            batches.push(&items[start..index]);
            (start, bytes) = (index, 0);
        }
        bytes += size;
        index += unit.len();
    }
    batches.extend(Some(&items[start..]).filter(|rest| !rest.is_empty()));
    batches
}

enum Step<'a> {
    Context,
    /// Creates a key, if it is absent, for the following deletion.
    Placeholder,
    /// Deletes this many keys.
    Delete(u64),
    Restore(&'a [u8]),
}

/// How an undo marks its writes in the replication stream.
enum Marker<'a> {
    Message(&'a str),
    Key(String),
}

impl Marker<'_> {
    fn commands(&self) -> Vec<Vec<&[u8]>> {
        let commands = match self {
            Self::Message(start) => vec![vec!["PUBLISH", UNDO_CHANNEL, *start]],
            Self::Key(key) => vec![vec!["SET", key.as_str(), ""], vec!["UNLINK", key.as_str()]],
        };
        commands
            .into_iter()
            .map(|words| words.into_iter().map(str::as_bytes).collect())
            .collect()
    }
}

/// Queues the writes, for a connection that has selected the first one's database. Returns the purpose of each command.
fn queue_writes<'a>(
    master: &mut Connection,
    values: &[Value<'a>],
    marker: Option<&Marker<'_>>,
) -> Vec<Step<'a>> {
    let only_deletes = |it: &Value<'_>| it.payload.is_none() && it.item.unit.is_none();
    // A full master refuses to set the marker, but replicates an `UNLINK` with all of its arguments.
    if let Some(Marker::Key(key)) = marker
        && values.iter().all(only_deletes)
    {
        let mut words = vec![b"UNLINK".as_slice(), key.as_bytes()];
        words.extend(values.iter().map(|it| &*it.item.name.1));
        master.queue(&words);
        return vec![Step::Delete(values.len() as u64)];
    }
    let mut database = values.first().map_or(0, |it| it.item.name.0);
    let mut steps = Vec::new();
    let mut queue = |step, words: &[&[u8]]| {
        master.queue(words);
        steps.push(step);
    };
    let marks = marker.map(Marker::commands).unwrap_or_default();
    for words in &marks {
        queue(Step::Context, words);
    }
    let mut unit = None;
    for value in values {
        let (item, key) = (value.item, &*value.item.name.1);
        if std::mem::replace(&mut unit, item.unit) != item.unit {
            for words in &marks {
                queue(Step::Context, words);
            }
        }
        if std::mem::replace(&mut database, item.name.0) != item.name.0 {
            queue(Step::Context, &[b"SELECT", database.to_string().as_bytes()]);
        }
        if let Some(payload) = &value.payload {
            let deadline = value.deadline.to_string();
            queue(
                Step::Restore(key),
                &[
                    b"RESTORE",
                    key,
                    deadline.as_bytes(),
                    payload,
                    b"REPLACE",
                    b"ABSTTL",
                ],
            );
            continue;
        }
        // A later undo must see the whole unit, but the deletion of an absent key is not replicated.
        if unit.is_some() {
            queue(Step::Placeholder, &[b"SETNX", key, b""]);
        }
        queue(Step::Delete(1), &[b"UNLINK", key]);
    }
    steps
}

/// Warns if the master, described by `INFO memory`, may not have room for this much data.
pub(super) async fn check_room(master: &Info, needed: u64, session: &mut Session) {
    let limit = master.number("maxmemory").unwrap_or(0);
    if limit > 0 && needed > limit {
        let consequence = match master.get("maxmemory_policy") {
            Some("noeviction") => "refuse the remaining keys",
            _ => "evict other keys",
        };
        let (needed, limit) = (needed.div_ceil(1 << 20), limit >> 20);
        let text = format!(
            "The master may need {needed} MiB, but maxmemory is {limit} MiB. It would then {consequence}."
        );
        session.queue(&Event::Warning(text)).await;
    }
}

fn refused(error: anyhow::Error) -> anyhow::Error {
    let is_full = error.to_string().contains("OOM");
    error.context(if is_full {
        "the master is full; raise maxmemory or the memory limit, at least for the repair"
    } else {
        "writing to the master"
    })
}

pub(super) struct Copier {
    pub(super) scratch: Connection,
    pub(super) master: Connection,
    pub(super) counts: Counts,
    /// Whether the master is in Cluster mode.
    is_shard: bool,
    /// The group's `proto-max-bulk-len`.
    payload_max: usize,
    pub(super) too_large: Vec<String>,
    /// The master's `evicted_keys` before the first write.
    evicted: Option<u64>,
}

impl Copier {
    pub(super) async fn new(mut scratch: Connection, mut master: Connection) -> Result<Self> {
        let mut limit = None;
        // By default, clients may not read the master's configuration.
        for server in [&mut scratch, &mut master] {
            server.queue(&["CONFIG", "GET", "proto-max-bulk-len"]);
            let replies = server.exchange().await?;
            limit = replies
                .last()
                .and_then(|it| it.as_array()?.last()?.as_integer())
                .or(limit);
        }
        Ok(Self {
            is_shard: is_shard(&master.info("cluster").await?),
            scratch,
            master,
            counts: Counts::default(),
            payload_max: limit
                .context("unexpected reply to CONFIG GET")?
                .try_into()?,
            too_large: Vec::new(),
            evicted: None,
        })
    }

    pub(super) async fn select(&mut self, database: u32) -> Result<()> {
        select(&mut self.scratch, database).await?;
        select(&mut self.master, database).await
    }

    /// Reads the earlier state of a batch. Omits the keys that are too large for the master, and the rest of their units.
    pub(super) async fn read<'a>(&mut self, batch: &'a [Item]) -> Result<Vec<Value<'a>>> {
        for Item { name, .. } in batch {
            self.scratch.queue(&["SELECT", &name.0.to_string()]);
            self.scratch.queue(&[b"DUMP".as_slice(), &name.1]);
            self.scratch.queue(&[b"PEXPIRETIME".as_slice(), &name.1]);
        }
        let replies = self.scratch.replies().await?;
        let (mut values, mut refused) = (Vec::new(), Vec::new());
        for (item, [_, payload, deadline]) in batch.iter().zip(replies.as_chunks::<3>().0) {
            // -2 means that the key expired between the two commands.
            let deadline = deadline.as_integer().unwrap_or(-2);
            let payload = payload.as_text().filter(|_| deadline != -2).cloned();
            if payload
                .as_ref()
                .is_some_and(|it| it.len() > self.payload_max)
            {
                let unit = item
                    .unit
                    .map_or("", |_| " (skipped with the other keys of its move)");
                self.too_large.push(quote(&item.name.1) + unit);
                refused.push(item);
            } else {
                values.push(Value {
                    item,
                    payload,
                    deadline: deadline.max(0),
                });
            }
        }
        values.retain(|value| !refused.iter().any(|it| it.joins(value.item)));
        Ok(values)
    }

    /// Splits a batch into the parts that can each be one transaction.
    pub(super) fn transactions<'a>(&self, batch: &'a [Item]) -> Vec<&'a [Item]> {
        let parts = batch.chunk_by(|one, two| !self.is_shard || one.slot() == two.slot());
        parts.collect()
    }

    /// Queues a `WATCH` of the keys on the master.
    pub(super) fn watch(&mut self, values: &[Value<'_>]) {
        for run in values.chunk_by(|one, two| one.item.name.0 == two.item.name.0) {
            self.master
                .queue(&["SELECT", &run[0].item.name.0.to_string()]);
            let mut words = vec![b"WATCH".as_slice()];
            words.extend(run.iter().map(|it| &*it.item.name.1));
            self.master.queue(&words);
        }
    }

    /// Writes the values of one of [`Self::transactions`], marked with the start of an undo if there is one.
    /// Returns false if a watched key has changed, so that nothing was written.
    pub(super) async fn commit(
        &mut self,
        values: &[Value<'_>],
        start: Option<&str>,
    ) -> Result<bool> {
        self.note_evictions().await?;
        let first = values.first().map(|it| it.item);
        let marker = if self.is_shard {
            let marked = first.zip(start);
            marked.map(|(item, start)| Marker::Key(marker_key(item.slot(), start)))
        } else {
            start.map(Marker::Message)
        };
        if let Some(item) = first {
            self.master.queue(&["SELECT", &item.name.0.to_string()]);
        }
        self.master.queue(&["MULTI"]);
        let steps = queue_writes(&mut self.master, values, marker.as_ref());
        let reply = self.master.call(&["EXEC"]).await.map_err(refused)?;
        let Some(results) = reply.as_array() else {
            return Ok(false);
        };
        self.count(steps, results).map(|()| true)
    }

    /// Copies a batch of independent keys, overwriting whatever the master has for them.
    pub(super) async fn overwrite(&mut self, batch: &[Item]) -> Result<()> {
        let values = self.read(batch).await?;
        if self.is_shard {
            self.note_evictions().await?;
            let steps = queue_writes(&mut self.master, &values, None);
            let results = self.master.replies().await.map_err(refused)?;
            self.count(steps, &results)?;
        } else {
            self.commit(&values, None).await?;
        }
        self.wait_for_replicas().await
    }

    fn count(&mut self, steps: Vec<Step<'_>>, results: &[Frame]) -> Result<()> {
        let mut placeholders = 0;
        for (step, result) in steps.into_iter().zip(results) {
            match (
                step,
                result.as_error().map(|it| String::from_utf8_lossy(it)),
            ) {
                (Step::Restore(key), Some(error)) => {
                    bail!("the master refused the key {}: {error}", quote(key))
                }
                (_, Some(error)) => bail!("the master refused a command: {error}"),
                (Step::Restore(_), None) => self.counts.restore += 1,
                (Step::Delete(keys), None) => self.counts.delete += keys,
                (Step::Placeholder, None) => {
                    placeholders += u64::from(result.as_integer() == Some(1));
                }
                (Step::Context, None) => {}
            }
        }
        self.counts.delete -= placeholders;
        Ok(())
    }

    /// Deletes keys without a transaction, which Redis 7 refuses while it is full.
    pub(super) async fn delete(&mut self, keys: &[Vec<u8>]) -> Result<()> {
        if keys.is_empty() {
            return Ok(());
        }
        for chunk in keys.chunks(if self.is_shard { 1 } else { keys.len() }) {
            let mut words = vec![b"UNLINK".as_slice()];
            words.extend(chunk.iter().map(Vec::as_slice));
            self.master.queue(&words);
        }
        for reply in self.master.replies().await? {
            self.counts.delete += reply.as_integer().unwrap_or(0).unsigned_abs();
        }
        self.wait_for_replicas().await
    }

    async fn note_evictions(&mut self) -> Result<()> {
        if self.evicted.is_none() {
            self.evicted = Some(self.evictions().await?);
        }
        Ok(())
    }

    async fn evictions(&mut self) -> Result<u64> {
        Ok(self
            .master
            .info("stats")
            .await?
            .number("evicted_keys")
            .unwrap_or(0))
    }

    /// Waits briefly for the replicas to catch up. Call this after each batch.
    pub(super) async fn wait_for_replicas(&mut self) -> Result<()> {
        let info = self.master.info("replication").await?;
        // Movers announce port 0, and never acknowledge a write.
        let replicas = info
            .records("slave")
            .filter(|it| it.get("state") == Some(&"online") && it.get("port") != Some(&"0"));
        let count = replicas.count().to_string();
        self.master
            .call(&["WAIT", &count, REPLICA_WAIT_MILLIS])
            .await
            .map(drop)
    }

    pub(super) async fn finish(mut self, session: &mut Session) -> Result<Counts> {
        let after = self.evictions().await?;
        let evicted = after.saturating_sub(self.evicted.unwrap_or(after));
        if evicted > 0 {
            let text = format!(
                "The master evicted {evicted} keys during the repair, which can include restored ones."
            );
            session.queue(&Event::Warning(text)).await;
        }
        ensure!(
            self.too_large.is_empty(),
            "all other keys were written, but these exceed proto-max-bulk-len: {}. Raise it and client-query-buffer-limit",
            self.too_large.join(", ")
        );
        Ok(self.counts)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn batches_are_bounded_in_keys_and_bytes() {
        let lengths = |sizes: &[u64]| {
            let item = |size: &u64| Item {
                name: Name::default(),
                unit: None,
                bytes: Some(*size),
            };
            let items: Vec<_> = sizes.iter().map(item).collect();
            batches(&items)
                .iter()
                .map(|it| it.len())
                .collect::<Vec<_>>()
        };
        assert_eq!(lengths(&[]), [0; 0]);
        assert_eq!(lengths(&[1; BATCH_KEYS + 1]), [BATCH_KEYS, 1]);
        assert_eq!(lengths(&[1, 1, 2 * BATCH_BYTES, 1]), [2, 1, 1]);
    }

    #[test]
    fn a_unit_is_never_split() {
        let items = [1, 1, 2, 2, 2, 2].map(|unit| Item {
            name: Name::default(),
            unit: NonZeroUsize::new(unit),
            bytes: Some(BATCH_BYTES / 3),
        });
        let lengths: Vec<_> = batches(&items).iter().map(|it| it.len()).collect();
        assert_eq!(lengths, [2, 4]);
    }
}
