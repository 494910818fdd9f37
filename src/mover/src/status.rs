//! The HTTP port from which the operator reads a running mover's status.

use std::future::ready;
use std::io;
use std::time::Duration;

use duke_http::{Page, StatusCode, Uri};
use pipeline_mover_api::{HEALTH_PATH, Listen, STATUS_PATH};
use serde::Serialize;
use tracing::info;

use crate::listener;

const TIMEOUT: Duration = Duration::from_secs(5);

/// Serves the result of `status` until the process exits.
pub(crate) fn spawn<T: Serialize>(
    listen: &Listen,
    status: impl Fn() -> T + Send + Sync + 'static,
) -> io::Result<()> {
    let listener = listener::bind((listen.address, listen.status_port).into())?;
    info!(
        status_port = listener.local_addr()?.port(),
        "serving the status"
    );
    let pages = move |uri: Uri| {
        ready(match uri.path() {
            STATUS_PATH => json(&status()),
            HEALTH_PATH => Page::line(StatusCode::OK, "ok"),
            _ => Page::missing(),
        })
    };
    tokio::spawn(duke_http::serve(listener, TIMEOUT, Duration::ZERO, pages));
    Ok(())
}

pub(crate) fn json(status: &impl Serialize) -> Page {
    match serde_json::to_vec(status) {
        Ok(text) => Page {
            status: StatusCode::OK,
            format: "application/json",
            text: text.into(),
        },
        Err(error) => Page::line(StatusCode::INTERNAL_SERVER_ERROR, &error.to_string()),
    }
}
