//! A spec that cannot be followed: the group that was made before is served all the same.

use super::scene::{Scene, blank, duke_pod, follower, lines, master, newcomer};
use crate::{
    api::Phase,
    controller::{
        observe::{Answer, PodFacts},
        plan::Halt,
    },
};

#[test]
fn a_failover_is_followed_under_a_bad_spec() {
    let mut scene = Scene::settled(3, 3);
    scene.data(0, blank());
    scene.data(1, master(100));
    scene.data(2, follower(1, 100));
    scene.dukes_know(1, 1, 7);
    let plan = scene.refuse();
    assert_eq!(
        lines(&plan),
        [
            "Create EndpointSlice/pipeline-tea-1",
            "LabelPod pipeline-tea-0 replica",
            "LabelPod pipeline-tea-1 master"
        ]
    );
    assert_eq!(plan.status.phase, Some(Phase::Invalid));
    assert_eq!(plan.status.master.as_deref(), Some("pipeline-tea-1"));
}

#[test]
fn a_deleted_master_leaves_the_service_under_a_bad_spec() {
    let mut scene = Scene::settled(3, 3);
    let facts: &mut PodFacts = &mut scene.pod(0).facts;
    facts.terminating = true;
    facts.phase = crate::controller::observe::Phase::Over;
    let told = lines(&scene.refuse());
    assert!(
        told.contains(&"Create EndpointSlice/".to_owned()),
        "{told:?}"
    );
}

#[test]
fn a_new_duke_is_made_known_under_a_bad_spec_and_a_quorum_of_the_users_stays() {
    let mut scene = Scene::settled(3, 3);
    for index in 0..3 {
        scene.report(index).quorum = 3;
    }
    let mut new = duke_pod(3);
    new.answer = Answer::Given(newcomer(3));
    scene.observed.dukes.remove(2);
    scene.observed.dukes.push(new);
    let told = lines(&scene.refuse());
    let members: Vec<&String> = told
        .iter()
        .filter(|line| line.starts_with("TellRoster"))
        .collect();
    assert_eq!(
        members,
        [
            "TellRoster 10.0.1.1 1.2: 3 of id0 id1 id3",
            "TellRoster 10.0.1.2 1.2: 3 of id0 id1 id3",
            "TellRoster 10.0.1.4 1.2: 3 of id0 id1 id3",
        ]
    );
}

#[test]
fn orders_are_refused_and_the_group_is_described_while_the_spec_is_bad() {
    let mut scene = Scene::settled(3, 3);
    scene.dukes_forget();
    scene.observed.order = Some("pipeline-tea-1".to_owned());
    let plan = scene.refuse();
    let [answer] = &plan.answers[..] else {
        panic!("{:?}", plan.answers)
    };
    assert!(!answer.granted);
    assert!(
        answer.note.contains("correct the spec first"),
        "{}",
        answer.note
    );
    for kind in ["MasterAvailable", "DukesAgree"] {
        let mut conditions = plan.status.conditions.iter();
        let found = conditions.find(|known| known.type_ == kind).unwrap();
        assert_eq!(found.status, "False", "{kind}");
    }
}

#[test]
fn a_pipeline_that_a_finalizer_keeps_is_served_and_says_so() {
    let mut scene = Scene::settled(3, 3);
    scene.data(0, blank());
    scene.data(1, master(100));
    scene.data(2, follower(1, 100));
    scene.dukes_know(1, 1, 7);
    let why = Halt::Deletion("kept by example.com/backup");
    let plan = scene.halt(why);
    assert!(lines(&plan).contains(&"LabelPod pipeline-tea-1 master".to_owned()));
    assert_eq!(plan.status.phase, Some(Phase::Deleting));
    assert_eq!(plan.status.phase_reason.as_deref(), Some(why.message()));
}

#[test]
fn a_group_with_a_pod_of_an_unsupported_release_gets_only_a_status() {
    for is_duke in [false, true] {
        let mut scene = Scene::settled(3, 3);
        // Otherwise the labels would follow this failover.
        scene.data(0, blank());
        scene.data(1, master(100));
        scene.data(2, follower(1, 100));
        scene.dukes_know(1, 1, 7);
        scene.report(0).is_unsupported = is_duke;
        scene.pod(2).facts.has_forwarder = is_duke;
        for plan in [scene.plan(), scene.refuse()] {
            assert_eq!(lines(&plan), [""; 0]);
            assert_eq!(plan.status.phase, Some(Phase::Degraded));
            let message = plan.status.phase_reason.unwrap();
            let remedy = if is_duke {
                "deployment/duke-tea"
            } else {
                "kubectl pipeline restart tea"
            };
            assert!(message.contains(remedy), "{message}");
            assert!(!message.contains("statefulset/"), "it has no volumes");
        }
    }
}
