//! Adds temporary NetworkPolicies, so that the pods involved in `migrate` can reach each other. These are the old pods, the group's
//! pods, the link (the pod that copies the old deployment's data into the group) and the switchover's Job.
//!
//! A policy isolates the pods that it selects, so these policies select only pods that another one has isolated already.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Context as _;
use k8s_openapi::api::{core::v1::Pod, networking::v1::NetworkPolicy};
use kube::{
    ResourceExt as _,
    api::{DeleteParams, ListParams},
    core::{Selector, SelectorExt as _},
};
use serde_json::{Value, json};

use super::inventory;
use crate::{
    api::{label, mover::TASK},
    kubernetes::decode::Decode as _,
    plugin::cluster::{Cluster, edit, group::Group},
    render::hash,
};

type Labels = BTreeMap<String, String>;

/// Names the group whose move a policy serves.
const MOVE: &str = "kubernetes.lol/move";
/// The labels that change when a pod is replaced.
const VOLATILE: [&str; 2] = ["controller-revision-hash", "pod-template-hash"];

/// The labels that select a pod and its successors.
fn selector(pod: &Pod) -> Labels {
    let mut labels = pod.labels().clone();
    if labels.contains_key(label::PIPELINE) {
        labels.retain(|key, _| [label::PIPELINE, label::COMPONENT, TASK].contains(&key.as_str()));
    }
    labels.retain(|key, _| !VOLATILE.contains(&key.as_str()));
    labels
}

fn is_isolated(pod: &Pod, direction: &str, policies: &[NetworkPolicy]) -> bool {
    let foreign = policies.iter().filter(|it| !it.labels().contains_key(MOVE));
    foreign.filter_map(|it| it.spec.as_ref()).any(|spec| {
        let selector = Selector::try_from(spec.pod_selector.clone().unwrap_or_default());
        spec.policy_types.iter().flatten().any(|it| it == direction)
            && selector.is_ok_and(|it| it.matches(pod.labels()))
    })
}

/// The specs of the policies that the pods need. Pure.
fn specs(pods: &[Pod], policies: &[NetworkPolicy]) -> Vec<Value> {
    let peers: BTreeSet<Labels> = pods.iter().map(selector).collect();
    let peers = peers.iter().filter(|it| !it.is_empty());
    let peers: Vec<Value> = peers
        .map(|it| json!({ "podSelector": { "matchLabels": it } }))
        .collect();
    let mut specs = Vec::new();
    for pod in pods.iter().filter(|it| !selector(it).is_empty()) {
        // The link and the Job also need DNS, and the Job needs the API server.
        let is_mover = pod.labels().contains_key(TASK);
        let to = if is_mover {
            json!({})
        } else {
            json!({ "to": peers })
        };
        for (direction, rule) in [("Ingress", json!({ "from": peers })), ("Egress", to)] {
            let spec = json!({
                "podSelector": { "matchLabels": selector(pod) },
                "policyTypes": [direction],
                direction.to_lowercase(): [rule],
            });
            if is_isolated(pod, direction, policies) && !specs.contains(&spec) {
                specs.push(spec);
            }
        }
    }
    specs
}

/// The policies are deleted with their `owner`.
pub(super) async fn admit(
    cluster: &Cluster,
    group: &Group,
    owner: &Value,
    pods: &[Pod],
) -> anyhow::Result<()> {
    let api = cluster.api::<NetworkPolicy>();
    let policies = api.list(&ListParams::default()).await;
    let policies = policies.context("listing NetworkPolicies")?.items;
    for spec in specs(pods, &policies) {
        let digest = hash::digest(json!([owner["uid"], spec]).to_string().as_bytes());
        let name = format!("move-{}-{}", group.name(), &digest[..8]);
        if policies.iter().any(|it| it.name_any() == name) {
            continue;
        }
        let metadata =
            json!({ "name": name, "labels": { MOVE: group.name() }, "ownerReferences": [owner] });
        let policy = NetworkPolicy::decode_value(&json!({ "metadata": metadata, "spec": spec }))?;
        let created = api.create(&edit::post_parameters(), &policy).await;
        created.context("creating a NetworkPolicy that admits the pods of the move")?;
    }
    Ok(())
}

pub(super) async fn revoke(cluster: &Cluster, group: &Group) -> anyhow::Result<()> {
    let api = cluster.api::<NetworkPolicy>();
    let own = ListParams::default().labels(&format!("{MOVE}={}", group.name()));
    let policies = api.list_metadata(&own).await;
    for policy in policies.context("listing NetworkPolicies")? {
        let deleted = api
            .delete(&policy.name_any(), &DeleteParams::default())
            .await;
        // Kubernetes deletes those of the Job at the same time.
        inventory::ignore_missing(deleted.map(drop))
            .context("deleting a NetworkPolicy of the move")?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_pod_that_is_isolated_gets_a_policy() {
        let pod = |labels| Pod::decode_value(&json!({ "metadata": { "labels": labels } })).unwrap();
        let link = json!({ (label::PIPELINE): "shop", TASK: "link" });
        let pods = [
            pod(json!({ "app": "old", "pod-template-hash": "1" })),
            pod(link.clone()),
        ];
        let policy = |selector, direction| {
            let spec =
                json!({ "podSelector": { "matchLabels": selector }, "policyTypes": [direction] });
            NetworkPolicy::decode_value(&json!({ "metadata": {}, "spec": spec })).unwrap()
        };
        assert_eq!(specs(&pods, &[]), [Value::Null; 0]);
        assert_eq!(
            specs(&pods, &[policy(json!({ "app": "web" }), "Ingress")]).len(),
            0
        );

        let [ingress] = &specs(&pods, &[policy(json!({ "app": "old" }), "Ingress")])[..] else {
            panic!("one policy is expected");
        };
        assert_eq!(
            ingress["podSelector"]["matchLabels"],
            json!({ "app": "old" })
        );
        assert_eq!(
            ingress["ingress"][0]["from"][1]["podSelector"]["matchLabels"],
            link
        );

        let egress = specs(&pods, &[policy(json!({}), "Egress")]);
        assert_eq!(egress[0]["egress"][0]["to"].as_array().unwrap().len(), 2);
        assert_eq!(egress[1]["egress"], json!([{}]));
    }
}
