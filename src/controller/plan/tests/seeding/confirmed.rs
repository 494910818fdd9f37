//! Who may go on with a group whose clients had writes confirmed.

use super::{
    super::scene::{Scene, blank, master, node, orphan, restarted},
    dukes_refuse,
    evidence::{claim, forgotten},
    outcome, recorded_seed,
    volumes::{noted, snapshot},
};
use crate::{
    api::Durability,
    controller::plan::{
        master::seeding::{PATIENCE, nodes_to_ask},
        step::Cause,
    },
};

#[test]
fn where_writes_were_confirmed_enough_have_to_be_left_that_confirmed_them() {
    use Durability::{Acked, AckedDurable, Bounded};
    let (one, two) = (
        [blank(), orphan(0, 80), blank()],
        [blank(), orphan(0, 80), orphan(0, 95)],
    );
    let log = [restarted("log", 1, 7), blank(), blank()];
    for (durability, said, chosen) in [
        (Bounded, &one, Some(1)),
        (Acked, &one, None),
        (AckedDurable, &one, None),
        (Acked, &two, Some(2)),
        (AckedDurable, &two, Some(2)),
        (Acked, &log, None),
        // Somebody may have been master after it.
        (AckedDurable, &log, None),
    ] {
        let mut scene = forgotten(said.clone());
        scene.desired.master.durability = durability;
        assert_eq!(
            after_patience(&mut scene, chosen),
            Ok(()),
            "{durability:?} {said:?}"
        );
    }
}

#[test]
fn a_process_that_was_never_seen_is_no_witness() {
    let mut next = orphan(0, 80);
    next.run_id = "next".to_owned();
    let mut scene = forgotten([blank(), next, orphan(0, 95)]);
    scene.desired.master.durability = Durability::Acked;
    assert_eq!(after_patience(&mut scene, None), Ok(()));
}

#[test]
fn a_process_whose_link_was_up_is_no_witness_before_it_has_caught_up() {
    for (caught_up, chosen) in [
        (Some("run"), Some(2)),
        (Some("crashed"), None),
        (None, None),
    ] {
        let mut scene = forgotten([blank(), orphan(0, 80), orphan(0, 95)]);
        scene.desired.master.durability = Durability::Acked;
        scene.observed.status.data_nodes[1].caught_up = caught_up.map(str::to_owned);
        assert_eq!(after_patience(&mut scene, chosen), Ok(()), "{caught_up:?}");
    }
}

#[test]
fn a_process_is_recorded_as_caught_up_on_the_word_of_a_duke_that_knows_the_master() {
    let mut scene = Scene::settled(3, 3);
    scene.desired.master.durability = Durability::Acked;
    let at_rest = scene.plan().requeue;
    scene.observed.status.data_nodes[1].caught_up = Some("crashed".to_owned());
    for duke in 0..3 {
        for node in &mut scene.report(duke).nodes {
            node.caught_up = None;
        }
    }
    let recorded = |scene: &mut Scene| scene.plan().status.data_nodes.remove(1).caught_up;
    assert_eq!(recorded(&mut scene).as_deref(), Some("crashed"));
    assert!(scene.plan().requeue < at_rest);

    // To this one a restarted server is the master still, and so lacks nothing.
    scene.report(2).nodes[1].caught_up = Some("run".to_owned());
    let stale = scene.report(2);
    let known = (stale.master, stale.config_epoch);
    (stale.master, stale.config_epoch) = (Some(node(1)), 0);
    assert_eq!(recorded(&mut scene).as_deref(), Some("crashed"));

    let learnt = scene.report(2);
    (learnt.master, learnt.config_epoch) = known;
    assert_eq!(recorded(&mut scene).as_deref(), Some("run"));
}

