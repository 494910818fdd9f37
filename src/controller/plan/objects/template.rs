//! Pins pod templates, so that an operator upgrade restarts no pod unless an automatic update (`autoUpdate`) renews them. Pure.
//!
//! A new operator version may render pods differently, for example with other default images or probes. Each StatefulSet and
//! Deployment therefore carries two annotations: the template that was rendered for it, and a hash of the spec fields behind that
//! template. While the hash matches the spec, the stored template is applied again. That still repairs external changes to it,
//! and the rest of the object follows the current rendering.
//!
//! An object from a version without these annotations keeps its live template, unless the Pipeline has changed since its last
//! reconcile.

use std::sync::Arc;

use k8s_openapi::api::{
    apps::v1::{Deployment, StatefulSet},
    core::v1::PodTemplateSpec,
};
use kube::ResourceExt as _;
use serde::Serialize;
use serde_json::Value;

use crate::{
    api::label::{GROWN_MEMORY, HASH, MADE_FOR, RESTARTED_AT, TEMPLATE},
    controller::{observe::Observation, plan::pods::growth},
    kubernetes::{
        decode::Decode as _,
        drift,
        kind::{Kind, Object},
    },
    render::hash,
};

/// Puts the pinned templates into the rendered objects, and returns the kinds for which a newer template is available. If an
/// automatic update `renews` the templates, it only reports the kinds.
pub fn keep(renews: bool, objects: &mut [Object], observed: &Observation) -> Vec<Kind> {
    let mut behind = Vec::new();
    for object in &mut *objects {
        let (Some(drawn), Some(asked)) = (template(object), made_for(object)) else {
            continue;
        };
        let live = observed
            .live
            .get(&object.id())
            .filter(|live| match made_for(live) {
                Some(then) => then == asked,
                None => observed.status.observed_generation == observed.spec_generation,
            })
            .filter(|live| has_pods(live));
        let rendered = value(drawn);
        let text = rendered.to_string();
        // The usual case needs no parsing: the live object has the template that is rendered now.
        let older = live.filter(|live| annotation(live, TEMPLATE) != Some(text.as_str()));
        let kept = match older.map(in_force) {
            Some(InForce::Rendered(mut kept)) => {
                let has_grown = |it: &Object| annotation(it, GROWN_MEMORY).is_some();
                if has_grown(object) || older.is_some_and(has_grown) {
                    growth::size::copy_resources(drawn, &mut kept);
                }
                let labels = object.meta().labels.as_ref();
                let is_mover = labels.and_then(crate::api::mover::Task::of).is_some();
                if kept != *drawn && !is_mover {
                    behind.push(object.kind());
                }
                Some(kept)
            }
            Some(InForce::Found(kept)) => {
                if drift::difference(&rendered, &value(&kept)).is_some() {
                    behind.push(object.kind());
                }
                Some(kept)
            }
            None => None,
        };
        let kept = kept.filter(|_| !renews);
        let text = kept.as_ref().map_or(text, |kept| value(kept).to_string());
        set(object, kept, text);
    }
    behind
}

/// A workload that is scaled to zero needs no pinned template, because a new one restarts nothing.
fn has_pods(live: &Object) -> bool {
    let of_dukes = live.downcast::<Deployment>().map(|it| it.spec.replicas);
    of_dukes.or_else(|| Some(live.downcast::<StatefulSet>()?.spec.replicas)) != Some(Some(0))
}

/// The desired template as JSON, if it differs from the one that was last written.
pub(super) fn changed<'a>(desired: &'a Object, live: &Object, renews: bool) -> Option<&'a str> {
    let (text, before) = annotation(desired, TEMPLATE).zip(annotation(live, TEMPLATE))?;
    (text != before && (renews || made_for(desired) != made_for(live))).then_some(text)
}

/// Gives a desired workload the live template back, and the hash of the spec behind it.
pub(super) fn restore(desired: &mut Object, live: &Object) {
    let (InForce::Rendered(kept) | InForce::Found(kept)) = in_force(live);
    let annotations = desired.meta_mut().annotations.get_or_insert_default();
    annotations.insert(
        MADE_FOR.to_owned(),
        made_for(live).unwrap_or_default().to_owned(),
    );
    annotations.remove(GROWN_MEMORY);
    let grown = annotation(live, GROWN_MEMORY);
    annotations.extend(grown.map(|it| (GROWN_MEMORY.to_owned(), it.to_owned())));
    let text = value(&kept).to_string();
    set(desired, Some(kept), text);
}

/// The restart request in an object's template.
pub(super) fn restarted_at(object: &Object) -> Option<&str> {
    let annotations = template(object)?.metadata.as_ref()?.annotations.as_ref()?;
    annotations.get(RESTARTED_AT).map(String::as_str)
}

/// The hash of the spec fields from which an object's template was rendered.
fn made_for(object: &Object) -> Option<&str> {
    annotation(object, MADE_FOR)
}

/// The pinned template of a live object.
enum InForce {
    /// The rendered template, from the annotation.
    Rendered(PodTemplateSpec),
    /// The live template, including what the API server and others added, because the object has no annotation.
    Found(PodTemplateSpec),
}

fn in_force(live: &Object) -> InForce {
    let written =
        annotation(live, TEMPLATE).and_then(|text| PodTemplateSpec::decode(text.as_bytes()).ok());
    match written {
        Some(rendered) => InForce::Rendered(rendered),
        None => InForce::Found(template(live).cloned().unwrap_or_default()),
    }
}

fn value(template: &PodTemplateSpec) -> Value {
    match serde_json::to_value(template) {
        Ok(value) => value,
        Err(error) => unreachable!("a template is plain data: {error}"),
    }
}

/// Replaces an object's template if another is `kept`, records the template's JSON, and updates the object's hash.
fn set(object: &mut Object, kept: Option<PodTemplateSpec>, text: String) {
    fn restamp<K: kube::Resource + Default + Serialize>(workload: &mut K, text: String) {
        workload.annotations_mut().remove(HASH);
        workload.annotations_mut().insert(TEMPLATE.to_owned(), text);
        *workload = hash::stamp(std::mem::take(workload));
    }
    if let Object::Deployment(deployment) = object {
        let deployment = Arc::make_mut(deployment);
        if let Some(kept) = kept {
            deployment.spec.template = kept;
        }
        restamp(deployment, text);
    } else if let Object::StatefulSet(set) = object {
        let set = Arc::make_mut(set);
        if let Some(kept) = kept {
            set.spec.template = kept;
        }
        restamp(set, text);
    }
}

/// The pod template of a Deployment or StatefulSet.
fn template(object: &Object) -> Option<&PodTemplateSpec> {
    let of_dukes = object.downcast::<Deployment>().map(|it| &it.spec.template);
    of_dukes.or_else(|| Some(&object.downcast::<StatefulSet>()?.spec.template))
}

fn annotation<'a>(object: &'a Object, key: &str) -> Option<&'a str> {
    let annotations = object.meta().annotations.as_ref()?;
    annotations.get(key).map(String::as_str)
}
