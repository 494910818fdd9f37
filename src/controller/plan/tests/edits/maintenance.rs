//! Automatic updates in the modelled cluster. Its clock starts at the Unix epoch.

use std::collections::BTreeSet;

use jiff::SignedDuration;
use kube::core::DeserializeGuard;
use pipeline_model::controller::observe::Restart;
use serde_json::{Value, json};

use super::{Edits, heal, outcome, storage, world::World};
use crate::{
    api::{ConditionType, Phase, Pipeline, PipelineSpec, image, maintenance::UpdateStage},
    controller::{report::event, tests::api::merge},
    kubernetes::cache::Cache,
};

pub(super) const PATCH: &str = "docker.io/library/redis:7.2.98";
pub(super) const BROKEN: &str = "docker.io/library/redis:7.2.99@sha256:typo";

/// A healthy group with data and `autoUpdate`.
fn group(patch: &Value) -> World {
    let mut world = World::new();
    world.spec = json!({
        "maintenance": { "autoUpdate": true },
        "pipeline": { "replicas": 3, "storage": storage(1 << 30) }, "duke": { "replicas": 3 },
    });
    edit(&mut world, patch);
    heal(&mut world).unwrap();
    world.cluster.write_data();
    world
}

pub(super) fn edit(world: &mut World, patch: &Value) {
    let mut spec = world.spec.clone();
    merge(&mut spec, patch);
    world.apply(spec);
}

fn stage(world: &World) -> Option<UpdateStage> {
    Some(world.status().maintenance.as_ref()?.update.as_ref()?.stage)
}

/// The condition, as `STATUS REASON: MESSAGE`.
pub(super) fn maintained(world: &World) -> String {
    let found = ConditionType::Maintained.find(&world.status().conditions);
    found.map_or_else(String::new, |it| {
        format!("{} {}: {}", it.status, it.reason, it.message)
    })
}

/// Reconciles until the condition contains `words`, and returns its events.
#[track_caller]
pub(super) fn until(world: &mut World, words: &str) -> Vec<String> {
    let mut events = Vec::new();
    for _ in 0..100 {
        let before = world.status().clone();
        world.tick().unwrap();
        let all = event::of_change(&before, world.status()).into_iter();
        events.extend(all.map(|it| it.reason).filter(|it| it.starts_with("Updat")));
        if maintained(world).contains(words) {
            return events;
        }
    }
    panic!(
        "not {words}: {}\n{}",
        maintained(world),
        world.cluster.trace
    );
}

/// Fails unless the operator writes nothing, also after a restart.
#[track_caller]
pub(super) fn assert_idle(world: &mut World) {
    world.tick().unwrap();
    world.restart_operator();
    for _ in 0..5 {
        assert!(!world.tick().unwrap(), "{}", world.cluster.trace);
    }
}

pub(super) fn pods(world: &World) -> BTreeSet<String> {
    let all = world.cluster.pods.iter();
    all.map(|it| it.facts.uid.clone()).collect()
}

pub(super) fn servers_with(world: &World, image: &str) -> usize {
    let servers = world.cluster.pods.iter().filter(|it| !it.is_duke);
    servers
        .filter(|it| it.spec.containers[1].image.as_deref() == Some(image))
        .count()
}

#[test]
fn every_edit_can_be_taken_back_during_an_automatic_update() {
    let mut edits = Edits::load();
    edits.focuses = std::mem::take(&mut edits.upgrades);
    for seed in (0..24).step_by(2) {
        let (_, trace) = outcome(seed, &edits);
        assert!(
            trace.is_none(),
            "seed {seed}:\n{}",
            trace.unwrap_or_default()
        );
    }
}

#[test]
fn an_update_starts_in_the_window_and_finishes_after_it_under_any_leader() {
    let window = json!({ "schedule": "0 1 * * *", "durationMinutes": 30 });
    let world = &mut group(&json!({ "maintenance": { "window": window } }));
    assert!(maintained(world).starts_with("True AsWanted"));
    let before = pods(world);
    world.upgrade_operator("operator:2", Some(PATCH));
    let events = until(world, "for the window at 1970-01-01T01:00:00Z");
    assert_eq!(events, ["UpdatePending"]);
    assert_idle(world);
    assert_eq!(pods(world), before);

    world.cluster.time = "1970-01-01T01:29:40Z".parse().unwrap();
    assert_eq!(until(world, "is running"), ["Updating"]);
    assert_eq!(pods(world), before, "the status is written first");
    for _ in 0..8 {
        world.restart_operator();
        world.tick().unwrap();
    }
    assert!(until(world, "must stay Ready").is_empty());
    assert!(pods(world).is_disjoint(&before));
    assert_eq!(until(world, "is complete"), ["UpdateCompleted"]);
    world.cluster.time += SignedDuration::from_hours(24);
    assert!(!world.tick().unwrap(), "a window alone changes no status");
    assert_idle(world);

    // The patch release outlasts the section, the operator's offer and a rolling update.
    world.upgrade_operator("operator:2", None);
    let patch = json!({ "maintenance": null, "pipeline": { "config": { "databases": 4 } } });
    edit(world, &patch);
    heal(world).unwrap();
    assert_eq!((servers_with(world, PATCH), stage(world)), (3, None));
    assert!(maintained(world).is_empty() && world.cluster.has_data());
}

