//! Unpacks Debian's kernel and a static `busybox` into the cache, for an emulated machine. Installs neither on the host.

use std::{fs, path::PathBuf};

use anyhow::{Context, Result};

use super::{fetch::Workshop, pick::unpack};
use crate::{place, progress};

const SUITE: &str = "bookworm";
/// This kernel mounts ext4 from an `nvme` disk without modules.
const PACKAGES: &[&str] = &["linux-image-cloud-amd64", "busybox-static"];

/// Returns a directory with the files `vmlinuz` and `busybox`.
pub(crate) async fn ensure() -> Result<PathBuf> {
    let workshop = Workshop::new(SUITE, "kernel").await?;
    let folder = place::cache()?.join(format!("kernel-{SUITE}"));
    if folder.exists() {
        return Ok(folder);
    }
    let fetch = async { unpack(&workshop.packages(PACKAGES).await?, workshop.folder()).await };
    let root = progress::step("fetching Debian's kernel", fetch).await?;
    let boot = root.join("boot");
    let mut files = fs::read_dir(&boot)?.flatten();
    let kernel = files.find(|it| it.file_name().to_string_lossy().starts_with("vmlinuz-"));
    fs::rename(
        kernel.context("the package has no kernel")?.path(),
        boot.join("vmlinuz"),
    )?;
    fs::rename(root.join("bin/busybox"), boot.join("busybox"))?;
    fs::rename(boot, &folder)?;
    Ok(folder)
}
