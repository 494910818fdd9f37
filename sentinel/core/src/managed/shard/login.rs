//! Encodes in a server's `masteruser` setting that a Duke has detached it from its master in Cluster mode.
//!
//! Cluster mode rejects `REPLICAOF`. A user that does not exist keeps a disconnected replica from replicating just as
//! well, whichever master gossip assigns, and every Duke can read the setting. The value holds the unused address at
//! which `REPLICAOF` would have pointed the server outside Cluster mode, whether its writes are paused, and the ping
//! period and user to restore: `detached,127.0.0.1:1,paused,10,replica`.

use std::{fmt, net::SocketAddr};

pub(super) const USER: &str = "masteruser";
pub(super) const PING_PERIOD: &str = "repl-ping-replica-period";
const PREFIX: &str = "detached,";

/// How a Duke has detached a server.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) struct Detachment {
    /// The address at which nothing listens. It may carry the epoch of an election.
    pub(super) address: SocketAddr,
    /// Whether its writes were paused in the same transaction, because it was a master.
    pub(super) is_paused: bool,
}

#[derive(Clone, Debug, Eq, PartialEq)]
pub(super) struct Login {
    /// The user with which it replicates when it is not detached.
    pub(super) user: String,
    /// Its [`PING_PERIOD`] when it is not detached, in seconds.
    pub(super) ping_period: u32,
    pub(super) detachment: Option<Detachment>,
}

impl Login {
    pub(super) fn read(value: &str, ping_period: u32) -> Self {
        let detached = || {
            let (address, rest) = value.strip_prefix(PREFIX)?.split_once(',')?;
            let (writes, rest) = rest.split_once(',')?;
            let (period, user) = rest.split_once(',')?;
            let detachment = Detachment {
                address: address.parse().ok()?,
                is_paused: writes == "paused",
            };
            Some((user, period.parse().ok()?, Some(detachment)))
        };
        let (user, ping_period, detachment) = detached().unwrap_or((value, ping_period, None));
        Self {
            user: user.to_owned(),
            ping_period,
            detachment,
        }
    }

    pub(super) fn is_paused(&self) -> bool {
        self.detachment.is_some_and(|it| it.is_paused)
    }
}

impl fmt::Display for Login {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(Detachment { address, is_paused }) = self.detachment {
            let writes = if is_paused { "paused" } else { "open" };
            write!(f, "{PREFIX}{address},{writes},{},", self.ping_period)?;
        }
        f.write_str(&self.user)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_real_user_survives_a_detachment() {
        for (value, user, is_paused) in [
            ("replica", "replica", false),
            ("detached,by,hand", "detached,by,hand", false),
            ("detached,127.0.0.1:1,paused,10,a,b", "a,b", true),
            ("detached,127.0.0.7:2,open,10,", "", false),
        ] {
            let login = Login::read(value, 99);
            assert_eq!((login.user.as_str(), login.is_paused()), (user, is_paused));
            assert_eq!(login.to_string(), value);
        }
    }
}
