//! Decides which owned objects to write: those that are missing, have lost their owner, are rendered differently, or were changed
//! externally. It also deletes those that are no longer rendered, but no Secret other than a binding Secret. Pure.
//!
//! If another client keeps changing an object, the operator backs off and reports the conflict. It creates no workload whose pods
//! would mount another owner's object in place of the group's own.

use std::{collections::BTreeSet, time::Instant};

use super::{
    input::Requirements,
    step::{
        Action, ApiRequest, Cause, Step,
        api::{GROW_CLAIM, RESIZE_POD},
    },
};
use crate::{
    api::{label, names::Names},
    controller::{
        observe::Observation,
        state::{Drift, ObjectsState, Outcomes},
    },
    kubernetes::kind::{Kind, Object, ObjectId},
    render::binding::is_binding,
};

mod admission;
pub(super) mod external;
mod old_pods;
mod refresh;
pub mod renewal;
pub(super) mod retention;
pub mod template;
pub(super) mod writes;

/// Part of a workload write's reason when it follows a restart request.
pub const RESTART_ORDERED: &str = "is starting a rolling restart, requested";
/// Part of a workload write's reason when it changes the number of pods.
pub const IS_SCALED: &str = "is scaled";

/// The planned writes. Slices are kept separate because they are written first.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Changes {
    /// Writes of EndpointSlices.
    pub slices: Vec<Step>,
    /// All other writes, in the order in which they were rendered.
    pub others: Vec<Step>,
    /// The IDs of all desired objects.
    pub desired: BTreeSet<ObjectId>,
    /// Whether the StatefulSet is among the writes, so that data pods may change.
    pub touches_pods: bool,
}

impl Changes {
    /// Whether the object with this formatted ID is to be written.
    #[must_use]
    pub fn differs(&self, id: &str) -> bool {
        self.slices
            .iter()
            .chain(&self.others)
            .filter_map(|step| step.action.object())
            .any(|object| object.id().to_string() == id)
    }

    /// Leaves one object as it is for now.
    pub fn hold_back(&mut self, held: &ObjectId) {
        let is_held = |step: &Step| {
            step.action
                .object()
                .is_some_and(|object| object.id() == *held)
        };
        self.others.retain(|step| !is_held(step));
        self.touches_pods &= held.kind != Kind::StatefulSet;
    }
}

/// Compares the desired objects with the live ones.
#[must_use]
pub fn changes(
    desired: Vec<Object>,
    observed: &Observation,
    state: &mut ObjectsState,
    outcomes: &Outcomes,
) -> Changes {
    let mut changes = Changes::default();
    for object in desired {
        if routes_foreign_service(&object, outcomes) {
            continue;
        }
        changes.desired.insert(object.id());
        let kind = object.kind();
        if kind == Kind::EndpointSlice {
            let refreshes = refresh::steps(&object, observed);
            changes.slices.extend(change(object, observed, state));
            changes.slices.extend(refreshes);
        } else if let Some(step) = change(object, observed, state) {
            changes.touches_pods |= kind == Kind::StatefulSet;
            changes.others.push(step);
        }
    }
    changes
}

/// Whether a slice would send the clients of an unrelated Service to this group.
///
/// The slice of an additional Service is rendered only while it cannot.
fn routes_foreign_service(object: &Object, outcomes: &Outcomes) -> bool {
    let labels = object.meta().labels.as_ref();
    let service = labels.and_then(|it| it.get(label::SERVICE_NAME));
    let main = service.filter(|it| it.starts_with("pipeline-"));
    main.is_some_and(|name| {
        outcomes.is_foreign(&ObjectId {
            kind: Kind::Service,
            name: name.clone(),
        })
    })
}

/// The step that applies, creates or adopts an object, if one is needed.
fn change(desired: Object, observed: &Observation, state: &mut ObjectsState) -> Option<Step> {
    let id = desired.id();
    if let Some(live) = observed.live.get(&id) {
        let (cause, why) = difference(&desired, live, state, observed.at)?;
        let apply = Action::Api(ApiRequest::Apply(Box::new(desired.over(live))));
        return Some(Step::new(apply, format!("{id} {why}")).caused_by(cause));
    }
    let Some(lost) = observed.lost.get(&id) else {
        return Some(Step::new(
            Action::Api(ApiRequest::Create(Box::new(desired))),
            format!("{id} is missing"),
        ));
    };
    if lost.meta().deletion_timestamp.is_some() {
        return None;
    }
    let adopt = Action::Api(ApiRequest::Adopt {
        object: Box::new(desired),
        uid: lost.meta().uid.clone().unwrap_or_default(),
        resource_version: lost.resource_version().to_owned(),
    });
    Some(Step::new(
        adopt,
        format!("{id} has this Pipeline's labels, but no owner"),
    ))
}

