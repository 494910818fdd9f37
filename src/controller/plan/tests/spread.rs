//! When the status says that one node holds too many Dukes.

use std::time::Duration;

use super::scene::Scene;
use crate::{
    api::{ConditionType, condition},
    controller::plan::{input::view::GroupView, status::spread::crowded},
};

/// Three data pods and three Dukes on the nodes of these names.
fn placed(data: [&str; 3], dukes: [&str; 3]) -> Scene {
    let mut scene = Scene::settled(3, 3);
    for (ordinal, node) in (0..).zip(data) {
        scene.pod(ordinal).facts.node = Some(node.to_owned());
    }
    for (index, node) in (0..).zip(dukes) {
        scene.duke(index).facts.node = Some(node.to_owned());
    }
    scene
}

fn said(scene: &Scene) -> Option<String> {
    crowded(&GroupView::of(&scene.desired, &scene.observed))
}

#[test]
fn a_majority_on_one_node_is_told_while_another_is_free() {
    let scene = placed(["a", "b", "c"], ["a", "a", "b"]);
    let text = said(&scene).unwrap();
    assert!(
        text.starts_with("duke-tea-0 and duke-tea-1 run on node a and so does the master"),
        "{text}"
    );
    assert!(text.contains("node c has no Duke"), "{text}");
    let text = said(&placed(["c", "b", "a"], ["a", "a", "b"])).unwrap();
    assert!(
        text.starts_with("duke-tea-0 and duke-tea-1 run on node a, while"),
        "{text}"
    );

    assert_eq!(said(&placed(["a", "b", "c"], ["a", "b", "c"])), None);
    let crowd = placed(["a", "b", "a"], ["a", "a", "b"]);
    assert_eq!(said(&crowd), None, "no other node is known to be of use");
    let mut scene = placed(["a", "b", "c"], ["a", "a", "b"]);
    scene.pod(2).facts.ready = false;
    assert_eq!(said(&scene), None);
    let mut scene = placed(["a", "b", "c"], ["a", "a", "b"]);
    scene.duke(0).facts.terminating = true;
    assert_eq!(said(&scene), None, "one of them is leaving");
}

#[test]
fn a_node_that_a_drain_has_emptied_is_remembered_as_room() {
    let mut scene = placed(["a", "b", "c"], ["a", "b", "c"]);
    scene.observed.status = scene.plan().status;
    scene.pod(2).facts.node = Some("b".to_owned());
    scene.duke(2).facts.node = Some("a".to_owned());
    scene.observed.status = scene.plan().status;
    let text = said(&scene).unwrap();
    assert!(text.contains("they were spread over more nodes"), "{text}");
    scene.wait(Duration::from_mins(1));
    assert_eq!(scene.deleted(), ["duke-tea-2"]);
    scene.observed.spec_generation = Some(2);
    assert_eq!(said(&scene), None, "they may have been told to stay there");
}

#[test]
fn one_of_them_is_made_anew_once_the_group_is_at_rest() {
    let deleted = |scene: &mut Scene, minutes: u64| {
        scene.observed.at += Duration::from_mins(minutes);
        scene.steps()
    };
    let mut scene = placed(["a", "b", "c"], ["a", "a", "b"]);
    assert_eq!(deleted(&mut scene, 0), [""; 0]);
    scene.mute_duke(2);
    assert_eq!(deleted(&mut scene, 2), [""; 0], "the others are needed");
    let mut scene = placed(["a", "b", "c"], ["a", "a", "b"]);
    assert_eq!(deleted(&mut scene, 0), [""; 0]);
    assert_eq!(deleted(&mut scene, 1), ["DeletePod duke-tea-1"]);
    assert_eq!(deleted(&mut scene, 0), [""; 0]);
    // While its pod is replaced nothing is crowded.
    scene.duke(1).facts.terminating = true;
    assert_eq!(deleted(&mut scene, 0), [""; 0]);
    scene.duke(1).facts.terminating = false;
    let attempts = (1..=4_000).filter(|_| !deleted(&mut scene, 1).is_empty());
    assert_eq!(
        attempts.collect::<Vec<_>>(),
        [2, 6, 14, 30, 62, 126, 254, 510, 1_022, 2_046, 3_486],
        "the scheduler has its reasons"
    );
    scene.duke(1).facts.node = Some("c".to_owned());
    assert_eq!(deleted(&mut scene, 60), [""; 0]);
    scene.duke(1).facts.node = Some("a".to_owned());
    assert_eq!(
        deleted(&mut scene, 60),
        [""; 0],
        "it may have come about just now"
    );
}

