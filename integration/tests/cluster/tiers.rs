//! Checks `default-tier.txt` and `any-cluster.txt` against this binary's tests: the test runner silently skips a name that matches nothing.

use std::{collections::BTreeSet, env};

use anyhow::{Result, ensure};
use integration::{process, verify::default_cluster_tests};
use tokio::process::Command;

use crate::bed::existing;

async fn listed(options: &[&str]) -> Result<BTreeSet<String>> {
    let mut runner = Command::new(env::current_exe()?);
    let output = process::run(runner.arg("--list").args(options)).await?;
    let names = output
        .lines()
        .filter_map(|line| line.strip_suffix(": test"));
    Ok(names.map(str::to_owned).collect())
}

#[tokio::test]
async fn the_default_tier_lists_existing_tests() -> Result<()> {
    let runnable = &listed(&[]).await? - &listed(&["--ignored"]).await?;
    let stale: Vec<_> = default_cluster_tests()
        .chain(existing::tests())
        .filter(|name| !runnable.contains(*name))
        .collect();
    ensure!(
        stale.is_empty(),
        "default-tier.txt or any-cluster.txt lists missing or ignored tests: {stale:?}"
    );
    Ok(())
}
