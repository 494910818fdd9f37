//! Restores and standbys. The mover's Service has the address that data pod 99 would have.

use k8s_openapi::api::{
    apps::v1::{Deployment, DeploymentStatus},
    core::v1::Service,
};
use pipeline_mover_api::{Position, restore::Target};
use serde_json::{Value, json};

use super::scene::{
    Scene, blank, data_pod, duke_pod, follower, lines, loaded, master, node, orphan, restarted,
};
use crate::{
    api::{
        ConditionType, Durability, FollowStage as Stage, FollowStatus, Phase, Promote, SourceSpec,
        StoreSpec, condition, follow::Origin, mover::Task,
    },
    controller::{
        observe::{Answer, mover::MoverPod},
        plan::{
            input::view::GroupView,
            pods::disruption,
            step::{Action, ApiRequest, LATER},
            update::selection::Selection,
        },
        state::ReconcileState,
    },
    kubernetes::kind::Object,
    redis_client::node::NodeReport,
};

mod own_store;
mod remedies;
mod shard;
mod shard_standby;

const MOVER: u16 = 99;
const HISTORY: &str = "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa";
const OTHER: &str = "bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb";
const NOTHING: [&str; 0] = [];

fn origin(scene: &Scene) -> &Origin {
    scene.desired.master.follow.origin.as_deref().unwrap()
}

fn set_origin(scene: &mut Scene, origin: Origin) {
    let name = origin.task().name(&scene.desired.names);
    let mut service = Service::default();
    service.metadata.name = Some(name.clone());
    service.spec.get_or_insert_default().cluster_ip = Some(node(MOVER).ip().to_string());
    let mut deployment = Deployment::default();
    deployment.metadata.name = Some(name);
    deployment.status = Some(DeploymentStatus::default());
    for object in [Object::from(service), deployment.into()] {
        scene.observed.live.insert(object.id(), object);
    }
    scene.desired.master.follow.has_standby = origin.task() == Task::Link;
    scene.desired.master.follow.origin = Some(Box::new(origin));
    scene.observed.status.observed_generation = scene.observed.spec_generation;
}

fn set_standby(scene: &mut Scene, promote: Promote) {
    set_origin(scene, Origin::Standby(SourceSpec::default(), promote));
}

fn mover_reports(scene: &mut Scene, status: &Value) {
    scene.observed.movers = vec![MoverPod {
        facts: data_pod(MOVER).facts,
        task: origin(scene).task(),
        owner: None,
        store: None,
        answer: Answer::Given(status.to_string()),
    }];
}

fn link(history: &str) -> Value {
    json!({"master": {"address": "old:6379", "history": history, "offset": 100}, "history": history})
}

fn fenced(history: &str, offset: u64) -> Value {
    let mut status = link(history);
    status["fence"] = json!({"history": history, "offset": offset});
    status
}

fn copy(offset: u64) -> NodeReport {
    let mut report = follower(MOVER, offset);
    HISTORY.clone_into(&mut report.history.id);
    report
}

fn all_report(scene: &mut Scene, report: &NodeReport) {
    for ordinal in 0..3 {
        scene.data(ordinal, report.clone());
    }
}

/// One reconcile by a newly started operator. Stores the status and returns the steps.
fn pass(scene: &mut Scene) -> Vec<String> {
    scene.state = ReconcileState::default();
    let plan = scene.plan();
    scene.observed.status = plan.status.clone();
    for step in &plan.steps {
        if let Action::Api(ApiRequest::RecordSeed { status, .. }) = &step.action {
            scene.observed.status = (**status).clone();
        }
    }
    lines(&plan)
}

fn only(kind: &str, mut steps: Vec<String>) -> Vec<String> {
    steps.retain(|step| step.starts_with(kind));
    steps
}

fn progress(scene: &Scene) -> &FollowStatus {
    origin(scene).progress(&scene.observed.status).unwrap()
}

fn next_stage(scene: &mut Scene) -> Stage {
    pass(scene);
    progress(scene).stage
}

fn reason(scene: &mut Scene) -> (String, Phase) {
    let (reason, _, phase) = scene.said(origin(scene).condition());
    (reason, phase)
}

fn degraded(reason: &str) -> (String, Phase) {
    (reason.to_owned(), Phase::Degraded)
}

fn new_restore() -> Scene {
    let mut scene = Scene::fresh(3, 3);
    set_origin(
        &mut scene,
        Origin::Restore(StoreSpec::default(), Target::LatestBackup),
    );
    mover_reports(
        &mut scene,
        &json!({"serving": true, "end": format!("{HISTORY}:100")}),
    );
    scene
}

