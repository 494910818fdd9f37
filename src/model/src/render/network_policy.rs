//! Renders the network policies that restrict ingress to a group's pods. Kubelet probes are always allowed and need no rule.

use std::collections::BTreeMap;

use k8s_openapi::{
    api::networking::v1::{
        IPBlock, NetworkPolicy, NetworkPolicyIngressRule, NetworkPolicyPeer, NetworkPolicyPort,
        NetworkPolicySpec,
    },
    apimachinery::pkg::{apis::meta::v1::LabelSelector, util::intstr::IntOrString},
};

use super::{metadata, shard};
use crate::api::{
    AGENT_PORT, CLUSTER_BUS_PORT, DUKE_METRICS_PORT, DUKE_PORT, Expose, METRICS_PORT, REDIS_PORT,
    REDIS_TLS_PORT,
    external::{DUKE_EXTERNAL_PORT, External},
    label::{self, Component},
    resolved::{NetworkAccess, Resolved},
};

/// Label of every namespace: its name.
const NAMESPACE: &str = "kubernetes.io/metadata.name";
/// Label of the operator's pods, in the manifest and in the chart.
pub const OPERATOR: (&str, &str) = ("app.kubernetes.io/name", "pipelineoperator");

/// The policy of the data pods.
#[must_use]
pub fn data(resolved: &Resolved, access: &NetworkAccess) -> NetworkPolicy {
    let data = &resolved.data;
    // Pods created with TLS are reached over TLS until they are replaced. In other pods, nothing listens on that port.
    let ports = [REDIS_PORT, REDIS_TLS_PORT];
    // The scraper's namespace is unknown, so all pods may connect to the metrics ports.
    let exporter = data.exporter.as_ref().map(|_| METRICS_PORT);
    let scraped: Vec<u16> = exporter.into_iter().chain([AGENT_PORT]).collect();
    let mut rules = vec![
        rule(&ports, users_of(resolved, access)),
        rule(&scraped, vec![everybody()]),
    ];
    if let Some(external) = &resolved.external {
        let plaintext = external.has_plaintext.then_some(REDIS_PORT);
        let tls = external.has_tls.then_some(REDIS_TLS_PORT);
        let ports: Vec<u16> = plaintext.into_iter().chain(tls).collect();
        rules.push(rule(&ports, source_ranges(external)));
    }
    policy(resolved, Component::Data, resolved.names.data(), rules)
}

/// The policy of the data pods, if they have one. A shard always does, because the cluster bus has no password.
pub(super) fn of_data_pods(resolved: &Resolved) -> Option<NetworkPolicy> {
    let asked = resolved.network.as_ref().map(|it| data(resolved, it));
    let Some(spec) = &resolved.shard else {
        return asked;
    };
    let mut whole = asked.unwrap_or_else(|| {
        // A policy isolates the pods that it selects. Unless another policy isolates them too, this one must reopen the
        // other ports.
        let first = if spec.isolated == Some(true) {
            rule(
                &[REDIS_PORT, REDIS_TLS_PORT, AGENT_PORT],
                vec![group(resolved)],
            )
        } else {
            shard::all_but_bus(&[REDIS_PORT, REDIS_TLS_PORT, AGENT_PORT, METRICS_PORT])
        };
        policy(
            resolved,
            Component::Data,
            resolved.names.data(),
            vec![first],
        )
    });
    // Slots migrate over the data ports.
    let ports = [REDIS_PORT, REDIS_TLS_PORT, CLUSTER_BUS_PORT];
    let rules = whole.spec.as_mut()?.ingress.get_or_insert_default();
    rules.push(rule(&ports, vec![shard::data_pods(spec)]));
    Some(whole)
}

/// The policy of the Dukes.
#[must_use]
pub fn duke(resolved: &Resolved, access: &NetworkAccess) -> NetworkPolicy {
    let exporter = resolved.duke.exporter.as_ref().map(|_| METRICS_PORT);
    let scraped: Vec<u16> = exporter.into_iter().chain([DUKE_METRICS_PORT]).collect();
    let mut rules = vec![
        rule(&[DUKE_PORT], users_of(resolved, access)),
        rule(&scraped, vec![everybody()]),
    ];
    if let Some(external) = &resolved.external
        && external.spec.exposes(Expose::Sentinel)
    {
        rules.push(rule(&[DUKE_EXTERNAL_PORT], source_ranges(external)));
    }
    policy(resolved, Component::Duke, resolved.names.duke(), rules)
}

/// Clients, the group's own pods, and the operator.
pub(super) fn users_of(resolved: &Resolved, access: &NetworkAccess) -> Vec<NetworkPolicyPeer> {
    [access.clients.clone(), own_peers(resolved, access)].concat()
}

/// The group's own pods.
fn group(resolved: &Resolved) -> NetworkPolicyPeer {
    let group = [(label::PIPELINE.to_owned(), resolved.name.clone())];
    NetworkPolicyPeer {
        pod_selector: Some(labelled(group.into())),
        ..NetworkPolicyPeer::default()
    }
}

/// The group's own pods, and the operator.
pub(super) fn own_peers(resolved: &Resolved, access: &NetworkAccess) -> Vec<NetworkPolicyPeer> {
    let (key, name) = OPERATOR;
    let namespace = [(NAMESPACE.to_owned(), access.operator_namespace.clone())];
    let operator = NetworkPolicyPeer {
        namespace_selector: Some(labelled(namespace.into())),
        pod_selector: Some(labelled([(key.to_owned(), name.to_owned())].into())),
        ..NetworkPolicyPeer::default()
    };
    vec![group(resolved), operator]
}

/// Clients outside the cluster. Validation rules out an empty list, which would admit every address.
fn source_ranges(external: &External) -> Vec<NetworkPolicyPeer> {
    let peer = |cidr: &String| NetworkPolicyPeer {
        ip_block: Some(IPBlock {
            cidr: cidr.clone(),
            except: None,
        }),
        ..NetworkPolicyPeer::default()
    };
    external.spec.source_ranges.iter().map(peer).collect()
}

/// All pods of the cluster.
fn everybody() -> NetworkPolicyPeer {
    NetworkPolicyPeer {
        namespace_selector: Some(LabelSelector::default()),
        ..NetworkPolicyPeer::default()
    }
}

fn labelled(labels: BTreeMap<String, String>) -> LabelSelector {
    LabelSelector {
        match_labels: Some(labels),
        ..LabelSelector::default()
    }
}

pub(super) fn rule(ports: &[u16], from: Vec<NetworkPolicyPeer>) -> NetworkPolicyIngressRule {
    let ports = ports.iter().map(|port| NetworkPolicyPort {
        port: Some(IntOrString::Int(i32::from(*port))),
        protocol: Some("TCP".to_owned()),
        ..NetworkPolicyPort::default()
    });
    NetworkPolicyIngressRule {
        from: Some(from),
        ports: Some(ports.collect()),
    }
}

fn policy(
    resolved: &Resolved,
    component: Component,
    name: String,
    rules: Vec<NetworkPolicyIngressRule>,
) -> NetworkPolicy {
    NetworkPolicy {
        metadata: metadata(resolved, component, name),
        spec: Some(NetworkPolicySpec {
            ingress: Some(rules),
            pod_selector: Some(labelled(label::selector(&resolved.name, component))),
            policy_types: Some(vec!["Ingress".to_owned()]),
            ..NetworkPolicySpec::default()
        }),
    }
}
