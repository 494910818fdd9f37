//! What each source and wrapper converts to, and what is reported or refused.

use serde_json::{Value, json};

use super::{read, refusal, shown};
use crate::plugin::source::import::{BYTES_MAX, decode};

/// Bitnami values that convert without a report, given `replica.disableCommands: []`.
const BITNAMI: &str =
    "image: {repository: bitnami/redis, tag: 7.4.1}\nauth: {existingSecret: login}\n";
const FAILOVER: &str = "kind: RedisFailover\nmetadata: {name: shop}\n";

/// Whether `actual` has the fields of `expected`, where `null` means absent.
pub(super) fn contains(actual: &Value, expected: &Value) -> bool {
    match expected.as_object() {
        Some(fields) if fields.is_empty() && !actual.is_object() => false,
        Some(fields) => fields.iter().all(|(key, it)| contains(&actual[key], it)),
        None => actual == expected,
    }
}

/// Checks that the first Pipeline has the fields of `expected`, where `null` means absent, and that
/// the report consists of one line for each of `reported`.
#[track_caller]
pub(super) fn check(text: &str, expected: &str, reported: &[&str]) {
    let (import, shown) = (read(text, "shop").unwrap(), shown(text));
    let mut actual = json!(import.pipelines[0].spec);
    actual["metadata"] = json!(import.pipelines[0].metadata);
    assert!(
        contains(&actual, &serde_saphyr::from_str(expected).unwrap()),
        "{shown}"
    );
    assert_eq!(import.omitted.len(), reported.len(), "{shown}");
    for part in reported {
        assert!(
            import
                .omitted
                .iter()
                .any(|it| it.to_string().contains(part)),
            "{part}: {shown}"
        );
    }
}

#[test]
fn empty_values_and_defaults_set_nothing() {
    let values = "replica:
  disableCommands: []
  persistence: {dataSource: {}, selector: {}, storageClass: ''}
  podSecurityContext: {enabled: true, fsGroup: 1001, sysctls: []}
  service: {type: ClusterIP, ports: {redis: 6379}}
  externalMaster: {enabled: false, port: 6379}
  autoscaling: {hpa: {enabled: false}, vpa: {enabled: false}}
  resourcesPreset: nano";
    let expected = "pipeline:
  podTemplate: null
  resources: null
  storage: {persistentVolumeClaim: {spec: {dataSource: null, selector: null, storageClassName: null}}}";
    check(&format!("{BITNAMI}{values}"), expected, &[]);
    let spec =
        "spec: {redis: {port: 6379, customConfig: [daemonize no, 'logfile \"\"', dir /data]}}";
    check(
        &format!("{FAILOVER}{spec}"),
        "pipeline: {customConfig: null}",
        &[],
    );
}

#[test]
fn bitnami_settings_reach_their_equivalents() {
    let values = "namespaceOverride: tea
global: {storageClass: ssd, imagePullSecrets: [mirror]}
commonConfiguration: ''
sentinel: {enabled: true, masterSet: orders, quorum: 3}
metrics: {enabled: true, extraArgs: {check-keys: a}, serviceMonitor: {enabled: true, interval: 20s}}
master: {configuration: hz 99}
replica:
  replicaCount: 5
  disableCommands: []
  extraFlags: [--maxmemory 1gb, --hz, 20, --save, '']
  resourcesPreset: large
  nodeSelector: {kind: db}";
    let expected = r#"metadata: {namespace: tea}
monitoring: {podMonitor: {enabled: true, interval: 20s}}
duke: {replicas: 5, quorum: 3, masterNames: [orders], podTemplate: {spec: {nodeSelector: {kind: db}}}}
pipeline:
  replicas: 5
  customConfig: [maxmemory 1gb, hz 20, save ""]
  imagePullSecrets: [{name: mirror}]
  exporter: {args: [--check-keys=a]}
  resources: {limits: {memory: 3Gi}}
  storage: {persistentVolumeClaim: {spec: {storageClassName: ssd}}}"#;
    check(&format!("{BITNAMI}{values}"), expected, &[]);
}

#[test]
fn the_valkey_charts_default_master_name_is_kept() {
    let values = BITNAMI.replace("redis", "valkey") + "sentinel: {enabled: true}";
    check(
        &values,
        "duke: {masterNames: [myprimary]}",
        &["disableCommands"],
    );
}

