//! When a standby operator routes clients.

use super::{Scene, node};
use crate::{
    controller::{
        observe::Answer,
        plan::{
            Kept, RenderSlices,
            input::view::GroupView,
            master::roles::Endpoints,
            route::{self, FAILOVER_GRACE, Route, SWITCHOVER_GRACE},
        },
    },
    kubernetes::kind::Object,
};

struct NoSlices;

impl RenderSlices for NoSlices {
    fn render_slices(&self, _: &Endpoints) -> Vec<Object> {
        Vec::new()
    }

    fn render_kept(&self, _: &Kept) -> Vec<Object> {
        Vec::new()
    }
}

/// The status has pod 0 in epoch 5 of generation 1. A standby asks no server.
fn reported(master: u16, generation: u64, epoch: u64) -> Scene {
    let mut scene = Scene::settled(3, 3);
    scene.dukes_know(master, generation, epoch);
    (0..3).for_each(|ordinal| scene.pod(ordinal).answer = Answer::NotAsked);
    scene
}

fn plan(scene: &Scene, begun: Option<i64>) -> Option<Route> {
    route::plan(
        &GroupView::of(&scene.desired, &scene.observed),
        &NoSlices,
        begun,
    )
}

fn labels(route: &Route) -> Vec<String> {
    route
        .labels
        .iter()
        .map(|(pod, role)| format!("{} {}", pod.name, role.unwrap()))
        .collect()
}

#[test]
fn a_standby_follows_a_majority_and_hurries_only_if_the_old_master_is_down() {
    let mut scene = reported(1, 1, 7);
    scene.mute_duke(0);
    assert_eq!(plan(&scene, None).unwrap().grace, SWITCHOVER_GRACE);
    scene.report(1).nodes[0].up = false;
    let route = plan(&scene, None).unwrap();
    assert_eq!((route.grace, route.status.epoch), (FAILOVER_GRACE, Some(7)));
    assert_eq!(
        labels(&route),
        ["pipeline-tea-0 out-of-sync", "pipeline-tea-1 master"]
    );
    scene.mute_duke(2);
    assert!(plan(&scene, None).is_none(), "one Duke is no majority");
}

#[test]
fn a_standby_leaves_a_current_or_newer_route_and_a_bootstrap_alone() {
    for (master, generation, epoch) in [(0, 1, 5), (1, 1, 4), (1, 2, 7), (1, 0, 7)] {
        assert!(
            plan(&reported(master, generation, epoch), None).is_none(),
            "{generation}, {epoch}"
        );
    }
    let mut scene = reported(1, 1, 7);
    scene.report(2).master = Some(node(2));
    scene.report(2).config_epoch = 8;
    assert!(plan(&scene, None).is_none(), "the majority is behind");
}

#[test]
fn a_standby_completes_a_route_but_does_not_relabel_a_restarted_master() {
    let mut scene = reported(1, 1, 7);
    scene.observed.status = plan(&scene, None).unwrap().status;
    assert_eq!(plan(&scene, None).unwrap().labels.len(), 2);
    scene.pod(0).facts.role = None;
    assert!(plan(&scene, None).is_none());
    assert_eq!(
        labels(&plan(&scene, Some(7)).unwrap()),
        ["pipeline-tea-1 master"]
    );
}

#[test]
fn a_leader_that_reaches_no_pod_keeps_the_route_of_a_standby() {
    let mut scene = reported(1, 1, 7);
    scene.observed.status = plan(&scene, None).unwrap().status;
    scene.pod(0).facts.role = Some("replica".to_owned());
    scene.pod(1).facts.role = Some("master".to_owned());
    (0..3).for_each(|index| scene.mute_duke(index));
    (0..3).for_each(|ordinal| scene.mute_data(ordinal));
    assert_eq!(scene.steps(), [""; 0]);
}
