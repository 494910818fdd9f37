//! What a pass tells in traces: its steps, and no secret.

use std::sync::Arc;

use k8s_openapi::api::core::v1::Secret;
use serde_json::json;
use tracing_subscriber::layer::SubscriberExt as _;

use super::{cluster, operator};
use crate::{controller::driver::reconcile, telemetry::collector::Collector};

#[tokio::test]
async fn the_steps_of_a_pass_are_told_and_no_password_is() {
    let collector = Collector::start();
    let traces = collector.traces();
    let subscriber = tracing_subscriber::registry().with(traces.layer());
    let api = cluster(&json!({ "auth": {} }));
    let context = Arc::new(operator(&api));
    let pipeline = context.caches.pipelines.get("tea", "oolong").unwrap();
    {
        let _guard = tracing::subscriber::set_default(subscriber);
        reconcile(pipeline, context).await.unwrap();
    }
    drop(traces);

    let spans = collector.spans();
    let pass = spans.iter().find(|span| span.name == "pass").unwrap();
    let steps = spans
        .iter()
        .filter(|span| span.parent_span_id == pass.span_id);
    let made = steps.filter(|step| step.name == "Create").count();
    assert!(made > 2, "{spans:#?}");

    let told = collector.received().concat();
    let secrets: Vec<Secret> = api.list("secrets");
    let values = secrets
        .iter()
        .flat_map(|secret| secret.data.iter().flatten());
    let passwords = values.filter(|(_, value)| value.0.len() >= 32);
    let passwords: Vec<_> = passwords.collect();
    assert!(passwords.len() > 2, "{secrets:?}");
    for (key, password) in passwords {
        let mut words = told.windows(password.0.len());
        assert!(!words.any(|word| word == password.0), "{key} was told");
    }
}