#[test]
fn legacy_keys_count_only_in_legacy_values() {
    let legacy = "usePassword: false\ncluster: {enabled: false}\nmaster: {disableCommands: []}";
    check(
        legacy,
        "{auth: null, pipeline: {replicas: 1}}",
        &["image.tag"],
    );
    check(
        &format!("{BITNAMI}{legacy}"),
        "auth: {secret: {name: login}}",
        &["usePassword", "cluster.enabled"],
    );
}

#[test]
fn misspelt_settings_are_named_at_any_depth() {
    let values = "replica: {disableCommands: [], persistance: {enabled: false}, resources: {limts: {cpu: 1}}, tolerations: [{kee: a}]}";
    check(
        &format!("{BITNAMI}{values}"),
        "{}",
        &[
            "replica.persistance",
            "replica.resources.limts",
            "replica.tolerations[].kee",
        ],
    );
}

#[test]
fn redis_ha_values_keep_the_charts_defaults() {
    let values = "image: {repository: redis, tag: 7.2.4}
replicas: 2
auth: false
persistentVolume: {enabled: false}
redis: {masterGroupName: orders, config: {appendonly: yes, save: '', min-replicas-to-write: null}}";
    let expected = r#"auth: null
duke: {masterNames: [orders]}
pipeline:
  replicas: 2
  image: redis:7.2.4
  storage: {emptyDir: {}}
  hardAntiAffinity: true
  customConfig: [min-replicas-max-lag 5, maxmemory-policy volatile-lru, appendonly yes, save ""]"#;
    check(values, expected, &["disableCommands"]);
}

#[test]
fn a_redis_replication_is_converted_with_its_sentinel() {
    let text = "kind: RedisSentinel
spec: {clusterSize: 5, redisSentinelConfig: {redisReplicationName: shop, quorum: '3'}}
---
kind: RedisReplication
metadata: {name: shop}
spec:
  clusterSize: 2
  kubernetesConfig: {image: 'opstree/redis:v7.2.3', redisSecret: {name: login, key: pass}}
  redisConfig: {additionalRedisConfig: tuning}
  storage: {volumeClaimTemplate: {spec: {resources: {requests: {storage: 2Gi}}}}}";
    let expected = "auth: {secret: {name: login, keys: [pass]}}
duke: {replicas: 5, quorum: 3, masterNames: [myMaster]}
pipeline: {replicas: 2, image: 'docker.io/library/redis:7.2', customConfig: [appendonly yes]}";
    check(text, expected, &["additionalRedisConfig"]);
}

#[test]
fn wrappers_supply_the_name_namespace_and_values() {
    let flux = "kind: HelmRelease
metadata: {name: cart, namespace: flux}
spec:
  targetNamespace: tea
  chart: {spec: {chart: redis, sourceRef: {name: bitnami}}}
  valuesFrom: [{kind: Secret, name: extra}]
  values: {auth: {enabled: false}, replica: {replicaCount: 1}}";
    let argo = "kind: Application
metadata: {name: cart, namespace: argocd}
spec:
  destination: {namespace: tea}
  sources:
    - {ref: files}
    - repoURL: example.org/bitnami
      chart: valkey
      helm:
        valueFiles: [extra]
        values: '{auth: {enabled: false}, replica: {replicaCount: 7}}'
        parameters: [{name: replica.replicaCount, value: '1'}]";
    for text in [flux, argo] {
        let expected =
            "{metadata: {name: cart, namespace: tea}, auth: null, pipeline: {replicas: 2}}";
        check(text, expected, &["[extra]", "image.tag", "disableCommands"]);
    }
    assert!(
        refusal(&flux.replace("chart: redis", "chart: postgresql")).contains("HelmRelease/cart")
    );
}

#[test]
fn only_the_subchart_of_an_umbrella_chart_is_read() {
    let application = "image: {repository: example/shop, tag: 12.0.0}\nauth: {enabled: true}\n";
    let subchart =
        "redis: {enabled: true, image: {tag: 7.4.1}, auth: {enabled: false}, master: {}}";
    let values = format!("{application}{subchart}");
    check(
        &values,
        "{auth: null, pipeline: {image: 'docker.io/library/redis:7.4'}}",
        &["redis.master.disableCommands"],
    );
    for text in [
        application,
        &values.replace("true", "false"),
        "image: {repository: example/redis-cluster}",
    ] {
        assert!(refusal(text).contains("not recognised"), "{text}");
    }
}

