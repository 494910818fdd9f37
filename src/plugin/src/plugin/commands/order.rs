//! Sends requests to the operator, as annotations on a Pipeline.
//!
//! The annotations for a restart and a password rotation stay on the Pipeline. The operator removes those for a switchover and for
//! accepting a data loss once it has handled them. The plugin waits for that, and withdraws such a request after a timeout or an
//! interrupt, so that it cannot take effect unexpectedly later.

use std::time::Duration;

use anyhow::{Context as _, anyhow, bail};
use futures::{TryStreamExt as _, future::ready};
use jiff::{Timestamp, Unit};
use k8s_openapi::api::core::v1::Pod;
use kube::{
    ResourceExt,
    api::{Patch, PatchParams},
};
use serde_json::json;

use super::screen::Candidate;
use crate::{
    api::{ConditionType, Pipeline, Reason, label, names::Names},
    controller::observe::PodFacts,
    kubernetes::request::Api,
    plugin::{
        cluster::{
            Cluster,
            edit::{self, MANAGER},
        },
        output::error::describe,
    },
    render::user::rotation::WITH_CLIENTS,
};

/// How long to wait for the operator to handle a request.
const ANSWER_PATIENCE: Duration = Duration::from_mins(1);
/// A concurrent status update makes an attempt fail.
const TAKE_BACK_ATTEMPTS: u32 = 5;
const TAKE_BACK_PATIENCE: Duration = Duration::from_secs(10);

/// Requests a rolling restart, as `kubectl rollout restart` does for a Deployment.
pub(super) async fn restart(pipelines: &Api<Pipeline>, name: &str) -> anyhow::Result<()> {
    // A manifest that reverts the annotation to an earlier time restarts nothing.
    annotate_lastingly(pipelines, name, restart_patch()?).await
}

/// The patch that requests a rolling restart of a group of either kind.
pub(super) fn restart_patch() -> anyhow::Result<serde_json::Value> {
    let now = Timestamp::now().round(Unit::Second)?;
    Ok(json!({ "metadata": { "annotations": { (label::RESTARTED_AT): now.to_string() } } }))
}

/// Requests new passwords for the group's internal users. With `clients`, a generated client password is replaced too.
pub(super) async fn rotate_passwords(
    pipelines: &Api<Pipeline>,
    name: &str,
    clients: bool,
) -> anyhow::Result<()> {
    let now = Timestamp::now();
    let order = if clients {
        format!("{WITH_CLIENTS} {now}")
    } else {
        now.to_string()
    };
    let seen = pipelines.get_metadata(name).await;
    let seen = seen.with_context(|| format!("reading pipeline/{name}"))?;
    let field = ["metadata", "annotations", label::ROTATE_PASSWORDS];
    edit::ensure_not_applied(&seen.metadata, &field)?;
    let patch = json!({ "metadata": { "annotations": { (label::ROTATE_PASSWORDS): order } } });
    annotate_lastingly(pipelines, name, patch).await
}

async fn annotate_lastingly(
    pipelines: &Api<Pipeline>,
    name: &str,
    patch: serde_json::Value,
) -> anyhow::Result<()> {
    let written = Box::pin(edit::patch(pipelines, name, patch)).await;
    written
        .map(drop)
        .with_context(|| format!("annotating pipeline/{name}"))
}

/// The warning that the user must confirm before choosing the pod whose data is kept.
///
/// # Errors
/// When the pod is not a data pod of the group, or no decision is needed.
pub(super) fn question(pipeline: &Pipeline, pod: &str) -> anyhow::Result<String> {
    let name = pipeline.name_any();
    if Names::new(&name).ordinal(pod).is_none() {
        let example = Names::new(&name).pod(0);
        bail!("{pod} is not a data pod of {name}; expected a name like {example}");
    }
    let conditions = pipeline.status.iter().flat_map(|status| &status.conditions);
    let said = |kind: ConditionType, status: &str| {
        let mut all = conditions.clone();
        all.find(|known| known.type_ == kind.as_str() && known.status == status)
    };
    if let Some(missing) = said(ConditionType::MasterAvailable, "False") {
        let why = &missing.message;
        if missing.reason != Reason::NeedsDecision.as_str() {
            bail!(
                "no decision is needed yet, because {name} may still recover without loss: {why}"
            );
        }
        let candidates = Candidate::table(&Candidate::all(pipeline)).unwrap_or_default();
        return Ok(format!(
            "{name} has no master: {why}\n{candidates}\
             This promotes {pod}. Writes that exist only on other pods are lost permanently."
        ));
    }
    if let Some(loss) = said(ConditionType::DataLost, "True") {
        return Ok(format!(
            "{}\nThis acknowledges the loss, with {pod} as master.",
            loss.message
        ));
    }
    bail!("{name} has a master and has lost nothing: there is nothing to accept")
}

