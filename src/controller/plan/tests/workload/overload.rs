//! Limits on clients, full disks, and reads without replicas.

use super::*;
use crate::{controller::plan::master::roles, redis_client::node::Unwritten};

const CLIENTS: &str = "maxmemory-clients";

fn limited() -> Scene {
    let mut scene = managed();
    request(&mut scene).clients_percent = Some(12);
    reconcile(&mut scene);
    scene
}

#[test]
fn a_new_group_starts_with_limits_on_clients() {
    let mut scene = Scene::fresh(3, 3);
    scene.observed.data.clear();
    request(&mut scene).limit = Some(128 * MIB);
    let text = sizing(&mut scene)
        .applied_to(scene.desired)
        .config
        .file
        .text;
    for line in [
        "maxmemory-clients 15728640",
        "client-output-buffer-limit normal 15728640 0 0",
        "proto-max-bulk-len 31457280",
        "tracking-table-max-keys 15360",
    ] {
        assert!(text.lines().any(|it| it == line), "{line} in {text}");
    }
}

#[test]
fn an_upgrade_limits_no_client_until_the_spec_opts_in() {
    let mut scene = managed();
    assert!(!server(&mut scene, 0).config.contains_key(CLIENTS));
    let (reason, _, phase) = scene.said(ConditionType::MemorySafe);
    assert_eq!((&*reason, phase), ("NoClientLimit", Phase::Ready));

    request(&mut scene).clients_percent = Some(25);
    assert_eq!(setting(&mut scene, CLIENTS), (255 * MIB).to_string());
    assert_eq!(scene.said(ConditionType::MemorySafe).0, "AsWanted");

    // The limits stay without the field, also after a restore of the objects without their status.
    (
        request(&mut scene).clients_percent,
        scene.observed.status.memory,
    ) = (None, None);
    assert_eq!(setting(&mut scene, CLIENTS), (122 * MIB).to_string());
}

#[test]
fn an_upgrade_limits_no_client_of_a_group_whose_pods_are_down() {
    let mut scene = managed();
    scene.observed.data.clear();
    assert!(sizing(&mut scene).lacks_client_limits());
}

#[test]
fn a_limit_that_is_added_later_brings_the_limits_on_clients() {
    let mut scene = inherited();
    request(&mut scene).limit = None;
    for ordinal in 0..3 {
        scene.pod(ordinal).facts.memory_limit = None;
    }
    reconcile(&mut scene);
    assert!(!server(&mut scene, 0).config.contains_key(CLIENTS));
    scene.pod(2).facts.memory_limit = Some(1024 * MIB);
    assert_eq!(setting(&mut scene, CLIENTS), (122 * MIB).to_string());
}

#[test]
fn the_spec_overrides_or_disables_the_limits_on_clients() {
    let changes: [fn(&mut Request); 2] = [
        |request| request.clients_percent = Some(0),
        |request| request.custom = vec![CLIENTS],
    ];
    for change in changes {
        let mut scene = limited();
        change(request(&mut scene));
        assert_eq!(scene.said(ConditionType::MemorySafe).0, "AsWanted");
        let live = sizing(&mut scene).applied_to(scene.desired).config.live;
        assert_eq!(live.into_keys().collect::<Vec<_>>(), ["maxmemory"]);
    }
    let mut scene = limited();
    let all = "normal 0 0 0 pubsub 1 1 1 replica 268435456 67108864 60";
    scene.desired.config.live.insert(BUFFERS.into(), all.into());
    let live = sizing(&mut scene).applied_to(scene.desired).config.live;
    assert_eq!(live[BUFFERS], "normal 127926272 0 0 pubsub 1 1 1");
}

#[test]
fn disconnected_clients_are_reported_for_five_minutes_and_the_group_stays_ready() {
    let mut scene = limited();
    server(&mut scene, 0).usage.disconnected_clients = 3;
    assert_eq!(
        scene.said(ConditionType::MemorySafe).0,
        "ClientsDisconnected"
    );
    scene.wait(Duration::from_mins(5));
    assert_eq!(scene.said(ConditionType::MemorySafe).0, "AsWanted");
    incident(&mut scene, 2, "ClientDisconnected");
    let (_, message, phase) = scene.said(ConditionType::MemorySafe);
    assert!(
        message.starts_with("pipeline-tea-2 disconnected"),
        "{message}"
    );
    assert_eq!(phase, Phase::Ready);
}

