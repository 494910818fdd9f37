//! Data directories that are full, almost full, or on a PVC that is being deleted. Pure.

use std::time::Duration;

use crate::{
    api::Reason,
    controller::{
        observe::{DataPod, incident::Incident},
        plan::{
            config::sizing::mebibytes,
            input::{remedy, view::GroupView},
            pods::storage,
        },
        state::ReconcileState,
    },
};

/// Free space that needs no warning on a large file system, such as a node's, unless a snapshot needs more.
const AMPLE: u64 = 1 << 30;
/// The free share of a node's disk below which a kubelet evicts pods by default, if that disk also holds the images.
const EVICTION_PERCENT: u64 = 15;
/// An older error does not explain why a server cannot write now. Servers retry within seconds.
const RELEVANT: Duration = Duration::from_mins(5);

/// The servers that cannot write their data, with the error and the remedy. Those with the first one's error are named.
pub(super) fn full(now: &GroupView<'_>, state: &ReconcileState) -> Option<String> {
    let error = |pod: &DataPod| {
        let kinds = [Incident::DiskFull, Incident::WriteFailed];
        state
            .observations
            .incidents
            .latest(pod, &kinds, RELEVANT, now.observed.at)
    };
    let first = error(now.observed.data.iter().find(|pod| now.cannot_write(pod))?);
    let (pods, remedy) = with_remedy(now, |pod| now.cannot_write(pod) && error(pod) == first)?;
    let what = format!("{pods} cannot write its data to disk and may reject writes");
    Some(match first {
        Some((Incident::DiskFull, detail)) => format!("{what}: {detail}; {remedy}"),
        Some((_, detail)) => format!("{what}: {detail}; check its log, its volume and its node"),
        None => format!("{what}. Its log has the error; if the disk is full, {remedy}"),
    })
}

/// The servers that will soon fail to write their data, with the remedy.
pub(super) fn low(now: &GroupView<'_>, state: &ReconcileState) -> Option<String> {
    let mut conditions = now.observed.status.conditions.iter();
    let is_reported = conditions.any(|it| it.reason == Reason::DiskLow.as_str());
    let is_low = |pod: &DataPod, reserved_percent: u64| {
        let found = state
            .observations
            .incidents
            .disk(pod)
            .zip(pod.answer.given());
        found.is_some_and(|(disk, report)| {
            // A snapshot or AOF rewrite writes a second copy. That is no larger than the data in memory, or than the present files.
            let used = disk.total_bytes.saturating_sub(disk.available_bytes);
            let needed = report
                .usage
                .dataset
                .min(used)
                .max(AMPLE.min(disk.total_bytes / 10));
            // The margin keeps the condition from flapping.
            let margin = if is_reported { needed / 4 } else { 0 };
            disk.available_bytes < needed + margin + disk.total_bytes / 100 * reserved_percent
        })
    };
    let is_on_disk = now
        .desired
        .config
        .sizing
        .as_ref()
        .is_none_or(|it| it.files == 0);
    let may_be_evicted =
        |pod: &&DataPod| is_on_disk && pod.facts.claim.is_none() && is_low(pod, EVICTION_PERCENT);
    if let Some((pods, _)) = with_remedy(now, may_be_evicted) {
        return Some(format!(
            "{pods} may soon be evicted and lose its data, because a kubelet by default keeps up to {EVICTION_PERCENT}% of its \
             node's disk free; free space on the node, or use PVCs"
        ));
    }
    let Some((pods, remedy)) = with_remedy(now, |pod| is_low(pod, 0)) else {
        return near_eviction(now, is_reported);
    };
    Some(format!(
        "{pods} may soon lack the disk space for a snapshot or its AOF, and then rejects writes; {remedy}"
    ))
}

/// A limit on an `emptyDir` does not show in its file system. All pods reach it together, and the kubelet then evicts them.
fn near_eviction(now: &GroupView<'_>, is_reported: bool) -> Option<String> {
    let limit = now.desired.config.sizing.as_ref()?.disk?;
    let dataset = now.servers().map(|(_, it)| it.usage.dataset).max()?;
    let needed = dataset * 2 + if is_reported { dataset / 2 } else { 0 };
    (needed > limit).then(|| {
        format!(
            "two snapshots may exceed the storage limit of {}, at which the kubelet evicts every data pod; raise the sizeLimit \
             of spec.pipeline.storage.emptyDir or the ephemeral-storage limit, or use PVCs",
            mebibytes(limit)
        )
    })
}

fn with_remedy(
    now: &GroupView<'_>,
    is_affected: impl Fn(&&DataPod) -> bool,
) -> Option<(String, String)> {
    let pods: Vec<_> = now.observed.data.iter().filter(is_affected).collect();
    let remedy = more_space(now, pods.first()?);
    let names: Vec<&str> = pods.iter().map(|it| it.facts.name.as_str()).collect();
    let each = if names.len() > 1 { "each of " } else { "" };
    Some((format!("{each}{}", names.join(", ")), remedy))
}

/// How to give a pod's data directory more space. Only an `emptyDir` in memory has a file system as large as its limit.
pub(super) fn more_space(now: &GroupView<'_>, pod: &DataPod) -> String {
    if pod.facts.claim.is_some() {
        let claim = now.observed.claims.get(&pod.ordinal);
        let more = remedy::more_storage(now.desired, claim.and_then(|it| it.volume.capacity));
        format!("{more}, or free space in /data")
    } else if now
        .desired
        .config
        .sizing
        .as_ref()
        .is_some_and(|it| it.files > 0)
    {
        "raise spec.pipeline.storage.emptyDir.sizeLimit, or free space in /data".to_owned()
    } else {
        "free space on the node or in /data".to_owned()
    }
}

/// The PVCs that a user has deleted under running pods, with the remedy.
pub(super) fn deleted(now: &GroupView<'_>) -> Option<String> {
    let pods = now
        .observed
        .data
        .iter()
        .filter(|pod| pod.facts.is_living() && pod.ordinal < now.desired.data);
    let claims = pods.filter_map(|pod| storage::deleted_claim(now, pod));
    let claims: Vec<&str> = claims.map(|claim| claim.name.as_str()).collect();
    let first = if now.desired.data == 1 && now.desired.pods.one_pod.is_none() {
        "set spec.pipeline.replicas to 2 and "
    } else {
        ""
    };
    (!claims.is_empty()).then(|| {
        format!(
            "Kubernetes deletes the data on {} as soon as the pod stops, because the PVC was deleted; {first}run kubectl \
             pipeline restart {} to move the pods to new PVCs one at a time",
            claims.join(", "),
            now.desired.names.pipeline()
        )
    })
}
