//! The operator's HTTP endpoints: `/healthz`, `/readyz` and `/metrics`.
//!
//! Liveness does not depend on the API server: a process that responds is alive. Readiness means
//! that the API server has answered at least once, so a standby is ready too.

use std::{
    convert::Infallible,
    io::ErrorKind,
    net::{Ipv4Addr, Ipv6Addr, SocketAddr},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use duke_http::{Page, StatusCode};
use tokio::net::TcpListener;

use crate::metrics::Metrics;

/// How long a connection may last.
const PATIENCE: Duration = Duration::from_secs(5);

/// What the probes see.
#[derive(Debug, Default)]
pub struct Readiness {
    ready: AtomicBool,
}

impl Readiness {
    /// Records that the API server has answered.
    pub fn set_ready(&self) {
        self.ready.store(true, Ordering::Relaxed);
    }

    /// Whether the process can do its work or stand by for it.
    #[must_use]
    pub fn is_ready(&self) -> bool {
        self.ready.load(Ordering::Relaxed)
    }
}

/// Serves the endpoints until the future is dropped.
///
/// # Errors
/// When the address cannot be listened on.
pub async fn serve(
    address: SocketAddr,
    metrics: Arc<Metrics>,
    readiness: Arc<Readiness>,
) -> std::io::Result<Infallible> {
    let listener = listen(address).await?;
    duke_http::serve(listener, PATIENCE, Duration::ZERO, move |uri| {
        std::future::ready(page(uri.path(), &metrics, &readiness))
    })
    .await
}

/// Binds an address. If that is the IPv6 wildcard and IPv6 is unavailable, binds the IPv4 wildcard
/// instead.
async fn listen(address: SocketAddr) -> std::io::Result<TcpListener> {
    let any = SocketAddr::from((Ipv6Addr::UNSPECIFIED, address.port()));
    match TcpListener::bind(address).await {
        Err(error) if address == any && error.kind() != ErrorKind::AddrInUse => {
            TcpListener::bind((Ipv4Addr::UNSPECIFIED, address.port())).await
        }
        bound => bound,
    }
}

fn page(path: &str, metrics: &Metrics, readiness: &Readiness) -> Page {
    match path {
        "/healthz" => Page::line(StatusCode::OK, "ok"),
        "/readyz" if readiness.is_ready() => Page::line(StatusCode::OK, "ok"),
        "/readyz" => Page::line(
            StatusCode::SERVICE_UNAVAILABLE,
            "the API server has not answered yet",
        ),
        "/metrics" => Page::metrics(metrics.text()),
        _ => Page::missing(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn health_does_not_depend_on_the_api_server_and_readiness_does() {
        let readiness = Readiness::default();
        let status = |path| page(path, &Metrics::new(), &readiness).status.as_u16();
        assert_eq!(status("/healthz"), 200);
        assert_eq!(status("/readyz"), 503);
        readiness.set_ready();
        assert_eq!(status("/readyz"), 200);
        assert_eq!(status("/metrics"), 200);
        assert_eq!(status("/secrets"), 404);
    }
}
