//! Additional Services that change hands, through whole passes.

use serde_json::{Value, json};

use super::{PIPELINE, api::Api, cluster, operator, settle};
use crate::api::label::{self, Component};

const OLD: &str = "/api/v1/namespaces/tea/services/old";
const MAIN: &str = "/api/v1/namespaces/tea/services/pipeline-oolong";
const SLICE: &str = "/apis/discovery.k8s.io/v1/namespaces/tea/endpointslices/pipeline-oolong.old";

fn foreign(cluster_ip: &str) -> Value {
    json!({
        "apiVersion": "v1", "kind": "Service",
        "metadata": { "name": "old", "namespace": "tea" },
        "spec": { "clusterIP": cluster_ip, "selector": { "app": "old" }, "ports": [{ "port": 6379 }] },
    })
}

/// A group that lists the Service `old`, which is still another's.
async fn group(entry: &Value, cluster_ip: &str, is_standby: bool) -> Api {
    let mut spec = json!({ "services": { "additional": [entry] } });
    if is_standby {
        spec["standby"] = json!({ "source": { "address": "old:6379" } });
    }
    let api = cluster(&spec);
    api.put(OLD, foreign(cluster_ip));
    settle(&operator(&api), &api).await;
    api.edit(MAIN, |it| {
        it["spec"]["clusterIP"] = "10.96.0.7".into();
        it["spec"]["ipFamilies"] = json!(["IPv4"]);
    });
    settle(&operator(&api), &api).await;
    api
}

async fn hand_over(api: &Api) {
    api.edit(OLD, |it| {
        it["metadata"]["labels"] = json!(label::all("oolong", Component::Data));
        it["spec"]["selector"] = json!({});
    });
    settle(&operator(api), api).await;
}

#[tokio::test]
async fn only_a_standby_prepares_the_dukes_slice_of_a_foreign_service() {
    let entry = json!({ "name": "old", "target": "Master", "discoveryPort": 5000 });
    for is_standby in [true, false] {
        let api = group(&entry, "10.96.0.9", is_standby).await;
        assert_eq!(api.objects().contains_key(SLICE), is_standby);
        assert_eq!(api.objects()[OLD]["spec"], foreign("10.96.0.9")["spec"]);
        hand_over(&api).await;
        let objects = api.objects();
        let (port, served) = (
            &objects[OLD]["spec"]["ports"][1],
            &objects[SLICE]["ports"][0],
        );
        assert_eq!(
            (&port["port"], &served["port"]),
            (&json!(5000), &json!(26379))
        );
        assert_eq!(port["name"], served["name"]);
        assert_eq!(
            objects[SLICE]["metadata"]["labels"][label::SERVICE_NAME],
            "old"
        );
    }
}

#[tokio::test]
async fn hostnames_resolve_only_while_their_service_is_the_groups() {
    let hostnames = ["old-0", "old-1"];
    let entry = json!({ "name": "old", "target": "Master", "discoveryPort": 26379, "hostnames": hostnames });
    let api = group(&entry, "None", true).await;
    assert!(!api.objects().contains_key(SLICE));
    hand_over(&api).await;
    let objects = api.objects();
    let endpoint =
        |it| json!({ "addresses": ["10.96.0.7"], "conditions": { "ready": true }, "hostname": it });
    assert_eq!(objects[SLICE]["endpoints"], json!(hostnames.map(endpoint)));
    assert_eq!(objects[OLD]["spec"]["selector"][label::ROLE], "no-pod");
    api.put(OLD, foreign("None"));
    let returned = api.objects()[OLD].clone();
    settle(&operator(&api), &api).await;
    assert!(!api.objects().contains_key(SLICE));
    assert_eq!(api.objects()[OLD], returned);
}

#[tokio::test]
async fn an_exposed_service_keeps_its_type_only_on_request() {
    for (keeps, expected) in [(true, "NodePort"), (false, "ClusterIP")] {
        let entry = json!({ "name": "old", "target": "Master", "keepType": keeps });
        let api = group(&entry, "10.96.0.9", false).await;
        api.edit(OLD, |it| it["spec"]["type"] = "NodePort".into());
        hand_over(&api).await;
        assert_eq!(api.objects()[OLD]["spec"]["type"], expected);
    }
}

#[tokio::test]
async fn an_entry_that_cannot_work_is_reported() {
    for (mut entry, words) in [
        (
            json!({ "target": "Discovery", "discoveryPort": 1 }),
            "only one port",
        ),
        (
            json!({ "target": "Master", "discoveryPort": 6379 }),
            "must differ",
        ),
        (
            json!({ "target": "Master", "port": 1, "hostnames": ["a"] }),
            "use the ports",
        ),
        (
            json!({ "target": "Replicas", "discoveryPort": 26379, "hostnames": ["a"] }),
            "use the target Master",
        ),
        (
            json!({ "target": "Master", "keepType": true, "hostnames": ["a"] }),
            "remove keepType",
        ),
    ] {
        entry["name"] = "old".into();
        let api = cluster(&json!({ "services": { "additional": [entry] } }));
        settle(&operator(&api), &api).await;
        let status = api.objects()[PIPELINE]["status"].to_string();
        assert!(status.contains(words), "{status}");
    }
}
