//! Checks that the machine is idle, and names it and the commit.

use std::{fs, thread::available_parallelism, time::Duration};

use anyhow::{Context as _, Result, ensure};
use tokio::{process::Command, time::sleep};

use crate::{cluster::Cluster, place, process, scene::patiently};

/// The share of all cores that other programs may use.
const BUSY_PERCENT: u64 = 10;
/// Everything but the manual, so that recording one table does not change the commit of the next.
const CODE: [&str; 4] = ["--", ".", ":!docs", ":!*.md"];

pub(super) async fn ensure_idle() -> Result<()> {
    Cluster::sweep().await?;
    ensure!(
        Cluster::list()?.is_empty(),
        "a test cluster is running; stop it with `cargo testbed down --all`"
    );
    patiently("the machine is idle", Duration::from_secs(30), async || {
        let before = ticks()?;
        sleep(Duration::from_secs(1)).await;
        let after = ticks()?;
        let [busy, all] = [0, 1].map(|index| after[index].saturating_sub(before[index]));
        ensure!(
            busy * 100 <= all * BUSY_PERCENT,
            "other programs use {}% of the CPU; stop them",
            busy * 100 / all
        );
        Ok(())
    })
    .await
}

/// The busy and the total clock ticks of all cores.
fn ticks() -> Result<[u64; 2]> {
    let stat = fs::read_to_string("/proc/stat")?;
    // User, nice, system, idle and I/O wait.
    let fields = stat.split_whitespace().skip(1).take(5).map(str::parse);
    let fields = fields.collect::<Result<Vec<u64>, _>>()?;
    Ok([fields.iter().take(3).sum(), fields.iter().sum()])
}

/// A sentence with the commit and the processors.
pub(super) async fn origin() -> Result<String> {
    let git = async |words: &[&str]| {
        let mut git = Command::new("git");
        process::run(git.current_dir(place::workspace()).args(words).args(CODE)).await
    };
    let commit = git(&["log", "-1", "--abbrev=8", "--format=%h"]).await?;
    let is_clean = git(&["status", "--porcelain"]).await?.is_empty();
    let changes = if is_clean {
        ""
    } else {
        " with uncommitted changes"
    };
    let processors = fs::read_to_string("/proc/cpuinfo").context("reading /proc/cpuinfo")?;
    let mut fields = processors.lines().filter_map(|line| line.split_once(':'));
    let model =
        fields.find_map(|(name, value)| (name.trim() == "model name").then(|| value.trim()));
    let (cores, model) = (
        available_parallelism()?,
        model.unwrap_or(std::env::consts::ARCH),
    );
    Ok(format!(
        "Measured at commit {}{changes}, on {cores} cores of {model}.\n",
        commit.trim()
    ))
}
