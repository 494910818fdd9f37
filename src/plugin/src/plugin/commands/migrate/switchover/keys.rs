//! Copies the keys of shards into an old cluster, whose servers cannot replicate from another cluster.
//!
//! Each master is scanned once, while client tracking reports the keys that change. Those are copied again until so few remain
//! that writes can wait for them. Tracking misses changes to consumer groups, so the last round includes every stream.

use std::collections::BTreeSet;

use anyhow::{Context as _, bail};
use duke_resp::cluster_nodes::Node;
use redis::{
    AsyncConnectionConfig, ProtocolVersion, PushInfo, PushKind, RedisConnectionInfo, Value,
    aio::MultiplexedConnection, cmd, pipe,
};
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};

use super::script::{PAUSE, Script, Server};
use crate::{
    api::Slots,
    plugin::source::survey::{member::Role, tunnel},
};

type Key = Vec<u8>;

/// The keys that one request copies.
const BATCH: usize = 128;
/// A round with at most so many changed keys takes some tens of milliseconds.
const LAST_ROUND_KEYS: usize = 2_000;
const ROUNDS_MAX: usize = 100;

struct Master {
    connection: MultiplexedConnection,
    pushes: UnboundedReceiver<PushInfo>,
}

impl Master {
    async fn connect(server: &Server, login: &[String]) -> anyhow::Result<Self> {
        let address = server.address.to_string();
        let stream = tunnel::stream(&server.pod, &address, server.tls.as_ref()).await?;
        let settings = RedisConnectionInfo::default().set_protocol(ProtocolVersion::RESP3);
        let settings = match login {
            [_, user, password] => settings.set_username(user).set_password(password),
            [_, password] => settings.set_password(password),
            _ => settings,
        };
        let (sender, pushes) = unbounded_channel();
        let config = AsyncConnectionConfig::new().set_response_timeout(Some(PAUSE));
        let config = config.set_push_sender(sender);
        let opened = MultiplexedConnection::new_with_config(&settings, stream, config).await;
        let (connection, driver) =
            opened.with_context(|| format!("logging in to pod/{}", server.pod))?;
        tokio::spawn(driver);
        Ok(Self { connection, pushes })
    }

    /// The next keys of a scan, whose cursor is `None` at its end.
    async fn scan(&mut self, cursor: &mut Option<u64>) -> anyhow::Result<Option<Vec<Key>>> {
        let Some(at) = *cursor else {
            return Ok(None);
        };
        let mut command = cmd("SCAN");
        command.arg(at).arg("COUNT").arg(BATCH);
        let (next, keys): (u64, Vec<Key>) = command.query_async(&mut self.connection).await?;
        *cursor = Some(next).filter(|it| *it != 0);
        Ok(Some(keys))
    }

    /// The keys that have changed since the last call.
    async fn changed(&mut self) -> anyhow::Result<BTreeSet<Key>> {
        // The server sends its notifications after the replies of the same turn.
        for _ in 0..2 {
            cmd("PING").exec_async(&mut self.connection).await?;
        }
        let mut keys = BTreeSet::new();
        while let Ok(PushInfo { kind, data }) = self.pushes.try_recv() {
            match (kind, data.first()) {
                (PushKind::Invalidate, Some(list @ Value::Array(_))) => {
                    keys.extend(redis::from_redis_value_ref::<Vec<Key>>(list)?);
                }
                _ => bail!("a shard was flushed, or has closed its connection"),
            }
        }
        Ok(keys)
    }
}

/// The old masters, with their slots.
struct Targets(Vec<(Slots, Master)>);

impl Targets {
    /// Connects, and deletes the keys from before the move. The server may lack `FLUSHALL`.
    async fn empty(servers: &[Server]) -> anyhow::Result<Self> {
        let mut targets = Vec::new();
        for server in servers.iter().filter(|it| it.role == Role::Master) {
            let mut master = Master::connect(server, &server.login).await?;
            let nodes = cmd("CLUSTER").arg("NODES").clone();
            let nodes: String = nodes.query_async(&mut master.connection).await?;
            let own = nodes
                .lines()
                .filter_map(Node::parse)
                .find(|it| it.has("myself"));
            let slots = own.map(|it| it.join_slots(",")).unwrap_or_default();
            let mut cursor = Some(0);
            while let Some(keys) = master.scan(&mut cursor).await? {
                let mut deletions = pipe();
                deletions.cmd("PING");
                for key in &keys {
                    deletions.cmd("UNLINK").arg(key);
                }
                deletions.exec_async(&mut master.connection).await?;
            }
            targets.push((slots.parse()?, master));
        }
        Ok(Self(targets))
    }

