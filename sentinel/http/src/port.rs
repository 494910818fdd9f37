//! Accepts plaintext and TLS clients on the same port, and distinguishes them by their first byte.
//!
//! Handshakes are rate-limited per client address, so one client cannot use up the process's CPU time with them.

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use rustls::ServerConfig;
use rustls::crypto::ring;
use rustls::server::{Acceptor, ResolvesServerCert};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{Instant, sleep_until};
use tokio_rustls::LazyConfigAcceptor;

use crate::REQUEST_PATIENCE;

/// The first byte of a TLS handshake (RFC 8446, 5.1). No plaintext request begins with it.
const HANDSHAKE: u8 = 22;
/// The minimum interval between handshakes with one address. Signing with a large RSA key takes milliseconds, and any client can
/// request it.
const HANDSHAKE_PERIOD: Duration = Duration::from_millis(50);

/// A listener with an optional certificate for TLS clients.
#[derive(Debug)]
pub struct Port {
    pub(crate) listener: TcpListener,
    pub(crate) tls: Option<Arc<Tls>>,
}

/// The TLS configuration and the handshake rate limiter.
#[derive(Debug)]
pub(crate) struct Tls {
    config: Arc<ServerConfig>,
    turns: Mutex<Turns>,
}

/// The time of the next permitted handshake for each recent client address. Addresses do not delay each other.
#[derive(Debug, Default)]
struct Turns(BTreeMap<IpAddr, Instant>);

impl Turns {
    /// Reserves the time of a handshake for a client that arrives `now`. Returns `None` if the request would time out first.
    fn take(&mut self, client: IpAddr, now: Instant) -> Option<Instant> {
        self.0.retain(|_, next| *next > now);
        let next = self.0.entry(client).or_insert(now);
        let turn = Some(*next).filter(|turn| *turn < now + REQUEST_PATIENCE)?;
        *next = turn + HANDSHAKE_PERIOD;
        Some(turn)
    }
}

/// A connection, encrypted or not.
pub(crate) trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Stream for T {}

impl From<TcpListener> for Port {
    fn from(listener: TcpListener) -> Self {
        Self::new(listener, None)
    }
}

impl Port {
    /// Creates a port that also accepts TLS if there is a `certificate`, which is resolved again for each handshake. Client
    /// certificates are not requested, because the kubelet has none.
    #[must_use]
    pub fn new(listener: TcpListener, certificate: Option<Arc<dyn ResolvesServerCert>>) -> Self {
        let tls = certificate.and_then(|certificate| {
            let builder = ServerConfig::builder_with_provider(Arc::new(ring::default_provider()));
            // This provider supports all default versions.
            let builder = builder.with_safe_default_protocol_versions().ok()?;
            let mut config = builder
                .with_no_client_auth()
                .with_cert_resolver(certificate);
            // A resumed session would keep trusting a certificate that has been replaced.
            config.session_storage = Arc::new(rustls::server::NoServerSessionStorage {});
            config.send_tls13_tickets = 0;
            let (config, turns) = (Arc::new(config), Mutex::default());
            Some(Arc::new(Tls { config, turns }))
        });
        Self { listener, tls }
    }

    /// Accepts a client of another protocol. The future completes its TLS handshake, if any, and returns whether there was one.
    #[doc(hidden)]
    pub async fn accept(
        &self,
    ) -> io::Result<(
        SocketAddr,
        impl Future<Output = io::Result<(impl AsyncRead + AsyncWrite + Send + Unpin + use<>, bool)>>
        + Send
        + use<>,
    )> {
        let (stream, peer) = self.listener.accept().await?;
        stream.set_nodelay(true)?;
        let tls = self.tls.clone();
        Ok((peer, async move {
            let is_encrypted = tls.is_some() && begins_handshake(&stream).await?;
            Ok((open(stream, tls).await?, is_encrypted))
        }))
    }
}

async fn begins_handshake(stream: &TcpStream) -> io::Result<bool> {
    let mut first = [0];
    stream.peek(&mut first).await?;
    Ok(first == [HANDSHAKE])
}

/// Completes a TLS handshake if the client begins one. The caller must apply a timeout.
pub(crate) async fn open(stream: TcpStream, tls: Option<Arc<Tls>>) -> io::Result<Box<dyn Stream>> {
    let Some(tls) = tls else {
        return Ok(Box::new(stream));
    };
    if !begins_handshake(&stream).await? {
        return Ok(Box::new(stream));
    }
    stream.set_nodelay(true)?;
    let client = stream.peer_addr()?.ip();
    let hello = LazyConfigAcceptor::new(Acceptor::default(), stream).await?;
    let turn = {
        let mut turns = tls.turns.lock().unwrap_or_else(PoisonError::into_inner);
        turns.take(client, Instant::now())
    };
    sleep_until(turn.ok_or(io::ErrorKind::QuotaExceeded)?).await;
    Ok(Box::new(hello.into_stream(Arc::clone(&tls.config)).await?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flood_of_handshakes_is_spread_out_and_keeps_nobody_else_waiting() {
        let (stranger, kubelet) = (IpAddr::from([10, 0, 0, 9]), IpAddr::from([10, 0, 0, 1]));
        let (mut turns, now) = (Turns::default(), Instant::now());
        let granted: Vec<Instant> = (0..1000)
            .filter_map(|_| turns.take(stranger, now))
            .collect();
        assert_eq!(granted.len(), 40);
        assert_eq!(granted[39], now + HANDSHAKE_PERIOD * 39);
        assert_eq!(turns.take(kubelet, now), Some(now));
        let later = now + REQUEST_PATIENCE;
        assert_eq!(turns.take(stranger, later), Some(later));
        assert_eq!(turns.0.len(), 1);
    }
}
