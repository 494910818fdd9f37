//! The TLS side of a group's modelled pods.

use std::sync::Arc;

use anyhow::Result;
use pipeline_model::certificate::{self, Certificate};
use tokio::{
    io::{AsyncRead, AsyncWrite},
    net::TcpStream,
};
use tokio_rustls::{
    TlsAcceptor,
    rustls::{ServerConfig, crypto::ring, server::NoServerSessionStorage, sign::SingleCertAndKey},
};

/// The first byte of a TLS handshake.
pub(super) const HANDSHAKE: u8 = 22;

/// A connection, encrypted or not.
pub(super) trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Stream for T {}

/// Servers and Dukes resume sessions, and agents do not.
pub(super) struct Acceptors {
    servers: TlsAcceptor,
    agents: TlsAcceptor,
}

impl Acceptors {
    pub(super) fn new(certificate: &Certificate) -> Result<Self> {
        let provider = Arc::new(ring::default_provider());
        let identity = certificate::identity(certificate, &provider)?;
        let mut servers = ServerConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()?
            .with_no_client_auth()
            .with_cert_resolver(Arc::new(SingleCertAndKey::from(identity)));
        servers.session_storage = Arc::new(NoServerSessionStorage {});
        let mut agents = servers.clone();
        agents.send_tls13_tickets = 0;
        servers.ticketer = ring::Ticketer::new()?;
        Ok(Self {
            servers: Arc::new(servers).into(),
            agents: Arc::new(agents).into(),
        })
    }

    pub(super) async fn accept(
        &self,
        stream: TcpStream,
        is_agent: bool,
    ) -> Result<Box<dyn Stream>> {
        let acceptor = if is_agent {
            &self.agents
        } else {
            &self.servers
        };
        Ok(Box::new(Box::pin(acceptor.accept(stream)).await?))
    }
}
