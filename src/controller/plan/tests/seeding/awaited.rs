//! Whose address stays on the list of Dukes that wait for better data than they have in reach.

use super::{
    super::scene::{Scene, node, orphan, restarted},
    dukes_refuse,
    evidence::{claim, replace},
};
use crate::controller::{
    observe::{Answer, Phase},
    plan::{input::view::GroupView, master::membership::Membership},
};

/// The master is down, and only a replica that lags is in reach.
fn waiting(has_volumes: bool) -> Scene {
    let mut scene = Scene::settled(3, 3);
    for ordinal in (0..3).filter(|_| has_volumes) {
        let uid = format!("volume-{ordinal}");
        claim(&mut scene, ordinal, &uid, false);
        scene.observed.status.data_nodes[usize::from(ordinal)].claim = Some(uid);
    }
    scene.mute_data(0);
    scene.mute_data(1);
    scene.data(2, orphan(0, 10));
    dukes_refuse(&mut scene, "nobody may become master");
    scene
}

fn make_anew(scene: &mut Scene, ordinal: u16) {
    replace(scene, ordinal);
    scene.pod(ordinal).facts.phase = Phase::Pending;
    scene.pod(ordinal).answer = Answer::NotAsked;
}

#[track_caller]
fn assert_listed(scene: &Scene, nodes: &[u16]) {
    let lists = Membership::of(&GroupView::of(&scene.desired, &scene.observed)).unwrap();
    assert_eq!(lists.nodes, nodes.iter().copied().map(node).collect());
}

#[test]
fn nobody_waits_for_data_that_went_with_its_pod() {
    let mut scene = waiting(false);
    assert_listed(&scene, &[0, 1, 2]);
    make_anew(&mut scene, 0);
    make_anew(&mut scene, 1);
    assert_listed(&scene, &[2]);
}

/// Their directories have outlasted a restart of their node, whose network is not up yet.
#[test]
fn pods_without_volumes_are_waited_for_while_they_have_no_address() {
    let mut scene = waiting(false);
    for ordinal in [0, 1] {
        scene.pod(ordinal).facts.ip = None;
        scene.pod(ordinal).answer = Answer::NotAsked;
    }
    assert_listed(&scene, &[0, 1, 2]);
}

#[test]
fn an_address_stays_until_its_volume_is_at_another_one_or_deleted() {
    let mut scene = waiting(true);
    make_anew(&mut scene, 0);
    make_anew(&mut scene, 1);
    assert_listed(&scene, &[0, 1, 2]);
    scene.pod(0).facts.phase = Phase::Running;
    scene.data(0, restarted("lineage", 50, 5));
    assert_listed(&scene, &[20, 1, 2]);
    scene.observed.claims.get_mut(&1).unwrap().leaving = true;
    assert_listed(&scene, &[20, 2]);
}

#[test]
fn a_volume_is_waited_for_again_when_its_next_pod_is_deleted_too() {
    let mut scene = waiting(true);
    make_anew(&mut scene, 1);
    for duke in 0..3 {
        scene.report(duke).nodes[1].address = node(21);
    }
    assert_listed(&scene, &[0, 21, 2]);
}

#[test]
fn a_volume_that_left_while_the_master_lived_is_not_waited_for() {
    let mut scene = waiting(true);
    make_anew(&mut scene, 1);
    for duke in 0..3 {
        scene.report(duke).nodes.remove(1);
    }
    assert_listed(&scene, &[0, 2]);
}

#[test]
fn a_wait_does_not_end_because_dukes_are_out_of_the_operators_reach() {
    let mut scene = waiting(true);
    make_anew(&mut scene, 1);
    scene.mute_duke(1);
    scene.mute_duke(2);
    assert_listed(&scene, &[0, 1, 2]);
}

#[test]
fn a_vanished_master_neither_leaves_nor_comes_back_during_an_election() {
    let mut scene = waiting(false);
    make_anew(&mut scene, 0);
    dukes_refuse(&mut scene, "");
    assert_listed(&scene, &[0, 1, 2]);
    let report = scene.report(1);
    report.nodes.retain(|known| known.address != node(0));
    report.nodes_version += 1;
    assert_listed(&scene, &[1, 2]);
}
