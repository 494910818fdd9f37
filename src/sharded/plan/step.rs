//! Advances the current step of a resharding, which moves a range of slots from a source shard to a target shard: copies the keys,
//! cuts over to the target, and saves the result to disk.
//!
//! The source keeps the slots until every server of the target has their keys. Only during the cut-over that follows is the owner
//! uncertain, so only then do the Dukes of the two shards postpone failovers. The owner is taken from the servers' views of the
//! cluster, never from the commands that were sent.

use std::time::Duration;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::ResourceExt as _;

use super::{
    action::{Command, Delay, Notice, Plan},
    loss,
    record::Record,
};
use crate::{
    api::{
        Reason, Slots,
        sharded::{MigrationStep, SLOT_OWNER, StepStage},
    },
    kubernetes::backoff,
    sharded::observation::{
        Job, JobState, Observation, Server, Snapshot, has_lost_master, is_acknowledged, is_in_sync,
    },
};

mod disk;
mod survivors;

/// The age of a cut-over from which the status names what it lacks.
const CUT_OVER_LATE: Duration = Duration::from_secs(15);
/// How long promotions are held for a cut-over that cannot proceed. The step then returns to `Copying`, with its copy.
const CUT_OVER_LIMIT: Duration = Duration::from_mins(2);
/// The first and the longest pause before a failed copy is repeated. Each attempt forks the source.
const RETRY: (Duration, Duration) = (Duration::from_secs(1), Duration::from_mins(5));
/// Attempts after which the status calls for a user.
const ATTEMPTS_REPORTED: u16 = 5;
/// The pause before a failed snapshot is requested again.
const SAVE_RETRY: Duration = Duration::from_secs(30);

const REJECTED: &str = "the target rejected imported keys; check min-replicas-to-write";

/// Whether the copy has failed so often that the status calls for a user.
pub(super) fn is_failing(step: &MigrationStep) -> bool {
    step.stage == StepStage::Copying && step.attempts >= ATTEMPTS_REPORTED
}

/// One step, and the masters that answered.
struct Stage<'a> {
    observed: &'a Observation,
    step: &'a MigrationStep,
    source: Option<&'a Server>,
    target: Option<&'a Server>,
}

/// Plans what comes next. A step that is no longer `is_desired` is dropped if its cut-over has not begun.
pub(super) fn advance(
    observed: &Observation,
    step: &MigrationStep,
    is_desired: bool,
    plan: &mut Plan,
) -> Delay {
    let stage = Stage {
        observed,
        step,
        source: observed.master(step.source),
        target: observed.master(step.target),
    };
    let delay = match step.stage {
        StepStage::Copying | StepStage::CuttingOver if stage.has_moved() => stage.commit(plan),
        StepStage::Copying => stage.copy(is_desired, plan),
        StepStage::CuttingOver => stage.cut_over(plan),
        StepStage::Moved | StepStage::Saving => stage.secure(plan),
    };
    delay.unwrap_or_else(|| Delay::new(Reason::MovingSlots, format!("moving {}", stage.subject())))
}

