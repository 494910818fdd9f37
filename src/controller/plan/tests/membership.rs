//! What the Dukes are told of each other and of the data nodes.

use jiff::SignedDuration;

use super::scene::{Scene, blank, data_pod, duke, duke_pod, follower, member, node, version};
use crate::{
    controller::{
        observe::Phase,
        plan::{input::view::GroupView, master::membership::dukes_now},
    },
    redis_client::duke::DukeReport,
};

fn told(scene: &mut Scene, step: &str) -> Vec<String> {
    scene
        .steps()
        .into_iter()
        .filter(|line| line.starts_with(step))
        .collect()
}

#[test]
fn a_replaced_duke_takes_the_place_of_the_old_one_in_one_step() {
    let mut scene = Scene::settled(3, 3);
    // Nothing changes as long as nobody is there who could.
    scene.duke(2).facts.terminating = true;
    assert_eq!(told(&mut scene, "Tell"), [""; 0]);
    scene.observed.dukes.remove(2);
    assert_eq!(told(&mut scene, "Tell"), [""; 0]);
    scene.observed.dukes.push(duke_pod(3));
    assert_eq!(
        told(&mut scene, "TellRoster"),
        [
            "TellRoster 10.0.1.1 1.2: 2 of id0 id1 id3",
            "TellRoster 10.0.1.2 1.2: 2 of id0 id1 id3",
            "TellRoster 10.0.1.4 1.2: 2 of id0 id1 id3",
        ]
    );
}

/// The two that live may be in touch with each other, and elect a leader as long as they hold the same list.
#[test]
fn no_list_is_begun_that_too_few_can_be_told_of() {
    let mut scene = Scene::settled(3, 3);
    scene.observed.dukes.remove(2);
    scene.observed.dukes.push(duke_pod(3));
    scene.mute_duke(0);
    assert_eq!(told(&mut scene, "TellRoster"), [""; 0]);
}

/// As after a power cut: they remember the group, and cannot find each other.
#[test]
fn dukes_that_all_have_other_addresses_are_told_them() {
    let mut scene = Scene::settled(3, 3);
    for index in 0..3 {
        scene.duke(index).facts.ip = Some(duke(index + 6).ip());
    }
    let steps = told(&mut scene, "TellRoster");
    let all = ["10.0.1.7", "10.0.1.8", "10.0.1.9"];
    assert_eq!(
        steps,
        all.map(|duke| format!("TellRoster {duke} 1.2: 2 of id0 id1 id2"))
    );
    scene.mute_duke(2);
    assert_eq!(told(&mut scene, "TellRoster").len(), 2);
}

/// Their node was started anew, and one of them is slower than the other.
#[test]
fn a_silent_duke_at_another_ones_former_address_is_not_taken_for_that_one() {
    let mut scene = Scene::settled(3, 3);
    scene.duke(2).facts.ip = Some(duke(0).ip());
    scene.duke(0).facts.ip = Some(duke(2).ip());
    scene.mute_duke(0);
    let steps = told(&mut scene, "TellRoster");
    assert_eq!(steps[0], "TellRoster 10.0.1.2 1.2: 2 of id0 id1 id2");
}

/// They agree on it by their hellos, which go to these addresses.
#[test]
fn a_list_that_is_not_in_force_follows_its_dukes_to_other_addresses() {
    let mut scene = Scene::settled(3, 3);
    for index in 0..3 {
        hold(&mut scene, index, 2, &[0, 1, 2], false);
        scene.duke(index).facts.ip = Some(duke(index + 6).ip());
    }
    let all = ["10.0.1.7", "10.0.1.8", "10.0.1.9"];
    let same = all.map(|duke| format!("TellRoster {duke} 1.2: 2 of id0 id1 id2"));
    assert_eq!(told(&mut scene, "TellRoster"), same);
}

/// Its kubelet is dead. It runs on, and is the only one that can replace a master.
#[test]
fn a_duke_that_should_long_be_gone_is_still_told_of_data_nodes() {
    let mut scene = Scene::settled(3, 1);
    scene.duke(0).facts.terminating = true;
    scene.pod(2).facts.ip = Some(node(9).ip());
    assert_eq!(told(&mut scene, "TellNodes"), [""; 0]);
    let long_ago = scene.observed.time - SignedDuration::from_secs(60);
    scene.duke(0).facts.gone_by = Some(long_ago);
    assert_eq!(told(&mut scene, "TellNodes").len(), 1);
    "replaced".clone_into(&mut scene.report(0).members[0].id);
    assert_eq!(told(&mut scene, "TellNodes"), [""; 0]);
}

