//! Validates `spec.networking`, and converts its client selectors and IP blocks to network policy peers.

use k8s_openapi::{
    api::networking::v1::NetworkPolicyPeer, apimachinery::pkg::apis::meta::v1::LabelSelector,
};

use super::{Defaults, Problems};
use crate::api::{
    ClientPods, NetworkPolicySpec, NetworkingSpec,
    resolved::NetworkAccess,
    rule::{IP_FAMILIES, NO_SELECTOR},
};

/// Resolves the clients that may connect. Returns `None` if network policies are disabled.
pub(super) fn resolve(
    spec: &NetworkingSpec,
    defaults: &Defaults,
    problems: &mut Problems,
) -> Option<NetworkAccess> {
    let NetworkingSpec {
        network_policy:
            NetworkPolicySpec {
                enabled,
                clients,
                ip_blocks,
            },
        cluster_domain: _,
        external: _,
        ip_families,
        ip_family_policy,
    } = spec;
    if let [first, second] = ip_families.as_slice()
        && (first == second || !ip_family_policy.ends_with("DualStack"))
    {
        problems.add("spec.networking", IP_FAMILIES);
    }
    let is_empty = |pods: &ClientPods| *pods == ClientPods::default();
    if clients.iter().any(is_empty) {
        problems.add("spec.networking.networkPolicy.clients", NO_SELECTOR);
    }
    let mut clients: Vec<NetworkPolicyPeer> = clients.iter().map(peer).collect();
    if clients.is_empty() {
        let everybody = Some(LabelSelector::default());
        clients.push(NetworkPolicyPeer {
            pod_selector: everybody,
            ..NetworkPolicyPeer::default()
        });
    }
    for block in ip_blocks {
        let mut ranges = block.except.iter().flatten().chain([&block.cidr]);
        if let Some(range) = ranges.find(|it| it.parse::<ipnet::IpNet>().is_err()) {
            let why = format!("{range:?} is not an IP range; write one such as 10.0.0.0/8");
            problems.add("spec.networking.networkPolicy.ipBlocks", why);
        }
        clients.push(NetworkPolicyPeer {
            ip_block: Some(block.clone()),
            ..NetworkPolicyPeer::default()
        });
    }
    enabled.then(|| NetworkAccess {
        clients,
        operator_namespace: defaults.operator_namespace.clone(),
    })
}

fn peer(pods: &ClientPods) -> NetworkPolicyPeer {
    let ClientPods {
        pod_selector,
        namespace_selector,
    } = pods.clone();
    NetworkPolicyPeer {
        pod_selector,
        namespace_selector,
        ..NetworkPolicyPeer::default()
    }
}
