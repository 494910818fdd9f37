//! An application's chart exchanges its Redis subchart for ours, as the guide says.

use anyhow::Result;

use super::scene::{self, Application, Move};
use crate::bed::Bed;

/// The chart `shop` with a subchart in the layout of Bitnami's, which generates the Secret.
const INSTALL: &str = r#"
mkdir -p shop/templates shop/charts/redis/templates
echo '{ apiVersion: v2, name: shop, version: 1.0.0,
  dependencies: [{ name: redis, version: 20.0.0, condition: redis.enabled }] }' > shop/Chart.yaml
echo '{ apiVersion: v1, kind: ConfigMap, metadata: { name: shop }, data: { version: "{{ .Release.Revision }}" } }' > shop/templates/app.yaml
echo '{ apiVersion: v2, name: redis, version: 20.0.0 }' > shop/charts/redis/Chart.yaml
sed 's/name: shop-auth/name: shop-redis/; s/\bshop\( \?}\)/shop-redis-master\1/' \
  $REPOSITORY/integration/tests/cluster/standby/migration/deployment.yaml > shop/charts/redis/templates/redis.yaml
helm install shop ./shop --wait $INSTALL_FLAGS
fill deployment/shop-redis-master 1000 100
"#;

/// Neither an upgrade nor a rollback touches the Service.
const BETWEEN: &str = r#"
kubectl wait service/shop-redis-master --for=jsonpath='{.metadata.ownerReferences[0].kind}'=Pipeline --timeout=2m
kubectl wait pipeline/shop-redis --for=condition=Ready --timeout=5m
routing() { kubectl get service shop-redis-master -o jsonpath='{.metadata.uid} {.spec}'; }
routing > routing
for flags in '' '--server-side=true --force-conflicts' --server-side=false; do
  if helm upgrade shop ./shop $flags 2> error; then exit 1; fi
  grep 'cannot be imported into the current release' error
done
helm rollback shop 1
[ "$(routing)" = "$(cat routing)" ]
kubectl get pod pipeline-shop-redis-0 -o jsonpath='{.metadata.uid}' > pod
rm -r shop/charts/redis
echo "{ apiVersion: v2, name: shop, version: 2.0.0, dependencies: [
  { name: pipeline, alias: redis, version: 0.1.0, repository: 'file://$REPOSITORY/charts/pipeline' }] }" > shop/Chart.yaml
"#;

/// The adopting upgrade also changes a directive.
const EDIT: &str = r#"
sed -i 's/^  mode: store$/  mode: cache/' shop/values.yaml
policy() { kubectl get pipeline shop-redis -o jsonpath='{.spec.pipeline.config.maxmemory-policy}'; }
[ "$(policy)" != allkeys-lru ]
"#;

/// Helm would ignore that change.
const REFUSED: &str = r"
helm dependency update ./shop
if helm upgrade shop ./shop 2> error; then exit 1; fi
grep first-apply-the-rendered-manifest-with-kubectl error
";

const AFTER: &str = r#"
helm get manifest shop | grep 'kind: Pipeline'
[ "$(policy)" = allkeys-lru ]
[ -z "$(kubectl get deployment shop-redis-master --ignore-not-found -o name)" ]
kubectl get secret shop-redis
helm upgrade shop ./shop --wait
# As after a failed upgrade with --rollback-on-failure.
helm rollback shop 1
[ "$(policy)" = allkeys-lru ]
helm upgrade shop ./shop --wait
[ "$(kubectl get service shop-redis-master -o jsonpath='{.metadata.uid} {.spec}')" = "$(cat routing)" ]
[ "$(kubectl get pod pipeline-shop-redis-0 -o jsonpath='{.metadata.uid}')" = "$(cat pod)" ]
"#;

/// The old server is gone, and the Secret and the Service have outlived it.
const EXTERNAL: &str = r#"
helm get manifest shop-redis | grep 'kind: Pipeline'
[ -z "$(kubectl get deployment shop-redis-master --ignore-not-found -o name)" ]
helm uninstall shop
kubectl get secret/shop-redis service/shop-redis-master
"#;

/// The rollback adds a revision while the Service and the Secret are out of the release.
const UNDO: &str = r"
helm get manifest shop > manifest
kubectl pipeline migrate service/shop-redis-master --yes
helm rollback shop 1
if helm get manifest shop | grep 'kind: Secret'; then exit 1; fi
kubectl pipeline migrate service/shop-redis-master --undo --yes
for revision in 1 2; do helm get manifest shop --revision $revision | cmp - manifest; done
helm upgrade shop ./shop --wait
helm rollback shop --wait
kubectl get secret/shop-redis service/shop-redis-master
";

/// Installs the chart, moves its Redis by the guide's first step, and types `rest` of the guide's steps.
async fn follow_guide(namespace: &str, flags: &str, rest: fn(&[String]) -> String) -> Result<()> {
    let bed = Bed::get().await?;
    let mut shop = Move::begin(&bed, namespace, "").await?;
    shop.typed(&format!("INSTALL_FLAGS={flags}{INSTALL}"))
        .await?;
    shop.start(Application::of_service(
        "redis-py",
        "shop-redis-master",
        6379,
    ))
    .await?;
    let steps = scene::blocks("docs/from-a-subchart.md")?;
    let arguments = steps[0].trim_start_matches("kubectl pipeline migrate ");
    shop.migrate(arguments).await?;
    shop.typed(&rest(&steps)).await?;
    shop.has_every_write("shop-redis").await?;
    shop.has_filled_keys("shop-redis", 1000).await?;
    shop.group.end().await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_subchart_is_exchanged_for_ours_as_the_guide_says() -> Result<()> {
    follow_guide("migration-helm", "", |steps| {
        [BETWEEN, &steps[1], EDIT, &steps[2], AFTER].join("\n")
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn the_subchart_of_a_release_from_helm_3_is_exchanged() -> Result<()> {
    follow_guide("migration-helm-3", "--server-side=false", |steps| {
        [BETWEEN, &steps[1], EDIT, REFUSED, &steps[5], AFTER].join("\n")
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn the_redis_of_a_third_partys_chart_is_turned_off_as_the_guide_says() -> Result<()> {
    follow_guide("migration-helm-external", "", |steps| {
        let upgrade = steps[4].replace("CHART", "./shop");
        ["ln -s $REPOSITORY/charts .", &steps[3], &upgrade, EXTERNAL].join("\n")
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn an_undo_restores_every_revision_of_the_release() -> Result<()> {
    let bed = Bed::get().await?;
    let shop = Move::begin(&bed, "migration-helm-undo", "").await?;
    shop.typed(&format!("INSTALL_FLAGS={INSTALL}{UNDO}"))
        .await?;
    shop.group.end().await
}