/// A restore whose servers have just received everything.
fn copied_restore() -> Scene {
    let mut scene = new_restore();
    assert_eq!(next_stage(&mut scene), Stage::Following);
    all_report(&mut scene, &copy(100));
    scene
}

/// A standby in sync.
fn standby() -> Scene {
    let mut scene = Scene::fresh(3, 0);
    scene.desired.dukes = 3;
    set_standby(&mut scene, Promote::Never);
    mover_reports(&mut scene, &link(HISTORY));
    assert_eq!(next_stage(&mut scene), Stage::Following);
    all_report(&mut scene, &copy(100));
    assert_eq!(only("LabelPod", pass(&mut scene)).len(), 3);
    for pod in &mut scene.observed.data {
        pod.facts.role = Some("replica".to_owned());
    }
    scene
}

fn request_promotion(scene: &mut Scene, promote: Promote) {
    set_standby(scene, promote);
    scene.observed.dukes = (0..3).map(duke_pod).collect();
}

fn lose_source(scene: &mut Scene) {
    let problem = json!({"cause": "SourceUnreachable", "message": "old:6379 is unreachable"});
    mover_reports(
        scene,
        &json!({"problem": problem, "lastContact": "2027-01-01T12:00:00Z"}),
    );
    all_report(scene, &orphan(MOVER, 100));
}

#[test]
fn a_restore_gets_a_master_only_when_every_server_is_complete() {
    let mut scene = new_restore();
    scene.desired.master.durability = Durability::Acked;
    assert_eq!(pass(&mut scene), NOTHING);
    assert_eq!(pass(&mut scene)[0], "Replicate 10.0.0.1 10.0.0.100:6379");
    all_report(&mut scene, &copy(100));
    scene.data(2, copy(99));
    assert_eq!(pass(&mut scene), NOTHING);
    assert_eq!(reason(&mut scene), ("Restoring".to_owned(), Phase::Pending));
    scene.mute_data(2);
    assert_eq!(next_stage(&mut scene), Stage::Following);

    scene.data(2, copy(114));
    assert_eq!(next_stage(&mut scene), Stage::Promoting);
    assert_eq!(only("Promote", scene.steps()), NOTHING);
    assert_eq!(
        only("Replicate", pass(&mut scene))[2],
        "Replicate 10.0.0.3 127.0.0.1:1"
    );
    all_report(&mut scene, &restarted(HISTORY, 100, 1));
    scene.data(2, restarted(HISTORY, 114, 1));
    assert_eq!(
        scene.steps().last().unwrap(),
        "LabelPod pipeline-tea-2 master"
    );
    assert_eq!(only("Promote", pass(&mut scene)), ["Promote 10.0.0.3"]);

    scene.data(2, master(114));
    scene.dukes_know(2, 1, 1);
    assert_eq!(next_stage(&mut scene), Stage::Promoted);
    scene.desired.master.follow.origin = None;
    let status = scene.plan().status;
    assert_eq!(status.restore.unwrap().stage, Stage::Promoted);
    assert_eq!(
        condition::holds(&status.conditions, ConditionType::Restored),
        Some(true)
    );
}

#[test]
fn a_store_failure_leaves_the_group_without_a_master() {
    for cause in ["TargetNotRecoverable", "ObjectDamaged", "StoreAccessDenied"] {
        for mut scene in [new_restore(), copied_restore()] {
            mover_reports(
                &mut scene,
                &json!({"failure": {"cause": cause, "message": "no"}}),
            );
            pass(&mut scene);
            assert_eq!(pass(&mut scene), NOTHING);
            assert_eq!(reason(&mut scene), degraded(cause));
        }
    }
}

#[test]
fn replay_errors_and_data_above_maxmemory_block_a_restore_but_not_new_pods() {
    let (mut failed, mut large) = (copy(100), copy(100));
    failed.usage.replication_errors = 1;
    (large.usage.dataset, large.usage.max_memory) = (200, 100);
    for (report, expected) in [(failed, "Diverged"), (large, "MemoryLimitTooLow")] {
        let mut scene = copied_restore();
        scene.data(1, report);
        assert_eq!(next_stage(&mut scene), Stage::Following);
        assert_eq!(reason(&mut scene), degraded(expected));
        scene.pod(1).facts.revision = "outdated".to_owned();
        assert_eq!(scene.deleted(), ["pipeline-tea-1"]);
    }
}

