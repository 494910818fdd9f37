//! Decides when to disconnect a former master's clients for the second time after a switchover.
//!
//! The demotion disconnects them first. Clients that ask a Duke at once still get the old address, and some libraries
//! then stay there. They are disconnected again once every reachable Duke names the new master, or after a short
//! timeout. The old master accepts no writes by then, so the wait loses nothing.

use std::time::Duration;

use crate::time::Time;

/// How long to wait for the other Dukes to name the new master.
const PATIENCE: Duration = Duration::from_millis(50);

/// A master that was demoted so that another server can replace it.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct Old<T> {
    /// The server.
    pub(crate) at: T,
    /// Its `run_id`. A different process at the same address may have lost the data.
    pub(crate) process: String,
}

/// A pending disconnection of the old master's clients.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct Cut<T> {
    pub(crate) old: Old<T>,
    /// The deadline.
    pub(crate) until: Time,
}

impl<T> Cut<T> {
    /// `now` is when this Duke learned of the new master.
    pub(crate) fn new(now: Time, old: Old<T>) -> Self {
        let until = now.after(PATIENCE);
        Self { old, until }
    }

    /// Whether to disconnect the clients now. `all_know` is whether every reachable Duke names the new master.
    pub(crate) fn is_due(&self, now: Time, all_know: bool) -> bool {
        all_know || now >= self.until
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clients_are_cut_off_when_all_know_where_to_go_or_after_a_while() {
        let old = Old {
            at: 1,
            process: "p".to_owned(),
        };
        let cut = Cut::new(Time::from_millis(100), old);
        assert!(!cut.is_due(Time::from_millis(120), false));
        assert!(cut.is_due(Time::from_millis(100), true));
        assert!(cut.is_due(Time::from_millis(150), false));
    }
}
