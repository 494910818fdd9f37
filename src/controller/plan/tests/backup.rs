//! When the operator starts backups, and what it reports about them and the archive.

use jiff::{SignedDuration, Timestamp};
use k8s_openapi::api::batch::v1::CronJob;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use pipeline_mover_api::{Failure, Owner, fork};
use serde_json::{Value, json};

use super::scene::{Scene, data_pod, node};
use crate::{
    api::{Phase, Pipeline, RecoverableRange, ShardSpec, label, mover::Task, shard::Shard},
    controller::{
        observe::{
            Answer, Hindrance, MainContainer,
            job::{BackupJob, JobState},
            mover::MoverPod,
        },
        plan::{
            input::backup::Request,
            step::{Action, ApiRequest, LATER, Removal},
        },
        report::event,
        resolve::{Defaults, resolve},
    },
    kubernetes::{decode::Decode as _, kind::Object},
    redis_client::Error,
};

mod remedies;

/// A time with a fraction. Scenes begin at second 1000.
fn at(second: i64) -> Timestamp {
    Timestamp::from_millisecond(second * 1000 + 250).unwrap()
}

fn scene(is_continuous: bool) -> Scene {
    let mut scene = Scene::settled(3, 3);
    scene.desired.backup = Some(Request {
        store: "here".to_owned(),
        interval_seconds: is_continuous.then_some(1),
        ..Request::default()
    });
    cron_job(&mut scene, "one", None);
    scene
}

fn request(scene: &mut Scene) -> &mut Request {
    scene.desired.backup.as_mut().unwrap()
}

fn cron_job(scene: &mut Scene, revision: &str, scheduled: Option<Timestamp>) {
    let written = json!({
        "metadata": { "name": "backup-tea", "uid": "cron" },
        "spec": { "schedule": "@daily", "jobTemplate": { "metadata": { "annotations": { (label::MADE_FOR): revision } } } },
        "status": { "lastScheduleTime": scheduled },
    });
    let object = Object::from(CronJob::decode_value(&written).unwrap());
    scene.observed.live.insert(object.id(), object);
}

fn pod(task: Task, owner: &str, answer: &Value) -> MoverPod {
    MoverPod {
        facts: data_pod(9).facts,
        task,
        owner: Some(owner.to_owned()),
        store: Some("here".to_owned()),
        answer: Answer::Given(answer.to_string()),
    }
}

fn job(scene: &mut Scene, second: i64, state: JobState, report: &Value) {
    let name = format!("job-{second}");
    scene.observed.movers.push(pod(Task::Backup, &name, report));
    scene.observed.jobs.push(BackupJob {
        uid: name.clone(),
        name,
        resource_version: "1".to_owned(),
        created: at(second - 1),
        store: "here".to_owned(),
        revision: "one".to_owned(),
        state,
    });
}

fn succeed(scene: &mut Scene, second: i64) {
    let backup = json!({
        "id": second.to_string(), "time": at(second), "completed": at(second + 1),
        "position": format!("{:040}:1", 0), "bytes": 9, "sha256": "", "rdbFormat": "", "server": "",
        "keys": 1, "usedMemory": 1, "fromMaster": false,
    });
    let recent = json!([{ "id": "old", "time": at(1), "bytes": 9 }, backup]);
    let report = json!({ "completed": { "backup": backup, "recent": recent } });
    job(scene, second, JobState::Succeeded, &report);
}

fn fail(scene: &mut Scene) {
    let (at, message) = (scene.observed.time, String::new());
    let report = json!({ "failed": { "cause": "StoreFull", "message": "no space" } });
    job(
        scene,
        at.as_second(),
        JobState::Failed { at, message },
        &report,
    );
}

/// An archiver that works, except for `changes`.
fn archiver(scene: &mut Scene, changes: &Value) {
    let mut status =
        json!({ "streaming": true, "ranges": [{ "from": at(500), "to": scene.observed.time }] });
    status
        .as_object_mut()
        .unwrap()
        .extend(changes.as_object().unwrap().clone());
    scene
        .observed
        .movers
        .retain(|pod| pod.task != Task::Archive);
    scene.observed.movers.push(pod(Task::Archive, "", &status));
}

