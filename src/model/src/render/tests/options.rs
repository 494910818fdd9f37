//! Optional spec fields, from YAML to the rendered objects.

use kube::ResourceExt as _;

use super::*;
use crate::api::{PipelineSpec, image};

fn yaml(text: &str) -> Value {
    serde_saphyr::from_str(text).unwrap()
}

#[test]
fn equivalent_specs_render_the_same_objects() {
    for (one, other) in [
        ("{}", "{inheritedMetadata: {}, services: {master: {}}}"),
        (
            "{}",
            "pipeline: {podTemplate: {spec: {}}, modules: {}, disruptionBudget: {}}",
        ),
        (
            "pipeline: {config: {databases: 4, maxmemory: 8589934592, save: ''}}",
            "pipeline: {customConfig: [databases 4, maxmemory 8589934592, 'save \"\"']}",
        ),
        (
            "pipeline: {config: {save: 60 1}, customConfig: [save 60 1]}",
            "pipeline: {config: {save: 60 1}}",
        ),
        (
            "duke: {downAfterMilliseconds: 7, failoverTimeoutMilliseconds: 8, parallelSyncs: 9}",
            "duke: {customConfig: [down-after-milliseconds 7, failover-timeout 8, parallel-syncs 9]}",
        ),
    ] {
        assert_eq!(render(yaml(one)), render(yaml(other)), "{one}");
    }
}

#[test]
fn only_fields_that_change_pods_cause_a_rolling_update() {
    let plain = resolved(json!({})).template_hashes;
    for (spec, data, duke) in [
        ("pipeline: {config: {hz: 20}}", false, false),
        (
            "pipeline: {disruptionBudget: {enabled: false}}",
            false,
            false,
        ),
        ("duke: {disruptionBudget: {enabled: false}}", false, false),
        ("services: {master: {labels: {a: b}}}", false, false),
        ("pipeline: {config: {hash-seed: a}}", true, false),
        ("pipeline: {modules: {bundled: true}}", true, false),
        ("duke: {podTemplate: {fixedIds: false}}", false, true),
        ("inheritedMetadata: {labels: {a: b}}", true, true),
    ] {
        let now = resolved(yaml(spec)).template_hashes;
        assert_eq!(
            (now.data != plain.data, now.duke != plain.duke),
            (data, duke),
            "{spec}"
        );
    }
}

