//! What keeps a group from coming up is in its status, and gone after it was put right.

use std::time::Instant;

use anyhow::{Result, ensure};
use integration::scene::{PodView, patiently};
use kube::api::{DeleteParams, ListParams};
use serde_json::{Value, json};

use crate::{
    bed::{Bed, SETTLE},
    support::{Group, TOLD, figure, nothing_lost, with_config},
};

/// Something in the namespace that keeps pods from being made.
const QUOTA: &str = r#"
apiVersion: v1
kind: ResourceQuota
metadata: { name: narrow }
spec: { hard: { pods: "1" } }
"#;
/// The same.
const LIMITS: &str = r"
apiVersion: v1
kind: LimitRange
metadata: { name: wide }
spec: { limits: [{ type: Container, min: { memory: 8Gi } }] }
";

/// What is wrong, which words the status has for it, and what is right.
struct Case {
    name: &'static str,
    wrong: Value,
    /// An object that is there in the beginning: its text, kind and name.
    obstacle: Option<(&'static str, &'static str, &'static str)>,
    words: &'static [&'static str],
    right: Value,
}

fn nowhere() -> Value {
    json!({ "nodeAffinity": { "requiredDuringSchedulingIgnoredDuringExecution": {
        "nodeSelectorTerms": [{ "matchExpressions": [
            { "key": "kubernetes.io/hostname", "operator": "In", "values": ["node-99"] },
        ] }],
    } } })
}

fn cases() -> Vec<Case> {
    let missing = json!({ "pipeline": { "image": "docker.io/library/redis:no-such-tag" } });
    let spelling = with_config(&["maxmemory 1Gi"]);
    let unknown = with_config(&["no-such-directive yes"]);
    let case = |name, wrong, words| Case {
        name,
        wrong,
        obstacle: None,
        words,
        right: json!({}),
    };
    vec![
        Case {
            obstacle: Some((QUOTA, "ResourceQuota", "narrow")),
            ..case("quota", json!({}), &["quota"][..])
        },
        Case {
            obstacle: Some((LIMITS, "LimitRange", "wide")),
            ..case("limits", json!({}), &["minimum memory"][..])
        },
        case("image", missing, &["no-such-tag"]),
        case("affinity", nowhere(), &["affinity"]),
        Case {
            right: with_config(&["maxmemory 1gb"]),
            ..case("spelling", spelling, &["maxmemory", "1Gi"][..])
        },
        case("unknown", unknown, &["no-such-directive"]),
    ]
}

/// Applies an obstacle. The API server lets everything pass a quota until its controller has written the status.
async fn obstruct(group: &Group<'_>, obstacle: &str) -> Result<()> {
    group.scene.apply(obstacle).await?;
    let quotas = group.scene.kind("", "v1", "ResourceQuota").await?;
    patiently("quotas are enforced", SETTLE, async || {
        for quota in quotas.list(&ListParams::default()).await? {
            let status = &quota.data["status"];
            ensure!(status["used"].is_object(), "the status is {status}");
        }
        Ok(())
    })
    .await
}

/// The cause is there from the beginning, is told of, and put right.
async fn told_and_mended(bed: &Bed, case: &Case) -> Result<()> {
    let scene = bed.scene(&format!("reason-{}", case.name)).await?;
    let group = Group::of(bed, scene);
    if let Some((text, ..)) = case.obstacle {
        obstruct(&group, text).await?;
    }
    let begun = Instant::now();
    match group.change(&case.wrong).await {
        Ok(()) => group.says(case.words, TOLD).await?,
        // What can be refused at once need not be told later.
        Err(refusal) => {
            let said = format!("{refusal:#}");
            let missing = case.words.iter().find(|word| !said.contains(**word));
            ensure!(missing.is_none(), "{missing:?} is missing: {said}");
        }
    }
    let told = begun.elapsed();
    let begun = Instant::now();
    if let Some((_, kind, name)) = case.obstacle {
        let api = group.scene.kind("", "v1", kind).await?;
        api.delete(name, &DeleteParams::default()).await?;
    }
    group.change(&case.right).await?;
    let mended = group.scene.ready("demo", SETTLE).await;
    let took = begun.elapsed();
    figure(
        &format!("reason {}: told, mended, ms", case.name),
        format!("{} {}", told.as_millis(), took.as_millis()),
    );
    mended?;
    group.end().await
}

