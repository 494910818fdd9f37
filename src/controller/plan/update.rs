//! Decides the next step of a rolling update, resize, storage change or hibernation, and what blocks it. Pure.

use std::fmt;

use super::{
    config::Config,
    master::{Master, membership, seeding::Seeding, switchover},
    mode::Change,
    objects::{foreign_mount, writes::Writes},
    pods::{
        hibernation::Hibernation,
        resize,
        roll::{self, Roll, Supervised},
        storage,
    },
    selection::Selection,
    situation::Situation,
    step::Step,
};
use crate::{
    api::condition::Reason,
    controller::{memory::Memory, observe::DataPod},
    kubernetes::kind::{Kind, ObjectId},
};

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
        now: &Situation<'a>,
        selection: &Selection,
        master: &Master<'_>,
        config: &Config,
        memory: &Memory,
    ) -> Self {
        let selected = if selection.hibernation.has_begun() {
            Ok(Roll::Done)
        } else {
            let live = now.seen.stateful_set(&now.wanted.names);
            roll::select(now, live, &config.restarts, memory)
        };
        let is_supervised = selected.is_err();
        let roll = selected.unwrap_or_else(|Supervised(why)| Roll::Waiting(why));
        let pod = roll.next(now);
        let blocker = match selection.sizing.blocker.as_ref().filter(|_| pod.is_some()) {
            Some((_, why)) => Some(Blocker::Data(why.clone())),
            None if master.switchover.holds(&roll, memory) => Some(Blocker::SwitchoverRequest),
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
        now: &Situation<'_>,
        master: &Master<'_>,
        writes: &Writes,
        memory: &Memory,
    ) -> Option<Blocker> {
        let names = &now.wanted.names;
        let files = ObjectId {
            kind: Kind::ConfigMap,
            name: names.data(),
        };
        // A pod that does not serve is replaced without waiting for the Dukes or the new claim template.
        let serves = self.pod.is_some_and(|pod| pod.facts.ready);
        // The agent comes from the Dukes' image, which has to start in a Duke first.
        let awaits_dukes = serves && !membership::dukes_are_updated(now, now.deployment());
        let awaits_file = self.pod.is_some() && writes.changes.differs(&files.to_string());
        let blockers = [
            matches!(master.seeding, Seeding::Steps(_)).then_some(Blocker::Bootstrap),
            foreign_mount(names, Kind::StatefulSet, memory).map(Blocker::ForeignMount),
            writes
                .changes
                .touches_pods
                .then_some(Blocker::StatefulSetUpdate),
            writes
                .deferred
                .contains(&Kind::StatefulSet)
                .then_some(Blocker::Pause),
            self.blocker.take(),
            awaits_dukes.then_some(Blocker::DukeUpdate),
            awaits_file.then_some(Blocker::ConfigMapUpdate),
            // The pod would come back with the former storage, and be replaced again.
            (serves && writes.successor.is_some()).then_some(Blocker::StatefulSetUpdate),
        ];
        blockers.into_iter().flatten().next()
    }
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
        now: &Situation<'_>,
        selection: &Selection,
        mut candidate: Candidate<'_>,
        master: &Master<'_>,
        writes: &Writes,
        memory: &Memory,
    ) -> Self {
        let blocker = candidate.take_blocker(now, master, writes, memory);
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
        if now.may(Change::RollingUpdate) {
            if let Some(set) = writes.stateful_set() {
                update.marks = resize::marks(now, set);
            } else if selection.sizing.blocker.is_none() {
                update.unfinished = update.advance(now, writes, is_supervised, memory);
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
    fn is_pending(&self, now: &Situation<'_>, selection: &Selection, writes: &Writes) -> bool {
        !writes.deferred.is_empty()
            || selection.holds_scaling
            || writes.successor.is_some()
            || selection.hibernation != Hibernation::Awake
            || self.roll != Roll::Done
            || now.seen.data.iter().any(|pod| pod.facts.resize.is_some())
            || !storage::expansions(now, false).is_empty()
    }

    /// Plans one step of the most urgent operation, and returns what is under way.
    fn advance(
        &mut self,
        now: &Situation<'_>,
        writes: &Writes,
        is_supervised: bool,
        memory: &Memory,
    ) -> Option<(Reason, String)> {
        let (reason, next) = match &writes.successor {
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
            None => storage::obstacle(now).or_else(|| match &self.roll {
                Roll::Done => storage::progress(now),
                Roll::Waiting(why) if is_supervised => {
                    Some((Reason::SwitchoverRequired, why.clone()))
                }
                Roll::Waiting(_) | Roll::Step(_) => None,
            }),
        }
    }
}
