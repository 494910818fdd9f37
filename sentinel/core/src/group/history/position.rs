//! Converts a server's replication ID and offset into a [`Position`], so that servers with different replication IDs of
//! the same group can be compared.

use super::{History, Position, Source};
use crate::info::{Info, Lineage};

impl History {
    /// Where the server's data ends, if its replication ID is one of the group's.
    pub(crate) fn position(&self, info: &Info) -> Option<Position> {
        self.position_in(&info.lineage.now, info.place()?)
    }

    /// Like [`Self::position`], but for a server that has diverged, the position at which it left the group's history.
    pub(crate) fn shared_position(&self, info: &Info) -> Option<Position> {
        let Lineage { before, left, .. } = &info.lineage;
        self.position(info)
            .or_else(|| self.position_in(before, info.place()?.min(*left)))
    }

    /// Where the server left the group's history, if its replication ID is known not to be the current master's.
    pub(crate) fn departure(&self, info: &Info) -> Option<Position> {
        let is_apart = self.present().is_some() && !self.may_be_renamed(info);
        self.shared_position(info)
            .filter(|_| is_apart && self.position(info).is_none())
    }

    /// The position of `offset` in history `name`.
    pub(crate) fn position_in(&self, name: &str, offset: u64) -> Option<Position> {
        let newest = self.newest().filter(|it| it.is_known())?;
        // Only the master knows where its history began. A replica reports where it joined, which is no later.
        let is_guess = self.source == Source::Replica && !self.past.contains(&newest.now);
        let counted = if is_guess {
            offset.min(newest.left)
        } else {
            offset
        };
        let present = (newest.now == name).then_some(Position::present(offset));
        self.past.position(name, counted).or(present)
    }

    /// Where the data of a restarted master ends.
    ///
    /// If its snapshot has keys but no replication ID, it was saved while the master did not count its writes. The
    /// master had then begun its term with data from its disk, so the snapshot includes that data.
    pub(crate) fn position_of_restarted_master(&self, info: &Info) -> Option<Position> {
        match self.present().filter(|_| info.has_nameless_snapshot()) {
            Some(present) if present.is_uncounted => Some(Position::present(present.left)),
            Some(_) => self.past.uncounted_end(),
            None => self.position(info),
        }
    }
}
