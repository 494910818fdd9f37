//! Whether a server still has every write that it ever confirmed, also in a process before this one.
//!
//! One that is master, or in sync with one, has. A crash ends that: what was in its memory only is gone. A stop in good
//! order does not, so that leaves a mark beside the data. The mark is taken away before the server is started again, so
//! that the next crash leaves none.

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::path::Path;

/// The file beside the data. It is empty.
const MARK: &str = "stopped";

/// What is known of the server's processes below one agent.
#[derive(Debug, Default)]
pub(super) struct Intact {
    present: Process,
    /// The last one that was found intact.
    found: Option<Process>,
}

/// One of these processes, by how many ended before it.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(super) struct Process(u64);

impl Intact {
    /// Whether the present process is.
    pub(super) fn holds(&self) -> bool {
        self.found == Some(self.present)
    }

    /// The process that runs, or is started next.
    pub(super) fn present(&self) -> Process {
        self.present
    }

    /// This process was found intact; it may have ended since.
    pub(super) fn find(&mut self, process: Process) {
        self.found = Some(process);
    }

    /// The present process has ended without being told to.
    pub(super) fn lose(&mut self) {
        self.present.0 = self.present.0.saturating_add(1);
    }
}

/// Leaves the mark in a folder. If a power cut takes it away a person is asked, and nothing is lost.
pub(super) fn leave_mark(folder: &Path) -> io::Result<()> {
    File::create(folder.join(MARK)).map(drop)
}

/// Takes the mark out of a folder for good, and says whether it was there.
pub(super) fn take_mark(folder: &Path) -> io::Result<bool> {
    match fs::remove_file(folder.join(MARK)) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(false),
        removed => removed
            .and_then(|()| File::open(folder)?.sync_all())
            .map(|()| true),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_a_process_said_before_it_crashed_says_nothing_of_the_next_one() {
        let mut intact = Intact::default();
        let asked = intact.present();
        intact.lose();
        intact.find(asked);
        assert!(!intact.holds());
        intact.find(intact.present());
        assert!(intact.holds());
    }
}
