//! The command `explain`: a group's problems with their age and remedy, what the operator waits for, and its last steps.

use kube::ResourceExt as _;
use serde_json::{Value, json};
use std::collections::BTreeMap;

use jiff::Timestamp;
use k8s_openapi::{
    api::core::v1::Event,
    apimachinery::pkg::apis::meta::v1::{Condition, Time},
};
use serde::Serialize;

use self::class::Class;
use super::screen::{Candidate, DUKE, Overview, PodLine, sharded};
use crate::{
    api::{Phase, Pipeline, ShardedPipeline},
    controller::event::OF_STEPS,
    plugin::{
        cluster::{
            Cluster,
            coverage::Coverage,
            group::Group,
            protection::{Missing, Protections},
            told_at,
        },
        output::{Format, say, table::age, written},
    },
};

mod class;

/// How many of the operator's last steps are shown.
const STEPS_MAX: usize = 10;
/// The explanation of a healthy group.
const NO_PROBLEMS: &str = "No problems or pending steps.\n\
    If it is slow or filling up, run `kubectl pipeline top` or `memory`.\n";

/// The explanation as JSON or YAML.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Explanation<'a> {
    /// Whether the status describes the current spec.
    is_current: bool,
    /// The conditions that report a problem.
    conditions: Vec<Complaint<'a>>,
    /// What each data pod holds, while the group has no master.
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    candidates: &'a [Candidate],
    /// Why the operator does not take its next steps yet.
    waiting_for: &'a [String],
    missing_protections: &'a [Missing],
    /// The newest first.
    steps_taken: Vec<TakenStep<'a>>,
}

#[derive(Debug, Serialize)]
struct Complaint<'a> {
    #[serde(flatten)]
    condition: &'a Condition,
    /// `None` if the condition's message includes the remedy.
    remedy: Option<String>,
}

#[derive(Debug, Serialize)]
struct TakenStep<'a> {
    time: Time,
    reason: &'a str,
    message: &'a str,
}

impl<'a> Explanation<'a> {
    /// `events` are those of the Pipeline, newest first.
    pub(super) fn of(overview: &'a Overview, events: &'a [Event], now: Timestamp) -> Self {
        let complaint = |condition: &'a Condition| Complaint {
            condition,
            remedy: overview.remedy(&condition.reason, now),
        };
        Self {
            is_current: overview.is_current,
            conditions: overview.conditions.iter().map(complaint).collect(),
            candidates: &overview.candidates,
            waiting_for: &overview.waiting_for,
            missing_protections: (overview.protections.as_ref()).map_or(&[], |it| &it.missing),
            steps_taken: steps_taken(events).collect(),
        }
    }
}

/// The explanation as text, with a final line break. `events` are those of the Pipeline, newest first.
pub(super) fn text(overview: &Overview, events: &[Event], now: Timestamp) -> String {
    let mut parts = vec![overview.headline()];
    if !overview.is_current {
        let command =
            "kubectl get deployment --all-namespaces -l app.kubernetes.io/name=pipelineoperator";
        parts.push(format!(
            "If this persists, check that the operator is running and can reach the API server:\n  {command}\n"
        ));
    }
    let conditions = overview.conditions.iter();
    parts.extend(conditions.map(|known| condition(known, overview, now)));
    parts.extend(overview.pods.iter().filter_map(|line| pod(line, now)));
    parts.extend(Candidate::table(&overview.candidates));
    parts.extend(list("Notes", &overview.notes));
    parts.extend(list("Pending steps", &overview.waiting_for));
    if let [headline] = parts.as_mut_slice() {
        headline.push_str(NO_PROBLEMS);
    }
    parts.extend(overview.protections.as_ref().and_then(Protections::advice));
    let line = |step: TakenStep<'_>| {
        let age = age(step.time.0, now);
        format!("{}, {age} ago: {}", step.reason, step.message)
    };
    let taken: Vec<String> = steps_taken(events).map(line).collect();
    parts.extend(list("Recent steps", &taken));
    parts.join("\n")
}

