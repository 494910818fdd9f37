//! The archive through planned changes and a lost node, and groups that restore themselves from the same manifest.

use std::process::Stdio;

use anyhow::{Context as _, Result, ensure};
use futures::future::try_join_all;
use integration::{
    s3::S3,
    scene::{patiently, volumes},
    servers::{REDIS_7_2, REDIS_8_8, Server, VALKEY_9_1},
};
use jiff::Timestamp;
use serde_json::{Value, json};
use tokio::{process::Child, time::timeout};

use super::restore::{CLAIM, PROTECTED, begin, listed, plugin, small};
use crate::{
    bed::{Bed, SETTLE},
    support::{Blow, Group, figure, group::CLIENTS},
};

/// A client outside the namespace that increments `count` on the master until that closes the connection.
async fn start_counting(group: &Group<'_>, has_tls: bool) -> Result<Child> {
    // Unlike `Group::settled`, this needs no plaintext connection.
    let view = group.scene.ready("demo", 2 * SETTLE).await?;
    let master = group.scene.pod(&view.master).await?;
    let before = count(group).await?;
    let mut client = group.bed.program_on(CLIENTS, "redis-cli")?;
    if has_tls {
        let password = group.bed.password(&group.scene, "demo", "client").await?;
        client
            .env("REDISCLI_AUTH", password)
            .args(["--tls", "--insecure", "-p", "6380"]);
    }
    client.args([
        "-h", &master.ip, "-r", "10000", "-i", "0.05", "INCR", "count",
    ]);
    let client = client.stdout(Stdio::piped()).kill_on_drop(true).spawn()?;
    patiently("the client writes", SETTLE, async || {
        ensure!(count(group).await? > before);
        Ok(())
    })
    .await?;
    Ok(client)
}

async fn last_acknowledged(mut client: Child) -> Result<u64> {
    // The pod's address may vanish before the client sees the connection close.
    client.start_kill().ok();
    let output = timeout(SETTLE, client.wait_with_output()).await??;
    let text = String::from_utf8(output.stdout)?;
    let last = text.lines().rev().find_map(|line| line.parse().ok());
    last.context("no write was acknowledged")
}

async fn count(group: &Group<'_>) -> Result<u64> {
    let reply = plugin(group, "cli demo -- GET count").await?;
    Ok(reply.trim().parse().unwrap_or(0))
}

/// Waits for the restore, and checks that it has every acknowledged write and knows that.
async fn is_back(group: &Group<'_>, acknowledged: u64) -> Result<()> {
    group
        .says(
            &["Restored=True AsWanted: restored from backup"],
            2 * SETTLE,
        )
        .await?;
    group.scene.ready("demo", SETTLE).await?;
    let (restored, said) = (count(group).await?, group.said().await?);
    ensure!(
        restored >= acknowledged,
        "{restored} of {acknowledged} writes are back: {said}"
    );
    for omission in ["missing", "are lost", "left out"] {
        ensure!(!said.contains(omission), "{said}");
    }
    Ok(())
}

async fn kubectl(group: &Group<'_>, line: &str) -> Result<String> {
    let words = ["-n", &group.scene.namespace]
        .into_iter()
        .chain(line.split(' '));
    group.bed.kubectl(&words.collect::<Vec<_>>()).await
}

