//! Validates `spec.networking.external`.

use std::collections::BTreeMap;

use ipnet::IpNet;

use super::{Problems, metadata};
use crate::api::{
    Expose, ExternalSpec, ExternalType, Pipeline, Plaintext,
    external::{DUKE_EXTERNAL_PORT, External, is_host},
    rule::{
        DATA_REPLICAS_MAX,
        shard::{NO_NODE_PORT, ONLY_MASTER},
    },
    spec::external::{NEEDS_AUTH, NEEDS_HOST, SERVICE_PLACEHOLDER},
};

const FIELD: &str = "spec.networking.external";

pub(super) fn resolve(pipeline: &Pipeline, problems: &mut Problems) -> Option<External> {
    let networking = &pipeline.spec.networking;
    let spec = networking.external.as_ref()?;
    let tls = pipeline.spec.tls.as_ref();
    let external = External {
        spec: spec.clone(),
        has_plaintext: tls.is_none_or(|tls| tls.plaintext == Plaintext::Allowed),
        has_tls: pipeline.spec.has_tls_clients(),
        endpoints: Vec::new(),
    };
    if pipeline.spec.auth.is_none() {
        problems.add(FIELD, NEEDS_AUTH);
    }
    metadata::check(FIELD, &BTreeMap::new(), &spec.annotations, problems);
    check_ranges(spec, networking.network_policy.enabled, problems);
    let is_shard = pipeline.spec.shard.is_some();
    if is_shard {
        check_shard(spec, problems);
    } else if spec.type_ == ExternalType::NodePort {
        check_node_port(spec, problems);
    }
    let command = pipeline.spec.duke.command.join(" ");
    let flag = format!("--duke external-port {DUKE_EXTERNAL_PORT}");
    if spec.exposes(Expose::Sentinel) && !command.is_empty() && !command.contains(&flag) {
        let why = format!("must include {flag}, because {FIELD} exposes Sentinel");
        problems.add("spec.duke.command", why);
    }
    // Checked for the largest group, so that scaling cannot invalidate the spec.
    let targets = external.targets_of(is_shard, DATA_REPLICAS_MAX.try_into().unwrap_or_default());
    let names = pipeline.names();
    let services: Vec<String> = targets
        .iter()
        .map(|target| target.service(&names))
        .collect();
    check_host(spec, &services, problems);
    for additional in &pipeline.spec.services.additional {
        if services.contains(&additional.name) {
            let field = format!("spec.services.additional[{}]", additional.name);
            problems.add(field, format!("{FIELD} uses this name; choose another"));
        }
    }
    Some(external)
}

fn check_shard(spec: &ExternalSpec, problems: &mut Problems) {
    if spec.type_ == ExternalType::NodePort {
        problems.add(format!("{FIELD}.type"), NO_NODE_PORT);
    }
    if spec.expose.iter().any(|it| *it != Expose::Master) {
        problems.add(format!("{FIELD}.expose"), ONLY_MASTER);
    }
}

fn check_node_port(spec: &ExternalSpec, problems: &mut Problems) {
    if spec.host.is_none() {
        problems.add(FIELD, NEEDS_HOST);
    }
    let is_local = spec.external_traffic_policy.as_deref() == Some("Local");
    for (field, is_set) in [
        ("loadBalancerClass", spec.load_balancer_class.is_some()),
        ("externalTrafficPolicy", is_local),
    ] {
        if is_set {
            problems.add(
                format!("{FIELD}.{field}"),
                "requires type LoadBalancer; remove it",
            );
        }
    }
}

fn check_host(spec: &ExternalSpec, services: &[String], problems: &mut Problems) {
    let Some(host) = &spec.host else { return };
    let field = format!("{FIELD}.host");
    let mut hosts = services
        .iter()
        .map(|name| host.replace(SERVICE_PLACEHOLDER, name));
    let has_many_addresses = spec.type_ == ExternalType::LoadBalancer && services.len() > 1;
    if let Some(invalid) = hosts.find(|host| !is_host(host)) {
        let why = format!("{invalid:?} must be a DNS name or an IP address, without a port");
        problems.add(field, why);
    } else if has_many_addresses && !host.contains(SERVICE_PLACEHOLDER) {
        let why = format!(
            "each load balancer needs its own name; use a template such as \
             {SERVICE_PLACEHOLDER}.example.com"
        );
        problems.add(field, why);
    }
}

