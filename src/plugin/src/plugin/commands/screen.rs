//! The status screen of one Pipeline: its master, its pods and its problems. Pure.
//!
//! [`Overview`] holds the data. It is serialised for `--output`, and otherwise formatted as text.

use jiff::{SignedDuration, Timestamp};
use k8s_openapi::{
    api::core::v1::Pod,
    apimachinery::pkg::apis::meta::v1::{Condition, Time},
};
use kube::ResourceExt as _;
use serde::Serialize;

use super::remedy::{outlook, remedy, spent_standby};
use crate::{
    api::{
        ConditionType, ExternalEndpoint, FollowStage, FollowStatus, Node, Phase, Pipeline,
        PipelineStatus, Plaintext, Reason, SyncProgress,
        external::Target,
        follow,
        label::{self, Component},
        mover,
    },
    controller::observe::PodFacts,
    plugin::{
        cluster::{capacity::Capacity, protection::Protections},
        output::table::{age, columns, table},
    },
};

pub(super) mod sharded;

/// A pod whose containers have not started after this long is considered stuck.
const START_MAX: SignedDuration = SignedDuration::from_mins(5);

/// A Pipeline and its pods at one moment.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Overview {
    pub(super) namespace: String,
    pub(super) name: String,
    /// The sharded Pipeline, if this is a shard.
    #[serde(skip)]
    parent: Option<String>,
    #[serde(skip)]
    is_from_chart: bool,
    /// `None` until the operator has reconciled it.
    pub(super) phase: Option<Phase>,
    reason: Option<String>,
    /// Whether the status describes the current spec.
    pub(super) is_current: bool,
    master: Option<Master>,
    last_master: Option<String>,
    /// Present until a standby is promoted.
    #[serde(skip_serializing_if = "Option::is_none")]
    standby: Option<FollowStatus>,
    dukes: Dukes,
    /// Absent until the operator has chosen the group's defaults.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) protections: Option<Protections>,
    /// Only `status` asks the agents for it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) memory: Option<Capacity>,
    pub(super) pods: Vec<PodLine>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    external: Vec<ExternalEndpoint>,
    /// What each data pod holds, while a user may have to choose one.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) candidates: Vec<Candidate>,
    /// Whether the group serves plaintext, if it serves TLS.
    #[serde(skip)]
    plaintext: Option<Plaintext>,
    /// Remarks that the conditions alone do not convey.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) notes: Vec<String>,
    /// The data pods that have yet to be replaced.
    pending_restart: Vec<String>,
    /// Why the operator does not take its next steps yet.
    pub(super) waiting_for: Vec<String>,
    /// The conditions that report a problem.
    pub(super) conditions: Vec<Condition>,
}

/// The server that accepts writes.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Master {
    pod: String,
    address: Option<String>,
    epoch: Option<i64>,
    since: Option<Time>,
    /// The previous master, if there was one and it is known.
    before: Option<String>,
    /// Why it became master.
    cause: Option<String>,
}

/// A data pod of a group without a master.
#[derive(Clone, Debug, Serialize)]
pub(super) struct Candidate {
    pod: String,
    /// Unknown while the server does not respond.
    keys: Option<i64>,
    offset: Option<i64>,
}

impl Candidate {
    /// Empty while the group has a master or follows a source, because the status does not keep these figures current then.
    pub(super) fn all(pipeline: &Pipeline) -> Vec<Self> {
        let status = pipeline.status.iter();
        let leaderless = status.filter(|it| it.master.is_none() && follow::under_way(it).is_none());
        let candidate = |node: &Node| Self {
            pod: node.pod.clone(),
            keys: node.keys,
            offset: node.offset,
        };
        let mut all: Vec<Self> = leaderless.flat_map(|it| &it.nodes).map(candidate).collect();
        if all.iter().all(|it| it.keys.is_none()) {
            all.clear();
        }
        all
    }

    pub(super) fn table(all: &[Self]) -> Option<String> {
        let figure = |it: Option<i64>| it.map_or_else(|| "unknown".to_owned(), |it| it.to_string());
        let rows = all
            .iter()
            .map(|it| [it.pod.clone(), figure(it.keys), figure(it.offset)]);
        table(["DATA ON", "KEYS", "OFFSET"], rows)
    }
}

/// The Dukes that can fail the master over.
#[derive(Clone, Debug, Serialize)]
struct Dukes {
    ready: usize,
    wanted: i32,
    /// How many must consider the master down.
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
    /// Further details, such as the replication state.
    pub(super) state: String,
    /// Present while its server receives or loads data.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) sync: Option<SyncProgress>,
    /// Whether the operator sees its server as the master, or in sync with it.
    #[serde(skip)]
    pub(super) is_in_sync: bool,
    #[serde(skip)]
    pub(super) facts: PodFacts,
    /// When its readiness last changed.
    pub(super) since: Option<Time>,
}

