//! A shard as a standby, and the timers that a standby changes.

use super::*;
use crate::{
    api::{ShardSpec, follow::AWAITS_FENCE, shard::Shard},
    controller::plan::{master::follow::timers, step::ServerCommand},
    redis_client::cluster::{ClusterReport, View},
};

const SLOTS: &str = "0-9";

fn spec(scene: &mut Scene) -> &mut ShardSpec {
    let spec = ShardSpec {
        slots: SLOTS.parse().unwrap(),
        ..ShardSpec::default()
    };
    &mut scene.desired.shard.get_or_insert(Shard { spec }).spec
}

fn link_reports(scene: &mut Scene, mut status: Value, slots: Option<&str>) {
    status["shard"] = json!({ "slots": slots });
    mover_reports(scene, &status);
}

fn surveying(slot_map: &[String]) -> Scene {
    let mut scene = Scene::fresh(3, 0);
    set_standby(&mut scene, Promote::Never);
    spec(&mut scene).surveys_source = true;
    let mut status = link(HISTORY);
    status["slotMap"] = json!(slot_map);
    link_reports(&mut scene, status, None);
    scene
}

fn reported_map(scene: &Scene) -> Value {
    json!(
        scene
            .observed
            .status
            .shard
            .as_ref()
            .unwrap()
            .source_slot_map
    )
}

#[test]
fn a_shard_copies_only_through_a_link_that_has_its_slots() {
    let map = [SLOTS, "10-16383"].map(str::to_owned);
    let mut scene = surveying(&map);
    assert_eq!(next_stage(&mut scene), Stage::Pending);
    assert_eq!(reported_map(&scene), json!(map));
    spec(&mut scene).surveys_source = false;
    assert_eq!(next_stage(&mut scene), Stage::Pending);
    // An older mover ignores the slots.
    mover_reports(&mut scene, &link(HISTORY));
    assert_eq!(next_stage(&mut scene), Stage::Pending);
    link_reports(&mut scene, link(HISTORY), Some(SLOTS));
    assert_eq!(next_stage(&mut scene), Stage::Following);
}

#[test]
fn a_source_with_too_many_masters_is_refused() {
    let map: Vec<String> = (0..33).map(|slot| format!("{slot}")).collect();
    let mut scene = surveying(&map);
    pass(&mut scene);
    assert_eq!(reported_map(&scene), json!([]));
    assert_eq!(reason(&mut scene), degraded("SourceUnavailable"));
}

#[test]
fn a_resharded_source_is_reported_with_the_remedy() {
    let mut scene = standby();
    spec(&mut scene);
    let problem = json!({ "cause": "SourceUnreachable", "message": "moved" });
    let status = json!({ "problem": problem, "isResharded": true });
    link_reports(&mut scene, status, Some(SLOTS));
    let (reason, message, _) = scene.said(ConditionType::Following);
    assert_eq!(reason, "SourceChanged");
    assert!(message.contains("To copy again"), "{message}");
}

#[test]
fn a_shard_waits_for_the_others_and_then_checks_the_fence_again() {
    let mut scene = standby();
    spec(&mut scene);
    set_standby(&mut scene, Promote::WhenFenced);
    let is_ready = |scene: &mut Scene, status: Value| {
        link_reports(scene, status, Some(SLOTS));
        assert_eq!(next_stage(scene), Stage::Following);
        progress(scene).position.is_some()
    };
    assert!(!is_ready(&mut scene, fenced(HISTORY, 100)), "no Dukes run");
    request_promotion(&mut scene, Promote::WhenFenced);
    assert!(is_ready(&mut scene, fenced(HISTORY, 100)));
    assert!(!is_ready(&mut scene, fenced(HISTORY, 101)));

    spec(&mut scene).may_promote = true;
    let mut partial = link(HISTORY);
    partial["partialFence"] = json!("a replica");
    assert!(!is_ready(&mut scene, partial));
    let expected = format!("{AWAITS_FENCE}; a replica");
    assert_eq!(scene.observed.status.waiting_for, [expected]);
    link_reports(&mut scene, fenced(HISTORY, 100), Some(SLOTS));
    assert_eq!(next_stage(&mut scene), Stage::Promoting);
}

/// The value that a server with this directive gets.
fn next_value(scene: &mut Scene, mut report: NodeReport, name: &str, value: &str) -> String {
    report.config.insert(name.to_owned(), value.to_owned());
    scene.data(0, report);
    let steps = timers::steps(&GroupView::of(&scene.desired, &scene.observed));
    let Some(Action::Server(_, ServerCommand::SetNode { value, .. })) =
        steps.first().map(|it| &it.action)
    else {
        return value.to_owned();
    };
    value.clone()
}

#[test]
fn a_standby_expects_the_heartbeat_of_a_default_server_until_its_promotion() {
    let (mut scene, name) = (standby(), "repl-ping-replica-period");
    assert_eq!(next_value(&mut scene, copy(100), name, "1"), "11");
    assert_eq!(next_value(&mut scene, copy(100), name, "5"), "5");
    scene.observed.status.standby = None;
    assert_eq!(next_value(&mut scene, copy(100), name, "11"), "1");
}

#[test]
fn only_the_first_master_of_a_standby_skips_the_rejoin_delay() {
    for (stage, state, before, expected) in [
        (Stage::Promoting, "fail", "15000", "500"),
        (Stage::Promoting, "fail", "500", "500"),
        (Stage::Promoting, "ok", "500", "15000"),
        (Stage::Promoted, "fail", "15000", "15000"),
        (Stage::Promoted, "fail", "500", "15000"),
    ] {
        let (mut scene, mut report) = (standby(), master(100));
        scene.observed.status.standby.as_mut().unwrap().stage = stage;
        report.cluster = Some(ClusterReport {
            view: View::parse("a :1@2 myself,master - 0 0 1 connected 0-9\n").unwrap(),
            state: Some(state.to_owned()),
        });
        let found = next_value(&mut scene, report, timers::NODE_TIMEOUT, before);
        assert_eq!(found, expected, "{stage:?} {state} {before}");
    }
}
