//! The status screen of a `ShardedPipeline`: one row for each shard, and the problems. Pure.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use kube::ResourceExt as _;
use serde::Serialize;
use serde_json::json;

use crate::{
    api::{
        ConditionType, ExternalEndpoint, FollowStage, Phase, Pipeline, ShardedPipeline, Slots,
        sharded::{Resharding, ShardedStandby},
    },
    plugin::{
        cluster::{
            capacity::{Capacity, Pages},
            protection::Protections,
        },
        output::table::table,
    },
};

/// A shard that has been through many reshardings has many ranges.
const RANGES_SHOWN: usize = 3;

/// A sharded Pipeline at one moment.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Overview {
    kind: &'static str,
    namespace: String,
    name: String,
    phase: Option<String>,
    reason: Option<String>,
    /// Whether the status describes the present spec.
    is_current: bool,
    served_slots: i32,
    resharding: Option<Resharding>,
    /// Present until a standby is promoted.
    #[serde(skip_serializing_if = "Option::is_none")]
    standby: Option<ShardedStandby>,
    /// Those of each shard.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) protections: Option<Protections>,
    shards: Vec<ShardLine>,
    /// The seed address, followed by those of the data pods.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    external: Vec<ExternalEndpoint>,
    /// Those that report a problem.
    pub(crate) conditions: Vec<Condition>,
}

#[derive(Debug, Serialize)]
struct ShardLine {
    name: String,
    phase: Option<Phase>,
    reason: Option<String>,
    master: Option<String>,
    slots: Slots,
    /// Only `status` asks the agents for it.
    #[serde(skip_serializing_if = "Option::is_none")]
    memory: Option<Capacity>,
}

impl ShardLine {
    fn of(shard: &Pipeline) -> Self {
        let status = shard.status.clone().unwrap_or_default();
        Self {
            name: shard.name_any(),
            phase: status.phase,
            reason: status.phase_reason.filter(|it| !it.is_empty()),
            master: status.master,
            slots: shard
                .spec
                .shard
                .as_ref()
                .map(|it| it.slots.clone())
                .unwrap_or_default(),
            memory: None,
        }
    }

    fn row(&self) -> [String; 5] {
        let slots = self.slots.to_string();
        let mut ranges: Vec<&str> = slots.split(',').collect();
        if ranges.len() > RANGES_SHOWN {
            ranges.truncate(RANGES_SHOWN);
            ranges.push("…");
        }
        [
            self.name.clone(),
            self.phase.map_or("Pending", Phase::as_str).to_owned(),
            self.master.clone().unwrap_or_else(|| "none".to_owned()),
            self.slots.len().to_string(),
            ranges.join(","),
        ]
    }
}

impl Overview {
    pub(crate) fn of(parent: &ShardedPipeline, shards: &[Pipeline]) -> Self {
        let mut status = parent.status.clone().unwrap_or_default();
        let is_fine = |it: &Condition| {
            !super::is_wrong(it) || ["AsWanted", "Balanced"].contains(&it.reason.as_str())
        };
        status.conditions.retain(|it| !is_fine(it));
        for own in shards.iter().filter_map(|it| it.status.as_ref()) {
            status.external.extend_from_slice(&own.external);
        }
        Self {
            kind: "ShardedPipeline",
            namespace: parent.namespace().unwrap_or_default(),
            name: parent.name_any(),
            phase: status.phase,
            reason: status.phase_reason.filter(|it| !it.is_empty()),
            is_current: status.observed_generation == parent.metadata.generation,
            served_slots: status.served_slots.unwrap_or_default(),
            resharding: status.resharding,
            standby: status
                .standby
                .filter(|it| it.stage != FollowStage::Promoted),
            protections: Protections::at("spec.template", &parent.as_pipeline()),
            shards: shards.iter().map(ShardLine::of).collect(),
            external: status.external,
            conditions: status.conditions,
        }
    }

    pub(crate) fn with_memory(mut self, shards: &[Pipeline], pages: &Pages) -> Self {
        for (line, shard) in self.shards.iter_mut().zip(shards) {
            line.memory = Capacity::of(shard, pages);
        }
        self
    }