impl Overview {
    /// Reads an effective Pipeline and its pods.
    pub(super) fn of(pipeline: &Pipeline, pods: &[Pod]) -> Self {
        let status = pipeline.status.clone().unwrap_or_default();
        let node = |pod: &Pod| {
            let mut nodes = status.nodes.iter();
            nodes.find(|node| Some(&node.pod) == pod.metadata.name.as_ref())
        };
        let line = |pod: &Pod| PodLine::of(pod, node(pod));
        // Conditions report on mover pods.
        let members = pods.iter().filter(|pod| {
            pod.labels()
                .get(label::COMPONENT)
                .is_none_or(|it| it != mover::COMPONENT)
        });
        let mut lines: Vec<PodLine> = members.filter_map(line).collect();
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
            parent: pipeline.spec.shard.as_ref().map(|it| it.parent.clone()),
            is_from_chart: pipeline.annotations().contains_key(label::CHART_VALUES),
            dukes: Dukes {
                ready: lines.iter().filter(is_ready).count(),
                wanted: spec.replicas,
                quorum: spec.quorum.unwrap_or(spec.replicas / 2 + 1),
            },
            protections: Protections::of(pipeline),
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
            standby: status.standby.filter(|it| it.stage.is_under_way()),
            memory: None,
            pods: lines,
            external: status.external,
            plaintext: pipeline.spec.tls.as_ref().map(|tls| tls.plaintext),
            notes: notes(pipeline),
            candidates: Candidate::all(pipeline),
            pending_restart: status.pending_restart,
            waiting_for: status.waiting_for,
            conditions: status.conditions.into_iter().filter(is_wrong).collect(),
        }
    }

    /// The whole screen, with a final line break.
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
                self.advice(reason, now)
            )
        });
        let mut role = self
            .following()
            .unwrap_or_else(|| self.leader(now) + &self.prospects());
        role.extend(self.protections.as_ref().map(Protections::summary));
        role.extend(self.memory.as_ref().map(Capacity::summary));
        let parts = [
            self.headline(),
            role,
            self.notes.iter().flat_map(|note| [note, "\n"]).collect(),
            self.table(now),
            Candidate::table(&self.candidates).unwrap_or_default(),
            self.external_table(),
            complaints.collect::<Vec<_>>().concat(),
        ];
        let parts: Vec<String> = parts.into_iter().filter(|part| !part.is_empty()).collect();
        parts.join("\n")
    }

    /// The remedy for a condition's reason; `None` if its message contains it.
    pub(super) fn remedy(&self, reason: &str, now: Timestamp) -> Option<String> {
        let mut data = self.pods.iter().filter(|pod| pod.role != DUKE);
        let settling = data.find(|pod| pod.is_settling(now));
        remedy(
            reason,
            &self.name,
            self.parent.as_deref(),
            settling.map(|pod| pod.name.as_str()),
            self.is_from_chart,
        )
        .or_else(|| {
            let mut staying = self.pods.iter().filter(|pod| !pod.facts.terminating);
            let stuck = staying.find(|pod| pod.facts.trouble.is_some());
            outlook(reason, stuck.map(|pod| pod.name.as_str()))
        })
    }

    /// The remedy as a line of output, or an empty string.
    pub(super) fn advice(&self, reason: &str, now: Timestamp) -> String {
        let remedy = self.remedy(reason, now);
        remedy.map_or_else(String::new, |remedy| format!("  -> {remedy}\n"))
    }

    /// The phase and its reason, and a warning if they describe an older spec.
    pub(super) fn headline(&self) -> String {
        let Self {
            namespace, name, ..
        } = self;
        let phase = self.phase.map_or("not reconciled yet", Phase::as_str);
        let reason = self.reason.as_ref();
        let reason = reason.map_or_else(String::new, |reason| format!(": {reason}"));
        let news = if self.is_current {
            ""
        } else {
            "The operator has not processed the latest spec yet.\n"
        };
        format!("{namespace}/{name} is {phase}{reason}\n{news}")
    }

    /// A standby has no master and no Dukes by design.
    fn following(&self) -> Option<String> {
        let standby = self.standby.as_ref()?;
        let source = standby.source.as_deref().unwrap_or("its source");
        let state = match (&standby.last_contact, standby.lag_seconds) {
            (Some(time), _) => format!("last contact at {:.0}", time.0),
            (None, None) => "not in sync yet".to_owned(),
            (None, Some(0)) => "less than 1 s behind".to_owned(),
            (None, Some(seconds)) => format!("at least {seconds} s behind"),
        };
        Some(format!("Read-only standby of {source}: {state}.\n"))
    }

    fn leader(&self, now: Timestamp) -> String {
        let Some(master) = &self.master else {
            let last = self.last_master.as_ref();
            let last = last.map_or_else(String::new, |last| format!("; the last one was {last}"));
            return format!("There is no master{last}.\n");
        };
        let address = master.address.as_deref().unwrap_or("an unknown address");
        let since = master.since.as_ref().map(|since| {
            let before = master.before.as_deref().unwrap_or("none");
            let epoch = master.epoch.unwrap_or(0);
            let age = age(since.0, now);
            format!(", for {age} (epoch {epoch}, previous master: {before})")
        });
        let since = since.unwrap_or_default();
        let why = master
            .cause
            .as_ref()
            .map(|cause| format!("Cause of the last change: {cause}.\n"));
        format!(
            "{} is master, at {address}{since}.\n{}",
            master.pod,
            why.unwrap_or_default()
        )
    }

    /// Describes the Dukes, and the pods that wait for a restart.
    fn prospects(&self) -> String {
        let Dukes {
            ready,
            wanted,
            quorum,
        } = self.dukes;
        let dukes = if wanted == 0 {
            "This group of one pod borrows a replica and a Duke only for updates and evictions.\n"
                .to_owned()
        } else {
            format!("{ready} of {wanted} Dukes are ready; the quorum is {quorum}.\n")
        };
        if self.pending_restart.is_empty() {
            return dukes;
        }
        format!(
            "{dukes}Pending restart: {}.\n",
            self.pending_restart.join(", ")
        )
    }

    fn external_table(&self) -> String {
        if self.external.is_empty() {
            return String::new();
        }
        let headings = ["EXTERNAL", "HOST", "PORT", "TLS PORT"].map(str::to_owned);
        let port = |port: Option<u16>| port.map_or_else(|| "-".to_owned(), |it| it.to_string());
        let lines = self.external.iter().map(|it| {
            let target = it.pod.as_ref().unwrap_or(&it.target).clone();
            // The Dukes have one port for both.
            let (plain, tls) = match self
                .plaintext
                .filter(|_| it.target == Target::Sentinel.as_str())
            {
                Some(Plaintext::Allowed) => (it.port, it.port),
                Some(Plaintext::Denied) => (None, it.port),
                None => (it.port, it.tls_port),
            };
            [target, it.host.clone(), port(plain), port(tls)]
        });
        columns(&std::iter::once(headings).chain(lines).collect::<Vec<_>>())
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

fn notes(pipeline: &Pipeline) -> Vec<String> {
    let spec = &pipeline.spec;
    let stage = pipeline
        .status
        .as_ref()
        .and_then(|it| Some(it.standby.as_ref()?.stage));
    let is_spent = spec.standby.is_some() && stage == Some(FollowStage::Promoted);
    let notes = [
        spec.read_only
            .then(|| "The group rejects writes, because spec.readOnly is set.".to_owned()),
        is_spent.then(|| spent_standby(&pipeline.name_any())),
    ];
    notes.into_iter().flatten().collect()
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
    /// `node` is the pod's entry in the status, which describes its server.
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
            sync: node.and_then(|node| node.sync.clone()),
            is_in_sync: node.is_some_and(|node| node.in_sync),
            since: since.or(created),
            facts,
        })
    }

    /// Whether the pod is starting, loading data or stopping, and is not stuck.
    fn is_settling(&self, now: Timestamp) -> bool {
        let facts = &self.facts;
        if facts.terminating {
            return !facts.is_overdue(now);
        }
        let created = self.created.as_ref();
        let is_new = created.is_some_and(|at| now.duration_since(at.0) < START_MAX);
        let is_starting = is_new && !facts.is_running() && !facts.is_over();
        facts.trouble.is_none() && (is_starting || self.sync.is_some())
    }
}

