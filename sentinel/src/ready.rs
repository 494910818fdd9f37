//! Serves `/ready` over HTTP, which tells the kubelet whether this Duke has joined its group.
//!
//! A negative answer is delayed briefly, so that a pending probe succeeds as soon as the Duke becomes ready.

use std::time::Duration;

use duke_http::{HOPE, Page, Port, StatusCode, Uri};
use tokio::sync::watch;
use tokio::time::timeout;
use tracing::info;

/// The readiness that the ports report.
#[derive(Debug)]
pub(crate) struct Ready(watch::Sender<bool>);

impl Ready {
    /// Starts serving on the ports, initially as not ready.
    pub(crate) fn start(ports: impl IntoIterator<Item = Port>) -> Self {
        let (sender, ready) = watch::channel(false);
        for port in ports {
            let ready = ready.clone();
            tokio::spawn(duke_http::serve(port, HOPE, Duration::ZERO, move |uri| {
                page(uri, ready.clone())
            }));
        }
        Self(sender)
    }

    /// Sets the reported readiness.
    pub(crate) fn set(&self, ready: bool) {
        if self.0.send_replace(ready) != ready {
            info!(ready, "readiness changed");
        }
    }
}

async fn page(uri: Uri, mut ready: watch::Receiver<bool>) -> Page {
    if uri.path() != "/ready" {
        return Page::missing();
    }
    match timeout(HOPE, ready.wait_for(|ready| *ready)).await {
        Ok(Ok(_)) => Page::line(StatusCode::OK, "knows its group"),
        Ok(Err(_)) => Page::line(StatusCode::SERVICE_UNAVAILABLE, "is ending"),
        Err(_) => Page::line(
            StatusCode::SERVICE_UNAVAILABLE,
            "has not joined its group yet",
        ),
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::{Instant, sleep};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn who_asks_early_is_told_as_soon_as_it_is_true() {
        let (sender, ready) = watch::channel(false);
        let status = async |path: &str| {
            page(path.parse().unwrap(), ready.clone())
                .await
                .status
                .as_u16()
        };
        assert_eq!(status("/ready").await, 503);
        let begun = Instant::now();
        let memory = async {
            sleep(HOPE / 2).await;
            sender.send_replace(true);
        };
        assert_eq!(tokio::join!(status("/ready"), memory).0, 200);
        assert_eq!(begun.elapsed(), HOPE / 2);
        assert_eq!(status("/").await, 404);
    }
}
