//! Groups that restore themselves, and a `bootstrap` that is older than the group's own backups.

use k8s_openapi::api::apps::v1::StatefulSet;

use super::*;
use crate::{
    api::follow::{BackupLink, OwnStore},
    controller::{
        observe::{ClaimFacts, Lineage, VolumeFacts},
        plan::{input::sizing::Request, pods::growth::size},
        report::event,
    },
};

mod memory;

fn store(name: &str) -> StoreSpec {
    StoreSpec {
        url: Some(name.to_owned()),
        ..StoreSpec::default()
    }
}

fn link(restores_when_empty: bool) -> BackupLink {
    BackupLink {
        store: "own".to_owned(),
        namespace: "shop".to_owned(),
        restores_when_empty,
        inherits: restores_when_empty,
        ..BackupLink::default()
    }
}

/// Points the restore pod at a store, as resolving the spec would.
fn read_from(scene: &mut Scene, name: &str, purpose: Option<OwnStore>, status: &Value) {
    set_origin(scene, Origin::Restore(store(name), Target::LatestBackup));
    scene.desired.master.follow.own_store = purpose;
    mover_reports(scene, status);
    scene.observed.movers[0].store = Some(name.to_owned());
}

fn new_group(purpose: OwnStore, status: &Value) -> Scene {
    let mut scene = Scene::fresh(3, 3);
    scene.desired.master.follow.backup = Some(link(purpose == OwnStore::Restore));
    scene.desired.master.follow.has_bootstrap = purpose == OwnStore::Check;
    read_from(&mut scene, "own", Some(purpose), status);
    scene
}

fn failure(cause: &str) -> Value {
    json!({"failure": {"cause": cause, "message": "no"}})
}

/// A store whose newest state, which `owner` wrote, is from this day of January.
fn state_of(day: u8, owner: &str) -> Value {
    let time = format!("2027-01-{day:02}T00:00:00.5Z");
    json!({"serving": true, "time": time, "latest": time, "owner": {"namespace": "shop", "name": owner, "uid": "1"}})
}

#[test]
fn a_new_group_restores_starts_empty_or_waits_according_to_its_store() {
    for (status, expected, said) in [
        (state_of(1, "tea"), Stage::Following, "Restoring"),
        (failure("BackupNotFound"), Stage::Promoted, "AsWanted"),
        (
            failure("StoreUnavailable"),
            Stage::Pending,
            "StoreUnavailable",
        ),
        (failure("BucketNotFound"), Stage::Pending, "BucketNotFound"),
        (
            failure("StoreOwnedByOther"),
            Stage::Pending,
            "StoreOwnedByOther",
        ),
    ] {
        let mut scene = new_group(OwnStore::Restore, &status);
        assert_eq!(reason(&mut scene).0, said);
        assert_eq!(only("Promote", pass(&mut scene)), NOTHING);
        assert_eq!(progress(&scene).stage, expected);
    }
}

/// Writes the StatefulSet of a group that may grow, and returns its memory limit in GiB.
fn write_limit(scene: &mut Scene) -> u64 {
    let state = &mut scene.state;
    let size = Selection::of(
        &scene.desired,
        &scene.observed,
        &mut state.config,
        &mut state.pods,
        &state.observations,
    )
    .size;
    let mut set = StatefulSet::default();
    set.metadata.name = Some(scene.desired.names.data());
    for object in size::apply(size, vec![set.into()]) {
        scene.observed.live.insert(object.id(), object);
    }
    size.unwrap().limit >> 30
}

#[test]
fn a_new_group_keeps_its_memory_bound_only_if_it_restores_data() {
    for (stage, expected) in [(Stage::Following, 8), (Stage::Promoted, 1)] {
        let mut scene = new_group(OwnStore::Restore, &json!({}));
        scene.observed.live.clear();
        scene.observed.data.clear();
        scene.desired.maintenance.spec =
            serde_json::from_value(json!({ "growTo": { "memory": "8Gi" } })).unwrap();
        scene.desired.config.sizing = Some(Request {
            limit: Some(1 << 30),
            ..Request::default()
        });
        assert_eq!(write_limit(&mut scene), 8);
        assert_eq!(write_limit(&mut scene), 8);
        scene.observed.status.restore.get_or_insert_default().stage = stage;
        if stage == Stage::Following {
            assert_eq!(write_limit(&mut scene), 8);
        }
        (
            scene.desired.master.follow.origin,
            scene.desired.master.follow.own_store,
        ) = (None, None);
        assert_eq!(write_limit(&mut scene), expected);
    }
}

#[test]
fn data_on_the_volumes_is_served_without_waiting_for_the_store() {
    let mut scene = new_group(OwnStore::Restore, &failure("StoreUnavailable"));
    scene.data(1, loaded(5));
    assert_eq!(next_stage(&mut scene), Stage::Promoted);
    scene.desired.master.follow.origin = None;
    assert_eq!(only("Promote", pass(&mut scene)), ["Promote 10.0.0.2"]);
}

