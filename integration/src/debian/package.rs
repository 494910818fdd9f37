//! The Debian packages that clusters and tests need from the machine.
//!
//! Installs what is missing when it may (root, apt), and else names it. Starts no service: what a package
//! would start on its own is forbidden while it is installed, and does not start with the machine either.

use std::{
    fs, io,
    os::unix::fs::PermissionsExt,
    path::{Path, PathBuf},
};

use anyhow::{Context, Result, bail};
use tokio::process::Command;

use crate::{process, progress};

/// A package and a file of it whose presence says that it is installed.
struct Package {
    name: &'static str,
    /// Any of these, since distributions differ in the folder.
    files: &'static [&'static str],
}

/// What runs a node, makes networks and archives, and stands in for data servers in tests of Duke's process.
const NEEDED: &[Package] = &[
    Package {
        name: "containerd",
        files: &["/usr/bin/containerd"],
    },
    Package {
        name: "runc",
        files: &["/usr/sbin/runc", "/usr/bin/runc"],
    },
    Package {
        name: "containernetworking-plugins",
        files: &["/usr/lib/cni/ptp"],
    },
    Package {
        name: "nftables",
        files: &["/usr/sbin/nft"],
    },
    Package {
        name: "iptables",
        files: &["/usr/sbin/iptables-nft"],
    },
    Package {
        name: "iproute2",
        files: &["/usr/sbin/ip", "/sbin/ip", "/usr/bin/ip"],
    },
    Package {
        name: "conntrack",
        files: &["/usr/sbin/conntrack"],
    },
    Package {
        name: "redis-server",
        files: &["/usr/bin/redis-server"],
    },
    // What Duke is compared with.
    Package {
        name: "redis-sentinel",
        files: &["/usr/bin/redis-sentinel"],
    },
    Package {
        name: "util-linux",
        files: &["/usr/bin/nsenter"],
    },
    Package {
        name: "mount",
        files: &["/usr/bin/mount", "/bin/mount"],
    },
    // For the Sentinel tests of Redis and Valkey: their language, and how their sources are packed.
    Package {
        name: "tcl",
        files: &["/usr/bin/tclsh"],
    },
    Package {
        name: "xz-utils",
        files: &["/usr/bin/xz"],
    },
    Package {
        name: "procps",
        files: &["/usr/bin/ps", "/bin/ps"],
    },
    Package {
        name: "tar",
        files: &["/usr/bin/tar", "/bin/tar"],
    },
    // The client of the S3 server.
    Package {
        name: "curl",
        files: &["/usr/bin/curl"],
    },
    // Encrypts the keys that Duke is to open.
    Package {
        name: "openssl",
        files: &["/usr/bin/openssl"],
    },
    Package {
        name: "ca-certificates",
        files: &["/etc/ssl/certs/ca-certificates.crt"],
    },
];

/// What tests need that no cluster does: Prometheus, which tries the alerts and dashboards, the language of Argo CD's
/// scripts, and a terminal for the plugin.
const FOR_TESTS: &[Package] = &[
    Package {
        name: "prometheus",
        files: &["/usr/bin/promtool"],
    },
    Package {
        name: "lua5.1",
        files: &["/usr/bin/lua5.1"],
    },
    Package {
        name: "tmux",
        files: &["/usr/bin/tmux"],
    },
];

/// What client libraries are tried with: their languages, and servers.
const FOR_CLIENTS: &[Package] = &[
    Package {
        name: "redis-server",
        files: &["/usr/bin/redis-server"],
    },
    Package {
        name: "default-jdk-headless",
        files: &["/usr/bin/javac"],
    },
    Package {
        name: "maven",
        files: &["/usr/bin/mvn"],
    },
    Package {
        name: "nodejs",
        files: &["/usr/bin/node"],
    },
    Package {
        name: "npm",
        files: &["/usr/bin/npm"],
    },
    Package {
        name: "python3-pip",
        files: &["/usr/bin/pip3"],
    },
];

/// What follows a Dockerfile without a container engine, and what makes the image that it begins with.
const FOR_DOCKERFILE: &[Package] = &[
    Package {
        name: "buildah",
        files: &["/usr/bin/buildah"],
    },
    Package {
        name: "mmdebstrap",
        files: &["/usr/bin/mmdebstrap"],
    },
    // A registry for the result, and the tool that writes its password file.
    Package {
        name: "docker-registry",
        files: &["/usr/bin/docker-registry"],
    },
    Package {
        name: "apache2-utils",
        files: &["/usr/bin/htpasswd"],
    },
];

