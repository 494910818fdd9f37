//! An exposed shard announces the addresses of its load balancers.

use k8s_openapi::api::core::v1::ConfigMap;

use super::*;
use crate::controller::state::ReconcileState;

fn assign(scene: &mut Scene, ordinal: u16, address: Option<&str>) {
    let name = format!("external-pod-tea-{ordinal}");
    let is_name = address.is_some_and(|it| it.starts_with(char::is_alphabetic));
    let field = if is_name { "hostname" } else { "ip" };
    let service = json!({
        "metadata": {
            "name": name,
            "labels": { (label::EXTERNAL): "Pod" },
            "creationTimestamp": scene.observed.time.to_string(),
        },
        "spec": {
            "type": "LoadBalancer",
            "ports": [{ "name": "redis", "port": 6379 }],
            "selector": { "statefulset.kubernetes.io/pod-name": format!("pipeline-tea-{ordinal}") },
        },
        "status": { "loadBalancer": { "ingress": [{ (field): address }] } },
    });
    let object = Object::from(Service::decode_value(&service).unwrap());
    scene.observed.live.insert(object.id(), object);
    scene.desired.discovery.external.push(name);
}

fn address(ordinal: u16) -> String {
    format!("192.0.2.{ordinal}")
}

/// The last pod's load balancer is pending.
fn exposing() -> Scene {
    let mut scene = shard::settled();
    let created = scene.observed.time.to_string();
    let own = json!({ "metadata": { "name": "pipeline-tea", "creationTimestamp": created } });
    let own = Object::from(Service::decode_value(&own).unwrap());
    scene.observed.live.insert(own.id(), own);
    scene.desired.discovery.hostnames = Some(Request {
        domain: "n.svc".to_owned(),
        has_own_certificate: true,
        has_pod_services: false,
    });
    for ordinal in 0..3 {
        let assigned = (ordinal < 2).then(|| address(ordinal));
        assign(&mut scene, ordinal, assigned.as_deref());
        let cluster = server(&mut scene, ordinal).cluster.as_mut().unwrap();
        for node in &mut cluster.view.nodes {
            node.has_hostname = true;
        }
    }
    servers_have(&mut scene, HOSTNAME, |_| String::new());
    servers_have(&mut scene, ENDPOINT_TYPE, |_| "ip".to_owned());
    scene
}

fn exposed() -> Scene {
    let mut scene = exposing();
    assign(&mut scene, 2, Some(&address(2)));
    servers_have(&mut scene, HOSTNAME, address);
    servers_have(&mut scene, ENDPOINT_TYPE, |_| "hostname".to_owned());
    scene.observed.peers.shards[0].announce = Some(Announce::Hostname);
    assert_eq!(set(&mut scene), [""; 0]);
    assert_eq!(scene.said(ConditionType::Exposed).0, "AsWanted");
    scene
}

#[test]
fn clients_get_pod_ips_until_every_pod_of_the_cluster_has_an_address() {
    let mut scene = exposing();
    assert_eq!(scene.said(ConditionType::Exposed).0, "AddressPending");
    assign(&mut scene, 2, Some("2001:db8::1"));
    waits_for(&mut scene, "IPv6");
    assert_eq!(set(&mut scene), [""; 0]);

    assign(&mut scene, 2, Some(&address(2)));
    assert_eq!(set(&mut scene), [format!("{HOSTNAME} 192.0.2.0")]);
    servers_have(&mut scene, HOSTNAME, address);
    assert_eq!(scene.said(ConditionType::Exposed).0, "NotYet");
    scene.observed.peers.shards[0].announce = Some(Announce::Ip);
    assert_eq!(set(&mut scene), [format!("{ENDPOINT_TYPE} hostname")]);
    assert!(decide(&mut scene).services.is_empty());
}

#[test]
fn an_address_stays_until_it_is_replaced_or_the_spec_withdraws_it() {
    let mut scene = exposed();
    assign(&mut scene, 0, None);
    assert_eq!(set(&mut scene), [""; 0]);
    assert_eq!(scene.said(ConditionType::Exposed).0, "AddressPending");
    assign(&mut scene, 0, Some("192.0.2.9"));
    assert_eq!(set(&mut scene), [format!("{HOSTNAME} 192.0.2.9")]);

    scene.desired.discovery.external.clear();
    let mut scene = asking(scene, 60);
    assert_eq!(set(&mut scene), [format!("{HOSTNAME} pod-tea-0.n.svc")]);
    scene.desired.discovery.hostnames = None;
    assert!(set(&mut scene).contains(&format!("{ENDPOINT_TYPE} ip")));
}

