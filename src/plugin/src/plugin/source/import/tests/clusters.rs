//! What becomes a `ShardedPipeline`: clusters, and with `--shards` every other source.

use serde_json::{Value, json};

use super::{read, refusal, request, shown, sources::contains};
use crate::plugin::source::import::{Request, run};

const VALKEY: &str =
    "apiVersion: valkey.io/v1alpha1\nkind: ValkeyCluster\nmetadata: {name: shop}\n";
const OT: &str = "kind: RedisCluster
metadata: {name: shop}
spec:
  kubernetesConfig: {image: 'opstree/redis:v8.4.0', redisSecret: {name: login, key: pass}, resources: {limits: {memory: 1Gi}}}
";
/// Converts without a report.
const BITNAMI: &str =
    "image: {repository: bitnami/valkey-cluster, tag: 9.1.0}\nexistingSecret: login\n";
const PIPELINE: &str = "apiVersion: kubernetes.lol/v1\nkind: Pipeline\nmetadata: {name: old}\n";
const RISES: &str = "the server version must rise";

/// Checks that the template and `shards` have the fields of `expected`, where `null` means absent, and that the report
/// has one line for each of `reported`.
#[track_caller]
fn check_with(request: Request<'_>, text: &str, expected: &str, reported: &[&str]) {
    let import = run(text, request).unwrap();
    let report: Vec<String> = import.omitted.iter().map(ToString::to_string).collect();
    let shown = format!("{}{}", import.yaml().unwrap(), report.join("\n"));
    assert!(
        import.pipelines.is_empty() && !shown.contains("canary"),
        "{shown}"
    );
    let spec = &import.clusters[0].spec;
    let mut actual = json!(spec.template);
    actual["shards"] = spec.shards.into();
    let expected: Value = serde_saphyr::from_str(expected).unwrap();
    assert!(contains(&actual, &expected), "{shown}");
    assert_eq!(report.len(), reported.len(), "{shown}");
    for part in reported {
        assert!(report.concat().contains(part), "{part}: {shown}");
    }
}

#[track_caller]
fn check(text: &str, expected: &str, reported: &[&str]) {
    check_with(request("shop", false), text, expected, reported);
}

fn with_shards(shards: u16, follow: bool) -> Request<'static> {
    Request {
        shards: Some(shards),
        ..request("shop", follow)
    }
}

#[test]
fn a_valkey_cluster_becomes_a_sharded_pipeline() {
    for key in ["replicas", "replicasPerShard"] {
        let text = format!("{VALKEY}spec: {{shards: 4, {key}: 1}}");
        check(&text, "{shards: 4, pipeline: {replicas: 2}}", &[]);
        assert!(shown(&text).contains("kind: ShardedPipeline\nmetadata:\n  name: shop\n"));
    }
    let other = VALKEY.replace("valkey.io", "example.com");
    assert!(refusal(&other).contains("import their Service"));
}

#[test]
fn a_valkey_cluster_keeps_its_certificate_volumes_and_placement() {
    let text = format!(
        "{VALKEY}spec:
  shards: 3
  replicasPerShard: 2
  networking: {{tls: {{certificates: {{server: {{secretName: shop-tls}}}}, clientAuth: {{mode: Required}}}}}}
  persistence: {{size: 5Gi, storageClassName: fast}}
  scheduling:
    nodeSelector: {{disk: ssd}}
    node: {{spread: {{shard: {{mode: Required}}, pods: {{mode: Disabled}}}}}}
    zone: {{spread: {{shard: {{mode: Required}}, primaries: {{mode: Preferred}}}}}}"
    );
    let expected = "tls: {secretName: shop-tls, clientAuth: Require}
duke: {podTemplate: {spec: {nodeSelector: {disk: ssd}}}}
pipeline:
  hardAntiAffinity: true
  podTemplate:
    spec: {topologySpreadConstraints: [{maxSkew: 1, topologyKey: topology.kubernetes.io/zone, whenUnsatisfiable: DoNotSchedule}]}
  storage: {persistentVolumeClaim: {spec: {storageClassName: fast, resources: {requests: {storage: 5Gi}}}}}";
    check(&text, expected, &["port 6380", "zone.spread.primaries"]);
}

