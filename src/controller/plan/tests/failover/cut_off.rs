//! Whom the Services of replicas and Dukes lead to when a pod that counts as ready is cut off.

use super::super::scene::{Scene, duke, follower, master, unheard};
use crate::{
    api::ConditionType,
    controller::{
        observe::Answer,
        plan::{
            input::view::GroupView,
            master::{membership, roles},
        },
    },
};

const IN: &str = "LabelPod pipeline-tea-2 replica";
const OUT: &str = "LabelPod pipeline-tea-2 out-of-sync";

/// Two of three Dukes do not reach this pod.
fn lose(scene: &mut Scene, ordinal: usize) {
    for index in [0, 1] {
        scene.report(index).nodes[ordinal].up = false;
    }
}

fn labels(scene: &mut Scene) -> Vec<String> {
    let mut steps = scene.steps();
    steps.retain(|step| step.starts_with("LabelPod"));
    steps
}

#[test]
fn a_replica_on_a_dead_node_has_no_readers_until_it_keeps_up_again() {
    let mut scene = Scene::settled(3, 3);
    scene.mute_data(2);
    scene.report(0).nodes[2].up = false;
    assert_eq!(labels(&mut scene), [""; 0], "most Dukes reach it");
    lose(&mut scene, 2);
    assert_eq!(labels(&mut scene), [OUT]);
    scene.pod(2).facts.role = Some("out-of-sync".to_owned());
    scene.data(2, follower(0, 100));
    scene.dukes_know(0, 1, 5);
    for report in [unheard(0), follower(1, 100)] {
        scene.data(2, report);
        assert_eq!(labels(&mut scene), [""; 0]);
    }
    scene.data(2, follower(0, 100));
    assert_eq!(labels(&mut scene), [IN]);
    scene.mute_data(2);
    assert_eq!(labels(&mut scene), [IN], "only the operator is cut off");
}

#[test]
fn a_master_that_was_replaced_behind_a_cut_has_no_readers() {
    let mut scene = Scene::settled(3, 3);
    scene.data(1, master(100));
    scene.data(2, follower(1, 100));
    scene.dukes_know(1, 1, 7);
    lose(&mut scene, 0);
    let deposed = |scene: &mut Scene| labels(scene).remove(0);
    assert_eq!(deposed(&mut scene), "LabelPod pipeline-tea-0 out-of-sync");
    scene.mute_data(0);
    assert_eq!(deposed(&mut scene), "LabelPod pipeline-tea-0 out-of-sync");
    scene.pod(0).answer = Answer::NotAsked;
    assert_eq!(deposed(&mut scene), "LabelPod pipeline-tea-0 out-of-sync");
    // Its agent passes readers on.
    scene.pod(0).facts.terminating = true;
    assert_eq!(deposed(&mut scene), "LabelPod pipeline-tea-0 replica");
}

#[test]
fn a_replica_that_does_not_hear_the_master_has_no_readers_if_another_one_does() {
    let mut scene = Scene::settled(3, 3);
    scene.data(2, unheard(0));
    assert_eq!(labels(&mut scene), [OUT]);
    let (_, why, _) = scene.said(ConditionType::ReplicasInSync);
    assert!(why.contains("receives no traffic from its master"), "{why}");
    let mut later = unheard(0);
    later.unheard_seconds -= 1;
    scene.data(1, later);
    assert_eq!(labels(&mut scene), [""; 0], "the master stands still");
    lose(&mut scene, 2);
    assert_eq!(labels(&mut scene), [OUT]);
}

#[test]
fn a_label_stays_where_nothing_is_gained_or_nothing_is_known() {
    let spared: [fn(&mut Scene); 4] = [
        |scene| scene.data(2, follower(0, 100)),
        |scene| scene.pod(2).answer = Answer::NotAsked,
        |scene| scene.pod(2).facts.ready = false,
        // It may be the Dukes that are cut off.
        |scene| (0..3).for_each(|index| scene.report(index).flags = vec!["s_down".to_owned()]),
    ];
    for (index, spare) in spared.into_iter().enumerate() {
        let mut scene = Scene::settled(3, 3);
        scene.mute_data(2);
        lose(&mut scene, 2);
        spare(&mut scene);
        assert_eq!(labels(&mut scene), [""; 0], "{index}");
    }
}

/// How many Dukes our own slice leads to.
fn dukes_in_slice(scene: &Scene) -> usize {
    let now = GroupView::of(&scene.desired, &scene.observed);
    roles::endpoints(&now).dukes.len()
}

#[test]
fn a_duke_on_a_dead_node_has_no_clients_until_somebody_hears_it() {
    let mut scene = Scene::settled(3, 3);
    scene.report(0).lost_members = vec![duke(2)];
    scene.report(1).lost_members = vec![duke(2)];
    assert_eq!(labels(&mut scene), [""; 0], "it answers the operator");
    scene.mute_duke(2);
    assert_eq!(labels(&mut scene), ["LabelPod duke-tea-2 out-of-sync"]);
    assert_eq!(dukes_in_slice(&scene), 2);
    scene.report(0).lost_members.clear();
    assert_eq!(labels(&mut scene), [""; 0], "one Duke alone has lost it");

    scene.duke(2).facts.role = Some("out-of-sync".to_owned());
    assert_eq!((labels(&mut scene).len(), dukes_in_slice(&scene)), (0, 2));
    scene.report(1).lost_members.clear();
    assert_eq!(labels(&mut scene), ["LabelPod duke-tea-2 duke"]);
    scene.duke(2).answer = Answer::NotAsked;
    assert_eq!(labels(&mut scene), [""; 0], "nothing new is known");
}

#[test]
fn no_duke_is_evicted_while_one_that_is_lost_counts_as_ready() {
    let is_open = |scene: &Scene| {
        membership::may_be_evicted(&GroupView::of(&scene.desired, &scene.observed)).is_ok()
    };
    let mut scene = Scene::settled(3, 3);
    assert!(is_open(&scene));
    scene.duke(2).facts.role = Some("out-of-sync".to_owned());
    assert!(!is_open(&scene));
    scene.duke(2).facts.ready = false;
    assert!(is_open(&scene), "its own readiness counts against it");
}

#[test]
fn a_duke_that_an_earlier_version_made_gets_the_label_of_its_service() {
    let mut scene = Scene::settled(3, 3);
    scene.duke(1).facts.role = None;
    assert_eq!(labels(&mut scene), ["LabelPod duke-tea-1 duke"]);
}
