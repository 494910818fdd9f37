//! Brings the PVCs in line with the spec: expands them, and decides which ones the rolling update has to replace. Pure.

use jiff::SignedDuration;
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;

use crate::{
    api::{Reason, quantity},
    controller::{
        observe::{ClaimFacts, DataPod},
        plan::{
            input::view::GroupView,
            step::{ApiRequest, Step, Target},
        },
    },
};

pub(crate) mod template;

/// Why the volume of a single data pod is not replaced.
pub(crate) const ONLY_VOLUME: &str = "the only data pod would lose its data with its volume; \
     set spec.pipeline.replicas to 2 during the change";
/// How long a kubelet has to grow a mounted file system. It checks each pod at least every 90 seconds.
pub(super) const ONLINE_EXPANSION: SignedDuration = SignedDuration::from_mins(2);
/// How long a new pod's PVC may take to reach the operator's cache.
const CACHE_DELAY: SignedDuration = SignedDuration::from_secs(15);

/// The PVC that a pod mounts.
pub(super) fn claim_of<'a>(now: &GroupView<'a>, pod: &DataPod) -> Option<&'a ClaimFacts> {
    let claim = now.observed.claims.get(&pod.ordinal);
    claim.filter(|claim| pod.facts.claim.as_ref() == Some(&claim.name))
}

/// The PVCs of the desired pods, whether or not these exist.
pub(super) fn claims<'a>(now: &GroupView<'a>) -> impl Iterator<Item = &'a ClaimFacts> + use<'a> {
    let all = now.observed.claims.range(..now.desired.data);
    all.map(|(_, claim)| claim)
        .filter(|claim| claim.volume.has_template_name)
}

/// Whether a PVC comes from an earlier claim template and cannot be adapted.
///
/// A differing class counts only after a change of the spec: users may have supplied PVCs of another class on purpose.
fn is_outdated(now: &GroupView<'_>, claim: &ClaimFacts) -> bool {
    let live = now.observed.stateful_set(&now.desired.names);
    let Some(recreated) = live.and_then(|it| it.metadata.creation_timestamp.as_ref()) else {
        return false;
    };
    let volume = &claim.volume;
    let target = now.observed.status.target_storage_class.as_ref();
    let target = target.filter(|class| live.and_then(template::class) == Some(*class));
    let has_other_class = target.is_some() && volume.class.as_ref() != target;
    let is_abandoned = volume.is_blank && !claim.inherited;
    (claim.leaving && target.is_some())
        || (volume.created <= Some(recreated.0) && has_other_class)
        || (volume.created < Some(recreated.0) && is_abandoned)
}

/// The pod's PVC, if it has to be replaced together with the pod.
pub(crate) fn outdated_claim<'a>(now: &GroupView<'a>, pod: &DataPod) -> Option<&'a ClaimFacts> {
    claim_of(now, pod).filter(|claim| is_outdated(now, claim))
}

/// The pod's PVC, if it is being deleted and not because the operator replaces it.
pub(crate) fn deleted_claim<'a>(now: &GroupView<'a>, pod: &DataPod) -> Option<&'a ClaimFacts> {
    claim_of(now, pod).filter(|claim| claim.leaving && !is_outdated(now, claim))
}

/// Why its volume requires a new pod, if it does.
pub(crate) fn why_replace(now: &GroupView<'_>, pod: &DataPod) -> Option<&'static str> {
    if outdated_claim(now, pod).is_some() || has_lost_claim(now, pod) {
        return Some("it needs a new PVC");
    }
    needs_remount(now, pod).then_some("its file system grows only when it is mounted again")
}

/// An unscheduled pod does not protect its PVC, and the StatefulSet controller does not watch PVCs.
fn has_lost_claim(now: &GroupView<'_>, pod: &DataPod) -> bool {
    let facts = &pod.facts;
    let is_old = |created| now.observed.time.duration_since(created) >= CACHE_DELAY;
    let is_missing = facts.claim.is_some() && claim_of(now, pod).is_none();
    is_missing && facts.node.is_none() && facts.created.is_some_and(is_old)
}

/// Whether the pod has to restart because its driver grows a file system only when mounting it. One restart is tried.
fn needs_remount(now: &GroupView<'_>, pod: &DataPod) -> bool {
    let volume = claim_of(now, pod).map(|claim| &claim.volume);
    let requested = volume.filter(|it| it.request.is_some() && it.request == desired_size(now));
    let since = requested.and_then(|volume| volume.awaits_mount_since);
    since.is_some_and(|since| {
        now.observed.time.duration_since(since) >= ONLINE_EXPANSION
            && pod.facts.created <= Some(since)
    })
}

/// The lowest pod that still uses an `emptyDir` although its StatefulSet has a claim template.
///
/// Kubernetes' controller fails at that pod and may not create higher ones, so the rolling update has to replace it next.
pub(crate) fn first_without_claim<'a>(now: &GroupView<'a>) -> Option<&'a DataPod> {
    template::claim(now.observed.stateful_set(&now.desired.names)?)?;
    now.observed
        .data
        .iter()
        .find(|pod| pod.facts.claim.is_none())
}

