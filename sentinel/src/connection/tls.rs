//! TLS: what the `tls-*` directives mean for accepting connections and for making them.
//!
//! Decides who is trusted, what is presented, and how long and how many handshakes may be under way.
//! Reads the files named at the start, and again when they change ([`watch`]). Peers must have a certificate of a trusted
//! authority. As in stock, any name in it will do, since servers are known by address; a closed group may say which.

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

/// Handshakes of clients under way at a time; beyond, whoever has most of them loses its oldest.
const HANDSHAKES_MAX: usize = 1024;
/// How long a client's handshake may take.
const HANDSHAKE_PATIENCE: Duration = Duration::from_secs(5);
/// The directives that say who we are to clients: certificate, key, and the key's pass phrase.
const SERVER_IDENTITY: [&str; 3] = ["tls-cert-file", "tls-key-file", "tls-key-file-pass"];
/// The same to those we call, where that is somebody else.
const CLIENT_IDENTITY: [&str; 3] = [
    "tls-client-cert-file",
    "tls-client-key-file",
    "tls-client-key-file-pass",
];

/// TLS directives that cannot be obeyed.
#[derive(Debug, Error)]
pub enum TlsError {
    /// A line of a file of directives that cannot be obeyed.
    #[error("cannot follow '{}'", path.display())]
    Directive {
        /// The file.
        path: PathBuf,
        /// The line, and what is wrong.
        source: ConfError,
    },
    /// A key that needs a pass phrase to be read, and none is configured.
    #[error("the private key '{}' is encrypted: set its pass phrase with {directive}", path.display())]
    Encrypted {
        /// The key's file.
        path: PathBuf,
        /// Where the phrase is to stand.
        directive: &'static str,
    },
    /// A certificate and a key that do not belong together, or that cannot be used.
    #[error("cannot use the certificate '{}' with the key '{}'", certificate.display(), key.display())]
    Identity {
        /// The certificate's file.
        certificate: PathBuf,
        /// The key's file.
        key: PathBuf,
        /// What is wrong.
        source: rustls::Error,
    },
    /// A directive that the others make necessary.
    #[error("no {0} configured")]
    Missing(&'static str),
    /// Nobody is trusted, and somebody must be.
    #[error(
        "either tls-ca-cert-file or tls-ca-cert-dir must be given when tls-replication or tls-auth-clients is enabled"
    )]
    NoAuthority,
    /// A file without what it is to hold.
    #[error("'{}' holds no {what} that Duke can read", path.display())]
    Nothing {
        /// The file or folder.
        path: PathBuf,
        /// What was looked for.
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
        /// What the operating system said.
        source: std::io::Error,
    },
    /// A key that is encrypted in a way of which Duke knows nothing.
    #[error(
        "the private key '{path}' is encrypted in a way that Duke cannot read: convert it with \"openssl pkcs8 -topk8 \
         -v2 aes-256-cbc -in '{path}' -out '{path}.new'\", and name the new file", path = .0.display()
    )]
    UnknownEncryption(PathBuf),
    /// A directive whose meaning Duke has no means for.
    #[error("'{0}' is not supported; remove the line")]
    Unsupported(String),
    /// None of the protocols can be spoken.
    #[error("tls-protocols must name TLSv1.2 or TLSv1.3")]
    Versions,
    /// A pass phrase that is not that of its key.
    #[error("the pass phrase in {directive} is not that of the private key '{}'", path.display())]
    WrongPhrase {
        /// The key's file.
        path: PathBuf,
        /// Where the phrase stands.
        directive: &'static str,
    },
}

/// Both directions, as configured.
#[derive(Clone, Debug, Default)]
pub(crate) struct Tls {
    /// For clients that come to the TLS port, if there is one.
    pub(crate) acceptor: Option<Acceptor>,
    /// For links to servers and sentinels, if they are to use TLS.
    pub(crate) connector: Option<Connector>,
}

