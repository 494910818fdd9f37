//! When a group is given a master, and by which steps. Whose data goes on is in `evidence`, who may still be
//! master out of sight in `absence`, what a human may order in `order`.

use super::scene::{
    Scene, blank, duke, follower, last_master, master, member, newcomer, node, orphan, restarted,
    version,
};
use crate::{
    api::{ConditionStatus, ConditionType, PipelineStatus, Reason, Verdict, condition},
    controller::{
        observe::{Answer, MainContainer},
        plan::{
            Plan,
            input::view::GroupView,
            step::{Action, ApiRequest, ServerCommand},
        },
    },
    redis_client::node::{Expected, NodeReport},
};

mod absence;
mod advice;
mod awaited;
mod confirmed;
mod data_loss;
mod deposed;
mod disasters;
mod equal_copies;
mod evidence;
mod retained;
mod rollback;
mod volumes;

const FRESH: [&str; 8] = [
    "RecordSeed pipeline-tea-0 generation 1 epoch 1",
    "Promote 10.0.0.1",
    "TellNodes 10.0.1.1 1: 10.0.0.1 10.0.0.2 10.0.0.3",
    "TellNodes 10.0.1.2 1: 10.0.0.1 10.0.0.2 10.0.0.3",
    "TellNodes 10.0.1.3 1: 10.0.0.1 10.0.0.2 10.0.0.3",
    "SeedDuke 10.0.1.1 10.0.0.1 generation 1 epoch 1",
    "SeedDuke 10.0.1.2 10.0.0.1 generation 1 epoch 1",
    "SeedDuke 10.0.1.3 10.0.0.1 generation 1 epoch 1",
];

/// What comes of a missing master, in a line: the pod that is chosen, or `waits:`, `asks:` with the
/// sentence of the status.
fn outcome(scene: &mut Scene) -> String {
    let plan = scene.plan();
    if let Some(status) = recorded_seed(&plan) {
        return status.last_master.clone().unwrap_or_default().pod;
    }
    let kind = ConditionType::MasterAvailable.as_str();
    let mut conditions = plan.status.conditions.into_iter();
    let known = conditions.find(|known| known.type_ == kind).unwrap();
    let word = match known.reason.as_str() {
        "NoMaster" => "waits",
        "NeedsDecision" => "asks",
        other => other,
    };
    format!("{word}: {}", known.message)
}

/// The status that a plan begins a seeding with.
fn recorded_seed(plan: &Plan) -> Option<&PipelineStatus> {
    plan.steps.iter().find_map(|step| {
        if let Action::Api(ApiRequest::RecordSeed { status, .. }) = &step.action {
            Some(&**status)
        } else {
            None
        }
    })
}

/// The Dukes find the master lost, and say that nobody may take its place.
fn dukes_refuse(scene: &mut Scene, why: &str) {
    for index in 0..3 {
        let report = scene.report(index);
        report.flags = vec!["o_down".to_owned()];
        why.clone_into(&mut report.reason);
    }
}

/// A server that was just started and has read its append-only file: it begins a history of its own.
fn appended(ordinal: u16, keys: u64) -> NodeReport {
    restarted(&format!("begun-by-{ordinal}"), 1, keys)
}

#[test]
fn a_fresh_group_is_seeded_with_any_pod_that_answers() {
    assert_eq!(Scene::fresh(3, 3).steps(), FRESH);
}

#[test]
fn a_fresh_group_does_not_wait_for_the_last_pod() {
    let mut scene = Scene::fresh(3, 3);
    scene.mute_data(0);
    scene.observed.dukes.remove(2);
    assert_eq!(outcome(&mut scene), "pipeline-tea-1");
}

#[test]
fn nobody_is_chosen_before_a_majority_of_dukes_could_remember_it() {
    let mut scene = Scene::fresh(3, 3);
    scene.observed.dukes.truncate(1);
    assert_eq!(scene.steps(), [""; 0]);
    assert_eq!(
        outcome(&mut scene),
        "waits: 1 of the required 2 Dukes respond"
    );
}

