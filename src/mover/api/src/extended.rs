//! Joins the link's configuration with its cluster options.

use serde::{Deserialize, Serialize};

/// One JSON object with the fields of both parts. A reader that knows only `Base` ignores the others.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[non_exhaustive]
pub struct Extended<Base, Extra> {
    /// The fields that every version has.
    #[serde(flatten)]
    pub base: Base,
    /// The optional ones.
    #[serde(flatten)]
    pub extra: Extra,
}

impl<Base, Extra> Extended<Base, Extra> {
    /// Joins the parts.
    #[must_use]
    pub const fn new(base: Base, extra: Extra) -> Self {
        Self { base, extra }
    }
}
