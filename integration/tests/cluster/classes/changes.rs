//! Twenty groups under writers, while their class is changed, broken, deleted and applied again.

use std::collections::BTreeSet;

use anyhow::{Result, ensure};
use futures::FutureExt as _;
use integration::{
    client::run::Writer,
    scene::patiently,
    servers::{REDIS_7_2, REDIS_8_0},
};
use kube::api::ListParams;
use serde_json::{Value, json};

use super::{Team, one_pod};
use crate::{
    bed::{Bed, SETTLE},
    support::{
        diagnosis::step,
        group::{CLIENTS, start_writer},
        nothing_lost,
    },
    updates::automatic::configure,
};

const GROUPS: usize = 20;
const AT_ONCE: usize = 4;
const RAISED: &str = "192Mi";
/// An image that no node has.
const BROKEN: &str = "docker.io/library/redis:8.0.999";

#[tokio::test(flavor = "multi_thread")]
async fn twenty_groups_follow_their_class_and_survive_a_broken_or_deleted_one() -> Result<()> {
    let bed = Bed::alone().await?;
    let team = Team::new(&bed, "fleet").await?;
    let outcome = team.run(under_writers(&team).boxed_local()).await;
    let original = ["MAX_CONCURRENT_UPDATES-", "UPDATE_SETTLE_SECONDS-"];
    let restored = configure(&bed, &original).await;
    outcome.and(restored)
}

fn names() -> impl Iterator<Item = String> {
    (0..GROUPS).map(|it| format!("group{it}"))
}

fn class(image: &str, memory: &str) -> Value {
    let mut defaults = one_pod(memory);
    defaults["pipeline"]["image"] = json!(image);
    json!({ "defaults": defaults })
}

async fn under_writers(team: &Team<'_>) -> Result<()> {
    let at_once = format!("MAX_CONCURRENT_UPDATES={AT_ONCE}");
    let pacing = [at_once.as_str(), "UPDATE_SETTLE_SECONDS=10"];
    step("pace the updates", configure(team.bed, &pacing)).await?;
    let writers = step("create the groups", create(team)).await?;

    let raised = class(REDIS_8_0.image, RAISED);
    team.apply_class(&raised).await?;
    for count in (AT_ONCE..=GROUPS).step_by(AT_ONCE) {
        step("further groups update", updated(team, count)).await?;
    }
    step("all have the image and memory", are_raised(team)).await?;

    let before = pods(team).await?;
    step("a broken image stops", break_image(team, &before)).await?;
    step("the former class heals", async {
        team.apply_class(&raised).await?;
        are_raised(team).await?;
        are_unchanged(team, &before).await
    })
    .await?;
    step("delete the class and apply it again", async {
        team.delete_class().await?;
        for name in names() {
            team.reports(&name, &["does not exist"]).await?;
        }
        are_unchanged(team, &before).await?;
        team.apply_class(&raised).await?;
        are_raised(team).await?;
        are_unchanged(team, &before).await
    })
    .await?;

    for (name, writer) in names().zip(writers) {
        let report = writer.stop().await?;
        ensure!(report.acknowledged > 0, "{name}: {report:?}");
        nothing_lost(&name, &report)?;
    }
    Ok(())
}

/// Creates the groups, and starts a writer for each.
async fn create(team: &Team<'_>) -> Result<Vec<Writer>> {
    team.apply_class(&class(REDIS_7_2.image, "128Mi")).await?;
    for name in names() {
        team.join(&name).await?;
    }
    let mut writers = Vec::new();
    for name in names() {
        team.has_pods(&name, [1, 0]).await?;
        let password = team.binding(&name, "password").await?;
        let namespace = &team.scene.namespace;
        let address = format!("pipeline-{name}.{namespace}.svc.cluster.local:6379");
        let target = ["--address", &address, "--password", &password];
        let start = async || start_writer(team.bed, CLIENTS, &target, 10).await;
        writers.push(patiently("the Service takes writes", SETTLE, start).await?);
    }
    Ok(writers)
}

/// Waits until at least `count` groups have finished the update.
async fn updated(team: &Team<'_>, count: usize) -> Result<()> {
    patiently(
        &format!("{count} groups are updated"),
        2 * SETTLE,
        async || {
            let all = reasons(team).await?;
            ensure!(occurrences(&all, "UpdateCompleted") >= count, "{all:?}");
            Ok(())
        },
    )
    .await
}

async fn are_raised(team: &Team<'_>) -> Result<()> {
    team.counts(&[("current", GROUPS), ("waiting", 0)]).await?;
    for name in names() {
        team.has_pods(&name, [1, 0]).await?;
        team.has_memory(&name, RAISED).await?;
        let server = team.server(&name).await?;
        ensure!(server["image"] == REDIS_8_0.image, "{name}: {server}");
    }
    Ok(())
}

/// The first group borrows a pod that cannot start. No other group tries, and no pod that serves is replaced.
async fn break_image(team: &Team<'_>, before: &BTreeSet<String>) -> Result<()> {
    let mut broken = class(BROKEN, RAISED);
    broken["defaults"]["pipeline"]["imagePullPolicy"] = json!("Never");
    team.apply_class(&broken).await?;
    patiently("one group fails and stops the others", SETTLE, async || {
        let all = reasons(team).await?;
        let found = ["UpdateFailed", "UpdateStopped"].map(|it| occurrences(&all, it));
        ensure!(found == [1, GROUPS - 1], "{all:?}");
        let status = team.class_status().await?;
        ensure!(status["problem"].is_string(), "{status}");
        Ok(())
    })
    .await?;
    team.bed.lease_is_renewed(4).await?;
    let now = pods(team).await?;
    let is_contained = now.is_superset(before) && now.len() == GROUPS + 1;
    ensure!(is_contained, "{now:?} instead of {before:?}");
    Ok(())
}

/// Gives the operator time to act, and checks that no data pod was replaced or restarted.
async fn are_unchanged(team: &Team<'_>, before: &BTreeSet<String>) -> Result<()> {
    team.bed.lease_is_renewed(6).await?;
    let now = pods(team).await?;
    ensure!(now == *before, "{now:?} instead of {before:?}");
    Ok(())
}

/// The name, UID and restarts of each data pod.
async fn pods(team: &Team<'_>) -> Result<BTreeSet<String>> {
    let mut all = BTreeSet::new();
    for name in names() {
        for pod in team.scene.pods(&name, "pipeline").await? {
            all.insert(format!("{} {} {}", pod.name, pod.uid, pod.restarts));
        }
    }
    Ok(all)
}

/// The reasons of all conditions `Maintained`. One request, because the updates need the processors.
async fn reasons(team: &Team<'_>) -> Result<Vec<String>> {
    let all = team.scene.pipelines().list(&ListParams::default()).await?;
    let conditions = all
        .items
        .iter()
        .filter_map(|it| it.data["status"]["conditions"].as_array());
    let maintained = conditions.flatten().filter(|it| it["type"] == "Maintained");
    let found = maintained.filter_map(|it| it["reason"].as_str());
    Ok(found.map(str::to_owned).collect())
}

fn occurrences(all: &[String], reason: &str) -> usize {
    all.iter().filter(|it| *it == reason).count()
}
