//! Servers from plain manifests: what stops a move, an interrupted move, and the way back.

use anyhow::Result;

use super::scene::{Application, Move};
use crate::bed::Bed;

const REFUSALS: &str = r"
pod=$(kubectl get pods -l app=shop -o name)
refused 'there is no Service shpo' migrate service/shpo --yes
refused 'does not lead to Redis or Valkey' migrate service/other-port --yes
refused 'pass --memory 256Mi or more' migrate service/shop --memory 32Mi --yes
refused 'pass --yes' migrate service/shop
ask $pod ACL SETUSER default -psync
refused 'refuses replication' migrate service/shop --yes
ask $pod ACL SETUSER default +@all
kubectl patch secret shop-auth -p 'stringData: { password: wrong }'
refused 'accepts no password from Secret shop-auth' migrate service/shop --yes
kubectl patch secret shop-auth -p 'stringData: { password: tea & biscuits }'
";

/// Kills the command and its kubectl processes as soon as it has printed some words.
pub(super) const INTERRUPT: &str = r#"
interrupt() {
  : > printed; setsid kubectl pipeline migrate service/shop --yes > printed 2>&1 &
  until grep -q "$1" printed; do kill -0 $! || { cat printed >&2; return 1; }; sleep 0.01; done
  kill -KILL -- -$! || true
}
"#;

#[tokio::test(flavor = "multi_thread")]
async fn a_plain_deployment_is_moved_despite_mistakes_and_interruptions() -> Result<()> {
    let bed = Bed::get().await?;
    let mut shop = Move::begin(&bed, "migration-plain", include_str!("deployment.yaml")).await?;
    shop.typed(
        "kubectl rollout status deployment/shop --timeout=5m; fill deployment/shop 50000 1000",
    )
    .await?;
    shop.start(Application::of_service("redis-py", "shop", 6379))
        .await?;
    shop.typed(REFUSALS).await?;
    let interrupted = format!(
        "{INTERRUPT}interrupt Created; interrupt 'in sync, and'; interrupt 'waiting for job'"
    );
    shop.typed(&interrupted).await?;
    shop.migrate("service/shop").await?;
    // The old manifests must not lead applications back.
    let again = r#"
        sed 's/^metadata: { name: shop }$/metadata: { name: shop, labels: { again: "yes" } }/' \
          $REPOSITORY/integration/tests/cluster/standby/migration/deployment.yaml | kubectl apply -f -
        retry '[ -z "$(kubectl get service shop -o jsonpath={.spec.selector.app})" ]'
        kubectl pipeline import service/shop | kubectl apply -f -
        kubectl delete deployment shop"#;
    shop.typed(again).await?;
    shop.has_every_write("shop").await?;
    shop.has_filled_keys("shop", 50_000).await?;
    shop.typed("refused 'nothing to return to' migrate service/shop --undo --yes")
        .await?;
    shop.group.end().await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stateful_set_is_moved_and_moved_back() -> Result<()> {
    let bed = Bed::get().await?;
    let mut shop = Move::begin(&bed, "migration-back", include_str!("stateful_set.yaml")).await?;
    shop.typed("kubectl rollout status statefulset/shop --timeout=5m; fill shop-0 1000 100")
        .await?;
    shop.start(Application::of_service("redis-py", "shop", 7000))
        .await?;
    let before = format!(
        r#"{INTERRUPT}interrupt Created
        kubectl pipeline migrate service/shop --undo
        [ -z "$(kubectl get pipeline/shop secret/shop-logins --ignore-not-found -o name)" ]"#
    );
    shop.typed(&before).await?;
    shop.await_writes().await?;
    shop.has_writes_in("ask shop-0 KEYS 'write:*'").await?;
    shop.migrate("service/shop").await?;
    shop.has_every_write("shop").await?;
    shop.has_filled_keys("shop", 1000).await?;
    let after = r#"
        [ "$(kubectl get pipeline shop -o jsonpath='{.spec.pipeline.config.notify-keyspace-events}')" = xE ]
        refused 'pass --yes' migrate service/shop --undo
        kubectl pipeline migrate service/shop --undo --yes"#;
    shop.typed(after).await?;
    shop.await_writes().await?;
    shop.has_writes_in("ask shop-0 KEYS 'write:*'").await?;
    shop.migrate("service/shop").await?;
    shop.has_every_write("shop").await?;
    let discarded = "
        kubectl pipeline migrate service/shop --undo --discard-writes --yes
        kubectl get pvc data-pipeline-shop-0
        refused 'remains from an earlier pipeline/shop' migrate service/shop --yes";
    shop.typed(discarded).await?;
    shop.await_writes().await?;
    shop.has_no_error_reply()?;
    shop.group.end().await
}
