//! Migrates a status that an earlier operator stored with only the deprecated fields. This operator never writes them.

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
    /// Removes the deprecated fields, and copies their values to the fields that replace them if those are not set yet.
    #[must_use]
    pub fn migrated(mut self) -> Self {
        let (generation, last_failover) = (self.generation.take(), self.last_failover.take());
        let counts = (self.total_replicas.take(), self.total_dukes.take());
        if self.seed_generation.is_some() || generation.is_none() {
            return self;
        }
        self.seed_generation = generation;
        (self.replicas, self.dukes) = counts;
        let master = self.master.clone().zip(self.master_address.clone());
        self.last_master = master.map(|(pod, address)| LastMaster { pod, address });
        if let Some(last) = last_failover {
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
    fn a_status_with_only_deprecated_fields_is_rewritten_with_their_successors() {
        let stored = json!({
            "generation": 2, "totalReplicas": 3, "totalDukes": 5,
            "master": "b", "masterAddress": "10.0.0.2:6379",
            "lastFailover": { "from": "a", "to": "b", "epoch": 3, "time": "2026-12-01T08:00:00Z" },
        });
        let status: PipelineStatus = serde_json::from_value(stored).unwrap();
        let status = status.migrated();
        assert_eq!(status.clone().migrated(), status);
        let written = serde_json::to_value(status).unwrap();
        for field in ["generation", "lastFailover", "totalDukes", "totalReplicas"] {
            assert_eq!(written.get(field), None, "{field}");
        }
        assert_eq!([&written["replicas"], &written["dukes"]], [3, 5]);
        assert_eq!(written["seedGeneration"], 2);
        assert_eq!(written["lastMaster"]["pod"], "b");
        assert_eq!(written["failovers"][0]["from"], "a");
    }
}