/// A new group whose restore was skipped, because one server has loaded this data.
fn group_with_data(report: NodeReport, lineage: &str) -> Scene {
    let mut scene = new_group(OwnStore::Restore, &failure("StoreUnavailable"));
    scene.data(1, report);
    scene.pod(1).lineage = Lineage::read(lineage).map_or(Answer::NotAsked, Answer::Given);
    assert_eq!(next_stage(&mut scene), Stage::Promoted);
    scene.desired.master.follow.origin = None;
    scene
        .desired
        .master
        .follow
        .backup
        .as_mut()
        .unwrap()
        .awaits_kept_data = true;
    scene
}

#[test]
fn the_data_on_the_volumes_is_recorded_with_the_bootstrap() {
    let mut unsaved = loaded(5);
    unsaved.config.insert("save".to_owned(), String::new());
    for (report, lineage, expected) in [
        (restarted("c", 90, 5), "", "c:90"),
        (
            restarted("c", 90, 5),
            "master snapshots c=90 b:70 a",
            "a b c:90",
        ),
        // The RDB file is older than the last failover.
        (
            restarted("b", 60, 5),
            "master snapshots c:90 b:70 a",
            "a b:60",
        ),
        (loaded(5), "master log c=90 b", "b c:90"),
        (loaded(5), "master log c b", "b c:0"),
        (unsaved, "master log c:80 b", "b c"),
        (loaded(5), "", "of-its-own:1"),
    ] {
        let mut scene = group_with_data(report, lineage);
        assert_eq!(only("Promote", pass(&mut scene)), ["Promote 10.0.0.2"]);
        let recorded = scene.observed.status.restore.unwrap().history;
        assert_eq!(recorded.as_deref(), Some(expected), "{lineage}");
    }
}

#[test]
fn a_group_without_restore_when_empty_records_retained_data_but_no_empty_start() {
    for (has_data, expected) in [(true, Some("c:90")), (false, None)] {
        let mut scene = Scene::fresh(3, 3);
        scene.desired.master.follow.backup = Some(link(false));
        if has_data {
            scene.data(1, restarted("c", 90, 5));
        }
        assert_eq!(only("Promote", pass(&mut scene)).len(), 1);
        pass(&mut scene);
        let recorded = scene.observed.status.restore.and_then(|it| it.history);
        assert_eq!(recorded.as_deref(), expected);
    }
}

fn recorded_history(scene: &mut Scene) -> Option<String> {
    scene.desired.master.follow.backup = Some(link(false));
    pass(scene);
    scene.observed.status.restore.clone()?.history
}

#[test]
fn retained_data_without_keys_is_recorded_if_a_server_has_loaded_it() {
    for (report, lineage, expected) in [
        (restarted("c", 90, 0), "", Some("c:90")),
        (loaded(0), "master log c=90 b", Some("b c:90")),
        (blank(), "master snapshots c:90", None),
    ] {
        let mut scene = Scene::fresh(3, 3);
        scene.data(1, report);
        scene.pod(1).lineage = Lineage::read(lineage).map_or(Answer::NotAsked, Answer::Given);
        assert_eq!(recorded_history(&mut scene).as_deref(), expected);
    }
}

#[test]
fn retained_data_is_recorded_with_the_creation_time_of_its_pvc() {
    let mut scene = Scene::fresh(3, 3);
    scene.data(1, restarted("c", 90, 5));
    let claim = ClaimFacts {
        name: "data-pipeline-tea-1".to_owned(),
        uid: "1".to_owned(),
        inherited: true,
        leaving: false,
        superseded: false,
        volume: VolumeFacts {
            created: jiff::Timestamp::from_second(1234).ok(),
            ..VolumeFacts::default()
        },
    };
    scene.pod(1).facts.claim = Some(claim.name.clone());
    scene.observed.claims.insert(1, claim);
    let recorded = recorded_history(&mut scene);
    assert_eq!(recorded.as_deref(), Some("c:90 pvc-created:1234"));
}

#[test]
fn the_data_of_a_running_master_is_recorded_only_if_it_is_adopted() {
    let mut scene = Scene::settled(3, 3);
    assert_eq!(recorded_history(&mut scene), None);
    scene.observed.status = crate::api::PipelineStatus::default();
    scene.pod(0).lineage = Answer::Given(Lineage::read("master log lineage:90 a").unwrap());
    for _ in 0..2 {
        assert_eq!(recorded_history(&mut scene).as_deref(), Some("a lineage"));
    }
}

#[test]
fn an_archiver_that_would_not_compare_the_data_delays_the_bootstrap_only_briefly() {
    let mut scene = group_with_data(loaded(5), "");
    scene.observed.movers[0].task = Task::Archive;
    assert_eq!(only("Promote", pass(&mut scene)), NOTHING);
    scene.observed.time += jiff::SignedDuration::from_secs(30);
    assert_eq!(only("Promote", pass(&mut scene)), ["Promote 10.0.0.2"]);
}

