//! What a `ValkeyCluster` converts to.

use serde_json::json;

use super::{refusal, shown};
use crate::plugin::import::{read, read_as_standby};

const HEAD: &str = "apiVersion: valkey.io/v1alpha1\nkind: ValkeyCluster\nmetadata: {name: shop}\n";

#[test]
fn a_valkey_cluster_becomes_a_sharded_pipeline() {
    for key in ["replicas", "replicasPerShard"] {
        let text = format!("{HEAD}spec: {{shards: 4, {key}: 1}}");
        let import = read(&text, "other").unwrap();
        let spec = &import.clusters[0].spec;
        assert_eq!((spec.shards, spec.template.pipeline.replicas), (4, 2));
        assert!(import.pipelines.is_empty() && import.omitted.is_empty());
        assert!(shown(&text).contains("kind: ShardedPipeline\nmetadata:\n  name: shop\n"));
    }
    let other = HEAD.replace("valkey.io", "example.com");
    assert!(refusal(&other).contains("ShardedPipeline"));
}

#[test]
fn access_and_volumes_are_kept() {
    let text = format!(
        "{HEAD}spec:
  shards: 3
  replicasPerShard: 2
  acl: {{users: [{{name: app}}]}}
  networking: {{tls: {{certificates: {{server: {{secretName: shop-tls}}}}, clientAuth: {{mode: Required}}}}}}
  persistence: {{size: 5Gi, storageClassName: fast}}
  scheduling: {{nodeSelector: {{disk: ssd}}}}"
    );
    let import = read(&text, "shop").unwrap();
    let template = json!(import.clusters[0].spec.template);
    let claim = "/pipeline/storage/persistentVolumeClaim/spec";
    for (path, expected) in [
        ("/tls/secretName", "shop-tls"),
        ("/tls/clientAuth", "Require"),
        ("/duke/podTemplate/spec/nodeSelector/disk", "ssd"),
        (&*format!("{claim}/storageClassName"), "fast"),
        (&*format!("{claim}/resources/requests/storage"), "5Gi"),
    ] {
        assert_eq!(template.pointer(path), Some(&json!(expected)), "{path}");
    }
    assert!(template["auth"].is_object());
    assert_eq!(import.omitted.len(), 2, "{}", shown(&text));
    assert!(shown(&text).contains("spec.acl.users: "));
}

#[test]
fn what_a_shard_cannot_do_is_reported() {
    let text = format!(
        "{HEAD}spec: {{shards: 40, image: 'valkey/valkey:8.1', config: {{cluster-node-timeout: '2000'}}}}"
    );
    let import = read_as_standby(&text, "shop").unwrap();
    let report: Vec<String> = import.omitted.iter().map(ToString::to_string).collect();
    for part in [
        "so 32 is used",
        "needs a replica",
        "cluster-node-timeout",
        "ShardedPipeline/shop, spec.template.pipeline.image",
        "cannot be a standby",
    ] {
        assert!(report.concat().contains(part), "{part}: {report:?}");
    }
    assert_eq!(import.clusters[0].spec.template.standby, None);
}
