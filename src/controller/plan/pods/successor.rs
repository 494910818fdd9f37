//! Checks with a dry run that Kubernetes would admit a pod's replacement, before a healthy pod is removed. Pure.
//!
//! Otherwise a quota or an admission policy could reject the new pod when the old one is already gone.

use k8s_openapi::{
    api::{
        apps::v1::{Deployment, StatefulSet},
        core::v1::{
            PersistentVolumeClaim, PersistentVolumeClaimVolumeSource, Pod, PodTemplateSpec, Volume,
        },
    },
    apimachinery::pkg::apis::meta::v1::OwnerReference,
};
use kube::{Resource as _, ResourceExt as _};

use super::storage;
use crate::{
    api::{Reason, label::Component},
    controller::{
        observe::DataPod,
        plan::{
            input::view::{GroupView, current_revision},
            step::{ApiRequest, Step, Target},
        },
        state::PodsState,
    },
    kubernetes::admission::{Obstacle, Trial, Verdict},
};

/// Why pods are not replaced yet.
#[derive(Clone, Debug)]
pub(crate) struct Hold {
    /// The successors, as the status calls them.
    subject: String,
    /// `None` until the API server has answered.
    pub(crate) obstacle: Option<Obstacle>,
}

impl Hold {
    /// The reason and message for the condition `Updated`.
    pub(crate) fn report(&self) -> (Reason, String) {
        let subject = &self.subject;
        let Some(obstacle) = &self.obstacle else {
            let why = format!("checking that Kubernetes would admit {subject}");
            return (Reason::RollingUpdate, why);
        };
        let why = format!(
            "the update is held back, because Kubernetes would not admit {subject}: {}",
            obstacle.explain()
        );
        (Reason::Blocked, why)
    }
}

/// Returns a hold unless the trial has passed, and adds the dry runs that are due to `steps`.
///
/// A policy may admit pods only from Kubernetes' controllers. Its denial is ignored if the running template gets it too.
pub(crate) fn check(
    now: &GroupView<'_>,
    (trial, subject): (Trial, &str),
    state: &mut PodsState,
    steps: &mut Vec<Step>,
) -> Option<Hold> {
    let mut verdict_of = |trial: &Trial| {
        let (verdict, is_due) = state.admissions.read(&trial.key, now.observed.at);
        if is_due {
            let why = format!("checking the admission of {subject}");
            let target = Target::new(&trial.pod.name_any(), "");
            steps.push(ApiRequest::DryRun(target, Box::new(trial.clone())).step(why));
        }
        verdict
    };
    let mut verdict = verdict_of(&trial);
    if verdict.as_ref().is_some_and(is_denied_by_policy)
        && let Some(running) = as_running(now, &trial)
    {
        let both = verdict.zip(verdict_of(&running));
        verdict = both.map(|(new, old)| if new == old { Ok(()) } else { new });
    }
    (verdict != Some(Ok(()))).then(|| Hold {
        subject: subject.to_owned(),
        obstacle: verdict.and_then(Result::err),
    })
}

/// Whether a webhook or an admission policy has denied the request. Other rejections apply to the controllers as well.
fn is_denied_by_policy(verdict: &Verdict) -> bool {
    let denials = ["\" denied the request", "' denied request"];
    matches!(verdict, Err(Obstacle::Rejected(cause)) if denials.iter().any(|it| cause.contains(it)))
}

/// The same trial with the live template. A rolling update has already changed that, so the server image is a running pod's.
fn as_running(now: &GroupView<'_>, trial: &Trial) -> Option<Trial> {
    let key = format!("{} as running", trial.key);
    if trial.pod.name_any() == trial_duke(now) {
        // A Duke that is only rescheduled has no update that would justify the risk.
        return of_dukes(now, now.deployment()?, key).filter(|it| it.pod != trial.pod);
    }
    let mut running = of_data(now, now.observed.stateful_set(&now.desired.names)?, key)?;
    let mut pods = now.observed.data.iter().map(|pod| &pod.facts);
    let old = pods.find(|it| it.is_running() && trial.replaced.contains(&it.name));
    let mut containers = running.pod.spec.as_mut()?.containers.iter_mut();
    let server = containers.find(|it| it.name == Component::Data.as_str());
    if let Some((server, image)) = server.zip(old.and_then(|it| it.image.clone())) {
        server.image = Some(image);
    }
    Some(running)
}

