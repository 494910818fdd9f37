//! Whether the network policy that protects a shard's cluster bus leaves clients to the namespace's other policies.
//!
//! Policies only add to each other, and each isolates the pods that it selects. So the shard's own must admit every source while
//! it is the only one, and no client once there is another.

use k8s_openapi::api::networking::v1::NetworkPolicy;
use kube::{
    ResourceExt as _,
    core::{Selector, SelectorExt as _},
};

use crate::{
    api::{
        Pipeline,
        label::{self, Component},
    },
    sharded::observation::Observation,
};

const REMEDY: &str = "set spec.template.networking.networkPolicy";

fn recorded(shard: &Pipeline) -> Option<bool> {
    shard.spec.shard.as_ref()?.isolated
}

/// Whether the cluster predates `spec.shard.isolated`. Its clients may depend on the open policy.
fn is_always_open(observed: &Observation) -> bool {
    !observed.shards.is_empty() && observed.shards.values().all(|it| recorded(it).is_none())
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
    if is_always_open(observed) {
        None
    } else if observed.has_own_policies() {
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
         admit; give its role the verb list, or {REMEDY}"
    ))
}

/// How the shards may admit more clients than the namespace's policies do.
pub(super) fn warning(observed: &Observation) -> Option<String> {
    if !is_always_open(observed) {
        return obstacle(observed).filter(|_| !observed.shards.is_empty());
    }
    let mut shards = observed.shards.keys();
    let policy = shards.find_map(|index| restriction(observed, *index))?;
    Some(format!(
        "NetworkPolicy {} does not restrict the data pods, because the policy that protects their cluster bus admits every \
         source to the other ports; to limit the clients, {REMEDY}",
        policy.name_any()
    ))
}
