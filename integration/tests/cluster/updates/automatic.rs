//! Automatic updates of several groups, after a change of the operator's images.

use std::collections::BTreeSet;

use anyhow::{Context as _, Result, ensure};
use futures::{FutureExt as _, future::try_join_all};
use integration::{cluster::operator, scene::patiently};
use jiff::{Timestamp, tz::Offset};
use kube::ResourceExt as _;
use pipeline_model::api::image::OPERATOR;
use serde_json::{Value, json};

use crate::{
    bed::{Bed, SETTLE},
    support::{
        Group, TOLD,
        diagnosis::{diagnosed, step},
        nothing_lost,
    },
};

/// A patch release of the default server that no node has.
const BROKEN: &str = "docker.io/library/redis:7.2.999";

#[tokio::test(flavor = "multi_thread")]
async fn groups_update_one_at_a_time_and_a_broken_patch_stops_at_one_replica() -> Result<()> {
    let bed = Bed::alone().await?;
    let outcome = Box::pin(with_four_groups(&bed)).await;
    // Applying the manifest would leave the added variables in place.
    let original = format!("DUKE_IMAGE={OPERATOR}");
    let restored = configure(
        &bed,
        &[&original, "PATCH_IMAGES-", "UPDATE_SETTLE_SECONDS-"],
    )
    .await;
    outcome.and(restored)
}

async fn with_four_groups(bed: &Bed) -> Result<()> {
    let (open, closed) = (spec(-1), spec(6));
    let creations = [
        ("auto-a", &open),
        ("auto-b", &open),
        ("auto-c", &open),
        ("auto-d", &closed),
    ]
    .map(|(namespace, spec)| Group::whole(bed, namespace, spec));
    let groups = step("create four groups", try_join_all(creations)).await?;
    let mut steps = update(bed, &groups, &open).boxed_local();
    for group in &groups {
        steps = diagnosed(bed, &group.scene, steps);
    }
    steps.await?;
    for group in groups {
        group.end().await?;
    }
    Ok(())
}

