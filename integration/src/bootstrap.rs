//! Set-up steps that `cargo demo` starts while the testbed is still compiling.
//!
//! The demo's launcher includes this file, so it uses the standard library only.

use std::{
    env,
    fs::{self, File},
    io,
    path::{Path, PathBuf},
    process::Command,
};

/// The default Kubernetes version: the newest that conda-forge packages.
pub(crate) const KUBERNETES: &str = "1.34.3";
/// The conda-forge package of CoreDNS.
pub(crate) const COREDNS: &str = "coredns=1.8.4";
/// The conda-forge package that stands in for the operator's default image.
pub(crate) const DEFAULT_SERVER: &str = "redis-server=7.2.11";
/// The programs that a Pipeline with default settings runs.
pub(crate) const DEMO_PROGRAMS: &[&str] = &["pipeline-operator", "duke", "duke-agent"];

/// The conda-forge packages of [`KUBERNETES`].
pub(crate) fn kubernetes_packages() -> Vec<String> {
    let package = |part| format!("kubernetes-{part}={KUBERNETES}");
    ["client", "node", "server"].map(package).into()
}

/// The project's directory in the user's cache. It may not exist yet.
pub(crate) fn cache() -> io::Result<PathBuf> {
    env::var_os("XDG_CACHE_HOME")
        .map(PathBuf::from)
        .filter(|path| path.is_absolute())
        .or_else(|| env::var_os("HOME").map(|home| Path::new(&home).join(".cache")))
        .map(|base| base.join("pipeline-operator"))
        .ok_or_else(|| io::Error::other("no cache directory: set XDG_CACHE_HOME or HOME"))
}

/// Installs conda-forge packages (`NAME=VERSION`) into the cache, once, and returns their prefix.
pub(crate) fn conda(packages: &[String]) -> io::Result<PathBuf> {
    let home = cache()?.join("conda");
    let prefix = home.join(packages.join("_").replace('=', "-"));
    // A prefix cannot be renamed into place, so a marker distinguishes it from an interrupted installation.
    let marker = prefix.join(".complete");
    if marker.exists() {
        return Ok(prefix);
    }
    fs::create_dir_all(&home)?;
    let lock = File::create(home.join("install.lock"))?;
    lock.lock()?;
    if marker.exists() {
        return Ok(prefix);
    }
    if prefix.exists() {
        fs::remove_dir_all(&prefix)?;
    }
    let output = Command::new("micromamba")
        .env("HOME", &home)
        .args(["create", "--yes", "--quiet", "--override-channels"])
        .args(["--channel", "conda-forge", "--root-prefix"])
        .arg(home.join("root"))
        .arg("--prefix")
        .arg(&prefix)
        .args(packages)
        .output()
        .map_err(|error| io::Error::other(format!("cannot run micromamba from PATH: {error}")))?;
    if !output.status.success() {
        let errors = String::from_utf8_lossy(&output.stderr);
        return Err(io::Error::other(format!("micromamba: {}", errors.trim())));
    }
    File::create(marker)?;
    Ok(prefix)
}

/// The command that builds [`DEMO_PROGRAMS`] and the plugin with the features that the tests use.
pub(crate) fn development_build() -> Command {
    let mut command = Command::new("cargo");
    command.args([
        "build",
        "--locked",
        "--package=integration",
        "--bin=kubectl-pipeline",
    ]);
    for program in DEMO_PROGRAMS {
        command.args(["--package", program, "--bin", program]);
    }
    command
}
