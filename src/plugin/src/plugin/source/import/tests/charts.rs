//! How charts are identified, and what the Valkey project's and OT-CONTAINER-KIT's convert to.

use super::{refusal, shown, sources::check};

const BITNAMI: &str = "chart: bitnami/redis\nimage: {tag: 7.4.2}\nauth: {enabled: false}\n";

#[test]
fn ambiguous_values_need_the_name_of_their_chart() {
    let values = "image: {tag: 8.0.2}\nauth: {existingSecret: login}\nreplica: {replicaCount: 1, disableCommands: []}\n";
    check(
        values,
        "pipeline: {image: 'docker.io/library/redis:8.0'}",
        &["`chart: bitnami/redis`"],
    );
    check(
        &format!("{values}chart: bitnami/valkey"),
        "{auth: {secret: {keys: [valkey-password]}}, pipeline: {image: 'docker.io/valkey/valkey:8.0'}}",
        &[],
    );
    assert!(
        refusal(&format!("{values}chart: other/redis")).contains("does not name a supported chart")
    );
    let mixed =
        refusal("{sentinel: {masterSet: a}, architecture: replication, valkeyLogLevel: notice}");
    assert!(
        mixed.contains("several charts: bitnami/redis, valkey/valkey"),
        "{mixed}"
    );
}

#[test]
fn a_named_chart_must_agree_with_the_values() {
    let message = refusal("{chart: bitnami/redis, valkeyLogLevel: notice}");
    assert!(
        message.contains("these are values of valkey/valkey"),
        "{message}"
    );
    let umbrella =
        "chart: bitnami/redis\nredis: {architecture: standalone, auth: {enabled: false}}";
    check(
        umbrella,
        "{auth: null, pipeline: {replicas: 1}}",
        &["redis.image.tag", "disableCommands"],
    );
}

#[test]
fn the_chart_version_of_an_unknown_repository_is_not_used() {
    let flux = "kind: HelmRelease
metadata: {name: shop}
spec:
  chart: {spec: {chart: redis, version: 20.0.0, sourceRef: {name: mirror}}}
  values: {architecture: standalone, auth: {enabled: false}, master: {disableCommands: []}}";
    check(flux, "pipeline: {image: null}", &["version is unknown"]);
    let named = flux.replace("values: {", "values: {chart: bitnami/redis, ");
    check(
        &named,
        "pipeline: {image: 'docker.io/library/redis:7.4'}",
        &[],
    );
}

#[test]
fn an_unrecognised_subchart_is_reported() {
    let values = "redis: {master: {disableCommands: []}, auth: {enabled: false}, image: {tag: 7.4.2}}\nvalkey: {replicaCount: 2}";
    check(
        values,
        "pipeline: {replicas: 4}",
        &["valkey: not recognised"],
    );
}

#[test]
fn a_flux_source_identifies_the_chart_and_the_server_version() {
    let text = |url: &str| {
        format!(
            "{{kind: OCIRepository, metadata: {{name: cache}}, spec: {{url: '{url}', ref: {{tag: {}}}}}}}\n---\n\
             {{kind: HelmRelease, metadata: {{name: shop}}, spec: {{chartRef: {{kind: OCIRepository, name: cache}}}}}}",
            if url.contains("bitnami") {
                "2.4.0"
            } else {
                "0.9.3"
            }
        )
    };
    check(
        &text("oci://example.org/bitnamicharts/valkey"),
        "pipeline: {replicas: 4, image: 'docker.io/valkey/valkey:8.0'}",
        &["disableCommands", "a new password"],
    );
    check(
        &text("oci://example.org/valkey-io/valkey"),
        "{auth: null, pipeline: {replicas: 1, image: 'docker.io/valkey/valkey:9.0'}}",
        &[],
    );
    assert!(refusal(&text("oci://example.org/other/valkey")).contains("not recognised"));
    assert!(
        refusal(&text("oci://example.org/bitnami/mysql"))
            .contains("the chart mysql is not supported")
    );
}

