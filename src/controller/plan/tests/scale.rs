//! Scaling in: the Dukes' lists first, then one ordinal at a time, and never a copy that is needed.

use super::scene::{Scene, blank, data_pod, follower, loaded, master, node, orphan, syncing};
use crate::{
    api::Durability,
    controller::{
        observe::{ClaimFacts, Hindrance, MainContainer, VolumeFacts},
        plan::{
            config::{config_file, settings::Settings},
            input::view::GroupView,
            pods::scale,
            step::{Action, DukeCommand, SOON},
        },
    },
    redis_client::node::NodeReport,
    render::server_config::Files,
};

fn data_now(scene: &Scene) -> u16 {
    scale::data_now(&GroupView::of(&scene.desired, &scene.observed))
}

fn files(scene: &Scene) -> Files {
    let now = GroupView::of(&scene.desired, &scene.observed);
    config_file::decide(&now, &Settings::default(), None)
}

fn lists(scene: &mut Scene) -> Vec<String> {
    let steps = scene.steps().into_iter();
    steps.filter(|step| step.starts_with("TellNodes")).collect()
}

/// The Dukes take the lists that the plan tells them.
fn obey(scene: &mut Scene) {
    let end = scale::of_record(&GroupView::of(&scene.desired, &scene.observed));
    for index in 0..3 {
        let nodes = &mut scene.report(index).nodes;
        nodes.retain(|known| (0..end).any(|ordinal| node(ordinal) == known.address));
    }
}

#[test]
fn whoever_is_to_leave_is_off_the_lists_before_it_leaves() {
    let mut scene = Scene::settled(3, 3);
    scene.desired.data = 2;
    assert_eq!(
        lists(&mut scene),
        [
            "TellNodes 10.0.1.1 2: 10.0.0.1 10.0.0.2",
            "TellNodes 10.0.1.2 2: 10.0.0.1 10.0.0.2",
            "TellNodes 10.0.1.3 2: 10.0.0.1 10.0.0.2",
        ]
    );
    assert_eq!(data_now(&scene), 3, "the Dukes have not said so yet");
    obey(&mut scene);
    assert_eq!(lists(&mut scene), [""; 0]);
    assert_eq!(data_now(&scene), 2);
    // One of them missed the news.
    let known = scene.report(0).nodes[1].clone();
    let missed = crate::redis_client::duke::KnownNode {
        address: node(2),
        ..known
    };
    scene.report(1).nodes.push(missed);
    assert_eq!(data_now(&scene), 3);
}

#[test]
fn the_only_copy_is_not_scaled_away() {
    // The master was killed, one replica copies anew, and the other one is to leave.
    let mut scene = Scene::settled(3, 3);
    scene.data(0, blank());
    scene.pod(0).facts.ready = false;
    scene.data(1, syncing(2));
    scene.pod(1).facts.ready = false;
    scene.data(2, master(100));
    scene.dukes_know(2, 1, 6);
    scene.desired.data = 2;
    assert_eq!(data_now(&scene), 3);
    assert_eq!(lists(&mut scene), [""; 0], "it may still be promoted");

    // The same while it is a replica, and a master is being looked for.
    let mut scene = Scene::settled(3, 3);
    scene.crash(0);
    scene.data(1, syncing(0));
    scene.pod(1).facts.ready = false;
    scene.desired.data = 2;
    assert_eq!(data_now(&scene), 3);
    assert_eq!(lists(&mut scene), [""; 0]);
    let report = scene.plan().status.waiting_for.join("; ");
    assert!(
        report.contains("scaling down cannot remove pipeline-tea-2 yet: "),
        "{report}"
    );
}

#[test]
fn who_has_left_is_of_record_until_all_who_stay_have_what_it_had() {
    let mut scene = Scene::settled(3, 3);
    scene.desired.data = 2;
    scene.live(2, "r2", 3);
    scene.observed.data.remove(2);
    scene.data(1, orphan(0, 80));
    assert_eq!(scene.plan().status.data_nodes.len(), 3);
    scene.data(1, follower(0, 100));
    assert_eq!(scene.plan().status.data_nodes.len(), 2);
}

