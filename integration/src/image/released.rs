//! Images and manifests of released commits, for upgrade tests.
//!
//! Each image is built once, unoptimised, and cached by commit. The build shares compiled dependencies with the working tree.

use std::{
    fs::{self, Permissions},
    os::unix::fs::PermissionsExt as _,
    path::{Path, PathBuf},
};

use anyhow::{Context, Result};
use tokio::process::Command;

use super::{
    Archive,
    archive::{self, Config, Layer},
    located,
};
use crate::{
    build::source::{Source, git},
    place, process, progress,
};

const REPOSITORY: &str = "docker.io/pipelineoperator/pipelineoperator";

/// The first release: no agent, client password or TLS.
pub const FIRST: Release = Release {
    commit: "33a9d1b6aaa56b34830ecd98c4f982c4250814a5",
    version: "0.1.0",
    programs: &["pipeline-operator", "duke"],
};

/// The second release.
pub const SECOND: Release = Release {
    commit: "a6b0c5f1ee5dc202fabcef1a89de8bdfc4ad82eb",
    version: "0.1.0",
    programs: &["pipeline-operator", "duke", "duke-agent"],
};

/// The third release, and the first with backups.
pub const THIRD: Release = Release {
    commit: "85a70445146af59986f7247970eb9b6667ca364e",
    version: "0.1.0",
    programs: &["pipeline-operator", "pipeline-mover", "duke", "duke-agent"],
};

/// The fourth release, and the first with shards and synchronous replication.
pub const FOURTH: Release = Release {
    commit: "e84b0af0bc80fb555cb062b9ea21512bdf03ebce",
    version: "0.1.0",
    programs: THIRD.programs,
};

/// The fifth release, and the first with hostnames and automatic maintenance.
pub const FIFTH: Release = Release {
    commit: "e64697aa2ea6bc2a9e15252b26c3274d17ba3f0e",
    version: "0.1.0",
    programs: THIRD.programs,
};

/// The sixth release, and the last in which a new group has no password, volume or memory limit by default.
pub const SIXTH: Release = Release {
    commit: "e3b53e21321504e54735897ccae731d2efbc3070",
    version: "0.1.0",
    programs: THIRD.programs,
};

/// The seventh release, and the first that records the defaults of a new group.
pub const SEVENTH: Release = Release {
    commit: "466ab30d8235fe5e567edce603b90a64b839322d",
    version: "0.1.0",
    programs: THIRD.programs,
};

/// Runs rustc for the release's own crates. `RUSTFLAGS` would also rebuild every dependency.
///
/// Cargo hashes the wrapper's path into the file names of these crates, so they never replace those of the working tree.
const RUSTC_WRAPPER: &str = r#"#!/bin/sh
exec "$@" -C opt-level=0 -C debuginfo=0 -C debug-assertions=off \
    ${CARGO_BIN_NAME:+-C target-feature=+crt-static -C strip=symbols}
"#;

/// A released commit.
#[derive(Clone, Copy, Debug)]
pub struct Release {
    commit: &'static str,
    /// The image tag in its manifest.
    version: &'static str,
    programs: &'static [&'static str],
}

impl Release {
    /// The name of its image in the testbed.
    #[must_use]
    pub fn tag(&self) -> String {
        format!("{REPOSITORY}:{}", self.commit)
    }

    /// Its `example/operator.yaml`, with [`Self::tag`] as the image.
    ///
    /// # Errors
    /// When this clone lacks the commit.
    pub async fn manifest(&self) -> Result<String> {
        let file = format!("{}:example/operator.yaml", self.commit);
        let text = git(&["show", &file]).await;
        let text = text.with_context(|| self.unreadable())?;
        Ok(text.replace(&format!("{REPOSITORY}:{}", self.version), &self.tag()))
    }

    /// Writes its files, such as the charts, below `work`.
    ///
    /// # Errors
    /// When this clone lacks the commit.
    pub async fn source(&self, work: &Path) -> Result<Source> {
        let source = Source::export(work, self.commit).await;
        source.with_context(|| self.unreadable())
    }

    /// Its image, which is built unless the cache has it.
    ///
    /// # Errors
    /// When this clone lacks the commit, or the commit does not compile.
    pub async fn image(&self) -> Result<Archive> {
        let image = located(&self.tag(), &[])?;
        let _lock = place::wait_for_lock(&place::cache()?, self.commit).await?;
        if image.path.exists() {
            return Ok(image);
        }
        let work = place::target()?.join("released").join(self.commit);
        let what = format!("building release {}", self.commit);
        let folder = progress::step(&what, self.compile(&work)).await?;
        let mut layer = Layer::default();
        for program in self.programs {
            layer.file(program, 0o755, fs::read(folder.join(program))?);
        }
        let config = Config {
            entrypoint: &["/pipeline-operator"],
            user: "65532:65532",
            ..Config::default()
        };
        archive::write(&image, layer, &config)?;
        fs::remove_dir_all(&work).with_context(|| format!("removing {}", work.display()))?;
        Ok(image)
    }

    /// Builds the programs below `work` and returns their folder.
    async fn compile(&self, work: &Path) -> Result<PathBuf> {
        let source = self.source(work).await?;
        let wrapper = work.join("rustc-wrapper");
        fs::write(&wrapper, RUSTC_WRAPPER)?;
        fs::set_permissions(&wrapper, Permissions::from_mode(0o755))?;
        let mut cargo = Command::new("cargo");
        process::by_hand(&mut cargo)
            .current_dir(&source.folder)
            .env("CARGO_BUILD_BUILD_DIR", place::target()?)
            .env("CARGO_TARGET_DIR", &source.build)
            .env("CARGO_INCREMENTAL", "0")
            .env("RUSTC_WORKSPACE_WRAPPER", &wrapper)
            // Dependencies are reused only if their features and profile match the working tree's.
            .args(["build", "--locked", "--package", "integration"])
            .args(["--config", r#"profile.dev.package."*".debug=false"#]);
        for program in self.programs {
            cargo.args(["--package", program, "--bin", program]);
        }
        process::run(&mut cargo).await?;
        Ok(source.build.join("debug"))
    }

    fn unreadable(&self) -> String {
        format!(
            "reading release {}; in a shallow clone, run `git fetch --unshallow` first",
            self.commit
        )
    }
}
