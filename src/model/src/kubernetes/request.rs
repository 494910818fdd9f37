//! Requests and watches with the method names of `kube::Api`.
//!
//! `kube` compiles its client, its watcher and several decoders for each kind. This [`Api`] exchanges JSON text through functions
//! that are not generic, and then calls the kind's [`Decode`]. Lists and watches omit `managedFields`.

#![expect(missing_docs, reason = "the remaining names explain themselves")]
#![expect(
    clippy::missing_errors_doc,
    reason = "each request fails like its counterpart in `kube`"
)]

use std::{
    marker::PhantomData,
    task::{Poll, ready},
};

use futures::{
    StreamExt as _,
    future::BoxFuture,
    stream::{self, BoxStream},
};
use kube::{
    Client, Error, Resource, Result,
    api::{
        ApiResource, DeleteParams, GetParams, ListParams, LogParams, ObjectList, PartialObjectMeta,
        Patch, PatchParams, PostParams,
    },
    core::{Request, Status, request},
    runtime::watcher::{self, Event},
};
use serde::Serialize;

use self::raw::Raw;
use super::decode::{Decode, header};

mod raw;

/// A watch that resumes after each error. The caller adds the back-off.
pub type Watch<T> = BoxStream<'static, watcher::Result<T>>;

type Built = Result<hyper::Request<Vec<u8>>, request::Error>;

/// Futures and streams are boxed, or each crate that polls them would compile them again.
#[derive(Clone)]
struct Untyped {
    client: Client,
    request: Request,
    watched: Box<kube::Api<Raw>>,
}

impl Untyped {
    fn new(client: Client, namespace: Option<&str>, resource: &ApiResource) -> Self {
        let watched: kube::Api<Raw> = match namespace {
            Some(namespace) => kube::Api::namespaced_with(client.clone(), namespace, resource),
            None => kube::Api::all_with(client.clone(), resource),
        };
        Self {
            client,
            request: Request::new(Raw::url_path(resource, namespace)),
            watched: Box::new(watched),
        }
    }

    /// `verb` names the request in metrics and traces.
    fn send(&self, verb: &'static str, built: Built) -> BoxFuture<'_, Result<String>> {
        Box::pin(async move {
            let mut built = built.map_err(Error::BuildRequest)?;
            built.extensions_mut().insert(verb);
            self.client.request_text(built).await
        })
    }

    fn watch(&self, config: &watcher::Config) -> Watch<Event<Raw>> {
        watcher::watcher((*self.watched).clone(), config.clone()).boxed()
    }

    fn watch_object(self, name: &str) -> Watch<Option<Raw>> {
        watcher::watch_object(*self.watched, name).boxed()
    }
}

/// The objects of one kind, in one namespace or in all.
#[derive(Clone)]
pub struct Api<K>(Untyped, PhantomData<fn() -> K>);

impl<K: Resource<DynamicType = ()>> Api<K> {
    #[must_use]
    pub fn all(client: Client) -> Self {
        Self(
            Untyped::new(client, None, &ApiResource::erase::<K>(&())),
            PhantomData,
        )
    }

    #[must_use]
    pub fn namespaced(client: Client, namespace: &str) -> Self {
        Self::namespaced_with(client, namespace, &ApiResource::erase::<K>(&()))
    }
}

impl<K> Api<K> {
    #[must_use]
    pub fn namespaced_with(client: Client, namespace: &str, resource: &ApiResource) -> Self {
        Self(Untyped::new(client, Some(namespace), resource), PhantomData)
    }

    pub async fn get_metadata(&self, name: &str) -> Result<PartialObjectMeta> {
        let built = self.0.request.get_metadata(name, &GetParams::default());
        decode(self.0.send("get_metadata", built).await?.as_bytes())
    }

    pub async fn get_metadata_opt(&self, name: &str) -> Result<Option<PartialObjectMeta>> {
        optional(self.get_metadata(name).await)
    }

    pub async fn list_metadata(
        &self,
        parameters: &ListParams,
    ) -> Result<ObjectList<PartialObjectMeta>> {
        let built = self.0.request.list_metadata(parameters);
        decode_list(&self.0.send("list_metadata", built).await?)
    }

    pub async fn logs(&self, name: &str, parameters: &LogParams) -> Result<String> {
        let built = self.0.request.logs(name, parameters);
        self.0.send("logs", built).await
    }

    pub async fn create_subresource(
        &self,
        subresource: &str,
        name: &str,
        parameters: &PostParams,
        body: &impl Serialize,
    ) -> Result<Status> {
        let built = self
            .0
            .request
            .create_subresource(subresource, name, parameters, encode(body)?);
        decode(self.0.send("create_subresource", built).await?.as_bytes())
    }