fn list(title: &str, lines: &[String]) -> Option<String> {
    (!lines.is_empty()).then(|| format!("{title}\n  {}\n", lines.join("\n  ")))
}

/// The operator's last steps, as its events record them.
fn steps_taken(events: &[Event]) -> impl Iterator<Item = TakenStep<'_>> {
    let steps = events.iter().filter_map(|event| {
        Some(TakenStep {
            reason: event.reason.as_deref().filter(|it| OF_STEPS.contains(it))?,
            time: Time(told_at(event)?),
            message: event.message.as_deref()?,
        })
    });
    steps.take(STEPS_MAX)
}

/// Describes a condition that reports a problem.
fn condition(known: &Condition, overview: &Overview, now: Timestamp) -> String {
    let Condition {
        type_,
        status,
        reason,
        message,
        last_transition_time,
        ..
    } = known;
    let since = since(Some(last_transition_time), now);
    let remedy = overview.advice(reason, now);
    format!("{type_}: {status}{since} ({reason})\n  {message}\n{remedy}")
}

/// What a pod waits for. `None` if it is ready.
fn pod(line: &PodLine, now: Timestamp) -> Option<String> {
    let facts = &line.facts;
    if facts.terminating {
        return Some(format!("{}: terminating\n", line.name));
    }
    let waits = if facts.is_ready_in_vain() {
        "the pod is partitioned from its group and was removed from its Service"
    } else if line.ready {
        return None;
    } else if let Some(trouble) = &facts.trouble {
        trouble
    } else if !facts.is_living() {
        "the containers are starting"
    } else if line.role == DUKE {
        "the Duke is waiting for the election state"
    } else if line.sync.is_some() {
        &line.state
    } else if line.is_in_sync {
        "the server has the current data, but a readiness probe fails; see the conditions and the pod's events"
    } else {
        "the server is waiting to be promoted or to sync with the master"
    };
    let since = since(line.since.as_ref(), now);
    Some(format!("{}: not ready{since}\n  {waits}\n", line.name))
}

fn since(then: Option<&Time>, now: Timestamp) -> String {
    then.map_or_else(String::new, |then| format!(", for {}", age(then.0, now)))
}

pub(super) async fn run(
    cluster: &Cluster,
    name: Option<&str>,
    output: Option<Format>,
) -> anyhow::Result<()> {
    let group = &Box::pin(Group::resolve(cluster, name)).await?;
    let now = Timestamp::now();
    let (mut parts, mut all) = match group {
        Group::Pipeline(pipeline) => {
            let overview = Overview::of(pipeline, &cluster.pods(&group.name()).await?);
            let (text, json) = of_pipeline(cluster, pipeline, &overview, now).await;
            (vec![text], json)
        }
        Group::Sharded(parent) => Box::pin(of_shards(cluster, parent, now)).await?,
    };
    // The effective spec does not show which fields the user wrote.
    let stored = Box::pin(group.reread(cluster)).await?;
    if let Some(class) = stored.as_ref().and_then(Class::of) {
        parts.push(class.text());
        all["class"] = json!(class);
    }
    let coverage = Coverage::read(cluster).await;
    parts.push(coverage.text());
    all["lostNode"] = json!(coverage);
    say(&match output {
        Some(format) => written(&all, format)?,
        None => parts.join("\n"),
    })
}

/// The explanation as text and as JSON.
async fn of_pipeline(
    cluster: &Cluster,
    pipeline: &Pipeline,
    overview: &Overview,
    now: Timestamp,
) -> (String, Value) {
    // A user who may not read events still gets the rest.
    let events = cluster.events(pipeline).await.unwrap_or_default();
    (
        text(overview, &events, now),
        json!(Explanation::of(overview, &events, now)),
    )
}

