//! Builds the TLS configuration for incoming and outgoing connections from the `tls-*` directives.
//!
//! It selects the trusted CAs and Duke's own certificate, and limits the duration and number of client handshakes. The files are
//! read at startup and again when they change ([`watch`]). On an outgoing TLS connection, the server or sentinel must present a
//! certificate from a trusted CA. As in Redis Sentinel, any name in it is accepted, because servers are known by address. Managed
//! mode can require specific names, and accepts expired certificates there so that expiry alone does not stop failover.

mod files;
mod key;
mod stream;
mod user;
mod watch;

use std::io::ErrorKind;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError, RwLock};
use std::time::Duration;

use duke_certificate::ServerVerifier;
use duke_core::sentinel_conf::{ConfError, ServerConf};
use duke_http::{Connections, Port};
use rustls::crypto::{CryptoProvider, ring};
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::server::{ClientHello, ResolvesServerCert, WebPkiClientVerifier};
use rustls::sign::CertifiedKey;
use rustls::{ClientConfig, RootCertStore, ServerConfig, SupportedProtocolVersion, version};
use thiserror::Error;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::AbortHandle;
use tokio::time::timeout;
use tokio_rustls::{TlsAcceptor, TlsConnector};

use self::key::Phrase;
pub(crate) use self::stream::{READ_BYTES, Stream};
use self::user::UserField;
pub(crate) use self::watch::{Source, Watch};

/// The maximum number of concurrent client handshakes. Above it, the address with the most loses its oldest.
const HANDSHAKES_MAX: usize = 1024;
/// How long a client's handshake may take.
const HANDSHAKE_PATIENCE: Duration = Duration::from_secs(5);
/// The directives for the certificate, key and pass phrase that Duke presents to clients.
const SERVER_IDENTITY: [&str; 3] = ["tls-cert-file", "tls-key-file", "tls-key-file-pass"];
/// The corresponding directives for outgoing connections, if those use another certificate.
const CLIENT_IDENTITY: [&str; 3] = [
    "tls-client-cert-file",
    "tls-client-key-file",
    "tls-client-key-file-pass",
];

/// Why the TLS configuration cannot be used.
#[derive(Debug, Error)]
pub enum TlsError {
    /// An invalid line in the file of TLS directives.
    #[error("cannot follow '{}'", path.display())]
    Directive {
        /// The file.
        path: PathBuf,
        /// The line and its error.
        source: ConfError,
    },
    /// A key that needs a pass phrase to be read, and none is configured.
    #[error("the private key '{}' is encrypted: set its pass phrase with {directive}", path.display())]
    Encrypted {
        /// The key's file.
        path: PathBuf,
        /// The directive that should give the pass phrase.
        directive: &'static str,
    },
    /// A certificate and a key that do not match or are unusable.
    #[error("cannot use the certificate '{}' with the key '{}'", certificate.display(), key.display())]
    Identity {
        /// The certificate's file.
        certificate: PathBuf,
        /// The key's file.
        key: PathBuf,
        /// The underlying error.
        source: rustls::Error,
    },
    /// A required directive is missing.
    #[error("no {0} configured")]
    Missing(&'static str),
    /// No CA is configured, but one is needed to verify peers.
    #[error(
        "either tls-ca-cert-file or tls-ca-cert-dir must be given when tls-replication or tls-auth-clients is enabled"
    )]
    NoAuthority,
    /// A file lacks the expected content.
    #[error("'{}' holds no {what} that Duke can read", path.display())]
    Nothing {
        /// The file or folder.
        path: PathBuf,
        /// The expected content.
        what: &'static str,
    },
    /// A combination that no handshake could succeed with.
    #[error("cannot set up TLS")]
    Setup(#[source] rustls::Error),
    /// A file that cannot be read.
    #[error("cannot read '{}'", path.display())]
    Unreadable {
        /// The file or folder.
        path: PathBuf,
        /// The I/O error.
        source: std::io::Error,
    },
    /// A key is encrypted with an unsupported scheme.
    #[error(
        "the private key '{path}' is encrypted in a way that Duke cannot read: convert it with \"openssl pkcs8 -topk8 \
         -v2 aes-256-cbc -in '{path}' -out '{path}.new'\", and name the new file", path = .0.display()
    )]
    UnknownEncryption(PathBuf),
    /// A directive that Duke does not implement.
    #[error("'{0}' is not supported; remove the line")]
    Unsupported(String),
    /// None of the configured protocol versions is supported.
    #[error("tls-protocols must name TLSv1.2 or TLSv1.3")]
    Versions,
    /// The pass phrase does not decrypt the key.
    #[error("the pass phrase in {directive} is not that of the private key '{}'", path.display())]
    WrongPhrase {
        /// The key's file.
        path: PathBuf,
        /// The directive that gave the pass phrase.
        directive: &'static str,
    },
}

