//! `podTemplate`: what is merged and what is refused.

use super::*;

fn with_pod(spec: &Value) -> Value {
    json!({ "pipeline": { "podTemplate": { "spec": spec } } })
}

fn data_pod(spec: Value) -> Value {
    json!(pods(&render(spec))[0])
}

#[test]
fn containers_merge_by_name_and_the_installer_stays_first() {
    let pod = data_pod(with_pod(&json!({
        "containers": [
            { "name": "agent-of-mine", "image": "x", "resources": { "limits": { "cpu": 1 } } },
            { "name": "pipeline", "env": [{ "name": "A", "value": "$(POD_IP)" }] },
        ],
        "initContainers": [{ "name": "tune", "image": "x", "securityContext": { "privileged": true } }],
        "priorityClassName": "high",
        "nodeSelector": null,
    })));
    let mut plain = data_pod(json!({}));
    let env = plain["containers"][1]["env"].as_array_mut().unwrap();
    env.push(json!({ "name": "A", "value": "$(POD_IP)" }));
    assert_eq!(pod["containers"][0], plain["containers"][0]);
    assert_eq!(pod["containers"][1], plain["containers"][1]);
    assert_eq!(
        pod["containers"][2]["securityContext"]["allowPrivilegeEscalation"],
        false
    );
    assert_eq!(
        pod["initContainers"][0]["securityContext"],
        json!({ "privileged": true })
    );
    assert_eq!(pod["priorityClassName"], "high");
}

#[test]
fn with_tls_the_liveness_probe_connects_to_the_agent_and_sends_nothing() {
    let pod = data_pod(json!({ "tls": {} }));
    let probe = &pod["containers"][1]["livenessProbe"];
    assert_eq!(probe["tcpSocket"], json!({ "port": 26381 }));
}

#[test]
fn a_liveness_probe_is_tuned_or_replaced() {
    let merged = |probe: &Value| {
        let spec = json!({ "containers": [{ "name": "pipeline", "livenessProbe": probe }] });
        data_pod(with_pod(&spec))["containers"][1]["livenessProbe"].take()
    };
    let tuned = merged(&json!({ "failureThreshold": 30 }));
    assert_eq!(tuned["failureThreshold"], 30);
    assert_eq!(tuned["tcpSocket"]["port"], 6379);
    let exec = json!({ "exec": { "command": ["true"] } });
    assert_eq!(merged(&exec), exec);
}

#[test]
fn placement_keeps_hard_anti_affinity_and_selects_the_groups_pods() {
    let required = "requiredDuringSchedulingIgnoredDuringExecution";
    let mut spec = with_pod(&json!({
        "affinity": { "podAntiAffinity": { required: [{ "topologyKey": "rack" }] } },
        "topologySpreadConstraints": [
            { "topologyKey": "rack", "maxSkew": 1, "whenUnsatisfiable": "DoNotSchedule" },
        ],
    }));
    spec["hardAntiAffinity"] = json!(true);
    let pod = data_pod(spec.clone());
    assert_eq!(
        pod["affinity"]["podAntiAffinity"][required]
            .as_array()
            .unwrap()
            .len(),
        2
    );
    let spread = &pod["topologySpreadConstraints"][0];
    assert_eq!(spread["topologyKey"], "rack");
    assert_eq!(
        spread["labelSelector"]["matchLabels"][label::PIPELINE],
        "shop"
    );
    spec["pipeline"]["affinity"] = json!({});
    assert!(refusal(spec).contains("contradicts spec.pipeline.affinity"));
}

#[test]
fn both_kinds_of_pod_take_pull_secrets_and_can_omit_ids() {
    let section = json!({
        "imagePullSecrets": [{ "name": "a" }, { "name": "b" }],
        "podTemplate": { "fixedIds": false, "spec": { "imagePullSecrets": [{ "name": "a" }] } },
    });
    for pod in pods(&render(json!({ "pipeline": section, "duke": section }))) {
        let context = pod.security_context.as_ref().unwrap();
        assert_eq!(
            [context.run_as_user, context.run_as_group, context.fs_group],
            [None; 3]
        );
        assert_eq!(context.run_as_non_root, Some(true));
        assert_eq!(json!(pod.image_pull_secrets), section["imagePullSecrets"]);
    }
}

#[test]
fn mistakes_are_refused_by_field() {
    for (spec, words) in [
        ("nodeSelektor: {a: b}", "nodeSelektor: unknown field"),
        ("nodeSelector: [a]", "nodeSelector: invalid type"),
        ("hostNetwork: true", "own IP address"),
        ("dnsPolicy: Default", "resolve Service names"),
        ("restartPolicy: Never", "cannot be set"),
        ("securityContext: {runAsUser: null}", "fixedIds"),
        (
            "containers: [{name: pipeline, envs: []}]",
            "containers[0].envs: unknown",
        ),
        (
            "containers: [{name: pipeline, command: [sh]}]",
            "command: the operator manages",
        ),
        (
            "containers: [{name: pipeline, readinessProbe: {}}]",
            "readinessProbe: the operator",
        ),
        ("containers: [{name: redis}]", "are pipeline, installer"),
        ("containers: [{name: a}, {name: a}]", "no other container"),
        ("initContainers: [{name: pipeline}]", "no other container"),
        (
            "containers: [{name: a, volumeMounts: [{name: b}]}]",
            "unknown volume b",
        ),
        (&format!("schedulerName: {}", "x".repeat(70_000)), "exceeds"),
    ] {
        let error = refusal(with_pod(&serde_saphyr::from_str(spec).unwrap()));
        assert!(error.contains(words), "{words}: {error}");
    }
}

#[test]
fn the_agent_volume_can_move_to_memory() {
    let volume = json!({ "name": "launch", "emptyDir": { "medium": "Memory" } });
    let pod = data_pod(with_pod(&json!({ "volumes": [volume] })));
    let volumes = pod["volumes"].as_array().unwrap().iter();
    let found: Vec<_> = volumes.filter(|it| it["name"] == "launch").collect();
    assert_eq!(found, [&volume]);
}

/// Keeps the lists of reserved names in step with what is rendered.
#[test]
fn nothing_generated_can_be_overwritten() {
    let full = json!({
        "tls": {},
        "pipeline": { "exporter": { "enabled": true }, "shutdownConfigMap": "x" },
        "duke": { "exporter": { "enabled": true } },
    });
    let objects = render(full.clone());
    for (section, pod) in ["pipeline", "duke"].into_iter().zip(pods(&objects)) {
        let refuses = |template: Value, words: &str| {
            let mut spec = full.clone();
            spec[section]["podTemplate"]["spec"] = template;
            assert!(refusal(spec.clone()).contains(words), "{spec}");
        };
        for volume in pod.volumes.iter().flatten() {
            refuses(json!({ "volumes": [volume] }), "volume name");
        }
        for container in &pod.containers {
            for (name, list, words) in [
                (container.name.as_str(), "env", "this variable"),
                (container.name.as_str(), "volumeMounts", "overlaps"),
                ("sidecar", "ports", "uses port"),
            ] {
                for item in json!(container)[list].as_array().into_iter().flatten() {
                    refuses(
                        json!({ "containers": [{ "name": name, list: [item] }] }),
                        words,
                    );
                }
            }
        }
    }
}
