//! Whether a data node that restarted has caught up with its master.

use crate::{info::Info, time::Time};

/// What a restarted server may lack: it has what its disk had, and gets the rest a moment after it is in touch with its master.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct Lack {
    /// When it was found started.
    since: Time,
    /// The master's history, and how far that went at a later time.
    written: Option<(String, u64)>,
}

impl Lack {
    pub(super) const fn new(since: Time) -> Self {
        Self {
            since,
            written: None,
        }
    }

    /// Keeps the master's first offset after the restart, and a later one only if the master has begun another history.
    pub(super) fn hear(&mut self, at: Time, master: &Info) {
        let name = &master.lineage.now;
        if at > self.since && self.written.as_ref().is_none_or(|(known, _)| known != name) {
            self.written = Some((name.clone(), master.offset));
        }
    }

    /// Whether the master has said since the restart how much there is to have.
    pub(super) fn is_measured(&self) -> bool {
        self.written.is_some()
    }

    pub(super) fn is_made_up_by(&self, info: &Info) -> bool {
        let has = |(name, written): &(String, u64)| {
            info.lineage.now == *name && info.offset >= *written && !info.unsynced
        };
        self.written.as_ref().is_some_and(has)
    }
}