/// The TLS configuration for both directions.
#[derive(Clone, Debug, Default)]
pub(crate) struct Tls {
    /// For clients that come to the TLS port, if there is one.
    pub(crate) acceptor: Option<Acceptor>,
    /// For links to servers and sentinels, if they are to use TLS.
    pub(crate) connector: Option<Connector>,
}

impl Tls {
    /// Reads all files that the directives name. Returns an empty configuration if TLS is not enabled.
    fn read(source: &Source) -> Result<Self, TlsError> {
        let conf = &source.read()?;
        let calls = word(conf, "tls-replication") == Some("yes");
        if conf.tls_port == 0 && !calls {
            return Ok(Self::default());
        }
        refuse_unsupported(conf)?;
        let user_field = UserField::read(word(conf, "tls-auth-clients-user"));
        if user_field.is_some() && matches!(source, Source::Own { .. }) {
            // Managed mode has no certificate login.
            return Err(TlsError::Unsupported("tls-auth-clients-user".to_owned()));
        }
        let provider = Arc::new(ring::default_provider());
        let versions = versions(word(conf, "tls-protocols"))?;
        let identity =
            Identity::read(conf, SERVER_IDENTITY)?.ok_or(TlsError::Missing("tls-cert-file"))?;
        let asks = word(conf, "tls-auth-clients").unwrap_or("yes");
        let trusted = Arc::new(files::authorities(
            word(conf, "tls-ca-cert-file"),
            word(conf, "tls-ca-cert-dir"),
        )?);
        if trusted.is_empty() && (calls || asks != "no") {
            return Err(TlsError::NoAuthority);
        }
        let connector = if calls {
            let own = Identity::read(conf, CLIENT_IDENTITY)?;
            let own = own.as_ref().unwrap_or(&identity);
            let verifier = ServerVerifier::new(Arc::clone(&trusted), &provider);
            let verifier = match source.names()? {
                Some(names) => verifier.with_names(names),
                None => verifier,
            };
            let verifier = if source.forgives_age() {
                verifier.at_any_time()
            } else {
                verifier
            };
            Some(Connector::new(&provider, &versions, verifier, own)?)
        } else {
            None
        };
        let acceptor = if conf.tls_port == 0 {
            None
        } else {
            let own_order = word(conf, "tls-prefer-server-ciphers") == Some("yes");
            let accepts =
                Acceptor::new(&provider, &versions, &trusted, asks, own_order, &identity)?;
            Some(Acceptor {
                user_field,
                ..accepts
            })
        };
        Ok(Self {
            acceptor,
            connector,
        })
    }

    /// Reloads the files for future connections. Changes nothing if any of them is invalid.
    pub(crate) fn renew(&self, source: &Source) -> Result<(), TlsError> {
        let new = Self::read(source)?;
        if let (Some(acceptor), Some(new)) = (&self.acceptor, &new.acceptor) {
            acceptor.current.set(new.current.get());
        }
        if let (Some(connector), Some(new)) = (&self.connector, &new.connector) {
            connector.0.set(new.0.get());
        }
        Ok(())
    }

    /// An HTTP port that also accepts TLS if the client port does.
    pub(crate) fn http_port(&self, listener: TcpListener) -> Port {
        let certificate = self.acceptor.clone();
        Port::new(listener, certificate.map(|it| Arc::new(it) as _))
    }

    /// Whether any listener or link can still use this configuration.
    fn is_in_use(&self) -> bool {
        let acceptor = self.acceptor.as_ref();
        let connector = self.connector.as_ref();
        acceptor.is_some_and(|one| one.current.is_shared())
            || connector.is_some_and(|one| one.0.is_shared())
    }
}

/// A value that can be replaced for all clones at once.
#[derive(Clone)]
struct Shared<T>(Arc<RwLock<T>>);

impl<T: Clone> Shared<T> {
    fn new(value: T) -> Self {
        Self(Arc::new(RwLock::new(value)))
    }

