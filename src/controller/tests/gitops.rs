//! What Flux and Argo CD do to a Pipeline: remove or revert annotations, and delete and recreate it.

use serde_json::{Value, json};

use super::{PIPELINE, SECRET, api::Api, cluster, operator, settle};
use crate::api::{crd, label};

const STATEFUL_SET: &str = "/apis/apps/v1/namespaces/tea/statefulsets/pipeline-oolong";
const DEPLOYMENT: &str = "/apis/apps/v1/namespaces/tea/deployments/duke-oolong";

/// Sets or removes the restart annotation, and returns whether a pod template changed.
async fn restarts(api: &Api, annotation: Option<&str>) -> bool {
    let templates =
        || [STATEFUL_SET, DEPLOYMENT].map(|it| api.objects()[it]["spec"]["template"].clone());
    let before = templates();
    api.edit(PIPELINE, |object| {
        let annotations = annotation.map(|time| json!({ (label::RESTARTED_AT): time }));
        object["metadata"]["annotations"] = annotations.unwrap_or_else(|| json!({}));
    });
    settle(&operator(api), api).await;
    templates() != before
}

#[tokio::test]
async fn only_a_new_restart_request_restarts_pods() {
    let api = cluster(&json!({}));
    settle(&operator(&api), &api).await;
    for (annotation, expected) in [
        (Some("2020-02-01T00:00:00Z"), true),
        (None, false),
        (Some("2020-02-01T00:00:00Z"), false),
        (Some("2020-01-01T00:00:00Z"), false),
        (Some("2999-01-01T00:00:00Z"), true),
        (Some("2020-03-01T00:00:00Z"), true),
        (Some("again"), true),
    ] {
        assert_eq!(restarts(&api, annotation).await, expected, "{annotation:?}");
    }
}

#[tokio::test]
async fn generated_secrets_belong_to_the_volumes_too_and_pass_to_a_recreated_pipeline() {
    let api =
        cluster(&json!({ "auth": {}, "tls": {}, "pipeline": { "storage": { "size": "1Gi" } } }));
    settle(&operator(&api), &api).await;
    let labels = &api.objects()[STATEFUL_SET]["spec"]["selector"]["matchLabels"];
    let name = "data-pipeline-oolong-0";
    api.put(
        &format!("/api/v1/namespaces/tea/persistentvolumeclaims/{name}"),
        json!({
            "apiVersion": "v1",
            "kind": "PersistentVolumeClaim",
            "metadata": { "name": name, "namespace": "tea", "uid": "volume", "labels": labels },
            "spec": {},
            "status": {},
        }),
    );
    let paths = ["users", "auth", "ca"].map(|it| SECRET.replace("users", it));
    let owners = |path: &String| -> Vec<Value> {
        let all = api.objects()[path]["metadata"]["ownerReferences"].clone();
        all.as_array()
            .unwrap()
            .iter()
            .map(|it| it["uid"].clone())
            .collect()
    };
    let data = || {
        paths
            .each_ref()
            .map(|path| api.objects()[path]["data"].clone())
    };
    settle(&operator(&api), &api).await;
    assert_eq!(paths.each_ref().map(owners), [["7a1e", "volume"]; 3]);

    // The garbage collector keeps only the objects that have another owner.
    let before = data();
    for path in api
        .objects()
        .keys()
        .filter(|it| *it != PIPELINE && !it.ends_with(name))
    {
        if paths.contains(path) {
            api.edit(path, |it| {
                it["metadata"]["ownerReferences"]
                    .as_array_mut()
                    .unwrap()
                    .remove(0);
            });
        } else {
            api.remove(path);
        }
    }
    api.edit(PIPELINE, |object| {
        object["metadata"]["uid"] = json!("second");
        object["status"] = json!({ "observedGeneration": -1 });
    });
    settle(&operator(&api), &api).await;
    assert_eq!(data(), before);
    assert_eq!(paths.each_ref().map(owners), [["second", "volume"]; 3]);
}

#[test]
fn a_pipeline_that_the_operator_has_not_seen_is_behind_its_spec() {
    let schema = serde_json::to_value(&crd::definition().spec.versions[0].schema).unwrap();
    let status = &schema["openAPIV3Schema"]["properties"]["status"];
    assert_eq!(status["default"], json!({ "observedGeneration": -1 }));
}