/// Packages that have the machine run a server of their own from its next start on, unless somebody objects.
const SERVERS: &[&str] = &[
    "containerd",
    "docker-registry",
    "prometheus",
    "redis-sentinel",
    "redis-server",
];
/// Decides what starts with the machine, where there is anything to decide.
const SYSTEMCTL: &str = "/usr/bin/systemctl";

/// Makes sure that every needed package is installed.
///
/// # Errors
/// Names what is missing when it cannot be installed from here.
pub async fn ensure() -> Result<()> {
    ensure_all(NEEDED).await
}

/// The same for what tests need besides.
///
/// # Errors
/// As [`ensure`].
pub async fn ensure_for_tests() -> Result<()> {
    ensure_all(FOR_TESTS).await
}

/// The same for what the client libraries need.
///
/// # Errors
/// As [`ensure`].
pub async fn ensure_for_clients() -> Result<()> {
    ensure_all(FOR_CLIENTS).await
}

/// The same for what tries the Dockerfile.
///
/// # Errors
/// As [`ensure`].
pub async fn ensure_for_dockerfile() -> Result<()> {
    ensure_all(FOR_DOCKERFILE).await
}

/// The same for the emulated machine with cgroup v2.
pub(crate) async fn ensure_for_guest() -> Result<()> {
    ensure_all(&[
        Package {
            name: "qemu-system-x86",
            files: &["/usr/bin/qemu-system-x86_64"],
        },
        Package {
            name: "e2fsprogs",
            files: &["/sbin/mke2fs"],
        },
    ])
    .await
}

async fn ensure_all(packages: &[Package]) -> Result<()> {
    let missing: Vec<&str> = packages
        .iter()
        .filter(|package| !package.files.iter().any(|file| Path::new(file).exists()))
        .map(|package| package.name)
        .collect();
    if missing.is_empty() {
        return Ok(());
    }
    let listed = missing.join(" ");
    if !Path::new("/usr/bin/apt-get").exists() || !rustix::process::geteuid().is_root() {
        bail!("this machine lacks what a cluster needs: install (Debian's names) {listed}");
    }
    let what = format!("installing {listed}");
    progress::step(&what, async {
        if install(&missing).await.is_err() {
            // The lists may be too old to name files that are still there.
            process::run(Command::new("apt-get").args(["update", "--quiet"])).await?;
            install(&missing).await?;
        }
        anyhow::Ok(())
    })
    .await
    .with_context(|| format!("install by hand: apt-get install {listed}"))
}

async fn install(packages: &[&str]) -> Result<()> {
    let _quiet = NoServices::begin()?;
    let mut command = Command::new("apt-get");
    command
        .args(["install", "--quiet", "--yes", "--no-install-recommends"])
        .args(packages)
        .env("DEBIAN_FRONTEND", "noninteractive");
    process::run(&mut command).await?;
    let servers: Vec<_> = SERVERS
        .iter()
        .filter(|server| packages.contains(server))
        .collect();
    if servers.is_empty() || !Path::new(SYSTEMCTL).exists() {
        return Ok(());
    }
    // Only what was not there before: a server that somebody else has installed is theirs.
    process::run(Command::new(SYSTEMCTL).arg("disable").args(servers))
        .await
        .map(drop)
}

/// Where Debian asks whether a package may start its service (`invoke-rc.d`, `deb-systemd-invoke`).
const POLICY: &str = "/usr/sbin/policy-rc.d";
/// "Forbidden" to every question.
const FORBID: &str =
    "#!/bin/sh\n# Made by the testbed for the time of one installation.\nexit 101\n";

/// While it lives, installed packages start no service. A policy of the machine's own is left as it is.
#[derive(Debug)]
struct NoServices(Option<PathBuf>);

impl NoServices {
    fn begin() -> Result<Self> {
        let path = PathBuf::from(POLICY);
        match fs::read_to_string(&path) {
            // Ours, of a run that crashed.
            Ok(text) if text == FORBID => {}
            Ok(_) => return Ok(Self(None)),
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                fs::write(&path, FORBID).with_context(|| format!("writing {POLICY}"))?;
            }
            Err(error) => return Err(error).with_context(|| format!("reading {POLICY}")),
        }
        let made = Self(Some(path.clone()));
        fs::set_permissions(&path, fs::Permissions::from_mode(0o755))
            .with_context(|| format!("making {POLICY} executable"))?;
        Ok(made)
    }
}

impl Drop for NoServices {
    fn drop(&mut self) {
        let Some(path) = self.0.take() else { return };
        if let Err(error) = fs::remove_file(&path) {
            progress::say(&format!("could not remove {}: {error}", path.display()));
        }
    }
}
