//! Memory limits, replication buffers, failing full syncs and exhausted resources.

use std::time::Duration;

use serde_json::json;

use super::scene::{Scene, follower, syncing};
use crate::{
    api::{ConditionType, Phase, Pipeline, ShardSpec, shard::Shard},
    controller::{
        observe::{Answer, ClaimFacts},
        plan::{
            config::sizing::Sizing,
            input::{backup, sizing::Request, view::GroupView},
            step::{Action, ServerCommand},
        },
        resolve::{Defaults, resolve},
    },
    kubernetes::decode::Decode,
    redis_client::node::{NodeReport, Product},
    render::server_config::Files,
};

mod overload;
mod share;

const MIB: u64 = 1 << 20;
const BUFFERS: &str = "client-output-buffer-limit";
const DELAY: &str = "repl-diskless-sync-delay";

fn server(scene: &mut Scene, ordinal: u16) -> &mut NodeReport {
    let Answer::Given(report) = &mut scene.pod(ordinal).answer else {
        panic!("pod {ordinal} does not answer");
    };
    report
}

fn request(scene: &mut Scene) -> &mut Request {
    scene.desired.config.sizing.get_or_insert_default()
}

/// A group with a limit of 1 GiB that an earlier release created.
fn inherited() -> Scene {
    let mut scene = Scene::settled(3, 3);
    request(&mut scene).limit = Some(1024 * MIB);
    scene.set_files(&Files {
        pods: 3,
        ..Files::default()
    });
    for ordinal in 0..3 {
        scene.pod(ordinal).facts.memory_limit = Some(1024 * MIB);
        let defaults = [
            ("maxmemory", "0"),
            ("repl-backlog-size", "1048576"),
            (BUFFERS, "slave 268435456 67108864 60"),
            (DELAY, "0"),
        ];
        let report = server(&mut scene, ordinal);
        report.config = defaults
            .map(|(key, value)| (key.into(), value.into()))
            .into();
        report.usage.policy = "noeviction".into();
    }
    scene
}

fn managed() -> Scene {
    let mut scene = inherited();
    request(&mut scene).percent = Some(50);
    reconcile(&mut scene);
    scene
}

/// Applies settings, files and status until they settle.
fn reconcile(scene: &mut Scene) {
    for _ in 0..3 {
        scene.write_files();
        let plan = scene.plan();
        scene.observed.status = plan.status;
        for step in plan.steps {
            if let Action::Server(
                node,
                ServerCommand::SetNode {
                    directive, value, ..
                },
            ) = step.action
            {
                let ordinal = scene.observed.data_at(node.ip()).unwrap().ordinal;
                let report = server(scene, ordinal);
                if directive == "maxmemory" {
                    report.usage.max_memory = value.parse().unwrap();
                }
                report.config.insert(directive, value);
            }
        }
    }
}

/// The master's `maxmemory` in MiB after reconciling.
fn max_memory(scene: &mut Scene) -> u64 {
    reconcile(scene);
    server(scene, 0).usage.max_memory / MIB
}

fn setting(scene: &mut Scene, directive: &str) -> String {
    reconcile(scene);
    server(scene, 0).config[directive].clone()
}

fn incident(scene: &mut Scene, ordinal: u16, kind: &str) {
    let detail = format!("detail of {kind}");
    let page = json!({ "incidents": [{ "kind": kind, "ageSeconds": 1, "detail": detail }] });
    let (pod, page) = (scene.pod(ordinal).clone(), serde_json::from_value(page));
    scene
        .state
        .observations
        .incidents
        .record(&pod, Some(page.unwrap()), scene.observed.at);
}

/// Makes all pods outdated, as a changed template does.
fn change_template(scene: &mut Scene) {
    let files = scene.files();
    scene.live(3, "r2", 3);
    scene.set_files(&files);
}

fn sizing(scene: &mut Scene) -> Sizing {
    Sizing::of(
        &GroupView::of(&scene.desired, &scene.observed),
        &mut scene.state.config,
        &scene.state.observations,
    )
}

#[test]
fn a_new_group_starts_with_half_of_its_usable_memory() {
    for (files, expected) in [(0, 512), (256 * MIB, 384), (u64::MAX, 256)] {
        let mut scene = Scene::fresh(3, 3);
        scene.observed.data.clear();
        request(&mut scene).limit = Some(1024 * MIB);
        request(&mut scene).files = files;
        let text = sizing(&mut scene)
            .applied_to(scene.desired)
            .config
            .file
            .text;
        assert!(
            text.ends_with(&format!("maxmemory {}\n", expected * MIB)),
            "{text}"
        );
    }
}

