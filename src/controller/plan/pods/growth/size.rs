//! The memory limit that a group has grown to, and where that is recorded. Pure.
//!
//! The status has it first, then the StatefulSet, then the PVCs, from which a recreated Pipeline takes it.

use std::sync::Arc;

use k8s_openapi::{
    api::{
        apps::v1::StatefulSet,
        core::v1::{Container, PodSpec, PodTemplateSpec},
    },
    apimachinery::pkg::api::resource::Quantity,
};
use kube::ResourceExt as _;
use pipeline_mover_api::restore;

use super::bounds;
use crate::{
    api::{
        FollowStage,
        follow::Origin,
        label::{self, Component},
        maintenance::growth::bytes,
        quantity,
    },
    controller::plan::{
        input::view::GroupView,
        pods::storage::spelled,
        step::{ApiRequest, Step, Target},
    },
    kubernetes::{kind::Object, resources::Resources},
};

const MIB: u64 = 1 << 20;
/// The share of `maxmemory` at which a group grows.
pub(super) const FULL_PERCENT: u64 = 75;

/// The server's memory in a group with `growTo.memory`, in bytes.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) struct Size {
    /// The limit that applies now.
    pub(crate) limit: u64,
    pub(super) bound: u64,
    spec_limit: u64,
    spec_request: Option<u64>,
    /// Whether a restore has yet to begin, so that the limit may still fall. The records have the spec's limit meanwhile.
    is_provisional: bool,
}

