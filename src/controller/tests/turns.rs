//! Passes while others keep the operator busy.

use std::{pin::pin, time::Duration};

use tokio::time::timeout;

use super::*;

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

#[tokio::test]
async fn an_operator_that_ends_begins_no_pass_that_it_would_have_to_break_off() {
    let api = cluster(&json!({}));
    let context = operator(&api);
    context.turns.close();
    pass(&key(), &context).await.unwrap();
    assert_eq!(api.requests(), [""; 0]);
}
