//! Renders a secured Pipeline, reads a status and answers a Duke's challenge.

use std::collections::BTreeMap;

use duke_proof::{Exchange, Nonce, Party, Side, User};
use pipeline_operator::{
    api::{
        AuthSpec, Durability, Phase, Pipeline, PipelineSpec, PipelineStatus, TlsSpec,
        access::ClientAccess,
        condition::{self, ConditionType},
    },
    controller::resolve::{Defaults, resolve},
    render::{self, Known, Passwords, RANDOM_BYTES},
};

#[test]
fn renders_a_pipeline() {
    let spec = PipelineSpec {
        auth: Some(AuthSpec::default()),
        tls: Some(TlsSpec::default()),
        durability: Some(Durability::Acked),
        ..PipelineSpec::default()
    };
    let mut pipeline = Pipeline::new("demo", spec);
    pipeline.metadata.namespace = Some("shop".to_owned());
    pipeline.metadata.uid = Some("1".to_owned());
    let defaults = Defaults {
        duke_image: "example.com/duke:1".to_owned(),
        ..Defaults::default()
    };
    let resolved = resolve(&pipeline, &defaults).unwrap();
    assert_eq!(resolved.duke.container.image, "example.com/duke:1");
    let passwords = Passwords::complete(Known::default(), &[7; RANDOM_BYTES]);
    let objects = render::objects(&resolved, &passwords, &ClientAccess::Open, &BTreeMap::new());
    assert_eq!(
        objects.stateful_set.metadata.name,
        Some(resolved.names.data())
    );
}

#[test]
fn reads_a_status() {
    let status = PipelineStatus {
        phase: Some(Phase::Ready),
        replicas: Some(3_i32),
        ..PipelineStatus::default()
    };
    assert_eq!(status.phase.map(Phase::as_str), Some("Ready"));
    assert_eq!(
        condition::holds(&status.conditions, ConditionType::Ready),
        None
    );
}

#[test]
fn proves_a_password() {
    let party = |name: &str, nonce| Party {
        name: name.to_owned(),
        nonce: Nonce(nonce),
    };
    let exchange = Exchange {
        group: "mymaster".to_owned(),
        user: User::Duke,
        initiator: party("client", 1),
        responder: party("duke", 2),
    };
    let proof = exchange.proof(Side::Initiator, "new");
    assert_eq!(
        exchange.proven(Side::Initiator, &["old", "new"], &proof),
        Some("new")
    );
}
