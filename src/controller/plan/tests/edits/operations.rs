//! Storage changes, in-place resizing, pausing, hibernation and manual master changes.

use std::time::Duration;

use serde_json::{Value, json};

use self::driver::Model;
use super::cluster::Growth;
use crate::{
    api::{ConditionType, Phase},
    controller::{
        observe::Hindrance,
        plan::tests::scene::{Scene, blank, follower, lines, orphan, syncing},
    },
    kubernetes::backoff::Refusal,
    redis_client::node::LastSave,
};

mod admission;
mod driver;
mod modes;
mod policies;

const READY: &str = "Ready AsWanted";
const EXPANDED: &str = "ExpandClaim 0, ExpandClaim 1, ExpandClaim 2";
const RESIZED: &str = "ResizePod 2, ResizePod 1, ResizePod 0";
const ROLLED: &str = "DeletePod 2, DeletePod 1, FailOver, DeletePod 0";

fn stored(size: &str, class: &str) -> Value {
    let storage = json!({ "size": size, "storageClassName": class, "keepAfterDeletion": false });
    json!({ "pipeline": { "storage": storage } })
}

fn limited(memory: &str) -> Value {
    json!({ "pipeline": { "resources": { "limits": { "memory": memory } } } })
}

/// Runs a test twice. The second time, the operator is killed after every write.
fn changing(from: &Value, to: &Value, test: impl Fn(&mut Model)) {
    for crashes in [false, true] {
        let mut model = Model::running(from);
        assert_eq!(model.state(), READY);
        (model.crashes, model.spec) = (crashes, to.clone());
        test(&mut model);
    }
}

#[track_caller]
fn assert_settles(model: &mut Model, steps: &str, state: &str) {
    let found = (model.settle(), model.state());
    let why = &model.scene.observed.status.phase_reason;
    assert_eq!(
        found,
        (steps.into(), state.into()),
        "{why:?}, crashes: {}",
        model.crashes
    );
}

fn execute_once(model: &mut Model) {
    for step in model.plan().steps {
        model.execute(step.action);
    }
}

#[test]
fn volumes_grow_without_a_restart() {
    changing(
        &stored("1Gi", "standard"),
        &stored("2Gi", "standard"),
        |model| {
            assert_settles(model, &format!("{EXPANDED}, OrphanStatefulSet"), READY);
            assert_eq!(
                model.scene.observed.status.volume_size.as_deref(),
                Some("2Gi")
            );
            let created = Model::running(&model.spec);
            assert_eq!(model.set().unwrap().spec, created.set().unwrap().spec);
        },
    );
}

#[test]
fn growth_keeps_the_pod_template_of_an_earlier_operator() {
    changing(
        &stored("1Gi", "standard"),
        &stored("2Gi", "standard"),
        |model| {
            model.defaults.duke_image = "duke:newer".to_owned();
            assert_settles(model, EXPANDED, "Ready UpdateAvailable");
        },
    );
}

#[test]
fn pods_restart_only_if_their_file_systems_do_not_grow_online() {
    changing(
        &stored("1Gi", "standard"),
        &stored("2Gi", "standard"),
        |model| {
            model.cluster.growth = Growth::NeedsRestart;
            let steps = format!("{EXPANDED}, OrphanStatefulSet");
            assert_settles(model, &steps, "Updating ExpandingVolumes");
            model.wait(Duration::from_mins(2));
            assert_settles(model, ROLLED, READY);
        },
    );
}

#[test]
fn a_failed_expansion_is_reported_and_can_be_lowered() {
    changing(
        &stored("1Gi", "standard"),
        &stored("9Ti", "standard"),
        |model| {
            model.cluster.growth = Growth::NeedsRestart;
            model.settle();
            for ordinal in 0..3 {
                model.volume(ordinal).error = Some("too large".to_owned());
            }
            assert_settles(model, "", "Degraded Blocked");
            (model.cluster.growth, model.spec) = (Growth::Online, stored("9Gi", "standard"));
            assert_settles(model, &format!("{EXPANDED}, OrphanStatefulSet"), READY);
        },
    );
}

#[test]
fn a_new_class_replaces_one_volume_at_a_time() {
    changing(
        &stored("1Gi", "standard"),
        &stored("2Gi", "fast"),
        |model| {
            let steps = "OrphanStatefulSet, DeleteClaim 2, DeletePod 2, DeleteClaim 1, DeletePod 1, \
            FailOver, DeleteClaim 0, DeletePod 0";
            assert_settles(model, steps, READY);
            assert_eq!(model.scene.observed.status.target_storage_class, None);
        },
    );
}

