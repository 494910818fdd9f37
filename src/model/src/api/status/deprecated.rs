//! The deprecated status fields: how they are derived, and how a status that has only them is read.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Failover, FailoverKind, LastMaster, PipelineStatus};

/// The latest change of master.
#[derive(Clone, Debug, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
pub struct LastFailover {
    /// The pod of the former master. Empty if unknown.
    #[serde(default)]
    pub from: String,

    /// The pod that was promoted.
    pub to: String,

    /// The epoch of the election.
    pub epoch: i64,

    /// When the operator observed the change.
    pub time: Time,
}

impl PipelineStatus {
    /// The status as it is written, with the deprecated fields derived from their successors.
    #[must_use]
    pub fn with_deprecated_fields(&self) -> Self {
        // The first master of a group replaces no other.
        let latest = self.failovers.first();
        let latest = latest.filter(|it| !it.from.is_empty() || it.kind != FailoverKind::Seeding);
        Self {
            generation: self.seed_generation,
            total_replicas: self.replicas,
            total_dukes: self.dukes,
            last_failover: latest.map(|latest| LastFailover {
                from: latest.from.clone(),
                to: latest.to.clone(),
                epoch: latest.epoch,
                time: latest.time.clone(),
            }),
            ..self.clone()
        }
    }

    /// Fills the successors of the deprecated fields in a status that was stored without them.
    #[must_use]
    pub fn migrated(mut self) -> Self {
        if self.seed_generation.is_some() || self.generation.is_none() {
            return self;
        }
        self.seed_generation = self.generation;
        self.replicas = self.total_replicas;
        self.dukes = self.total_dukes;
        let master = self.master.clone().zip(self.master_address.clone());
        self.last_master = master.map(|(pod, address)| LastMaster { pod, address });
        if let Some(last) = self.last_failover.clone() {
            self.add_failover(Failover {
                epoch: last.epoch,
                from: last.from,
                to: last.to,
                kind: FailoverKind::Unknown,
                cause: String::new(),
                time: last.time,
                evidence: None,
                timings: None,
                discarded_bytes: None,
            });
        }
        self
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_status_with_only_deprecated_fields_keeps_them_through_a_rewrite() {
        let stored = json!({
            "generation": 2, "totalReplicas": 3, "totalDukes": 5,
            "master": "b", "masterAddress": "10.0.0.2:6379",
            "lastFailover": { "from": "a", "to": "b", "epoch": 3, "time": "2026-12-01T08:00:00Z" },
        });
        let status: PipelineStatus = serde_json::from_value(stored.clone()).unwrap();
        let status = status.migrated().with_deprecated_fields();
        assert_eq!(status.clone().migrated(), status);
        let written = serde_json::to_value(status).unwrap();
        for (field, value) in stored.as_object().unwrap() {
            assert_eq!(&written[field], value, "{field}");
        }
        assert_eq!(written["seedGeneration"], 2);
        assert_eq!(written["lastMaster"]["pod"], "b");
        assert_eq!(written["failovers"][0]["from"], "a");
    }
}
