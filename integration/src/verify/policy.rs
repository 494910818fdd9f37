//! `testbed policy`: holds the dependencies against `.deny.toml` with cargo-deny.
//!
//! Installs the pinned version of cargo-deny into the cache folder when it is not there. The check for advisories is
//! left out: it needs a copy of the advisory database, which is no package of a registry.

use std::path::Path;

use anyhow::{Context, Result, ensure};
use tokio::process::Command;

use crate::build::ensure_subcommand;

/// The version of cargo-deny: the newest that can be had ready-made, too, for building one takes minutes.
const VERSION: &str = "0.19.0";

/// Checks bans, licences and sources of every dependency of the workspace at `root`.
///
/// # Errors
/// When cargo-deny cannot be installed, or a dependency breaks the policy.
pub async fn check(root: &Path, cache: &Path) -> Result<()> {
    let program = ensure_subcommand(cache, "cargo-deny", VERSION).await?;
    let status = Command::new(&program)
        .args(["check", "--config", ".deny.toml"])
        .args(["bans", "licenses", "sources"])
        .current_dir(root)
        .status()
        .await
        .context("starting cargo-deny")?;
    ensure!(
        status.success(),
        "a dependency breaks the policy in .deny.toml"
    );
    Ok(())
}
