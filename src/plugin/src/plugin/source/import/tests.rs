//! Imports as people have them: whole files, with what they forgot and what they wrote by hand.

use super::*;

mod charts;
mod clusters;
mod inputs;
mod sources;

fn request(name: &str, follow: bool) -> Request<'_> {
    Request {
        name,
        follow,
        ..Request::default()
    }
}

pub(super) fn read(text: &str, name: &str) -> anyhow::Result<Import> {
    run(text, request(name, false))
}

pub(super) fn read_as_standby(text: &str, name: &str) -> anyhow::Result<Import> {
    run(text, request(name, true))
}

/// What is printed, and what is told beside it.
fn shown(text: &str) -> String {
    let import = read(text, "shop").unwrap();
    let omitted: Vec<String> = import.omitted.iter().map(ToString::to_string).collect();
    format!("{}\n{}", import.yaml().unwrap(), omitted.join("\n"))
}

fn refusal(text: &str) -> String {
    format!("{:#}", read(text, "shop").unwrap_err())
}

#[test]
fn a_redis_failover_becomes_a_pipeline() {
    insta::assert_snapshot!(shown(
        r#"
apiVersion: databases.spotahome.com/v1
kind: RedisFailover
metadata:
  name: oolong
  namespace: tea
  labels: { team: green }
  annotations:
    kubectl.kubernetes.io/last-applied-configuration: "{}"
spec:
  auth: { secretPath: redis-auth }
  labelWhitelist: [team]
  redis:
    replicas: 5
    image: redis:7.2-alpine
    port: 6380
    resources:
      requests: { cpu: 1, memory: 512Mi }
      limits: { cpu: 1.5 }
    customConfig:
      - maxmemory 400mb
      - requirepass canary
      - "save \"\""
      - rename-command FLUSHALL ""
    storage:
      keepAfterDeletion: false
      persistentVolumeClaim:
        metadata: { name: redis-data }
        spec:
          accessModes: [ReadWriteOnce]
          resources: { requests: { storage: 10Gi } }
    nodeSelector: { disk: fast }
    exporter: { enabled: true, env: [{ name: A, value: b }] }
    hostNetwork: false
    extraVolumes: [{ name: x, emptyDir: {} }]
  sentinel:
    replicas: 3
    customConfig:
      - down-after-milliseconds 2000
      - deny-scripts-reconfig yes
    podAnnotations: { a: b }
status: { state: Healthy }
"#
    ));
}

#[test]
fn an_early_redis_failover_is_understood_as_well() {
    insta::assert_snapshot!(shown(
        "
kind: RedisFailover
metadata: { name: old }
spec:
  hardAntiAffinity: true
  redis: { image: registry.example.com/redis, version: 3.2-alpine, exporter: true }
  sentinel: { replicas: 2 }
"
    ));
}

#[test]
fn line_ends_of_windows_lists_and_several_documents_are_read() {
    let list = "kind: List\r\nitems:\r\n- kind: RedisFailover\r\n  metadata: {name: one}\r\n  spec: {}\r\n\
                - kind: ConfigMap\r\n  metadata: {name: x}\r\n";
    let more = "---\r\n---\r\nkind: RedisFailover\r\nmetadata: {name: two}\r\n";
    let import = read(&format!("\u{feff}{list}{more}"), "shop").unwrap();
    let names = import.pipelines.iter().map(|one| one.metadata.name.clone());
    let names: Vec<String> = names.flatten().collect();
    assert_eq!(names, ["one", "two"]);
    let omitted: Vec<String> = import.omitted.iter().map(ToString::to_string).collect();
    assert_eq!(
        omitted,
        ["ConfigMap: this kind is not converted; apply it separately if you still need it"]
    );
    assert!(!import.yaml().unwrap().contains('\r'));
}

