//! A port that tells short pages by HTTP: what the kubelet's probes and monitoring ask, and the operator.
//!
//! Anybody may ask. Each connection is for one GET, takes a bounded time, and nobody keeps others from being answered,
//! however many connections they open and whatever they do with them. A port that has a certificate tells the same pages by TLS, too.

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

/// Connections that are served at a time.
pub const CONNECTIONS_MAX: usize = 64;
/// How long whoever is asked whether it is ready puts off a no that is no news. The kubelet asks once a second, and waits
/// as long: so it hears at once of who becomes ready, and not at its next question.
pub const HOPE: Duration = Duration::from_millis(800);
/// How long a client may take to say what it wants.
const REQUEST_PATIENCE: Duration = Duration::from_secs(2);
/// The largest request, in bytes: the least that hyper allows. Prometheus sends some three hundred.
const REQUEST_BYTES_MAX: usize = 8192;
/// Rest after a connection could not be accepted, as when there are no files left.
const PAUSE: Duration = Duration::from_millis(100);

/// The answer to one request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Page {
    /// Whether it is what was asked for.
    pub status: StatusCode,
    /// What kind of text it is, as in the header `content-type`; empty if it is for people.
    pub format: &'static str,
    /// The text.
    pub text: Bytes,
}

impl Page {
    /// A line for people.
    #[must_use]
    pub fn line(status: StatusCode, line: &str) -> Self {
        Self {
            status,
            format: "",
            text: format!("{line}\n").into(),
        }
    }

    /// What monitoring is told, in the text format of `OpenMetrics`.
    #[must_use]
    pub fn metrics(text: String) -> Self {
        Self {
            status: StatusCode::OK,
            format: "application/openmetrics-text; version=1.0.0; charset=utf-8",
            text: text.into(),
        }
    }

    /// What is told where nothing is.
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

/// Tells everybody who comes to `port` the page that they ask for, for ever.
///
/// An answer may take `patience`; then the connection is closed without one. After each connection that it takes in it
/// takes a `rest`, which bounds how many those are in a second.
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