fn check_ranges(spec: &ExternalSpec, has_policies: bool, problems: &mut Problems) {
    let field = format!("{FIELD}.sourceRanges");
    for range in &spec.source_ranges {
        let why = match range.parse::<IpNet>() {
            Ok(net) if net == net.trunc() => continue,
            Ok(net) => format!("{range:?} has host bits set; use {}", net.trunc()),
            Err(_) => format!("{range:?} must be a CIDR such as 192.0.2.0/24"),
        };
        problems.add(&field, why);
    }
    let has_ranges = !spec.source_ranges.is_empty();
    let admits_all = spec.source_ranges.iter().all(|it| it.ends_with("/0"));
    if has_policies && !has_ranges {
        let why = "is required with network policies; list the CIDRs of the clients, and of the \
            nodes unless externalTrafficPolicy is Local";
        problems.add(field, why);
    } else if !admits_all && !has_policies && spec.type_ == ExternalType::NodePort {
        let why = "NodePort Services do not filter addresses; enable spec.networking.networkPolicy, or \
            set it to [0.0.0.0/0] and use a firewall";
        problems.add(field, why);
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn problems(spec: &Value) -> String {
        let pipeline = Pipeline::new("shop", serde_json::from_value(spec.clone()).unwrap());
        let mut problems = Problems::default();
        resolve(&pipeline, &mut problems);
        let error = problems.into_result().err();
        error.map(|it| it.to_string()).unwrap_or_default()
    }

    #[test]
    fn invalid_settings_are_refused_with_a_remedy() {
        let node_port = |key: &str, value| json!({ "type": "NodePort", "host": "a", key: value });
        for (external, expected) in [
            (json!({}), ""),
            (json!({ "host": "redis.example.com" }), ""),
            (json!({ "host": "2001:db8::1" }), ""),
            (json!({ "host": "{service}.a", "expose": ["Sentinel"] }), ""),
            (node_port("expose", json!(["Sentinel"])), ""),
            (json!({ "host": "a", "expose": ["Sentinel"] }), "own name"),
            (json!({ "host": "a:6379" }), "without a port"),
            (json!({ "host": "{pod}.a" }), "DNS name"),
            (json!({ "host": "10.0.0.256" }), "DNS name"),
            (json!({ "type": "NodePort" }), "requires host"),
            (json!({ "sourceRanges": ["10.0.0.1"] }), "must be a CIDR"),
            (json!({ "sourceRanges": ["10.0.0.1/8"] }), "use 10.0.0.0/8"),
            (json!({ "annotations": { "a b": "" } }), "the key must"),
            (node_port("sourceRanges", json!(["0.0.0.0/0", "::/0"])), ""),
            (
                node_port("sourceRanges", json!(["::/0", "10.0.0.0/8"])),
                "firewall",
            ),
            (node_port("loadBalancerClass", json!("a")), "remove it"),
        ] {
            let found = problems(&json!({ "auth": {}, "networking": { "external": external } }));
            assert!(found.contains(expected), "{external}: {found}");
            assert_eq!(found.is_empty(), expected.is_empty(), "{external}: {found}");
        }
    }

    #[test]
    fn a_shard_needs_one_load_balancer_and_one_name_per_pod() {
        let shard = json!({ "parent": "shop", "index": 0, "slots": "", "version": 1 });
        for (external, expected) in [
            (json!({ "expose": ["Master"], "host": "{service}.a" }), ""),
            (json!({ "host": "a" }), "own name"),
            (json!({ "type": "NodePort", "host": "a" }), NO_NODE_PORT),
            (json!({ "expose": ["Master", "Replicas"] }), ONLY_MASTER),
            (json!({ "expose": ["Sentinel"] }), ONLY_MASTER),
        ] {
            let networking = json!({ "external": external });
            let found = problems(&json!({ "auth": {}, "shard": shard, "networking": networking }));
            assert!(found.contains(expected), "{external}: {found}");
            assert_eq!(found.is_empty(), expected.is_empty(), "{external}: {found}");
        }
    }

    #[test]
    fn conflicts_with_other_fields_are_refused() {
        let found = problems(&json!({
            "networking": { "external": { "expose": ["Master", "Sentinel"] }, "networkPolicy": { "enabled": true } },
            "duke": { "command": ["/mine"] },
            "services": { "additional": [{ "name": "external-master-shop", "target": "Master" }] },
        }));
        for expected in [
            NEEDS_AUTH,
            "required with network",
            "uses this name",
            "external-port",
        ] {
            assert!(found.contains(expected), "{found}");
        }
    }
}
