//! The external addresses that Dukes receive.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::Service;
use serde_json::json;

use super::scene::Scene;
use crate::{
    api::{ConditionType, Phase, label},
    controller::plan::{
        Plan,
        step::{Action, DukeCommand},
    },
    kubernetes::{decode::Decode as _, kind::Object},
};

fn add_service(scene: &mut Scene, name: &str, pod: &str, address: Option<&str>) {
    let service = json!({
        "metadata": {
            "name": name,
            "labels": { (label::EXTERNAL): "Pod" },
            "creationTimestamp": scene.observed.time.to_string(),
        },
        "spec": {
            "type": "LoadBalancer",
            "ports": [{ "name": "redis", "port": 6379, "nodePort": 30000 }],
            "selector": { "statefulset.kubernetes.io/pod-name": pod },
        },
        "status": { "loadBalancer": { "ingress": [{ "ip": address }] } },
    });
    let object = Object::from(Service::decode_value(&service).unwrap());
    scene.observed.live.insert(object.id(), object);
    scene.desired.discovery.external.push(name.to_owned());
}

fn sent(plan: &Plan) -> Vec<String> {
    let mut lines = Vec::new();
    for step in &plan.steps {
        if let Action::Duke(duke, DukeCommand::TellExternal { addresses }) = &step.action {
            let all = addresses.iter();
            lines.extend(all.map(|(node, it)| format!("{} {} {it}", duke.ip(), node.ip())));
        }
    }
    lines
}

#[test]
fn only_assigned_addresses_go_to_dukes_that_have_the_port() {
    let mut scene = Scene::settled(3, 3);
    add_service(&mut scene, "a", "pipeline-tea-0", Some("192.0.2.1"));
    add_service(&mut scene, "b", "pipeline-tea-1", None);
    scene.report(0).external = Some(BTreeMap::new());
    let expected = ["10.0.1.1 10.0.0.1 192.0.2.1,6379,0"];
    assert_eq!(sent(&scene.plan()), expected);
    assert_eq!(sent(&scene.refuse()), expected, "with an invalid spec");
    let (reason, message, phase) = scene.said(ConditionType::Exposed);
    assert_eq!((reason.as_str(), phase), ("AddressPending", Phase::Ready));
    assert!(message.starts_with("Service/b "), "{message}");

    let known = (
        scene.pod(0).address().unwrap(),
        "192.0.2.1,6379,0".parse().unwrap(),
    );
    scene.report(0).external = Some([known].into());
    assert!(sent(&scene.plan()).is_empty());
    scene.pod(0).facts.ip = Some([10, 0, 0, 9].into());
    assert_eq!(sent(&scene.plan()), ["10.0.1.1 10.0.0.9 192.0.2.1,6379,0"]);
}

#[test]
fn discovery_is_exposed_once_all_dukes_have_the_port() {
    let mut scene = Scene::settled(3, 3);
    add_service(&mut scene, "external-sentinel-tea", "", Some("192.0.2.1"));
    for index in 0..3 {
        assert_eq!(scene.said(ConditionType::Exposed).0, "RestartPending");
        scene.report(index).external = Some(BTreeMap::new());
    }
    assert_eq!(scene.said(ConditionType::Exposed).0, "AsWanted");
}

#[test]
fn dukes_get_all_addresses_during_the_delay_because_they_may_promote_any_pod() {
    let mut scene = Scene::settled(3, 3);
    add_service(&mut scene, "a", "pipeline-tea-0", Some("192.0.2.1"));
    add_service(&mut scene, "b", "pipeline-tea-1", Some("192.0.2.2"));
    scene.report(0).external = Some(BTreeMap::new());
    let delay = jiff::SignedDuration::from_mins(1);
    scene.desired.discovery.external_delay = Some(delay);
    assert_eq!(sent(&scene.plan()).len(), 2);
    assert_eq!(scene.said(ConditionType::Exposed).0, "AddressPending");

    // The status lists no address, as after its loss.
    scene.observed.time += delay;
    assert_eq!(scene.said(ConditionType::Exposed).0, "AsWanted");
}