#[test]
fn an_oom_kill_is_named_until_the_server_has_all_the_data() {
    let mut scene = copied_restore();
    scene.pod(1).facts.oom_killed_at = Some(scene.observed.time);
    scene.mute_data(1);
    assert_eq!(reason(&mut scene), degraded("MemoryLimitTooLow"));
    scene.data(1, copy(100));
    scene.data(2, copy(50));
    assert_ne!(reason(&mut scene), degraded("MemoryLimitTooLow"));
    scene.data(2, copy(100));
    assert_eq!(next_stage(&mut scene), Stage::Promoting);
}

#[test]
fn a_copy_from_an_earlier_mover_or_spec_does_not_count() {
    let mut scene = copied_restore();
    scene.observed.spec_generation = Some(2);
    assert_eq!(next_stage(&mut scene), Stage::Following);
    mover_reports(
        &mut scene,
        &json!({"serving": true, "end": format!("{OTHER}:50")}),
    );
    assert_eq!(next_stage(&mut scene), Stage::Following);
}

#[test]
fn a_restore_begins_again_if_all_servers_restart_before_promotion() {
    let mut scene = copied_restore();
    assert_eq!(next_stage(&mut scene), Stage::Promoting);
    all_report(&mut scene, &restarted(HISTORY, 40, 7));
    assert_eq!(only("Promote", pass(&mut scene)), NOTHING);
    assert_eq!(pass(&mut scene)[0], "Replicate 10.0.0.1 10.0.0.100:6379");
}

#[test]
fn data_on_a_volume_is_overwritten_only_with_consent() {
    let mut scene = new_restore();
    scene.mute_data(1);
    assert_eq!(next_stage(&mut scene), Stage::Pending);
    scene.data(
        1,
        NodeReport {
            loading: true,
            ..blank()
        },
    );
    assert_eq!(next_stage(&mut scene), Stage::Pending);
    scene.data(1, loaded(5));
    assert_eq!(pass(&mut scene), NOTHING);
    assert_eq!(reason(&mut scene), degraded("ExistingData"));

    let request = scene.desired.master.follow.origin.take();
    assert_eq!(only("Promote", scene.steps()), ["Promote 10.0.0.2"]);
    scene.desired.master.follow.origin = request;
    scene.observed.order = Some("replace".to_owned());
    assert!(scene.plan().answers[0].granted);
    assert_eq!(next_stage(&mut scene), Stage::Following);
}

#[test]
fn a_user_cannot_select_a_partial_copy_as_master() {
    let mut scene = copied_restore();
    all_report(&mut scene, &copy(10));
    scene.observed.order = Some("pipeline-tea-0".to_owned());
    assert!(!scene.plan().answers[0].granted);
    assert_eq!(scene.steps(), NOTHING);
}

#[test]
fn an_outdated_status_never_demotes_a_master() {
    let mut scene = copied_restore();
    scene.data(0, master(500));
    scene.dukes_know(0, 1, 1);
    for _ in 0..3 {
        assert_eq!(only("Replicate", pass(&mut scene)), NOTHING);
    }
    assert_eq!(reason(&mut scene), degraded("ExistingData"));
}

#[test]
fn a_standby_in_sync_is_ready_and_at_rest() {
    let mut scene = standby();
    all_report(&mut scene, &copy(900));
    scene.observed.time += LATER;
    let plan = scene.plan();
    assert_eq!(lines(&plan), NOTHING);
    assert_eq!(
        (&plan.status, plan.requeue),
        (&scene.observed.status, LATER)
    );
    assert_eq!(
        (plan.status.phase, plan.status.master),
        (Some(Phase::Ready), None)
    );
    assert_eq!(plan.status.dukes_column.unwrap(), "0/0");

    let mut late = link(HISTORY);
    late["lag"] = json!({"bytes": 1, "milliseconds": 11_000});
    mover_reports(&mut scene, &late);
    pass(&mut scene);
    assert_eq!(progress(&scene).lag_seconds, Some(8));
}

#[test]
fn a_restarted_server_is_attached_again_at_the_port_that_it_can_use() {
    let mut scene = standby();
    let config = [("tls-replication".to_owned(), "yes".to_owned())].into();
    scene.data(1, NodeReport { config, ..blank() });
    assert_eq!(scene.steps(), ["Replicate 10.0.0.2 10.0.0.100:6380"]);
}

#[test]
fn a_standby_gives_up_pods_only_while_its_source_is_available() {
    let may_evict =
        |it: &Scene| disruption::may_be_evicted(&GroupView::of(&it.desired, &it.observed)).is_ok();
    let mut scene = standby();
    scene.pod(2).facts.revision = "outdated".to_owned();
    assert_eq!(scene.deleted(), ["pipeline-tea-2"]);
    assert!(may_evict(&scene));

    lose_source(&mut scene);
    assert_eq!(pass(&mut scene), NOTHING);
    assert!(!may_evict(&scene));
    assert_eq!(reason(&mut scene), degraded("SourceUnavailable"));
    request_promotion(&mut scene, Promote::WhenFenced);
    assert_eq!(next_stage(&mut scene), Stage::Following);
}