/// Why an object's rendering differs from the last one written.
fn what_changes(desired: &Object, live: &Object) -> (Cause, String) {
    let order = template::restarted_at(desired);
    if let Some(time) = order.filter(|_| order != template::restarted_at(live)) {
        return (Cause::Restart, format!("{RESTART_ORDERED} at {time}"));
    }
    match (live.replicas(), desired.replicas()) {
        (Some(from), Some(to)) if from != to => (
            Cause::Scaling,
            format!("{IS_SCALED} from {from} to {to} pods"),
        ),
        _ => (Cause::Routine, "differs from the desired state".to_owned()),
    }
}

/// Why an object has to be written, if it has to.
fn difference(
    desired: &Object,
    live: &Object,
    state: &mut ObjectsState,
    now: Instant,
) -> Option<(Cause, String)> {
    if live.meta().deletion_timestamp.is_some() {
        // It is recreated once it is gone, and its deletion triggers a reconcile.
        return None;
    }
    let id = desired.id();
    if live.hash() != desired.hash() {
        // Slices route clients, so they never back off. They can also legitimately return to an earlier value after a master change.
        let is_urgent = id.kind == Kind::EndpointSlice;
        if is_urgent || state.written.get(&id).map(String::as_str) != Some(desired.hash()) {
            return Some(what_changes(desired, live));
        }
        let why = "was overwritten outside the operator".to_owned();
        return state
            .may_repair(&id, "the whole object".to_owned(), now)
            .then_some((Cause::Drift, why));
    }
    state.written.insert(id.clone(), desired.hash().to_owned());
    let version = (
        live.resource_version().to_owned(),
        desired.hash().to_owned(),
    );
    if state.verified.get(&id) == Some(&version) && !has_open_drift(&id, state) {
        return None;
    }
    // Repair each version only once, so that fields which the API server normalises do not cause a write loop.
    state.verified.insert(id.clone(), version);
    let Some(field) = state.baselines.drift(desired, live) else {
        state.is_as_written(&id, now);
        return None;
    };
    let why = format!("was changed outside the operator in {field}");
    state
        .may_repair(&id, field, now)
        .then_some((Cause::Drift, why))
}

/// Whether a repair of the object is under way or postponed.
fn has_open_drift(id: &ObjectId, state: &ObjectsState) -> bool {
    let is_open =
        |drift: &Drift| drift.is_pending || (drift.is_contested() && drift.field.is_some());
    state.drifts.get(id).is_some_and(is_open)
}

/// The messages that explain why objects differ from the desired state.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Troubles {
    /// Objects with the desired names that have another owner.
    pub foreign: Vec<String>,
    /// Writes that the API server rejected.
    pub refused: Vec<String>,
    /// Objects that another client changes again after each repair.
    pub contested: Vec<String>,
    /// What admission rewrote. The operator reports it and leaves it.
    pub rewritten: Vec<String>,
}

/// Collects the problems with objects. The `awaited` Services may still belong to the source of a standby.
#[must_use]
pub fn troubles(
    changes: &Changes,
    awaited: &[String],
    state: &ObjectsState,
    outcomes: &Outcomes,
) -> Troubles {
    let rewritten = changes.desired.iter().filter_map(|id| {
        let paths = state.baselines.rewritten(id)?;
        Some(format!("admission control rewrote {paths} of {id}"))
    });
    let mut troubles = Troubles {
        rewritten: rewritten.collect(),
        contested: contested(&changes.desired, state),
        ..Troubles::default()
    };
    let is_object = |target: &str| changes.desired.iter().any(|id| id.to_string() == target);
    for (target, refusal) in &outcomes.refusals {
        // Report an error only while its object still has to be written.
        let is_past = is_object(target) && !changes.differs(target);
        // A refused resize falls back to a rolling update. Growth reports its own obstacles.
        let is_news =
            !is_past && !target.starts_with(RESIZE_POD) && !target.starts_with(GROW_CLAIM);
        let Some(message) = refusal.message.clone().filter(|_| is_news) else {
            continue;
        };
        let service = target.strip_prefix("Service/");
        if !refusal.is_foreign {
            troubles.refused.push(message);
        } else if !awaited.iter().any(|it| Some(it.as_str()) == service) {
            troubles.foreign.push(message);
        }
    }
    troubles
}

fn contested(desired: &BTreeSet<ObjectId>, state: &ObjectsState) -> Vec<String> {
    state
        .drifts
        .iter()
        .filter(|(id, drift)| desired.contains(id) && drift.is_contested())
        .filter_map(|(id, drift)| {
            let field = drift.field.as_ref()?;
            Some(format!(
                "{id}: another client changes {field} each time the operator restores it, so the \
                 operator is backing off; look for an admission webhook, a controller, or a second \
                 operator that writes it"
            ))
        })
        .collect()
}

