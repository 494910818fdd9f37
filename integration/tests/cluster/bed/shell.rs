//! What people type, with kubectl in the path that talks to the tests' cluster.

use std::{ffi::OsString, path::Path};

use anyhow::{Context, Result};
use integration::{debian::package, image::Archive, place, process, progress};
use tempfile::TempDir;
use tokio::process::Command;

use super::{Bed, is_long};

/// Variables for release builds in tests. Compiled crates are kept between runs, and only the long form optimises them.
pub(crate) fn build_environment() -> Result<Vec<(&'static str, OsString)>> {
    let cache = place::folder(place::target()?.join("install"))?;
    let mut variables = vec![("CARGO_BUILD_BUILD_DIR", cache.into_os_string())];
    if !is_long() {
        variables.extend([
            ("CARGO_PROFILE_RELEASE_CODEGEN_UNITS", "16".into()),
            ("CARGO_PROFILE_RELEASE_LTO", "off".into()),
            ("CARGO_PROFILE_RELEASE_OPT_LEVEL", "0".into()),
        ]);
    }
    Ok(variables)
}

/// Runs a line with `docker build` and `docker push`. The returned folder has the pushed image as `image.tar`.
pub(crate) async fn docker(line: &str) -> Result<TempDir> {
    package::ensure_for_dockerfile().await?;
    let work = tempfile::tempdir_in(place::target()?)?;
    let mut shell = Command::new("bash");
    shell
        .args([
            "-c",
            &format!(". integration/tests/cluster/bed/docker.sh; {line}"),
        ])
        .current_dir(place::workspace())
        .envs(build_environment()?)
        .env("WORK", work.path());
    progress::step("building the Dockerfile", process::run(&mut shell)).await?;
    Ok(work)
}

impl Bed {
    /// What `kubectl pipeline` prints, which kubectl finds in the path, as the plugin finds kubectl: their folders come
    /// first there.
    pub(crate) async fn plugin(&self, folder: &Path, words: &[&str]) -> Result<String> {
        let mut command = self.cluster.kubectl();
        let path = self.path(Some(folder))?;
        process::run(command.env("PATH", path).arg("pipeline").args(words)).await
    }

    /// What a line prints that is typed in the source tree.
    pub(crate) async fn shell(&self, line: &str) -> Result<String> {
        let mut shell = Command::new("bash");
        shell
            .args(["-o", "pipefail", "-c", line])
            .current_dir(place::workspace())
            .env("KUBECONFIG", self.kubeconfig())
            .env("PATH", self.path(None)?);
        process::run(&mut shell).await
    }

    /// Types a line that builds an image by docker and pushes it as `tag`; then all nodes have that image.
    pub(crate) async fn docker(&self, line: &str, tag: &str) -> Result<()> {
        let work = docker(line).await?;
        let (tag, path) = (tag.to_owned(), work.path().join("image.tar"));
        self.cluster.load_images(&[Archive { tag, path }]).await
    }

    /// A path in which this folder and that of kubectl come first.
    fn path(&self, folder: Option<&Path>) -> Result<OsString> {
        let kubectl = self.cluster.kubectl();
        let kubectl = Path::new(kubectl.as_std().get_program()).parent();
        let own = [folder, kubectl].into_iter().flatten();
        let others = std::env::var_os("PATH").unwrap_or_default();
        let all = own
            .map(Path::to_owned)
            .chain(std::env::split_paths(&others));
        std::env::join_paths(all).context("joining the path")
    }
}
