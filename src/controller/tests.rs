//! Whole passes against a model of the API server: what is written, what a crash or a lost answer
//! leaves behind, and that nothing is written when nothing differs.

use std::{collections::BTreeMap, sync::Arc, time::Instant};

use kube::{
    Client,
    runtime::events::{Recorder, Reporter},
};
use serde_json::{Value, json};
use tokio::sync::Semaphore;
use tokio_util::task::TaskTracker;

use self::api::{Api, EvictionRefusal, Fault};
use super::{
    Context, Groups, NamespacedName,
    apply::Executor,
    desired_state::passwords::KnownPasswords,
    group, pass,
    plan::step::{Action, ApiRequest, Removal, Step},
    resolve::Defaults,
    state::ReconcileState,
};
use crate::{
    kubernetes::{backoff, store::Caches},
    metrics::Metrics,
    redis_client::listen::Listeners,
};

mod additional;
pub(super) mod api;
mod auth;
mod backup;
mod bindings;
mod defaults;
mod external;
pub(super) mod fields;
mod gitops;
mod hostnames;
mod monitoring;
mod network;
mod ownership;
mod polls;
mod rotation;
mod slices;
mod tls;
mod traces;
mod turns;
mod unknown_fields;
mod upgrade;
mod zones;

const PIPELINE: &str = "/apis/kubernetes.lol/v1/namespaces/tea/pipeline/oolong";
const SECRET: &str = "/api/v1/namespaces/tea/secrets/pipeline-oolong-users";

/// How many objects an empty spec has: two Secrets, two config maps, StatefulSet, Deployment, four
/// Services, two budgets. Slices follow when their family is known, which the model's Services
/// never say.
const OBJECTS: usize = 12;

/// An operator that has just started and listed everything.
fn operator(api: &Api) -> Context {
    let client = api.client();
    Context {
        recorder: Recorder::new(
            client.clone(),
            Reporter {
                controller: "test".into(),
                instance: None,
            },
        ),
        client,
        caches: caches(api),
        metrics: Arc::new(Metrics::new()),
        groups: Arc::<Groups>::default(),
        listeners: Listeners::new(|_: &NamespacedName, _| {}),
        defaults: Defaults::default(),
        fleet: Arc::default(),
        nodes: super::Nodes::default(),
        turns: Semaphore::new(1),
        unresponsive_turns: Semaphore::new(1),
        poll_turns: Semaphore::new(1),
        reconciles: TaskTracker::new(),
    }
}

fn caches(api: &Api) -> Caches {
    Caches::of(api.client(), |plural| {
        serde_json::to_vec(&api.list::<Value>(plural)).unwrap()
    })
}

fn key() -> NamespacedName {
    ("tea".to_owned(), "oolong".to_owned())
}

/// As much of a data pod's spec as the operator needs to manage it.
fn data_pod_spec() -> Value {
    let mount = json!({ "name": "agent", "mountPath": "/etc/agent" });
    json!({ "containers": [{ "name": "installer", "volumeMounts": [mount] }] })
}

/// A Pipeline that has exactly what its spec says, without the defaults of a new group.
fn cluster(spec: &Value) -> Api {
    let api = new_group(spec);
    api.edit(PIPELINE, |object| {
        object["metadata"]["annotations"] = json!({ (crate::api::label::DEFAULTS): "{}" });
    });
    api
}

fn new_group(spec: &Value) -> Api {
    let api = Api::default();
    api.put(
        PIPELINE,
        json!({
            "apiVersion": "kubernetes.lol/v1",
            "kind": "Pipeline",
            "metadata": { "name": "oolong", "namespace": "tea", "uid": "7a1e", "generation": 1 },
            "spec": spec,
        }),
    );
    api
}

/// Passes until one of them writes nothing; at most a few.
async fn settle(context: &Context, api: &Api) {
    for _ in 0..6 {
        let before = api.requests().len();
        let ended = Box::pin(pass(&key(), context)).await;
        if ended.is_ok() && api.requests().len() == before {
            return;
        }
    }
    panic!("still writing: {:#?}", api.requests());
}

