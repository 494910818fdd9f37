//! What another version of the operator does to the Pipelines of a former one.

use serde_json::{Value, json};

use super::{PIPELINE, api::Api, cluster, operator, settle};
use crate::{
    api::label,
    controller::{Context, resolve::Defaults},
};

const DEPLOYMENT: &str = "/apis/apps/v1/namespaces/tea/deployments/duke-oolong";
const STATEFUL_SET: &str = "/apis/apps/v1/namespaces/tea/statefulsets/pipeline-oolong";

/// An operator whose Dukes have this image unless a spec names another.
fn version(api: &Api, duke_image: &str) -> Context {
    Context {
        defaults: Defaults {
            duke_image: duke_image.to_owned(),
            ..Defaults::default()
        },
        ..operator(api)
    }
}

fn image(api: &Api) -> Value {
    api.objects()[DEPLOYMENT]["spec"]["template"]["spec"]["containers"][0]["image"].clone()
}

#[tokio::test]
async fn an_upgrade_changes_no_pod_until_the_user_asks_for_it() {
    let api = cluster(&json!({}));
    settle(&version(&api, "duke:1"), &api).await;
    let written = api.requests().len();
    settle(&version(&api, "duke:2"), &api).await;
    assert_eq!(image(&api), "duke:1");
    let of_duke = |line: &String| line.ends_with(DEPLOYMENT);
    assert!(!api.requests()[written..].iter().any(of_duke));

    // More Dukes are Dukes as they are.
    api.edit(PIPELINE, |object| {
        object["spec"]["duke"] = json!({ "replicas": 5 });
        object["metadata"]["generation"] = json!(2);
    });
    settle(&version(&api, "duke:2"), &api).await;
    assert_eq!(image(&api), "duke:1");
    assert_eq!(api.objects()[DEPLOYMENT]["spec"]["replicas"], 5);

    api.edit(PIPELINE, |object| {
        object["metadata"]["annotations"] = json!({ (label::RESTARTED_AT): "now" });
    });
    settle(&version(&api, "duke:2"), &api).await;
    assert_eq!(image(&api), "duke:2");
    for path in [DEPLOYMENT, STATEFUL_SET] {
        let template = api.objects()[path]["spec"]["template"].clone();
        let at = &template["metadata"]["annotations"][label::RESTARTED_AT];
        assert_eq!(at, "now", "{path}");
    }
}

#[tokio::test]
async fn a_change_of_the_pods_brings_in_what_is_new() {
    let api = cluster(&json!({}));
    settle(&version(&api, "duke:1"), &api).await;
    api.edit(PIPELINE, |object| {
        object["spec"]["duke"] = json!({ "imagePullPolicy": "Always" });
        object["metadata"]["generation"] = json!(2);
    });
    settle(&version(&api, "duke:2"), &api).await;
    assert_eq!(image(&api), "duke:2");
}

#[tokio::test]
async fn objects_of_a_version_that_noted_no_template_keep_theirs() {
    let api = cluster(&json!({}));
    settle(&version(&api, "duke:1"), &api).await;
    for path in [DEPLOYMENT, STATEFUL_SET] {
        api.edit(path, |object| {
            object["metadata"]["annotations"] = json!({ (label::HASH): "of another version" });
        });
    }
    settle(&version(&api, "duke:2"), &api).await;
    assert_eq!(image(&api), "duke:1");
    let noted = &api.objects()[DEPLOYMENT]["metadata"]["annotations"][label::TEMPLATE];
    assert!(noted.as_str().is_some_and(|text| text.contains("duke:1")));
}

/// A wrong image of the Dukes at creation: the first of the next revision is not ready before another
/// one can start, and would be waited for.
#[tokio::test]
async fn dukes_that_remember_nothing_are_replaced_at_once() {
    let api = cluster(&json!({}));
    let away = || {
        let rolling = &api.objects()[DEPLOYMENT]["spec"]["strategy"]["rollingUpdate"];
        rolling["maxUnavailable"].clone()
    };
    settle(&operator(&api), &api).await;
    assert_eq!(away(), 3);
    api.edit(PIPELINE, |object| {
        object["status"]["seedGeneration"] = json!(1);
    });
    settle(&operator(&api), &api).await;
    assert_eq!(away(), 1);
}

#[tokio::test]
async fn a_released_group_keeps_its_server_image_through_restarts() {
    let api = cluster(&json!({}));
    settle(&operator(&api), &api).await;
    api.edit(STATEFUL_SET, |object| {
        let annotations = object["metadata"]["annotations"].as_object_mut().unwrap();
        annotations.remove(label::DEFAULT_IMAGE);
    });
    for time in ["once", "twice"] {
        api.edit(PIPELINE, |object| {
            object["metadata"]["annotations"] = json!({ (label::RESTARTED_AT): time });
        });
        settle(&operator(&api), &api).await;
        let pod = &api.objects()[STATEFUL_SET]["spec"]["template"]["spec"];
        assert_eq!(pod["containers"][1]["image"], "docker.io/library/redis:7.0");
    }
}

#[tokio::test]
async fn workloads_that_are_scaled_to_zero_start_with_the_current_templates() {
    let api = cluster(&json!({}));
    settle(&version(&api, "duke:1"), &api).await;
    for path in [DEPLOYMENT, STATEFUL_SET] {
        api.edit(path, |object| object["spec"]["replicas"] = json!(0));
    }
    settle(&version(&api, "duke:2"), &api).await;
    assert_eq!(image(&api), "duke:2");
    let set = &api.objects()[STATEFUL_SET]["spec"];
    assert_eq!(set["template"]["spec"]["containers"][0]["image"], "duke:2");
    assert_eq!(set["replicas"], 3);
}
