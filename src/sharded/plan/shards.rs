//! Renders the shards' Pipelines from the template and the slot map, and plans the writes that create or update them and copy the
//! map to their PVCs.
//!
//! Only one shard at a time may restart pods for an update, so that a faulty template breaks no more than one.

use std::collections::BTreeMap;

use kube::ResourceExt as _;

use super::{action::Write, ingress, maintenance, record::Record, standby, step};
use crate::{
    api::{
        PasswordSecret, Pipeline, PipelineSpec, ServicesSpec, ShardSpec, ShardedPipeline, image,
        label,
        names::Names,
        shard_backup::RestoreStage,
        sharded::{SLOT_MAP, ShardedPipelineStatus},
    },
    kubernetes::drift,
    render::{client, hash},
    sharded::{
        backup,
        observation::{Observation, current, is_in_sync},
    },
};

/// The server image. A running cluster keeps its image when the template names none.
pub(in crate::sharded) fn image(observed: &Observation) -> String {
    let parent = &observed.parent;
    let recorded = parent.status.as_ref().and_then(|it| it.image.as_ref());
    let mut shards = observed.shards.values();
    let running = shards.find_map(|it| it.spec.pipeline.image.as_ref());
    let named = parent.spec.template.pipeline.image.as_ref();
    let image = named.or(recorded).or(running);
    image.map_or(image::SHARDED, String::as_str).to_owned()
}

/// A shard as the template describes it, for validation.
pub(in crate::sharded) fn sample(observed: &Observation) -> Pipeline {
    let mut pipeline = Pipeline::new(&observed.shard_name(0), from_template(observed, 0));
    pipeline.metadata.namespace = observed.parent.namespace();
    pipeline.spec.shard = Some(Box::new(ShardSpec {
        parent: observed.parent.name_any(),
        version: 1,
        ..ShardSpec::default()
    }));
    pipeline
}

/// The template, with references to the objects that the shards share.
fn from_template(observed: &Observation, index: u16) -> PipelineSpec {
    let names = Names::new(&observed.parent.name_any());
    let mut spec = observed.parent.spec.template.clone();
    spec.class_name = None;
    spec.pipeline.image = Some(image(observed));
    if let Some(auth) = &mut spec.auth {
        auth.secret.get_or_insert_with(|| PasswordSecret {
            name: names.auth_secret(),
            keys: vec![client::PASSWORD.to_owned()],
        });
    }
    // A shard refers to its parent's certificate, so it needs `tls` beside `internalTls`.
    if spec.tls.is_none() && spec.internal_tls == Some(true) {
        spec.tls = spec.group_tls();
        spec.binding.tls = Some(false);
    } else {
        spec.internal_tls = None;
    }
    if let Some(tls) = &mut spec.tls {
        let written = tls.written_by_others(&names);
        tls.secret_name = Some(written.unwrap_or_else(|| names.tls_secret()));
        tls.issuer_ref = None;
    }
    // The parent's binding is derived from that of the first shard.
    spec.binding.enabled &= index == 0;
    // That shard also writes the Secrets of `bindings`.
    if index > 0 || spec.bindings.is_empty() {
        spec.binding.template.clear();
    }
    spec.services = ServicesSpec {
        master_requires_readiness: spec.services.master_requires_readiness,
        ..ServicesSpec::default()
    };
    spec
}

/// The additional Services that the user's own certificate may be issued for.
fn certified_services(template: &PipelineSpec) -> Vec<String> {
    let is_own = template.tls.iter().any(|it| it.secret_name.is_some());
    let services = template.services.additional.iter().filter(|_| is_own);
    services.map(|it| it.name.clone()).collect()
}

/// What the shards need.
#[derive(Debug, Default)]
pub(super) struct Changes {
    pub(super) writes: Vec<Write>,
    /// Whether a shard is missing or was rendered for another spec.
    pub(super) is_behind: bool,
    /// Why a shard cannot be created.
    pub(super) blocked: Option<String>,
}

