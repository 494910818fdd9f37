//! `kubectl pipeline status` for many groups: lists both kinds, and asks the masters' agents what they use.

use std::time::Duration;

use anyhow::{Context as _, bail};
use futures::{StreamExt as _, stream};
use jiff::Timestamp;
use kube::{Client, Resource, api::ListParams};
use tokio::time::{sleep, timeout};

use self::rows::{Row, Usages};
use crate::{
    kubernetes::{decode::Decode, request::Api},
    plugin::{
        cluster::{Cluster, capacity::Usage},
        output::{Format, progress::note, say, written},
    },
};

mod advice;
mod cost;
mod rows;
mod text;

/// The objects in one reply, as for kubectl.
const PAGE: u32 = 500;
/// Each request in flight takes a connection to the API server. This many ask 2,000 agents in time at 250 ms a reply.
const REQUESTS_MAX: usize = 64;
/// The time for all agents together, for each [`FLEET`] of them.
const DEADLINE: Duration = Duration::from_secs(8);
const FLEET: f64 = 2000.0;
/// The time for one agent. The worst groups are asked first, and the masters on a lost node must not use up the deadline.
const REPLY_MAX: Duration = Duration::from_secs(2);

pub(super) async fn run(
    cluster: &Cluster,
    all_namespaces: bool,
    output: Option<Format>,
) -> anyhow::Result<()> {
    let client = &cluster.client;
    let namespace = (!all_namespaces).then_some(cluster.namespace.as_str());
    let pipelines = list(client, namespace).await?;
    let pipelines = pipelines.context("the cluster has no Pipeline CRD; install the operator, or select another cluster with --context")?;
    // An installation may lack this CRD.
    let parents = list(client, namespace).await?.unwrap_or_default();
    let mut rows = rows::all(&pipelines, &parents);
    let usages = Box::pin(read_usages(client, &rows)).await;
    let unknown = rows::add_usages(&mut rows, &usages);
    match (output, text::of(&rows, Timestamp::now()), namespace) {
        (Some(format), _, _) => say(&written(&rows, format)?)?,
        (None, Some(text), _) => say(&text)?,
        (None, None, None) => note("No groups were found."),
        (None, None, Some(namespace)) => note(&format!(
            "No groups were found in namespace {namespace}. -A lists those of all namespaces."
        )),
    }
    if unknown > 0 {
        note(&format!(
            "The usage is unknown for {unknown} of the groups that have a master. \
             It requires permission to get pods/proxy, and an agent that reports it in time."
        ));
    }
    Ok(())
}

/// All objects of a kind, in one namespace or in all. `None` if the kind's CRD is not installed.
async fn list<K>(client: &Client, namespace: Option<&str>) -> anyhow::Result<Option<Vec<K>>>
where
    K: Clone + Decode + Resource<DynamicType = ()> + 'static,
{
    let api: Api<K> = match namespace {
        Some(namespace) => Api::namespaced(client.clone(), namespace),
        None => Api::all(client.clone()),
    };
    let resource = format!("{}.{}", K::plural(&()), K::group(&()));
    let (mut parameters, mut all) = (ListParams::default().limit(PAGE), Vec::new());
    loop {
        let page = match api.list(&parameters).await {
            Err(kube::Error::Api(status)) if status.code == 404 => return Ok(None),
            Err(kube::Error::Api(status)) if status.code == 403 => {
                let remedy = match namespace {
                    Some(_) => "in this namespace, or name one group",
                    None => "in all namespaces, or replace -A with -n NAMESPACE",
                };
                bail!(
                    "{}; request permission to list {resource} {remedy}",
                    status.message
                );
            }
            page => page.with_context(|| format!("listing {resource}"))?,
        };
        all.extend(page.items);
        parameters.continue_token = page.metadata.continue_.filter(|it| !it.is_empty());
        if parameters.continue_token.is_none() {
            return Ok(Some(all));
        }
    }
}

/// Asks the masters in the order of the rows, until the deadline.
async fn read_usages(client: &Client, rows: &[Row]) -> Usages {
    let mut requests = Vec::new();
    for (namespace, pod) in rows.iter().flat_map(Row::masters) {
        requests.push(async move {
            let reply = Box::pin(Usage::read(client, &namespace, &pod));
            let usage = timeout(REPLY_MAX, reply).await.ok()??;
            Some(((namespace, pod), usage))
        });
    }
    let count = u32::try_from(requests.len()).unwrap_or(u32::MAX);
    let deadline = DEADLINE.mul_f64((f64::from(count) / FLEET).max(1.0));
    let replies = stream::iter(requests).buffer_unordered(REQUESTS_MAX);
    let replies: Vec<_> = replies.take_until(sleep(deadline)).collect().await;
    replies.into_iter().flatten().collect()
}

#[cfg(test)]
mod tests {
    use hyper::{Request, Response};
    use kube::client::Body;
    use serde_json::{Value, json};

    use super::*;
    use crate::api::ShardedPipeline;

    /// Lists from an API server that expects each request to contain a text, and returns a status code and a body for it.
    async fn listed(
        namespace: Option<&str>,
        replies: Vec<(&'static str, u16, Value)>,
    ) -> anyhow::Result<Option<Vec<ShardedPipeline>>> {
        let (service, mut handle) = tower_test::mock::pair::<Request<Body>, Response<Body>>();
        tokio::spawn(async move {
            for (expected, code, body) in replies {
                let (request, respond) = handle.next_request().await.unwrap();
                let uri = request.uri().to_string();
                assert!(uri.contains(expected), "{uri}");
                let body = Body::from(body.to_string().into_bytes());
                respond.send_response(Response::builder().status(code).body(body).unwrap());
            }
        });
        list(&Client::new(service, "tea"), namespace).await
    }

    fn failure(code: u16) -> Vec<(&'static str, u16, Value)> {
        let status = json!({ "status": "Failure", "message": "refused", "code": code });
        vec![("shardedpipeline", code, status)]
    }

    #[tokio::test]
    async fn a_list_is_read_page_by_page() {
        let page = |next: &str| json!({ "metadata": { "continue": next }, "items": [{ "metadata": {}, "spec": {} }] });
        let replies = vec![
            ("limit=500", 200, page("more")),
            ("continue=more", 200, page("")),
        ];
        assert_eq!(listed(None, replies).await.unwrap().unwrap().len(), 2);
    }

    #[tokio::test]
    async fn a_refusal_names_the_remedy_and_a_missing_crd_is_no_error() {
        for (namespace, remedy) in [
            (None, "in all namespaces, or replace -A with -n NAMESPACE"),
            (Some("tea"), "in this namespace, or name one group"),
        ] {
            let refusal = listed(namespace, failure(403)).await.unwrap_err();
            assert_eq!(
                refusal.to_string(),
                format!(
                    "refused; request permission to list shardedpipeline.kubernetes.lol {remedy}"
                )
            );
        }
        assert!(listed(None, failure(404)).await.unwrap().is_none());
    }
}
