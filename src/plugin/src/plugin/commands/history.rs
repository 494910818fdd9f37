//! The command `history`: a group's last changes of master, and its Kubernetes events.

use kube::ResourceExt as _;
use serde_json::json;
use std::collections::BTreeMap;

use jiff::Timestamp;
use k8s_openapi::{api::core::v1::Event, apimachinery::pkg::apis::meta::v1::Time};
use serde::Serialize;

use crate::{
    api::{Failover, Pipeline},
    plugin::{
        cluster::{Cluster, group::Group, told_at},
        output::{
            Format,
            error::describe,
            say,
            table::{age, columns},
            written,
        },
    },
};

/// The master changes and events of one Pipeline, newest first.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct History {
    failovers: Vec<Failover>,
    /// `None` if they could not be read.
    events: Option<Vec<Note>>,
    /// Why the events could not be read.
    #[serde(skip_serializing_if = "Option::is_none")]
    unread: Option<String>,
}

/// The fields of an event that are shown.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Note {
    time: Option<Time>,
    #[serde(rename = "type")]
    type_: String,
    reason: String,
    message: String,
}

impl History {
    /// Combines a Pipeline's status with its events.
    pub(super) fn of(pipeline: &Pipeline, events: Result<Vec<Event>, kube::Error>) -> Self {
        let status = pipeline.status.as_ref();
        let (events, unread) = match events {
            Ok(events) => (Some(events), None),
            Err(error) => (None, Some(describe(error))),
        };
        Self {
            failovers: status.map_or_else(Vec::new, |status| status.failovers.clone()),
            events: events.map(|events| events.into_iter().map(Note::of).collect()),
            unread,
        }
    }

    /// The tables of master changes and events, with a final line break.
    pub(super) fn text(&self, now: Timestamp) -> String {
        format!("{}\n{}", self.changes(now), self.notes(now))
    }

    fn changes(&self, now: Timestamp) -> String {
        if self.failovers.is_empty() {
            return "No master changes are recorded.\n".to_owned();
        }
        let headings = [
            "TIME", "AGE", "EPOCH", "FROM", "TO", "KIND", "TOOK", "CAUSE",
        ];
        let lines = self.failovers.iter().map(|failover| {
            let Failover {
                epoch,
                from,
                to,
                kind,
                cause,
                time,
                evidence,
                timings,
                discarded_bytes,
            } = failover;
            let lost = discarded_bytes.filter(|bytes| *bytes > 0);
            let lost = lost
                .map(|bytes| format!("up to {bytes} bytes of unreplicated writes were discarded"));
            let causes = [Some(cause.clone()), evidence.clone(), lost];
            let causes: Vec<String> = causes.into_iter().flatten().collect();
            [
                at(time),
                age(time.0, now),
                epoch.to_string(),
                if from.is_empty() { "<none>" } else { from }.to_owned(),
                to.clone(),
                kind.as_str().to_owned(),
                timings.map_or_else(String::new, |timings| {
                    format!("{} ms", timings.total().as_millis())
                }),
                causes.join("; "),
            ]
        });
        let headings = headings.map(str::to_owned);
        let rows: Vec<[String; 8]> = std::iter::once(headings).chain(lines).collect();
        columns(&rows)
    }

    pub(super) fn notes(&self, now: Timestamp) -> String {
        let Some(events) = &self.events else {
            let why = self.unread.as_deref().unwrap_or_default();
            return format!("Events cannot be read: {why}\n");
        };
        if events.is_empty() {
            return "No events. Kubernetes keeps them for one hour by default.\n".to_owned();
        }
        let headings = ["TIME", "AGE", "TYPE", "REASON", "MESSAGE"].map(str::to_owned);
        let lines = events.iter().map(|event| {
            let time = event.time.as_ref();
            [
                time.map_or_else(String::new, at),
                time.map_or_else(String::new, |time| age(time.0, now)),
                event.type_.clone(),
                event.reason.clone(),
                event.message.clone(),
            ]
        });
        let rows: Vec<[String; 5]> = std::iter::once(headings).chain(lines).collect();
        columns(&rows)
    }
}

