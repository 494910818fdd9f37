//! Detects that an older CRD prunes status fields, so that the operator does not repeat a write that cannot succeed.

use crate::api::PipelineStatus;

/// A status as it was written, and the smaller one that the API server stored because its CRD is older.
#[derive(Clone, Debug, PartialEq)]
pub struct Unkept {
    written: PipelineStatus,
    kept: PipelineStatus,
}

impl Unkept {
    /// Compares the written and the returned status as JSON. `None` if they are equal.
    pub(in crate::controller) fn of(
        written: &PipelineStatus,
        kept: PipelineStatus,
    ) -> Option<Box<Self>> {
        let [sent, returned] = [written, &kept].map(|status| serde_json::to_value(status).ok());
        let written = written.clone();
        (sent != returned).then(|| Box::new(Self { written, kept }))
    }

    /// Whether writing `after` over `before` would repeat the pruned write.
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
