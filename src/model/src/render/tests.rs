//! What is rendered: one golden file per example, and the promises that hold for all of them.

use std::{collections::BTreeMap, fs, path::Path};

use k8s_openapi::api::core::v1::PodSpec;
use serde::Serialize;
use serde_json::{Value, json};

use super::*;
use crate::certificate::{Authority, split};
use crate::{
    api::Pipeline,
    controller::resolve::{Defaults, resolve},
    kubernetes::decode::Decode as _,
};

mod network;
mod options;
mod pod_state;
mod pod_template;
mod pods;
mod shard;

/// Every Pipeline in a file of `example/`, by the file's name, with the defaults of a new group.
fn examples() -> Vec<(String, Pipeline, Value)> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../example");
    let mut found = Vec::new();
    for file in fs::read_dir(folder).unwrap() {
        let path = file.unwrap().path();
        let name = path.file_stem().unwrap().to_str().unwrap().to_owned();
        if name == "operator" || path.extension().is_none_or(|extension| extension != "yaml") {
            continue;
        }
        let text = fs::read_to_string(&path).unwrap();
        for document in text.split("\n---\n") {
            let written: Value = serde_saphyr::from_str(document).unwrap();
            if written["kind"] == "Pipeline" {
                let mut pipeline = Pipeline::decode_value(&written).unwrap();
                pipeline.metadata.namespace = Some("market".to_owned());
                pipeline.metadata.uid = Some("0b5e55ed".to_owned());
                found.push((name.clone(), pipeline.as_new_group(), written));
            }
        }
    }
    found.sort_by(|left, right| left.0.cmp(&right.0));
    assert!(found.len() >= 10, "{} examples", found.len());
    found
}

fn resolved(spec: Value) -> Resolved {
    let mut pipeline = Pipeline::new("shop", serde_json::from_value(spec).unwrap());
    pipeline.metadata.namespace = Some("market".to_owned());
    pipeline.metadata.uid = Some("0b5e55ed".to_owned());
    resolve(&pipeline, &Defaults::default()).unwrap()
}

/// Why a spec is refused.
fn refusal(spec: Value) -> String {
    let pipeline = Pipeline::new("shop", serde_json::from_value(spec).unwrap());
    resolve(&pipeline, &Defaults::default())
        .unwrap_err()
        .to_string()
}

fn passwords() -> Passwords {
    let mut random = [0; RANDOM_BYTES];
    for (index, byte) in random.iter_mut().enumerate() {
        *byte = u8::try_from(index).unwrap();
    }
    Passwords::complete(Known::default(), &random)
}

/// Who may log in when every key of a user's Secret holds its own name.
fn clients(resolved: &Resolved) -> ClientAccess {
    match &resolved.auth {
        Auth::Open => ClientAccess::Open,
        Auth::Generated => client::access([passwords().of(user::Identity::Client)]),
        Auth::Secret { name: _, keys } => client::access(keys),
    }
}

fn render(spec: Value) -> Objects {
    rendered(&resolved(spec))
}

fn rendered(resolved: &Resolved) -> Objects {
    objects(resolved, &passwords(), &clients(resolved), &BTreeMap::new())
}

/// All objects as values, in their order.
fn values(objects: &Objects) -> Vec<Value> {
    fn value<K: Serialize>(object: &K) -> Value {
        serde_json::to_value(object).unwrap()
    }
    let Objects {
        users,
        tls,
        authority,
        certificate,
        data_config,
        duke_config,
        data_service,
        replicas_service,
        pods_service,
        duke_service,
        data_budget,
        duke_budget,
        data_policy,
        duke_policy,
        stateful_set,
        deployment,
        client,
        binding,
        pod_monitor,
        prometheus_rule,
        additional_services,
    } = objects;
    let in_clear = |secret: &Secret| {
        let mut clear = value(secret);
        let data = secret.data.clone().unwrap_or_default();
        clear["data"] = data
            .into_iter()
            .map(|(key, bytes)| (key, Value::String(String::from_utf8(bytes.0).unwrap())))
            .collect();
        clear
    };
    let all = vec![
        in_clear(users),
        value(data_config),
        value(duke_config),
        value(data_service),
        value(replicas_service),
        value(pods_service),
        value(duke_service),
        value(data_budget),
        value(duke_budget),
        value(stateful_set),
        value(deployment),
    ];
    let policies = [data_policy, duke_policy].into_iter().flatten();
    let others = [client, binding, tls, authority].into_iter().flatten();
    let all = all.into_iter().chain(policies.map(value));
    let all = all.chain(certificate.iter().map(value));
    let all = all.chain(pod_monitor.iter().map(value));
    let all = all.chain(prometheus_rule.iter().map(value));
    let all = all.chain(additional_services.iter().map(value));
    all.chain(others.map(in_clear)).collect()
}

fn pods(objects: &Objects) -> [&PodSpec; 2] {
    [
        objects.stateful_set.spec.template.spec.as_ref().unwrap(),
        objects.deployment.spec.template.spec.as_ref().unwrap(),
    ]
}

