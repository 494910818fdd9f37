//! What differs on a cluster that the user provides: only listed tests run, and they use nothing but their namespaces.

use std::{path::PathBuf, thread};

use anyhow::{Context, Result, ensure};
use integration::{image, place};

use super::Bed;

/// Kills the server and its forks in a data pod, whose user runs this script.
pub(super) const KILL_SERVER: &str = r#"for process in /proc/[0-9]*; do
  case $(cat $process/comm 2> /dev/null) in redis-server | valkey-server) servers="$servers ${process#/proc/}" ;; esac
done; kill -9 $servers"#;

/// The tests that may run there.
pub(crate) fn tests() -> impl Iterator<Item = &'static str> {
    let lines = include_str!("../any-cluster.txt").lines();
    lines.filter(|line| !line.is_empty() && !line.starts_with('#'))
}

/// Refuses any other test, which might drain a node or remove the operator. The test runner names each thread after its test.
pub(super) fn admit() -> Result<()> {
    let thread = thread::current();
    ensure!(
        tests().any(|test| thread.name() == Some(test)),
        "this test needs the testbed's own cluster: unset TESTBED_KUBECONFIG, or choose one from any-cluster.txt"
    );
    Ok(())
}

impl Bed {
    /// The folder of `kubectl-pipeline`: that of this tree's build, or the one that the user installed with the operator.
    pub(crate) async fn plugin_folder(&self) -> Result<PathBuf> {
        if !self.cluster.is_existing() {
            return image::operator().await;
        }
        let found = place::on_path("kubectl-pipeline", "").ok();
        let mut path = found.context("kubectl-pipeline is not on PATH: see docs/plugin.md")?;
        path.pop();
        Ok(std::path::absolute(path)?)
    }
}
