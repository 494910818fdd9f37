//! Every setting of the source's pod is copied or reported.

use super::*;

fn with(spec: &Value) -> (Value, String) {
    let mut source = single("");
    patch(&mut source, json!({ "spec": spec }));
    let (spec, messages, _) = converted(&source);
    assert!(!messages.contains("Fix this"), "{messages}");
    (spec, messages)
}

fn server(field: &str, value: &Value) -> Value {
    json!({ "containers": [{ "name": "redis", field: value }] })
}

#[test]
fn settings_that_do_not_depend_on_the_old_pods_are_copied() {
    let term = |app: &str| json!({ "labelSelector": { "matchLabels": { "app": app } }, "topologyKey": "kubernetes.io/hostname" });
    let apart = |app: &str| json!({ "affinity": { "podAntiAffinity": { "requiredDuringSchedulingIgnoredDuringExecution": [term(app)] } } });
    let spread =
        json!({ "maxSkew": 1, "topologyKey": "zone", "whenUnsatisfiable": "DoNotSchedule" });
    let mut selecting = spread.clone();
    selecting["labelSelector"] = term("shop")["labelSelector"].clone();
    let resources =
        json!({ "limits": { "cpu": "2", "ephemeral-storage": "1Gi" }, "requests": { "cpu": "1" } });
    let (profile, taint) = (
        json!({ "type": "Localhost", "localhostProfile": "a" }),
        json!([{ "operator": "Exists" }]),
    );
    for (source, path, expected) in [
        (
            server("resources", &resources),
            "/pipeline/resources/limits",
            resources["limits"].clone(),
        ),
        (
            server("resources", &resources),
            "/pipeline/resources/requests/cpu",
            json!("1"),
        ),
        (
            server("securityContext", &json!({ "seccompProfile": profile })),
            "/pipeline/podTemplate/spec/securityContext/seccompProfile",
            profile,
        ),
        (
            json!({ "priorityClassName": "high", "priority": 9 }),
            "/duke/podTemplate/spec/priorityClassName",
            json!("high"),
        ),
        (
            json!({ "runtimeClassName": "sandbox" }),
            "/pipeline/podTemplate/spec/runtimeClassName",
            json!("sandbox"),
        ),
        (
            json!({ "schedulerName": "own" }),
            "/pipeline/podTemplate/spec/schedulerName",
            json!("own"),
        ),
        (json!({ "tolerations": taint }), "/duke/tolerations", taint),
        (
            json!({ "terminationGracePeriodSeconds": 600 }),
            "/pipeline/terminationGracePeriodSeconds",
            json!(600),
        ),
        (apart("shop"), "/pipeline/hardAntiAffinity", json!(true)),
        (
            apart("redis-of-others"),
            "/pipeline/affinity",
            apart("redis-of-others")["affinity"].clone(),
        ),
        (
            json!({ "topologySpreadConstraints": [selecting] }),
            "/pipeline/podTemplate/spec/topologySpreadConstraints",
            json!([spread]),
        ),
    ] {
        let (spec, messages) = with(&source);
        assert_eq!(spec.pointer(path), Some(&expected), "{source}");
        assert!(!messages.contains("of pod/"), "{messages}");
    }
}

#[test]
fn the_other_settings_are_reported_by_name() {
    let variables =
        json!([{ "name": "REDIS_PORT", "value": "canary" }, { "name": "TZ", "value": "canary" }]);
    for (source, words) in [
        (
            json!({ "serviceAccountName": "shop", "hostNetwork": true }),
            "hostNetwork, serviceAccountName.",
        ),
        (
            server(
                "securityContext",
                &json!({ "runAsUser": 1001, "runAsNonRoot": true }),
            ),
            ": securityContext.runAsUser.",
        ),
        (
            server(
                "lifecycle",
                &json!({ "preStop": { "exec": { "command": ["canary"] } } }),
            ),
            ": lifecycle.",
        ),
        (server("env", &variables), ": TZ."),
        (
            json!({ "containers": [{ "name": "metrics" }], "initContainers": [{ "name": "tune" }] }),
            ": metrics, tune.",
        ),
    ] {
        let (_, messages) = with(&source);
        assert!(
            messages.contains(words) && !messages.contains("canary"),
            "{messages}"
        );
    }
    let mut source = single("");
    let annotations = json!({ "checksum/secret": "a", "linkerd.io/inject": "enabled" });
    patch(
        &mut source,
        json!({ "metadata": { "annotations": annotations, "labels": { "team": "a" } } }),
    );
    let messages = converted(&source).1;
    assert!(
        messages.contains(": linkerd.io/inject.") && messages.contains(": team."),
        "{messages}"
    );
}

#[test]
fn what_the_api_server_adds_is_neither_copied_nor_reported() {
    let taint = json!({ "key": "node.kubernetes.io/not-ready", "operator": "Exists", "tolerationSeconds": 300 });
    let added = json!({
        "dnsPolicy": "ClusterFirst", "enableServiceLinks": true, "nodeName": "a", "priority": 0, "restartPolicy": "Always",
        "schedulerName": "default-scheduler", "securityContext": {}, "serviceAccount": "default",
        "serviceAccountName": "default", "terminationGracePeriodSeconds": 30, "tolerations": [taint],
    });
    assert_eq!(with(&added), with(&json!({})));
}