/// A group of which the Dukes say that too few are left that confirmed writes; its last master is back with its log.
fn back_with_its_log(durability: Durability, appendfsync: &str) -> Scene {
    let mut scene = Scene::settled(3, 3);
    scene.desired.master.durability = durability;
    let live = ("appendfsync".to_owned(), appendfsync.to_owned());
    scene.desired.config.live.extend([live]);
    let said = [restarted("log", 1, 7), orphan(0, 80), blank()];
    for (ordinal, report) in (0..).zip(said) {
        scene.data(ordinal, report);
    }
    scene.pod(0).lineage = noted("master log a");
    dukes_refuse(&mut scene, "too few data nodes are left");
    scene
}

#[test]
fn a_replica_that_is_no_witness_may_still_have_more_than_a_log() {
    let mut scene = back_with_its_log(Durability::AckedDurable, "everysec");
    let mut next = orphan(0, 80);
    next.run_id = "next".to_owned();
    scene.data(1, next);
    assert_eq!(after_patience(&mut scene, None), Ok(()));
}

#[test]
fn a_log_of_all_confirmed_writes_goes_on_while_the_dukes_remember_whose_it_is() {
    use Durability::{Acked, AckedDurable};
    for (durability, appendfsync, forgetful, chosen) in [
        (AckedDurable, "always", None, Some(0)),
        (AckedDurable, "always", Some(2), None),
        // The replica may have more.
        (AckedDurable, "everysec", None, None),
        (Acked, "always", None, None),
    ] {
        let mut scene = back_with_its_log(durability, appendfsync);
        if let Some(index) = forgetful {
            scene.mute_duke(index);
        }
        let outcome = after_patience(&mut scene, chosen);
        assert_eq!(
            outcome,
            Ok(()),
            "{durability:?} {appendfsync} {forgetful:?}"
        );
    }
}

#[test]
fn a_class_that_is_raised_in_an_outage_says_nothing_of_the_writes_before() {
    let mut healthy = Scene::settled(3, 3);
    healthy.desired.master.durability = Durability::Acked;
    let mut scene = back_with_its_log(Durability::AckedDurable, "always");
    scene.observed.status.durability = healthy.plan().status.durability;
    assert_eq!(after_patience(&mut scene, None), Ok(()));
}

#[test]
fn a_log_that_was_synced_once_a_second_is_not_made_complete_by_a_later_spec() {
    for (then, chosen) in [("everysec", None), ("always", Some(0))] {
        let (mut healthy, mut report) = (Scene::settled(3, 3), master(100));
        healthy.desired.master.durability = Durability::AckedDurable;
        report
            .config
            .insert("appendfsync".to_owned(), then.to_owned());
        healthy.data(0, report);
        let mut scene = back_with_its_log(Durability::AckedDurable, "always");
        scene.observed.status.append_fsync = healthy.plan().status.append_fsync;
        assert_eq!(after_patience(&mut scene, chosen), Ok(()), "{then}");
    }
}

#[test]
fn what_was_not_read_from_a_log_that_was_kept_has_not_all_confirmed_writes() {
    let mut scene = back_with_its_log(Durability::AckedDurable, "always");
    scene.pod(0).lineage = noted("master snapshots a");
    assert_eq!(after_patience(&mut scene, None), Ok(()));
}

#[test]
fn a_log_that_is_synced_once_a_second_is_complete_when_its_server_was_noted_as_master() {
    for (appendfsync, note, chosen) in [
        ("everysec", "replica log a", None),
        ("everysec", "master log b a", Some(0)),
        ("everysec", "replica log b=95 a", Some(0)),
        ("always", "replica log a", Some(0)),
    ] {
        let mut scene = back_with_its_log(Durability::AckedDurable, appendfsync);
        scene.data(1, blank());
        scene.pod(0).lineage = noted(note);
        let outcome = after_patience(&mut scene, chosen);
        assert_eq!(outcome, Ok(()), "{appendfsync} {note}");
    }
}