#[test]
fn a_broken_patch_release_stops_at_one_replica_and_can_be_taken_back() {
    for is_withdrawn in [true, false] {
        let world = &mut group(&json!({}));
        let before = pods(world);
        world.upgrade_operator(image::DUKE, Some(BROKEN));
        until(world, "False UpdateFailed");
        assert!(maintained(world).contains("pipeline-tea-2 is not ready"));
        assert_idle(world);
        assert_eq!(servers_with(world, BROKEN), 1);

        let mut failed = world.with_decisions(Pipeline::new("first", PipelineSpec::default()));
        failed.metadata.namespace = Some("shop".to_owned());
        let other = &mut group(&json!({}));
        other.upgrade_operator(image::DUKE, Some(BROKEN));
        let cache = Cache::of(vec![DeserializeGuard(Ok(failed))]);
        other.fleet.add(cache);
        until(other, "has failed in Pipeline shop/first");
        assert_idle(other);
        assert_eq!(servers_with(other, BROKEN), 0);

        if is_withdrawn {
            world.upgrade_operator(image::DUKE, None);
        } else {
            edit(world, &json!({ "maintenance": null }));
        }
        heal(world).unwrap();
        assert_eq!(servers_with(world, image::REDIS), 3);
        assert_eq!(before.difference(&pods(world)).count(), 1);
    }
}

#[test]
fn a_broken_operator_image_costs_no_data_pod_and_is_replaced_outside_the_window() {
    let window = json!({ "schedule": "0 0 * * *", "durationMinutes": 30 });
    let world = &mut group(&json!({ "maintenance": { "window": window } }));
    let before = pods(world);
    world.upgrade_operator("operator:typo", None);
    until(world, "False UpdateFailed");
    world.cluster.time += SignedDuration::from_hours(1);
    world.upgrade_operator(image::DUKE, None);
    until(world, "is complete");
    let after = pods(world);
    assert!(before.difference(&after).all(|it| it.starts_with("duke")));
}

#[test]
fn the_crash_of_an_updated_server_holds_the_others_until_its_pod_is_deleted() {
    let world = &mut group(&json!({}));
    world.upgrade_operator(image::DUKE, Some(PATCH));
    until(world, "is running");
    for _ in 0..10 {
        if servers_with(world, PATCH) == 0 {
            world.tick().unwrap();
        }
    }
    let restart = Restart::Done(world.cluster.time);
    world.cluster.pod("pipeline-tea-2").unwrap().facts.restart = Some(restart);
    until(world, "pipeline-tea-2 has restarted");
    assert!(heal(world).unwrap_err().starts_with("stuck"));
    assert_eq!(stage(world), Some(UpdateStage::Failed));
    assert_eq!(world.status().phase, Some(Phase::Degraded));
    assert_eq!(servers_with(world, PATCH), 1);
    world.cluster.remove("pipeline-tea-2");
    until(world, "is complete");
    assert_eq!(servers_with(world, PATCH), 3);
}

#[test]
fn an_interrupted_update_frees_its_slot_and_continues_later() {
    for interruption in [
        json!({ "paused": true }),
        json!({ "hibernated": true }),
        json!({ "maintenance": { "window": { "schedule": "never" } } }),
    ] {
        let world = &mut group(&json!({}));
        let good = world.spec.clone();
        world.upgrade_operator("operator:2", Some(PATCH));
        until(world, "is running");
        edit(world, &interruption);
        for _ in 0..10 {
            world.tick().unwrap();
        }
        world.cluster.time += SignedDuration::from_hours(1);
        assert_idle(world);
        assert_eq!(stage(world), Some(UpdateStage::Suspended), "{interruption}");
        world.apply(good);
        let events = until(world, "is complete");
        assert_eq!(events, ["Updating", "UpdateCompleted"], "{interruption}");
        assert!(servers_with(world, PATCH) == 3 && world.cluster.has_data());
    }
}

#[test]
fn an_obstacle_is_reported_and_costs_no_pod() {
    let window = |schedule: &str| json!({ "maintenance": { "window": { "schedule": schedule } } });
    let supervised = json!({ "pipeline": { "masterUpdateStrategy": "Supervised" } });
    let off = json!({ "maintenance": { "autoUpdate": false } });
    let single = json!({ "pipeline": { "replicas": 1 } });
    for (patch, at_first, after_two_weeks) in [
        (off, "True AsWanted", "True AsWanted"),
        (single, "only data pod", "False UpdateBlocked"),
        (supervised, "needs a switchover", "False UpdateBlocked"),
        (window("0 12 3 * *"), "window at", "False UpdateOverdue"),
        (window("0 12 30 * *"), "window at", "True UpdatePending"),
    ] {
        let world = &mut group(&patch);
        let before = pods(world);
        world.upgrade_operator("operator:2", Some(PATCH));
        until(world, at_first);
        world.cluster.time += SignedDuration::from_hours(14 * 24);
        until(world, after_two_weeks);
        assert_idle(world);
        assert_eq!(world.status().phase, Some(Phase::Ready));
        assert_eq!(pods(world), before, "{patch}");
    }
}