#[test]
fn a_class_that_is_changed_while_the_stateful_set_is_recreated_takes_effect() {
    changing(
        &stored("1Gi", "standard"),
        &stored("2Gi", "standard"),
        |model| {
            let is_deleted = (0..10).any(|_| {
                execute_once(model);
                model.set().is_none()
            });
            assert!(is_deleted);
            model.spec = stored("2Gi", "fast");
            model.settle();
            assert_eq!(model.state(), READY);
            for ordinal in 0..3 {
                assert_eq!(model.volume(ordinal).class.as_deref(), Some("fast"));
            }
        },
    );
}

#[test]
fn no_volume_is_deleted_without_a_master_and_complete_replicas() {
    let faults: [fn(&mut Scene); 2] = [
        |scene| (0..3).for_each(|ordinal| scene.crash(ordinal)),
        |scene| (1..3).for_each(|ordinal| scene.data(ordinal, syncing(0))),
    ];
    for fault in faults {
        let mut model = Model::running(&stored("1Gi", "fast"));
        model.scene.observed.status.target_storage_class = Some("fast".to_owned());
        model.volume(2).class = Some("standard".to_owned());
        let deletes = |model: &mut Model| lines(&model.plan()).concat().contains("Delete");
        assert!(deletes(&mut model));
        fault(&mut model.scene);
        assert!(!deletes(&mut model));
    }
}

#[test]
fn volumes_that_a_user_supplied_or_expanded_are_left_alone() {
    changing(
        &stored("1Gi", "standard"),
        &stored("2Gi", "standard"),
        |model| {
            model.volume(1).class = Some("own".to_owned());
            model.volume(2).capacity = Some(5 << 30);
            assert_settles(
                model,
                "ExpandClaim 0, ExpandClaim 1, OrphanStatefulSet",
                READY,
            );
        },
    );
}

#[test]
fn deleted_volumes_degrade_the_group_until_its_pods_are_replaced() {
    let mut model = Model::running(&stored("1Gi", "standard"));
    for claim in model.scene.observed.claims.values_mut() {
        claim.leaving = true;
    }
    assert_settles(&mut model, "", "Degraded AsWanted");
    let why = model.scene.observed.status.phase_reason.clone().unwrap();
    assert!(why.contains("kubectl pipeline restart tea"), "{why}");
    for ordinal in 0..3 {
        model.scene.pod(ordinal).facts.revision = "restarted".to_owned();
    }
    assert_settles(&mut model, ROLLED, READY);
}

#[test]
fn storage_is_added_in_ascending_order() {
    changing(&json!({}), &stored("1Gi", "standard"), |model| {
        let steps = "OrphanStatefulSet, FailOver to 10.0.0.2, DeletePod 0, FailOver to 10.0.0.1, \
            DeletePod 1, DeletePod 2";
        assert_settles(model, steps, READY);
    });
}

#[test]
fn a_single_pod_changes_its_volume_only_with_a_replica() {
    for (mut from, steps) in [
        (json!({}), ""),
        (stored("1Gi", "standard"), "OrphanStatefulSet"),
    ] {
        let mut to = stored("1Gi", "fast");
        from["pipeline"]["replicas"] = json!(1);
        to["pipeline"]["replicas"] = json!(1);
        to["pipeline"]["terminationGracePeriodSeconds"] = json!(40);
        changing(&from, &to, |model| {
            assert_settles(model, steps, "Degraded Blocked");
            model.spec["pipeline"]["replicas"] = json!(2);
            model.settle();
            assert_eq!(model.state(), READY);
            assert_eq!(model.volume(0).class.as_deref(), Some("fast"));
        });
    }
}

#[test]
fn maxmemory_rises_after_the_limits_and_falls_before_them() {
    let [small, large] = ["1Gi", "2Gi"].map(|limit| {
        let mut spec = limited(limit);
        spec["pipeline"]["memory"] = json!({ "maxMemoryPercent": 50, "clientsPercent": 0 });
        spec
    });
    let set = |size: u64| {
        [1, 2, 3]
            .map(|host| format!("SetNode 10.0.0.{host} maxmemory {size}"))
            .join(", ")
    };
    changing(&small, &large, |model| {
        assert_settles(model, &format!("{RESIZED}, {}", set(1 << 30)), READY);
        model.spec = small.clone();
        assert_settles(model, &format!("{}, {RESIZED}", set(1 << 29)), READY);
    });
}

#[test]
fn other_changes_replace_the_pods() {
    for (field, value) in [
        ("resizePolicy", json!("Restart")),
        ("terminationGracePeriodSeconds", json!(40)),
        ("resources", json!({ "requests": { "memory": "2Gi" } })),
    ] {
        let mut to = limited("2Gi");
        to["pipeline"][field] = value;
        changing(&limited("1Gi"), &to, |model| {
            assert_settles(model, ROLLED, READY);
        });
    }
}

