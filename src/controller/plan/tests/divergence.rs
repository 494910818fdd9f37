//! A replica that has failed to apply commands becomes master only if it has the last copy.

use super::scene::{Scene, blank, follower, orphan, restarted};
use crate::{controller::plan::master::switchover::PATIENCE, redis_client::node::NodeReport};

fn diverged(mut report: NodeReport) -> NodeReport {
    "6.2.0".clone_into(&mut report.version);
    report.usage.replication_errors = 1;
    report
}

#[test]
fn a_requested_switchover_to_it_is_refused() {
    let mut scene = Scene::settled(3, 3);
    scene.data(1, diverged(follower(0, 100)));
    scene.observed.switchover = Some("pipeline-tea-1".to_owned());
    assert_eq!(scene.steps(), [""; 0]);
    scene.wait(PATIENCE);
    let answer = scene.plan().answers.remove(0);
    assert!(!answer.granted && answer.note.contains("failed to apply commands"));
}

#[test]
fn a_master_that_leaves_hands_over_to_another_replica_or_to_none() {
    let mut scene = Scene::settled(3, 3);
    scene.pod(0).facts.terminating = true;
    let switchovers = |scene: &mut Scene| {
        let mut steps = scene.steps();
        steps.retain(|step| step.starts_with("FailOver"));
        steps
    };
    scene.data(1, diverged(follower(0, 100)));
    assert_eq!(
        switchovers(&mut scene),
        ["FailOver by 10.0.1.1 to 10.0.0.3"]
    );
    scene.data(2, diverged(follower(0, 100)));
    assert_eq!(switchovers(&mut scene), [""; 0]);
}

#[test]
fn a_bootstrap_selects_it_only_if_no_other_server_has_the_data() {
    for (master, third, expected) in [
        (blank(), orphan(0, 500), "pipeline-tea-2"),
        (blank(), orphan(0, 486), "pipeline-tea-2"),
        (restarted("its-aof", 1, 50), blank(), "pipeline-tea-0"),
        (blank(), blank(), "pipeline-tea-1"),
        (blank(), diverged(orphan(0, 486)), "pipeline-tea-1"),
    ] {
        let mut scene = Scene::settled(3, 3);
        scene.dukes_forget();
        scene.data(0, master);
        scene.data(1, diverged(orphan(0, 500)));
        scene.data(2, third);
        let (steps, expected) = (scene.steps(), format!("RecordSeed {expected}"));
        assert!(
            steps.iter().any(|step| step.starts_with(&expected)),
            "{expected}: {steps:?}"
        );
    }
}
