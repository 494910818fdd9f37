//! The project's own image: `/pipeline-operator`, `/pipeline-mover`, `/pipeline-reconnector`, `/duke` and `/duke-agent`.
//!
//! By default it holds the development build, which Cargo has compiled for the tests anyway. That build is dynamically linked, so
//! the testbed's server images include its libraries. The full tier and benchmarks get an optimised, static Duke and agent.

use std::{
    env, fs,
    path::{Path, PathBuf},
};

use anyhow::{Context, Result};
use pipeline_model::api::image::OPERATOR;
use tokio::{process::Command, sync::OnceCell};

use super::{
    Archive,
    archive::{self, Config, Layer},
    located,
};
use crate::{
    bootstrap::{self, DEMO_PROGRAMS},
    place, process, progress,
};

/// The environment variable that puts an optimised Duke and agent into the image.
pub(crate) const OPTIMISED: &str = "TESTBED_OPTIMISED";
/// Naming the host's own target keeps the static linking flag away from proc-macros.
const TARGET: &str = "x86_64-unknown-linux-gnu";
/// The Cargo profile of the static programs.
const PROFILE: &str = "testbed";
/// The oldest server images have the C library of Debian 12, glibc 2.36.
const SERVER_GLIBC_MINOR: u32 = 36;

const SENTINEL_PROGRAMS: &[&str] = &["duke", "duke-agent"];
const OPERATOR_PROGRAM: &str = "pipeline-operator";
const MOVER_PROGRAM: &str = "pipeline-mover";
const RECONNECTOR_PROGRAM: &str = "pipeline-reconnector";
const PROGRAMS: &[&str] = &[
    OPERATOR_PROGRAM,
    MOVER_PROGRAM,
    RECONNECTOR_PROGRAM,
    "duke",
    "duke-agent",
];

/// Executable files, each with its path in the image.
type Files = Vec<(String, Vec<u8>)>;

/// Builds the programs as they are in the source tree now, and makes the image. It has the operator's shared libraries, too.
///
/// # Errors
/// When they do not compile.
pub async fn ensure() -> Result<Archive> {
    pack_development_build(&operator().await?, PROGRAMS, needs_static().await?).await
}

/// Like [`ensure`], without the mover, which a Pipeline with default settings does not run.
pub(crate) async fn ensure_without_mover() -> Result<Archive> {
    let folder = development_build(&[]).await?;
    pack_development_build(&folder, DEMO_PROGRAMS, needs_static().await?).await
}

/// The directory of the Duke and agent that [`ensure`] puts into the image.
pub(crate) async fn sentinel() -> Result<PathBuf> {
    if needs_static().await? {
        programs().await
    } else {
        operator().await
    }
}

/// Whether Duke and the agent must be the optimised, static builds. The agent runs in the server's image, so it cannot be linked
/// to a newer C library than that image has.
async fn needs_static() -> Result<bool> {
    let version = process::run(Command::new("getconf").arg("GNU_LIBC_VERSION")).await?;
    let minor = version
        .trim()
        .split('.')
        .nth(1)
        .and_then(|it| it.parse::<u32>().ok());
    Ok(env::var_os(OPTIMISED).is_some() || minor.is_none_or(|it| it > SERVER_GLIBC_MINOR))
}

/// Creates the image from the dynamically linked programs `names` in `folder`.
async fn pack_development_build(
    folder: &Path,
    names: &[&str],
    is_sentinel_static: bool,
) -> Result<Archive> {
    let mut files = Files::new();
    for &name in names {
        if is_sentinel_static && SENTINEL_PROGRAMS.contains(&name) {
            files.extend(read(&programs().await?, &[name])?);
            continue;
        }
        let program = folder.join(name);
        let stripped = tempfile::NamedTempFile::new()?;
        let mut strip = Command::new("strip");
        strip.arg("--strip-all").arg(&program);
        process::run(strip.arg("-o").arg(stripped.path())).await?;
        files.push((name.to_owned(), fs::read(&stripped)?));
        let linked = process::run(Command::new("ldd").arg(&program)).await?;
        let paths = linked.split_whitespace();
        let libraries: Vec<&str> = paths.filter_map(|it| it.strip_prefix('/')).collect();
        files.extend(read(Path::new("/"), &libraries)?);
    }
    pack(OPERATOR, files)
}

