//! The stages of a restore, each shard's instructions, and the combined status.

use serde_json::{Value, json};

use super::*;
use crate::kubernetes::decode::Decode;

const MAP: [&str; 2] = ["0-99", "100-16383"];

fn time(minute: u8) -> String {
    format!("2027-01-01T12:{minute:02}:00Z")
}

fn bootstrap() -> Value {
    json!({"bootstrap": {"store": {"url": "s3://b/old"}, "time": "latest"}})
}

fn backup(restores_itself: bool) -> Value {
    json!({"backup": {"store": {"url": "s3://b/shop/"}, "restoreWhenEmpty": restores_itself}})
}

fn parent(template: &Value, status: &Value) -> ShardedPipeline {
    let metadata = json!({"name": "shop", "uid": "parent", "creationTimestamp": time(0)});
    Decode::decode_value(
        &json!({"metadata": metadata, "spec": {"template": template}, "status": status}),
    )
    .unwrap()
}

fn shard(index: usize, template: &Value, mut status: Value) -> Pipeline {
    let mut spec = template.clone();
    spec["shard"] =
        json!({"parent": "shop", "index": index, "slots": MAP.get(index).unwrap_or(&"")});
    status["observedGeneration"] = json!(1);
    let metadata =
        json!({"name": format!("shop-s{index}"), "generation": 1, "creationTimestamp": time(20)});
    Decode::decode_value(&json!({"metadata": metadata, "spec": spec, "status": status})).unwrap()
}

fn in_stage(stage: &str) -> Value {
    let map = if stage == "Surveying" {
        &[][..]
    } else {
        &MAP[..]
    };
    json!({"restore": {"stage": stage, "slotMap": map}})
}

fn condition(kind: &str, reason: &str) -> Value {
    let status = if reason == "AsWanted" {
        "True"
    } else {
        "False"
    };
    json!([{"type": kind, "status": status, "reason": reason, "message": "m", "lastTransitionTime": time(0)}])
}

fn resharding(moved: u16) -> Value {
    json!({"resharding": {"from": 2, "to": 3, "movedSlots": moved, "totalSlots": 9, "startedAt": time(30)}})
}

#[test]
fn only_a_new_cluster_begins_a_restore() {
    let serving = json!({"slotMap": {"shards": MAP}});
    for (template, status, has_volumes, expected) in [
        (bootstrap(), &Value::Null, false, true),
        (bootstrap(), &Value::Null, true, true),
        (backup(true), &Value::Null, false, true),
        (backup(true), &Value::Null, true, false),
        (backup(true), &serving, false, false),
        (backup(false), &Value::Null, false, false),
    ] {
        let next = restore(&parent(&template, status), &[], has_volumes);
        assert_eq!(
            next.is_some(),
            expected,
            "{template} {status} {has_volumes}"
        );
    }
    let survivor = shard(0, &json!({}), json!({}));
    assert_eq!(
        restore(&parent(&bootstrap(), &Value::Null), &[&survivor], true),
        None
    );
}

#[test]
fn no_shard_is_promoted_before_all_have_their_data() {
    let copying = json!({"restore": {"stage": "Following"}});
    let complete = json!({"restore": {"stage": "Following", "position": "a:1"}});
    let promoted = json!({"restore": {"stage": "Promoted"}});
    let surveyed = json!({"shard": {"restoreSlotMap": MAP}});
    for (stage, statuses, expected, count) in [
        ("Surveying", vec![], RestoreStage::Surveying, 0),
        ("Surveying", vec![&copying], RestoreStage::Surveying, 0),
        ("Surveying", vec![&surveyed], RestoreStage::Copying, 2),
        ("Surveying", vec![&promoted], RestoreStage::Done, 0),
        ("Copying", vec![&complete], RestoreStage::Copying, 2),
        (
            "Copying",
            vec![&complete, &copying],
            RestoreStage::Copying,
            2,
        ),
        (
            "Copying",
            vec![&complete, &complete],
            RestoreStage::Promoting,
            2,
        ),
        (
            "Promoting",
            vec![&promoted, &complete],
            RestoreStage::Promoting,
            2,
        ),
        (
            "Promoting",
            vec![&promoted, &promoted],
            RestoreStage::Done,
            2,
        ),
        ("Done", vec![&copying, &copying], RestoreStage::Done, 2),
    ] {
        let shards = statuses.iter().enumerate();
        let shards: Vec<_> = shards
            .map(|(index, it)| shard(index, &bootstrap(), (*it).clone()))
            .collect();
        let shards: Vec<_> = shards.iter().collect();
        let next = restore(&parent(&bootstrap(), &in_stage(stage)), &shards, false).unwrap();
        assert_eq!(
            (next.stage, next.slot_map.len()),
            (expected, count),
            "{stage} {statuses:?}"
        );
    }
}

#[test]
fn the_data_of_a_corrected_target_does_not_count() {
    let complete = json!({"restore": {"stage": "Following", "position": "a:1"}});
    let [first, mut second] = [0, 1].map(|index| shard(index, &bootstrap(), complete.clone()));
    let stage = |template: &Value, second: &Pipeline| {
        restore(
            &parent(template, &in_stage("Copying")),
            &[&first, second],
            false,
        )
        .unwrap()
        .stage
    };
    let mut corrected = bootstrap();
    corrected["bootstrap"]["time"] = json!(time(1));
    assert_eq!(stage(&corrected, &second), RestoreStage::Copying);
    second.metadata.generation = Some(2);
    assert_eq!(stage(&bootstrap(), &second), RestoreStage::Copying);
}

fn adapted(template: &Value, status: &Value, index: usize, minute: u8) -> PipelineSpec {
    let mut spec = shard(index, template, json!({})).spec;
    adapt(
        &mut spec,
        &parent(template, status),
        time(minute).parse().unwrap(),
    );
    spec
}

