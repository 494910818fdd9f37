//! The list of settings that an import dropped, changed or assumed.

use std::fmt;

use crate::api::label;

/// One such setting. It never quotes a value that could be a password.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct Omission {
    field: String,
    /// The reason, with the remedy.
    why: String,
}

impl Omission {
    pub(super) const fn new(field: String, why: String) -> Self {
        Self { field, why }
    }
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
        self.0.push(Omission::new(field.into(), why.into()));
    }

    /// Rewrites every reason so far.
    pub(super) fn reword(&mut self, rewrite: fn(&str) -> String) {
        for omission in &mut self.0 {
            omission.why = rewrite(&omission.why);
        }
    }
}

/// Points advice about a Pipeline's fields and labels at those of a `ShardedPipeline`.
pub(super) fn for_template(why: &str) -> String {
    let words = why.split(' ').map(|word| match word.strip_prefix("spec.") {
        Some(path) if !path.starts_with("template.") => format!("spec.template.{path}"),
        Some(_) | None if word == label::PIPELINE => label::SHARDED_PIPELINE.to_owned(),
        Some(_) | None => word.to_owned(),
    });
    words.collect::<Vec<_>>().join(" ")
}
