//! Network policies let in exactly what has to come in, by the ports of the pods that are rendered.

use std::collections::BTreeSet;

use k8s_openapi::api::networking::v1::{NetworkPolicy, NetworkPolicyIngressRule};

use super::*;
use crate::api::REDIS_TLS_PORT;

fn rules(policy: Option<&NetworkPolicy>) -> Vec<NetworkPolicyIngressRule> {
    let spec = policy.unwrap().spec.clone().unwrap();
    assert_eq!(spec.policy_types, Some(vec!["Ingress".to_owned()]));
    spec.ingress.unwrap()
}

fn ports(rule: &NetworkPolicyIngressRule) -> Vec<i32> {
    let value = serde_json::to_value(rule.ports.as_ref().unwrap()).unwrap();
    let ports = value.as_array().unwrap().iter();
    ports
        .map(|port| i32::try_from(port["port"].as_i64().unwrap()).unwrap())
        .collect()
}

/// The ports that a pod's containers have.
fn needed(pod: &PodSpec) -> BTreeSet<i32> {
    let sidecars = pod.init_containers.iter().flatten();
    let containers = pod.containers.iter().chain(sidecars);
    let ports = containers.flat_map(|container| container.ports.iter().flatten());
    ports.map(|port| port.container_port).collect()
}

#[test]
fn every_port_of_the_pods_has_a_rule_and_no_other_has() {
    for other in [
        json!({}),
        json!({ "tls": {} }),
        json!({ "duke": { "exporter": { "enabled": true } } }),
        json!({ "pipeline": { "exporter": { "enabled": true } } }),
        json!({ "tls": {}, "pipeline": { "exporter": { "enabled": true } } }),
    ] {
        let mut spec = other.clone();
        spec["networking"] = json!({ "networkPolicy": { "enabled": true } });
        let objects = render(spec);
        let policies = [&objects.data_policy, &objects.duke_policy];
        // The pods of before may still speak TLS when these do not.
        let kept = [Some(i32::from(REDIS_TLS_PORT)), None];
        for ((pod, policy), kept) in pods(&objects).into_iter().zip(policies).zip(kept) {
            let allowed = rules(policy.as_ref()).iter().flat_map(ports).collect();
            let needed: BTreeSet<i32> = needed(pod).into_iter().chain(kept).collect();
            assert_eq!(needed, allowed, "{other}");
        }
    }
}

#[test]
fn policies_select_the_pods_they_are_made_for() {
    let objects = render(json!({ "networking": { "networkPolicy": { "enabled": true } } }));
    let templates = [
        &objects.stateful_set.spec.template,
        &objects.deployment.spec.template,
    ];
    let policies = [&objects.data_policy, &objects.duke_policy];
    for (template, policy) in templates.into_iter().zip(policies) {
        let spec = policy.as_ref().unwrap().spec.as_ref().unwrap();
        let selected = spec.pod_selector.as_ref().unwrap().match_labels.as_ref();
        let labels = template.metadata.as_ref().unwrap().labels.as_ref().unwrap();
        for (key, value) in selected.unwrap() {
            assert_eq!(labels.get(key), Some(value));
        }
    }
}

#[test]
fn clients_the_group_and_the_operator_come_in_and_metrics_are_for_the_whole_cluster() {
    let mine = json!({ "podSelector": { "matchLabels": { "app": "shop" } } });
    let group = json!({ "podSelector": { "matchLabels": { "kubernetes.lol/pipeline": "shop" } } });
    let operator = json!({
        "namespaceSelector": { "matchLabels": { "kubernetes.io/metadata.name": "default" } },
        "podSelector": { "matchLabels": { "app.kubernetes.io/name": "pipelineoperator" } },
    });
    for (clients, first) in [
        (json!([]), json!({ "podSelector": {} })),
        (json!([mine]), mine),
    ] {
        let objects = render(json!({
            "networking": { "networkPolicy": { "enabled": true, "clients": clients } },
            "pipeline": { "exporter": { "enabled": true } },
        }));
        let from = |rule: &NetworkPolicyIngressRule| serde_json::to_value(&rule.from).unwrap();
        let data = rules(objects.data_policy.as_ref());
        let dukes = rules(objects.duke_policy.as_ref());
        for rule in [&data[0], &dukes[0]] {
            assert_eq!(from(rule), json!([first, group, operator]));
        }
        assert_eq!(from(&data[1]), json!([{ "namespaceSelector": {} }]));
    }
    assert!(render(json!({})).data_policy.is_none());
}

