//! Passes that start from a snapshot notice what whole passes notice.

use std::{ops::Range, pin::pin, time::Duration};

use jiff::{SignedDuration, Timestamp};
use k8s_openapi::{ByteString, api::core::v1::Secret};
use kube::runtime::watcher::Event;
use tokio::time::timeout;

use super::*;
use crate::{
    api::label::{self, Component},
    controller::{
        desired_state::{DesiredState, encryption::Known},
        driver::Reconciler as _,
    },
    kubernetes::{decode::Decode, kind::Kind, store::named_secret::Reading},
};

const POD: &str = "/api/v1/namespaces/tea/pods/pipeline-oolong-0";
const CLAIM: &str = "/api/v1/namespaces/tea/persistentvolumeclaims/data-pipeline-oolong-0";

/// The period of the group's snapshot, which tells one snapshot from the next.
fn period(context: &Context) -> Option<Range<Timestamp>> {
    period_of(context, &key())
}

fn period_of(context: &Context, key: &NamespacedName) -> Option<Range<Timestamp>> {
    let group = group(&context.groups, key);
    let snapshot = group.snapshot();
    snapshot.as_ref().map(|it| it.basis.period.clone())
}

fn put_password(context: &Context, password: &str) {
    let data = [("password".to_owned(), ByteString(password.into()))];
    let secret = Secret {
        data: Some(data.into()),
        ..Secret::default()
    };
    let reading = Reading::Found(Arc::new(secret));
    context.caches.named_secrets.put(&key(), "app", reading);
}

/// A group whose objects exist. Its only pod has no address.
async fn created(spec: &Value) -> Api {
    let api = cluster(spec);
    let labels = label::selector("oolong", Component::Data);
    let metadata = json!({ "name": "pipeline-oolong-0", "namespace": "tea", "labels": labels });
    for has_pod in [false, true] {
        if has_pod {
            api.put(
                POD,
                json!({ "metadata": metadata, "spec": data_pod_spec(), "status": { "phase": "Running" } }),
            );
        }
        let context = operator(&api);
        put_password(&context, "first");
        settle(&context, &api).await;
    }
    api
}

/// An operator that has a snapshot of the group.
async fn at_rest(api: &Api) -> Context {
    let context = operator(api);
    put_password(&context, "first");
    assert_eq!(writes(&context, api).await, [""; 0]);
    assert!(period(&context).is_some());
    context
}

/// The writes of one pass, without events.
async fn writes(context: &Context, api: &Api) -> Vec<String> {
    let before = api.requests().len();
    Box::pin(pass(&key(), context)).await.unwrap();
    let mut requests = api.requests().split_off(before);
    requests.retain(|it| !it.starts_with("GET") && !it.contains("/events"));
    requests
}

/// Asserts that a change leads to writes, and to the same ones with and without a snapshot.
async fn assert_noticed(api: &Api, what: &str, change: impl Fn(&Api, &Context)) {
    let mut found = Vec::new();
    for has_snapshot in [true, false] {
        let api = api.fork();
        let context = at_rest(&api).await;
        if !has_snapshot {
            *group(&context.groups, &key()).snapshot() = None;
        }
        change(&api, &context);
        found.push(writes(&context, &api).await);
    }
    assert_eq!(found[0], found[1], "{what}");
    assert_ne!(found[0], [""; 0], "{what}");
}

fn decoded<K: Decode>(api: &Api, path: &str) -> K {
    K::decode_value(&api.objects()[path]).unwrap()
}

#[tokio::test]
async fn polls_of_an_unchanged_group_share_one_snapshot_until_it_expires() {
    for spec in [
        json!({}),
        json!({ "auth": {}, "tls": {}, "pipeline": { "storage": { "size": "1Gi" } } }),
        json!({ "auth": { "secret": { "name": "app" } } }),
    ] {
        let api = cluster(&spec);
        let creator = operator(&api);
        put_password(&creator, "first");
        settle(&creator, &api).await;
        assert_eq!(period(&creator), None, "no watch has delivered its writes");
        let context = at_rest(&api).await;
        let first = period(&context).unwrap();
        for _ in 0..2 {
            assert_eq!(writes(&context, &api).await, [""; 0]);
            assert_eq!(period(&context).unwrap(), first, "{spec}");
        }
        let group = group(&context.groups, &key());
        group.snapshot().as_mut().unwrap().basis.period.end = first.start;
        assert_eq!(writes(&context, &api).await, [""; 0]);
        assert!(period(&context).unwrap().start > first.start);
    }
}

