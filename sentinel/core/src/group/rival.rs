//! Resolves the conflict when Dukes name two different masters for the same epoch.
//!
//! Elections never cause this. A membership change that reached only some Dukes can, and so can two commands that need
//! no election: `DUKE SEED`, or `SENTINEL FAILOVER` in standalone mode. Hello messages cannot show which master is
//! newer, so a Duke adopts the one that a majority names. Standalone mode also breaks the [`Deadlock`] in which a
//! Duke's own master is down.
//!
//! Until then, a Duke in the minority lacks the agreement that it needs to repoint servers. In standalone mode that
//! holds it back only for as long as Redis Sentinel would wait.

/// A different master that other Dukes name for the epoch of this Duke's master.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Rival {
    /// How many other Dukes have named it recently.
    pub(crate) named_by: usize,
    /// How many Dukes form a majority.
    pub(crate) majority: usize,
    /// Always `None` in managed mode, where the next election or bootstrap decides if there is no majority.
    pub(crate) deadlock: Option<Deadlock>,
}

/// This Duke's master is down, but the Dukes that name the rival see no reason for an election.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Deadlock {
    pub(crate) condition: Condition,
    /// Whether the rival's address sorts before that of this Duke's master.
    pub(crate) is_first: bool,
    /// How many other Dukes have recently named any master for this epoch.
    pub(crate) heard: usize,
    /// How many of those have named this Duke's master.
    pub(crate) allies: usize,
    /// This Duke's master has been down for longer than `failover-timeout`.
    pub(crate) is_overdue: bool,
}

/// The observed state of the rival while this Duke's master is down.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Condition {
    /// Both servers are replicas, because each was told to replicate from the other.
    Demoted,
    /// This Duke's master replicates from the rival.
    Followed,
    /// The rival responds.
    Up,
    /// The rival is down too, or unknown.
    Down,
}

impl Rival {
    /// Whether this Duke adopts the rival in place of its own master.
    pub(crate) fn prevails(self) -> bool {
        let has_majority = self.named_by >= self.majority;
        let Some(Deadlock {
            condition,
            is_first,
            heard,
            allies,
            is_overdue,
        }) = self.deadlock
        else {
            return has_majority;
        };
        let suffice = |others: usize| others.saturating_add(1) >= self.majority;
        // If some Dukes are lost, the rest may reach a majority only by all taking the same side.
        let could_have =
            suffice(self.named_by) || (is_overdue && suffice(heard) && !suffice(allies));
        // If neither master is usable, the Dukes must not swap them forever. All adopt the one that sorts first, agree
        // that it is down, and hold an election.
        match condition {
            Condition::Demoted => is_first,
            Condition::Followed => true,
            Condition::Up => could_have,
            Condition::Down => has_majority || (could_have && is_first),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Among five Dukes that all hear each other.
    fn prevails(named_by: usize, seen: Option<(Condition, bool)>) -> bool {
        prevails_among(4, named_by, seen)
    }

    /// Among five Dukes, of which so many others are `heard`.
    fn prevails_among(heard: usize, named_by: usize, seen: Option<(Condition, bool)>) -> bool {
        let deadlock = seen.map(|(condition, is_first)| Deadlock {
            condition,
            is_first,
            heard,
            allies: heard.saturating_sub(named_by),
            is_overdue: true,
        });
        Rival {
            named_by,
            majority: 3,
            deadlock,
        }
        .prevails()
    }

    #[test]
    fn a_master_is_given_up_for_that_of_a_majority() {
        assert!(prevails(3, None));
        assert!(!prevails(2, None));
    }

    #[test]
    fn one_that_is_down_also_for_whom_it_follows_or_to_complete_a_majority() {
        assert!(prevails(1, Some((Condition::Followed, false))));
        assert!(prevails(2, Some((Condition::Up, false))));
        assert!(!prevails(1, Some((Condition::Up, true))));
    }

    #[test]
    fn two_go_over_to_one_if_only_all_three_are_a_majority() {
        assert!(prevails_among(2, 1, Some((Condition::Up, false))));
        assert!(prevails_among(2, 1, Some((Condition::Down, true))));
        assert!(!prevails_among(2, 1, Some((Condition::Down, false))));
    }

    #[test]
    fn a_minority_that_is_cut_off_stays_as_it_is() {
        for condition in [Condition::Up, Condition::Down] {
            assert!(!prevails_among(1, 1, Some((condition, true))));
        }
    }

    #[test]
    fn of_two_halves_without_a_master_one_goes_over() {
        for condition in [Condition::Demoted, Condition::Down] {
            assert!(prevails(2, Some((condition, true))));
            assert!(!prevails(2, Some((condition, false))));
        }
    }
}
