//! The command `writes`: lists or counts past writes. A temporary pod searches the archive that `spec.backup.continuous` records in the
//! backup store.

use anyhow::ensure;
use jiff::{Timestamp, Zoned};
use pipeline_mover_api::session::{Coverage, Event, Minute, Request, Search, Write};
use serde::Serialize;

use super::arguments::data::WritesArguments;
use crate::{
    api::Pipeline,
    plugin::{
        cluster::{
            Cluster,
            backup_job::cron_job,
            group::Group,
            session::{
                self, Session,
                pod::{self, StoreWorker},
            },
        },
        output::{
            progress::note,
            say,
            table::table,
            time::{self, show},
            written,
        },
    },
};

mod shards;

/// The number of keys, and of characters of an argument, that a line of text shows.
const KEYS_MAX: usize = 10;
const ARGUMENT_MAX: usize = 200;

#[derive(Default, Serialize)]
struct Found {
    writes: Vec<Write>,
    summary: Vec<Minute>,
    #[serde(flatten)]
    coverage: Coverage,
}

pub(super) async fn run(cluster: &Cluster, arguments: WritesArguments) -> anyhow::Result<()> {
    let now = Zoned::now();
    let since = time::parse(&arguments.since, &now)?;
    let until = arguments
        .until
        .as_ref()
        .map(|it| time::parse(it, &now))
        .transpose()?;
    ensure!(
        until.is_none_or(|until| since <= until),
        "--until is before --since"
    );
    let search = |store, server| Search {
        store,
        server,
        since,
        until,
        patterns: arguments.patterns.clone(),
        commands: arguments.commands.clone(),
        summary: arguments.summary,
        values: arguments.values,
        limit: Some(arguments.limit).filter(|limit| *limit > 0),
    };
    let pipeline = match Box::pin(Group::resolve(cluster, arguments.name.as_deref())).await? {
        Group::Pipeline(it) => it,
        Group::Sharded(it) => {
            return Box::pin(shards::run(cluster, &it, &arguments, since, search)).await;
        }
    };
    let worker = Box::pin(worker(cluster, &pipeline)).await?;
    let request = Request::Search(search(worker.store, worker.server));
    let found = session::run(cluster, &worker.pod, &request, async |session| {
        Ok(read_archive(session).await?.1)
    });
    let found = found.await?;
    match arguments.output {
        Some(format) => say(&written(&found, format)?)?,
        None => say(&found.text())?,
    }
    for line in found.notes(since) {
        note(&line);
    }
    Ok(())
}

async fn worker(cluster: &Cluster, pipeline: &Pipeline) -> anyhow::Result<StoreWorker> {
    let data = cluster.pods.get_opt(&pipeline.names().pod(0)).await?;
    pod::with_store(
        pipeline,
        &cron_job(cluster, pipeline).await?,
        data.as_ref(),
        pod::WRITES,
    )
}

/// What the pod finds in its next archive, and the number of that shard. `None` ends the search.
async fn read_archive(session: &mut Session<'_>) -> anyhow::Result<(Option<u16>, Found)> {
    let mut found = Found::default();
    loop {
        let event = session.next().await?;
        if let Event::Write(write) = event {
            found.writes.push(write);
        } else if let Event::Minute(line) = event {
            found.summary.push(line);
        } else if let Event::ShardSearched { index, coverage } = event {
            return Ok((Some(index), Found { coverage, ..found }));
        } else if let Event::Searched(coverage) = event {
            return Ok((None, Found { coverage, ..found }));
        }
    }
}

fn stopped_after(writes: usize) -> String {
    format!("Stopped after {writes} writes. Narrow the search, or pass --summary or --limit.")
}

impl Found {
    fn text(&self) -> String {
        let lines = self.summary.iter().map(|it| {
            let minute = it.first.strftime("%Y-%m-%dT%H:%MZ").to_string();
            [
                minute,
                it.command.clone(),
                it.writes.to_string(),
                it.keys.to_string(),
                show(it.first),
                show(it.last),
            ]
        });
        let summary = table(
            ["MINUTE", "COMMAND", "WRITES", "KEYS", "FIRST", "LAST"],
            lines,
        );
        let has_values = self.writes.iter().any(|it| it.arguments.is_some());
        let last = if has_values { "ARGUMENTS" } else { "KEYS" };
        let writes = table(
            ["TIME", "POSITION", "DB", "COMMAND", last],
            self.writes.iter().map(line),
        );
        summary
            .or(writes)
            .unwrap_or_else(|| "No writes match.\n".to_owned())
    }

    /// What the result does not cover.
    fn notes(&self, since: Timestamp) -> Vec<String> {
        let ranges = &self.coverage.ranges;
        let (Some(first), Some(last)) = (ranges.first(), ranges.last()) else {
            return vec![format!(
                "The archive has nothing in the period from {}; see kubectl pipeline backups.",
                show(since)
            )];
        };
        let gaps = ranges.iter().zip(&ranges[1..]).map(|(before, after)| {
            format!(
                "The archive has a gap from {} to {}.",
                show(before.to),
                show(after.from)
            )
        });
        let end = if self.coverage.truncated {
            stopped_after(self.writes.len())
        } else {
            format!("Searched from {} to {}.", show(first.from), show(last.to))
        };
        gaps.chain([end]).collect()
    }
}

fn line(write: &Write) -> [String; 5] {
    let all = write.arguments.as_ref().unwrap_or(&write.keys);
    let shorten = |word: &String| match word.get(..ARGUMENT_MAX) {
        Some(start) if write.arguments.is_some() && start != word => format!("{start}..."),
        _ => word.clone(),
    };
    let mut words: Vec<String> = all.iter().take(KEYS_MAX).map(shorten).collect();
    if all.len() > KEYS_MAX {
        words.push(format!("(and {} more)", all.len() - KEYS_MAX));
    }
    let database = write
        .database
        .map_or_else(|| "-".to_owned(), |it| it.to_string());
    [
        show(write.time),
        write.position.to_string(),
        database,
        write.command.clone(),
        words.join(" "),
    ]
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_result_names_gaps_and_shortens_long_commands() {
        let at = |minute: u32| format!("2027-01-01T12:{minute:02}:00.1239Z");
        let write = json!({ "time": at(1), "position": format!("{}:7", "a".repeat(40)), "command": "DEL", "keys": vec!["k"; 12] });
        let ranges = json!([{ "from": at(0), "to": at(2) }, { "from": at(5), "to": at(9) }]);
        let found = Found {
            writes: vec![serde_json::from_value(write).unwrap()],
            summary: Vec::new(),
            coverage: serde_json::from_value(json!({ "ranges": ranges })).unwrap(),
        };
        let text = found.text();
        assert!(
            text.contains("\n2027-01-01T12:01:00.123Z ") && text.ends_with(" k (and 2 more)\n"),
            "{text}"
        );
        let notes = found.notes(Timestamp::UNIX_EPOCH);
        assert_eq!(
            notes[0],
            "The archive has a gap from 2027-01-01T12:02:00.123Z to 2027-01-01T12:05:00.123Z."
        );
    }
}
