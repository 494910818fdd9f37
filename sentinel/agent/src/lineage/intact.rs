//! Through which processes a server has come since it last crashed.
//!
//! A crash loses what was in its memory only. A stop in good order does not, so that leaves a mark beside the data, with the
//! run ids of those processes: if one of them was seen to have caught up, the data has every write that the server ever
//! confirmed. The mark is taken away before the server is started again, so that the next crash leaves none.

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::path::Path;

/// The file beside the data.
const MARK: &str = "stopped";
/// How many run ids are kept. The operator knows the last one or two, unless it has been away.
const RUN_IDS_MAX: usize = 8;

/// What is known of the server's processes.
#[derive(Debug, Default)]
pub(super) struct Intact {
    present: Process,
    /// Of those since the last crash that were master or in touch with one, the oldest first.
    run_ids: Vec<String>,
}

/// One of the processes below one agent, by how many ended before it.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(super) struct Process(u64);

impl Intact {
    /// The run ids with blanks between them; nothing if there is none.
    pub(super) fn text(&self) -> Option<String> {
        (!self.run_ids.is_empty()).then(|| self.run_ids.join(" "))
    }

    /// The process that runs, or is started next.
    pub(super) fn present(&self) -> Process {
        self.present
    }

    /// A run id is that of this process, which may have ended since, or of one that has left it the mark.
    pub(super) fn find(&mut self, process: Process, run_id: &str) {
        if process == self.present && !self.run_ids.iter().any(|known| known == run_id) {
            self.run_ids.push(run_id.to_owned());
            self.run_ids
                .drain(..self.run_ids.len().saturating_sub(RUN_IDS_MAX));
        }
    }

    /// The present process has ended without being told to.
    pub(super) fn lose(&mut self) {
        self.present.0 = self.present.0.saturating_add(1);
        self.run_ids.clear();
    }
}

/// Leaves the mark in a folder. If a power cut takes it away, or a part of it, a person is asked, and nothing is lost.
pub(super) fn leave_mark(folder: &Path, run_ids: &str) -> io::Result<()> {
    fs::write(folder.join(MARK), run_ids)
}

/// Takes the mark out of a folder for good, and returns what it said: nothing if it was not there.
pub(super) fn take_mark(folder: &Path) -> io::Result<String> {
    let mark = folder.join(MARK);
    // One that cannot be read has to go all the same.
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
