//! Clients of a master that is about to be demoted. Job workers reconnect after a closed connection, but exit on an error reply.

use std::net::SocketAddr;

use crate::poll::{PATIENCE, until};
use crate::wire::{Wire, text};

const COMMANDS: [&str; 4] = [
    "BRPOP jobs 0\r\n",
    "BZPOPMIN delayed 0\r\n",
    "XREAD BLOCK 0 STREAMS events $\r\n",
    "WAIT 9 0\r\n",
];

/// One connection for each kind of blocking command.
#[derive(Debug)]
pub struct Blocked([Wire; 4]);

impl Blocked {
    /// Returns when the master has blocked all of them.
    pub fn at(master: SocketAddr) -> Self {
        let connect = || Wire::connect(master, PATIENCE).unwrap();
        let clients = COMMANDS.map(|command| {
            let mut client = connect();
            client.send(command.as_bytes()).unwrap();
            client
        });
        let mut observer = connect();
        until("the clients block", || {
            text(&observer.ask(&["INFO", "clients"]).unwrap()).contains("blocked_clients:4")
        });
        Self(clients)
    }

    /// Waits until the server has closed each connection.
    pub fn assert_closed_without_reply(self) {
        for (mut client, command) in self.0.into_iter().zip(COMMANDS) {
            let closed = client.closed();
            assert!(matches!(closed, Ok(true)), "{command:?}: {closed:?}");
        }
    }
}
