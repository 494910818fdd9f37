//! The switch between IP addresses and hostnames, for a Pipeline and for a shard.

use duke_core::settings::{Encryption, HOSTNAMES};
use jiff::{SignedDuration, Timestamp};
use k8s_openapi::api::core::v1::Service;
use serde_json::json;

use super::{
    scene::{Scene, data_pod, lines},
    shard,
};
use crate::{
    api::{
        ClientAuth, ConditionType, Phase,
        discovery::{Announce, request::Request},
        label,
    },
    certificate::Authority,
    controller::{
        observe::Answer,
        plan::{
            config::hostnames::Hostnames,
            input::{
                tls::{DesiredTls, Offer},
                view::GroupView,
            },
        },
    },
    kubernetes::{decode::Decode as _, kind::Object},
    redis_client::node::NodeReport,
    render::announcement::{ENDPOINT_TYPE, HOSTNAME},
};

mod external;

const ALL: &str = "dukes=duke-tea.n.svc,10.0.0.1:6379=pod-tea-0.n.svc,\
                   10.0.0.2:6379=pod-tea-1.n.svc,10.0.0.3:6379=pod-tea-2.n.svc";

fn add_service(scene: &mut Scene, ordinal: u16, age: i64, kept_for: Option<&str>) {
    let mut service = json!({
        "metadata": {
            "name": format!("pod-tea-{ordinal}"),
            "creationTimestamp": (scene.observed.time - SignedDuration::from_secs(age)).to_string(),
        },
        "spec": { "selector": { "statefulset.kubernetes.io/pod-name": format!("pipeline-tea-{ordinal}") } },
    });
    if let Some(uid) = kept_for {
        service["metadata"]["annotations"] = json!({ (label::KEPT_FOR): uid });
    }
    let object = Object::from(Service::decode_value(&service).unwrap());
    scene.observed.live.insert(object.id(), object);
}

fn dukes_have(scene: &mut Scene, value: &str) {
    for index in 0..3 {
        let settings = &mut scene.report(index).settings;
        settings.insert(HOSTNAMES.to_owned(), value.to_owned());
    }
}

/// The spec asks for hostnames, and the Services have this age in seconds.
fn asking(mut scene: Scene, age: i64) -> Scene {
    scene.desired.discovery.hostnames = Some(Request {
        domain: "n.svc".to_owned(),
        has_own_certificate: true,
        has_pod_services: true,
    });
    for ordinal in 0..3 {
        add_service(&mut scene, ordinal, age, None);
    }
    dukes_have(&mut scene, "none");
    scene
}

fn announcing() -> Scene {
    let mut scene = asking(Scene::settled(3, 3), 60);
    assert_eq!(sent(&mut scene), [ALL; 3]);
    dukes_have(&mut scene, ALL);
    scene
}

fn values(steps: &[String]) -> Vec<String> {
    let value = |line: &String| Some(line.split_once(" hostnames ")?.1.to_owned());
    steps.iter().filter_map(value).collect()
}

/// The names that the plan sends to Dukes.
fn sent(scene: &mut Scene) -> Vec<String> {
    values(&scene.steps())
}

fn decide(scene: &mut Scene) -> Hostnames {
    let now = GroupView::of(&scene.desired, &scene.observed);
    let decided = Hostnames::plan(&now);
    scene.observed.status.discovery.clone_from(&decided.record);
    decided
}

fn waits_for(scene: &mut Scene, words: &str) {
    let (reason, message, _) = scene.said(ConditionType::ConfigApplied);
    assert_eq!(reason, "HostnamesPending", "{message}");
    assert!(message.contains(words), "{message}");
}

fn server(scene: &mut Scene, ordinal: u16) -> &mut NodeReport {
    let Answer::Given(report) = &mut scene.pod(ordinal).answer else {
        panic!("server {ordinal} does not answer");
    };
    report
}

fn servers_have(scene: &mut Scene, directive: &str, value: impl Fn(u16) -> String) {
    for ordinal in 0..3 {
        let config = &mut server(scene, ordinal).config;
        config.insert(directive.to_owned(), value(ordinal));
    }
}

/// The values that the plan sets on the first server.
fn set(scene: &mut Scene) -> Vec<String> {
    let value = |line: String| Some(line.strip_prefix("SetNode 10.0.0.1 ")?.to_owned());
    scene.steps().into_iter().filter_map(value).collect()
}

