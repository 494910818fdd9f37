//! The kubelet's `preStop` hook: asks the agent to shut down, and blocks until the server may be stopped.
//!
//! The agent cannot know its real grace period, because a deletion request may shorten it. The kubelet does: it stops waiting for
//! the hook when that time is over, sends `SIGTERM`, and always grants two more seconds. A handover that the hook began therefore
//! ends at the signal, and the server can still save its data.
//!
//! The hook reaches the agent through a Unix socket, so only processes in the pod can make this request.

use std::fs;
use std::future::pending;
use std::io::{self, Read as _};
use std::os::unix::net;
use std::path::Path;

use tokio::net::{UnixListener, UnixStream};
use tracing::warn;

/// The listener for the hook, if one is configured.
#[derive(Debug)]
pub(crate) struct PreStop(Option<UnixListener>);

impl PreStop {
    /// Listens at this path. If that fails, the server still runs, and `SIGTERM` starts the handover.
    pub(crate) fn listen(socket: Option<&Path>) -> Self {
        Self(socket.and_then(|socket| {
            // An earlier agent may have left the socket behind.
            drop(fs::remove_file(socket));
            let complain = |error: &io::Error| warn!(%error, "cannot listen for the preStop hook");
            UnixListener::bind(socket).inspect_err(complain).ok()
        }))
    }

    /// Waits until the hook connects. Dropping the result lets the hook finish.
    pub(crate) async fn called(&self) -> UnixStream {
        if let Some(listener) = &self.0 {
            match listener.accept().await {
                Ok((hook, _)) => return hook,
                Err(error) => warn!(%error, "cannot accept the preStop hook's connection"),
            }
        }
        pending().await
    }
}

/// Whether the hook's process has died. A hook that the kubelet merely stopped waiting for stays connected.
pub(crate) fn has_failed(hook: &UnixStream) -> bool {
    matches!(hook.try_read(&mut [0]), Ok(0))
}

/// The hook itself: asks the agent at `socket` to stop, and waits until its server may be stopped.
///
/// # Errors
///
/// No agent listens at the socket.
pub fn pre_stop(socket: &Path) -> io::Result<()> {
    let mut agent = net::UnixStream::connect(socket)?;
    agent.read_to_end(&mut Vec::new()).map(drop)
}