/// Compares the shards with `status`, which is recorded before any of the writes.
pub(super) fn changes(
    observed: &Observation,
    status: &ShardedPipelineStatus,
    deleted: &[u16],
) -> Changes {
    let parent = ShardedPipeline {
        status: Some(status.clone()),
        ..observed.parent.clone()
    };
    let is_moving = status.resharding.iter().any(|it| it.step.is_some());
    // A new image or more memory may be what a failing copy needs.
    let mut steps = status.resharding.iter().filter_map(|it| it.step.as_ref());
    let holds_updates = steps.any(|it| !step::is_failing(it)) || observed.undo_pod.is_some();
    let stage = status.restore.as_ref().map(|it| it.stage);
    let is_copying = matches!(stage, Some(RestoreStage::Surveying | RestoreStage::Copying));
    let renderer = Renderer {
        observed,
        parent: &parent,
        deleted,
        record: Record::of(status),
        updating: updating(observed, holds_updates),
        is_resharding: status.resharding.is_some(),
        is_moving,
        is_copying,
    };
    let is_surveying = stage == Some(RestoreStage::Surveying) || standby::is_surveying(status);
    let mut changes = Changes::default();
    for (index, slots) in (0..).zip(&renderer.record.shards) {
        let is_leaving =
            index >= observed.desired_shards() && slots.is_empty() && !is_moving && !is_copying;
        match observed.shards.get(&index) {
            Some(live) if live.metadata.deletion_timestamp.is_some() => changes.is_behind = true,
            Some(live) => renderer.update(index, live, &mut changes),
            None if is_leaving || (is_surveying && index > 0) => {}
            None if observed.taken.contains(&index) => {
                let harmless = "give a new ShardedPipeline another name";
                changes.blocked = Some(name_is_taken(observed, index, harmless));
            }
            None if observed.shards.is_empty() && observed.policies.is_err() => {
                changes.blocked = ingress::obstacle(observed);
            }
            None => {
                changes.is_behind = true;
                if observed.invalid.is_none() && observed.shared.blocked.is_none() {
                    let desired = Box::new(renderer.render(index, None));
                    changes.writes.push(Write::Create(desired));
                }
            }
        }
    }
    changes
}

pub(super) fn name_is_taken(observed: &Observation, index: u16, harmless: &str) -> String {
    format!(
        "Pipeline {} exists and is not a shard of this cluster; {harmless}, or delete that Pipeline \
         and its PVCs if you do not need its data",
        observed.shard_name(index)
    )
}

/// The shard that may restart pods. It keeps its turn until it is in sync again, so a template that
/// breaks one shard reaches no other pod.
fn updating(observed: &Observation, is_held: bool) -> Option<u16> {
    let is_pending = |shard: &Pipeline| current(shard).is_some_and(|it| it.update_pending);
    let holder = observed.shards.iter().find(|(_, shard)| {
        let has_turn = shard.spec.shard.iter().any(|it| it.may_update);
        has_turn && (is_pending(shard) || !(is_in_sync(shard) || standby::is_following(shard)))
    });
    let mut shards = observed.shards.iter();
    let next = shards.find(|(_, shard)| !is_held && is_pending(shard));
    holder.or(next).map(|(index, _)| *index)
}

struct Renderer<'a> {
    observed: &'a Observation,
    /// With the new status.
    parent: &'a ShardedPipeline,
    deleted: &'a [u16],
    record: Record,
    updating: Option<u16>,
    is_resharding: bool,
    is_moving: bool,
    /// Whether a restore has yet to fill the volumes. They get no slot map until then.
    is_copying: bool,
}