    fn get(&self) -> T {
        self.0
            .read()
            .unwrap_or_else(PoisonError::into_inner)
            .clone()
    }

    fn is_shared(&self) -> bool {
        Arc::strong_count(&self.0) > 1
    }

    fn set(&self, value: T) {
        *self.0.write().unwrap_or_else(PoisonError::into_inner) = value;
    }
}

/// A directive's value. An empty one counts as unset, as in Redis Sentinel.
fn word<'a>(conf: &'a ServerConf, name: &str) -> Option<&'a str> {
    let value = conf.tls.get(name)?;
    Some(value.as_str()).filter(|value| !value.is_empty())
}

/// Ignoring these directives would accept ciphers that the user meant to exclude.
fn refuse_unsupported(conf: &ServerConf) -> Result<(), TlsError> {
    for name in ["tls-ciphers", "tls-ciphersuites"] {
        if word(conf, name).is_some() {
            return Err(TlsError::Unsupported(name.to_owned()));
        }
    }
    Ok(())
}

/// The enabled protocol versions. Versions before TLS 1.2 may be listed, but are ignored.
fn versions(words: Option<&str>) -> Result<Vec<&'static SupportedProtocolVersion>, TlsError> {
    let known = [("tlsv1.2", &version::TLS12), ("tlsv1.3", &version::TLS13)];
    let named = |name: &str| {
        words.is_none_or(|words| {
            words
                .split_whitespace()
                .any(|word| word.eq_ignore_ascii_case(name))
        })
    };
    let spoken: Vec<_> = known
        .into_iter()
        .filter(|(name, _)| named(name))
        .map(|(_, version)| version)
        .collect();
    if spoken.is_empty() {
        return Err(TlsError::Versions);
    }
    Ok(spoken)
}

/// Duke's certificate chain and private key.
struct Identity {
    certificate: PathBuf,
    key_file: PathBuf,
    chain: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
}

impl Identity {
    /// Reads the certificate and key files. Returns `None` if neither is configured.
    fn read(
        conf: &ServerConf,
        [certificate, key, directive]: [&'static str; 3],
    ) -> Result<Option<Self>, TlsError> {
        let (chain, key) = match (word(conf, certificate), word(conf, key)) {
            (None, None) => return Ok(None),
            (None, Some(_)) => return Err(TlsError::Missing(certificate)),
            (Some(_), None) => return Err(TlsError::Missing(key)),
            (Some(chain), Some(key)) => (chain, key),
        };
        let value = word(conf, directive);
        Ok(Some(Self {
            certificate: chain.into(),
            key_file: key.into(),
            chain: files::chain(chain)?,
            key: key::read(key.as_ref(), Phrase { directive, value })?,
        }))
    }

    fn unfit(&self, source: rustls::Error) -> TlsError {
        TlsError::Identity {
            certificate: self.certificate.clone(),
            key: self.key_file.clone(),
            source,
        }
    }
}

/// Why a client's handshake failed.
#[derive(Debug, Error)]
pub(crate) enum HandshakeError {
    /// The client disconnected, or did not meet the TLS requirements.
    #[error(transparent)]
    Failed(std::io::Error),
    /// The handshake was evicted, because its address had the most in progress.
    #[error("too many handshakes of this client were under way")]
    Crowded,
    /// The handshake timed out.
    #[error("the handshake took too long")]
    Late,
}

impl HandshakeError {
    /// Whether the client only connected and disconnected, as a load balancer's health check does.
    pub(crate) fn is_nothing(&self) -> bool {
        let gone = [ErrorKind::UnexpectedEof, ErrorKind::ConnectionReset];
        matches!(self, Self::Failed(error) if gone.contains(&error.kind()))
    }
}

/// Performs the TLS handshakes of incoming connections.
#[derive(Clone)]
pub(crate) struct Acceptor {
    current: Shared<TlsAcceptor>,
    pending: Arc<Mutex<Connections>>,
    /// The certificate field that names the client's user, if certificate login is enabled.
    user_field: Option<UserField>,
}

impl std::fmt::Debug for Acceptor {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("Acceptor").finish_non_exhaustive()
    }
}

