//! The project's own image: nothing but `/pipeline-operator`, `/duke` and `/duke-agent`, all static.
//!
//! Builds them with cargo in a target folder of their own, so that builds for development are not disturbed.

use std::{
    fs,
    path::{Path, PathBuf},
};

use anyhow::{Context, Result};
use pipeline_operator::api::image::OPERATOR;
use serde::Deserialize;
use tokio::process::Command;

use super::{
    Archive,
    archive::{self, Config, Layer},
    located,
};
use crate::{build::source::Source, place, process, progress};

/// Proc-macros cannot be built statically, so the target has to be named although it is the machine's own.
const TARGET: &str = "x86_64-unknown-linux-gnu";
/// The build profile, named in the workspace's `Cargo.toml`.
const PROFILE: &str = "testbed";
const PROGRAMS: &[&str] = &["pipeline-operator", "duke", "duke-agent"];

/// How the operator is compiled.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Build {
    /// Without optimisation, as the profile says.
    Quick,
    /// With a little, which takes minutes: where two versions are compared, and the larger would lose by its size alone.
    Optimised,
}

/// Builds the programs as they are in the source tree now, and makes the image.
///
/// # Errors
/// When they do not compile.
pub async fn ensure() -> Result<Archive> {
    pack(OPERATOR, &programs().await?, PROGRAMS)
}

/// The same with an [optimised](Build::Optimised) operator.
///
/// # Errors
/// When they do not compile.
pub async fn ensure_optimised() -> Result<Archive> {
    pack(OPERATOR, &compile_own(Build::Optimised).await?, PROGRAMS)
}

/// The same of a former commit: with those of the programs that it has, and by the name in its manifest unless `tag` is
/// another.
///
/// # Errors
/// When they do not compile.
pub async fn ensure_former(source: &Source, tag: Option<&str>, build: Build) -> Result<Archive> {
    let mut command = Command::new("cargo");
    command
        .current_dir(&source.folder)
        .args(["metadata", "--no-deps", "--format-version", "1"]);
    let tree: Tree = serde_json::from_str(&process::run(&mut command).await?)?;
    let is_there = |program: &&&str| tree.packages.iter().any(|found| found.name == **program);
    let programs: Vec<&str> = PROGRAMS.iter().filter(is_there).copied().collect();
    let folder = compile(&source.folder, &source.build, &programs, build).await?;
    let manifest = fs::read_to_string(source.folder.join("example/operator.yaml"))?;
    let image = manifest
        .lines()
        .find_map(|line| line.trim().strip_prefix("image: "));
    let image = tag
        .or(image)
        .context("the manifest of that commit names no image")?;
    pack(image, &folder, &programs)
}

/// What cargo says of a workspace.
#[derive(Deserialize)]
struct Tree {
    packages: Vec<Package>,
}

#[derive(Deserialize)]
struct Package {
    name: String,
}

/// Makes the image `tag` of programs that lie in `folder`.
fn pack(tag: &str, folder: &Path, programs: &[&str]) -> Result<Archive> {
    let contents = read(folder, programs)?;
    let parts: Vec<&[u8]> = contents.iter().map(Vec::as_slice).collect();
    let archive = located(tag, &parts)?;
    if !archive.path.exists() {
        let config = Config {
            entrypoint: &["/pipeline-operator"],
            user: "65532:65532",
            ..Config::default()
        };
        archive::write(&archive, files(programs, contents), &config)?;
    }
    Ok(archive)
}

/// The image's files, from the folder that the programs were built in.
pub(crate) fn layer(folder: &Path) -> Result<Layer> {
    Ok(files(PROGRAMS, read(folder, PROGRAMS)?))
}

fn files(programs: &[&str], contents: Vec<Vec<u8>>) -> Layer {
    let mut layer = Layer::default();
    for (name, content) in programs.iter().zip(contents) {
        layer.file(name, 0o755, content);
    }
    layer
}

fn read(folder: &Path, programs: &[&str]) -> Result<Vec<Vec<u8>>> {
    let files = programs.iter().map(|program| folder.join(program));
    files
        .map(|path| fs::read(&path).with_context(|| format!("reading {}", path.display())))
        .collect()
}

/// Builds the programs; returns the folder they lie in.
///
/// # Errors
/// When they do not compile.
pub async fn programs() -> Result<PathBuf> {
    compile_own(Build::Quick).await
}

async fn compile_own(build: Build) -> Result<PathBuf> {
    let target = place::folder(place::target()?.join("image"))?;
    compile(place::workspace(), &target, PROGRAMS, build).await
}

/// Builds programs of the source tree in `folder`; returns the folder they lie in.
async fn compile(folder: &Path, target: &Path, programs: &[&str], build: Build) -> Result<PathBuf> {
    let mut command = Command::new("cargo");
    process::by_hand(&mut command)
        .current_dir(folder)
        .env("RUSTFLAGS", "-C target-feature=+crt-static")
        .env("CARGO_TARGET_DIR", target)
        .args([
            "build",
            "--profile",
            PROFILE,
            "--locked",
            "--target",
            TARGET,
        ]);
    if build == Build::Optimised {
        let setting = format!("profile.{PROFILE}.package.pipeline-operator.opt-level=1");
        command.args(["--config", &setting]);
    }
    for program in programs {
        command.args(["--package", program]);
    }
    progress::step(
        "building the operator, Duke and the agent",
        process::run(&mut command),
    )
    .await?;
    Ok(target.join(TARGET).join(PROFILE))
}