#[test]
fn who_has_confirmed_writes_is_of_record_until_one_who_stays_and_lags_has_them_too() {
    let mut scene = Scene::settled(3, 3);
    (scene.desired.data, scene.desired.master.durability) = (2, Durability::Acked);
    scene.live(2, "r1", 3);
    scene.observed.data.remove(2);
    for (written, copied, of_record) in [(100, 80, 3), (150, 99, 3), (200, 100, 2)] {
        scene.data(0, master(written));
        scene.data(1, follower(0, copied));
        let plan = scene.plan();
        assert_eq!(
            (plan.status.data_nodes.len(), plan.requeue),
            (of_record, SOON)
        );
    }
}

#[test]
fn where_writes_are_confirmed_the_lists_keep_as_many_as_the_dukes_need_to_move_the_master() {
    let mut scene = Scene::settled(7, 3);
    (scene.desired.data, scene.desired.master.durability) = (2, Durability::Acked);
    for live in (3..=7).rev() {
        obey(&mut scene);
        let witnesses = Durability::Acked.witnesses(usize::from(live));
        assert!(scene.report(0).nodes.len() >= witnesses, "of {live}");
        assert_eq!(data_now(&scene), live - 1);
        scene.live(live - 1, "r1", 3);
        scene.observed.data.pop();
        obey(&mut scene);
        assert_eq!(
            data_now(&scene),
            live - 1,
            "the last one is of record still"
        );
        scene.observed.status = scene.plan().status;
    }
}

#[test]
fn a_master_is_moved_to_one_that_stays_while_others_that_are_to_leave_are_listed() {
    let mut scene = Scene::settled(5, 3);
    (scene.desired.data, scene.desired.master.durability) = (2, Durability::Acked);
    for ordinal in 0..4 {
        scene.data(ordinal, follower(4, 100));
    }
    scene.data(4, master(100));
    scene.dukes_know(4, 1, 6);
    let last = scene.plan().steps.pop().unwrap().action;
    let is_aimed = matches!(last, Action::Duke(_, DukeCommand::FailOver {
to,
..
}) if to == Some(node(0)));
    assert!(is_aimed, "{last:?}");
}

#[test]
fn one_ordinal_leaves_at_a_time() {
    let mut scene = Scene::settled(5, 3);
    scene.desired.data = 2;
    obey(&mut scene);
    for kept in [4, 3, 2] {
        assert_eq!(data_now(&scene), kept);
        scene.live(kept, "r1", 3);
        assert_eq!(data_now(&scene), kept, "the one before is still there");
        scene.pod(kept).facts.terminating = true;
        assert_eq!(data_now(&scene), kept);
        scene.observed.data.pop();
    }
    assert_eq!(data_now(&scene), 2);
}

#[test]
fn others_that_are_to_leave_need_no_data() {
    let mut scene = Scene::settled(5, 3);
    scene.desired.data = 3;
    scene.crash(3);
    obey(&mut scene);
    assert_eq!(data_now(&scene), 4);
}

#[test]
fn a_master_to_be_scaled_away_hands_over_to_one_that_stays() {
    let mut scene = Scene::settled(3, 3);
    scene.data(0, follower(2, 100));
    scene.data(1, follower(2, 100));
    scene.data(2, master(100));
    scene.dukes_know(2, 1, 6);
    scene.desired.data = 1;
    assert_eq!(data_now(&scene), 3);
    let steps = scene.steps();
    assert!(steps.contains(&"TellNodes 10.0.1.1 2: 10.0.0.1 10.0.0.3".to_owned()));
    assert_eq!(steps.last().unwrap(), "FailOver by 10.0.1.1");

    scene.data(0, syncing(2));
    scene.pod(0).facts.ready = false;
    let steps = scene.steps();
    assert!(!steps.iter().any(|step| step.starts_with("FailOver")));

    scene.pod(0).facts.ready = true;
    scene.data(0, master(100));
    scene.data(1, follower(0, 100));
    scene.data(2, follower(0, 100));
    scene.dukes_know(0, 1, 7);
    obey(&mut scene);
    assert_eq!(data_now(&scene), 2);
}

