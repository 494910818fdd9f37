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

/// The end of a server's stream, which it keeps for replicas that come back.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Backlog {
    /// This process has replicated with nobody. It tells this offset, whatever is written.
    None(u64),
    /// It can give what others lack from this offset on.
    From(u64),
}

impl Server {
    /// Takes writes from now on, in a branch of its own.
    pub(crate) fn lead(&mut self, history: &mut History) -> bool {
        if self.role == Role::Master {
            return false;
        }
        self.role = Role::Master;
        self.hold.drop_received();
        self.whole = true;
        (self.has_parted, self.is_placeless) = (false, false);
        // It went by its master's name from the moment that it was in touch, whether anything was written since or not.
        let branch = self.joined.take().unwrap_or(self.place.branch);
        let offset = self.offset();
        self.before = Some(Place { branch, offset });
        let branch = history.branch(Some(self.place), offset);
        self.place = Place { branch, offset };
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
        // The server does not cache a master whose client is blocked.
        self.is_placeless |= self.hold.drop_received();
    }

    /// Where it asks a master to continue. No master can serve one that has lost its place.
    pub(crate) fn requested_place(&self) -> Place {
        let mut place = self.place;
        if self.is_placeless && self.has_parted {
            place.offset = u64::MAX;
        }
        place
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
        if (named || before) && matches!(self.backlog, Backlog::From(from) if place.offset >= from)
        {
            return Answer::Continue;
        }
        if self.withholds {
            Answer::Refuse
        } else {
            Answer::Copy
        }
    }

    /// How far it says that its data goes.
    pub(crate) fn offset(&self) -> u64 {
        match self.backlog {
            Backlog::None(offset) => offset,
            Backlog::From(_) => self.place.offset,
        }
    }

    /// A replica is to get a copy. For the first one a master begins its backlog, under a new name and without the one before.
    pub(crate) fn begin_copy(&mut self, history: &mut History) {
        if let Backlog::None(offset) = self.backlog {
            let branch = history.branch(Some(self.place), offset);
            (self.place, self.before) = (Place { branch, offset }, None);
            self.backlog = Backlog::From(offset);
            self.changed();
        }
    }

    /// What it has now outlasts its process.
    pub(crate) fn store(&mut self) {
        let is_uncounted = self.role == Role::Master && matches!(self.backlog, Backlog::None(_));
        let is_nameless = is_uncounted || self.is_placeless;
        self.is_stored_by_name = !is_nameless && self.offset() == self.place.offset;
        self.stored = self.place;
    }

    /// Where its data ends, or that on its disk if it is dead.
    #[cfg(test)]
    pub(crate) fn surviving_place(&self) -> Place {
        if self.alive { self.place } else { self.stored }
    }

    /// It is in touch with a master of this branch, who will send what it lacks.
    pub(crate) fn join(&mut self, branch: Branch) {
        if let Backlog::None(offset) = self.backlog {
            self.backlog = Backlog::From(offset);
        }
        self.joined = Some(branch).filter(|branch| *branch != self.place.branch);
        self.changed();
    }

    /// Goes on in its master's branch, up to `place`, unless it is paused.
    pub(crate) fn advance(&mut self, place: Place) {
        if let Some(lag) = &mut self.hold.lag {
            lag.received = Some(place);
            return;
        }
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
        self.backlog = Backlog::From(place.offset);
        (self.synced, self.is_placeless) = (true, false);
        self.whole = true;
        self.store();
        self.changed();
    }
}