impl Size {
    /// `now` must have the spec's own limit. `restored` reads what a restore has found in its store.
    pub(crate) fn of(
        now: &GroupView<'_>,
        restored: fn(&GroupView<'_>) -> Option<restore::Status>,
    ) -> Option<Self> {
        let (bound, spec) = (
            bytes(bounds(now)?.memory.as_ref())?,
            now.desired.config.sizing.as_ref()?,
        );
        let spec_limit = spec.limit?;
        let live = now.observed.stateful_set(&now.desired.names);
        let is_new = live.is_none();
        let status = now.observed.status.maintenance.as_ref();
        let claims = now.observed.claims.values();
        // Without a master, the PVCs may hold data that needs a limit which an edit has dropped.
        let is_unloaded = is_new || !now.master_answers();
        let recorded = claims
            .filter(|it| it.volume.has_template_name && (is_unloaded || it.inherited))
            .filter_map(|it| it.volume.grown_memory)
            .chain(status.and_then(|it| bytes(it.memory.as_ref())))
            .chain(applied(now))
            .max()
            .filter(|it| *it > spec_limit);
        let initial = now.desired.maintenance.initial_memory;
        let initial = initial.filter(|it| *it > spec_limit);
        let is_first = is_new && now.observed.data.is_empty();
        let is_restore = matches!(
            now.desired.master.follow.origin.as_deref(),
            Some(Origin::Restore(..))
        );
        let was_provisional = is_restore && applied(now).is_some_and(|it| it <= spec_limit);
        let is_for_source = now.is_following() && (is_first || was_provisional);
        let is_pending = matches!(now.stage(), None | Some(FollowStage::Pending));
        let size = Self {
            limit: spec_limit,
            bound,
            spec_limit,
            spec_request: spec.reserved,
            is_provisional: is_for_source
                && is_restore
                && is_pending
                && recorded.or(initial).is_none(),
        };
        let found = restored(now).filter(|_| now.is_following());
        let needed = found.as_ref().and_then(|it| size.for_backup(now, it));
        // Data of unknown size gets the bound. While the restore pod has no result, the pods stay as they are.
        let present = live.and_then(limit_of).filter(|_| found.is_none());
        let for_source = is_for_source.then(|| needed.or(present).unwrap_or(bound));
        let for_shard = initial.filter(|_| is_first);
        let grown = recorded.or(for_source).or(for_shard).max(needed);
        Some(size.with_limit(grown.unwrap_or(0).min(bound).max(spec_limit)))
    }

    /// The limit that the group would grow to with a backup's data. The store does not record what archived writes add to that.
    fn for_backup(mut self, now: &GroupView<'_>, found: &restore::Status) -> Option<u64> {
        let backup = found.backup.as_ref();
        let backup = backup.filter(|it| it.used_memory > 0 && found.total_bytes <= it.bytes)?;
        while self.limit < self.bound
            && backup.used_memory >= self.max_memory(now)? / 100 * FULL_PERCENT
        {
            self = self.next();
        }
        Some(self.limit)
    }

    /// Half as much again, in whole mebibytes, up to the bound.
    pub(super) fn next(self) -> Self {
        let larger = self.limit.saturating_add(MIB.max(self.limit / 2));
        self.with_limit(larger.div_ceil(MIB).saturating_mul(MIB).min(self.bound))
    }

    /// `maxmemory` at this limit, if the operator derives it.
    pub(super) fn max_memory(self, now: &GroupView<'_>) -> Option<u64> {
        now.desired.config.sizing.as_ref()?.max_memory(self.limit)
    }

    /// The limit for the status, if it lasts and is above the spec's.
    pub(super) fn lasting(self) -> Option<u64> {
        self.grown().filter(|_| !self.is_provisional)
    }

    /// The limit, if it is above the spec's.
    pub(super) fn grown(self) -> Option<u64> {
        (self.limit > self.spec_limit).then_some(self.limit)
    }

    pub(super) fn with_limit(self, limit: u64) -> Self {
        Self { limit, ..self }
    }

    /// The request keeps its share of the limit, and so the pod keeps its `QoS` class.
    pub(crate) fn request(self) -> Option<u64> {
        let request = self.spec_request?;
        if request == self.spec_limit {
            return Some(self.limit);
        }
        let scaled = u128::from(request) * u128::from(self.limit) / u128::from(self.spec_limit);
        Some((u64::try_from(scaled).ok()? / MIB * MIB).max(request))
    }

    /// The values that a resize sets.
    pub(super) fn resources(self) -> Resources {
        let mut container = Container {
            name: Component::Data.as_str().to_owned(),
            ..Container::default()
        };
        self.write(&mut container);
        Resources::requested(&PodSpec {
            containers: vec![container],
            ..PodSpec::default()
        })
    }

    pub(super) fn apply(self, set: &mut StatefulSet) {
        let annotations = set.annotations_mut();
        let record = self.lasting().unwrap_or(self.spec_limit);
        annotations.insert(label::GROWN_MEMORY.to_owned(), spelled(record));
        if let Some(server) = server_mut(&mut set.spec.template).filter(|_| self.grown().is_some())
        {
            self.write(server);
        }
    }

    fn write(self, server: &mut Container) {
        let resources = server.resources.get_or_insert_default();
        for (values, size) in [
            (&mut resources.limits, Some(self.limit)),
            (&mut resources.requests, self.request()),
        ] {
            if let Some(size) = size {
                let values = values.get_or_insert_default();
                values.insert("memory".to_owned(), Quantity(spelled(size)));
            }
        }
    }
}

/// Gives the rendered StatefulSet the grown size.
pub(crate) fn apply(size: Option<Size>, mut rendered: Vec<Object>) -> Vec<Object> {
    if let Some(size) = size.filter(|it| it.grown().is_some() || it.is_provisional) {
        for object in &mut rendered {
            if let Object::StatefulSet(set) = object {
                size.apply(Arc::make_mut(set));
            }
        }
    }
    rendered
}

/// Gives a pinned template the server's rendered resources, so that growth brings no other change along.
pub(crate) fn copy_resources(rendered: &PodTemplateSpec, pinned: &mut PodTemplateSpec) {
    if let Some((from, to)) = server(rendered).zip(server_mut(pinned)) {
        to.resources.clone_from(&from.resources);
    }
}

fn server(template: &PodTemplateSpec) -> Option<&Container> {
    let mut containers = template.spec.as_ref()?.containers.iter();
    containers.find(|it| it.name == Component::Data.as_str())
}

fn server_mut(template: &mut PodTemplateSpec) -> Option<&mut Container> {
    let mut containers = template.spec.as_mut()?.containers.iter_mut();
    containers.find(|it| it.name == Component::Data.as_str())
}

/// The memory limit of a StatefulSet's next pod.
pub(super) fn limit_of(set: &StatefulSet) -> Option<u64> {
    let resources = server(&set.spec.template)?.resources.as_ref()?;
    quantity::memory(resources.limits.as_ref())
}

/// The grown limit of the live StatefulSet.
pub(super) fn applied(now: &GroupView<'_>) -> Option<u64> {
    let live = now.observed.stateful_set(&now.desired.names)?;
    bytes(live.annotations().get(label::GROWN_MEMORY))
}

/// Copies the StatefulSet's record to the PVCs. It lowers theirs only once a master has loaded the data.
pub(super) fn record_on_claims(now: &GroupView<'_>) -> Vec<Step> {
    let size = applied(now);
    let may_lower = now.master_answers() && now.observed.stateful_set(&now.desired.names).is_some();
    let claims = now.observed.claims.values();
    claims
        .filter(|it| it.volume.has_template_name && !it.leaving)
        .filter(|it| it.volume.grown_memory < size || (may_lower && it.volume.grown_memory > size))
        .map(|it| {
            let why = format!("recording the memory limit on {}", it.name);
            ApiRequest::RecordMemory(Target::new(&it.name, &it.uid), size.map(spelled)).step(why)
        })
        .collect()
}