    /// Reports each event of a watch without decoding its object.
    #[must_use = "a watch starts when it is polled"]
    pub fn changes(&self, config: &watcher::Config) -> Watch<()> {
        self.0.watch(config).map(|event| event.map(drop)).boxed()
    }
}

impl<K: Clone + Decode + 'static> Api<K> {
    pub async fn get(&self, name: &str) -> Result<K> {
        let built = self.0.request.get(name, &GetParams::default());
        decode(self.0.send("get", built).await?.as_bytes())
    }

    pub async fn get_opt(&self, name: &str) -> Result<Option<K>> {
        optional(self.get(name).await)
    }

    pub async fn list(&self, parameters: &ListParams) -> Result<ObjectList<K>> {
        let built = self.0.request.list(parameters);
        decode_list(&self.0.send("list", built).await?)
    }

    pub async fn patch<P: Serialize>(
        &self,
        name: &str,
        parameters: &PatchParams,
        patch: &Patch<P>,
    ) -> Result<K> {
        let built = self.0.request.patch(name, parameters, patch);
        decode(self.0.send("patch", built).await?.as_bytes())
    }

    pub async fn patch_subresource<P: Serialize>(
        &self,
        subresource: &str,
        name: &str,
        parameters: &PatchParams,
        patch: &Patch<P>,
    ) -> Result<K> {
        let built = self
            .0
            .request
            .patch_subresource(subresource, name, parameters, patch);
        decode(self.0.send("patch_subresource", built).await?.as_bytes())
    }

    /// Returns the object if the API server does, as while it is terminating.
    pub async fn delete(&self, name: &str, parameters: &DeleteParams) -> Result<Option<K>> {
        let built = self.0.request.delete(name, parameters);
        let json = self.0.send("delete", built).await?.into_bytes();
        let types = header(&json).map_err(Error::SerdeError)?.types;
        let is_object = types.is_none_or(|it| it.kind != "Status");
        is_object.then(|| decode(&json)).transpose()
    }

    /// Like `kube`'s `watcher`. If an object of the initial list cannot be decoded, the list restarts, because the object
    /// would otherwise appear deleted.
    #[must_use = "a watch starts when it is polled"]
    pub fn watch(self, config: watcher::Config) -> Watch<Event<K>> {
        let untyped = self.0;
        let mut events = untyped.watch(&config);
        let decoded = stream::poll_fn(move |context| {
            let next = ready!(events.poll_next_unpin(context));
            let next = next.map(|event| event.and_then(decode_event::<K>));
            if matches!(next, Some(Err(watcher::Error::InitialListFailed(_)))) {
                events = untyped.watch(&config);
            }
            Poll::Ready(next)
        });
        decoded.boxed()
    }

    /// Reports each version of one object, and `None` while it does not exist.
    #[must_use = "a watch starts when it is polled"]
    pub fn watch_object(self, name: &str) -> Watch<Option<K>> {
        let versions = self.0.watch_object(name).map(|version| {
            let object = version?.map(|raw| decode::<K>(&raw.json));
            object.transpose().map_err(watcher::Error::WatchFailed)
        });
        versions.boxed()
    }
}

impl<K: Decode + Resource + Serialize> Api<K> {
    pub async fn create(&self, parameters: &PostParams, object: &K) -> Result<K> {
        let built = self.0.request.create(parameters, encode(object)?);
        decode(self.0.send("create", strict::<K>(built)).await?.as_bytes())
    }

    pub async fn replace(&self, name: &str, parameters: &PostParams, object: &K) -> Result<K> {
        let built = self.0.request.replace(name, parameters, encode(object)?);
        decode(self.0.send("replace", strict::<K>(built)).await?.as_bytes())
    }

    pub async fn replace_status(
        &self,
        name: &str,
        parameters: &PostParams,
        object: &K,
    ) -> Result<K> {
        let built = self
            .0
            .request
            .replace_subresource("status", name, parameters, encode(object)?);
        decode(self.0.send("replace_status", built).await?.as_bytes())
    }
}

/// Requests strict field validation for custom resources. Only the API server can distinguish a newer field from a misspelt
/// one, and by default it silently drops the latter.
fn strict<K: Decode>(built: Built) -> Built {
    let mut built = built?;
    if K::IS_CUSTOM {
        let uri = hyper::Uri::try_from(format!("{}&fieldValidation=Strict", built.uri()));
        *built.uri_mut() = uri.map_err(|error| request::Error::BuildRequest(error.into()))?;
    }
    Ok(built)
}

