//! Follows the advice for objects that another client has changed.

use super::*;

#[tokio::test]
async fn an_object_is_restored_once_the_other_writer_stops() {
    const IMAGE: &str = "/spec/template/spec/containers/1/image";
    let api = cluster(&json!({}));
    let context = operator(&api);
    settle(&context, &api).await;
    let image = |api: &Api| api.objects()[STATEFUL_SET].pointer(IMAGE).cloned();
    let desired = image(&api);
    api.stamp(STATEFUL_SET, IMAGE);
    api.edit(STATEFUL_SET, |it| it["metadata"]["generation"] = json!(7));
    let context = Context {
        caches: caches(&api),
        ..context
    };
    pass_often(&context).await;
    let (reason, message) = condition(&api, "ObjectsApplied");
    assert!(reason == "Contested" && message.contains("look for an admission webhook"));

    // The webhook finds no such field any more, and the back-off has passed.
    api.stamp(STATEFUL_SET, "/none");
    let group = crate::controller::group(&context.groups, &key());
    for drift in group.state().objects.drifts.values_mut() {
        drift.repairs = 0;
    }
    api.edit(STATEFUL_SET, |it| it["metadata"]["generation"] = json!(99));
    let context = Context {
        caches: caches(&api),
        ..context
    };
    pass_often(&context).await;
    assert_eq!(condition(&api, "ObjectsApplied").0, "AsWanted");
    assert_eq!(image(&api), desired);
}

#[tokio::test]
async fn restoring_the_previous_password_ends_the_report() {
    let api = cluster(&json!({}));
    settle(&operator(&api), &api).await;
    let previous = api.objects()[SECRET]["data"]["operator"].clone();
    api.edit(SECRET, |secret| {
        secret["data"]["operator"] = json!("aHVudGVyMg==");
        secret["data"]["in-force.json"] = json!("");
    });
    settle(&operator(&api), &api).await;
    let (reason, message) = condition(&api, "CredentialsApplied");
    assert!(reason == "SecretChanged" && message.ends_with("restore the previous value"));

    api.edit(SECRET, |secret| secret["data"]["operator"] = previous);
    settle(&operator(&api), &api).await;
    assert_eq!(condition(&api, "CredentialsApplied").0, "PutBack");
}