    pub(crate) fn text(&self) -> String {
        let Self {
            namespace, name, ..
        } = self;
        let phase = self.phase.as_deref().unwrap_or("not reconciled yet");
        let reason = self
            .reason
            .as_ref()
            .map(|it| format!(": {it}"))
            .unwrap_or_default();
        let mut head = vec![format!("{namespace}/{name} is {phase}{reason}\n")];
        if !self.is_current {
            head.push("The operator has not processed the latest spec yet.\n".to_owned());
        }
        head.push(self.service());
        head.extend(self.protections.as_ref().map(Protections::summary));
        head.extend(self.resharding.as_ref().map(|it| {
            let Resharding { from, to, moved_slots, total_slots, .. } = it;
            format!("Resharding from {from} to {to} shards: {moved_slots} of {total_slots} slots have moved.\n")
        }));
        let rows = self.shards.iter().map(ShardLine::row);
        let troubled = self
            .shards
            .iter()
            .filter(|it| it.phase != Some(Phase::Ready));
        let problems: Vec<String> = (self.conditions.iter())
            .map(|it| format!("{} ({}): {}\n", it.type_, it.reason, it.message))
            .chain(
                troubled.filter_map(|it| Some(format!("{}: {}\n", it.name, it.reason.as_ref()?))),
            )
            .collect();
        let parts = [
            Some(head.concat()),
            table(["SHARD", "STATUS", "MASTER", "SLOTS", "RANGES"], rows),
            self.memory_table(),
            self.external_table(),
            (!problems.is_empty()).then(|| problems.concat()),
        ];
        parts.into_iter().flatten().collect::<Vec<_>>().join("\n")
    }

    /// A standby has no masters by design, so its lag takes their place.
    fn service(&self) -> String {
        let standby = self
            .standby
            .as_ref()
            .filter(|it| it.stage == FollowStage::Following);
        let is_following = ConditionType::Following.find(&self.conditions).is_none();
        match standby
            .filter(|_| is_following)
            .and_then(|it| it.lag_seconds)
        {
            Some(0) => "Standby: less than 1 s behind its source.\n".to_owned(),
            Some(seconds) => format!("Standby: at least {seconds} s behind its source.\n"),
            None => format!(
                "{} of {} slots have a master.\n",
                self.served_slots,
                Slots::COUNT
            ),
        }
    }

    fn memory_table(&self) -> Option<String> {
        let rows = self.shards.iter().filter_map(|it| {
            let [memory, delay] = it.memory.as_ref()?.cells();
            Some([it.name.clone(), memory, delay])
        });
        table(["SHARD", "DATA", "WRITES DELAYED"], rows)
    }

    fn external_table(&self) -> Option<String> {
        let port = |port: Option<u16>| port.map_or_else(|| "-".to_owned(), |it| it.to_string());
        let rows = self.external.iter().map(|it| {
            let target = it.pod.as_deref().unwrap_or("Seed").to_owned();
            [target, it.host.clone(), port(it.port), port(it.tls_port)]
        });
        table(["EXTERNAL", "HOST", "PORT", "TLS PORT"], rows)
    }

