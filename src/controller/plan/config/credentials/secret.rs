//! Decides when the operator may write the Secret with the group's internal passwords.

use crate::controller::{observe::PodFacts, plan::input::view::GroupView};

/// Whether the Secret may be written. It must not get new passwords while pods run with unknown
/// ones, or be rendered from a password that servers may not accept.
#[must_use]
pub fn may_write(now: &GroupView<'_>) -> bool {
    let knowledge = &now.desired.credentials.passwords;
    knowledge.doubtful.is_empty() && (knowledge.is_known || !anyone_runs(now))
}

pub(super) fn anyone_runs(now: &GroupView<'_>) -> bool {
    let data = now.observed.data.iter().map(|pod| &pod.facts);
    let dukes = now.observed.dukes.iter().map(|pod| &pod.facts);
    data.chain(dukes).any(PodFacts::is_living)
}
