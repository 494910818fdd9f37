//! The rules of pacing, as tables.

use serde_json::json;

use super::{Member, Pacer};
use crate::{
    api::Pipeline, controller::plan::input::maintenance::Turn, kubernetes::decode::Decode as _,
};

/// Reads `NAME STAGE TARGETS [FLAG]`. The targets are `o` for the operator's templates, and `a` or `b` for an image.
fn member(line: &str) -> Option<Member> {
    let words: Vec<&str> = line.split(' ').collect();
    let (name, targets) = (words[0], words[2]);
    let has = |flag: &str| words.contains(&flag);
    let time = "2027-01-01T00:00:00Z";
    let image = targets.chars().find(|it| *it != 'o');
    let step = has("resharding").then(|| json!({ "slots": "1", "from": 0, "to": 1 }));
    let parent = name.split_once('-').map(|(parent, _)| parent);
    let shard = parent.map(|it| json!({ "parent": it, "index": 0, "step": step }));
    let ready = if has("unready") { "False" } else { "True" };
    let version = if has("changed") { "2" } else { "1" };
    let object = json!({
        "apiVersion": "kubernetes.lol/v1", "kind": "Pipeline", "spec": { "shard": shard },
        "metadata": { "name": name, "namespace": "tea", "resourceVersion": version, "deletionTimestamp": has("deleted").then_some(time) },
        "status": {
            "conditions": [{ "type": "Ready", "status": ready, "reason": "", "message": "", "lastTransitionTime": time }],
            "maintenance": { "update": {
                "stage": words[1], "since": time, "operator": "2", "templates": targets.contains('o'), "image": image,
            } },
        },
    });
    Member::of(&Pipeline::decode_value(&object).unwrap())
}

fn members(lines: &str) -> Vec<Member> {
    lines.split(", ").filter_map(member).collect()
}

#[test]
fn the_first_group_of_each_row_gets_this_answer() {
    use Turn::{ClusterBusy, Disabled, Granted, Wait};

    let stopped = || Turn::Stopped("tea/y".to_owned());
    for (fleet, limit, expected) in [
        ("x Queued o, y Queued o", 1, Granted),
        ("x Pending o", 1, Wait),
        ("x Queued o", 0, Disabled),
        // The limit
        ("x Queued a, y Running b", 1, Wait),
        ("x Queued a, y Settling b", 1, Wait),
        ("x Queued a, y Running b", 2, Granted),
        ("x Queued o, y Done o", 1, Granted),
        ("x Queued o, y Suspended o", 1, Granted),
        ("x Queued o, y Running o deleted", 1, Granted),
        // The first group of a target goes alone.
        ("x Queued o, y Settling o", 5, Wait),
        ("x Queued o, y Running o, z Done o", 5, Granted),
        ("x Queued oa, y Running oa, z Done o", 5, Wait),
        ("x Queued o, y Running o, z Done o, w Running o", 2, Wait),
        // A failure stops its targets, and no others.
        ("x Queued a, y Failed a", 5, stopped()),
        ("x Pending o, y Failed oa, z Done o", 5, stopped()),
        ("x Queued b, y Failed oa", 1, Granted),
        ("x Queued a, y Failed a deleted", 1, Granted),
        // Shards
        ("c-s0 Queued o, c-s1 Settling o, z Done o", 5, Wait),
        ("c-s0 Queued o, d-s0 Settling o, z Done o", 5, Granted),
        ("c-s0 Queued o, c-s1 Done o unready", 1, ClusterBusy),
        ("c-s0 Queued o, c-s1 Done o resharding", 1, ClusterBusy),
        ("c-s0 Queued o resharding", 1, ClusterBusy),
        ("x Queued o, y Pending o unready", 1, Granted),
    ] {
        let (mut pacer, all) = (Pacer::default(), members(fleet));
        let asking = all[0].clone();
        pacer.refresh(all, true);
        assert_eq!(pacer.request(asking, limit), expected, "{fleet}");
    }
}

#[test]
fn of_two_reconciles_that_race_one_gets_the_slot_until_its_status_says_otherwise() {
    for (cached, expected) in [
        // The write is in flight, its response was lost, or the cache lags.
        ("x Queued a, y Queued b", Turn::Wait),
        ("x Running a changed, y Queued b", Turn::Wait),
        // The write lost against an edit, or the group did not start after all.
        ("x Queued a changed, y Queued b", Turn::Granted),
        ("x Pending a changed, y Queued b", Turn::Granted),
        ("y Queued b", Turn::Granted),
    ] {
        let (mut pacer, both) = (Pacer::default(), members("x Queued a, y Queued b"));
        pacer.refresh(both.clone(), true);
        let answers = [0, 1, 0].map(|index: usize| pacer.request(both[index].clone(), 1));
        assert_eq!(answers, [Turn::Granted, Turn::Wait, Turn::Granted]);
        pacer.refresh(members(cached), true);
        assert_eq!(pacer.request(both[1].clone(), 1), expected, "{cached}");
    }
}

#[test]
fn nothing_starts_before_every_namespace_is_listed() {
    let (mut pacer, all) = (Pacer::default(), members("x Queued o"));
    pacer.refresh(all.clone(), false);
    assert_eq!(pacer.request(all[0].clone(), 1), Turn::Wait);
}
