//! Which server processes have served the data, and whether their writes reached the disk.
//!
//! A process without a complete AOF is recorded as unsaved as soon as the agent sees it as master or in sync, and as saved only
//! after its final snapshot. So a crash leaves the record without a further write, and later clean stops keep it. The operator
//! reports a data loss if a master started from the files of an unsaved process. A sync from a master replaces the data, and so
//! clears the record.

use std::fs;
use std::path::Path;

use super::intact::Process;

/// The file's name in the data directory.
pub(super) const FILE: &str = "runs";
/// Follows the run ID of a process with unsaved writes.
const UNSAVED: char = '!';
/// How many processes are kept. The operator knows the last one or two, unless it has been down.
const RUNS_MAX: usize = 8;

#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(super) struct Runs {
    /// The run IDs, oldest first, each with whether its writes are on the disk.
    all: Vec<(String, bool)>,
    /// The process of the last run ID, if this agent started it.
    last: Option<Process>,
}

impl Runs {
    pub(super) fn read(folder: &Path) -> Self {
        Self::parse(&fs::read_to_string(folder.join(FILE)).unwrap_or_default())
    }

    fn parse(text: &str) -> Self {
        let run = |word: &str| {
            let id = word.trim_end_matches(UNSAVED);
            (id.to_owned(), id == word)
        };
        Self {
            all: text.split_whitespace().map(run).collect(),
            last: None,
        }
    }

    pub(super) fn text(&self) -> String {
        let word = |(id, is_saved): &(String, bool)| {
            if *is_saved {
                id.clone()
            } else {
                format!("{id}{UNSAVED}")
            }
        };
        self.all.iter().map(word).collect::<Vec<_>>().join(" ")
    }

    /// Records that a process is master, or else in sync with one.
    pub(super) fn serve(&mut self, process: Process, id: &str, is_master: bool, has_aof: bool) {
        self.all.retain(|(known, _)| is_master && known != id);
        self.all.push((id.to_owned(), has_aof));
        self.all.drain(..self.all.len().saturating_sub(RUNS_MAX));
        self.last = Some(process);
    }

    /// Records a process's final snapshot. One that never served has saved only what it had loaded.
    pub(super) fn save(&mut self, process: Process) {
        if let Some((_, is_saved)) = self.all.last_mut() {
            *is_saved |= self.last == Some(process);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::lineage::intact::Intact;

    #[test]
    fn only_its_own_final_snapshot_saves_a_process() {
        let (mut runs, mut processes) = (Runs::parse("a!"), Intact::default());
        runs.save(processes.present());
        runs.serve(processes.present(), "b", true, false);
        processes.lose();
        runs.save(processes.present());
        runs.serve(processes.present(), "c", true, false);
        assert_eq!(runs.text(), "a! b! c!");
        runs.save(processes.present());
        assert_eq!(runs.text(), "a! b! c");
    }

    #[test]
    fn an_aof_saves_every_write_and_a_sync_clears_earlier_losses() {
        let (mut runs, process) = (Runs::parse("a b!"), Process::default());
        for (is_master, has_aof, expected) in [
            (true, true, "a b! c"),
            (true, false, "a b! c!"),
            (false, false, "c!"),
            (false, true, "c"),
        ] {
            runs.serve(process, "c", is_master, has_aof);
            assert_eq!(runs.text(), expected);
        }
    }

    #[test]
    fn the_oldest_processes_are_dropped() {
        let mut runs = Runs::parse("a b c d e f g h!");
        runs.serve(Process::default(), "i", true, true);
        assert_eq!(runs.text(), "b c d e f g h! i");
    }
}
