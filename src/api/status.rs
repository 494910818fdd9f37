//! What the operator answers in a Pipeline's status.
//!
//! Facts that it observed, never orders to itself, with one exception: [`PipelineStatus::seed_generation`]
//! is raised before a group is seeded, so that of two operators only one can.

use std::time::Duration;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use kube::KubeSchema;
use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, Serialize};

use super::Durability;

/// How many changes of master a status keeps.
const FAILOVERS_MAX: usize = 10;

/// The observed state of a Pipeline.
#[derive(Clone, Debug, Default, Deserialize, KubeSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
// The operator alone writes it, and whole. The API server would note an owner for each field, and go through them all at each write.
#[schemars(extend("x-kubernetes-map-type" = "atomic"))]
pub struct PipelineStatus {
    /// The generation of the object that this status speaks of.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,

    /// How often the group was seeded. Whatever is of an older generation is refused by everyone.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub seed_generation: Option<i64>,

    /// The epoch in which the present master was elected.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub epoch: Option<i64>,

    /// The master's pod; absent while nobody is master.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub master: Option<String>,

    /// The master's address, `ip:port`; absent while nobody is master.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub master_address: Option<String>,

    /// Since when that pod has been master; absent while nobody is.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub master_since: Option<Time>,

    /// The pod that a person has ordered the master to, until that is done or refused.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub target_master: Option<String>,

    /// The master that the group had last, which may be gone. Never cleared: after a loss of
    /// everything it says where the newest data lay.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_master: Option<LastMaster>,

    /// Data pods ready and wanted, for the column, as `3/3`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replicas_column: Option<String>,

    /// Dukes ready and wanted, for the column, as `3/3`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub dukes_column: Option<String>,

    /// Data pods that are ready.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ready_replicas: Option<i32>,

    /// Data pods that exist.
    #[serde(default, deserialize_with = "number_or_nothing")]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replicas: Option<i32>,

    /// Dukes that are ready.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ready_dukes: Option<i32>,

    /// Dukes that exist.
    #[serde(default, deserialize_with = "number_or_nothing")]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub dukes: Option<i32>,

    /// How the servers in the data pods are doing, by what they answered last.
    #[serde(default)]
    pub nodes: Vec<Node>,

    /// The data pods that have yet to be replaced, for another revision or for what servers read at their start only.
    #[serde(default)]
    pub pending_restart: Vec<String>,

    /// Why the operator does not take its next steps yet; a sentence for each.
    #[serde(default)]
    pub waiting_for: Vec<String>,

    /// The image of the master's server.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub image: Option<String>,

    /// The version of the master's server.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub server_version: Option<String>,

    /// Selects the data pods, for the scale subresource.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub selector: Option<String>,

    /// One word for humans; programs read the conditions.
    #[schemars(with = "Option<String>")]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub phase: Option<Phase>,

    /// What keeps the phase from being `Ready`, and what to do about it; a sentence for humans.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub phase_reason: Option<String>,

    /// What holds and what does not, by type.
    #[serde(default)]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["type".into()]))]
    pub conditions: Vec<Condition>,

    /// The last ten changes of master, the newest first.
    #[serde(default)]
    pub failovers: Vec<Failover>,

    /// The data nodes of record: the pods that hold, or held last, the group's data. Written when
    /// one of them is replaced, falls out of sync or is back in sync, and only while there is a master.
    #[serde(default)]
    pub data_nodes: Vec<DataNode>,

    /// The names of the streams of writes (`master_replid`) that made the group's data, the newest
    /// first: servers that were started anew are compared by them.
    #[serde(default)]
    pub histories: Vec<String>,

    /// The Secret that tells applications how to reach the group, where the Service Binding specification looks for it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub binding: Option<BindingReference>,

    /// Whether the master was ever seen with a key: a group that had data is not seeded empty
    /// without a word.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub had_data: Option<bool>,

    /// The class of `spec.durability` under which the master took writes when it was last seen. One that is set later promises
    /// nothing of those.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub durability: Option<Durability>,

    /// The `appendfsync` of the master when it was last seen, where the class is `AckedDurable`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub append_fsync: Option<String>,

    /// Whether the Dukes have run on three nodes since the spec was last changed: then there is room to spread them again after drains.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub was_spread: Option<bool>,
}

/// Earlier versions of the operator wrote the text of a column where there is a number now.
fn number_or_nothing<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<i32>, D::Error> {
    let written = serde_json::Value::deserialize(deserializer)?;
    Ok(written.as_i64().and_then(|number| number.try_into().ok()))
}

