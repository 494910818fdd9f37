//! What the status tells of a change of master.

use std::time::Duration;

use super::scene::{Scene, blank, follower, master, node};
use crate::{
    api::FailoverKind,
    controller::{
        observe::MainContainer,
        plan::step::{Action, ApiRequest},
        state::AcceptedMove,
    },
    redis_client::duke::Account,
};

mod cut_off;
mod late_probes;
mod planned;
mod route;

/// Pod 1 is master in epoch 7, after pod 0 in epoch 5.
fn changed() -> Scene {
    let mut scene = Scene::settled(3, 3);
    scene.data(0, blank());
    scene.data(1, master(100));
    scene.data(2, follower(1, 100));
    scene.dukes_know(1, 1, 7);
    scene
}

/// Kind and cause of the newest change in the status.
fn told(scene: &mut Scene) -> (FailoverKind, String) {
    let failover = scene.plan().status.failovers.remove(0);
    assert_eq!((failover.epoch, &*failover.to), (7, "pipeline-tea-1"));
    (failover.kind, failover.cause)
}

#[test]
fn labels_that_are_ahead_of_the_status_are_not_put_back_in_haste() {
    assert_ne!(changed().announce(), [""; 0]);
    // The status could not be written, and no Duke that knows better answers in time.
    let mut scene = Scene::settled(3, 3);
    scene.pod(0).facts.role = Some("replica".to_owned());
    scene.pod(1).facts.role = Some("master".to_owned());
    assert_eq!(scene.announce(), [""; 0]);
    (0..3).for_each(|index| scene.mute_duke(index));
    assert_eq!(scene.announce(), [""; 0]);
}

#[test]
fn an_order_is_told_with_its_reason_as_long_as_it_can_be_the_cause() {
    let mut scene = changed();
    scene.state.outcomes.accepted_move = Some(AcceptedMove {
        from: node(0),
        why: "its pod is of an old revision".to_owned(),
        at: scene.observed.at,
        attempts: 1,
    });
    let why = "its pod is of an old revision".to_owned();
    assert_eq!(told(&mut scene), (FailoverKind::Order, why));
    scene.wait(Duration::from_mins(1));
    assert_eq!(told(&mut scene).0, FailoverKind::Unknown);
    // Of another master.
    scene.state.outcomes.accepted_move = Some(AcceptedMove {
        from: node(2),
        why: String::new(),
        at: scene.observed.at,
        attempts: 1,
    });
    assert_eq!(told(&mut scene).0, FailoverKind::Unknown);
}

#[test]
fn an_operator_that_was_just_started_finds_a_person_s_order_on_the_pipeline() {
    let mut scene = changed();
    scene.observed.switchover = Some("pipeline-tea-1 ".to_owned());
    let (kind, cause) = told(&mut scene);
    assert_eq!(kind, FailoverKind::Order);
    assert!(cause.contains("kubernetes.lol/switchover-to"), "{cause}");
    scene.observed.switchover = Some("pipeline-tea-2".to_owned());
    assert_eq!(told(&mut scene).0, FailoverKind::Unknown);
}

#[test]
fn a_master_that_was_lost_is_told_from_one_that_was_stopped() {
    let mut scene = changed();
    scene.report(0).nodes[0].up = false;
    let lost = "the Dukes could not reach pipeline-tea-0".to_owned();
    assert_eq!(told(&mut scene), (FailoverKind::Outage, lost));

    scene.pod(0).facts.main = MainContainer::Stopped;
    let (kind, cause) = told(&mut scene);
    assert_eq!(kind, FailoverKind::Outage);
    assert!(cause.contains("exited"), "{cause}");

    scene.pod(0).facts.terminating = true;
    let stopped = "pipeline-tea-0 was being stopped".to_owned();
    assert_eq!(told(&mut scene), (FailoverKind::Order, stopped));
}

#[test]
fn of_a_pod_that_is_gone_is_told_what_was_seen_and_nothing_else() {
    let mut scene = changed();
    scene.observed.data.remove(0);
    assert_eq!(told(&mut scene).0, FailoverKind::Unknown);
    scene.state.status.living_master = Some(node(0));
    assert_eq!(told(&mut scene).0, FailoverKind::Outage);
    let uid = scene.observed.status.data_nodes[0].uid.clone();
    scene.observed.ended.insert(uid);
    scene.state.status.living_master = Some(node(0));
    let stopped = "pipeline-tea-0 was stopped".to_owned();
    assert_eq!(told(&mut scene), (FailoverKind::Order, stopped));
}

/// Whoever led a change may answer only later, and the former master may come back later still.
#[test]
fn what_dukes_tell_of_a_change_is_added_to_it() {
    let mut scene = changed();
    scene.observed.status = scene.plan().status;
    let last = &scene.observed.status.failovers[0];
    assert_eq!((last.kind, last.timings), (FailoverKind::Unknown, None));
    let evidence = "2 of 3 Dukes were refused by it".to_owned();
    let stages = [("detection", 3), ("agreement", 1), ("election", 4)];
    let stages = stages.map(|(name, ms)| (name.to_owned(), ms));
    scene.report(1).account = Some(Account {
        evidence: evidence.clone(),
        stages: stages.into(),
    });
    scene.report(0).given_up_bytes = Some(70);
    scene.observed.status = scene.plan().status;
    let last = scene.observed.status.failovers[0].clone();
    assert_eq!(
        (last.kind, last.evidence),
        (FailoverKind::Outage, Some(evidence))
    );
    assert_eq!(
        last.timings.map(|timings| timings.total()),
        Some(Duration::from_millis(8))
    );
    assert_eq!(last.discarded_bytes, Some(70));
    // Of a Duke that is started anew nothing is heard any more.
    scene.report(1).account = None;
    scene.report(0).given_up_bytes = None;
    assert_eq!(scene.plan().status, scene.observed.status);
    // Nor does what is told of one change belong to another.
    scene.observed.status.failovers[0].epoch = 6;
    scene.report(0).given_up_bytes = Some(90);
    assert_eq!(
        scene.plan().status.failovers,
        scene.observed.status.failovers
    );
}

#[test]
fn a_change_is_told_once() {
    let mut scene = changed();
    let first = scene.plan().status;
    scene.observed.status = first.clone();
    scene.wait(Duration::from_mins(1));
    assert_eq!(scene.plan().status.failovers, first.failovers);
}

#[test]
fn a_group_s_first_master_is_told_as_chosen() {
    let mut scene = Scene::fresh(3, 3);
    for ordinal in 0..3 {
        scene.data(ordinal, blank());
    }
    let steps = scene.plan().steps;
    let Action::Api(ApiRequest::RecordSeed { status, .. }) = &steps[0].action else {
        panic!("{steps:?}");
    };
    let [first] = status.failovers.as_slice() else {
        panic!("{:?}", status.failovers);
    };
    assert_eq!((first.kind, &*first.from), (FailoverKind::Seeding, ""));
    assert!(!first.cause.is_empty());
}

#[test]
fn a_lost_master_is_told_as_such_however_late_its_successor_comes_and_is_recorded() {
    let mut scene = Scene::settled(3, 3);
    scene.plan();
    scene.data(1, follower(0, 100));
    scene.data(2, follower(0, 100));
    scene.observed.data.remove(0);
    // Nobody has taken its place yet.
    scene.plan();
    scene.dukes_know(1, 1, 7);
    for attempt in ["first", "after the status could not be written"] {
        assert_eq!(told(&mut scene).0, FailoverKind::Outage, "{attempt}");
    }
}
