//! Which groups get the defaults, and that a group keeps what it has through deletion, restores and upgrades.

use serde_json::{Value, json};

use super::{
    PIPELINE, SECRET,
    api::{Api, Fault},
    cluster, key, new_group, operator, pass, settle,
};
use crate::api::{access::Logins, label};

const STATEFUL_SET: &str = "/apis/apps/v1/namespaces/tea/statefulsets/pipeline-oolong";
const CLAIM: &str = "/api/v1/namespaces/tea/persistentvolumeclaims/data-pipeline-oolong-0";

/// Whether the objects have a password, a volume, an AOF and a memory limit.
fn protections(api: &Api) -> [bool; 4] {
    let objects = api.objects();
    let users = serde_json::from_value(objects[SECRET].clone()).unwrap();
    let acl = crate::render::tls::text(&users, crate::render::user::USERS_ACL).unwrap();
    let set = &objects[STATEFUL_SET]["spec"];
    let config = &objects["/api/v1/namespaces/tea/configmaps/pipeline-oolong"];
    [
        Logins::from_lines(&acl).unwrap().clients.rules() != ["resetpass", "nopass"],
        set.get("volumeClaimTemplates").is_some(),
        config["data"].to_string().contains("appendonly yes"),
        set["template"]["spec"]["containers"][1]["resources"]["limits"]["memory"] == "512Mi",
    ]
}

async fn settled(api: Api) -> Api {
    settle(&operator(&api), &api).await;
    api
}

/// A running group without a record, and without the annotation that the tests create it with.
async fn old_group(spec: &Value) -> Api {
    let api = settled(cluster(spec)).await;
    api.edit(PIPELINE, |it| it["metadata"]["annotations"] = json!({}));
    api
}

/// Creates and binds the first PVC from the claim template, as Kubernetes would.
fn create_claim(api: &Api) {
    let set = &api.objects()[STATEFUL_SET]["spec"];
    let mut claim = set["volumeClaimTemplates"][0].clone();
    claim["metadata"]["name"] = json!("data-pipeline-oolong-0");
    claim["metadata"]["namespace"] = json!("tea");
    claim["metadata"]["uid"] = json!("volume");
    claim["metadata"]["labels"] = set["selector"]["matchLabels"].clone();
    claim["spec"]["volumeName"] = json!("disk");
    claim["status"] = json!({});
    api.put(CLAIM, claim);
}

/// Deletes the Pipeline with all objects but `kept`, and applies `spec`.
async fn recreated(api: Api, kept: &[&str], spec: &Value) -> Api {
    for path in api.objects().keys().filter(|it| *it != PIPELINE) {
        if !kept.contains(&path.as_str()) {
            api.remove(path);
        }
    }
    api.edit(PIPELINE, |object| {
        object["metadata"]["uid"] = json!("second");
        object["spec"] = spec.clone();
        object["status"] = json!({ "observedGeneration": -1 });
    });
    settled(api).await
}

fn status(api: &Api) -> Value {
    api.objects()[PIPELINE]["status"].clone()
}

#[tokio::test]
async fn a_new_group_gets_the_defaults_whichever_request_fails() {
    let reference = settled(new_group(&json!({}))).await;
    assert_eq!(protections(&reference), [true; 4]);
    assert_eq!(
        status(&reference)["defaults"]["pipeline"]["storage"]["size"],
        "4Gi"
    );
    let once = new_group(&json!({}));
    Box::pin(pass(&key(), &operator(&once))).await.unwrap();
    for index in 0..once.requests().len() {
        for fault in [Fault::Refused, Fault::Lost] {
            let api = new_group(&json!({}));
            api.fail(index, fault);
            drop(Box::pin(pass(&key(), &operator(&api))).await);
            assert_eq!(
                protections(&settled(api).await),
                [true; 4],
                "{fault:?} at {index}"
            );
        }
    }
}

#[tokio::test]
async fn each_default_can_be_declined() {
    let spec = json!({
        "noPassword": true,
        "pipeline": { "storage": { "emptyDir": {} }, "resources": { "requests": { "memory": "64Mi" } } },
    });
    assert_eq!(protections(&settled(new_group(&spec)).await), [false; 4]);
}

#[tokio::test]
async fn a_running_group_without_a_record_gets_nothing() {
    let api = old_group(&json!({})).await;
    let writes = api.writes();
    let api = settled(api).await;
    assert_eq!((api.writes(), protections(&api)), (writes, [false; 4]));
}

#[tokio::test]
async fn any_one_object_brings_the_record_back() {
    let first = json!({ "pipeline": { "resources": { "limits": { "memory": "4Gi" } } } });
    for kept in [SECRET, STATEFUL_SET, CLAIM] {
        let api = settled(new_group(&first)).await;
        create_claim(&api);
        let record = api.objects()[SECRET]["metadata"]["annotations"][label::DEFAULTS].clone();
        let api = recreated(api, &[kept], &json!({})).await;
        assert_eq!(
            api.objects()[SECRET]["metadata"]["annotations"][label::DEFAULTS],
            record,
            "{kept}"
        );
        assert_eq!(
            status(&api)["defaults"]["pipeline"]["storage"]["size"],
            "16Gi",
            "{kept}"
        );
    }
}