impl PipelineStatus {
    /// Adds the newest change of master, and forgets the oldest when there are too many.
    pub fn add_failover(&mut self, failover: Failover) {
        self.failovers.insert(0, failover);
        self.failovers.truncate(FAILOVERS_MAX);
    }
}

/// A Secret of the Pipeline's namespace.
#[derive(Clone, Debug, Default, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
pub struct BindingReference {
    /// Its name.
    pub name: String,
}

/// A server and how it is doing.
#[derive(Clone, Debug, Default, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Node {
    /// Its pod.
    pub pod: String,

    /// `master` or `replica`, by its own word; absent while it does not answer.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub role: Option<String>,

    /// How many bytes of the stream of writes it had when anything else about the servers changed last: a status is not
    /// written for writes alone.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub offset: Option<i64>,

    /// Whether it is the master, or follows the master with nothing left to copy.
    #[serde(default)]
    pub in_sync: bool,

    /// Whether a replica is connected to its master, and has its copy.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub link_up: Option<bool>,

    /// How many bytes of the master's writes a replica lacks: told in powers of two, and as 0 below a MiB, which may be under way
    /// at any time. Absent as long as it has data of another history.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lag_bytes: Option<i64>,

    /// The version of its server.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,

    /// The revision of the StatefulSet that its pod was made from.
    pub revision: String,

    /// The Kubernetes node that its pod is on.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,

    /// That node's zone, on clusters that label pods with it, as Kubernetes does from 1.35 on.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub zone: Option<String>,
}

/// A data node of record.
#[derive(Clone, Debug, Default, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct DataNode {
    /// Its pod.
    pub pod: String,

    /// Tells it from a later pod of the same name.
    pub uid: String,

    /// The Kubernetes node that it runs on.
    pub node: String,

    /// Where its server listens, `ip:port`.
    pub address: String,

    /// The uid of its volume claim, if its data outlives the pod.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub claim: Option<String>,

    /// Tells its server's process from a later one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub run_id: Option<String>,

    /// The run id of the last process that the Dukes have seen catch up with the master, where writes are confirmed. Only
    /// that one, and those started after it without a crash, count as having every confirmed write.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub caught_up: Option<String>,

    /// Whether it had everything that the master had when both were seen last.
    #[serde(default)]
    pub in_sync: bool,
}

/// A master of the past or the present.
#[derive(Clone, Debug, Default, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct LastMaster {
    /// Its pod.
    pub pod: String,

    /// Its address, `ip:port`.
    pub address: String,
}

/// A change of master.
#[derive(Clone, Debug, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Failover {
    /// The epoch in which the new master was elected.
    pub epoch: i64,

    /// The pod that was master before; empty for the group's first master.
    #[serde(default)]
    pub from: String,

    /// The pod that became master.
    pub to: String,

    /// What it came from: `Outage`, `Order`, `Seeding`, or `Unknown` where nobody saw it.
    #[schemars(with = "String")]
    pub kind: FailoverKind,

    /// What was seen of it; a sentence for humans.
    #[serde(default)]
    pub cause: String,

    /// When the operator learned of it.
    pub time: Time,

    /// What the Dukes had found of the former master; a clause for humans. Nothing if it was well, or if the Duke that led
    /// the change was gone before it could tell.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub evidence: Option<String>,

    /// How long each part took; nothing if the Duke that led the change was gone before it could tell.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub timings: Option<Timings>,

    /// Bytes of its stream of writes that the former master had when it came back, and that were given up: writes that no
    /// replica had, and a few for each second in which it was apart. Nothing if it has not come back with them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub discarded_bytes: Option<i64>,
}

/// How long the parts of a change of master took, in milliseconds, one after the other.
#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Timings {
    /// From the former master's last sign of life until a Duke found it down; nothing if it was well.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub detection: Option<i64>,

    /// Until enough Dukes had found it down; nothing if it was well.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub agreement: Option<i64>,

    /// Until a Duke was elected to replace it.
    pub election: i64,

    /// Until another server was told to become master; the former one, if it was well, had made way by then.
    pub selection: i64,

    /// Until that server took writes.
    pub promotion: i64,
}

impl Timings {
    /// The parts that there were, by the names of their fields.
    pub fn stages(&self) -> impl Iterator<Item = (&'static str, Duration)> {
        let stages = [
            ("detection", self.detection),
            ("agreement", self.agreement),
            ("election", Some(self.election)),
            ("selection", Some(self.selection)),
            ("promotion", Some(self.promotion)),
        ];
        let took = |ms: i64| Duration::from_millis(u64::try_from(ms).unwrap_or(0));
        let stages = stages.into_iter();
        stages.filter_map(move |(name, ms)| Some((name, took(ms?))))
    }

