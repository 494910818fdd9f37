//! What follows the state of the pods: the master's port, a closed budget, endpoint slices.

use std::net::IpAddr;

use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;

use super::*;
use crate::{
    api::Durability,
    render::{AddressFamily, Endpoint},
};

/// Kubernetes leaves a port out of its slices when the selected pod has no port of that name.
#[test]
fn the_selected_master_is_behind_its_own_port_only() {
    for (name, pipeline, _) in examples() {
        let resolved = resolve(&pipeline, &Defaults::default()).unwrap();
        let objects = rendered(&resolved);
        let [data, _] = pods(&objects);
        let ports = data.containers.iter().flat_map(|one| one.ports.iter());
        let ports: Vec<_> = ports.flatten().filter_map(|one| one.name.clone()).collect();
        let service = objects.data_service.spec.as_ref().unwrap();
        let role = &service.selector.as_ref().unwrap()[label::ROLE];
        assert_eq!(role, label::ROLE_MASTER, "{name}");
        for port in service.ports.iter().flatten() {
            let Some(IntOrString::String(target)) = &port.target_port else {
                // The gate's ports are numbers, because pod templates do not list them.
                if let Some(IntOrString::Int(6379..=6382)) = port.target_port {
                    assert_eq!(resolved.durability, Durability::Synchronous, "{name}");
                    continue;
                }
                panic!("{name}: {port:?} has no named target");
            };
            assert!(
                target.len() <= 15,
                "the API server allows no more: {target}"
            );
            let of_servers = [service::REDIS, service::REDIS_TLS];
            let is_master = port
                .name
                .as_deref()
                .is_some_and(|one| of_servers.contains(&one));
            assert_eq!(ports.contains(target), is_master, "{name}: {target}");
        }
    }
}

#[test]
fn a_closed_budget_says_why() {
    let resolved = resolved(json!({}));
    let open = serde_json::to_value(budget::data(&resolved, None)).unwrap();
    assert_eq!(open["spec"]["maxUnavailable"], 1);
    assert_eq!(open["metadata"]["annotations"], Value::Null);
    let closed = serde_json::to_value(budget::data(&resolved, Some("a copy is missing"))).unwrap();
    assert_eq!(closed["spec"]["maxUnavailable"], 0);
    let why = &closed["metadata"]["annotations"][label::CLOSED_BECAUSE];
    assert_eq!(why, "a copy is missing");
}

fn endpoint(pod: &str, address: &str) -> Endpoint {
    Endpoint {
        pod: pod.to_owned(),
        uid: format!("uid-of-{pod}"),
        node: Some("node-1".to_owned()),
        address: address.parse::<IpAddr>().unwrap(),
        second_address: None,
        ready: true,
        terminating: false,
    }
}

fn addresses(slice: &k8s_openapi::api::discovery::v1::EndpointSlice) -> BTreeMap<String, String> {
    let endpoints = slice.endpoints.iter().flatten();
    endpoints
        .map(|endpoint| {
            let target = endpoint.target_ref.as_ref().unwrap();
            (target.name.clone().unwrap(), endpoint.addresses.join(","))
        })
        .collect()
}

#[test]
fn slices_lead_to_the_master_the_dukes_and_the_exporters() {
    let resolved = resolved(json!({ "pipeline": { "exporter": { "enabled": true } } }));
    let data = [
        endpoint("pipeline-shop-1", "10.1.0.1"),
        endpoint("pipeline-shop-0", "10.1.0.2"),
    ];
    let dukes = [endpoint("duke-shop-x", "10.1.0.3")];
    let made = slices(&resolved, AddressFamily::V4, Some(&data[0]), &dukes, &data);
    let value = serde_json::to_value(&made.redis).unwrap();
    assert_eq!(value["metadata"]["name"], "pipeline-shop-redis");
    assert_eq!(
        value["metadata"]["labels"][label::SERVICE_NAME],
        "pipeline-shop"
    );
    assert_eq!(
        value["metadata"]["labels"][label::SLICE_MANAGER],
        "pipeline-operator"
    );
    assert_eq!(value["addressType"], "IPv4");
    assert_eq!(
        value["ports"],
        json!([{ "name": "redis", "port": 6379, "protocol": "TCP" }])
    );
    assert_eq!(
        value["endpoints"],
        json!([{
            "addresses": ["10.1.0.1"],
            "conditions": { "ready": true, "serving": true, "terminating": false },
            "nodeName": "node-1",
            "targetRef": {
                "kind": "Pod", "name": "pipeline-shop-1", "namespace": "market",
                "uid": "uid-of-pipeline-shop-1",
            },
        }])
    );
    assert_eq!(addresses(&made.duke).len(), 1);
    let metrics = addresses(&made.metrics.unwrap());
    assert_eq!(
        metrics.keys().collect::<Vec<_>>(),
        ["pipeline-shop-0", "pipeline-shop-1"]
    );
}

#[test]
fn a_pod_that_is_being_deleted_is_in_a_slice_only_as_the_last_resort_of_writers() {
    let resolved = resolved(json!({}));
    let leaving = Endpoint {
        terminating: true,
        ..endpoint("pipeline-shop-0", "10.1.0.1")
    };
    let pods = [leaving];
    let made = slices(&resolved, AddressFamily::V4, pods.first(), &pods, &[]);
    assert_eq!(
        serde_json::to_value(&made.redis).unwrap()["endpoints"][0]["conditions"],
        json!({ "ready": false, "serving": true, "terminating": true })
    );
    let value = serde_json::to_value(&made.duke).unwrap();
    assert_eq!(
        value["endpoints"],
        json!([]),
        "older API servers ask for the empty list"
    );
    assert_eq!(made.metrics, None);
}

#[test]
fn a_slice_holds_addresses_of_its_family_only() {
    let resolved = resolved(json!({}));
    let dukes = [
        endpoint("duke-a", "fd00::a"),
        endpoint("duke-b", "10.1.0.1"),
        Endpoint {
            second_address: "fd00::c".parse().ok(),
            ..endpoint("duke-c", "10.1.0.2")
        },
    ];
    let made = slices(&resolved, AddressFamily::V6, None, &dukes, &[]);
    assert_eq!(made.duke.address_type, "IPv6");
    assert_eq!(
        addresses(&made.duke),
        BTreeMap::from([
            ("duke-a".into(), "fd00::a".into()),
            ("duke-c".into(), "fd00::c".into())
        ])
    );
    let mut service = service::data(&resolved);
    assert_eq!(AddressFamily::of_service(&service), None);
    service.spec.as_mut().unwrap().ip_families = Some(vec!["IPv6".into(), "IPv4".into()]);
    assert_eq!(AddressFamily::of_service(&service), Some(AddressFamily::V6));
}

#[test]
fn the_same_slices_whatever_order_pods_come_in() {
    let resolved = resolved(json!({}));
    let mut dukes = vec![
        endpoint("duke-a", "10.1.0.1"),
        endpoint("duke-b", "10.1.0.2"),
    ];
    let forward = slices(&resolved, AddressFamily::V4, None, &dukes, &[]);
    dukes.reverse();
    assert_eq!(
        forward,
        slices(&resolved, AddressFamily::V4, None, &dukes, &[])
    );
}
