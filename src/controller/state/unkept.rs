//! What the API server did not keep of a status.

use crate::api::PipelineStatus;

/// A status of which the API server kept less than was written: its definition of Pipelines is an older one. To write it
/// again would change nothing.
#[derive(Clone, Debug, PartialEq)]
pub struct Unkept {
    written: PipelineStatus,
    kept: PipelineStatus,
}

impl Unkept {
    /// Compares what was written with what came back, as both are sent.
    pub(in crate::controller) fn of(
        written: &PipelineStatus,
        kept: PipelineStatus,
    ) -> Option<Box<Self>> {
        let [sent, returned] = [written, &kept].map(|status| serde_json::to_value(status).ok());
        let written = written.clone();
        (sent != returned).then(|| Box::new(Self { written, kept }))
    }

    /// Whether to write `after` over `before` would come to the same again.
    pub(in crate::controller) fn is_repeated(
        &self,
        before: &PipelineStatus,
        after: &PipelineStatus,
    ) -> bool {
        self.written == *after && self.kept == *before
    }

    /// Whether the CRD predates `status.defaults`, and so `spec.noPassword` as well.
    pub(in crate::controller) fn lacks_defaults(&self) -> bool {
        self.written.defaults.is_some() && self.kept.defaults.is_none()
    }

    /// Whether a write of the `planned` status would change nothing. `observed` is the stored one, migrated.
    pub(in crate::controller) fn is_futile(
        &self,
        observed: &PipelineStatus,
        planned: &PipelineStatus,
    ) -> bool {
        self.written == *planned && self.kept.clone().migrated() == *observed
    }
}
