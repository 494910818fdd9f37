//! Changes whose pods Kubernetes would not admit.

use std::time::Duration;

use serde_json::{Value, json};

use super::{READY, ROLLED, assert_settles, changing, driver::Model, limited, stored};
use crate::{
    controller::plan::{
        step::{Action, ApiRequest},
        tests::scene::lines,
    },
    kubernetes::admission::{Obstacle, Verdict},
};

const BLOCKED: &str = "Degraded Blocked";

fn rejected() -> Verdict {
    Err(Obstacle::Rejected("no such PriorityClass".to_owned()))
}

fn over_quota(grows: bool) -> Verdict {
    let cause = "ResourceQuota small is full".to_owned();
    Err(Obstacle::Quota { cause, grows })
}

fn prioritised(section: &str) -> Value {
    json!({ section: { "podTemplate": { "spec": { "priorityClassName": "high" } } } })
}

#[test]
fn a_rejected_template_is_not_written_and_reverting_it_restarts_nothing() {
    for section in ["pipeline", "duke"] {
        for verdict in [rejected(), over_quota(true)] {
            changing(&json!({}), &prioritised(section), |model| {
                let before = model.scene.observed.live.clone();
                model.admission = verdict.clone();
                assert_settles(model, "", BLOCKED);
                assert_eq!(model.scene.observed.live, before);
                let why = model.scene.observed.status.phase_reason.clone().unwrap();
                assert!(
                    why.ends_with(&verdict.clone().unwrap_err().explain()),
                    "{why}"
                );
                model.spec = json!({});
                assert_settles(model, "", READY);
            });
        }
    }
}

#[test]
fn dry_runs_back_off_and_the_update_continues_when_the_obstacle_is_gone() {
    let mut model = Model::running(&json!({}));
    assert_eq!(lines(&model.plan_once()), [""; 0]);
    (model.spec, model.admission) = (prioritised("pipeline"), rejected());
    let mut asked = Vec::new();
    for second in 0..100 {
        for step in model.plan_once().steps {
            assert_eq!(step.action.name(), "DryRun");
            model.execute(step.action);
            asked.push(second);
        }
        model.scene.wait(Duration::from_secs(1));
    }
    assert_eq!(asked, [0, 1, 3, 7, 15, 31, 61, 91]);
    model.admission = Ok(());
    model.scene.wait(Duration::from_secs(30));
    assert_settles(&mut model, ROLLED, READY);
}

#[test]
fn a_held_template_does_not_delay_the_scale_down_that_frees_its_quota() {
    let mut smaller = prioritised("pipeline");
    smaller["pipeline"]["replicas"] = json!(2);
    let mut model = Model::running(&json!({}));
    (model.spec, model.admission) = (smaller, over_quota(true));
    for index in 0..3 {
        model.scene.report(index).nodes.pop();
    }
    let plan = model.plan();
    let written = plan.steps.iter().find_map(|it| it.action.object()).unwrap();
    assert_eq!(written.replicas(), Some(2));
    assert!(
        !written
            .to_value()
            .unwrap()
            .to_string()
            .contains("priorityClassName")
    );
}

#[test]
fn a_full_namespace_allows_a_resize_but_no_restart() {
    changing(&limited("2Gi"), &limited("1Gi"), |model| {
        model.admission = over_quota(false);
        assert_settles(model, super::RESIZED, READY);
        model.spec["pipeline"]["image"] = json!("redis:7.4");
        assert_settles(model, "", BLOCKED);
    });
}

#[test]
fn dukes_delay_the_data_pods_unless_they_lack_quota() {
    for (verdict, is_replaced) in [(rejected(), false), (over_quota(false), true)] {
        let mut model = Model::running(&json!({}));
        (model.spec, model.admission) = (prioritised("duke"), verdict);
        model.settle();
        model.scene.pod(2).facts.revision = "old".to_owned();
        model.admission = Ok(());
        let steps = lines(&model.plan());
        assert_eq!(
            steps == ["DeletePod pipeline-tea-2"],
            is_replaced,
            "{steps:?}"
        );
    }
}

#[test]
fn a_volume_is_deleted_only_after_a_dry_run_of_its_successor() {
    let mut model = Model::running(&stored("1Gi", "fast"));
    model.scene.observed.status.target_storage_class = Some("fast".to_owned());
    model.volume(2).class = Some("standard".to_owned());
    let action = model.plan_once().steps.remove(0).action;
    let Action::Api(ApiRequest::DryRun(_, trial)) = action else {
        panic!("{action:?}");
    };
    let claim = trial.claim.unwrap().metadata.name;
    assert_eq!(claim.as_deref(), Some("data-pipeline-tea-2"));
    model.admission = rejected();
    assert_settles(&mut model, "", BLOCKED);
}

#[test]
fn a_broken_pod_is_replaced_without_a_dry_run() {
    let mut model = Model::running(&json!({}));
    model.admission = rejected();
    model.scene.strand(2);
    model.scene.pod(2).facts.revision = "old".to_owned();
    assert!(lines(&model.plan_once()).contains(&"DeletePod pipeline-tea-2".to_owned()));
}

#[test]
fn a_duke_is_not_rescheduled_if_its_successor_would_be_rejected() {
    // The running template gets the same denial, which would excuse it during an update.
    let denied = Obstacle::Rejected("admission webhook \"a\" denied the request".to_owned());
    for (verdict, expected) in [(Ok(()), 1), (rejected(), 0), (Err(denied), 0)] {
        let mut model = Model::running(&json!({}));
        model.admission = verdict;
        super::modes::crowd_dukes(&mut model);
        assert_eq!(lines(&model.plan()).len(), expected);
    }
}

#[test]
fn a_duke_that_cannot_be_created_delays_the_data_pods_unless_it_lacks_quota() {
    for (message, expected) in [("exceeded quota: small", 1), ("no such PriorityClass", 0)] {
        let mut model = Model::running(&json!({}));
        let failure = json!({ "type": "ReplicaFailure", "status": "True", "message": message });
        let status = json!({ "replicas": 2, "updatedReplicas": 2, "conditions": [failure] });
        model
            .scene
            .live_deployment(|it| it.status = serde_json::from_value(status).unwrap());
        model.scene.pod(2).facts.revision = "old".to_owned();
        assert_eq!(lines(&model.plan()).len(), expected, "{message}");
    }
}
