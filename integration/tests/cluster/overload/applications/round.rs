//! Plays one round against a group and checks what must hold during and after it.

use std::{
    collections::BTreeSet,
    convert::Infallible,
    fs,
    path::PathBuf,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, bail, ensure};
use futures::future::join_all;
use integration::{
    client::{
        misbehave::{DATABASE, Misbehaviour, Outcomes},
        witness::{Report, Witness},
    },
    cluster::Profile,
    progress,
    scene::{PodView, patiently},
};
use tokio::time::{sleep, timeout};

use super::schedule::{Harm, Round};
use crate::{
    storage::snapshots::acknowledge_loss,
    support::{Group, SOME, figure, group::CLIENTS},
};

/// How long the applications run at least.
const LOAD: Duration = Duration::from_secs(4);
/// The same for those that kill servers: long enough to reach every pod in turn.
const KILLING_LOAD: Duration = Duration::from_secs(10);
/// How long they accompany a rolling update at most. An update may wait for them to end.
const UPDATE_LOAD: Duration = Duration::from_secs(20);
/// The timeout for the status to name a refusal, and for the group to recover. The operator backs off to a minute.
const PATIENCE: Duration = Duration::from_secs(75);
/// The space that a nearly full disk has left, in bytes.
const FREE: u64 = 2_000_000;
/// The start of each lasting refusal, and the reason that the status must give for it.
const REFUSALS: [(&str, &str); 3] = [
    ("OOM command", "MemoryFull"),
    ("MISCONF", "DiskFull"),
    ("max number of clients", "ConnectionsExhausted"),
];

/// Returns a summary of what the clients saw.
pub(super) async fn play(group: &Group<'_>, round: &Round, number: u32) -> Result<String> {
    let (address, set) = (group.host("pipeline", 6379), format!("witness:{number}"));
    let (servers, epoch) = (run_ids(group).await?, group.scene.view("demo").await?.epoch);
    let words = ["witness", &address, "--set", &set, "--stored", "filled:0"];
    let witness = Witness::start(group.bed.client_program(CLIENTS, &words)?).await?;
    let load_and_recovery = async {
        let outcomes = overload(group, round, number).await?;
        let has_accepted_loss = accept_loss_if_asked(group, round).await?;
        let recovered = recover(group, round).await;
        let master = recovered.with_context(|| format!("after {outcomes:?}"))?;
        anyhow::Ok((outcomes, master, has_accepted_loss))
    };
    let (outcomes, master, has_accepted_loss) = tokio::select! {
        result = Box::pin(load_and_recovery) => result?,
        Err(error) = watch_masters(group) => return Err(error),
    };
    let report = witness.stop().await?;
    let summary = format!(
        "{} writes, {} new epochs; witness {:?}; {outcomes:?}",
        report.acknowledged.len(),
        group.scene.view("demo").await?.epoch - epoch,
        report.errors,
    );
    let checks = async {
        check_stored(group, &master, &report).await?;
        if !has_accepted_loss {
            check_writes(group, &master, &set, &report, round.harm()).await?;
        }
        if round.harm() == Harm::Refusal && !round.updates {
            ensure!(run_ids(group).await? == servers, "a server was restarted");
        }
        Ok(())
    };
    checks.await.with_context(|| summary.clone())?;
    Ok(summary)
}

/// Runs the applications until the status has named whatever they make the master refuse.
async fn overload(group: &Group<'_>, round: &Round, number: u32) -> Result<Outcomes> {
    let ballast = if round.fills_disk {
        fill_disks(group).await?
    } else {
        Vec::new()
    };
    let address = group.host("pipeline", 6379);
    let mut command = group
        .bed
        .client_program(CLIENTS, &["misbehave", &address])?;
    command.args(round.applications.iter().map(ToString::to_string));
    let applications = Misbehaviour::start(command).await?;
    if round.updates {
        update(group, number).await?;
    }
    let kills = round.harm() == Harm::Kill && !round.updates;
    sleep(if kills { KILLING_LOAD } else { LOAD }).await;
    if let Some(reason) = round.certain_reason() {
        group.says(&["Degraded", reason], PATIENCE).await?;
    }
    if round.fills_disk {
        sentinel_clients_read(group).await?;
    }
    refusal_is_named(group).await?;
    let outcomes = applications.stop().await?;
    for pod in ballast {
        fs::remove_file(data_directory(group, &pod).await?.join("ballast"))?;
    }
    Ok(outcomes)
}

/// Starts a rolling update, and gives it time to replace every pod.
async fn update(group: &Group<'_>, number: u32) -> Result<()> {
    let old: Vec<String> = group.data().await?.into_iter().map(|it| it.uid).collect();
    group.roll("pipeline", number).await?;
    let start = Instant::now();
    while start.elapsed() < UPDATE_LOAD
        && group.data().await?.iter().any(|it| old.contains(&it.uid))
    {
        sleep(Duration::from_millis(500)).await;
    }
    Ok(())
}

