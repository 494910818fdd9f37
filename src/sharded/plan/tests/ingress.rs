//! The shards' own policies in a namespace that has others.

use k8s_openapi::api::networking::v1::NetworkPolicy;
use serde_json::{Value, json};

use super::model::{World, spec};
use crate::{kubernetes::decode::Decode as _, sharded::observation::Policies};

fn policy(selector: &Value, direction: &str) -> Policies {
    let spec = json!({ "podSelector": selector, "policyTypes": [direction] });
    let policy = json!({
        "apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": { "name": "deny" }, "spec": spec,
    });
    let policy = NetworkPolicy::decode_value(&policy);
    policy.map(|it| vec![it]).map_err(|it| it.to_string())
}

fn default_deny() -> Policies {
    policy(&json!({}), "Ingress")
}

/// The shards' values after one reconcile.
fn isolated(world: &mut World) -> Vec<Option<bool>> {
    world.reconcile(usize::MAX);
    let shards = world.observed.shards.values();
    shards.map(|it| spec(it).isolated).collect()
}

#[test]
fn a_shard_is_created_isolated_if_a_policy_selects_its_pods() {
    let labels = |key: &str, value: &str| json!({ "matchLabels": { key: value } });
    let unlabelled = json!({ "matchExpressions": [{ "key": "team", "operator": "DoesNotExist" }] });
    for (selector, direction, expected) in [
        (json!({}), "Ingress", [true, true]),
        (json!({}), "Egress", [false, false]),
        (labels("team", "tea"), "Ingress", [true, true]),
        (labels("team", "coffee"), "Ingress", [false, false]),
        (unlabelled, "Ingress", [false, false]),
        (
            labels("kubernetes.lol/role", "master"),
            "Ingress",
            [true, true],
        ),
        (
            labels("kubernetes.lol/component", "duke"),
            "Ingress",
            [false, false],
        ),
        (
            labels("kubernetes.lol/pipeline", "shop-s1"),
            "Ingress",
            [false, true],
        ),
    ] {
        let mut world = World::new(&json!({ "shards": 2 }));
        world.observed.pod_labels = [("team".to_owned(), "tea".to_owned())].into();
        world.observed.policies = policy(&selector, direction);
        assert_eq!(isolated(&mut world), expected.map(Some), "{selector}");
    }
}

#[test]
fn a_running_cluster_follows_the_namespace() {
    let mut world = World::ready(1);
    world.observed.policies = default_deny();
    assert_eq!(isolated(&mut world), [Some(true)]);
    assert_eq!(world.events, [""; 0]);
    world.observed.policies = Err("forbidden".to_owned());
    assert_eq!(isolated(&mut world), [Some(true)]);
    assert_eq!(world.events, ["SpecWarning"]);
    world.observed.policies = Ok(Vec::new());
    assert_eq!(isolated(&mut world), [Some(false)]);
}

#[test]
fn no_shard_is_created_while_the_policies_are_unknown() {
    let mut world = World::new(&json!({ "shards": 1 }));
    world.observed.policies = Err("forbidden".to_owned());
    assert_eq!((isolated(&mut world), world.phase()), (vec![], "Degraded"));
    world.observed.policies = default_deny();
    assert_eq!(isolated(&mut world), [Some(true)]);
}

#[test]
fn a_shard_without_the_field_follows_the_namespace_too() {
    let mut world = World::ready(1);
    let shard = world.observed.shards.get_mut(&0).unwrap();
    shard.spec.shard.as_mut().unwrap().isolated = None;
    world.observed.policies = default_deny();
    world.observed.parent.spec.shards = 2;
    world.settle();
    assert_eq!(isolated(&mut world), [Some(true); 2]);
}