/// A wrong image or node takes all Dukes. After it was mended the first one that runs is not Ready alone, and would be waited
/// for.
#[test]
fn dukes_that_were_all_lost_are_replaced_at_once() {
    let mut scene = Scene::settled(3, 3);
    let cannot = |scene: &Scene| GroupView::of(&scene.desired, &scene.observed).cannot_be_seeded();
    scene.dukes_forget();
    assert!(!cannot(&scene), "they can be seeded");
    for index in [1, 2] {
        scene.mute_duke(index);
    }
    assert!(!cannot(&scene), "they ran, and may be voting");
    for index in [1, 2] {
        scene.duke(index).facts.main = MainContainer::NeverRan;
    }
    assert!(cannot(&scene));
    for index in [1, 2] {
        scene.duke(index).facts.main = MainContainer::Stopped;
        assert!(!cannot(&scene), "they may come back");
    }
    for index in [1, 2] {
        scene.duke(index).facts.trouble = Some("terminated with exit code 1".to_owned());
    }
    assert!(cannot(&scene));
    scene.report(0).memory = true;
    assert!(!cannot(&scene));
}

#[test]
fn dukes_that_run_but_do_not_answer_may_be_voting() {
    let mut scene = Scene::settled(3, 3);
    scene.dukes_forget();
    scene.mute_duke(0);
    scene.mute_duke(1);
    assert!(
        scene
            .steps()
            .iter()
            .all(|step| !step.starts_with("RecordSeed"))
    );
}

#[test]
fn a_duke_that_does_not_start_and_never_was_a_member_is_not_voting() {
    // One remembers, and the two others were replaced.
    let is_seeded = |change: fn(&mut Scene)| {
        let mut scene = Scene::settled(3, 3);
        scene.duke(1).answer = Answer::Given(newcomer(7));
        scene.mute_duke(2);
        let facts = &mut scene.duke(2).facts;
        (facts.ip, facts.main) = (Some(duke(8).ip()), MainContainer::Stopped);
        facts.trouble = Some("terminated with exit code 1".to_owned());
        change(&mut scene);
        recorded_seed(&scene.plan()).is_some()
    };
    assert!(is_seeded(|_| {}));
    assert!(!is_seeded(
        |scene| scene.duke(2).facts.ip = Some(duke(2).ip())
    ));
    assert!(!is_seeded(
        |scene| scene.duke(2).facts.main = MainContainer::Running
    ));
    assert!(!is_seeded(|scene| scene.duke(2).facts.trouble = None));
    assert!(!is_seeded(
        |scene| scene.report(0).former = Some((version(1, 0), vec![member(8)]))
    ));
}

#[test]
fn a_master_that_serves_stays_when_all_dukes_are_replaced() {
    let mut scene = Scene::settled(3, 3);
    scene.dukes_forget();
    let steps = scene.steps();
    assert_eq!(steps[0], "RecordSeed pipeline-tea-0 generation 2 epoch 6");
    assert!(
        steps.iter().all(|step| !step.starts_with("Promote")),
        "{steps:?}"
    );
}

#[test]
fn the_followed_master_wins_over_a_lonely_one() {
    let mut scene = Scene::settled(4, 3);
    scene.data(0, master(500));
    for ordinal in [2, 3] {
        scene.data(ordinal, follower(1, 90));
    }
    scene.data(1, master(100));
    scene.dukes_forget();
    assert_eq!(outcome(&mut scene), "pipeline-tea-1");
}

#[test]
fn dukes_that_remember_a_vanished_master_are_told_where_it_is_now() {
    let mut scene = Scene::settled(3, 3);
    for ordinal in 0..3 {
        scene.data(ordinal, appended(ordinal, 50));
    }
    scene.dukes_know(0, 1, 5);
    for ordinal in 0..3 {
        scene.pod(ordinal).facts.ip = Some(node(ordinal + 10).ip());
    }
    let steps = scene.steps();
    assert_eq!(steps[0], "RecordSeed pipeline-tea-0 generation 2 epoch 6");
    assert_eq!(steps[1], "Promote 10.0.0.11");
    // The operator ends before it has told them.
    scene.observed.status = recorded_seed(&scene.plan()).unwrap().clone();
    scene.data(0, master(0));
    dukes_refuse(&mut scene, "nobody may become master");
    let steps = scene.steps();
    let told = "SeedDuke 10.0.1.1 10.0.0.11 generation 2 epoch 6";
    assert!(steps.iter().any(|step| step == told), "{steps:?}");
}

