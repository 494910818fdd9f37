//! Container images made on this machine, under the names the operator deploys by default.
//!
//! Decides what is in them: packaged servers with the user, paths and entrypoint habits of the real images, a pause
//! program, and the project's own binaries. Every archive lies in the cache under the hash of what it is made from.

use std::{
    fs, iter,
    path::{Path, PathBuf},
};

use anyhow::{Context, Result};
use sha2::{Digest, Sha256};
use tempfile::TempDir;

use crate::{
    build::{self, Programs, short},
    debian::pick::{self, Selection},
    place, progress,
    servers::{self, Server},
};

pub(crate) mod archive;
pub(crate) mod oci;
mod project;
pub mod released;

pub(crate) use project::{
    OPTIMISED, development_build, ensure_release, ensure_without_mover, layer, release_plugin,
    release_programs, sentinel,
};
pub use project::{ensure as ensure_project, operator, programs};

use archive::{Config, Layer};

/// The image of the process that holds a pod's namespaces.
pub(crate) const PAUSE: &str = "registry.k8s.io/pause:3.10";
/// Changes whenever what this module puts into images does.
const FORMAT: u32 = 1;

/// Small programs that tests, hooks and the scripts of other projects' charts may use in a data pod.
const SHELL: &[&str] = &[
    "base64",
    "basename",
    "bash",
    "cat",
    "chmod",
    "chown",
    "cmp",
    "comm",
    "cp",
    "cut",
    "date",
    "dd",
    "df",
    "diff",
    "dirname",
    "du",
    "echo",
    "env",
    "expr",
    "false",
    "find",
    "getent",
    "grep",
    "gzip",
    "head",
    "hostname",
    "id",
    "kill",
    "ln",
    "ls",
    "mawk",
    "md5sum",
    "mkdir",
    "mkfifo",
    "mktemp",
    "mv",
    "nproc",
    "od",
    "paste",
    "pgrep",
    "printenv",
    "printf",
    "ps",
    "pwd",
    "readlink",
    "realpath",
    "rm",
    "rmdir",
    "sed",
    "seq",
    "setpriv",
    "sh",
    "sha1sum",
    "sha256sum",
    "sha512sum",
    "shuf",
    "sleep",
    "sort",
    "stat",
    "sync",
    "tac",
    "tail",
    "tar",
    "tee",
    "test",
    "timeout",
    "touch",
    "tr",
    "true",
    "uname",
    "uniq",
    "wc",
    "which.debianutils",
    "whoami",
    "xargs",
];
/// Names that Debian gives to programs only on installation, each with its program.
const ALTERNATIVES: [(&str, &str); 2] = [("awk", "mawk"), ("which", "which.debianutils")];
/// The packages they are in; `kill` and `ps` come with procps, and `getent` with libc-bin.
const SHELL_PACKAGES: &[&str] = &[
    "bash",
    "coreutils",
    "dash",
    "debianutils",
    "diffutils",
    "findutils",
    "grep",
    "gzip",
    "hostname",
    "libc-bin",
    "mawk",
    "procps",
    "sed",
    "tar",
    "util-linux",
];

/// The libraries that a server can need if the user has compiled it.
const SERVER_LIBRARIES: [&str; 4] = ["libatomic1", "libssl3t64", "libstdc++6", "libsystemd0"];

/// The one library of the development build that conda-forge's servers do not load. It comes from the host, which links
/// that build. Released programs are static.
const MOVER_LIBRARY: &str = "usr/lib/x86_64-linux-gnu/libgcc_s.so.1";

/// A server without a shell or any other tool but its client, as hardened images are.
pub const WITHOUT_SHELL: &str = "localhost/redis-without-shell:7.0";

/// The metrics exporter.
const EXPORTER: &str = "docker.io/oliver006/redis_exporter:v1.86.0";
/// The Debian release whose exporter, version 1.69, stands in for it.
const EXPORTER_SUITE: &str = "trixie";

/// The default images of released operators, each with the current image that also has its name. Upgrade tests need them.
const FORMER_DEFAULTS: [(&str, &str); 4] = [
    ("docker.io/library/redis:7.2.16", servers::REDIS_7_2.image),
    ("docker.io/valkey/valkey:9.1.1", servers::VALKEY_9_1.image),
    ("docker.io/valkey/valkey:9.1.4", servers::VALKEY_9_1.image),
    ("docker.io/oliver006/redis_exporter:v1.69.0", EXPORTER),
];

/// All names of the image `tag`, beginning with that one.
fn names(tag: &str) -> Vec<&str> {
    let former = FORMER_DEFAULTS.into_iter().filter(|(_, now)| *now == tag);
    iter::once(tag)
        .chain(former.map(|(name, _)| name))
        .collect()
}

