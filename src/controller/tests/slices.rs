//! The master's Service as seen by a proxy that processes EndpointSlices one at a time.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use serde_json::{Value, json};

use super::{Api, Fault, PIPELINE, cluster, key, operator, pass, settle};
use crate::{
    api::label,
    controller::{observe::PodFacts, pass::served, plan::route::Route, router},
};

const MASTER: &str = "127.0.0.1";
const MANAGED: &str = "/apis/discovery.k8s.io/v1/namespaces/tea/endpointslices/pipeline-oolong-x7k";

/// Replays the watch. An update removes the slice's previous addresses, whatever other slices list.
fn backends(api: &Api) -> Vec<String> {
    let (mut slices, mut backends) = (BTreeMap::new(), BTreeSet::new());
    let is_for_master = |it: &Value| it["ports"][0]["name"] == "redis";
    for slice in api.history().into_iter().filter(is_for_master) {
        let endpoints = slice["endpoints"].as_array().unwrap().iter();
        let address = |it: &Value| it["addresses"][0].as_str().unwrap().to_owned();
        let listed: Vec<String> = endpoints.map(address).collect();
        let previous = slices.insert(slice["metadata"]["name"].to_string(), listed.clone());
        for address in previous.unwrap_or_default() {
            backends.remove(&address);
        }
        backends.extend(listed);
    }
    backends.into_iter().collect()
}

/// A group with a recorded master. Its pod has no phase, so the operator does not connect to it.
async fn group() -> Api {
    let api = cluster(&json!({}));
    settle(&operator(&api), &api).await;
    let pod = json!({
        "apiVersion": "v1", "kind": "Pod",
        "metadata": {
            "name": "pipeline-oolong-0", "namespace": "tea",
            "labels": label::all("oolong", label::Component::Data),
        },
        "spec": super::data_pod_spec(),
        "status": { "podIP": MASTER, "conditions": [{ "type": "Ready", "status": "True" }] },
    });
    api.put("/api/v1/namespaces/tea/pods/pipeline-oolong-0", pod);
    let last = json!({ "pod": "pipeline-oolong-0", "address": format!("{MASTER}:6379") });
    api.edit(PIPELINE, |it| it["status"]["lastMaster"] = last);
    let slice = json!({
        "apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "addressType": "IPv4",
        "metadata": { "name": "pipeline-oolong-x7k", "namespace": "tea", "labels": {
            (label::PIPELINE): "oolong",
            (label::SERVICE_NAME): "pipeline-oolong",
            (label::SLICE_MANAGER): label::SLICE_CONTROLLER,
        } },
        "ports": [{ "name": "redis" }], "endpoints": [],
    });
    api.put(MANAGED, slice);
    api
}

/// Lets the operator's slice list the master first, and Kubernetes' slice afterwards.
async fn list_in_both(api: &Api) {
    api.edit(MANAGED, |it| it["endpoints"] = json!([]));
    settle(&operator(api), api).await;
    assert_eq!(backends(api), [MASTER]);
    let listed = json!([{ "addresses": [MASTER], "conditions": { "ready": true } }]);
    api.edit(MANAGED, |it| it["endpoints"] = listed);
}

#[tokio::test]
async fn the_pass_that_empties_our_slice_restores_the_backend_each_time() {
    let api = group().await;
    for round in 1..=2 {
        list_in_both(&api).await;
        pass(&key(), &operator(&api)).await.unwrap();
        assert_eq!(backends(&api), [MASTER]);
        settle(&operator(&api), &api).await;
        assert_eq!(api.count(MANAGED), round);
    }
}

#[tokio::test]
async fn a_restarted_operator_completes_an_interrupted_refresh() {
    let api = group().await;
    list_in_both(&api).await;
    api.fail(api.requests().len() + 1, Fault::Refused);
    pass(&key(), &operator(&api)).await.unwrap_err();
    assert_eq!(backends(&api), [""; 0], "emptying alone drops the master");
    settle(&operator(&api), &api).await;
    assert_eq!(backends(&api), [MASTER]);
}

#[tokio::test]
async fn a_standby_changes_no_label_after_another_operator_has_written() {
    const POD: &str = "/api/v1/namespaces/tea/pods/pipeline-oolong-0";
    for changed in [None, Some(PIPELINE), Some(POD)] {
        let api = group().await;
        let standby = operator(&api);
        let found = standby.caches.pipelines.get("tea", "oolong");
        let pipeline = served(found.as_deref()).unwrap().unwrap();
        let pod = standby.caches.pods.get("tea", "pipeline-oolong-0").unwrap();
        let route = Route {
            grace: Duration::ZERO,
            status: pipeline.status.clone().unwrap(),
            redirects: Vec::new(),
            slice: None,
            labels: vec![(PodFacts::of(&pod).unwrap(), Some(label::ROLE_MASTER))],
        };
        if let Some(path) = changed {
            api.edit(path, |it| {
                it["metadata"]["labels"]["changed"] = json!("yes");
            });
        }
        let written = Box::pin(router::write(&key(), &standby, pipeline, &route)).await;
        assert_eq!(written.is_err_and(|it| it.is_stale()), changed.is_some());
        let is_labelled = api.objects()[POD]["metadata"]["labels"][label::ROLE] == "master";
        assert_eq!(is_labelled, changed.is_none());
    }
}
