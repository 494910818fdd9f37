//! A watch cache for one kind of object, which also reflects the operator's own writes.
//!
//! Reconciles read from these caches, so an idle one sends no request to the API server. A watch lags behind the operator's
//! writes. Until it has caught up, the cache returns the write's response instead of the older object, so that no decision is
//! made twice.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Debug,
    sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError},
    time::{Duration, Instant},
};

use futures::{Stream, StreamExt as _};
use kube::{
    Resource, ResourceExt as _,
    core::{ObjectMeta, Status},
    runtime::{
        WatchStreamExt as _,
        reflector::{self, ObjectRef, Store, store::Writer},
        utils::Backoff,
        watcher,
    },
};
use serde::{Serialize, de::DeserializeOwned};
use tokio::sync::watch;

use self::{
    index::{Index, Owners},
    reads::{Log, Read, Scope},
};
use super::{decode::Decode, request};
use crate::api::label;

mod index;
mod packer;
pub(super) mod reads;

/// Namespace and name.
pub type NamespacedName = (String, String);

/// How long a watch request lasts before it is resumed. The limit detects an API server whose machine has lost power.
const WATCH_SECONDS: u32 = 30;

/// How often a forbidden watch is logged.
const REFUSAL_LOG_INTERVAL: Duration = Duration::from_mins(10);

/// A forbidden watch waits a second longer after each refusal, up to this.
const REFUSAL_PAUSE_MAX: Duration = Duration::from_secs(30);

/// Objects per page of a list. A page is decoded whole, and all kinds are listed at the same time.
const PAGE_SIZE: u32 = 100;

/// How long a created object may be missing from the watch before it counts as deleted.
const UNSEEN_LIMIT: Duration = Duration::from_secs(5);

/// The pauses before a lost watch is restarted: one to two seconds, however long the API server is down. The operator resumes
/// work as soon as it is back, and must not act on outdated objects for long.
struct WatchPauses;

impl Iterator for WatchPauses {
    type Item = Duration;

    fn next(&mut self) -> Option<Duration> {
        Some(Duration::from_millis(rand::random_range(1_000..2_000)))
    }
}

impl Backoff for WatchPauses {
    fn reset(&mut self) {}
}

/// The API server's response to one of the operator's writes.
#[derive(Clone)]
struct OwnWrite<K> {
    object: Arc<K>,
    at: Instant,
}

impl<K> OwnWrite<K> {
    fn may_be_unseen(&self) -> bool {
        self.at.elapsed() < UNSEEN_LIMIT
    }
}

/// Called with each object that a watch reports as changed or deleted.
type Listener = Box<dyn Fn(&ObjectMeta) + Send + Sync>;

/// One kind's cache.
#[derive(Clone)]
pub struct Cache<K: Resource<DynamicType = ()> + Clone + 'static> {
    /// Signals the first complete list, and holds the objects if there is no index.
    store: Store<K>,
    index: Option<Arc<Mutex<Index<K>>>>,
    owners: Owners,
    written: Arc<Mutex<BTreeMap<NamespacedName, OwnWrite<K>>>>,
    /// The status code with which the API server has refused the watch for good: 403, or 404 without the CRD.
    refused: watch::Sender<Option<u16>>,
    /// Set after the first complete list.
    listed: Arc<OnceLock<()>>,
    listener: Arc<OnceLock<Listener>>,
    log: Log<Read>,
}

impl<K: Resource<DynamicType = ()> + Clone + 'static> Debug for Cache<K> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Cache")
            .field("kind", &K::kind(&()))
            .finish_non_exhaustive()
    }
}

/// What a watch saw.
#[derive(Debug)]
pub enum Change<K> {
    /// The watch has listed all objects again, so any of them may have changed or be gone.
    Relisted,
    /// This object is new or changed.
    Applied(K),
    /// This object is gone.
    Deleted(K),
}

