//! Pods that have to go, and settings that change.

use std::{collections::BTreeMap, time::Duration};

use jiff::SignedDuration;

use super::scene::{Scene, blank, data_pod, follower, master, node};
use crate::controller::{
    observe::{Hindrance, Phase},
    plan::{
        input::view::GroupView,
        pods::{disruption::may_be_evicted, roll::hand_over, scale},
        step::{Action, ApiRequest, Removal},
    },
    state::{AcceptedMove, Attempt, Setting},
};

/// All pods are of revision r1, and r2 is wanted.
fn stale() -> Scene {
    let mut scene = Scene::settled(3, 3);
    scene.live(3, "r2", 3);
    scene
}

fn renew(scene: &mut Scene, ordinal: u16) {
    scene.pod(ordinal).facts.revision = "r2".to_owned();
}

#[test]
fn a_roll_goes_through_the_replicas_and_then_hands_over() {
    let mut scene = stale();
    assert_eq!(scene.steps(), ["DeletePod pipeline-tea-2"]);
    renew(&mut scene, 2);
    assert_eq!(scene.steps(), ["DeletePod pipeline-tea-1"]);
    renew(&mut scene, 1);
    assert_eq!(scene.steps(), ["FailOver by 10.0.1.1"]);
    scene.data(0, follower(1, 100));
    scene.data(1, master(100));
    scene.data(2, follower(1, 100));
    scene.dukes_know(1, 1, 6);
    let steps = scene.steps();
    assert_eq!(steps.last().unwrap(), "DeletePod pipeline-tea-0");
}

/// The agent in a data pod is of the Dukes' image.
#[test]
fn an_image_is_proven_on_the_dukes_before_data_pods_get_it() {
    let mut scene = stale();
    let id = scene.live_deployment(|deployment| {
        deployment.status.as_mut().unwrap().updated_replicas = Some(1);
    });
    assert_eq!(scene.deleted(), [""; 0], "{id}");
    scene.crash(1);
    assert_eq!(
        scene.deleted(),
        ["pipeline-tea-1"],
        "it is of no use as it is"
    );
}

#[test]
fn nobody_else_is_taken_down_while_one_is_down() {
    let mut scene = stale();
    renew(&mut scene, 2);
    scene.pod(2).facts.ready = false;
    assert_eq!(scene.steps(), [""; 0]);
    scene.pod(2).facts.ready = true;
    scene.data(2, blank());
    assert_eq!(scene.steps(), [""; 0]);
    scene.observed.data.remove(2);
    assert!(
        scene
            .steps()
            .iter()
            .all(|step| !step.starts_with("DeletePod"))
    );
}

/// Lets a pod's exporter end again and again, or run.
fn break_exporter(scene: &mut Scene, ordinal: u16, is_broken: bool) {
    let now = scene.observed.time;
    let facts = &mut scene.pod(ordinal).facts;
    (facts.ready, facts.readiness_since) = (!is_broken, Some(now));
    facts.hindrance = is_broken.then_some(Hindrance::Sidecar);
}

#[test]
fn broken_exporters_do_not_hold_up_the_roll_that_mends_them() {
    for broken in [&[1, 2][..], &[0, 1, 2], &[0, 2], &[0]] {
        let mut scene = stale();
        for ordinal in broken {
            break_exporter(&mut scene, *ordinal, true);
        }
        for ordinal in [2, 1] {
            assert_eq!(
                scene.deleted(),
                [format!("pipeline-tea-{ordinal}")],
                "{broken:?}"
            );
            // Nobody is to evict a server that the roll counts on.
            let budget = may_be_evicted(&GroupView::of(&scene.desired, &scene.observed));
            assert!(budget.is_err(), "{broken:?}");
            let last = scene.plan().steps.pop().unwrap().action;
            let is_deleted = matches!(
                last,
                Action::Api(ApiRequest::DeletePod {
                    removal: Removal::Deletion { .. },
                    ..
                })
            );
            assert!(is_deleted, "{broken:?}: {last:?}");
            renew(&mut scene, ordinal);
            break_exporter(&mut scene, ordinal, false);
        }
        // The heir is named as long as any pod is out of its Service.
        let to = if broken.contains(&0) {
            " to 10.0.0.2"
        } else {
            ""
        };
        assert_eq!(
            scene.steps(),
            [format!("FailOver by 10.0.1.1{to}")],
            "{broken:?}"
        );
    }
}

#[test]
fn a_broken_exporter_does_not_hold_up_the_scaling_in_that_its_repair_waits_for() {
    let mut scene = stale();
    scene.desired.data = 1;
    break_exporter(&mut scene, 0, true);
    assert_eq!(
        scale::of_record(&GroupView::of(&scene.desired, &scene.observed)),
        1
    );
    for index in 0..3 {
        scene.report(index).nodes.truncate(1);
    }
    assert_eq!(
        scale::data_now(&GroupView::of(&scene.desired, &scene.observed)),
        2
    );
}