/// An image in a file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Archive {
    /// The name pods use.
    pub tag: String,
    /// A docker archive.
    pub path: PathBuf,
}

impl Archive {
    /// Name and file, as a cluster's manifest has them.
    pub(crate) fn entry(&self) -> (String, PathBuf) {
        (self.tag.clone(), self.path.clone())
    }
}

/// Makes sure that every image but the project's own is in the cache.
///
/// # Errors
/// When packages cannot be fetched or unpacked.
pub async fn ensure(programs: &Programs) -> Result<Vec<Archive>> {
    let mut archives = vec![pause(programs)?];
    let stand_in = servers::stand_in()?;
    let is_kept = |server: &Server| stand_in.is_none_or(|it| it.image != server.image);
    for server in servers::ALL.into_iter().filter(is_kept).chain(stand_in) {
        archives.push(data_server(&server).await?);
    }
    archives.push(server_without_shell().await?);
    archives.push(exporter().await?);
    Ok(archives)
}

/// Like [`ensure`], but only the images that a Pipeline with default settings needs.
pub(crate) async fn ensure_default(programs: &Programs) -> Result<Vec<Archive>> {
    Ok(vec![
        pause(programs)?,
        data_server(&servers::stand_in()?.unwrap_or(servers::REDIS_7_2)).await?,
    ])
}

fn pause(programs: &Programs) -> Result<Archive> {
    let program = fs::read(&programs.pause).context("reading the pause program")?;
    let archive = located(PAUSE, &[&program])?;
    if !archive.path.exists() {
        let mut layer = Layer::default();
        layer.file("pause", 0o755, program);
        let config = Config {
            entrypoint: &["/pause"],
            user: "65535:65535",
            ..Config::default()
        };
        archive::write(&archive, layer, &config)?;
    }
    Ok(archive)
}

/// Installs the server's conda-forge package, if it has one, and reports what its image really contains.
async fn installed(server: &Server) -> Option<PathBuf> {
    let (package, image) = (server.conda?, server.image);
    let installed = build::conda(vec![package.to_owned()]).await;
    progress::say(&match &installed {
        Ok(_) => format!("{package} from conda-forge stands in for {image}"),
        Err(error) => format!(
            "warning: the older server of Debian {} stands in for {image}: {error:#}",
            server.suite
        ),
    });
    installed.ok()
}

/// Copies the user's programs into a folder that is laid out like a conda prefix, and returns it with their digest.
fn staged(folder: &Path, names: &[String]) -> Result<(TempDir, String)> {
    let (prefix, mut digest) = (TempDir::new()?, Sha256::new());
    let programs = place::folder(prefix.path().join("bin"))?;
    place::folder(prefix.path().join("lib"))?;
    for name in names {
        let (source, copy) = (folder.join(name), programs.join(name));
        fs::copy(&source, &copy).with_context(|| format!("copying {}", source.display()))?;
        digest.update(fs::read(copy)?);
    }
    Ok((prefix, short(&digest.finalize())))
}

/// Makes sure that the image of a server is in the cache.
///
/// # Errors
/// When packages cannot be fetched or unpacked, or one of the server's programs is missing.
pub async fn data_server(server: &Server) -> Result<Archive> {
    let family = server.family;
    let script = entrypoint(family);
    let names = ["server", "cli", "benchmark"].map(|part| format!("{family}-{part}"));
    let server_program = names[0].clone();
    let own = server.folder.map(|it| staged(it, &names)).transpose()?;
    let mut packages = SHELL_PACKAGES.to_vec();
    // The programs that replace Debian's, and what identifies them.
    let overlay = if let Some((prefix, digest)) = &own {
        packages.extend(SERVER_LIBRARIES);
        Some((prefix.path().to_owned(), digest.as_str()))
    } else {
        installed(server).await.zip(server.conda)
    };
    packages.extend(overlay.is_none().then_some(server_program.as_str()));
    let shell = SHELL.join(" ");
    let added = overlay.as_ref().map_or_else(String::new, |(_, origin)| {
        format!("{origin} {MOVER_LIBRARY}")
    });
    let parts = [server.suite, &added, &script, &shell];
    let archive = located(server.image, &parts.map(str::as_bytes))?;
    if archive.path.exists() {
        return Ok(archive);
    }
    progress::step(&format!("building image {}", server.image), async {
        let selection = Selection {
            suite: server.suite,
            packages: &packages,
            overlay: overlay.as_ref().map(|(prefix, _)| prefix.as_path()),
            programs: &SHELL
                .iter()
                .map(|&name| (name.to_owned(), format!("usr/bin/{name}")))
                .chain(names.map(|name| (name.clone(), format!("usr/local/bin/{name}"))))
                .collect::<Vec<_>>(),
        };
        let mut layer = pick::layer(&selection).await?;
        layer.merged_usr();
        layer.accounts(family);
        if overlay.is_some() {
            let library = fs::read(format!("/{MOVER_LIBRARY}")).context(MOVER_LIBRARY)?;
            layer.file(MOVER_LIBRARY, 0o755, library);
        }
        layer.file(
            "usr/local/bin/docker-entrypoint.sh",
            0o755,
            script.into_bytes(),
        );
        link_programs(&mut layer, family);
        layer.folder("data", 0o755, 999);
        layer.folder("tmp", 0o1777, 0);
        let config = Config {
            entrypoint: &["docker-entrypoint.sh"],
            command: &[&server_program],
            folder: "/data",
            volume: Some("/data"),
            port: Some(6379),
            ..Config::default()
        };
        archive::write(&archive, layer, &config)
    })
    .await?;
    Ok(archive)
}