#[test]
fn an_infeasible_resize_falls_back_to_a_rolling_update() {
    changing(&limited("1Gi"), &limited("2Gi"), |model| {
        model.cluster.growth = Growth::NeedsRestart;
        assert_eq!(model.settle().matches("DeletePod").count(), 3);
        assert_eq!(model.state(), READY);
    });
}

#[test]
fn a_pod_whose_resize_is_refused_is_replaced() {
    let mut model = Model::running(&limited("1Gi"));
    model.spec = limited("2Gi");
    execute_once(&mut model);
    let (target, content) = model.plan().steps[0].action.request().unwrap();
    let refusal = Refusal {
        content,
        failures: 3,
        until: model.scene.observed.at,
        message: Some("no such subresource".to_owned()),
        is_foreign: false,
    };
    model.scene.state.outcomes.refusals.insert(target, refusal);
    assert_settles(&mut model, "DeletePod 2, ResizePod 1, ResizePod 0", READY);
}

#[test]
fn a_resize_that_is_reverted_midway_is_undone() {
    changing(&limited("1Gi"), &limited("2Gi"), |model| {
        execute_once(model);
        execute_once(model);
        model.spec = limited("1Gi");
        assert_settles(model, "ResizePod 2", READY);
        assert_eq!(model.scene.pod(2).facts.memory_limit, Some(1 << 30));
    });
}

#[test]
fn a_pause_holds_back_changes_but_follows_the_master() {
    let from = stored("1Gi", "standard");
    changing(&from, &from, |model| {
        model.spec["paused"] = json!(true);
        assert_settles(model, "", "Paused AsWanted");
        let before = model.scene.observed.live.clone();
        model.spec["pipeline"]["storage"]["size"] = json!("2Gi");
        model.spec["pipeline"]["replicas"] = json!(2);
        model.spec["duke"]["image"] = json!("duke:2");
        model.switch_over();
        assert_settles(model, "", "Paused Paused");
        assert_eq!(model.scene.observed.live, before);
        assert_eq!(model.scene.pod(1).facts.role.as_deref(), Some("master"));
        model.spec["pipeline"]["replicas"] = json!(3);
        model.spec["paused"] = json!(false);
        assert_settles(model, &format!("{EXPANDED}, OrphanStatefulSet"), READY);
    });
}

#[test]
fn a_supervised_update_stops_before_the_master() {
    let spec = json!({ "pipeline": { "masterUpdateStrategy": "Supervised" } });
    changing(&json!({}), &spec, |model| {
        assert_settles(model, "", READY);
        model.spec["pipeline"]["image"] = json!("redis:7.4");
        assert_settles(
            model,
            "DeletePod 2, DeletePod 1",
            "Updating SwitchoverRequired",
        );
        model.switch_over();
        assert_settles(model, "DeletePod 0", READY);
    });
}

fn hibernated() -> Value {
    let mut spec = stored("1Gi", "standard");
    spec["hibernated"] = json!(true);
    spec
}

#[test]
fn hibernation_stops_the_dukes_first_and_waking_starts_every_recorded_pod() {
    changing(&stored("1Gi", "standard"), &hibernated(), |model| {
        assert_eq!(lines(&model.plan()), ["Apply Deployment/duke-tea"]);
        assert_settles(
            model,
            "DeletePod 0, DeletePod 1, DeletePod 2",
            "Hibernated -",
        );
        assert_eq!(model.set().unwrap().spec.replicas, Some(0));
        assert_eq!(model.scene.observed.status.stopped_pods.len(), 3);
        model.spec["hibernated"] = json!(false);
        model.spec["pipeline"]["replicas"] = json!(1);
        for _ in 0..3 {
            execute_once(model);
            assert_eq!(model.set().unwrap().spec.replicas, Some(3));
        }
        assert_eq!(model.plan().status.phase, Some(Phase::Pending));
    });
}

#[test]
fn a_group_that_would_lose_data_does_not_hibernate() {
    let faults: [fn(&mut Model); 4] = [
        |model| model.spec["pipeline"]["config"] = json!({ "save": "" }),
        |model| model.scene.observed.claims.get_mut(&0).unwrap().leaving = true,
        |model| model.scene.mute_data(1),
        |model| {
            let mut report = follower(0, 100);
            report.last_save = LastSave::Fails;
            model.scene.data(1, report);
        },
    ];
    for fault in faults {
        let mut model = Model::running(&stored("1Gi", "standard"));
        model.spec = hibernated();
        fault(&mut model);
        let plan = model.plan();
        assert_eq!(lines(&plan), [""; 0]);
        assert!(
            plan.status
                .phase_reason
                .unwrap()
                .contains("cannot hibernate")
        );
    }
}

