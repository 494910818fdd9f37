//! What this Duke saw of a node's place in the group: of its data, and of the master's hold on its role.

use crate::{info::Role, time::Time};

/// What was seen of a node's data set.
///
/// | before | it was started anew | it is in touch with the master | another one becomes master | it becomes master |
/// |---|---|---|---|---|
/// | `Unseen` | `Stale` | `Whole` | `Unseen` | `Unseen` |
/// | `Stale` | `Stale` | `Whole` | `Stale` | `Unseen` |
/// | `Whole` | `Stale` | `Whole` | `Whole` | `Unseen` |
/// | `Former` | `Former` | `Whole` | `Former` | `Unseen` |
/// | the master's own | | | `Former` | `Unseen` |
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(crate) enum DataState {
    /// Neither its start nor that it was in touch with the group's master.
    #[default]
    Unseen,
    /// Its process was started anew, and was not in touch since: it has what its disk had, which may be older.
    Stale,
    /// This process of it was in touch with the group's master: it has had a whole copy.
    Whole,
    /// It was master before the present one, and was not in touch since: it may have writes that nobody else has, and
    /// lacks its successor's.
    Former,
}

impl DataState {
    /// Its process is another one than before.
    pub(crate) fn start(&mut self) {
        if *self != Self::Former {
            *self = Self::Stale;
        }
    }
}

/// How the present master holds its role.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(crate) enum MasterRole {
    /// For all that is known it is master.
    #[default]
    Holds,
    /// The very same process follows nothing since then: nobody but a leader has it do so. It has all it had.
    MadeWay(Time),
    /// It restarted, or became a replica by itself: whatever it has now is not what it had.
    Lost,
}

/// Whom the master says that it follows.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Follows {
    /// It is master, as far as it said.
    Nobody,
    /// Nothing, as every server does that starts, or makes way.
    Nothing,
    /// Nothing, because a leader set it aside: it had all that it confirmed.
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

/// Which process answers at the master's address.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Process {
    /// The one that was master.
    Same,
    /// Another one.
    Other,
    /// Nobody said which one was master.
    Unknown,
}

impl MasterRole {
    /// The master said what it is.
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

    /// The process that answers at the master's address counts as the master from now on.
    pub(crate) fn reset(&mut self) {
        *self = Self::Holds;
    }

    pub(crate) fn is_lost(self) -> bool {
        self == Self::Lost
    }

    /// Since when it makes way, if it does.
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
