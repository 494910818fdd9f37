//! Leader election through a Lease, so that only one replica of the operator reconciles.
//!
//! [`Election`] is pure and relies on *local observation*: a lease has expired when its record has not changed for its duration,
//! as measured by this process. Timestamps from other replicas are never compared with the local clock, so clock skew can neither
//! take nor extend the lead. Every write is conditional on the `resourceVersion` that was read, and creation fails if the Lease
//! exists, so two replicas cannot both win.
//!
//! [`Leader`] drives the election. A holder that fails to renew in time stops at once, because its writes must not reach the API
//! server after another replica has taken over. It resumes if none has.

use std::time::Duration;

use tokio::time::Instant;

pub use self::driver::{Leader, LeaseLost};

mod driver;
pub mod isolation;

/// The timing of the lease.
///
/// In steady state, the holder writes and each standby reads once per `renew`. A standby takes over at most `lease + renew` after
/// the holder dies. It watches the Lease, and so takes over at once after a clean release.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct LeaseTiming {
    /// How long an unchanged lease stays valid.
    pub lease: Duration,
    /// How long the holder keeps leading without a successful renewal; shorter than `lease`.
    pub give_up: Duration,
    /// The pause between two renewals, or between two reads by a standby.
    pub renew: Duration,
}

impl LeaseTiming {
    /// A lease of nine seconds, so that an API server that stalls for a few seconds causes no takeover. Clients do not wait for
    /// one, because Dukes fail over without the operator and a standby updates the Services. The steady load is one write every
    /// two seconds.
    pub const DEFAULT: Self = Self {
        lease: Duration::from_secs(9),
        give_up: Duration::from_secs(7),
        renew: Duration::from_secs(2),
    };
}

/// The lease as it was read.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Record {
    /// The version any write must carry.
    pub resource_version: String,
    /// The holder's identity. Empty if the lease was released.
    pub holder: String,
    /// How long it is valid after its last change.
    pub lease: Duration,
    /// How often the holder has changed.
    pub transitions: i32,
}

/// What to do next.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum LeaseAction {
    /// There is no lease: create it, which fails if another replica is faster.
    Create,
    /// This replica holds the lease: renew it.
    Renew {
        /// The version to replace.
        resource_version: String,
        /// The unchanged number of transitions.
        transitions: i32,
    },
    /// The lease has expired or was released: take it.
    Take {
        /// The version to replace.
        resource_version: String,
        /// The incremented number of transitions.
        transitions: i32,
    },
    /// Another replica holds the lease: read it again after this time.
    Wait(Duration),
}

/// One candidate's view of the lease.
#[derive(Debug)]
pub struct Election {
    identity: String,
    timing: LeaseTiming,
    seen: Option<(String, Instant)>,
    confirmed: Option<Instant>,
}

impl Election {
    /// A candidate. `identity` must be unique to this process.
    ///
    /// # Panics
    /// If the timing would let a holder continue after its lease may have been taken, or stop before it renews.
    #[must_use]
    pub fn new(identity: String, timing: LeaseTiming) -> Self {
        assert!(
            timing.give_up < timing.lease,
            "a holder must stop before its lease can be taken"
        );
        assert!(
            timing.renew < timing.give_up,
            "a holder must renew before it has to stop"
        );
        Self {
            identity,
            timing,
            seen: None,
            confirmed: None,
        }
    }

    /// This replica's identity in the lease.
    #[must_use]
    pub fn identity(&self) -> &str {
        &self.identity
    }

    /// The timing of the lease.
    #[must_use]
    pub fn timing(&self) -> LeaseTiming {
        self.timing
    }

    /// Decides on the lease as read at `now`.
    pub fn judge(&mut self, now: Instant, record: Option<&Record>) -> LeaseAction {
        let Some(record) = record else {
            self.seen = None;
            return LeaseAction::Create;
        };
        let resource_version = record.resource_version.clone();
        if record.holder == self.identity {
            return LeaseAction::Renew {
                resource_version,
                transitions: record.transitions,
            };
        }
        let take = LeaseAction::Take {
            resource_version: resource_version.clone(),
            transitions: record.transitions.saturating_add(1),
        };
        if record.holder.is_empty() {
            return take;
        }
        let since = match &self.seen {
            Some((version, since)) if *version == resource_version => *since,
            Some(_) | None => {
                self.seen = Some((resource_version, now));
                now
            }
        };
        // If the holder uses a longer lease than this replica, respect its duration.
        let valid = record.lease.max(self.timing.lease);
        let age = now.saturating_duration_since(since);
        match valid.checked_sub(age) {
            Some(left) if !left.is_zero() => LeaseAction::Wait(self.timing.renew.min(left)),
            Some(_) | None => take,
        }
    }

