//! Serves the engine's metrics over HTTP in managed mode, without authentication.
//!
//! The server shares Duke's thread, and scrapers must not be able to slow that down. Connections are therefore rate-limited, and
//! the text is cached for a second.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use duke_core::driver::Driver;
use duke_http::{Page, Port, StatusCode};
use tokio::time::Instant;

use crate::connection::shared::Shared;

/// How long a response may take.
const PATIENCE: Duration = Duration::from_secs(2);
/// The delay after each accepted connection, which limits them to a hundred per second.
const REST: Duration = Duration::from_millis(10);
/// How long the text is cached.
const AGE_MAX: Duration = Duration::from_secs(1);
/// The Prometheus text format.
const TEXT_FORMAT: &str = "text/plain; version=0.0.4; charset=utf-8";

/// The cached text, and when it was rendered.
#[derive(Debug)]
struct Snapshot {
    shared: Arc<Shared>,
    last: Mutex<Option<(Instant, Bytes)>>,
}

impl Snapshot {
    fn text(&self) -> Bytes {
        let mut last = self.last.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((since, text)) = &*last
            && since.elapsed() < AGE_MAX
        {
            return text.clone();
        }
        let text = self
            .shared
            .with(|driver: &mut Driver| driver.engine().metrics());
        let text = Bytes::from(text.unwrap_or_default());
        *last = Some((Instant::now(), text.clone()));
        text
    }
}

/// Serves `/metrics` on `port` forever.
pub(crate) async fn serve(port: Port, shared: Arc<Shared>) -> ! {
    let last = Mutex::default();
    let snapshot = Arc::new(Snapshot { shared, last });
    duke_http::serve(port, PATIENCE, REST, move |uri| {
        std::future::ready(page(uri.path(), || snapshot.text()))
    })
    .await
}

fn page(path: &str, metrics: impl FnOnce() -> Bytes) -> Page {
    match path {
        "/metrics" => Page {
            status: StatusCode::OK,
            format: TEXT_FORMAT,
            text: metrics(),
        },
        _ => Page::line(StatusCode::NOT_FOUND, "only /metrics is here"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_metrics_are_told() {
        let status = |path: &str| page(path, || "duke_memory 1\n".into()).status.as_u16();
        assert_eq!(status("/metrics"), 200);
        assert_eq!(status("/metricsx"), 404);
    }
}