#[test]
fn the_users_of_a_valkey_cluster_gain_no_permission() {
    let text = format!(
        "{VALKEY}spec:
  shards: 3
  replicas: 1
  users:
    - {{name: default, permissions: '+@all ~*', passwordSecret: {{name: logins, keys: [new, old]}}}}
    - {{name: app, keys: {{readOnly: ['a:*']}}, commands: {{allow: ['@read'], denied: [keys]}}, permissions: '+debug >canary'}}
    - {{name: guest, nopass: true, permissions: +get}}
    - {{name: former, enabled: false, permissions: +get}}"
    );
    let expected = "auth:
  secret: {name: logins, keys: [new, old]}
  users: [{name: app, passwordSecret: {name: shop-users, keys: [app]}, permissions: '%R~a:* +@read +keys +randomkey +scan'}]
standby: {source: {address: 'valkey-shop:6379', secretName: logins, passwordKey: new}}";
    let reported = [
        "[app].commands.denied",
        "[app].permissions",
        "[guest]",
        "[former]",
    ];
    check_with(request("shop", true), &text, expected, &reported);
    let users = "[{name: default, enabled: false}]";
    let text = format!("{VALKEY}spec: {{shards: 3, replicas: 1, users: {users}}}");
    let reported = [
        "generated password",
        "spec.template.standby.source.secretName",
    ];
    check_with(
        request("shop", true),
        &text,
        "standby: {source: {secretName: null}}",
        &reported,
    );
}

#[test]
fn what_a_shard_cannot_do_is_changed_and_reported() {
    let config = "{cluster-node-timeout: '2000', cluster-enabled: 'yes', databases: '4', hz: '20'}";
    let text =
        format!("{VALKEY}spec: {{shards: 40, image: 'valkey/valkey:8.1', config: {config}}}");
    let expected = "{shards: 32, pipeline: {replicas: 2, image: 'docker.io/valkey/valkey:9.1.5', customConfig: [hz 20]}}";
    let reported = [
        "so 32 is used",
        "needs a replica",
        "cluster-node-timeout: the Dukes detect failures; see spec.template.duke",
        "only database 0",
        RISES,
    ];
    check(&text, expected, &reported);
}

#[test]
fn a_name_must_leave_room_for_the_shard_number() {
    let values = format!("{BITNAMI}cluster: {{nodes: 6}}");
    check_with(request(&"a".repeat(36), false), &values, "shards: 3", &[]);
    check_with(
        request(&"a".repeat(37), false),
        &values,
        "shards: 3",
        &["at most 36 characters"],
    );
}

#[test]
fn the_server_keeps_its_family_and_rises_only_if_it_must() {
    for (chart, tag, image, reported) in [
        (
            "redis",
            "6.2.7-debian-11-r0",
            "library/redis:8.8",
            Some("must rise from 6.2"),
        ),
        (
            "redis",
            "8.2.1",
            "library/redis:8.8",
            Some("To move to Valkey instead"),
        ),
        ("redis", "8.4.0", "library/redis:8.4", None),
        (
            "redis",
            "latest",
            "library/redis:8.8",
            Some("version is unknown"),
        ),
        (
            "valkey",
            "8.1.3",
            "valkey/valkey:9.1.5",
            Some("must rise from 8.1"),
        ),
        (
            "valkey",
            "''",
            "valkey/valkey:9.1.5",
            Some("version is unknown"),
        ),
    ] {
        let values = format!(
            "{{chart: bitnami/{chart}-cluster, usePassword: false, image: {{tag: {tag}}}}}"
        );
        let expected = format!(
            "{{auth: null, shards: 3, pipeline: {{replicas: 2, image: 'docker.io/{image}'}}}}"
        );
        check(&values, &expected, reported.as_slice());
    }
    let flux = "kind: HelmRelease
metadata: {name: shop}
spec:
  chart: {spec: {chart: redis-cluster, version: 11.x, sourceRef: {name: bitnami}}}
  values: {usePassword: false, redis: {resourcesPreset: small}}";
    check(
        flux,
        "pipeline: {resources: {limits: {memory: 768Mi}}}",
        &["must rise from 7.4"],
    );
    let floating =
        format!("{VALKEY}spec: {{shards: 3, replicas: 1, image: 'mirror/valkey:latest'}}");
    check(
        &floating,
        "pipeline: {image: 'mirror/valkey:latest'}",
        &["version is unknown"],
    );
    let first = format!("{VALKEY}spec: {{shards: 3, replicas: 1, image: 'valkey/valkey:9.0.0'}}");
    check(
        &first,
        "pipeline: {image: 'docker.io/valkey/valkey:9.1.5'}",
        &[RISES],
    );
}

