//! Excludes a replica from a bootstrap if it has failed to apply replicated commands and another server has those writes. Pure.

use crate::controller::plan::{
    master::seeding::evidence::{Candidate, Provenance},
    pods::divergence::lacks_writes,
};

/// Leaves out a diverged replica if another server has the last master's data. Otherwise it is the best copy that is left.
pub(super) fn leave_out(mut candidates: Vec<Candidate<'_>>) -> Vec<Candidate<'_>> {
    let is_sound = |it: &&Candidate<'_>| {
        matches!(it.provenance, Provenance::InTouch | Provenance::LastMaster)
            && it.report.usage.replication_errors == 0
    };
    let sound = candidates.iter().filter(is_sound);
    let sound: Vec<_> = sound.map(|it| it.report).collect();
    candidates.retain(|it| !sound.iter().any(|other| lacks_writes(it.report, other)));
    candidates
}
