//! Installs programs from conda-forge, in seconds, where `micromamba` is at hand.
//!
//! Their versions are those that machines without it build.

use std::{fs, path::Path};

use anyhow::{Context, Result, ensure};
use tokio::process::Command;

use crate::{place, process, progress};

const INSTALLER: &str = "micromamba";

/// Leaves `programs` of these packages (`NAME=VERSION`) in the folder `output`. Says whether that was done; if not, nothing is
/// left anywhere, and they have to be built.
pub(super) async fn install(packages: &[String], programs: &[&str], output: &Path) -> Result<bool> {
    let mut installer = Command::new(INSTALLER);
    if packages.is_empty() || process::run(installer.arg("--version")).await.is_err() {
        return Ok(false);
    }
    let work = output.with_extension("install");
    super::clear(&work)?;
    let unpacked = unpack(packages, programs, &work, output).await;
    super::clear(&work)?;
    if let Err(error) = &unpacked {
        progress::say(&format!("builds it instead: {error:#}"));
        super::clear(output)?;
    }
    Ok(unpacked.is_ok())
}

async fn unpack(packages: &[String], programs: &[&str], work: &Path, output: &Path) -> Result<()> {
    place::folder(work.to_owned())?;
    let mut command = Command::new(INSTALLER);
    command
        .env("HOME", work)
        .args([
            "create",
            "--yes",
            "--quiet",
            "--no-deps",
            "--override-channels",
        ])
        .args(["--channel", "conda-forge", "--root-prefix"])
        .arg(work.join("root"))
        .arg("--prefix")
        .arg(work.join("all"))
        .args(packages);
    process::run(&mut command).await?;
    place::folder(output.to_owned())?;
    for program in programs {
        let from = work.join("all/bin").join(program);
        ensure!(from.is_file(), "the packages have no {program}");
        fs::rename(&from, output.join(program))
            .with_context(|| format!("moving {}", from.display()))?;
    }
    Ok(())
}
