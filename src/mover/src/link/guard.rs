//! Decides whether a source continues the standby's data, because a full sync from any other source would destroy that
//! data. No I/O.
//!
//! It tracks the replication IDs that the standby has followed. It accepts a failover of the source, and refuses a source
//! that has restarted empty or with older data.

use crate::client::Info;

const LINEAGE_MAX: usize = 32;

/// How a source fails to continue the standby's data.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Divergence {
    /// It restarted empty or from an AOF, or is another server.
    Unrelated,
    /// It restarted from an older RDB file, or is a former master.
    RolledBack,
}

#[derive(Debug, Default)]
pub(super) struct Guard {
    /// The replication IDs that the standby has followed, oldest first. Empty before the first sync.
    lineage: Vec<String>,
    /// The highest offset that a server of the standby is known to have.
    reached: Option<u64>,
    /// The run ID of the last trusted master, and whether it had a backlog.
    process: Option<(String, bool)>,
    /// The replication ID of the master, while it is refused.
    refused: Option<String>,
}

impl Guard {
    /// Applies a changed replication ID from the configuration, which is either the operator's copy of [`Self::history`] or
    /// a user's decision to accept another source.
    pub(super) fn configure(&mut self, history: Option<&String>) {
        let is_known = history.is_some_and(|id| self.lineage.contains(id));
        if !is_known || history == self.refused.as_ref() {
            *self = Self {
                lineage: Vec::from_iter(history.cloned()),
                ..Self::default()
            };
        }
    }

    pub(super) fn history(&self) -> Option<&str> {
        self.lineage.last().map(String::as_str)
    }

    pub(super) const fn reached(&self) -> Option<u64> {
        self.reached
    }

    /// Notes that a server of the standby has this position.
    pub(super) fn advance(&mut self, history: &str, offset: u64) {
        if self.knows(history) {
            self.reached = self.reached.max(Some(offset));
        }
    }

    /// Notes that a server starts to replicate from a trusted source, with a snapshot at `snapshot` if it needs one.
    pub(super) fn begin(&mut self, history: &str, snapshot: Option<u64>) {
        self.trust(history);
        if snapshot.is_some() {
            self.reached = self.reached.min(snapshot);
        }
    }

    /// Checks the source's master, and follows it to its new replication ID after a failover.
    pub(super) fn check(&mut self, master: &Info) -> Result<(), Divergence> {
        let history = master.get("master_replid").unwrap_or_default();
        self.refused = Some(history.to_owned());
        if !self.lineage.is_empty() {
            self.compare(history, master)?;
            self.trust(history);
        }
        self.refused = None;
        self.process = master
            .get("run_id")
            .map(|id| (id.to_owned(), has_backlog(master)));
        Ok(())
    }

    fn compare(&self, history: &str, master: &Info) -> Result<(), Divergence> {
        // A master takes a new ID, without recording the old one, when it creates or frees its backlog.
        let is_renamed = self.process.as_ref().is_some_and(|(run_id, had_backlog)| {
            master.get("run_id") == Some(run_id) && *had_backlog != has_backlog(master)
        });
        if self.history() == Some(history) || is_renamed {
            return Ok(());
        }
        if self.knows(history) {
            return Err(Divergence::RolledBack);
        }
        if !master
            .get("master_replid2")
            .is_some_and(|parent| self.knows(parent))
        {
            return Err(Divergence::Unrelated);
        }
        // A promoted replica may lack the last writes, as in any failover. A master that never replicated has its
        // parent ID from an RDB file, which can be of any age.
        let is_from_file = master.number("total_net_repl_input_bytes") == Some(0);
        let branch = master.number("second_repl_offset").unwrap_or_default();
        if is_from_file && self.reached.is_none_or(|reached| reached >= branch) {
            return Err(Divergence::RolledBack);
        }
        Ok(())
    }

    fn knows(&self, history: &str) -> bool {
        self.lineage.iter().any(|known| known == history)
    }

    fn trust(&mut self, history: &str) {
        if !self.knows(history) {
            self.lineage.push(history.to_owned());
        }
        if self.lineage.len() > LINEAGE_MAX {
            self.lineage.remove(0);
        }
    }
}

pub(super) fn has_backlog(server: &Info) -> bool {
    server.number("repl_backlog_active") != Some(0)
}

#[cfg(test)]
mod tests {
    use super::Divergence::{RolledBack, Unrelated};
    use super::*;

    fn master(id: &str, parent: &str, rest: &str) -> Info {
        let text = format!("master_replid:{id} master_replid2:{parent} {rest}");
        Info::parse(&text.replace(' ', "\n"))
    }

    fn following(history: &str) -> Guard {
        let mut guard = Guard::default();
        guard.configure(Some(&history.to_owned()));
        guard
    }

    #[test]
    fn any_source_is_accepted_until_the_first_sync() {
        let mut guard = Guard::default();
        assert_eq!(guard.check(&master("a", "0", "")), Ok(()));
        assert_eq!(guard.check(&master("b", "0", "")), Ok(()));
        guard.begin("b", Some(0));
        assert_eq!(guard.check(&master("c", "0", "")), Err(Unrelated));
    }

    #[test]
    fn a_late_echo_does_not_undo_failovers() {
        let mut guard = following("a");
        for (id, parent) in [("b", "a"), ("c", "b"), ("d", "c")] {
            assert_eq!(guard.check(&master(id, parent, "")), Ok(()));
        }
        guard.configure(Some(&"b".to_owned()));
        assert_eq!(guard.history(), Some("d"));
    }

    #[test]
    fn a_former_master_is_refused_until_it_is_accepted() {
        let mut guard = following("a");
        guard.check(&master("b", "a", "")).unwrap();
        assert_eq!(guard.check(&master("a", "0", "")), Err(RolledBack));
        guard.configure(Some(&"a".to_owned()));
        assert_eq!(guard.check(&master("a", "0", "")), Ok(()));
    }

    #[test]
    fn only_a_promoted_replica_may_be_behind_the_standby() {
        for (reached, replicated, expected) in [
            (Some(100), 0, Ok(())),
            (Some(101), 0, Err(RolledBack)),
            (None, 0, Err(RolledBack)),
            (Some(101), 9, Ok(())),
            (None, 9, Ok(())),
        ] {
            let mut guard = Guard {
                reached,
                ..following("a")
            };
            let rest = format!("second_repl_offset:101 total_net_repl_input_bytes:{replicated}");
            assert_eq!(
                guard.check(&master("b", "a", &rest)),
                expected,
                "{reached:?} {rest}"
            );
        }
    }

    #[test]
    fn a_master_may_change_its_id_with_its_backlog() {
        let mut guard = following("a");
        for (id, rest, expected) in [
            ("a", "run_id:1 repl_backlog_active:0", Ok(())),
            ("b", "run_id:1 repl_backlog_active:1", Ok(())),
            ("c", "run_id:1 repl_backlog_active:1", Err(Unrelated)),
            ("d", "run_id:2 repl_backlog_active:0", Err(Unrelated)),
        ] {
            assert_eq!(guard.check(&master(id, "0", rest)), expected, "{id}");
        }
    }
}