#[test]
fn settings_that_depend_on_the_old_pods_are_dropped() {
    let spec = "spec:
  sentinel: {exporter: {enabled: true, image: example/sentinel_exporter}}
  redis: {shutdownConfigMap: bye, securityContext: {runAsUser: 0}, customConfig: [logfile /log/a, loadmodule /b.so]}";
    let expected = "duke: {exporter: {enabled: true, image: null}}
pipeline: {shutdownConfigMap: null, customConfig: null, podTemplate: null}";
    check(
        &format!("{FAILOVER}{spec}"),
        expected,
        &[
            "exporter.image",
            "shutdownConfigMap",
            "runAsUser",
            "/log/a",
            "/b.so",
        ],
    );
}

#[test]
fn anti_affinity_selects_the_new_pods() {
    let spec = "spec:
  redis:
    affinity:
      podAntiAffinity:
        requiredDuringSchedulingIgnoredDuringExecution:
          - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: redis}}}
          - {topologyKey: rack, labelSelector: {matchLabels: {app: redis}}}
          - {topologyKey: rack, labelSelector: {matchLabels: {app: batch}}}
          - {topologyKey: rack, labelSelector: {matchLabels: {app: sentinel}}}";
    let expected = "pipeline:
  hardAntiAffinity: true
  affinity:
    podAntiAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
        - {topologyKey: rack, labelSelector: {matchLabels: {kubernetes.lol/pipeline: shop, kubernetes.lol/component: pipeline}}}
        - {topologyKey: rack, labelSelector: {matchLabels: {app: batch}}}";
    check(&format!("{FAILOVER}{spec}"), expected, &["the old pods"]);
}

#[test]
fn forks_and_label_filters_are_understood() {
    let text = "kind: RedisFailover
metadata: {name: shop, labels: {team: a, steam: b}}
spec: {engine: Valkey, labelWhitelist: [^te], redis: {customConfig: {hz: 20}}}";
    let expected = "inheritedMetadata: {labels: {team: a, steam: null}}
pipeline: {image: 'docker.io/valkey/valkey:8.1', customConfig: [hz 20]}";
    check(text, expected, &["version is unknown"]);
}

#[test]
fn the_limits_of_the_crd_are_reported() {
    let lines = ["hz 10"; 129].join(", ");
    check(
        &format!("{FAILOVER}spec: {{redis: {{customConfig: [{lines}]}}}}"),
        "{}",
        &["the limit is 128"],
    );
}

#[test]
fn the_last_duplicate_key_wins() {
    let text =
        format!("{FAILOVER}spec: {{redis: {{replicas: 4}}}}\nspec: {{redis: {{replicas: 5}}}}");
    check(&text, "pipeline: {replicas: 5}", &["line 4: duplicate key"]);
}

#[test]
fn no_message_quotes_a_password() {
    for text in [
        "auth: {password: canary\nmaster: [",
        "auth: {password: *canary}",
    ] {
        assert!(!refusal(text).contains("canary"), "{text}");
    }
    for text in [
        "auth: {enabled: canary}",
        "master: {extraFlags: [--requirepass canary, --masterauth=canary]}",
        "master: {extraEnvVars: [{name: REDIS_PASSWORD, value: canary}]}",
    ] {
        let text = format!("chart: bitnami/redis\n{text}");
        assert!(!shown(&text).contains("canary"), "{text}");
    }
}

#[test]
fn utf16_is_decoded() {
    let text = format!("\u{feff}{FAILOVER}");
    for encode in [u16::to_le_bytes, u16::to_be_bytes] {
        let bytes: Vec<u8> = text.encode_utf16().flat_map(encode).collect();
        assert_eq!(decode(&bytes).unwrap(), text);
        assert!(decode(&bytes[..5]).is_err());
    }
}

