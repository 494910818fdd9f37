//! The protections that a group gets unless its spec overrides them: a password, a volume with an AOF, a memory limit, fencing
//! and internal TLS.
//!
//! The operator chooses them once, when it creates the group, and stores that [`Record`] with the group's data, so that a
//! later operator's defaults do not change an existing group. The part that applies to the current spec is a [`Fragment`].
//! The effective spec is the user's spec merged over its [class](super::class), and then over that fragment.
//! This module does no I/O.

use k8s_openapi::{
    api::core::v1::{EmptyDirVolumeSource, ResourceRequirements},
    apimachinery::pkg::api::resource::Quantity,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use super::{
    DataSpec, Durability, Pipeline, PipelineSpec, ShardedPipeline, directive, maintenance::growth,
    names::DATA_VOLUME, quantity, rule::storage::AUTO_SIZE, spec::written::Written,
};

const MIB: u64 = 1 << 20;
const GIB: u64 = 1 << 30;
/// The memory request and limit of a server, in bytes.
const MEMORY: u64 = 512 * MIB;
/// The smallest default volume, in bytes. Google's Hyperdisk provisions no less.
const VOLUME_MIN: u64 = 4 * GIB;
/// The requests of a server whose spec and record name no resources.
pub const REQUESTS: [(&str, &str); 2] = [("cpu", "50m"), ("memory", "64Mi")];

/// The defaults that a group was created with. The record is empty for groups that predate these defaults.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
#[serde(default, rename_all = "camelCase")]
#[expect(clippy::struct_excessive_bools, reason = "independent defaults")]
pub struct Record {
    password: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    memory: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    volume_size: Option<String>,
    append_only: bool,
    fencing: bool,
    /// Whether a group that was created as a cache gets a volume and an AOF once its eviction policy is no longer `allkeys-*`.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    persists_as_store: bool,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    internal_tls: bool,
    /// The class that the group follows while its spec names none.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub class: String,
}

/// The PVCs that a group has, or that its StatefulSet requests.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Volumes {
    /// The size that they were requested with, as a quantity.
    pub size: String,
    /// Whether one of them may hold data.
    pub is_bound: bool,
}

impl Record {
    /// The defaults of a new group. They also cover fields that `spec` sets or opts out of, since a later edit may remove those.
    #[must_use]
    pub fn for_new_group(spec: &PipelineSpec) -> Self {
        let data = &spec.pipeline;
        // A server needs twice its `maxmemory`, to leave room for forks and buffers.
        let max_memory = data.directive("maxmemory");
        let needed = max_memory.and_then(|it| directive::size(&it)?.checked_mul(2));
        let memory = needed.unwrap_or(0).max(MEMORY);
        let is_cache = is_cache(data);
        let size = data.storage.as_ref().and_then(|it| it.size.clone());
        let size = size.filter(|it| it != AUTO_SIZE);
        let derived = || initial_size(named_memory(data).unwrap_or(memory));
        let asks_for_volume = data
            .storage
            .as_ref()
            .is_some_and(|it| it.size.is_some() || it.storage_class_name.is_some());
        Self {
            password: true,
            memory: Some(format!("{}Mi", memory.div_ceil(MIB))),
            volume_size: (!is_cache || asks_for_volume).then(|| size.unwrap_or_else(derived)),
            append_only: !is_cache,
            fencing: true,
            persists_as_store: is_cache,
            internal_tls: true,
            class: String::new(),
        }
    }

    /// Replaces the lost record of a running group. Its pods keep connecting to each other as the `effective` spec has them do.
    #[must_use]
    pub fn for_running_group(effective: &PipelineSpec) -> Self {
        Self {
            internal_tls: effective.group_tls().is_some(),
            ..Self::for_new_group(effective)
        }
    }