impl<K> Cache<K>
where
    K: Resource<DynamicType = ()> + Clone + Debug + DeserializeOwned + Send + Sync + 'static,
{
    /// A cache of all objects, and the stream that fills it. The caller must keep polling the stream.
    pub(crate) fn watch_all(api: request::Api<K>) -> (Self, impl Stream<Item = Change<K>> + Send)
    where
        K: Decode,
    {
        let events = api.watch(paged(watcher::Config::default()));
        Self::start(events, Some, Self::empty(None, by_label))
    }

    /// Like [`Self::watch_all`], but stores only what `keep` returns of the selected objects, compactly and indexed by Pipeline.
    pub(super) fn watch_indexed(
        api: request::Api<K>,
        config: watcher::Config,
        keep: fn(K) -> Option<K>,
        owners: Owners,
    ) -> (Self, impl Stream<Item = Change<K>> + Send)
    where
        K: Decode + Serialize,
    {
        let empty = Self::empty(Some(Index::new(owners)), owners);
        Self::start(api.watch(paged(config)), keep, empty)
    }

    fn start(
        events: request::Watch<watcher::Event<K>>,
        keep: fn(K) -> Option<K>,
        (cache, mut writer): (Self, Writer<K>),
    ) -> (Self, impl Stream<Item = Change<K>> + Send) {
        let watched = cache.clone();
        let mut next_pause = Duration::ZERO;
        let mut refusal_logged: Option<Instant> = None;
        let stream = events
            .backoff(WatchPauses)
            .filter_map(move |event| {
                let lasting = event.as_ref().err().filter(|it| is_lasting(it));
                let code = lasting.and_then(answer).map(|it| it.code);
                watched.refused.send_replace(code);
                let pause = code.map(|_| {
                    next_pause = REFUSAL_PAUSE_MAX.min(next_pause + Duration::from_secs(1));
                    next_pause
                });
                let change = match event {
                    Ok(event) => kept(event, keep).and_then(|event| {
                        watched.apply(&event, &mut writer);
                        watched.see(event)
                    }),
                    Err(error) if is_refusal(&error) => {
                        if refusal_logged.is_none_or(|at| at.elapsed() >= REFUSAL_LOG_INTERVAL) {
                            refusal_logged = Some(Instant::now());
                            tracing::error!(
                                kind = %K::kind(&()), %error,
                                "watch is forbidden; apply the Role or ClusterRole of this operator version"
                            );
                        }
                        None
                    }
                    Err(error) if is_lasting(&error) => {
                        if refusal_logged.is_none_or(|at| at.elapsed() >= REFUSAL_LOG_INTERVAL) {
                            refusal_logged = Some(Instant::now());
                            tracing::warn!(kind = %K::kind(&()), "the CRD is not installed; the watch starts once it is");
                        }
                        None
                    }
                    Err(error) => {
                        tracing::warn!(kind = %K::kind(&()), %error, "watch failed, retrying");
                        None
                    }
                };
                if let Some(change) = &change {
                    next_pause = Duration::ZERO;
                    watched.notify(change);
                }
                async move {
                    if let Some(pause) = pause {
                        tokio::time::sleep(pause).await;
                    }
                    change
                }
            });
        (cache, stream)
    }
}

