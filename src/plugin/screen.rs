//! What one Pipeline looks like: who leads and since when, every pod, and what is not as it should be. Pure.
//!
//! [`Overview`] is what programs are given; people read the same as text.

use jiff::Timestamp;
use k8s_openapi::{
    api::core::v1::Pod,
    apimachinery::pkg::apis::meta::v1::{Condition, Time},
};
use kube::ResourceExt as _;
use serde::Serialize;

use super::{
    remedy::advice,
    table::{age, columns},
};
use crate::{
    api::{
        Node, Phase, Pipeline, PipelineStatus,
        condition::ConditionType,
        label::{self, Component},
    },
    controller::observe::PodFacts,
};

/// A Pipeline and its pods at one moment.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Overview {
    pub(super) namespace: String,
    pub(super) name: String,
    /// Nothing if no operator has looked at it yet.
    pub(super) phase: Option<Phase>,
    reason: Option<String>,
    /// Whether the status speaks of the present spec.
    pub(super) is_current: bool,
    master: Option<Master>,
    last_master: Option<String>,
    dukes: Dukes,
    pub(super) pods: Vec<PodLine>,
    /// The data pods that have yet to be replaced.
    pending_restart: Vec<String>,
    /// Why the operator does not take its next steps yet.
    pub(super) waiting_for: Vec<String>,
    /// Those that are not as wanted.
    pub(super) conditions: Vec<Condition>,
}

/// Who takes writes.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Master {
    pod: String,
    address: Option<String>,
    epoch: Option<i64>,
    since: Option<Time>,
    /// Who was master before; nothing if nobody was or it is not known.
    before: Option<String>,
    /// Why it became master.
    cause: Option<String>,
}

/// Who could replace it.
#[derive(Clone, Debug, Serialize)]
struct Dukes {
    ready: usize,
    wanted: i32,
    /// How many have to find the master down.
    quorum: i32,
}

/// One pod.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct PodLine {
    pub(super) name: String,
    /// `master`, `replica`, `duke`, or `none` as long as a server has no role.
    pub(super) role: String,
    pub(super) ready: bool,
    created: Option<Time>,
    node: Option<String>,
    /// What is to be known beyond that.
    pub(super) state: String,
    #[serde(skip)]
    pub(super) facts: PodFacts,
    /// Since when it has been ready, or not.
    pub(super) since: Option<Time>,
}

impl Overview {
    /// Reads a Pipeline and its pods.
    pub(super) fn of(pipeline: &Pipeline, pods: &[Pod]) -> Self {
        let status = pipeline.status.clone().unwrap_or_default();
        let node = |pod: &Pod| {
            let mut nodes = status.nodes.iter();
            nodes.find(|node| Some(&node.pod) == pod.metadata.name.as_ref())
        };
        let line = |pod: &Pod| PodLine::of(pod, node(pod));
        let mut lines: Vec<PodLine> = pods.iter().filter_map(line).collect();
        // Data pods first.
        lines.sort_by(|one, other| {
            let place = |line: &PodLine| (line.role == DUKE, line.name.clone());
            place(one).cmp(&place(other))
        });
        let spec = &pipeline.spec.duke;
        let is_ready = |line: &&PodLine| {
            line.role == DUKE
                && line.ready
                && !line.facts.terminating
                && !line.facts.is_ready_in_vain()
        };
        Self {
            dukes: Dukes {
                ready: lines.iter().filter(is_ready).count(),
                wanted: spec.replicas,
                quorum: spec.quorum.unwrap_or(spec.replicas / 2 + 1),
            },
            namespace: pipeline.namespace().unwrap_or_default(),
            name: pipeline.name_any(),
            phase: status.phase,
            reason: status
                .phase_reason
                .clone()
                .filter(|reason| !reason.is_empty()),
            is_current: status.observed_generation == pipeline.metadata.generation,
            master: Master::of(&status),
            last_master: status.last_master.map(|last| last.pod),
            pods: lines,
            pending_restart: status.pending_restart,
            waiting_for: status.waiting_for,
            conditions: status.conditions.into_iter().filter(is_wrong).collect(),
        }
    }

    /// The whole screen; it ends with a line break.
    pub(super) fn text(&self, now: Timestamp) -> String {
        let complaints = self.conditions.iter().map(|condition| {
            let Condition {
                type_,
                reason,
                message,
                ..
            } = condition;
            format!(
                "{type_} ({reason}): {message}\n{}",
                advice(reason, &self.name)
            )
        });
        let parts = [
            self.headline(),
            self.leader(now) + &self.prospects(),
            self.table(now),
            complaints.collect::<Vec<_>>().concat(),
        ];
        let parts: Vec<String> = parts.into_iter().filter(|part| !part.is_empty()).collect();
        parts.join("\n")
    }

