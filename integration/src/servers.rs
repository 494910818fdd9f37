//! The Redis and Valkey releases that tests use, and the packages that provide them.

use std::{
    env,
    path::{self, Path, PathBuf},
    process::Command,
    sync::LazyLock,
};

use anyhow::{Context, Result, anyhow};

use crate::{bootstrap, build, debian::stock::Stock, place};

/// Names a folder with the programs of a server that replaces the default one.
const STAND_IN: &str = "TESTBED_SERVER";

/// One release series of Redis or Valkey.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Server {
    /// Family and series, such as `redis-7.2`.
    pub name: &'static str,
    /// The name of its image on the testbed's nodes.
    pub image: &'static str,
    /// `redis` or `valkey`: the prefix of its programs' names.
    pub family: &'static str,
    /// The Debian suite that provides the image's base, and the server unless conda-forge does.
    pub(crate) suite: &'static str,
    /// Its conda-forge package, as `NAME=VERSION`.
    pub(crate) conda: Option<&'static str>,
    /// The folder with its programs, if the user provides them.
    pub(crate) folder: Option<&'static Path>,
}

/// Redis 7.0, the oldest supported server.
pub const REDIS_7_0: Server = Server {
    name: "redis-7.0",
    image: "docker.io/library/redis:7.0",
    family: "redis",
    suite: "bookworm",
    conda: None,
    folder: None,
};

/// Redis 7.2, the operator's default.
pub const REDIS_7_2: Server = Server {
    name: "redis-7.2",
    image: "docker.io/library/redis:7.2.17",
    family: "redis",
    suite: "bookworm",
    conda: Some(bootstrap::DEFAULT_SERVER),
    folder: None,
};

/// Redis 8.0.
pub const REDIS_8_0: Server = Server {
    name: "redis-8.0",
    image: "docker.io/library/redis:8.0",
    family: "redis",
    suite: "trixie",
    conda: None,
    folder: None,
};

/// Redis 8.8.
pub const REDIS_8_8: Server = Server {
    name: "redis-8.8",
    image: "docker.io/library/redis:8.8",
    family: "redis",
    suite: "trixie",
    conda: Some("redis-server=8.8.0"),
    folder: None,
};

/// Valkey 8.1.
pub const VALKEY_8_1: Server = Server {
    name: "valkey-8.1",
    image: "docker.io/valkey/valkey:8.1",
    family: "valkey",
    suite: "trixie",
    conda: None,
    folder: None,
};

/// Valkey 9.1.
pub const VALKEY_9_1: Server = Server {
    name: "valkey-9.1",
    image: "docker.io/valkey/valkey:9.1.5",
    family: "valkey",
    suite: "trixie",
    conda: Some("valkey-server=9.1.0"),
    folder: None,
};

/// Every server that has an image on the testbed's nodes.
pub const ALL: [Server; 6] = [
    REDIS_7_0, REDIS_7_2, REDIS_8_0, REDIS_8_8, VALKEY_8_1, VALKEY_9_1,
];

/// The server in the folder that `TESTBED_SERVER` names, if that is set.
///
/// # Errors
/// When that folder has no server that runs.
pub fn stand_in() -> Result<Option<Server>> {
    static FOUND: LazyLock<Result<Option<Server>>> = LazyLock::new(|| {
        let folder = env::var_os(STAND_IN).filter(|it| !it.is_empty());
        folder.map(|it| Server::in_folder(it.as_ref())).transpose()
    });
    let found = FOUND.as_ref().copied();
    found.map_err(|error| anyhow!("{STAND_IN}: {error:#}"))
}

/// The server image that `TESTBED_IMAGE` names, if that is set.
#[must_use]
pub fn given_image() -> Option<&'static str> {
    static IMAGE: LazyLock<Option<String>> = LazyLock::new(|| env::var("TESTBED_IMAGE").ok());
    IMAGE.as_deref().filter(|it| !it.is_empty())
}

/// The image that replaces a test's usual one. Starting the cluster has reported an invalid [`stand_in`].
#[must_use]
pub fn chosen_image() -> Option<&'static str> {
    given_image().or_else(|| Some(stand_in().ok()??.image))
}

/// The image of groups whose spec names none.
#[must_use]
pub fn default_image() -> &'static str {
    chosen_image().unwrap_or(REDIS_7_2.image)
}

impl Server {
    /// The server whose programs are in `folder`. Its image has the name of the official one for its release.
    ///
    /// # Errors
    /// When the folder has no server, or that does not report its version.
    pub fn in_folder(folder: &Path) -> Result<Self> {
        let folder = path::absolute(folder)?;
        let program = |family: &str| folder.join(format!("{family}-server"));
        // Valkey also installs links with the names of Redis.
        let mut families = [("valkey", "valkey"), ("redis", "library")].into_iter();
        let (family, owner) = families
            .find(|(family, _)| program(family).is_file())
            .with_context(|| {
                format!(
                    "{} has neither redis-server nor valkey-server",
                    folder.display()
                )
            })?;
        let output = Command::new(program(family)).arg("--version").output();
        let output = output.with_context(|| format!("starting {family}-server"))?;
        let text = String::from_utf8_lossy(&output.stdout);
        let version = text.split(' ').find_map(|word| word.strip_prefix("v="));
        let version =
            version.with_context(|| format!("{family}-server reports no version: {text}"))?;
        Ok(Self {
            name: format!("{family}-{version}").leak(),
            image: format!("docker.io/{owner}/{family}:{version}").leak(),
            family,
            suite: "trixie",
            conda: None,
            folder: Some(Box::leak(folder.into_boxed_path())),
        })
    }

    /// Looks a server up by name.
    ///
    /// # Errors
    /// When the name is unknown. The message lists the known ones.
    pub fn named(name: &str) -> Result<Self> {
        let known = ALL.map(|server| server.name).join(", ");
        let found = ALL.into_iter().find(|server| server.name == name);
        found.with_context(|| format!("unknown server {name:?}: choose from {known}"))
    }

    /// The path of a program (`server`, `sentinel`, `cli` or `benchmark`) that runs on the host, fetched if necessary.
    /// For [`REDIS_7_0`] this is the host's own Redis.
    ///
    /// # Errors
    /// When the package cannot be fetched.
    pub async fn program(self, kind: &str) -> Result<PathBuf> {
        let program = format!("{}-{kind}", self.family);
        if let Some(folder) = self.folder {
            return Ok(folder.join(program));
        }
        let folder = match self.conda {
            Some(package) => build::conda(vec![package.to_owned()]).await?.join("bin"),
            None if self == REDIS_7_0 => {
                return place::on_path(&program, "redis-server redis-sentinel");
            }
            None => Stock::named(self.name)?.ensure().await?.programs,
        };
        Ok(folder.join(program))
    }
}