/// Everything there is, without what differs between any two runs: passwords and versions.
fn end_state(api: &Api) -> BTreeMap<String, Value> {
    let mut objects = api.objects();
    for (path, object) in &mut objects {
        if path == SECRET {
            object["data"] = json!("hidden");
        }
        for field in ["resourceVersion", "uid", "annotations"] {
            if let Some(meta) = object["metadata"].as_object_mut() {
                meta.remove(field);
            }
        }
        if let Some(conditions) = object.pointer_mut("/status/conditions") {
            for condition in conditions.as_array_mut().into_iter().flatten() {
                condition["lastTransitionTime"] = json!("hidden");
            }
        }
    }
    objects.retain(|path, _| !path.contains("/events/"));
    objects
}

#[tokio::test]
async fn every_object_is_made_once_and_then_there_is_silence() {
    let api = cluster(&json!({}));
    let context = operator(&api);
    settle(&context, &api).await;
    let made = api
        .objects()
        .keys()
        .filter(|path| !path.contains("/events/"))
        .count();
    assert_eq!(made, OBJECTS + 1, "{:#?}", api.objects().keys());
    let written = api.requests();
    pass(&key(), &context).await.unwrap();
    assert_eq!(api.requests(), written, "a second pass writes nothing");
}

#[tokio::test]
async fn an_operator_that_starts_anew_writes_nothing() {
    let api = cluster(&json!({}));
    settle(&operator(&api), &api).await;
    let written = api.requests();
    pass(&key(), &operator(&api)).await.unwrap();
    assert_eq!(api.requests(), written);
}

/// Runs the whole creation with a fault at its i-th request, restarts, and compares.
async fn survives(fault: Fault) {
    let reference = cluster(&json!({}));
    settle(&operator(&reference), &reference).await;
    let desired = end_state(&reference);
    for index in 0..reference.requests().len() {
        let api = cluster(&json!({}));
        api.fail(index, fault);
        // The process dies with the fault; what it had in mind is gone.
        drop(Box::pin(pass(&key(), &operator(&api))).await);
        let password = api
            .objects()
            .get(SECRET)
            .map(|secret| secret["data"]["operator"].clone());
        settle(&operator(&api), &api).await;
        assert_eq!(
            end_state(&api),
            desired,
            "after {fault:?} at request {index}"
        );
        if let Some(password) = password {
            let kept = api.objects()[SECRET]["data"]["operator"].clone();
            assert_eq!(kept, password, "a password was made twice");
        }
        assert!(
            api.requests()
                .iter()
                .all(|line| !line.starts_with("DELETE"))
        );
    }
}

#[tokio::test]
async fn a_refused_request_anywhere_changes_nothing_in_the_end() {
    survives(Fault::Refused).await;
}

#[tokio::test]
async fn a_lost_answer_anywhere_changes_nothing_in_the_end() {
    survives(Fault::Lost).await;
}

#[tokio::test]
async fn an_operator_that_sees_the_past_breaks_nothing() {
    let reference = cluster(&json!({}));
    settle(&operator(&reference), &reference).await;
    let desired = end_state(&reference);
    let past = cluster(&json!({}));
    let api = cluster(&json!({}));
    settle(&operator(&api), &api).await;
    let password = api.objects()[SECRET]["data"]["operator"].clone();
    // Its caches show the beginning, its requests meet the present.
    let blind = Context {
        caches: caches(&past),
        ..operator(&api)
    };
    assert!(
        pass(&key(), &blind).await.is_err(),
        "its status is of the past"
    );
    settle(&operator(&api), &api).await;
    assert_eq!(end_state(&api), desired);
    assert_eq!(api.objects()[SECRET]["data"]["operator"], password);
}

#[tokio::test]
async fn what_somebody_changed_is_put_back_once() {
    let api = cluster(&json!({}));
    settle(&operator(&api), &api).await;
    let path = "/apis/apps/v1/namespaces/tea/statefulsets/pipeline-oolong";
    let desired = api.objects()[path]["spec"].clone();
    let image = "/spec/template/spec/containers/0/image";
    api.edit(path, |object| {
        *object.pointer_mut(image).unwrap() = json!("odd:1");
    });
    let before = api.requests().len();
    settle(&operator(&api), &api).await;
    assert_eq!(api.objects()[path]["spec"], desired);
    let writes = api.requests()[before..]
        .iter()
        .filter(|line| line.ends_with(path))
        .count();
    assert_eq!(writes, 1);
}