    /// How it is in a line, and whether that is news.
    pub(super) fn headline(&self) -> String {
        let Self {
            namespace, name, ..
        } = self;
        let phase = self.phase.map_or("not looked at yet", Phase::as_str);
        let reason = self.reason.as_ref();
        let reason = reason.map_or_else(String::new, |reason| format!(": {reason}"));
        let news = if self.is_current {
            ""
        } else {
            "Its spec was changed; the operator has not looked at it yet.\n"
        };
        format!("{namespace}/{name} is {phase}{reason}\n{news}")
    }

    fn leader(&self, now: Timestamp) -> String {
        let Some(master) = &self.master else {
            let last = self.last_master.as_ref();
            let last = last.map_or_else(String::new, |last| format!("; the last one was {last}"));
            return format!("Nobody is master{last}.\n");
        };
        let address = master.address.as_deref().unwrap_or("an unknown address");
        let since = master.since.as_ref().map(|since| {
            let before = master.before.as_deref().unwrap_or("nobody");
            let epoch = master.epoch.unwrap_or(0);
            let age = age(since.0, now);
            format!(", for {age}; before it {before} was (epoch {epoch})")
        });
        let since = since.unwrap_or_default();
        let why = master
            .cause
            .as_ref()
            .map(|cause| format!("The reason then: {cause}.\n"));
        format!(
            "{} is master, at {address}{since}.\n{}",
            master.pod,
            why.unwrap_or_default()
        )
    }

    /// Who could replace the master, and who is to be replaced.
    fn prospects(&self) -> String {
        let Dukes {
            ready,
            wanted,
            quorum,
        } = self.dukes;
        let dukes = format!("{ready} of {wanted} Dukes are ready; the quorum is {quorum}.\n");
        if self.pending_restart.is_empty() {
            return dukes;
        }
        format!(
            "{dukes}Still to be replaced: {}.\n",
            self.pending_restart.join(", ")
        )
    }

    fn table(&self, now: Timestamp) -> String {
        let headings = ["POD", "ROLE", "READY", "AGE", "NODE", "STATE"].map(str::to_owned);
        let lines = self.pods.iter().map(|pod| {
            let ready = if pod.ready { "yes" } else { "no" };
            [
                pod.name.clone(),
                pod.role.clone(),
                ready.to_owned(),
                pod.created
                    .as_ref()
                    .map_or_else(String::new, |made| age(made.0, now)),
                pod.node.clone().unwrap_or_default(),
                pod.state.clone(),
            ]
        });
        let rows: Vec<[String; 6]> = std::iter::once(headings).chain(lines).collect();
        columns(&rows)
    }
}

impl Master {
    fn of(status: &PipelineStatus) -> Option<Self> {
        let pod = status.master.clone()?;
        let last = status.failovers.first().filter(|last| last.to == pod);
        Some(Self {
            address: status.master_address.clone(),
            epoch: status.epoch,
            since: last.map(|last| last.time.clone()),
            before: last
                .map(|last| last.from.clone())
                .filter(|from| !from.is_empty()),
            cause: last
                .filter(|last| !last.cause.is_empty())
                .map(|last| match &last.evidence {
                    Some(evidence) => format!("{}; {evidence}", last.cause),
                    None => last.cause.clone(),
                }),
            pod,
        })
    }
}

/// The role of a Duke's pod.
pub(super) const DUKE: &str = "duke";

impl PodLine {
    /// Reads a pod; the status may say how its server is doing.
    fn of(pod: &Pod, node: Option<&Node>) -> Option<Self> {
        let facts = PodFacts::of(pod)?;
        let component = pod.labels().get(label::COMPONENT);
        let is_duke = component.is_some_and(|known| known == Component::Duke.as_str());
        let role = match &facts.role {
            _ if is_duke => DUKE,
            Some(role) => role,
            None => "none",
        };
        let conditions = pod.status.iter().flat_map(|status| &status.conditions);
        let mut readiness = conditions.flatten().filter(|known| known.type_ == "Ready");
        let since = readiness
            .next()
            .and_then(|known| known.last_transition_time.clone());
        let created = pod.metadata.creation_timestamp.clone();
        Some(Self {
            name: facts.name.clone(),
            role: role.to_owned(),
            ready: facts.ready,
            created: created.clone(),
            node: facts.node.clone(),
            state: state(&facts, is_duke, node),
            since: since.or(created),
            facts,
        })
    }
}

