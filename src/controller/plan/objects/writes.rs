//! Turns the rendered objects into the writes that are safe and allowed now. Pure.

use std::sync::Arc;

use k8s_openapi::api::apps::v1::{Deployment, StatefulSet};
use kube::ResourceExt as _;

use super::{
    Changes, Troubles, admission::Holds, changes, external, foreign_mount, has_open_drift,
    old_pods, retention, surplus, template, troubles,
};
use crate::{
    api::label,
    controller::{
        plan::{
            config::{
                credentials::{client, secret::may_write},
                hostnames::Hostnames,
                sizing::Sizing,
            },
            input::{
                mode::{Change, workloads},
                view::GroupView,
            },
            pods::{progress, storage},
            step::Step,
        },
        state::{ObjectsState, Outcomes, PodsState},
    },
    kubernetes::kind::{Kind, Object, ObjectId},
};

/// The decisions about owned objects.
#[derive(Debug)]
pub(crate) struct Writes {
    pub(crate) changes: Changes,
    /// The deletions of objects that are no longer rendered.
    pub(crate) surplus: Vec<Step>,
    pub(crate) troubles: Troubles,
    /// The kinds of workloads for which this operator version has a newer pod template.
    pub(crate) behind: Vec<Kind>,
    /// The kinds of workloads whose update the mode forbids.
    pub(crate) deferred: Vec<Kind>,
    /// The desired StatefulSet, while the live one has another claim template.
    pub(crate) successor: Option<StatefulSet>,
    pub(crate) holds: Holds,
    /// Whether the binding Secret exists once the writes are done.
    pub(crate) has_binding: bool,
    /// Whether every object is as rendered, and no write is held back, postponed or refused.
    is_settled: bool,
}

/// The decisions about objects that are all as rendered. Neither the time nor a server's reply affects them.
#[derive(Clone, Debug)]
pub(crate) struct NoWrites {
    troubles: Troubles,
    behind: Vec<Kind>,
    has_binding: bool,
}

impl From<NoWrites> for Writes {
    fn from(found: NoWrites) -> Self {
        Self {
            changes: Changes::default(),
            surplus: Vec::new(),
            troubles: found.troubles,
            behind: found.behind,
            deferred: Vec::new(),
            successor: None,
            holds: Holds::default(),
            has_binding: found.has_binding,
            is_settled: true,
        }
    }
}

impl Writes {
    pub(crate) fn plan(
        now: &GroupView<'_>,
        mut rendered: Vec<Object>,
        sizing: &Sizing,
        hostnames: &Hostnames,
        state: &mut ObjectsState,
        pods_state: &mut PodsState,
        outcomes: &Outcomes,
    ) -> Self {
        let successor = substitute_interim(now, &mut rendered);
        retention::share_with_volumes(now, &mut rendered);
        let renews = progress::renews_templates(now);
        let behind = template::keep(renews, &mut rendered, now.observed);
        let holds = Holds::plan(now, &mut rendered, pods_state);
        let is_live =
            |it: &Object| now.observed.live.get(&it.id()).map(Object::hash) == Some(it.hash());
        let are_live = rendered.iter().all(is_live);
        let mut changes = changes(rendered, now.observed, state, outcomes);
        let surplus = surplus(&changes.desired, now.desired, now.observed);
        let is_settled = are_live
            && !renews
            && successor.is_none()
            && holds.is_empty()
            && changes.slices.is_empty()
            && changes.others.is_empty()
            && surplus.is_empty()
            && outcomes.refusals.is_empty()
            && !changes.desired.iter().any(|id| has_open_drift(id, state));
        let is_standby = now.desired.master.follow.has_standby;
        let awaited = is_standby.then(|| now.desired.names.additional_services());
        let troubles = troubles(&changes, awaited.unwrap_or_default(), state, outcomes);
        let held = unsafe_to_write(now, sizing, outcomes).into_iter();
        for id in held.chain(old_pods::withheld(now, state)) {
            changes.hold_back(&id);
        }
        let mut deferred = Vec::new();
        for id in workloads(&now.desired.names) {
            if !may_write_workload(now, &id) && changes.differs(&id.to_string()) {
                changes.hold_back(&id);
                deferred.push(id.kind);
            } else if holds.is_pending(id.kind)
                || (id.kind == Kind::StatefulSet && hostnames.withholds_pods())
            {
                changes.hold_back(&id);
            }
        }
        Self {
            has_binding: has_binding(now, &changes, outcomes),
            is_settled,
            surplus,
            changes,
            troubles,
            behind,
            deferred,
            successor,
            holds,
        }
    }