#[test]
fn a_pod_on_a_dead_node_holds_up_the_roll_but_not_the_repair_of_one_that_is_down() {
    for revision in ["r1", "r2"] {
        let mut scene = stale();
        let long_ago = scene.observed.time - SignedDuration::from_hours(1);
        scene.mute_data(2);
        let facts = &mut scene.pod(2).facts;
        (facts.terminating, facts.gone_by) = (true, Some(long_ago));
        revision.clone_into(&mut facts.revision);
        assert_eq!(scene.deleted(), [""; 0], "{revision}");
        scene.crash(1);
        assert_eq!(scene.deleted(), ["pipeline-tea-1"], "{revision}");
    }
}

#[test]
fn a_pod_that_never_ran_at_the_address_of_the_only_master_is_replaced() {
    let mut scene = Scene::settled(1, 3);
    scene.live(1, "r2", 3);
    scene.strand(0);
    scene.pod(0).facts.uid = "later".to_owned();
    assert_eq!(scene.deleted(), ["pipeline-tea-0"]);
    assert!(!scene.steps().iter().any(|it| it.starts_with("LabelPod")));
}

#[test]
fn a_revision_that_breaks_the_exporter_stops_at_the_first_pod() {
    let mut scene = stale();
    renew(&mut scene, 2);
    break_exporter(&mut scene, 2, true);
    assert_eq!(scene.steps(), [""; 0]);
    renew(&mut scene, 1);
    assert_eq!(scene.steps(), [""; 0], "nor is the master moved");
}

#[test]
fn a_server_beside_a_broken_exporter_has_to_be_in_sync_like_any_other() {
    let mut scene = stale();
    break_exporter(&mut scene, 1, true);
    break_exporter(&mut scene, 2, true);
    scene.data(1, blank());
    assert_eq!(scene.deleted(), ["pipeline-tea-1"]);
}

#[test]
fn the_master_is_not_taken_down_while_its_dukes_cannot_elect() {
    let mut scene = stale();
    renew(&mut scene, 1);
    renew(&mut scene, 2);
    scene.mute_duke(1);
    scene.mute_duke(2);
    assert_eq!(scene.steps(), [""; 0]);
}

#[test]
fn a_duke_that_was_asked_is_given_time() {
    let mut scene = stale();
    renew(&mut scene, 1);
    renew(&mut scene, 2);
    scene.state.outcomes.failover_asked = Some(scene.observed.at);
    assert_eq!(scene.steps(), [""; 0]);
    scene.wait(hand_over::FAILOVER_PAUSE);
    assert_eq!(scene.steps(), ["FailOver by 10.0.1.1"]);
}

/// Only the master is left to be replaced, and the Dukes have just taken the last of so many orders to move one.
fn asked(from: u16, attempts: u32) -> Scene {
    let mut scene = stale();
    renew(&mut scene, 1);
    renew(&mut scene, 2);
    scene.state.outcomes.failover_asked = Some(scene.observed.at);
    scene.state.outcomes.accepted_move = Some(AcceptedMove {
        from: node(from),
        why: String::new(),
        at: scene.observed.at,
        attempts,
    });
    scene
}

#[test]
fn a_hand_over_that_comes_to_nothing_is_tried_ever_more_seldom() {
    for (attempts, pause) in [(1, 5), (2, 10), (3, 20), (4, 40), (5, 60), (99, 60)] {
        let mut scene = asked(0, attempts);
        scene.wait(Duration::from_secs(pause - 1));
        assert_eq!(scene.steps(), [""; 0], "{attempts}");
        let said = scene.plan().status.waiting_for.join("; ");
        assert_eq!(said.contains("aborted"), attempts >= 3, "{said}");
        scene.wait(Duration::from_secs(1));
        assert_eq!(scene.steps(), ["FailOver by 10.0.1.1"], "{attempts}");
    }
}

#[test]
fn another_master_or_one_that_is_being_deleted_or_an_order_waits_no_longer_for_that() {
    let (other, mut deleted, mut ordered) = (asked(1, 9), asked(0, 9), asked(0, 9));
    deleted.pod(0).facts.terminating = true;
    ordered.observed.switchover = Some("pipeline-tea-1".to_owned());
    for mut scene in [other, deleted, ordered] {
        scene.wait(hand_over::FAILOVER_PAUSE);
        let steps = scene.steps();
        assert!(
            steps.iter().any(|step| step.starts_with("FailOver")),
            "{steps:?}"
        );
    }
}

#[test]
fn a_stuck_pod_of_a_reverted_revision_is_replaced_at_once() {
    let mut scene = Scene::settled(3, 3);
    scene.pod(2).facts.revision = "bad".to_owned();
    scene.pod(2).facts.phase = Phase::Pending;
    scene.pod(2).facts.ready = false;
    scene.mute_data(2);
    let steps = scene.steps();
    assert!(
        steps.contains(&"DeletePod pipeline-tea-2".to_owned()),
        "{steps:?}"
    );
}

