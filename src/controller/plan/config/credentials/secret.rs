//! When the Secret with the passwords of the group's own users may be written.

use crate::controller::{observe::PodFacts, plan::input::view::Situation};

/// Whether the Secret may be written: not with new passwords while servers run with others, and not
/// from a password of which it is not known whether a server knows it.
#[must_use]
pub fn may_write(now: &Situation<'_>) -> bool {
    let knowledge = &now.wanted.credentials.passwords;
    knowledge.doubtful.is_empty() && (knowledge.is_known || !anyone_runs(now))
}

pub(super) fn anyone_runs(now: &Situation<'_>) -> bool {
    let data = now.seen.data.iter().map(|pod| &pod.facts);
    let dukes = now.seen.dukes.iter().map(|pod| &pod.facts);
    data.chain(dukes).any(PodFacts::is_living)
}