#[test]
fn bitnami_cluster_values_become_a_standby_with_shards() {
    let values = "image: {repository: bitnami/redis-cluster, tag: 7.2.5-debian-12-r2}
cluster: {nodes: 12, replicas: 2, init: true, externalAccess: {enabled: true}}
password: canary
service: {ports: {redis: 7000}}
tls: {enabled: true, autoGenerated: true}
persistence: {size: 20Gi, matchLabels: {tier: fast}, matchExpressions: {}}
redis:
  useAOFPersistence: 'no'
  configmap: |
    maxmemory-policy allkeys-lru
    cluster-require-full-coverage no
    appendonly yes
  podAntiAffinityPreset: hard
  nodeSelector: {disk: ssd}
metrics: {enabled: true}";
    let expected = "shards: 4
auth: {secret: {name: shop-redis-cluster, keys: [redis-password]}}
standby:
  source:
    address: 'shop-redis-cluster:7000'
    replicaAddress: null
    secretName: shop-redis-cluster
    passwordKey: redis-password
    tls: {secretName: shop-redis-cluster-crt}
pipeline:
  replicas: 3
  hardAntiAffinity: true
  customConfig: [maxmemory-policy allkeys-lru, appendonly no]
  exporter: {enabled: true}
  podTemplate: {spec: {nodeSelector: {disk: ssd}}}
  storage: {persistentVolumeClaim: {spec: {selector: {matchLabels: {tier: fast}}, resources: {requests: {storage: 20Gi}}}}}";
    let reported = [
        RISES,
        "redis.useAOFPersistence: overrides",
        "applies within each shard",
        "port 6380",
        "cluster.externalAccess: these Service options are not converted; a ShardedPipeline",
        "service: these Service options",
        "set spec.template.auth.secret.name",
    ];
    check_with(request("shop", true), values, expected, &reported);
}

#[test]
fn bitnami_counts_all_servers() {
    for (cluster, shards, pods, reported) in [
        ("{nodes: '9', replicas: 2}", 3, 3, &[][..]),
        ("{nodes: 3, replicas: 0}", 3, 2, &["needs a replica"]),
        ("{nodes: 7}", 3, 3, &["become 2 per shard"]),
        ("{nodes: 4}", 2, 2, &["fewer than 3 masters"]),
        (
            "{nodes: 0}",
            1,
            2,
            &["fewer than 3 masters", "needs a replica"],
        ),
        ("{nodes: many}", 3, 2, &["cluster.nodes: cannot be read"]),
    ] {
        let expected = format!("{{shards: {shards}, pipeline: {{replicas: {pods}}}}}");
        check(&format!("{BITNAMI}cluster: {cluster}"), &expected, reported);
    }
    let values = format!("{BITNAMI}cluster: {{nodes: 9, replicas: 2}}");
    check_with(
        with_shards(5, false),
        &values,
        "{shards: 5, pipeline: {replicas: 3}}",
        &[],
    );
}

#[test]
fn values_that_the_bitnami_chart_ignores_change_nothing() {
    let values =
        format!("{BITNAMI}auth: {{enabled: false}}\nvalkey: {{persistence: {{enabled: false}}}}");
    let expected = "auth: {secret: {name: login, keys: [valkey-password]}}
pipeline: {customConfig: [appendonly yes], storage: {persistentVolumeClaim: {spec: {resources: {requests: {storage: 8Gi}}}}}}";
    check(
        &values,
        expected,
        &[
            "auth: the chart ignores",
            "valkey.persistence: the chart ignores",
        ],
    );
}

#[test]
fn a_cluster_chart_is_found_without_its_name() {
    let values = "{usePassword: false, cluster: {nodes: 8}}";
    let unknown = "version is unknown";
    for (text, family, reported) in [
        (
            values.to_owned(),
            "library/redis:8.8",
            &[unknown, "Redis rather than Valkey is assumed"][..],
        ),
        (
            format!("valkey: {values}"),
            "valkey/valkey:9.1.5",
            &[unknown, "Valkey rather than Redis is assumed"],
        ),
        (
            format!("redis-cluster: {values}"),
            "library/redis:8.8",
            &[unknown],
        ),
        (
            "{usePassword: false, cluster: {nodes: 8}, valkey: {podLabels: {a: b}}}".to_owned(),
            "valkey/valkey:9.1.5",
            &[unknown],
        ),
    ] {
        check(
            &text,
            &format!("{{shards: 4, pipeline: {{image: 'docker.io/{family}'}}}}"),
            reported,
        );
    }
    for other in [
        "cluster: {nodes: 3}",
        "{image: {repository: example/search}, cluster: {nodes: 3, replicas: 1}}",
    ] {
        assert!(refusal(other).contains("not recognised"), "{other}");
    }
}