#[test]
fn the_operators_pods_carry_the_label_by_which_they_are_let_in() {
    let (key, name) = network_policy::OPERATOR;
    let read = |file: &str| {
        let path = Path::new(env!("CARGO_MANIFEST_DIR"))
            .join("../..")
            .join(file);
        fs::read_to_string(path).unwrap()
    };
    let manifest = read("example/operator.yaml");
    let mut documents = manifest.split("\n---\n");
    let deployment = documents.find(|it| it.contains("\nkind: Deployment\n"));
    let deployment: Value = serde_saphyr::from_str(deployment.unwrap()).unwrap();
    assert_eq!(
        deployment["spec"]["template"]["metadata"]["labels"][key],
        name
    );
    let selector = read("charts/pipelineoperator/templates/_names.tpl");
    assert!(selector.contains(&format!("\n{key}: {name}\n")));
}

#[test]
fn in_a_synchronous_group_every_route_of_clients_ends_at_the_gate() {
    let spec = |durability: &str| {
        render(json!({
            "durability": durability,
            "tls": { "plaintext": "Allowed" },
            "auth": {},
            "services": { "additional": [{ "name": "old", "target": "Master" }] },
            "networking": {
                "networkPolicy": { "enabled": true },
                "external": { "expose": ["Master", "Sentinel"], "sourceRanges": ["192.0.2.0/24"] },
            },
        }))
    };
    let (gated, plain) = (spec("Synchronous"), spec("Acked"));
    let targets = |service: &Service| {
        let ports = json!(service.spec.as_ref().unwrap().ports);
        let ports = ports.as_array().unwrap().iter();
        let data = ports.filter(|port| port["name"] != "duke");
        data.map(|port| format!("{}>{}", port["port"], port["targetPort"]))
            .collect::<Vec<_>>()
    };
    for service in [&gated.data_service, &gated.replicas_service] {
        assert_eq!(
            targets(service),
            ["6379>6381", "6380>6382", "6383>6379", "6384>6380"]
        );
    }
    let others: Vec<String> = gated.additional_services.iter().flat_map(targets).collect();
    assert!(others.len() > 4, "{others:?}");
    assert!(
        others
            .iter()
            .all(|it| it == "6379>6381" || it == "6380>6382"),
        "{others:?}"
    );
    let rules = rules(gated.data_policy.as_ref());
    let (own, open) = rules.split_last().unwrap();
    assert_eq!(
        (ports(own), own.from.as_ref().unwrap().len()),
        (vec![6379, 6380], 2)
    );
    assert_eq!(ports(&open[0]), [6381, 6382]);
    assert!(open.iter().flat_map(ports).all(|port| port > 6380));
    assert_eq!(gated.stateful_set.spec, plain.stateful_set.spec);
    assert_eq!(gated.deployment.spec, plain.deployment.spec);
}

#[test]
fn only_the_master_service_ignores_readiness_until_the_dukes_need_it() {
    let objects = render(json!({}));
    let mut services = [
        objects.data_service,
        objects.replicas_service,
        objects.duke_service,
    ];
    let before = services.clone();
    services.iter_mut().for_each(service::publish_unready_dukes);
    assert_eq!(services[..2], before[..2]);
    assert_ne!(
        services[2].metadata.annotations, before[2].metadata.annotations,
        "a new hash"
    );
    let published =
        [before, services].map(|all| all.map(|it| it.spec.unwrap().publish_not_ready_addresses));
    assert_eq!(
        published,
        [[Some(true), None, None], [Some(true), None, Some(true)]]
    );
}
