//! Counts failed logins and TLS handshakes for the metrics, and logs those of incoming connections.
//!
//! Logging is limited to one line a second, so that an unauthenticated client cannot flood the log.

use std::{net::SocketAddr, time::Duration};

use crate::time::Time;

/// The minimum interval between log lines. The next line reports how many failures were skipped.
const LOG_PERIOD: Duration = Duration::from_secs(1);

/// The authentication failures since this Duke started.
#[derive(Debug, Default)]
pub(crate) struct Strangers {
    /// Logins with a wrong password or proof.
    pub(crate) logins: u64,
    /// Failed TLS handshakes of clients, for example without a required certificate from the group's CA.
    pub(crate) handshakes: u64,
    /// Outgoing connections that failed because of a wrong password or an untrusted certificate.
    pub(crate) called: u64,
    /// When the last line was logged.
    told: Option<Time>,
    /// The failures since then that were not logged.
    untold: u64,
}

impl Strangers {
    /// Records a login with a wrong password or proof.
    pub(crate) fn fail_to_log_in(&mut self, now: Time, from: SocketAddr, why: &str) {
        self.logins = self.logins.saturating_add(1);
        self.tell(now, from, why);
    }

    /// Records a client's failed TLS handshake.
    pub(crate) fn fail_to_shake_hands(&mut self, now: Time, from: SocketAddr, why: &str) {
        self.handshakes = self.handshakes.saturating_add(1);
        self.tell(now, from, why);
    }

    /// Counts an outgoing connection that failed authentication. The link logs it.
    pub(crate) fn be_called(&mut self) {
        self.called = self.called.saturating_add(1);
    }

    fn tell(&mut self, now: Time, from: SocketAddr, why: &str) {
        if self.told.is_some_and(|told| now.since(told) < LOG_PERIOD) {
            self.untold = self.untold.saturating_add(1);
            return;
        }
        let others = std::mem::take(&mut self.untold);
        tracing::warn!(%from, why, others, "rejected an unauthenticated client");
        self.told = Some(now);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_strangers_are_one_line_a_second() {
        let mut strangers = Strangers::default();
        let from = SocketAddr::from(([10, 0, 0, 9], 1));
        let mut come = |ms| {
            strangers.fail_to_log_in(Time::from_millis(ms), from, "WRONGPASS");
            strangers.fail_to_shake_hands(Time::from_millis(ms), from, "no certificate");
            (strangers.untold, strangers.logins, strangers.handshakes)
        };
        assert_eq!(come(0), (1, 1, 1));
        assert_eq!(come(999), (3, 2, 2));
        assert_eq!(come(1000), (1, 3, 3));
    }
}
