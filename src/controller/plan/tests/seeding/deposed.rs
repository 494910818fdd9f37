//! A server that says it is master although there may have been a later one.

use super::{
    super::scene::{Scene, blank, follower, last_master, master, orphan, restarted},
    appended,
    evidence::{claim, forgotten},
    outcome, recorded_seed,
    volumes::noted,
};
use crate::{
    api::{ConditionType, Durability, condition},
    controller::plan::master::seeding::PATIENCE,
    redis_client::node::NodeReport,
};

/// Pod 0 was cut off, and is back as the master that it was. Pod 1 had taken its place; it and pod 2 have nothing now.
fn deposed() -> Scene {
    let mut scene = forgotten([master(100), blank(), blank()]);
    let status = &mut scene.observed.status;
    status.last_master = Some(last_master(1));
    status.histories.insert(0, "next".to_owned());
    status.data_nodes[0].in_sync = false;
    scene
}

fn of_stream(mut report: NodeReport, id: &str, before: &str) -> NodeReport {
    id.clone_into(&mut report.history.id);
    before.clone_into(&mut report.history.before);
    report
}

/// Whether the seeding says that data is lost.
fn tells_of_loss(scene: &mut Scene) -> bool {
    let plan = scene.plan();
    let status = recorded_seed(&plan).expect("it is seeded");
    condition::holds(&status.conditions, ConditionType::DataLost) == Some(true)
}

#[test]
fn a_deposed_master_waits_for_the_volume_of_its_successor() {
    // A master that is without replicas for an hour gives its stream another name.
    for stream in ["lineage", "renamed"] {
        let mut scene = deposed();
        scene.data(0, of_stream(master(100), stream, ""));
        claim(&mut scene, 1, "volume", true);
        scene.crash(1);
        let said = outcome(&mut scene);
        assert!(said.starts_with("waits: pipeline-tea-1 may hold"), "{said}");
        scene.wait(PATIENCE);
        assert!(outcome(&mut scene).starts_with("asks: pipeline-tea-1 may hold"));
        let mut loading = restarted("next", 150, 0);
        loading.loading = true;
        scene.data(1, loading);
        scene.pod(1).facts.trouble = None;
        let waits = "waits: pipeline-tea-1 is still loading its data";
        assert_eq!(outcome(&mut scene), waits);
    }
}

#[test]
fn a_deposed_master_does_not_stay_beside_data_that_may_be_newer() {
    let successor = of_stream(master(150), "next", "lineage");
    for report in [restarted("next", 150, 9), appended(1, 9), successor] {
        let mut scene = deposed();
        scene.data(1, report);
        scene.data(2, follower(0, 100));
        let said = outcome(&mut scene);
        assert!(said.starts_with("asks: pipeline-tea-0 is master"), "{said}");
    }
}

#[test]
fn a_deposed_master_that_has_all_that_is_left_goes_on_and_the_loss_is_told() {
    // Its successor is back with nothing, or with a snapshot of the time before its promotion.
    for report in [blank(), restarted("lineage", 50, 9)] {
        let mut scene = deposed();
        scene.data(1, report);
        assert_eq!(outcome(&mut scene), "pipeline-tea-0");
        assert!(tells_of_loss(&mut scene));
    }
}

#[test]
fn a_deposed_master_is_no_witness_of_confirmed_writes() {
    let mut scene = deposed();
    scene.desired.master.durability = Durability::Acked;
    let said = outcome(&mut scene);
    assert!(said.starts_with("waits: too few data pods"), "{said}");
}

#[test]
fn a_master_that_nobody_has_replaced_waits_for_nobody() {
    // The one of record, and those of one or two failovers that the status has not heard of.
    for (ordinal, id, before) in [(0, "lineage", ""), (1, "b", "lineage"), (1, "c", "b")] {
        let mut scene = forgotten([blank(), blank(), blank()]);
        scene.desired.master.durability = Durability::Bounded;
        for other in (0..3).filter(|other| *other != ordinal) {
            claim(&mut scene, other, "volume", true);
            scene.crash(other);
        }
        scene.data(ordinal, of_stream(master(100), id, before));
        assert_eq!(outcome(&mut scene), format!("pipeline-tea-{ordinal}"));
        assert!(!tells_of_loss(&mut scene), "{id}");
    }
}

#[test]
fn where_writes_are_confirmed_a_master_that_too_few_follow_waits_for_the_others() {
    let mut scene = forgotten([master(100), blank(), blank()]);
    scene.desired.master.durability = Durability::Acked;
    for other in [1, 2] {
        claim(&mut scene, other, "volume", true);
        scene.crash(other);
    }
    assert!(outcome(&mut scene).starts_with("waits: pipeline-tea-1 may hold"));
    scene.data(1, follower(0, 100));
    assert_eq!(outcome(&mut scene), "pipeline-tea-0");
    for (note, expected) in [
        ("master log next lineage", "asks: pipeline-tea-0 is master"),
        ("replica log lineage", "pipeline-tea-0"),
    ] {
        scene.data(1, appended(1, 9));
        scene.data(2, blank());
        scene.pod(1).lineage = noted(note);
        let said = outcome(&mut scene);
        assert!(said.starts_with(expected), "{note}: {said}");
    }
}

#[test]
fn the_master_of_two_waits_for_nobody_since_nothing_is_confirmed_without_it() {
    let mut scene = Scene::settled(2, 3);
    scene.desired.master.durability = Durability::Acked;
    scene.dukes_forget();
    claim(&mut scene, 1, "volume", true);
    scene.crash(1);
    assert_eq!(outcome(&mut scene), "pipeline-tea-0");
}

#[test]
fn a_master_that_nobody_follows_yet_stays_beside_logs_that_it_is_known_to_go_before() {
    // A seeding has made it, and reached no Duke; or it was moved there, and the former master had followed it.
    for (ordinal, before, other, note) in [
        (0, "begun", 1, "replica log lineage"),
        (1, "lineage", 0, "replica log new lineage"),
    ] {
        let mut scene = forgotten([blank(), blank(), blank()]);
        scene.desired.master.durability = Durability::AckedDurable;
        scene.data(ordinal, of_stream(master(100), "new", before));
        scene.data(other, appended(other, 9));
        scene.pod(other).lineage = noted(note);
        assert_eq!(outcome(&mut scene), format!("pipeline-tea-{ordinal}"));
    }
}

#[test]
fn a_master_by_a_late_order_does_not_stay_beside_writes_that_may_have_been_confirmed() {
    for (offset, expected) in [
        (100, "asks: pipeline-tea-2 is master"),
        (80, "pipeline-tea-2"),
    ] {
        let mut stray = of_stream(master(80), "stray", "lineage");
        stray.history.left = 80;
        let mut scene = forgotten([blank(), orphan(0, offset), stray]);
        scene.desired.master.durability = Durability::Acked;
        let said = outcome(&mut scene);
        assert!(said.starts_with(expected), "{said}");
    }
}

#[test]
fn a_master_that_the_last_one_of_record_follows_waits_for_nobody() {
    let mut scene = deposed();
    scene.data(0, of_stream(master(100), "d", "c"));
    scene.data(1, of_stream(follower(0, 100), "d", "c"));
    claim(&mut scene, 2, "volume", true);
    scene.crash(2);
    assert_eq!(outcome(&mut scene), "pipeline-tea-0");
    assert!(!tells_of_loss(&mut scene));
}
