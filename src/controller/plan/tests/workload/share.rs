//! The data's share of the memory limit, which depends on whether the agents pace writes.

use serde_json::{Value, json};

use super::{ConditionType, MIB, Request, Scene, managed, max_memory, request, server, setting};

/// Lets the agent of each pod report this `pacing`. An agent of an earlier release reports none.
fn report(scene: &mut Scene, pacing: [Value; 3]) {
    for (ordinal, pacing) in (0..).zip(pacing) {
        let page = serde_json::from_value(json!({ "incidents": [], "pacing": pacing }));
        let (pod, at) = (scene.pod(ordinal).clone(), scene.observed.at);
        let incidents = &mut scene.state.observations.incidents;
        incidents.record(&pod, Some(page.unwrap()), at);
    }
}

fn possible(is_possible: Option<bool>) -> Value {
    json!({ "possible": is_possible, "delayedSeconds": 0 })
}

/// A running group of 1 GiB with an AOF and the default share.
fn with_aof() -> Scene {
    let mut scene = managed();
    request(&mut scene).percent = None;
    let config = &mut server(&mut scene, 0).config;
    config.insert("appendonly".into(), "yes".into());
    scene
}

/// The same with agents that all pace.
fn paced() -> Scene {
    let mut scene = with_aof();
    report(&mut scene, [Some(true); 3].map(possible));
    assert_eq!(max_memory(&mut scene), 850);
    scene
}

#[test]
fn the_default_share_rises_with_the_limit_and_is_never_below_half() {
    for (limit, plain, with_gate) in [
        (64, 32, 32),
        (256, 178, 150),
        (512, 402, 346),
        (8192, 6826, 6669),
    ] {
        let sizes = [false, true].map(|has_gate| {
            let request = Request {
                is_paced: true,
                has_gate,
                ..Request::default()
            };
            request.max_memory(limit * MIB).unwrap() / MIB
        });
        assert_eq!(sizes, [plain, with_gate], "{limit} MiB");
    }
}

#[test]
fn a_running_group_gets_the_larger_share_when_all_its_agents_pace() {
    let mut scene = with_aof();
    for (last, expected) in [
        (Value::Null, 512),
        (possible(None), 512),
        (possible(Some(false)), 512),
        (possible(Some(true)), 850),
        // The agent of a new pod has yet to ask its server.
        (possible(None), 850),
    ] {
        report(
            &mut scene,
            [possible(Some(true)), possible(Some(true)), last],
        );
        assert_eq!(max_memory(&mut scene), expected);
    }
    assert_eq!(setting(&mut scene, "repl-backlog-size"), "33554432");
    assert_eq!(scene.steps(), [""; 0]);
}

#[test]
fn an_older_store_without_an_aof_keeps_half_until_its_spec_asks_for_more() {
    type Change = fn(&mut Scene);
    let changes: [(Change, u64); 4] = [
        (|_| {}, 512),
        (|it| request(it).wants_default_share = true, 850),
        (|it| server(it, 0).usage.policy = "allkeys-lru".into(), 850),
        (
            |it| it.desired.status.defaults = serde_json::from_value(json!({})).ok(),
            850,
        ),
    ];
    for (index, (change, expected)) in changes.into_iter().enumerate() {
        let mut scene = managed();
        request(&mut scene).percent = None;
        change(&mut scene);
        report(&mut scene, [Some(true); 3].map(possible));
        assert_eq!(max_memory(&mut scene), expected, "{index}");
    }
}

#[test]
fn a_store_that_already_has_the_larger_share_keeps_it_without_an_aof() {
    let mut scene = paced();
    server(&mut scene, 0).config.remove("appendonly");
    assert_eq!(max_memory(&mut scene), 850);
}

#[test]
fn a_new_group_starts_with_the_larger_share_unless_its_image_hangs_clients() {
    for (image, expected) in [("redis:7.2.17", 850), ("valkey/valkey:9.1.1", 512)] {
        let mut scene = Scene::fresh(3, 3);
        scene.observed.data.clear();
        request(&mut scene).limit = Some(1024 * MIB);
        request(&mut scene).image = image.to_owned();
        let sizes = scene.plan().status.memory.unwrap();
        assert_eq!(sizes.max_memory_bytes, Some(expected << 20), "{image}");
    }
}

#[test]
fn a_server_that_is_not_paced_lowers_the_share_only_if_the_data_fits() {
    for (dataset, policy, expected) in [
        (100, "noeviction", 512),
        (700, "noeviction", 850),
        (700, "allkeys-lru", 850),
    ] {
        let mut scene = paced();
        let usage = &mut server(&mut scene, 0).usage;
        usage.policy = policy.to_owned();
        (usage.dataset, usage.counted) = (dataset * MIB, dataset * MIB);
        report(
            &mut scene,
            [Some(true), Some(true), Some(false)].map(possible),
        );
        assert_eq!(max_memory(&mut scene), expected);
    }
}

#[test]
fn clients_and_one_value_fit_beside_the_larger_share() {
    let mut scene = paced();
    scene.observed.status.memory.as_mut().unwrap().clients_bytes = Some(1);
    for directive in ["maxmemory-clients", "proto-max-bulk-len"] {
        assert_eq!(setting(&mut scene, directive), (87 * MIB).to_string());
    }
}

#[test]
fn the_specs_own_share_wins() {
    let mut scene = paced();
    request(&mut scene).percent = Some(40);
    assert_eq!(max_memory(&mut scene), 409);
}

#[test]
fn the_operator_leaves_a_maxmemory_that_the_agent_has_lowered() {
    for (present, expected) in [(600 * MIB + 1, 600), (600 * MIB, 850), (900 * MIB + 1, 850)] {
        let mut scene = paced();
        let report = server(&mut scene, 0);
        report.usage.max_memory = present;
        report
            .config
            .insert("maxmemory".into(), present.to_string());
        assert_eq!(max_memory(&mut scene), expected);
    }
}

#[test]
fn a_maxmemory_directive_may_take_more_of_the_limit_where_writes_are_paced() {
    for (is_paced, size, is_reported) in [
        (false, 768, false),
        (false, 769, true),
        (true, 870, false),
        (true, 871, true),
    ] {
        let mut scene = managed();
        request(&mut scene).custom = vec!["maxmemory"];
        report(&mut scene, [Some(is_paced); 3].map(possible));
        server(&mut scene, 0).usage.max_memory = size * MIB;
        let (reason, ..) = scene.said(ConditionType::MemorySafe);
        assert_eq!(reason == "NoHeadroom", is_reported, "{is_paced} {size}");
    }
}
