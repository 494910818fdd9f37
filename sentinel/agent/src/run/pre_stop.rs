//! The kubelet's `preStop` hook: an order to stop that waits until the server may be stopped.
//!
//! The agent cannot know how long the kubelet will wait, for whoever deletes a pod may shorten its grace period. The
//! kubelet knows: it cuts a hook short when that time is over, then sends `SIGTERM`, and leaves two seconds more in any case.
//! So a hand-over that the hook has begun ends with the signal, and the server still saves its data.
//!
//! The hook reaches the agent by a socket in the pod's files: nobody outside the pod can give this order.

use std::fs;
use std::future::pending;
use std::io::{self, Read as _};
use std::os::unix::net;
use std::path::Path;

use tokio::net::{UnixListener, UnixStream};
use tracing::warn;

/// Where the hook calls, if anywhere.
#[derive(Debug)]
pub(crate) struct PreStop(Option<UnixListener>);

impl PreStop {
    /// Listens at this path. If that cannot be done the server runs all the same, and the signal begins the hand-over.
    pub(crate) fn listen(socket: Option<&Path>) -> Self {
        Self(socket.and_then(|socket| {
            // An agent before this one may have left it.
            drop(fs::remove_file(socket));
            let complain = |error: &io::Error| warn!(%error, "cannot listen for the preStop hook");
            UnixListener::bind(socket).inspect_err(complain).ok()
        }))
    }

    /// Waits until the hook calls. It ends when the result is dropped.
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

/// Whether a hook has died. One that the kubelet has ceased to wait for stays.
pub(crate) fn has_failed(hook: &UnixStream) -> bool {
    matches!(hook.try_read(&mut [0]), Ok(0))
}

/// What the hook does: tells the agent at `socket` to stop, and waits until its server may be stopped.
///
/// # Errors
///
/// When no agent listens there.
pub fn pre_stop(socket: &Path) -> io::Result<()> {
    let mut agent = net::UnixStream::connect(socket)?;
    agent.read_to_end(&mut Vec::new()).map(drop)
}
