//! The agent's connection to the forwarder. The agent also runs if the forwarder is missing or restarts. A stalled one delays the
//! server's start by three seconds.

use std::convert::Infallible;
use std::io;
use std::path::PathBuf;
use std::time::Duration;

use serde_json::Value;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::UnixStream;
use tokio::time::{sleep, timeout};
use tracing::{debug, warn};

use super::report::Report;
use super::{START_AFTER_MASTER, socket_path};
use crate::beat;
use crate::monitor::Monitor;
use crate::relay::TIME;

/// The interval between attempts to connect, and between checks for a changed report.
const PERIOD: Duration = Duration::from_secs(1);
const RELEASE_TIMEOUT: Duration = TIME.saturating_add(Duration::from_secs(1));

#[derive(Debug)]
pub(crate) struct Registration {
    path: PathBuf,
    stream: Option<UnixStream>,
    /// Whether the previous agent died with a master, so that the Service may still route to this pod.
    pub(crate) was_master: bool,
}

impl Registration {
    /// Waits until the forwarder has released the ports. `None` if none is configured.
    pub(crate) async fn reclaim_ports() -> Option<Self> {
        let path = socket_path()?;
        let mut stream = UnixStream::connect(&path).await.ok();
        let mut was_master = false;
        if let Some(stream) = &mut stream {
            if let Ok(reply) = timeout(RELEASE_TIMEOUT, stream.read_u8()).await {
                was_master = matches!(reply, Ok(START_AFTER_MASTER));
            } else {
                warn!("the forwarder does not respond; starting the server anyway");
            }
        }
        Some(Self {
            path,
            stream,
            was_master,
        })
    }

    /// Keeps the forwarder informed. It must run until the process exits, because a closed connection reports that exit.
    pub(crate) async fn run(mut self, monitor: &Monitor, report: impl Fn() -> Report) -> ! {
        loop {
            if let Some(stream) = self.stream.take() {
                let Err(error) = send_reports(stream, monitor, &report).await;
                debug!(%error, "lost the connection to the forwarder");
            }
            sleep(PERIOD).await;
            self.stream = UnixStream::connect(&self.path).await.ok();
        }
    }
}

async fn send_reports(
    mut stream: UnixStream,
    monitor: &Monitor,
    report: &impl Fn() -> Report,
) -> io::Result<Infallible> {
    let mut sent = Value::Null;
    loop {
        let is_needed = monitor.knowledge().was_followed;
        let current = if is_needed {
            report().json()
        } else {
            Value::Null
        };
        if current != sent {
            stream.write_all(format!("{current}\n").as_bytes()).await?;
            sent = current;
        }
        tokio::select! {
            read = stream.read_u8() => { read?; }
            () = monitor.wait_until(|it| it.was_followed != is_needed) => {}
            () = sleep(beat::until_next(PERIOD)), if is_needed => {}
        }
    }
}