#[test]
fn a_log_at_the_remembered_address_does_not_go_on_beside_writes_of_a_later_master() {
    for (note, chosen) in [
        ("master log b a", None),
        ("master log b=100 a:100", Some(0)),
    ] {
        let mut scene = back_with_its_log(Durability::AckedDurable, "always");
        scene.data(1, restarted("newer", 1, 9));
        scene.pod(0).lineage = noted("replica log a=100");
        scene.pod(1).lineage = noted(note);
        assert_eq!(after_patience(&mut scene, chosen), Ok(()), "{note}");
    }
}

#[test]
fn a_seeding_by_a_log_is_not_gone_on_with_by_whoever_is_at_its_address_later() {
    for (ordinal, run_id, goes_on) in [(0, "run", true), (0, "next", false), (2, "next", false)] {
        let mut scene = back_with_its_log(Durability::AckedDurable, "always");
        scene.observed.status = recorded_seed(&scene.plan()).unwrap().clone();
        scene.dukes_forget();
        let mut log = restarted("log", 1, 7);
        run_id.clone_into(&mut log.run_id);
        scene.data(0, blank());
        scene.data(1, blank());
        scene.data(ordinal, log);
        scene.pod(0).facts.ip = Some(node(ordinal).ip());
        scene.pod(ordinal).facts.ip = Some(node(0).ip());
        let steps = scene.steps();
        let promotes = steps.iter().any(|step| step.starts_with("Promote"));
        assert_eq!(promotes, goes_on, "{ordinal} {run_id}: {steps:?}");
    }
}

#[test]
fn the_log_is_that_of_whom_the_dukes_remember_though_the_status_has_not_heard_of_it() {
    let mut scene = back_with_its_log(Durability::AckedDurable, "always");
    scene.data(1, restarted("newer", 1, 9));
    scene.pod(1).lineage = noted("master log b a");
    scene.dukes_know(1, 1, 9);
    dukes_refuse(&mut scene, "too few data nodes are left");
    assert_eq!(after_patience(&mut scene, Some(1)), Ok(()));
    scene.observed.status.had_data = Some(true);
    scene.data(0, blank());
    let steps = scene.plan().steps;
    assert!(!steps.is_empty());
    let is_told = steps.iter().any(|step| step.cause == Cause::DataLoss);
    assert!(
        !is_told,
        "nothing is lost with the one before it: {steps:?}"
    );
}

/// Whether this pod is chosen, or a human is asked because too few confirmed writes; else what happens.
fn after_patience(scene: &mut Scene, chosen: Option<u16>) -> Result<(), String> {
    outcome(scene);
    scene.wait(PATIENCE);
    let told = outcome(scene);
    let (expected, is_there) = chosen.map_or_else(
        || ("too few data ".to_owned(), true),
        |ordinal| (format!("pipeline-tea-{ordinal}"), false),
    );
    let is_so = told.contains(&expected) && told.starts_with("asks: ") == is_there;
    if is_so { Ok(()) } else { Err(told) }
}

#[test]
fn pods_that_were_stopped_in_good_order_have_all_that_they_confirmed() {
    let first = (snapshot("a", 90), "replica snapshots a=90 intact");
    for (second, note, chosen) in [
        (snapshot("a", 95), "master snapshots a=95 intact", Some(1)),
        (restarted("log", 1, 7), "master log a=95 intact", Some(1)),
        (
            snapshot("a", 95),
            "master snapshots a=95 intact run next",
            Some(1),
        ),
        // It had crashed, and was stopped with its link up before it was seen to have caught up.
        (
            snapshot("a", 95),
            "replica snapshots a=95 intact next",
            None,
        ),
        // It had crashed before it was stopped.
        (snapshot("a", 95), "master snapshots a=95", None),
        // It has read something else than it saved.
        (snapshot("a", 93), "master snapshots a=95 intact", None),
        (blank(), "master log a=95 intact", None),
    ] {
        let mut scene = forgotten([first.0.clone(), second, blank()]);
        scene.desired.master.durability = Durability::Acked;
        scene.pod(0).lineage = noted(first.1);
        scene.pod(1).lineage = noted(note);
        assert_eq!(after_patience(&mut scene, chosen), Ok(()), "{note}");
    }
}

