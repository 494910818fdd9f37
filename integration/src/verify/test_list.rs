//! Reads lists of tests: one name or filter per line, optionally followed by marks.

/// A line of a list.
#[derive(Debug, Clone, Copy)]
pub(super) struct Entry<'a> {
    pub(super) name: &'a str,
    marks: &'a str,
}

impl<'a> Entry<'a> {
    /// Whether the test takes the whole cluster for itself.
    pub(super) fn is_exclusive(&self) -> bool {
        self.marks.split_whitespace().any(|it| it == "exclusive")
    }

    /// A program that the test needs and that is not on `PATH`.
    pub(super) fn missing_program(&self) -> Option<&'a str> {
        self.marks
            .split_whitespace()
            .filter_map(|mark| mark.strip_prefix("needs="))
            .find(|program| crate::place::on_path(program, program).is_err())
    }
}

/// The entries of a list, without comments and empty lines.
pub(super) fn entries(list: &str) -> impl Iterator<Item = Entry<'_>> {
    list.lines()
        .filter(|line| !line.is_empty() && !line.starts_with('#'))
        .map(|line| line.split_once(' ').unwrap_or((line, "")))
        .map(|(name, marks)| Entry { name, marks })
}
