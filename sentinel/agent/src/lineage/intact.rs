//! Tracks the run IDs of the server's processes since its last crash.
//!
//! A crash loses writes that were only in memory, and a clean stop does not. A clean stop at a known replication offset therefore
//! leaves a marker file with those run IDs. If the operator saw one of these processes caught up, the data has every write that the
//! server ever acknowledged. The marker is removed before the next start, so that a crash leaves none.

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::path::Path;

/// The marker file, in the data directory.
const MARK: &str = "stopped";
/// How many run IDs are kept. The operator knows the last one or two, unless it has been down.
const RUN_IDS_MAX: usize = 8;

/// The server's processes since its last crash.
#[derive(Debug, Default)]
pub(super) struct Intact {
    present: Process,
    /// The run IDs of those that were master or in sync, oldest first.
    run_ids: Vec<String>,
}

/// Identifies a server process by the number of earlier ones that crashed under this agent.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(super) struct Process(u64);

impl Intact {
    /// The run IDs separated by spaces, or `None` if there are none.
    pub(super) fn text(&self) -> Option<String> {
        (!self.run_ids.is_empty()).then(|| self.run_ids.join(" "))
    }

    /// The process that is running, or is started next.
    pub(super) fn present(&self) -> Process {
        self.present
    }

    /// Records a run ID of this process, or one from the marker file. It is ignored if the process has crashed since.
    pub(super) fn find(&mut self, process: Process, run_id: &str) {
        if process == self.present && !self.run_ids.iter().any(|known| known == run_id) {
            self.run_ids.push(run_id.to_owned());
            self.run_ids
                .drain(..self.run_ids.len().saturating_sub(RUN_IDS_MAX));
        }
    }

    /// Records a crash of the current process.
    pub(super) fn lose(&mut self) {
        self.present.0 = self.present.0.saturating_add(1);
        self.run_ids.clear();
    }
}

/// Writes the marker file without a sync. If a power loss removes or truncates it, the operator asks the user, and no data is lost.
pub(super) fn leave_mark(folder: &Path, run_ids: &str) -> io::Result<()> {
    fs::write(folder.join(MARK), run_ids)
}

/// Removes the marker file durably, and returns its content, which is empty if it did not exist.
pub(super) fn take_mark(folder: &Path) -> io::Result<String> {
    let mark = folder.join(MARK);
    // An unreadable marker must be removed too.
    let run_ids = fs::read_to_string(&mark).unwrap_or_default();
    match fs::remove_file(mark) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(String::new()),
        removed => removed
            .and_then(|()| File::open(folder)?.sync_all())
            .map(|()| run_ids),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_a_process_said_before_it_crashed_says_nothing_of_the_next_one() {
        let mut intact = Intact::default();
        let asked = intact.present();
        intact.find(asked, "first");
        intact.lose();
        intact.find(asked, "first");
        assert_eq!(intact.text(), None);
        intact.find(intact.present(), "second");
        assert_eq!(intact.text().as_deref(), Some("second"));
    }

    #[test]
    fn the_last_processes_are_named_once_each() {
        let mut intact = Intact::default();
        for run_id in "a b c d e f g h i i".split(' ') {
            intact.find(intact.present(), run_id);
        }
        assert_eq!(intact.text().as_deref(), Some("b c d e f g h i"));
    }
}
