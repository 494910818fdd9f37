//! The conditions `Stalled` and `Reconciling`, which decide whether Helm and Flux keep waiting.

use super::scene::Scene;
use crate::{
    api::{ConditionType, PipelineStatus, Reason, Verdict, condition},
    controller::state::{Attempt, Setting},
};

/// Whichever of the two conditions the status has, as `TYPE REASON: MESSAGE`.
fn progress(status: &PipelineStatus) -> String {
    let kinds = [ConditionType::Reconciling, ConditionType::Stalled];
    let found = kinds.iter().filter_map(|it| it.find(&status.conditions));
    let lines = found.map(|it| {
        assert_eq!(it.status, "True");
        format!("{} {}: {}", it.type_, it.reason, it.message)
    });
    let lines: Vec<String> = lines.collect();
    assert!(lines.len() < 2, "{lines:?}");
    lines.concat()
}

#[track_caller]
fn assert_plans(scene: &mut Scene, start: &str) {
    let found = progress(&scene.plan().status);
    assert!(found.starts_with(start), "{found}");
}

#[test]
fn an_invalid_spec_stalls_until_it_is_corrected() {
    let mut scene = Scene::settled(3, 3);
    scene.observed.status = scene.refuse().status;
    assert_eq!(
        progress(&scene.observed.status),
        "Stalled InvalidSpec: spec.pipeline.replicas: 1 at least"
    );
    assert_eq!(scene.refuse().status, scene.observed.status);
    assert_eq!(progress(&scene.plan().status), "");
}

#[test]
fn a_start_an_update_and_a_fault_are_reconciling() {
    assert_plans(&mut Scene::fresh(3, 3), "Reconciling NotYet");

    let mut scene = Scene::settled(3, 3);
    scene.live(3, "r2", 3);
    assert_plans(&mut scene, "Reconciling NotYet: Updated");

    let mut scene = Scene::settled(3, 3);
    scene.pod(2).facts.ready = false;
    scene.pod(2).facts.trouble = Some("0/3 nodes are available".to_owned());
    assert_eq!(scene.said(ConditionType::Updated).0, "PodsStuck");
    assert_plans(&mut scene, "Reconciling NotYet: Updated");
}

#[test]
fn a_refused_directive_stalls_unless_the_servers_are_being_replaced() {
    let mut scene = Scene::settled(3, 3);
    scene.desired.config.live = [("maxmemory".to_owned(), "banana".to_owned())].into();
    let setting = Setting {
        run_id: "run".to_owned(),
        directive: "maxmemory".to_owned(),
    };
    let attempt = Attempt {
        value: "banana".to_owned(),
        refusal: Some("ERR argument must be a memory value".to_owned()),
    };
    scene.state.outcomes.attempts.insert(setting, attempt);
    assert_plans(&mut scene, "Stalled DirectiveRefused");
    scene.live(3, "r2", 3);
    assert_plans(&mut scene, "Reconciling");
}

#[test]
fn an_unacknowledged_loss_stalls() {
    let mut scene = Scene::settled(3, 3);
    let (kind, time) = (ConditionType::DataLost, scene.observed.time);
    let lost = Verdict::new(kind, true, Reason::SeededWithLess, "5 keys are missing");
    condition::merge(
        &mut scene.observed.status.conditions,
        &[lost],
        Some(1),
        time,
    );
    assert_plans(&mut scene, "Stalled SeededWithLess: 5 keys are missing");
}
