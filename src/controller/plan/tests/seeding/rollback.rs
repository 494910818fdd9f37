//! When a start from an RDB snapshot counts as a data loss, and when one pod accepts that by itself.

use serde_json::{Value, json};

use super::{
    super::scene::{Scene, master, node, orphan, restarted},
    evidence::forgotten,
    outcome, recorded_seed,
    volumes::noted,
};
use crate::{
    api::{ConditionType, Pipeline, condition},
    controller::{
        observe::{Answer, runs::Runs},
        plan::input::pods::OnePod,
    },
    kubernetes::decode::Decode as _,
    redis_client::{
        Error,
        node::{LastSave, NodeReport},
    },
};

/// An agent that lacks the page.
const OLD: &str = "old";
const SILENT: &str = "silent";

fn agent_reports(scene: &mut Scene, ordinal: u16, runs: &str) {
    let (address, message) = (node(ordinal), String::new());
    let answer = match runs {
        OLD => Answer::Missing(Error::Answered { address, message }),
        SILENT => Answer::Missing(Error::Unreachable { address, message }),
        _ => Answer::Given(Runs::read(runs)),
    };
    let uid = scene.pod(ordinal).facts.uid.clone();
    scene.observed.runs.insert(uid, answer);
}

/// The condition `DataLost` after one more reconcile.
fn is_lost(scene: &mut Scene) -> Option<bool> {
    let plan = scene.plan();
    scene.observed.status = recorded_seed(&plan).unwrap_or(&plan.status).clone();
    condition::holds(&scene.observed.status.conditions, ConditionType::DataLost)
}

/// A group whose master has restarted from a snapshot, and was promoted without the operator.
fn promoted_again(pods: u16, runs: &str) -> Scene {
    let mut scene = Scene::settled(pods, 3);
    let mut report = master(50);
    "next".clone_into(&mut report.run_id);
    report.history.before = std::mem::replace(&mut report.history.id, "its own".to_owned());
    scene.data(0, report);
    agent_reports(&mut scene, 0, runs);
    scene
}

#[test]
fn a_master_that_follows_an_unsaved_process_is_reported_once() {
    for (runs, expected) in [
        ("run! next!", Some(true)),
        ("run!", Some(true)),
        // The operator was away for several restarts.
        ("run! between next!", Some(true)),
        ("run between! next!", Some(true)),
        (OLD, Some(true)),
        ("run next!", None),
        ("reported! run next!", None),
        // It has been synced from another master.
        ("next!", None),
    ] {
        for pods in [1, 3] {
            let mut scene = promoted_again(pods, runs);
            assert_eq!(is_lost(&mut scene), expected, "{runs}, {pods} pods");
            scene.observed.order = Some("pipeline-tea-0".to_owned());
            is_lost(&mut scene);
            scene.observed.order = None;
            assert_ne!(is_lost(&mut scene), Some(true), "{runs}, {pods} pods");
        }
    }
}

#[test]
fn an_old_agents_new_pod_is_taken_for_a_clean_restart() {
    let mut scene = promoted_again(1, OLD);
    "new".clone_into(&mut scene.pod(0).facts.uid);
    agent_reports(&mut scene, 0, OLD);
    assert_eq!(is_lost(&mut scene), None);
}

#[test]
fn a_start_from_an_aof_loses_nothing() {
    for runs in ["run! next", OLD] {
        let mut scene = promoted_again(1, runs);
        let mut report = scene.pod(0).answer.given().unwrap().clone();
        (report.last_save, report.history.before) = (LastSave::Logged, "unknown".to_owned());
        scene.data(0, report);
        assert_eq!(is_lost(&mut scene), None, "{runs}");
    }
}

#[test]
fn an_agent_that_answers_late_is_still_heard() {
    let mut scene = promoted_again(1, SILENT);
    assert_eq!([is_lost(&mut scene), is_lost(&mut scene)], [None; 2]);
    agent_reports(&mut scene, 0, "run! next!");
    assert_eq!(is_lost(&mut scene), Some(true));
}

