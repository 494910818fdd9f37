//! The table that `status` prints for many groups: one row for each Pipeline or `ShardedPipeline`, worst first. Pure.

use std::collections::BTreeMap;

use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{ObjectMeta, Time};
use kube::{ResourceExt as _, core::DeserializeGuard};
use serde::Serialize;

use crate::{
    api::{Pipeline, ShardedPipeline},
    plugin::{
        cluster::protection::Protections,
        output::table::{age, table},
    },
};

const PIPELINE: &str = "Pipeline";
const SHARDED: &str = "ShardedPipeline";

/// The percentage of `maxmemory` in use, by namespace and pod.
pub(super) type Shares = BTreeMap<(String, String), f64>;

#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Row {
    namespace: String,
    name: String,
    kind: &'static str,
    phase: String,
    reason: Option<String>,
    memory_used_percent: Option<f64>,
    last_backup: Option<Time>,
    /// Unknown until the operator has chosen the group's defaults.
    missing_protections: Option<Vec<&'static str>>,
    /// Empty unless every shard has a master.
    #[serde(skip)]
    master_pods: Vec<String>,
}

/// Takes the objects as they are stored. A shard has a row only if its parent is gone or unreadable.
pub(super) fn all(
    pipelines: &[DeserializeGuard<Pipeline>],
    parents: &[DeserializeGuard<ShardedPipeline>],
) -> Vec<Row> {
    let mut rows = Vec::new();
    let mut shards = BTreeMap::<_, Vec<&Pipeline>>::new();
    for pipeline in pipelines {
        match &pipeline.0 {
            Ok(it) => match &it.spec.shard {
                Some(shard) => {
                    let parent = (it.namespace(), shard.parent.clone());
                    shards.entry(parent).or_default().push(it);
                }
                None => rows.push(Row::of(it)),
            },
            Err(it) => rows.push(Row::unreadable(PIPELINE, &it.metadata, &it.error)),
        }
    }
    for parent in parents {
        rows.push(match &parent.0 {
            Ok(it) => {
                let own = shards.remove(&(it.namespace(), it.name_any()));
                Row::of_sharded(it, &own.unwrap_or_default())
            }
            Err(it) => Row::unreadable(SHARDED, &it.metadata, &it.error),
        });
    }
    rows.extend(shards.into_values().flatten().map(Row::of));
    sort(&mut rows);
    rows
}

/// Gives each row the share of its fullest master, if those of all its masters are known, and sorts the rows again. Returns how
/// many rows have masters but no share.
pub(super) fn add_shares(rows: &mut [Row], shares: &Shares) -> usize {
    for row in &mut *rows {
        let own: Option<Vec<f64>> = row.masters().map(|it| shares.get(&it).copied()).collect();
        row.memory_used_percent = own.and_then(|it| it.into_iter().reduce(f64::max));
    }
    sort(rows);
    let asked = rows.iter().filter(|it| !it.master_pods.is_empty());
    asked.filter(|it| it.memory_used_percent.is_none()).count()
}

/// The table; `None` without rows.
pub(super) fn text(rows: &[Row], now: Timestamp) -> Option<String> {
    let headings = [
        "NAMESPACE",
        "NAME",
        "KIND",
        "HEALTH",
        "MEMORY",
        "LAST BACKUP",
        "MISSING",
    ];
    table(headings, rows.iter().map(|row| row.cells(now)))
}

fn sort(rows: &mut [Row]) {
    let missing = |it: &Row| it.missing_protections.as_ref().map_or(0, Vec::len);
    let share = |it: &Row| it.memory_used_percent.unwrap_or(0.0);
    rows.sort_by(|one, other| {
        let health = rank(&one.phase).cmp(&rank(&other.phase));
        health
            .then_with(|| missing(other).cmp(&missing(one)))
            .then_with(|| share(other).total_cmp(&share(one)))
            .then_with(|| (&one.namespace, &one.name).cmp(&(&other.namespace, &other.name)))
    });
}

/// The worst phase has the lowest rank.
fn rank(phase: &str) -> u8 {
    match phase {
        "FailingOver" => 0,
        "Degraded" => 1,
        "Invalid" | "Unreadable" => 2,
        "Updating" | "Resharding" | "Paused" | "Hibernating" | "Deleting" => 4,
        "Ready" | "Hibernated" => 5,
        // `Pending`, or a phase of a newer operator.
        _ => 3,
    }
}

/// The master's name becomes part of a URL, so it must be one of the group's pods.
fn master(pipeline: &Pipeline) -> Option<String> {
    let pod = pipeline.status.as_ref()?.master.clone();
    pod.filter(|it| pipeline.names().ordinal(it).is_some())
}

/// Takes an effective Pipeline.
fn missing_protections(pipeline: &Pipeline) -> Option<Vec<&'static str>> {
    let missing = Protections::of(pipeline)?.missing;
    let backup = pipeline.spec.backup.as_ref();
    let has_backups = backup.is_some_and(|it| !it.suspend || it.continuous.is_some());
    let names = missing.iter().map(|it| it.protection);
    Some(names.chain((!has_backups).then_some("backups")).collect())
}