#[test]
fn a_group_that_is_not_spread_is_ready_all_the_same() {
    let mut scene = placed(["a", "b", "c"], ["a", "a", "b"]);
    let conditions = scene.plan().status.conditions;
    let holds = |kind| condition::holds(&conditions, kind);
    assert_eq!(holds(ConditionType::Spread), Some(false));
    assert_eq!(holds(ConditionType::Ready), Some(true));
    let conditions = placed(["a", "b", "c"], ["c", "a", "b"])
        .plan()
        .status
        .conditions;
    assert_eq!(
        condition::holds(&conditions, ConditionType::Spread),
        Some(true)
    );
}

#[test]
fn the_operator_takes_itself_for_cut_off_when_most_nodes_with_ready_pods_are_silent() {
    let mut scene = placed(["a", "b", "c"], ["a", "b", "c"]);
    scene.mute_data(2);
    scene.mute_duke(2);
    scene.mute_data(1);
    assert_eq!(
        scene.observed.is_in_reach(),
        Some(true),
        "one node and one server are lost"
    );
    scene.mute_duke(1);
    assert_eq!(scene.observed.is_in_reach(), Some(false));
    scene.pod(1).facts.ready = false;
    scene.duke(1).facts.ready = false;
    assert_eq!(
        scene.observed.is_in_reach(),
        Some(true),
        "Kubernetes misses it, too"
    );
}

#[test]
fn all_copies_on_one_node_are_reported_and_the_group_stays_ready() {
    let mut scene = placed(["a"; 3], ["a"; 3]);
    let (reason, message, phase) = scene.said(ConditionType::Spread);
    assert_eq!((&*reason, phase), ("SingleNode", crate::api::Phase::Ready));
    assert!(message.contains("node a"), "{message}");
    assert_eq!(scene.plan().requeue, super::super::step::LATER);
    for mut scene in [
        placed(["a", "a", "b"], ["a", "b", "c"]),
        Scene::settled(1, 1),
    ] {
        assert_eq!(scene.said(ConditionType::Spread).0, "AsWanted");
    }
}

#[test]
fn all_copies_in_one_zone_are_reported_only_if_there_is_another() {
    for (data, duke, reason) in [
        (["x", "x", "x"], "y", "SingleZone"),
        (["x", "x", "x"], "x", "AsWanted"),
        (["x", "x", "y"], "y", "AsWanted"),
    ] {
        let mut scene = placed(["a", "b", "c"], ["d", "b", "c"]);
        for (ordinal, zone) in (0..).zip(data) {
            scene.pod(ordinal).facts.zone = Some(zone.to_owned());
        }
        scene.duke(0).facts.zone = Some(duke.to_owned());
        assert_eq!(scene.said(ConditionType::Spread).0, reason);
    }
}

#[test]
fn a_zone_with_most_dukes_is_reported_and_is_a_fault_only_with_three_zones() {
    for (data, dukes, reason, is_named) in [
        (["x", "y", "z"], ["x", "x", "y"], "SingleZone", true),
        (["x", "y", "y"], ["x", "x", "y"], "AsWanted", true),
        (["x", "y", "z"], ["x", "y", "z"], "AsWanted", false),
        (["x", "x", "x"], ["x", "x", "x"], "AsWanted", false),
    ] {
        let mut scene = placed(["a", "b", "c"], ["a", "b", "c"]);
        for (index, (data, duke)) in (0..).zip(data.into_iter().zip(dukes)) {
            scene.pod(index).facts.zone = Some(data.to_owned());
            scene.duke(index.into()).facts.zone = Some(duke.to_owned());
        }
        let (found, message, _) = scene.said(ConditionType::Spread);
        assert_eq!(
            (&*found, message.contains("zone x")),
            (reason, is_named),
            "{message}"
        );
    }
}

#[test]
fn the_advice_for_pods_with_volumes_is_to_replace_those() {
    for nodes in [["a"; 3], ["a", "b", "c"]] {
        let mut scene = placed(nodes, ["d", "b", "c"]);
        scene.duke(0).facts.zone = Some("y".to_owned());
        for has_claim in [false, true] {
            for pod in &mut scene.observed.data {
                pod.facts.zone = Some("x".to_owned());
                pod.facts.claim = has_claim.then(|| "data".to_owned());
            }
            let message = scene.said(ConditionType::Spread).1;
            assert_eq!(
                message.contains("one replica at a time"),
                has_claim,
                "{message}"
            );
        }
    }
}