pub(super) fn desired_size(now: &GroupView<'_>) -> Option<u64> {
    quantity::bytes(&Quantity(now.desired.pods.lifecycle.volume_size.clone()?))
}

/// The bound PVCs that stay and are smaller than the spec asks.
fn undersized<'a>(now: &GroupView<'a>) -> impl Iterator<Item = &'a ClaimFacts> {
    claims(now).filter(|claim| {
        let capacity = claim.volume.capacity;
        let stays = !claim.leaving && !is_outdated(now, claim);
        stays && capacity.is_some() && capacity < desired_size(now)
    })
}

/// The requests for larger volumes. A request that the driver could not satisfy also follows the spec downwards.
pub(crate) fn expansions(now: &GroupView<'_>, is_interim: bool) -> Vec<Step> {
    let desired = desired_size(now);
    let expand = |claim: &ClaimFacts| {
        let (size, volume) = (
            now.desired.pods.lifecycle.volume_size.clone()?,
            &claim.volume,
        );
        let is_due =
            volume.request < desired || (volume.request > desired && volume.error.is_some());
        let why = format!("expanding {} to {size}", claim.name);
        is_due
            .then(|| ApiRequest::ExpandClaim(Target::new(&claim.name, &claim.uid), size).step(why))
    };
    let target = template::target_class(now, is_interim);
    let stays = |claim: &&ClaimFacts| target.is_none() || claim.volume.class == target;
    undersized(now).filter(stays).filter_map(expand).collect()
}

/// What keeps a change of the volumes from completing, with the remedy.
pub(crate) fn obstacle(now: &GroupView<'_>) -> Option<(Reason, String)> {
    let holds_data = |claim: &ClaimFacts| is_outdated(now, claim) && !claim.volume.is_blank;
    if now.desired.data == 1 && claims(now).any(holds_data) {
        return Some((Reason::Blocked, ONLY_VOLUME.to_owned()));
    }
    let failed = undersized(now).find_map(|claim| {
        let (name, error) = (&claim.name, explained(claim.volume.error.as_ref()?));
        let present = size(now)?;
        Some(format!(
            "the storage driver cannot expand {name}: {error}. If the error persists, set the size back to {present}, or \
             change the storage class"
        ))
    });
    let message = failed.or_else(|| {
        let first = first_without_claim(now).filter(|pod| !pod.facts.terminating)?;
        let is_missing = |ordinal: &u16| now.observed.data.iter().all(|pod| pod.ordinal != *ordinal);
        let missing = (first.ordinal..now.desired.data).find(is_missing)?;
        let (missing, first) = (now.desired.names.pod(missing), &first.facts.name);
        Some(format!(
            "Kubernetes does not create {missing} while {first} has no PVC; check that another pod is in sync, then delete \
             the pod {first}"
        ))
    });
    Some((Reason::Blocked, message?))
}

/// A driver's error, and what happens next.
pub(super) fn explained(error: &str) -> String {
    let limit = if error.contains("VolumeModificationRateExceeded") {
        "EBS allows four modifications of a volume in 24 hours, and "
    } else {
        ""
    };
    let error = error.trim_end_matches('.');
    format!("{error}. {limit}Kubernetes keeps retrying")
}

/// The expansion that is under way.
pub(crate) fn progress(now: &GroupView<'_>) -> Option<(Reason, String)> {
    let name = &undersized(now).next()?.name;
    let message = format!("waiting for the storage driver to expand {name}");
    Some((Reason::ExpandingVolumes, message))
}

/// The capacity of the smallest volume as a quantity, which is zero until one is bound.
pub(crate) fn size(now: &GroupView<'_>) -> Option<String> {
    now.desired.pods.lifecycle.volume_size.as_ref()?;
    let smallest = claims(now).filter_map(|claim| claim.volume.capacity).min();
    Some(spelled(smallest.unwrap_or(0)))
}

/// A size as an exact quantity.
pub(crate) fn spelled(bytes: u64) -> String {
    let mut units = [(30, "Gi"), (20, "Mi")].into_iter();
    let unit = units.find(|(shift, _)| bytes > 0 && bytes.trailing_zeros() >= *shift);
    let (shift, suffix) = unit.unwrap_or((0, ""));
    format!("{}{suffix}", bytes >> shift)
}
