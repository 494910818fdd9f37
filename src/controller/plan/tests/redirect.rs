//! A lost master leaves Kubernetes' EndpointSlices in the write that adds the new one.

use std::sync::Arc;

use k8s_openapi::api::discovery::v1::EndpointSlice;
use serde_json::json;

use super::scene::{self, Scene, master};
use crate::{
    controller::plan::step::{Action, ApiRequest},
    kubernetes::decode::Decode as _,
    redis_client::duke::Account,
    render::service::slice::is_provisional,
};

const SILENT: &str = "2 of 3 Dukes had no answer from it for 750 ms";
const REDIRECT: &str = "RedirectSlice pipeline-tea-x7k2q";

/// The Dukes have promoted pod 1, while Kubernetes' slice lists pod 0.
fn failed_over(evidence: Option<&str>, is_former_up: bool) -> Scene {
    let mut scene = Scene::settled(3, 3);
    scene.data(1, master(100));
    scene.dukes_know(1, 1, 7);
    for duke in 0..3 {
        scene.report(duke).nodes[0].up = is_former_up;
    }
    scene.report(0).account = evidence.map(|it| Account {
        evidence: it.to_owned(),
        ..Account::default()
    });
    let slice = EndpointSlice::decode_value(&json!({
        "metadata": { "name": "pipeline-tea-x7k2q", "namespace": "shop", "uid": "5", "resourceVersion": "41" },
        "addressType": "IPv4",
        "endpoints": [{ "addresses": [scene::node(0).ip()] }],
    }));
    scene.observed.master_slices = vec![Arc::new(slice.unwrap())];
    scene
}

#[test]
fn only_a_master_that_fell_silent_is_replaced_there_and_before_any_other_write() {
    for (evidence, is_former_up, is_expected) in [
        (Some(SILENT), false, true),
        (None, false, true),
        (Some("2 of 3 Dukes were refused by it"), false, false),
        (Some(""), true, false),
        (None, true, false),
    ] {
        let mut scene = failed_over(evidence, is_former_up);
        for steps in [scene.announce(), scene.steps()] {
            let position = steps.iter().position(|it| it == REDIRECT);
            assert_eq!(
                position,
                is_expected.then_some(0),
                "{evidence:?}: {steps:?}"
            );
        }
    }
}

#[test]
fn the_write_is_conditional_names_the_new_master_and_is_not_repeated() {
    let mut scene = failed_over(Some(SILENT), false);
    let plan = scene.plan();
    let Action::Api(ApiRequest::Redirect(_, version, endpoint)) = &plan.steps[0].action else {
        panic!("{:?}", plan.steps);
    };
    assert_eq!(version, "41");
    assert_eq!(endpoint.addresses, [scene::node(1).ip().to_string()]);
    assert!(is_provisional(endpoint));
    // If the labels were refused, the controller would restore its endpoint after each write.
    scene.observed.status = plan.status;
    assert!(!scene.steps().contains(&REDIRECT.to_owned()));
}