/// The details of a pod that the other columns do not show.
fn state(facts: &PodFacts, is_duke: bool, node: Option<&Node>) -> String {
    if facts.terminating {
        return "terminating".to_owned();
    }
    if let Some(trouble) = &facts.trouble {
        return trouble.clone();
    }
    if facts.is_ready_in_vain() {
        return "partitioned from its group".to_owned();
    }
    if let Some(SyncProgress { stage, percent }) = node.and_then(|node| node.sync.as_ref()) {
        let percent = percent.map_or_else(String::new, |percent| format!(" ({percent}%)"));
        return format!("not in sync, {} data{percent}", stage.to_lowercase());
    }
    let is_master = facts.role.as_deref() == Some(label::ROLE_MASTER);
    // A replica is ready while it is in sync.
    let known = match facts.ready {
        _ if is_duke || is_master => return String::new(),
        true => "in sync",
        false if node.is_some_and(|node| node.in_sync) => "in sync, but not ready",
        false => "not in sync",
    };
    let lag = node.and_then(|node| node.lag_bytes).unwrap_or(0);
    let link_up = node.and_then(|node| node.link_up);
    if lag > 0 {
        format!("{known}, {} MiB behind", lag >> 20)
    } else if link_up == Some(false) {
        format!("{known}, replication link down")
    } else {
        known.to_owned()
    }
}