/// Adds the other names that the official images give their programs.
fn link_programs(layer: &mut Layer, family: &str) {
    for (name, program) in ALTERNATIVES {
        layer.link(&format!("usr/bin/{name}"), program);
    }
    for part in ["sentinel", "check-aof", "check-rdb"] {
        layer.link(
            &format!("usr/local/bin/{family}-{part}"),
            &format!("{family}-server"),
        );
    }
    if family == "valkey" {
        for part in [
            "server",
            "cli",
            "benchmark",
            "sentinel",
            "check-aof",
            "check-rdb",
        ] {
            layer.link(
                &format!("usr/local/bin/redis-{part}"),
                &format!("valkey-{part}"),
            );
        }
    }
}

async fn server_without_shell() -> Result<Archive> {
    let server = servers::REDIS_7_0;
    let archive = located(WITHOUT_SHELL, &[server.suite.as_bytes()])?;
    if archive.path.exists() {
        return Ok(archive);
    }
    progress::step(&format!("building image {WITHOUT_SHELL}"), async {
        let names = ["redis-server", "redis-cli"];
        let selection = Selection {
            suite: server.suite,
            packages: &["redis-server"],
            overlay: None,
            programs: &names.map(|name| (name.to_owned(), format!("usr/local/bin/{name}"))),
        };
        let mut layer = pick::layer(&selection).await?;
        layer.merged_usr();
        archive::write(&archive, layer, &Config::default())
    })
    .await?;
    Ok(archive)
}

/// What starts the server in the real images does this: options alone are the server's, and root is left behind.
fn entrypoint(family: &str) -> String {
    format!(
        r#"#!/bin/sh
# Bare options and configuration files are meant for the server, which never runs as root.
set -e
case "${{1:-}}" in
-* | *.conf) set -- {family}-server "$@" ;;
esac
if [ "$1" = {family}-server ] && [ "$(id -u)" = 0 ]; then
    find . ! -user {family} -exec chown {family} {{}} +
    exec setpriv --reuid={family} --regid={family} --clear-groups "$0" "$@"
fi
# What the server writes is its own business.
[ "$(umask)" != 0022 ] || umask 0077
exec "$@"
"#
    )
}

async fn exporter() -> Result<Archive> {
    let archive = located(EXPORTER, &[EXPORTER_SUITE.as_bytes()])?;
    if archive.path.exists() {
        return Ok(archive);
    }
    progress::step(&format!("building image {EXPORTER}"), async {
        let selection = Selection {
            suite: EXPORTER_SUITE,
            packages: &["prometheus-redis-exporter"],
            overlay: None,
            programs: &[(
                "prometheus-redis-exporter".to_owned(),
                "redis_exporter".to_owned(),
            )],
        };
        let mut layer = pick::layer(&selection).await?;
        layer.merged_usr();
        let config = Config {
            entrypoint: &["/redis_exporter"],
            user: "59000:59000",
            port: Some(9121),
            ..Config::default()
        };
        archive::write(&archive, layer, &config)
    })
    .await?;
    Ok(archive)
}

/// Where an image made from these parts lies, or will lie, in the cache.
fn located(tag: &str, parts: &[&[u8]]) -> Result<Archive> {
    let mut digest = Sha256::new();
    digest.update(FORMAT.to_le_bytes());
    digest.update(names(tag).join(" "));
    for part in parts {
        digest.update(part.len().to_le_bytes());
        digest.update(part);
    }
    let name = tag.rsplit('/').next().unwrap_or(tag).replace(':', "-");
    let folder = place::folder(place::cache()?.join("image"))?;
    let path = folder.join(format!("{name}-{}.tar", short(&digest.finalize())));
    Ok(Archive {
        tag: tag.to_owned(),
        path,
    })
}
