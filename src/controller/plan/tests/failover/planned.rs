//! A planned move of a living master is no trouble, whenever a pass looks at it.

use jiff::SignedDuration;
use kube::runtime::events::EventType;

use super::super::scene::{Scene, blank, master};
use crate::{api::Phase, controller::report::event};

/// The Dukes name pod 0 yet, and one of them moves it.
fn moving() -> Scene {
    let mut scene = Scene::settled(3, 3);
    "wait_promotion".clone_into(&mut scene.report(1).failover_state);
    scene
}

/// The reasons of the warnings that the next status is worth.
fn warnings(scene: &mut Scene) -> Vec<String> {
    let after = scene.plan().status;
    let events = event::of_change(&scene.observed.status, &after).into_iter();
    let warnings = events.filter(|event| event.type_ == EventType::Warning);
    warnings.map(|event| event.reason).collect()
}

fn is_unlabelled(scene: &mut Scene) -> bool {
    let steps = scene.steps();
    steps.contains(&"LabelPod pipeline-tea-0 nothing".to_owned())
}

/// Proxies that see a Service without a pod refuse its clients for a second.
#[test]
fn a_master_that_has_made_way_stays_in_its_service_until_it_has_a_successor() {
    let mut scene = moving();
    scene.data(0, blank());
    assert!(!is_unlabelled(&mut scene));
    let mut restarted = blank();
    "another".clone_into(&mut restarted.run_id);
    scene.data(0, restarted);
    assert!(is_unlabelled(&mut scene));
}

#[test]
fn a_master_is_said_to_be_lost_only_if_a_duke_misses_it() {
    for report in [master(100), blank()] {
        let mut scene = moving();
        scene.data(0, report);
        assert_eq!(warnings(&mut scene), [""; 0]);
        scene.report(1).flags = vec!["s_down".to_owned()];
        assert_eq!(warnings(&mut scene), ["MasterLost"]);
        scene.report(1).flags.clear();
        scene.observed.status = scene.plan().status;
        scene.report(1).flags = vec!["s_down".to_owned()];
        assert_eq!(
            warnings(&mut scene),
            ["MasterLost"],
            "in the midst of the move"
        );
    }
}

#[test]
fn replicas_are_given_ten_seconds_to_follow_a_master_that_was_moved_by_order() {
    let mut scene = super::changed();
    scene.observed.switchover = Some("pipeline-tea-1".to_owned());
    assert_eq!(warnings(&mut scene), [""; 0]);
    scene.observed.status = scene.plan().status;
    assert_eq!(scene.observed.status.phase, Some(Phase::Updating));
    scene.observed.time += SignedDuration::from_secs(10);
    assert_eq!(warnings(&mut scene), ["Degraded"]);

    let mut scene = super::changed();
    scene.report(0).nodes[0].up = false;
    assert_eq!(warnings(&mut scene), ["Degraded"], "after an outage");
}
