//! The messages between the agent's main thread and the gate's worker thread.

use std::fmt;
use std::net::IpAddr;

use tokio::sync::watch;

use super::config::Config;
use super::ledger::Authorisation;
use super::sample::Id;

/// From the main thread to the worker.
#[derive(Debug, Default)]
pub(super) struct Orders {
    /// `None` closes the gate.
    pub(super) config: Option<Config>,
    /// Its confirmation count is 0 if the Dukes have none.
    pub(super) authorisation: Option<Authorisation>,
    /// The number of a term as master that has ended, and where its clients are redirected. Without a redirect they wait.
    pub(super) redirect: Option<(u64, Redirect)>,
    pub(super) max_clients: Option<usize>,
    /// The server's `tcp-keepalive`, in seconds.
    pub(super) keepalive: Option<u64>,
    pub(super) login: Login,
    /// The number of server exits seen so far.
    pub(super) exits: u64,
}

impl Orders {
    pub(super) fn new(config: Config) -> Self {
        Self {
            config: Some(config),
            ..Self::default()
        }
    }
}

#[derive(Debug)]
pub(super) enum Redirect {
    /// To the gate of the new master. The connections end between two requests when `round` is dropped.
    Successor {
        master: IpAddr,
        round: watch::Sender<bool>,
    },
    /// To the local server again, as a replica.
    Over,
}

/// The server's own login at its master, with which the gate reads the other servers' offsets. It can run `INFO`, and already
/// goes to every address of the group. The gate sends the agent's password only to the local server.
#[derive(Clone, Default, Eq, PartialEq)]
pub(super) struct Login {
    pub(super) user: String,
    pub(super) password: String,
}

impl fmt::Debug for Login {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Login({})", self.user)
    }
}

/// From the worker to the main thread.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(super) struct View {
    /// The number of times that the server was seen to become master.
    pub(super) terms: u64,
    /// The server's replication ID, while it is master.
    pub(super) master_id: Option<Id>,
    /// Whether replies are overdue, because the replicas or the server do not answer.
    pub(super) is_stalled: bool,
}