/// It was deleted long ago, and its kubelet is dead.
fn linger(scene: &mut Scene, index: u32) {
    let long_ago = scene.observed.time - SignedDuration::from_secs(60);
    let facts = &mut scene.duke(index).facts;
    (facts.terminating, facts.gone_by) = (true, Some(long_ago));
}

#[test]
fn dukes_that_all_outlive_their_kubelets_stay_until_their_successors_have_learnt() {
    let mut scene = Scene::settled(3, 3);
    (0..3).for_each(|index| linger(&mut scene, index));
    scene.observed.dukes.extend((3..6).map(duke_pod));
    let first = "TellRoster 10.0.1.1 1.2: 3 of id0 id1 id2 id3 id4";
    assert_eq!(told(&mut scene, "TellRoster")[0], first);
    (0..5).for_each(|index| hold(&mut scene, index, 2, &[0, 1, 2, 3, 4], true));
    assert_eq!(
        dukes_now(&GroupView::of(&scene.desired, &scene.observed)),
        3
    );
    for learner in [3, 4] {
        assert_eq!(told(&mut scene, "TellRoster"), [""; 0]);
        let id = scene.report(learner).id.clone();
        *scene.report(learner) = DukeReport {
            id,
            ..scene.report(0).clone()
        };
    }
    let learnt = scene.duke(4).answer.clone();
    scene.mute_duke(4);
    assert_eq!(told(&mut scene, "TellRoster"), [""; 0], "it may not have");
    scene.duke(4).answer = learnt;
    let second = "TellRoster 10.0.1.1 1.3: 2 of id3 id4 id5";
    assert_eq!(told(&mut scene, "TellRoster")[0], second);
}

/// They hear of no later master, and find the last one they knew a replica.
#[test]
fn replaced_dukes_that_run_on_have_no_say() {
    let mut scene = Scene::settled(3, 5);
    scene.desired.dukes = 3;
    scene.live(3, "r1", 3);
    (0..5).for_each(|index| hold(&mut scene, index, 2, &[2, 3, 4], true));
    for index in [0, 1] {
        linger(&mut scene, index);
        let report = scene.report(index);
        (report.master, report.config_epoch) = (Some(node(1)), 4);
        report.flags = vec!["s_down".to_owned()];
        "it does not belong to its group any more".clone_into(&mut report.reason);
    }
    let status = scene.plan().status;
    assert_eq!(status.master.as_deref(), Some("pipeline-tea-0"));
    assert_eq!(status.phase_reason, None);
    (2..5).for_each(|index| scene.mute_duke(index));
    let plan = scene.plan();
    assert_eq!((plan.status.epoch, plan.steps), (Some(5), Vec::new()));
}

#[test]
fn a_silent_duke_stays_a_member() {
    let mut scene = Scene::settled(3, 3);
    scene.mute_duke(2);
    assert_eq!(told(&mut scene, "Tell"), [""; 0]);
}

/// Lets a Duke hold a list of these Dukes.
fn hold(scene: &mut Scene, index: u32, number: u64, dukes: &[u32], in_force: bool) {
    let report = scene.report(index);
    report.version = version(1, number);
    report.version.names = format!("{dukes:?}");
    report.members = dukes.iter().copied().map(member).collect();
    report.in_force = in_force;
    report.quorum = u32::try_from(dukes.len()).unwrap() / 2 + 1;
    if in_force {
        report.electors = dukes.iter().map(|duke| member(*duke).id).collect();
    }
}