/// The default target of a switchover: a replica that is in sync.
///
/// # Errors
/// When there is none.
pub(super) fn successor(name: &str, pods: &[Pod]) -> anyhow::Result<String> {
    // A replica is ready while it is in sync.
    let is_in_sync = |pod: &PodFacts| {
        pod.role.as_deref() == Some(label::ROLE_REPLICA) && pod.ready && pod.is_living()
    };
    let replicas = pods.iter().filter_map(PodFacts::of).filter(is_in_sync);
    replicas.map(|pod| pod.name).min().with_context(|| {
        format!("no replica of {name} is in sync; for details, run: kubectl pipeline status {name}")
    })
}

/// Requests a switchover to a pod, and waits until the operator has handled it.
///
/// # Errors
/// When the pod was not promoted, with the operator's reason.
pub(super) async fn switch_over(
    cluster: &Cluster,
    seen: &Pipeline,
    pod: &str,
) -> anyhow::Result<()> {
    let now = order(&cluster.pipelines, seen, (label::SWITCHOVER_TO, pod)).await?;
    let master = now.and_then(|now| now.status?.master);
    if master.as_deref() == Some(pod) {
        return Ok(());
    }
    let why = cluster.last_refusal(seen).await.unwrap_or_default();
    bail!("{pod} was not promoted: {why}")
}

/// Requests that the group continues with the data of one pod. Fails if the Pipeline was recreated since it was `seen`.
///
/// # Errors
/// When the operator does not handle the request in time.
pub(super) async fn accept_data_loss(
    pipelines: &Api<Pipeline>,
    seen: &Pipeline,
    pod: &str,
) -> anyhow::Result<()> {
    let order = order(pipelines, seen, (label::ACCEPT_DATA_LOSS, pod));
    order.await.map(drop)
}

/// Sets an annotation, and waits until the operator has removed it. Returns the Pipeline at that time, unless it was deleted.
async fn order(
    pipelines: &Api<Pipeline>,
    seen: &Pipeline,
    order: (&str, &str),
) -> anyhow::Result<Option<Pipeline>> {
    let (name, (annotation, value)) = (seen.name_any(), order);
    let patch = json!({ "metadata": {
        "uid": seen.uid(),
        "annotations": { (annotation): value },
    } });
    annotate(pipelines, &name, &patch).await?;
    let is_pending = |it: &Pipeline| it.annotations().contains_key(annotation);
    let versions = pipelines.clone().watch_object(&name);
    let mut answers = versions.try_filter(|found| ready(!found.as_ref().is_some_and(is_pending)));
    let why = tokio::select! {
        answered = answers.try_next() => match answered {
            Ok(answered) => return Ok(answered.flatten()),
            Err(error) => format!("pipeline/{name} could not be watched ({})", describe(error)),
        },
        () = tokio::time::sleep(ANSWER_PATIENCE) => "the operator did not finish within a minute".to_owned(),
        Ok(()) = tokio::signal::ctrl_c() => "the command was interrupted".to_owned(),
    };
    // Withdraw the request, or the operator could carry it out when the user no longer expects that.
    let attempts = async {
        let mut taken = take_back(pipelines, &name, order).await;
        for _ in 1..TAKE_BACK_ATTEMPTS {
            if taken.is_err() {
                taken = take_back(pipelines, &name, order).await;
            }
        }
        taken
    };
    let taken = tokio::select! {
        taken = attempts => taken,
        () = tokio::time::sleep(TAKE_BACK_PATIENCE) => Err(anyhow!("the API server is not responding")),
        Ok(()) = tokio::signal::ctrl_c() => Err(anyhow!("interrupted")),
    };
    let remedy = format!("kubectl annotate pipeline {name} {annotation}-");
    if !taken.with_context(|| {
        format!("{why}, and the request may still be pending; withdraw it with: {remedy}")
    })? {
        bail!(
            "{why}, but the request was already handled or replaced; see kubectl pipeline status {name}"
        );
    }
    bail!(
        "{why}, so the request was withdrawn; check that the operator is running, then run: kubectl pipeline explain {name}"
    )
}

/// Removes the annotation if it still has this value, and returns whether it did.
async fn take_back(
    pipelines: &Api<Pipeline>,
    name: &str,
    (annotation, value): (&str, &str),
) -> anyhow::Result<bool> {
    let seen = pipelines.get(name).await;
    let seen = seen.with_context(|| format!("reading pipeline/{name}"))?;
    let present = seen.annotations().get(annotation);
    if present.is_none_or(|present| present != value) {
        return Ok(false);
    }
    let patch = json!({ "metadata": {
        "resourceVersion": seen.resource_version(),
        "annotations": { (annotation): null },
    } });
    annotate(pipelines, name, &patch).await.map(|()| true)
}

/// For an annotation that the operator removes, together with its field manager.
async fn annotate(
    pipelines: &Api<Pipeline>,
    name: &str,
    patch: &serde_json::Value,
) -> anyhow::Result<()> {
    let parameters = PatchParams {
        field_manager: Some(MANAGER.to_owned()),
        ..PatchParams::default()
    };
    let patch = Patch::Merge(patch);
    let written = pipelines.patch(name, &parameters, &patch).await;
    written
        .map(drop)
        .with_context(|| format!("annotating pipeline/{name}"))
}

#[cfg(test)]
mod tests {
    use hyper::{Request, Response};
    use kube::client::Body;

