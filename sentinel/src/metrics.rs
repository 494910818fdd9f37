//! The metrics port: tells anybody who asks by HTTP what the driver tells monitoring.
//!
//! Whoever asks must not be able to slow Duke down, which runs on the same thread. So they are let in after a short
//! rest, and all within a second get the same text.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use duke_core::driver::Driver;
use duke_http::{Page, Port, StatusCode};
use tokio::time::Instant;

use crate::connection::shared::Shared;

/// How long a connection may last.
const PATIENCE: Duration = Duration::from_secs(2);
/// Between two connections: more than a hundred a second are not taken in.
const REST: Duration = Duration::from_millis(10);
/// How old a text may be that is told.
const AGE_MAX: Duration = Duration::from_secs(1);
/// The format of the text.
const TEXT_FORMAT: &str = "text/plain; version=0.0.4; charset=utf-8";

/// The text that was told last, and since when.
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

/// Serves everybody who comes to `port`, for ever.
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
