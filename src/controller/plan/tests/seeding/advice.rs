//! Normal starts and stops raise no warning and suggest nothing destructive.

use std::time::Duration;

use kube::runtime::events::EventType;
use pipeline_model::controller::observe::Restart;

use super::{
    super::scene::{Scene, blank, follower, master, node, restarted, syncing},
    dukes_refuse,
    evidence::{claim, forgotten},
    outcome, recorded_seed,
};
use crate::{
    api::Phase,
    controller::{observe::Kubelet, report::event},
};

#[test]
fn creating_a_healthy_group_raises_no_warning() {
    let mut scene = Scene::fresh(3, 3);
    scene.observed.selected.clear();
    let stages: [fn(&mut Scene); 6] = [
        |scene| (0..3).for_each(|ordinal| scene.mute_data(ordinal)),
        |scene| (0..3).for_each(|ordinal| scene.data(ordinal, blank())),
        |scene| {
            scene.data(0, master(0));
            scene.dukes_know(0, 1, 1);
        },
        |scene| (1..3).for_each(|ordinal| scene.data(ordinal, syncing(0))),
        |scene| (1..3).for_each(|ordinal| scene.data(ordinal, follower(0, 0))),
        |scene| scene.observed.selected = [node(0).ip()].into(),
    ];
    for stage in stages {
        stage(&mut scene);
        let plan = scene.plan();
        let status = recorded_seed(&plan).unwrap_or(&plan.status).clone();
        let of_steps = plan.steps.iter().filter_map(event::of_step);
        for event in of_steps.chain(event::of_change(&scene.observed.status, &status)) {
            assert_eq!(event.type_, EventType::Normal, "{:?}", event.note);
        }
        scene.observed.status = status;
    }
    assert_eq!(scene.observed.status.phase, Some(Phase::Ready));
}

#[test]
fn data_loss_is_offered_only_when_a_starting_pod_is_stuck() {
    let without_dukes = forgotten([blank(), restarted("lineage", 50, 5), blank()]);
    let mut with_dukes = Scene::settled(3, 3);
    dukes_refuse(&mut with_dukes, "the master may have more");
    for mut scene in [without_dukes, with_dukes] {
        claim(&mut scene, 0, "volume", true);
        scene.strand(0);
        let stuck = scene.pod(0).facts.trouble.take();
        for (minutes, trouble, is_offered) in [
            (0, None, false),
            (2, None, false),
            (0, stuck, true),
            (3, None, true),
        ] {
            scene.wait(Duration::from_mins(minutes));
            scene.pod(0).facts.trouble = trouble;
            let said = outcome(&mut scene);
            assert_eq!(said.contains("accept-data-loss"), is_offered, "{said}");
        }
        scene.pod(1).facts.terminating = true;
        scene.pod(1).facts.gone_by = Some(scene.observed.time);
        assert!(!outcome(&mut scene).contains("accept-data-loss"));
    }
}

#[test]
fn deleting_a_node_is_suggested_only_when_its_dukes_are_stuck_terminating() {
    let mut scene = Scene::settled(3, 3);
    for index in 0..2 {
        scene.mute_duke(index);
        scene.duke(index).facts.ready = false;
        scene.duke(index).facts.terminating = true;
        scene.duke(index).facts.gone_by = Some(scene.observed.time + Duration::from_secs(30));
    }
    for is_suggested in [false, true] {
        let status = format!("{:?}", scene.plan().status);
        for advice in ["delete node", "taint"] {
            assert_eq!(status.contains(advice), is_suggested, "{advice}: {status}");
        }
        scene.observed.time += Duration::from_mins(2);
    }
}

#[test]
fn tainting_a_node_is_suggested_only_when_it_is_not_ready() {
    let renewed = "now".to_owned();
    for (kubelet, is_suggested) in [
        (Kubelet::Ready { renewed }, false),
        (Kubelet::NotReady, true),
    ] {
        let mut scene = forgotten([blank(), blank(), blank()]);
        scene.observed.data.remove(0);
        scene.observed.kubelets.insert("node-1".to_owned(), kubelet);
        let said = outcome(&mut scene);
        assert!(said.starts_with("waits: "), "{said}");
        assert_eq!(said.contains("taint"), is_suggested, "{said}");
    }
}

/// Groups with and without a Duke majority, in which the last copy has been in back-off for five minutes.
fn in_back_off() -> [Scene; 2] {
    let mut with_dukes = Scene::settled(3, 3);
    dukes_refuse(&mut with_dukes, "the master may have more");
    [with_dukes, forgotten([blank(), blank(), blank()])].map(|mut scene| {
        scene.crash(0);
        scene.pod(0).facts.trouble = Some("OOMKilled".to_owned());
        scene.pod(0).facts.restart = Some(Restart::Due(Some(
            scene.observed.time + Duration::from_secs(20),
        )));
        scene.observed.status = scene.plan().status;
        scene.wait(Duration::from_mins(5));
        scene
    })
}

#[test]
fn back_off_is_reported_as_waiting_with_a_stable_status() {
    for mut scene in in_back_off() {
        let said = outcome(&mut scene);
        let expected =
            "restarts pipeline-tea-0 at about 1970-01-01T00:17:00Z (OOMKilled). Do not delete";
        assert!(
            said.contains(expected) && !said.contains("accept-data-loss"),
            "{said}"
        );
        scene.observed.time += Duration::from_secs(10);
        assert_eq!(scene.plan().status, scene.observed.status);
        scene.pod(0).facts.restart = Some(Restart::Done(scene.observed.time));
        assert!(!outcome(&mut scene).contains("accept-data-loss"));
    }
}

#[test]
fn data_loss_is_offered_when_waiting_for_a_restart_does_not_help() {
    let changes: [fn(&mut Scene); 3] = [
        |scene| scene.wait(Duration::from_mins(6)),
        |scene| scene.pod(0).facts.restart = None,
        |scene| {
            scene.pod(0).facts.restart =
                Some(Restart::Done(scene.observed.time - Duration::from_mins(1)));
        },
    ];
    for change in changes {
        for mut scene in in_back_off() {
            change(&mut scene);
            let said = outcome(&mut scene);
            assert!(said.starts_with("asks: "), "{said}");
        }
    }
}
