//! How long `kubectl pipeline status -A` takes for the fleet, and how complete it is.

use std::{
    path::Path,
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result};
use serde_json::Value;
use tokio::process::Command;

use crate::{cluster::api_only::ApiOnly, process};

/// Returns the time, and the number of rows that have the figure from their master's agent.
pub(super) async fn measure(program: &Path, api: &ApiOnly<'_>) -> Result<(Duration, usize)> {
    let mut command = Command::new(program);
    command
        .env_clear()
        .env("KUBECONFIG", api.admin_kubeconfig())
        .args(["status", "-A", "-o", "json"]);
    let started = Instant::now();
    let output = process::run(&mut command).await?;
    let took = started.elapsed();
    let rows: Vec<Value> =
        serde_json::from_str(&output).context("reading the rows of status -A")?;
    let complete = rows
        .iter()
        .filter(|row| row["memoryUsedPercent"].is_number());
    Ok((took, complete.count()))
}
