//! Whoever is refused: counted for monitoring, and told in the log, which nobody can fill by that.

use std::{net::SocketAddr, time::Duration};

use crate::time::Time;

/// Between two lines about strangers: those who come more often are counted in the next one.
const LOG_PERIOD: Duration = Duration::from_secs(1);

/// Those who were refused since this Duke started.
#[derive(Debug, Default)]
pub(crate) struct Strangers {
    /// Logins with a wrong password or proof.
    pub(crate) logins: u64,
    /// TLS handshakes that failed, as without a certificate of the group's authority where one is asked for.
    pub(crate) handshakes: u64,
    /// Those whom this Duke called: they had another password, or a certificate that it does not trust.
    pub(crate) called: u64,
    /// When the log was told last.
    told: Option<Time>,
    /// How many it was not told of.
    untold: u64,
}

impl Strangers {
    /// Somebody gave a wrong password, or proved none.
    pub(crate) fn fail_to_log_in(&mut self, now: Time, from: SocketAddr, why: &str) {
        self.logins = self.logins.saturating_add(1);
        self.tell(now, from, why);
    }

    /// Somebody's handshake failed.
    pub(crate) fn fail_to_shake_hands(&mut self, now: Time, from: SocketAddr, why: &str) {
        self.handshakes = self.handshakes.saturating_add(1);
        self.tell(now, from, why);
    }

    /// Whoever was called is a stranger. The log is told by the link.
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