#[test]
fn values_that_contradict_their_chart_are_refused() {
    for (chart, values, actual) in [
        (
            "bitnami/redis",
            "cluster: {nodes: 6}",
            "bitnami/redis-cluster or",
        ),
        (
            "bitnami/redis",
            "image: {repository: bitnami/redis-cluster}",
            "bitnami/redis-cluster;",
        ),
        (
            "bitnami/redis-cluster",
            "architecture: standalone",
            "a chart without Cluster mode",
        ),
        (
            "bitnami/redis-cluster",
            "valkey: {useAOFPersistence: 'no'}",
            "bitnami/valkey-cluster;",
        ),
        (
            "ot-helm/redis-cluster",
            "redisReplication: {clusterSize: 3}",
            "ot-helm/redis-replication;",
        ),
        (
            "ot-helm/redis-replication",
            "redisCluster: {clusterSize: 3}",
            "ot-helm/redis-cluster;",
        ),
    ] {
        let message = refusal(&format!("{{chart: {chart}, {values}}}"));
        assert!(
            message.contains(&format!("these are values of {actual}")),
            "{message}"
        );
    }
    for text in [
        "{chart: bitnami/redis, cluster: {nodes: 6}, redis: {podLabels: {a: b}}, colour: red}",
        "{chart: bitnami/redis-cluster, redis-cluster: {architecture: standalone}}",
    ] {
        assert!(refusal(text).contains("but these are values of"), "{text}");
    }
    let argo = "kind: Application
spec: {source: {repoURL: example.org/bitnami, chart: redis-cluster, helm: {valuesObject: {sentinel: {enabled: true}}}}}";
    assert!(refusal(argo).contains("installs bitnami/redis-cluster, which ignores these values"));
    // A stray key does not make a cluster of the chart's own values.
    let stray = "{chart: bitnami/redis, architecture: standalone, cluster: {nodes: 6}}";
    assert_eq!(read(stray, "shop").unwrap().pipelines.len(), 1);
}

#[test]
fn a_redis_cluster_merges_its_leaders_and_followers() {
    let text = format!(
        "{OT}  clusterSize: 4
  clusterVersion: v7
  port: 7000
  persistenceEnabled: true
  redisLeader:
    redisConfig: {{additionalRedisConfig: extra}}
    nodeSelector: {{disk: ssd}}
    affinity:
      podAntiAffinity:
        requiredDuringSchedulingIgnoredDuringExecution: [{{topologyKey: rack, labelSelector: {{matchLabels: {{app: shop-leader}}}}}}]
  redisFollower:
    replicas: 8
    redisConfig: {{additionalRedisConfig: extra}}
    nodeSelector: {{disk: ssd}}
    resources: {{limits: {{memory: 100Mi}}}}
  storage: {{nodeConfVolume: true, volumeClaimTemplate: {{spec: {{resources: {{requests: {{storage: 2Gi}}}}}}}}}}
---
{{kind: ConfigMap, metadata: {{name: extra}}, data: {{redis-additional.conf: hz 30}}}}"
    );
    let expected = "shards: 4
auth: {secret: {name: login, keys: [pass]}}
standby: {source: {address: 'shop-leader:7000', secretName: login, passwordKey: pass}}
pipeline:
  replicas: 3
  image: docker.io/library/redis:8.4
  affinity: null
  customConfig: [appendonly yes, hz 30]
  resources: {limits: {memory: 1Gi}}
  podTemplate: {spec: {nodeSelector: {disk: ssd}}}
  storage: {persistentVolumeClaim: {spec: {resources: {requests: {storage: 2Gi}}}}}";
    let reported = [
        "spec.redisFollower.resources: differs",
        "spec.redisFollower.affinity: differs",
        "spec.redisLeader.affinity.podAntiAffinity.requiredDuringSchedulingIgnoredDuringExecution: a rule that selects",
        "spec.port: ports are fixed",
        "ConfigMap: ",
    ];
    check_with(request("shop", true), &text, expected, &reported);
}