    /// The phase of a Pipeline that has the same colour.
    pub(crate) fn colour(&self) -> Option<Phase> {
        serde_json::from_value(json!(self.phase)).ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_status_has_a_row_for_each_shard_and_only_the_problems() {
        let parent = "
metadata: { name: shop, namespace: basket, generation: 2 }
spec: {}
status:
  observedGeneration: 2
  phase: Resharding
  servedSlots: 16380
  resharding: { from: 1, to: 2, movedSlots: 4, totalSlots: 8192, startedAt: '2027-01-01T03:00:00Z' }
  conditions:
  - { type: Ready, status: 'False', reason: R, message: m, lastTransitionTime: '2027-01-01T03:00:00Z' }
  - { type: BackedUp, status: 'False', reason: StoreFull, message: full, lastTransitionTime: '2027-01-01T03:00:00Z' }
  - { type: DataLost, status: 'True', reason: Lost, message: keys, lastTransitionTime: '2027-01-01T03:00:00Z' }
";
        let shard = |index: u16, slots: &str, status: serde_json::Value| {
            let spec = json!({"shard": {"parent": "shop", "index": index, "slots": slots}});
            let metadata = json!({"name": format!("shop-s{index}")});
            serde_json::from_value(json!({"metadata": metadata, "spec": spec, "status": status}))
                .unwrap()
        };
        let parent = serde_saphyr::from_str(parent).unwrap();
        let shards = [
            shard(
                0,
                "0-16379",
                json!({"phase": "Ready", "master": "pipeline-shop-s0-1"}),
            ),
            shard(
                1,
                "1,3,5,7",
                json!({"phase": "FailingOver", "phaseReason": "no master"}),
            ),
        ];
        let expected = "basket/shop is Resharding
16380 of 16384 slots have a master.
Resharding from 1 to 2 shards: 4 of 8192 slots have moved.

SHARD     STATUS        MASTER               SLOTS   RANGES
shop-s0   Ready         pipeline-shop-s0-1   16380   0-16379
shop-s1   FailingOver   none                 4       1,3,5,…

BackedUp (StoreFull): full
DataLost (Lost): keys
shop-s1: no master
";
        assert_eq!(Overview::of(&parent, &shards).text(), expected);
    }

    #[test]
    fn the_status_lists_the_seed_and_the_external_address_of_each_pod() {
        let seed = json!({"service": "a", "target": "Master", "host": "192.0.2.1", "port": 6379});
        let pod = json!({"service": "b", "target": "Pod", "pod": "p-0", "host": "192.0.2.2", "tlsPort": 6380});
        let object = |endpoint: serde_json::Value| json!({"metadata": {"name": "shop"}, "spec": {}, "status": {"external": [endpoint]}});
        let parent = serde_json::from_value(object(seed)).unwrap();
        let shards = [serde_json::from_value(object(pod)).unwrap()];
        let expected = "
EXTERNAL   HOST        PORT   TLS PORT
Seed       192.0.2.1   6379   -
p-0        192.0.2.2   -      6380
";
        let shown = Overview::of(&parent, &shards).text();
        assert!(shown.ends_with(expected), "{shown}");
    }

    #[test]
    fn the_status_has_the_memory_of_each_shard_whose_agents_replied() {
        let object = |name: &str| {
            let nodes = json!([{"pod": format!("pipeline-{name}-0"), "revision": "1"}]);
            json!({"metadata": {"name": name}, "spec": {}, "status": {"nodes": nodes}})
        };
        let parent = serde_json::from_value(json!({"metadata": {}, "spec": {}})).unwrap();
        let shards = ["shop-s0", "shop-s1"].map(|it| serde_json::from_value(object(it)).unwrap());
        let page = "duke_agent_memory_used_bytes 900\nduke_agent_maxmemory_bytes 1000\n";
        let pages = Pages([("pipeline-shop-s1-0".to_owned(), page.to_owned())].into());
        let overview = Overview::of(&parent, &shards).with_memory(&shards, &pages);
        let expected = "
SHARD     DATA                       WRITES DELAYED
shop-s1   900 B (90% of maxmemory)   0 s
";
        let shown = overview.text();
        assert!(shown.ends_with(expected), "{shown}");
        assert_eq!(json!(overview)["shards"][1]["memory"]["usedBytes"], 900);
    }

    #[test]
    fn a_standby_shows_its_lag_only_while_it_follows() {
        let shown = |following: &str, reason: &str| {
            let condition = |kind: &str, status: &str, reason: &str| {
                let time = "2027-01-01T03:00:00Z";
                json!({"type": kind, "status": status, "reason": reason, "message": "m", "lastTransitionTime": time})
            };
            let conditions = [
                condition("Available", "False", "AsWanted"),
                condition("Following", following, reason),
            ];
            let status = json!({"standby": {"stage": "Following", "lagSeconds": 2}, "conditions": conditions});
            let parent =
                serde_json::from_value(json!({"metadata": {}, "spec": {}, "status": status}))
                    .unwrap();
            Overview::of(&parent, &[]).text()
        };
        let healthy = shown("True", "AsWanted");
        assert!(
            healthy.ends_with("\nStandby: at least 2 s behind its source.\n"),
            "{healthy}"
        );
        assert!(!shown("False", "SourceUnavailable").contains("behind"));
    }
}
