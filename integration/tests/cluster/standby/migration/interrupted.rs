//! Each kind of deployment moves in and back, while the command is killed after every line that it prints.

use anyhow::{Result, ensure};

use super::{
    plain::INTERRUPT,
    scene::{Application, Move, PASSWORD},
};
use crate::bed::Bed;

/// Kills the command at the first line that no earlier run has printed. Prints `finished` if it succeeds without one.
const STEP: &str = r#"
step() {
  touch seen; : > printed
  setsid kubectl pipeline migrate "$@" --yes > printed 2>&1 &
  new() { tr -d 0-9 < printed | grep -vxFf seen | grep -v '^\. \|^$' | head -n 1 | grep . >> seen; }
  while kill -0 $! 2> /dev/null; do
    if new; then kill -KILL -- -$! || true; return; fi
    sleep 0.01
  done
  wait $! || { cat printed >&2; return 1; }
  rm seen; echo finished
}
"#;
const STEPS_MAX: usize = 60;

const PREPARE: &str = r"
{ kubectl pipeline import service/shop --follow || true; } | kubectl create -f -
kubectl wait pipeline/shop --for=condition=Following --timeout=5m
kubectl pipeline promote shop --prepare
";

const AWAIT_STANDBY: &str = r"
kubectl wait pipeline/shop --for=condition=Following --timeout=5m
kubectl pipeline promote shop --prepare
";

/// Deletes pods once the Job has paused the source, and prints the output of the command, which has to fail.
const CRASH: &str = r#"
crash() {
  kubectl pipeline migrate service/shop --yes > printed 2>&1 &
  retry 'kubectl get pipeline shop -o jsonpath={.spec.standby.fencedAt} | grep .'
  kubectl delete pod "$@" --grace-period=1
  if wait $!; then return 1; fi
  cat printed
}
"#;

const START_SENTINELS: &str = r"
kubectl rollout status statefulset/shop-redis-node --timeout=5m
fill shop-redis-node-0 1000 100
ask shop-redis-node-1 REPLICAOF $(ask shop-redis-node-0 CONFIG GET replica-announce-ip | tail -n 1) 6379
in_sync shop-redis-node-1
";

/// The Sentinels name the master by its host name again, and know its replica.
const HAS_SENTINELS: &str = r#"
sentinel() { kubectl exec shop-redis-node-$1 -c sentinel -- env REDISCLI_AUTH='tea & biscuits' redis-cli -p 26379 SENTINEL "${@:2}"; }
for pod in 0 1; do
  retry "sentinel $pod GET-MASTER-ADDR-BY-NAME mymaster | grep ^shop-redis-node-0.shop-redis-headless"
  retry "sentinel $pod CKQUORUM mymaster | grep 'OK 2 usable'"
done
in_sync shop-redis-node-1
"#;

const START_CLUSTER: &str = r#"
kubectl rollout status statefulset/shop --timeout=5m
ask shop-0 --cluster create $(for pod in shop-{0,1,2}; do echo $(ip $pod):6379; done) --cluster-yes
for pod in shop-{0,1,2}; do retry "ask $pod CLUSTER INFO | grep cluster_state:ok"; done
ask shop-0 -c SET deleted x
"#;

const CHANGE_CLUSTER: &str = r#"
cli() { kubectl pipeline cli shop -- "$@"; }
cli DEL deleted; cli SET expiring x EX 86400; cli XADD orders 1-1 tea green; cli XGROUP CREATE orders packers 0
"#;

const HAS_CHANGES: &str = r"
[ $(ask shop-0 -c EXISTS deleted) = 0 ]; [ $(ask shop-0 -c TTL expiring) -gt 80000 ]
ask shop-0 -c XINFO GROUPS orders | grep packers
";

/// Applications have to write after each kill, before the command is repeated.
async fn stepwise(shop: &mut Move<'_>, arguments: &str) -> Result<()> {
    for _ in 0..STEPS_MAX {
        let step = format!("{STEP}step {arguments}");
        let is_finished = shop.typed(&step).await?.contains("finished");
        shop.await_writes().await?;
        if is_finished {
            return shop.has_no_error_reply();
        }
    }
    anyhow::bail!("migrate {arguments} does not finish")
}