#[test]
fn nobody_is_scaled_away_while_the_master_is_unknown() {
    let mut scene = Scene::settled(3, 3);
    for duke in 0..3 {
        scene.mute_duke(duke);
    }
    scene.desired.data = 1;
    assert_eq!(data_now(&scene), 3);
}

#[test]
fn a_pod_that_never_ran_leaves_at_once_unless_its_volume_may_have_data() {
    let mut scene = Scene::settled(2, 3);
    scene.observed.data.push(data_pod(2));
    scene.strand(2);
    scene.live(3, "r1", 3);
    scene.crash(0);
    assert_eq!(data_now(&scene), 2);
    scene.pod(2).facts.claim = Some("data".to_owned());
    assert_eq!(data_now(&scene), 3);
    scene.observed.data.pop();
    assert_eq!(data_now(&scene), 3, "it is not there, and its claim may be");
}

#[test]
fn nobody_is_rolled_while_somebody_is_scaled_away() {
    let mut scene = Scene::settled(3, 3);
    scene.desired.data = 2;
    obey(&mut scene);
    scene.live(2, "r2", 3);
    assert_eq!(scene.deleted(), [""; 0], "pipeline-tea-2 is still there");
    scene.observed.data.pop();
    assert_eq!(scene.deleted(), ["pipeline-tea-1"]);
}

#[test]
fn a_stateful_set_that_was_deleted_is_made_anew_for_all_pods_there_are() {
    let mut scene = Scene::settled(3, 3);
    scene.data(0, syncing(2));
    scene.data(2, master(100));
    scene.dukes_know(2, 1, 6);
    scene.desired.data = 1;
    assert_eq!(data_now(&scene), 3);
    scene.observed.live.clear();
    assert_eq!(data_now(&scene), 3, "one of them has the only copy");
}

#[test]
fn a_group_is_bounded_by_default_until_its_third_pod_has_left() {
    let mut scene = Scene::settled(3, 3);
    scene.desired.data = 2;
    let option = || "durability".to_owned();
    scene.data(1, syncing(0));
    for index in 0..3 {
        scene.report(index).settings = [(option(), "bounded".to_owned())].into();
    }
    let told = |scene: &mut Scene| {
        let steps = scene.steps().into_iter();
        steps
            .filter(|step| step.ends_with("durability async"))
            .count()
    };
    assert_eq!(told(&mut scene), 3, "who asks for it gets it at once");
    scene.desired.master.has_default_durability = true;
    assert_eq!(told(&mut scene), 0);
    let kept = files(&scene);
    assert!(kept.is_bounded && kept.pods == 3, "agents know it, too");
    scene.live(2, "r1", 3);
    assert_eq!(told(&mut scene), 3);
    assert!(!files(&scene).is_bounded);
}

/// All three ran out of memory while they loaded their volumes; one change raises the limit and asks for two.
fn down_and_scaled_in() -> Scene {
    let mut scene = Scene::settled(3, 3);
    scene.dukes_know(2, 1, 6);
    scene.live(3, "r2", 3);
    (scene.desired.data, scene.desired.pods.persists) = (2, true);
    for ordinal in 0..3 {
        scene.crash(ordinal);
        scene.pod(ordinal).facts.claim = Some("data".to_owned());
    }
    scene
}

/// A pod is back in the wanted revision.
fn mend(scene: &mut Scene, ordinal: u16, report: NodeReport) {
    scene.data(ordinal, report);
    let facts = &mut scene.pod(ordinal).facts;
    (facts.revision, facts.main) = ("r2".to_owned(), MainContainer::Running);
}

#[test]
fn a_pod_that_is_to_leave_is_mended_last_while_its_volume_is_waited_for() {
    let mut scene = down_and_scaled_in();
    for ordinal in [1, 0, 2] {
        assert_eq!(scene.deleted(), [format!("pipeline-tea-{ordinal}")]);
        mend(&mut scene, ordinal, loaded(7));
    }
    assert_eq!(data_now(&scene), 3);
}

