//! What specs resolve to, and what is said of those that do not.

use k8s_openapi::api::core::v1::EmptyDirVolumeSource;
use serde_json::{Value, json};

use super::{duke::DUKE_DEFAULTS, *};
use crate::{
    api::{image, resolved::Storage},
    render::stateful_set::VOLUMES,
};

fn pipeline(spec: Value) -> Pipeline {
    let mut pipeline = Pipeline::new("shop", serde_json::from_value(spec).unwrap());
    pipeline.metadata.namespace = Some("market".to_owned());
    pipeline.metadata.uid = Some("7a1e".to_owned());
    pipeline
}

fn good(spec: Value) -> Resolved {
    resolve(&pipeline(spec), &Defaults::default()).unwrap()
}

fn problems(spec: Value) -> Vec<String> {
    let error = resolve(&pipeline(spec), &Defaults::default()).unwrap_err();
    error.problems.iter().map(Problem::to_string).collect()
}

#[test]
fn an_empty_spec_has_all_defaults() {
    let resolved = good(json!({}));
    assert_eq!(
        (
            resolved.data.replicas,
            resolved.duke.replicas,
            resolved.duke.quorum
        ),
        (3, 3, 2)
    );
    assert_eq!(resolved.data.container.image, image::REDIS);
    assert_eq!(
        resolved.data.container.command,
        ["redis-server", SERVER_CONFIG]
    );
    assert_eq!(
        resolved.duke.container.command.first().map(String::as_str),
        Some("/duke")
    );
    assert_eq!(resolved.duke.settings, BTreeMap::from(DUKE_DEFAULTS));
    assert_eq!(
        resolved.data.storage,
        Storage::EmptyDir(EmptyDirVolumeSource::default())
    );
    assert_eq!(resolved.data.exporter, None);
    assert_eq!(resolved.owner().uid, "7a1e");
}

#[test]
fn a_group_that_can_spare_a_replica_bounds_what_may_be_lost() {
    use crate::api::Durability::{Async, Bounded};
    for (spec, expected) in [
        (json!({}), Bounded),
        (json!({ "pipeline": { "replicas": 2 } }), Async),
        (json!({ "durability": "Async" }), Async),
        (
            json!({ "durability": "Bounded", "pipeline": { "replicas": 1 } }),
            Bounded,
        ),
    ] {
        assert_eq!(good(spec.clone()).durability, expected, "{spec}");
    }
}

#[test]
fn confirmed_writes_take_somebody_who_confirms_them() {
    let alone = problems(json!({ "durability": "Acked", "pipeline": { "replicas": 1 } }));
    let [said] = alone.as_slice() else {
        panic!("{alone:?}");
    };
    assert!(
        said.starts_with("spec.durability: needs a replica"),
        "{said}"
    );
}

#[test]
fn synchronous_replication_needs_three_data_pods() {
    let spec = |pods: u8| json!({ "durability": "Synchronous", "pipeline": { "replicas": pods } });
    for pods in [1, 2] {
        let refused = problems(spec(pods)).concat();
        assert!(
            refused.starts_with("spec.durability: Synchronous needs three"),
            "{refused}"
        );
    }
}

#[test]
fn writes_that_outlive_all_pods_are_logged_on_volumes() {
    let spec = |lines: &[&str], storage: Value| {
        json!({
            "durability": "AckedDurable",
            "pipeline": { "customConfig": lines, "storage": storage },
        })
    };
    let volume = json!({ "persistentVolumeClaim": { "spec": {
        "resources": { "requests": { "storage": "1Gi" } },
    } } });
    let logged = |lines: &[&str]| {
        let live = good(spec(lines, volume.clone())).data.live();
        ["appendonly", "appendfsync"].map(|name| live.get(name).cloned().unwrap_or_default())
    };
    assert_eq!(logged(&[]), ["yes", "always"]);
    assert_eq!(logged(&["appendfsync everysec"]), ["yes", "everysec"]);
    let refused = problems(spec(&["appendonly no"], volume));
    assert!(
        refused[0].ends_with("remove 'appendonly no', or choose Acked"),
        "{refused:?}"
    );
    let lost = problems(spec(&[], json!({})));
    assert!(lost[0].contains("choose Acked for this one"), "{lost:?}");
}

