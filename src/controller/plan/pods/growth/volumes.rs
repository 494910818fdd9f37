//! Expands all PVCs when one runs short of space. Pure.
//!
//! The largest PVC is the only record, so a new PVC catches up as soon as it is bound.

use super::{Growth, PAUSED, bounds, is_reported, refusal};
use crate::{
    api::{Reason, maintenance::growth::bytes},
    controller::{
        observe::{ClaimFacts, DataPod},
        plan::{
            input::{mode::Change, view::GroupView},
            pods::storage::{self, ONLINE_EXPANSION, spelled},
            step::{ApiRequest, Target},
        },
        state::{Observations, Outcomes},
    },
};

const GIB: u64 = 1 << 30;

pub(super) fn plan(
    now: &GroupView<'_>,
    backup_bytes: Option<u64>,
    observations: &Observations,
    outcomes: &Outcomes,
    growth: &mut Growth,
) {
    let bound = bounds(now).and_then(|it| bytes(it.storage.as_ref()));
    let Some((bound, spec)) = bound.zip(storage::desired_size(now)) else {
        return;
    };
    // A PVC below the spec's size is unbound, or is being expanded for the user.
    let claims: Vec<_> = storage::claims(now)
        .filter(|it| !it.leaving && it.volume.capacity >= Some(spec))
        .collect();
    // A provisioner may give more than was requested.
    let size_of = |claim: &ClaimFacts| claim.volume.request.max(claim.volume.capacity);
    let requested = claims.iter().filter_map(|it| it.volume.request).max();
    growth.storage = requested.filter(|it| *it > spec);
    // A server deletes a transfer that does not fit, so its disk never looks full. It needs room for two snapshots as well.
    let for_backup = backup_bytes
        .map(|it| it.saturating_mul(3))
        .filter(|it| *it > spec)
        .map(|it| it.div_ceil(GIB).saturating_mul(GIB));
    let mut target = requested.max(for_backup).unwrap_or(spec).min(bound);
    let is_expanding = |claim: &ClaimFacts| claim.volume.capacity < claim.volume.request;
    let is_settled = claims
        .iter()
        .all(|it| !is_expanding(it) && size_of(it) >= Some(target));
    let pods = now.observed.data.iter();
    let short = pods
        .filter_map(|pod| short_capacity(now, pod, observations))
        .min();
    match short.filter(|_| is_settled) {
        Some(size) if size < bound => target = target.max(next_size(size).min(bound)),
        Some(_) => {
            let message = format!(
                "a volume is filling up at its bound of {}; raise spec.maintenance.growTo.storage, or free space in /data",
                spelled(bound)
            );
            growth.findings.push((Reason::GrowthLimitReached, message));
        }
        None => {}
    }
    for claim in claims {
        let (name, mut size) = (&claim.name, spelled(target));
        let obstacle = if is_expanding(claim) {
            size = spelled(claim.volume.request.unwrap_or(target));
            driver_obstacle(now, claim)
        } else if size_of(claim) >= Some(target) {
            continue;
        } else if now.may(Change::Volumes) {
            let why = format!("expanding {name} to {size}");
            let step = ApiRequest::GrowClaim(Target::new(name, &claim.uid), size.clone()).step(why);
            let refused = refusal(&step, outcomes)
                .map(|why| format!("{why}; check the quota, and the class's allowVolumeExpansion"));
            growth.steps.push(step);
            refused
        } else {
            Some(PAUSED.to_owned())
        };
        growth.findings.push(match obstacle {
            None => (Reason::Growing, format!("{name} is growing to {size}")),
            Some(why) => (
                Reason::GrowthBlocked,
                format!("{name} cannot grow to {size}: {why}"),
            ),
        });
    }
}

/// Twice the size, in whole gibibytes. The steps are large because EBS allows only four modifications in 24 hours.
fn next_size(size: u64) -> u64 {
    size.saturating_mul(2).div_ceil(GIB).saturating_mul(GIB)
}

/// The capacity of a pod's PVC, if its free space is less than twice what a snapshot or AOF rewrite needs, or than a fifth.
fn short_capacity(now: &GroupView<'_>, pod: &DataPod, observations: &Observations) -> Option<u64> {
    let capacity = storage::claim_of(now, pod)?.volume.capacity?;
    let (disk, report) = observations.incidents.disk(pod).zip(pod.answer.given())?;
    // Otherwise the agent's reading predates the last expansion, or the volume is a directory on a shared disk.
    let is_own = (capacity / 4 * 3..=capacity.saturating_mul(2)).contains(&disk.total_bytes);
    let used = disk.total_bytes.saturating_sub(disk.available_bytes);
    let needed = (report.usage.dataset.min(used) * 2).max(disk.total_bytes / 5);
    let margin = if is_reported(now) { needed / 4 } else { 0 };
    (is_own && disk.available_bytes < needed + margin).then_some(capacity)
}

fn driver_obstacle(now: &GroupView<'_>, claim: &ClaimFacts) -> Option<String> {
    if let Some(error) = &claim.volume.error {
        return Some(format!(
            "the storage driver reports: {}",
            storage::explained(error)
        ));
    }
    let since = claim.volume.awaits_mount_since?;
    (now.observed.time.duration_since(since) >= ONLINE_EXPANSION).then(|| {
        format!(
            "its file system grows only when it is mounted again; run kubectl pipeline restart {}",
            now.desired.names.pipeline()
        )
    })
}
