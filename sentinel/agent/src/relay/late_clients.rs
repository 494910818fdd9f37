//! Clients that come to a former master because the Service still leads there: cut off once it does not any more.
//!
//! The Dukes cut a former master's clients off when they replace it. Who comes again by the Service within the next three
//! seconds may meet the same server, and would be told for ever that it takes no writes. Where the agent can stand in for
//! the server it passes such clients on ([`crate::relay`]); but by TLS only those that name the host they look for, and not
//! those that came before it had the address.

use std::path::PathBuf;
use std::time::Duration;

use tokio::time::{sleep, timeout};
use tracing::{debug, info};

use crate::link::{Link, LinkError};
use crate::monitor::Monitor;
use crate::readiness::Knowledge;
use crate::relay;
use crate::settings::{Server, Settings};

/// How long the server may take to cut them off.
const PATIENCE: Duration = Duration::from_secs(1);
/// How often it is asked to. It may be dead, and started again as a replica that nobody is led to.
const ATTEMPTS: usize = 3;

/// Cuts them off.
#[derive(Debug)]
pub(crate) struct LateClients {
    server: Server,
    users: PathBuf,
}

impl LateClients {
    /// Those of the server of these settings.
    pub(crate) fn new(settings: &Settings) -> Self {
        Self {
            server: settings.server.clone(),
            users: settings.users.clone(),
        }
    }

    /// Does so each time that the server has ceased to be master.
    pub(crate) async fn run(&self, monitor: &Monitor) -> ! {
        loop {
            monitor.wait_until(Knowledge::is_master).await;
            monitor.wait_until(Knowledge::is_deposed).await;
            tokio::select! {
                biased;
                // Then they have come to the right one.
                () = monitor.wait_until(Knowledge::is_master) => {}
                () = self.send_away(relay::TIME_LIVING) => {}
            }
        }
    }

    /// Cuts off everybody who is connected after a `pause`. The group's own programs come again.
    pub(super) async fn send_away(&self, pause: Duration) {
        sleep(pause).await;
        for _ in 0..ATTEMPTS {
            match timeout(PATIENCE, self.cut_off()).await {
                Ok(Ok(())) => return info!("cut off whoever still came to the former master"),
                Ok(Err(error)) => debug!(%error, "could not cut off late clients"),
                Err(_) => debug!("the server did not cut off late clients in time"),
            }
            sleep(PATIENCE).await;
        }
    }

    async fn cut_off(&self) -> Result<(), LinkError> {
        let mut link = Link::enter(&self.server, &self.users).await?;
        for kind in ["normal", "pubsub"] {
            link.order(&["CLIENT", "KILL", "TYPE", kind]).await?;
        }
        Ok(())
    }
}