impl<K: Resource<DynamicType = ()> + Clone + 'static> Cache<K> {
    fn see(&self, event: watcher::Event<K>) -> Option<Change<K>> {
        match event {
            watcher::Event::Apply(object) => {
                let key = key(&object);
                let mut written = self.written();
                if written
                    .get(&key)
                    .is_some_and(|ours| !is_newer(ours.object.as_ref(), &object))
                {
                    written.remove(&key);
                }
                Some(Change::Applied(object))
            }
            watcher::Event::Delete(object) => {
                let key = key(&object);
                let mut written = self.written();
                if written
                    .get(&key)
                    .is_some_and(|ours| ours.object.uid() == object.uid())
                {
                    written.remove(&key);
                }
                Some(Change::Deleted(object))
            }
            watcher::Event::Init | watcher::Event::InitApply(_) => None,
            watcher::Event::InitDone => {
                self.written().clear();
                Some(Change::Relisted)
            }
        }
    }

    fn empty(index: Option<Index<K>>, owners: Owners) -> (Self, Writer<K>) {
        let (store, writer) = reflector::store();
        let cache = Self {
            store,
            index: index.map(|index| Arc::new(Mutex::new(index))),
            owners,
            written: Arc::default(),
            refused: watch::Sender::default(),
            listed: Arc::default(),
            listener: Arc::default(),
            log: Log::off(),
        };
        (cache, writer)
    }

    /// A cache without a watch.
    #[cfg(test)]
    #[must_use]
    pub fn of(objects: Vec<K>) -> Self {
        Self::listing(None, objects)
    }

    /// An indexed cache without a watch.
    #[cfg(test)]
    pub(super) fn indexed(objects: Vec<K>) -> Self
    where
        K: Decode + Serialize,
    {
        Self::listing(Some(Index::new(by_label)), objects)
    }

    /// Applies an event to an indexed cache without a watch.
    #[cfg(test)]
    pub(crate) fn deliver(&self, event: &watcher::Event<K>) {
        self.index().unwrap().apply(event);
    }

    fn listing(index: Option<Index<K>>, objects: Vec<K>) -> Self {
        let (cache, mut writer) = Self::empty(index, by_label);
        let listed = objects.into_iter().map(watcher::Event::InitApply);
        for event in listed.chain([watcher::Event::InitDone]) {
            cache.apply(&event, &mut writer);
        }
        cache
    }

    fn apply(&self, event: &watcher::Event<K>, writer: &mut Writer<K>) {
        if let Some(mut index) = self.index() {
            index.apply(event);
        }
        if self.index.is_none() || matches!(event, watcher::Event::InitDone) {
            writer.apply_watcher_event(event);
        }
        if matches!(event, watcher::Event::InitDone) {
            self.listed.get_or_init(|| ());
        }
    }

    /// Whether the first list is complete.
    pub(crate) fn is_listed(&self) -> bool {
        self.listed.get().is_some()
    }

    /// Whether the API server forbids the watch.
    pub(crate) fn is_refused(&self) -> bool {
        *self.refused.borrow() == Some(403)
    }

    /// Whether the watch is forbidden, or the kind's CRD is missing.
    pub(crate) fn is_unavailable(&self) -> bool {
        self.refused.borrow().is_some()
    }

    /// Waits for the first complete list, or until the API server shows that there will be none.
    pub(super) async fn ready_or_unavailable(&self) {
        let mut refused = self.refused.subscribe();
        tokio::select! {
            _ = self.ready() => {}
            _ = refused.wait_for(Option::is_some) => {}
        }
    }

    /// Sets the cache's only listener, for a second controller that shares the cache.
    pub(crate) fn on_change(&self, listener: impl Fn(&ObjectMeta) + Send + Sync + 'static) {
        self.listener.get_or_init(|| Box::new(listener));
    }

    fn notify(&self, change: &Change<K>) {
        if let (Change::Applied(object) | Change::Deleted(object), Some(listener)) =
            (change, self.listener.get())
        {
            listener(object.meta());
        }
    }

    /// Waits for the first complete list.
    ///
    /// # Errors
    /// When the stream that fills the cache is gone.
    pub async fn ready(&self) -> Result<(), reflector::store::WriterDropped> {
        self.store.wait_until_ready().await
    }

    /// The newest known version of an object.
    #[must_use]
    pub fn get(&self, namespace: &str, name: &str) -> Option<Arc<K>> {
        let key = (namespace.to_owned(), name.to_owned());
        self.recorded(Scope::Object, &key, Option::is_none, || self.find(&key))
    }

    fn find(&self, key: &NamespacedName) -> Option<Arc<K>> {
        // Read in this order, because the watch stores a version before it drops the remembered write.
        let ours = self.written().get(key).cloned();
        let seen = self.seen(key);
        let Some(ours) = ours else {
            return seen;
        };
        match seen {
            Some(seen) if !is_newer(ours.object.as_ref(), &seen) => Some(seen),
            None if !ours.may_be_unseen() => None,
            Some(_) | None => Some(ours.object),
        }
    }

    /// The newest versions of all objects that match `wanted`, in order of their names.
    ///
    /// Reads every object of the kind, so a reconcile must not call it.
    pub fn select(&self, wanted: impl Fn(&K) -> bool) -> Vec<Arc<K>> {
        let read = || self.newest(Index::keys, wanted);
        self.recorded(Scope::Kind, &NamespacedName::default(), Vec::is_empty, read)
    }

    /// The newest versions of one Pipeline's objects, in order of their names.
    pub(crate) fn of_pipeline(&self, namespace: &str, pipeline: &str) -> Vec<Arc<K>> {
        let belongs = |object: &K| {
            object.meta().namespace.as_deref() == Some(namespace)
                && self.owners(object).contains(&pipeline)
        };
        let read = || self.newest(|index| index.keys_of(namespace, pipeline), belongs);
        let key = (namespace.to_owned(), pipeline.to_owned());
        self.recorded(Scope::Pipeline, &key, Vec::is_empty, read)
    }

    /// The Pipelines that an object may belong to.
    pub(super) fn owners<'o>(&self, object: &'o K) -> Vec<&'o str> {
        (self.owners)(object.meta())
    }

    fn newest(
        &self,
        candidates: impl Fn(&Index<K>) -> Vec<NamespacedName>,
        wanted: impl Fn(&K) -> bool,
    ) -> Vec<Arc<K>> {
        let mut keys: BTreeSet<NamespacedName> = self
            .written()
            .iter()
            .filter(|(_, ours)| wanted(&ours.object))
            .map(|(key, _)| key.clone())
            .collect();
        match self.index() {
            Some(index) => keys.extend(candidates(&index)),
            None => keys.extend(self.store.state().iter().map(|it| key(it.as_ref()))),
        }
        keys.iter()
            .filter_map(|key| self.find(key))
            .filter(|object| wanted(object))
            .collect()
    }

    /// The version that the watch delivered last.
    fn seen(&self, key: &NamespacedName) -> Option<Arc<K>> {
        match self.index() {
            Some(mut index) => index.get(key),
            None => self.store.get(&ObjectRef::new(&key.1).within(&key.0)),
        }
    }

    fn index(&self) -> Option<MutexGuard<'_, Index<K>>> {
        let index = self.index.as_ref()?;
        Some(index.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// References to all objects.
    #[must_use]
    pub fn references(&self) -> Vec<ObjectRef<K>> {
        self.select(|_| true)
            .iter()
            .map(|object| ObjectRef::from_obj(object.as_ref()))
            .collect()
    }

    /// The store that the watch fills, for a controller to read from. An indexed cache returns a
    /// snapshot.
    #[must_use]
    pub fn store(&self) -> Store<K> {
        if self.index.is_none() {
            return self.store.clone();
        }
        let objects = self.select(|_| true).into_iter().map(Arc::unwrap_or_clone);
        Self::listing(None, objects.collect()).store
    }

    /// Keeps the response to an update until the watch has caught up.
    ///
    /// If the watch no longer has the object, it was deleted meanwhile, and is not brought back.
    pub fn remember_changed(&self, object: K) {
        self.remember(object, false);
    }

    /// Keeps the response to a creation until the watch delivers the object.
    pub fn remember_created(&self, object: K) {
        self.remember(object, true);
    }

    /// Keeps nothing if the watch was faster than the response: no later event would release it.
    pub(super) fn remember(&self, object: K, is_created: bool) {
        let key = key(&object);
        let mut written = self.written();
        let seen = self.seen(&key);
        if seen.map_or(is_created, |seen| is_newer(&object, &seen)) {
            let (object, at) = (Arc::new(lean(object)), Instant::now());
            written.insert(key, OwnWrite { object, at });
        }
    }

    /// Drops the remembered write of an object that the operator has deleted.
    pub fn forget(&self, namespace: &str, name: &str) {
        self.written()
            .remove(&(namespace.to_owned(), name.to_owned()));
    }

    fn written(&self) -> MutexGuard<'_, BTreeMap<NamespacedName, OwnWrite<K>>> {
        self.written.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn paged(config: watcher::Config) -> watcher::Config {
    config.timeout(WATCH_SECONDS).page_size(PAGE_SIZE)
}

/// The Pipeline that an object names in its label, or else the `ShardedPipeline`.
pub(super) fn by_label(meta: &ObjectMeta) -> Vec<&str> {
    let labels = meta.labels.as_ref();
    let name = labels.and_then(|all| {
        all.get(label::PIPELINE)
            .or_else(|| all.get(label::SHARDED_PIPELINE))
    });
    name.map(String::as_str).into_iter().collect()
}

/// The API server's response to a watch that failed to start, if there was one.
pub(super) fn answer(error: &watcher::Error) -> Option<&Status> {
    if let watcher::Error::InitialListFailed(kube::Error::Api(status))
    | watcher::Error::WatchStartFailed(kube::Error::Api(status)) = error
    {
        Some(status)
    } else {
        None
    }
}

/// Whether RBAC forbids the watch.
pub(super) fn is_refusal(error: &watcher::Error) -> bool {
    answer(error).is_some_and(|status| status.code == 403)
}

/// Whether a watch fails until an administrator grants the right or installs the CRD.
fn is_lasting(error: &watcher::Error) -> bool {
    answer(error).is_some_and(|status| matches!(status.code, 403 | 404))
}

/// Removes an object's `managedFields`. They are a third of its size, and only the API server reads them.
fn lean<K: Resource>(mut object: K) -> K {
    object.meta_mut().managed_fields = None;
    object
}

/// What `keep` leaves of an event.
fn kept<K: Resource>(
    event: watcher::Event<K>,
    keep: fn(K) -> Option<K>,
) -> Option<watcher::Event<K>> {
    let keep = |object| keep(lean(object));
    Some(match event {
        watcher::Event::Apply(object) => watcher::Event::Apply(keep(object)?),
        watcher::Event::Delete(object) => watcher::Event::Delete(keep(object)?),
        watcher::Event::InitApply(object) => watcher::Event::InitApply(keep(object)?),
        watcher::Event::Init | watcher::Event::InitDone => event,
    })
}

fn key<K: Resource>(object: &K) -> NamespacedName {
    (
        object.meta().namespace.clone().unwrap_or_default(),
        object.meta().name.clone().unwrap_or_default(),
    )
}

/// Whether `ours` is a later version than `seen`.
///
/// Resource versions are increasing numbers in practice. If they are not numeric, the watched version wins.
fn is_newer<K: Resource>(ours: &K, seen: &K) -> bool {
    let number = |object: &K| object.meta().resource_version.as_ref()?.parse::<u64>().ok();
    match (number(ours), number(seen)) {
        (Some(ours), Some(seen)) => ours > seen,
        (Some(_) | None, _) => false,
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;
    use std::convert::Infallible;

    use futures::stream::BoxStream;
    use http_body_util::StreamBody;
    use hyper::{
        Request, Response,
        body::{Bytes, Frame},
    };
    use k8s_openapi::api::core::v1::ConfigMap;
    use kube::{Client, client::Body};

    use super::*;

    #[tokio::test]
    async fn a_kind_that_may_not_be_listed_is_reported_as_refused() {
        let (service, mut handle) = tower_test::mock::pair::<Request<Body>, Response<Body>>();
        let api = request::Api::<ConfigMap>::all(Client::new(service, "tea"));
        let (cache, stream) = Cache::watch_all(api);
        tokio::spawn(stream.for_each(|_| std::future::ready(())));
        let (_, respond) = handle.next_request().await.unwrap();
        let status = Status::failure("no right", "Forbidden").with_code(403);
        let body = Body::from(serde_json::to_vec(&status).unwrap());
        respond.send_response(Response::builder().status(403).body(body).unwrap());
        let mut refusals = cache.refused.subscribe();
        refusals.wait_for(Option::is_some).await.unwrap();
        assert!(cache.select(|_| true).is_empty());
        assert!(cache.ready().now_or_never().is_none());
        assert!(cache.is_refused() && !cache.is_listed());
    }

    #[tokio::test(start_paused = true)]
    async fn a_watch_of_an_api_server_that_has_vanished_is_made_anew_within_a_minute() {
        let (service, mut handle) = tower_test::mock::pair::<Request<Body>, Response<Silence>>();
        let api = request::Api::<ConfigMap>::all(Client::new(service, "tea"));
        let (_cache, stream) = Cache::watch_all(api);
        tokio::spawn(stream.for_each(|_| std::future::ready(())));
        let list = r#"{ "metadata": { "resourceVersion": "1" }, "items": [] }"#;
        let list = futures::stream::iter([Ok(Frame::data(list.into()))]);
        for body in [list.boxed(), futures::stream::pending().boxed()] {
            let (_, respond) = handle.next_request().await.unwrap();
            respond.send_response(Response::new(StreamBody::new(body)));
        }
        let again = tokio::time::timeout(Duration::from_mins(1), handle.next_request());
        assert!(again.await.unwrap().is_some());
    }

    #[tokio::test(start_paused = true)]
    async fn a_watch_is_made_anew_within_seconds_after_an_outage_of_any_length() {
        let (service, mut handle) = tower_test::mock::pair::<Request<Body>, Response<Body>>();
        let api = request::Api::<ConfigMap>::all(Client::new(service, "tea"));
        let (_cache, stream) = Cache::watch_all(api);
        tokio::spawn(stream.for_each(|_| std::future::ready(())));
        let list = br#"{ "metadata": { "resourceVersion": "1" }, "items": [] }"#;
        let (_, respond) = handle.next_request().await.unwrap();
        respond.send_response(Response::new(Body::from(list.to_vec())));
        for _ in 0..100 {
            let again = tokio::time::timeout(Duration::from_secs(3), handle.next_request());
            let (_, respond) = again.await.unwrap().unwrap();
            respond.send_error("connection refused");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_forbidden_watch_backs_off() {
        assert_backs_off(403).await;
    }

    #[tokio::test(start_paused = true)]
    async fn a_watch_without_its_crd_backs_off() {
        assert_backs_off(404).await;
    }

    async fn assert_backs_off(code: u16) {
        let (service, mut handle) = tower_test::mock::pair::<Request<Body>, Response<Body>>();
        let api = request::Api::<ConfigMap>::all(Client::new(service, "tea"));
        let (_cache, stream) = Cache::watch_all(api);
        tokio::spawn(stream.for_each(|_| std::future::ready(())));
        let status = Status::failure("refused", "Refused").with_code(code);
        let mut waited = Duration::ZERO;
        for _ in 0..100 {
            let since = tokio::time::Instant::now();
            let (_, respond) = handle.next_request().await.unwrap();
            waited = since.elapsed();
            let body = Body::from(serde_json::to_vec(&status).unwrap());
            respond.send_response(Response::builder().status(code).body(body).unwrap());
        }
        assert!((REFUSAL_PAUSE_MAX..2 * REFUSAL_PAUSE_MAX).contains(&waited));
    }

    /// A body that need not end.
    type Silence = StreamBody<BoxStream<'static, Result<Frame<Bytes>, Infallible>>>;

    fn object(name: &str, version: &str, uid: &str) -> ConfigMap {
        let mut object = ConfigMap::default();
        object.metadata.name = Some(name.into());
        object.metadata.namespace = Some("tea".into());
        object.metadata.resource_version = Some(version.into());
        object.metadata.uid = Some(uid.into());
        object
    }

    fn version(cache: &Cache<ConfigMap>) -> Option<String> {
        cache
            .get("tea", "a")
            .and_then(|object| object.metadata.resource_version.clone())
    }

    #[test]
    fn our_write_stands_until_the_watch_has_caught_up() {
        let cache = Cache::of(vec![object("a", "5", "u")]);
        cache.remember_changed(object("a", "9", "u"));
        assert_eq!(version(&cache).as_deref(), Some("9"));
        cache.see(watcher::Event::Apply(object("a", "7", "u")));
        assert_eq!(version(&cache).as_deref(), Some("9"));
        cache.see(watcher::Event::Apply(object("a", "9", "u")));
        assert!(cache.written().is_empty());
    }

    #[test]
    fn a_write_that_the_watch_has_delivered_is_not_kept_twice() {
        let cache = Cache::indexed(vec![object("a", "9", "u")]);
        cache.remember_changed(object("a", "9", "u"));
        cache.remember_created(object("a", "8", "u"));
        assert!(cache.written().is_empty());
        assert_eq!(cache.store().len(), 1);
    }

    #[test]
    fn an_object_is_seen_before_the_watch_tells_only_if_we_made_it() {
        let cache = Cache::of(vec![]);
        cache.remember_changed(object("a", "9", "u"));
        assert_eq!(cache.select(|_| true).len(), 0);
        cache.remember_created(object("a", "9", "u"));
        assert_eq!(cache.select(|_| true).len(), 1);
    }

    #[test]
    fn a_deletion_ends_what_we_wrote_only_if_it_was_the_same_object() {
        let cache = Cache::of(vec![]);
        cache.remember_created(object("a", "9", "new"));
        cache.see(watcher::Event::Delete(object("a", "8", "old")));
        assert_eq!(version(&cache).as_deref(), Some("9"));
        cache.see(watcher::Event::Delete(object("a", "12", "new")));
        assert_eq!(version(&cache), None);
    }
}
