//! `kubectl pipeline fleet`: one row for each group or shard, with its version and the state of its maintenance.
//!
//! A `ShardedPipeline` with a class has a row too, because it takes the updates of that class itself.

use anyhow::Context as _;
use jiff::Timestamp;
use kube::{ResourceExt as _, api::ListParams};
use serde::Serialize;

use super::arguments::data::FleetArguments;
use crate::{
    api::{
        ConditionType, Pipeline,
        Reason::{self, UpdateAvailable},
        ShardedPipeline,
        maintenance::{UpdateStage, window::Window},
    },
    kubernetes::request::Api,
    plugin::{
        cluster::Cluster,
        output::{progress::note, say, table::table, written},
    },
};

pub(super) async fn run(cluster: &Cluster, arguments: &FleetArguments) -> anyhow::Result<()> {
    let (api, parents): (_, Api<ShardedPipeline>) = if arguments.all_namespaces {
        (
            Api::all(cluster.client.clone()),
            Api::all(cluster.client.clone()),
        )
    } else {
        (cluster.pipelines.clone(), cluster.api())
    };
    let found = api.list(&ListParams::default()).await;
    let (found, now) = (found.context("listing Pipelines")?, Timestamp::now());
    // The CRD of the sharded kind may be missing or unreadable.
    let parents = parents.list(&ListParams::default()).await;
    let rows = rows(
        &found.items,
        &parents.map(|it| it.items).unwrap_or_default(),
        now,
    );
    match (arguments.output, text(&rows, now)) {
        (Some(format), _) => say(&written(&rows, format)?),
        (None, Some(text)) => say(&text),
        (None, None) => {
            note("No Pipelines were found. -A lists those of all namespaces.");
            Ok(())
        }
    }
}

fn rows(pipelines: &[Pipeline], parents: &[ShardedPipeline], now: Timestamp) -> Vec<Row> {
    let parents = parents
        .iter()
        .filter(|it| it.status.iter().any(|status| status.class.is_some()));
    let mut rows: Vec<Row> = parents.map(|it| Row::of(&it.as_pipeline(), now)).collect();
    rows.extend(pipelines.iter().map(|it| Row::of(it, now)));
    rows.sort_by(|a, b| (&a.namespace, &a.name).cmp(&(&b.namespace, &b.name)));
    rows
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Row {
    namespace: String,
    name: String,
    version: Option<String>,
    image: Option<String>,
    auto_update: bool,
    /// What the group has yet to get.
    pending: Vec<String>,
    /// The start of the open or next window, in RFC 3339.
    next_window: Option<String>,
    #[serde(skip)]
    opens: Option<Timestamp>,
    /// The reason of the condition `Maintained`, or `UpdateAvailable`.
    state: Option<String>,
    obstacle: Option<String>,
    memory: Option<Growth>,
    storage: Option<Growth>,
}

/// A resource that may grow.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Growth {
    /// Absent while the group has the size in its spec.
    grown_to: Option<String>,
    bound: String,
}

impl Growth {
    fn of(grown_to: Option<String>, bound: Option<String>) -> Option<Self> {
        bound.map(|bound| Self { grown_to, bound })
    }

    fn cell(&self) -> String {
        format!("{}/{}", self.grown_to.as_deref().unwrap_or("-"), self.bound)
    }
}

impl Row {
    fn of(pipeline: &Pipeline, now: Timestamp) -> Self {
        let spec = pipeline.effective().spec.maintenance.unwrap_or_default();
        let status = pipeline.status.clone().unwrap_or_default();
        let state = status.maintenance.clone().unwrap_or_default();
        let bounds = spec.grow_to.clone().unwrap_or_default();
        let update = state.update.filter(|it| it.stage != UpdateStage::Done);
        let opens = spec.window.as_ref();
        let opens = opens.and_then(|it| Window::of(it).ok()?.start(now));
        let maintained = ConditionType::Maintained.find(&status.conditions);
        let obstacle =
            maintained.and_then(
                |it| match Reason::of(it).filter(|_| it.status != "Unknown") {
                    Some(reason) if reason.is_maintained() && reason != Reason::UpdatePending => {
                        None
                    }
                    Some(_) => Some(it.message.clone()),
                    None => status.phase_reason.clone(),
                },
            );
        let mut row = Self {
            namespace: pipeline.namespace().unwrap_or_default(),
            name: pipeline.name_any(),
            version: status.server_version.clone(),
            image: status.image.clone(),
            auto_update: spec.auto_update,
            pending: update.map(|it| it.targets()).unwrap_or_default(),
            next_window: opens.map(|it| it.to_string()),
            opens,
            state: maintained.map(|it| it.reason.clone()),
            obstacle,
            memory: Growth::of(state.memory, bounds.memory),
            storage: Growth::of(state.storage, bounds.storage),
        };
        let mut reasons = status.conditions.iter().map(|it| it.reason.as_str());
        if !spec.auto_update && reasons.any(|it| it == UpdateAvailable.as_str()) {
            row.pending.push("operator".to_owned());
            if row.obstacle.is_none() && row.pending.len() == 1 {
                row.state = Some(UpdateAvailable.as_str().to_owned());
                row.obstacle = Some("autoUpdate is off; restart the group".to_owned());
            }
        }
        row
    }

