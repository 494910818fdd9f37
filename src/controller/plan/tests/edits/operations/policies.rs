//! Admission policies that deny the operator's dry runs.

use serde_json::json;

use super::{READY, assert_settles, changing, driver::Model};
use crate::{
    controller::plan::{
        step::{Action, ApiRequest},
        tests::scene::lines,
    },
    kubernetes::admission::{Obstacle, Verdict},
};

const WEBHOOK: &str = "admission webhook \"pods.example.com\" denied the request: no bare pods";
const POLICY: &str = "ValidatingAdmissionPolicy 'a' with binding 'a' denied request: no bare pods";

fn rejected(cause: &str) -> Verdict {
    Err(Obstacle::Rejected(cause.to_owned()))
}

/// The steps that follow the dry runs, if a policy denies every pod with `word` for that, and gives `others` to the rest.
fn steps_under_policy(model: &mut Model, word: &str, others: &Verdict) -> Vec<String> {
    for _ in 0..2 {
        for step in model.plan_once().steps {
            if let Action::Api(ApiRequest::DryRun(_, trial)) = &step.action {
                model.admission = if json!(trial.pod).to_string().contains(word) {
                    rejected(&format!("{POLICY}, and no {word}"))
                } else {
                    others.clone()
                };
                model.execute(step.action);
            }
        }
    }
    lines(&model.plan_once())
}

#[test]
fn a_policy_that_admits_pods_only_from_controllers_holds_no_update() {
    let updated = json!({ "pipeline": { "image": "redis:7.4" }, "duke": { "image": "duke:2" } });
    for cause in [WEBHOOK, POLICY] {
        changing(&json!({}), &updated, |model| {
            model.admission = rejected(cause);
            assert_eq!(model.settle().matches("DeletePod").count(), 3);
            assert_eq!(model.state(), READY);
        });
    }
}

#[test]
fn a_rejection_that_applies_to_controllers_too_holds_the_update() {
    for cause in ["failed calling webhook \"a\"", "violates PodSecurity"] {
        let mut model = Model::running(&json!({}));
        model.spec = json!({ "pipeline": { "image": "redis:7.4" } });
        model.admission = rejected(cause);
        assert_settles(&mut model, "", "Degraded Blocked");
    }
}

#[test]
fn a_denial_that_only_the_new_template_gets_keeps_it_out() {
    for section in ["pipeline", "duke"] {
        for others in [Ok(()), rejected(POLICY)] {
            for (word, is_written) in [("high", false), ("another class", true)] {
                let mut model = Model::running(&json!({}));
                let template = json!({ "spec": { "priorityClassName": "high" } });
                model.spec = json!({ section: { "podTemplate": template } });
                let steps = steps_under_policy(&mut model, word, &others).concat();
                assert_eq!(steps.contains("Apply"), is_written, "{section}: {steps}");
            }
        }
    }
}

#[test]
fn a_pod_stays_if_the_policy_admits_its_image_and_denies_that_of_its_successor() {
    for (running, is_replaced) in [("redis:7.2.4", false), ("redis:7.4", true)] {
        let mut model = Model::running(&json!({ "pipeline": { "image": "redis:7.4" } }));
        let facts = &mut model.scene.pod(2).facts;
        (facts.revision, facts.image) = ("old".to_owned(), Some(running.to_owned()));
        let steps = steps_under_policy(&mut model, "redis:7.4", &Ok(()));
        assert_eq!(
            steps == ["DeletePod pipeline-tea-2"],
            is_replaced,
            "{steps:?}"
        );
    }
}
