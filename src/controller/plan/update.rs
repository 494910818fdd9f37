//! Decides the next step of a rolling update, resize, storage change or hibernation, and what blocks it. Pure.

use std::fmt;

use self::selection::Selection;
use super::{
    config::Config,
    input::{mode::Change, view::GroupView},
    master::{
        Master,
        membership::{self, respread::respread},
        seeding::Seeding,
        switchover,
    },
    objects::{foreign_mount, writes::Writes},
    pods::{
        hibernation::Hibernation,
        progress, resize,
        roll::{self, Roll, Supervised},
        scale, storage,
        successor::{self, Hold},
    },
    step::{Action, ApiRequest, Step},
};
use crate::{
    api::Reason,
    controller::{
        observe::DataPod,
        state::{MasterState, Outcomes, PodsState, ReconcileState},
    },
    kubernetes::{
        admission::Obstacle,
        error::exceeded_quota,
        kind::{Kind, ObjectId},
    },
};

pub(super) mod selection;

/// Why the rolling update's next step has to wait.
#[derive(Debug)]
enum Blocker {
    Bootstrap,
    ForeignMount(ObjectId),
    StatefulSetUpdate,
    Pause,
    /// The desired pods could not hold or read the data.
    Data(String),
    SwitchoverRequest,
    DukeUpdate,
    ConfigMapUpdate,
    Admission(Hold),
}

impl fmt::Display for Blocker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Bootstrap => "the operator is selecting a master",
            Self::ForeignMount(id) => {
                return write!(
                    f,
                    "pods would mount {id}, which does not belong to this Pipeline"
                );
            }
            Self::StatefulSetUpdate => roll::UPDATING,
            Self::Pause => roll::PAUSED,
            Self::Data(why) => why,
            Self::Admission(hold) => return f.write_str(&hold.report().1),
            Self::SwitchoverRequest => switchover::AWAITED,
            Self::DukeUpdate => "waiting for the rolling update of the Dukes",
            Self::ConfigMapUpdate => "waiting for the ConfigMap to be updated",
        })
    }
}

/// The rolling update's next step. It is selected before rendering, because the pod gets its new configuration file first.
#[derive(Debug)]
pub(super) struct Candidate<'a> {
    roll: Roll,
    /// Whether `roll` waits for a user's switchover.
    is_supervised: bool,
    blocker: Option<Blocker>,
    /// The pod that is replaced next, unless `blocker` prevents it.
    pub(super) pod: Option<&'a DataPod>,
}

impl<'a> Candidate<'a> {
    pub(super) fn select(
        now: &GroupView<'a>,
        selection: &Selection,
        master: &Master<'_>,
        config: &Config,
        state: &ReconcileState,
    ) -> Self {
        let selected = if selection.hibernation.has_begun() {
            Ok(Roll::Done)
        } else {
            let live = now.observed.stateful_set(&now.desired.names);
            roll::select(now, live, &config.restarts, state)
        };
        let is_supervised = selected.is_err();
        let roll = selected.unwrap_or_else(|Supervised(why)| Roll::Waiting(why));
        let pod = roll.next(now);
        let blocker = match selection.sizing.blocker.as_ref().filter(|_| pod.is_some()) {
            Some((_, why)) => Some(Blocker::Data(why.clone())),
            None if master.switchover.holds(&roll, state) => Some(Blocker::SwitchoverRequest),
            None => None,
        };
        Self {
            pod: pod.filter(|_| blocker.is_none()),
            roll,
            is_supervised,
            blocker,
        }
    }