/// The last group's window is closed until it gets the spec `open`.
async fn update(bed: &Bed, groups: &[Group<'_>], open: &Value) -> Result<()> {
    let mut writers = Vec::new();
    for group in groups {
        group.has_master(SETTLE).await?;
        writers.push(group.writes_by_sentinel(20).await?);
    }
    let (original, late) = (pods(groups).await?, pods(&groups[3..]).await?);

    step("upgrade, and change the leader", upgrade(bed, groups)).await?;
    for count in 1..=3 {
        step("the next group updates", completed(&groups[..3], count)).await?;
    }
    step("the fourth waits for its window", async {
        groups[3].says(&["waiting for the window"], TOLD).await?;
        ensure!(pods(&groups[3..]).await? == late, "it did not wait");
        groups[3].change(open).await?;
        completed(&groups[3..], 1).await
    })
    .await?;
    ensure!(
        pods(groups).await?.is_disjoint(&original),
        "old pods remain"
    );
    took_turns(groups).await?;

    step("a broken patch release", broken_patch(bed, groups)).await?;
    for writer in writers {
        let report = writer.stop().await?;
        ensure!(report.acknowledged > 0, "{report:?}");
        nothing_lost("a writer", &report)?;
    }
    Ok(())
}

/// A spec whose daily window opens so many hours from now. The operator's image has no time zone files.
fn spec(hours: i8) -> Value {
    let tokyo = Offset::constant(9).to_datetime(Timestamp::now());
    let schedule = format!("0 {} * * *", (tokyo.hour() + hours).rem_euclid(24));
    let window = json!({ "schedule": schedule, "timeZone": "Asia/Tokyo" });
    json!({ "pipeline": { "replicas": 2 }, "maintenance": { "autoUpdate": true, "window": window } })
}

/// Changes the operator's environment, and waits until only new pods run.
pub(crate) async fn configure(bed: &Bed, variables: &[&str]) -> Result<()> {
    let (name, namespace) = operator::DEPLOYMENT;
    let deployment = format!("deployment/{name}");
    let set = ["set", "env", &deployment, "-n", namespace];
    bed.kubectl(&[&set[..], variables].concat()).await?;
    let status = ["rollout", "status", &deployment, "-n", namespace];
    bed.kubectl(&[&status[..], &["--timeout=3m"]].concat())
        .await?;
    bed.scale_operator(operator::REPLICAS).await?;
    bed.operator_leads().await
}

async fn upgrade(bed: &Bed, groups: &[Group<'_>]) -> Result<()> {
    // Another spelling of the same image changes every pod template, and needs no second build.
    let image = format!("DUKE_IMAGE={}", OPERATOR.trim_start_matches("docker.io/"));
    configure(bed, &[&image, "UPDATE_SETTLE_SECONDS=10"]).await?;
    patiently("an update is running", SETTLE, async || {
        let all = reasons(groups).await?;
        ensure!(all.iter().any(|it| it == "Updating"), "{all:?}");
        Ok(())
    })
    .await?;
    let leader = bed.leading_operator().await?.name_any();
    bed.kubectl(&["delete", "pod", &leader, "-n", operator::DEPLOYMENT.1])
        .await
        .map(drop)
}

/// Waits until `count` groups are updated. They take their turns in any order.
async fn completed(groups: &[Group<'_>], count: usize) -> Result<()> {
    patiently("an update is complete", 2 * SETTLE, async || {
        let all = reasons(groups).await?;
        let done = all.iter().filter(|it| *it == "UpdateCompleted").count();
        ensure!(done >= count, "{all:?}");
        Ok(())
    })
    .await
}

/// Checks that no group got a pod while another was getting its own.
async fn took_turns(groups: &[Group<'_>]) -> Result<()> {
    let mut periods = Vec::new();
    for group in groups {
        let path = "jsonpath={.items[*].metadata.creationTimestamp}";
        let words = ["get", "pods", "-n", &group.scene.namespace, "-o", path];
        let times = group.bed.kubectl(&words).await?;
        let times = times.split_whitespace().map(str::to_owned);
        periods.push(times.clone().min().zip(times.max()).context("no pods")?);
    }
    periods.sort();
    let is_serial = periods.windows(2).all(|pair| pair[0].1 < pair[1].0);
    ensure!(is_serial, "the updates overlap: {periods:?}");
    Ok(())
}

async fn broken_patch(bed: &Bed, groups: &[Group<'_>]) -> Result<()> {
    let before = pods(groups).await?;
    configure(bed, &[&format!("PATCH_IMAGES={BROKEN}")]).await?;
    let failed = patiently("one group fails and stops the others", SETTLE, async || {
        let all = reasons(groups).await?;
        let stopped = all.iter().filter(|it| *it == "UpdateStopped").count();
        let failed = all.iter().position(|it| it == "UpdateFailed");
        failed
            .filter(|_| stopped == 3)
            .with_context(|| format!("{all:?}"))
    })
    .await?;
    let failed = &groups[failed];
    bed.lease_is_renewed(4).await?;
    let replaced = before.difference(&pods(groups).await?).count();
    ensure!(replaced == 1, "{replaced} pods were replaced");
    let table = failed.plugin(&["fleet", "-A"]).await?;
    let culprit = format!("has failed in Pipeline {}/demo", failed.scene.namespace);
    ensure!(table.matches(&culprit).count() == 3, "{table}");
    failed.has_master(SETTLE).await
}

/// The reason of each group's condition `Maintained`.
async fn reasons(groups: &[Group<'_>]) -> Result<Vec<String>> {
    let mut all = Vec::new();
    for group in groups {
        let mut conditions = group.scene.view("demo").await?.conditions;
        let (_, reason, _) = conditions.remove("Maintained").unwrap_or_default();
        all.push(reason);
    }
    Ok(all)
}

/// The UIDs of the data pods and Dukes.
async fn pods(groups: &[Group<'_>]) -> Result<BTreeSet<String>> {
    let mut all = BTreeSet::new();
    for group in groups {
        let pods = [group.data().await?, group.dukes().await?].concat();
        all.extend(pods.into_iter().map(|pod| pod.uid));
    }
    Ok(all)
}
