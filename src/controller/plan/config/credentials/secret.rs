//! When the Secret with the passwords of the group's own users may be written.

use crate::controller::{observe::PodFacts, plan::input::view::GroupView};

/// Whether the Secret may be written: not with new passwords while servers run with others, and not
/// from a password of which it is not known whether a server knows it.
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
