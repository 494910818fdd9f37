//! Turns the conversion of a single server into a group of one pod.

use super::conversion::Conversion;

pub(super) const HINT: &str =
    "The source has one server. With --one-pod, its Pipeline needs one pod and no Duke pod.";

pub(super) fn is_possible(job: &Conversion) -> bool {
    job.shards.is_none() && job.result("pipeline.replicas").is_some_and(|it| it == 1)
}

/// Never removes a replica or a shard.
pub(super) fn adapt(job: &mut Conversion) {
    if is_possible(job) {
        job.set("duke.replicas", 0);
        job.unset("duke.quorum");
    } else {
        let name = job.metadata["name"].as_str().unwrap_or_default();
        let why = format!("does not apply to {name}, because its source has several servers");
        job.omitted.add("--one-pod", why);
    }
}