#[test]
fn a_full_disk_leads_the_status_and_no_data_loss_is_offered() {
    let mut scene = managed();
    for ordinal in 0..3 {
        server(&mut scene, ordinal).unwritten = Unwritten::Log;
    }
    // Dukes of earlier releases report such a master as down.
    for index in 0..3 {
        let duke = scene.report(index);
        (duke.flags, duke.reason) = (vec!["o_down".into()], "no replica is fit".into());
    }
    scene.plan();
    scene.wait(Duration::from_hours(1));
    let status = scene.plan().status;
    let reason = status.phase_reason.as_deref().unwrap();
    assert!(
        reason.starts_with("ResourcesAvailable: each of pipeline-tea-0,"),
        "{reason}"
    );
    assert_eq!(status.phase, Some(Phase::Degraded));
    assert!(!format!("{status:?}").contains("accept-data-loss"));
}

#[test]
fn a_disk_without_room_for_a_second_copy_raises_a_warning() {
    // The volume, its free space and the data, in MiB.
    for (medium, total, available, data, expected) in [
        ("PVC", 1024, 900, 500, "AsWanted"),
        ("PVC", 1024, 400, 700, "DiskLow"),
        ("PVC", 1024, 90, 10, "DiskLow"),
        ("PVC", 100_000, 2000, 10, "AsWanted"),
        ("PVC", 100_000, 2000, 3000, "DiskLow"),
        ("Memory", 100_000, 2000, 10, "AsWanted"),
        // The kubelet evicts at 15,000.
        ("node", 100_000, 15_500, 10, "DiskLow"),
        ("node", 100_000, 17_000, 10, "AsWanted"),
        ("node", 100_000, 17_000, 3000, "DiskLow"),
    ] {
        let mut scene = Scene::settled(3, 3);
        scene.pod(1).facts.claim = (medium == "PVC").then(|| "data".to_owned());
        if medium == "Memory" {
            request(&mut scene).files = total * MIB;
        }
        server(&mut scene, 1).usage.dataset = data * MIB;
        let disk = json!({ "availableBytes": available * MIB, "totalBytes": total * MIB });
        let page = serde_json::from_value(json!({ "incidents": [], "disk": disk })).unwrap();
        let (pod, at) = (scene.pod(1).clone(), scene.observed.at);
        scene
            .state
            .observations
            .incidents
            .record(&pod, Some(page), at);
        let (reason, _, phase) = scene.said(ConditionType::ResourcesAvailable);
        assert_eq!(
            (&*reason, phase),
            (expected, Phase::Ready),
            "{available} of {total}"
        );
    }
}

#[test]
fn reads_go_to_the_master_only_while_no_replica_serves_them() {
    let falls_back =
        |scene: &Scene| roles::reads_from_master(&GroupView::of(&scene.desired, &scene.observed));
    assert!(falls_back(&Scene::settled(1, 1)));
    let mut scene = Scene::settled(3, 3);
    scene.pod(1).facts.ready = false;
    assert!(!falls_back(&scene));
    scene.pod(2).facts.role = Some("out-of-sync".to_owned());
    assert!(falls_back(&scene));
    scene.pod(0).facts.ready = false;
    assert!(!falls_back(&scene));
}

fn resolved(data: &serde_json::Value) -> Request {
    let spec = Decode::decode_value(&json!({ "pipeline": data })).unwrap();
    Request::of(
        &resolve(&Pipeline::new("tea", spec), &Defaults::default())
            .unwrap()
            .data,
    )
}

#[test]
fn limiting_clients_does_not_opt_in_to_maxmemory() {
    assert!(resolved(&json!({ "memory": {} })).sets_share());
    assert!(!resolved(&json!({ "memory": { "clientsPercent": 12 } })).sets_share());
}

#[test]
fn data_near_the_size_limit_of_an_empty_dir_raises_a_warning() {
    let mut scene = Scene::settled(3, 3);
    *request(&mut scene) =
        resolved(&json!({ "storage": { "emptyDir": { "sizeLimit": "100Mi" } } }));
    for (data, expected) in [(40, "AsWanted"), (60, "DiskLow")] {
        server(&mut scene, 0).usage.dataset = data * MIB;
        assert_eq!(scene.said(ConditionType::ResourcesAvailable).0, expected);
    }
}

#[test]
fn no_data_loss_is_offered_while_the_last_copy_is_being_saved() {
    let mut scene = Scene::settled(3, 3);
    scene.crash(0);
    for index in 0..3 {
        let duke = scene.report(index);
        (duke.flags, duke.reason) = (vec!["o_down".into()], "a replica is saving".into());
    }
    for (progress, expected) in [(Some(40), "FailingOver"), (None, "NeedsDecision")] {
        server(&mut scene, 1).usage.fork_percent = progress;
        scene.plan();
        scene.wait(Duration::from_hours(1));
        assert_eq!(scene.said(ConditionType::MasterAvailable).0, expected);
    }
}

