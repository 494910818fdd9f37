//! Passes while others keep the operator busy.

use std::{pin::pin, time::Duration};

use hyper::{Request, Response};
use kube::client::Body;
use tokio::time::timeout;

use super::*;
use crate::controller::driver::reconcile_in_task;

#[tokio::test(start_paused = true)]
async fn a_switch_is_followed_without_a_turn_and_the_whole_pass_waits_for_one() {
    let api = cluster(&json!({}));
    let context = operator(&api);
    let (key, long) = (key(), Duration::from_mins(1));
    let busy = context.turns.acquire().await.unwrap();
    let mut waiting = pin!(pass(&key, &context));
    assert!(timeout(long, &mut waiting).await.is_err());
    assert_eq!(api.requests(), [""; 0]);

    let group = group(&context.groups, &key);
    *group.switched() = Some(Instant::now());
    group.wake.notify_one();
    assert!(timeout(long, &mut waiting).await.is_err());
    assert!(group.switched().is_none());
    assert!(!api.objects().contains_key(SECRET));

    drop(busy);
    waiting.await.unwrap();
    assert!(api.objects().contains_key(SECRET));
}

#[tokio::test(start_paused = true)]
async fn a_dropped_reconcile_does_not_continue_in_its_task() {
    let api = cluster(&json!({}));
    let (context, (namespace, name)) = (Arc::new(operator(&api)), key());
    let pipeline = context.caches.pipelines.get(&namespace, &name).unwrap();
    let start = || reconcile_in_task(Arc::clone(&pipeline), Arc::clone(&context));
    let long = Duration::from_mins(1);
    let busy = context.turns.acquire().await.unwrap();
    let mut waiting = Box::pin(start());
    assert!(timeout(long, &mut waiting).await.is_err());
    assert!(timeout(long, context.until_idle()).await.is_err());
    drop(waiting);
    drop(busy);
    timeout(long, context.until_idle()).await.unwrap();
    assert_eq!(api.requests(), [""; 0]);

    start().await.unwrap();
    assert!(api.objects().contains_key(SECRET));
}

#[tokio::test]
async fn an_operator_that_ends_begins_no_pass_that_it_would_have_to_break_off() {
    let api = cluster(&json!({}));
    let context = operator(&api);
    context.turns.close();
    pass(&key(), &context).await.unwrap();
    assert_eq!(api.requests(), [""; 0]);
}

#[tokio::test]
async fn a_switch_waits_for_no_object_that_is_still_to_be_written() {
    let api = cluster(&json!({}));
    let (context, key) = (operator(&api), key());
    let group = group(&context.groups, &key);
    let mut passing = pin!(pass(&key, &context));
    let begun = async {
        while api.requests().is_empty() {
            tokio::task::yield_now().await;
        }
        *group.switched() = Some(Instant::now());
        while group.switched().is_some() {
            tokio::task::yield_now().await;
        }
    };
    tokio::select! {
        biased;
        () = begun => {}
        ended = &mut passing => panic!("{ended:?}"),
    }
    assert!(api.objects().len() < OBJECTS / 2, "{:?}", api.requests());
    let claims = |object: &Value| !object["status"]["observedGeneration"].is_null();
    assert!(!api.objects().values().any(claims));
    passing.await.unwrap();
    assert!(api.objects().values().any(claims));
    assert!(api.objects().len() > OBJECTS);
}

/// The pod may be the new master.
#[tokio::test]
async fn no_pod_is_taken_and_no_seeding_begun_after_a_switch_that_the_plan_did_not_know_of() {
    let api = cluster(&json!({}));
    let deletion = Action::Api(ApiRequest::DeletePod {
        name: "pipeline-oolong-1".to_owned(),
        uid: "one".to_owned(),
        removal: Removal::Eviction,
    });
    let seeding = Action::Api(ApiRequest::RecordSeed {
        status: Box::default(),
        resource_version: "1".to_owned(),
    });
    let context = operator(&api);
    let executor = executor(&context);
    *executor.switched.lock().unwrap() = Some(Instant::now());
    for action in [deletion, seeding] {
        let steps = [Step::new(action, "it was planned")];
        let execution = executor
            .execute(&steps, &mut ReconcileState::default(), Instant::now())
            .await;
        assert!(execution.is_overtaken);
    }
    assert_eq!(api.requests(), [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn a_pass_does_not_wait_for_events_that_hang() {
    let api = cluster(&json!({}));
    let (silence, _requests) = tower_test::mock::pair::<Request<Body>, Response<Body>>();
    let reporter = Reporter::from("test");
    let context = Context {
        recorder: Recorder::new(Client::new(silence, "tea"), reporter),
        ..operator(&api)
    };
    timeout(Duration::from_secs(5), settle(&context, &api))
        .await
        .unwrap();
}

#[tokio::test(start_paused = true)]
async fn unresponsive_groups_queue_separately_until_they_recover() {
    let api = cluster(&json!({}));
    let (context, key, long) = (operator(&api), key(), Duration::from_mins(1));
    group(&context.groups, &key)
        .state()
        .observations
        .is_unresponsive = true;
    let busy = context.unresponsive_turns.acquire().await.unwrap();
    let mut waiting = pin!(pass(&key, &context));
    assert!(timeout(long, &mut waiting).await.is_err());
    assert_eq!(context.turns.available_permits(), 1);
    drop(busy);
    waiting.await.unwrap();

    let _busy = context.unresponsive_turns.acquire().await.unwrap();
    timeout(long, pass(&key, &context)).await.unwrap().unwrap();
}