#[tokio::test]
async fn the_status_keeps_the_defaults_when_all_objects_are_lost() {
    let api = settled(new_group(&json!({}))).await;
    for path in api.objects().keys().filter(|it| *it != PIPELINE) {
        api.remove(path);
    }
    api.edit(PIPELINE, |it| {
        it["status"]["lastMaster"] = json!({ "pod": "pipeline-oolong-0", "address": "10.0.0.1" });
    });
    assert_eq!(protections(&settled(api).await), [true; 4]);
}

#[tokio::test]
async fn an_old_group_over_its_volumes_stays_as_it_was() {
    let spec = json!({ "pipeline": { "storage": { "size": "1Gi" } } });
    for kept in [&[CLAIM, SECRET][..], &[CLAIM]] {
        let api = old_group(&spec).await;
        create_claim(&api);
        let api = recreated(api, kept, &spec).await;
        assert_eq!(protections(&api), [false, true, false, false], "{kept:?}");
    }
}

#[tokio::test]
async fn a_manifest_that_would_ignore_retained_data_or_its_password_waits() {
    let volume = json!({ "storage": { "size": "1Gi" } });
    let first = json!({ "auth": {}, "pipeline": volume });
    let template = json!({ "metadata": { "name": "disk" }, "spec": { "resources": { "requests": { "storage": "1Gi" } } } });
    for (spec, named) in [
        (json!({ "auth": {} }), "PVC data-pipeline-oolong-0"),
        (
            json!({ "auth": {}, "pipeline": { "storage": { "emptyDir": {} } } }),
            "remove any emptyDir",
        ),
        (
            json!({ "auth": {}, "pipeline": { "storage": { "persistentVolumeClaim": template } } }),
            "metadata.name data",
        ),
        (json!({ "pipeline": volume }), "spec.noPassword"),
    ] {
        let api = old_group(&first).await;
        create_claim(&api);
        let api = recreated(api, &[CLAIM, SECRET], &spec).await;
        let why = status(&api)["phaseReason"].to_string();
        assert!(why.contains(named), "{spec}: {why}");
        assert!(!api.objects().contains_key(STATEFUL_SET), "{spec}");
        api.edit(PIPELINE, |it| it["spec"] = first.clone());
        assert_eq!(
            protections(&settled(api).await),
            [true, true, false, false],
            "{spec}"
        );
    }
}

#[tokio::test]
async fn naming_the_empty_dir_that_pods_have_changes_no_workload() {
    let api = old_group(&json!({})).await;
    let before = api.objects()[STATEFUL_SET].clone();
    api.edit(PIPELINE, |it| {
        it["spec"] = json!({ "noPassword": true, "pipeline": { "storage": { "emptyDir": {} } } });
    });
    assert_eq!(settled(api).await.objects()[STATEFUL_SET], before);
}

#[tokio::test]
async fn an_automatic_size_changes_no_object_of_a_group_with_volumes() {
    let limit = json!({ "limits": { "memory": "256Mi" } });
    let sized =
        |size: &str| json!({ "pipeline": { "resources": limit, "storage": { "size": size } } });
    let first = sized("1Gi");
    for api in [old_group(&first).await, settled(new_group(&first)).await] {
        create_claim(&api);
        let api = settled(api).await;
        let before = [STATEFUL_SET, CLAIM, SECRET].map(|it| api.objects()[it].clone());
        api.edit(PIPELINE, |it| it["spec"] = sized("auto"));
        // The second operator reads the status that the first has written.
        let api = settled(settled(api).await).await;
        assert_eq!(
            [STATEFUL_SET, CLAIM, SECRET].map(|it| api.objects()[it].clone()),
            before
        );

        let api = recreated(api, &[CLAIM, SECRET], &sized("auto")).await;
        let claim = &api.objects()[STATEFUL_SET]["spec"]["volumeClaimTemplates"][0];
        assert_eq!(claim["spec"]["resources"]["requests"]["storage"], "1Gi");
    }
}

#[tokio::test]
async fn a_crd_that_drops_the_opt_out_is_reported() {
    let api = new_group(&json!({}));
    api.edit(PIPELINE, |it| it["status"] = json!({ "defaults": null }));
    api.insist(PIPELINE, "/status/defaults", Value::Null);
    let api = settled(api).await;
    let conditions = status(&api)["conditions"].to_string();
    assert!(conditions.contains("drops spec.noPassword"), "{conditions}");
    assert_eq!(protections(&api), [true; 4]);
}

#[tokio::test]
async fn a_bare_key_never_leaves_its_feature_off() {
    let applied = |spec: Value| {
        let api = new_group(&json!({}));
        let manifest = json!({ "spec": spec }).to_string();
        api.edit(PIPELINE, |it| {
            it["metadata"]["annotations"] =
                json!({ "kubectl.kubernetes.io/last-applied-configuration": manifest });
        });
        settled(api)
    };
    assert_eq!(
        protections(&applied(json!({ "auth": null })).await),
        [true; 4]
    );
    let api = applied(json!({ "tls": null })).await;
    let why = status(&api)["phaseReason"].to_string();
    assert!(why.contains("spec.tls has no value"), "{why}");
    assert!(!api.objects().contains_key(STATEFUL_SET));
}
