//! Decides when to repoint replicas and former masters that do not replicate from the current master.
//!
//! A leader that this Duke has not heard of yet may have reconfigured such a server on purpose. Each server is
//! therefore left alone for a grace period, which depends on its role and on which server it replicates from. The
//! period can be zero for a former master, because every write that it accepts will be lost. Replicas that may be
//! serving reads and need a full sync are repointed only a few at a time.
//!
//! Managed and standalone mode use the same rules with different [`Patience`] periods.

use std::time::Duration;

use super::observed_state::DataState;
use crate::{
    info::{Info, Role},
    mutation::{Broken, Mutant},
};

/// What a server does instead of replicating from the master.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Course {
    /// It is a former master. Every write that it accepts will be lost.
    Former,
    /// It is a replica without a master.
    Idle,
    /// It is a master.
    Master,
    /// It replicates from a former master.
    Late,
    /// It replicates from some other server.
    Elsewhere,
}

impl Course {
    /// Classifies a server from its `info` and the `master`'s last `INFO`.
    ///
    /// A former master that continues the current master's history must have resynced unnoticed and been promoted
    /// again. It is not treated as a former master, because the current one may have stepped down for it since its last
    /// reply.
    pub(crate) fn of(
        info: &Info,
        data_state: DataState,
        follows_former: bool,
        master: &Info,
    ) -> Self {
        let succeeds = master.lineage.is_known() && info.lineage.before == master.lineage.now;
        match info.role {
            Role::Master if succeeds => Self::Master,
            _ if data_state == DataState::Former => Self::Former,
            _ if info.role.follows_nothing() => Self::Idle,
            _ if follows_former => Self::Late,
            Role::Master => Self::Master,
            Role::Replica { .. } | Role::Unknown => Self::Elsewhere,
        }
    }

    /// Whether clients may be reading from it as a replica. Such servers should not all do a full sync at once.
    fn serves_readers(self) -> bool {
        matches!(self, Self::Late | Self::Elsewhere)
    }
}

/// The grace period for each [`Course`].
#[derive(Clone, Copy, Debug)]
pub(crate) struct Patience {
    pub(crate) former: Duration,
    /// Also applies to [`Course::Late`].
    pub(crate) idle: Duration,
    pub(crate) master: Duration,
    pub(crate) elsewhere: Duration,
}

impl Patience {
    fn with(self, course: Course) -> Duration {
        match course {
            Course::Former => self.former,
            Course::Idle | Course::Late => self.idle,
            Course::Master => self.master,
            Course::Elsewhere => self.elsewhere,
        }
    }
}

/// A server that does not replicate from the master and can be reconfigured.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Stray<N> {
    pub(crate) node: N,
    pub(crate) course: Course,
    pub(crate) takes_writes: bool,
    /// Whether it can do a partial resync while the master's backlog lasts. Waiting makes a full sync more likely.
    pub(crate) continues: bool,
    /// How long it has been observed in this state.
    pub(crate) seen_for: Duration,
}

/// The servers to repoint now, each with Redis Sentinel's event. `places` is how many more replicas that serve reads
/// may start a full sync.
pub(crate) fn due<N>(
    strays: impl Iterator<Item = Stray<N>>,
    patience: Patience,
    mut places: usize,
    broken: Broken,
) -> Vec<(N, &'static str)> {
    let mut due = Vec::new();
    for stray in strays.filter(|stray| stray.seen_for >= patience.with(stray.course)) {
        let takes_place = stray.course.serves_readers() && !stray.continues;
        let Some(left) = places.checked_sub(usize::from(takes_place)) else {
            continue;
        };
        places = left;
        if !stray.takes_writes {
            due.push((stray.node, "+fix-slave-config"));
        } else if !broken.is(Mutant::LeaveFormerMasters) {
            due.push((stray.node, "+convert-to-slave"));
        }
    }
    due
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::info::Lineage;

    const PATIENCE: Patience = Patience {
        former: Duration::ZERO,
        idle: Duration::from_millis(200),
        master: Duration::from_secs(1),
        elsewhere: Duration::from_secs(2),
    };
    const COURSES: [Course; 5] = [
        Course::Late,
        Course::Elsewhere,
        Course::Former,
        Course::Idle,
        Course::Master,
    ];

    fn told(millis: u64, places: usize) -> Vec<Course> {
        let strays = COURSES.into_iter().map(|course| Stray {
            node: course,
            course,
            takes_writes: course == Course::Master,
            continues: false,
            seen_for: Duration::from_millis(millis),
        });
        let due = due(strays, PATIENCE, places, Broken::default());
        due.into_iter().map(|(node, _)| node).collect()
    }

    #[test]
    fn a_former_master_that_has_succeeded_the_present_one_is_no_former_one() {
        let master = |now: &str, before: &str| Info {
            role: Role::Master,
            lineage: Lineage {
                now: now.to_owned(),
                before: before.to_owned(),
                left: 7,
                is_uncounted: false,
            },
            ..Info::default()
        };
        let course = |said| Course::of(&said, DataState::Former, false, &master("b", "a"));
        assert_eq!(course(master("a", "")), Course::Former);
        assert_eq!(course(master("c", "b")), Course::Master);
    }

    #[test]
    fn each_course_is_borne_for_its_time() {
        use Course::{Former, Idle, Late, Master};
        assert_eq!(told(199, 5), [Former]);
        assert_eq!(told(200, 5), [Late, Former, Idle]);
        assert_eq!(told(1_000, 5), [Late, Former, Idle, Master]);
        assert_eq!(told(2_000, 5), COURSES);
    }

    #[test]
    fn only_replicas_that_serve_readers_wait_for_a_place() {
        use Course::{Former, Idle, Late, Master};
        assert_eq!(told(2_000, 0), [Former, Idle, Master]);
        assert_eq!(told(2_000, 1), [Late, Former, Idle, Master]);
    }
}