#[test]
fn what_is_no_manifest_is_refused_with_what_would_be_one() {
    for text in ["", "---\n", "- 1\n", "kind: Service\n", "colour: green\n"] {
        let said = refusal(text);
        assert!(
            said.contains("a RedisFailover, or the values"),
            "{text}: {said}"
        );
    }
    assert!(refusal("kind: Service\n").contains("Service: this kind is not converted"));
    let said = refusal("kind: [\n");
    assert!(said.contains("reading YAML"), "{said}");
}

#[test]
fn what_is_missing_or_wrong_is_told() {
    let nameless = shown("kind: RedisFailover\nspec: { redis: { replicas: many } }\n");
    assert!(nameless.contains("metadata.name"), "{nameless}");
    assert!(
        nameless.contains("spec.redis.replicas: cannot be read"),
        "{nameless}"
    );
}

#[test]
fn values_of_the_redis_chart_become_a_pipeline() {
    insta::assert_snapshot!(shown(
        "
architecture: replication
auth: { password: canary }
image: { registry: docker.io, repository: bitnami/redis, tag: 7.4.1-debian-12-r0 }
master:
  persistence: { size: 20Gi, storageClass: fast }
  resources: { limits: { memory: 1Gi } }
  configuration: maxmemory-policy allkeys-lru
  nodeSelector: { disk: fast }
replica:
  replicaCount: 2
  resources: { limits: { memory: 2Gi } }
  podAntiAffinityPreset: hard
sentinel: { enabled: false, quorum: 2 }
metrics: { enabled: true, serviceMonitor: { enabled: true } }
tls: { enabled: true, authClients: false, existingSecret: certs, certFilename: cert.pem }
networkPolicy: { enabled: false }
pdb: { create: true }
extraDeploy: []
"
    ));
}

#[test]
fn values_of_the_valkey_chart_become_a_pipeline() {
    insta::assert_snapshot!(shown(
        "
architecture: standalone
auth: { existingSecret: app }
primary: { persistence: { enabled: false }, disableCommands: [FLUSHALL] }
image: { tag: 8.1 }
sentinel: { primarySet: shop }
"
    ));
}

#[test]
fn no_value_that_was_left_out_is_told() {
    let text = "kind: RedisFailover\nmetadata: {name: a}\nspec: {redis: {extraContainers: [{env: [canary]}]}}\n";
    assert!(!shown(text).contains("canary"));
    assert!(
        !shown("auth: { password: canary }\nglobal: { redis: { password: canary } }\n")
            .contains("canary")
    );
}

#[test]
fn what_a_chart_leaves_open_costs_no_data_and_is_told() {
    for (values, written, told) in [
        (
            "replica: { persistence: { enabled: false } }\nmaster: { persistence: { size: 5Gi } }",
            "storage: 5Gi",
            "replica.persistence: all data pods are identical",
        ),
        (
            "master: { persistence: { enabled: false } }\nreplica: { persistence: { size: 5Gi } }",
            "storage: 5Gi",
            "master.persistence: all data pods are identical",
        ),
        (
            "image: { repository: bitnami/redis, tag: 6.2.7-debian-10-r0 }",
            "kind: Pipeline",
            "redis:6.2 is too old",
        ),
        (
            "image: { registry: mirror.example.com, repository: bitnami/redis }",
            "kind: Pipeline",
            "image.registry: the official image is used",
        ),
        (
            "image: { repository: bitnami/redis }",
            "auth: {}",
            "auth.password: a new password is generated",
        ),
    ] {
        let shown = shown(values);
        assert!(shown.contains(written) && shown.contains(told), "{shown}");
    }
}

#[test]
fn a_section_that_a_conversion_sets_is_printed() {
    let mut job = Conversion::new(String::new(), json!({}), json!({ "name": "shop" }));
    job.set("later.window", "nightly");
    let mut import = Import::default();
    import.add(job, request("shop", false)).unwrap();
    let text = import.yaml().unwrap();
    assert!(text.contains("\n  later:\n    window: nightly\n"), "{text}");
}