    /// Records a successful write. The lease counts from when the write was `sent`.
    pub fn confirm(&mut self, sent: Instant) {
        self.confirmed = Some(self.confirmed.map_or(sent, |before| before.max(sent)));
    }

    /// Whether this replica certainly holds the lease at `now`.
    #[must_use]
    pub fn leads(&self, now: Instant) -> bool {
        self.confirmed
            .is_some_and(|sent| now.saturating_duration_since(sent) < self.timing.give_up)
    }

    /// When this replica stops leading unless another renewal succeeds.
    #[must_use]
    pub fn leads_until(&self) -> Option<Instant> {
        self.confirmed.map(|sent| sent + self.timing.give_up)
    }

    /// Ends this replica's lead, because the lease names another holder or was released.
    pub fn depose(&mut self) {
        self.confirmed = None;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn candidate(name: &str) -> Election {
        Election::new(name.to_owned(), LeaseTiming::DEFAULT)
    }

    fn held(by: &str, version: &str) -> Record {
        Record {
            resource_version: version.into(),
            holder: by.into(),
            lease: LeaseTiming::DEFAULT.lease,
            transitions: 3,
        }
    }

    #[test]
    fn no_lease_is_created_and_an_empty_one_taken() {
        let now = Instant::now();
        let mut me = candidate("me");
        assert_eq!(me.judge(now, None), LeaseAction::Create);
        assert_eq!(
            me.judge(now, Some(&held("", "5"))),
            LeaseAction::Take {
                resource_version: "5".into(),
                transitions: 4
            }
        );
    }

    #[test]
    fn a_lease_expires_by_our_own_watch_only() {
        let start = Instant::now();
        let mut me = candidate("me");
        let other = held("other", "5");
        assert_eq!(
            me.judge(start, Some(&other)),
            LeaseAction::Wait(LeaseTiming::DEFAULT.renew)
        );
        let later = start + LeaseTiming::DEFAULT.lease - Duration::from_millis(100);
        assert_eq!(
            me.judge(later, Some(&other)),
            LeaseAction::Wait(Duration::from_millis(100))
        );
        assert!(matches!(
            me.judge(start + LeaseTiming::DEFAULT.lease, Some(&other)),
            LeaseAction::Take { .. }
        ));
    }

    #[test]
    fn a_renewal_by_the_other_starts_the_watch_again() {
        let start = Instant::now();
        let mut me = candidate("me");
        me.judge(start, Some(&held("other", "5")));
        let later = start + LeaseTiming::DEFAULT.give_up;
        me.judge(later, Some(&held("other", "6")));
        let latest = later + LeaseTiming::DEFAULT.give_up;
        assert!(matches!(
            me.judge(latest, Some(&held("other", "6"))),
            LeaseAction::Wait(_)
        ));
    }

    #[test]
    fn a_holder_with_longer_terms_keeps_them() {
        let start = Instant::now();
        let mut me = candidate("me");
        let patient = Record {
            lease: Duration::from_mins(1),
            ..held("other", "5")
        };
        me.judge(start, Some(&patient));
        let later = start + Duration::from_secs(30);
        assert!(matches!(
            me.judge(later, Some(&patient)),
            LeaseAction::Wait(_)
        ));
    }

    #[test]
    fn leading_ends_before_anybody_may_take_over() {
        let start = Instant::now();
        let mut me = candidate("me");
        assert!(!me.leads(start));
        me.confirm(start);
        assert!(me.leads(start + LeaseTiming::DEFAULT.give_up - Duration::from_millis(1)));
        assert!(!me.leads(start + LeaseTiming::DEFAULT.give_up));
        assert_eq!(me.leads_until(), Some(start + LeaseTiming::DEFAULT.give_up));
        me.depose();
        assert!(!me.leads(start));
    }

    #[test]
    fn a_late_reply_to_an_early_renewal_does_not_shorten_the_lead() {
        let start = Instant::now();
        let mut me = candidate("me");
        me.confirm(start + Duration::from_secs(2));
        me.confirm(start);
        assert!(me.leads(start + LeaseTiming::DEFAULT.give_up));
    }

    #[test]
    fn our_own_lease_is_renewed_over_its_version() {
        let mut me = candidate("me");
        assert_eq!(
            me.judge(Instant::now(), Some(&held("me", "9"))),
            LeaseAction::Renew {
                resource_version: "9".into(),
                transitions: 3
            }
        );
    }
}
