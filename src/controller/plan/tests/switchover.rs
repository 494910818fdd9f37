//! A human says who is to be master.

use std::time::Duration;

use super::scene::{Scene, blank, syncing};
use crate::{
    api::label,
    controller::plan::{
        master::switchover::PATIENCE, pods::roll::hand_over::FAILOVER_PAUSE,
        step::answer::OrderAnswer,
    },
};

fn ordered(pod: &str) -> Scene {
    let mut scene = Scene::settled(3, 3);
    scene.observed.switchover = Some(pod.to_owned());
    scene
}

fn answer(scene: &mut Scene) -> Option<(bool, String)> {
    let answers = scene.plan().answers;
    let is_ours = |one: &OrderAnswer| one.annotation == label::SWITCHOVER_TO;
    assert!(answers.iter().all(is_ours), "{answers:?}");
    let answer = answers.into_iter().next()?;
    assert_eq!(Some(&answer.order), scene.observed.switchover.as_ref());
    Some((answer.granted, answer.note))
}

/// Why the order is refused.
fn refusal(scene: &mut Scene) -> String {
    let (granted, note) = answer(scene).unwrap();
    assert!(!granted, "{note}");
    note
}

#[test]
fn the_master_is_moved_to_the_pod_that_was_named() {
    // Who types may add a space.
    let mut scene = ordered("pipeline-tea-2 ");
    assert_eq!(answer(&mut scene), None);
    assert_eq!(scene.steps(), ["FailOver by 10.0.1.1 to 10.0.0.3"]);
    assert!(scene.plan().requeue < Duration::from_secs(1));
    scene.state.outcomes.failover_asked = Some(scene.observed.at);
    assert_eq!(scene.steps(), [""; 0], "it is under way");
    scene.wait(FAILOVER_PAUSE);
    assert_eq!(scene.steps().len(), 1, "it is asked for again");

    let mut scene = ordered("pipeline-tea-0");
    let (granted, note) = answer(&mut scene).unwrap();
    assert!(granted && note.contains("is master"), "{note}");
    assert_eq!(scene.steps(), [""; 0]);
    assert_eq!(scene.state.master.switchover, None);
}

#[test]
fn nobody_is_replaced_while_the_master_is_moved() {
    let mut scene = ordered("pipeline-tea-1");
    scene.live(3, "r2", 3);
    assert_eq!(scene.steps(), ["FailOver by 10.0.1.1 to 10.0.0.2"]);
    // Nor between two attempts.
    scene.state.outcomes.failover_asked = Some(scene.observed.at);
    scene.state.master.switchover.as_mut().unwrap().asked = true;
    assert_eq!(scene.steps(), [""; 0]);
    scene.observed.switchover = None;
    assert_eq!(scene.deleted(), ["pipeline-tea-2"]);
}

#[test]
fn who_is_deleted_makes_way_to_whoever_is_best() {
    let mut scene = ordered("pipeline-tea-1");
    scene.pod(0).facts.terminating = true;
    assert_eq!(scene.steps(), ["FailOver by 10.0.1.1"]);
    // It is master still, but not for long.
    scene.observed.switchover = Some("pipeline-tea-0".to_owned());
    assert_eq!(answer(&mut scene), None);
}

#[test]
fn what_is_being_followed_is_not_refused() {
    let mut scene = ordered("pipeline-tea-1");
    scene.steps();
    scene.wait(PATIENCE);
    scene.state.outcomes.failover_asked = Some(scene.observed.at);
    scene.state.master.switchover.as_mut().unwrap().asked = true;
    assert_eq!(answer(&mut scene), None);
    scene.wait(FAILOVER_PAUSE);
    let note = refusal(&mut scene);
    assert!(note.contains("did not complete"), "{note}");
}

#[test]
fn under_a_bad_spec_an_order_is_refused() {
    let mut scene = ordered("pipeline-tea-1");
    let answers = scene.refuse().answers;
    assert!(
        answers[0].note.contains("correct the spec first"),
        "{answers:?}"
    );
}

#[test]
fn what_cannot_be_followed_is_refused_at_once() {
    for pod in ["pipeline-tea-3", "pipeline-coffee-1", ""] {
        let note = refusal(&mut ordered(pod));
        assert!(note.contains("pipeline-tea-0"), "{note}");
    }
}

#[test]
fn a_pod_that_lacks_something_is_waited_for_and_not_for_long() {
    for data in [syncing(0), blank()] {
        let mut scene = ordered("pipeline-tea-1");
        scene.data(1, data);
        assert_eq!(answer(&mut scene), None);
        assert_eq!(scene.steps(), [""; 0]);
        scene.wait(PATIENCE);
        let note = refusal(&mut scene);
        assert!(note.contains("pipeline-tea-1 is not in sync"), "{note}");
    }
}

#[test]
fn what_the_dukes_say_against_it_is_told() {
    let mut scene = ordered("pipeline-tea-1");
    scene.steps();
    let said = "NOGOODSLAVE 10.0.0.2:6379 has the priority 0";
    scene.state.master.switchover.as_mut().unwrap().refusal = Some(said.to_owned());
    scene.wait(PATIENCE);
    let note = refusal(&mut scene);
    assert!(note.ends_with(said), "{note}");
}

#[test]
fn another_order_has_its_own_time() {
    let mut scene = ordered("pipeline-tea-1");
    scene.data(1, blank());
    scene.data(2, blank());
    scene.steps();
    scene.wait(PATIENCE);
    scene.observed.switchover = Some("pipeline-tea-2".to_owned());
    assert_eq!(answer(&mut scene), None);
}
