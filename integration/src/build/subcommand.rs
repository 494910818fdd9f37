//! Installs cargo subcommands that checks and releases need, each at one version, into the cache.

use std::path::{Path, PathBuf};

use anyhow::Result;
use tokio::process::Command;

use super::ready_made::Packaged;
use crate::{process, progress};

/// Makes sure that a subcommand such as `cargo-deny` is in the cache folder; returns its program.
///
/// A change of the version installs the new one beside the old.
///
/// # Errors
/// When it cannot be installed.
pub(crate) async fn ensure_subcommand(cache: &Path, name: &str, version: &str) -> Result<PathBuf> {
    let home = cache.join(format!("{name}-{version}"));
    let folder = home.join("bin");
    let program = folder.join(name);
    let install = async {
        let packaged = Packaged::Conda(vec![format!("{name}={version}")]);
        if !packaged.install(&[name], &folder).await? {
            let mut command = Command::new("cargo");
            process::by_hand(&mut command)
                .args(["install", name, "--locked", "--quiet"])
                .args(["--version", version, "--root"])
                .arg(&home);
            process::run(&mut command).await?;
        }
        anyhow::Ok(())
    };
    if !program.is_file() {
        progress::step(&format!("installing {name} {version}, once"), install).await?;
    }
    Ok(program)
}