#[tokio::test]
async fn what_could_not_be_put_back_is_tried_again() {
    let api = cluster(&json!({}));
    settle(&operator(&api), &api).await;
    let path = "/api/v1/namespaces/tea/services/pipeline-oolong";
    let desired = api.objects()[path]["spec"].clone();
    api.edit(path, |object| object["spec"]["type"] = json!("NodePort"));
    let context = operator(&api);
    api.fail(api.requests().len(), Fault::Refused);
    pass(&key(), &context).await.unwrap_err();
    group(&context.groups, &key())
        .state()
        .outcomes
        .refusals
        .clear();
    settle(&context, &api).await;
    assert_eq!(api.objects()[path]["spec"], desired);
}

#[tokio::test]
async fn what_the_server_writes_differently_is_not_fought_over() {
    let api = cluster(&json!({}));
    settle(&operator(&api), &api).await;
    let path = "/api/v1/namespaces/tea/services/pipeline-oolong";
    // A server that cannot be talked out of its own idea of a field.
    api.insist(path, "/spec/type", json!("Odd"));
    let context = operator(&api);
    settle(&context, &api).await;
    let written = api.requests();
    for _ in 0..5 {
        pass(&key(), &context).await.unwrap();
    }
    assert_eq!(api.requests(), written);
}

/// Carries out steps of the Pipeline without a pass.
fn executor(context: &Context) -> Executor<'_> {
    Executor {
        client: &context.client,
        caches: &context.caches,
        metrics: &context.metrics,
        namespace: "tea",
        name: "oolong",
        uid: "7a1e",
        credentials: None,
        connections: Box::leak(Box::default()),
        switched: Box::leak(Box::default()),
    }
}

#[tokio::test]
async fn a_former_master_that_keeps_its_label_keeps_others_from_theirs_only() {
    let api = cluster(&json!({}));
    let path = |ordinal: u8| format!("/api/v1/namespaces/tea/pods/pipeline-oolong-{ordinal}");
    for ordinal in 0..3 {
        let name = format!("pipeline-oolong-{ordinal}");
        let metadata = json!({ "name": name, "namespace": "tea", "uid": name });
        api.put(
            &path(ordinal),
            json!({ "apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": data_pod_spec() }),
        );
    }
    api.forbid(&path(0));
    let label = |ordinal: u8, role, deposes| {
        let name = format!("pipeline-oolong-{ordinal}");
        let uid = name.clone();
        let action = Action::Api(ApiRequest::LabelPod {
            name,
            uid,
            role: Some(role),
            deposes,
        });
        Step::new(action, "it is another one now")
    };
    let steps = [
        label(0, "replica", true),
        label(1, "master", false),
        label(2, "replica", false),
    ];
    let context = operator(&api);
    let executor = executor(&context);
    let (mut state, at) = (ReconcileState::default(), Instant::now());
    for _ in 0..2 {
        // Also while the refused request waits to be sent again.
        executor.execute(&steps, &mut state, at).await;
    }
    let counts = [0, 1, 2].map(|ordinal| api.count(&path(ordinal)));
    assert_eq!(counts, [1, 0, 2]);
}

/// As after an upgrade by Helm, which leaves the definition of Pipelines as it was.
#[tokio::test]
async fn a_status_that_is_not_kept_whole_is_not_written_again_and_again() {
    let api = cluster(&json!({}));
    settle(&operator(&api), &api).await;
    api.insist(PIPELINE, "/status/selector", Value::Null);
    let context = operator(&api);
    settle(&context, &api).await;
    let written = api.requests();
    for _ in 0..5 {
        pass(&key(), &context).await.unwrap();
    }
    assert_eq!(api.requests(), written);
}