#[tokio::test]
async fn a_shard_has_a_snapshot_too() {
    let (api, key) = (Api::default(), ("tea".to_owned(), "shop-s0".to_owned()));
    let shard = json!({ "parent": "shop", "index": 0, "slots": "0-16383", "version": 1 });
    let pipeline = json!({
        "apiVersion": "kubernetes.lol/v1", "kind": "Pipeline",
        "metadata": { "name": key.1, "namespace": key.0, "uid": "7a1e", "generation": 1 },
        "spec": { "shard": shard, "pipeline": { "image": crate::api::image::SHARDED } },
    });
    api.put(&PIPELINE.replace("oolong", &key.1), pipeline);
    for _ in 0..4 {
        Box::pin(pass(&key, &operator(&api))).await.unwrap();
    }
    let (context, mut periods) = (operator(&api), Vec::new());
    for _ in 0..2 {
        Box::pin(pass(&key, &context)).await.unwrap();
        periods.push(period_of(&context, &key).unwrap());
    }
    assert_eq!(periods[0], periods[1]);
}

#[tokio::test]
async fn a_poll_notices_each_changed_or_deleted_object() {
    let api = created(&json!({})).await;
    let mut count = 0;
    for (path, object) in api.objects() {
        let Some(kind) = Kind::ALL.iter().find(|it| object["kind"] == it.as_str()) else {
            continue;
        };
        count += 1;
        for is_deleted in [false, true] {
            let change = |api: &Api, context: &Context| {
                api.edit(&path, |it| {
                    it["metadata"]["labels"][label::COMPONENT] = json!("odd");
                });
                let edited = api.objects()[&path].to_string();
                if is_deleted {
                    api.remove(&path);
                }
                context
                    .caches
                    .deliver(kind.parse(edited.as_bytes()).unwrap(), is_deleted);
            };
            assert_noticed(&api, &path, change).await;
        }
    }
    assert_eq!(count, OBJECTS);
}

#[tokio::test]
async fn a_poll_notices_every_other_input() {
    type Change = fn(&Api, &Context);
    let changes: [(&str, Change); 5] = [
        ("the Pipeline", |api, context| {
            api.edit(PIPELINE, |it| it["spec"]["duke"] = json!({ "replicas": 2 }));
            context
                .caches
                .pipelines
                .remember_changed(decoded(api, PIPELINE));
        }),
        ("a pod", |api, context| {
            context
                .caches
                .pods
                .deliver(&Event::Delete(decoded(api, POD)));
        }),
        ("a PVC", |api, context| {
            let metadata = json!({ "name": "data-pipeline-oolong-0", "namespace": "tea", "labels": { (label::PIPELINE): "oolong" } });
            api.put(
                CLAIM,
                json!({ "metadata": metadata, "spec": {}, "status": {} }),
            );
            context
                .caches
                .claims
                .deliver(&Event::Apply(decoded(api, CLAIM)));
        }),
        ("a user's Secret", |_, context| {
            put_password(context, "second");
        }),
        // No cache changes here, so the poll has to hand over to a whole plan.
        ("a deadline", |_, context| {
            let since = Timestamp::now() - SignedDuration::from_secs(1);
            group(&context.groups, &key())
                .state()
                .objects
                .stale_files_since = Some(since);
        }),
    ];
    let api = created(&json!({ "auth": { "secret": { "name": "app" } } })).await;
    for (what, change) in changes {
        assert_noticed(&api, what, change).await;
    }
}

#[tokio::test]
async fn no_snapshot_outlasts_the_renewal_of_a_certificate() {
    let api = cluster(&json!({ "tls": {} }));
    settle(&operator(&api), &api).await;
    let (caches, defaults, pipeline) = (caches(&api), Defaults::default(), decoded(&api, PIPELINE));
    let (mut kept, mut known) = (None, Known::default());
    let desired = DesiredState::at(
        Timestamp::now(),
        &pipeline,
        &caches,
        &defaults,
        &mut kept,
        &mut known,
    )
    .unwrap();
    let bundle = desired
        .requirements
        .config
        .encryption
        .as_ref()
        .and_then(|it| it.present.as_ref());
    let renewal = bundle.unwrap().expiry().unwrap() - SignedDuration::from_hours(30 * 24);
    let lasts = |minutes| {
        let time = renewal + SignedDuration::from_mins(minutes);
        desired.lasts_until(time, &pipeline, &caches, &defaults, kept.as_ref(), &known)
    };
    assert!(lasts(-1) && !lasts(1));
}

#[tokio::test(start_paused = true)]
async fn polls_and_changes_do_not_wait_for_each_other() {
    let api = created(&json!({})).await;
    let (context, key, long) = (at_rest(&api).await, key(), Duration::from_mins(1));
    let busy = context.turns.acquire().await.unwrap();
    timeout(long, pass(&key, &context)).await.unwrap().unwrap();
    drop(busy);

    let _busy = context.poll_turns.acquire().await.unwrap();
    let mut waiting = pin!(pass(&key, &context));
    assert!(timeout(long, &mut waiting).await.is_err());
    context.note_change(&key);
    timeout(long, waiting).await.unwrap().unwrap();

    *group(&context.groups, &key).switched() = Some(Instant::now());
    timeout(long, pass(&key, &context)).await.unwrap().unwrap();
}