#[test]
fn an_unrelated_source_is_accepted_only_with_consent() {
    let mut scene = standby();
    scene.observed.order = Some("replace".to_owned());
    assert!(!scene.plan().answers[0].granted, "consent in advance");
    scene.observed.order = None;
    let mut diverged = link(OTHER);
    diverged["problem"] = json!({"cause": "SourceDiverged", "message": "the source is empty"});
    mover_reports(&mut scene, &diverged);
    pass(&mut scene);
    assert_eq!(progress(&scene).history.as_deref(), Some(HISTORY));
    assert_eq!(reason(&mut scene), degraded("SourceChanged"));

    scene.observed.order = Some("replace".to_owned());
    assert!(scene.plan().answers[0].granted);
    pass(&mut scene);
    assert_eq!(progress(&scene).history.as_deref(), Some(OTHER));
}

#[test]
fn an_unreadable_source_never_reaches_a_server() {
    let mut scene = Scene::fresh(3, 0);
    set_standby(&mut scene, Promote::Never);
    let mut status = link(HISTORY);
    status["problem"] = json!({"cause": "IncompatibleSource", "message": "too new"});
    mover_reports(&mut scene, &status);
    assert_eq!(next_stage(&mut scene), Stage::Pending);
    assert_eq!(reason(&mut scene), degraded("IncompatibleImage"));
}

#[test]
fn promotion_needs_dukes_a_current_fence_and_the_last_write() {
    let mut scene = standby();
    set_standby(&mut scene, Promote::WhenFenced);
    mover_reports(&mut scene, &fenced(HISTORY, 100));
    assert_eq!(next_stage(&mut scene), Stage::Following);
    request_promotion(&mut scene, Promote::WhenFenced);
    // The fence is lifted; the servers are behind it; the source has failed over.
    for status in [link(HISTORY), fenced(HISTORY, 101), fenced(OTHER, 100)] {
        mover_reports(&mut scene, &status);
        assert_eq!(next_stage(&mut scene), Stage::Following);
        assert!(
            scene
                .observed
                .status
                .waiting_for
                .concat()
                .contains("fenced")
        );
    }
    mover_reports(&mut scene, &fenced(HISTORY, 100));
    assert_eq!(next_stage(&mut scene), Stage::Promoting);
}

#[test]
fn a_recorded_promotion_survives_interruptions_and_a_reverted_spec() {
    let mut scene = standby();
    scene.desired.master.durability = Durability::Acked;
    request_promotion(&mut scene, Promote::WhenFenced);
    mover_reports(&mut scene, &fenced(HISTORY, 100));
    assert_eq!(next_stage(&mut scene), Stage::Promoting);
    set_standby(&mut scene, Promote::Never);
    scene.observed.movers.clear();
    all_report(&mut scene, &restarted(HISTORY, 90, 1));
    scene.data(1, restarted(HISTORY, 100, 1));
    for _ in 0..2 {
        assert_eq!(only("Promote", pass(&mut scene)), ["Promote 10.0.0.2"]);
    }
    scene.mute_data(1);
    assert_eq!(only("Promote", scene.steps()), NOTHING);
    scene.data(1, master(100));
    assert_eq!(only("SeedDuke", pass(&mut scene)).len(), 3);
    scene.dukes_know(1, 3, 3);
    assert_eq!(next_stage(&mut scene), Stage::Promoted);
    for kind in [ConditionType::DataLost, ConditionType::Following] {
        assert_eq!(
            condition::holds(&scene.observed.status.conditions, kind),
            None
        );
    }
}

#[test]
fn a_forced_promotion_takes_the_fullest_server_and_reports_the_last_contact() {
    let mut scene = standby();
    lose_source(&mut scene);
    pass(&mut scene);
    scene.observed.movers.clear();
    request_promotion(&mut scene, Promote::Force);
    assert_eq!(next_stage(&mut scene), Stage::Promoting);
    all_report(&mut scene, &blank());
    scene.mute_data(2);
    assert_eq!(only("Promote", pass(&mut scene)), NOTHING);

    scene.data(1, restarted(HISTORY, 90, 9));
    scene.data(2, restarted(HISTORY, 100, 1));
    assert_eq!(only("Promote", pass(&mut scene)), ["Promote 10.0.0.3"]);
    let (_, message, _) = scene.said(ConditionType::DataLost);
    assert!(message.contains("2027-01-01T12:00:00Z"), "{message}");
}

