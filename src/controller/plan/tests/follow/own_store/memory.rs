//! The memory limit of a restore into a group of 1 GiB that may grow to 8 GiB.

use super::*;

fn set_bound(scene: &mut Scene, bound: &str) {
    scene.desired.maintenance.spec =
        serde_json::from_value(json!({ "growTo": { "memory": bound } })).unwrap();
}

/// Writes the StatefulSet, and returns its memory limit in MiB.
fn written_limit(scene: &mut Scene) -> u64 {
    let state = &mut scene.state;
    let size = Selection::of(
        &scene.desired,
        &scene.observed,
        &mut state.config,
        &mut state.pods,
        &state.observations,
    )
    .size;
    let mut set = StatefulSet::default();
    set.metadata.name = Some(scene.desired.names.data());
    let server = json!({ "name": "pipeline", "resources": { "limits": { "memory": "1Gi" } } });
    set.spec.template.spec = serde_json::from_value(json!({ "containers": [server] })).unwrap();
    for object in size::apply(size, vec![set.into()]) {
        scene.observed.live.insert(object.id(), object);
    }
    size.unwrap().limit >> 20
}

/// A new group whose restore pod has not answered yet.
fn restoring(purpose: Option<OwnStore>) -> Scene {
    let mut scene = new_group(OwnStore::Restore, &json!({}));
    scene.observed.live.clear();
    let pods = std::mem::take(&mut scene.observed.data);
    read_from(&mut scene, "own", purpose, &json!({}));
    set_bound(&mut scene, "8Gi");
    scene.desired.config.sizing = Some(Request {
        limit: Some(1 << 30),
        ..Request::default()
    });
    assert_eq!(written_limit(&mut scene), 8192);
    scene.observed.data = pods;
    scene
}

fn found(used_mebibytes: u64, archived_bytes: u64) -> Value {
    let time = "2027-01-01T00:00:00Z";
    json!({ "serving": true, "totalBytes": 500 + archived_bytes, "backup": {
        "id": "a", "time": time, "completed": time, "position": format!("{HISTORY}:100"), "bytes": 500, "sha256": "",
        "rdbFormat": "REDIS0011", "server": "redis 7.2.4", "keys": 1, "usedMemory": used_mebibytes << 20, "fromMaster": false,
    } })
}

#[test]
fn a_restore_asks_for_the_memory_of_its_backup_and_else_for_the_bound() {
    for purpose in [Some(OwnStore::Restore), None] {
        for (status, expected) in [
            (found(100, 0), 1024),
            (found(1000, 0), 3456),
            (found(9000, 0), 8192),
            (found(100, 1), 8192),
            (json!({ "serving": true }), 8192),
        ] {
            let mut scene = restoring(purpose);
            // Until the copy begins, the user may choose another target.
            for (status, expected) in [
                (&found(50, 0), 1024),
                (&status, expected),
                (&json!({}), expected),
            ] {
                read_from(&mut scene, "own", purpose, status);
                assert_eq!(written_limit(&mut scene), expected, "{status}");
            }
            scene.observed.status.restore.get_or_insert_default().stage = Stage::Following;
            assert_eq!(written_limit(&mut scene), expected, "{status}");
            scene.observed.status.restore.get_or_insert_default().stage = Stage::Promoted;
            (
                scene.desired.master.follow.origin,
                scene.desired.master.follow.own_store,
            ) = (None, None);
            assert_eq!(written_limit(&mut scene), expected, "{status}");
        }
    }
}

#[test]
fn a_backup_that_is_only_compared_with_the_bootstrap_sets_no_limit() {
    let mut scene = restoring(Some(OwnStore::Check));
    mover_reports(&mut scene, &found(100, 0));
    assert_eq!(written_limit(&mut scene), 8192);
}

fn leave_pending(scene: &mut Scene) {
    for ordinal in 0..3 {
        scene.strand(ordinal);
        let facts = &mut scene.pod(ordinal).facts;
        (facts.node, facts.trouble) = (None, Some("3 Insufficient memory".to_owned()));
    }
}

#[test]
fn pods_that_cannot_start_at_the_bound_are_explained_and_follow_a_lower_one() {
    let quota = |scene: &mut Scene| {
        scene.observed.data.clear();
        scene.observed.warnings =
            vec!["exceeded quota: a, requested: limits.memory=8Gi".to_owned()];
    };
    let obstacles: [fn(&mut Scene); 2] = [leave_pending, quota];
    for obstacle in obstacles {
        let mut scene = restoring(Some(OwnStore::Restore));
        obstacle(&mut scene);
        let conditions = scene.plan().status.conditions;
        let maintained = ConditionType::Maintained.find(&conditions).unwrap();
        assert_eq!(maintained.reason, "GrowthBlocked");
        for words in [
            "limit of 8Gi",
            "spec.maintenance.growTo.memory",
            "lower that bound",
        ] {
            assert!(maintained.message.contains(words), "{maintained:?}");
        }
        set_bound(&mut scene, "2Gi");
        assert_eq!(written_limit(&mut scene), 2048);
    }
}

#[test]
fn a_pending_pod_with_the_former_limit_is_replaced_before_the_restore_begins() {
    let mut scene = new_group(OwnStore::Restore, &found(100, 0));
    leave_pending(&mut scene);
    for pod in &mut scene.observed.data {
        pod.facts.revision = "old".to_owned();
    }
    assert_eq!(scene.deleted(), ["pipeline-tea-2"]);
}