impl Row {
    /// A group without a phase is pending.
    fn new(
        kind: &'static str,
        metadata: &ObjectMeta,
        phase: Option<&str>,
        reason: Option<&str>,
    ) -> Self {
        Self {
            namespace: metadata.namespace.clone().unwrap_or_default(),
            name: metadata.name.clone().unwrap_or_default(),
            kind,
            phase: phase.unwrap_or("Pending").to_owned(),
            reason: reason.filter(|it| !it.is_empty()).map(str::to_owned),
            ..Self::default()
        }
    }

    fn unreadable(kind: &'static str, metadata: &ObjectMeta, why: &str) -> Self {
        Self::new(kind, metadata, Some("Unreadable"), Some(why))
    }

    fn of(pipeline: &Pipeline) -> Self {
        let status = pipeline.status.as_ref();
        let phase = status.and_then(|it| Some(it.phase?.as_str()));
        let reason = status.and_then(|it| it.phase_reason.as_deref());
        let backup = status.and_then(|it| it.backup.as_ref()?.backups.first());
        Self {
            last_backup: backup.map(|it| it.time.clone()),
            missing_protections: missing_protections(&pipeline.effective()),
            master_pods: master(pipeline).into_iter().collect(),
            ..Self::new(PIPELINE, &pipeline.metadata, phase, reason)
        }
    }

    fn of_sharded(parent: &ShardedPipeline, shards: &[&Pipeline]) -> Self {
        let status = parent.status.as_ref();
        let phase = status.and_then(|it| it.phase.as_deref());
        let reason = status.and_then(|it| it.phase_reason.as_deref());
        let masters: Option<Vec<String>> = shards.iter().copied().map(master).collect();
        Self {
            last_backup: status.and_then(|it| it.backup.as_ref()?.last_backup.clone()),
            missing_protections: missing_protections(&parent.effective().as_pipeline()),
            master_pods: masters.unwrap_or_default(),
            ..Self::new(SHARDED, &parent.metadata, phase, reason)
        }
    }

    /// The namespace and name of each pod to ask for the memory share.
    pub(super) fn masters(&self) -> impl Iterator<Item = (String, String)> {
        let pods = self.master_pods.iter();
        pods.map(|pod| (self.namespace.clone(), pod.clone()))
    }

