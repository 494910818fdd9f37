//! Certificates that change while Duke runs: which files they are in, and when these are read again.
//!
//! Mounted Secrets are swapped as a whole by a symbolic link, and people copy files one by one. So a change is seen by
//! what the files look like, and one that gives no usable certificate is tried again until it does. Connections that
//! stand are not touched.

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

/// From one look at the files to the next.
const PERIOD: Duration = Duration::from_secs(2);
/// How the file of names ends that stands beside a closed group's file of directives.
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

/// Where the directives about TLS stand.
#[derive(Clone, Debug)]
pub(crate) enum Source {
    /// In a sentinel.conf, which is read once. What has run out is refused, as in stock.
    Conf(Box<ServerConf>),
    /// In a closed group's file of their own, which is read again like the files it names.
    ///
    /// A certificate of the group's authority that has run out is still taken from servers and other Dukes: the
    /// operator warns long before, and a group without a working failover would be no safer. Where clients are asked
    /// for certificates it has none all the same: the servers refuse an expired one of ours.
    Own {
        /// The file.
        file: PathBuf,
        /// The port on which TLS is spoken.
        port: u16,
    },
}

impl Source {
    /// The directives as they stand now.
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
                // When connections are made with TLS the group says, and nobody else.
                tls.insert("tls-replication".to_owned(), "yes".to_owned());
                Ok(ServerConf {
                    tls_port: *port,
                    tls,
                    ..ServerConf::default()
                })
            }
        }
    }

    /// The names of which the certificate of a server or another Duke has to hold one; any will do without the file.
    ///
    /// A closed group's stand beside its directives, one a line, where Dukes that know nothing of them are not troubled.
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

    /// Whether a server's certificate may have run out.
    pub(super) fn forgives_age(&self) -> bool {
        matches!(self, Self::Own { .. })
    }

    /// What all files look like now.
    fn look(&self) -> Look {
        let own = match self {
            Self::Conf(_) => Vec::new(),
            Self::Own { file, .. } => {
                vec![Stamp::of(file), Stamp::of(&file.with_extension(NAMES))]
            }
        };
        // One that cannot be read has just been noted as such.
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

/// What files look like, and what the engine is told of them.
#[derive(Debug, Eq, PartialEq)]
struct Look {
    stamps: Vec<Option<Stamp>>,
    /// The path of Duke's own certificate.
    certificate: String,
    /// Whether clients are asked for theirs, in the directive's words.
    asks_clients: String,
}

/// What changes when a file does, or when another one takes its place.
#[derive(Debug, Eq, PartialEq)]
struct Stamp {
    inode: u64,
    modified: (i64, i64),
    length: u64,
}

impl Stamp {
    /// Nothing for a file that is not there.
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
    /// Reads everything for the first time.
    ///
    /// # Errors
    ///
    /// What cannot be read or used.
    pub(crate) fn start(source: Source) -> Result<(Tls, Self), TlsError> {
        // First, so that a change meanwhile is seen at the next look.
        let seen = source.look();
        let tls = Tls::read(&source)?;
        let watch = Self {
            source,
            tls: tls.clone(),
            seen,
        };
        Ok((tls, watch))
    }

    /// Looks again and again for as long as anybody uses the certificates. What is wrong with changed files is told
    /// once, and changes nothing. What was read is told to `news`.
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
            // A pass phrase may be made to cost much time, which nobody else is to wait for.
            let (tls, source) = (self.tls.clone(), self.source.clone());
            let Ok(renewed) = spawn_blocking(move || tls.renew(&source)).await else {
                // The process ends.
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
        // Nobody is left to be told when the process ends.
        drop(news.send(ErrandInput::CertificatesRead { path, asks }));
    }
}
