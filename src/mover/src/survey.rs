//! Totals the keys of a snapshot or a backup by pattern, type and database, for `kubectl pipeline memory`. The file is read
//! once, as a stream.

mod size;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use anyhow::{Context as _, Result, anyhow, bail, ensure};
use bytes::Bytes;
use jiff::SignedDuration;
use pipeline_mover_api::Failure;
use pipeline_mover_api::catalogue::Backup;
use pipeline_mover_api::patterns::{Patterns, Weight as _};
use pipeline_mover_api::session::Event;
use pipeline_mover_api::usage::{Choice, Contents, LargeKey, Servers, Survey, Surveyed, Tally};
use pipeline_mover_translate::walk::{Key, Visitor};

use self::size::{Server, Value};
use crate::backup::snapshot::{self, Snapshot, patiently};
use crate::manifest::{self, Manifests};
use crate::session::Session;
use crate::store::{Prefetch, Store};
use crate::{group, rdb, walker};

const PATTERNS_MAX: usize = 2000;
const LARGEST_MAX: usize = 50;
/// The longest time between two shards' backups that still count as one set.
const NEAR: SignedDuration = SignedDuration::from_hours(1);

pub(crate) async fn run(survey: &Survey, session: &mut Session) -> Result<Event> {
    let mut found = Surveyed::default();
    // Read the backup first, so that a wrong choice fails before a server forks.
    if let Some(choice) = &survey.since {
        found.before = Some(Box::pin(read_backup(survey, choice, session)).await?);
    }
    if let Some(choice) = &survey.backup {
        found.now = Box::pin(read_backup(survey, choice, session)).await?;
    } else {
        found.now = Box::pin(read_snapshot(survey, session)).await?;
        found.memory = Box::pin(memory(&survey.servers, session)).await;
    }
    Ok(Event::Surveyed(Box::new(found)))
}

async fn memory(servers: &Servers, session: &mut Session) -> BTreeMap<String, u64> {
    match group::connect(&servers.master, &servers.group).await {
        Ok((_, info)) => info
            .fields()
            .filter(|(name, _)| name.contains("mem") || name.starts_with("allocator_"))
            .filter_map(|(name, value)| Some((name.to_owned(), value.parse().ok()?)))
            .collect(),
        Err(failure) => {
            let text = format!("the master's buffers are not shown. {}", failure.message);
            session.send(&Event::Warning(text)).await;
            BTreeMap::new()
        }
    }
}

async fn read_snapshot(survey: &Survey, session: &mut Session) -> Result<Contents> {
    const REMEDY: &str = "run kubectl pipeline explain, or read a backup with --backup latest";
    let servers = &survey.servers;
    let source = patiently(async || match &servers.replicas {
        Some(replicas) => snapshot::replica(replicas, &servers.group).await,
        None => group::connect(&servers.master, &servers.group).await,
    });
    let source = Box::pin(source).await;
    let (client, info) = source.map_err(|failure| anyhow!("{}; {REMEDY}", failure.message))?;
    // Do not retry: a second attempt would only bring the server to its memory limit again.
    let broken = |failure: Failure| {
        let cause = "The agent stops a snapshot that nears the pod's memory limit";
        anyhow!("{}. {cause}; {REMEDY}", failure.message)
    };
    let keys = info.keys();
    let mut snapshot = Snapshot::request(client, info).await.map_err(broken)?;
    let next = async || snapshot.body.next().await.map_err(broken);
    let contents = read(survey, "the snapshot", keys, next, session).await?;
    Ok(Contents {
        time: snapshot.time,
        ..contents
    })
}

async fn read_backup(survey: &Survey, choice: &Choice, session: &mut Session) -> Result<Contents> {
    let store = Store::open(&survey.store)?;
    let backups = Manifests::read(&store).await?.backups();
    let backup = choose(&backups, choice)?;
    let (key, name) = (
        manifest::dump_key(&backup.id),
        format!("backup {}", backup.id),
    );
    if store.size(&key).await? != Some(backup.bytes) {
        bail!("cannot read {name}: its file is missing or has the wrong size");
    }
    let mut chunks = Prefetch::chunks(&store, &key, backup.bytes);
    let next = async || Ok(chunks.next().await?.map(|(_, chunk)| chunk));
    let contents = read(survey, &name, backup.keys, next, session).await?;
    Ok(Contents {
        backup: Some(backup.id.clone()),
        time: backup.time,
        ..contents
    })
}

