//! The operator's TLS connections to a group: which certificates it trusts, and which servers it reaches over TLS.
//!
//! A server must present a certificate that is signed by one of the group's CAs and names one of the group's hosts. An
//! expired certificate is accepted, because the operator could not otherwise connect to replace it.

use std::{
    collections::BTreeSet,
    fmt, io,
    net::{IpAddr, SocketAddr},
    sync::Arc,
};

use duke_certificate::ServerVerifier;
use rustls::{
    ClientConfig, client::Resumption, crypto::ring, pki_types::ServerName, sign::SingleCertAndKey,
};
use tokio::net::TcpStream;
use tokio_rustls::{TlsConnector, client::TlsStream};

use self::tickets::Tickets;
use crate::{
    api::{AGENT_PORT, REDIS_PORT, REDIS_TLS_PORT},
    certificate::{self, Certificate, Fault},
};

mod tickets;

/// How the servers of one group are reached by TLS.
#[derive(Clone)]
pub struct Tls {
    /// `None` while the operator has no certificate that the servers would accept. Servers that use TLS are then not queried.
    identity: Option<Identity>,
    /// The addresses of servers that do not use TLS yet. All others are reached over TLS, so that no password is sent in
    /// plaintext to a server that has only just appeared.
    plain: BTreeSet<IpAddr>,
}

/// The operator's client certificate and trusted CAs.
#[derive(Clone)]
struct Identity {
    connector: TlsConnector,
    /// An agent resumes no session, and would use up the ticket of the server at its address.
    for_agents: TlsConnector,
    /// The certificate, CAs and hosts from which the connector was built, for comparison.
    made_from: Arc<(Certificate, Vec<String>, Vec<String>)>,
}

impl fmt::Debug for Tls {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Tls")
            .field("plain", &self.plain)
            .finish_non_exhaustive()
    }
}

impl PartialEq for Tls {
    fn eq(&self, other: &Self) -> bool {
        let made_from = |tls: &Self| {
            let identity = tls.identity.as_ref();
            identity.map(|identity| Arc::clone(&identity.made_from))
        };
        made_from(self) == made_from(other) && self.plain == other.plain
    }
}

impl Eq for Tls {}