#[test]
fn an_inherited_group_gets_a_warning_until_its_spec_opts_in() {
    let mut scene = inherited();
    assert_eq!(max_memory(&mut scene), 0);
    assert_eq!(setting(&mut scene, "repl-backlog-size"), "1048576");
    let (reason, message, phase) = scene.said(ConditionType::MemorySafe);
    assert_eq!((&*reason, phase), ("NoMaxMemory", Phase::Ready));
    assert!(message.contains("spec.pipeline.memory to {}"), "{message}");

    request(&mut scene).percent = Some(50);
    assert_eq!(max_memory(&mut scene), 512);
    assert_eq!(scene.said(ConditionType::MemorySafe).0, "NoClientLimit");
    assert_eq!(scene.steps(), [""; 0]);
    assert_eq!(scene.plan().status, scene.observed.status);

    // A restore from a backup of the objects has no status.
    (request(&mut scene).percent, scene.observed.status.memory) = (None, None);
    assert!(sizing(&mut scene).derives_max_memory());
}

#[test]
fn directives_of_the_spec_take_precedence() {
    let mut scene = inherited();
    request(&mut scene).percent = Some(50);
    request(&mut scene).custom = vec!["maxmemory", "repl-backlog-size", BUFFERS];
    server(&mut scene, 0).usage.max_memory = 1000 * MIB;
    let before = server(&mut scene, 0).config.clone();
    reconcile(&mut scene);
    assert_eq!(server(&mut scene, 0).config, before);
    assert_eq!(scene.said(ConditionType::MemorySafe).0, "NoHeadroom");
}

#[test]
fn a_limit_for_another_client_class_leaves_the_replica_buffer_to_the_operator() {
    let mut scene = managed();
    let all = "normal 0 0 0 pubsub 1 1 1 replica 268435456 67108864 60";
    scene.desired.config.live.insert(BUFFERS.into(), all.into());
    let desired = sizing(&mut scene).applied_to(scene.desired);
    assert_eq!(desired.config.live[BUFFERS], "normal 0 0 0 pubsub 1 1 1");
}

#[test]
fn an_archive_raises_the_backlog_within_the_memory_budget() {
    for (limit, interval_seconds, expected) in
        [(4096, None, 16), (4096, Some(1), 64), (512, Some(1), 32)]
    {
        let mut scene = managed();
        request(&mut scene).limit = Some(limit * MIB);
        for ordinal in 0..3 {
            scene.pod(ordinal).facts.memory_limit = Some(limit * MIB);
        }
        scene.desired.backup = Some(backup::Request {
            interval_seconds,
            ..backup::Request::default()
        });
        reconcile(&mut scene);
        let backlog = &server(&mut scene, 0).config["repl-backlog-size"];
        assert_eq!(*backlog, (expected * MIB).to_string(), "{limit} MiB");
    }
}

#[test]
fn maxmemory_rises_after_the_limit_and_falls_before_it() {
    let mut scene = managed();
    request(&mut scene).limit = Some(2048 * MIB);
    for ordinal in [2, 1, 0] {
        assert_eq!(max_memory(&mut scene), 512);
        scene.pod(ordinal).facts.memory_limit = Some(2048 * MIB);
    }
    assert_eq!(max_memory(&mut scene), 1024);
    request(&mut scene).limit = Some(256 * MIB);
    assert_eq!(max_memory(&mut scene), 128);
}

#[test]
fn a_limit_below_the_data_replaces_no_pod_until_the_data_fits() {
    for (policy, meanwhile) in [("noeviction", 512), ("allkeys-lru", 128)] {
        let mut scene = managed();
        server(&mut scene, 0).usage.dataset = 300 * MIB;
        server(&mut scene, 0).usage.policy = policy.into();
        request(&mut scene).limit = Some(256 * MIB);
        change_template(&mut scene);
        assert_eq!(max_memory(&mut scene), meanwhile);
        let (reason, _, phase) = scene.said(ConditionType::Updated);
        assert_eq!((&*reason, phase), ("MemoryLimitTooLow", Phase::Degraded));
        assert_eq!(scene.deleted(), [""; 0]);

        server(&mut scene, 0).usage.dataset = 100 * MIB;
        assert_eq!(max_memory(&mut scene), 128);
        assert_eq!(scene.deleted(), ["pipeline-tea-2"]);
    }
}

