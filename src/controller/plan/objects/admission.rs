//! Keeps a new pod template out of a workload until Kubernetes would admit its pods. Pure.
//!
//! A Deployment removes a pod as soon as its template changes, and a StatefulSet recreates any lost pod from its template.
//! The rest of the workload is still written, because a scale-down may be what frees the quota.
//!
//! A quota does not hold back the data pods' template if the new pods need no more of it, or if a pod is broken: the template may free the
//! quota or repair the pod. The rolling update still checks each healthy pod's replacement.

use k8s_openapi::api::apps::v1::StatefulSet;

use super::template;
use crate::{
    controller::{
        plan::{
            input::{
                mode::{Change, workloads},
                view::GroupView,
            },
            master::membership,
            pods::{
                progress,
                successor::{self, Hold},
            },
            step::Step,
        },
        state::PodsState,
    },
    kubernetes::{
        admission::{Obstacle, Trial},
        kind::{Kind, Object},
    },
    render::hash,
};

/// The workloads whose new template is held back.
#[derive(Debug, Default)]
pub(crate) struct Holds {
    pub(crate) data: Option<Hold>,
    pub(crate) dukes: Option<Hold>,
    pub(crate) dry_runs: Vec<Step>,
}

impl Holds {
    /// Puts the live template back into each workload whose new pods would be rejected.
    pub(super) fn plan(
        now: &GroupView<'_>,
        rendered: &mut [Object],
        pods_state: &mut PodsState,
    ) -> Self {
        let mut holds = Self::default();
        if now.is_fresh() || !now.may(Change::RollingUpdate) {
            return holds;
        }
        let ids = workloads(&now.desired.names);
        let renews = progress::renews_templates(now);
        for object in rendered.iter_mut().filter(|it| ids.contains(&it.id())) {
            let Some(live) = now.observed.live.get(&object.id()) else {
                continue;
            };
            let Some(trial) = trial(now, object, live, renews) else {
                continue;
            };
            let mut hold = successor::check(now, trial, pods_state, &mut holds.dry_runs);
            let slot = if object.kind() == Kind::StatefulSet {
                hold.take_if(|it| is_left_to_rolling_update(now, it));
                &mut holds.data
            } else {
                &mut holds.dukes
            };
            if hold.is_some() {
                template::restore(object, live);
            }
            *slot = hold;
        }
        holds
    }

    pub(super) fn is_empty(&self) -> bool {
        self.data.is_none() && self.dukes.is_none() && self.dry_runs.is_empty()
    }

    /// Whether a workload awaits its first verdict. It is not scaled meanwhile, or the new pods would be outdated.
    pub(super) fn is_pending(&self, kind: Kind) -> bool {
        let hold = if kind == Kind::StatefulSet {
            &self.data
        } else {
            &self.dukes
        };
        hold.as_ref().is_some_and(|it| it.obstacle.is_none())
    }
}

/// The trial for a workload whose template changes, and what the status calls its pods.
fn trial(
    now: &GroupView<'_>,
    desired: &Object,
    live: &Object,
    renews: bool,
) -> Option<(Trial, &'static str)> {
    let text = template::changed(desired, live, renews)?;
    let key = hash::digest(text.as_bytes());
    let mut desired = desired.clone();
    desired.meta_mut().uid.clone_from(&live.meta().uid);
    if let Some(set) = desired.downcast::<StatefulSet>() {
        return Some((successor::of_data(now, set, key)?, "the new data pods"));
    }
    let has_state = now.desired.dukes > 0 && !membership::may_replace_all(now);
    let dukes = desired.as_deployment().filter(|_| has_state)?;
    Some((successor::of_dukes(now, dukes, key)?, "the new Dukes"))
}

/// Whether the template is written despite a quota, because it may free the quota or repair a pod. The rolling update
/// still checks the successor of each healthy pod.
fn is_left_to_rolling_update(now: &GroupView<'_>, hold: &Hold) -> bool {
    let mut pods = now.observed.data.iter().map(|pod| &pod.facts);
    let is_broken =
        pods.any(|it| !it.ready && it.trouble.is_some()) || !now.observed.warnings.is_empty();
    matches!(hold.obstacle, Some(Obstacle::Quota { grows, .. }) if !grows || is_broken)
}