#[tokio::test]
async fn a_pod_is_not_taken_beside_one_that_somebody_else_takes() {
    let api = cluster(&json!({}));
    let path = "/api/v1/namespaces/tea/pods/pipeline-oolong-1";
    let metadata = json!({ "name": "pipeline-oolong-1", "namespace": "tea", "uid": "one" });
    api.put(
        path,
        json!({ "apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": data_pod_spec() }),
    );
    let action = Action::Api(ApiRequest::DeletePod {
        name: "pipeline-oolong-1".to_owned(),
        uid: "one".to_owned(),
        removal: Removal::Eviction,
    });
    let steps = [Step::new(action, "it runs an outdated revision")];
    let context = operator(&api);
    let executor = executor(&context);
    let (mut state, at) = (ReconcileState::default(), Instant::now());
    api.refuse_evictions(EvictionRefusal::BudgetSpent);
    let refused = executor.execute(&steps, &mut state, at).await;
    let [error] = &*refused.errors else {
        panic!("{refused:?}");
    };
    assert!(error.is_stale(), "it is a matter of time: {error}");
    assert!(api.objects().contains_key(path));
    // Nobody else can take one then.
    api.refuse_evictions(EvictionRefusal::TwoBudgets);
    let later = at + backoff::STALE * 2;
    let taken = executor.execute(&steps, &mut state, later).await;
    assert_eq!(taken.done.len(), 1);
    assert!(!api.objects().contains_key(path));
}

#[tokio::test]
async fn a_bad_spec_is_refused_in_the_status_and_deletes_nothing() {
    let api = cluster(&json!({}));
    settle(&operator(&api), &api).await;
    api.edit(PIPELINE, |object| {
        object["spec"]["duke"] = json!({ "replicas": 2 });
        object["metadata"]["generation"] = json!(2);
    });
    settle(&operator(&api), &api).await;
    let status = &api.objects()[PIPELINE]["status"];
    assert_eq!(status["phase"], "Invalid");
    assert!(
        api.requests()
            .iter()
            .all(|line| !line.starts_with("DELETE"))
    );
}

#[tokio::test]
async fn a_pipeline_that_is_being_deleted_is_left_alone() {
    let api = cluster(&json!({}));
    api.edit(PIPELINE, |object| {
        object["metadata"]["deletionTimestamp"] = json!("2026-01-01T00:00:00Z");
    });
    pass(&key(), &operator(&api)).await.unwrap();
    assert_eq!(api.requests(), [""; 0]);
}

#[tokio::test]
async fn an_object_of_another_owner_is_neither_changed_nor_deleted() {
    let api = cluster(&json!({}));
    let path = "/api/v1/namespaces/tea/configmaps/pipeline-oolong-mine";
    api.put(
        path,
        json!({
            "apiVersion": "v1",
            "kind": "ConfigMap",
            "metadata": {
                "name": "pipeline-oolong-mine",
                "namespace": "tea",
                "labels": { "kubernetes.lol/pipeline": "oolong" },
            },
        }),
    );
    settle(&operator(&api), &api).await;
    assert!(api.objects().contains_key(path));
}

/// A client whose every request is lost.
#[tokio::test]
async fn an_api_server_that_is_gone_is_an_error_and_no_panic() {
    let api = cluster(&json!({}));
    let (service, handle) = tower_test::mock::pair::<_, hyper::Response<kube::client::Body>>();
    drop(handle);
    let client = Client::new(service, "tea");
    let context = Context {
        client,
        ..operator(&api)
    };
    assert!(pass(&key(), &context).await.is_err());
}

/// Whatever has become of the spec since: pods that start need it, and only a running operator knows what was in it.
#[tokio::test]
async fn a_deleted_or_edited_secret_comes_back_with_the_same_passwords() {
    let bad = json!({ "duke": { "replicas": 2 } });
    for (spec, is_edited) in [
        (json!({}), false),
        (bad.clone(), false),
        (json!({}), true),
        (bad, true),
    ] {
        let api = cluster(&json!({}));
        let context = operator(&api);
        settle(&context, &api).await;
        let before = api.objects()[SECRET].clone();
        api.edit(PIPELINE, |object| object["spec"] = spec.clone());
        if is_edited {
            KnownPasswords::have_worked(&mut group(&context.groups, &key()).passwords());
            api.edit(SECRET, |object| {
                object["data"]["operator"] = json!("aHVudGVyMg==");
            });
        } else {
            api.remove(SECRET);
        }
        let context = Context {
            caches: caches(&api),
            ..context
        };
        settle(&context, &api).await;
        let after = &api.objects()[SECRET];
        assert_eq!(after["data"], before["data"], "{spec}");
        assert_eq!(
            after["metadata"]["annotations"],
            before["metadata"]["annotations"]
        );
    }
}