async fn has_no_pods(group: &Group<'_>, selector: &str) -> Result<()> {
    patiently("the pods are gone", SETTLE, async || {
        let left = kubectl(group, &format!("get pods -o name -l {selector}")).await?;
        ensure!(left.trim().is_empty(), "{left}");
        Ok(())
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn the_same_manifest_brings_back_every_write_of_a_deleted_namespace() -> Result<()> {
    let bed = Bed::get().await?;
    let s3 = S3::in_cluster(bed.cluster()).await?;
    let (bed, s3) = (&bed, &s3);
    let runs = [REDIS_7_2, REDIS_8_8, VALKEY_9_1].map(|server| async move {
        Box::pin(lose_three_times(bed, s3, server))
            .await
            .context(server.name)
    });
    try_join_all(runs).await.map(drop)
}

async fn lose_three_times(bed: &Bed, s3: &S3, server: Server) -> Result<()> {
    let name = format!("recovery-{}", server.name.replace('.', "-"));
    let mut spec =
        small(&json!({ "store": s3.store(&name), "continuous": {}, "restoreWhenEmpty": true }));
    spec["pipeline"]["image"] = server.image.into();
    (spec["auth"], spec["tls"]) = (json!({}), json!({}));
    let group = begin(bed, &name, &S3::secret()).await?;
    group.change(&spec).await?;
    group.says(&PROTECTED, 2 * SETTLE).await?;
    for _ in 0..3 {
        let client = start_counting(&group, true).await?;
        kubectl(&group, &format!("delete namespace {name} --timeout=3m")).await?;
        let acknowledged = last_acknowledged(client).await?;
        figure(&format!("acknowledged by {}", server.name), acknowledged);
        bed.scene(&name).await?.apply(&S3::secret()).await?;
        group.change(&spec).await?;
        is_back(&group, acknowledged).await?;
    }
    group.says(&PROTECTED, SETTLE).await?;
    listed(&group, "backups demo", |it| it.recoverable.len() == 1).await?;
    group.end().await
}

#[tokio::test(flavor = "multi_thread")]
async fn two_data_pods_leave_no_gap_and_return_from_the_store_when_both_are_lost() -> Result<()> {
    let bed = Bed::get().await?;
    let group = begin(&bed, "recovery-pair", CLAIM).await?;
    let backup =
        json!({ "store": { "claimName": "backups" }, "continuous": {}, "restoreWhenEmpty": true });
    group.change(&small(&backup)).await?;
    group.says(&PROTECTED, 2 * SETTLE).await?;
    let writer = group.writes_by_sentinel(20).await?;
    for blow in [Blow::Deletion, Blow::Loss] {
        blow.move_master(&group, &group.settled().await?.name)
            .await?;
    }
    writer.stop().await?;

    plugin(&group, "cli demo -- SET count 42").await?;
    // A flush of an empty database shows when the archiver has stored all earlier writes.
    plugin(&group, "cli demo -- -n 9 FLUSHDB").await?;
    listed(&group, "backups demo", |it| {
        it.flushes.len() == 1 && it.recoverable.len() == 1
    })
    .await?;
    // A force-deleted server runs long enough to give its successor a full sync.
    for pod in group.data().await? {
        bed.freeze_server(&group.scene, &pod.name).await?;
    }
    kubectl(
        &group,
        "delete pods -l kubernetes.lol/component=pipeline --force --grace-period=0",
    )
    .await?;
    group
        .says(
            &["Restored=True AsWanted: restored from backup"],
            2 * SETTLE,
        )
        .await?;
    group.settled().await?;
    ensure!(count(&group).await? == 42);
    group.says(&PROTECTED, SETTLE).await?;
    listed(&group, "backups demo --all", |it| {
        it.recoverable.len() == 1 && it.backups.len() == 1
    })
    .await?;
    group.end().await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hibernated_archive_is_complete_and_an_outdated_bootstrap_is_held() -> Result<()> {
    let bed = Bed::get().await?;
    let group = begin(&bed, "recovery-held", CLAIM).await?;
    let store = |path: &str| json!({ "claimName": "backups", "path": path });
    let mut spec = small(&json!({ "store": store("first") }));
    group.change(&spec).await?;
    group.says(&["BackedUp=True"], 2 * SETTLE).await?;
    group.delete().await?;

    spec = small(&json!({ "store": store("second"), "continuous": {} }));
    spec["bootstrap"] = json!({ "store": store("first") });
    spec["pipeline"]["storage"] = volumes("64Mi");
    group.change(&spec).await?;
    group.says(&PROTECTED, 2 * SETTLE).await?;
    let client = start_counting(&group, false).await?;
    plugin(&group, "hibernate demo").await?;
    has_no_pods(&group, "kubernetes.lol/task=archive").await?;
    let acknowledged = last_acknowledged(client).await?;
    kubectl(
        &group,
        "delete pipeline.kubernetes.lol demo --cascade=foreground",
    )
    .await?;
    kubectl(&group, "delete pvc -l kubernetes.lol/pipeline=demo").await?;

    group.change(&spec).await?;
    group
        .says(&["Restored=False ExistingData", "restoreWhenEmpty"], SETTLE)
        .await?;
    group
        .patch(&json!({ "backup": { "restoreWhenEmpty": true } }))
        .await?;
    is_back(&group, acknowledged).await?;
    group.says(&PROTECTED, SETTLE).await?;
    group.end().await
}

#[tokio::test(flavor = "multi_thread")]
async fn retained_volumes_continue_the_store_unless_they_are_outdated() -> Result<()> {
    let bed = Bed::get().await?;
    let group = begin(&bed, "recovery-kept", CLAIM).await?;
    let backup =
        json!({ "store": { "claimName": "backups" }, "continuous": {}, "restoreWhenEmpty": true });
    let mut spec = small(&backup);
    spec["pipeline"]["storage"] = volumes("64Mi");
    // The second group finds the volumes of the first. The third has none, and so leaves them behind.
    for (spec, restored, before) in [
        (&spec, "has no backups", 0),
        (&spec, "already have data", 1),
        (&small(&backup), "restored from backup", 2),
    ] {
        group.change(spec).await?;
        group.says(&[restored], 2 * SETTLE).await?;
        group.says(&PROTECTED, SETTLE).await?;
        ensure!(count(&group).await? == before);
        plugin(&group, "cli demo -- INCR count").await?;
        group.delete().await?;
        has_no_pods(&group, "kubernetes.lol/pipeline=demo").await?;
        if before == 1 {
            // A group refuses to ignore PVCs that have its label.
            let unlabel = [
                "label",
                "pvc",
                "--all",
                "kubernetes.lol/pipeline-",
                "-n",
                &group.scene.namespace,
            ];
            bed.kubectl(&unlabel).await?;
        }
    }
    group.change(&spec).await?;
    group
        .says(&["Restored=False ExistingData", "forks/"], 2 * SETTLE)
        .await?;
    ensure!(count(&group).await? == 2);
    group.end().await
}

/// Prefers `node`, and avoids the one that the store runs on.
fn placed_on(node: &str) -> Value {
    let term = |operator: &str, node: &str| {
        let host =
            json!({ "key": "kubernetes.io/hostname", "operator": operator, "values": [node] });
        json!({ "matchExpressions": [host] })
    };
    json!({ "spec": { "affinity": { "nodeAffinity": {
        "requiredDuringSchedulingIgnoredDuringExecution": { "nodeSelectorTerms": [term("NotIn", CLIENTS)] },
        "preferredDuringSchedulingIgnoredDuringExecution": [{ "weight": 100, "preference": term("In", node) }],
    } } } })
}

#[tokio::test(flavor = "multi_thread")]
async fn backups_and_the_archive_continue_while_their_node_stays_cut_off() -> Result<()> {
    let bed = Bed::alone().await?;
    let s3 = S3::in_cluster(bed.cluster()).await?;
    let operator = bed
        .leading_operator()
        .await?
        .spec
        .and_then(|it| it.node_name);
    let node = if operator.as_deref() == Some("node-2") {
        "node-3"
    } else {
        "node-2"
    };
    let group = begin(&bed, "recovery-node", &S3::secret()).await?;
    let backup =
        json!({ "store": s3.store("shop"), "continuous": {}, "podTemplate": placed_on(node) });
    group.change(&json!({ "backup": backup })).await?;
    group.settled().await?;
    group.says(&PROTECTED, SETTLE).await?;
    // The delay keeps a backup running until its node is cut off.
    group
        .patch(&json!({ "pipeline": { "customConfig": ["repl-diskless-sync-delay 15"] } }))
        .await?;
    group
        .has_setting(("repl-diskless-sync-delay", "15"))
        .await?;
    kubectl(&group, "create job stranded --from=cronjob/backup-demo").await?;
    let on_node = format!(
        "get pods -o name -l kubernetes.lol/task --field-selector status.phase=Running,spec.nodeName={node}"
    );
    patiently("both movers run on the node", SETTLE, async || {
        let pods = kubectl(&group, &on_node).await?;
        ensure!(
            pods.contains("stranded") && pods.contains("archive"),
            "{pods}"
        );
        Ok(())
    })
    .await?;

    bed.cut(node).await?;
    let outcome = Box::pin(continues(&group, &on_node)).await;
    bed.heal(node).await?;
    outcome?;
    group.settled().await?;
    group.end().await
}

async fn continues(group: &Group<'_>, on_node: &str) -> Result<()> {
    let cut = Timestamp::now();
    patiently("the movers have left the node", SETTLE, async || {
        let pods = kubectl(group, on_node).await?;
        ensure!(pods.trim().is_empty(), "{pods}");
        Ok(())
    })
    .await?;
    figure(
        "seconds until the movers had left",
        Timestamp::now().duration_since(cut).as_secs(),
    );
    kubectl(
        group,
        "wait job/stranded --for=condition=Complete --timeout=3m",
    )
    .await?;
    plugin(group, "cli demo -- FLUSHALL").await?;
    listed(group, "backups demo", |it| {
        it.backups.first().is_some_and(|it| it.time.0 > cut)
            && it.flushes.len() == 1
            && it.recoverable.len() == 1
    })
    .await?;
    group.says(&PROTECTED, SETTLE).await
}