#[test]
fn dukes_that_remember_promote_a_restarted_master_in_place_themselves() {
    let mut scene = Scene::settled(3, 3);
    for ordinal in 0..3 {
        scene.data(ordinal, appended(ordinal, 50));
    }
    scene.dukes_know(0, 1, 5);
    assert!(
        scene
            .steps()
            .iter()
            .all(|step| !step.starts_with("RecordSeed"))
    );
}

#[test]
fn as_long_as_a_duke_sees_a_follower_the_dukes_decide() {
    let mut scene = Scene::settled(3, 3);
    scene.data(0, appended(0, 50));
    scene.data(1, orphan(0, 90));
    scene.data(2, orphan(0, 90));
    scene.dukes_know(0, 1, 5);
    scene.pod(0).facts.ip = Some(node(20).ip());
    scene.mute_data(1);
    scene.mute_data(2);
    assert!(
        scene
            .steps()
            .iter()
            .all(|step| !step.starts_with("RecordSeed"))
    );
}

#[test]
fn a_copy_that_never_began_keeps_no_master_out_that_has_moved() {
    let mut scene = Scene::settled(2, 3);
    let mut waiting = NodeReport {
        keys: 0,
        was_in_touch: false,
        ..orphan(0, 1)
    };
    scene.data(0, appended(0, 50));
    scene.data(1, waiting.clone());
    scene.dukes_know(0, 1, 5);
    scene.pod(0).facts.ip = Some(node(20).ip());
    assert_eq!(outcome(&mut scene), "pipeline-tea-0");
    // Who has a place in the stream is for the Dukes to promote, unless they say that they will not.
    waiting.offset = 90;
    scene.data(1, waiting.clone());
    let steps = scene.steps();
    assert!(steps.iter().all(|step| !step.starts_with("RecordSeed")));
    // Its second copy was broken off.
    (waiting.offset, waiting.was_in_touch) = (1, true);
    scene.data(1, waiting);
    dukes_refuse(&mut scene, "nobody may become master");
    assert_eq!(outcome(&mut scene), "pipeline-tea-0");
}

#[test]
fn an_interrupted_seeding_goes_on_with_the_same_generation() {
    let mut scene = Scene::fresh(3, 3);
    assert_eq!(scene.steps(), FRESH);
    let verdict = Verdict {
        kind: ConditionType::MasterAvailable,
        truth: ConditionStatus::False,
        reason: Reason::Seeding,
        message: String::new(),
    };
    scene.observed.status.seed_generation = Some(1);
    scene.observed.status.epoch = Some(1);
    scene.observed.status.last_master = Some(last_master(0));
    let now = scene.observed.time;
    condition::merge(
        &mut scene.observed.status.conditions,
        &[verdict],
        Some(1),
        now,
    );
    assert_eq!(scene.steps(), FRESH[1..]);
    scene.data(0, master(0));
    let steps = scene.steps();
    assert_eq!(steps[0], "LabelPod pipeline-tea-0 master");
    assert_eq!(steps[1..], FRESH[2..]);
    // Some may have been seeded with other Dukes by now: two lists of one generation could elect apart.
    let begun = scene.state.clone();
    scene.state.master.seeding = None;
    let anew = "RecordSeed pipeline-tea-0 generation 2 epoch 2";
    assert_eq!(scene.steps()[1], anew);
    scene.state = begun.clone();
    scene.report(2).id = "id7".to_owned();
    assert_eq!(scene.steps()[1], anew);
    // Somebody else has gone further meanwhile: begin anew, above it.
    scene.state = begun;
    scene.report(2).id = "id2".to_owned();
    scene.report(1).current_epoch = 4;
    assert_eq!(
        scene.steps()[1],
        "RecordSeed pipeline-tea-0 generation 2 epoch 5"
    );
}