    fn cells(&self, now: Timestamp) -> [String; 9] {
        let window = match self.opens {
            Some(start) if start <= now => Some("open".to_owned()),
            Some(_) => self.next_window.clone(),
            None => None,
        };
        [
            Some(self.namespace.clone()),
            Some(self.name.clone()),
            self.version.clone(),
            Some(self.pending.join(", ")).filter(|it| !it.is_empty()),
            window,
            self.memory.as_ref().map(Growth::cell),
            self.storage.as_ref().map(Growth::cell),
            self.state.clone(),
            self.obstacle.clone(),
        ]
        .map(|cell| cell.unwrap_or_else(|| "-".to_owned()))
    }
}

fn text(rows: &[Row], now: Timestamp) -> Option<String> {
    let headings = [
        "NAMESPACE",
        "NAME",
        "VERSION",
        "PENDING",
        "WINDOW",
        "MEMORY",
        "STORAGE",
        "STATE",
        "OBSTACLE",
    ];
    table(headings, rows.iter().map(|row| row.cells(now)))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::{
        api::ShardedPipelineSpec, kubernetes::decode::Decode as _,
        plugin::cluster::class::tests::revision,
    };

    #[test]
    fn each_group_shows_what_it_has_yet_to_get_and_why() {
        let time = "2027-01-01T12:00:00Z";
        let now: Timestamp = time.parse().unwrap();
        let row = |schedule: Option<&str>, stage: &str, kind: &str, reason: &str| {
            let bounds = json!({ "memory": "8Gi", "storage": "9Gi" });
            let spec = schedule.map(
                |it| json!({ "autoUpdate": true, "window": { "schedule": it }, "growTo": bounds }),
            );
            let update =
                json!({ "stage": stage, "since": time, "operator": "2", "image": "redis:7.2.17" });
            let condition = json!({ "type": kind, "status": "True", "reason": reason, "message": "why", "lastTransitionTime": time });
            let object = json!({
                "apiVersion": "kubernetes.lol/v1", "kind": "Pipeline", "metadata": { "name": "shop", "namespace": "tea" },
                "spec": { "maintenance": spec },
                "status": { "serverVersion": "7.2.16", "conditions": [condition], "maintenance": { "update": update, "memory": "3Gi" } },
            });
            Row::of(&Pipeline::decode_value(&object).unwrap(), now)
        };
        let rows = [
            row(Some("0 2 * * 6"), "Pending", "Maintained", "UpdatePending"),
            row(Some("0 11 * * *"), "Running", "Maintained", "Updating"),
            row(None, "Done", "Updated", "UpdateAvailable"),
            row(None, "Done", "Updated", "AsWanted"),
        ];
        let expected = [
            "redis:7.2.17|2027-01-02T02:00:00Z|3Gi/8Gi|-/9Gi|UpdatePending|why",
            "redis:7.2.17|open|3Gi/8Gi|-/9Gi|Updating|-",
            "operator|-|-|-|UpdateAvailable|autoUpdate is off; restart the group",
            "-|-|-|-|-|-",
        ];
        for (row, expected) in rows.iter().zip(expected) {
            let cells = row.cells(now).join("|");
            assert_eq!(cells, format!("tea|shop|7.2.16|{expected}"));
        }
        let first: Value = json!(rows[0]);
        assert_eq!(first["nextWindow"], "2027-01-02T02:00:00Z");
        assert_eq!(text(&rows, now).unwrap().lines().count(), 5);
    }

    #[test]
    fn both_kinds_show_the_update_and_the_window_of_their_class() {
        let time = "2027-01-01T12:00:00Z";
        let applied =
            revision(&json!({ "maintenance": { "window": { "schedule": "0 2 * * 6" } } }));
        let update = json!({ "stage": "Pending", "since": time, "operator": "2", "class": { "name": "production", "digest": "next" } });
        let status = json!({ "class": { "name": "production", "applied": applied }, "maintenance": { "update": update } });
        let object = json!({ "metadata": { "name": "shop" }, "spec": {}, "status": status });
        let pipelines = [Pipeline::decode_value(&object).unwrap()];
        let parents = [
            ShardedPipeline::decode_value(&object).unwrap(),
            ShardedPipeline::new("plain", ShardedPipelineSpec::default()),
        ];
        let found = rows(&pipelines, &parents, time.parse().unwrap());
        assert_eq!(found.len(), 2);
        for row in found {
            assert_eq!(row.pending, ["PipelineClass production (revision next)"]);
            assert_eq!(row.next_window.as_deref(), Some("2027-01-02T02:00:00Z"));
        }
    }
}