    /// Reads the annotation [`DEFAULTS`](super::label::DEFAULTS).
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        serde_json::from_str(text).ok()
    }

    /// The value of that annotation. The empty record needs none.
    #[must_use]
    pub fn text(&self) -> Option<String> {
        (*self != Self::default()).then(|| json!(self).to_string())
    }

    /// The defaults that apply to `spec` in a group with these volumes. The empty record only resolves the storage size `auto`.
    #[must_use]
    pub fn fragment(&self, spec: &PipelineSpec, volumes: Option<&Volumes>) -> Fragment {
        let (data, mut fragment) = (&spec.pipeline, Fragment::default());
        if self.password && spec.auth.is_none() && !spec.no_password {
            fragment.set("auth", json!({}));
        }
        if self.internal_tls && spec.tls.is_none() && spec.internal_tls.is_none() {
            fragment.set("internalTls", json!(true));
        }
        if self.fencing && spec.durability.is_none() && data.replicas >= 2 {
            fragment.set("durability", json!(Durability::Bounded));
        }
        if let Some(memory) = self.memory.as_ref().filter(|_| !names_memory(data)) {
            fragment.set("pipeline.resources.limits.memory", json!(memory));
            fragment.set("pipeline.resources.requests.memory", json!(memory));
            if data.resources.is_none() {
                fragment.set("pipeline.resources.requests.cpu", json!(REQUESTS[0].1));
            }
        }
        let size = self.size(data, volumes);
        if let Some(size) = &size {
            fragment.set("pipeline.storage.size", json!(size));
            if let Some(bound) = growth_bound(spec, size) {
                fragment.set("maintenance.growTo.storage", json!(bound));
            }
        }
        let has_volume = size.is_some() || data.volume_name().is_some();
        if (self.append_only || self.has_become_store(data))
            && has_volume
            && !names_append_only(data)
        {
            fragment.set("pipeline.config.appendonly", json!("yes"));
        }
        fragment
    }

    fn has_become_store(&self, data: &DataSpec) -> bool {
        self.persists_as_store && !is_cache(data)
    }

    /// The size of the PVCs, if the group has some and the spec does not name it.
    fn size(&self, data: &DataSpec, volumes: Option<&Volumes>) -> Option<String> {
        let chosen = || {
            let recorded = || quantity::bytes(&Quantity(self.memory.clone()?));
            let derived = || initial_size(named_memory(data).or_else(recorded).unwrap_or(MEMORY));
            volumes.map_or_else(derived, |it| it.size.clone())
        };
        if has_auto_size(data) {
            return Some(chosen());
        }
        let has_empty_dir = data.storage.iter().any(|it| it.empty_dir.is_some());
        if has_empty_dir || data.volume_name().is_some() {
            return None;
        }
        // Bound PVCs stay when the store becomes a cache again.
        let has_added = self.persists_as_store && volumes.is_some_and(|it| it.is_bound);
        let added = || (has_added || self.has_become_store(data)).then(chosen);
        self.volume_size.clone().or_else(added)
    }
}

fn is_cache(data: &DataSpec) -> bool {
    let policy = data.directive("maxmemory-policy");
    policy.is_some_and(|it| it.starts_with("allkeys-"))
}

fn has_auto_size(data: &DataSpec) -> bool {
    let size = data.storage.as_ref().and_then(|it| it.size.as_deref());
    size == Some(AUTO_SIZE)
}

fn initial_size(memory: u64) -> String {
    gibibytes(volume_for(memory).max(VOLUME_MIN))
}

/// The volume size for a memory limit: room for an AOF's base, as much again of later writes, a rewrite and a snapshot.
#[must_use]
pub fn volume_for(memory: u64) -> u64 {
    memory.saturating_mul(4)
}

fn gibibytes(size: u64) -> String {
    format!("{}Gi", size.div_ceil(GIB))
}

