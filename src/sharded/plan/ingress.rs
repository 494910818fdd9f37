//! Decides `spec.shard.isolated`: whether the network policy that protects a shard's cluster bus admits all clients, or leaves that
//! decision to other policies.
//!
//! A pod that any policy selects accepts only the traffic that at least one of those policies allows. So the shard's policy must
//! admit all clients while it is the only one, or it would lock them out. It must admit none once there is another, or it would
//! undo that policy's restriction.

use k8s_openapi::api::networking::v1::NetworkPolicy;
use kube::core::{Selector, SelectorExt as _};

use crate::{
    api::{
        Pipeline,
        label::{self, Component},
    },
    sharded::observation::Observation,
};

fn recorded(shard: &Pipeline) -> Option<bool> {
    shard.spec.shard.as_ref()?.isolated
}

/// A policy that restricts ingress to a data pod of this shard, in any role.
fn restriction(observed: &Observation, index: u16) -> Option<&NetworkPolicy> {
    let mut labels = observed.pod_labels.clone();
    labels.extend(label::all(&observed.shard_name(index), Component::Data));
    labels.extend([label::pod_name(&observed.shard_name(index))]);
    labels.insert(label::SHARD.to_owned(), index.to_string());
    let pods = [label::ROLE_MASTER, label::ROLE_REPLICA].map(|role| {
        let mut labels = labels.clone();
        labels.insert(label::ROLE.to_owned(), role.to_owned());
        labels
    });
    observed.policies.iter().flatten().find(|policy| {
        policy.spec.as_ref().is_some_and(|spec| {
            let types = spec.policy_types.as_ref();
            let selector = Selector::try_from(spec.pod_selector.clone().unwrap_or_default());
            types.is_none_or(|all| all.iter().any(|it| it == "Ingress"))
                && selector.is_ok_and(|selector| pods.iter().any(|pod| selector.matches(pod)))
        })
    })
}

/// The value of `spec.shard.isolated`.
pub(super) fn isolated(observed: &Observation, index: u16) -> Option<bool> {
    if observed.has_own_policies() {
        Some(true)
    } else if observed.policies.is_ok() {
        Some(restriction(observed, index).is_some())
    } else {
        let own = observed.shards.get(&index).and_then(recorded);
        own.or_else(|| observed.shards.values().filter_map(recorded).max())
    }
}

/// Why the operator does not know the namespace's policies. No first shard is created until it does.
pub(super) fn obstacle(observed: &Observation) -> Option<String> {
    let error = observed.policies.as_ref().err()?;
    Some(format!(
        "the operator cannot list the namespace's NetworkPolicies ({error}), so it cannot tell which clients the shards may \
         admit; give its role the verb list, or set spec.template.networking.networkPolicy"
    ))
}

/// How the shards may admit more clients than the namespace's policies do.
pub(super) fn warning(observed: &Observation) -> Option<String> {
    obstacle(observed).filter(|_| !observed.shards.is_empty())
}
