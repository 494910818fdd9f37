//! `testbed release`: makes everything that is published of a version, in one folder.
//!
//! Decides what a release consists of. Is made from the last commit, not from the working tree, and publishes nothing.

use std::{
    fs::{self, File},
    path::{Path, PathBuf},
    time::SystemTime,
};

use anyhow::{Context, Result, ensure};
use clap::Args;
use sha2::{Digest, Sha256};
use tokio::process::Command;

use crate::{
    build::{
        self, files,
        source::{Source, git},
    },
    image::{
        self,
        archive::{Config, Layer},
        oci::{self, Variant},
    },
    place, process, progress,
};

mod bill;
pub mod bundle;
mod krew;
mod program;
mod repository;

use self::program::Platform;

/// The version of this source tree.
const VERSION: &str = env!("CARGO_PKG_VERSION");
/// Lists the digests of all other files, as `sha256sum --check` reads them.
const CHECKSUMS: &str = "SHA256SUMS";

/// Where a release goes, and how much is checked of it.
#[derive(Debug, Clone, Args)]
pub struct Plan {
    /// A new or empty folder for the release. When not said it is `dist` in cargo's target folder, emptied before.
    #[arg(long)]
    output: Option<PathBuf>,
    /// Build everything a second time in another folder, and fail unless the same image comes out.
    #[arg(long)]
    twice: bool,
    /// The URL below which the files will be published, for the krew manifest. Without it, krew needs `--archive`.
    #[arg(long, default_value = ".")]
    download_url: String,
    /// The repository to which the image will be pushed, without a tag. The programs, manifests, chart and bundle then refer to it.
    #[arg(long, default_value = repository::default(), value_parser = repository::parse)]
    repository: String,
    /// A folder with macOS builds of the plugin to include: `kubectl-pipeline-darwin-amd64` and `-arm64`.
    #[arg(long, value_name = "FOLDER")]
    macos_plugins: Option<PathBuf>,
}

/// Makes a release.
///
/// # Errors
/// When something does not build, the bundle is refused, or the second image differs from the first.
pub async fn run(plan: &Plan) -> Result<()> {
    let target = place::target()?;
    let output = match &plan.output {
        Some(folder) => new_folder(folder)?,
        None => place::empty_folder(target.join("dist"))?,
    };
    let work = target.join("publish");
    let changed = git(&["status", "--porcelain"]).await?;
    ensure!(
        changed.is_empty(),
        "commit or undo these changes first, since a part of the release is made by this program itself:\n{changed}"
    );
    let source = Source::export(&work, "HEAD").await?;
    progress::say(&format!("releases {VERSION} from commit {}", source.commit));
    let platforms = program::platforms().await?;
    ensure!(!platforms.is_empty(), "no platform can be built for");
    let mut plugins: Vec<_> = platforms
        .iter()
        .map(|it| ("linux", it.architecture))
        .collect();
    if let Some(folder) = &plan.macos_plugins {
        plugins.extend(krew::copy_macos_plugins(folder, &output)?);
    }
    let image = format!("{}:{VERSION}", plan.repository);

    let digest = make_image(&source, &platforms, &image, &output).await?;
    for platform in &platforms {
        platform.start_programs(&output).await?;
    }
    if plan.twice {
        let again = place::folder(work.join("again"))?;
        let elsewhere = Source::export(&again, &source.commit).await?;
        let second = make_image(&elsewhere, &platforms, &image, &again).await?;
        ensure!(digest == second, "two builds differ: {digest}, {second}");
        progress::say("a second build in another folder gave the same image");
    }
    krew::write(&source.folder, &plugins, &plan.download_url, &output)?;
    bill::write(&source, &output).await?;
    repository::relocate(&source.folder, &plan.repository)?;
    write_manifests(&source, &output)?;
    package_charts(&source.folder, source.time, &output).await?;
    let folder = output.join("bundle");
    bundle::write(&source.folder, &folder)?;
    bundle::validate(&folder).await?;
    write_bundle_image(&folder, &plan.repository, &output)?;
    write_checksums(&output)?;
    progress::print(&format!("{image}@{digest}"));
    progress::print(&output.display().to_string());
    Ok(())
}