#[test]
fn the_order_to_become_master_holds_only_for_what_was_chosen() {
    let mut scene = Scene::settled(3, 3);
    scene.dukes_forget();
    scene.data(0, blank());
    scene.data(1, orphan(0, 80));
    scene.data(2, orphan(0, 95));
    let plan = scene.plan();
    let expected = plan.steps.iter().find_map(|step| {
        if let Action::Server(to, ServerCommand::Promote { expected }) = &step.action
            && *to == node(2)
        {
            Some(expected.clone())
        } else {
            None
        }
    });
    let chosen = Expected {
        run_id: "run".to_owned(),
        history: "lineage".to_owned(),
        offset: 95,
        may_be_linked: false,
    };
    assert_eq!(expected, Some(chosen));
}

#[test]
fn who_was_chosen_is_of_record_before_it_is_master() {
    let mut scene = Scene::fresh(3, 3);
    let plan = scene.plan();
    let status = recorded_seed(&plan).expect("it is seeded");
    assert_eq!(status.data_nodes.len(), 1);
    assert_eq!(status.data_nodes[0].uid, "uid-of-pipeline-tea-0");
    // It fails before anybody else was told: nobody else may be chosen before it is known dead.
    scene.observed.status = status.clone();
    scene.mute_data(0);
    assert!(outcome(&mut scene).starts_with("waits: pipeline-tea-0 was the last master"));
}

#[test]
fn a_pod_that_has_come_to_the_masters_address_is_not_the_master() {
    let mut scene = Scene::settled(3, 3);
    for (ordinal, address) in [(0, 1), (1, 0), (2, 2)] {
        scene.pod(ordinal).facts.ip = Some(node(address).ip());
        scene.data(ordinal, appended(ordinal, 40));
    }
    assert_eq!(scene.plan().status.last_master, Some(last_master(0)));
    assert_eq!(outcome(&mut scene), "pipeline-tea-0");
    assert_eq!(
        scene
            .steps()
            .iter()
            .filter(|step| *step == "Promote 10.0.0.2")
            .count(),
        1
    );
}

#[test]
fn nor_is_it_recorded_as_master_by_an_operator_that_missed_the_failover() {
    let mut scene = Scene::settled(3, 3);
    scene.dukes_know(1, 1, 6);
    for (ordinal, address) in [(0, 0), (1, 2), (2, 1)] {
        scene.pod(ordinal).facts.ip = Some(node(address).ip());
        scene.data(
            ordinal,
            restarted("lineage", 40 + u64::from(ordinal == 1), 5),
        );
    }
    assert_eq!(scene.plan().status.last_master, Some(last_master(0)));
    assert_eq!(outcome(&mut scene), "pipeline-tea-1");
}

#[test]
fn a_status_without_its_generation_is_not_that_of_a_new_group() {
    let mut scene = Scene::settled(3, 3);
    scene.dukes_forget();
    scene.observed.status.seed_generation = None;
    assert!(!GroupView::of(&scene.desired, &scene.observed).is_fresh());
    assert_eq!(
        scene.steps()[0],
        "RecordSeed pipeline-tea-0 generation 6 epoch 6"
    );
}

#[test]
fn dukes_that_hold_the_list_of_a_seeding_which_all_have_missed_are_seeded_anew() {
    let mut scene = Scene::settled(3, 3);
    scene.observed.status.seed_generation = Some(2);
    for index in 0..3 {
        scene.report(index).version.generation = 2;
    }
    scene.data(0, blank());
    scene.data(1, orphan(0, 80));
    scene.data(2, orphan(0, 95));
    assert_eq!(outcome(&mut scene), "pipeline-tea-2");
    // One that has not missed it tells the others.
    scene.report(0).generation = 2;
    assert!(recorded_seed(&scene.plan()).is_none());
}