/// The size to which a default volume may grow after the memory limit has been raised.
///
/// The volume grows only when it fills up. A mistyped limit therefore costs no storage, and a storage class that cannot
/// expand volumes does not block the edit.
fn growth_bound(spec: &PipelineSpec, size: &str) -> Option<String> {
    let bounds = spec.maintenance.as_ref().and_then(|it| it.grow_to.as_ref());
    let grown = bounds.and_then(|it| growth::bytes(it.memory.as_ref()));
    let needed = volume_for(named_memory(&spec.pipeline).max(grown)?);
    let is_open = bounds.is_none_or(|it| it.storage.is_none());
    let size = quantity::bytes(&Quantity(size.to_owned()))?;
    // `auto` never chooses such a small size, so this is the chart's former default, which an upgrade must not resize. That
    // chart rejected a memory limit above the volume size, so a larger limit must have been set since.
    let is_kept = has_auto_size(&spec.pipeline)
        && size < VOLUME_MIN
        && named_memory(&spec.pipeline) <= Some(size);
    (is_open && !is_kept && needed > size).then(|| gibibytes(needed))
}

fn names_memory(data: &DataSpec) -> bool {
    let lists = data
        .resources
        .iter()
        .flat_map(|it| [&it.limits, &it.requests]);
    lists.flatten().any(|it| it.contains_key("memory"))
}

/// The memory limit in the spec. Without a limit, the request is used, but only to raise the default.
fn named_memory(data: &DataSpec) -> Option<u64> {
    let resources = data.resources.as_ref()?;
    let requested = || Some(quantity::memory(resources.requests.as_ref())?.max(MEMORY));
    quantity::memory(resources.limits.as_ref()).or_else(requested)
}

fn names_append_only(data: &DataSpec) -> bool {
    data.directive("appendonly").is_some()
        || data.command.iter().any(|it| it.contains("appendonly"))
}

/// Fields of a spec that apply although the user has not written them.
#[derive(Clone, Debug, Default, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
pub struct Fragment {
    #[serde(flatten)]
    #[schemars(skip)]
    fields: Map<String, Value>,
}

impl Fragment {
    /// Takes the fields of an object.
    pub(super) fn of(object: Value) -> Self {
        let Value::Object(fields) = object else {
            return Self::default();
        };
        Self { fields }
    }

    fn set(&mut self, path: &str, value: Value) {
        let nested = path
            .rsplit('.')
            .fold(value, |inner, key| json!({ key: inner }));
        fill(&mut self.fields, &nested);
    }

    /// Merges `spec` over these defaults, which gives the effective spec.
    ///
    /// # Errors
    /// If a default does not have the type of its field in the spec.
    pub fn under(&self, spec: &PipelineSpec) -> serde_json::Result<PipelineSpec> {
        let mut merged = spec.as_written();
        let defaults = json!(self);
        let size = "/pipeline/storage/size";
        if let Some((written, chosen)) = merged.pointer_mut(size).zip(defaults.pointer(size))
            && *written == AUTO_SIZE
        {
            written.clone_from(chosen);
        }
        if let Some(fields) = merged.as_object_mut() {
            fill(fields, &defaults);
        }
        // Parse from text, as for every other spec, so that no second deserialiser is compiled.
        let mut effective: PipelineSpec = serde_json::from_slice(merged.to_string().as_bytes())?;
        effective.written = Written::of(&merged);
        Ok(effective)
    }
}

/// Adds the fields that `written` lacks, at any depth.
fn fill(written: &mut Map<String, Value>, defaults: &Value) {
    for (key, default) in defaults.as_object().into_iter().flatten() {
        match written.entry(key).or_insert(Value::Null) {
            Value::Object(inner) => fill(inner, default),
            unset @ Value::Null => unset.clone_from(default),
            Value::Bool(_) | Value::Number(_) | Value::String(_) | Value::Array(_) => {}
        }
    }
}

impl Pipeline {
    /// The Pipeline with the defaults that the operator would give it as a new group.
    #[must_use]
    pub fn as_new_group(&self) -> Self {
        Self {
            spec: self.spec.of_new_group(),
            ..self.clone()
        }
    }