impl Tls {
    /// Trusts servers whose certificate names one of `hosts` and is signed by one of `authorities`, and presents
    /// `certificate` on request. Servers at the addresses in `plain` are reached without TLS.
    ///
    /// # Errors
    /// If a certificate or the key cannot be parsed.
    pub fn new(
        certificate: &Certificate,
        authorities: &[String],
        hosts: &[String],
        plain: BTreeSet<IpAddr>,
    ) -> Result<Self, Fault> {
        let provider = Arc::new(ring::default_provider());
        let trusted = Arc::new(certificate::trust(authorities)?);
        let own = certificate::identity(certificate, &provider)?;
        let names = hosts.iter().cloned().map(ServerName::try_from);
        let names = names.filter_map(Result::ok).collect();
        let verifier = ServerVerifier::new(trusted, &provider);
        let verifier = verifier.with_names(names).at_any_time();
        let mut config = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(verifier))
            .with_client_cert_resolver(Arc::new(SingleCertAndKey::from(own)));
        config.resumption = Resumption::disabled();
        let for_agents = TlsConnector::from(Arc::new(config.clone()));
        config.resumption = Resumption::store(Arc::new(Tickets::default()));
        let identity = Identity {
            connector: TlsConnector::from(Arc::new(config)),
            for_agents,
            made_from: Arc::new((certificate.clone(), authorities.to_vec(), hosts.to_vec())),
        };
        Ok(Self {
            identity: Some(identity),
            plain,
        })
    }

    /// A copy with another set of plaintext servers. It shares the connector, so TLS sessions can be resumed.
    #[must_use]
    pub fn beside(&self, plain: BTreeSet<IpAddr>) -> Self {
        Self {
            identity: self.identity.clone(),
            plain,
        }
    }

    /// Whether it was built from these arguments of [`Tls::new`].
    #[must_use]
    pub fn is_of(
        &self,
        certificate: &Certificate,
        authorities: &[String],
        hosts: &[String],
    ) -> bool {
        let made_from = self.identity.as_ref().map(|identity| &*identity.made_from);
        made_from.is_some_and(|(own, trusted, names)| {
            own == certificate && trusted == authorities && names == hosts
        })
    }

    /// Settings that can reach only the plaintext servers at the addresses in `plain`.
    #[must_use]
    pub fn without_certificate(plain: BTreeSet<IpAddr>) -> Self {
        Self {
            identity: None,
            plain,
        }
    }

    /// Drops the plaintext addresses that are not among `servers`.
    #[must_use]
    pub fn only_for(mut self, servers: &BTreeSet<IpAddr>) -> Self {
        self.plain.retain(|server| servers.contains(server));
        self
    }

    /// Whether `server` must be reached over TLS.
    pub(super) fn is_spoken_by(&self, server: SocketAddr) -> bool {
        !self.plain.contains(&server.ip())
    }

    /// Connects to the server that is identified by this address. For a data server, the TLS port replaces the plaintext port.
    ///
    /// # Errors
    /// When the connection or the handshake fails.
    pub async fn connect(&self, server: SocketAddr) -> io::Result<TlsStream<TcpStream>> {
        let identity = self.identity.as_ref();
        let identity = identity.ok_or_else(|| {
            io::Error::other("it requires TLS, and the operator has no certificate for the group")
        })?;
        let port = match server.port() {
            REDIS_PORT => REDIS_TLS_PORT,
            other => other,
        };
        let stream = TcpStream::connect((server.ip(), port)).await?;
        stream.set_nodelay(true)?;
        let name = ServerName::IpAddress(server.ip().into());
        let connector = if port == AGENT_PORT {
            &identity.for_agents
        } else {
            &identity.connector
        };
        connector.connect(name, stream).await
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use rustls::HandshakeKind;
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

    use super::*;
    use crate::redis_client::{Connection, Credentials};

    #[tokio::test]
    async fn each_connection_after_the_first_resumes_a_session() {
        let (hosts, now) = (["tea".to_owned()], jiff::Timestamp::now());
        let authority = certificate::Authority::new("tea", now).unwrap();
        let own = authority.issue("tea", &hosts, now).unwrap();
        let provider = Arc::new(ring::default_provider());
        let key = certificate::identity(&own, &provider).unwrap();
        let config = rustls::ServerConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_no_client_auth()
            .with_cert_resolver(Arc::new(SingleCertAndKey::from(key)));
        let acceptor = tokio_rustls::TlsAcceptor::from(Arc::new(config));
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let tls = Tls::new(&own, &[authority.certificate], &hosts, BTreeSet::new()).unwrap();
        for expected in [
            HandshakeKind::Full,
            HandshakeKind::Resumed,
            HandshakeKind::Resumed,
        ] {
            let server = Box::pin(async {
                let (stream, _) = listener.accept().await.unwrap();
                let mut stream = acceptor.accept(stream).await.unwrap();
                stream.write_u8(1).await.unwrap();
                stream.flush().await.unwrap();
                stream
            });
            let client = Box::pin(tls.connect(listener.local_addr().unwrap()));
            let (_server, client) = tokio::join!(server, client);
            let mut client = client.unwrap();
            // The tickets arrive before the first reply.
            client.read_u8().await.unwrap();
            assert_eq!(client.get_ref().1.handshake_kind(), Some(expected));
        }
    }

    #[tokio::test]
    async fn no_password_is_told_in_clear_to_whoever_might_speak_tls() {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        listener.set_nonblocking(true).unwrap();
        let address = listener.local_addr().unwrap();
        let plain = BTreeSet::from([IpAddr::from([127, 0, 0, 2])]);
        let credentials = Credentials {
            user: "operator".into(),
            password: "hunter2".into(),
            tls: Some(Tls::without_certificate(plain)),
            ..Credentials::default()
        };
        let refused = Connection::open(address, &credentials, Duration::from_secs(5)).await;
        assert_eq!(refused.unwrap_err().reason(), "Unreachable");
        let nobody = listener.accept().unwrap_err();
        assert_eq!(nobody.kind(), io::ErrorKind::WouldBlock);
        assert!(
            credentials
                .tls_of("127.0.0.2:6379".parse().unwrap())
                .is_none()
        );
    }
}
