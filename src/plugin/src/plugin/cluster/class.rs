//! Finds the `PipelineClass` that a new group would get.

use std::time::Duration;

use anyhow::Context as _;
use kube::{Client, api::ListParams};
use tokio::time::timeout;

use crate::{
    api::{GROUP, PipelineClass, VERSION, class::Revision},
    kubernetes::{error::is_gone, request::Api},
};

/// A dry run from a file also works while the cluster is unreachable.
const READ_MAX: Duration = Duration::from_secs(10);

/// The present defaults of the class in a `className`, or without one of the default class. `None` if there is no such class.
///
/// # Errors
/// When the cluster may have classes, but they cannot be read.
pub(crate) async fn find(client: &Client, named: Option<&str>) -> anyhow::Result<Option<Revision>> {
    let search = async {
        let found = read(client, named).await;
        // RBAC also denies a request for a kind that does not exist.
        if found.is_err() && !may_have_classes(client).await {
            return Ok(None);
        }
        found
    };
    let found = timeout(READ_MAX, Box::pin(search)).await;
    let context = "reading the PipelineClasses";
    found.context(context)?.context(context)
}

async fn read(client: &Client, named: Option<&str>) -> kube::Result<Option<Revision>> {
    let api: Api<PipelineClass> = Api::all(client.clone());
    let name = if let Some(name) = named {
        name.to_owned()
    } else {
        let all = api.list_metadata(&ListParams::default()).await?;
        PipelineClass::default_among(all.items.iter().map(|it| &it.metadata)).unwrap_or_default()
    };
    if name.is_empty() {
        return Ok(None);
    }
    let class = api.get_opt(&name).await?;
    Ok(class.as_ref().map(PipelineClass::revision))
}

async fn may_have_classes(client: &Client) -> bool {
    let version = format!("{GROUP}/{VERSION}");
    match client.list_api_group_resources(&version).await {
        Ok(served) => served.resources.iter().any(|it| it.kind == "PipelineClass"),
        Err(error) => !is_gone(&error),
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use hyper::{Request, Response};
    use kube::client::Body;
    use serde_json::{Value, json};

    use super::*;

    /// A revision of the class `production`.
    pub(crate) fn revision(defaults: &Value) -> Revision {
        Revision {
            name: "production".to_owned(),
            digest: defaults.to_string().len().to_string(),
            defaults: defaults.to_string(),
            held: Vec::new(),
        }
    }

    async fn default_class(replies: Vec<(u16, Value)>) -> anyhow::Result<Option<String>> {
        let (service, mut handle) = tower_test::mock::pair::<Request<Body>, Response<Body>>();
        tokio::spawn(async move {
            for (code, body) in replies {
                let (_, respond) = handle.next_request().await.unwrap();
                let body = Body::from(body.to_string().into_bytes());
                respond.send_response(Response::builder().status(code).body(body).unwrap());
            }
        });
        let found = find(&Client::new(service, "tea"), None).await?;
        Ok(found.map(|it| it.name))
    }

    #[tokio::test]
    async fn the_default_class_is_found_by_its_annotation() {
        let annotations = json!({ "kubernetes.lol/is-default-class": "true" });
        let class =
            json!({ "metadata": { "name": "production", "annotations": annotations }, "spec": {} });
        let list = json!({ "metadata": {}, "items": [class] });
        let found = default_class(vec![(200, list), (200, class)]).await;
        assert_eq!(found.unwrap().as_deref(), Some("production"));
    }

    #[tokio::test]
    async fn a_refusal_matters_only_if_the_cluster_has_the_kind() {
        for (kind, is_error) in [("Pipeline", false), ("PipelineClass", true)] {
            let resource = json!({ "kind": kind, "name": "a", "singularName": "a", "namespaced": false, "verbs": [] });
            let served = json!({ "groupVersion": "kubernetes.lol/v1", "resources": [resource] });
            let refusal = json!({ "status": "Failure", "code": 403 });
            let found = default_class(vec![(403, refusal), (200, served)]).await;
            assert_eq!(found.is_err(), is_error, "{kind}");
        }
    }
}
