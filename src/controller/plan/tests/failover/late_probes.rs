//! Routes to a master and to Dukes that fail their readiness probes.

use k8s_openapi::api::core::v1::Service;
use serde_json::json;

use super::{Scene, blank, changed};
use crate::{
    controller::plan::{input::view::GroupView, master::roles},
    kubernetes::{decode::Decode as _, kind::Object},
};

/// Whether the Dukes' Services ignore readiness, and which Dukes are ready in the operator's slice.
fn routes(scene: &Scene) -> (bool, Vec<bool>) {
    let now = GroupView::of(&scene.desired, &scene.observed);
    let dukes = roles::endpoints(&now).dukes;
    (
        roles::publishes_unready_dukes(&now),
        dukes.iter().map(|it| it.ready).collect(),
    )
}

#[test]
fn readiness_is_ignored_only_while_it_excludes_every_duke_that_could_answer() {
    let mut scene = Scene::settled(3, 3);
    scene.duke(0).facts.ready = false;
    scene.duke(1).facts.ready = false;
    assert_eq!(routes(&scene), (false, vec![false, false, true]));
    scene.duke(2).facts.ready = false;
    assert_eq!(routes(&scene), (true, vec![true; 3]));
    scene.mute_duke(0);
    assert_eq!(routes(&scene), (true, vec![false, true, true]));
    scene.dukes_forget();
    assert_eq!(routes(&scene), (false, vec![false; 3]));
}

#[test]
fn a_new_master_is_bridged_although_it_is_unready() {
    let mut scene = changed();
    scene.pod(1).facts.ready = false;
    let bridged = roles::endpoints(&GroupView::of(&scene.desired, &scene.observed))
        .master
        .unwrap();
    assert_eq!((&*bridged.pod, bridged.ready), ("pipeline-tea-1", true));
}

#[test]
fn an_unready_master_is_not_bridged_into_a_service_that_requires_readiness() {
    for (publishes, is_ready, is_bridged) in [
        (None, false, false),
        (None, true, true),
        (Some(true), false, true),
    ] {
        let mut scene = changed();
        scene.pod(1).facts.ready = is_ready;
        let service = json!({ "metadata": { "name": "pipeline-tea" }, "spec": { "publishNotReadyAddresses": publishes } });
        let service = Object::from(Service::decode_value(&service).unwrap());
        scene.observed.live.insert(service.id(), service);
        let endpoints = roles::endpoints(&GroupView::of(&scene.desired, &scene.observed));
        assert_eq!(
            endpoints.master.is_some(),
            is_bridged,
            "{publishes:?} {is_ready}"
        );
    }
}

#[test]
fn without_dukes_an_unready_master_loses_its_label_only_after_a_restart() {
    let mut scene = Scene::settled(3, 3);
    (0..3).for_each(|index| scene.mute_duke(index));
    scene.pod(0).facts.ready = false;
    assert_eq!(scene.steps(), [""; 0]);
    scene.data(0, blank());
    assert_eq!(scene.steps(), ["LabelPod pipeline-tea-0 nothing"]);
}