/// Whether everything that was written has been read.
fn is_within(written: &Value, read: &Value) -> bool {
    match (written, read) {
        (Value::Object(written), Value::Object(read)) => written
            .iter()
            .all(|(key, value)| read.get(key).is_some_and(|other| is_within(value, other))),
        (Value::Array(written), Value::Array(read)) => {
            written.len() == read.len()
                && written
                    .iter()
                    .zip(read)
                    .all(|(left, right)| is_within(left, right))
        }
        _ => written == read,
    }
}

#[test]
fn every_example_renders_as_reviewed() {
    for (name, pipeline, _) in examples() {
        let resolved = resolve(&pipeline, &Defaults::default()).unwrap();
        let text: Vec<String> = values(&rendered(&resolved))
            .iter()
            .map(|object| serde_saphyr::to_string(object).unwrap())
            .collect();
        insta::with_settings!({ prepend_module_to_snapshot => false, omit_expression => true }, {
            insta::assert_snapshot!(name, text.join("---\n"));
        });
    }
}

#[test]
fn nothing_in_an_example_is_unknown_to_the_api() {
    for (name, pipeline, written) in examples() {
        let mut spec = pipeline.spec;
        (spec.unknown, spec.pipeline.unknown, spec.duke.unknown) = Default::default();
        let read = json!(spec);
        assert!(
            is_within(&written["spec"], &read),
            "{name}: {written} was read as {read}"
        );
    }
}

#[test]
fn examples_have_names_of_their_own() {
    let mut names: Vec<String> = examples()
        .into_iter()
        .map(|(_, pipeline, _)| pipeline.metadata.name.unwrap())
        .collect();
    let count = names.len();
    names.sort_unstable();
    names.dedup();
    assert_eq!(names.len(), count);
}

#[test]
fn objects_have_the_promised_names() {
    let names: Vec<String> = values(&render(json!({})))
        .iter()
        .map(|object| format!("{}/{}", object["kind"], object["metadata"]["name"]).replace('"', ""))
        .collect();
    assert_eq!(
        names,
        [
            "Secret/pipeline-shop-users",
            "ConfigMap/pipeline-shop",
            "ConfigMap/duke-shop",
            "Service/pipeline-shop",
            "Service/pipeline-shop-replicas",
            "Service/pipeline-shop-pods",
            "Service/duke-shop",
            "PodDisruptionBudget/pipeline-shop",
            "PodDisruptionBudget/duke-shop",
            "StatefulSet/pipeline-shop",
            "Deployment/duke-shop",
        ]
    );
}

#[test]
fn every_object_is_owned_labelled_and_stamped() {
    for object in values(&render(json!({}))) {
        let metadata = &object["metadata"];
        assert_eq!(
            metadata["ownerReferences"][0]["uid"], "0b5e55ed",
            "{object}"
        );
        assert_eq!(
            metadata["ownerReferences"][0]["controller"], true,
            "{object}"
        );
        assert_eq!(metadata["namespace"], "market", "{object}");
        assert_eq!(metadata["labels"][label::PIPELINE], "shop", "{object}");
        assert!(metadata["annotations"][label::HASH].is_string(), "{object}");
    }
}

#[test]
fn selectors_use_our_fixed_labels_only() {
    let fixed = [label::PIPELINE, label::COMPONENT, label::ROLE];
    for object in values(&render(json!({}))) {
        let selector = &object["spec"]["selector"];
        let labels = selector.get("matchLabels").unwrap_or(selector);
        for key in labels
            .as_object()
            .into_iter()
            .flat_map(serde_json::Map::keys)
        {
            assert!(fixed.contains(&key.as_str()), "{key} in {object}");
        }
    }
}

#[test]
fn no_password_leaves_the_secret() {
    let passwords = passwords();
    for (name, pipeline, _) in examples() {
        let resolved = resolve(&pipeline, &Defaults::default()).unwrap();
        let objects = rendered(&resolved);
        for object in values(&objects)
            .iter()
            .filter(|object| object["kind"] != "Secret")
        {
            let text = object.to_string();
            for identity in user::Identity::ALL {
                assert!(
                    !text.contains(passwords.of(identity)),
                    "{name}: {}",
                    object["kind"]
                );
            }
        }
        assert!(!format!("{objects:?}").contains(passwords.of(user::Identity::Duke)));
    }
}

#[test]
fn what_is_applied_live_touches_no_pod() {
    let plain = render(json!({}));
    let tuned = render(json!({
        "pipeline": { "customConfig": ["maxmemory 50mb", "save \"\""] },
        "duke": { "customConfig": ["down-after-milliseconds 2000"], "quorum": 3 },
    }));
    assert_eq!(plain.stateful_set, tuned.stateful_set);
    assert_eq!(plain.deployment, tuned.deployment);
    assert_ne!(plain.data_config, tuned.data_config);
    assert_ne!(plain.duke_config, tuned.duke_config);
}

#[test]
fn no_directive_stands_in_the_pod_template() {
    let template = |custom: Value| {
        let objects = render(json!({ "pipeline": { "customConfig": custom } }));
        objects.stateful_set.spec.template
    };
    let plain = template(json!([]));
    for custom in [json!(["databases 4"]), json!(["maxmemory 1mb"])] {
        assert_eq!(plain, template(custom.clone()), "{custom}");
    }
}