impl Stage<'_> {
    fn subject(&self) -> String {
        let [from, to] = self.shards().map(|index| self.observed.shard_name(index));
        format!("slots {} from {from} to {to}", self.step.slots)
    }

    fn shards(&self) -> [u16; 2] {
        [self.step.source, self.step.target]
    }

    fn age(&self) -> Duration {
        let age = self.observed.now.duration_since(self.step.started_at.0);
        age.try_into().unwrap_or_default()
    }

    fn at(&self, stage: StepStage) -> MigrationStep {
        let mut step = self.step.clone();
        (step.stage, step.started_at) = (stage, Time(self.observed.now));
        step
    }

    /// The step at `stage`, with the target's present servers as the copies of its keys.
    fn with_copies(&self, stage: StepStage) -> MigrationStep {
        let servers = self.observed.servers_of(self.step.target).iter();
        let mut step = self.at(stage);
        step.copies = servers.map(|it| it.id.clone()).collect();
        step
    }

    fn waiting(&self, what: &str) -> Delay {
        let message = format!("moving {} waits for {what}", self.subject());
        Delay::new(Reason::Waiting, message)
    }

    /// Whether any server of the two shards gives the slots to `shard`.
    fn is_named(&self, shard: u16) -> bool {
        let mut servers = self
            .shards()
            .into_iter()
            .flat_map(|index| self.observed.servers_of(index));
        servers.any(|server| server.owner == Some(shard))
    }

    /// Whether any server has seen the cut-over, which makes it final.
    fn has_moved(&self) -> bool {
        // The source no longer recognizes a target whose servers have all been replaced.
        let is_gone = self.source.is_some_and(|master| master.owner.is_none());
        self.is_named(self.step.target) || (is_gone && self.step.stage == StepStage::CuttingOver)
    }

    fn jobs(&self) -> [Option<&Job>; 2] {
        [self.source, self.target].map(|master| master?.job.as_ref())
    }

    /// Whether the copy may lack keys. Redis drops the imported commands that it rejects, and still completes the migration.
    fn has_rejected(&self) -> bool {
        self.target
            .is_some_and(|master| master.rejected != self.observed.notes.rejected)
    }

    /// Whether `job` is this step's migration, and can still succeed.
    fn is_intact(&self, job: &Job) -> bool {
        job.slots == self.step.slots && job.state != JobState::Failed && !self.has_rejected()
    }

    /// Whether both masters run this step's migration.
    fn is_running(&self) -> bool {
        let mut jobs = self.jobs().into_iter();
        jobs.all(|job| job.is_some_and(|job| self.is_intact(job)))
    }

    /// Whether every server of the target has the keys.
    fn is_replicated(&self) -> bool {
        let ([_, job], index) = (self.jobs(), self.step.target);
        let servers = self.observed.servers_of(index).iter();
        let copies = 1 + servers.filter(|server| server.has_caught_up).count();
        let pods = self
            .observed
            .shards
            .get(&index)
            .map(|it| it.spec.pipeline.replicas);
        self.is_running()
            && job.is_some_and(|job| job.state == JobState::Copied)
            && copies >= 2
            && i32::try_from(copies).ok() >= pods
    }

    /// A shard of the step that is not ready for it.
    fn unsettled(&self) -> Option<u16> {
        self.shards().into_iter().find(|index| {
            let shard = self.observed.shards.get(index);
            !shard.is_some_and(|shard| is_in_sync(shard) && is_acknowledged(shard))
        })
    }

    fn waiting_for_shard(&self, index: u16) -> Delay {
        let name = self.observed.shard_name(index);
        self.waiting(&format!("all servers and Dukes of {name} to be in sync"))
    }

    fn cancel(&self, plan: &mut Plan) {
        let jobs = self.shards().into_iter().zip(self.jobs());
        let running = jobs.filter(|(_, job)| job.is_some());
        let commands = running.map(|(index, _)| Command::Cancel(index));
        plan.commands.extend(commands);
        self.revoke(plan);
    }

    fn revoke(&self, plan: &mut Plan) {
        let [source, target] = self.shards();
        let revoke = self.target.map(|_| Command::Revoke { source, target });
        plan.commands.extend(revoke);
    }

    /// Applications update only the masters that have slots, so the versions on any other target may be outdated.
    fn copy_functions(&self, plan: &mut Plan) {
        let [source, target] = self.shards();
        let map = plan.status.slot_map.as_ref();
        let slots = map.and_then(|map| map.shards.get(usize::from(target)));
        let replaces = slots.is_some_and(Slots::is_empty);
        plan.commands.push(Command::CopyFunctions {
            source,
            target,
            replaces,
        });
    }

    fn copy(&self, is_desired: bool, plan: &mut Plan) -> Option<Delay> {
        let jobs = self.jobs();
        if !is_desired {
            self.cancel(plan);
            plan.commands.push(Command::Record(None));
        } else if jobs.into_iter().flatten().any(|job| !self.is_intact(job)) {
            self.cancel(plan);
        } else if let Some(index) = self.unsettled() {
            return Some(self.waiting_for_shard(index));
        } else if self.source.is_none() || self.target.is_none() {
            return Some(self.waiting("both masters to answer"));
        } else if jobs == [None, None] {
            return self.start(plan);
        } else if self.is_replicated() {
            return self.save_copy(plan);
        }
        None
    }

    fn begin_cut_over(&self, plan: &mut Plan) {
        record(plan, self.with_copies(StepStage::CuttingOver));
        raise_version(plan);
    }

    fn start(&self, plan: &mut Plan) -> Option<Delay> {
        let attempts = self.step.attempts;
        let pause = backoff::doubled(RETRY.0, attempts.saturating_sub(1).into(), RETRY.1);
        if attempts == 0 || self.age() >= pause {
            let mut step = self.at(StepStage::Copying);
            step.attempts = attempts.saturating_add(1);
            plan.notes.rejected = self.target.map_or(0, |master| master.rejected);
            // Before the keys, so that a replica that has those has the libraries too.
            self.copy_functions(plan);
            plan.commands.push(Command::Start(step.clone()));
            record(plan, step);
            return None;
        }
        plan.is_backing_off = true;
        let masters = [self.source, self.target].into_iter().flatten();
        let errors = masters.filter_map(|master| master.error.as_deref());
        let errors: Vec<&str> = self
            .observed
            .failure
            .as_deref()
            .into_iter()
            .chain(self.has_rejected().then_some(REJECTED))
            .chain(errors)
            .collect();
        let reason = if attempts < ATTEMPTS_REPORTED {
            Reason::Waiting
        } else {
            Reason::MigrationFailing
        };
        let message = format!(
            "attempt {attempts} to move {} failed and will be repeated; see the logs of both \
             masters. {}",
            self.subject(),
            errors.join("; ")
        );
        Some(Delay::new(reason, message.trim_end().to_owned()))
    }

    fn cut_over(&self, plan: &mut Plan) -> Option<Delay> {
        if self.source.is_none() && self.target.is_none() {
            return self.ask_user(plan);
        }
        if self.jobs() == [None, None] {
            // Without one master's job, the other cannot complete the cut-over.
            self.roll_back(plan);
            return None;
        }
        let silent = self.silent();
        if silent.is_none() && !self.is_running() {
            self.cancel(plan);
            return None;
        }
        let (source, failure) = (self.step.source, self.observed.failure.as_ref());
        let is_overdue = self.age() >= CUT_OVER_LIMIT;
        if self.is_replicated() && self.is_announced(plan) && !(is_overdue && failure.is_some()) {
            self.copy_functions(plan);
            plan.commands.push(Command::Release(source));
        } else if is_overdue && self.jobs()[0].is_some() {
            let copying = self.at(StepStage::Copying);
            plan.commands
                .extend([Command::Hold(source), Command::Record(Some(copying))]);
        }
        if self.age() < CUT_OVER_LATE {
            return None;
        }
        let failure =
            failure.map(|why| self.waiting(&format!("a request that keeps failing: {why}")));
        let silent = silent.map(|index| self.waiting_for_master(index));
        let unsettled = || self.unsettled().map(|index| self.waiting_for_shard(index));
        failure.or(silent).or_else(unsettled)
    }

    /// A shard whose master did not answer the operator, but may well be running.
    fn silent(&self) -> Option<u16> {
        self.shards().into_iter().find(|index| {
            let shard = self.observed.shards.get(index);
            self.observed.master(*index).is_none() && shard.is_some_and(|it| !has_lost_master(it))
        })
    }

    fn waiting_for_snapshot(&self) -> Delay {
        self.waiting("a snapshot, which failed; see the shards' status")
    }

    fn waiting_for_master(&self, index: u16) -> Delay {
        let name = self.observed.shard_name(index);
        self.waiting(&format!("the master of {name} to answer"))
    }

    /// Whether the Dukes and the volumes of both shards know that the owner is about to be uncertain.
    fn is_announced(&self, plan: &Plan) -> bool {
        let record = Record::of(&plan.status);
        self.shards().into_iter().all(|index| {
            let is_told = self.observed.shards.get(&index).is_some_and(|shard| {
                let step = shard.spec.shard.as_ref().map(|it| &it.step);
                step == Some(&record.step) && is_acknowledged(shard)
            });
            let mut claims = self.observed.claims_of(index).iter();
            let has_step =
                |text: &str| Record::parse(text).is_some_and(|it| it.step == record.step);
            is_told && claims.all(|it| it.is_deleted || it.record.as_deref().is_some_and(has_step))
        })
    }

    fn ask_user(&self, plan: &mut Plan) -> Option<Delay> {
        let [source, target] = self.shards().map(|index| self.observed.shard_name(index));
        let decision = self.observed.parent.annotations().get(SLOT_OWNER);
        if decision == Some(&target) {
            return self.commit(plan);
        }
        if decision == Some(&source) {
            self.roll_back(plan);
            return None;
        }
        if let Some(index) = self.silent() {
            return Some(self.waiting_for_master(index));
        }
        match self.owner_among_survivors() {
            Some(owner) if owner == self.step.target => return self.commit(plan),
            Some(_) => {
                self.roll_back(plan);
                return None;
            }
            None => {}
        }
        if self.age() < CUT_OVER_LATE {
            return Some(self.waiting("a master of either shard"));
        }
        let message = format!(
            "both masters were lost during the cut-over of {}, so the owner is unknown. If the \
             servers of {source} still have keys in these slots (CLUSTER COUNTKEYSINSLOT), annotate \
             this object with {SLOT_OWNER}={source}, otherwise with {SLOT_OWNER}={target}",
            self.subject()
        );
        Some(Delay::new(Reason::NeedsDecision, message))
    }

    fn roll_back(&self, plan: &mut Plan) {
        record(plan, self.at(StepStage::Copying));
        raise_version(plan);
        let note = format!("The cut-over of {} did not happen", self.subject());
        plan.notices.push(Notice::new(Reason::StepRolledBack, note));
    }

    fn commit(&self, plan: &mut Plan) -> Option<Delay> {
        let (step, map) = (self.step, plan.status.slot_map.as_mut()?);
        for (index, slots) in (0..).zip(&mut map.shards) {
            *slots = if index == step.target {
                &*slots | &step.slots
            } else {
                &*slots - &step.slots
            };
        }
        let resharding = plan.status.resharding.as_mut()?;
        resharding.moved_slots += i32::try_from(step.slots.len()).unwrap_or_default();
        resharding.moved_at = Some(Time(self.observed.now));
        if step.stage == StepStage::Copying {
            let note = format!(
                "The move of {} completed before the operator had announced it, so a failover at that moment could have \
                 lost the keys. If this recurs, the server ignores the hold on migrations; reshard with Valkey 9.1 or Redis 8.8",
                self.subject()
            );
            plan.notices.push(Notice::new(Reason::HoldIgnored, note));
            record(plan, self.with_copies(StepStage::Moved));
        } else {
            record(plan, self.at(StepStage::Moved));
        }
        raise_version(plan);
        let note = format!("Moved {}", self.subject());
        plan.notices.push(Notice::new(Reason::SlotsMoved, note));
        None
    }

    /// Closes the step once the new owner is known to both shards, and is on their disks.
    fn secure(&self, plan: &mut Plan) -> Option<Delay> {
        let (Some(source), Some(target)) = (self.source, self.target) else {
            return Some(self.waiting("both masters to answer"));
        };
        if target.owner != Some(self.step.target) || self.is_named(self.step.source) {
            return None;
        }
        if !self.is_accounted_for(target, plan) {
            return None;
        }
        // The source saves last, because its former snapshot has the keys until the target's does.
        let is_last = self.step.stage == StepStage::Saving && self.step.copies.is_empty();
        let is = |state| target.snapshot == state || (is_last && source.snapshot == state);
        if is(Snapshot::Saving) {
            return None;
        }
        if self.step.stage == StepStage::Moved {
            self.save_target(source, target, plan);
        } else if is(Snapshot::Failed) {
            if self.age() >= SAVE_RETRY {
                record(plan, self.at(StepStage::Moved));
            }
            return Some(self.waiting_for_snapshot());
        } else if !is_last && self.step.copies.first() != Some(&target.id) {
            // The master that was asked for the snapshot has been replaced.
            record(plan, self.at(StepStage::Moved));
        } else if is_last || source.snapshot == Snapshot::Unneeded {
            plan.commands.push(Command::Record(None));
        } else if source.snapshot != Snapshot::Saving {
            let mut last = self.at(StepStage::Saving);
            last.copies.clear();
            plan.commands
                .extend([Command::Save(self.step.source), Command::Record(Some(last))]);
        }
        None
    }

    /// Whether the target's master has the moved keys, or its shard reports that it may not.
    fn is_accounted_for(&self, target: &Server, plan: &mut Plan) -> bool {
        let (index, copies) = (self.step.target, &self.step.copies);
        let has_aof =
            target.snapshot == Snapshot::Unneeded && !self.observed.claims_of(index).is_empty();
        if has_aof || copies.is_empty() || copies.contains(&target.id) {
            return true;
        }
        let what = format!(
            "the servers restarted just after the move of {}, and may lack those keys",
            self.subject()
        );
        let shard = self.observed.shards.get(&index);
        shard.is_some_and(|shard| loss::report(self.observed, shard, &what, plan))
    }

    fn save_target(&self, source: &Server, target: &Server, plan: &mut Plan) {
        self.revoke(plan);
        if target.snapshot != Snapshot::Unneeded {
            plan.commands.push(Command::Save(self.step.target));
        }
        let mut saving = self.with_copies(StepStage::Saving);
        saving.copies.sort_by_key(|id| *id != target.id);
        let is_needed = [source, target]
            .iter()
            .any(|it| it.snapshot != Snapshot::Unneeded);
        plan.commands
            .push(Command::Record(is_needed.then_some(saving)));
    }
}

fn record(plan: &mut Plan, step: MigrationStep) {
    if let Some(resharding) = &mut plan.status.resharding {
        resharding.step = Some(step);
    }
}

fn raise_version(plan: &mut Plan) {
    if let Some(map) = &mut plan.status.slot_map {
        map.version += 1;
    }
}
