//! Zones that are read from Nodes.

use std::time::{Duration, Instant};

use futures::future::join_all;
use k8s_openapi::api::core::v1::Pod;
use serde_json::json;

use super::api::{Api, Fault};
use crate::{
    api::label,
    controller::{
        observe::PodFacts,
        state::{Nodes, ReconcileState},
    },
    kubernetes::decode::Decode as _,
};

const NODE: &str = "/api/v1/nodes/a";

/// Polls 20 groups at once for five minutes. Each has two pods on the same node.
/// Returns their zone and the number of requests.
async fn poll(labelled: Option<&str>, prepare: fn(&Api)) -> (Option<String>, usize) {
    let api = Api::default();
    api.put(
        NODE,
        json!({ "metadata": { "name": "a", "labels": { (label::ZONE): "east" } } }),
    );
    prepare(&api);
    let pod = json!({ "metadata": { "name": "p", "uid": "u" }, "spec": { "nodeName": "a", "containers": [] } });
    let mut facts = PodFacts::of(&Pod::decode_value(&pod).unwrap()).unwrap();
    facts.zone = labelled.map(str::to_owned);
    let (client, nodes, start) = (api.client(), Nodes::default(), Instant::now());
    let mut groups = vec![
        (
            ReconcileState::default().observations.zones,
            [facts.clone(), facts.clone()]
        );
        20
    ];
    for second in (0..300).step_by(5) {
        let now = start + Duration::from_secs(second);
        let polls = groups.iter_mut().map(|(zones, pods)| {
            pods.fill(facts.clone());
            zones.fill(&nodes, Some(&client), pods.iter_mut().collect(), &[], now)
        });
        join_all(polls).await;
        assert!(second >= 60 || api.count(NODE) <= 1);
    }
    let zone = &groups[0].1[0].zone;
    assert!(
        groups
            .iter()
            .flat_map(|(_, pods)| pods)
            .all(|it| it.zone == *zone)
    );
    (zone.clone(), api.count(NODE))
}

#[tokio::test(start_paused = true)]
async fn a_node_is_read_once_for_all_groups_unless_the_request_fails() {
    let zone = |name: &str| Some(name.to_owned());
    assert_eq!(poll(None, |_| {}).await, (zone("east"), 1));
    assert_eq!(poll(Some("west"), |_| {}).await, (zone("west"), 0));
    assert_eq!(poll(None, |api| api.forbid(NODE)).await, (None, 1));
    assert_eq!(poll(None, |api| api.remove(NODE)).await, (None, 1));
    assert_eq!(
        poll(None, |api| api.fail(0, Fault::Refused)).await,
        (zone("east"), 2)
    );
}

#[tokio::test]
async fn the_recorded_zone_applies_until_the_node_is_read() {
    let pod = json!({ "metadata": { "name": "p", "uid": "u" }, "spec": { "nodeName": "a", "containers": [] } });
    let mut facts = PodFacts::of(&Pod::decode_value(&pod).unwrap()).unwrap();
    let recorded = [("b", "west"), ("a", "east")].map(|(node, zone)| crate::api::Node {
        node: Some(node.to_owned()),
        zone: Some(zone.to_owned()),
        ..crate::api::Node::default()
    });
    let mut zones = ReconcileState::default().observations.zones;
    zones
        .fill(
            &Nodes::default(),
            None,
            vec![&mut facts],
            &recorded,
            Instant::now(),
        )
        .await;
    assert_eq!(facts.zone.as_deref(), Some("east"));
}