#[test]
fn a_pod_that_is_to_leave_is_not_mended_while_there_is_a_master() {
    let mut scene = down_and_scaled_in();
    mend(&mut scene, 0, master(100));
    mend(&mut scene, 1, syncing(0));
    scene.dukes_know(0, 1, 7);
    assert_eq!(scene.deleted(), [""; 0]);
}

#[test]
fn a_pod_that_may_not_leave_yet_finds_its_file_when_it_is_made_anew() {
    let mut scene = down_and_scaled_in();
    scene.observed.data.pop();
    assert_eq!(files(&scene).pods, 3);
    scene.live(2, "r2", 3);
    assert_eq!(files(&scene).pods, 2);
}

#[test]
fn a_pod_that_is_to_leave_and_does_not_start_keeps_no_other_from_being_mended() {
    let mut scene = Scene::settled(3, 3);
    scene.desired.data = 2;
    scene.live(3, "r2", 3);
    scene.crash(1);
    scene.crash(2);
    scene.pod(2).facts.revision = "r2".to_owned();
    assert_eq!(scene.deleted(), ["pipeline-tea-1"]);
}

/// A group that is scaled back by one pod, after that pod has taken the node of pod 1.
fn displaced(desired: u16) -> Scene {
    let mut scene = Scene::settled(desired + 1, 3);
    scene.desired.data = desired;
    unschedule(&mut scene, 1);
    scene
}

fn unschedule(scene: &mut Scene, ordinal: u16) {
    scene.strand(ordinal);
    scene.pod(ordinal).facts.node = None;
    scene.pod(ordinal).facts.trouble =
        Some("3 node(s) didn't match pod anti-affinity rules".to_owned());
}

#[test]
fn a_scale_down_frees_the_node_or_quota_that_a_remaining_pod_waits_for() {
    let mut over_quota = displaced(3);
    over_quota.observed.data.remove(1);
    over_quota.observed.warnings = vec!["exceeded quota: pods".to_owned()];
    for mut scene in [displaced(2), displaced(3), over_quota] {
        assert_eq!(
            data_now(&scene),
            scene.desired.data + 1,
            "the Dukes still list it"
        );
        obey(&mut scene);
        assert_eq!(data_now(&scene), scene.desired.data);
    }
}

#[test]
fn a_master_that_occupies_the_node_of_a_remaining_pod_hands_over() {
    let mut scene = displaced(3);
    scene.data(0, follower(3, 100));
    scene.data(2, follower(3, 100));
    scene.data(3, master(100));
    scene.dukes_know(3, 1, 6);
    assert_eq!(data_now(&scene), 4);
    assert_eq!(scene.steps().last().unwrap(), "FailOver by 10.0.1.1");
}

#[test]
fn freeing_a_node_costs_no_copy_that_the_group_needs() {
    let faults: [fn(&mut Scene); 9] = [
        |scene| scene.crash(0),
        |scene| scene.data(2, syncing(0)),
        |scene| unschedule(scene, 2),
        |scene| scene.pod(1).facts.node = Some("node-1".to_owned()),
        |scene| scene.pod(1).facts.trouble = Some("unbound PersistentVolumeClaims".to_owned()),
        |scene| scene.pod(1).facts.trouble = Some("volume node affinity conflict".to_owned()),
        |scene| scene.pod(1).facts.trouble = Some("node affinity/selector".to_owned()),
        |scene| {
            scene.desired.config.live =
                [("min-replicas-to-write".to_owned(), "2".to_owned())].into();
        },
        |scene| scene.desired.master.durability = Durability::Synchronous,
    ];
    for (index, fault) in faults.into_iter().enumerate() {
        let mut scene = displaced(3);
        fault(&mut scene);
        obey(&mut scene);
        assert_eq!(
            (data_now(&scene), scene.report(0).nodes.len()),
            (4, 4),
            "fault {index}"
        );
    }
}

