//! The list of settings that an import dropped, changed or assumed.

use std::fmt;

/// One such setting. It never quotes a value that could be a password.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(in crate::plugin) struct Omission {
    field: String,
    /// The reason, with the remedy.
    why: String,
}

impl fmt::Display for Omission {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.field, self.why)
    }
}

/// The omissions so far.
#[derive(Debug, Default)]
pub(super) struct Omissions(pub(super) Vec<Omission>);

impl Omissions {
    pub(super) fn add(&mut self, field: impl Into<String>, why: impl Into<String>) {
        self.0.push(Omission {
            field: field.into(),
            why: why.into(),
        });
    }
}
