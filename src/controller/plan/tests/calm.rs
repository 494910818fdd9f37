//! Which groups a large installation may poll rarely.

use serde_json::json;

use super::scene::{Scene, follower, master};
use crate::controller::pacing::is_calm;

/// A settled group whose servers use `counted` of 100 bytes, and whose disks have `available` of 100 bytes.
fn group(counted: u64, available: u64) -> Scene {
    let mut scene = Scene::settled(3, 3);
    for (ordinal, mut report) in (0..).zip([master(100), follower(0, 100), follower(0, 100)]) {
        (report.usage.counted, report.usage.max_memory) = (counted, 100);
        scene.data(ordinal, report);
    }
    let page =
        json!({ "incidents": [], "disk": { "availableBytes": available, "totalBytes": 100 } });
    for pod in &scene.observed.data {
        let page = serde_json::from_value(page.clone()).ok();
        scene
            .state
            .observations
            .incidents
            .record(pod, page, scene.observed.at);
    }
    scene
}

fn calm(scene: &Scene) -> bool {
    is_calm(
        &scene.desired,
        &scene.observed,
        &scene.state.observations.incidents,
    )
}

#[test]
fn a_calm_group_has_half_of_its_memory_and_disk_left() {
    assert!(calm(&group(50, 50)));
    assert!(!calm(&group(51, 50)));
    assert!(!calm(&group(50, 49)));
}

#[test]
fn a_group_is_not_calm_if_only_a_poll_would_notice_its_next_change() {
    let changes: [fn(&mut Scene); 5] = [
        |scene| scene.mute_data(1),
        |scene| scene.mute_duke(1),
        |scene| scene.desired.dukes = 0,
        |scene| scene.observed.status.had_data = Some(false),
        |scene| scene.observed.status.phase = None,
    ];
    for (number, change) in changes.into_iter().enumerate() {
        let mut scene = group(1, 99);
        change(&mut scene);
        assert!(!calm(&scene), "change {number}");
    }
}