#[test]
fn a_scale_down_that_cannot_free_a_node_names_the_remedy() {
    let mut scene = displaced(3);
    scene.desired.master.durability = Durability::Acked;
    let report = scene.plan().status.waiting_for.join("; ");
    assert!(report.contains("make room for pipeline-tea-1"), "{report}");
}

#[test]
fn a_surplus_pod_is_deleted_only_while_the_stateful_set_controller_is_stalled() {
    let changes: [fn(&mut Scene); 4] = [
        |_| {},
        |scene| scene.observed.data.insert(1, data_pod(1)),
        |scene| scene.crash(0),
        // The operator has not shrunk this StatefulSet.
        |scene| scene.desired.data = 4,
    ];
    for (index, change) in changes.into_iter().enumerate() {
        let mut scene = Scene::settled(4, 3);
        scene.desired.data = 3;
        scene.live(3, "r1", 3);
        scene.observed.data.remove(1);
        change(&mut scene);
        let expected = Vec::from_iter((index == 0).then_some("pipeline-tea-3"));
        assert_eq!(scene.deleted(), expected, "case {index}");
    }
}

#[test]
fn without_dukes_only_a_pod_that_never_had_data_is_scaled_away() {
    for (report, is_recorded, expected) in [
        (blank(), false, 2),
        (blank(), true, 3),
        (loaded(5), false, 3),
        (syncing(0), false, 3),
    ] {
        let mut scene = Scene::settled(3, 1);
        scene.desired.data = 2;
        scene.observed.dukes.clear();
        scene
            .observed
            .status
            .data_nodes
            .truncate(if is_recorded { 3 } else { 2 });
        scene.pod(2).facts.role = None;
        scene.data(2, report);
        assert_eq!(data_now(&scene), expected);
    }
}

#[test]
fn a_surplus_ordinal_that_never_ran_does_not_wait_for_the_remaining_pods() {
    for (has_pod, is_recorded, has_master, expected) in [
        (true, false, true, 2),
        (false, false, true, 2),
        (true, true, true, 3),
        (true, false, false, 3),
    ] {
        let mut scene = Scene::settled(3, 3);
        scene.desired.data = 2;
        scene
            .observed
            .status
            .data_nodes
            .truncate(if is_recorded { 3 } else { 2 });
        let claim = ClaimFacts {
            name: "data-pipeline-tea-2".to_owned(),
            uid: "claim".to_owned(),
            inherited: false,
            leaving: false,
            superseded: false,
            volume: VolumeFacts::default(),
        };
        scene.strand(2);
        (scene.pod(2).facts.ip, scene.pod(2).facts.claim) = (None, Some(claim.name.clone()));
        scene.observed.claims.insert(2, claim);
        scene.observed.data.truncate(if has_pod { 3 } else { 2 });
        scene.crash(u16::from(has_master));
        assert_eq!(
            data_now(&scene),
            expected,
            "{has_pod} {is_recorded} {has_master}"
        );
    }
}

#[test]
fn a_scale_down_frees_a_node_when_only_surplus_pods_have_the_data() {
    for (live, expected) in [(3, 2), (2, 2)] {
        let mut scene = Scene::settled(live, 3);
        scene.desired.data = 1;
        for ordinal in 1..live {
            scene.data(
                ordinal,
                if ordinal == 1 {
                    master(100)
                } else {
                    follower(1, 100)
                },
            );
        }
        scene.dukes_know(1, 1, 6);
        unschedule(&mut scene, 0);
        obey(&mut scene);
        assert_eq!(data_now(&scene), expected, "{live} pods");
    }
}

/// Gives a pod the broken sidecar of an earlier revision.
fn break_sidecar(scene: &mut Scene, ordinal: u16) {
    let facts = &mut scene.pod(ordinal).facts;
    (facts.ready, facts.hindrance) = (false, Some(Hindrance::Sidecar));
    facts.revision = "old".to_owned();
}

#[test]
fn a_replica_with_a_broken_sidecar_counts_as_a_copy_when_a_node_is_freed() {
    let mut scene = displaced(3);
    break_sidecar(&mut scene, 2);
    obey(&mut scene);
    assert_eq!(data_now(&scene), 3);
}
