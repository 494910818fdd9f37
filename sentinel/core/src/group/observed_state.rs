//! Tracks what this Duke has observed of each server over time: whether its data is a complete copy, and whether the
//! master still has its role.
//!
//! One `INFO` reply cannot show that a server has restarted with old data, or that it used to be the master. A failover
//! needs both facts to avoid promoting outdated data. It must also tell a master that a leader demoted, which still has
//! all its data, from one that restarted.

use crate::{info::Role, time::Time};

/// What this Duke has observed of a server's data set. The table gives the state after each event.
///
/// | Before | It restarts | It syncs with the master | Another server is promoted | It is promoted |
/// |---|---|---|---|---|
/// | `Unseen` | `Stale` | `Whole` | `Unseen` | `Unseen` |
/// | `Stale` | `Stale` | `Whole` | `Stale` | `Unseen` |
/// | `Whole` | `Stale` | `Whole` | `Whole` | `Unseen` |
/// | `Former` | `Former` | `Whole` | `Former` | `Unseen` |
/// | The master, in any state | | | `Former` | `Unseen` |
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(crate) enum DataState {
    /// This Duke has seen it neither restart nor sync with the group's master.
    #[default]
    Unseen,
    /// It has restarted and not synced since. It has the data from its disk, which may be old.
    Stale,
    /// Its current process has synced with the group's master, so it has had a complete copy.
    Whole,
    /// It is a former master that has not synced since. It lacks its successor's writes, and may have some that no
    /// other server has.
    Former,
}

impl DataState {
    /// Records that the server has restarted.
    pub(crate) fn start(&mut self) {
        if *self != Self::Former {
            *self = Self::Stale;
        }
    }
}

/// Whether the current master still has its role.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(crate) enum MasterRole {
    /// It is still a master, as far as is known.
    #[default]
    Holds,
    /// The same process has been a replica without a master since this time. Only a leader causes that, and the server
    /// still has all its data.
    MadeWay(Time),
    /// It has restarted, or has become a replica for another reason. Its data may have changed.
    Lost,
}

/// What the current master reports that it replicates from.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Follows {
    /// It has not reported being a replica.
    Nobody,
    /// The placeholder address, which a server has after it starts or steps down.
    Nothing,
    /// The address with which a leader set it aside. It had every confirmed write at that time.
    NothingByOrder,
    /// Another server.
    Another,
}

impl Follows {
    pub(crate) fn of(role: &Role) -> Self {
        match role {
            Role::Master | Role::Unknown => Self::Nobody,
            Role::Replica { .. } if role.is_blank() => Self::Nothing,
            Role::Replica { .. } if role.mark().is_some() => Self::NothingByOrder,
            Role::Replica { .. } => Self::Another,
        }
    }
}

/// Which process responds at the master's address.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Process {
    /// The process that was the master.
    Same,
    /// A different process.
    Other,
    /// The master's run ID was never known.
    Unknown,
}

impl MasterRole {
    /// Updates the state from the master's `INFO`.
    pub(crate) fn told(&mut self, now: Time, process: Process, follows: Follows) {
        *self = match (*self, process, follows) {
            (Self::Lost, _, _)
            | (_, Process::Other, _)
            | (_, _, Follows::Another)
            | (_, Process::Unknown, Follows::Nothing) => Self::Lost,
            (_, _, Follows::Nobody) => Self::Holds,
            (Self::MadeWay(since), _, _) => Self::MadeWay(since),
            (Self::Holds, _, _) => Self::MadeWay(now),
        };
    }

    /// Treats the process at the master's address as the master from now on.
    pub(crate) fn reset(&mut self) {
        *self = Self::Holds;
    }

    pub(crate) fn is_lost(self) -> bool {
        self == Self::Lost
    }

    /// When the master stepped down, if it has.
    pub(crate) fn made_way(self) -> Option<Time> {
        match self {
            Self::MadeWay(since) => Some(since),
            Self::Holds | Self::Lost => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_leader_has_the_same_process_follow_nothing() {
        use Follows::{Another, Nobody, Nothing, NothingByOrder};
        let now = Time::from_millis(7);
        let told = |mut master_role: MasterRole, process, follows| {
            master_role.told(now, process, follows);
            master_role
        };
        let before = MasterRole::MadeWay(Time::from_millis(3));
        let cases = [
            (MasterRole::Holds, Process::Same, Nobody, MasterRole::Holds),
            (
                MasterRole::Holds,
                Process::Same,
                Nothing,
                MasterRole::MadeWay(now),
            ),
            (
                MasterRole::Holds,
                Process::Same,
                NothingByOrder,
                MasterRole::MadeWay(now),
            ),
            (before, Process::Same, Nothing, before),
            (before, Process::Same, Nobody, MasterRole::Holds),
            (MasterRole::Holds, Process::Same, Another, MasterRole::Lost),
            (MasterRole::Holds, Process::Other, Nobody, MasterRole::Lost),
            (
                MasterRole::Holds,
                Process::Other,
                NothingByOrder,
                MasterRole::Lost,
            ),
            (
                MasterRole::Holds,
                Process::Unknown,
                Nothing,
                MasterRole::Lost,
            ),
            (
                MasterRole::Holds,
                Process::Unknown,
                NothingByOrder,
                MasterRole::MadeWay(now),
            ),
            (
                MasterRole::Holds,
                Process::Unknown,
                Nobody,
                MasterRole::Holds,
            ),
            (MasterRole::Lost, Process::Same, Nobody, MasterRole::Lost),
        ];
        for (master_role, process, follows, then) in cases {
            let now_is = told(master_role, process, follows);
            assert_eq!(now_is, then, "{master_role:?} {process:?} {follows:?}");
        }
    }
}
