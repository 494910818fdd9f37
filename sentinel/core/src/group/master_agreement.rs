//! Checks whether the other Dukes name the same master as this one, according to their hello messages.
//!
//! A partitioned Duke may have missed a failover, and would undo it if it pointed servers at the master that it knows.
//! It therefore normally reconfigures servers only while a majority agrees on that master. A Duke that has just
//! promoted the master needs no agreement, unless replicas confirm writes. In standalone mode, a Duke without agreement
//! only waits longer, as Redis Sentinel does.
//!
//! After a switchover, the old master's clients are disconnected once every reachable Duke names the new one, or after
//! a short timeout, so that they are not sent back to the old address.
//!
//! Managed and standalone mode use the same rules with different [`Trust`] periods.

use std::time::Duration;

use super::{last_promotion::LastPromotion, roster::Roster};
use crate::{
    mutation::{Broken, Mutant},
    time::Time,
};

/// How long a Duke relies on its knowledge of the master.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Trust {
    /// The maximum age of another Duke's hello.
    pub(crate) hello: Duration,
    /// How long the Duke that promoted the master may act without agreement. `None` if it always needs agreement.
    pub(crate) leader: Option<Duration>,
}

/// What is known of another Duke's view of the master.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Belief<'a> {
    pub(crate) id: &'a str,
    /// When its last hello arrived, if that named our master and epoch.
    pub(crate) agreed: Option<Time>,
    pub(crate) is_down: bool,
    /// Whether this Duke is connected to it.
    pub(crate) is_linked: bool,
}

/// A snapshot of which Dukes agree with this one about the master. `N` identifies a data server.
#[derive(Debug)]
pub(crate) struct MasterAgreement<'a, N> {
    pub(crate) now: Time,
    /// This Duke's ID.
    pub(crate) id: &'a str,
    pub(crate) others: Vec<Belief<'a>>,
    /// The membership list in managed mode. Without one, every known Duke counts as a member.
    pub(crate) roster: Option<&'a Roster>,
    pub(crate) last_promotion: &'a LastPromotion<N>,
    /// The newest state sequence number that is on disk.
    pub(crate) durable: u64,
    pub(crate) trust: Trust,
    pub(crate) broken: Broken,
}

impl<N: Copy + Eq> MasterAgreement<'_, N> {
    /// Whether this Duke may point servers at its master: a majority names it, or this Duke has just promoted it.
    pub(crate) fn is_given(&self) -> bool {
        let is_within = |since: Time, span: Duration| self.now.since(since) <= span;
        let leads =
            |span| self.last_promotion.is_own() && is_within(self.last_promotion.since(), span);
        let is_recent = |at| is_within(at, self.trust.hello);
        self.trust.leader.is_some_and(leads)
            || self.has_majority(|other| !other.is_down && other.agreed.is_some_and(is_recent))
    }

    /// Whether a majority has named the master after `since`.
    pub(crate) fn is_given_since(&self, since: Time) -> bool {
        self.has_majority(|other| other.agreed.is_some_and(|at| at > since))
    }

    /// Whether every reachable Duke, including this one, gives this master to clients.
    pub(crate) fn is_unanimous(&self) -> bool {
        let mut in_reach = self.others.iter().filter(|it| it.is_linked && !it.is_down);
        self.durable >= self.last_promotion.saved() && in_reach.all(|other| other.agreed.is_some())
    }

    /// Whether this Duke and those for which `agrees` holds are a majority.
    fn has_majority(&self, agrees: impl Fn(&Belief<'_>) -> bool) -> bool {
        let agreeing = || self.others.iter().filter(|other| agrees(other));
        let counts = |name: &str| name == self.id || agreeing().any(|other| other.id == name);
        self.broken.is(Mutant::RepointInMinority)
            || self.roster.map_or_else(
                || agreeing().count().saturating_mul(2) >= self.others.len(),
                |roster| roster.carries(counts),
            )
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::group::last_promotion::Origin;

    const AGREES: Belief<'_> = Belief {
        id: "other",
        agreed: Some(Time::from_millis(9_000)),
        is_down: false,
        is_linked: true,
    };
    const DIFFERS: Belief<'_> = Belief {
        agreed: None,
        ..AGREES
    };

    /// That of a master which is known since 8 s, and on disk with the sequence 5.
    fn last_promotion(origin: Origin) -> LastPromotion<u8> {
        let mut last_promotion = LastPromotion::new(Time::default());
        last_promotion.begin(Time::from_millis(8_000), origin, true, 5);
        last_promotion
    }

    fn master_agreement<'a>(
        millis: u64,
        last_promotion: &'a LastPromotion<u8>,
        others: &[Belief<'a>],
    ) -> MasterAgreement<'a, u8> {
        MasterAgreement {
            now: Time::from_millis(millis),
            id: "own",
            others: others.to_vec(),
            roster: None,
            last_promotion,
            durable: 5,
            trust: Trust {
                hello: Duration::from_secs(2),
                leader: Some(Duration::from_secs(1)),
            },
            broken: Broken::default(),
        }
    }

    #[test]
    fn more_than_half_have_to_name_the_master_and_lately() {
        let adopted = last_promotion(Origin::Adopted);
        let is_given = |millis, others: &[_]| master_agreement(millis, &adopted, others).is_given();
        assert!(is_given(9_000, &[]));
        assert!(!is_given(9_000, &[DIFFERS]));
        assert!(is_given(11_000, &[AGREES, DIFFERS]));
        assert!(!is_given(11_001, &[AGREES, DIFFERS]));
        assert!(!is_given(9_000, &[AGREES, DIFFERS, DIFFERS]));
        assert!(is_given(9_000, &[AGREES, AGREES, DIFFERS, DIFFERS]));
        let down = Belief {
            is_down: true,
            ..AGREES
        };
        assert!(!is_given(9_000, &[down, DIFFERS]));
        let later = master_agreement(20_000, &adopted, &[AGREES, DIFFERS]);
        assert!(later.is_given_since(Time::from_millis(8_999)));
        assert!(!later.is_given_since(Time::from_millis(9_000)));
    }

    #[test]
    fn who_made_the_master_needs_nobody_for_a_while_if_the_group_allows_it() {
        let own = last_promotion(Origin::Promoted);
        assert!(!master_agreement(9_001, &own, &[DIFFERS]).is_given());
        let mut soon = master_agreement(9_000, &own, &[DIFFERS]);
        assert!(soon.is_given());
        soon.trust.leader = None;
        assert!(!soon.is_given());
    }

    #[test]
    fn all_know_the_master_when_those_in_reach_name_it_and_the_own_disk_has_it() {
        let own = last_promotion(Origin::Promoted);
        let away = Belief {
            is_linked: false,
            ..DIFFERS
        };
        assert!(!master_agreement(9_000, &own, &[AGREES, DIFFERS]).is_unanimous());
        let mut all = master_agreement(9_000, &own, &[AGREES, away]);
        assert!(all.is_unanimous());
        all.durable = 4;
        assert!(!all.is_unanimous());
    }
}
