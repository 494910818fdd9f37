//! `writes` for a sharded Pipeline: searches each shard's folder of the backup store in parallel, and merges the results by time.

use std::collections::BTreeMap;

use anyhow::ensure;
use futures::future::try_join_all;
use jiff::Timestamp;
use kube::ResourceExt as _;
use pipeline_mover_api::{
    Store,
    session::{Coverage, Minute, Request, Search, Server, Write},
    shard::root,
};
use serde::Serialize;

use super::{Found, line, read_archive, stopped_after, worker};
use crate::{
    api::{ShardedPipeline, shard},
    plugin::{
        cluster::{
            Cluster,
            session::{self, PodRequest, Session},
        },
        commands::arguments::data::WritesArguments,
        output::{progress::note, say, table::table, written},
    },
};

#[derive(Serialize)]
struct Merged {
    kind: &'static str,
    writes: Vec<OfShard<Write>>,
    summary: Vec<Minute>,
    truncated: bool,
    shards: Vec<OfShard<Coverage>>,
}

#[derive(Serialize)]
struct OfShard<T> {
    shard: String,
    #[serde(flatten)]
    item: T,
}

pub(super) async fn run(
    cluster: &Cluster,
    parent: &ShardedPipeline,
    arguments: &WritesArguments,
    since: Timestamp,
    search: impl Fn(Store, Server) -> Search,
) -> anyhow::Result<()> {
    let name = parent.name_any();
    let shards = cluster.shards(&name).await?;
    ensure!(
        parent.spec.template.backup.is_some(),
        "shardedpipeline/{name} has no backups; set spec.template.backup.store"
    );
    ensure!(
        !shards.is_empty(),
        "{name} has no shards yet; run: kubectl pipeline explain {name}"
    );
    let step = u16::try_from(shards.len())?;
    let (mut requests, mut found) = (Vec::new(), BTreeMap::new());
    for (first, pipeline) in (0..).zip(&shards) {
        let index = pipeline.spec.shard.as_ref().map_or(first, |it| it.index);
        let worker = Box::pin(worker(cluster, pipeline)).await?;
        let store = Store {
            url: root(&worker.store.url, index).to_owned(),
            ..worker.store
        };
        let search = search(store, worker.server);
        requests.push(PodRequest {
            shard: Some(shard::name(&name, index)),
            pod: worker.pod,
            request: Request::SearchShards {
                search,
                first,
                step,
            },
        });
        found.insert(index, Found::default());
    }
    let searched = session::run_all(cluster, &requests, async |sessions| {
        try_join_all(sessions.iter_mut().map(read_archives)).await
    });
    // The folder of a removed shard matters only if it covers some of the period.
    let searched = searched.await?.into_iter().flatten();
    found.extend(searched.filter(|(_, it)| !it.coverage.ranges.is_empty()));
    let merged = Merged::of(&name, found, arguments.limit);
    match arguments.output {
        Some(format) => say(&written(&merged, format)?)?,
        None => say(&merged.text())?,
    }
    for line in merged.notes(since) {
        note(&line);
    }
    Ok(())
}

async fn read_archives(session: &mut Session<'_>) -> anyhow::Result<Vec<(u16, Found)>> {
    let mut all = Vec::new();
    while let (Some(index), found) = read_archive(session).await? {
        all.push((index, found));
    }
    Ok(all)
}

impl Merged {
    /// Each shard has supplied its first `limit` writes, which include the first of all shards. 0 is no limit.
    fn of(parent: &str, found: BTreeMap<u16, Found>, limit: u64) -> Self {
        let (mut writes, mut shards) = (Vec::new(), Vec::new());
        let mut minutes = BTreeMap::<_, Minute>::new();
        for (index, found) in found {
            let shard = shard::name(parent, index);
            writes.extend(found.writes.into_iter().map(|item| OfShard {
                shard: shard.clone(),
                item,
            }));
            for line in found.summary {
                let entry = minutes.entry((line.first.as_second() / 60, line.command.clone()));
                let entry = entry.and_modify(|sum| {
                    (sum.writes, sum.keys) = (sum.writes + line.writes, sum.keys + line.keys);
                    (sum.first, sum.last) = (sum.first.min(line.first), sum.last.max(line.last));
                });
                entry.or_insert(line);
            }
            let item = found.coverage;
            shards.push(OfShard { shard, item });
        }
        writes.sort_by_key(|it| it.item.time);
        let limit = usize::try_from(limit).ok().filter(|it| *it > 0);
        let limit = limit.unwrap_or(usize::MAX);
        let truncated = writes.len() > limit || shards.iter().any(|it| it.item.truncated);
        writes.truncate(limit);
        let mut summary: Vec<_> = minutes.into_values().collect();
        summary.sort_by_key(|it| it.first);
        Self {
            kind: "ShardedPipeline",
            writes,
            summary,
            truncated,
            shards,
        }
    }

