//! Finds out that the server has ended a connection without a word.
//!
//! A child that writes a snapshot has copies of all connections. Redis 7.0 only closes its own, so that one which it cuts off,
//! as in every change of roles, stays open and silent until the snapshot is written: for minutes, with much data.

use std::path::Path;
use std::time::Duration;

use tokio::time::{sleep, timeout};

use super::Link;
use crate::settings::Server;

/// How long a question may go unanswered until another connection is tried.
const SUSPICION: Duration = Duration::from_millis(100);
/// How much later than on the new connection a server that was only held up may answer on the old one.
const GRACE: Duration = Duration::from_millis(20);
/// How long a login may take. The new connection can be orphaned too.
const LOGIN_TIMEOUT: Duration = Duration::from_secs(1);

/// To be awaited beside an answer: if this ends first, none will come. Returns a connection that the server has let in meanwhile.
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