/// All servers have restarted from snapshots. The second pod's is the newest.
fn restarted_together(runs: [&str; 3], note: &str) -> Scene {
    let mut scene = forgotten([40, 50, 30].map(|offset| NodeReport {
        run_id: "next".to_owned(),
        ..restarted("lineage", offset, 5)
    }));
    for (ordinal, runs) in (0..).zip(runs) {
        agent_reports(&mut scene, ordinal, runs);
        scene.pod(ordinal).lineage = noted(note);
    }
    scene
}

#[test]
fn a_bootstrap_from_snapshots_is_a_loss_only_after_a_crash() {
    let (crashed, stopped) = (
        "replica snapshots lineage:9",
        "replica snapshots lineage=50",
    );
    for (runs, note, was_in_sync, expected) in [
        (["run!"; 3], crashed, true, Some(true)),
        // The pods were deleted after their servers had restarted.
        (["run!"; 3], stopped, true, Some(true)),
        (["run"; 3], stopped, true, None),
        (["run!", "run", "run!"], stopped, true, None),
        (["run!", "run", "run!"], stopped, false, Some(true)),
        ([OLD; 3], crashed, true, Some(true)),
        ([OLD; 3], stopped, true, None),
    ] {
        let mut scene = restarted_together(runs, note);
        scene.observed.status.data_nodes[1].in_sync = was_in_sync;
        assert_eq!(outcome(&mut scene), "pipeline-tea-1");
        assert_eq!(is_lost(&mut scene), expected, "{runs:?} {note}");
    }
    let said = outcome(&mut restarted_together(["run!", SILENT, "run!"], crashed));
    assert!(
        said.starts_with("waits: the agent of pipeline-tea-1"),
        "{said}"
    );
}

#[test]
fn a_recreated_group_reports_only_its_predecessors_last_crash() {
    for (runs, expected) in [("a b!", Some(true)), ("a! b", None)] {
        let mut scene = restarted_together([runs; 3], "");
        scene.observed.status = Scene::fresh(3, 3).observed.status;
        (0..3).for_each(|ordinal| scene.pod(ordinal).lineage = noted("replica snapshots lineage"));
        assert_eq!(is_lost(&mut scene), expected, "{runs}");
    }
}

#[test]
fn a_replica_that_stayed_up_makes_up_for_the_masters_crash() {
    let mut scene = restarted_together(["run!"; 3], "");
    scene.data(1, orphan(0, 100));
    scene.observed.runs.remove("uid-of-pipeline-tea-1");
    assert_eq!(outcome(&mut scene), "pipeline-tea-1");
    assert_eq!(is_lost(&mut scene), None);
}

#[test]
fn one_pod_accepts_its_loss_only_with_an_explicit_empty_dir_or_as_a_cache() {
    let (empty_dir, pvc) = (json!({ "emptyDir": {} }), json!({ "size": "1Gi" }));
    for (storage, policy, is_accepted) in [
        (&empty_dir, "noeviction", true),
        (&Value::Null, "allkeys-lru", true),
        (&Value::Null, "noeviction", false),
        (&Value::Null, "volatile-lru", false),
        (&pvc, "allkeys-lru", true),
        (&pvc, "noeviction", false),
    ] {
        let spec =
            json!({ "pipeline": { "replicas": 1, "storage": storage }, "duke": { "replicas": 0 } });
        let pipeline = json!({ "apiVersion": "kubernetes.lol/v1", "kind": "Pipeline", "metadata": {}, "spec": spec });
        for keys_loaded in [0, 1] {
            let mut scene = promoted_again(1, "run! next!");
            let mut report = scene.pod(0).answer.given().unwrap().clone();
            (report.keys_loaded, report.history.before) = (keys_loaded, String::new());
            scene.data(0, report);
            scene.observed.dukes.clear();
            scene.live(1, "r1", 0);
            let desired = &mut scene.desired;
            desired.pods.one_pod = Some(OnePod::of(&Pipeline::decode_value(&pipeline).unwrap()));
            desired.pods.lifecycle.volume_size = storage["size"].as_str().map(str::to_owned);
            desired
                .config
                .live
                .insert("maxmemory-policy".to_owned(), policy.to_owned());
            assert_eq!(
                is_lost(&mut scene),
                Some(!is_accepted),
                "{storage} {policy}"
            );
        }
    }
}