    use super::*;

    fn tea(conditions: &serde_json::Value) -> Pipeline {
        let pipeline = serde_json::from_value(json!({
            "apiVersion": "kubernetes.lol/v1", "kind": "Pipeline",
            "metadata": { "name": "tea" }, "spec": {},
            "status": { "conditions": conditions },
        }));
        pipeline.unwrap()
    }

    fn condition(kind: &str, status: &str, message: &str) -> serde_json::Value {
        json!([{
            "type": kind, "status": status, "message": message, "reason": "NeedsDecision",
            "lastTransitionTime": "2026-12-01T08:00:00Z",
        }])
    }

    #[test]
    fn who_is_asked_reads_what_is_at_stake() {
        let none = condition(
            "MasterAvailable",
            "False",
            "pipeline-tea-0 has 5 keys, pipeline-tea-1 has 7",
        );
        let said = question(&tea(&none), "pipeline-tea-1").unwrap();
        assert!(said.contains("pipeline-tea-0 has 5 keys"), "{said}");
        let mut counted = tea(&none);
        let nodes = json!([{ "pod": "a", "revision": "", "keys": 7, "offset": 90 }, { "pod": "b", "revision": "" }]);
        counted.status.as_mut().unwrap().nodes = serde_json::from_value(nodes).unwrap();
        let said = question(&counted, "pipeline-tea-1").unwrap();
        assert!(
            said.contains("\na         7         90\nb         unknown   unknown\n"),
            "{said}"
        );
        let lost = condition("DataLost", "True", "7 of 9 keys are gone");
        let said = question(&tea(&lost), "pipeline-tea-1").unwrap();
        assert!(said.starts_with("7 of 9 keys are gone"), "{said}");
    }

    #[test]
    fn the_master_is_moved_to_a_replica_that_has_everything() {
        let pod = |name: &str, role: &str, ready: &str| -> Pod {
            let pod = json!({
                "metadata": { "name": name, "uid": name, "labels": { (label::ROLE): role } },
                "status": { "phase": "Running", "conditions": [{ "type": "Ready", "status": ready }] },
            });
            serde_json::from_value(pod).unwrap()
        };
        let all = [
            pod("pipeline-tea-0", label::ROLE_MASTER, "True"),
            pod("pipeline-tea-1", label::ROLE_REPLICA, "False"),
            pod("pipeline-tea-2", "", "True"),
            pod("pipeline-tea-3", label::ROLE_REPLICA, "True"),
        ];
        assert_eq!(successor("tea", &all).unwrap(), "pipeline-tea-3");
        let refusal = successor("tea", &all[..3]).unwrap_err().to_string();
        assert!(refusal.contains("kubectl pipeline status tea"), "{refusal}");
    }

    #[tokio::test]
    async fn an_order_that_cannot_be_watched_is_taken_back_although_the_status_is_being_written() {
        let mut ordered = tea(&json!([]));
        let order = (
            label::ACCEPT_DATA_LOSS.to_owned(),
            "pipeline-tea-1".to_owned(),
        );
        ordered.annotations_mut().extend([order]);
        let found = serde_json::to_value(&ordered).unwrap();
        let refusal = |code: u16| (code, json!({ "status": "Failure", "code": code }));
        let fine = || (200, found.clone());
        // The order, the list, and twice a look and a write.
        let answers = [fine(), refusal(403), fine(), refusal(409), fine(), fine()];
        let (service, mut handle) = tower_test::mock::pair::<Request<Body>, Response<Body>>();
        let server = tokio::spawn(async move {
            for (code, body) in answers {
                let (_, answer) = handle.next_request().await.unwrap();
                let body = Body::from(body.to_string().into_bytes());
                answer.send_response(Response::builder().status(code).body(body).unwrap());
            }
        });
        let pipelines = Api::namespaced(kube::Client::new(service, "tea"), "tea");
        let given = accept_data_loss(&pipelines, &ordered, "pipeline-tea-1").await;
        let said = given.unwrap_err().to_string();
        assert!(said.contains("the request was withdrawn"), "{said}");
        server.await.unwrap();
    }

    #[test]
    fn nobody_is_asked_in_vain() {
        let none = condition("MasterAvailable", "False", "nobody answers");
        let refusal = question(&tea(&none), "pipeline-coffee-1")
            .unwrap_err()
            .to_string();
        assert!(refusal.contains("pipeline-tea-0"), "{refusal}");
        let well = condition("MasterAvailable", "True", "pipeline-tea-0 takes writes");
        let waits = |reason: &str| {
            let mut waits = condition("MasterAvailable", "False", "pipeline-tea-0 is loading");
            waits[0]["reason"] = json!(reason);
            waits
        };
        for (conditions, why) in [
            (well, "nothing to accept"),
            (waits("TooFewReplicas"), "no decision is needed"),
            (waits("NoMaster"), "pipeline-tea-0 is loading"),
        ] {
            let refusal = question(&tea(&conditions), "pipeline-tea-1")
                .unwrap_err()
                .to_string();
            assert!(refusal.contains(why), "{refusal}");
        }
    }
}