#[test]
fn a_server_below_its_limits_recovers_half_a_minute_after_the_last_refusal() {
    let mut scene = managed();
    server(&mut scene, 0).usage.max_connections = 100;
    for (seconds, used, refused, connections, expected) in [
        (0, 512, 1, 0, "MemoryFull"),
        (20, 476, 2, 0, "MemoryFull"),
        (20, 476, 2, 0, "MemoryFull"),
        (10, 476, 2, 0, "MemoryLow"),
        (5, 476, 2, 100, "ConnectionsExhausted"),
        (20, 476, 2, 93, "ConnectionsExhausted"),
        (10, 476, 2, 93, "MemoryLow"),
    ] {
        scene.wait(Duration::from_secs(seconds));
        let usage = &mut server(&mut scene, 0).usage;
        (usage.counted, usage.refused_writes, usage.connections) =
            (used * MIB, refused, connections);
        reconcile(&mut scene);
        let (reason, ..) = scene.said(ConditionType::ResourcesAvailable);
        assert_eq!(reason, expected, "{seconds} {used} {connections}");
    }
}

#[test]
fn a_store_is_warned_before_it_is_full_and_a_cache_is_not() {
    let mut scene = managed();
    // Of 512 MiB, 85% are 435.2 and 80% are 409.6.
    for (used, policy, expected) in [
        (435, "noeviction", "AsWanted"),
        (436, "noeviction", "MemoryLow"),
        (410, "noeviction", "MemoryLow"),
        (409, "noeviction", "AsWanted"),
        (435, "noeviction", "AsWanted"),
        (490, "allkeys-lru", "AsWanted"),
        (490, "volatile-lru", "AsWanted"),
    ] {
        let usage = &mut server(&mut scene, 0).usage;
        (usage.counted, usage.policy) = (used * MIB, policy.into());
        reconcile(&mut scene);
        let (reason, _, phase) = scene.said(ConditionType::ResourcesAvailable);
        assert_eq!(
            (&*reason, phase),
            (expected, Phase::Ready),
            "{used} {policy}"
        );
    }
}

#[test]
fn the_status_stays_the_same_while_memory_is_low() {
    let mut scene = managed();
    server(&mut scene, 0).usage.counted = 440 * MIB;
    reconcile(&mut scene);
    for used in [480, 415] {
        server(&mut scene, 0).usage.counted = used * MIB;
        assert_eq!(scene.plan().status, scene.observed.status, "{used}");
    }
}

#[test]
fn memory_is_low_only_when_it_cannot_grow() {
    for (bound, expected) in [("2Gi", "AsWanted"), ("1Gi", "MemoryLow")] {
        let mut scene = managed();
        let maintenance = json!({ "growTo": { "memory": bound } });
        scene.desired.maintenance.spec = Some(serde_json::from_value(maintenance).unwrap());
        server(&mut scene, 0).usage.counted = 440 * MIB;
        assert_eq!(scene.said(ConditionType::ResourcesAvailable).0, expected);
    }
}

#[test]
fn a_failed_write_is_quoted_while_its_error_is_recent() {
    for (kind, advises_space) in [("DiskFull", true), ("WriteFailed", false)] {
        let mut scene = managed();
        server(&mut scene, 1).unwritten = Unwritten::Log;
        incident(&mut scene, 1, kind);
        let (_, message, _) = scene.said(ConditionType::ResourcesAvailable);
        assert!(message.contains(&format!("detail of {kind}")), "{message}");
        assert_eq!(message.contains("free space"), advises_space, "{message}");
        scene.wait(Duration::from_mins(5));
        let (_, message, _) = scene.said(ConditionType::ResourcesAvailable);
        assert!(message.contains("Its log has the error"), "{message}");
    }
}

#[test]
fn an_incident_from_before_the_failing_syncs_is_not_their_cause() {
    let mut scene = managed();
    incident(&mut scene, 2, "DiskFull");
    scene.wait(Duration::from_mins(1));
    scene.data(2, syncing(0));
    reconcile(&mut scene);
    server(&mut scene, 0).usage.full_syncs = 9;
    let (reason, message, _) = scene.said(ConditionType::ReplicasInSync);
    assert_eq!(reason, "SyncFailing");
    assert!(!message.contains("no space"), "{message}");
}