    fn text(&self) -> String {
        let has_values = self.writes.iter().any(|it| it.item.arguments.is_some());
        let last = if has_values { "ARGUMENTS" } else { "KEYS" };
        let rows = self.writes.iter().map(|it| {
            let [time, position, _, command, words] = line(&it.item);
            [time, position, it.shard.clone(), command, words]
        });
        table(["TIME", "POSITION", "SHARD", "COMMAND", last], rows).unwrap_or_else(|| {
            let found = Found {
                summary: self.summary.clone(),
                ..Found::default()
            };
            found.text()
        })
    }

    /// What each shard's archive does not cover.
    fn notes(&self, since: Timestamp) -> Vec<String> {
        let mut notes = Vec::new();
        for OfShard { shard, item } in &self.shards {
            let found = Found {
                coverage: item.clone(),
                ..Found::default()
            };
            let mut own = found.notes(since);
            // The last note is about the end of this shard's search.
            if self.truncated && !item.ranges.is_empty() {
                own.pop();
            }
            notes.extend(own.iter().map(|it| format!("{shard}: {it}")));
        }
        notes.extend(self.truncated.then(|| stopped_after(self.writes.len())));
        notes
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{from_value, json};

    use super::*;

    fn at(second: u32) -> String {
        format!("2027-01-01T12:00:{second:02}Z")
    }

    /// One `DEL` in each of these seconds.
    fn found(seconds: [u32; 2], ranges: &[(u32, u32)]) -> Found {
        let position = format!("{}:7", "a".repeat(40));
        let writes = seconds.map(
            |it| json!({ "time": at(it), "position": position, "command": "DEL", "keys": ["k"] }),
        );
        let minute = json!({ "command": "DEL", "writes": 2, "keys": 3, "first": at(seconds[0]), "last": at(seconds[1]) });
        let ranges = ranges
            .iter()
            .map(|it| json!({ "from": at(it.0), "to": at(it.1) }));
        Found {
            writes: from_value(json!(writes)).unwrap(),
            summary: vec![from_value(minute).unwrap()],
            coverage: from_value(json!({ "ranges": ranges.collect::<Vec<_>>() })).unwrap(),
        }
    }

    fn merged(limit: u64) -> Merged {
        let found = [
            (0, found([2, 8], &[(0, 3), (7, 9)])),
            (1, Found::default()),
            (5, found([1, 3], &[(0, 3)])),
        ];
        Merged::of("shop", found.into(), limit)
    }

    #[test]
    fn writes_are_merged_by_time_and_summaries_by_minute() {
        let (all, first) = (merged(0), merged(3));
        let shards: Vec<_> = first.writes.iter().map(|it| it.shard.as_str()).collect();
        assert_eq!(shards, ["shop-s5", "shop-s0", "shop-s5"]);
        assert!(first.truncated && !all.truncated && !merged(4).truncated);
        assert!(
            first.text().contains("   shop-s5   DEL "),
            "{}",
            first.text()
        );
        let printed = json!(all);
        assert_eq!(
            printed["summary"],
            json!([{ "command": "DEL", "writes": 4, "keys": 6, "first": at(1), "last": at(8) }])
        );
        assert_eq!(printed["writes"][3]["keys"], json!(["k"]));
        assert_eq!(printed["shards"][1]["ranges"], json!([]));
    }

    #[test]
    fn the_notes_name_each_shard_with_a_gap_or_without_an_archive() {
        let notes = merged(3).notes(Timestamp::UNIX_EPOCH);
        let starts = [
            "shop-s0: The archive has a gap",
            "shop-s1: The archive has nothing",
            "Stopped after 3 writes",
        ];
        assert_eq!(notes.len(), starts.len(), "{notes:?}");
        assert!(
            notes
                .iter()
                .zip(starts)
                .all(|(it, start)| it.starts_with(start))
        );
        assert_eq!(merged(0).notes(Timestamp::UNIX_EPOCH).len(), 4);
    }
}