/// The parent's problems, followed by the explanation of each shard that has one.
async fn of_shards(
    cluster: &Cluster,
    parent: &ShardedPipeline,
    now: Timestamp,
) -> anyhow::Result<(Vec<String>, Value)> {
    let shards = cluster.shards(&parent.name_any()).await?;
    let overview = sharded::Overview::of(parent, &shards);
    let (mut parts, mut explanations) = (vec![overview.text()], BTreeMap::new());
    for shard in &shards {
        let mut own = Overview::of(shard, &cluster.pods(&shard.name_any()).await?);
        // The template's are listed once, below.
        own.protections = None;
        if own.phase == Some(Phase::Ready)
            && own.conditions.is_empty()
            && own.waiting_for.is_empty()
        {
            continue;
        }
        let (text, json) = of_pipeline(cluster, shard, &own, now).await;
        parts.push(text);
        explanations.insert(shard.name_any(), json);
    }
    if parts.len() == 1 && overview.conditions.is_empty() && overview.colour() == Some(Phase::Ready)
    {
        parts.push(NO_PROBLEMS.to_owned());
    }
    let protections = overview.protections.as_ref();
    parts.extend(protections.and_then(Protections::advice));
    let mut all = json!(overview);
    all["explanations"] = json!(explanations);
    all["missingProtections"] = json!(protections.map_or(&[][..], |it| &it.missing));
    Ok((parts, all))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::plugin::commands::remedy::{PASSING, REMEDIES};

    fn shown(status: &Value, pods: &Value) -> String {
        let pipeline = json!({
            "apiVersion": "kubernetes.lol/v1", "kind": "Pipeline",
            "metadata": { "name": "oolong", "namespace": "tea", "generation": 4 },
            "spec": {}, "status": status,
        });
        let pipeline = serde_json::from_value(pipeline).unwrap();
        let pods: Vec<_> = serde_json::from_value(pods.clone()).unwrap();
        let now = "2026-12-20T12:00:00Z".parse().unwrap();
        let events = [
            ("Ready", "no step"),
            ("ReplacedPod", "pipeline-oolong-2: it is of an old revision"),
        ];
        let events = events.map(|(reason, message)| {
            let event = json!({
                "metadata": {}, "involvedObject": {}, "reason": reason, "message": message,
                "eventTime": "2026-12-20T11:59:00.000000Z",
            });
            serde_json::from_value(event).unwrap()
        });
        text(&Overview::of(&pipeline, &pods), &events, now)
    }

    fn condition(kind: &str, status: &str, reason: &str, message: &str) -> Value {
        json!({
            "type": kind, "status": status, "reason": reason, "message": message,
            "lastTransitionTime": "2026-12-20T11:48:00Z",
        })
    }

    fn pod(name: &str, component: &str, ready: &str, status: &Value) -> Value {
        let mut status = status.clone();
        status["conditions"] = json!([{
            "type": "Ready", "status": ready, "lastTransitionTime": "2026-12-20T11:50:00Z",
        }]);
        json!({
            "metadata": { "name": name, "uid": name, "labels": { "kubernetes.lol/component": component } },
            "status": status,
        })
    }

    #[test]
    fn a_group_that_is_well_waits_for_nothing() {
        let ready = condition("Ready", "True", "AsWanted", "everything is as wanted");
        let status = json!({ "observedGeneration": 4, "phase": "Ready", "conditions": [ready] });
        let runs = pod(
            "duke-oolong-x",
            "duke",
            "True",
            &json!({ "phase": "Running" }),
        );
        insta::assert_snapshot!(shown(&status, &json!([runs])));
    }

    #[test]
    fn what_is_waited_for_is_told_with_its_remedy() {
        let conditions = [
            condition(
                "MasterAvailable",
                "False",
                "NeedsDecision",
                "pipeline-oolong-0 has 5 keys",
            ),
            condition(
                "ReplicasInSync",
                "False",
                "Syncing",
                "pipeline-oolong-1 is copying the data",
            ),
            condition("TLSReady", "False", "CertificateUnusable", "renew it"),
            condition("Whim", "False", "OfANewerOperator", "of unknown meaning"),
        ];
        let status = json!({
            "observedGeneration": 3, "phase": "Degraded", "phaseReason": "choose", "conditions": conditions,
            "waitingFor": ["pipeline-oolong-0 is not replaced yet: there is no master"],
        });
        let running = json!({ "phase": "Running" });
        let pulls = json!({ "phase": "Pending", "containerStatuses": [{
            "name": "pipeline", "image": "redis:7.O", "imageID": "", "ready": false, "restartCount": 0,
            "state": { "waiting": { "reason": "ImagePullBackOff", "message": "not found" } },
        }] });
        let mut leaves = pod("pipeline-oolong-2", "pipeline", "True", &running);
        leaves["metadata"]["deletionTimestamp"] = json!("2026-12-20T11:59:00Z");
        let pods = json!([
            pod("duke-oolong-x", "duke", "False", &running),
            pod("pipeline-oolong-0", "pipeline", "False", &running),
            pod("pipeline-oolong-1", "pipeline", "False", &pulls),
            leaves,
        ]);
        insta::assert_snapshot!(shown(&status, &pods));
    }

    #[test]
    fn an_unready_replica_that_is_in_sync_does_not_wait_to_sync() {
        let node = crate::api::Node {
            pod: "pipeline-oolong-1".to_owned(),
            in_sync: true,
            ..crate::api::Node::default()
        };
        let running = json!({ "phase": "Running" });
        let pods = json!([pod(&node.pod, "pipeline", "False", &running)]);
        let text = shown(&json!({ "nodes": [node] }), &pods);
        assert!(text.contains("has the current data"), "{text}");
    }

    #[test]
    fn a_missing_protection_is_listed_but_is_no_problem() {
        let status = json!({ "observedGeneration": 4, "phase": "Ready", "image": "redis:7.2" });
        let text = shown(&status, &json!([]));
        for expected in [NO_PROBLEMS, "No password: ", "-> Set spec.auth to {}."] {
            assert!(text.contains(expected), "{text}");
        }
    }

    #[test]
    fn no_reason_both_passes_and_needs_help() {
        for (reason, remedy) in REMEDIES {
            assert!(!PASSING.contains(reason), "{reason:?}");
            assert!(!remedy.is_empty());
        }
    }

    #[test]
    fn programs_are_told_the_remedy_beside_a_condition() {
        let refused = condition("SpecAccepted", "False", "InvalidSpec", "no such class");
        let pipeline = json!({
            "apiVersion": "kubernetes.lol/v1", "kind": "Pipeline",
            "metadata": { "name": "oolong" }, "spec": {}, "status": { "conditions": [refused] },
        });
        let overview = Overview::of(&serde_json::from_value(pipeline).unwrap(), &[]);
        let told =
            serde_json::to_value(Explanation::of(&overview, &[], Timestamp::UNIX_EPOCH)).unwrap();
        let told = &told["conditions"][0];
        assert_eq!(told["message"], "no such class");
        let remedy = "Correct the spec: kubectl edit pipeline oolong";
        assert_eq!(told["remedy"], remedy);
    }

    #[test]
    fn a_group_from_the_chart_is_corrected_in_its_helm_values() {
        let annotations = json!({ "kubernetes.lol/chart-values": "spec" });
        let pipeline = json!({
            "metadata": { "name": "oolong", "annotations": annotations }, "spec": {}, "status": { "image": "redis:7.2" },
        });
        let overview = Overview::of(&serde_json::from_value(pipeline).unwrap(), &[]);
        let advice = |reason| overview.advice(reason, Timestamp::UNIX_EPOCH);
        let protections = overview.protections.as_ref().unwrap().advice().unwrap();
        for text in [
            advice("InvalidSpec"),
            advice("DirectiveRefused"),
            protections,
        ] {
            assert!(text.contains("helm upgrade"), "{text}");
            assert!(!text.contains("kubectl edit"), "{text}");
        }
    }
}
