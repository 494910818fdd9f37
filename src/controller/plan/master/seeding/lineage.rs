//! Compares data that was loaded from disk, using the lineage files that the agents keep with it. Pure.
//!
//! This decides when no other evidence does, as in a group that is recreated over existing volumes and so has no status. If the
//! status contradicts the files, a user has to decide, unless the offsets prove that one copy has every write of the other.

use std::{cmp::Ordering, collections::BTreeMap};

use crate::{
    controller::observe::{DataPod, Lineage, LineageEnd},
    redis_client::node::NodeReport,
};

/// The replication stream that a server's data comes from, and its predecessors.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(super) struct Origin {
    /// Its replication ID, if known.
    stream: Option<String>,
    /// Whether the data is the AOF of that stream's master, and so has all of its writes.
    is_masters_log: bool,
    /// The replication IDs in the lineage file, newest first.
    noted: Vec<String>,
    /// The offset that the data reaches in its own and earlier streams. Empty unless its end is known.
    reached: BTreeMap<String, u64>,
}

impl Origin {
    /// Combines a server's report with its lineage file. An AOF has no replication ID, and is as recent as the file shows if it
    /// was kept until then. An RDB file has its own ID, which the lineage file may lack if the server stopped right away.
    pub(super) fn of(pod: &DataPod, report: &NodeReport) -> Self {
        let Lineage {
            was_master,
            kept_log,
            streams: mut noted,
            mut reached,
            end,
        } = pod.lineage.given().cloned().unwrap_or_default();
        if !report.has_place() {
            reached.retain(|_, _| kept_log && end != LineageEnd::Unknown);
            return Self {
                stream: noted.first().filter(|_| kept_log).cloned(),
                is_masters_log: was_master,
                noted,
                reached,
            };
        }
        let own = &report.history.id;
        // A snapshot may be older than the lineage file, or than the sync that replaced its data.
        let is_continued = reached.contains_key(own);
        let older = || noted.iter().skip_while(|stream| *stream != own);
        reached.retain(|stream, offset| {
            is_continued && *offset <= report.offset && older().any(|it| it == stream)
        });
        reached.insert(own.clone(), report.offset);
        if !noted.contains(own) {
            noted.insert(0, own.clone());
        }
        Self {
            stream: Some(own.clone()),
            is_masters_log: false,
            noted,
            reached,
        }
    }

    /// Whether it has all that was written to its stream.
    pub(super) fn is_masters_log(&self) -> bool {
        self.is_masters_log
    }

    /// Whether both are from one stream.
    pub(super) fn is_of(&self, other: &Self) -> bool {
        self.stream.is_some() && self.stream == other.stream
    }

    /// Compares two origins by the order of their streams, if the lineage files show it.
    pub(super) fn compare(&self, other: &Self) -> Option<Ordering> {
        match (self.succeeds(other), other.succeeds(self)) {
            (true, false) => Some(Ordering::Greater),
            (false, true) => Some(Ordering::Less),
            _ => None,
        }
    }

    /// Compares by offsets alone which has every write of the other. This also works for diverged streams, if one of them has no
    /// writes of its own.
    pub(super) fn compare_writes(&self, other: &Self) -> Option<Ordering> {
        match (self.holds_all_of(other), other.holds_all_of(self)) {
            (true, true) => Some(Ordering::Equal),
            (true, false) => Some(Ordering::Greater),
            (false, true) => Some(Ordering::Less),
            (false, false) => None,
        }
    }

    /// Whether this data reaches, in some stream, the offset at which `other` ends.
    fn holds_all_of(&self, other: &Self) -> bool {
        let end = other.stream.as_ref().and_then(|own| other.reached.get(own));
        let mut theirs = other.reached.iter();
        theirs.any(|(stream, offset)| Some(offset) == end && self.reached.get(stream) >= end)
    }

    /// Whether this data continues that of `other`.
    fn succeeds(&self, other: &Self) -> bool {
        let (Some(ours), Some(theirs)) = (&self.stream, &other.stream) else {
            return false;
        };
        if ours == theirs {
            return self.is_masters_log && !other.is_masters_log;
        }
        [self, other].into_iter().any(|origin| {
            let mut since = origin.noted.iter().skip_while(|stream| *stream != ours);
            since.any(|stream| stream == theirs)
        })
    }
}