    /// These decisions, if they last until the rendered or the live objects change.
    pub(crate) fn lasting(&self) -> Option<NoWrites> {
        self.is_settled.then(|| NoWrites {
            troubles: self.troubles.clone(),
            behind: self.behind.clone(),
            has_binding: self.has_binding,
        })
    }

    fn written(&self) -> impl Iterator<Item = &Object> {
        let steps = self.changes.others.iter();
        steps.filter_map(|step| step.action.object())
    }

    /// The StatefulSet, if this plan writes it.
    pub(crate) fn stateful_set(&self) -> Option<&StatefulSet> {
        self.written().find_map(Object::downcast)
    }

    /// The Dukes' Deployment, unless this plan gives it another pod template: its status would describe the old pods.
    pub(crate) fn unchanged_deployment<'a>(&self, now: &GroupView<'a>) -> Option<&'a Deployment> {
        let made_for = |one: &Deployment| one.annotations().get(label::MADE_FOR).cloned();
        now.deployment().filter(|live| {
            let before = made_for(live);
            let mut written = self
                .written()
                .filter_map(Object::as_deployment)
                .filter(|it| it.metadata.name == live.metadata.name);
            before.is_none() || written.all(|desired| made_for(desired) == before)
        })
    }
}

fn has_binding(now: &GroupView<'_>, changes: &Changes, outcomes: &Outcomes) -> bool {
    let binding = secret(now.desired.names.binding_secret());
    let is_created = changes.differs(&binding.to_string()) && !outcomes.is_foreign(&binding);
    now.desired.credentials.binding && (now.observed.live.contains_key(&binding) || is_created)
}

/// Replaces the rendered StatefulSet by one with the live claim template if the two differ, and returns the rendered one.
fn substitute_interim(now: &GroupView<'_>, rendered: &mut [Object]) -> Option<StatefulSet> {
    rendered.iter_mut().find_map(|object| {
        let Object::StatefulSet(set) = object else {
            return None;
        };
        let interim = storage::template::interim(now, set)?;
        Some(std::mem::replace(Arc::make_mut(set), interim))
    })
}

/// Running pods get their workload back in any mode, because a storage change may just have deleted it.
fn may_write_workload(now: &GroupView<'_>, id: &ObjectId) -> bool {
    let is_missing = !now.observed.live.contains_key(id) && !now.observed.data.is_empty();
    now.may(Change::Workloads) || is_missing
}

/// The objects that would give pods foreign files, too little memory, or passwords that running servers do not accept.
fn unsafe_to_write(now: &GroupView<'_>, sizing: &Sizing, outcomes: &Outcomes) -> Vec<ObjectId> {
    let names = &now.desired.names;
    let is_unsafe = |id: &ObjectId| {
        let is_blocked = id.kind == Kind::StatefulSet && sizing.blocker.is_some();
        // The operator could not log in to the pods that an earlier Pipeline of this name has left.
        let is_inaccessible =
            !now.desired.credentials.passwords.is_known && now.observed.lost.contains_key(id);
        (is_blocked && now.observed.live.contains_key(id))
            || foreign_mount(names, id.kind, outcomes).is_some()
            || is_inaccessible
    };
    let mut held: Vec<ObjectId> = workloads(names).into_iter().filter(is_unsafe).collect();
    if client::shortcoming(now).is_some() || client::is_master_silent(now) {
        held.push(secret(names.binding_secret()));
    }
    if !may_write(now) {
        held.extend([names.users_secret(), names.auth_secret()].map(secret));
    }
    held.extend(external::withheld(now));
    held
}

fn secret(name: String) -> ObjectId {
    ObjectId {
        kind: Kind::Secret,
        name,
    }
}