/// An agent that asks between the seeding and the operator's next pass would take its master's writes to be unbounded.
#[test]
fn a_duke_knows_what_is_promised_before_it_is_told() {
    for (spec, promised) in [
        (json!({}), ("bounded", 0)),
        (json!({ "durability": "Acked" }), ("bounded", 2)),
        (json!({ "durability": "Async" }), ("async", 0)),
        (json!({ "pipeline": { "replicas": 2 } }), ("async", 0)),
    ] {
        let pipeline = Pipeline::new("demo", serde_json::from_value(spec.clone()).unwrap());
        let resolved = resolve(&pipeline, &Defaults::default()).unwrap();
        let text = duke_config::text(&resolved, None);
        let known = duke_core::settings::parse(&text).unwrap().master;
        assert_eq!(
            (known.durability.as_str(), known.witnesses),
            promised,
            "{spec}"
        );
    }
}

#[test]
fn a_duke_reads_what_is_rendered_for_it() {
    for (name, pipeline, _) in examples() {
        let resolved = resolve(&pipeline, &Defaults::default()).unwrap();
        let settings = duke_core::settings::parse(&duke_config::text(&resolved, None)).unwrap();
        assert_eq!(settings.group, crate::api::MASTER_NAME, "{name}");
        assert_eq!(settings.port, crate::api::DUKE_PORT, "{name}");
        assert_eq!(
            settings.ready_port,
            Some(crate::api::DUKE_READY_PORT),
            "{name}"
        );
        assert_eq!(
            settings.users,
            Path::new(duke_config::USERS_FOLDER),
            "{name}"
        );
        assert!(
            settings.state.starts_with(duke_config::DATA_FOLDER),
            "{name}"
        );
        assert_eq!(
            BTreeMap::from(settings.master.pairs()),
            resolved.duke.settings,
            "{name}"
        );
    }
}

#[test]
fn a_custom_directive_replaces_ours() {
    let text = |custom: Value| {
        server_config::text(&resolved(json!({ "pipeline": { "customConfig": custom } })).data)
    };
    let plain = text(json!([]));
    assert!(plain.contains("\nsave 900 1 300 10\n") && plain.contains("\ntcp-keepalive 60\n"));
    let tuned = text(json!(["SAVE 60 1", "maxmemory 5mb"]));
    assert!(
        !tuned.contains("save 900") && tuned.contains("\nSAVE 60 1\nmaxmemory 5mb\n"),
        "{tuned}"
    );
}

#[test]
fn an_exporter_switched_off_leaves_no_trace() {
    let never = render(json!({}));
    let off = render(json!({ "pipeline": { "exporter": { "enabled": false } } }));
    let on = render(json!({ "pipeline": { "exporter": { "enabled": true } } }));
    assert_eq!(never, off);
    assert_ne!(on.data_service, off.data_service);
    let probes = |objects: &Objects| {
        pods(objects)[0]
            .containers
            .iter()
            .find(|container| container.name == pod::exporter::NAME)
            .map(|container| container.liveness_probe.is_some())
    };
    assert_eq!(probes(&on), Some(true));
    let bare = json!({ "pipeline": { "exporter": { "enabled": true, "disableProbes": true } } });
    assert_eq!(probes(&render(bare)), Some(false));
}

#[test]
fn volumes_outlive_a_pipeline_unless_told_otherwise() {
    let retention = |keep: Value| {
        let mut storage = json!({ "persistentVolumeClaim": { "spec": {
            "resources": { "requests": { "storage": "1Gi" } },
        } } });
        storage
            .as_object_mut()
            .unwrap()
            .extend(keep.as_object().unwrap().clone());
        let set = render(json!({ "pipeline": { "storage": storage } }))
            .stateful_set
            .spec;
        let claim = &set.volume_claim_templates.as_ref().unwrap()[0];
        assert_eq!(claim.metadata.owner_references, None);
        let retention = set.persistent_volume_claim_retention_policy.unwrap();
        assert_eq!(retention.when_scaled.as_deref(), Some("Retain"));
        retention.when_deleted.unwrap()
    };
    assert_eq!(retention(json!({})), "Retain");
    assert_eq!(retention(json!({ "keepAfterDeletion": false })), "Delete");
}

#[test]
fn clients_are_told_of_the_former_authority_while_it_is_replaced() {
    let (_, pipeline, _) = examples().into_iter().next().unwrap();
    let resolved = resolve(&pipeline, &Defaults::default()).unwrap();
    let made = || Authority::new("pipeline-tea", jiff::Timestamp::UNIX_EPOCH).unwrap();
    let (former, present) = (made(), made());
    let [former, own] = [&former, &present].map(|authority| authority.certificate.clone());
    for trusted in [vec![own.clone()], vec![former, own]] {
        let text = trusted.concat();
        // As they are read back from the Secret that pods mount.
        let secret = tls::authority_secret(&resolved, &present, &split(&text));
        assert_eq!(tls::text(&secret, tls::AUTHORITY), Some(text));
    }
}