impl Acceptor {
    fn new(
        provider: &Arc<CryptoProvider>,
        versions: &[&'static SupportedProtocolVersion],
        trusted: &Arc<RootCertStore>,
        asks: &str,
        own_order: bool,
        identity: &Identity,
    ) -> Result<Self, TlsError> {
        let builder = ServerConfig::builder_with_provider(Arc::clone(provider))
            .with_protocol_versions(versions)
            .map_err(TlsError::Setup)?;
        let builder = if asks == "no" {
            builder.with_no_client_auth()
        } else {
            let verifier = WebPkiClientVerifier::builder_with_provider(
                Arc::clone(trusted),
                Arc::clone(provider),
            );
            let verifier = if asks == "optional" {
                verifier.allow_unauthenticated()
            } else {
                verifier
            };
            let built = verifier.build().map_err(|_| TlsError::NoAuthority)?;
            builder.with_client_cert_verifier(built)
        };
        let made = builder.with_single_cert(identity.chain.clone(), identity.key.clone_key());
        let mut config = made.map_err(|source| identity.unfit(source))?;
        config.ignore_client_order = own_order;
        Ok(Self {
            current: Shared::new(TlsAcceptor::from(Arc::new(config))),
            pending: Arc::new(Mutex::new(Connections::new(HANDSHAKES_MAX))),
            user_field: None,
        })
    }

    /// Performs the handshake. Also returns the users in the client's certificate, if certificate login is enabled.
    ///
    /// # Errors
    ///
    /// The handshake fails, times out or is evicted.
    pub(crate) async fn handshake(
        &self,
        stream: TcpStream,
        address: SocketAddr,
    ) -> Result<(Stream, Vec<String>), HandshakeError> {
        // Eviction aborts this placeholder task. The handshake runs in the caller's task, where its time is accounted.
        let ticket = tokio::spawn(std::future::pending::<()>());
        {
            let mut pending = self.pending.lock().unwrap_or_else(PoisonError::into_inner);
            pending.admit(address.ip(), ticket.abort_handle(), Arc::default());
        }
        let _guard = EndsWith(ticket.abort_handle());
        let shaking = Box::pin(self.current.get().accept(stream));
        let shaken = tokio::select! {
            biased;
            _ = ticket => return Err(HandshakeError::Crowded),
            shaken = timeout(HANDSHAKE_PATIENCE, shaking) => shaken,
        };
        match shaken {
            Ok(Ok(stream)) => {
                let chain = stream.get_ref().1.peer_certificates();
                let shown = chain.and_then(<[_]>::first);
                let users = self.user_field.zip(shown);
                let users = users.map_or_else(Vec::new, |(field, shown)| field.users(shown));
                Ok((Stream::Tls(Box::new(stream.into())), users))
            }
            Ok(Err(error)) => Err(HandshakeError::Failed(error)),
            Err(_) => Err(HandshakeError::Late),
        }
    }
}

/// The probe and metrics ports present the client port's current certificate.
impl ResolvesServerCert for Acceptor {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        self.current.get().config().cert_resolver.resolve(hello)
    }
}

/// Aborts a task when it is dropped.
struct EndsWith(AbortHandle);

impl Drop for EndsWith {
    fn drop(&mut self) {
        self.0.abort();
    }
}

/// Performs the TLS handshakes with servers and other sentinels.
#[derive(Clone)]
pub(crate) struct Connector(Shared<TlsConnector>);

impl std::fmt::Debug for Connector {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("Connector").finish_non_exhaustive()
    }
}

impl Connector {
    fn new(
        provider: &Arc<CryptoProvider>,
        versions: &[&'static SupportedProtocolVersion],
        verifier: ServerVerifier,
        identity: &Identity,
    ) -> Result<Self, TlsError> {
        let made = ClientConfig::builder_with_provider(Arc::clone(provider))
            .with_protocol_versions(versions)
            .map_err(TlsError::Setup)?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(verifier))
            .with_client_auth_cert(identity.chain.clone(), identity.key.clone_key());
        let config = made.map_err(|source| identity.unfit(source))?;
        Ok(Self(Shared::new(TlsConnector::from(Arc::new(config)))))
    }

    /// Performs the handshake with `address`. The caller must apply a timeout.
    pub(crate) async fn handshake(
        &self,
        stream: TcpStream,
        address: SocketAddr,
    ) -> std::io::Result<Stream> {
        let name = ServerName::IpAddress(address.ip().into());
        let stream = self.0.get().connect(name, stream).await?;
        Ok(Stream::Tls(Box::new(stream.into())))
    }
}

#[cfg(test)]
mod tests;
