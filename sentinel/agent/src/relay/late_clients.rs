//! Disconnects clients that reached a former master while the Service still routed to it.
//!
//! The Dukes disconnect a master's clients when they demote it. A client that reconnects through the Service within three seconds
//! may reach the same server, and would get `READONLY` forever. The [relay](crate::relay) forwards such clients, but not those that
//! use TLS without SNI or arrived before it had the address. This module disconnects the rest once the Service has had time to
//! move, and again for a minute whenever the server rejects a write.

use std::path::PathBuf;
use std::time::Duration;

use duke_resp::Frame;
use duke_resp::info::field;
use tokio::time::{sleep, timeout};
use tracing::{debug, info};

use super::greeting::is_own;
use crate::link::{Link, LinkError, kept::KeptLink};
use crate::monitor::Monitor;
use crate::readiness::{Knowledge, Replication, Role};
use crate::relay;
use crate::settings::{Server, Settings};

/// The user of a client that has not named one.
const DEFAULT_USER: &str = "default";
/// The timeout for disconnecting clients, and the interval between attempts.
const PATIENCE: Duration = Duration::from_secs(1);
/// The number of attempts. The server may be dead, and then restarts as a replica to which the Service does not route.
const ATTEMPTS: usize = 3;
/// How long after that a rejected write is taken as a sign that a Service still leads here.
const WATCH: Duration = Duration::from_mins(1);

/// Disconnects a former master's applications.
#[derive(Debug)]
pub(crate) struct LateClients {
    server: Server,
    users: PathBuf,
}

impl LateClients {
    /// Creates it for the server in these settings.
    pub(crate) fn new(settings: &Settings) -> Self {
        Self {
            server: settings.server.clone(),
            users: settings.users.clone(),
        }
    }

    /// Disconnects late clients each time that the server stops being master.
    pub(crate) async fn run(&self, monitor: &Monitor) -> ! {
        loop {
            monitor.wait_until(Knowledge::is_master).await;
            monitor.wait_until(Knowledge::is_deposed).await;
            let return_of_role = monitor.wait_until(Knowledge::is_master);
            self.send_away(relay::TIME_LIVING, return_of_role).await;
        }
    }

    /// Disconnects the writers of a master that restarted with its container, once it has become a replica. The container can be
    /// back before the failover, or before the Service has followed it.
    pub(crate) async fn watch_restarted(&self, monitor: &Monitor) {
        let has_role =
            |it: &Knowledge| !matches!(it.role(), None | Some(Role::Replica(Replication::Nobody)));
        monitor.wait_until(has_role).await;
        tokio::select! {
            biased;
            () = monitor.wait_until(|it| it.has_been_master_since(0)) => {}
            _ = timeout(WATCH, self.cut_off_writers()) => {}
        }
    }

    /// Disconnects all applications after a `pause`, unless the server has become master again. The Dukes stay connected, because
    /// they may be promoting it at that moment.
    pub(super) async fn send_away(
        &self,
        pause: Duration,
        return_of_role: impl Future<Output = ()>,
    ) {
        tokio::select! {
            biased;
            () = return_of_role => {}
            () = async {
                self.cut_off_after(pause).await;
                drop(timeout(WATCH, self.cut_off_writers()).await);
            } => {}
        }
    }

    async fn cut_off_after(&self, pause: Duration) {
        sleep(pause).await;
        for _ in 0..ATTEMPTS {
            match timeout(PATIENCE, self.cut_off()).await {
                Ok(Ok(())) => {
                    return info!("disconnected the remaining clients of the former master");
                }
                Ok(Err(error)) => debug!(%error, "cannot disconnect late clients"),
                Err(_) => debug!("disconnecting late clients timed out"),
            }
            sleep(PATIENCE).await;
        }
    }

    /// Disconnects applications whenever the server has answered `READONLY` again. Most client libraries keep such a connection.
    pub(super) async fn cut_off_writers(&self) -> ! {
        let server = KeptLink::new(self.server.clone(), self.users.clone());
        let mut handled = None;
        loop {
            let reply = server.order(&["INFO", "errorstats"]).await.ok();
            let rejected = reply.and_then(|reply| {
                let info = String::from_utf8_lossy(reply.as_text()?);
                field(&info, "errorstat_READONLY").map(str::to_owned)
            });
            if rejected.is_some()
                && rejected != handled
                && let Ok(Ok(())) = timeout(PATIENCE, self.cut_off()).await
            {
                info!("disconnected clients because the former master rejected writes");
                handled = rejected;
            }
            sleep(PATIENCE).await;
        }
    }

    pub(super) async fn cut_off(&self) -> Result<(), LinkError> {
        let mut link = Link::enter(&self.server, &self.users).await?;
        cut_off_applications(&mut link).await
    }
}

/// Disconnects all users except the group's own, beginning with the default user, which most clients use.
pub(super) async fn cut_off_applications(link: &mut Link) -> Result<(), LinkError> {
    link.order(&["CLIENT", "KILL", "USER", DEFAULT_USER])
        .await?;
    for user in application_users(&link.order(&["ACL", "LIST"]).await?) {
        link.ask(&[&["CLIENT", "KILL", "USER", &user]]).await?;
    }
    Ok(())
}

/// The applications' named users in a reply to `ACL LIST`, whose lines read `user NAME RULE…`.
pub(crate) fn application_users(listed: &Frame) -> Vec<String> {
    let lines = listed.as_array().unwrap_or_default().iter();
    let users = lines.filter_map(|line| str::from_utf8(line.as_text()?).ok()?.split(' ').nth(1));
    users
        .filter(|user| *user != DEFAULT_USER && !is_own(user.as_bytes()))
        .map(str::to_owned)
        .collect()
}
