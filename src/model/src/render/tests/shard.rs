//! What is rendered, and what is refused, for a shard.

use serde_json::{Value, json};

use super::{rendered, values};
use crate::{
    api::{Pipeline, image, resolved::Resolved},
    controller::resolve::{Defaults, resolve},
    render::server_config,
};

fn shard(name: &str, mut spec: Value) -> Result<Resolved, String> {
    spec["shard"] = json!({ "parent": "shop", "index": 1, "slots": "5461-10922", "version": 1 });
    if spec["pipeline"]["image"].is_null() {
        spec["pipeline"]["image"] = json!(image::SHARDED);
    }
    let spec = serde_json::from_value(spec).map_err(|error| error.to_string())?;
    let mut pipeline = Pipeline::new(name, spec);
    pipeline.metadata.namespace = Some("market".to_owned());
    pipeline.metadata.uid = Some("0b5e55ed".to_owned());
    resolve(&pipeline, &Defaults::default()).map_err(|error| error.to_string())
}

#[test]
fn a_shard_renders_as_reviewed() {
    let objects = rendered(&shard("shop-s1", json!({})).unwrap());
    let text = values(&objects).into_iter();
    let text: Vec<String> = text
        .map(|it| serde_saphyr::to_string(&it).unwrap())
        .collect();
    insta::with_settings!({ prepend_module_to_snapshot => false, omit_expression => true, snapshot_path => "../snapshots" }, {
        insta::assert_snapshot!("shard", text.join("---\n"));
    });
}

#[test]
fn resharding_leaves_the_workloads_as_they_are() {
    let before = shard("shop-s1", json!({})).unwrap();
    let mut after = before.clone();
    let spec = &mut after.shard.as_mut().unwrap().spec;
    (spec.slots, spec.version) = ("0-9".parse().unwrap(), 2);
    let (before, after) = (rendered(&before), rendered(&after));
    assert_eq!(before.stateful_set, after.stateful_set);
    assert_eq!(before.deployment, after.deployment);
    assert_eq!(after.data_config.data.unwrap()["slots"], "0-9\n");
}

#[test]
fn an_exposed_shard_has_a_load_balancer_for_the_client_port_of_each_pod() {
    let networking = json!({
        "networkPolicy": { "enabled": true }, "external": { "sourceRanges": ["192.0.2.0/24"] },
    });
    let spec = json!({ "auth": {}, "tls": {}, "networking": networking });
    let resolved = shard("shop-s1", spec).unwrap();
    let services = crate::render::service::external::services(&resolved, 2);
    assert_eq!(services.len(), 3, "the third pod waits for its address");
    for (ordinal, service) in services.iter().enumerate() {
        let (name, spec) = (json!(service.metadata.name), json!(service.spec));
        assert_eq!(name, format!("external-pod-shop-s1-{ordinal}"));
        assert_eq!(spec["loadBalancerSourceRanges"], json!(["192.0.2.0/24"]));
        let ports = spec["ports"].as_array().unwrap().iter();
        assert!(ports.map(|it| &it["targetPort"]).eq([&json!(6380)]));
    }
    let policy = json!(crate::render::network_policy::of_data_pods(&resolved));
    let rules = policy["spec"]["ingress"].as_array().unwrap().iter();
    let outside = rules.filter(|it| it["from"][0]["ipBlock"].is_object());
    let expected = json!([{ "port": 6380, "protocol": "TCP" }]);
    assert!(outside.map(|it| &it["ports"]).eq([&expected]));
}

#[test]
fn only_the_clusters_data_pods_reach_the_bus() {
    for enabled in [false, true] {
        let spec = json!({ "networking": { "networkPolicy": { "enabled": enabled } } });
        let policy = rendered(&shard("shop-s1", spec).unwrap()).data_policy;
        let rules = json!(policy)["spec"]["ingress"].clone();
        let covers_bus = |port: &Value| {
            let first = port["port"].as_i64().unwrap_or(0);
            let last = port["endPort"].as_i64().unwrap_or(first);
            port["protocol"] == "TCP" && (first..=last).contains(&16379)
        };
        let rules = rules.as_array().unwrap().iter();
        let open = rules.filter(|it| it["ports"].as_array().unwrap().iter().any(covers_bus));
        let sources: Vec<Value> = open.map(|it| it["from"].clone()).collect();
        let labels = json!({ "kubernetes.lol/component": "pipeline", "kubernetes.lol/sharded-pipeline": "shop" });
        assert_eq!(
            sources,
            [json!([{ "podSelector": { "matchLabels": labels } }])]
        );
    }
}

#[test]
fn an_isolated_shard_admits_only_the_clusters_own_pods() {
    let open = shard("shop-s1", json!({})).unwrap();
    let mut isolated = open.clone();
    isolated.shard.as_mut().unwrap().spec.isolated = Some(true);
    let (open, isolated) = (rendered(&open), rendered(&isolated));
    assert_eq!(open.stateful_set, isolated.stateful_set);
    let policy = json!(isolated.data_policy);
    let rules = policy["spec"]["ingress"].as_array().unwrap().iter();
    let sources: Vec<Value> = rules.map(|it| it["from"].clone()).collect();
    let own = [
        json!({ "kubernetes.lol/pipeline": "shop-s1" }),
        json!({ "kubernetes.lol/component": "pipeline", "kubernetes.lol/sharded-pipeline": "shop" }),
    ];
    assert_eq!(
        sources,
        own.map(|it| json!([{ "podSelector": { "matchLabels": it } }]))
    );
}

#[test]
fn a_server_still_reports_which_configuration_it_started_with() {
    let text = server_config::text_for(&shard("shop-s1", json!({ "tls": {} })).unwrap());
    assert!(text.contains("\ntls-cluster yes\n") && !text.contains("\nreplicaof"));
    let (name, path) = text.lines().last().unwrap().split_once(' ').unwrap();
    let config = [(name.to_owned(), path.to_owned())].into();
    let expected = server_config::name_of(&text);
    assert_eq!(server_config::told_name(&config), Some(expected.as_str()));
}

#[test]
fn what_cluster_mode_does_not_support_is_refused() {
    let data = |pipeline: Value| json!({ "pipeline": pipeline });
    for (spec, field) in [
        (data(json!({ "replicas": 1 })), "spec.pipeline.replicas"),
        (
            data(json!({ "image": "redis:8.2.1" })),
            "spec.pipeline.image",
        ),
        (data(json!({ "image": "redis:7" })), "spec.pipeline.image"),
        (
            data(json!({ "image": "valkey/valkey:8.1-alpine" })),
            "spec.pipeline.image",
        ),
        (
            data(json!({ "config": { "databases": 4 } })),
            "spec.pipeline.config",
        ),
        (
            data(json!({ "command": ["sh", "-c", "start"] })),
            "spec.pipeline.command",
        ),
    ] {
        let refusal = shard("shop-s1", spec).unwrap_err();
        assert!(refusal.starts_with(field), "{refusal}");
    }
    assert!(
        shard("other", json!({}))
            .unwrap_err()
            .starts_with("spec.shard")
    );
    for image in [
        "redis:8",
        "redis:8.10.0",
        "valkey/valkey:9.0",
        "example.com:5000/cache:1.0",
    ] {
        shard("shop-s1", data(json!({ "image": image }))).unwrap();
    }
}