#[test]
fn a_command_may_not_say_which_file_a_server_reads() {
    let command = ["redis-server", SERVER_CONFIG, "--AppendOnly", "yes"];
    let said = problems(json!({ "pipeline": { "command": command } }));
    assert!(said[0].contains("set it in customConfig"), "{said:?}");
}

#[test]
fn the_program_and_the_duke_image_follow_image_and_environment() {
    let spec = json!({ "pipeline": { "image": "docker.io/valkey/valkey:8.1" } });
    let defaults = Defaults {
        duke_image: "mirror/duke:1".to_owned(),
        ..Defaults::default()
    };
    let resolved = resolve(&pipeline(spec), &defaults).unwrap();
    assert_eq!(
        resolved.data.container.command,
        ["valkey-server", SERVER_CONFIG]
    );
    assert_eq!(resolved.duke.container.image, "mirror/duke:1");
}

#[test]
fn all_problems_are_told_at_once_with_their_fields() {
    let found = problems(json!({
        "pipeline": {
            "replicas": 0,
            "customConfig": ["maxmemory 1mb", "PORT 7000", "save \"1", "tls-port 1"],
            "storage": { "persistentVolumeClaim": { "spec": {} } },
        },
        "duke": { "replicas": 2, "quorum": 3, "customConfig": ["quorum 2", "parallel-syncs 0"] },
    }));
    let fields: Vec<&str> = found
        .iter()
        .map(|problem| problem.split(": ").next().unwrap())
        .collect();
    assert_eq!(
        fields,
        [
            "spec.pipeline.replicas",
            "spec.pipeline.customConfig[1]",
            "spec.pipeline.customConfig[2]",
            "spec.pipeline.customConfig[3]",
            "spec.pipeline.storage.persistentVolumeClaim.spec.resources.requests.storage",
            "spec.duke.replicas",
            "spec.duke.quorum",
            "spec.duke.customConfig[0]",
            "spec.duke.customConfig[1]",
        ]
    );
    assert!(found[1].contains("port may not be set"), "{}", found[1]);
}

#[test]
fn passwords_come_from_nowhere_from_us_or_from_a_secret() {
    let secret = |keys: &[&str]| Auth::Secret {
        name: "app".to_owned(),
        keys: keys.iter().map(|key| (*key).to_owned()).collect(),
    };
    for (spec, auth) in [
        (json!({}), Auth::Open),
        (json!({ "auth": {} }), Auth::Generated),
        (
            json!({ "auth": { "secret": { "name": "app" } } }),
            secret(&["password"]),
        ),
        (
            json!({ "auth": { "secret": { "name": "app", "keys": ["new", "old"] } } }),
            secret(&["new", "old"]),
        ),
    ] {
        assert_eq!(good(spec.clone()).auth, auth, "{spec}");
    }
    for secret in [json!({ "name": "" }), json!({ "name": "app", "keys": [] })] {
        let found = problems(json!({ "auth": { "secret": secret } }));
        assert!(found[0].starts_with("spec.auth.secret: name"), "{found:?}");
    }
}

#[test]
fn a_certificate_is_not_read_from_where_the_operator_writes_it() {
    let tls = |name: &str| json!({ "tls": { "secretName": name } });
    for name in ["pipeline-shop-tls", "pipeline-shop-ca"] {
        let found = problems(tls(name));
        assert!(
            found[0].starts_with("spec.tls.secretName: ")
                && found[0].contains("the operator's own"),
            "{found:?}"
        );
    }
    good(tls("pipeline-shop"));
}

#[test]
fn a_certificate_comes_from_one_source() {
    let issuer = json!({ "name": "corporate" });
    let found = problems(json!({ "tls": { "secretName": "shop", "issuerRef": &issuer } }));
    assert!(
        found[0].starts_with("spec.tls: secretName and issuerRef"),
        "{found:?}"
    );
    good(json!({ "tls": { "issuerRef": &issuer } }));
    let found = problems(json!({ "tls": { "issuerRef": { "name": "" } } }));
    assert!(
        found[0].starts_with("spec.tls.issuerRef.name: "),
        "{found:?}"
    );
}

#[test]
fn a_value_with_blanks_has_to_be_quoted() {
    let custom = |line: &str| json!({ "pipeline": { "customConfig": [line] } });
    let found = problems(custom("proc-title-template {title} {port}"));
    assert!(
        found[0].ends_with("quote it: proc-title-template \"{title} {port}\""),
        "{found:?}"
    );
    for line in [
        "proc-title-template \"{title} {port}\"",
        "save 900 1 300 10",
        "client-output-buffer-limit replica 1mb 1mb 60",
    ] {
        good(custom(line));
    }
}

