//! Where on the way to the present history a server's data ends, by the name and the offset that it tells.

use super::{History, Position, Source};
use crate::info::{Info, Lineage};

impl History {
    /// Where a node's data ends, if it names a history of the group.
    pub(crate) fn position(&self, info: &Info) -> Option<Position> {
        self.position_in(&info.lineage.now, info.place()?)
    }

    /// The same, or where it left the group's for one of its own.
    pub(crate) fn shared_position(&self, info: &Info) -> Option<Position> {
        let Lineage { before, left, .. } = &info.lineage;
        self.position(info)
            .or_else(|| self.position_in(before, info.place()?.min(*left)))
    }

    /// Where a node left the group's history, if it names one that is known not to be the present master's.
    pub(crate) fn departure(&self, info: &Info) -> Option<Position> {
        let is_apart = self.present().is_some() && !self.may_be_renamed(info);
        self.shared_position(info)
            .filter(|_| is_apart && self.position(info).is_none())
    }

    /// Where data ends that goes so far in the history of this name.
    pub(crate) fn position_in(&self, name: &str, offset: u64) -> Option<Position> {
        let newest = self.newest().filter(|it| it.is_known())?;
        // Only the master knows where its history began. A replica knows where it came to that, which was no later.
        let is_guess = self.source == Source::Replica && !self.past.contains(&newest.now);
        let counted = if is_guess {
            offset.min(newest.left)
        } else {
            offset
        };
        let present = (newest.now == name).then_some(Position::present(offset));
        self.past.position(name, counted).or(present)
    }

    /// Where the data ends of a master that is back from a restart. Keys that belong to no history it has saved while it did not
    /// count its writes: it had begun its reign with what its disk had.
    pub(crate) fn position_of_restarted_master(&self, info: &Info) -> Option<Position> {
        match self.present().filter(|_| info.has_nameless_snapshot()) {
            Some(present) if present.is_uncounted => Some(Position::present(present.left)),
            Some(_) => self.past.uncounted_end(),
            None => self.position(info),
        }
    }
}
