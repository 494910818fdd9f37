//! Carries the status sections from the planner to the status write, because the released `Plan` cannot gain a field.

use crate::api::{Pipeline, sections::StatusSections};

#[derive(Clone, Debug, Default)]
pub(crate) struct SectionDraft {
    /// Each reconcile starts with the stored sections. The planner changes them here.
    pub(crate) planned: StatusSections,
    stored: StatusSections,
    /// What was last sent and what the API server kept, if an older CRD made them differ.
    pruned: Option<Box<(StatusSections, StatusSections)>>,
}

impl SectionDraft {
    pub(crate) fn start(&mut self, pipeline: &Pipeline) {
        self.stored = StatusSections::of(pipeline);
        self.planned.clone_from(&self.stored);
    }

    /// Whether a write would change the stored sections.
    pub(crate) fn is_due(&self) -> bool {
        let pruned = self.pruned.as_deref();
        let is_futile =
            pruned.is_some_and(|(sent, kept)| *sent == self.planned && *kept == self.stored);
        self.planned != self.stored && !is_futile
    }

    /// Records the response to a status write.
    pub(crate) fn record(&mut self, written: &Pipeline) {
        self.stored = StatusSections::of(written);
        self.pruned = (self.planned != self.stored)
            .then(|| Box::new((self.planned.clone(), self.stored.clone())));
    }
}
