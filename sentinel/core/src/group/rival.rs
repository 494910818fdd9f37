//! Two masters of one epoch, and which of them a Duke goes by.
//!
//! Votes never make two. A roster that reached only some Dukes can, or two orders that need no election: `DUKE SEED`, or
//! `SENTINEL FAILOVER` in an open group. No hello says which is the newer. A Duke does not confirm a master that it does not
//! name, so nobody gives orders for a minority meanwhile; in an open group only for as long as stock waits with them.

/// A master that others name in the epoch of this Duke's own.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Rival {
    /// How many other Dukes have named it lately.
    pub(crate) named_by: usize,
    /// How many Dukes are a majority.
    pub(crate) majority: usize,
    /// Nothing in a closed group: without a majority the next election or generation decides there.
    pub(crate) deadlock: Option<Deadlock>,
}

/// The own master is down, and this Duke would stand for elections that nobody else sees a reason for.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Deadlock {
    pub(crate) condition: Condition,
    /// Whether the rival's address comes before that of the own master.
    pub(crate) is_first: bool,
    /// How many other Dukes have lately named a master of this epoch, whichever.
    pub(crate) heard: usize,
    /// How many of those have named the own master.
    pub(crate) allies: usize,
    /// The own master has been down for longer than failover-timeout.
    pub(crate) is_overdue: bool,
}

/// What is seen of the rival of a master that is down.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Condition {
    /// Both say that they are replicas: each was made the other's.
    Demoted,
    /// The own master follows it.
    Followed,
    /// It answers.
    Up,
    /// It is down, too, or not known.
    Down,
}

impl Rival {
    /// Whether this Duke gives its own master up for it.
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
        // With Dukes lost, those that are left may be a majority only if they all go to one side.
        let could_have =
            suffice(self.named_by) || (is_overdue && suffice(heard) && !suffice(allies));
        // Where neither is of use they must not be exchanged for ever: all go to the first, find it down together, and elect.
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
