//! What the testbed makes of namespaces and control groups does not outlive a test that dies.

use std::{process::Stdio, time::Duration};

use anyhow::{Context, Result, bail, ensure};
use integration::{cluster::Cluster, place, scene::patiently};
use rustix::process::{Pid, Signal, kill_process_group};
use tokio::process::Command;

use crate::bed::{Bed, SETTLE};

/// What the machines of the first run without trouble are called.
const MACHINES: &str = "run-idle-1";
/// How long they may take to be there: programs may have to be built.
const START: Duration = Duration::from_mins(5);

#[tokio::test(flavor = "multi_thread")]
async fn a_nemesis_that_is_killed_leaves_no_machines_behind() -> Result<()> {
    let _turn = Bed::get().await?;
    let first = place::clusters()?.join(MACHINES).join("node-1");
    ensure!(!first.exists(), "another nemesis has {MACHINES}");
    let mut nemesis = Command::new(place::program()?)
        .args("nemesis --runs 1 --parallel 1 --scope idle --server redis-7.0".split(' '))
        .stdout(Stdio::null())
        .process_group(0)
        .kill_on_drop(true)
        .spawn()?;
    let started = patiently("a machine is started", START, async || {
        ensure!(first.exists(), "there is no {}", first.display());
        Ok(())
    });
    tokio::select! {
        started = started => started?,
        ended = nemesis.wait() => bail!("the nemesis ended by itself: {ended:?}"),
    }
    let group = Pid::from_raw(nemesis.id().context("it runs")?.try_into()?);
    kill_process_group(group.context("it has a group")?, Signal::KILL)?;
    patiently("nothing of the machines is left", SETTLE, async || {
        let left = Cluster::list()?;
        ensure!(left.iter().all(|(name, _)| name.as_str() != MACHINES));
        Ok(())
    })
    .await
}