#[test]
fn a_stuck_pod_of_the_wanted_revision_holds_the_others_back() {
    let mut scene = stale();
    renew(&mut scene, 2);
    scene.pod(2).facts.phase = Phase::Pending;
    scene.pod(2).facts.ready = false;
    scene.pod(2).facts.trouble = Some("0/3 nodes are available".to_owned());
    scene.mute_data(2);
    assert!(
        scene
            .steps()
            .iter()
            .all(|step| !step.starts_with("DeletePod"))
    );
    let plan = scene.plan();
    assert!(
        plan.status
            .waiting_for
            .iter()
            .any(|why| why.contains("0/3 nodes")),
        "{:?}",
        plan.status.waiting_for
    );
}

#[test]
fn nothing_is_rolled_before_the_new_template_was_seen() {
    let mut scene = stale();
    let mut live = scene
        .observed
        .stateful_set(&scene.desired.names)
        .unwrap()
        .clone();
    live.metadata.generation = Some(2);
    let object = crate::kubernetes::kind::Object::StatefulSet(std::sync::Arc::new(live));
    scene.observed.live.insert(object.id(), object);
    assert_eq!(scene.steps(), [""; 0]);
}

#[test]
fn a_terminating_master_hands_over_while_it_still_can() {
    let mut scene = Scene::settled(3, 3);
    scene.pod(0).facts.terminating = true;
    assert_eq!(scene.steps(), ["FailOver by 10.0.1.1"]);
}

/// Its kubelet dies, and everything else on its node runs on.
fn lose_kubelet(scene: &mut Scene, ordinal: u16) {
    let facts = &mut scene.pod(ordinal).facts;
    (facts.ready, facts.hindrance) = (false, Some(Hindrance::SilentKubelet));
}

#[test]
fn a_master_whose_kubelet_is_dead_hands_over_to_a_pod_that_services_lead_to() {
    let mut scene = Scene::settled(3, 3);
    lose_kubelet(&mut scene, 1);
    assert_eq!(scene.steps(), [""; 0]);
    lose_kubelet(&mut scene, 0);
    assert_eq!(scene.steps(), ["FailOver by 10.0.1.1 to 10.0.0.3"]);
    scene.pod(0).facts.terminating = true;
    assert_eq!(scene.steps(), ["FailOver by 10.0.1.1 to 10.0.0.3"]);
    scene.pod(0).facts.terminating = false;
    let facts = &mut scene.pod(2).facts;
    (facts.ready, facts.hindrance) = (false, Some(Hindrance::Sidecar));
    assert_eq!(scene.steps(), [""; 0], "nobody is better off");
}

#[test]
fn a_master_whose_sidecar_stays_away_hands_over_to_a_pod_whose_own_stays() {
    let mut scene = Scene::settled(3, 3);
    let now = Some(scene.observed.time);
    scene.pod(1).facts.readiness_since = now;
    scene.pod(2).facts.readiness_since = now;
    break_exporter(&mut scene, 0, true);
    scene.observed.time += Duration::from_secs(10);
    assert_eq!(scene.steps(), [""; 0], "the others have just come back");
    scene.observed.time += Duration::from_mins(1);
    assert_eq!(scene.steps(), ["FailOver by 10.0.1.1 to 10.0.0.2"]);
    break_exporter(&mut scene, 0, true);
    assert_eq!(scene.steps(), [""; 0], "it may be back in a moment");
}

#[test]
fn a_pod_beyond_the_wanted_number_is_not_rolled() {
    let mut scene = Scene::settled(3, 3);
    let mut extra = data_pod(3);
    extra.facts.revision = "old".to_owned();
    scene.observed.data.push(extra);
    assert!(
        scene
            .steps()
            .iter()
            .all(|step| !step.starts_with("DeletePod"))
    );
}

#[test]
fn a_directive_is_set_where_it_differs_and_a_refused_one_once() {
    let mut scene = Scene::settled(2, 3);
    scene.desired.config.live = BTreeMap::from([("maxmemory".to_owned(), "1mb".to_owned())]);
    let mut same = master(100);
    same.config
        .insert("maxmemory".to_owned(), "1048576".to_owned());
    scene.data(0, same);
    assert_eq!(scene.steps(), ["SetNode 10.0.0.2 maxmemory 1mb"]);

    let setting = Setting {
        run_id: "run".to_owned(),
        directive: "maxmemory".to_owned(),
    };
    let refusal = Some("ERR no".to_owned());
    scene.state.outcomes.attempts.insert(
        setting,
        Attempt {
            value: "1mb".to_owned(),
            refusal,
        },
    );
    scene.wait(Duration::from_mins(1));
    let plan = scene.plan();
    assert!(plan.steps.is_empty());
    let applied = plan
        .status
        .conditions
        .iter()
        .find(|known| known.type_ == "ConfigApplied");
    assert!(applied.unwrap().message.contains("ERR no"));
}

#[test]
fn a_duke_with_another_setting_is_told() {
    let mut scene = Scene::settled(3, 3);
    let option = "down-after-milliseconds".to_owned();
    scene.desired.config.duke_settings = BTreeMap::from([(option.clone(), "2000".to_owned())]);
    for index in 0..3 {
        let value = if index == 1 { "1000" } else { "2000" };
        scene
            .report(index)
            .settings
            .insert(option.clone(), value.to_owned());
    }
    assert_eq!(
        scene.steps(),
        ["SetDuke 10.0.1.2 down-after-milliseconds 2000"]
    );
}