fn encode(body: &impl Serialize) -> Result<Vec<u8>> {
    serde_json::to_vec(body).map_err(Error::SerdeError)
}

fn decode<K: Decode>(json: &[u8]) -> Result<K> {
    K::decode(json).map_err(Error::SerdeError)
}

fn split_list(text: &str) -> Result<ObjectList<Raw>> {
    serde_json::from_str(text).map_err(Error::SerdeError)
}

fn decode_list<K: Clone + Decode>(text: &str) -> Result<ObjectList<K>> {
    let list = split_list(text)?;
    let items = list.items.iter().map(|raw| decode::<K>(&raw.json));
    let items = items.collect::<Result<_>>()?;
    Ok(ObjectList {
        types: list.types,
        metadata: list.metadata,
        items,
    })
}

fn decode_event<K: Decode>(event: Event<Raw>) -> watcher::Result<Event<K>> {
    use watcher::Error::{InitialListFailed, WatchFailed};
    Ok(match event {
        Event::Apply(raw) => Event::Apply(decode(&raw.json).map_err(WatchFailed)?),
        Event::Delete(raw) => Event::Delete(decode(&raw.json).map_err(WatchFailed)?),
        Event::Init => Event::Init,
        Event::InitApply(raw) => Event::InitApply(decode(&raw.json).map_err(InitialListFailed)?),
        Event::InitDone => Event::InitDone,
    })
}

fn optional<T>(found: Result<T>) -> Result<Option<T>> {
    match found {
        Err(Error::Api(status)) if status.is_not_found() => Ok(None),
        found => found.map(Some),
    }
}

#[cfg(test)]
mod tests {
    use hyper::Response;
    use k8s_openapi::api::core::v1::ConfigMap;
    use kube::client::Body;
    use serde_json::{Value, json};

    use super::*;
    use crate::api::Pipeline;

    fn answering(answers: Vec<Value>) -> Api<ConfigMap> {
        let (service, mut handle) =
            tower_test::mock::pair::<hyper::Request<Body>, Response<Body>>();
        tokio::spawn(async move {
            for answer in answers {
                let (_, respond) = handle.next_request().await.unwrap();
                respond.send_response(Response::new(Body::from(answer.to_string().into_bytes())));
            }
        });
        Api::namespaced(Client::new(service, "tea"), "tea")
    }

    #[tokio::test]
    async fn a_list_with_an_unreadable_object_is_repeated_before_it_completes() {
        let list = |data: Value| json!({ "metadata": { "resourceVersion": "1" }, "items": [{ "data": data }] });
        let api = answering(vec![list(json!(1)), list(json!({}))]);
        let events: Vec<_> = api
            .watch(watcher::Config::default())
            .take(5)
            .collect()
            .await;
        assert!(matches!(
            events[..3],
            [Ok(Event::Init), Err(_), Ok(Event::Init)]
        ));
        assert!(matches!(
            events[3..],
            [Ok(Event::InitApply(_)), Ok(Event::InitDone)]
        ));
    }

    #[tokio::test]
    async fn a_deletion_returns_an_object_but_not_a_status() {
        for (kind, is_object) in [("ConfigMap", true), ("Status", false)] {
            let api = answering(vec![json!({ "apiVersion": "v1", "kind": kind })]);
            let deleted = api.delete("a", &DeleteParams::default()).await.unwrap();
            assert_eq!(deleted.is_some(), is_object);
        }
    }

    #[tokio::test]
    async fn later_fields_are_sent_for_strict_validation() {
        let (service, mut handle) =
            tower_test::mock::pair::<hyper::Request<Body>, Response<Body>>();
        tokio::spawn(async move {
            while let Some((sent, respond)) = handle.next_request().await {
                assert!(
                    sent.uri()
                        .query()
                        .unwrap()
                        .ends_with("fieldValidation=Strict")
                );
                respond.send_response(Response::new(sent.into_body()));
            }
        });
        let api = Api::<Pipeline>::namespaced(Client::new(service, "tea"), "tea");
        let object = json!({ "metadata": { "name": "shop" }, "spec": { "later": {} } });
        let (pipeline, parameters) = (
            Pipeline::decode_value(&object).unwrap(),
            PostParams::default(),
        );
        assert_eq!(api.create(&parameters, &pipeline).await.unwrap(), pipeline);
        assert_eq!(
            api.replace("shop", &parameters, &pipeline).await.unwrap(),
            pipeline
        );
    }
}
