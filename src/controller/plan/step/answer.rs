//! The answer to a request that a user made with an annotation.

/// The answer to a request. It is published as an event, and the annotation is removed so that it cannot take effect again later.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct OrderAnswer {
    /// The annotation.
    pub annotation: &'static str,
    /// Its value as it was written.
    pub order: String,
    /// Whether the request was granted.
    pub granted: bool,
    /// A sentence for an event.
    pub note: String,
}
