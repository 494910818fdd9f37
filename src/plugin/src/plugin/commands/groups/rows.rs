//! The rows that `status` lists for many groups: one for each Pipeline or `ShardedPipeline`, worst first. Pure.

use std::collections::BTreeMap;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{ObjectMeta, Time};
use kube::{ResourceExt as _, core::DeserializeGuard};
use serde::Serialize;

use super::cost::{Cost, Reservation};
use crate::{
    api::{Pipeline, ShardedPipeline},
    plugin::cluster::{capacity::Usage, protection::Protections},
};

const PIPELINE: &str = "Pipeline";
const SHARDED: &str = "ShardedPipeline";

/// What the masters report, by namespace and pod.
pub(super) type Usages = BTreeMap<(String, String), Usage>;

#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Row {
    pub(super) namespace: String,
    pub(super) name: String,
    kind: &'static str,
    pub(super) phase: String,
    pub(super) reason: Option<String>,
    pub(super) memory_used_percent: Option<f64>,
    #[serde(flatten)]
    pub(super) cost: Cost,
    pub(super) last_backup: Option<Time>,
    /// Unknown until the operator has chosen the group's defaults.
    pub(super) missing_protections: Option<Vec<&'static str>>,
    /// One for the Pipeline, or for each shard.
    #[serde(skip)]
    reservations: Vec<Reservation>,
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

/// Gives each row its cost and the share of its fullest master, and sorts the rows again. Returns how many rows have a master
/// that did not report.
pub(super) fn add_usages(rows: &mut [Row], usages: &Usages) -> usize {
    let mut unknown = 0;
    for row in &mut *rows {
        let parts = row.reservations.iter().map(|it| {
            let key = it.master.clone().map(|pod| (row.namespace.clone(), pod));
            (it, key.and_then(|key| usages.get(&key)))
        });
        let parts: Vec<_> = parts.collect();
        let shares: Option<Vec<f64>> = parts.iter().map(|it| it.1?.percent()).collect();
        row.memory_used_percent = shares.and_then(|it| it.into_iter().reduce(f64::max));
        row.cost = Cost::of(&parts);
        unknown += usize::from(row.masters().any(|it| !usages.contains_key(&it)));
    }
    sort(rows);
    unknown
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
        let effective = pipeline.effective();
        Self {
            last_backup: backup.map(|it| it.time.clone()),
            missing_protections: missing_protections(&effective),
            reservations: vec![Reservation::of(&effective)],
            ..Self::new(PIPELINE, &pipeline.metadata, phase, reason)
        }
    }

    fn of_sharded(parent: &ShardedPipeline, shards: &[&Pipeline]) -> Self {
        let status = parent.status.as_ref();
        let phase = status.and_then(|it| it.phase.as_deref());
        let reason = status.and_then(|it| it.phase_reason.as_deref());
        let reservations = shards.iter().map(|it| Reservation::of(&it.effective()));
        Self {
            last_backup: status.and_then(|it| it.backup.as_ref()?.last_backup.clone()),
            missing_protections: missing_protections(&parent.effective().as_pipeline()),
            reservations: reservations.collect(),
            ..Self::new(SHARDED, &parent.metadata, phase, reason)
        }
    }

    /// The namespace and name of each pod to ask for its usage.
    pub(super) fn masters(&self) -> impl Iterator<Item = (String, String)> {
        let pods = self.reservations.iter().filter_map(|it| it.master.clone());
        pods.map(|pod| (self.namespace.clone(), pod))
    }
}

#[cfg(test)]
mod tests {
    use jiff::Timestamp;
    use serde_json::{Value, json};

    use super::*;
    use crate::{
        kubernetes::decode::Decode,
        plugin::{cluster::protection::tests::with_defaults, commands::groups::text},
    };

    const BACKED_UP: &str = "2027-01-01T03:00:00Z";

