//! Installs everything from the files of `cargo testbed release` alone, in a folder outside the checkout.

use std::{
    env, fs,
    path::{Path, PathBuf},
    time::Duration,
};

use anyhow::{Context, Result, ensure};
use integration::{
    image::Archive,
    process, progress,
    scene::{Scene, patiently},
};
use pipeline_model::api::image::REDIS;
use tokio::process::Command;

use crate::bed::Bed;

const VERSION: &str = env!("CARGO_PKG_VERSION");
/// Not the source tree's repository, so that a file or program that still names that one fails the test.
const REPOSITORY: &str = "registry.example/team/pipelineoperator";
/// Names the folder of a release that was built with `--repository` [`REPOSITORY`], to use in place of a new build.
const REUSE: &str = "TESTBED_RELEASE";
const LABELS_WITHIN: Duration = Duration::from_mins(1);

#[tokio::test(flavor = "multi_thread")]
#[ignore = "builds a release; the suite cluster-release runs it"]
async fn a_release_installs_from_its_charts_and_its_plugin_drills_a_failover() -> Result<()> {
    let (built, plugin) = (tempfile::tempdir()?, tempfile::tempdir()?);
    let folder = match env::var_os(REUSE) {
        Some(folder) => fs::canonicalize(folder).context(REUSE)?,
        None => build(built.path()).await?,
    };
    let image = format!("{REPOSITORY}:{VERSION}");
    unpack(&folder, plugin.path(), &image).await?;

    let bed = Bed::alone().await?;
    let archive = Archive {
        tag: image.clone(),
        path: folder.join(format!("pipelineoperator-{VERSION}.oci.tar")),
    };
    bed.cluster().load_images(&[archive]).await?;
    Box::pin(bed.without_operator(async |bed| {
        let scene = bed.scene("release").await?;
        let steps = async {
            install(bed, &scene, &folder).await?;
            drill(bed, &scene, plugin.path()).await?;
            check_images(bed, &scene, &image).await
        };
        let outcome = Box::pin(steps).await;
        // Also after a failure, because the DaemonSet would keep its port on every node.
        let words = ["uninstall", "demo", "operator", "--ignore-not-found"];
        let words = [&words[..], &["--wait", "-n", &scene.namespace]].concat();
        let removed = bed.helm(&folder, &words).await;
        outcome.and(removed)?;
        scene.close().await
    }))
    .await
}

async fn build(folder: &Path) -> Result<PathBuf> {
    let mut testbed = Command::new(env!("CARGO_BIN_EXE_testbed"));
    testbed.args(["release", "--repository", REPOSITORY, "--output"]);
    progress::step("building a release", process::run(testbed.arg(folder))).await?;
    Ok(folder.to_owned())
}

/// Checks the checksums and the programs' default image, and unpacks the plugin's archive into `plugin`.
async fn unpack(folder: &Path, plugin: &Path, image: &str) -> Result<()> {
    let mut check = Command::new("sha256sum");
    process::run(check.current_dir(folder).args(["--check", "SHA256SUMS"])).await?;
    let mut operator = Command::new(folder.join("pipeline-operator-linux-amd64"));
    let help = process::run(operator.arg("--help")).await?;
    ensure!(help.contains(image), "{image} is not the default: {help}");
    let mut tar = Command::new("tar");
    tar.current_dir(plugin)
        .args(["--extract", "--file"])
        .arg(folder.join("kubectl-pipeline-linux-amd64.tar.gz"));
    process::run(&mut tar).await.map(drop)
}

async fn install(bed: &Bed, scene: &Scene, folder: &Path) -> Result<()> {
    // The test's namespace admits no privileged pods.
    let reconnector = "reconnector.enabled=true,reconnector.namespace=kube-system";
    for (release, chart, values) in [
        ("operator", "pipelineoperator", reconnector),
        ("demo", "pipeline", "size=replicated"),
    ] {
        let chart = format!("./{chart}-{VERSION}.tgz");
        let words = ["install", release, &chart, "--set", values];
        let words = [&words[..], &["--wait", "-n", &scene.namespace]].concat();
        bed.helm(folder, &words).await?;
    }
    let daemon_set = "daemonset/pipelineoperator-reconnector";
    let words = ["rollout", "status", daemon_set, "--timeout=3m"];
    bed.kubectl(&[&words[..], &["-n", "kube-system"]].concat())
        .await
        .map(drop)
}

/// The chart's group has a password, so commands go through the plugin, which logs in.
async fn drill(bed: &Bed, scene: &Scene, plugin: &Path) -> Result<()> {
    let run = async |words: &[&str]| {
        let words = [&["-n", scene.namespace.as_str()], words].concat();
        bed.plugin(plugin, &words).await
    };
    let before = scene.view("demo").await?.master;
    run(&["cli", "demo", "--", "SET", "greeting", "hello"]).await?;

    let report = run(&["drill", "demo", "--yes"]).await?;
    let has_written = report.contains(" acknowledged") && !report.contains(" of 0 acknowledged");
    ensure!(has_written, "{report}");

    let after = scene.view("demo").await?.master;
    ensure!(after != before, "the master stayed: {report}");
    let replication = run(&["cli", "demo", "--", "INFO", "replication"]).await?;
    let replicas = replication.matches("state=online").count();
    ensure!(replicas == 2, "{replication}");
    patiently("the role labels follow", LABELS_WITHIN, async || {
        for pod in scene.pods("demo", "pipeline").await? {
            let role = if pod.name == after {
                "master"
            } else {
                "replica"
            };
            ensure!(pod.role == role, "{} is labelled {:?}", pod.name, pod.role);
        }
        Ok(())
    })
    .await?;
    let greeting = run(&["cli", "demo", "--", "GET", "greeting"]).await?;
    ensure!(greeting.trim() == "hello", "{greeting}");
    Ok(())
}

/// The nodes also have the testbed's build, which no pod may run.
async fn check_images(bed: &Bed, scene: &Scene, image: &str) -> Result<()> {
    let format = "jsonpath={.items[*].spec['initContainers','containers'][*].image}";
    let reconnector = "--selector=app.kubernetes.io/name=pipelineoperator-reconnector";
    for place in [
        &["-n", scene.namespace.as_str()][..],
        &["-n", "kube-system", reconnector],
    ] {
        let words = [&["get", "pods", "-o", format][..], place].concat();
        let images = bed.kubectl(&words).await?;
        let is_expected = |it: &str| it == image || it == REDIS;
        ensure!(
            images.contains(image) && images.split_whitespace().all(is_expected),
            "{place:?}: {images}"
        );
    }
    Ok(())
}