/// Returns the pods whose data directory now has a file `ballast`.
async fn fill_disks(group: &Group<'_>) -> Result<Vec<String>> {
    let mut filled = Vec::new();
    for pod in group.data().await? {
        let directory = data_directory(group, &pod.name).await?;
        let disk = rustix::fs::statvfs(&directory)?;
        let size = (disk.f_bavail * disk.f_frsize).saturating_sub(FREE);
        ensure!(
            size < 100_000_000,
            "only a group with a small disk can fill it"
        );
        fs::write(directory.join("ballast"), vec![0; size.try_into()?])?;
        filled.push(pod.name);
    }
    Ok(filled)
}

async fn data_directory(group: &Group<'_>, pod: &str) -> Result<PathBuf> {
    let agent = group.bed.container(&group.scene, pod).await?.first.pid;
    Ok(format!("/proc/{agent}/root/data").into())
}

async fn sentinel_clients_read(group: &Group<'_>) -> Result<()> {
    let dukes = format!("redis://{}", group.host("duke", 26379));
    let cli = async |words: &[&str]| {
        let command = [&["redis-cli", "-e"][..], words].concat();
        group.bed.cluster().run_in_node(CLIENTS, &command).await
    };
    patiently("a Sentinel client reads", PATIENCE, async || {
        let query = [
            "-u",
            &dukes,
            "SENTINEL",
            "get-master-addr-by-name",
            "mymaster",
        ];
        let address = cli(&query).await?;
        let master = address.lines().next().filter(|ip| !ip.is_empty());
        let master = master.context("the Dukes name no master")?;
        let exists = cli(&["-h", master, "EXISTS", "filled:0"]).await?;
        ensure!(exists.trim() == "1", "{master} replied {exists}");
        Ok(())
    })
    .await
}

/// Waits until the master does not refuse a new client's write, or the status gives the reason.
async fn refusal_is_named(group: &Group<'_>) -> Result<()> {
    patiently("the status names the refusal", PATIENCE, async || {
        let view = group.scene.view("demo").await?;
        let reply = write(group, &view.master).await;
        let reply = reply.unwrap_or_else(|error| format!("{error:#}"));
        let refusal = REFUSALS.iter().find(|(error, _)| reply.contains(error));
        let is_named = |reason: &str| view.conditions.values().any(|it| it.1 == reason);
        if refusal.is_some_and(|(_, reason)| !is_named(reason)) {
            bail!("{reply}; {}", group.said().await?);
        }
        Ok(())
    })
    .await
}

async fn write(group: &Group<'_>, pod: &str) -> Result<String> {
    group.scene.redis(pod, &["SET", "probe", "1"]).await
}

/// After two crashes in a row, a synchronous group cannot prove that it has every write, and waits for a user.
/// Chooses the best copy then. Returns whether writes may be lost, because no replica has survived.
async fn accept_loss_if_asked(group: &Group<'_>, round: &Round) -> Result<bool> {
    if round.harm() != Harm::Kill || !group.is_synchronous().await? {
        return Ok(false);
    }
    let within = recovery_timeout(round)?;
    let question = patiently("the group has a master, or asks", within, async || {
        let mut view = group.scene.view("demo").await?;
        let condition = view.conditions.remove("MasterAvailable");
        let (holds, reason, message) = condition.context("no condition")?;
        if reason == "NeedsDecision" {
            return Ok(Some(message));
        }
        // The status can be older than the last crash.
        let role = group.scene.redis(&view.master, &["ROLE"]).await?;
        ensure!(holds == "True" && role.starts_with("master"), "{message}");
        Ok(None)
    });
    let Some(question) = question.await? else {
        return Ok(false);
    };
    let described = |text: &str| {
        let copy = question.rsplit("; ").find(|it| it.contains(text))?;
        let mut words = copy.split([' ', ':']);
        words.find(|it| it.starts_with("pipeline-demo-"))
    };
    let survivor = described("in sync until");
    let pod = survivor.or_else(|| described("the last master"));
    let pod = pod.with_context(|| question.clone())?;
    figure(
        &format!("{round}: the group asked, and continues with"),
        pod,
    );
    let answer = format!("kubernetes.lol/accept-data-loss={pod}");
    let namespace = &group.scene.namespace;
    let words = ["-n", namespace, "annotate", "pipeline/demo", &answer];
    group.bed.kubectl(&words).await?;
    Ok(survivor.is_none())
}

/// An OOM-killed container returns only after the kubelet's back-off.
fn recovery_timeout(round: &Round) -> Result<Duration> {
    Ok(match round.harm() {
        Harm::Kill => PATIENCE + Profile::from_environment()?.longest_back_off(),
        Harm::Refusal | Harm::Stall => PATIENCE,
    })
}

