//! Derives `BackedUp` from the backup Jobs, and decides when to start one outside the schedule.

use jiff::{SignedDuration, Timestamp};
use k8s_openapi::api::batch::v1::CronJob;
use pipeline_mover_api::{
    Failure,
    backup::{Completed, Report},
    fork,
};

use super::{archive::Archive, verdict};
use crate::{
    api::{BackupStatus, ConditionType, Reason, StoredBackup, Verdict, label, mover::Task},
    controller::{
        observe::{
            MainContainer,
            job::{BackupJob, JobState},
            mover::MoverPod,
        },
        plan::{
            input::{backup::Request, view::GroupView},
            objects::Changes,
            step::{Action, ApiRequest, Step},
        },
        state::Outcomes,
    },
    kubernetes::kind::{Kind, Object, ObjectId},
    render::{self, hash},
};

/// How long after its scheduled time a backup must have completed.
const OVERDUE: SignedDuration = SignedDuration::from_hours(1);
/// The shortest pause before a backup is repeated.
const PAUSE: SignedDuration = SignedDuration::from_mins(2);

/// The backups in the spec's store.
pub(super) struct Backups<'a> {
    now: &'a GroupView<'a>,
    request: &'a Request,
    id: ObjectId,
    cron_job: Option<&'a CronJob>,
    newest: Option<StoredBackup>,
    prune_failure: Option<Failure>,
    /// Whether a backup is held because data was lost after it.
    has_held: bool,
    /// Why the last backup went to a fork, if it did.
    fork: Option<String>,
    /// When the last successful backup began. Its pod, and with it the report, may be gone.
    last_success: Option<Timestamp>,
    /// The active and failed Jobs since then, oldest first.
    attempts: Vec<&'a BackupJob>,
}

impl<'a> Backups<'a> {
    /// Updates the backups in `stored` from the newest report.
    pub(super) fn observe(
        now: &'a GroupView<'a>,
        request: &'a Request,
        stored: &mut BackupStatus,
    ) -> Self {
        let observed = now.observed;
        let jobs = || {
            observed
                .jobs
                .iter()
                .filter(|job| job.store == request.store)
        };
        let reports = jobs()
            .flat_map(|job| observed.pods_of(job))
            .filter_map(completed);
        let known = stored.backups.first().map(|it| it.time.0);
        let reports = reports.filter(|it| Some(it.backup.completed) >= known);
        let report = reports.max_by_key(|it| it.backup.completed);
        if let Some(report) = &report {
            stored.backups = listed(report);
            if let Some(held) = &report.held {
                stored.set_held(held);
            }
        }
        let newest = stored.backups.first().cloned();
        let succeeded = jobs().filter(|job| job.state == JobState::Succeeded);
        let times = succeeded.map(|job| job.created);
        let last_success = times.chain(newest.as_ref().map(|it| it.time.0)).max();
        let mut conditions = observed.status.conditions.iter();
        let message = match &report {
            Some(report) => report.prune_failure.as_ref().map(|it| &it.message),
            // The report is gone with its pod.
            None => conditions
                .find(|it| it.type_ == ConditionType::BackedUp.as_str())
                .map(|it| &it.message),
        };
        let fork = message.filter(|it| fork::is_reported(it)).cloned();
        let id = ObjectId {
            kind: Kind::CronJob,
            name: Task::Backup.name(&now.desired.names),
        };
        Self {
            now,
            request,
            cron_job: observed.live.get(&id).and_then(Object::downcast),
            id,
            newest,
            prune_failure: report.and_then(|it| it.prune_failure),
            has_held: !stored.held.is_empty(),
            fork,
            last_success,
            attempts: jobs()
                .filter(|job| Some(job.created) > last_success)
                .collect(),
        }
    }

    pub(super) fn verdict(&self, outcomes: &Outcomes) -> Verdict {
        let failure = || self.attempts.iter().rev().find_map(|job| self.failure(job));
        let problem = self.refusal(outcomes).or_else(failure);
        let state = problem.unwrap_or_else(|| self.progress());
        verdict(ConditionType::BackedUp, state)
    }

    fn refusal(&self, outcomes: &Outcomes) -> Option<(Reason, String)> {
        let refusal = outcomes.refusals.get(&self.id.to_string())?;
        Some((Reason::Blocked, refusal.message.clone()?))
    }