#[test]
fn a_change_that_reached_only_some_is_finished_before_the_next() {
    let mut scene = Scene::settled(3, 3);
    scene.desired.dukes = 5;
    scene.observed.dukes.extend([duke_pod(3), duke_pod(4)]);
    hold(&mut scene, 0, 2, &[0, 1, 2, 3], false);
    let all = ["10.0.1.2", "10.0.1.3", "10.0.1.4"];
    let next = all.map(|duke| format!("TellRoster {duke} 1.2: 3 of id0 id1 id2 id3"));
    assert_eq!(told(&mut scene, "TellRoster"), next);
    // It is in force, although one of them has not heard of it: now the next one may follow.
    hold(&mut scene, 0, 2, &[0, 1, 2, 3], true);
    hold(&mut scene, 1, 2, &[0, 1, 2, 3], true);
    let steps = told(&mut scene, "TellRoster");
    assert_eq!(steps.len(), 5, "{steps:?}");
    assert_eq!(
        steps[0],
        "TellRoster 10.0.1.1 1.3: 3 of id0 id1 id2 id3 id4"
    );
}

#[test]
fn no_more_come_at_a_time_than_can_be_told_of_the_past() {
    let mut scene = Scene::settled(3, 1);
    scene.desired.dukes = 3;
    scene.observed.dukes.extend([duke_pod(1), duke_pod(2)]);
    let steps = told(&mut scene, "TellRoster");
    assert_eq!(steps[0], "TellRoster 10.0.1.1 1.2: 2 of id0 id1");
}

#[test]
fn the_last_duke_is_seeded_if_another_one_left_before_it_agreed() {
    let mut scene = Scene::settled(3, 1);
    hold(&mut scene, 0, 2, &[0], false);
    scene.report(0).electors = vec!["id0".to_owned(), "id1".to_owned()];
    let steps = scene.steps();
    assert_eq!(steps[0], "RecordSeed pipeline-tea-0 generation 2 epoch 6");
}

#[test]
fn of_two_lists_of_one_number_the_one_that_can_be_in_force_is_told() {
    // Another operator told one of them something else.
    let mut scene = Scene::settled(3, 3);
    hold(&mut scene, 0, 2, &[0, 1], false);
    for duke in [1, 2] {
        hold(&mut scene, duke, 2, &[0, 1, 2], false);
    }
    let steps = told(&mut scene, "TellRoster");
    assert_eq!(steps, ["TellRoster 10.0.1.1 1.2: 2 of id0 id1 id2"]);
    hold(&mut scene, 0, 2, &[0, 1], true);
    let steps = told(&mut scene, "TellRoster");
    assert_eq!(steps[0], "TellRoster 10.0.1.1 1.3: 2 of id0 id1 id2");
}

#[test]
fn who_missed_two_lists_is_told_the_one_before_first() {
    // Only a Duke that is not on the newest list holds that, so that nobody on it can vouch for it.
    let mut scene = Scene::settled(2, 2);
    hold(&mut scene, 1, 3, &[0, 2], false);
    let before = [0, 1, 2].map(member);
    scene.report(1).electors = before.iter().map(|one| one.id.clone()).collect();
    scene.report(1).former = Some((version(1, 2), before.to_vec()));
    let steps = told(&mut scene, "TellRoster");
    assert_eq!(steps, ["TellRoster 10.0.1.1 1.2: 2 of id0 id1 id2"]);
    hold(&mut scene, 0, 2, &[0, 1, 2], true);
    let steps = told(&mut scene, "TellRoster");
    assert_eq!(steps, ["TellRoster 10.0.1.1 1.3: 2 of id0 id2"]);
}

#[test]
fn dukes_leave_one_at_a_time() {
    let mut scene = Scene::settled(3, 5);
    scene.desired.dukes = 3;
    assert_eq!(
        dukes_now(&GroupView::of(&scene.desired, &scene.observed)),
        4
    );
    scene.observed.dukes.remove(4);
    let steps = told(&mut scene, "TellRoster");
    assert_eq!(steps[0], "TellRoster 10.0.1.1 1.2: 3 of id0 id1 id2 id3");
    hold(&mut scene, 0, 2, &[0, 1, 2, 3], false);
    assert_eq!(
        dukes_now(&GroupView::of(&scene.desired, &scene.observed)),
        4
    );
    for duke in 0..4 {
        hold(&mut scene, duke, 2, &[0, 1, 2, 3], true);
    }
    assert_eq!(
        dukes_now(&GroupView::of(&scene.desired, &scene.observed)),
        3
    );
}

