//! A small HTTP server and client for kubelet probes, metrics and the operator's queries.
//!
//! The server does not authenticate clients. Each connection serves one GET and has a time limit. A client cannot lock others out,
//! however many connections it opens or leaves idle. A port that has a certificate also serves the same pages over TLS.

use std::convert::Infallible;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use http_body_util::Full;
use hyper::body::{Bytes, Incoming};
use hyper::header::{CONTENT_TYPE, HeaderValue};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Method, Request, Response};
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};
use tracing::{debug, warn};

pub use hyper::{StatusCode, Uri};

pub use self::client::{get, get_by};
pub use self::connections::Connections;
pub use self::port::Port;
use self::port::Tls;

mod client;
mod connections;
mod port;

/// The maximum number of concurrent connections.
pub const CONNECTIONS_MAX: usize = 64;
/// How long a readiness endpoint delays a repeated negative answer. The kubelet probes once a second with a timeout of one second,
/// so it learns of readiness at once instead of at its next probe.
pub const HOPE: Duration = Duration::from_millis(800);
/// How long a client may take to send its request.
const REQUEST_PATIENCE: Duration = Duration::from_secs(2);
/// The maximum request size in bytes, which is the smallest that hyper allows. Prometheus sends about 300 bytes.
const REQUEST_BYTES_MAX: usize = 8192;
/// The delay after a failed `accept`, for example when file descriptors have run out.
const PAUSE: Duration = Duration::from_millis(100);

/// The response to one request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Page {
    /// The HTTP status.
    pub status: StatusCode,
    /// The `content-type` header, or an empty string for plain text without that header.
    pub format: &'static str,
    /// The body.
    pub text: Bytes,
}

impl Page {
    /// A response with one line of plain text.
    #[must_use]
    pub fn line(status: StatusCode, line: &str) -> Self {
        Self {
            status,
            format: "",
            text: format!("{line}\n").into(),
        }
    }

    /// A response with metrics in the `OpenMetrics` text format.
    #[must_use]
    pub fn metrics(text: String) -> Self {
        Self {
            status: StatusCode::OK,
            format: "application/openmetrics-text; version=1.0.0; charset=utf-8",
            text: text.into(),
        }
    }

    /// The response for an unknown path.
    #[must_use]
    pub fn missing() -> Self {
        Self::line(StatusCode::NOT_FOUND, "no such page")
    }

    fn into_response(self) -> Response<Full<Bytes>> {
        let mut response = Response::new(Full::new(self.text));
        *response.status_mut() = self.status;
        if !self.format.is_empty() {
            let format = HeaderValue::from_static(self.format);
            response.headers_mut().insert(CONTENT_TYPE, format);
        }
        response
    }
}

/// Serves `pages` on `port` forever.
///
/// If a response takes longer than `patience`, the connection is closed without it. The server sleeps for `rest` after each
/// accepted connection, which limits their rate.
pub async fn serve<Pages, Answer>(
    port: impl Into<Port>,
    patience: Duration,
    rest: Duration,
    pages: Pages,
) -> !
where
    Pages: Fn(Uri) -> Answer + Send + Sync + 'static,
    Answer: Future<Output = Page> + Send + 'static,
{
    let Port { listener, tls } = port.into();
    let pages = Arc::new(pages);
    let mut connections = Connections::new(CONNECTIONS_MAX);
    loop {
        match listener.accept().await {
            Ok((stream, peer)) => {
                let asked = Arc::<AtomicBool>::default();
                let served = converse(
                    stream,
                    tls.clone(),
                    patience,
                    Arc::clone(&pages),
                    Arc::clone(&asked),
                );
                connections.admit(peer.ip(), tokio::spawn(served).abort_handle(), asked);
                if !rest.is_zero() {
                    sleep(rest).await;
                }
            }
            Err(error) => {
                warn!(%error, "could not accept a connection for HTTP");
                sleep(PAUSE).await;
            }
        }
    }
}

/// Answers one request.
async fn converse<Pages, Answer>(
    stream: TcpStream,
    tls: Option<Arc<Tls>>,
    patience: Duration,
    pages: Arc<Pages>,
    asked: Arc<AtomicBool>,
) where
    Pages: Fn(Uri) -> Answer,
    Answer: Future<Output = Page>,
{
    let stream = match timeout(REQUEST_PATIENCE, port::open(stream, tls)).await {
        Ok(Ok(stream)) => stream,
        Ok(Err(error)) => return debug!(%error, "an HTTP client's handshake failed"),
        Err(_) => return debug!("an HTTP client's handshake took too long"),
    };
    let service = service_fn(|request: Request<Incoming>| {
        asked.store(true, Ordering::Relaxed);
        let page = (request.method() == Method::GET).then(|| pages(request.uri().clone()));
        async move {
            let page = match page {
                Some(page) => page.await,
                None => Page::line(StatusCode::METHOD_NOT_ALLOWED, "only GET"),
            };
            Ok::<_, Infallible>(page.into_response())
        }
    });
    let served = http1::Builder::new()
        .timer(TokioTimer::new())
        .header_read_timeout(REQUEST_PATIENCE)
        .max_buf_size(REQUEST_BYTES_MAX)
        .keep_alive(false)
        .serve_connection(TokioIo::new(stream), service);
    match timeout(REQUEST_PATIENCE + patience, served).await {
        Ok(Ok(())) => {}
        Ok(Err(error)) => debug!(%error, "lost an HTTP client"),
        Err(_) => debug!("an HTTP client took too long"),
    }
}

#[cfg(test)]
mod tests;