/// The backup that `choice` selects. `backups` are ordered oldest first.
fn choose<'a>(backups: &'a [Backup], choice: &Choice) -> Result<&'a Backup> {
    let (found, missing) = match choice {
        Choice::Id(id) => (backups.iter().find(|it| it.id == *id), format!(" {id}")),
        Choice::Near(id) => {
            let time = manifest::time_of(id).unwrap_or_default();
            let distance = |it: &&Backup| (it.id != *id, it.time.duration_since(time).abs());
            let near = backups.iter().filter(|it| distance(it).1 <= NEAR);
            (
                near.min_by_key(distance),
                format!(" within an hour of {id}"),
            )
        }
        Choice::Before(time) => (
            backups.iter().rfind(|it| it.time <= *time),
            format!(" from {time:.0} or earlier"),
        ),
        Choice::Latest => (backups.last(), String::new()),
    };
    found.with_context(|| {
        format!("the store has no backup{missing}; list them with kubectl pipeline backups")
    })
}

/// Reads a file of about `expected` keys. A thread parses each chunk while the next arrives.
async fn read(
    survey: &Survey,
    name: &str,
    expected: u64,
    mut next: impl AsyncFnMut() -> Result<Option<Bytes>>,
    session: &mut Session,
) -> Result<Contents> {
    let counter = Counter::default();
    let keys = Arc::clone(&counter.keys);
    let (sender, parser) = walker::spawn(counter);
    let mut checksum = rdb::Checksum::new();
    while let Some(chunk) = next().await? {
        checksum.update(&chunk);
        // If the parser has stopped, the checksum shows whether the file is damaged or only has an unknown type.
        sender.send(chunk).await.unwrap_or_default();
        let tenths = (keys.load(Ordering::Relaxed) * 10 / expected.max(1)).min(9);
        let state = format!("reading {name}: {}% of {expected} keys", tenths * 10);
        session.progress(state).await;
    }
    drop(sender);
    let counter = parser
        .await?
        .map_err(|why| anyhow!("cannot read {name}: {why}"))?;
    checksum
        .finish()
        .map_err(|why| anyhow!("cannot read {name}: {why}"))?;
    if let Some(why) = counter.unknown {
        // The missing keys would appear as growth or as deletions.
        ensure!(
            survey.since.is_none(),
            "cannot compare {name}: {why}; upgrade the operator, or leave out --since"
        );
        let count = keys.load(Ordering::Relaxed);
        let text = format!(
            "only {count} of about {expected} keys in {name} are counted, because {why}; upgrade the operator to count them all"
        );
        session.send(&Event::Warning(text)).await;
    }
    Ok(Contents {
        patterns: counter.patterns.heaviest(PATTERNS_MAX),
        databases: counter.databases.into_iter().collect(),
        largest: counter.largest,
        ..Contents::default()
    })
}

#[derive(Default)]
struct Counter {
    server: Server,
    value: Value,
    keys: Arc<AtomicU64>,
    patterns: Patterns<Tally>,
    databases: BTreeMap<u64, Tally>,
    largest: Vec<LargeKey>,
    /// Why the rest of the file is not counted.
    unknown: Option<String>,
}

impl Visitor for Counter {
    fn property(&mut self, name: &[u8], value: &[u8]) {
        self.server = Server::of(name, value).unwrap_or(self.server);
    }

    fn begin(&mut self, code: u8) {
        self.value = Value::new(self.server, code);
    }

    fn text(&mut self, length: u64, is_integer: bool) {
        self.value.add_text(length, is_integer);
    }

    fn bytes(&mut self, count: u64) {
        self.value.add_binary(count);
    }

    fn accepts_part(&mut self, why: &str) -> bool {
        self.unknown = Some(why.to_owned());
        true
    }

    fn end(&mut self, key: &Key) {
        let (kind, bytes) = (self.value.kind, self.value.size(key));
        let mut tally = Tally {
            keys: 1,
            persistent_bytes: if key.expires { 0 } else { bytes },
            database: Some(key.database),
            ..Tally::default()
        };
        tally.bytes[kind] = bytes;
        self.patterns.add_key(&key.name, &tally);
        self.databases.entry(key.database).or_default().add(&tally);
        self.keys.fetch_add(1, Ordering::Relaxed);
        if self
            .largest
            .get(LARGEST_MAX - 1)
            .is_none_or(|last| last.bytes < bytes)
        {
            let large = LargeKey {
                name: key.name.clone(),
                database: key.database,
                kind,
                bytes,
                expires: key.expires,
            };
            let rank = self.largest.partition_point(|it| it.bytes >= bytes);
            self.largest.insert(rank, large);
            self.largest.truncate(LARGEST_MAX);
        }
    }
}
