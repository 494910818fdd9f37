//! Sends the benchmark's writes to the API server.

use anyhow::{Context as _, Result};
use kube::{Client, Resource};
use serde_json::Value;
use tokio::time::timeout;

use super::TIMEOUT;

pub(super) const NAMESPACE: &str = "default";

/// The HTTP method and content type of a write.
type Verb = (&'static str, &'static str);
pub(super) const CREATE: Verb = ("POST", "application/json");
pub(super) const MERGE: Verb = ("PATCH", "application/merge-patch+json");
pub(super) const APPLY: Verb = ("PATCH", "application/apply-patch+yaml");

/// Sends a write and returns the reply unparsed, because parsing is slow in an unoptimised testbed.
pub(super) async fn write(
    client: &Client,
    (method, content): Verb,
    path: &str,
    body: &Value,
) -> Result<String> {
    let request = http::Request::builder()
        .method(method)
        .uri(format!("{path}?fieldManager=fleet&fieldValidation=Ignore"))
        .header("content-type", content)
        .body(serde_json::to_vec(body)?)?;
    let reply = timeout(TIMEOUT, client.request_text(request)).await;
    let what = || format!("{method} {path}");
    reply.with_context(what)?.with_context(what)
}

pub(super) fn path<K: Resource<DynamicType = ()>>() -> String {
    K::url_path(&(), Some(NAMESPACE))
}