#[test]
fn oversized_input_is_refused_with_the_limit() {
    let large = vec![b' '; usize::try_from(BYTES_MAX).unwrap() + 1];
    assert!(decode(&large).unwrap_err().to_string().contains("4 MiB"));
    let deep = format!("master: {}{}", "[".repeat(100), "]".repeat(100));
    assert!(refusal(&deep).contains("64 levels"));
}

#[test]
fn damage_from_pasting_is_named() {
    for (text, cause) in [
        ("```yaml\nkind: RedisFailover\n```", "line 1 is a Markdown"),
        (
            "spec:\n\tredis: {}\n\tsentinel: {}",
            "line 2 is indented with a tab",
        ),
        (
            "kind:\u{a0}RedisFailover\nspec: {}",
            "line 1 has a non-breaking",
        ),
    ] {
        assert!(refusal(text).contains(cause), "{text}");
    }
}

#[test]
fn a_load_balancer_is_converted_only_with_its_restrictions() {
    let values = format!(
        "{BITNAMI}master:
  disableCommands: []
  service: {{type: LoadBalancer, annotations: {{scheme: internal}}, loadBalancerSourceRanges: [10.0.0.0/8]}}"
    );
    let expected =
        "networking: {external: {annotations: {scheme: internal}, sourceRanges: [10.0.0.0/8]}}";
    check(&values, expected, &["a new load balancer"]);
    let open = values.replace("existingSecret: login", "enabled: false");
    check(&open, "networking: null", &["master.service"]);
    let templated = values.replace("internal", "'{{ .Values.scheme }}'");
    check(
        &templated,
        "networking: null",
        &["template", "Service options"],
    );
}

#[test]
fn a_redis_replication_takes_its_config_map_from_the_input() {
    let text = "kind: ConfigMap
metadata: {name: tuning}
data: {redis-additional.conf: \"# faster\\nhz 30\"}
---
kind: RedisReplication
metadata: {name: shop}
spec:
  clusterSize: '2'
  securityContext: {fsGroup: 7}
  kubernetesConfig: {image: 'redis:7.2', persistentVolumeClaimRetentionPolicy: {whenDeleted: Delete}}
  redisConfig: {additionalRedisConfig: tuning}";
    let expected = "pipeline:
  replicas: 2
  customConfig: [hz 30]
  storage: {keepAfterDeletion: false}
  podTemplate: {spec: {securityContext: {fsGroup: 7}, containers: null}}";
    check(text, expected, &["ConfigMap: this kind"]);
}

#[test]
fn a_redis_ha_affinity_string_replaces_the_default_rule() {
    let values = "image: {repository: redis, tag: 7.2.4}
hardAntiAffinity: true
sentinel: {auth: false, password: unused}
restore: {s3: {source: false}}
affinity: |
  podAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: rack}]}";
    let expected = "pipeline:
  hardAntiAffinity: null
  affinity: {podAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: rack}]}}";
    check(values, expected, &["disableCommands"]);
}

#[test]
fn only_an_exporter_older_than_the_default_is_replaced() {
    let old = format!(
        "{FAILOVER}spec: {{redis: {{exporter: {{enabled: true, image: 'redis_exporter:v1.9.0', args: [-debug]}}}}}}"
    );
    check(
        &old,
        "pipeline: {exporter: {image: null, args: [-debug]}}",
        &["older versions"],
    );
    check(
        &old.replace("v1", "v2"),
        "pipeline: {exporter: {image: 'redis_exporter:v2.9.0'}}",
        &[],
    );
}

#[test]
fn a_redis_ha_affinity_string_can_name_its_own_release() {
    let values = "image: {repository: redis, tag: 7.2.4}
chart: dandydev/redis-ha
affinity: |
  podAntiAffinity:
    requiredDuringSchedulingIgnoredDuringExecution:
      - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {release: {{ .Release.Name }} }}}";
    check(
        values,
        "pipeline: {hardAntiAffinity: true, affinity: null}",
        &["disableCommands"],
    );
}

#[test]
fn a_bootstrap_node_becomes_the_source_of_a_standby() {
    let spec = "spec: {auth: {secretPath: login}, bootstrapNode: {host: old, port: '7000'}}";
    check(
        &format!("{FAILOVER}{spec}"),
        "standby: {source: {address: 'old:7000', secretName: login}}",
        &[],
    );
}