fn starts(scene: &mut Scene) -> bool {
    scene
        .steps()
        .iter()
        .any(|it| it.contains("Job/backup-tea-"))
}

fn reason(scene: &mut Scene, kind: &str) -> String {
    let mut all = scene.plan().status.conditions.into_iter();
    all.find(|it| it.type_ == kind)
        .map(|it| it.reason)
        .unwrap_or_default()
}

/// Stores the status as the API server does, and returns the reasons of the events.
fn record(scene: &mut Scene) -> Vec<String> {
    let status = scene.plan().status;
    let events = event::of_change(&scene.observed.status, &status);
    scene.observed.status = serde_json::from_value(json!(status)).unwrap();
    events.into_iter().map(|it| it.reason).collect()
}

#[test]
fn a_shard_is_backed_up_around_a_resharding_but_not_for_each_gap_within_it() {
    for (needed_after, expects_gaps, expected) in
        [(950, true, true), (800, true, false), (800, false, true)]
    {
        let scene = &mut scene(true);
        let mut spec = ShardSpec::default();
        spec.backups.needed_after = Some(Time(at(needed_after)));
        spec.backups.expects_gaps = expects_gaps;
        scene.desired.shard = Some(Shard { spec });
        succeed(scene, 900);
        archiver(scene, &json!({ "needsBackupSince": at(990) }));
        assert_eq!(starts(scene), expected, "{needed_after} {expects_gaps}");
    }
}

fn succeed_with(scene: &mut Scene, second: i64, field: &str, value: Value) {
    succeed(scene, second);
    let pod = scene.observed.movers.last_mut().unwrap();
    let mut report: Value = serde_json::from_str(pod.answer.given().unwrap()).unwrap();
    report["completed"][field] = value;
    pod.answer = Answer::Given(report.to_string());
}

/// A successful backup that went to a fork.
fn succeed_in_fork(scene: &mut Scene, second: i64, why: &Failure) {
    succeed_with(scene, second, "pruneFailure", json!(why));
}

#[test]
fn a_held_backup_is_reported_with_the_gap_after_it_until_it_is_released() {
    let scene = &mut scene(true);
    let gap = json!({ "from": at(600), "to": at(800) });
    let hold =
        json!({ "id": "good", "time": at(500), "until": at(590), "lostKeys": 7, "gap": gap });
    succeed_with(scene, 900, "held", json!([hold]));
    let flush = |second| json!({ "command": "FLUSHALL", "time": at(second), "position": format!("{:040}:1", 0) });
    archiver(scene, &json!({ "flushes": [flush(550), flush(700)] }));
    let observe = |scene: &mut Scene| {
        record(scene);
        let status = scene.plan().status;
        assert_eq!(status.backup, scene.observed.status.backup);
        let stored = status.backup.clone().unwrap();
        let seconds = |it: &RecoverableRange| {
            let to = it.to.as_ref().map(|to| to.0.as_second());
            (it.from.0.as_second(), to)
        };
        let is_named = |it: &Condition| it.status == "True" && it.message.contains("are held");
        assert_eq!(
            status.conditions.iter().any(is_named),
            !stored.held.is_empty()
        );
        let ranges: Vec<_> = stored.recoverable.iter().map(seconds).collect();
        (stored.held.len(), ranges, stored.flushes.len())
    };
    let expected = (1, vec![(801, None), (501, Some(600))], 1);
    assert_eq!(observe(scene), expected);
    // A backup that could not prune does not know the holds.
    succeed(scene, 910);
    assert_eq!(observe(scene), expected);
    succeed_with(scene, 920, "held", json!([]));
    assert_eq!(observe(scene), (0, vec![(501, None)], 2));
}