#[test]
fn added_pods_and_shards_wait_for_their_addresses() {
    let mut scene = exposed();
    scene.desired.data = 4;
    assign(&mut scene, 3, None);
    assert_eq!(decide(&mut scene).limit(4), 3);
    assign(&mut scene, 3, Some(&address(3)));
    assert_eq!(decide(&mut scene).limit(4), 4);

    let mut scene = exposing();
    scene.observed.data.clear();
    scene
        .observed
        .live
        .retain(|id, _| id.name != "pipeline-tea");
    scene.observed.peers.shards[0].announce = Some(Announce::Hostname);
    assert!(decide(&mut scene).withholds_pods());
    assign(&mut scene, 2, Some(&address(2)));
    assert!(!decide(&mut scene).withholds_pods());
}

/// Continues so many seconds later in a restarted operator.
fn after(scene: &mut Scene, seconds: i64) {
    scene.observed.time += SignedDuration::from_secs(seconds);
    scene.state = ReconcileState::default();
}

#[test]
fn a_new_address_is_announced_after_its_delay() {
    for (address, configured, seconds) in [
        ("a.example", None, 300),
        ("a.example", Some(20), 20),
        ("192.0.2.2", Some(60), 60),
    ] {
        let mut scene = exposing();
        // The shard and its other Services are old.
        after(&mut scene, 1000);
        scene.desired.discovery.external_delay = configured.map(SignedDuration::from_secs);
        assign(&mut scene, 2, Some(address));
        for step in [seconds - 1, 1] {
            assert_eq!(set(&mut scene), [""; 0]);
            waits_for(&mut scene, &format!("gets {seconds} s"));
            let (reason, message, _) = scene.said(ConditionType::Exposed);
            assert_eq!(reason, "AddressPending");
            assert!(message.contains(address), "{message}");
            after(&mut scene, step);
        }
        assert_eq!(set(&mut scene), [format!("{HOSTNAME} 192.0.2.0")]);
    }
}

#[test]
fn the_default_delay_applies_only_where_clients_have_other_addresses() {
    for (case, age, peer, address, is_delayed) in [
        ("a new cluster", 5, None, "a.example", false),
        ("a slower shard", 5, Some(Announce::Ip), "a.example", false),
        (
            "a scale-out",
            5,
            Some(Announce::Hostname),
            "a.example",
            true,
        ),
        ("a running cluster", 1000, None, "a.example", true),
        ("Docker Desktop", 1000, None, "localhost", false),
    ] {
        let mut scene = exposing();
        after(&mut scene, age);
        scene.observed.peers.shards[0].announce = peer;
        assign(&mut scene, 2, Some(address));
        assert_eq!(decide(&mut scene).record.is_none(), is_delayed, "{case}");
    }

    let mut scene = exposing();
    after(&mut scene, 1000);
    assign(&mut scene, 2, Some("a.example"));
    (scene.desired.shard, scene.desired.discovery.hostnames) = (None, None);
    assert_eq!(scene.said(ConditionType::Exposed).0, "AsWanted");
}

#[test]
fn an_added_pod_waits_for_the_delay_until_the_spec_lowers_it() {
    let mut scene = exposed();
    scene.desired.data = 4;
    assign(&mut scene, 3, Some("a.example"));
    after(&mut scene, 10);
    assert_eq!(decide(&mut scene).limit(4), 3);
    scene.desired.discovery.external_delay = Some(SignedDuration::ZERO);
    assert_eq!(decide(&mut scene).limit(4), 4);
}

#[test]
fn a_delay_withdraws_no_announced_address() {
    let mut scene = exposed();
    scene.desired.discovery.external_delay = Some(SignedDuration::from_hours(1));
    let record = scene.observed.status.discovery.take();
    assert_eq!(scene.said(ConditionType::Exposed).0, "AsWanted");
    // Without the status, only the file has a silent server's address.
    scene.observed.status.discovery = None;
    scene.mute_data(1);
    assert_eq!(scene.said(ConditionType::Exposed).0, "AddressPending");
    let file = format!("{HOSTNAME} {}\n", address(1));
    let files = json!({ "metadata": { "name": "pipeline-tea" }, "data": { "own": file } });
    let files = Object::from(ConfigMap::decode_value(&files).unwrap());
    scene.observed.live.insert(files.id(), files);
    assert_eq!(scene.said(ConditionType::Exposed).0, "AsWanted");

    scene.observed.status.discovery = record;

    assign(&mut scene, 0, Some("192.0.2.9"));
    assert_eq!(set(&mut scene), [""; 0]);
    assert_eq!(
        decide(&mut scene).record.unwrap().hosts["pipeline-tea-0"],
        "192.0.2.0"
    );
}
