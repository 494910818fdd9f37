//! A persistent connection to the local server. It stays open because a server at `maxclients` would refuse a new one.

use std::path::PathBuf;
use std::time::Duration;

use duke_resp::Frame;
use tokio::sync::Mutex;
use tokio::time::timeout;
use tracing::debug;

use crate::link::{Link, LinkError, orphan};
use crate::settings::Server;

/// The timeout for a command, including any connection attempt.
pub(crate) const PATIENCE: Duration = Duration::from_millis(500);

/// The connection, which is opened on first use and again after a failure.
#[derive(Debug)]
pub(crate) struct KeptLink {
    server: Server,
    users: PathBuf,
    link: Mutex<Option<Link>>,
}

impl KeptLink {
    /// Prepares a connection that logs in with the agent's password in `users`.
    pub(crate) fn new(server: Server, users: PathBuf) -> Self {
        Self {
            server,
            users,
            link: Mutex::default(),
        }
    }

    /// Sends one command and returns its reply. The connection survives an error reply or a timeout.
    pub(crate) async fn order(&self, words: &[&str]) -> Result<Frame, LinkError> {
        let obeyed = timeout(PATIENCE, async {
            let mut kept = self.link.lock().await;
            let mut next = None;
            if let Some(link) = kept.as_mut() {
                tokio::select! {
                    biased;
                    reply = link.order(words) => if let Ok(_) | Err(LinkError::Refused(_)) = reply {
                        return reply;
                    },
                    link = orphan::replacement(&self.server, &self.users) => next = Some(link),
                }
            }
            *kept = None;
            let link = match next {
                Some(link) => link,
                None => Link::enter(&self.server, &self.users).await?,
            };
            kept.insert(link).order(words).await
        });
        obeyed.await.unwrap_or(Err(LinkError::Closed))
    }

    /// The running server's value of a directive.
    pub(crate) async fn setting(&self, name: &str) -> Option<String> {
        let reply = self.order(&["CONFIG", "GET", name]).await.ok()?;
        String::from_utf8(reply.as_array()?.last()?.as_text()?.to_vec()).ok()
    }

    /// Returns whether the server accepted the value.
    pub(crate) async fn set(&self, name: &str, value: &str) -> bool {
        let reply = self.order(&["CONFIG", "SET", name, value]).await;
        reply
            .inspect_err(|error| debug!(name, %error, "cannot set a directive"))
            .is_ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::stage::{MASTER, Server};

    #[tokio::test(start_paused = true)]
    async fn it_outlasts_refusals_and_answers_that_come_late() {
        let server = Server::start(MASTER);
        server.say_in_info("news".to_owned());
        let link = KeptLink::new(server.address(), server.users.clone());
        link.order(&["PING"]).await.unwrap();
        let refused = link.order(&["FLUSHALL"]).await;
        assert!(matches!(refused, Err(LinkError::Refused(_))));
        // A new connection would not be let in.
        server.set_password("other");
        server.hold(true);
        for _ in 0..3 {
            assert!(link.order(&["ROLE"]).await.is_err());
        }
        server.hold(false);
        let reply = link.order(&["INFO", "replication"]).await.unwrap();
        assert_eq!(reply, Frame::bulk("news"));
        assert_eq!(server.asked(), 1, "requests do not pile up");
    }

    #[tokio::test(start_paused = true)]
    async fn an_order_to_a_server_that_only_stands_still_is_carried_out_once() {
        let server = Server::start(MASTER);
        let link = KeptLink::new(server.address(), server.users.clone());
        link.order(&["PING"]).await.unwrap();
        server.hold(true);
        let thaw = async {
            tokio::time::sleep(PATIENCE / 2).await;
            server.hold(false);
        };
        tokio::join!(link.order(&["ROLE"]), thaw).0.unwrap();
        assert_eq!((server.connected(), server.asked()), (2, 1));
    }
}
