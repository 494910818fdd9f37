//! The answer to a request that a user made with an annotation.

/// The answer to an order. It is told by an event, and the annotation is removed: an order that was left behind would be
/// followed years later.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct OrderAnswer {
    /// The annotation.
    pub annotation: &'static str,
    /// Its value as it was written.
    pub order: String,
    /// Whether it was followed.
    pub granted: bool,
    /// A sentence for an event.
    pub note: String,
}