async fn has_only_the_old_deployment(shop: &Move<'_>) -> Result<()> {
    let kinds = "pipeline,shardedpipeline,jobs,networkpolicies,roles";
    let left = shop.typed(&format!("kubectl get {kinds} -o name")).await?;
    ensure!(left.trim().is_empty(), "{left}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_single_server_moves_in_and_back() -> Result<()> {
    let bed = Bed::get().await?;
    let mut shop = Move::begin(&bed, "interrupted-single", include_str!("deployment.yaml")).await?;
    shop.typed(
        "kubectl rollout status deployment/shop --timeout=5m; fill deployment/shop 1000 100",
    )
    .await?;
    shop.start(Application::of_service("redis-py", "shop", 6379))
        .await?;
    stepwise(&mut shop, "service/shop").await?;
    shop.has_every_write("shop").await?;
    stepwise(&mut shop, "service/shop --undo").await?;
    shop.has_writes_in("ask deployment/shop KEYS 'write:*'")
        .await?;
    has_only_the_old_deployment(&shop).await?;
    shop.group.end().await
}

/// The standby is ready for its promotion, but no operator carries that out.
#[tokio::test(flavor = "multi_thread")]
async fn writes_continue_at_the_source_if_the_promotion_stalls() -> Result<()> {
    let bed = Bed::alone().await?;
    let mut shop = Move::begin(&bed, "interrupted-stall", include_str!("deployment.yaml")).await?;
    shop.typed("kubectl rollout status deployment/shop --timeout=5m")
        .await?;
    shop.start(Application::of_service("redis-py", "shop", 6379))
        .await?;
    shop.typed(PREPARE).await?;
    bed.scale_operator(0).await?;
    let stalled = shop
        .typed("! kubectl pipeline migrate service/shop --yes 2>&1")
        .await;
    bed.scale_operator(2).await?;
    let stalled = stalled?;
    ensure!(stalled.contains("was taken back"), "{stalled}");
    shop.await_writes().await?;
    shop.has_writes_in("ask deployment/shop KEYS 'write:*'")
        .await?;
    bed.operator_leads().await?;
    shop.migrate("service/shop").await?;
    shop.has_every_write("shop").await?;
    shop.group.end().await
}

/// Without an operator, the Job keeps the source paused, so that each crash falls into the pause.
#[tokio::test(flavor = "multi_thread")]
async fn a_crash_during_the_pause_loses_no_write() -> Result<()> {
    let bed = Bed::alone().await?;
    let mut shop =
        Move::begin(&bed, "interrupted-crash", include_str!("stateful_set.yaml")).await?;
    shop.typed("kubectl rollout status statefulset/shop --timeout=5m")
        .await?;
    shop.start(Application::of_service("redis-py", "shop", 7000))
        .await?;
    shop.typed(&format!("{INTERRUPT}interrupt Created")).await?;
    for victim in ["-l job-name=switchover-shop", "shop-0"] {
        shop.typed(AWAIT_STANDBY).await?;
        bed.scale_operator(0).await?;
        let printed = shop.typed(&format!("{CRASH}crash {victim}")).await;
        bed.scale_operator(2).await?;
        bed.operator_leads().await?;
        let printed = printed?;
        ensure!(printed.contains("was taken back"), "{printed}");
        shop.await_writes().await?;
        shop.has_writes_in("ask shop-0 KEYS 'write:*'").await?;
    }
    // A standby does not follow a source that has restarted from its AOF.
    shop.typed("kubectl pipeline migrate service/shop --undo --discard-writes --yes")
        .await?;
    shop.migrate("service/shop").await?;
    shop.has_every_write("shop").await?;
    shop.group.end().await
}

#[tokio::test(flavor = "multi_thread")]
async fn sentinels_move_in_and_back() -> Result<()> {
    let bed = Bed::get().await?;
    let mut shop = Move::begin(&bed, "interrupted-sentinel", include_str!("bitnami.yaml")).await?;
    shop.typed(START_SENTINELS).await?;
    let mut application = Application::of_sentinels("redis-py", "shop-redis");
    application
        .environment
        .push(("SENTINEL_PASSWORD", PASSWORD.to_owned()));
    shop.start(application).await?;
    stepwise(&mut shop, "service/shop-redis").await?;
    shop.has_every_write("shop-redis").await?;
    // A Service that still selected one pod would not follow a failover.
    shop.typed(
        "retry '! kubectl get service shop-redis -o jsonpath={.spec.selector} | grep pod-name'",
    )
    .await?;
    stepwise(&mut shop, "service/shop-redis --undo").await?;
    shop.typed(HAS_SENTINELS).await?;
    shop.await_writes().await?;
    shop.has_writes_in("ask shop-redis-node-0 KEYS 'write:*'")
        .await?;
    has_only_the_old_deployment(&shop).await?;
    shop.group.end().await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_moves_in_and_back() -> Result<()> {
    let bed = Bed::get().await?;
    let manifests = include_str!("durable_cluster.yaml");
    let mut shop = Move::begin(&bed, "interrupted-cluster", manifests).await?;
    shop.typed(START_CLUSTER).await?;
    shop.start(Application::of_cluster("redis-py", "shop"))
        .await?;
    stepwise(&mut shop, "service/shop").await?;
    shop.has_every_write("shop-s0 shop-s1 shop-s2").await?;
    shop.typed(CHANGE_CLUSTER).await?;
    stepwise(&mut shop, "service/shop --undo").await?;
    shop.has_writes_in("for pod in shop-{0,1,2}; do ask $pod KEYS 'write:*'; done")
        .await?;
    shop.typed(HAS_CHANGES).await?;
    has_only_the_old_deployment(&shop).await?;
    shop.group.end().await
}