#[test]
fn only_the_shards_of_the_stored_map_restore_and_all_to_one_time() {
    let latest = "2027-01-01T12:00:01Z";
    for (stage, index, expected) in [
        (
            "Surveying",
            0,
            json!({"survey": true, "holdPromotion": true, "latest": latest}),
        ),
        (
            "Copying",
            1,
            json!({"holdPromotion": true, "latest": latest}),
        ),
        ("Promoting", 1, json!({"latest": latest})),
        ("Copying", 2, json!({})),
        ("Done", 0, json!({})),
    ] {
        let spec = adapted(&bootstrap(), &in_stage(stage), index, 0);
        assert_eq!(
            spec.bootstrap.is_some(),
            expected != json!({}),
            "{stage} {index}"
        );
        assert_eq!(
            json!(spec.shard.unwrap().backups),
            expected,
            "{stage} {index}"
        );
    }
}

#[test]
fn each_shard_has_its_own_folder() {
    for (store, expected) in [
        (json!({"url": "s3://b/shop/"}), "s3://b/shop/s1"),
        (json!({"url": "s3://b"}), "s3://b/s1"),
        (json!({"claimName": "c"}), "pvc/c/s1"),
        (json!({"claimName": "c", "path": "/shop/"}), "pvc/c/shop/s1"),
    ] {
        let spec = adapted(&json!({"backup": {"store": store}}), &Value::Null, 1, 0);
        assert_eq!(spec.backup.unwrap().store.location(), expected);
    }
}

#[test]
fn a_resharding_has_backups_before_and_after_but_not_for_each_step() {
    for (status, minute, expected) in [
        (
            resharding(1),
            31,
            json!({"owner": "parent", "neededAfter": time(30), "expectsGaps": true}),
        ),
        (
            resharding(1),
            36,
            json!({"owner": "parent", "neededAfter": time(30)}),
        ),
        (
            json!({"lastResharded": time(40)}),
            41,
            json!({"owner": "parent", "neededAfter": time(40)}),
        ),
    ] {
        let spec = adapted(&backup(false), &status, 0, minute);
        assert_eq!(json!(spec.shard.unwrap().backups), expected);
    }
    for (moved, last, reason, minute, waits) in [
        (0, 10, "AsWanted", 31, true),
        (0, 30, "AsWanted", 31, false),
        (0, 10, "StoreFull", 31, false),
        (0, 10, "AsWanted", 41, false),
        (1, 10, "AsWanted", 31, false),
    ] {
        let stored =
            json!({"store": "", "backups": [{"id": "", "time": time(last), "sizeBytes": 1}]});
        let first = shard(
            0,
            &backup(false),
            json!({"backup": stored, "conditions": condition("BackedUp", reason)}),
        );
        let awaited = awaited(
            &parent(&backup(false), &resharding(moved)),
            &[&first],
            time(minute).parse().unwrap(),
        );
        assert_eq!(awaited.is_some(), waits, "{moved} {last} {reason} {minute}");
    }
}

#[test]
fn the_status_has_what_all_shards_can_restore() {
    let stored = |index, last, ranges: Value| {
        let backups = json!([{"id": "", "time": time(last), "sizeBytes": 1}]);
        shard(
            index,
            &backup(false),
            json!({"backup": {"store": "", "backups": backups, "recoverable": ranges}}),
        )
    };
    let first = stored(
        0,
        31,
        json!([{"from": time(31)}, {"from": time(5), "to": time(25)}]),
    );
    let (added, empty) = (
        stored(1, 33, json!([{"from": time(33)}])),
        stored(2, 1, json!([])),
    );
    let found = status(
        &parent(&backup(false), &Value::Null),
        &[&empty, &added, &first],
    );
    let recoverable = json!([{"from": time(33)}, {"from": time(5), "to": time(20)}]);
    assert_eq!(
        json!(found),
        json!({"store": "s3://b/shop", "lastBackup": time(31), "recoverable": recoverable})
    );
}

#[test]
fn a_condition_names_the_shard_that_needs_attention() {
    for (kind, stage, reasons, expected) in [
        (
            "BackedUp",
            "Done",
            ["AsWanted", "AsWanted"],
            "True AsWanted shop-s0: m",
        ),
        (
            "BackedUp",
            "Done",
            ["NotYet", "StoreFull"],
            "False StoreFull shop-s1: m",
        ),
        (
            "Archiving",
            "Done",
            ["AsWanted", "AwaitingBackup"],
            "False AwaitingBackup shop-s1: m",
        ),
        (
            "Restored",
            "Copying",
            ["Restoring", "ExistingData"],
            "False ExistingData shop-s1: m",
        ),
        (
            "Restored",
            "Promoting",
            ["AsWanted", "AsWanted"],
            "False Restoring waiting for the shards",
        ),
    ] {
        let shards = [0, 1].map(|index| {
            shard(
                index,
                &json!({}),
                json!({"conditions": condition(kind, reasons[index])}),
            )
        });
        let found = verdicts(&parent(&json!({}), &in_stage(stage)), &shards.each_ref());
        let line = |it: &crate::api::Verdict| {
            format!(
                "{} {} {}",
                it.truth.as_str(),
                it.reason.as_str(),
                it.message
            )
        };
        assert_eq!(found.iter().map(line).collect::<Vec<_>>(), [expected]);
    }
}

#[test]
fn a_bootstrap_that_existing_data_overrules_is_reported() {
    let found = verdicts(
        &parent(&bootstrap(), &json!({"slotMap": {"shards": MAP}})),
        &[],
    );
    assert!(
        matches!(&found[..], [it] if it.message.contains("bootstrap is ignored")),
        "{found:?}"
    );
}