#[test]
fn a_size_in_kubernetes_spelling_is_refused_with_the_servers_spelling() {
    let found = problems(json!({ "pipeline": { "customConfig": ["maxmemory 1Gi"] } }));
    assert_eq!(
        found,
        ["spec.pipeline.customConfig[0]: servers cannot read the size 1Gi of maxmemory; write 1gb"]
    );
}

#[test]
fn a_name_that_leads_elsewhere_is_refused() {
    for name in ["shop-master", "shop.eu", "", &"s".repeat(41)] {
        let mut pipeline = pipeline(json!({}));
        pipeline.metadata.name = Some(name.to_owned());
        let error = resolve(&pipeline, &Defaults::default()).unwrap_err();
        assert!(
            error.to_string().starts_with("metadata.name: "),
            "{name}: {error}"
        );
    }
}

#[test]
fn custom_directives_are_sorted_into_live_and_at_start() {
    let resolved = good(json!({ "pipeline": { "customConfig": [
        "# ours", "databases 4", "save \"\"", "save 60 1", "save 10 9", "maxmemory 1mb",
        "maxmemory 2mb", "loadmodule /m.so",
    ] } }));
    let live = resolved.data.live();
    let live: Vec<(&str, &str)> = live.iter().map(|(k, v)| (k.as_str(), v.as_str())).collect();
    assert_eq!(live, [("maxmemory", "2mb"), ("save", "60 1 10 9")]);
    let lines = resolved.data.custom.iter();
    let at_start = lines.filter(|it| api::directive::needs_restart(&it.name));
    let at_start: Vec<&str> = at_start.map(|it| it.line.as_str()).collect();
    assert_eq!(at_start, ["databases 4", "loadmodule /m.so"]);
}

#[test]
fn a_section_overrides_the_common_placement_part_by_part() {
    let zone = |zone: &str| {
        json!({ "requiredDuringSchedulingIgnoredDuringExecution": { "nodeSelectorTerms": [
            { "matchExpressions": [{ "key": "zone", "operator": "In", "values": [zone] }] },
        ] } })
    };
    let toleration = json!({ "key": "spot", "operator": "Exists" });
    let resolved = good(json!({
        "hardAntiAffinity": true,
        "nodeAffinity": zone("a"),
        "tolerations": [toleration],
        "duke": {
            "hardAntiAffinity": false,
            "affinity": { "nodeAffinity": zone("b") },
            "tolerations": [],
        },
    }));
    let (data, duke) = (&resolved.data.placement, &resolved.duke.placement);
    assert!(data.hard_anti_affinity && !duke.hard_anti_affinity);
    assert_eq!((data.tolerations.len(), duke.tolerations.len()), (1, 0));
    assert!(format!("{:?}", data.node_affinity).contains("\"a\""));
    assert!(format!("{:?}", duke.node_affinity).contains("\"b\""));
}

#[test]
fn a_claim_is_kept_and_named_data_unless_told_otherwise() {
    let claim = |extra: Value| {
        let mut storage = json!({ "persistentVolumeClaim": { "spec": {
            "resources": { "requests": { "storage": "1Gi" } },
        } } });
        storage
            .as_object_mut()
            .unwrap()
            .extend(extra.as_object().unwrap().clone());
        match good(json!({ "pipeline": { "storage": storage } }))
            .data
            .storage
        {
            Storage::Claim(claim) => *claim,
            Storage::EmptyDir(_) => panic!("an empty directory"),
        }
    };
    let kept = claim(json!({}));
    assert!(kept.keep);
    assert_eq!(kept.name, "data");
    assert_eq!(
        kept.spec.access_modes.as_deref(),
        Some(&["ReadWriteOnce".to_owned()][..])
    );
    assert!(!claim(json!({ "keepAfterDeletion": false })).keep);
}

#[test]
fn a_volume_claim_takes_no_name_of_a_volume_of_ours() {
    for name in VOLUMES {
        let problems = problems(
            json!({ "pipeline": { "storage": { "persistentVolumeClaim": {
            "metadata": { "name": name },
            "spec": { "resources": { "requests": { "storage": "1Gi" } } },
        } } } }),
        );
        let [problem] = &problems[..] else {
            panic!("{problems:?}")
        };
        assert!(problem.contains("choose another name"), "{problem}");
    }
}