#[test]
fn the_chart_version_counts_only_without_an_image_tag() {
    let flux = "kind: HelmRepository
metadata: {name: charts}
spec: {url: 'https://example.org/bitnami'}
---
kind: HelmRelease
metadata: {name: shop}
spec:
  chart: {spec: {chart: redis, version: '>=18.0.0', sourceRef: {kind: HelmRepository, name: charts}}}
  values: {auth: {enabled: false}, master: {disableCommands: []}}";
    check(flux, "pipeline: {image: null}", &["version is unknown"]);
    let installed = format!("{flux}\nstatus: {{history: [{{chartVersion: 20.6.1}}]}}");
    check(
        &installed,
        "pipeline: {image: 'docker.io/library/redis:7.4'}",
        &[],
    );
    let tagged = installed.replace("values: {", "values: {image: {tag: 8.0.3}, ");
    check(
        &tagged,
        "pipeline: {image: 'docker.io/library/redis:8.0'}",
        &[],
    );
    let argo = "kind: Application
metadata: {name: shop}
spec: {source: {repoURL: 'https://example.org/ot-helm', chart: redis, targetRevision: 0.16.4}}";
    check(
        argo,
        "pipeline: {replicas: 1, image: 'docker.io/library/redis:7.0'}",
        &[],
    );
}

#[test]
fn one_valkey_server_stays_one() {
    let values = "image: {tag: 9.0.1}
auth:
  enabled: true
  usersExistingSecret: logins
  aclUsers:
    default: {permissions: '~* &* +@all'}
    port: {permissions: 'on ~app:* +@read', passwordKey: reader}
dataStorage: {enabled: true, requestedSize: 3Gi, className: ssd}
resources: {limits: {memory: 300Mi}}
env: {TZ: UTC}
valkeyConfig: maxmemory-policy allkeys-lru";
    let expected = "auth:
  secret: {name: logins, keys: [default]}
  users: [{name: port, passwordSecret: {name: logins, keys: [reader]}, permissions: '~app:* +@read +keys +randomkey +scan'}]
duke: {replicas: 1}
pipeline:
  replicas: 1
  image: docker.io/valkey/valkey:9.0.1
  customConfig: [maxmemory-policy allkeys-lru]
  resources: {limits: {memory: 300Mi}}
  podTemplate: {spec: {containers: [{name: pipeline, env: [{name: TZ, value: UTC}]}]}}
  storage: {persistentVolumeClaim: {spec: {storageClassName: ssd, resources: {requests: {storage: 3Gi}}}}}";
    check(values, expected, &[]);
}

#[test]
fn valkey_replicas_use_their_own_storage_section() {
    let values = "dataStorage: {enabled: true, requestedSize: 1Gi}
replica: {enabled: true, replicas: 3, minReplicasToWrite: 1, persistence: {size: 5Gi}}
tls: {enabled: true, existingSecret: certs, serverKey: tls.key}
metrics: {enabled: true, serviceMonitor: {enabled: true, extraLabels: {release: prometheus}}}";
    let expected = "auth: null
tls: {secretName: certs}
monitoring: {podMonitor: {enabled: true, labels: {release: prometheus}}}
pipeline:
  replicas: 4
  image: docker.io/valkey/valkey:9.1
  customConfig: [min-replicas-to-write 1, min-replicas-max-lag 10]
  storage: {persistentVolumeClaim: {spec: {resources: {requests: {storage: 5Gi}}}}}";
    check(
        values,
        expected,
        &["version is unknown", "tls.serverPublicKey", "port 6380"],
    );
}

#[test]
fn valkey_users_gain_no_permission_and_reveal_no_password() {
    let values = "image: {tag: 9.0.1}
auth:
  enabled: true
  aclConfig: user old on >canary
  aclUsers:
    default: {permissions: '~* +@read', password: canary}
    copier: {permissions: '+psync +ping >canary', password: canary}
    locked: {permissions: 'off ~* +@all', password: canary}
    narrow: {permissions: '+get ( ~* +set )', password: canary}";
    let expected = "auth:
  secret: null
  users: [{name: copier, passwordSecret: {name: shop-valkey-auth, keys: [copier-password]}, permissions: +ping}]";
    let reported = [
        "auth.aclConfig",
        "default.password: a new password",
        "default.permissions",
        "copier.password",
        "copier.permissions",
        "locked.permissions",
        "narrow.permissions",
    ];
    check(values, expected, &reported);
    assert!(!shown(values).contains("canary"));
}

