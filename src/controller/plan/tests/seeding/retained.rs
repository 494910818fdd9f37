//! Which of its retained PVCs a group starts from, after a deletion or a crash.

use super::{
    super::scene::{Scene, blank},
    appended, dukes_refuse,
    evidence::{claim, replace},
    outcome, recorded_seed,
    volumes::{noted, snapshot},
};
use crate::{
    api::{ConditionType, Durability, condition},
    redis_client::node::{LastSave, NodeReport},
};

/// Gives the first three pods PVCs, and servers that have loaded an AOF with these lineage files.
fn load_aofs(scene: &mut Scene, is_inherited: bool, notes: [&str; 3]) {
    scene.desired.pods.lifecycle.volume_size = Some("1Gi".to_owned());
    for (ordinal, note) in (0..).zip(notes) {
        claim(scene, ordinal, &format!("volume-{ordinal}"), is_inherited);
        scene
            .observed
            .claims
            .get_mut(&ordinal)
            .unwrap()
            .volume
            .has_template_name = true;
        let (last_save, run_id) = (LastSave::Logged, "next".to_owned());
        scene.data(
            ordinal,
            NodeReport {
                last_save,
                run_id,
                ..appended(ordinal, 9)
            },
        );
        scene.pod(ordinal).lineage = noted(note);
    }
}

#[track_caller]
fn assert_starts_from(scene: &mut Scene, pod: &str) {
    assert_eq!(outcome(scene), pod);
    let plan = scene.plan();
    let conditions = &recorded_seed(&plan).unwrap().conditions;
    assert_eq!(condition::holds(conditions, ConditionType::DataLost), None);
}

#[test]
fn aofs_alone_bring_a_group_back_after_all_servers_were_killed() {
    for do_dukes_remember in [false, true] {
        for replica in ["replica log lineage:90", "replica snapshots older"] {
            let mut scene = Scene::settled(3, 3);
            scene.desired.master.durability = Durability::Bounded;
            load_aofs(
                &mut scene,
                false,
                ["master log lineage:80", replica, replica],
            );
            for ordinal in 0..3 {
                let node = &mut scene.observed.status.data_nodes[usize::from(ordinal)];
                node.claim = Some(format!("volume-{ordinal}"));
                replace(&mut scene, ordinal);
            }
            if do_dukes_remember {
                scene.dukes_know(0, 1, 5);
                dukes_refuse(&mut scene, "nobody may become master");
            } else {
                scene.dukes_forget();
            }
            assert_starts_from(&mut scene, "pipeline-tea-0");
        }
    }
}

#[test]
fn aofs_alone_bring_a_recreated_group_back_at_any_size() {
    for notes in [
        // All were killed.
        ["replica log a:90", "replica log a:90", "master log a:80"],
        // All stopped together, and the master could not hand over.
        ["replica log a=95", "replica log a=95", "master log a=99"],
        // It handed over, and its successor stopped last.
        [
            "replica log b=99 a:95",
            "replica log a=95",
            "master log b=120 a:95",
        ],
        // The successor was stopped before its agent saw the promotion.
        [
            "master log a=95",
            "replica log a=90",
            "replica log b=99 a:95",
        ],
        // The first two had left much earlier.
        [
            "master log a=50",
            "replica log b=70 a:50",
            "master log c:90 x b a",
        ],
    ] {
        for size in 1..=3 {
            let mut scene = Scene::fresh(3, 3);
            (scene.desired.data, scene.desired.master.durability) = (size, Durability::Bounded);
            load_aofs(&mut scene, true, notes);
            assert_starts_from(&mut scene, "pipeline-tea-2");
        }
    }
}

#[test]
fn a_superseded_pvc_neither_wins_nor_delays_the_bootstrap() {
    let recreated = || {
        let mut scene = Scene::fresh(3, 3);
        let notes = ["master log z:80", "replica log z:80", "replica log a=50"];
        load_aofs(&mut scene, true, notes);
        scene.observed.claims.get_mut(&2).unwrap().superseded = true;
        scene
    };
    // The others no longer list its replication ID.
    assert_starts_from(&mut recreated(), "pipeline-tea-0");

    let mut scene = recreated();
    scene.mute_data(2);
    assert_starts_from(&mut scene, "pipeline-tea-0");

    // Clients have deleted every key since.
    let mut scene = recreated();
    (0..2).for_each(|ordinal| scene.data(ordinal, blank()));
    scene.data(2, snapshot("a", 50));
    assert_starts_from(&mut scene, "pipeline-tea-0");
}