#[test]
fn a_displaced_group_reports_its_fork_and_backs_up_there() {
    let owner = Owner {
        namespace: "shop".to_owned(),
        name: "tea".to_owned(),
        uid: "2".to_owned(),
    };
    let (scene, why) = (&mut scene(true), fork::displaced("1", &owner));
    succeed(scene, 500);
    archiver(
        scene,
        &json!({ "failure": why, "needsBackupSince": at(800) }),
    );
    assert_eq!(reason(scene, "Archiving"), "StoreOwnedByOther");
    assert!(starts(scene));
    succeed_in_fork(scene, 900, &why);
    archiver(scene, &json!({ "failure": why }));
    assert!(!starts(scene));
    assert_eq!(reason(scene, "BackedUp"), "StoreOwnedByOther");
    assert_eq!(scene.plan().status.phase, Some(Phase::Ready));
}

#[test]
fn outdated_data_is_degraded_until_a_backup_reaches_the_prefix() {
    let (scene, why) = (&mut scene(false), fork::outdated("1"));
    let restore = json!({ "stage": "Promoted", "history": "a:1" });
    scene.observed.status.restore = serde_json::from_value(restore).unwrap();
    let assert_degraded = |scene: &mut Scene| {
        record(scene);
        let status = scene.plan().status;
        assert_eq!(status.phase, Some(Phase::Degraded));
        assert!(status.phase_reason.unwrap().ends_with(&why.message));
        assert_eq!(reason(scene, "Restored"), "ExistingData");
    };
    succeed_in_fork(scene, 900, &why);
    assert_degraded(scene);
    scene.observed.movers.clear();
    assert_degraded(scene);
    fail(scene);
    assert_degraded(scene);
    succeed(scene, 1010);
    record(scene);
    assert_eq!(reason(scene, "Restored"), "AsWanted");
    assert_eq!(scene.plan().status.phase, Some(Phase::Ready));
}

#[test]
fn the_first_backup_starts_once_and_is_remembered_without_its_job() {
    let scene = &mut scene(false);
    assert!(starts(scene));
    let first = scene.steps();
    assert_eq!(scene.steps(), first);
    job(scene, 900, JobState::Active, &Value::Null);
    assert!(!starts(scene));
    assert_eq!(reason(scene, "BackedUp"), "NotYet");
    scene.observed.jobs.clear();
    succeed(scene, 900);
    assert_eq!(record(scene), ["BackupCompleted"]);
    scene.observed.jobs.clear();
    assert!(!starts(scene));
    assert_eq!(reason(scene, "BackedUp"), "AsWanted");
    let backups = scene.plan().status.backup.unwrap().backups;
    assert_eq!(
        backups.iter().map(|it| &it.id).collect::<Vec<_>>(),
        ["900", "old"]
    );
}

#[test]
fn no_backup_starts_while_suspended_hibernated_or_restoring() {
    let changes: [fn(&mut Scene); 3] = [
        |scene| request(scene).is_suspended = true,
        |scene| {
            scene.desired.pods.lifecycle.hibernated = true;
            scene.observed.data.clear();
            scene.live(0, "", 0);
        },
        |scene| (0..3).for_each(|pod| scene.pod(pod).facts.role = None),
    ];
    for change in changes {
        let scene = &mut scene(false);
        change(scene);
        assert!(!starts(scene));
    }
}

#[test]
fn failures_back_off_until_the_spec_changes_and_leave_the_group_ready() {
    let scene = &mut scene(false);
    succeed(scene, 500);
    record(scene);
    for minutes in [2, 10, 60] {
        fail(scene);
        scene.observed.time += SignedDuration::from_mins(minutes - 1);
        assert!(!starts(scene), "{minutes}");
        scene.observed.time += SignedDuration::from_mins(1);
        assert!(starts(scene), "{minutes}");
    }
    fail(scene);
    assert_eq!(record(scene), ["StoreFull"]);
    let plan = scene.plan();
    assert_eq!(
        (plan.status.phase, plan.requeue),
        (Some(Phase::Ready), LATER)
    );
    cron_job(scene, "two", None);
    assert!(starts(scene));
    succeed(scene, 9000);
    assert_eq!(reason(scene, "BackedUp"), "AsWanted");
}