#[test]
fn a_redis_cluster_has_volumes_only_with_persistence() {
    let text = format!(
        "{OT}  clusterSize: 3\n  storage: {{volumeClaimTemplate: {{spec: {{storageClassName: fast}}}}}}"
    );
    let expected = "pipeline: {replicas: 2, storage: null, customConfig: null}";
    check(&text, expected, &["without persistenceEnabled"]);
}

#[test]
fn ot_cluster_values_keep_the_charts_defaults() {
    let values = "redisCluster: {name: tea, tag: v8.4.0, clusterSize: 5, enableMasterSlaveAntiAffinity: true}
externalConfig: {enabled: true, data: hz 30}";
    let expected = "shards: 3
standby: {source: {address: 'tea-leader:6379'}}
pipeline:
  replicas: 2
  hardAntiAffinity: true
  customConfig: [appendonly yes, hz 30]
  storage: {persistentVolumeClaim: {spec: {resources: {requests: {storage: 1Gi}}}}}";
    check_with(
        request("shop", true),
        values,
        expected,
        &["redisCluster.clusterSize: has no effect"],
    );
    let values = "redisCluster: {tag: v8.4.0, clusterSize: 5, leader: {replicas: null, colour: red}, follower: {replicas: 0}}";
    check(
        values,
        "{shards: 5, pipeline: {replicas: 2}}",
        &["redisCluster.leader.colour"],
    );
}

#[test]
fn a_single_server_can_be_imported_into_shards() {
    let values = "chart: bitnami/redis
architecture: standalone
image: {tag: 7.4.2}
auth: {existingSecret: login}
master: {disableCommands: [], service: {type: LoadBalancer}}";
    let expected = "shards: 4
networking: {external: null}
standby: {source: {address: 'shop-redis-master:6379', secretName: login}}
pipeline: {replicas: 2, image: 'docker.io/library/redis:8.8'}
duke: {replicas: 3}";
    let reported = [
        RISES,
        "need a cluster client",
        "needs a replica",
        "master.service",
    ];
    check_with(with_shards(4, true), values, expected, &reported);
}

#[test]
fn shards_can_follow_a_sentinel_group() {
    let values = "chart: bitnami/redis
sentinel: {enabled: true}
auth: {existingSecret: login}";
    let import = run(values, with_shards(3, true)).unwrap();
    let standby = json!(import.clusters[0].spec.template.standby);
    let addresses = &standby["source"]["sentinel"]["addresses"];
    assert_eq!(*addresses, json!(["shop-redis:26379"]));
    let report = format!("{:?}", import.omitted);
    assert!(!report.contains("Fix this before applying"), "{report}");
}

#[test]
fn a_pipeline_can_be_imported_into_shards() {
    let text = format!(
        "{PIPELINE}spec:
  auth: {{users: [{{name: copy, replication: true, passwordSecret: {{name: copier}}}}]}}
  tls: {{}}
  durability: Synchronous
  readOnly: true
  backup: {{store: {{claimName: backups}}}}
  networking: {{external: {{}}}}
  pipeline: {{image: 'valkey/valkey:9.1.5', config: {{hz: '20', databases: '2'}}, storage: {{size: 2Gi}}, colour: red}}"
    );
    let expected = "shards: 3
auth: {secret: {name: pipeline-old-auth}}
backup: null
standby:
  source:
    address: 'pipeline-old:6380'
    replicaAddress: 'pipeline-old-replicas:6380'
    secretName: copier
    tls: {secretName: pipeline-old-tls}
pipeline: {image: 'valkey/valkey:9.1.5', config: {hz: '20', databases: null}, storage: {size: 2Gi}}";
    let reported = [
        "spec.durability",
        "spec.readOnly",
        "spec.backup",
        "spec.networking.external",
        "config.databases",
        "spec.pipeline.colour",
        "copy the Secret",
        "needs the key username, with the value copy",
        "need a cluster client",
    ];
    check_with(with_shards(3, true), &text, expected, &reported);
    let plain = PIPELINE.replace("old", "shop");
    let reported = [
        "another --name",
        "copy the Secret",
        "replication: true",
        "version is unknown",
        "need a cluster client",
    ];
    let expected = "{auth: {secret: {name: pipeline-shop-auth}}, standby: {source: {address: 'pipeline-shop:6379'}}}";
    check_with(with_shards(3, true), &plain, expected, &reported);
    assert!(refusal(PIPELINE).contains("pass --shards"));
}