#[test]
fn opting_in_with_a_higher_limit_costs_no_write_or_key_during_the_update() {
    for policy in ["noeviction", "allkeys-lru"] {
        let mut scene = inherited();
        server(&mut scene, 0).usage.dataset = 800 * MIB;
        server(&mut scene, 0).usage.policy = policy.into();
        request(&mut scene).percent = Some(50);
        request(&mut scene).limit = Some(2048 * MIB);
        for ordinal in [2, 1, 0] {
            assert_eq!(max_memory(&mut scene), 0);
            scene.pod(ordinal).facts.memory_limit = Some(2048 * MIB);
        }
        assert_eq!(max_memory(&mut scene), 1024);
    }
}

#[test]
fn a_cache_recreated_over_its_volumes_is_capped_but_evicts_only_after_an_edit() {
    let mut scene = inherited();
    request(&mut scene).percent = Some(50);
    let claim = ClaimFacts {
        name: "data-pipeline-tea-0".to_owned(),
        uid: "retained".to_owned(),
        inherited: true,
        leaving: false,
        superseded: false,
        volume: crate::controller::observe::VolumeFacts::default(),
    };
    scene.observed.claims.insert(0, claim);
    server(&mut scene, 0).usage.dataset = 700 * MIB;
    server(&mut scene, 0).usage.policy = "allkeys-lru".into();
    assert_eq!(max_memory(&mut scene), 801);
    assert_eq!(scene.said(ConditionType::MemorySafe).0, "NoHeadroom");
    server(&mut scene, 0).usage.dataset = 780 * MIB;
    assert_eq!(max_memory(&mut scene), 801);

    (request(&mut scene).percent, scene.observed.spec_generation) = (Some(25), Some(2));
    assert_eq!(max_memory(&mut scene), 256);
}

#[test]
fn full_syncs_are_tuned_only_where_storage_and_spec_allow_it() {
    let directory = |it| json!({ "storage": { "emptyDir": it } });
    let volume = json!({ "spec": { "resources": { "requests": { "storage": "8Gi" } } } });
    let volume = json!({ "storage": { "persistentVolumeClaim": volume } });
    let custom = json!({ "config": { "repl-diskless-load": "swapdb" } });
    for (limit, mut spec, expected) in [
        ("1Gi", json!({}), [true, true]),
        ("256Mi", json!({}), [false, false]),
        (
            "1Gi",
            directory(json!({ "sizeLimit": "1Gi" })),
            [true, false],
        ),
        (
            "1Gi",
            directory(json!({ "medium": "Memory" })),
            [true, false],
        ),
        ("1Gi", volume, [false, false]),
        ("1Gi", custom, [false, true]),
    ] {
        spec["resources"] = json!({ "limits": { "memory": limit } });
        let parsed = Decode::decode_value(&json!({ "pipeline": spec })).unwrap();
        let mut pipeline = Pipeline::new("tea", parsed);
        pipeline.metadata.namespace = Some("market".to_owned());
        pipeline.metadata.uid = Some("7a1e".to_owned());
        let data = resolve(&pipeline, &Defaults::default()).unwrap().data;
        for (mut scene, expected) in [(managed(), expected), (inherited(), [false; 2])] {
            *request(&mut scene) = Request::of(&data);
            scene.strand(2);
            reconcile(&mut scene);
            let files = scene.files();
            let lines = ["repl-diskless-load on-empty-db", "rdbcompression no"];
            assert_eq!(
                lines.map(|it| files.proven.contains(it)),
                expected,
                "{spec}"
            );
            assert!(files.outdated.is_empty());
        }
    }
}

#[test]
fn a_small_limit_injected_into_one_pod_does_not_shrink_the_master() {
    let mut scene = managed();
    server(&mut scene, 0).usage.dataset = 120 * MIB;
    server(&mut scene, 0).usage.counted = 150 * MIB;
    scene.pod(2).facts.memory_limit = Some(256 * MIB);
    assert_eq!(max_memory(&mut scene), 512);
    assert_eq!(scene.said(ConditionType::MemorySafe).0, "NoHeadroom");
}

