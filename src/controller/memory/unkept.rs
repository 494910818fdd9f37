//! What the API server did not keep of a status.

use crate::api::resource::{AddedStatus, Status};

/// A status of which the API server kept less than was written: its definition of Pipelines is an older one. To write it
/// again would change nothing.
#[derive(Clone, Debug, PartialEq)]
pub struct Unkept {
    written: Status,
    kept: Status,
}

impl Unkept {
    /// Compares what was written with what came back, as both are sent.
    pub(in crate::controller) fn of(written: &Status, kept: Status) -> Option<Box<Self>> {
        let [sent, returned] = [written, &kept].map(|status| serde_json::to_value(status).ok());
        let written = written.clone();
        (sent != returned).then(|| Box::new(Self { written, kept }))
    }

    /// Whether to write `after` over `before` would come to the same again.
    pub(in crate::controller) fn is_repeated(&self, before: &Status, after: &Status) -> bool {
        self.written == *after && self.kept == *before
    }

    /// Whether the CRD predates `status.defaults`, and so `spec.noPassword` as well.
    pub(in crate::controller) fn lacks_defaults(&self) -> bool {
        self.written.added.defaults.is_some() && self.kept.added.defaults.is_none()
    }

    /// The same of the added fields alone.
    pub(in crate::controller) fn repeats_added(
        &self,
        before: &AddedStatus,
        after: &AddedStatus,
    ) -> bool {
        self.written.added == *after && self.kept.added == *before
    }
}