#[test]
fn mistakes_are_refused_with_the_reason() {
    for (spec, words) in [
        ("pipeline: {config: {PORT: 1}}", "port may not be set"),
        ("pipeline: {config: {'#hz': 1}}", "directive name"),
        (r#"pipeline: {config: {hz: "1\nport 2"}}"#, "line break"),
        ("pipeline: {config: {maxmemory: 1Gi}}", "write 1gb"),
        (
            "pipeline: {config: {hz: 1}, customConfig: [hz 2]}",
            "contradicts",
        ),
        (
            "pipeline: {modules: {load: [{path: /a}, {path: /a, args: [b]}]}}",
            "contradicts",
        ),
        (
            "pipeline: {modules: {bundled: true}, command: [sh]}",
            "modules.load",
        ),
        ("pipeline: {storage: {size: 1Gi, emptyDir: {}}}", "only one"),
        ("pipeline: {storage: {storageClassName: a}}", "needs size"),
        (
            "duke: {parallelSyncs: 1, customConfig: [parallel-syncs 2]}",
            "contradicts",
        ),
        (
            "duke: {exporter: {enabled: true, args: [--redis.addr=a]}}",
            "manages --redis.addr",
        ),
        (
            "duke: {podTemplate: {metadata: {labels: {kubernetes.lol/role: a}}}}",
            "sets this key",
        ),
        ("duke: {masterNames: [a], command: [b]}", "--duke alias"),
        ("inheritedMetadata: {labels: {a: b c}}", "the value must"),
        (
            "services: {master: {annotations: {a/b/c: d}}}",
            "the key must",
        ),
        (
            "services: {additional: [{name: duke-a, target: Master}]}",
            "reserved",
        ),
        ("networking: {ipFamilies: [IPv4, IPv6]}", "ipFamilyPolicy"),
    ] {
        let error = refusal(yaml(spec));
        assert!(error.contains(words), "{spec}: {error}");
    }
}

#[test]
fn common_labels_are_accepted_and_no_pod_gets_the_name_of_an_application() {
    let resolved = resolved(yaml(
        "
backup: {store: {claimName: c}, continuous: {}}
inheritedMetadata:
  labels:
    helm.sh/chart: shop-1.4.0
    app.kubernetes.io/name: shop
    app.kubernetes.io/instance: prod
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: storefront
    team: checkout",
    ));
    let group = objects(
        &resolved,
        &passwords(),
        &clients(&resolved),
        &BTreeMap::new(),
    );
    let [data, dukes] = [json!(group.stateful_set), json!(group.deployment)];
    let movers = backup::objects(&resolved);
    let cron_job = movers[0].downcast::<k8s_openapi::api::batch::v1::CronJob>();
    let job = json!(backup::job(cron_job.unwrap()));
    let archiver = json!(movers.last().unwrap().downcast::<Deployment>());
    for workload in [data, dukes, job, archiver] {
        let labels = &workload["spec"]["template"]["metadata"]["labels"];
        assert_eq!(labels[label::NAME], "pipeline-shop");
        assert_eq!(labels[label::MANAGED_BY], label::MANAGER);
        assert_eq!(labels["team"], "checkout");
    }
}

#[test]
fn modules_exporter_options_and_storage_size_reach_the_workload() {
    let resolved = resolved(json!({ "pipeline": {
        "modules": { "bundled": true, "load": [{ "path": "/m.so", "args": ["a \"b\"", ""] }] },
        "exporter": { "enabled": true, "args": ["--debug"], "env": [{ "name": "A" }] },
        "storage": { "size": "10Gi", "storageClassName": "fast" },
    } }));
    assert!(server_config::text(&resolved.data).contains(r#"loadmodule /m.so "a \"b\"" """#));
    assert!(
        agent::command(&resolved)
            .join(" ")
            .contains("--modules /usr/lib/valkey")
    );
    let set = json!(rendered(&resolved).stateful_set.spec);
    let exporter = &set["template"]["spec"]["containers"][2];
    assert_eq!(exporter["args"], json!(["--debug"]));
    assert_eq!(exporter["env"][3]["name"], "A");
    let claim = &set["volumeClaimTemplates"][0]["spec"];
    assert_eq!(claim["resources"]["requests"]["storage"], "10Gi");
    assert_eq!(claim["storageClassName"], "fast");
}

#[test]
fn shared_settings_reach_every_object() {
    let objects = render(json!({
        "inheritedMetadata": { "labels": { "a": "b" }, "annotations": { "c": "d" } },
        "monitoring": { "podMonitor": { "enabled": true } },
        "networking": { "ipFamilies": ["IPv6"], "ipFamilyPolicy": "PreferDualStack" },
        "services": {
            "replicas": { "annotations": { "e": "f" }, "trafficDistribution": "PreferClose" },
            "additional": [{ "name": "redis", "target": "Master" }],
        },
    }));
    let templates = [
        json!(objects.stateful_set.spec.template),
        json!(objects.deployment.spec.template),
    ];
    for object in values(&objects).iter().chain(&templates) {
        assert_eq!(object["metadata"]["labels"]["a"], "b", "{object}");
        assert_eq!(object["metadata"]["annotations"]["c"], "d", "{object}");
        if object["kind"] == "Service" {
            assert_eq!(object["spec"]["ipFamilies"], json!(["IPv6"]));
            assert_eq!(object["spec"]["ipFamilyPolicy"], "PreferDualStack");
        }
    }
    assert_eq!(objects.replicas_service.annotations()["e"], "f");
    assert_eq!(
        json!(objects.replicas_service.spec)["trafficDistribution"],
        "PreferClose"
    );
}

#[test]
fn an_additional_service_has_its_own_ports() {
    for (ports, expected) in [
        ("", vec![("redis", 6379), ("redis-tls", 6380)]),
        ("port: 7000", vec![("redis", 7000), ("redis-tls", 6380)]),
        ("tlsPort: 6379", vec![("redis-tls", 6379)]),
    ] {
        let resolved = resolved(yaml(&format!(
            "{{tls: {{plaintext: Allowed}}, services: {{additional: [{{name: old, target: Master, {ports}}}]}}}}"
        )));
        let service = service::additional(&resolved).next();
        let rendered = service.unwrap().spec.unwrap().ports.unwrap();
        let rendered = rendered.iter().map(|it| (it.name.as_deref(), it.port));
        let expected = expected.iter().map(|(name, port)| (Some(*name), *port));
        assert!(rendered.eq(expected), "{ports}");
    }
}

#[test]
fn admin_commands_are_narrowed_only_where_backup_may_exist() {
    for (image, is_narrowed) in [
        ("redis:8.10.1", true),
        ("redis", true),
        ("redis:8.8", false),
        ("valkey:9.1", false),
    ] {
        let user = yaml("{name: app, passwordSecret: {name: a}, permissions: ~* +@all -monitor}");
        let spec = json!({ "pipeline": { "image": image }, "auth": { "users": [user] } });
        let resolved = resolved(spec);
        let acl = tls::text(&rendered(&resolved).users, user::USERS_ACL).unwrap();
        assert_eq!(acl.contains("+@all -@admin"), is_narrowed, "{image}");
        assert_eq!(
            resolved.users[0].rights.contains("+slowlog -monitor"),
            is_narrowed
        );
    }
}

#[test]
fn a_group_keeps_the_image_and_ids_it_was_created_with() {
    let operator = Defaults {
        redis_image: "mirror/redis:8.2.1".to_owned(),
        fixed_ids: false,
        ..Defaults::default()
    };
    let mut pipeline = Pipeline::new("shop", PipelineSpec::default());
    assert_eq!(operator.for_group(&pipeline, None), operator);

    // Removing a mistyped image returns to the group's own default.
    let mut live = render(yaml("pipeline: {image: typo}")).stateful_set;
    pipeline.status.get_or_insert_default().image = Some(image::REDIS.to_owned());
    assert_eq!(
        operator.for_group(&pipeline, Some(&live)),
        Defaults::default()
    );
    assert_eq!(
        operator.for_group(&pipeline, None).redis_image,
        image::REDIS
    );

    live.annotations_mut().remove(label::DEFAULT_IMAGE);
    assert_eq!(
        operator.for_group(&pipeline, Some(&live)).redis_image,
        image::FORMER_REDIS
    );
}
