//! Paces automatic updates across all namespaces that the operator watches. The rules are in `plan::maintenance::pacing`.

use std::{
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

use jiff::SignedDuration;

use super::{
    plan::{
        input::maintenance::{Offer, Request, Turn},
        maintenance::pacing::{Member, Pacer},
    },
    resolve::Defaults,
};
use crate::{
    api::{Pipeline, image},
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

/// Exists once for each term as leader.
#[derive(Debug, Default)]
pub(super) struct Fleet {
    limit: u16,
    offer: Arc<Offer>,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    caches: Vec<Cache<Guarded>>,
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

    /// Gives the planner the offer, and the answer to an update that the Pipeline's status shows as waiting.
    pub(super) fn complete(&self, request: &mut Request, pipeline: &Pipeline) {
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
    /// Leaves out a namespace whose watch is forbidden. Its groups could never free their slots.
    fn read(&mut self) {
        let (mut members, mut is_complete) = (Vec::new(), true);
        for cache in self.caches.iter().filter(|it| !it.is_refused()) {
            is_complete &= cache.is_listed();
            let all = cache.select(|_| true);
            members.extend(all.iter().filter_map(|it| Member::of(it.0.as_ref().ok()?)));
        }
        self.pacer.refresh(members, is_complete);
        self.read_at = Some(Instant::now());
    }
}

#[cfg(test)]
mod tests {
    use kube::core::DeserializeGuard;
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