#[test]
fn a_serving_group_becomes_a_standby_with_consent_and_after_its_dukes_stop() {
    let dukes = |it: &Scene| {
        let mut state = ReconcileState::default();
        Selection::of(
            &it.desired,
            &it.observed,
            &mut state.config,
            &mut state.pods,
            &state.observations,
        )
        .desired
        .dukes
    };
    let mut scene = Scene::settled(3, 3);
    set_standby(&mut scene, Promote::Never);
    assert_eq!(pass(&mut scene), NOTHING);
    assert_eq!(reason(&mut scene), degraded("ExistingData"));
    scene.observed.order = Some("replace".to_owned());
    assert_eq!((next_stage(&mut scene), dukes(&scene)), (Stage::Pending, 3));
    assert!(scene.observed.status.master.is_some());

    mover_reports(&mut scene, &link(HISTORY));
    scene.desired.pods.lifecycle.paused = true;
    assert_eq!(next_stage(&mut scene), Stage::Pending);
    scene.desired.pods.lifecycle.paused = false;
    assert_eq!(
        (next_stage(&mut scene), dukes(&scene)),
        (Stage::Demoting, 0)
    );
    scene.observed.order = None;
    assert_eq!(pass(&mut scene), ["LabelPod pipeline-tea-0 nothing"]);
    scene.observed.dukes.clear();
    assert_eq!(only("Replicate", pass(&mut scene)).len(), 3);
    assert_eq!(progress(&scene).stage, Stage::Demoting);
    all_report(&mut scene, &copy(100));
    assert_eq!(next_stage(&mut scene), Stage::Following);
    assert_eq!(scene.observed.status.last_master, None);
}

#[test]
fn a_stated_position_stands_in_for_the_fence() {
    for (history, offset, stage) in [
        (HISTORY, 100, Stage::Promoting),
        (HISTORY, 101, Stage::Following),
        (OTHER, 100, Stage::Following),
    ] {
        let mut scene = standby();
        request_promotion(&mut scene, Promote::WhenFenced);
        let history = history.to_owned();
        scene.desired.master.follow.fenced_at = vec![Position { history, offset }];
        assert_eq!(next_stage(&mut scene), stage, "{offset}");
    }
}

#[test]
fn a_read_only_group_is_ready_once_its_master_is_fenced() {
    let mut scene = Scene::settled(1, 3);
    scene.desired.master.follow.read_only = true;
    scene.desired.config.live = [("min-replicas-to-write".to_owned(), "999".to_owned())].into();
    assert_eq!(
        scene.steps(),
        ["SetNode 10.0.0.1 min-replicas-to-write 999"]
    );
    let config = scene.desired.config.live.clone();
    scene.data(
        0,
        NodeReport {
            config,
            ..master(100)
        },
    );
    let (reason, _, phase) = scene.said(ConditionType::MasterAvailable);
    assert_eq!((reason.as_str(), phase), ("ReadOnly", Phase::Ready));
    assert!(scene.said(ConditionType::Ready).1.contains("reject writes"));
    assert!(
        scene
            .plan()
            .status
            .phase_reason
            .unwrap()
            .contains("spec.readOnly")
    );
}

#[test]
fn a_standby_names_the_settings_that_applications_would_lose() {
    let mut scene = standby();
    let mut findings = |settings: Value| {
        let mut status = link(HISTORY);
        status["sourceSettings"] = settings;
        mover_reports(&mut scene, &status);
        pass(&mut scene);
        scene.observed.status.standby.clone().unwrap().findings
    };
    let same =
        json!({"databases": "4", "maxmemory-policy": "noeviction", "notify-keyspace-events": ""});
    assert_eq!(findings(same), [""; 0]);
    let other = json!({"databases": "64", "maxmemory-policy": "volatile-lru", "notify-keyspace-events": "xE"});
    let found = findings(other);
    assert_eq!(found.len(), 3, "{found:?}");
    assert!(
        found[1].contains(r#"maxmemory-policy "volatile-lru", but this group has "noeviction""#)
    );
}

#[test]
fn replace_is_never_taken_for_the_name_of_a_pod() {
    for (has_standby, expected) in [
        (true, "spec.standby is ignored"),
        (false, "no restore or standby"),
    ] {
        let mut scene = Scene::settled(3, 3);
        scene.desired.master.follow.has_standby = has_standby;
        scene.observed.order = Some("replace".to_owned());
        let answer = scene.plan().answers.remove(0);
        assert!(
            !answer.granted && answer.note.starts_with(expected),
            "{answer:?}"
        );
    }
}
