//! Detects a connection that the server has dropped without closing the socket.
//!
//! A forked child that writes a snapshot inherits all sockets, and Redis 7.0 closes only the parent's descriptor. A client that it
//! disconnects, as in every role change, therefore sees an open but silent connection until the snapshot is complete. With much
//! data that takes minutes.

use std::path::Path;
use std::time::Duration;

use tokio::time::{sleep, timeout};

use super::Link;
use crate::settings::Server;

/// How long a request may go unanswered before a second connection is tried.
const SUSPICION: Duration = Duration::from_millis(100);
/// How long a server that was merely stalled gets to reply on the old connection, after it has replied on the new one.
const GRACE: Duration = Duration::from_millis(20);
/// How long a login may take. The new connection can be orphaned too.
const LOGIN_TIMEOUT: Duration = Duration::from_secs(1);

/// Race this against a reply: if it finishes first, the reply will never arrive. Returns a new, authenticated connection.
pub(crate) async fn replacement(server: &Server, users: &Path) -> Link {
    loop {
        sleep(SUSPICION).await;
        // The server may be at `maxclients`, or kill this connection as well: a switchover disconnects clients several times.
        if let Ok(Ok(link)) = timeout(LOGIN_TIMEOUT, Link::enter(server, users)).await {
            sleep(GRACE).await;
            return link;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::stage::{MASTER, Server};

    #[tokio::test(start_paused = true)]
    async fn a_replacement_that_is_killed_during_its_login_is_retried() {
        let server = Server::start(MASTER);
        let address = server.address();
        server.hold(true);
        let kill = async {
            sleep(SUSPICION + GRACE).await;
            server.cut();
            sleep(GRACE).await;
            server.hold(false);
        };
        let replaced = timeout(LOGIN_TIMEOUT, replacement(&address, &server.users));
        assert!(tokio::join!(replaced, kill).0.is_ok());
        assert_eq!(server.connected(), 2);
    }
}
