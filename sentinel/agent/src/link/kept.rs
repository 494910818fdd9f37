//! A connection to the server that is kept: a new one may not be let in when the server is full.

use std::path::PathBuf;
use std::time::Duration;

use duke_resp::Frame;
use tokio::sync::Mutex;
use tokio::time::timeout;
use tracing::debug;

use crate::link::{Link, LinkError, orphan};
use crate::settings::Server;

/// How long the server may take to answer, also if it has to be connected to first.
pub(crate) const PATIENCE: Duration = Duration::from_millis(500);

/// The connection, made when it is first needed, and again when it was lost.
#[derive(Debug)]
pub(crate) struct KeptLink {
    server: Server,
    users: PathBuf,
    link: Mutex<Option<Link>>,
}

impl KeptLink {
    /// To a server, at which the agent has the password in `users`.
    pub(crate) fn new(server: Server, users: PathBuf) -> Self {
        Self {
            server,
            users,
            link: Mutex::default(),
        }
    }

    /// Sends one request that is obeyed or refused; returns its reply. Neither a refusal nor a late reply costs the connection.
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