/// The objects that the pod template of this kind of workload mounts.
fn mounts(names: &Names, kind: Kind) -> Vec<ObjectId> {
    let id = |kind, name| ObjectId { kind, name };
    let secrets = [names.users_secret(), names.tls_secret()].map(|name| id(Kind::Secret, name));
    let with = |file: ObjectId| secrets.into_iter().chain([file]).collect();
    if kind == Kind::StatefulSet {
        with(id(Kind::ConfigMap, names.data()))
    } else if kind == Kind::Deployment {
        with(id(Kind::ConfigMap, names.duke()))
    } else {
        Vec::new()
    }
}

/// An object of another owner that the pods of this kind of workload would mount.
#[must_use]
pub fn foreign_mount(names: &Names, kind: Kind, outcomes: &Outcomes) -> Option<ObjectId> {
    mounts(names, kind)
        .into_iter()
        .find(|id| outcomes.is_foreign(id))
}

/// Deletes the owned objects that are not among the `desired` ones.
#[must_use]
pub fn surplus(
    desired: &BTreeSet<ObjectId>,
    requirements: &Requirements,
    observed: &Observation,
) -> Vec<Step> {
    // The binding Secret is not rendered while its password or certificate is unavailable, but must not be deleted then.
    let binding = ObjectId {
        kind: Kind::Secret,
        name: requirements.names.binding_secret(),
    };
    let may_go = |id: &ObjectId, live: &Object| {
        if *id == binding {
            return !requirements.credentials.binding;
        }
        live.downcast().is_some_and(is_binding)
            && !requirements
                .credentials
                .bindings
                .logins
                .contains_key(&id.name)
    };
    observed
        .live
        .iter()
        .filter(|(id, live)| !desired.contains(id) && live.meta().deletion_timestamp.is_none())
        // Never delete passwords or keys, apart from their copies in binding Secrets.
        .filter(|(id, live)| id.kind != Kind::Secret || may_go(id, live))
        .map(|(id, live)| {
            let action = Action::Api(ApiRequest::DeleteObject {
                id: id.clone(),
                uid: live.meta().uid.clone().unwrap_or_default(),
                resource_version: live.resource_version().to_owned(),
            });
            Step::new(action, format!("{id} is no longer needed"))
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use k8s_openapi::api::core::v1::ConfigMap;

    use super::*;
    use crate::controller::report::event;

    fn rendered(hash: &str) -> Object {
        let mut object = ConfigMap::default();
        let hash = (label::HASH.to_owned(), hash.to_owned());
        object.metadata.annotations = Some([hash].into());
        Object::ConfigMap(Arc::new(object))
    }

    #[test]
    fn what_was_wanted_before_and_is_again_is_written_without_delay() {
        let (one, other, now) = (rendered("a"), rendered("b"), Instant::now());
        let mut state = ObjectsState::default();
        state.written.insert(one.id(), "a".to_owned());
        for _ in 0..20 {
            // A write that this state did not learn of, as right after a switch.
            assert_eq!(difference(&other, &other, &mut state, now), None);
            let why = difference(&one, &other, &mut state, now);
            assert_eq!(why.map(|(cause, _)| cause), Some(Cause::Routine));
            state.written.insert(one.id(), "a".to_owned());
        }
        let often = (0..20).filter_map(|_| {
            difference(&one, &other, &mut state, now).map(|_| state.note_written(one.id(), "a"))
        });
        assert_eq!(often.count(), 3, "somebody else writes it");
    }

    #[test]
    fn no_slice_routes_an_unrelated_service() {
        let mut slice = k8s_openapi::api::discovery::v1::EndpointSlice::default();
        let service = (label::SERVICE_NAME.to_owned(), "pipeline-tea".to_owned());
        slice.metadata.labels = Some([service].into());
        let (slice, mut outcomes) = (Object::EndpointSlice(Arc::new(slice)), Outcomes::default());
        assert!(!routes_foreign_service(&slice, &outcomes));
        let refusal = crate::kubernetes::backoff::Refusal {
            content: String::new(),
            failures: 1,
            until: Instant::now(),
            message: None,
            is_foreign: true,
        };
        outcomes
            .refusals
            .insert("Service/pipeline-tea".to_owned(), refusal);
        assert!(routes_foreign_service(&slice, &outcomes));
    }

    #[test]
    fn another_number_of_pods_is_told_in_an_event() {
        let set = |replicas| {
            let mut set = k8s_openapi::api::apps::v1::StatefulSet::default();
            set.spec.replicas = Some(replicas);
            Object::StatefulSet(Arc::new(set))
        };
        let told = |from, to| {
            let (cause, why) = what_changes(&set(to), &set(from));
            let event = event::of_step(
                &Step::new(Action::Api(ApiRequest::Apply(Box::new(set(to)))), why).caused_by(cause),
            )?;
            Some(format!("{}: {}", event.reason, event.note?))
        };
        assert_eq!(told(5, 4).unwrap(), "Scaling: is scaled from 5 to 4 pods");
        assert_eq!(told(4, 4), None);
    }
}