    /// Why a Job, or its last attempt, failed or cannot start.
    fn failure(&self, job: &BackupJob) -> Option<(Reason, String)> {
        let (observed, name) = (self.now.observed, &job.name);
        let of_pod = |pod: &MoverPod| match pod.status() {
            Some(Report::Completed(_)) => None,
            Some(Report::Failed(it)) => Some((Reason::from(it.cause), format!("{name}: {it}"))),
            None if pod.facts.is_over() => Some((Reason::BackupFailed, observed.trouble_of(pod)?)),
            None => Some((Reason::PodsStuck, observed.trouble_of(pod)?)),
        };
        let found = observed.pods_of(job).rev().find_map(of_pod);
        found.or_else(|| match &job.state {
            JobState::Succeeded => None,
            JobState::Active => Some((Reason::PodsStuck, observed.mover_warning(name)?)),
            JobState::Failed { message, .. } => Some((
                Reason::BackupFailed,
                format!("{name}: {message}; see kubectl describe job {name}"),
            )),
        })
    }

    fn progress(&self) -> (Reason, String) {
        if let Some(scheduled) = self.overdue() {
            let message = format!(
                "the backup scheduled for {scheduled} has not completed; check the Jobs of {}",
                self.id
            );
            return (Reason::BackupOverdue, message);
        }
        let note = if self.request.is_suspended {
            "; automatic backups are suspended"
        } else {
            ""
        };
        let Some(time) = self.last_success else {
            return (Reason::NotYet, format!("there is no backup yet{note}"));
        };
        let message = format!("the last verified backup began at {time}{note}");
        if self.is_too_old() {
            let remedy = format!("check the Jobs of {}", self.id);
            return (
                Reason::BackupOverdue,
                format!("{message}; the schedule calls for a newer one, so {remedy}"),
            );
        }
        if let Some(fork) = &self.fork {
            return (Reason::StoreOwnedByOther, fork.clone());
        }
        match &self.prune_failure {
            None if self.has_held => {
                let name = self.now.desired.names.pipeline();
                let held = "backups from before a loss of data are held";
                (
                    Reason::AsWanted,
                    format!("{message}; {held}, see kubectl pipeline backups {name}"),
                )
            }
            None => (Reason::AsWanted, message),
            Some(failure) => (
                Reason::PruneFailed,
                format!("{message}, but expired backups were not deleted: {failure}"),
            ),
        }
    }

    /// Unlike [`Self::overdue`], this does not rely on the CronJob, whose status is not updated while it skips runs.
    fn is_too_old(&self) -> bool {
        let both = self.last_success.zip(self.request.age_max);
        both.is_some_and(|(time, limit)| self.now.observed.time.duration_since(time) > limit)
    }

    /// The scheduled time of a backup that should have completed by now.
    fn overdue(&self) -> Option<Timestamp> {
        let status = self.cron_job?.status.as_ref()?;
        let scheduled = status.last_schedule_time.as_ref()?.0;
        let completed = status.last_successful_time.as_ref().map(|it| it.0);
        let is_missing = completed.max(self.last_success) < Some(scheduled);
        let is_late = self.now.observed.time.duration_since(scheduled) > OVERDUE;
        (is_missing && is_late && !self.request.is_suspended).then_some(scheduled)
    }

    pub(super) fn steps(&self, archive: Option<&Archive>, changes: &Changes) -> Vec<Step> {
        let is_current = !changes.differs(&self.id.to_string());
        let Some(cron_job) = self.cron_job.filter(|_| is_current) else {
            return Vec::new();
        };
        let template = cron_job.spec.job_template.metadata.as_ref();
        let revision = template.and_then(|it| it.annotations.as_ref()?.get(label::MADE_FOR));
        let jobs = &self.now.observed.jobs;
        if jobs.iter().any(BackupJob::is_active) {
            let outdated = jobs.iter().filter(|job| Some(&job.revision) != revision);
            return outdated.filter_map(|job| self.cancel(job)).collect();
        }
        if self.request.is_suspended || !self.has_source() || self.is_backing_off(revision) {
            return Vec::new();
        }
        let start = self.need(archive).map(|why| self.start(cron_job, why));
        start.into_iter().collect()
    }