/// Mounts a certificate for the Dukes and this many pods, which all of them have loaded.
fn certify(scene: &mut Scene, pods: u16) {
    let hosts = (0..pods).map(|it| format!("pod-tea-{it}.n.svc"));
    let hosts: Vec<String> = hosts.chain(["duke-tea.n.svc".to_owned()]).collect();
    let authority = Authority::new("tea", Timestamp::now()).unwrap();
    let offer = Offer {
        certificate: authority.issue("tea", &hosts, Timestamp::now()).unwrap(),
        authorities: vec![authority.certificate],
    };
    let data = scene.observed.data.iter().map(|pod| pod.facts.uid.clone());
    let dukes = scene.observed.dukes.iter().map(|pod| pod.facts.uid.clone());
    let mut desired_tls = DesiredTls {
        offer: Ok(offer),
        warning: None,
        client_auth: ClientAuth::None,
        goal: Encryption::Offered,
        present: None,
        has_expired: false,
        is_urgent: false,
        is_asked_for: true,
        speaking: data.chain(dukes).collect(),
    };
    desired_tls.present = desired_tls.first(desired_tls.goal);
    let [_, (directive, path), _] = desired_tls.present.as_ref().unwrap().files();
    servers_have(scene, directive, |_| path.clone());
    for index in 0..3 {
        scene.report(index).certificate.clone_from(&path);
    }
    scene.desired.config.encryption = Some(desired_tls);
}

#[test]
fn a_running_group_waits_for_services_dns_caches_and_every_duke() {
    let mut scene = asking(Scene::settled(3, 3), 60);
    scene.observed.live.retain(|id, _| id.name != "pod-tea-2");
    waits_for(&mut scene, "Service/pod-tea-2");
    add_service(&mut scene, 2, 29, None);
    waits_for(&mut scene, "DNS caches");
    add_service(&mut scene, 2, 30, None);
    scene.report(1).settings.clear();
    waits_for(&mut scene, "duke-tea-1 runs a release without");
    dukes_have(&mut scene, "none");
    let answer = scene.pod(1).answer.clone();
    scene.mute_data(1);
    waits_for(&mut scene, "pipeline-tea-1 to respond");
    assert_eq!(sent(&mut scene), [""; 0]);

    scene.pod(1).answer = answer;
    assert_eq!(sent(&mut scene), [ALL; 3]);
    dukes_have(&mut scene, ALL);
    assert_eq!(scene.steps(), [""; 0]);
    assert_eq!(scene.said(ConditionType::ConfigApplied).2, Phase::Ready);
}

#[test]
fn a_new_group_has_its_names_before_its_first_master() {
    let steps = asking(Scene::fresh(3, 3), 0).steps();
    let first = |words: &str| steps.iter().position(|it| it.contains(words)).unwrap();
    assert_eq!(values(&steps), [ALL; 3]);
    assert!(first("hostnames") < first("SeedDuke"), "{steps:?}");
}

#[test]
fn ips_stay_until_every_pod_has_a_certificate_for_all_names() {
    let mut scene = asking(Scene::settled(3, 3), 60);
    certify(&mut scene, 2);
    let (reason, message, phase) = scene.said(ConditionType::TlsReady);
    assert_eq!((&*reason, phase), ("HostnamesNotCovered", Phase::Degraded));
    assert!(message.contains("for pod-tea-2.n.svc,"), "{message}");
    assert_eq!(decide(&mut scene).limit(5), 5, "clients still use IPs");

    certify(&mut scene, 3);
    let loaded = std::mem::take(&mut scene.report(2).certificate);
    waits_for(&mut scene, "duke-tea-2 to load");
    assert_eq!(sent(&mut scene), [""; 0]);
    scene.report(2).certificate = loaded;
    assert_eq!(sent(&mut scene), [ALL; 3]);
}

#[test]
fn an_added_pod_waits_for_its_name_and_the_others_keep_theirs() {
    let mut scene = announcing();
    certify(&mut scene, 3);
    scene.desired.data = 4;
    add_service(&mut scene, 3, 0, None);
    assert_eq!(decide(&mut scene).limit(4), 3);
    assert_eq!(sent(&mut scene), [""; 0]);
    certify(&mut scene, 4);
    scene.crash(2);
    assert_eq!(decide(&mut scene).limit(4), 4, "a lost pod is no obstacle");
    scene.observed.data.push(data_pod(3));
    assert!(sent(&mut scene)[0].ends_with("10.0.0.4:6379=pod-tea-3.n.svc"));
}

