//! A connection to the server that is kept: a new one may not be let in when the server is full.

use std::path::PathBuf;
use std::time::Duration;

use duke_resp::Frame;
use tokio::sync::Mutex;
use tokio::time::timeout;

use crate::link::{Link, LinkError};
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

    /// Sends one request that is obeyed or refused; returns its reply.
    pub(crate) async fn order(&self, words: &[&str]) -> Result<Frame, LinkError> {
        let obeyed = timeout(PATIENCE, async {
            let mut kept = self.link.lock().await;
            if let Some(mut link) = kept.take()
                && let Ok(reply) = link.order(words).await
            {
                *kept = Some(link);
                return Ok(reply);
            }
            let mut link = Link::enter(&self.server, &self.users).await?;
            let reply = link.order(words).await;
            *kept = Some(link);
            reply
        });
        obeyed.await.unwrap_or(Err(LinkError::Closed))
    }
}