/// What is to be known of a pod beyond its columns.
fn state(facts: &PodFacts, is_duke: bool, node: Option<&Node>) -> String {
    if facts.terminating {
        return "is being stopped".to_owned();
    }
    if let Some(trouble) = &facts.trouble {
        return trouble.clone();
    }
    if facts.is_ready_in_vain() {
        return "is cut off from its group".to_owned();
    }
    let is_master = facts.role.as_deref() == Some(label::ROLE_MASTER);
    // That is what a replica's readiness means.
    let known = match facts.ready {
        _ if is_duke || is_master => return String::new(),
        true => "in sync",
        false => "not in sync",
    };
    let lag = node.and_then(|node| node.lag_bytes).unwrap_or(0);
    let link_up = node.and_then(|node| node.link_up);
    if lag > 0 {
        format!("{known}, {} MiB behind", lag >> 20)
    } else if link_up == Some(false) {
        format!("{known}, not connected to the master or copying its data")
    } else {
        known.to_owned()
    }
}

/// What does not hold, but for the sum of all, which the headline says; and what was lost.
fn is_wrong(condition: &Condition) -> bool {
    let kind = condition.type_.as_str();
    let is_loss = kind == ConditionType::DataLost.as_str();
    let wanted = if is_loss { "False" } else { "True" };
    kind != ConditionType::Ready.as_str() && condition.status != wanted
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    const NOW: &str = "2026-12-20T12:00:00Z";

    fn pod(name: &str, component: &str, role: Option<&str>, ready: bool) -> Value {
        json!({
            "metadata": {
                "name": name, "uid": format!("uid-{name}"),
                "creationTimestamp": "2026-12-20T09:00:00Z",
                "labels": { (label::COMPONENT): component, (label::ROLE): role },
            },
            "spec": { "nodeName": "node-1", "containers": [] },
            "status": {
                "phase": "Running",
                "conditions": [{ "type": "Ready", "status": if ready { "True" } else { "False" } }],
            },
        })
    }

    fn shown(status: &Value, pods: &[Value]) -> String {
        let pipeline = json!({
            "apiVersion": "kubernetes.lol/v1", "kind": "Pipeline",
            "metadata": { "name": "oolong", "namespace": "tea", "generation": 4 },
            "spec": {}, "status": status,
        });
        let pods = pods.iter().map(|pod| {
            let mut pod = pod.clone();
            // An absent label is none, not null.
            if pod["metadata"]["labels"][label::ROLE].is_null()
                && let Some(labels) = pod["metadata"]["labels"].as_object_mut()
            {
                labels.remove(label::ROLE);
            }
            serde_json::from_value(pod).unwrap()
        });
        let pods: Vec<Pod> = pods.collect();
        let overview = Overview::of(&serde_json::from_value(pipeline).unwrap(), &pods);
        format!(
            "{}\n{}",
            overview.text(NOW.parse().unwrap()),
            serde_saphyr::to_string(&overview).unwrap()
        )
    }

    #[test]
    fn a_group_that_is_well_is_told_in_a_few_lines() {
        let status = json!({
            "observedGeneration": 4, "phase": "Ready", "epoch": 3,
            "master": "pipeline-oolong-1", "masterAddress": "10.0.0.2:6379",
            "failovers": [{
                "from": "pipeline-oolong-0", "to": "pipeline-oolong-1", "epoch": 3, "kind": "Outage",
                "time": "2026-12-20T11:56:00Z", "cause": "the server of pipeline-oolong-0 had ended",
            }],
            "nodes": [
                { "pod": "pipeline-oolong-0", "linkUp": true, "lagBytes": 4_194_304, "revision": "" },
                { "pod": "pipeline-oolong-1", "revision": "" },
            ],
            "conditions": [{
                "type": "Ready", "status": "True", "reason": "AsWanted", "message": "all is well",
                "lastTransitionTime": "2026-12-20T11:56:00Z",
            }],
        });
        let pods = [
            pod("duke-oolong-5d-x", "duke", None, true),
            pod("pipeline-oolong-1", "pipeline", Some("master"), true),
            pod("pipeline-oolong-0", "pipeline", Some("replica"), true),
        ];
        insta::assert_snapshot!(shown(&status, &pods));
    }

    #[test]
    fn a_group_in_need_says_what_is_wrong() {
        let status = json!({
            "observedGeneration": 3, "phase": "Degraded", "phaseReason": "choose whose data is kept",
            "lastMaster": { "pod": "pipeline-oolong-1", "address": "10.0.0.2:6379" },
            "pendingRestart": ["pipeline-oolong-0"],
            "conditions": [
                {
                    "type": "MasterAvailable", "status": "False", "reason": "NeedsDecision",
                    "message": "pipeline-oolong-0 has 5 keys", "lastTransitionTime": "2026-12-20T11:56:00Z",
                },
                {
                    "type": "SpecAccepted", "status": "True", "reason": "AsWanted",
                    "message": "the spec is followed", "lastTransitionTime": "2026-12-20T11:56:00Z",
                },
            ],
        });
        let pods = [pod("pipeline-oolong-0", "pipeline", None, false)];
        insta::assert_snapshot!(shown(&status, &pods));
    }
}