#[test]
fn a_bootstrap_is_held_only_if_the_group_has_newer_backups() {
    for (own, bootstrap, is_held) in [
        (state_of(2, "tea"), state_of(1, "old"), true),
        (state_of(2, "tea"), json!({"serving": true}), true),
        (state_of(2, "tea"), state_of(3, "old"), false),
        (state_of(2, "other"), state_of(1, "old"), false),
        (failure("BackupNotFound"), state_of(1, "old"), false),
    ] {
        let mut scene = new_group(OwnStore::Check, &own);
        assert_eq!(next_stage(&mut scene), Stage::Pending);
        read_from(&mut scene, "old", None, &own);
        scene.observed.movers[0].store = Some("own".to_owned());
        assert_eq!(
            next_stage(&mut scene),
            Stage::Pending,
            "the former pod does not count"
        );
        read_from(&mut scene, "old", None, &bootstrap);
        if is_held {
            assert_eq!(next_stage(&mut scene), Stage::Pending);
            assert_eq!(reason(&mut scene), degraded("ExistingData"));
            scene.observed.order = Some("replace".to_owned());
            assert!(scene.plan().answers[0].granted);
        }
        assert_eq!(next_stage(&mut scene), Stage::Following);
    }
}

#[test]
fn an_unreadable_store_or_an_older_state_of_the_same_store_holds_a_bootstrap() {
    let mut scene = new_group(OwnStore::Check, &failure("StoreAccessDenied"));
    pass(&mut scene);
    assert_eq!(progress(&scene).backup_store, None);
    assert_eq!(reason(&mut scene), degraded("StoreAccessDenied"));
    let mut status = state_of(2, "tea");
    read_from(&mut scene, "own", None, &status);
    assert_eq!(reason(&mut scene).0, "Restoring");
    status["time"] = json!("2027-01-01T00:00:00Z");
    read_from(&mut scene, "own", None, &status);
    assert_eq!(reason(&mut scene), degraded("ExistingData"));
}

/// A group whose data pods were all recreated empty, after it has stopped its Dukes to restore itself.
fn emptied_group(status: &Value) -> Scene {
    let mut scene = Scene::settled(3, 3);
    scene.desired.master.follow.backup = Some(link(true));
    scene.dukes_forget();
    for ordinal in 0..3 {
        let pod = &mut scene.pod(ordinal).facts;
        (pod.uid, pod.role) = (format!("new-{ordinal}"), None);
        scene.data(ordinal, blank());
    }
    assert_eq!(only("Promote", pass(&mut scene)), NOTHING);
    read_from(&mut scene, "own", Some(OwnStore::Restore), status);
    assert_eq!(next_stage(&mut scene), Stage::Demoting);
    scene.observed.dukes.clear();
    assert_eq!(next_stage(&mut scene), Stage::Pending);
    scene.observed.dukes = (0..3).map(duke_pod).collect();
    scene
}

#[test]
fn a_group_that_lost_all_pods_restores_itself_and_reports_what_may_be_missing() {
    let status = json!({"serving": true, "end": format!("{HISTORY}:100"), "omitted": "writes may be missing"});
    let mut scene = emptied_group(&status);
    assert_eq!(next_stage(&mut scene), Stage::Following);
    all_report(&mut scene, &copy(100));
    assert_eq!(next_stage(&mut scene), Stage::Promoting);
    all_report(&mut scene, &restarted(HISTORY, 100, 1));
    assert_eq!(only("Promote", pass(&mut scene)), ["Promote 10.0.0.1"]);
    scene.data(0, master(100));
    let recorded = [
        scene.observed.status.seed_generation,
        scene.observed.status.epoch,
    ];
    let [generation, epoch] = recorded.map(|it| it.unwrap().cast_unsigned());
    scene.dukes_know(0, generation, epoch);
    let (_, message, _) = scene.said(ConditionType::Restored);
    assert!(message.ends_with("; writes may be missing"), "{message}");
    let status = scene.plan().status;
    let events = event::of_change(&scene.observed.status, &status);
    assert!(events.iter().any(|it| it.reason == "RestoreIncomplete"));
    assert_ne!(
        condition::holds(&status.conditions, ConditionType::DataLost),
        Some(true)
    );
}

#[test]
fn a_group_that_lost_all_pods_and_finds_no_backup_reports_the_loss() {
    let mut scene = emptied_group(&failure("BackupNotFound"));
    assert_eq!(next_stage(&mut scene), Stage::Promoted);
    (
        scene.desired.master.follow.origin,
        scene.desired.master.follow.own_store,
    ) = (None, None);
    assert_eq!(only("Promote", pass(&mut scene)).len(), 1);
    assert_eq!(
        condition::holds(&scene.observed.status.conditions, ConditionType::DataLost),
        Some(true)
    );
}

#[test]
fn the_stopping_master_of_a_former_pipeline_is_not_taken_for_data() {
    let mut scene = new_group(OwnStore::Restore, &state_of(1, "tea"));
    let former = &mut scene.pod(2).facts;
    (former.role, former.terminating) = (Some("master".to_owned()), true);
    scene.mute_data(2);
    assert_eq!(only("Promote", pass(&mut scene)), NOTHING);
    assert!(matches!(
        progress(&scene).stage,
        Stage::Pending | Stage::Demoting
    ));
}
