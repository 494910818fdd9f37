//! Disruption budgets: an eviction never takes two pods of a kind at once.
//!
//! A data pod is ready when it is in sync, so that whoever drains nodes one after the other waits
//! for the copies. Besides, a budget is closed while the operator sees that no
//! pod of its kind may be lost. Pods that are not ready are evicted only while the rest is complete, which is
//! what Kubernetes does unless told otherwise: one that is not in sync may still have what others
//! lack.

use k8s_openapi::{
    api::policy::v1::{PodDisruptionBudget, PodDisruptionBudgetSpec},
    apimachinery::pkg::{apis::meta::v1::LabelSelector, util::intstr::IntOrString},
};

use super::metadata;
use crate::api::{
    label::{self, Component},
    resolved::Resolved,
};

/// The budget of the data pods; `closed` says why nobody may be evicted now, if so.
#[must_use]
pub fn data(resolved: &Resolved, closed: Option<&str>) -> PodDisruptionBudget {
    budget(resolved, Component::Data, resolved.names.data(), closed)
}

/// The same of the Dukes.
#[must_use]
pub fn duke(resolved: &Resolved, closed: Option<&str>) -> PodDisruptionBudget {
    budget(resolved, Component::Duke, resolved.names.duke(), closed)
}

fn budget(
    resolved: &Resolved,
    component: Component,
    name: String,
    closed: Option<&str>,
) -> PodDisruptionBudget {
    let mut metadata = metadata(resolved, component, name);
    if let Some(why) = closed {
        let annotations = metadata.annotations.get_or_insert_default();
        annotations.insert(label::CLOSED_BECAUSE.to_owned(), why.to_owned());
    }
    // Kubernetes would never evict an only pod that is not ready, because no budget is left for it.
    let is_one_pod = resolved.duke.replicas == 0 && component == Component::Data;
    let evicts_unready = is_one_pod && (closed.is_none() || resolved.data.persists());
    PodDisruptionBudget {
        metadata,
        spec: Some(PodDisruptionBudgetSpec {
            max_unavailable: Some(IntOrString::Int(closed.is_none().into())),
            selector: Some(LabelSelector {
                match_labels: Some(label::selector(&resolved.name, component)),
                ..LabelSelector::default()
            }),
            unhealthy_pod_eviction_policy: evicts_unready.then(|| "AlwaysAllow".to_owned()),
            ..PodDisruptionBudgetSpec::default()
        }),
        ..PodDisruptionBudget::default()
    }
}
