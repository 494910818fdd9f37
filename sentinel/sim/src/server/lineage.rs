//! Where a server's data comes from: a branch of its own, or its master's, as far as that can still give what it lacks.

use std::net::SocketAddr;

use super::{Link, Role, Server};
use crate::{
    history::{Branch, History, Place},
    queue::Micros,
};

/// How a replica may be brought up to date.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Answer {
    /// With what it lacks.
    Continue,
    /// With everything.
    Copy,
    /// Not now.
    Refuse,
}

impl Server {
    /// Takes writes from now on, in a branch of its own.
    pub(crate) fn lead(&mut self, history: &mut History) -> bool {
        if self.role == Role::Master {
            return false;
        }
        self.role = Role::Master;
        self.whole = true;
        self.has_parted = false;
        // It went by its master's name from the moment that it was in touch, whether anything was written since or not.
        let branch = self.joined.take().unwrap_or(self.place.branch);
        self.before = Some(Place {
            branch,
            ..self.place
        });
        self.place.branch = history.branch(Some(self.place), self.place.offset);
        self.changed();
        true
    }

    /// Follows `master` from now on.
    pub(crate) fn follow(&mut self, now: Micros, master: SocketAddr) -> bool {
        if matches!(self.role, Role::Replica { master: known, .. } if known == master) {
            return false;
        }
        if self.in_touch().is_some() {
            self.part(now);
        }
        self.role = Role::Replica {
            master,
            link: Link::Down,
        };
        // Whoever waited for replicas is told that it is none any more.
        self.unconfirmed.clear();
        self.synced = false;
        self.changed();
        true
    }

    /// It is out of touch with its master from now on.
    pub(crate) fn part(&mut self, now: Micros) {
        self.apart_since = now;
        self.has_parted = true;
    }

    /// How somebody whose data ends at `place`, as far as it knows, can be brought up to date.
    #[must_use]
    pub(crate) fn answer_to(&self, place: Place) -> Answer {
        if self.loading {
            return Answer::Refuse;
        }
        match self.role {
            Role::Replica { .. } if self.in_touch().is_none() => return Answer::Refuse,
            Role::Replica { .. } | Role::Master => {}
        }
        let named = place.branch == self.place.branch && place.offset <= self.place.offset;
        let before = self
            .before
            .is_some_and(|before| before.branch == place.branch && place.offset <= before.offset);
        if (named || before) && place.offset >= self.backlog_from {
            return Answer::Continue;
        }
        if self.withholds {
            Answer::Refuse
        } else {
            Answer::Copy
        }
    }

    /// It is in touch with a master of this branch, who will send what it lacks.
    pub(crate) fn join(&mut self, branch: Branch) {
        self.joined = Some(branch).filter(|branch| *branch != self.place.branch);
        self.changed();
    }

    /// Goes on in its master's branch, up to `place`.
    pub(crate) fn advance(&mut self, place: Place) {
        if self.place.branch != place.branch {
            self.before = Some(self.place);
        }
        (self.place, self.joined) = (place, None);
        self.changed();
    }

    /// Has a whole new data set.
    pub(crate) fn copy(&mut self, place: Place) {
        self.place = place;
        (self.before, self.joined) = (None, None);
        self.backlog_from = place.offset;
        self.synced = true;
        self.whole = true;
        self.stored = place;
        self.changed();
    }
}