impl Renderer<'_> {
    fn update(&self, index: u16, live: &Pipeline, changes: &mut Changes) {
        let mut desired = self.render(index, Some(live));
        let record = desired.annotations().get(SLOT_MAP).cloned();
        let claims = self.observed.claims_of(index).iter();
        let outdated = claims.filter(|claim| claim.record != record && !claim.is_deleted);
        changes.writes.extend(outdated.filter_map(|claim| {
            let (claim, record) = (claim.name.clone(), record.clone()?);
            Some(Write::MarkClaim { claim, record })
        }));
        let hash = |pipeline: &Pipeline| pipeline.annotations().get(label::HASH).cloned();
        changes.is_behind |= hash(&desired) != hash(live);
        let json = |it: &Pipeline| serde_json::json!(it);
        if !self.deleted.contains(&index)
            && drift::difference(&json(&desired), &json(live)).is_some()
        {
            desired.metadata.uid = live.uid();
            changes.writes.push(Write::Update(Box::new(desired)));
        }
    }

    fn render(&self, index: u16, live: Option<&Pipeline>) -> Pipeline {
        let (observed, parent) = (self.observed, self.parent);
        let before = live.and_then(|it| it.spec.shard.as_deref());
        let slots = self.record.shards.get(usize::from(index));
        let step = self.record.step.clone();
        let mut shard = ShardSpec {
            parent_services: certified_services(&parent.spec.template),
            parent: parent.name_any(),
            index,
            slots: slots.cloned().unwrap_or_default(),
            step: step.filter(|step| [step.from, step.to].contains(&index)),
            may_update: self.updating == Some(index),
            isolated: ingress::isolated(observed, index),
            ..ShardSpec::default()
        };
        // A step rewrites only its own two shards.
        let unchanged = before.filter(|it| it.slots == shard.slots && it.step == shard.step);
        shard.version = match unchanged {
            Some(before) => before.version,
            None => (self.record.version).max(before.map_or(0, |it| it.version.saturating_add(1))),
        };
        let kept = live.filter(|_| unchanged.is_some() && self.is_resharding);
        let record = kept.and_then(|it| it.annotations().get(SLOT_MAP).cloned());

        // With an invalid template, the shards still have to learn how an open step ended.
        let frozen = live.filter(|_| observed.invalid.is_some());
        let spec = if let Some(live) = frozen {
            let mut spec = live.spec.clone();
            if let Some(kept) = &mut spec.shard {
                (kept.slots, kept.step, kept.version) = (shard.slots, shard.step, shard.version);
            }
            spec
        } else {
            let mut spec = from_template(observed, index);
            spec.shard = Some(Box::new(shard));
            // Always set, so that a change on the shard is reverted.
            spec.hibernated = Some(spec.hibernated == Some(true) && !self.is_moving);
            spec.paused.get_or_insert(false);
            // A fenced target would reject the source's last writes before the cut-over.
            spec.read_only &= self.record.step.iter().all(|step| step.to != index);
            backup::adapt(&mut spec, parent, observed.now);
            if let Some(status) = &parent.status {
                standby::adapt(&mut spec, status);
            }
            spec
        };
        let mut labels = spec.inherited_metadata.labels.clone();
        labels.extend(spec.shard.iter().flat_map(|it| it.labels()));
        labels.insert(label::MANAGED_BY.to_owned(), label::MANAGER.to_owned());
        let record = record.unwrap_or_else(|| self.record.text());
        let mut annotations = BTreeMap::new();
        annotations.extend((!self.is_copying).then(|| (SLOT_MAP.to_owned(), record)));
        let passed_on = [
            label::RESTARTED_AT,
            label::DEFAULTS,
            label::CLASS,
            label::CHART_VALUES,
        ];
        let passed_on = passed_on.map(|key| parent.annotations().get_key_value(key));
        annotations.extend(
            passed_on
                .into_iter()
                .flatten()
                .map(|(key, it)| (key.clone(), it.clone())),
        );
        annotations.extend(maintenance::default_image(parent, &spec, live));
        annotations.extend(maintenance::initial_memory(observed, live));
        let mut pipeline = Pipeline::new(&observed.shard_name(index), spec);
        pipeline.metadata.namespace = parent.namespace();
        pipeline.metadata.owner_references = Some(observed.owners());
        pipeline.metadata.labels = Some(labels);
        pipeline.metadata.annotations = Some(annotations);
        hash::stamp(pipeline)
    }
}
