//! The first stage of a plan: decides the mode, and the requirements that apply in it. Pure.

use crate::controller::{
    memory::{ConfigState, Observations, PodsState},
    observe::Observation,
    plan::{
        config::{credentials::refused, sizing::Sizing},
        input::{Requirements, mode::Activity, tls::Wish, view::Situation},
        master::follow,
        pods::{growth::size::Size, hibernation::Hibernation, one_pod, retained},
    },
};

/// What the later stages build on.
#[derive(Debug)]
pub(crate) struct Selection {
    /// The spec with the mode, the pod counts and the derived directives that apply now.
    pub(crate) wanted: Requirements,
    pub(crate) sizing: Sizing,
    /// The memory limit of a group that may grow.
    pub(crate) size: Option<Size>,
    pub(crate) hibernation: Hibernation,
    /// Whether a pause holds back a change of the number of pods.
    pub(crate) holds_scaling: bool,
    /// Why a retained PVC keeps the group below the desired number of pods.
    pub(crate) scale_up_obstacle: Option<String>,
}

impl Selection {
    pub(crate) fn of(
        spec: &Requirements,
        seen: &Observation,
        config_state: &mut ConfigState,
        pods_state: &mut PodsState,
        observations: &Observations,
    ) -> Self {
        let mut wanted = spec.clone();
        wanted
            .status
            .warnings
            .extend_from_slice(&spec.credentials.bindings.warnings);
        wanted
            .status
            .warnings
            .extend(refused::warning(&Situation::of(spec, seen), config_state));
        if spec.pods.lifecycle.volume_size.is_some() {
            wanted.pods.persists &= seen.data.iter().all(|pod| pod.facts.claim.is_some());
        }
        let size = Size::of(&Situation::of(spec, seen), follow::restore_target);
        if let Some((sizing, size)) = wanted.config.sizing.as_mut().zip(size) {
            (sizing.limit, sizing.reserved) = (Some(size.limit), size.request());
        }
        one_pod::select(&mut wanted, seen, pods_state);
        let pods = (wanted.data, wanted.dukes);
        if spec.pods.lifecycle.paused {
            keep_size(&mut wanted, &Situation::of(spec, seen));
        }
        let holds_scaling = (wanted.data, wanted.dukes) != pods;
        let scale_up_obstacle = fit_to_retained_volumes(&mut wanted, seen);
        let sizing = Sizing::of(&Situation::of(&wanted, seen), config_state, observations);
        let mut wanted = sizing.applied_to(wanted);

        let now = Situation::of(&wanted, seen);
        // Hibernation would write the StatefulSet, with a template that cannot hold the data.
        let hibernation = match sizing.blocker {
            Some(_) => Hibernation::Awake,
            None => Hibernation::of(&now),
        };
        let activity = if hibernation.has_begun() {
            Activity::Hibernating
        } else if now.is_following() {
            Activity::Following
        } else {
            Activity::Serving
        };
        if !follow::needs_dukes(&now) {
            wanted.dukes = 0;
        }
        wanted.activity = activity;
        Self {
            wanted,
            sizing,
            size,
            hibernation,
            holds_scaling,
            scale_up_obstacle,
        }
    }
}

/// Adds the pods that have to read retained PVCs, and leaves out those that would overwrite one. Returns why it left any out.
fn fit_to_retained_volumes(wanted: &mut Requirements, seen: &Observation) -> Option<String> {
    let now = Situation::of(wanted, seen);
    let (limit, obstacle) = retained::scale_up_limit(&now).unzip();
    wanted.data = limit
        .unwrap_or(wanted.data)
        .max(retained::pods_needed(&now));
    obstacle
}

/// A paused group keeps its number of pods and its memory limit.
fn keep_size(wanted: &mut Requirements, now: &Situation<'_>) {
    let data = now.live_data().filter(|count| *count > 0);
    wanted.data = data.unwrap_or(wanted.data);
    let dukes = now.deployment();
    let dukes = dukes.and_then(|live| u32::try_from(live.spec.replicas?).ok());
    wanted.dukes = dukes.filter(|count| *count > 0).unwrap_or(wanted.dukes);
    if let Some(sizing) = &mut wanted.config.sizing {
        let pods = now.seen.data.iter();
        sizing.limit = pods.filter_map(|pod| pod.facts.memory_limit).min();
    }
}

/// The requirements of a group whose spec the operator does not apply.
pub(crate) fn halted(spec: &Requirements, seen: &Observation) -> Requirements {
    let reports = seen.dukes.iter().filter_map(|pod| pod.answer.given());
    let activity = if Situation::of(spec, seen).is_following() {
        Activity::HaltedFollowing
    } else {
        Activity::Halted
    };
    let mut wanted = spec.clone();
    wanted.activity = activity;
    wanted.master.quorum = reports.map(|report| report.quorum).max();
    wanted.config.encryption = spec.config.encryption.as_ref().and_then(Wish::kept);
    wanted
}
