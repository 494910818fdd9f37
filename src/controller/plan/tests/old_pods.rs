//! When a group gets a new StatefulSet while the pods of a deleted one still exist.

use std::time::Duration;

use jiff::SignedDuration;

use super::{
    replan::plan,
    scene::{Scene, Traced},
};
use crate::controller::plan::step::{Action, ApiRequest};

/// A group whose StatefulSet and Deployment were just deleted.
struct Deleted {
    scene: Scene,
    renderer: Traced,
}

impl Deleted {
    fn new() -> Self {
        let mut scene = Scene::settled(3, 3);
        let renderer = Traced(scene.observed.live.values().cloned().collect());
        scene.observed.live.clear();
        let pods = scene.observed.data.iter();
        scene.observed.old_pods = pods.map(|it| (it.ordinal, it.facts.clone())).collect();
        Self { scene, renderer }
    }

    fn with_terminating_pod(grace_seconds: i64) -> Self {
        let mut group = Self::new();
        let gone_by = group.scene.observed.time + SignedDuration::from_secs(grace_seconds);
        group.scene.observed.data.truncate(1);
        let pod = &mut group.scene.pod(0).facts;
        (pod.terminating, pod.gone_by) = (true, Some(gone_by));
        group.scene.observed.old_pods = vec![(0, pod.clone())];
        group
    }

    /// Whether the operator creates the objects after this many more seconds.
    fn creates_after(&mut self, seconds: u64) -> bool {
        let (scene, time) = (&mut self.scene, Duration::from_secs(seconds));
        scene.wait(time);
        scene.observed.time += time;
        scene.state.objects.note_old_pods(&scene.observed);
        let plan = plan(
            &scene.desired,
            &mut scene.observed,
            &self.renderer,
            &mut scene.state,
        );
        let actions = plan.steps.iter().map(|step| &step.action);
        let created = actions
            .filter(|it| matches!(it, Action::Api(ApiRequest::Create(_))))
            .count();
        assert!(
            created == 0 || created == self.renderer.0.len(),
            "{created}"
        );
        created > 0
    }
}

#[test]
fn the_objects_are_created_when_the_old_pods_are_gone() {
    let mut group = Deleted::with_terminating_pod(30);
    assert!(!group.creates_after(0));
    assert!(!group.creates_after(20));
    group.scene.observed.data.clear();
    group.scene.observed.old_pods.clear();
    assert!(group.creates_after(0));
}

#[test]
fn the_garbage_collector_gets_a_moment_to_delete_the_pods() {
    let mut group = Deleted::new();
    assert!(!group.creates_after(0));
    assert!(group.creates_after(10));
}

#[test]
fn a_pod_on_a_lost_node_is_not_awaited_for_long() {
    for (grace_seconds, limit) in [(30, 46), (3600, 120)] {
        let mut group = Deleted::with_terminating_pod(grace_seconds);
        assert!(!group.creates_after(0));
        assert!(!group.creates_after(limit - 1));
        assert!(group.creates_after(1));
    }
}

#[test]
fn orphaned_pods_get_their_stateful_set_even_if_one_is_terminating() {
    let mut group = Deleted::with_terminating_pod(30);
    group.scene.observed.old_pods.clear();
    assert!(group.creates_after(0));
}

#[test]
fn a_paused_group_does_not_wait() {
    let mut group = Deleted::with_terminating_pod(30);
    group.scene.desired.pods.lifecycle.paused = true;
    assert!(group.creates_after(0));
}

#[test]
fn a_group_with_more_pods_than_its_spec_does_not_wait() {
    for is_reapplied in [false, true] {
        let mut group = Deleted::new();
        group.scene.desired.data = 2;
        group.scene.observed.data.retain(|_| !is_reapplied);
        assert!(group.creates_after(0));
    }
}
