//! Keeps the NetworkPolicies of a running deployment in effect, although the group's pods have other labels.

use std::collections::BTreeMap;

use k8s_openapi::{
    api::networking::v1::{NetworkPolicyPeer, NetworkPolicySpec},
    apimachinery::pkg::apis::meta::v1::LabelSelector,
};
use kube::{
    ResourceExt as _,
    core::{Selector, SelectorExt as _},
};
use serde_json::{Value, json};

use super::Needs;
use crate::{
    api::label,
    plugin::{
        import::{conversion::Conversion, tree},
        survey::Survey,
    },
};

fn selects(selector: Option<&LabelSelector>, labels: &BTreeMap<String, String>) -> bool {
    Selector::try_from(selector.cloned().unwrap_or_default()).is_ok_and(|it| it.matches(labels))
}

fn has_type(spec: &NetworkPolicySpec, kind: &str) -> bool {
    spec.policy_types.iter().flatten().any(|it| it == kind)
}

pub(super) fn convert(job: &mut Conversion, survey: &Survey, needs: &mut Needs) {
    let (old, group) = (
        survey.master().pod.labels(),
        tree::text(&job.metadata["name"]),
    );
    let key = if job.shards.is_some() {
        label::SHARDED_PIPELINE
    } else {
        label::PIPELINE
    };
    let new = BTreeMap::from([(key.to_owned(), group.clone())]);
    let policies = || {
        survey
            .policies
            .iter()
            .filter_map(|it| Some((it.name_any(), it.spec.as_ref()?)))
    };

    let own = policies()
        .filter(|(_, it)| has_type(it, "Ingress") && selects(it.pod_selector.as_ref(), old));
    let own: Vec<&NetworkPolicySpec> = own.map(|(_, it)| it).collect();
    let rules = || own.iter().flat_map(|it| it.ingress.iter().flatten());
    // A rule for the exporter's port does not open the server's.
    let metrics = json!([{ "port": 9121, "protocol": "TCP" }]);
    let is_open =
        rules().any(|it| it.from.iter().flatten().next().is_none() && json!(it.ports) != metrics);
    if !own.is_empty() && !is_open {
        let (blocks, peers): (Vec<&NetworkPolicyPeer>, Vec<_>) = rules()
            .flat_map(|it| it.from.iter().flatten())
            .partition(|it| it.ip_block.is_some());
        // Without an entry, the policy would admit the whole namespace.
        let own_pods = json!([{ "podSelector": { "matchLabels": new } }]);
        let clients: Value = if peers.is_empty() {
            own_pods
        } else {
            json!(peers)
        };
        job.set(
            "networking.networkPolicy",
            json!({ "enabled": true, "clients": clients }),
        );
        if !blocks.is_empty() {
            job.omit(
                "NetworkPolicy",
                "its IP ranges are not copied; admit them with a policy of your own",
            );
        }
    }

    for (name, spec) in policies()
        .filter(|(_, it)| has_type(it, "Egress") && !selects(it.pod_selector.as_ref(), old))
    {
        let peers = || {
            spec.egress
                .iter()
                .flatten()
                .flat_map(|it| it.to.iter().flatten())
        };
        let reaches = |labels| {
            peers().any(|it| it.pod_selector.is_some() && selects(it.pod_selector.as_ref(), labels))
        };
        if reaches(old) && !reaches(&new) {
            needs.obstacles.push(format!(
                "the NetworkPolicy {name} lets its pods reach the old pods, but not the new ones; add an egress rule to pods with \
                 the label {key}: {group}"
            ));
        }
    }
}