/// The cause comes with a change of a group that is up.
async fn told_on_a_running_group(bed: &Bed) -> Result<()> {
    let group = Group::whole(bed, "reason-duke-image", &json!({})).await?;
    let writer = group.writes_by_sentinel(50).await?;
    let image = "docker.io/pipelineoperator/pipelineoperator:no-such-tag";
    group.change(&json!({ "duke": { "image": image } })).await?;
    group.says(&["no-such-tag"], TOLD).await?;
    let begun = Instant::now();
    group.change(&json!({})).await?;
    patiently("the group is Ready", SETTLE, async || {
        let view = group.scene.view("demo").await?;
        ensure!(
            view.phase == "Ready" && view.observed_generation == view.generation,
            "{view:?}"
        );
        Ok(())
    })
    .await?;
    figure("reason Duke image: mended, ms", begun.elapsed().as_millis());
    nothing_lost("a Sentinel client", &writer.stop().await?)?;
    group.end().await
}

/// Tells of those cases, one after the other.
async fn told_each(names: &[&str]) -> Result<()> {
    let bed = Bed::alone().await?;
    let mut wrong = Vec::new();
    for case in cases().iter().filter(|case| names.contains(&case.name)) {
        let told = told_and_mended(&bed, case).await;
        wrong.extend(told.err().map(|error| format!("{}: {error:#}", case.name)));
    }
    ensure!(wrong.is_empty(), "{}", wrong.join("\n"));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn what_keeps_a_new_group_from_coming_up_is_told_and_mended() -> Result<()> {
    told_each(&["quota", "image", "unknown"]).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "told in the long form"]
async fn what_else_keeps_a_new_group_from_coming_up_is_told_and_mended() -> Result<()> {
    told_each(&["limits", "affinity", "spelling"]).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_bad_image_of_the_dukes_is_told_on_a_running_group() -> Result<()> {
    told_on_a_running_group(&Bed::alone().await?).await
}

/// The quota would admit no successor, so the rolling update removes no pod until there is room.
#[tokio::test(flavor = "multi_thread")]
async fn a_quota_that_stops_a_roll_is_told_and_costs_no_write() -> Result<()> {
    let bed = Bed::alone().await?;
    let group = Group::whole(&bed, "reason-roll", &json!({})).await?;
    let writer = group.writes_by_sentinel(50).await?;
    let pods = async || anyhow::Ok([group.data().await?, group.dukes().await?].concat());
    let before = pods().await?;
    obstruct(&group, QUOTA).await?;
    let resources = json!({ "requests": { "cpu": "11m", "memory": "33Mi" } });
    let data = json!({ "resources": resources, "storage": { "size": "64Mi" } });
    group
        .change(&json!({ "pipeline": data, "duke": { "resources": resources } }))
        .await?;
    group.says(&["ResourceQuota narrow"], TOLD).await?;
    bed.window().await?;
    let is_new = |pod: &PodView| before.iter().all(|old| old.uid != pod.uid);
    let left = pods().await?.iter().filter(|it| !is_new(it)).count();
    ensure!(left == before.len(), "{left} pods are left");
    let quotas = group.scene.kind("", "v1", "ResourceQuota").await?;
    quotas.delete("narrow", &DeleteParams::default()).await?;
    group.settled().await?;
    ensure!(
        group.data().await?.iter().all(is_new),
        "the roll is not over"
    );
    nothing_lost("a Sentinel client", &writer.stop().await?)?;
    group.end().await
}