#[test]
fn two_lists_of_data_nodes_with_one_number_are_replaced_by_the_next() {
    let mut scene = Scene::settled(3, 3);
    scene.report(1).nodes.pop();
    let all = "10.0.0.1 10.0.0.2 10.0.0.3";
    let step = format!("TellNodes 10.0.1.2 2: {all}");
    assert_eq!(told(&mut scene, "TellNodes"), [step]);
    scene.report(0).nodes_version = 4;
    let step = format!("TellNodes 10.0.1.2 4: {all}");
    assert_eq!(told(&mut scene, "TellNodes"), [step]);
}

#[test]
fn a_new_replica_is_of_record_as_soon_as_it_has_an_address() {
    let mut scene = Scene::settled(3, 3);
    scene.desired.data = 4;
    scene.live(4, "r1", 3);
    let mut new = data_pod(3);
    new.facts.phase = Phase::Pending;
    new.facts.ip = None;
    scene.observed.data.push(new);
    assert_eq!(told(&mut scene, "TellNodes"), [""; 0]);
    scene.pod(3).facts.phase = Phase::Running;
    scene.pod(3).facts.ip = Some(node(3).ip());
    assert_eq!(told(&mut scene, "TellNodes").len(), 3);
}

#[test]
fn a_leaving_replica_is_forgotten_and_a_leaving_master_is_not() {
    let mut scene = Scene::settled(3, 3);
    scene.pod(2).facts.terminating = true;
    assert_eq!(
        told(&mut scene, "TellNodes")[0],
        "TellNodes 10.0.1.1 2: 10.0.0.1 10.0.0.2"
    );
    // Its node says nothing, and it runs on.
    let long_ago = scene.observed.time - SignedDuration::from_secs(60);
    scene.pod(2).facts.gone_by = Some(long_ago);
    assert_eq!(told(&mut scene, "TellNodes"), [""; 0]);
    let mut scene = Scene::settled(3, 3);
    scene.pod(0).facts.terminating = true;
    assert_eq!(told(&mut scene, "TellNodes"), [""; 0]);
}

#[test]
fn a_vanished_master_stays_of_record_until_the_dukes_have_another() {
    let mut scene = Scene::settled(3, 3);
    scene.pod(0).facts.ip = Some(node(9).ip());
    scene.data(0, blank());
    scene.data(1, follower(0, 100));
    assert_eq!(
        told(&mut scene, "TellNodes")[0],
        "TellNodes 10.0.1.1 2: 10.0.0.1 10.0.0.2 10.0.0.3 10.0.0.10"
    );
}

#[test]
fn a_duke_of_an_older_generation_is_brought_to_the_present_one() {
    let mut scene = Scene::settled(3, 3);
    scene.dukes_know(0, 4, 5);
    scene.report(2).generation = 3;
    scene.report(2).version = version(3, 6);
    assert_eq!(scene.steps(), ["TellRoster 10.0.1.3 4.1: 2 of id0 id1 id2"]);
}

#[test]
fn dukes_are_not_scaled_in_while_a_silent_one_counts_as_ready() {
    let mut scene = Scene::settled(3, 3);
    scene.desired.dukes = 1;
    scene.mute_duke(2);
    scene.duke(2).facts.ready = true;
    assert_eq!(
        dukes_now(&GroupView::of(&scene.desired, &scene.observed)),
        3
    );
    scene.duke(2).facts.ready = false;
    assert_eq!(
        dukes_now(&GroupView::of(&scene.desired, &scene.observed)),
        2
    );
}

/// Two that remember could not tell two more, and would be no majority of the five.
#[test]
fn no_more_dukes_are_listed_while_one_is_silent() {
    let mut scene = Scene::settled(3, 3);
    scene.desired.dukes = 5;
    scene.observed.dukes.extend([duke_pod(3), duke_pod(4)]);
    scene.mute_duke(2);
    assert_eq!(told(&mut scene, "TellRoster"), [""; 0]);
}

#[test]
fn dukes_that_no_node_has_room_for_change_neither_the_quorum_nor_a_replacement() {
    let mut scene = Scene::settled(3, 3);
    (scene.desired.dukes, scene.desired.master.quorum) = (5, Some(4));
    assert_eq!(told(&mut scene, "TellRoster"), [""; 0]);
    scene.observed.dukes.remove(2);
    scene.observed.dukes.push(duke_pod(3));
    let steps = told(&mut scene, "TellRoster");
    assert_eq!(steps[0], "TellRoster 10.0.1.1 1.2: 2 of id0 id1 id3");
}