#[test]
fn ot_chart_values_keep_the_charts_defaults() {
    let values =
        "redisReplication: {tag: v7.2.7, redisSecret: {secretName: login, secretKey: pass}}
labels: {team: tea}
externalConfig: {enabled: true, data: hz 30}
TLS: {ca: ca.key, secret: {secretName: ''}}
sentinel: {enabled: true, size: 5, downAfterMilliseconds: '2000'}";
    let expected = "auth: {secret: {name: login, keys: [pass]}}
tls: null
inheritedMetadata: {labels: {team: tea}}
duke: {replicas: 5, downAfterMilliseconds: 2000}
pipeline:
  replicas: 3
  image: docker.io/library/redis:7.2
  customConfig: [appendonly yes, hz 30]
  storage: {persistentVolumeClaim: {spec: {resources: {requests: {storage: 1Gi}}}}}";
    check(values, expected, &[]);
}

#[test]
fn reports_about_an_ot_chart_use_the_paths_of_its_values() {
    let values = "redisStandalone: {tag: v7.2.7, serviceType: NodePort, resorces: {a: 1}, redisSecret: {secretName: login}}
storageSpec: null";
    let reported = [
        "redisStandalone.resorces.a",
        "redisStandalone.redisSecret",
        "redisStandalone.service",
    ];
    check(
        values,
        "{auth: null, noPassword: true, pipeline: {replicas: 1, storage: {emptyDir: {}}}}",
        &reported,
    );
}

#[test]
fn a_single_redis_is_converted_only_if_it_is_ots() {
    let text = "kind: Redis
metadata: {name: shop}
spec: {kubernetesConfig: {image: 'opstree/redis:v7.2.7', redisSecret: {name: login, key: pass}}}";
    let expected = "{auth: {secret: {name: login}}, duke: {replicas: 1}, pipeline: {replicas: 1, image: 'docker.io/library/redis:7.2'}}";
    check(text, expected, &[]);
    assert!(refusal("{kind: Redis, spec: {replicas: 3}}").contains("import service/NAME"));
    assert!(refusal("kind: RedisCluster").contains("sharded"));
}

#[test]
fn anti_affinity_that_needs_another_node_is_reported() {
    let values =
        format!("{BITNAMI}replica: {{podAntiAffinityPreset: hard, disableCommands: []}}\n");
    check(
        &values,
        "pipeline: {replicas: 4, hardAntiAffinity: true}",
        &["needs 4 nodes"],
    );
    let with_sentinels = values + "sentinel: {enabled: true}";
    check(
        &with_sentinels,
        "pipeline: {replicas: 3, hardAntiAffinity: true}",
        &[],
    );
}

#[test]
fn directives_keep_the_order_in_which_bitnami_servers_read_them() {
    let values = format!(
        "{BITNAMI}commonConfiguration: hz 1\nreplica: {{configuration: hz 2, extraFlags: [--hz 3], disableCommands: []}}\n"
    );
    check(&values, "pipeline: {customConfig: [hz 1, hz 2, hz 3]}", &[]);
    let with_sentinels = values + "sentinel: {enabled: true}";
    check(
        &with_sentinels,
        "pipeline: {customConfig: [hz 2, hz 1, hz 3]}",
        &[],
    );
}

#[test]
fn known_settings_without_an_equivalent_are_explained() {
    let policy = "persistentVolumeClaimRetentionPolicy: {enabled: true, whenScaled: Delete}";
    let values = format!("{BITNAMI}master: {{disableCommands: [], {policy}}}");
    check(&values, "{}", &["whenScaled: scaling down keeps the PVCs"]);
    let monitor = "metrics: {enabled: true, serviceMonitor: {enabled: true, scrapeTimeout: 5s}}";
    let values =
        format!("{BITNAMI}master: {{disableCommands: [], podAffinityPreset: soft}}\n{monitor}");
    check(
        &values,
        "{}",
        &[
            "scrapeTimeout: the built-in PodMonitor",
            "podAffinityPreset: write the rule",
        ],
    );
}

#[test]
fn labels_that_the_operator_sets_stay_on_the_pipeline_only() {
    let text = "kind: RedisFailover\nmetadata: {name: shop, labels: {app.kubernetes.io/name: shop, team: tea}}";
    let expected = "metadata: {labels: {app.kubernetes.io/name: shop}}
inheritedMetadata: {labels: {app.kubernetes.io/name: null, team: tea}}";
    check(text, expected, &[]);
}

#[test]
fn the_external_config_of_an_ot_chart_has_default_directives() {
    check(
        "{redisReplication: {clusterSize: 3, tag: v7.2.6}, externalConfig: {enabled: true}}",
        "pipeline: {customConfig: [appendonly yes, tcp-keepalive 400, slowlog-max-len 158, stream-node-max-bytes 2048]}",
        &[],
    );
}
