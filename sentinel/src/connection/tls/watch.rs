//! Reloads certificates when their files change.
//!
//! The kubelet replaces a mounted Secret atomically through a symbolic link, but users may copy files one at a time. The watcher
//! therefore polls the files' metadata, and retries an unusable change until it succeeds. Established connections are unaffected.

use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use duke_core::ErrandInput;
use duke_core::sentinel_conf::{self, ServerConf, decode};
use rustls::pki_types::ServerName;
use tokio::sync::mpsc;
use tokio::task::spawn_blocking;
use tokio::time::sleep;
use tracing::{info, warn};

use super::{Tls, TlsError, files, word};

/// The interval between checks of the files.
const PERIOD: Duration = Duration::from_secs(2);
/// The extension of the file of accepted certificate names, next to the file of TLS directives in managed mode.
const NAMES: &str = "names";
/// The directives that name files.
const FILES: [&str; 6] = [
    "tls-ca-cert-dir",
    "tls-ca-cert-file",
    "tls-cert-file",
    "tls-client-cert-file",
    "tls-client-key-file",
    "tls-key-file",
];

/// Where the TLS directives come from.
#[derive(Clone, Debug)]
pub(crate) enum Source {
    /// A sentinel.conf, which is read once. Expired certificates are rejected, as in Redis Sentinel.
    Conf(Box<ServerConf>),
    /// A separate file in managed mode, which is reloaded like the files that it names.
    ///
    /// Expired certificates from the group's CA are still accepted from servers and other Dukes. The operator warns long before
    /// expiry, and a group without failover would be no safer. If the servers require client certificates, failover stops anyway,
    /// because they reject Duke's expired one.
    Own {
        /// The file.
        file: PathBuf,
        /// The port that accepts TLS.
        port: u16,
    },
}

impl Source {
    /// Reads the current directives.
    pub(super) fn read(&self) -> Result<ServerConf, TlsError> {
        match self {
            Self::Conf(conf) => Ok((**conf).clone()),
            Self::Own { file, port } => {
                let text = decode(&files::text(file)?);
                let read = sentinel_conf::read_tls(&text).map_err(|source| TlsError::Directive {
                    path: file.clone(),
                    source,
                });
                let mut tls = read?;
                // Always build the connector. The engine decides when the group's links use it.
                tls.insert("tls-replication".to_owned(), "yes".to_owned());
                Ok(ServerConf {
                    tls_port: *port,
                    tls,
                    ..ServerConf::default()
                })
            }
        }
    }

    /// The names of which a server's or Duke's certificate must contain one. Without the file, any name is accepted.
    ///
    /// The names are in a separate file, one per line, so that older Dukes can still read the directives.
    pub(super) fn names(&self) -> Result<Option<Vec<ServerName<'static>>>, TlsError> {
        let Self::Own { file, .. } = self else {
            return Ok(None);
        };
        let path = file.with_extension(NAMES);
        if !path.exists() {
            return Ok(None);
        }
        let text = decode(&files::text(&path)?);
        let names = text.lines().map(str::trim);
        let names = names.filter(|name| !name.is_empty());
        let names: Result<Vec<_>, _> = names.map(|name| name.to_owned().try_into()).collect();
        let nothing = || TlsError::Nothing {
            path,
            what: "list of host names",
        };
        let names = names.ok().filter(|names| !names.is_empty());
        names.map(Some).ok_or_else(nothing)
    }

    /// Whether a server's certificate is accepted after it has expired.
    pub(super) fn forgives_age(&self) -> bool {
        matches!(self, Self::Own { .. })
    }

    /// Collects the current metadata of all files.
    fn look(&self) -> Look {
        let own = match self {
            Self::Conf(_) => Vec::new(),
            Self::Own { file, .. } => {
                vec![Stamp::of(file), Stamp::of(&file.with_extension(NAMES))]
            }
        };
        // The stamp above already covers an unreadable file of directives.
        let conf = self.read().unwrap_or_default();
        let named = FILES.iter().filter_map(|name| word(&conf, name));
        let named = named.map(|path| Stamp::of(Path::new(path)));
        let said = |name| word(&conf, name).unwrap_or_default().to_owned();
        Look {
            stamps: own.into_iter().chain(named).collect(),
            certificate: said("tls-cert-file"),
            asks_clients: said("tls-auth-clients"),
        }
    }
}

/// The files' metadata, and the settings that are reported to the engine.
#[derive(Debug, Eq, PartialEq)]
struct Look {
    stamps: Vec<Option<Stamp>>,
    /// The path of Duke's own certificate.
    certificate: String,
    /// The value of `tls-auth-clients`.
    asks_clients: String,
}

/// The metadata that changes when a file is modified or replaced.
#[derive(Debug, Eq, PartialEq)]
struct Stamp {
    inode: u64,
    modified: (i64, i64),
    length: u64,
}

impl Stamp {
    /// Returns `None` if the file does not exist.
    fn of(path: &Path) -> Option<Self> {
        let found = fs::metadata(path).ok()?;
        Some(Self {
            inode: found.ino(),
            modified: (found.mtime(), found.mtime_nsec()),
            length: found.len(),
        })
    }
}

/// Keeps the certificates in use up to date with their files.
#[derive(Debug)]
pub(crate) struct Watch {
    source: Source,
    tls: Tls,
    seen: Look,
}

impl Watch {
    /// Loads the configuration for the first time.
    ///
    /// # Errors
    ///
    /// A file is unreadable or invalid.
    pub(crate) fn start(source: Source) -> Result<(Tls, Self), TlsError> {
        // Take the metadata first, so that the next check notices a change during loading.
        let seen = source.look();
        let tls = Tls::read(&source)?;
        let watch = Self {
            source,
            tls: tls.clone(),
            seen,
        };
        Ok((tls, watch))
    }

    /// Polls the files while the configuration is in use, and reports each successful load to `news`. Invalid files change nothing,
    /// and each error is logged once.
    pub(crate) async fn run(mut self, news: mpsc::UnboundedSender<ErrandInput>) {
        let mut trouble = String::new();
        self.tell(&news);
        while self.tls.is_in_use() {
            sleep(PERIOD).await;
            // The files may be on a disk that hangs.
            let source = self.source.clone();
            let Ok(look) = spawn_blocking(move || source.look()).await else {
                return;
            };
            if look == self.seen {
                continue;
            }
            // Deriving a key from a pass phrase can be slow, and must not block the event loop.
            let (tls, source) = (self.tls.clone(), self.source.clone());
            let Ok(renewed) = spawn_blocking(move || tls.renew(&source)).await else {
                // The process is shutting down.
                return;
            };
            match renewed {
                Ok(()) => {
                    info!("read changed certificates");
                    self.seen = look;
                    self.tell(&news);
                    trouble.clear();
                }
                Err(error) => {
                    let reason = format!("{:#}", anyhow::Error::from(error));
                    if reason != trouble {
                        warn!(%reason, "could not reload the certificates; keeping the current ones");
                        trouble = reason;
                    }
                }
            }
        }
    }

    fn tell(&self, news: &mpsc::UnboundedSender<ErrandInput>) {
        let path = self.seen.certificate.clone();
        let asks = self.seen.asks_clients.clone();
        // This fails only while the process is shutting down.
        drop(news.send(ErrandInput::CertificatesRead { path, asks }));
    }
}