    /// The first blocker, in the order in which they are reported.
    fn take_blocker(
        &mut self,
        now: &GroupView<'_>,
        master: &Master<'_>,
        writes: &Writes,
        outcomes: &Outcomes,
    ) -> Option<Blocker> {
        let names = &now.desired.names;
        let files = ObjectId {
            kind: Kind::ConfigMap,
            name: names.data(),
        };
        // A pod that does not serve is replaced without waiting for the Dukes or the new claim template.
        let serves = self.pod.is_some_and(|pod| pod.facts.ready);
        // The agent comes from the Dukes' image, which has to start in a Duke first.
        let awaits_dukes = serves && awaits_dukes(now, writes);
        let awaits_file = self.pod.is_some() && writes.changes.differs(&files.to_string());
        let blockers = [
            matches!(master.seeding, Seeding::Steps(_)).then_some(Blocker::Bootstrap),
            foreign_mount(names, Kind::StatefulSet, outcomes).map(Blocker::ForeignMount),
            writes
                .changes
                .touches_pods
                .then_some(Blocker::StatefulSetUpdate),
            writes
                .deferred
                .contains(&Kind::StatefulSet)
                .then_some(Blocker::Pause),
            self.blocker.take(),
            writes
                .holds
                .data
                .clone()
                .filter(|_| serves)
                .map(Blocker::Admission),
            awaits_dukes.then_some(Blocker::DukeUpdate),
            awaits_file.then_some(Blocker::ConfigMapUpdate),
            // The pod would come back with the former storage, and be replaced again.
            (serves && writes.successor.is_some()).then_some(Blocker::StatefulSetUpdate),
        ];
        blockers.into_iter().flatten().next()
    }

    /// Keeps a pod whose server is ready until its successor has passed a dry run.
    fn check_successor(
        &self,
        now: &GroupView<'_>,
        pods_state: &mut PodsState,
        steps: &mut Vec<Step>,
    ) -> Option<Hold> {
        let pod = self
            .pod
            .filter(|it| it.facts.ready || it.facts.hindrance.is_some())?;
        let subject = format!("the successor of {}", pod.facts.name);
        successor::check(
            now,
            (successor::of_pod(now, pod)?, &subject),
            pods_state,
            steps,
        )
    }
}

/// Whether the Dukes have to be updated before the data pods. Dukes that lack quota may be waiting for those to shrink.
fn awaits_dukes(now: &GroupView<'_>, writes: &Writes) -> bool {
    match &writes.holds.dukes {
        Some(hold) => !matches!(hold.obstacle, Some(Obstacle::Quota { .. })),
        None => !membership::dukes_are_updated(now, now.deployment()) && !dukes_lack_quota(now),
    }
}

fn dukes_lack_quota(now: &GroupView<'_>) -> bool {
    let status = now.deployment().and_then(|it| it.status.as_ref());
    let mut conditions = status
        .into_iter()
        .flat_map(|it| it.conditions.iter().flatten());
    conditions.any(|it| {
        let is_quota = it.message.as_deref().and_then(exceeded_quota).is_some();
        is_quota
            && it.type_.as_deref() == Some("ReplicaFailure")
            && it.status.as_deref() == Some("True")
    })
}

/// Evicts a Duke from a crowded node once its successor has passed a dry run. A rejection counts as an attempt.
pub(super) fn reschedule_duke(
    now: &GroupView<'_>,
    pods_state: &mut PodsState,
    master_state: &mut MasterState,
    is_idle: bool,
) -> Vec<Step> {
    let before = master_state.crowding;
    let Some(eviction) = respread(now, now.deployment(), master_state, is_idle) else {
        return Vec::new();
    };
    let (mut steps, mut hold) = (Vec::new(), None);
    if let Action::Api(ApiRequest::DeletePod { name, uid, .. }) = &eviction.action
        && let Some(mut trial) = now
            .deployment()
            .and_then(|it| successor::of_dukes(now, it, uid.clone()))
    {
        trial.replaced = vec![name.clone()];
        hold = successor::check(now, (trial, "a rescheduled Duke"), pods_state, &mut steps);
    }
    match hold {
        None => steps.push(eviction),
        Some(hold) if hold.obstacle.is_none() => master_state.crowding = before,
        Some(_) => {}
    }
    steps
}

/// The decisions about pods and volumes.
#[derive(Debug)]
pub(super) struct Update {
    pub(super) roll: Roll,
    /// The resize marks, which precede the write of the StatefulSet.
    pub(super) marks: Vec<Step>,
    /// The steps of a resize, storage change or hibernation.
    pub(super) steps: Vec<Step>,
    /// Why the condition `Updated` is false, if one of those or a pause is the cause.
    pub(super) unfinished: Option<(Reason, String)>,
}

