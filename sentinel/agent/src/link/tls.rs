//! The agent's TLS client for Dukes and other pods. Its own HTTP port presents the same certificate.
//!
//! In a group that has a certificate, the agent encrypts whenever its server has `tls-replication` on, and also until the server
//! has reported that setting. No network event can downgrade it to plaintext. It asks the server instead of reading a file, because
//! when a group turns TLS off, its Dukes stop accepting TLS before the mounted files change.
//!
//! Like the Dukes, it accepts a certificate from the group's CAs with one of the group's names, even if that has expired.

use std::error::Error;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use std::{fmt, fs, io};

use duke_certificate::ServerVerifier;
use duke_resp::Frame;
use rustls::client::Resumption;
use rustls::crypto::ring;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{ClientConfig, RootCertStore};
use tokio::time::sleep;
use tokio_rustls::{TlsConnector, client::TlsStream};
use tracing::{info, warn};

use super::Transport;
use super::kept::KeptLink;
use crate::beat;

/// The files in the directory: the certificate, its key, the trusted CAs, and the group's names, one per line.
const FILES: [&str; 4] = ["tls.crt", "tls.key", "ca.crt", "duke.names"];
/// The interval between reads of the server's setting.
const LOOK: Duration = Duration::from_millis(500);

/// The texts of [`FILES`].
type Texts = [String; FILES.len()];

/// The TLS client of a group that has a certificate.
pub(crate) struct Tls {
    folder: PathBuf,
    is_required: AtomicBool,
    /// The last usable content of the files.
    identity: Mutex<Option<Arc<Identity>>>,
    /// Whether the last handshake failed: only the first failure in a row is logged.
    has_failed: AtomicBool,
}

/// The agent's certificate, and the client configuration built from the files.
struct Identity {
    texts: Texts,
    certificate: Arc<CertifiedKey>,
    connector: TlsConnector,
    /// One of the group's names, which is sent as SNI.
    name: ServerName<'static>,
}

impl fmt::Debug for Tls {
    /// Leaves the key out.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Tls({})", self.folder.display())
    }
}

impl Tls {
    /// Uses the files in a directory. They are read for each connection, because they may have changed.
    pub(crate) fn new(folder: PathBuf) -> Self {
        Self {
            folder,
            is_required: AtomicBool::new(true),
            identity: Mutex::default(),
            has_failed: AtomicBool::new(false),
        }
    }

    /// Whether connections to the Dukes have to be encrypted now.
    pub(crate) fn is_required(&self) -> bool {
        self.is_required.load(Ordering::Relaxed)
    }

    /// Follows the server's `tls-replication` setting. The last value applies while the server is unreachable.
    pub(crate) async fn follow(&self, server: &KeptLink) -> ! {
        loop {
            let reply = server.order(&["CONFIG", "GET", "tls-replication"]).await;
            if let Some(encrypts) = reply.ok().as_ref().and_then(read_switch)
                && self.is_required.swap(encrypts, Ordering::Relaxed) != encrypts
            {
                info!(
                    encrypts,
                    "applied the server's tls-replication setting to Duke connections"
                );
            }
            sleep(beat::until_next(LOOK)).await;
        }
    }

    /// Performs the handshake. The caller must apply a timeout.
    pub(crate) async fn handshake<T: Transport>(&self, stream: T) -> io::Result<TlsStream<T>> {
        self.handshake_with(stream, None).await
    }

    /// Like `handshake`. With a `host`, it sends no server name.
    pub(crate) async fn handshake_with<T: Transport>(
        &self,
        stream: T,
        host: Option<IpAddr>,
    ) -> io::Result<TlsStream<T>> {
        let shaken = async {
            let identity = self.identity()?;
            let name = host.map_or_else(|| identity.name.clone(), ServerName::from);
            identity.connector.connect(name, stream).await
        };
        let shaken = shaken.await;
        let had_failed = self.has_failed.swap(shaken.is_err(), Ordering::Relaxed);
        if let (Err(error), false) = (&shaken, had_failed) {
            warn!(%error, "TLS handshake with a Duke or agent failed");
        }
        shaken
    }

    /// The identity in the files, or the previous one while they are inconsistent.
    fn identity(&self) -> io::Result<Arc<Identity>> {
        let mut known = self.identity.lock().unwrap_or_else(PoisonError::into_inner);
        let read = read(&self.folder).and_then(|texts| match &*known {
            Some(known) if known.texts == texts => Ok(Arc::clone(known)),
            Some(_) | None => Identity::new(texts).map(Arc::new).map_err(io::Error::other),
        });
        let identity = read.or_else(|error| known.clone().ok_or(error))?;
        Ok(Arc::clone(known.insert(identity)))
    }
}

impl ResolvesServerCert for Tls {
    fn resolve(&self, _hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        let identity = self.identity();
        let identity =
            identity.inspect_err(|error| warn!(%error, "cannot load the TLS certificate"));
        Some(Arc::clone(&identity.ok()?.certificate))
    }
}

impl Identity {
    fn new(texts: Texts) -> Result<Self, Box<dyn Error + Send + Sync>> {
        let [chain, key, authorities, names] = &texts;
        let mut trusted = RootCertStore::empty();
        for authority in CertificateDer::pem_slice_iter(authorities.as_bytes()) {
            trusted.add(authority?)?;
        }
        let names = names.lines().map(|name| name.to_owned().try_into());
        let names: Vec<ServerName<'static>> = names.collect::<Result<_, _>>()?;
        let name = names.first().ok_or("duke.names is empty")?.clone();
        let provider = Arc::new(ring::default_provider());
        let verifier = ServerVerifier::new(Arc::new(trusted), &provider);
        let chain = CertificateDer::pem_slice_iter(chain.as_bytes()).collect::<Result<_, _>>()?;
        let key = PrivateKeyDer::from_pem_slice(key.as_bytes())?;
        let certificate = Arc::new(CertifiedKey::from_der(chain, key, &provider)?);
        let mut config = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(verifier.with_names(names).at_any_time()))
            .with_client_cert_resolver(Arc::new(SingleCertAndKey::from(Arc::clone(&certificate))));
        // All Dukes share one name, but each can resume only its own sessions.
        config.resumption = Resumption::disabled();
        Ok(Self {
            certificate,
            connector: Arc::new(config).into(),
            name,
            texts,
        })
    }
}

fn read(folder: &Path) -> io::Result<Texts> {
    let [chain, key, authorities, names] = FILES.map(|file| {
        let path = folder.join(file);
        let unreadable = |error| format!("cannot read {}: {error}", path.display());
        fs::read_to_string(&path).map_err(|error| io::Error::other(unreadable(error)))
    });
    Ok([chain?, key?, authorities?, names?])
}

/// Parses the reply to `CONFIG GET` for a `yes` or `no` directive.
fn read_switch(reply: &Frame) -> Option<bool> {
    let [_, value] = reply.as_array()? else {
        return None;
    };
    Some(value.as_text()? != "no")
}