impl Tls {
    /// Reads everything the directives name; nothing if none of them turns TLS on.
    fn read(source: &Source) -> Result<Self, TlsError> {
        let conf = &source.read()?;
        let calls = word(conf, "tls-replication") == Some("yes");
        if conf.tls_port == 0 && !calls {
            return Ok(Self::default());
        }
        refuse_unsupported(conf)?;
        let user_field = UserField::read(word(conf, "tls-auth-clients-user"));
        if user_field.is_some() && matches!(source, Source::Own { .. }) {
            // A closed group has no users of this kind.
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

    /// Reads the files again, for connections that are yet to come. Nothing changes if one of them is wrong.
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

    /// A port for pages, which speaks TLS, too, if that of the clients does.
    pub(crate) fn http_port(&self, listener: TcpListener) -> Port {
        let certificate = self.acceptor.clone();
        Port::new(listener, certificate.map(|it| Arc::new(it) as _))
    }

    /// Whether anybody else may still shake hands with these.
    fn is_in_use(&self) -> bool {
        let acceptor = self.acceptor.as_ref();
        let connector = self.connector.as_ref();
        acceptor.is_some_and(|one| one.current.is_shared())
            || connector.is_some_and(|one| one.0.is_shared())
    }
}

/// What all who have a copy use, until it is replaced for all.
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

/// A directive's value; an empty one counts as none, as in stock.
fn word<'a>(conf: &'a ServerConf, name: &str) -> Option<&'a str> {
    let value = conf.tls.get(name)?;
    Some(value.as_str()).filter(|value| !value.is_empty())
}

/// To ignore these would be to accept what somebody wanted refused.
fn refuse_unsupported(conf: &ServerConf) -> Result<(), TlsError> {
    for name in ["tls-ciphers", "tls-ciphersuites"] {
        if word(conf, name).is_some() {
            return Err(TlsError::Unsupported(name.to_owned()));
        }
    }
    Ok(())
}

/// The versions spoken. Older ones may be named, and are not spoken.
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

/// Who we are, to others.
struct Identity {
    certificate: PathBuf,
    key_file: PathBuf,
    chain: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
}

impl Identity {
    /// The identity in two files; None if no certificate is configured.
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

/// Why a client's handshake came to nothing.
#[derive(Debug, Error)]
pub(crate) enum HandshakeError {
    /// The client went away, or does not speak TLS as is asked of it.
    #[error(transparent)]
    Failed(std::io::Error),
    /// Others of the same client's were under way.
    #[error("too many handshakes of this client were under way")]
    Crowded,
    /// It took too long.
    #[error("the handshake took too long")]
    Late,
}

impl HandshakeError {
    /// Whether the client only came to see that somebody listens, as load balancers do.
    pub(crate) fn is_nothing(&self) -> bool {
        let gone = [ErrorKind::UnexpectedEof, ErrorKind::ConnectionReset];
        matches!(self, Self::Failed(error) if gone.contains(&error.kind()))
    }
}

/// The way in: handshakes of clients.
#[derive(Clone)]
pub(crate) struct Acceptor {
    current: Shared<TlsAcceptor>,
    pending: Arc<Mutex<Connections>>,
    /// Where a certificate names whom a client logs in as, if it does so by that.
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

    /// Shakes hands, and tells the users that the client's certificate names, if it logs in by that.
    ///
    /// # Errors
    /// When the client does not, or takes too long, or has too many others do so at once.
    pub(crate) async fn handshake(
        &self,
        stream: TcpStream,
        address: SocketAddr,
    ) -> Result<(Stream, Vec<String>), HandshakeError> {
        // Whoever has to make room loses this task. The work is done in the caller's, where its time is counted.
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

/// The ports for probes and monitoring show the certificate that clients are shown at that time.
impl ResolvesServerCert for Acceptor {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        self.current.get().config().cert_resolver.resolve(hello)
    }
}

/// Ends a task when it is dropped.
struct EndsWith(AbortHandle);

impl Drop for EndsWith {
    fn drop(&mut self) {
        self.0.abort();
    }
}

/// The way out: handshakes with servers and other sentinels.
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

    /// Shakes hands with whoever listens at `address`; when to give up is the caller's business.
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