impl Note {
    fn of(event: Event) -> Self {
        let time = told_at(&event).map(Time);
        let message = event.message.unwrap_or_default();
        Self {
            time,
            type_: event.type_.unwrap_or_default(),
            reason: event.reason.unwrap_or_default(),
            // Each event takes one line.
            message: message.split_whitespace().collect::<Vec<_>>().join(" "),
        }
    }
}

/// Formats a time in UTC and to the second, for comparison with logs.
fn at(time: &Time) -> String {
    time.0.strftime("%Y-%m-%dT%H:%M:%SZ").to_string()
}

/// For a `ShardedPipeline`, prints the parent's events and then each shard's history.
pub(super) async fn run(
    cluster: &Cluster,
    name: Option<&str>,
    output: Option<Format>,
) -> anyhow::Result<()> {
    let group = &Box::pin(Group::resolve(cluster, name)).await?;
    let (view, now) = (Box::new(group.view()), Timestamp::now());
    let own = History::of(&view, cluster.events(&view).await);
    if !group.is_sharded() {
        return say(&match output {
            Some(format) => written(&own, format)?,
            None => own.text(now),
        });
    }
    let (mut parts, mut shards) = (vec![own.notes(now)], BTreeMap::new());
    for shard in &group.pipelines(cluster).await? {
        let history = History::of(shard, cluster.events(shard).await);
        parts.push(format!("{}\n{}", shard.name_any(), history.text(now)));
        shards.insert(shard.name_any(), history);
    }
    let Some(format) = output else {
        return say(&parts.join("\n"));
    };
    let mut all = json!(own);
    all["shards"] = json!(shards);
    say(&written(&all, format)?)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn pipeline() -> Pipeline {
        let pipeline = json!({
            "apiVersion": "kubernetes.lol/v1", "kind": "Pipeline",
            "metadata": { "name": "oolong" }, "spec": {},
            "status": { "failovers": [
                {
                    "epoch": 3, "from": "pipeline-oolong-0", "to": "pipeline-oolong-1", "kind": "Outage",
                    "cause": "the server of pipeline-oolong-0 had ended", "time": "2026-12-20T11:56:00Z",
                    "evidence": "2 of 3 Dukes were refused by it, and its replicas had lost touch with it",
                    "timings": { "detection": 12, "agreement": 1, "election": 5, "selection": 2, "promotion": 3 },
                    "discardedBytes": 70,
                },
                {
                    "epoch": 1, "to": "pipeline-oolong-0", "kind": "Seeding",
                    "cause": "the group is new", "time": "2026-12-18T11:56:00Z",
                },
            ] },
        });
        serde_json::from_value(pipeline).unwrap()
    }

    fn shown(pipeline: &Pipeline, events: Result<Vec<Event>, kube::Error>) -> String {
        let history = History::of(pipeline, events);
        let text = history.text("2026-12-20T12:00:00Z".parse().unwrap());
        format!("{text}\n{}", serde_saphyr::to_string(&history).unwrap())
    }

    #[test]
    fn the_past_is_told_newest_first_with_its_events() {
        let event = json!({
            "metadata": {}, "involvedObject": {}, "type": "Normal", "reason": "MasterChanged",
            "message": "pipeline-oolong-0 -> pipeline-oolong-1\n(10.0.0.2:6379) in epoch 3",
            "eventTime": "2026-12-20T11:56:01.500000Z",
        });
        let event = serde_json::from_value(event).unwrap();
        insta::assert_snapshot!(shown(&pipeline(), Ok(vec![event])));
    }

    #[test]
    fn what_may_not_be_read_keeps_nothing_else_back() {
        let mut young = pipeline();
        young.status = None;
        let refusal = kube::Error::LinesCodecMaxLineLengthExceeded;
        insta::assert_snapshot!(shown(&young, Err(refusal)));
    }
}
