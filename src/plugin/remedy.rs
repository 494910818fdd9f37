//! What a person can do about each reason of a condition. Pure.

use crate::api::condition::Reason;

/// What to do about a reason that does not pass by itself, and where its message does not say it. `{}` is the
/// Pipeline's name.
pub(super) const REMEDIES: &[(Reason, &str)] = &[
    (
        Reason::InvalidSpec,
        "correct what is named: kubectl edit pipeline {}",
    ),
    (
        Reason::DirectiveRefused,
        "correct what is named: kubectl edit pipeline {}",
    ),
    (
        Reason::PodsStuck,
        "mend what is named; the pod goes on by itself then",
    ),
    (
        Reason::NeedsDecision,
        "bring back what is missing, or choose whose data is kept: kubectl pipeline accept-data-loss {} POD",
    ),
    (
        Reason::NoMaster,
        "bring back what is missing; the group goes on by itself then",
    ),
    (
        Reason::MasterUnreachable,
        "see what it says: kubectl pipeline logs {} --data",
    ),
    (
        Reason::NoMajority,
        "see whether their nodes live, and what they say: kubectl pipeline logs {} --dukes",
    ),
    (
        Reason::Blocked,
        "mend what is named; it is tried again by itself",
    ),
    (
        Reason::ForeignObject,
        "delete or rename the other object, or give the Pipeline another name",
    ),
    (
        Reason::Contested,
        "stop whoever changes it; the operator puts it back by itself then",
    ),
];

/// What passes without anybody's help, as long as an operator runs.
pub(super) const PASSING: &[Reason] = &[
    Reason::Disagreement,
    Reason::FailingOver,
    Reason::NoMemory,
    Reason::NotYet,
    Reason::PodsStarting,
    Reason::RestartPending,
    Reason::RollingUpdate,
    Reason::Scaling,
    Reason::Seeding,
    Reason::Syncing,
    Reason::TooFewReplicas,
];

/// A line with what to do about a reason of the Pipeline `name`; empty if its message says that.
pub(super) fn advice(reason: &str, name: &str) -> String {
    let remedy = remedy(reason).map(|remedy| remedy.replace("{}", name));
    remedy.map_or_else(String::new, |remedy| format!("  -> {remedy}\n"))
}

/// The same as it stands in the table.
pub(super) fn remedy(reason: &str) -> Option<&'static str> {
    let mut known = REMEDIES.iter();
    if let Some((_, remedy)) = known.find(|(known, _)| known.as_str() == reason) {
        return Some(remedy);
    }
    let passes = PASSING.iter().any(|known| known.as_str() == reason);
    passes.then_some("this passes by itself")
}
