//! Combines the operations on a running group: pausing, hibernation, storage changes and in-place resizing. Pure.
//!
//! A plan calls the methods of [`Operations`] in the order in which they stand here.

use std::sync::Arc;

use k8s_openapi::api::apps::v1::StatefulSet;

use super::{
    Plan, Requirements, SOON, deployment,
    hibernation::Hibernation,
    objects::{Changes, template},
    resize,
    roll::{self, Roll},
    situation::Situation,
    sizing::Sizing,
    step::{Action, Step},
    storage,
};
use crate::{
    api::{Phase, condition::Reason},
    controller::{memory::Memory, observe::Observation},
    kubernetes::kind::{Kind, Object},
};

/// The decisions about operations.
#[derive(Debug, Default)]
pub(super) struct Operations {
    /// Whether the pause holds back a change of the number of pods.
    holds_scaling: bool,
    /// Whether the data does not allow the desired pods.
    is_blocked: bool,
    hibernation: Hibernation,
    /// The desired StatefulSet, while the live one has another claim template.
    successor: Option<StatefulSet>,
    steps: Vec<Step>,
    /// Why the condition `Updated` is false, if an operation is the cause.
    pub(super) unfinished: Option<(Reason, String)>,
}

impl Operations {
    /// Also returns the requirements that apply now. A paused group keeps its size and its memory limit.
    pub(super) fn begin(spec: &Requirements, seen: &Observation) -> (Self, Requirements) {
        let mut wanted = spec.clone();
        if spec.lifecycle.volume_size.is_some() {
            wanted.persists &= seen.data.iter().all(|pod| pod.facts.claim.is_some());
        }
        if spec.lifecycle.paused {
            let data = Situation::of(spec, seen).live_data();
            wanted.data = data.filter(|count| *count > 0).unwrap_or(spec.data);
            let dukes = deployment(seen, &spec.names);
            let dukes = dukes.and_then(|live| u32::try_from(live.spec.replicas?).ok());
            wanted.dukes = dukes.filter(|count| *count > 0).unwrap_or(spec.dukes);
            if let Some(sizing) = &mut wanted.sizing {
                sizing.limit = seen
                    .data
                    .iter()
                    .filter_map(|it| it.facts.memory_limit)
                    .min();
            }
        }
        let operations = Self {
            holds_scaling: (wanted.data, wanted.dukes) != (spec.data, spec.dukes),
            ..Self::default()
        };
        (operations, wanted)
    }

    /// Adapts the rendered workloads, then pins their templates and returns what [`template::keep`] does.
    pub(super) fn adapt(
        &mut self,
        now: &Situation<'_>,
        sizing: &Sizing,
        objects: &mut [Object],
    ) -> Vec<Kind> {
        self.is_blocked = sizing.blocker.is_some();
        if !self.is_blocked {
            self.hibernation = Hibernation::of(now);
        }
        for object in objects.iter_mut().filter(|it| is_workload(now, it)) {
            if let Object::StatefulSet(set) = object {
                let set = Arc::make_mut(set);
                if self.hibernation == Hibernation::Stopped {
                    set.spec.replicas = Some(0);
                }
                if let Some(interim) = storage::template::interim(now, set) {
                    self.successor = Some(std::mem::replace(set, interim));
                }
            } else if let Object::Deployment(dukes) = object
                && self.hibernation.has_begun()
            {
                Arc::make_mut(dukes).spec.replicas = Some(0);
            }
        }
        template::keep(objects, now.seen)
    }