    fn cells(&self, now: Timestamp) -> [String; 7] {
        let missing = self.missing_protections.as_deref().map(|it| match it {
            [] => "none".to_owned(),
            names => names.join(", "),
        });
        [
            Some(self.namespace.clone()),
            Some(self.name.clone()),
            Some(self.kind.to_owned()),
            Some(self.phase.clone()),
            self.memory_used_percent.map(|it| format!("{it:.0}%")),
            self.last_backup.as_ref().map(|it| age(it.0, now)),
            missing,
        ]
        .map(|cell| cell.unwrap_or_else(|| "-".to_owned()))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::{kubernetes::decode::Decode, plugin::cluster::protection::tests::with_defaults};

    const BACKED_UP: &str = "2027-01-01T03:00:00Z";

    /// A group in the namespace `tea` with the recorded defaults, whose first pod is the master.
    fn group(name: &str, phase: &str, spec: &Value) -> Value {
        let mut status = with_defaults();
        status["phase"] = json!(phase);
        status["master"] = json!(format!("pipeline-{name}-0"));
        json!({ "metadata": { "namespace": "tea", "name": name }, "spec": spec, "status": status })
    }

    fn shard(parent: &str, index: u16) -> Value {
        let spec = json!({ "shard": { "parent": parent, "index": index } });
        group(&format!("{parent}-s{index}"), "Ready", &spec)
    }

    fn with_backups() -> Value {
        json!({ "backup": { "store": { "claimName": "backups" } } })
    }

    fn decoded<K: Decode>(objects: &[Value]) -> Vec<K> {
        objects
            .iter()
            .map(|it| K::decode_value(it).unwrap())
            .collect()
    }

    /// `shares` are those of the first pods of groups in `tea`.
    fn listed(pipelines: &[Value], parents: &[Value], shares: &[(&str, f64)]) -> Vec<Row> {
        let mut rows = all(&decoded(pipelines), &decoded(parents));
        let pod = |name: &str| ("tea".to_owned(), format!("pipeline-{name}-0"));
        let shares: Shares = shares.iter().map(|it| (pod(it.0), it.1)).collect();
        add_shares(&mut rows, &shares);
        rows
    }

    fn lines(rows: &[Row]) -> Vec<String> {
        let now: Timestamp = "2027-01-01T12:00:00Z".parse().unwrap();
        rows.iter().map(|it| it.cells(now).join("|")).collect()
    }

    #[test]
    fn rows_are_ordered_by_health_then_protections_then_memory() {
        let safe = with_backups();
        let groups = [
            group("a", "Ready", &safe),
            group("b", "Ready", &safe),
            group("c", "Ready", &safe),
            group("d", "Ready", &json!({})),
            group("e", "Updating", &safe),
            group("f", "Pending", &safe),
            group("g", "Invalid", &safe),
            group("h", "Degraded", &safe),
            group("i", "FailingOver", &safe),
        ];
        let rows = listed(&groups, &[], &[("c", 90.0), ("d", 5.0)]);
        let names: String = rows.iter().map(|it| it.name.as_str()).collect();
        assert_eq!(names, "ihgfedcab");
    }

    #[test]
    fn each_protection_is_judged_by_the_effective_spec() {
        let missing = |object: Value| {
            let row = listed(&[object], &[], &[]).remove(0);
            row.missing_protections.unwrap().join(", ")
        };
        assert_eq!(missing(group("a", "Ready", &with_backups())), "");
        for (pointer, field, expected) in [
            ("/status/defaults", "auth", "password"),
            ("/status/defaults/pipeline", "storage", "volume"),
            ("/status/defaults/pipeline", "config", "AOF"),
            ("/status/defaults/pipeline", "resources", "memory limit"),
            ("/spec", "backup", "backups"),
        ] {
            let mut object = group("a", "Ready", &with_backups());
            let fields = object.pointer_mut(pointer).unwrap().as_object_mut();
            fields.unwrap().remove(field);
            assert_eq!(missing(object), expected);
        }
        let mut spec = with_backups();
        spec["backup"]["suspend"] = json!(true);
        assert_eq!(missing(group("a", "Ready", &spec)), "backups");
        spec["backup"]["continuous"] = json!({});
        assert_eq!(missing(group("a", "Ready", &spec)), "");
    }

    #[test]
    fn a_row_shows_what_is_known_and_claims_nothing_else() {
        let mut known = group("a", "Ready", &with_backups());
        let backups = [BACKED_UP, "2026-12-31T03:00:00Z"]
            .map(|time| json!({ "id": "1", "time": time, "sizeBytes": 1 }));
        known["status"]["backup"] = json!({ "store": "backups", "backups": backups });
        let new = json!({ "metadata": { "namespace": "tea", "name": "b" }, "spec": {} });
        let broken = group("c", "Ready", &json!({ "pipeline": 1 }));
        let rows = listed(&[known, new, broken], &[], &[("a", 84.75)]);
        let expected = [
            "tea|c|Pipeline|Unreadable|-|-|-",
            "tea|b|Pipeline|Pending|-|-|-",
            "tea|a|Pipeline|Ready|85%|9h|none",
        ];
        assert_eq!(lines(&rows), expected);
        let expected = json!([{
            "namespace": "tea", "name": "b", "kind": "Pipeline", "phase": "Pending", "reason": null,
            "memoryUsedPercent": null, "lastBackup": null, "missingProtections": null,
        }, {
            "namespace": "tea", "name": "a", "kind": "Pipeline", "phase": "Ready", "reason": null,
            "memoryUsedPercent": 84.75, "lastBackup": BACKED_UP, "missingProtections": [],
        }]);
        assert_eq!(json!(&rows[1..]), expected);
    }

    #[test]
    fn shards_are_one_row_with_the_share_of_the_fullest() {
        let mut parent = group("a", "Resharding", &json!({ "template": with_backups() }));
        parent["status"]["backup"] = json!({ "store": "backups", "lastBackup": BACKED_UP });
        let mut orphan = shard("a", 0);
        orphan["metadata"]["namespace"] = json!("coffee");
        let (shards, parents) = ([shard("a", 0), shard("a", 1), orphan], [parent]);
        let percents = [("a-s0", 20.0), ("a-s1", 70.0)];
        let expected = [
            "tea|a|ShardedPipeline|Resharding|70%|9h|none",
            "coffee|a-s0|Pipeline|Ready|-|-|backups",
        ];
        assert_eq!(lines(&listed(&shards, &parents, &percents)), expected);
        // The shard that did not reply may be the fullest.
        let rows = listed(&shards, &parents, &percents[..1]);
        assert!(rows[0].memory_used_percent.is_none());
    }

    #[test]
    fn only_a_pod_of_the_group_is_asked() {
        let mut object = group("a", "Ready", &json!({}));
        object["status"]["master"] = json!("pipeline-b-0");
        assert_eq!(listed(&[object], &[], &[])[0].masters().count(), 0);
    }

    #[test]
    fn the_worst_of_2000_groups_is_asked_first_and_each_is_asked_once() {
        let phase = |index: u16| if index == 1234 { "Degraded" } else { "Ready" };
        let groups: Vec<Value> = (0..2000)
            .map(|index| group(&format!("g{index}"), phase(index), &json!({})))
            .collect();
        let mut rows = all(&decoded(&groups), &[]);
        let asked: Vec<_> = rows.iter().flat_map(Row::masters).collect();
        assert_eq!(asked.len(), 2000);
        assert_eq!(asked[0].1, "pipeline-g1234-0");
        let shares = Shares::from([(asked[0].clone(), 50.0)]);
        assert_eq!(add_shares(&mut rows, &shares), 1999);
        let printed = text(&rows, Timestamp::UNIX_EPOCH).unwrap();
        assert_eq!(printed.lines().count(), 2001);
    }

    #[test]
    fn no_groups_give_no_table() {
        assert_eq!(text(&all(&[], &[]), Timestamp::UNIX_EPOCH), None);
    }
}