    /// All parts together.
    #[must_use]
    pub fn total(&self) -> Duration {
        self.stages().map(|(_, took)| took).sum()
    }
}

/// What a change of master came from.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum FailoverKind {
    /// The Dukes had lost the master.
    Outage,
    /// The master lived, and was moved because a person, the operator or the end of its pod asked for it.
    Order,
    /// No majority of Dukes could elect, and the operator gave the group a master.
    Seeding,
    /// The operator saw nothing that tells, as after a time without one; or a word of a newer operator.
    #[serde(other)]
    Unknown,
}

impl FailoverKind {
    /// The word in the status.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Outage => "Outage",
            Self::Order => "Order",
            Self::Seeding => "Seeding",
            Self::Unknown => "Unknown",
        }
    }
}

/// The state of a Pipeline in a word, worst first.
#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, Ord, PartialEq, PartialOrd, Serialize)]
pub enum Phase {
    /// The spec cannot be followed; the condition `SpecAccepted` says why.
    Invalid,
    /// It was not ready since it was made.
    #[default]
    Pending,
    /// There is no master now; the Dukes are replacing it.
    FailingOver,
    /// Something is not as wanted that no ordinary change of pods or settings explains, or data was lost.
    Degraded,
    /// Pods are being replaced or their number changed, or the master was just moved by order, and nothing stands in the way.
    Updating,
    /// Everything is as wanted.
    Ready,
    /// It is being deleted.
    Deleting,
    /// A word of a newer operator.
    #[serde(other)]
    Unknown,
}

impl Phase {
    /// The word in the status.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Invalid => "Invalid",
            Self::Pending => "Pending",
            Self::FailingOver => "FailingOver",
            Self::Degraded => "Degraded",
            Self::Updating => "Updating",
            Self::Ready => "Ready",
            Self::Deleting => "Deleting",
            Self::Unknown => "Unknown",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_status_of_a_newer_operator_is_readable() {
        let text = r#"{"phase": "Teleporting", "moons": 3}"#;
        let status: PipelineStatus = serde_json::from_str(text).unwrap();
        assert_eq!(status.phase, Some(Phase::Unknown));
    }

    #[test]
    fn a_status_of_an_older_operator_is_readable() {
        let text = r#"{"lastFailover": {"from": "a", "to": "b", "epoch": 3, "time": "2026-12-01T08:00:00Z"}}"#;
        let status: PipelineStatus = serde_json::from_str(text).unwrap();
        assert_eq!(status, PipelineStatus::default());
    }

    #[test]
    fn the_last_changes_of_master_are_kept_newest_first() {
        let mut status = PipelineStatus::default();
        for epoch in 1..=12 {
            status.add_failover(Failover {
                epoch,
                from: String::new(),
                to: "pipeline-tea-0".to_owned(),
                kind: FailoverKind::Outage,
                cause: String::new(),
                time: Time(jiff::Timestamp::UNIX_EPOCH),
                evidence: None,
                timings: None,
                discarded_bytes: None,
            });
        }
        let epochs: Vec<i64> = status.failovers.iter().map(|one| one.epoch).collect();
        assert_eq!(epochs, [12, 11, 10, 9, 8, 7, 6, 5, 4, 3]);
    }

    #[test]
    fn what_a_change_came_from_is_written_as_its_word() {
        for kind in [
            FailoverKind::Outage,
            FailoverKind::Order,
            FailoverKind::Seeding,
            FailoverKind::Unknown,
        ] {
            assert_eq!(serde_json::to_value(kind).unwrap(), kind.as_str());
        }
        let newer: FailoverKind = serde_json::from_str(r#""Whim""#).unwrap();
        assert_eq!(newer, FailoverKind::Unknown);
    }

    /// A status is replaced whole, and the API server would keep a `null`.
    #[test]
    fn what_is_absent_is_not_written() {
        let absent = serde_json::to_value(PipelineStatus::default()).unwrap();
        for (field, value) in absent.as_object().unwrap() {
            assert!(!value.is_null(), "{field}");
        }
    }

    #[test]
    fn a_phase_is_written_as_its_word() {
        for phase in [
            Phase::Invalid,
            Phase::Pending,
            Phase::FailingOver,
            Phase::Ready,
        ] {
            assert_eq!(serde_json::to_value(phase).unwrap(), phase.as_str());
        }
    }
}
