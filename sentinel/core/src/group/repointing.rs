//! Keeps replicas and former masters where they belong: which nodes are told now to follow the master.
//!
//! A node may have been told otherwise by a leader whom this Duke has not heard of yet, so each is left alone for a while, by
//! what it does instead. Decides that for both kinds of groups, which differ by their [`Patience`].

use std::time::Duration;

use super::observed_state::DataState;
use crate::{
    info::{Info, Role},
    mutation::{Broken, Mutant},
};

/// What a node does that does not follow the master.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Course {
    /// It was master before the present one: every write that it takes is lost.
    Former,
    /// It follows nothing.
    Idle,
    /// It takes writes.
    Master,
    /// It follows a former master.
    Late,
    /// It follows somebody else.
    Elsewhere,
}

impl Course {
    /// That of a node which says `info` of itself, beside what the `master` said last.
    ///
    /// A former master that goes on from the present one's history was in sync unnoticed, and has been promoted again: the
    /// master may have made way for it since it was last heard.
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

    /// Whether clients may read from it as from a replica: not all of these are to copy the master's data at one time.
    fn serves_readers(self) -> bool {
        matches!(self, Self::Late | Self::Elsewhere)
    }
}

/// How long a node is left alone on each [`Course`].
#[derive(Clone, Copy, Debug)]
pub(crate) struct Patience {
    pub(crate) former: Duration,
    /// Also for one that is late.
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

/// A node that does not follow the master, and may be given an order.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Stray<N> {
    pub(crate) node: N,
    pub(crate) course: Course,
    pub(crate) takes_writes: bool,
    /// Whether the master can go on from where its data ends, as long as its backlog reaches that far: to wait makes a copy likelier.
    pub(crate) continues: bool,
    /// For how long it has been seen so.
    pub(crate) seen_for: Duration,
}

/// Those that are told now, while so many `places` are free for replicas to get the master's data; each with stock's event
/// for that.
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
