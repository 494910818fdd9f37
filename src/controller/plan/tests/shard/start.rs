//! A starting shard enters its Services once its servers list every slot.

use super::*;
use crate::{
    api::discovery::{DiscoveryStatus, request::Request},
    controller::plan::{
        input::topology::is_starting, master::roles, pods::hibernation::Hibernation,
    },
    redis_client::node::LastSave,
    render::announcement::ENDPOINT_TYPE,
};

const LABELS: [&str; 3] = ["0 master", "1 replica", "2 replica"];

/// The role labels that the plan sets, as `ordinal role`.
fn labels(scene: &mut Scene) -> Vec<String> {
    let steps = scene.steps();
    let labels = steps
        .iter()
        .filter_map(|it| it.strip_prefix("LabelPod pipeline-tea-"));
    let mut labels: Vec<_> = labels.map(str::to_owned).collect();
    labels.sort();
    labels
}

fn starts(scene: &Scene) -> bool {
    is_starting(&GroupView::of(&scene.desired, &scene.observed))
}

/// New pods with a master that has met no other shard.
fn alone() -> Scene {
    let mut scene = settled();
    serve_all(&mut scene, &CLUSTER[..3]);
    for pod in &mut scene.observed.data {
        pod.facts.role = None;
    }
    scene
}

#[test]
fn pods_are_labelled_once_every_server_lists_every_slot() {
    let mut scene = alone();
    assert!(starts(&scene) && labels(&mut scene).is_empty());
    let (reason, message, _) = scene.said(ConditionType::MasterAvailable);
    assert_eq!(reason, "MasterNotJoined");
    assert!(message.contains("slots 100-16383"), "{message}");
    serve(&mut scene, 0, master(100), "own0", &CLUSTER);
    assert_eq!(labels(&mut scene), [""; 0]);
    serve_all(&mut scene, &CLUSTER);
    assert_eq!(labels(&mut scene), LABELS);
}

#[test]
fn pods_are_labelled_once_every_server_announces_every_hostname() {
    for (has_hostname, preferred, expected) in [
        (false, "hostname", 0),
        (true, "ip", 0),
        (true, "hostname", 3),
    ] {
        let mut scene = alone();
        serve_all(&mut scene, &CLUSTER);
        scene.desired.discovery.hostnames = Some(Request {
            domain: "n.svc".to_owned(),
            has_own_certificate: false,
            has_pod_services: true,
        });
        scene.observed.status.discovery = Some(DiscoveryStatus::default());
        for pod in &mut scene.observed.data {
            if let Answer::Given(report) = &mut pod.answer {
                report
                    .config
                    .insert(ENDPOINT_TYPE.to_owned(), preferred.to_owned());
                for node in &mut report.cluster.as_mut().unwrap().view.nodes {
                    node.has_hostname = has_hostname || node.id != "peer1";
                }
            }
        }
        assert_eq!(
            labels(&mut scene).len(),
            expected,
            "{has_hostname} {preferred}"
        );
    }
}

#[test]
fn a_dead_shard_delays_the_labels_by_a_minute() {
    let mut scene = alone();
    for seconds in [59, 1] {
        assert_eq!(labels(&mut scene), [""; 0]);
        scene.wait(Duration::from_secs(seconds));
    }
    assert_eq!(labels(&mut scene), LABELS);
}

#[test]
fn a_missed_reply_does_not_restart_the_minute_but_a_restarted_master_does() {
    for (has_restarted, expected) in [(false, 3), (true, 0)] {
        let mut scene = alone();
        assert_eq!(labels(&mut scene), [""; 0]);
        scene.wait(Duration::from_secs(30));
        scene.mute_data(0);
        if has_restarted {
            restart(&mut scene, 0, blank());
        }
        assert_eq!(labels(&mut scene), [""; 0]);
        serve_all(&mut scene, &CLUSTER[..3]);
        scene.wait(Duration::from_secs(30));
        assert_eq!(labels(&mut scene).len(), expected);
    }
}

