//! Backups, restores and point-in-time recovery, with the commands of the guides.

use std::{fs, path::Path, process::Stdio};

use anyhow::{Context, Result, bail, ensure};
use integration::{
    cluster::operator,
    place, process,
    s3::{CREDENTIALS, S3},
    scene::patiently,
    servers::{REDIS_7_2, REDIS_8_8, Server, VALKEY_9_1},
};
use jiff::Timestamp;
use kube::ResourceExt as _;
use pipeline_model::api::{BackupStatus, label::ROTATE_PASSWORDS};
use serde_json::{Value, json};
use tokio::process::Command;

use self::data::{DESCRIBE, TYPED, cli, contents, populate};
use crate::{
    bed::{Bed, SETTLE},
    support::{Blow, Group, SOME, figure},
};

mod data;

/// The PVC `backups`.
pub(crate) const CLAIM: &str = "
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: backups }
spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 64Mi } } }
";
pub(crate) const PROTECTED: [&str; 2] = ["BackedUp=True", "Archiving=True"];

pub(super) async fn begin<'a>(bed: &'a Bed, namespace: &str, needed: &str) -> Result<Group<'a>> {
    let group = Group::of(bed, bed.scene(namespace).await?);
    group.scene.apply(needed).await?;
    Ok(group)
}

/// A spec with the fewest pods that can be archived.
pub(super) fn small(backup: &Value) -> Value {
    json!({ "pipeline": { "replicas": 2 }, "duke": { "replicas": 1 }, "backup": backup })
}

/// Runs the plugin. Its commands wait without a limit, so this catches hangs.
pub(crate) async fn plugin(group: &Group<'_>, line: &str) -> Result<String> {
    let words: Vec<&str> = line.split(' ').collect();
    let output = tokio::time::timeout(2 * SETTLE, Box::pin(group.plugin(&words))).await;
    output.with_context(|| format!("{line} hangs"))?
}

async fn fails_with(group: &Group<'_>, line: &str, expected: &str) -> Result<()> {
    match plugin(group, line).await {
        Ok(output) => bail!("{line} succeeded: {output}"),
        Err(error) if format!("{error:#}").contains(expected) => Ok(()),
        Err(error) => Err(error.context(format!("expected {expected}"))),
    }
}