#[test]
fn a_blocked_change_stays_blocked_while_no_server_answers() {
    let mut scene = managed();
    server(&mut scene, 0).usage.dataset = 300 * MIB;
    request(&mut scene).limit = Some(256 * MIB);
    reconcile(&mut scene);
    for ordinal in 0..3 {
        scene.mute_data(ordinal);
    }
    let decided = sizing(&mut scene);
    assert!(decided.blocker.is_some());
    assert_eq!(decided.status().unwrap().max_memory_bytes, Some(512 << 20));
    scene.observed.spec_generation = Some(2);
    assert_eq!(sizing(&mut scene).blocker, None);
}

#[test]
fn a_derived_maxmemory_restarts_no_pod_that_is_starting() {
    let mut scene = inherited();
    scene.strand(2);
    request(&mut scene).percent = Some(50);
    reconcile(&mut scene);
    assert!(scene.files().proven.contains("maxmemory"));
    assert!(scene.files().outdated.is_empty());
}

#[test]
fn an_image_that_cannot_read_the_data_replaces_no_pod() {
    for (product, version, image, is_blocked) in [
        (Product::Redis, "8.0.2", "docker.io/library/redis:7.0", true),
        (
            Product::Redis,
            "8.8.0",
            "mirror:5000/redis:8.6.2-alpine",
            true,
        ),
        (Product::Redis, "7.4.1", "valkey/valkey:9.1", true),
        (Product::Valkey, "9.1.0", "redis:8.8", true),
        (Product::Redis, "8.2.1", "redis:8.0", false),
        (Product::Redis, "7.2.16", "valkey/valkey:9", false),
        (Product::Redis, "8.8.0", "redis:8", false),
        (Product::Redis, "8.8.0", "team/redis:1.4", false),
        (Product::Redis, "8.8.0", "redis@sha256:7", false),
    ] {
        let mut scene = managed();
        scene.pod(0).facts.image = Some("present".into());
        server(&mut scene, 0).product = product;
        server(&mut scene, 0).version = version.into();
        request(&mut scene).image = image.into();
        change_template(&mut scene);
        let is_reported = scene.said(ConditionType::Updated).0 == "IncompatibleImage";
        assert_eq!(
            [is_reported, scene.deleted().is_empty()],
            [is_blocked; 2],
            "{image}"
        );
    }
}

#[test]
fn a_change_from_redis_8_to_valkey_points_to_a_standby_of_the_same_kind() {
    for (is_shard, kind, field) in [
        (false, "new Pipeline", "(spec.standby)"),
        (true, "new ShardedPipeline", "(spec.template.standby)"),
    ] {
        let mut scene = managed();
        scene.pod(0).facts.image = Some("present".into());
        server(&mut scene, 0).product = Product::Redis;
        server(&mut scene, 0).version = "8.8.0".into();
        request(&mut scene).image = "valkey/valkey:9.1".into();
        change_template(&mut scene);
        let spec = ShardSpec::default();
        scene.desired.shard = is_shard.then_some(Shard { spec });
        let (_, message, _) = scene.said(ConditionType::Updated);
        assert!(
            message.contains(kind) && message.contains(field),
            "{message}"
        );
    }
}

#[test]
fn the_backlog_follows_the_write_rate_and_the_buffer_an_overrun() {
    let mut scene = managed();
    scene.wait(Duration::from_secs(5));
    server(&mut scene, 0).offset += 5 * MIB;
    assert_eq!(setting(&mut scene, "repl-backlog-size"), "67108864");
    assert_eq!(setting(&mut scene, BUFFERS), "replica 268435456 0 0");
    incident(&mut scene, 0, "OutputBufferOverrun");
    assert_eq!(setting(&mut scene, BUFFERS), "replica 536870912 0 0");
}