#[test]
fn the_minute_begins_when_the_other_shards_have_loaded_their_data() {
    let mut scene = alone();
    for (is_loading, seconds) in [(true, 600), (true, 59), (false, 1)] {
        scene.observed.peers.shards[0].is_loading = is_loading;
        assert_eq!(labels(&mut scene), [""; 0]);
        scene.wait(Duration::from_secs(seconds));
    }
    assert_eq!(labels(&mut scene), LABELS);
}

#[test]
fn the_master_is_bridged_into_its_service_only_once_it_is_labelled() {
    for role in [None, Some("master".to_owned())] {
        let mut scene = alone();
        scene.observed.selected.clear();
        scene.pod(0).facts.role.clone_from(&role);
        let endpoints = roles::endpoints(&GroupView::of(&scene.desired, &scene.observed));
        assert_eq!(endpoints.master.is_some(), role.is_some());
    }
}

#[test]
fn hibernation_is_refused_while_an_unlabelled_master_cannot_save() {
    let mut scene = alone();
    (
        scene.desired.pods.lifecycle.hibernated,
        scene.desired.pods.persists,
    ) = (true, true);
    for pod in &mut scene.observed.data {
        pod.facts.claim = Some(format!("data-{}", pod.facts.name));
    }
    let mut report = master(100);
    report.last_save = LastSave::Fails;
    serve(&mut scene, 0, report, "own0", &CLUSTER[..3]);
    let why = "pipeline-tea-0 cannot save its data; expand its volume";
    assert_eq!(
        Hibernation::of(&GroupView::of(&scene.desired, &scene.observed)),
        Hibernation::Refused(why.to_owned())
    );
}

#[test]
fn a_promoted_standby_keeps_its_labels_and_its_master_gets_one_at_once() {
    let mut scene = as_shard(Scene::fresh(2, 3));
    scene.observed.peers.shards.clear();
    let mut report = restarted("lineage", 100, 5);
    report.history.id = "a".repeat(40);
    scene.observed.status.standby = Some(FollowStatus {
        stage: FollowStage::Promoting,
        position: Some(format!("{}:100", report.history.id)),
        ..FollowStatus::default()
    });
    for ordinal in 0..2 {
        restart(&mut scene, ordinal, report.clone());
        scene.pod(ordinal).facts.role = Some("replica".to_owned());
    }
    assert!(!starts(&scene));
    assert_eq!(labels(&mut scene), ["0 master"]);

    scene.observed.status.restore = scene.observed.status.standby.take();
    assert!(starts(&scene), "a restored cluster has no clients yet");
    assert_eq!(labels(&mut scene), ["0 nothing", "1 nothing"]);
}

#[test]
fn a_shard_that_has_started_stays_routed_and_fails_over_without_the_others() {
    let mut scene = settled();
    serve_all(&mut scene, &CLUSTER[..3]);
    assert!(!starts(&scene) && labels(&mut scene).is_empty());
    scene.crash(0);
    serve(&mut scene, 1, master(100), "own1", &["own1 master - 0-99"]);
    scene.dukes_know(1, 1, 6);
    assert!(labels(&mut scene).contains(&"1 master".to_owned()));

    for ordinal in 0..3 {
        scene.mute_data(ordinal);
        scene.pod(ordinal).facts.ready = false;
    }
    assert!(
        !starts(&scene),
        "clients may reach pods that the operator cannot"
    );
}

#[test]
fn servers_that_restart_in_their_pods_lose_their_labels() {
    let mut scene = restarted_with(&restarted("lineage", 100, 5));
    assert!(starts(&scene));
    assert_eq!(labels(&mut scene), ["0 nothing", "1 nothing", "2 nothing"]);
}

#[test]
fn the_master_label_stays_while_it_is_the_only_record_of_a_master() {
    let mut scene = restarted_with(&restarted("lineage", 100, 5));
    scene.observed.status = crate::api::PipelineStatus::default();
    scene.dukes_forget();
    assert_eq!(labels(&mut scene), ["1 nothing", "2 nothing"]);
}