#[test]
fn only_a_job_that_is_both_stuck_and_outdated_is_deleted() {
    for (is_stuck, revision, deleted) in [(true, "two", 1), (true, "one", 0), (false, "two", 0)] {
        let scene = &mut scene(false);
        job(scene, 900, JobState::Active, &Value::Null);
        cron_job(scene, revision, None);
        if is_stuck {
            let pod = &mut scene.observed.movers[0].facts;
            pod.main = MainContainer::NeverRan;
            scene.observed.mover_warnings = vec![format!("{}: FailedMount", pod.name)];
            assert_eq!(reason(scene, "BackedUp"), "PodsStuck");
        }
        assert_eq!(scene.steps(), vec!["DeleteObject Job/job-900"; deleted]);
    }
}

#[test]
fn a_scheduled_backup_is_overdue_after_an_hour() {
    let scene = &mut scene(false);
    succeed(scene, 500);
    cron_job(scene, "one", Some(at(900)));
    assert_eq!(reason(scene, "BackedUp"), "AsWanted");
    scene.observed.time = at(4600);
    assert_eq!(reason(scene, "BackedUp"), "BackupOverdue");
    assert!(starts(scene));
    succeed(scene, 4600);
    assert_eq!(reason(scene, "BackedUp"), "AsWanted");
}

#[test]
fn an_old_backup_is_overdue_although_the_cron_job_reports_no_later_run() {
    let scene = &mut scene(false);
    request(scene).age_max = Some(SignedDuration::from_secs(5000));
    succeed(scene, 500);
    cron_job(scene, "one", Some(at(499)));
    for (second, expected) in [(5400, "AsWanted"), (5600, "BackupOverdue")] {
        scene.observed.time = at(second);
        assert_eq!(reason(scene, "BackedUp"), expected);
        assert_eq!(starts(scene), expected != "AsWanted");
    }
}

#[test]
fn suspended_backups_are_never_overdue() {
    for (suspend, expected) in [(false, "BackupOverdue"), (true, "AsWanted")] {
        let backup = json!({ "store": { "url": "s3://bucket/tea", "secretName": "keys" }, "suspend": suspend });
        let pipeline = Pipeline::decode_value(
            &json!({ "metadata": { "name": "tea" }, "spec": { "backup": backup } }),
        );
        let resolved = resolve(&pipeline.unwrap(), &Defaults::default()).unwrap();
        let scene = &mut scene(false);
        let store = request(scene).store.clone();
        *request(scene) = Request {
            store,
            ..Request::of(&resolved).unwrap()
        };
        succeed(scene, 500);
        scene.observed.time = at(1_000_000);
        assert_eq!(reason(scene, "BackedUp"), expected);
        assert_eq!(starts(scene), !suspend);
        // The alert also compares the last backup with this metric.
        assert_eq!(request(scene).age_max.is_none(), suspend);
    }
}

#[test]
fn a_refused_hibernation_does_not_stop_backups() {
    let scene = &mut scene(false);
    scene.desired.pods.lifecycle.hibernated = true;
    assert!(starts(scene));
}

/// The grace periods of the pods that a plan deletes.
fn deletions(scene: &mut Scene) -> Vec<u32> {
    let grace_period = |action: Action| {
        let Action::Api(ApiRequest::DeletePod {
            removal: Removal::Deletion { grace_period, .. },
            ..
        }) = action
        else {
            return None;
        };
        grace_period
    };
    let steps = scene.plan().steps.into_iter();
    steps.filter_map(|step| grace_period(step.action)).collect()
}

#[test]
fn an_archiver_is_replaced_once_it_falls_silent_but_not_if_it_never_answered() {
    for has_answered in [true, false] {
        let scene = &mut scene(true);
        archiver(scene, &json!({}));
        if has_answered {
            scene.plan();
        }
        let (address, message) = (node(9), String::new());
        scene.observed.movers[0].answer = Answer::Missing(Error::Unreachable { address, message });
        for (second, is_due) in [(1030, false), (1049, false), (1050, true)] {
            scene.observed.time = at(second);
            assert_eq!(
                deletions(scene),
                vec![10; usize::from(is_due && has_answered)]
            );
        }
    }
}

