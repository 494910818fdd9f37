//! Tracks whether a server's process has caught up with the master since it started.
//!
//! A restarted replica may lack writes that it confirmed before the restart, and its `INFO` does not show that: the
//! link is reported as up shortly before the missing data arrives. A process therefore counts as a witness, a server
//! that vouches for confirmed writes in a failover, only once it has reached an offset that the master reported after
//! the process was first seen. In groups with witnesses, the result is persisted in
//! [`Durable::caught_up`](crate::Durable::caught_up), and passed on to Dukes that recover their state. A Duke also
//! accepts a process that a leader has set aside, because that leader has checked it.

use super::{Node, Nodes};
use crate::info::Info;

/// The data that a restarted server must receive before it has caught up.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct Lack {
    /// The master's replication ID and offset, from an `INFO` requested after this process was first seen.
    written: Option<(String, u64)>,
}

impl Lack {
    /// Keeps the master's first offset as the target, and replaces it only if the master's replication ID changes.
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
    /// Whether it still has all the data that it ever had: it has not restarted or has caught up since, and has not
    /// discarded its data for a full sync.
    pub(crate) fn has_lived_on(&self) -> bool {
        self.lacks.is_none() && self.info.has_data_left() && !self.info.copying
    }
}

impl Nodes {
    /// Sets each restarted server's target from the master's `INFO`, and clears those that have been reached.
    pub(super) fn measure_lacks(&mut self, master: &Info) {
        for Node { lacks, info, .. } in self.values_mut() {
            lacks.take_if(|lack| {
                lack.measure(master);
                lack.is_made_up_by(info)
            });
        }
    }
}
