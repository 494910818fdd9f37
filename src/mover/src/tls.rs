//! TLS handshakes with certificates from mounted files.

use std::path::Path;
use std::sync::Arc;

use anyhow::{Context as _, ensure};
use duke_certificate::ServerVerifier;
use pipeline_mover_api::connection::{ClientTls, Identity};
use rustls::crypto::ring::default_provider;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::{ClientConfig, RootCertStore, ServerConfig};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::{TlsAcceptor, TlsConnector};

/// A connection, with or without TLS.
pub(crate) type Stream = Box<dyn Duplex>;

pub(crate) trait Duplex: AsyncRead + AsyncWrite + Send + Sync + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Sync + Unpin> Duplex for T {}

pub(crate) async fn connect(tcp: TcpStream, host: &str, tls: &ClientTls) -> anyhow::Result<Stream> {
    let name = tls.server_name.as_deref().unwrap_or(host);
    let name = ServerName::try_from(name.to_owned()).context("invalid server name")?;
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(match &tls.ca_file {
        Some(file) => certificates(file)?,
        None => webpki_root_certs::TLS_SERVER_ROOT_CERTS.to_vec(),
    });
    let provider = Arc::new(default_provider());
    let mut verifier = ServerVerifier::new(Arc::new(roots), &provider);
    if tls.server_name.is_some() || tls.ca_file.is_none() {
        verifier = verifier.with_names(vec![name.clone()]);
    }
    let builder = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verifier));
    let config = match &tls.identity {
        Some(identity) if identity.certificate_file.exists() => builder
            .with_client_auth_cert(certificates(&identity.certificate_file)?, key(identity)?)?,
        _ => builder.with_no_client_auth(),
    };
    let connector = TlsConnector::from(Arc::new(config));
    Ok(Box::new(connector.connect(name, tcp).await?))
}

pub(crate) async fn accept(tcp: TcpStream, identity: &Identity) -> anyhow::Result<Stream> {
    let config = ServerConfig::builder_with_provider(Arc::new(default_provider()))
        .with_safe_default_protocol_versions()?
        .with_no_client_auth()
        .with_single_cert(certificates(&identity.certificate_file)?, key(identity)?)?;
    let acceptor = TlsAcceptor::from(Arc::new(config));
    Ok(Box::new(acceptor.accept(tcp).await?))
}

fn certificates(file: &Path) -> anyhow::Result<Vec<CertificateDer<'static>>> {
    let found: Vec<_> = CertificateDer::pem_file_iter(file)
        .and_then(Iterator::collect)
        .with_context(|| format!("reading {}", file.display()))?;
    ensure!(!found.is_empty(), "{} has no certificate", file.display());
    Ok(found)
}

fn key(identity: &Identity) -> anyhow::Result<PrivateKeyDer<'static>> {
    PrivateKeyDer::from_pem_file(&identity.key_file)
        .with_context(|| format!("reading {}", identity.key_file.display()))
}
