//! Where things lie: the user's cache, the source tree, this program.
//!
//! Only names paths and makes folders; what goes into them is decided elsewhere.

use std::{
    env,
    fs::{self, File},
    path::{Path, PathBuf},
};

use anyhow::{Context, Result, ensure};

use crate::bootstrap;

/// The project's folder below the user's cache: `$XDG_CACHE_HOME` or `~/.cache`.
///
/// # Errors
/// When neither variable is set, or the folder cannot be made.
pub fn cache() -> Result<PathBuf> {
    folder(bootstrap::cache()?)
}

/// The folder of all clusters' states.
///
/// # Errors
/// As [`cache`].
pub fn clusters() -> Result<PathBuf> {
    folder(cache()?.join("clusters"))
}

/// Makes a folder and those above it, if they are not there.
///
/// # Errors
/// When it cannot be made.
pub fn folder(path: PathBuf) -> Result<PathBuf> {
    fs::create_dir_all(&path).with_context(|| format!("making {}", path.display()))?;
    Ok(path)
}

/// Makes a folder of ours, or removes what is in it.
///
/// # Errors
/// When something in it cannot be removed.
pub(crate) fn empty_folder(path: PathBuf) -> Result<PathBuf> {
    if path.exists() {
        fs::remove_dir_all(&path).with_context(|| format!("removing {}", path.display()))?;
    }
    folder(path)
}

/// The root of the source tree this program was built from.
#[must_use]
pub fn workspace() -> &'static Path {
    let package = Path::new(env!("CARGO_MANIFEST_DIR"));
    package.parent().unwrap_or(package)
}

/// The folder that cargo builds this source tree in.
///
/// # Errors
/// When it is given relative to a folder that is gone.
pub fn target() -> Result<PathBuf> {
    let given = env::var_os("CARGO_TARGET_DIR");
    let folder = given.map_or_else(|| workspace().join("target"), PathBuf::from);
    std::path::absolute(folder).context("finding the target folder")
}

/// The `testbed` program: this one, or its neighbour when a test runs.
///
/// # Errors
/// When the neighbour is not built.
pub fn program() -> Result<PathBuf> {
    let current = env::current_exe().context("asking for this program's path")?;
    if current.file_name().is_some_and(|name| name == "testbed") {
        return Ok(current);
    }
    // A test lies in target/debug/deps, what it tests in target/debug.
    let neighbour = current
        .ancestors()
        .skip(1)
        .map(|folder| folder.join("testbed"))
        .find(|path| path.is_file());
    neighbour.with_context(|| {
        format!(
            "no program testbed near {}: cargo build --package integration",
            current.display()
        )
    })
}

/// Finds a program through `PATH`.
///
/// # Errors
/// When it is missing. The message names the Debian `package` to install.
pub fn on_path(program: &str, package: &str) -> Result<PathBuf> {
    env::split_paths(&env::var_os("PATH").unwrap_or_default())
        .map(|folder| folder.join(program))
        .find(|path| path.is_file())
        .with_context(|| format!("{program} is not on PATH: run `apt-get install {package}`"))
}

/// Waits until no other process makes what is called `name`, and keeps others waiting until the
/// returned file is dropped.
///
/// # Errors
/// When the lock's file cannot be made or locked.
pub fn lock(folder: &Path, name: &str) -> Result<File> {
    ensure!(folder.is_dir(), "{} is no folder", folder.display());
    let path = folder.join(format!("{name}.lock"));
    let file = File::create(&path).with_context(|| format!("making {}", path.display()))?;
    file.lock()
        .with_context(|| format!("locking {}", path.display()))?;
    Ok(file)
}

/// The same as [`lock`], while other tasks go on: one of them may hold what the other process waits for.
///
/// # Errors
/// As [`lock`].
pub async fn wait_for_lock(folder: &Path, name: &str) -> Result<File> {
    let (folder, name) = (folder.to_owned(), name.to_owned());
    tokio::task::spawn_blocking(move || lock(&folder, &name)).await?
}