fn trial_duke(now: &GroupView<'_>) -> String {
    format!("{}-dry-run", now.desired.names.duke())
}

/// The trial for replacing one data pod from the live StatefulSet, with its PVC if it needs a new one.
pub(crate) fn of_pod(now: &GroupView<'_>, pod: &DataPod) -> Option<Trial> {
    let live = now.observed.stateful_set(&now.desired.names)?;
    let key = format!("{} {}", pod.facts.uid, current_revision(live)?);
    let needs_claim = storage::outdated_claim(now, pod).is_some()
        || now
            .observed
            .claims
            .get(&pod.ordinal)
            .is_none_or(|it| it.leaving);
    Some(Trial {
        replaced: vec![pod.facts.name.clone()],
        claim: claim(live, &pod.facts.name).filter(|_| needs_claim),
        ..of_data(now, live, key)?
    })
}

/// The trial for replacing all data pods that stay.
pub(crate) fn of_data(now: &GroupView<'_>, set: &StatefulSet, key: String) -> Option<Trial> {
    // With an unused name, the API server returns the pod as admission has changed it.
    let ordinal = now.holders_end();
    let name = now.desired.names.pod(ordinal);
    let mut pod = pod_from(&set.spec.template, &name, set.controller_owner_ref(&()))?;
    let labels = [
        ("statefulset.kubernetes.io/pod-name", name.clone()),
        ("apps.kubernetes.io/pod-index", ordinal.to_string()),
    ];
    pod.labels_mut()
        .extend(labels.map(|(key, value)| (key.to_owned(), value)));
    let spec = pod.spec.as_mut()?;
    if let Some((template, claim)) = storage::template::claim(set).zip(claim(set, &name)) {
        let volumes = spec.volumes.get_or_insert_default();
        volumes.retain(|it| it.name != template.name_any());
        volumes.push(Volume {
            name: template.name_any(),
            persistent_volume_claim: Some(PersistentVolumeClaimVolumeSource {
                claim_name: claim.name_any(),
                read_only: None,
            }),
            ..Volume::default()
        });
    }
    spec.hostname = Some(name);
    spec.subdomain.clone_from(&set.spec.service_name);
    let staying = 0..now.live_data()?.min(now.desired.data);
    Some(Trial {
        key,
        pod,
        replaced: staying.map(|it| now.desired.names.pod(it)).collect(),
        claim: None,
    })
}

/// The trial for replacing all Dukes.
pub(crate) fn of_dukes(now: &GroupView<'_>, dukes: &Deployment, key: String) -> Option<Trial> {
    let name = trial_duke(now);
    let mut replaced: Vec<_> = now
        .observed
        .dukes
        .iter()
        .map(|it| it.facts.name.clone())
        .collect();
    let live = now.deployment()?.spec.replicas.unwrap_or(0).unsigned_abs();
    let count = usize::try_from(live.min(now.desired.dukes)).ok()?;
    // A Duke that is missing for the moment needs its room too.
    replaced.resize(replaced.len().max(count), name.clone());
    Some(Trial {
        key,
        pod: pod_from(&dukes.spec.template, &name, dukes.controller_owner_ref(&()))?,
        replaced,
        claim: None,
    })
}

fn pod_from(template: &PodTemplateSpec, name: &str, owner: Option<OwnerReference>) -> Option<Pod> {
    let mut metadata = template.metadata.clone().unwrap_or_default();
    metadata.name = Some(name.to_owned());
    metadata.generate_name = owner.as_ref().map(|it| format!("{}-", it.name));
    metadata.owner_references = owner.map(|it| vec![it]);
    Some(Pod {
        metadata,
        spec: Some(template.spec.clone()?),
        status: None,
    })
}

/// The PVC that the StatefulSet controller creates for a pod.
fn claim(set: &StatefulSet, pod: &str) -> Option<PersistentVolumeClaim> {
    let mut claim = storage::template::claim(set)?.clone();
    claim.metadata.name = Some(format!("{}-{pod}", claim.name_any()));
    let labels = set.spec.selector.match_labels.clone();
    claim.labels_mut().extend(labels.unwrap_or_default());
    claim.status = None;
    Some(claim)
}
