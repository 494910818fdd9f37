//! Named steps with a timeout, and a record of the namespace when a test fails.

use std::{env, fs, time::Duration};

use anyhow::{Context as _, Result, anyhow};
use futures::{FutureExt as _, future::LocalBoxFuture};
use integration::{progress, scene::Scene};
use tokio::time::{Instant, timeout};

use super::figure;
use crate::bed::Bed;

/// The default timeout of a step, in seconds.
const STEP_SECONDS: u64 = 240;
/// Prints each object's phase and conditions.
const CONDITIONS: &str = r#"--output=jsonpath={range .items[*]}{.metadata.name} {.status.phase}{"\n"}{range .status.conditions[*]}
  {.type}={.status} {.reason}: {.message}{end}{"\n"}{end}"#;

/// Runs one step of a test, and prints how long it took.
pub(crate) fn step<'a, T: 'a>(
    what: &'a str,
    work: impl Future<Output = Result<T>> + 'a,
) -> LocalBoxFuture<'a, Result<T>> {
    let work = work.boxed_local();
    Box::pin(async move {
        let seconds = env::var("TESTBED_STEP_SECONDS").map_or(Ok(STEP_SECONDS), |it| it.parse())?;
        let start = Instant::now();
        let result = timeout(Duration::from_secs(seconds), work).await;
        figure(what, format!("{} s", start.elapsed().as_secs()));
        result
            .unwrap_or_else(|_| Err(anyhow!("timed out after {seconds} s")))
            .with_context(|| what.to_owned())
    })
}

/// Runs a test's steps. After a failure it records the namespace and deletes it, so that its pods do not slow other tests.
pub(crate) fn diagnosed<'a>(
    bed: &'a Bed,
    scene: &'a Scene,
    steps: impl Future<Output = Result<()>> + 'a,
) -> LocalBoxFuture<'a, Result<()>> {
    let steps = steps.boxed_local();
    Box::pin(async move {
        let result = steps.await;
        if let Err(error) = &result {
            progress::say(&format!("{}: FAILED: {error:#}", scene.namespace));
            if let Err(error) = record(bed, scene).await {
                progress::say(&format!("{}: no record: {error:#}", scene.namespace));
            }
        }
        result
    })
}

/// Prints the conditions and pods, and saves all objects and logs in a file.
async fn record(bed: &Bed, scene: &Scene) -> Result<()> {
    let namespace = scene.namespace.as_str();
    let kubectl = async |words: &[&str]| {
        let words = [&["--namespace", namespace, "--request-timeout=10s"], words].concat();
        let output = bed.kubectl(&words).await;
        output.unwrap_or_else(|error| format!("{error:#}\n"))
    };
    let mut text = kubectl(&["get", "shardedpipeline,pipeline", CONDITIONS]).await;
    text += &kubectl(&["get", "pods", "--output=wide", "-L", "kubernetes.lol/role"]).await;
    for line in text.lines().filter(|line| !line.is_empty()) {
        progress::say(&format!("{namespace}: {line:.400}"));
    }
    let kinds = "shardedpipeline,pipeline,services,endpointslices,configmaps,networkpolicies";
    text += &kubectl(&["get", kinds, "--output=yaml"]).await;
    text += &kubectl(&["get", "events", "--sort-by=.metadata.creationTimestamp"]).await;
    text += &kubectl(&[
        "logs",
        "--selector=kubernetes.lol/component",
        "--all-containers",
        "--ignore-errors",
        "--prefix",
        "--timestamps",
        "--tail=400",
    ])
    .await;
    text += &integration::cluster::diary::read(bed.cluster(), namespace)?.join("\n");
    let file = bed.cluster().log(&format!("failed-{namespace}"));
    fs::write(&file, text)?;
    progress::say(&format!("{namespace}: see {}", file.display()));
    if env::var_os("TESTBED_KEEP").is_none() {
        scene.close().await?;
    }
    Ok(())
}