#[test]
fn names_follow_pods_also_with_an_invalid_spec_and_survive_other_trouble() {
    let mut scene = announcing();
    scene.observed.data.remove(0);
    scene.observed.live.retain(|id, _| id.name != "pod-tea-1");
    assert_eq!(sent(&mut scene), [""; 0], "the Dukes still name the master");

    // A pod has taken the address of the deleted one.
    scene.pod(2).facts.ip = Some([10, 0, 0, 1].into());
    let request = scene.desired.discovery.hostnames.take();
    let halted = values(&lines(&scene.refuse()));
    assert!(halted[0].contains("10.0.0.1:6379=pod-tea-2.n.svc"));

    scene.desired.discovery.hostnames = request;
    scene.observed.status.discovery = None;
    assert_eq!(sent(&mut scene), [""; 0], "a lost status withdraws nothing");
}

#[test]
fn a_withdrawn_name_resolves_until_its_pod_is_replaced() {
    let mut scene = announcing();
    scene.desired.discovery.hostnames = None;
    assert_eq!(sent(&mut scene), ["none"; 3]);
    assert_eq!(scene.observed.status.discovery, None);
    let uid = "uid-of-pipeline-tea-1";
    assert_eq!(decide(&mut scene).services[&1].as_deref(), Some(uid));
    add_service(&mut scene, 1, 60, Some(uid));
    assert_eq!(decide(&mut scene).services.len(), 3);
    "another".clone_into(&mut scene.pod(1).facts.uid);
    assert!(decide(&mut scene).services.into_keys().eq([0, 2]));
}

#[test]
fn shards_never_prefer_a_hostname_that_a_server_lacks() {
    let mut scene = asking(shard::settled(), 60);
    servers_have(&mut scene, HOSTNAME, |_| String::new());
    servers_have(&mut scene, ENDPOINT_TYPE, |_| "ip".to_owned());
    assert_eq!(set(&mut scene), [format!("{HOSTNAME} pod-tea-0.n.svc")]);
    assert_eq!(sent(&mut scene), [""; 0]);
    servers_have(&mut scene, HOSTNAME, |it| format!("pod-tea-{it}.n.svc"));
    waits_for(&mut scene, "hostnames of shop-s1");
    scene.observed.peers.shards[0].announce = Some(Announce::Ip);
    for ordinal in 0..3 {
        waits_for(&mut scene, &format!("pipeline-tea-{ordinal} to learn"));
        assert_eq!(set(&mut scene), [""; 0]);
        let cluster = server(&mut scene, ordinal).cluster.as_mut().unwrap();
        for node in &mut cluster.view.nodes {
            node.has_hostname = true;
        }
    }
    assert_eq!(set(&mut scene), [format!("{ENDPOINT_TYPE} hostname")]);
    servers_have(&mut scene, ENDPOINT_TYPE, |_| "hostname".to_owned());
    scene.observed.peers.shards[0].announce = Some(Announce::Hostname);

    scene.desired.discovery.hostnames = None;
    let record = |scene: &Scene| Some(scene.observed.status.discovery.as_ref()?.announce);
    assert_eq!(set(&mut scene), [format!("{ENDPOINT_TYPE} ip")]);
    assert_eq!(record(&scene), Some(Announce::Hostname));
    servers_have(&mut scene, ENDPOINT_TYPE, |_| "ip".to_owned());
    waits_for(&mut scene, "shop-s1 to announce IP");
    assert_eq!(set(&mut scene), [""; 0]);
    assert_eq!(record(&scene), Some(Announce::Ip));
    scene.observed.peers.shards[0].announce = Some(Announce::Ip);
    assert_eq!(set(&mut scene), [format!("{HOSTNAME} ")]);
    assert_eq!(record(&scene), None);
}

#[test]
fn an_added_shard_gets_no_pod_before_its_names_if_the_others_announce_theirs() {
    let mut scene = asking(shard::settled(), 0);
    certify(&mut scene, 0);
    scene.observed.data.clear();
    scene
        .observed
        .live
        .retain(|id, _| id.name != "pipeline-tea");
    assert!(!decide(&mut scene).withholds_pods());
    scene.observed.peers.shards[0].announce = Some(Announce::Hostname);
    assert!(decide(&mut scene).withholds_pods());
    scene.desired.config.encryption = None;
    let decided = decide(&mut scene);
    assert!(!decided.withholds_pods());
    assert_eq!(decided.announced.unwrap().announce, Announce::Hostname);
}