/// Builds the programs, leaves them and the image in `output`, and returns the image's digest.
async fn make_image(
    source: &Source,
    platforms: &[&Platform],
    image_name: &str,
    output: &Path,
) -> Result<String> {
    let mut variants = Vec::new();
    for platform in platforms {
        let built = platform.build(source, image_name).await?;
        variants.push(Variant {
            architecture: platform.architecture,
            layer: image::layer(&built)?,
        });
        for name in program::NAMES {
            let file = output.join(platform.file(name));
            fs::copy(built.join(name), &file)
                .with_context(|| format!("copying {}", file.display()))?;
        }
    }
    // As the `Dockerfile` has it.
    let config = Config {
        command: &["/pipeline-operator", "run"],
        user: "65532:65532",
        labels: &[
            ("org.opencontainers.image.licenses", "Apache-2.0"),
            ("org.opencontainers.image.revision", &source.commit),
            ("org.opencontainers.image.title", "pipelineoperator"),
            ("org.opencontainers.image.version", VERSION),
        ],
        ..Config::default()
    };
    let file = output.join(format!("pipelineoperator-{VERSION}.oci.tar"));
    oci::write(&file, image_name, variants, &config)
}

/// The bundle as catalogues take it: its files in an image.
fn write_bundle_image(folder: &Path, repository: &str, output: &Path) -> Result<()> {
    let mut layer = Layer::default();
    for file in files(folder)? {
        let path = file
            .to_str()
            .context("the bundle's files have plain names")?;
        layer.file(path, 0o644, fs::read(folder.join(&file))?);
    }
    let config = Config {
        labels: bundle::ANNOTATIONS,
        ..Config::default()
    };
    let architecture = "amd64";
    let file = output.join(format!("pipelineoperator-bundle-{VERSION}.oci.tar"));
    let name = format!("{repository}-bundle:{VERSION}");
    let variants = vec![Variant {
        architecture,
        layer,
    }];
    oci::write(&file, &name, variants, &config).map(drop)
}

/// The CRDs and the installation manifests.
fn write_manifests(source: &Source, output: &Path) -> Result<()> {
    let read = |file: &str| {
        fs::read_to_string(source.folder.join(file)).with_context(|| format!("reading {file}"))
    };
    let crds = [
        read("charts/pipelineoperator/crds/pipeline.yaml")?,
        read("charts/pipelineoperator/crds/shardedpipeline.yaml")?,
        read("charts/pipelineoperator/crds/pipelineclass.yaml")?,
    ];
    for (file, text) in [
        ("crd.yaml", crds.join("---\n")),
        ("operator.yaml", read("example/operator.yaml")?),
        ("reconnector.yaml", read("example/reconnector.yaml")?),
    ] {
        fs::write(output.join(file), text).with_context(|| format!("writing {file}"))?;
    }
    Ok(())
}

/// Packages every chart of the source tree `source`, after setting the modification time of its files to `time`.
///
/// # Errors
/// When Helm refuses a chart, or a chart has another version than the release.
pub async fn package_charts(source: &Path, time: SystemTime, output: &Path) -> Result<()> {
    for entry in fs::read_dir(source.join("charts")).context("listing the charts")? {
        let entry = entry?;
        let (chart, name) = (entry.path(), entry.file_name());
        if !chart.is_dir() {
            continue;
        }
        for file in files(&chart)? {
            // Helm packs the times of files, too.
            let file = File::options().append(true).open(chart.join(file))?;
            file.set_modified(time)?;
        }
        let mut helm = Command::new(build::ensure_helm().await?);
        helm.arg("package").arg(chart);
        process::run(helm.arg("--destination").arg(output)).await?;
        let name = name.display();
        ensure!(
            output.join(format!("{name}-{VERSION}.tgz")).is_file(),
            "set the name {name} and the version {VERSION} in charts/{name}/Chart.yaml"
        );
    }
    Ok(())
}

/// Makes a folder that somebody chose; removes nothing there.
fn new_folder(folder: &Path) -> Result<PathBuf> {
    let folder = std::path::absolute(folder).context("finding the folder of the release")?;
    let folder = place::folder(folder)?;
    let is_empty = fs::read_dir(&folder)?.next().is_none();
    ensure!(is_empty, "{} is not empty", folder.display());
    Ok(folder)
}

fn write_checksums(output: &Path) -> Result<()> {
    let lines = files(output)?.into_iter().map(|file| {
        let content = fs::read(output.join(&file))?;
        let digest = build::hexadecimal(&Sha256::digest(content));
        Ok(format!("{digest}  {}\n", file.display()))
    });
    let lines: String = lines.collect::<Result<_>>()?;
    fs::write(output.join(CHECKSUMS), lines).context("writing the checksums")
}
