//! `kubectl pipeline migrate` moves each kind of deployment while unchanged client libraries write to it.

use anyhow::{Context, Result};
use integration::scene::patiently;

use self::scene::{Application, Move};
use crate::bed::{Bed, SETTLE};

mod chart;
mod interrupted;
#[path = "leaving.rs"]
mod leaving;
mod plain;
mod scene;

/// The kind of spotahome's operator, as far as it is asked for.
const KIND: &str = r"
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: { name: redisfailovers.databases.spotahome.com }
spec:
  group: databases.spotahome.com
  names: { kind: RedisFailover, plural: redisfailovers, singular: redisfailover }
  scope: Namespaced
  versions:
    - name: v1
      served: true
      storage: true
      schema: { openAPIV3Schema: { type: object, x-kubernetes-preserve-unknown-fields: true } }
";

/// Does the work of spotahome's operator: it owns the Service, and configures replication and the Sentinels.
const START_SPOTAHOME: &str = r#"
uid=$(kubectl get redisfailover shop -o jsonpath='{.metadata.uid}')
kubectl patch service rfs-shop -p "metadata:
  ownerReferences: [{ apiVersion: databases.spotahome.com/v1, kind: RedisFailover, name: shop, uid: $uid, controller: true }]"
kubectl rollout status statefulset/rfr-shop deployment/rfs-shop --timeout=5m
master=$(ip rfr-shop-0)
ask rfr-shop-0 REPLICAOF NO ONE
fill rfr-shop-0 1000 100
for pod in rfr-shop-{1,2}; do ask $pod REPLICAOF $master 6379; done
in_sync rfr-shop-{1,2}
for pod in $(kubectl get pods -l app.kubernetes.io/component=sentinel -o name); do
  kubectl exec -i $pod -- redis-cli -p 26379 << END
SENTINEL MONITOR mymaster $master 6379 2
SENTINEL SET mymaster auth-pass 'tea & biscuits' down-after-milliseconds 5000 failover-timeout 10000
END
done
"#;

/// Kills the master. Its replicas catch up first, since Sentinel itself would otherwise lose acknowledged writes.
const FAIL_OVER: &str = r#"
offset() { ask $1 INFO replication | sed -n 's/^master_repl_offset:\([0-9]*\).*/\1/p'; }
ask rfr-shop-0 CLIENT PAUSE 600000 WRITE
end=$(offset rfr-shop-0)
retry '[ $(offset rfr-shop-1) -ge $end -a $(offset rfr-shop-2) -ge $end ]'
kubectl delete pod rfr-shop-0 --now
retry '{ master=rfr-shop-1; ask $master ROLE | grep -x master; } || { master=rfr-shop-2; ask $master ROLE | grep -x master; }'
retry "ask rfr-shop-0 REPLICAOF $(ip $master) 6379"
history=$(ask $master INFO replication | sed -n 's/^master_replid:\([0-9a-f]*\).*/\1/p')
kubectl wait pipeline/shop --for=jsonpath={.status.standby.history}=$history --timeout=5m
kubectl wait pipeline/shop --for=jsonpath='{.status.conditions[?(@.type=="Following")].reason}'=AsWanted --timeout=5m
"#;

/// Loads 1 GB.
const START_BITNAMI: &str = r"
kubectl rollout status statefulset/shop-redis-node --timeout=5m
fill shop-redis-node-0 1000000 1000
ask shop-redis-node-1 REPLICAOF $(ask shop-redis-node-0 CONFIG GET replica-announce-ip | tail -n 1) 6379
in_sync shop-redis-node-1
";

const START_VALKEY: &str = r#"
kubectl rollout status statefulset/shop-node --timeout=5m
admin() { kubectl exec $1 -c valkey -- valkey-cli --no-auth-warning --user admin --pass of-admins "${@:2}"; }
admin shop-node-0 DEBUG POPULATE 1000
for pod in shop-node-{1,2}; do admin $pod REPLICAOF $(ip shop-node-0) 6379; retry "admin $pod ROLE | grep -x connected"; done
for pod in shop-node-{0,1,2}; do
  kubectl exec -i $pod -c sentinel -- valkey-cli -p 26379 << END
SENTINEL MONITOR mymaster $(ip shop-node-0) 6379 2
SENTINEL SET mymaster auth-user admin auth-pass of-admins
END
done
"#;

const START_CLUSTER: &str = r#"
openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=old-ca -keyout ca.key -out ca.crt
openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=shop -CA ca.crt -CAkey ca.key -keyout tls.key -out tls.crt \
  -addext basicConstraints=CA:FALSE -addext subjectAltName=DNS:shop,DNS:shop.migration-cluster.svc.cluster.local
kubectl create secret generic shop-crt --from-file=ca.crt --from-file=tls.crt --from-file=tls.key
kubectl rollout status statefulset/shop --timeout=5m
tls='--tls --cacert /tls/ca.crt'
ask shop-0 $tls --cluster create $(for pod in shop-{0,1,2}; do echo $(ip $pod):6379; done) --cluster-yes
for pod in shop-{0,1,2}; do retry "ask $pod $tls CLUSTER INFO | grep cluster_state:ok"; done
"#;

