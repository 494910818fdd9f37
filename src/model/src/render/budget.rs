//! Renders the disruption budgets, which allow the eviction of at most one data pod and one Duke at a time.
//!
//! A data pod is Ready only when it is in sync, so draining nodes one after another waits for replication. The operator also
//! closes a budget completely while no pod of its kind may be lost. An unready pod can be evicted only while the budget is met,
//! which is Kubernetes' default, because a pod that is out of sync may still have data that the others lack.
//!
//! A group without Dukes is the exception, because that default would never evict its only pod while it is unready. Its budget
//! allows that eviction, unless the budget is closed and the data would not survive.

use k8s_openapi::{
    api::policy::v1::{PodDisruptionBudget, PodDisruptionBudgetSpec},
    apimachinery::pkg::{apis::meta::v1::LabelSelector, util::intstr::IntOrString},
};

use super::metadata;
use crate::api::{
    label::{self, Component},
    resolved::Resolved,
};

/// The budget of the data pods. If `closed` gives a reason, it allows no eviction.
#[must_use]
pub fn data(resolved: &Resolved, closed: Option<&str>) -> PodDisruptionBudget {
    budget(resolved, Component::Data, resolved.names.data(), closed)
}

/// The budget of the Dukes. If `closed` gives a reason, it allows no eviction.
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