    /// A group in the namespace `tea` with the recorded defaults, whose first pod is the master.
    fn group(name: &str, phase: &str, spec: &Value) -> Value {
        let mut status = with_defaults();
        status["memory"] = json!({ "maxMemoryBytes": 402 << 20 });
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

    fn usage(mebibytes: u64) -> Usage {
        Usage {
            used: mebibytes << 20,
            peak: mebibytes << 20,
            max_memory: 402 << 20,
            limit: 512 << 20,
            files: Some(10 << 20),
        }
    }

    /// `used` has the mebibytes in the first pods of groups in `tea`.
    fn listed(pipelines: &[Value], parents: &[Value], used: &[(&str, u64)]) -> Vec<Row> {
        let mut rows = all(&decoded(pipelines), &decoded(parents));
        let pod = |name: &str| ("tea".to_owned(), format!("pipeline-{name}-0"));
        let usages: Usages = used.iter().map(|it| (pod(it.0), usage(it.1))).collect();
        add_usages(&mut rows, &usages);
        rows
    }

    fn lines(rows: &[Row]) -> Vec<String> {
        let now: Timestamp = "2027-01-01T12:00:00Z".parse().unwrap();
        rows.iter()
            .map(|it| text::cells(it, now).join("|"))
            .collect()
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
        let rows = listed(&groups, &[], &[("c", 90), ("d", 5)]);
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
        let rows = listed(&[known, new, broken], &[], &[("a", 201)]);
        let expected = [
            "tea|c|Unreadable|-|-|-|-|-|-",
            "tea|b|Pending|-|-/0|0/0|-|-|-",
            "tea|a|Ready|50%|603Mi/1536Mi|30Mi/6Gi|512Mi, 2Gi|9h|none",
        ];
        assert_eq!(lines(&rows), expected);
        let expected = json!([{
            "namespace": "tea", "name": "b", "kind": "Pipeline", "phase": "Pending", "reason": null,
            "memoryUsedPercent": null, "lastBackup": null, "missingProtections": null,
            "memory": { "reservedBytes": 0, "usedBytes": null, "advisedBytesPerPod": null },
            "storage": { "reservedBytes": 0, "usedBytes": 0, "advisedBytesPerPod": null },
        }, {
            "namespace": "tea", "name": "a", "kind": "Pipeline", "phase": "Ready", "reason": null,
            "memoryUsedPercent": 50.0, "lastBackup": BACKED_UP, "missingProtections": [],
            "memory": { "reservedBytes": 1536 << 20, "usedBytes": 603 << 20, "advisedBytesPerPod": 512 << 20 },
            "storage": { "reservedBytes": 6_u64 << 30, "usedBytes": 30 << 20, "advisedBytesPerPod": 2_u64 << 30 },
        }]);
        assert_eq!(json!(&rows[1..]), expected);
    }

    #[test]
    fn shards_are_one_row_with_their_sums_and_the_advice_for_the_fullest() {
        let mut parent = group("a", "Resharding", &json!({ "template": with_backups() }));
        parent["status"]["backup"] = json!({ "store": "backups", "lastBackup": BACKED_UP });
        let mut orphan = shard("a", 0);
        orphan["metadata"]["namespace"] = json!("coffee");
        let (shards, parents) = ([shard("a", 0), shard("a", 1), orphan], [parent]);
        let used = [("a-s0", 20), ("a-s1", 201)];
        let expected = [
            "tea|a|Resharding|50%|663Mi/3Gi|60Mi/12Gi|512Mi, 2Gi|9h|none",
            "coffee|a-s0|Ready|-|-/1536Mi|-/6Gi|-|-|backups",
        ];
        assert_eq!(lines(&listed(&shards, &parents, &used)), expected);
        // The shard that did not reply may be the fullest.
        let rows = listed(&shards, &parents, &used[..1]);
        assert_eq!(lines(&rows)[0], "tea|a|Resharding|-|-/3Gi|-/12Gi|-|9h|none");
    }

    #[test]
    fn reasons_and_sums_by_namespace_follow_the_table() {
        let mut groups = [("a", "Ready"), ("b", "Degraded"), ("c", "Ready")]
            .map(|it| group(it.0, it.1, &json!({})));
        groups[0]["status"]["phaseReason"] = json!("readOnly");
        groups[1]["status"]["phaseReason"] = json!("a replica\nis down");
        groups[2]["metadata"]["namespace"] = json!("coffee");
        let rows = listed(&groups, &[], &[("a", 100)]);
        let printed = text::of(&rows, Timestamp::UNIX_EPOCH).unwrap();
        let expected = [
            "",
            "tea/b is Degraded: a replica is down",
            "",
            "NAMESPACE  GROUPS  MEMORY USED  RESERVED  STORAGE USED  RESERVED",
            "coffee          1            -    1536Mi             -       6Gi",
            "tea             2       300Mi+       3Gi         30Mi+      12Gi",
            "(all)           3       300Mi+    4608Mi         30Mi+      18Gi",
        ];
        assert_eq!(printed.lines().skip(4).collect::<Vec<_>>(), expected);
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
        let usages = Usages::from([(asked[0].clone(), usage(50))]);
        assert_eq!(add_usages(&mut rows, &usages), 1999);
        let printed = text::of(&rows, Timestamp::UNIX_EPOCH).unwrap();
        assert_eq!(printed.lines().count(), 2004);
    }

    #[test]
    fn no_groups_give_no_table() {
        assert_eq!(text::of(&all(&[], &[]), Timestamp::UNIX_EPOCH), None);
    }
}