/// The guide's way for a source with an operator, and for a standby that the user has created.
#[tokio::test(flavor = "multi_thread")]
async fn a_group_of_another_operator_is_moved_as_the_guide_says() -> Result<()> {
    let bed = Bed::get().await?;
    let mut shop = Move::begin(&bed, "migration", KIND).await?;
    patiently("the kind is known", SETTLE, async || {
        let scene = &shop.group.scene;
        scene.apply(include_str!("migration/spotahome.yaml")).await
    })
    .await?;
    shop.typed(START_SPOTAHOME).await?;
    shop.start(Application::of_sentinels("redis-py", "rfs-shop"))
        .await?;
    let steps = scene::blocks("docs/migration.md")?;
    shop.typed(
        &steps[1]
            .replace("shop-redis-master", "rfs-shop")
            .replace("shop-redis", "shop")
            // The source has no memory limit, which the command lists for review.
            .replace(
                "--follow > shop.yaml",
                "--follow --name shop > shop.yaml || [ $? = 3 ]",
            ),
    )
    .await?;
    shop.typed("kubectl wait pipeline/shop --for=condition=Ready --timeout=5m")
        .await?;
    shop.typed(FAIL_OVER).await?;
    shop.typed(
        "refused 'redisfailover shop --cascade=orphan' migrate service/rfs-shop --name shop --yes",
    )
    .await?;
    shop.typed("kubectl delete redisfailover shop --cascade=orphan")
        .await?;
    shop.migrate("service/rfs-shop --name shop").await?;
    shop.has_every_write("shop").await?;
    shop.has_filled_keys("shop", 1000).await?;
    shop.typed("retry '[ -z \"$(kubectl get pods -o name -l app.kubernetes.io/part-of=redis-failover)\" ]'").await?;
    bed.kubectl(&["delete", "crd", "redisfailovers.databases.spotahome.com"])
        .await
        .context("the kind is taken away again")?;
    shop.group.end().await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_large_group_with_sentinel_sidecars_and_hostnames_is_moved() -> Result<()> {
    let bed = Bed::get().await?;
    let mut shop = Move::begin(
        &bed,
        "migration-sidecars",
        include_str!("migration/bitnami.yaml"),
    )
    .await?;
    shop.typed(START_BITNAMI).await?;
    for library in ["redis-py", "go-redis"] {
        let mut application = Application::of_sentinels(library, "shop-redis");
        application
            .environment
            .push(("SENTINEL_PASSWORD", scene::PASSWORD.to_owned()));
        shop.start(application).await?;
    }
    shop.migrate("service/shop-redis").await?;
    shop.has_every_write("shop-redis").await?;
    shop.has_filled_keys("shop-redis", 1_000_000).await?;
    shop.group.end().await
}

#[tokio::test(flavor = "multi_thread")]
async fn valkey_with_sentinels_keeps_its_acl_users() -> Result<()> {
    let bed = Bed::get().await?;
    let mut shop = Move::begin(
        &bed,
        "migration-valkey",
        include_str!("migration/valkey.yaml"),
    )
    .await?;
    shop.typed(START_VALKEY).await?;
    let mut application = Application::of_sentinels("redis-py", "shop");
    application.environment = vec![
        ("REDIS_USERNAME", "app".to_owned()),
        ("REDIS_PASSWORD", "of-the-app".to_owned()),
    ];
    shop.start(application).await?;
    shop.typed("refused 'name its Secret with --secret' migrate service/shop --yes")
        .await?;
    shop.migrate("service/shop --secret reports").await?;
    shop.has_every_write("shop").await?;
    let logins = r#"
        as() { kubectl exec pipeline-shop-0 -c pipeline -- valkey-cli --no-auth-warning -h pipeline-shop --user "$1" --pass "${@:2}"; }
        [ "$(as reports of-reports GET key:1)" = value:1 ]
        as reports of-reports SET key:1 x | grep NOPERM
        as app of-the-app GET key:1 | grep NOPERM"#;
    shop.typed(logins).await?;
    shop.group.end().await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_with_tls_keeps_its_port_its_ca_and_its_clients() -> Result<()> {
    let bed = Bed::get().await?;
    let mut shop = Move::begin(
        &bed,
        "migration-cluster",
        include_str!("migration/cluster.yaml"),
    )
    .await?;
    shop.typed(START_CLUSTER).await?;
    let mut application = Application::of_cluster("redis-py", "shop");
    let authority = shop.folder.path().join("ca.crt");
    application
        .environment
        .push(("REDIS_CA", authority.display().to_string()));
    shop.start(application).await?;
    shop.migrate("service/shop").await?;
    shop.has_every_write("shop-s0 shop-s1 shop-s2").await?;
    shop.typed("kubectl wait shardedpipeline/shop --for=condition=Ready --timeout=5m")
        .await?;
    shop.group.end().await
}