/// The image with the programs of [`release_programs`].
pub(crate) async fn ensure_release() -> Result<Archive> {
    pack(OPERATOR, read(&release_programs().await?, PROGRAMS)?)
}

/// Builds the image's programs as the Dockerfile does, and returns their directory.
pub(crate) async fn release_programs() -> Result<PathBuf> {
    release_build(PROGRAMS).await
}

/// The same for `kubectl-pipeline`.
pub(crate) async fn release_plugin() -> Result<PathBuf> {
    release_build(&["kubectl-pipeline"]).await
}

async fn release_build(programs: &[&str]) -> Result<PathBuf> {
    let target = place::folder(place::target()?.join("image"))?;
    let mut command = static_build("release", &target, PROGRAMS);
    process::by_hand(&mut command)
        .current_dir(place::workspace())
        .args(programs.iter().flat_map(|name| ["--bin", name]));
    progress::step("building the release programs", process::run(&mut command)).await?;
    Ok(target.join(TARGET).join("release"))
}

/// Makes the image `tag`.
fn pack(tag: &str, files: Files) -> Result<Archive> {
    let parts: Vec<&[u8]> = files.iter().map(|(_, it)| it.as_slice()).collect();
    let archive = located(tag, &parts)?;
    if !archive.path.exists() {
        let config = Config {
            entrypoint: &["/pipeline-operator"],
            user: "65532:65532",
            ..Config::default()
        };
        archive::write(&archive, layer_of(files), &config)?;
    }
    Ok(archive)
}

/// The image's files, from the folder that the programs were built in.
pub(crate) fn layer(folder: &Path) -> Result<Layer> {
    read(folder, PROGRAMS).map(layer_of)
}

fn layer_of(files: Files) -> Layer {
    let mut layer = Layer::default();
    for (path, content) in files {
        layer.file(&path, 0o755, content);
    }
    layer
}

fn read(folder: &Path, names: &[&str]) -> Result<Files> {
    let read = |name: &&str| {
        let path = folder.join(name);
        let content = fs::read(&path).with_context(|| format!("reading {}", path.display()))?;
        Ok(((*name).to_owned(), content))
    };
    names.iter().map(read).collect()
}

/// The directory of the optimised, static Duke and agent. Builds them once in a process, because even an idle Cargo takes a second.
///
/// # Errors
/// When they do not compile.
pub async fn programs() -> Result<PathBuf> {
    static BUILT: OnceCell<PathBuf> = OnceCell::const_new();
    let built = BUILT.get_or_try_init(|| compile_own(SENTINEL_PROGRAMS));
    built.await.cloned()
}

/// The directory of the development build, with all programs and `kubectl-pipeline`. Builds them once in a process.
///
/// # Errors
/// When they do not compile.
pub async fn operator() -> Result<PathBuf> {
    static BUILT: OnceCell<PathBuf> = OnceCell::const_new();
    let further = [MOVER_PROGRAM, RECONNECTOR_PROGRAM].map(|it| ["--package", it, "--bin", it]);
    let build = || development_build(further.as_flattened());
    BUILT.get_or_try_init(build).await.cloned()
}

/// Builds the demo's programs, with further arguments for Cargo, and returns their directory.
pub(crate) async fn development_build(arguments: &[&str]) -> Result<PathBuf> {
    let mut command = Command::from(bootstrap::development_build());
    process::by_hand(&mut command)
        .current_dir(place::workspace())
        .args(arguments);
    progress::step("building the operator", process::run(&mut command)).await?;
    Ok(place::target()?.join("debug"))
}

async fn compile_own(programs: &[&str]) -> Result<PathBuf> {
    let target = place::folder(place::target()?.join("image"))?;
    let mut command = static_build(PROFILE, &target, programs);
    process::by_hand(&mut command).current_dir(place::workspace());
    let what = format!("building {}", programs.join(", "));
    progress::step(&what, process::run(&mut command)).await?;
    Ok(target.join(TARGET).join(PROFILE))
}

/// The command that builds `packages` statically in the target directory `target`.
fn static_build(profile: &str, target: &Path, packages: &[&str]) -> Command {
    let mut command = Command::new("cargo");
    command
        .env("RUSTFLAGS", "-C target-feature=+crt-static")
        .env("CARGO_TARGET_DIR", target)
        .args(["build", "--locked"])
        .args(["--profile", profile, "--target", TARGET]);
    for package in packages {
        command.args(["--package", package]);
    }
    command
}
