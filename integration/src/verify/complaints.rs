//! Picks the failures out of what suites print.

use super::suite::Suite;
use crate::progress;

/// What suites print of failures, a line each, to be shown once more at the very end, where everybody looks first.
#[derive(Debug, Default)]
pub(super) struct Complaints {
    /// Each complaint in one.
    lines: Vec<String>,
    /// The test that the lines read now come from, as libtest announces it.
    test: String,
    /// How many more lines belong to the last complaint.
    more: usize,
}

impl Complaints {
    /// Whoever has read so many knows enough.
    const LINES_MAX: usize = 20;
    /// Longer ones are not read to their end. Characters.
    const LENGTH_MAX: usize = 600;
    /// How many lines behind the first of a complaint explain it.
    const EXPLANATION: usize = 4;

    /// Takes what a suite prints, line by line.
    pub(super) fn read(&mut self, suite: &Suite, line: &str) {
        /// How the first line of a complaint begins: a seed that broke a promise, and what a test returned.
        const BEGINNINGS: [&str; 2] = ["seed 0x", "Error: "];
        /// What is somewhere in it: of a panic, and of what the published tests of Redis and Valkey say.
        const SIGNS: [&str; 3] = ["panicked at ", "FAILED: ", "ERROR: "];
        let line = line.trim();
        let announced = line.strip_prefix("---- ");
        let begins = BEGINNINGS.iter().any(|sign| line.starts_with(sign));
        if let Some(test) = announced.and_then(|rest| rest.strip_suffix(" stdout ----")) {
            test.clone_into(&mut self.test);
            self.more = 0;
        } else if line == "failures:" || self.lines.len() >= Self::LINES_MAX {
            // The list of all that failed, or more than anybody reads.
            self.more = 0;
        } else if begins || SIGNS.iter().any(|sign| line.contains(sign)) {
            self.more = Self::EXPLANATION;
            let parts = [suite.name, &self.test, line];
            let parts = parts.into_iter().filter(|part| !part.is_empty());
            self.lines.push(parts.collect::<Vec<_>>().join(": "));
        } else if self.more > 0 && !line.is_empty() {
            self.more = self.more.saturating_sub(1);
            if let Some(last) = self.lines.last_mut() {
                last.push_str(" | ");
                last.push_str(line);
            }
        }
    }

    /// Adds one that no suite has printed.
    pub(super) fn add(&mut self, line: String) {
        self.lines.push(line);
    }

    /// Adds those about other suites.
    pub(super) fn join(&mut self, other: Self) {
        self.lines.extend(other.lines);
    }

    /// Begins with another suite, which has no test yet.
    pub(super) fn next_suite(&mut self) {
        self.test.clear();
        self.more = 0;
    }

    /// Prints what there is, cut to what is read.
    pub(super) fn print(&self) {
        for line in &self.lines {
            let shown: String = line.chars().take(Self::LENGTH_MAX).collect();
            progress::say(&shown);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::verify::suite::SUITES;

    #[test]
    fn failures_are_remembered_with_what_explains_them() {
        let mut complaints = Complaints::default();
        let suite = SUITES.first().unwrap();
        let printed = [
            "test one ... ok",
            "test two ... FAILED",
            "failures:",
            "---- two stdout ----",
            "thread 'two' panicked at src/lib.rs:7:5:",
            "left: 1",
            "",
            "right: 2",
            "---- three stdout ----",
            "Error: what a test returned",
            "",
            "Caused by:",
            "    0: the reason",
            "seed 0x1: a promise",
            "again: duke-sim -- seed 0x1",
            "seed 0x2: another",
            "failures:",
            "two",
        ];
        for line in printed {
            complaints.read(suite, line);
        }
        let expected = [
            "two: thread 'two' panicked at src/lib.rs:7:5: | left: 1 | right: 2",
            "three: Error: what a test returned | Caused by: | 0: the reason",
            "three: seed 0x1: a promise | again: duke-sim -- seed 0x1",
            "three: seed 0x2: another",
        ]
        .map(|line| format!("{}: {line}", suite.name));
        assert_eq!(complaints.lines, expected);
    }
}