#[test]
fn a_copy_of_a_volume_that_was_stopped_in_good_order_has_confirmed_nothing() {
    let mut scene = forgotten([snapshot("a", 90), snapshot("a", 95), blank()]);
    scene.desired.master.durability = Durability::Acked;
    scene.pod(0).lineage = noted("replica snapshots a=90 intact");
    scene.pod(1).lineage = noted("master snapshots a=95 intact");
    scene.pod(0).facts.uid = "another".to_owned();
    assert_eq!(after_patience(&mut scene, None), Ok(()));
}

#[test]
fn the_log_of_a_master_that_crashed_does_not_go_on_by_what_its_replicas_have_saved() {
    let mut scene = forgotten(["x", "y", "z"].map(|stream| restarted(stream, 1, 7)));
    scene.desired.master.durability = Durability::Acked;
    scene.pod(0).lineage = noted("master log a:90");
    scene.pod(1).lineage = noted("replica log a=150 intact");
    scene.pod(2).lineage = noted("replica log a=150 intact");
    assert_eq!(after_patience(&mut scene, None), Ok(()));
}

#[test]
fn pods_that_were_stopped_in_good_order_count_although_the_dukes_remember_and_do_not_count_them() {
    for (note, chosen) in [("a=95 intact", Some(0)), ("a=95", None)] {
        let mut scene = back_with_its_log(Durability::Acked, "everysec");
        scene.data(0, snapshot("a", 95));
        scene.data(1, snapshot("a", 90));
        scene.pod(0).lineage = noted(&format!("master snapshots {note}"));
        scene.pod(1).lineage = noted("replica snapshots a=90 intact");
        assert_eq!(after_patience(&mut scene, chosen), Ok(()), "{note}");
    }
}

#[test]
fn where_a_log_would_decide_the_kubelet_of_the_lost_master_is_asked_and_then_a_person() {
    let mut scene = back_with_its_log(Durability::AckedDurable, "always");
    claim(&mut scene, 0, "kept", false);
    scene.observed.status.data_nodes[0].claim = Some("kept".to_owned());
    let facts = &mut scene.pod(0).facts;
    "another".clone_into(&mut facts.uid);
    (facts.ip, facts.node) = (Some(node(20).ip()), Some("elsewhere".to_owned()));
    assert_eq!(nodes_to_ask(&scene.desired, &scene.observed).len(), 1);
    assert!(outcome(&mut scene).starts_with("waits: "));
    scene.wait(PATIENCE);
    assert!(outcome(&mut scene).starts_with("asks: "));
}

#[test]
fn a_seeding_by_disks_that_reaches_no_duke_is_gone_on_with_however_often_that_fails() {
    for (offsets, chosen) in [([95, 90], 0), ([90, 95], 1)] {
        let mut scene = back_with_its_log(Durability::Acked, "everysec");
        for (ordinal, offset) in (0..).zip(offsets) {
            scene.data(ordinal, snapshot("a", offset));
            scene.pod(ordinal).lineage = noted(&format!("replica snapshots a={offset} intact"));
        }
        scene.observed.status = recorded_seed(&scene.plan()).unwrap().clone();
        let mut promoted = master(95);
        promoted.history = snapshot("a", 95).history;
        scene.data(chosen, promoted);
        for _ in 0..3 {
            let told = format!("SeedDuke 10.0.1.1 {}", node(chosen).ip());
            let steps = scene.steps();
            assert!(steps.iter().any(|it| it.starts_with(&told)), "{steps:?}");
            let plan = scene.plan();
            scene.observed.status = recorded_seed(&plan).unwrap_or(&plan.status).clone();
        }
    }
}
