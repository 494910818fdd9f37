//! The first stage of a plan: decides the mode, and the requirements that apply in it. Pure.

use crate::controller::{
    observe::Observation,
    plan::{
        config::{
            credentials::refused,
            sizing::{self, Sizing},
        },
        input::{Requirements, mode::Activity, tls::DesiredTls, view::GroupView},
        master::follow,
        pods::{growth::size::Size, hibernation::Hibernation, one_pod, retained},
    },
    state::{ConfigState, Observations, PodsState},
};

/// What the later stages build on.
#[derive(Debug)]
pub(crate) struct Selection {
    /// The spec with the mode, the pod counts and the derived directives that apply now.
    pub(crate) desired: Requirements,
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
        observed: &Observation,
        config_state: &mut ConfigState,
        pods_state: &mut PodsState,
        observations: &Observations,
    ) -> Self {
        let mut desired = spec.clone();
        desired
            .status
            .warnings
            .extend_from_slice(&spec.credentials.bindings.warnings);
        desired.status.warnings.extend(refused::warning(
            &GroupView::of(spec, observed),
            config_state,
        ));
        if spec.pods.lifecycle.volume_size.is_some() {
            desired.pods.persists &= observed.data.iter().all(|pod| pod.facts.claim.is_some());
        }
        sizing::observe_agents(&mut desired, &GroupView::of(spec, observed), observations);
        let size = Size::of(&GroupView::of(&desired, observed), follow::restore_target);
        if let Some((sizing, size)) = desired.config.sizing.as_mut().zip(size) {
            (sizing.limit, sizing.reserved) = (Some(size.limit), size.request());
        }
        one_pod::select(&mut desired, observed, pods_state);
        let pods = (desired.data, desired.dukes);
        if spec.pods.lifecycle.paused {
            keep_size(&mut desired, &GroupView::of(spec, observed));
        }
        let holds_scaling = (desired.data, desired.dukes) != pods;
        let scale_up_obstacle = fit_to_retained_volumes(&mut desired, observed);
        let sizing = Sizing::of(
            &GroupView::of(&desired, observed),
            config_state,
            observations,
        );
        let mut desired = sizing.applied_to(desired);

        let now = GroupView::of(&desired, observed);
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
            desired.dukes = 0;
        }
        desired.activity = activity;
        Self {
            desired,
            sizing,
            size,
            hibernation,
            holds_scaling,
            scale_up_obstacle,
        }
    }
}

/// Adds the pods that have to read retained PVCs, and leaves out those that would overwrite one. Returns why it left any out.
fn fit_to_retained_volumes(desired: &mut Requirements, observed: &Observation) -> Option<String> {
    let now = GroupView::of(desired, observed);
    let (limit, obstacle) = retained::scale_up_limit(&now).unzip();
    desired.data = limit
        .unwrap_or(desired.data)
        .max(retained::pods_needed(&now));
    obstacle
}

/// A paused group keeps its number of pods and its memory limit.
fn keep_size(desired: &mut Requirements, now: &GroupView<'_>) {
    let data = now.live_data().filter(|count| *count > 0);
    desired.data = data.unwrap_or(desired.data);
    let dukes = now.deployment();
    let dukes = dukes.and_then(|live| u32::try_from(live.spec.replicas?).ok());
    desired.dukes = dukes.filter(|count| *count > 0).unwrap_or(desired.dukes);
    if let Some(sizing) = &mut desired.config.sizing {
        let pods = now.observed.data.iter();
        sizing.limit = pods.filter_map(|pod| pod.facts.memory_limit).min();
    }
}

/// The requirements of a group whose spec the operator does not apply.
pub(crate) fn halted(spec: &Requirements, observed: &Observation) -> Requirements {
    let reports = observed.dukes.iter().filter_map(|pod| pod.answer.given());
    let activity = if GroupView::of(spec, observed).is_following() {
        Activity::HaltedFollowing
    } else {
        Activity::Halted
    };
    let mut desired = spec.clone();
    desired.activity = activity;
    desired.master.quorum = reports.map(|report| report.quorum).max();
    desired.config.encryption = spec.config.encryption.as_ref().and_then(DesiredTls::kept);
    desired
}