#[test]
fn failing_syncs_back_off_and_name_their_cause_until_one_succeeds() {
    for (ordinal, kind, named) in [
        (0, "OutputBufferOverrun", "overflow"),
        (0, "ForkStopped", "out of memory"),
        (2, "DiskFull", "no space"),
        (2, "UnreadableFormat", "RDB format"),
        (2, "SyncFailed", "detail of SyncFailed"),
        (2, "SomethingNew", "check its log"),
    ] {
        let mut scene = managed();
        scene.data(2, syncing(0));
        incident(&mut scene, ordinal, kind);
        for (syncs, delay) in [(0, "0"), (2, "0"), (3, "10"), (4, "20"), (90, "60")] {
            server(&mut scene, 0).usage.full_syncs = syncs;
            assert_eq!(setting(&mut scene, DELAY), delay);
        }
        let (reason, message, phase) = scene.said(ConditionType::ReplicasInSync);
        assert_eq!((&*reason, phase), ("SyncFailing", Phase::Degraded));
        assert!(message.contains(named), "{message}");

        scene.data(2, follower(0, 100));
        scene.wait(Duration::from_secs(10));
        assert_eq!(setting(&mut scene, DELAY), "0");
        assert_eq!(scene.observed.status.phase, Some(Phase::Ready));
    }
}

#[test]
fn a_changed_spec_ends_the_back_off() {
    let mut scene = managed();
    scene.data(2, syncing(0));
    reconcile(&mut scene);
    server(&mut scene, 0).usage.full_syncs = 9;
    assert_eq!(setting(&mut scene, DELAY), "60");
    scene.observed.spec_generation = Some(2);
    assert_eq!(setting(&mut scene, DELAY), "0");
}

#[test]
fn a_deleted_pod_that_is_killed_while_saving_is_not_stuck() {
    let mut scene = managed();
    scene.crash(2);
    assert_eq!(scene.said(ConditionType::Updated).0, "PodsStuck");
    scene.pod(2).facts.terminating = true;
    assert_ne!(scene.said(ConditionType::Updated).0, "PodsStuck");
}

#[test]
fn a_running_sync_shows_its_progress() {
    let mut scene = managed();
    scene.data(2, syncing(0));
    server(&mut scene, 0).usage.fork_percent = Some(47);
    for loads_from_socket in [false, true] {
        server(&mut scene, 2).loading = loads_from_socket;
        let sync = scene.plan().status.nodes.remove(2).sync.unwrap();
        assert_eq!((&*sync.stage, sync.percent), ("Transferring", Some(40)));
    }
}

#[test]
fn a_full_master_is_degraded_until_it_has_room_again() {
    let mut scene = managed();
    for (used, policy, expected) in [
        (490, "noeviction", Phase::Ready),
        (512, "allkeys-lru", Phase::Ready),
        (512, "noeviction", Phase::Degraded),
        (490, "noeviction", Phase::Degraded),
        (400, "noeviction", Phase::Ready),
    ] {
        server(&mut scene, 0).usage.counted = used * MIB;
        server(&mut scene, 0).usage.policy = policy.into();
        reconcile(&mut scene);
        assert_eq!(
            scene.observed.status.phase,
            Some(expected),
            "{used} {policy}"
        );
    }
    server(&mut scene, 0).usage.connections = 100;
    server(&mut scene, 0).usage.max_connections = 100;
    let (reason, _, phase) = scene.said(ConditionType::ResourcesAvailable);
    assert_eq!((&*reason, phase), ("ConnectionsExhausted", Phase::Degraded));
}

#[test]
fn a_memory_kill_is_shown_for_an_hour_under_both_cgroup_versions() {
    let (mut v1, mut v2) = (managed(), managed());
    incident(&mut v1, 1, "OutOfMemory");
    v2.pod(1).facts.oom_killed_at = Some(v2.observed.time);
    for mut scene in [v1, v2] {
        request(&mut scene).clients_percent = Some(12);
        assert_eq!(scene.said(ConditionType::MemorySafe).0, "OOMKilled");
        scene.wait(Duration::from_hours(1));
        scene.observed.time += Duration::from_hours(1);
        assert_eq!(scene.said(ConditionType::MemorySafe).0, "AsWanted");
    }
}

#[test]
fn one_tag_with_two_versions_is_reported_and_skipped_commands_degrade() {
    let mut scene = managed();
    for (ordinal, version) in [(0, "8.8.0"), (1, "8.8.0"), (2, "8.0.2")] {
        scene.pod(ordinal).facts.image = Some("redis:8".into());
        server(&mut scene, ordinal).version = version.into();
    }
    let (reason, _, phase) = scene.said(ConditionType::ImageSupported);
    assert_eq!((&*reason, phase), ("MixedVersions", Phase::Ready));
    server(&mut scene, 2).usage.replication_errors = 1;
    let (reason, _, phase) = scene.said(ConditionType::ReplicasInSync);
    assert_eq!((&*reason, phase), ("Diverged", Phase::Degraded));
}