    /// The Pipeline with the class and the defaults that its status reports filled in.
    #[must_use]
    pub fn effective(&self) -> Self {
        let mut effective = self.clone();
        let Some(status) = &self.status else {
            return effective;
        };
        if let Some(class) = &status.class {
            let state = status.maintenance.as_deref();
            effective.spec = class.under(&self.spec, &self.metadata, state);
        }
        if let Some(fragment) = &status.defaults {
            effective.spec = effective.spec.with_reported(fragment);
        }
        effective
    }
}

impl ShardedPipeline {
    /// The `ShardedPipeline` with the class and the defaults that its status reports filled into the template.
    #[must_use]
    pub fn effective(&self) -> Self {
        let mut effective = self.clone();
        effective.spec.template = self.as_pipeline().effective().spec;
        effective
    }
}

impl PipelineSpec {
    fn of_new_group(&self) -> Self {
        match Record::for_new_group(self).fragment(self, None).under(self) {
            Ok(effective) => effective,
            Err(error) => unreachable!("a record gives only valid fields: {error}"),
        }
    }

    /// Applies the defaults from a status. If this version cannot parse them, all defaults apply, so that a copy of the
    /// group never loses a protection.
    fn with_reported(&self, reported: &Fragment) -> Self {
        reported.under(self).unwrap_or_else(|_| self.of_new_group())
    }

    /// Opts out explicitly of each protection that this effective spec lacks, so that a new group created from it behaves the same.
    pub fn state_opt_outs(&mut self) {
        self.no_password = self.auth.is_none();
        if self.group_tls().is_none() {
            self.internal_tls = Some(false);
        }
        let data = &mut self.pipeline;
        if data.volume_name().is_none() {
            let storage = data.storage.get_or_insert_default();
            storage
                .empty_dir
                .get_or_insert_with(EmptyDirVolumeSource::default);
        } else if !names_append_only(data) && self.durability != Some(Durability::AckedDurable) {
            data.config.insert("appendonly".to_owned(), json!("no"));
        }
        if !names_memory(data) {
            let named = if data.resources.is_some() {
                &REQUESTS[1..]
            } else {
                &REQUESTS[..]
            };
            let resources = data
                .resources
                .get_or_insert_with(ResourceRequirements::default);
            let named = named
                .iter()
                .map(|(name, size)| ((*name).to_owned(), Quantity((*size).to_owned())));
            resources.requests.get_or_insert_default().extend(named);
        }
        if data.replicas == 2 {
            self.durability.get_or_insert(Durability::Async);
        }
    }
}

impl DataSpec {
    /// The name of the claim template, if the spec asks for PVCs.
    #[must_use]
    pub fn volume_name(&self) -> Option<&str> {
        let storage = self.storage.as_ref()?;
        let Some(claim) = &storage.persistent_volume_claim else {
            return storage.size.as_ref().map(|_| DATA_VOLUME);
        };
        let named = claim.metadata.as_ref().and_then(|it| it.name.as_deref());
        Some(named.unwrap_or(DATA_VOLUME))
    }

    /// The value of a directive in `config` or `customConfig`, in lower case.
    #[must_use]
    pub fn directive(&self, name: &str) -> Option<String> {
        let mapped = self
            .config
            .iter()
            .find(|(key, _)| key.eq_ignore_ascii_case(name));
        let mapped = mapped.map(|(_, value)| {
            value
                .as_str()
                .map_or_else(|| value.to_string(), str::to_owned)
        });
        let mut lines = self
            .custom_config
            .iter()
            .filter_map(|line| directive::parse(line).ok()?);
        let value = mapped.or_else(|| Some(lines.rfind(|it| it.name == name)?.value))?;
        Some(value.trim_matches(['"', '\'']).to_ascii_lowercase())
    }
}

#[cfg(test)]
mod tests;