    /// Decides the next steps, and returns what is left of the rolling update.
    pub(super) fn decide(
        &mut self,
        now: &Situation<'_>,
        changes: &mut Changes,
        roll: Roll,
        memory: &Memory,
    ) -> Roll {
        if now.wanted.lifecycle.paused {
            self.pause(now, changes, &roll);
            return roll;
        }
        self.steps = storage::expansions(now, self.successor.is_some());
        if self.hibernation.has_begun() {
            return Roll::Done;
        }
        let mut written = changes.others.iter().filter_map(|it| it.action.object());
        if let Some(set) = written.find_map(Object::downcast::<StatefulSet>) {
            let marks = resize::marks(now, set);
            changes.others.splice(..0, marks);
        } else if !self.is_blocked {
            self.unfinished = self.advance(now, &roll, memory);
        }
        if let Hibernation::Refused(why) = &self.hibernation {
            let why = format!("the group cannot hibernate: {why}");
            self.unfinished.get_or_insert((Reason::Blocked, why));
        }
        // The pod would come back with the former storage, and be replaced again.
        if self.successor.is_some() && roll.next(now).is_some_and(|pod| pod.facts.ready) {
            return Roll::Waiting("the StatefulSet is being updated".to_owned());
        }
        roll
    }

    fn pause(&mut self, now: &Situation<'_>, changes: &mut Changes, roll: &Roll) {
        let before = changes.others.len();
        changes.others.retain(|step| {
            // Running pods need their workload, which a storage change may just have deleted.
            let restores = !matches!(step.action, Action::Apply(_)) && !now.seen.data.is_empty();
            restores || !step.action.object().is_some_and(|it| is_workload(now, it))
        });
        let is_pending = changes.others.len() < before
            || self.holds_scaling
            || self.successor.is_some()
            || self.hibernation != Hibernation::Awake
            || *roll != Roll::Done
            || now.seen.data.iter().any(|pod| pod.facts.resize.is_some())
            || !storage::expansions(now, false).is_empty();
        self.unfinished = is_pending.then(|| (Reason::Paused, roll::PAUSED.to_owned()));
    }

    /// Plans one step of the most urgent operation, and says what is under way.
    fn advance(
        &mut self,
        now: &Situation<'_>,
        roll: &Roll,
        memory: &Memory,
    ) -> Option<(Reason, String)> {
        let (reason, next) = match &self.successor {
            Some(successor) => match storage::template::recreate(now, successor) {
                Ok(step) => (Reason::RollingUpdate, Some(Ok(step))),
                Err(waiting) => return Some(waiting),
            },
            None => (Reason::Resizing, resize::next(now, memory)),
        };
        match next {
            Some(Ok(step)) => {
                let why = step.why.clone();
                self.steps.push(step);
                Some((reason, why))
            }
            Some(Err(why)) => Some((reason, why)),
            None => storage::obstacle(now).or_else(|| match roll {
                Roll::Done => storage::progress(now),
                Roll::Waiting(why) => roll::supervision(now)
                    .filter(|request| request == why)
                    .map(|request| (Reason::SwitchoverRequired, request)),
                Roll::Step(_) => None,
            }),
        }
    }

    /// Adds the steps and the status.
    pub(super) fn finish(self, now: &Situation<'_>, mut plan: Plan) -> Plan {
        if !self.steps.is_empty() {
            plan.requeue = SOON;
        }
        plan.steps.extend(self.steps);
        let status = &mut plan.status;
        status.volume_size = storage::size(now);
        status.template_storage_class = storage::template::last_class(now);
        status.target_storage_class =
            storage::template::target_class(now, self.successor.is_some());
        let is_recorded = |uid: &String| status.data_nodes.iter().any(|node| node.uid == *uid);
        status.stopped_pods.retain(is_recorded);
        if now.wanted.lifecycle.paused {
            plan.steps
                .retain(|step| !matches!(step.action, Action::DeletePod { .. }));
            let is_healthy = |phase| matches!(phase, Phase::Ready | Phase::Updating);
            if status.phase.is_some_and(is_healthy) {
                status.phase = Some(Phase::Paused);
            }
        }
        if self.hibernation.has_begun() {
            self.hibernation.apply_to(now, &mut plan);
        }
        plan
    }
}

/// Whether an object is the data pods' StatefulSet or the Dukes' Deployment.
fn is_workload(now: &Situation<'_>, object: &Object) -> bool {
    object.kind() == Kind::StatefulSet
        || (object.kind() == Kind::Deployment && object.id().name == now.wanted.names.duke())
}