/// Whether a condition reports a problem, a data loss or low memory. Summary conditions never do, because the headline covers
/// them.
fn is_wrong(condition: &Condition) -> bool {
    let kind = condition.type_.as_str();
    let is_loss = kind == ConditionType::DataLost.as_str();
    let wanted = if is_loss { "False" } else { "True" };
    let is_warning = Reason::of(condition) == Some(Reason::MemoryLow);
    !ConditionType::is_summary(condition) && (condition.status != wanted || is_warning)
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
        let pipeline: Pipeline = serde_json::from_value(pipeline).unwrap();
        let overview = Overview::of(&pipeline.effective(), &pods);
        format!(
            "{}\n{}",
            overview.text(NOW.parse().unwrap()),
            serde_saphyr::to_string(&overview).unwrap()
        )
    }

    #[test]
    fn a_standby_shows_its_source_instead_of_a_missing_master() {
        let standby =
            serde_json::json!({ "stage": "Following", "source": "old:6379", "lagSeconds": 4 });
        let pipeline =
            serde_json::json!({ "metadata": {}, "spec": {}, "status": { "standby": standby } });
        let text = Overview::of(&serde_json::from_value(pipeline).unwrap(), &[])
            .text(Timestamp::UNIX_EPOCH);
        assert!(
            text.contains("standby of old:6379: at least 4 s behind"),
            "{text}"
        );
        assert!(!text.contains("no master"), "{text}");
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
    fn the_effective_spec_is_shown_to_people_and_programs() {
        let text = shown(
            &crate::plugin::cluster::protection::tests::with_defaults(),
            &[],
        );
        for expected in ["Effective spec: password, 2Gi volume", "memoryLimit: 512Mi"] {
            assert!(text.contains(expected), "{text}");
        }
    }

    #[test]
    fn a_full_sync_shows_its_stage_and_progress() {
        let pods = [pod("pipeline-oolong-0", "pipeline", None, false)];
        for (sync, expected) in [
            (
                json!({ "stage": "Loading", "percent": 40 }),
                "loading data (40%)\n",
            ),
            (json!({ "stage": "Transferring" }), "transferring data\n"),
        ] {
            let node = json!({ "pod": "pipeline-oolong-0", "revision": "", "sync": sync });
            let text = shown(&json!({ "nodes": [node] }), &pods);
            assert!(text.contains(expected), "{text}");
        }
    }

    #[test]
    fn data_loss_is_not_suggested_while_a_data_pod_is_starting_or_stopping() {
        let mut status = json!({ "conditions": [{
            "type": "MasterAvailable", "status": "False", "reason": "NeedsDecision",
            "message": "", "lastTransitionTime": NOW,
        }] });
        let long_ago = "2026-12-20T11:00:00Z";
        for (component, phase, field, time, is_suggested) in [
            ("pipeline", "Pending", "creationTimestamp", NOW, false),
            ("pipeline", "Pending", "creationTimestamp", long_ago, true),
            ("pipeline", "Running", "deletionTimestamp", NOW, false),
            ("pipeline", "Running", "deletionTimestamp", long_ago, true),
            ("pipeline", "Running", "creationTimestamp", NOW, true),
            ("duke", "Pending", "creationTimestamp", NOW, true),
        ] {
            let mut pod = pod("one", component, None, false);
            pod["status"]["phase"] = json!(phase);
            pod["metadata"][field] = json!(time);
            let text = shown(&status, &[pod]);
            assert_eq!(text.contains("accept-data-loss"), is_suggested, "{text}");
        }
        status["nodes"] = json!([{ "pod": "one", "revision": "", "sync": { "stage": "Loading" } }]);
        let text = shown(&status, &[pod("one", "pipeline", None, false)]);
        assert!(text.contains("-> Wait for one"), "{text}");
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