#[test]
fn a_backup_pod_on_a_lost_node_is_deleted_and_then_forced() {
    let scene = &mut scene(false);
    job(scene, 900, JobState::Active, &Value::Null);
    assert!(deletions(scene).is_empty());
    scene.observed.movers[0].facts.hindrance = Some(Hindrance::SilentKubelet);
    assert_eq!(deletions(scene), [10]);
    let pod = &mut scene.observed.movers[0].facts;
    (pod.terminating, pod.gone_by) = (true, Some(at(1010)));
    assert!(deletions(scene).is_empty());
    scene.observed.time = at(1030);
    assert_eq!(deletions(scene), [0]);
}

#[test]
fn a_backup_follows_the_start_of_the_archive_and_each_gap() {
    let scene = &mut scene(true);
    assert!(!starts(scene));
    let failure = json!({ "cause": "NoReplica", "message": "" });
    archiver(
        scene,
        &json!({ "failure": failure, "lagMillis": 90_000, "ranges": [] }),
    );
    assert_eq!(reason(scene, "Archiving"), "NotYet");
    assert!(!starts(scene));
    for since in [950, 980] {
        archiver(scene, &json!({ "needsBackupSince": at(since) }));
        assert_eq!(reason(scene, "Archiving"), "AwaitingBackup");
        assert!(starts(scene));
        succeed(scene, since + 5);
        assert!(!starts(scene));
    }
    scene.observed.time = at(1200);
    assert!(starts(scene), "the last backup did not close the gap");
}

#[test]
fn the_archive_of_a_former_group_counts_only_while_the_archiver_follows_this_one() {
    let scene = &mut scene(true);
    archiver(scene, &json!({ "streaming": false }));
    assert_eq!(reason(scene, "Archiving"), "NotYet");
    assert!(!starts(scene), "the backup would precede the new run");
    for streaming in [true, false] {
        archiver(scene, &json!({ "streaming": streaming }));
        scene.observed.status = scene.plan().status;
        assert_eq!(reason(scene, "Archiving"), "AsWanted");
    }
}

#[test]
fn the_archive_tolerates_a_failover_and_reports_lasting_problems() {
    for (cause, lag, expected) in [
        (None, 900, "AsWanted"),
        (Some("NoReplica"), 5000, "AsWanted"),
        (Some("NoReplica"), 40_000, "NoReplica"),
        (Some("StoreAccessDenied"), 0, "StoreAccessDenied"),
        (None, 40_000, "ArchiveLagging"),
    ] {
        let scene = &mut scene(true);
        let failure = cause.map(|it| json!({ "cause": it, "message": "" }));
        archiver(scene, &json!({ "failure": failure, "lagMillis": lag }));
        assert_eq!(reason(scene, "Archiving"), expected);
        let range = scene.plan().status.backup.unwrap().recoverable.remove(0);
        assert_eq!(range.from.0.as_second(), 501);
        assert_eq!(range.to.is_none(), expected == "AsWanted");
    }
}

#[test]
fn one_missed_answer_of_the_archiver_is_not_reported() {
    let scene = &mut scene(true);
    archiver(scene, &json!({}));
    record(scene);
    scene.observed.movers[0].answer = Answer::NotAsked;
    for (second, expected) in [(1005, "AsWanted"), (1031, "Unobserved")] {
        scene.observed.time = at(second);
        assert_eq!(reason(scene, "Archiving"), expected);
    }
}

#[test]
fn a_growing_archive_does_not_change_the_status() {
    let scene = &mut scene(true);
    succeed(scene, 500);
    archiver(scene, &json!({}));
    record(scene);
    scene.observed.time = at(2000);
    archiver(scene, &json!({ "lagMillis": 700 }));
    assert_eq!(scene.plan().status, scene.observed.status);
    assert_eq!(scene.steps(), [""; 0]);
}

#[test]
fn the_status_describes_only_the_store_in_the_spec() {
    let scene = &mut scene(true);
    succeed(scene, 500);
    archiver(scene, &json!({}));
    record(scene);
    request(scene).store = "there".into();
    let stored = scene.plan().status.backup.unwrap();
    assert!(stored.backups.is_empty() && stored.recoverable.is_empty());
    scene.desired.backup = None;
    assert_eq!(scene.plan().status.backup, None);
    assert_eq!(
        ["BackedUp", "Archiving"].map(|it| reason(scene, it)),
        [""; 2]
    );
}