fn failed_master() -> Scene {
    let mut scene = Scene::settled(3, 3);
    scene.desired.pods.lifecycle.automatic_failover = false;
    scene.data(0, blank());
    scene.data(1, orphan(0, 100));
    scene.data(2, orphan(0, 90));
    scene
}

#[test]
fn without_automatic_failover_the_dukes_act_on_a_switchover_request() {
    let mut scene = failed_master();
    for index in 0..3 {
        let duke = scene.report(index);
        (duke.flags, duke.awaits_request) = (vec!["o_down".to_owned()], true);
        duke.reason = "the master is down and automatic failover is off".to_owned();
    }
    let (reason, _, phase) = scene.said(ConditionType::MasterAvailable);
    assert_eq!((&*reason, phase), ("SwitchoverRequired", Phase::Degraded));
    assert!(!scene.steps().concat().contains("FailOver"));
    scene.observed.switchover = Some("pipeline-tea-1".to_owned());
    assert_eq!(scene.steps().last().unwrap(), "FailOver by 10.0.1.1");
}

#[test]
fn without_automatic_failover_a_bootstrap_does_not_move_the_master_unasked() {
    let mut scene = failed_master();
    scene.dukes_forget();
    assert_eq!(
        scene.said(ConditionType::MasterAvailable).0,
        "NeedsDecision"
    );
    assert!(!scene.steps().concat().contains("Promote"));
    scene.observed.order = Some("pipeline-tea-1".to_owned());
    assert!(scene.steps().concat().contains("Promote 10.0.0.2"));
}

#[test]
fn a_failed_resize_of_the_only_copy_ends_when_the_spec_is_corrected() {
    let single = |memory| {
        let mut spec = limited(memory);
        spec["pipeline"]["replicas"] = json!(1);
        spec
    };
    for corrected in ["1Gi", "2Gi"] {
        changing(&single("1Gi"), &single("2Ti"), |model| {
            model.cluster.growth = Growth::NeedsRestart;
            assert_settles(model, "ResizePod 0", "Updating RollingUpdate");
            (model.cluster.growth, model.spec) = (Growth::Online, single(corrected));
            assert_settles(model, "ResizePod 0", READY);
        });
    }
}

#[test]
fn a_failed_resize_ends_when_the_kubelet_applies_it_later() {
    let [from, to] = ["1Gi", "2Gi"].map(|memory| {
        let mut spec = limited(memory);
        spec["pipeline"]["replicas"] = json!(1);
        spec
    });
    changing(&from, &to, |model| {
        model.cluster.growth = Growth::NeedsRestart;
        assert_settles(model, "ResizePod 0", "Updating RollingUpdate");
        let resize = model.scene.pod(0).facts.resize.as_mut().unwrap();
        resize.actual = resize.requested.clone();
        assert_settles(model, "", READY);
    });
}

#[test]
fn a_scale_down_delays_a_new_claim_template_unless_a_remaining_pod_lacks_its_volume() {
    for is_unbound in [false, true] {
        let mut model = Model::running(&stored("1Gi", "fast"));
        model.spec = stored("1Gi", "standard");
        model.spec["pipeline"]["replicas"] = json!(2);
        model.scene.strand(1);
        model.volume(1).is_blank = is_unbound;
        execute_once(&mut model);
        model.scene.observed.status = model.plan().status;
        let steps = lines(&model.plan()).concat();
        assert_eq!(steps.contains("OrphanStatefulSet"), is_unbound, "{steps}");
    }
}

#[test]
fn the_master_hands_over_for_its_volume_although_a_later_pod_has_a_broken_sidecar() {
    let mut model = Model::running(&json!({}));
    model.spec = stored("1Gi", "standard");
    for _ in 0..3 {
        execute_once(&mut model);
    }
    let facts = &mut model.scene.pod(2).facts;
    (facts.ready, facts.hindrance) = (false, Some(Hindrance::Sidecar));
    assert_eq!(lines(&model.plan()), ["FailOver by 10.0.1.1 to 10.0.0.2"]);
}

#[test]
fn the_only_copy_is_resized_back_after_a_change_that_it_could_not_take() {
    let [from, to] = ["1Gi", "2Gi"].map(|memory| {
        let mut spec = limited(memory);
        spec["pipeline"]["replicas"] = json!(1);
        spec
    });
    changing(&from, &to, |model| {
        assert_settles(model, "ResizePod 0", READY);
        model.spec["pipeline"]["image"] = json!("redis:7.4");
        assert_settles(model, "", "Updating RollingUpdate");
        model.spec = from.clone();
        assert_settles(model, "ResizePod 0", READY);
    });
}