#[test]
fn some_data_pod_has_to_be_able_to_become_master() {
    let spec = |line: &str| json!({ "pipeline": { "customConfig": [line] } });
    for line in ["replica-priority 0", "slave-priority 0"] {
        let problems = problems(spec(line));
        assert!(
            problems
                .concat()
                .contains("no data pod could become master"),
            "{problems:?}"
        );
    }
    good(spec("replica-priority 10"));
}

#[test]
fn a_server_that_does_not_save_when_it_is_stopped_keeps_nothing_but_its_log() {
    let claim = json!({ "spec": { "resources": { "requests": { "storage": "1Gi" } } } });
    for (lines, persists) in [
        (&["shutdown-on-sigterm now"][..], true),
        (&["shutdown-on-sigterm now NOSAVE"], false),
        (&["shutdown-on-sigterm nosave", "appendonly yes"], true),
    ] {
        let data = json!({ "customConfig": lines, "storage": { "persistentVolumeClaim": claim } });
        assert_eq!(
            good(json!({ "pipeline": data })).data.persists(),
            persists,
            "{lines:?}"
        );
    }
}

#[test]
fn a_further_key_for_applications_that_cannot_be_made_is_named() {
    for (key, text, words) in [
        ("uri", "", "is a built-in key"),
        ("REDIS URL", "", "not a valid Secret key"),
        ("URL", "$(url)/2", "$(url) is unknown"),
        ("URL", "$(uri", "$(uri is unknown"),
    ] {
        let said = problems(json!({ "binding": { "template": { key: text } } })).concat();
        assert!(said.contains(key) && said.contains(words), "{said}");
    }
}

#[test]
fn further_keys_for_applications_cannot_fill_the_operators_memory() {
    for (mention, most) in [("$(uri)", 256), ("$(certificates)", 4)] {
        let full = mention.repeat(most);
        good(json!({ "binding": { "template": { "A": full } } }));
        let more = json!({ "binding": { "template": { "A": full, "B": mention } } });
        let said = problems(more).concat();
        assert!(said.contains(&format!("the limit is {most}")), "{said}");
    }
}

#[test]
fn an_exporter_that_no_duke_would_answer_is_refused() {
    let duke = json!({ "exporter": { "enabled": true } });
    let said = problems(json!({ "duke": duke, "auth": { "discovery": "Password" } })).concat();
    assert!(said.starts_with("spec.duke.exporter: "), "{said}");
}

#[test]
fn a_memory_limit_with_a_mistaken_unit_is_refused_with_its_likely_meaning() {
    for size in ["256m", "256"] {
        let resources = json!({ "limits": { "memory": size, "cpu": "256m" } });
        let sidecar = json!({ "name": "log", "image": "log", "resources": resources });
        for spec in [
            json!({ "pipeline": { "resources": resources } }),
            json!({ "pipeline": { "installerResources": resources } }),
            json!({ "pipeline": { "exporter": { "enabled": true, "resources": resources } } }),
            json!({ "pipeline": { "podTemplate": { "spec": { "containers": [sidecar] } } } }),
            json!({ "duke": { "resources": resources } }),
        ] {
            let found = problems(spec);
            assert!(
                found.len() == 1 && found[0].ends_with("write 256Mi"),
                "{found:?}"
            );
        }
    }
}

#[test]
fn a_mistaken_unit_that_pods_can_run_with_only_warns() {
    for (data, count) in [
        (
            json!({ "resources": { "requests": { "memory": "256m" } } }),
            1,
        ),
        (json!({ "storage": { "size": "500m" } }), 1),
        (
            json!({ "exporter": { "enabled": false, "resources": { "limits": { "memory": "32m" } } } }),
            1,
        ),
        // Kubernetes prints 1.2Gi like this.
        (
            json!({ "resources": { "limits": { "memory": "1288490188800m" } } }),
            0,
        ),
        (json!({ "resources": { "limits": { "memory": "0" } } }), 0),
    ] {
        let spec = json!({ "pipeline": data });
        good(spec.clone());
        assert_eq!(warning::of(&pipeline(spec)).len(), count, "{data}");
    }
}