/// Waits until the output of a `backups` command satisfies `holds`.
pub(crate) async fn listed(
    group: &Group<'_>,
    line: &str,
    holds: impl Fn(&BackupStatus) -> bool,
) -> Result<BackupStatus> {
    patiently("the listing is as expected", SETTLE, async || {
        let output = plugin(group, &format!("{line} -o json")).await?;
        let listing = serde_json::from_str(&output)?;
        ensure!(holds(&listing), "{output}");
        Ok(listing)
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn one_command_undoes_a_flush_after_two_failovers() -> Result<()> {
    let bed = Bed::get().await?;
    // The default tier also runs without conda-forge, and then uses a volume. So does a cluster whose nodes cannot run the S3 server.
    let has_s3 = place::on_path("micromamba", "micromamba").is_ok() && !bed.cluster().is_existing();
    let (store, needed, _server) = if has_s3 {
        let s3 = S3::in_cluster(bed.cluster()).await?;
        (s3.store("shop"), S3::secret(), Some(s3))
    } else {
        (json!({ "claimName": "backups" }), CLAIM.to_owned(), None)
    };
    let group = begin(&bed, "backup-flush", &needed).await?;
    group
        .change(&json!({ "backup": { "store": store, "continuous": {} } }))
        .await?;
    group.settled().await?;
    group.says(&PROTECTED, SETTLE).await?;
    populate(&group).await?;
    let writer = group.writes_by_sentinel(100).await?;
    for _ in 0..2 {
        let master = group.settled().await?.name;
        Blow::Kill.move_master(&group, &master).await?;
    }
    figure("acknowledged", writer.stop().await?.acknowledged);
    let before = contents(&group, "demo", "*").await?;
    cli(&group, "demo", &["FLUSHALL"]).await?;
    cli(&group, "demo", &["SET", "after", "the flush"]).await?;
    let listing = listed(&group, "backups demo", |it| it.flushes.len() == 1).await?;
    ensure!(
        listing.recoverable.len() == 1,
        "the archive has a gap: {listing:?}"
    );

    plugin(&group, "restore demo --before-flush").await?;
    let restored = contents(&group, "demo-restored", "*").await?;
    ensure!(restored == before, "{restored}\ninstead of\n{before}");
    ensure!(cli(&group, "demo", &["KEYS", "*"]).await? == "after");
    fails_with(&group, "restore demo --before-flush", "already exists").await?;
    group.end().await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_under_load_outlives_its_namespace_on_every_server() -> Result<()> {
    let bed = Bed::get().await?;
    let s3 = S3::in_cluster(bed.cluster()).await?;
    for server in [REDIS_7_2, REDIS_8_8, VALKEY_9_1] {
        Box::pin(lose_namespace(&bed, &s3, server))
            .await
            .context(server.name)?;
    }
    Ok(())
}

async fn lose_namespace(bed: &Bed, s3: &S3, server: Server) -> Result<()> {
    let name = format!("backup-{}", server.name.replace('.', "-"));
    let mut spec = small(&json!({ "store": s3.store(&name), "suspend": true }));
    spec["pipeline"]["image"] = server.image.into();
    let group = begin(bed, &name, &S3::secret()).await?;
    group.change(&spec).await?;
    group.settled().await?;
    populate(&group).await?;
    group.fill(SOME).await?;
    let before = contents(&group, "demo", TYPED).await?;
    let writer = group.writes_by_service(500).await?;
    let output = plugin(&group, "backup demo").await?;
    crate::support::nothing_lost("the writer", &writer.stop().await?)?;
    let listing = listed(&group, "backups", |it| it.backups.len() == 1).await?;
    let id = &listing.backups[0].id;
    ensure!(output.contains(id), "{output}");
    let scene = group.scene.clone();
    group.end().await?;
    scene.removed().await?;

    let group = begin(bed, &format!("{name}-new"), &S3::secret()).await?;
    let file = tempfile::NamedTempFile::new()?;
    let manifest = json!({ "kind": "Pipeline", "metadata": integration::scene::without_defaults("demo"), "spec": spec });
    fs::write(&file, manifest.to_string())?;
    plugin(&group, &format!("restore -f {}", file.path().display())).await?;
    let restored = contents(&group, "demo", TYPED).await?;
    ensure!(restored == before, "{restored}\ninstead of\n{before}");
    group.has_kept(SOME).await?;

    let dump = s3.download(&format!("{name}/base/{id}/dump.rdb")).await?;
    let loaded = load_in_plain_server(server, &dump).await?;
    ensure!(loaded == before, "{loaded}\ninstead of\n{before}");
    group.end().await
}

async fn load_in_plain_server(server: Server, dump: &Path) -> Result<String> {
    let folder = tempfile::tempdir()?;
    fs::copy(dump, folder.path().join("dump.rdb"))?;
    // Lua sorts by locale.
    let _server = Command::new(server.program("server").await?)
        .args(["--port", "0", "--unixsocket", "socket", "--save", ""])
        .env("LC_ALL", "C")
        .current_dir(&folder)
        .stdout(Stdio::null())
        .kill_on_drop(true)
        .spawn()?;
    patiently("the server loads the file", SETTLE, async || {
        let mut client = Command::new("redis-cli");
        client.args(["-e", "-s", "socket", "EVAL", DESCRIBE, "0", TYPED]);
        Ok(process::run(client.current_dir(&folder))
            .await?
            .trim()
            .to_owned())
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_secured_group_reports_mistakes_and_recovers_to_a_time() -> Result<()> {
    let bed = Bed::alone().await?;
    let s3 = S3::in_cluster(bed.cluster()).await?;
    let wrong = S3::secret()
        .replace("bucket", "wrong")
        .replace(CREDENTIALS[1].1, "guess");
    let group = begin(&bed, "backup-secured", &S3::secret()).await?;
    group.scene.apply(&wrong).await?;
    let mut spec = small(&json!({ "store": s3.store("shop"), "continuous": {} }));
    spec["auth"] = json!({});
    spec["tls"] = json!({ "clientAuth": "Require" });
    let clients = json!([{ "podSelector": { "matchLabels": { "app": "shop" } } }]);
    spec["networking"] = json!({ "networkPolicy": { "enabled": true, "clients": clients } });
    for (secret, expected) in [
        (
            "missing",
            ["BackedUp=False PodsStuck", "secret \"missing\" not found"],
        ),
        (
            "wrong",
            [
                "BackedUp=False StoreAccessDenied",
                "Archiving=False StoreAccessDenied",
            ],
        ),
        ("bucket", PROTECTED),
    ] {
        spec["backup"]["store"]["secretName"] = secret.into();
        group.change(&spec).await?;
        group.says(&expected, SETTLE).await?;
        group.scene.ready("demo", SETTLE).await?;
    }
    bed.enforcing(&group.scene, async || {
        Box::pin(recover_to_time(&group)).await
    })
    .await?;
    group.end().await
}

async fn recover_to_time(group: &Group<'_>) -> Result<()> {
    plugin(group, "rotate-passwords demo").await?;
    patiently("the rotation completes", SETTLE, async || {
        let pipeline = group.scene.pipelines().get("demo").await?;
        ensure!(!pipeline.annotations().contains_key(ROTATE_PASSWORDS));
        Ok(())
    })
    .await?;
    plugin(group, "switchover demo").await?;
    plugin(group, "backup demo").await?;
    populate(group).await?;
    let before = contents(group, "demo", "*").await?;
    // A flush of an empty database shows when the archiver has received all earlier writes.
    let mark = ["EVAL", "redis.call('SELECT', 9) redis.call('FLUSHDB')", "0"];
    cli(group, "demo", &mark).await?;
    listed(group, "backups demo", |it| it.flushes.len() == 1).await?;
    let time = Timestamp::now();
    cli(group, "demo", &["FLUSHALL"]).await?;
    listed(group, "backups demo --all", |it| it.flushes.len() == 2).await?;

    let early = "restore demo --into early --to-time 2020-01-01T00:00:00Z";
    fails_with(group, early, "is not recoverable").await?;
    ensure!(group.scene.pipelines().get_opt("early").await?.is_none());
    plugin(group, &format!("restore demo --to-time {time}")).await?;
    let restored = contents(group, "demo-restored", "*").await?;
    ensure!(restored == before, "{restored}\ninstead of\n{before}");
    group.bed.quiet(&group.scene).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_scheduled_backup_to_a_volume_needs_no_operator() -> Result<()> {
    let bed = Bed::alone().await?;
    let group = begin(&bed, "backup-volume", CLAIM).await?;
    let store = json!({ "claimName": "backups", "path": "shop" });
    group
        .change(&small(&json!({ "store": store, "schedule": "* * * * *" })))
        .await?;
    group.says(&["BackedUp=True"], SETTLE).await?;
    let mut id = String::new();
    bed.operator_stopped(async || {
        populate(&group).await?;
        group.fill(SOME).await?;
        let since = Timestamp::now();
        let is_new = |it: &BackupStatus| it.backups.first().is_some_and(|it| it.time.0 > since);
        id = listed(&group, "backups --all", is_new)
            .await?
            .backups
            .remove(0)
            .id;
        Ok(())
    })
    .await?;
    listed(&group, "backups", |it| {
        it.backups.iter().any(|it| it.id == id)
    })
    .await?;
    let before = contents(&group, "demo", "*").await?;
    group.delete().await?;

    let restore = |rdb: &str| {
        let bootstrap = json!({ "store": store, "rdb": rdb });
        json!({ "pipeline": { "replicas": 1 }, "duke": { "replicas": 1 }, "bootstrap": bootstrap })
    };
    group.change(&restore("owner.json")).await?;
    group
        .says(&["Restored=False ObjectDamaged"], SETTLE)
        .await?;
    group
        .change(&restore(&format!("base/{id}/dump.rdb")))
        .await?;
    group.has_kept(SOME).await?;
    ensure!(contents(&group, "demo", "*").await? == before);
    group
        .patch(&json!({ "backup": { "store": store } }))
        .await?;
    group
        .says(&["BackedUp=False StoreOwnedByOther"], SETTLE)
        .await?;
    group.end().await
}

#[tokio::test(flavor = "multi_thread")]
async fn an_operator_without_rights_for_jobs_still_serves_groups() -> Result<()> {
    let bed = Bed::alone().await?;
    let group = begin(&bed, "backup-rights", CLAIM).await?;
    let rename = async |from: &str, to: &str| {
        let role = operator::DEPLOYMENT.0;
        let edit = format!(
            "kubectl get clusterrole {role} -o json | sed 's/\"{from}\"/\"{to}\"/' | kubectl replace -f -"
        );
        bed.shell(&edit).await.map(drop)
    };
    let outcome = async {
        bed.operator_stopped(async || rename("batch", "withheld").await)
            .await?;
        group.change(&json!({})).await?;
        Blow::Kill
            .move_master(&group, &group.settled().await?.name)
            .await?;
        group
            .patch(&json!({ "backup": { "store": { "claimName": "backups" } } }))
            .await?;
        group
            .says(&["BackedUp=False Blocked", "RBAC"], SETTLE)
            .await
    };
    let outcome = Box::pin(outcome).await;
    rename("withheld", "batch").await?;
    outcome?;
    group.says(&["BackedUp=True"], SETTLE).await?;
    group.end().await
}