/// Deletes the applications' keys, as their owners would, and waits until the group is `Ready` and accepts writes.
async fn recover(group: &Group<'_>, round: &Round) -> Result<PodView> {
    let scene = &group.scene;
    let within = recovery_timeout(round)?;
    let recovered = patiently("the group recovers", within, async || {
        let master = scene.view("demo").await?.master;
        ensure!(!master.is_empty(), "there is no master");
        // With `-n`, redis-cli flushes database 0 if a busy server has refused its SELECT.
        let flush = "redis.call('SELECT', ARGV[1]) return redis.call('FLUSHDB')";
        scene
            .redis(&master, &["EVAL", flush, "0", DATABASE])
            .await?;
        let reply = write(group, &master).await?;
        ensure!(reply == "OK", "{reply}");
        // Without an AOF, crashes in a row end in a start from a snapshot.
        let lost = scene.view("demo").await?.conditions.remove("DataLost");
        let is_rolled_back = lost.is_some_and(|(holds, _, why)| {
            holds == "True" && why.contains("stopped without saving")
        });
        if is_rolled_back && round.harm() == Harm::Kill {
            acknowledge_loss(group).await?;
        }
        scene.settled("demo", 3, Duration::ZERO).await
    });
    match recovered.await {
        Ok(master) => Ok(master),
        Err(error) => Err(error.context(group.said().await?)),
    }
}

/// Fails once two pods are labelled master, or two servers keep reporting that role. Both do briefly in a switchover, while
/// the old master's writes are paused.
async fn watch_masters(group: &Group<'_>) -> Result<Infallible> {
    const PERIOD: Duration = Duration::from_millis(750);
    let is_master = async |pod: &PodView| {
        let role = timeout(PERIOD, group.scene.redis(&pod.name, &["ROLE"])).await;
        matches!(role, Ok(Ok(role)) if role.starts_with("master"))
    };
    let mut in_a_row = 0;
    loop {
        let pods = group.data().await?;
        let labelled = pods.iter().filter(|pod| pod.role == "master").count();
        ensure!(labelled <= 1, "several pods are labelled master: {pods:?}");
        let roles = join_all(pods.iter().map(is_master)).await;
        let masters = roles.iter().filter(|it| **it).count();
        in_a_row = if masters > 1 { in_a_row + 1 } else { 0 };
        ensure!(in_a_row < 4, "several servers are master: {roles:?}");
        sleep(PERIOD).await;
    }
}

async fn check_stored(group: &Group<'_>, master: &PodView, report: &Report) -> Result<()> {
    let stored = group.count(master, SOME).await?;
    ensure!(stored == SOME, "{stored} of {SOME} stored keys are left");
    let missed = report.missed_reads;
    ensure!(missed == 0, "{missed} reads found no stored key");
    ensure!(!report.acknowledged.is_empty(), "the witness never wrote");
    Ok(())
}

async fn check_writes(
    group: &Group<'_>,
    master: &PodView,
    set: &str,
    report: &Report,
    harm: Harm,
) -> Result<()> {
    let members = group.scene.redis(&master.name, &["SMEMBERS", set]).await?;
    let kept: BTreeSet<u64> = members.lines().map(str::parse).collect::<Result<_, _>>()?;
    let promised = match harm {
        Harm::Kill if !group.is_synchronous().await? => &report.confirmed,
        Harm::Refusal | Harm::Stall | Harm::Kill => &report.acknowledged,
    };
    let lost: Vec<_> = promised.iter().filter(|it| !kept.contains(it)).collect();
    ensure!(lost.is_empty(), "{} writes are lost: {lost:?}", lost.len());
    Ok(())
}

/// The IDs of the server processes, which change with each start.
async fn run_ids(group: &Group<'_>) -> Result<Vec<String>> {
    let mut ids = Vec::new();
    for pod in group.data().await? {
        let info = group.scene.redis(&pod.name, &["INFO", "server"]).await?;
        let id = info.lines().find(|line| line.starts_with("run_id:"));
        ids.push(id.context("INFO has no run_id")?.to_owned());
    }
    Ok(ids)
}

/// Prints the status and the end of each data pod's log.
pub(super) async fn print_diagnostics(group: &Group<'_>) {
    let namespace = &group.scene.namespace;
    let logs = [
        "logs",
        "--selector=kubernetes.lol/component=pipeline",
        "--container=pipeline",
        "--prefix",
        "--tail=60",
        "--namespace",
        namespace,
    ];
    for text in [group.said().await, group.bed.kubectl(&logs).await] {
        let text = text.unwrap_or_else(|error| format!("{error:#}"));
        for line in text.lines() {
            progress::say(&format!("{namespace}: {line:.400}"));
        }
    }
}
