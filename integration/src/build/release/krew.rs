//! The kubectl plugin as krew installs it: an archive per platform, and a manifest with their checksums.

use std::{fs, io::Write as _, path::Path};

use anyhow::{Context, Result};
use flate2::{Compression, write::GzEncoder};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};

use super::VERSION;
use crate::{build::hexadecimal, image::archive::Layer};

const PROGRAM: &str = "kubectl-pipeline";
/// A krew index requires the file to be named after the plugin.
const MANIFEST: &str = "pipeline.yaml";

/// An operating system and an architecture, as Go names them.
pub(super) type Target = (&'static str, &'static str);

const MACOS: [Target; 2] = [("darwin", "amd64"), ("darwin", "arm64")];

fn file_name((os, architecture): Target) -> String {
    format!("{PROGRAM}-{os}-{architecture}")
}

/// Copies the plugins that were built on macOS into `output`, and returns their targets.
pub(super) fn copy_macos_plugins(folder: &Path, output: &Path) -> Result<[Target; 2]> {
    for name in MACOS.map(file_name) {
        let from = folder.join(&name);
        fs::copy(&from, output.join(name))
            .with_context(|| format!("copying {}", from.display()))?;
    }
    Ok(MACOS)
}

/// Packs the plugins that are in `output` already. Users will download its files from `url`.
pub(super) fn write(source: &Path, targets: &[Target], url: &str, output: &Path) -> Result<()> {
    let platforms = targets.iter().map(|it| pack(source, *it, url, output));
    let manifest = json!({
        "apiVersion": "krew.googlecontainertools.github.com/v1alpha2",
        "kind": "Plugin",
        "metadata": { "name": "pipeline" },
        "spec": {
            "version": format!("v{VERSION}"),
            "shortDescription": "Manage Redis and Valkey Pipelines",
            "description": "Inspects, switches over, backs up and imports the Redis and Valkey groups of pipeline-operator.",
            "platforms": platforms.collect::<Result<Vec<Value>>>()?,
        },
    });
    fs::write(output.join(MANIFEST), serde_saphyr::to_string(&manifest)?)
        .context("writing the krew manifest")
}

/// Writes one platform's archive and returns its entry in the manifest.
fn pack(source: &Path, target: Target, url: &str, output: &Path) -> Result<Value> {
    let (name, (os, architecture)) = (file_name(target), target);
    let mut files = Layer::default();
    for (file, mode, from) in [
        (PROGRAM, 0o755, output.join(&name)),
        ("LICENSE", 0o644, source.join("LICENSE")),
    ] {
        files.file(
            file,
            mode,
            fs::read(&from).with_context(|| format!("reading {}", from.display()))?,
        );
    }
    let mut gzip = GzEncoder::new(Vec::new(), Compression::fast());
    gzip.write_all(&files.into_tar()?)?;
    let (archive, name) = (gzip.finish()?, format!("{name}.tar.gz"));
    fs::write(output.join(&name), &archive).with_context(|| format!("writing {name}"))?;
    Ok(json!({
        "selector": { "matchLabels": { "os": os, "arch": architecture } },
        "uri": format!("{}/{name}", url.trim_end_matches('/')),
        "sha256": hexadecimal(&Sha256::digest(&archive)),
        "bin": PROGRAM,
    }))
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use flate2::read::GzDecoder;

    use super::*;
    use crate::place;

    #[test]
    fn each_platform_leads_to_its_own_executable() -> Result<()> {
        let (folder, macos) = (tempfile::tempdir()?, tempfile::tempdir()?);
        let output = folder.path();
        assert!(copy_macos_plugins(macos.path(), output).is_err());
        let mut targets = vec![("linux", "amd64"), ("linux", "arm64")];
        for (folder, targets) in [(output, targets.as_slice()), (macos.path(), &MACOS)] {
            for name in targets.iter().copied().map(file_name) {
                fs::write(folder.join(&name), &name)?;
            }
        }
        targets.extend(copy_macos_plugins(macos.path(), output)?);
        write(
            place::workspace(),
            &targets,
            "https://example.com/v1/",
            output,
        )?;
        let manifest: Value = serde_saphyr::from_str(&fs::read_to_string(output.join(MANIFEST))?)?;
        for (index, (os, architecture)) in targets.into_iter().enumerate() {
            let platform = &manifest["spec"]["platforms"][index];
            assert_eq!(
                platform["selector"]["matchLabels"],
                json!({ "os": os, "arch": architecture })
            );
            let uri = platform["uri"].as_str().context("uri")?;
            let archive = fs::read(output.join(uri.trim_start_matches("https://example.com/v1/")))?;
            assert_eq!(platform["sha256"], hexadecimal(&Sha256::digest(&archive)));
            let unpacked = output.join(os).join(architecture);
            tar::Archive::new(GzDecoder::new(archive.as_slice())).unpack(&unpacked)?;
            let program = unpacked.join(platform["bin"].as_str().context("bin")?);
            assert_eq!(
                fs::read_to_string(&program)?,
                format!("kubectl-pipeline-{os}-{architecture}")
            );
            assert_eq!(program.metadata()?.permissions().mode() & 0o777, 0o755);
            assert!(unpacked.join("LICENSE").exists());
        }
        Ok(())
    }
}
