//! Whether a data node's process has caught up with its master.
//!
//! One that has not may lack writes that a process before it confirmed, and nothing in its INFO says so: its link is up a moment
//! before it has the rest. So no process is a witness until it was seen to have caught up. A Duke writes that down
//! ([`Durable::caught_up`](crate::Durable::caught_up)), and tells it to one that recovers.

use super::{Node, Nodes};
use crate::info::Info;

/// What a restarted server may lack: it has what its disk had, and gets the rest a moment after it is in touch with its master.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct Lack {
    /// The master's history and how far that went, by an INFO that was asked for after this process was first heard.
    written: Option<(String, u64)>,
}

impl Lack {
    /// Keeps the master's first offset, and a later one only if the master has begun another history.
    fn measure(&mut self, master: &Info) {
        let name = &master.lineage.now;
        if self.written.as_ref().is_none_or(|(known, _)| known != name) {
            self.written = Some((name.clone(), master.offset));
        }
    }

    pub(super) fn is_made_up_by(&self, info: &Info) -> bool {
        let has = |(name, written): &(String, u64)| {
            info.lineage.now == *name && info.offset >= *written && !info.unsynced
        };
        self.written.as_ref().is_some_and(has)
    }
}

impl Node {
    /// Whether it has all that it ever had: it was not restarted, or has caught up since, and has given nothing up for a copy.
    pub(crate) fn has_lived_on(&self) -> bool {
        self.lacks.is_none() && self.info.has_data_left() && !self.info.copying
    }
}

impl Nodes {
    /// The `master` has said how much there is to have.
    pub(super) fn measure_lacks(&mut self, master: &Info) {
        for Node { lacks, info, .. } in self.values_mut() {
            lacks.take_if(|lack| {
                lack.measure(master);
                lack.is_made_up_by(info)
            });
        }
    }
}
