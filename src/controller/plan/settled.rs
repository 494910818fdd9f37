//! Lets a plan skip rendering and comparing the objects, if an earlier plan found them up to date. Pure.
//!
//! Every other stage runs as usual, but on an outline of the objects, which is small enough to keep for each group.
//! A stage that needs more must extend [`Settled::outline`]. The planner's tests repeat each plan with the outline to check that.

use std::{collections::BTreeMap, sync::Arc};

use k8s_openapi::api::{
    core::v1::{PodSpec, PodTemplateSpec},
    discovery::v1::EndpointSlice,
};

use super::{
    RenderInput,
    config::synchronous::has_gate_port,
    input::{Requirements, view::GroupView},
    objects::writes::{NoWrites, Writes},
    pods::{growth::size::Size, progress::renews_templates},
};
use crate::{
    api::label,
    controller::observe::Observation,
    kubernetes::kind::{Kind, Object, ObjectId},
};

/// The finding that no object needs a write, with the decisions that the objects were rendered from.
///
/// It applies only as long as the desired state and the cached objects stay the same.
#[derive(Debug)]
pub(crate) struct Settled {
    input: RenderInput,
    size: Option<Size>,
    writes: NoWrites,
}

impl Settled {
    pub(super) fn of(input: RenderInput, size: Option<Size>, writes: &Writes) -> Option<Self> {
        // The next passwords are random.
        let writes = writes
            .lasting()
            .filter(|_| input.next_passwords.is_none())?;
        Some(Self {
            input,
            size,
            writes,
        })
    }

    /// The same finding again, if the earlier stages have made the same decisions.
    pub(super) fn writes(
        &self,
        now: &GroupView<'_>,
        input: &RenderInput,
        size: Option<Size>,
    ) -> Option<Writes> {
        let is_same = self.input == *input && self.size == size && !renews_templates(now);
        is_same.then(|| self.writes.clone().into())
    }

    /// The live objects without the parts that only serve to compare or write them.
    pub(crate) fn outline(
        &self,
        desired: &Requirements,
        observed: &Observation,
    ) -> BTreeMap<ObjectId, Object> {
        // Growth and resizes read the pod template.
        let resizes =
            self.size.is_some() || observed.data.iter().any(|it| it.facts.resize.is_some());
        let needed = observed
            .live
            .iter()
            .filter(|(id, _)| is_needed(id, desired));
        let outlines = needed.map(|(id, object)| {
            let mut object = object.clone();
            let is_whole = (id.kind == Kind::StatefulSet && resizes)
                || (id.kind == Kind::Service && id.name != desired.names.data())
                || id.kind == Kind::Secret;
            if !is_whole {
                trim(&mut object);
            }
            (id.clone(), object)
        });
        outlines.collect()
    }

    /// The master's slices that belong to the outline. Those with the gate's port show where clients go.
    pub(crate) fn slices(observed: &Observation) -> Vec<Arc<EndpointSlice>> {
        let slices = observed.master_slices.iter();
        slices.filter(|it| has_gate_port(it)).cloned().collect()
    }
}

fn is_needed(id: &ObjectId, desired: &Requirements) -> bool {
    let names = &desired.names;
    match id.kind {
        Kind::CronJob | Kind::Deployment | Kind::StatefulSet => true,
        Kind::ConfigMap => id.name != names.duke(),
        Kind::Secret => {
            id.name == names.binding_secret()
                || desired.credentials.bindings.logins.contains_key(&id.name)
        }
        Kind::Service => {
            ![names.duke(), names.pods_service(), names.replicas_service()].contains(&id.name)
        }
        Kind::Certificate
        | Kind::DisruptionBudget
        | Kind::EndpointSlice
        | Kind::Job
        | Kind::NetworkPolicy
        | Kind::PodMonitor
        | Kind::PrometheusRule => false,
    }
}

/// Removes labels, owners, selectors and pod templates.
fn trim(object: &mut Object) {
    let metadata = object.meta_mut();
    (metadata.labels, metadata.owner_references) = (None, None);
    if let Some(annotations) = &mut metadata.annotations {
        annotations.remove(label::TEMPLATE);
    }
    // Without a spec, the planner would not look up the verdicts of dry runs.
    let template = PodTemplateSpec {
        metadata: None,
        spec: Some(PodSpec::default()),
    };
    if let Object::StatefulSet(set) = object {
        let spec = &mut Arc::make_mut(set).spec;
        (spec.selector.match_labels, spec.template) = (None, template);
    } else if let Object::Deployment(deployment) = object {
        let spec = &mut Arc::make_mut(deployment).spec;
        (spec.selector.match_labels, spec.template) = (None, template);
    } else if let Object::CronJob(cron_job) = object {
        Arc::make_mut(cron_job).spec.job_template.spec = None;
    } else if let Object::Service(service) = object
        && let Some(spec) = &mut Arc::make_mut(service).spec
    {
        spec.selector = None;
    }
}