    /// Makes these keys equal on both sides, and returns those that are streams.
    async fn copy(&mut self, source: &mut Master, keys: &[Key]) -> anyhow::Result<Vec<Key>> {
        let mut streams = Vec::new();
        for keys in keys.chunks(BATCH) {
            let mut reads = pipe();
            for key in keys {
                reads.cmd("CLUSTER").arg("KEYSLOT").arg(key);
                for command in ["TYPE", "DUMP", "PEXPIRETIME"] {
                    reads.cmd(command).arg(key);
                }
            }
            let replies: Vec<Value> = reads.query_async(&mut source.connection).await?;
            let mut replies = replies.into_iter();
            let mut writes = vec![pipe(); self.0.len()];
            for key in keys {
                let own = Value::Array(replies.by_ref().take(4).collect());
                let (slot, kind, dump, expiry): (u16, String, Option<Vec<u8>>, i64) =
                    redis::from_redis_value(own)?;
                let target = self.0.iter().position(|it| it.0.contains(slot));
                let write = &mut writes
                    [target.with_context(|| format!("no old master has slot {slot}"))?];
                match dump {
                    // -2: the key has gone since the dump.
                    Some(dump) if expiry != -2 => {
                        write.cmd("RESTORE").arg(key).arg(expiry.max(0)).arg(dump);
                        write.arg(&["REPLACE", "ABSTTL"])
                    }
                    _ => write.cmd("UNLINK").arg(key),
                };
                streams.extend((kind == "stream").then(|| key.clone()));
            }
            for ((_, target), write) in self.0.iter_mut().zip(writes) {
                if !write.is_empty() {
                    write.exec_async(&mut target.connection).await?;
                }
            }
        }
        Ok(streams)
    }
}

pub(super) struct Keys {
    /// Each with its streams.
    sources: Vec<(Master, BTreeSet<Key>)>,
    targets: Targets,
}

impl Keys {
    /// Copies all keys, and then the changed ones until few remain.
    pub(super) async fn begin(script: &Script) -> anyhow::Result<Self> {
        let mut sources = Vec::new();
        for server in script.from.iter().filter(|it| it.role == Role::Master) {
            let mut source = Master::connect(server, &script.client_login).await?;
            let tracking = cmd("CLIENT").arg(&["TRACKING", "ON", "BCAST"]).clone();
            tracking.exec_async(&mut source.connection).await?;
            sources.push((source, BTreeSet::new()));
        }
        let targets = Targets::empty(&script.to).await?;
        let mut copy = Self { sources, targets };
        for index in 0..copy.sources.len() {
            let mut cursor = Some(0);
            while let Some(keys) = copy.sources[index].0.scan(&mut cursor).await? {
                let (source, streams) = &mut copy.sources[index];
                streams.extend(copy.targets.copy(source, &keys).await?);
                // Notifications would otherwise pile up for the whole scan.
                if copy
                    .sources
                    .iter()
                    .any(|it| it.0.pushes.len() > LAST_ROUND_KEYS * 10)
                {
                    copy.round(false).await?;
                }
            }
        }
        for _ in 0..ROUNDS_MAX {
            if copy.round(false).await? <= LAST_ROUND_KEYS {
                return Ok(copy);
            }
        }
        bail!("keys change faster than they are copied")
    }

    /// Returns how many keys it has copied.
    async fn round(&mut self, is_last: bool) -> anyhow::Result<usize> {
        let mut count = 0;
        for (source, streams) in &mut self.sources {
            let mut keys = source.changed().await?;
            if is_last {
                keys.append(streams);
            }
            count += keys.len();
            streams.extend(self.targets.copy(source, &Vec::from_iter(keys)).await?);
        }
        Ok(count)
    }

    /// Copies the rest, and the functions. Writes must be paused.
    pub(super) async fn finish(&mut self) -> anyhow::Result<()> {
        self.round(true).await?;
        let (source, _) = self.sources.first_mut().context("no shard has a master")?;
        let dump = cmd("FUNCTION").arg("DUMP").clone();
        let functions: Vec<u8> = dump.query_async(&mut source.connection).await?;
        for (_, target) in &mut self.targets.0 {
            let restore = cmd("FUNCTION")
                .arg("RESTORE")
                .arg(&functions)
                .arg("FLUSH")
                .clone();
            restore.exec_async(&mut target.connection).await?;
        }
        Ok(())
    }
}
