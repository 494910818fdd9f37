//! Why a data pod gets no volume, and which field to change. Pure.

use jiff::SignedDuration;

use crate::controller::{
    observe::{ClaimFacts, PodFacts, warning},
    plan::input::view::GroupView,
};

/// How long provisioning a volume may take before its pod counts as stuck.
const PROVISIONING: SignedDuration = SignedDuration::from_secs(30);
/// The same limit if no controller has reported an error. A class that waits for its first consumer may create a disk in a cloud.
const SILENT_PROVISIONING: SignedDuration = SignedDuration::from_mins(1);
/// How the scheduler refuses a node because of a PVC that has no volume.
const NO_VOLUME: [&str; 2] = ["enough free storage", "persistent volumes to bind"];

const SIZE: &str = "the volume's size in spec.pipeline.storage";
const CLASS: &str =
    "set spec.pipeline.storage.storageClassName to a class from kubectl get storageclass";

/// Whether a pod's volume is still being provisioned. The scheduler refuses every new pod until then, which needs no action.
pub(super) fn is_under_way(now: &GroupView<'_>, facts: &PodFacts) -> bool {
    let since = facts.claim_awaited_since;
    since.is_some_and(|since| now.observed.time.duration_since(since) < PROVISIONING)
}

/// What keeps a PVC from being created or bound, with the remedy.
pub(super) fn obstacle(now: &GroupView<'_>) -> Option<String> {
    now.desired.pods.lifecycle.volume_size.as_ref()?;
    let mut unbound = now.observed.unbound_claims();
    let found = unbound.find_map(|(pod, claim)| of_claim(now, pod, claim));
    found.or_else(|| refused_claim(now))
}

/// A quota or a `LimitRange` does not admit the PVC's size.
fn refused_claim(now: &GroupView<'_>) -> Option<String> {
    let limits = [
        "requests.storage",
        "storage usage per PersistentVolumeClaim",
    ];
    let mut warnings = now.observed.warnings.iter();
    let refusal = warnings.find(|it| limits.iter().any(|limit| it.contains(limit)))?;
    Some(format!(
        "{refusal}; set {SIZE} to a size that the namespace allows, or change its quota or LimitRange"
    ))
}

fn of_claim(now: &GroupView<'_>, pod: &PodFacts, claim: &ClaimFacts) -> Option<String> {
    let cause = cause(now, pod, claim)?;
    let name = &claim.name;
    let Some(class) = &claim.volume.class else {
        let is_unused = now.observed.claims.values().all(|it| it.volume.is_blank);
        let otherwise = if is_unused {
            ", or set spec.pipeline.storage to {emptyDir: {}} to run without volumes and lose the data with the pods"
        } else {
            ""
        };
        return Some(format!(
            "the PVC {name} gets no volume, because the cluster has no default StorageClass; {CLASS}{otherwise}"
        ));
    };
    let remedy = if cause.contains(&format!("\"{class}\" not found")) {
        CLASS.to_owned()
    } else {
        format!(
            "check that the provisioner of the StorageClass {class} runs, set {SIZE} to a size that it offers, or {CLASS}"
        )
    };
    Some(format!("the PVC {name} gets no volume: {cause}; {remedy}"))
}

/// `None` while the volume may be on its way, or while the pod waits for something else.
fn cause<'a>(now: &GroupView<'a>, pod: &'a PodFacts, claim: &ClaimFacts) -> Option<&'a str> {
    let subject = format!("{}: ", warning::claim_subject(claim));
    let mut warnings = now.observed.warnings.iter();
    if let Some(event) = warnings.find_map(|it| it.strip_prefix(&subject)) {
        return Some(event);
    }
    let Some(refusal) = pod.trouble.as_deref() else {
        let waited = now.observed.time.duration_since(pod.created?);
        return (waited >= SILENT_PROVISIONING).then_some("no provisioner has created one");
    };
    let is_late = pod.claim_awaited_since.is_some() && !is_under_way(now, pod);
    let is_cause = is_late || NO_VOLUME.iter().any(|it| refusal.contains(it));
    is_cause.then_some(refusal)
}
