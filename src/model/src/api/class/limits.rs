//! The limits of a class, and what a group's spec uses of them. Pure.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::api::{PipelineSpec, Plaintext, maintenance::growth, quantity};

/// An amount for each limit, by the name of its field or protection. A missing protection counts as 1, and zeros are omitted.
pub type Usage = BTreeMap<String, i64>;

type Has = fn(&PipelineSpec) -> bool;

/// The protections that a class can require: the name, whether an effective spec has it, and the remedy.
const PROTECTIONS: [(&str, Has, &str); 6] = [
    (
        "Backup",
        |spec| spec.backup.iter().any(|it| !it.suspend),
        "set spec.backup.store, and remove any spec.backup.suspend",
    ),
    (
        "NetworkPolicy",
        |spec| spec.networking.network_policy.enabled,
        "set spec.networking.networkPolicy.enabled to true",
    ),
    (
        "Password",
        |spec| spec.auth.is_some(),
        "set spec.auth to {}, and remove any spec.noPassword",
    ),
    (
        "Replica",
        |spec| spec.pipeline.replicas > 1,
        "set spec.pipeline.replicas to 3",
    ),
    (
        "TLS",
        |spec| spec.tls.iter().any(|it| it.plaintext == Plaintext::Denied),
        "set spec.tls.plaintext to Denied",
    ),
    (
        "Volume",
        |spec| spec.pipeline.volume_name().is_some(),
        "set spec.pipeline.storage.size, and remove any emptyDir",
    ),
];

/// The bounds of each group in a class.
#[derive(Clone, Debug, Default, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Limits {
    /// Largest memory limit of a data pod, such as `4Gi`, including what it may grow to.
    #[schemars(regex(pattern = r"^[1-9][0-9]{0,6}(\.[0-9]{1,3})?[MGT]i?$"))]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub memory: Option<String>,

    /// Largest PVC, such as `50Gi`, including what it may grow to.
    #[schemars(regex(pattern = r"^[1-9][0-9]{0,6}(\.[0-9]{1,3})?[MGT]i?$"))]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub volume_size: Option<String>,

    /// Most data pods of a Pipeline or a shard.
    #[schemars(range(min = 1))]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replicas: Option<i32>,

    /// Most shards of a `ShardedPipeline`.
    #[schemars(range(min = 0))]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub shards: Option<i32>,

    /// Protections that a group must have: `Backup`, `NetworkPolicy`, `Password`, `Replica`, `TLS` or `Volume`.
    #[schemars(extend("items" = { "type": "string", "enum": PROTECTIONS.map(|(name, ..)| name) }))]
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub require: Vec<String>,
}

/// The memory limit of the servers, in bytes.
pub(super) fn memory(spec: &PipelineSpec) -> Option<u64> {
    quantity::memory(spec.pipeline.resources.as_ref()?.limits.as_ref())
}

/// The size of the PVCs in an effective spec, in bytes.
pub(super) fn volume(spec: &PipelineSpec) -> Option<u64> {
    let storage = spec.pipeline.storage.as_ref()?;
    match &storage.persistent_volume_claim {
        Some(claim) => quantity::bytes(quantity::requested_size(&claim.spec)?),
        None => growth::bytes(storage.size.as_ref()),
    }
}

/// The largest amount that every JSON parser reads exactly. It stands for unlimited memory.
const UNLIMITED: i64 = (1 << 53) - 1;

fn signed(bytes: u64) -> i64 {
    bytes.try_into().unwrap_or(UNLIMITED).min(UNLIMITED)
}

impl Limits {
    /// What an effective spec uses. `shards` is 0 for a Pipeline.
    #[must_use]
    pub fn usage(spec: &PipelineSpec, shards: i32) -> Usage {
        let bounds = spec.maintenance.as_ref().and_then(|it| it.grow_to.as_ref());
        let grown_memory = bounds.and_then(|it| growth::bytes(it.memory.as_ref()));
        let grown_volume = bounds.and_then(|it| growth::bytes(it.storage.as_ref()));
        let memory = memory(spec).map(|it| it.max(grown_memory.unwrap_or(0)));
        let sizes = [
            ("memory", memory.map_or(UNLIMITED, signed)),
            (
                "volumeSize",
                volume(spec).max(grown_volume).map_or(0, signed),
            ),
            ("replicas", spec.pipeline.replicas.into()),
            ("shards", shards.into()),
        ];
        let missing = PROTECTIONS.map(|(name, has, _)| (name, (!has(spec)).into()));
        let all = sizes.into_iter().chain(missing).filter(|(_, it)| *it > 0);
        all.map(|(name, it)| (name.to_owned(), it)).collect()
    }

    /// The limits that `usage` exceeds by more than `granted` does, each with its remedy.
    #[must_use]
    pub fn exceeded(&self, usage: &Usage, granted: &Usage) -> Vec<String> {
        let size =
            |text: &Option<String>| Some((signed(growth::bytes(text.as_ref())?), text.clone()?));
        let count = |most: Option<i32>| most.map(|it| (i64::from(it), it.to_string()));
        let bounds = [
            (
                "memory",
                size(&self.memory),
                "of memory",
                "spec.pipeline.resources.limits.memory and any spec.maintenance.growTo.memory",
            ),
            (
                "volumeSize",
                size(&self.volume_size),
                "for a volume",
                "spec.pipeline.storage.size and any spec.maintenance.growTo.storage",
            ),
            (
                "replicas",
                count(self.replicas),
                "data pods",
                "spec.pipeline.replicas",
            ),
            ("shards", count(self.shards), "shards", "spec.shards"),
        ];
        let is_above = |name: &str, bound: i64| {
            let allowed = granted.get(name).map_or(bound, |it| bound.max(*it));
            usage.get(name).is_some_and(|it| *it > allowed)
        };
        let sizes = bounds
            .into_iter()
            .filter_map(|(name, bound, what, fields)| {
                let (_, text) = bound.filter(|(bound, _)| is_above(name, *bound))?;
                Some(format!(
                    "allows at most {text} {what}: set {fields} to no more than that"
                ))
            });
        let missing = PROTECTIONS.iter().filter_map(|(name, _, remedy)| {
            let is_missing = self.require.iter().any(|it| it == name) && is_above(name, 0);
            is_missing.then(|| format!("requires the protection {name}: {remedy}"))
        });
        sizes.chain(missing).collect()
    }
}