    /// Deletes an outdated Job that is stuck or waiting to retry, since it blocks the corrected one.
    fn cancel(&self, job: &BackupJob) -> Option<Step> {
        let mut pods = self.now.observed.pods_of(job);
        if !job.is_active() || pods.any(|pod| pod.facts.main == MainContainer::Running) {
            return None;
        }
        self.failure(job)?;
        let id = ObjectId {
            kind: Kind::Job,
            name: job.name.clone(),
        };
        let why = format!("{id} is failing with outdated settings");
        let action = Action::Api(ApiRequest::DeleteObject {
            id,
            uid: job.uid.clone(),
            resource_version: job.resource_version.clone(),
        });
        Some(Step::new(action, why))
    }

    /// Whether a backup would find a replica, or the master of a group without replicas.
    fn has_source(&self) -> bool {
        let mut pods = self.now.observed.data.iter().map(|pod| &pod.facts);
        pods.any(|pod| match pod.role.as_deref() {
            Some(label::ROLE_REPLICA) => pod.ready,
            Some(label::ROLE_MASTER) => pod.ready && self.now.desired.data == 1,
            Some(_) | None => false,
        })
    }

    fn is_backing_off(&self, revision: Option<&String>) -> bool {
        let attempts = self.attempts.iter().rev();
        let mut same = attempts.filter(|job| Some(&job.revision) == revision);
        let Some(JobState::Failed { at, .. }) = same.next().map(|job| &job.state) else {
            return false;
        };
        let pause = match same.count() {
            0 => PAUSE,
            1 => SignedDuration::from_mins(10),
            _ => SignedDuration::from_hours(1),
        };
        self.now.observed.time.duration_since(*at) < pause
    }

    /// Why a backup should not wait for the schedule.
    fn need(&self, archive: Option<&Archive>) -> Option<&'static str> {
        let Some(last) = self.last_success else {
            // A backup from before the archive's start would have to be repeated.
            let is_early = archive.is_some_and(|it| it.verdict.reason == Reason::NotYet);
            return (!is_early).then_some("the store has no backup of this Pipeline");
        };
        if !self.attempts.is_empty() || self.overdue().is_some() {
            return Some("the last backup did not complete");
        }
        if self.is_too_old() {
            return Some("the last backup is older than the schedule allows");
        }
        if let Some(shard) = &self.now.desired.shard {
            if shard.backups.needed_after.iter().any(|it| last < it.0) {
                return Some("a resharding needs a backup of every shard");
            }
            if shard.backups.expects_gaps {
                return None;
            }
        }
        let since = archive?.needs_backup_since?;
        // The archiver takes a moment to find a new backup. If it keeps asking, the pauses double.
        let pause = last.duration_since(since).max(PAUSE);
        let is_due = last.as_second() < since.as_second()
            || self.now.observed.time.duration_since(last) >= pause;
        is_due.then_some("the archive needs a backup to start from")
    }

    /// The name depends only on observed state, so a repeated plan creates no second Job.
    fn start(&self, cron_job: &CronJob, why: &str) -> Step {
        let jobs = self.now.observed.jobs.iter().map(|job| job.uid.as_str());
        let state: String = jobs
            .chain(cron_job.metadata.uid.as_deref())
            .chain(self.now.observed.live.get(&self.id).map(Object::hash))
            .chain(self.newest.as_ref().map(|it| it.id.as_str()))
            .collect();
        let suffix = hash::digest(state.as_bytes());
        let mut job = render::backup::job(cron_job);
        job.metadata.name = Some(format!("{}-{suffix:.8}", self.id.name));
        Step::new(
            Action::Api(ApiRequest::Create(Box::new(hash::stamp(job).into()))),
            why,
        )
    }
}

fn completed(pod: &MoverPod) -> Option<Box<Completed>> {
    match pod.status()? {
        Report::Completed(report) => Some(report),
        Report::Failed(_) => None,
    }
}

/// The store's newest backups according to a report, newest first.
fn listed(report: &Completed) -> Vec<StoredBackup> {
    let own = &report.backup;
    let others = report.recent.iter().filter(|it| it.id != own.id);
    let others = others.map(|it| StoredBackup::new(&it.id, it.time, it.bytes));
    let mut all = vec![StoredBackup::new(&own.id, own.time, own.bytes)];
    all.extend(others);
    all.sort_by_key(|it| std::cmp::Reverse(it.time.0));
    all
}
