//! Paces automatic updates across all namespaces that the operator watches. The rules are in `plan::maintenance::pacing`.

use std::{
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

use jiff::SignedDuration;
use kube::core::{DeserializeGuard, ObjectMeta};

use super::{
    plan::{
        input::maintenance::{Offer, Request, Turn},
        maintenance::pacing::{Member, Pacer},
    },
    resolve::Defaults,
};
use crate::{
    api::{Pipeline, ShardedPipeline, class::GroupClass, image, maintenance::MaintenanceStatus},
    kubernetes::{cache::Cache, store::Guarded},
    render::hash,
};

/// How long one reading of all Pipelines is reused to refuse slots. A slot is granted only on a fresh one.
const REUSE: Duration = Duration::from_secs(1);

/// The operator's settings for automatic updates.
#[derive(Clone, Debug)]
pub(crate) struct Settings {
    /// How many groups may update at once.
    pub(crate) limit: u16,
    pub(crate) settling: SignedDuration,
    /// Server patch releases besides the default images.
    pub(crate) patches: Vec<String>,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            limit: 1,
            settling: SignedDuration::from_mins(5),
            patches: Vec::new(),
        }
    }
}

/// What a class counts of a group of either kind.
pub(super) struct Group<'a> {
    pub(super) metadata: &'a ObjectMeta,
    pub(super) class: Option<&'a GroupClass>,
    pub(super) maintenance: Option<&'a MaintenanceStatus>,
}

/// Exists once for each term as leader.
#[derive(Debug, Default)]
pub(crate) struct Fleet {
    limit: u16,
    offer: Arc<Offer>,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    caches: Vec<Cache<Guarded>>,
    parents: Vec<Cache<DeserializeGuard<ShardedPipeline>>>,
    pacer: Pacer,
    read_at: Option<Instant>,
}

impl Fleet {
    pub(super) fn new(settings: &Settings, defaults: &Defaults) -> Self {
        let images = format!("{} {}", defaults.duke_image, defaults.exporter_image);
        let images = hash::digest(images.as_bytes());
        let mut patches = vec![defaults.redis_image.clone(), image::SHARDED.to_owned()];
        patches.extend_from_slice(&settings.patches);
        Self {
            limit: settings.limit,
            offer: Arc::new(Offer {
                operator: format!("{}+{images:.6}", env!("CARGO_PKG_VERSION")),
                patches,
                settling: settings.settling,
            }),
            state: Mutex::default(),
        }
    }

    /// Adds the Pipelines of one namespace, or of all.
    pub(super) fn add(&self, pipelines: Cache<Guarded>) {
        self.state().caches.push(pipelines);
    }

    /// Adds the `ShardedPipeline`s likewise. Each takes a changed class as one group.
    pub(crate) fn add_sharded(&self, parents: Cache<DeserializeGuard<ShardedPipeline>>) {
        self.state().parents.push(parents);
    }

    /// Calls `visit` with each group that has a status, and returns whether all groups are known.
    pub(super) fn visit(&self, mut visit: impl FnMut(Group<'_>)) -> bool {
        let state = self.state();
        let pipelines = state.caches.iter().flat_map(|it| it.store().state());
        for guarded in pipelines {
            if let Ok(Pipeline {
                metadata,
                status: Some(status),
                ..
            }) = &guarded.0
            {
                let (class, maintenance) = (status.class.as_deref(), status.maintenance.as_deref());
                visit(Group {
                    metadata,
                    class,
                    maintenance,
                });
            }
        }
        for guarded in state.parents.iter().flat_map(|it| it.store().state()) {
            if let Ok(ShardedPipeline {
                metadata,
                status: Some(status),
                ..
            }) = &guarded.0
            {
                let (class, maintenance) = (status.class.as_deref(), status.maintenance.as_deref());
                visit(Group {
                    metadata,
                    class,
                    maintenance,
                });
            }
        }
        state.is_complete()
    }

    /// Gives the planner the offer, and the answer to an update that the Pipeline's status shows as waiting.
    pub(crate) fn complete(&self, request: &mut Request, pipeline: &Pipeline) {
        request.offer = Arc::clone(&self.offer);
        let Some(asking) = Member::of(pipeline).filter(Member::is_waiting) else {
            return;
        };
        let mut state = self.state();
        let is_old = state.read_at.is_none_or(|at| at.elapsed() >= REUSE);
        if is_old || state.pacer.turn(&asking, self.limit) == Turn::Granted {
            state.read();
        }
        request.turn = state.pacer.request(asking, self.limit);
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    fn is_complete(&self) -> bool {
        let (mut pipelines, mut parents) = (self.caches.iter(), self.parents.iter());
        pipelines.all(|it| it.is_listed() || it.is_refused())
            && parents.all(|it| it.is_listed() || it.is_unavailable())
    }

    /// Leaves out a namespace whose watch is forbidden. Its groups could never free their slots.
    fn read(&mut self) {
        let (mut members, is_complete) = (Vec::new(), self.is_complete());
        for cache in self.caches.iter().filter(|it| !it.is_refused()) {
            let all = cache.select(|_| true);
            members.extend(all.iter().filter_map(|it| Member::of(it.0.as_ref().ok()?)));
        }
        for cache in self.parents.iter().filter(|it| !it.is_unavailable()) {
            let all = cache.select(|_| true);
            let all = all.iter().filter_map(|it| it.0.as_ref().ok());
            members.extend(all.filter_map(|it| Member::of(&it.as_pipeline())));
        }
        self.pacer.refresh(members, is_complete);
        self.read_at = Some(Instant::now());
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::kubernetes::decode::Decode as _;

    fn group(namespace: &str, stage: &str) -> Pipeline {
        let update = json!({ "stage": stage, "since": "2027-01-01T00:00:00Z", "operator": "2", "templates": true });
        let object = json!({
            "apiVersion": "kubernetes.lol/v1", "kind": "Pipeline", "spec": {},
            "metadata": { "name": "shop", "namespace": namespace, "resourceVersion": "1" },
            "status": { "maintenance": { "update": update } },
        });
        Pipeline::decode_value(&object).unwrap()
    }

    /// The answers of a new leader that watches the namespace of each of these groups.
    fn answers(groups: &[Pipeline]) -> Vec<Turn> {
        let fleet = Fleet::new(&Settings::default(), &Defaults::default());
        for group in groups {
            fleet.add(Cache::of(vec![DeserializeGuard(Ok(group.clone()))]));
        }
        let ask = |group: &Pipeline| {
            let mut request = Request::default();
            fleet.complete(&mut request, group);
            request.turn
        };
        groups.iter().map(ask).collect()
    }

    #[test]
    fn the_watched_namespaces_share_the_slots() {
        let queued = [group("tea", "Queued"), group("coffee", "Queued")];
        assert_eq!(answers(&queued), [Turn::Granted, Turn::Wait]);
        let running = [group("tea", "Queued"), group("coffee", "Running")];
        assert_eq!(answers(&running), [Turn::Wait, Turn::Wait]);
        assert_eq!(answers(&running[..1]), [Turn::Granted]);
    }
}
