//! A shard's restore, which reports the stored slot map and waits for the other shards.

use super::*;
use crate::api::{ShardSpec, shard::Shard};

fn hold(scene: &mut Scene, holds: bool) {
    let mut spec = ShardSpec::default();
    spec.backups.hold_promotion = holds;
    scene.desired.shard = Some(Shard { spec });
}

#[test]
fn a_survey_reports_the_slot_map_and_changes_no_server() {
    let mut scene = new_restore();
    hold(&mut scene, true);
    mover_reports(&mut scene, &json!({"slotMap": ["0-9", "10-16383"]}));
    assert_eq!(next_stage(&mut scene), Stage::Pending);
    let found = scene.observed.status.shard.unwrap().restore_slot_map;
    assert_eq!(json!(found), json!(["0-9", "10-16383"]));
}

#[test]
fn a_held_shard_reports_that_it_is_complete_only_while_it_is() {
    let mut scene = copied_restore();
    hold(&mut scene, true);
    for (offset, is_complete) in [(100, true), (99, false), (100, true)] {
        scene.data(2, copy(offset));
        assert_eq!(next_stage(&mut scene), Stage::Following);
        assert_eq!(progress(&scene).position.is_some(), is_complete);
    }
    hold(&mut scene, false);
    assert_eq!(next_stage(&mut scene), Stage::Promoting);
}