impl Update {
    pub(super) fn plan(
        now: &GroupView<'_>,
        selection: &Selection,
        mut candidate: Candidate<'_>,
        master: &Master<'_>,
        writes: &Writes,
        pods_state: &mut PodsState,
        outcomes: &Outcomes,
    ) -> Self {
        let (mut dry_runs, mut hold) = (Vec::new(), None);
        let blocker = candidate
            .take_blocker(now, master, writes, outcomes)
            .or_else(|| {
                hold = candidate.check_successor(now, pods_state, &mut dry_runs);
                hold.clone().map(Blocker::Admission)
            });
        let is_supervised = candidate.is_supervised && blocker.is_none();
        let mut update = Self {
            roll: blocker.map_or(candidate.roll, |it| Roll::Waiting(it.to_string())),
            marks: Vec::new(),
            steps: Vec::new(),
            unfinished: None,
        };
        if now.may(Change::Volumes) {
            update.steps = storage::expansions(now, writes.successor.is_some());
        }
        update.steps.extend(selection.hibernation.steps(now));
        update.steps.extend(dry_runs);
        if now.may(Change::RollingUpdate) {
            update.steps.extend(scale::remove_leftover(now));
            if let Some(set) = writes.stateful_set() {
                update.marks = resize::marks(now, set);
            } else if selection.sizing.blocker.is_none() {
                update.unfinished = update.advance(now, writes, is_supervised, outcomes);
            }
            let holds = [&writes.holds.data, &hold, &writes.holds.dukes];
            let first = holds
                .into_iter()
                .flatten()
                .min_by_key(|it| it.obstacle.is_none());
            update.unfinished = first.map(Hold::report).or(update.unfinished);
            if let Some(why) = &selection.scale_up_obstacle {
                update.unfinished = Some((Reason::Blocked, why.clone()));
            }
            if let Hibernation::Refused(why) = &selection.hibernation {
                let why = format!("the group cannot hibernate: {why}");
                update.unfinished.get_or_insert((Reason::Blocked, why));
            }
        } else if now.mode().is_paused && update.is_pending(now, selection, writes) {
            update.unfinished = Some((Reason::Paused, roll::PAUSED.to_owned()));
        }
        update
    }

    /// Whether ending the pause would change a pod or a volume.
    fn is_pending(&self, now: &GroupView<'_>, selection: &Selection, writes: &Writes) -> bool {
        !writes.deferred.is_empty()
            || selection.holds_scaling
            || writes.successor.is_some()
            || selection.hibernation != Hibernation::Awake
            || self.roll != Roll::Done
            || now
                .observed
                .data
                .iter()
                .any(|pod| pod.facts.resize.is_some())
            || !storage::expansions(now, false).is_empty()
    }

    /// Plans one step of the most urgent operation, and returns what is under way.
    fn advance(
        &mut self,
        now: &GroupView<'_>,
        writes: &Writes,
        is_supervised: bool,
        outcomes: &Outcomes,
    ) -> Option<(Reason, String)> {
        // The recreated StatefulSet would have the template that is held back.
        let successor = writes
            .successor
            .as_ref()
            .filter(|_| writes.holds.data.is_none());
        let (reason, next) = match successor {
            Some(successor) => match storage::template::recreate(now, successor) {
                Ok(step) => (Reason::RollingUpdate, Some(Ok(step))),
                Err(waiting) => return Some(waiting),
            },
            None => (Reason::Resizing, resize::next(now, outcomes)),
        };
        match next {
            Some(Ok(step)) => {
                let why = step.why.clone();
                self.steps.push(step);
                Some((reason, why))
            }
            Some(Err(why)) => Some((reason, why)),
            None => storage::obstacle(now).or_else(|| match &self.roll {
                Roll::Done => storage::progress(now),
                Roll::Waiting(why) if is_supervised => {
                    Some((Reason::SwitchoverRequired, why.clone()))
                }
                Roll::Waiting(_) => progress::hold(now).map(|why| (Reason::Blocked, why)),
                Roll::Step(_) => None,
            }),
        }
    }
}
