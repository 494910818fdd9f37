//! Sheds clients while socket buffers threaten to exhaust the memory limit.
//!
//! A closed socket keeps its unsent data for minutes if the peer does not read. Only a reset frees it, and not every container
//! runtime lets the agent reset the server's sockets. The agent therefore also keeps large replies from reaching a socket at all.

mod reply_limit;
mod sockets;

use std::path::PathBuf;
use std::time::Duration;

use duke_resp::info::field;
use tokio::sync::watch;
use tokio::task::spawn_blocking;
use tokio::time::{sleep, timeout};
use tracing::debug;

use self::reply_limit::{DIRECTIVES, ReplyLimit};
use self::sockets::{Connection, Queues};
use crate::link::{Link, LinkError, kept::KeptLink};
use crate::settings::Server;
use crate::status::{Kind, Status};

/// How often the reply limit is checked, because a restart or a configuration change removes it.
const LIMIT_PERIOD: Duration = Duration::from_millis(50);
/// A client that takes no data for this long is stalled.
const STALL: Duration = Duration::from_millis(100);
/// Bounds the descriptors that the agent borrows, and the time for which the server is busy disconnecting.
const BATCH: usize = 256;
const TIMEOUT: Duration = Duration::from_secs(5);
/// The client types to disconnect, which exclude replicas and the master.
const TYPES: [&str; 2] = ["normal", "pubsub"];

#[derive(Debug)]
pub(super) struct Shedding {
    pub(super) server: Server,
    pub(super) users: PathBuf,
    pub(super) pressure: watch::Receiver<bool>,
}

impl Shedding {
    pub(super) async fn limit_replies(&self, link: &KeptLink, status: &Status) -> ! {
        let mut pressure = self.pressure.clone();
        loop {
            drop(pressure.wait_for(|it| *it).await);
            let detail = "socket buffers are filling the memory limit; disconnecting clients that stall or request large replies";
            status.record(Kind::ClientDisconnected, detail.to_owned());
            let mut limit = ReplyLimit::default();
            loop {
                let has_pressure = *pressure.borrow();
                let is_applied = apply(link, &mut limit, has_pressure).await.is_some();
                if is_applied && !has_pressure {
                    break;
                }
                sleep(LIMIT_PERIOD).await;
            }
        }
    }

    pub(super) async fn disconnect_stalled(&self, status: &Status) -> ! {
        let (mut earlier, mut pressure) = (Queues::new(), self.pressure.clone());
        loop {
            if !*pressure.borrow() {
                earlier.clear();
                drop(pressure.wait_for(|it| *it).await);
            }
            let blocked = spawn_blocking(sockets::blocked).await.unwrap_or_default();
            for batch in sockets::stalled(&earlier, &blocked).chunks(BATCH) {
                match timeout(TIMEOUT, self.disconnect(batch, status)).await {
                    Ok(Ok(())) => {}
                    failure => {
                        debug!(?failure, "cannot disconnect stalled clients");
                        break;
                    }
                }
            }
            earlier = blocked;
            sleep(STALL).await;
        }
    }

    /// The server ignores connections that are not its clients.
    async fn disconnect(
        &self,
        connections: &[Connection],
        status: &Status,
    ) -> Result<(), LinkError> {
        let mut link = Link::enter(&self.server, &self.users).await?;
        let info = link.order(&["INFO", "server"]).await?;
        let pid = info
            .as_text()
            .and_then(|it| field(str::from_utf8(it).ok()?, "process_id")?.parse().ok());
        let selected = connections.to_vec();
        let borrowed = spawn_blocking(move || sockets::borrow(pid?, &selected)).await;
        let borrowed = borrowed.ok().flatten().unwrap_or_default();
        for connection in connections {
            let (local, peer) = (connection.local.to_string(), connection.peer.to_string());
            let [normal, pubsub] = TYPES.map(|kind| {
                [
                    "CLIENT", "KILL", "LADDR", &local, "ADDR", &peer, "TYPE", kind,
                ]
            });
            link.send(&[&normal, &pubsub]).await?;
        }
        let (mut closed, mut reset) = (0, 0);
        let replies = link.replies().await?;
        for (connection, replies) in connections.iter().zip(replies.chunks(TYPES.len())) {
            if replies.iter().any(|it| it.as_integer() == Some(1)) {
                closed += 1;
                // With this option, closing the last descriptor discards the buffers.
                let socket = borrowed.get(connection);
                reset += usize::from(
                    socket.is_some_and(|it| it.set_linger(Some(Duration::ZERO)).is_ok()),
                );
            }
        }
        drop(borrowed);
        if closed > 0 {
            let detail = format!(
                "disconnected {closed} stalled clients near the memory limit, and freed the socket buffers of {reset}"
            );
            status.record(Kind::ClientDisconnected, detail);
        }
        Ok(())
    }
}

async fn apply(link: &KeptLink, limit: &mut ReplyLimit, has_pressure: bool) -> Option<()> {
    let request = [&["CONFIG", "GET"][..], &DIRECTIVES].concat();
    let reply = link.order(&request).await.ok()?;
    let mut changes = Vec::new();
    for pair in reply.as_array()?.as_chunks::<2>().0 {
        let [name, current] = pair.each_ref().map(|it| str::from_utf8(it.as_text()?).ok());
        changes.extend(name.zip(limit.change(name?, current?, has_pressure)));
    }
    if !changes.is_empty() {
        let mut request = vec!["CONFIG", "SET"];
        request.extend(
            changes
                .iter()
                .flat_map(|(name, value)| [*name, value.as_str()]),
        );
        link.order(&request).await.ok()?;
    }
    Some(())
}
