//! Completes a spec with its [class] and the [defaults](crate::api::defaults) that its group was created with. Refuses a spec with which a
//! recreated group would ignore the data on its PVCs, or would serve that data without its former password by accident.
//!
//! The defaults are recorded in an annotation of the users Secret, the StatefulSet and, through its claim template, the PVCs. The
//! record therefore lasts as long as the data and the passwords do. Such an object without the annotation belongs to a group that
//! an earlier operator version created.

use std::{slice, sync::Arc};

use k8s_openapi::api::{
    apps::v1::StatefulSet,
    core::v1::{PersistentVolumeClaim, Secret},
};
use kube::{ResourceExt as _, api::ObjectMeta};
use serde_json::json;

use self::class::Membership;
use super::resolve::warning;
use crate::{
    api::{
        Pipeline, PipelineSpec,
        access::ClientAccess,
        class::{GroupClass, Revision},
        defaults::{Fragment, Record, Volumes},
        label,
        maintenance::MaintenanceStatus,
        names::{DATA_VOLUME, Names},
        quantity,
    },
    kubernetes::{
        ownership::{Owner, Ownership},
        store::{Caches, classes::Classes},
    },
    render::user,
};

pub(crate) mod class;

/// The objects of a group that carry its record.
#[derive(Debug)]
pub(crate) struct Holders {
    users: Option<Arc<Secret>>,
    stateful_set: Option<Arc<StatefulSet>>,
    /// The PVCs that a StatefulSet of the group has created and that stay.
    claims: Vec<Arc<PersistentVolumeClaim>>,
}

impl Holders {
    /// Reads those of the Pipeline `name`, which need not exist.
    pub(crate) fn of(caches: &Caches, namespace: &str, name: &str) -> Self {
        let names = Names::new(name);
        let owner = Owner {
            pipeline: name,
            uid: "",
        };
        let is_own = |meta: &ObjectMeta| !matches!(owner.ownership(meta), Ownership::Foreign(_));
        let users = caches.secrets.get(namespace, &names.users_secret());
        let stateful_set = caches.stateful_sets.get(namespace, &names.data());
        let mut claims = caches.claims.of_pipeline(namespace, name);
        claims.retain(|claim| {
            let group = claim.labels().get(label::PIPELINE);
            group.is_some_and(|it| it == name) && claim.metadata.deletion_timestamp.is_none()
        });
        Self {
            users: users.filter(|it| is_own(&it.metadata)),
            stateful_set: stateful_set.filter(|it| is_own(&it.metadata)),
            claims,
        }
    }

    fn metadata(&self) -> impl Iterator<Item = &ObjectMeta> {
        let users = self.users.iter().map(|it| &it.metadata);
        let stateful_set = self.stateful_set.iter().map(|it| &it.metadata);
        let claims = self.claims.iter().map(|it| &it.metadata);
        users.chain(stateful_set).chain(claims)
    }

    /// Why `spec` would start the group without the data on its PVCs, with the remedies.
    pub(crate) fn ignored_volume(&self, spec: &PipelineSpec) -> Option<String> {
        let volume = |claim: &PersistentVolumeClaim| {
            let group = claim.labels().get(label::PIPELINE)?;
            let name = claim.metadata.name.as_ref()?;
            let (volume, _) = name.rsplit_once(&format!("-{}-", Names::new(group).data()))?;
            claim.spec.as_ref()?.volume_name.as_ref()?;
            Some((volume.to_owned(), name.clone()))
        };
        let bound: Vec<_> = self.claims.iter().filter_map(|it| volume(it)).collect();
        let mounted = spec.pipeline.volume_name();
        if bound
            .iter()
            .any(|(volume, _)| Some(volume.as_str()) == mounted)
        {
            return None;
        }
        let (volume, claim) = bound.iter().min()?;
        let remedy = match (volume.as_str(), mounted) {
            (DATA_VOLUME, None) => {
                "set size to that of the PVC, and remove any emptyDir".to_owned()
            }
            _ => format!("use persistentVolumeClaim with the metadata.name {volume}"),
        };
        Some(format!(
            "spec.pipeline.storage: the PVC {claim} has this group's data, which the spec would ignore; to keep the data, {remedy}. \
             To start empty, delete the group and its PVCs, and create it again"
        ))
    }

    /// Why `spec` would serve a predecessor's data without its password, with the remedies.
    fn dropped_password(&self, pipeline: &Pipeline) -> Option<String> {
        let spec = &pipeline.spec;
        let users = self
            .users
            .as_ref()
            .filter(|_| spec.auth.is_none() && !spec.no_password)?;
        let is_inherited = Owner::of(pipeline).ownership(&users.metadata) == Ownership::Lost;
        (is_inherited && user::access_in_force(users)? != ClientAccess::Open).then(|| {
            "spec.auth: the previous group of this name required a password, and the spec would serve its data without one; \
             set spec.auth as it was, for example to {}, or set spec.noPassword to true"
                .to_owned()
        })
    }

    /// Why the operator must not apply this effective spec to the objects that a group has left behind.
    fn objection(&self, pipeline: &Pipeline) -> Option<String> {
        // A group that runs on `emptyDir` volumes does not need the PVCs of a predecessor.
        let may_mount = match &self.stateful_set {
            Some(live) => live
                .spec
                .volume_claim_templates
                .iter()
                .any(|it| !it.is_empty()),
            None => !has_had_master(pipeline),
        };
        let ignored = self.ignored_volume(&pipeline.spec).filter(|_| may_mount);
        ignored.or_else(|| self.dropped_password(pipeline))
    }
}

/// The volumes of a group, or of all shards of a cluster. PVCs may have grown, so they give the size only without a StatefulSet.
fn volumes(holders: &[Holders]) -> Option<Volumes> {
    let request = |claim: &PersistentVolumeClaim| {
        let size = quantity::requested_size(claim.spec.as_ref()?)?;
        Some((quantity::bytes(size)?, size.0.clone()))
    };
    let claims = || holders.iter().flat_map(|it| &it.claims);
    let sets: Vec<_> = holders.iter().flat_map(|it| &it.stateful_set).collect();
    let (_, size) = if sets.is_empty() {
        claims().filter_map(|it| request(it)).min()?
    } else {
        let templates = sets.iter().flat_map(|it| &it.spec.volume_claim_templates);
        templates.flatten().filter_map(request).max()?
    };
    let is_bound = claims().any(|claim| claim.spec.iter().any(|it| it.volume_name.is_some()));
    Some(Volumes { size, is_bound })
}

fn has_had_master(pipeline: &Pipeline) -> bool {
    pipeline.status.iter().any(|it| it.last_master.is_some())
}

/// What an object of either kind knows about its own defaults.
#[derive(Debug)]
pub(crate) struct Subject<'a> {
    pub(crate) metadata: &'a mut ObjectMeta,
    /// The path of `spec`.
    pub(crate) root: &'static str,
    pub(crate) spec: &'a mut PipelineSpec,
    /// `status.defaults`.
    pub(crate) reported: Option<&'a Fragment>,
    /// `status.class`.
    pub(crate) class: Option<&'a GroupClass>,
    pub(crate) maintenance: Option<&'a MaintenanceStatus>,
    /// `status.volumeSize`.
    pub(crate) volume_size: Option<&'a String>,
    /// The desired number of shards, or 0 for a Pipeline.
    pub(crate) shards: i32,
    pub(crate) has_served: bool,
    pub(crate) has_ready_pod: bool,
}

/// What completing a spec has found.
#[derive(Debug, Default)]
pub(crate) struct Completion {
    /// The next `status.defaults`.
    pub(crate) defaults: Option<Fragment>,
    pub(crate) class: class::Outcome,
    /// Why the operator must not apply the manifest.
    pub(crate) objection: Option<String>,
}

impl Subject<'_> {
    /// Fills the class and the defaults into the spec, and their records into the annotations. The `shards` of a cluster also
    /// carry its records.
    pub(crate) fn complete(
        self,
        shards: &[ObjectMeta],
        holders: &[Holders],
        classes: &Classes,
    ) -> Completion {
        let of_holders = holders.iter().flat_map(Holders::metadata);
        let carriers: Vec<_> = shards.iter().chain(of_holders).collect();
        let stored = self.stored_record(&carriers);
        let name = self.spec.class_name.clone().or_else(|| match &stored {
            Some(record) => Some(record.class.clone()).filter(|it| !it.is_empty()),
            None => classes.default_name(),
        });
        let found = name.as_ref().and_then(|it| classes.get(it));
        let recorded = carriers.iter().find_map(|it| class::recorded(it));
        let has_run = recorded.is_some() || self.has_served || self.has_ready_pod;
        let known = self.class.cloned().or(recorded);
        let member = Membership::new(name, found.as_deref(), known, has_run);
        let active = member.record().and_then(|it| it.active(self.maintenance));
        let record = stored.unwrap_or_else(|| {
            let mut record = Record::for_new_group(self.over(active).as_ref().unwrap_or(self.spec));
            record.class = member
                .record()
                .map(|it| it.name.clone())
                .unwrap_or_default();
            record
        });
        let volumes = volumes(holders);
        let effective = |revision: Option<&Revision>| {
            let spec = self.over(revision)?;
            let fragment = record.fragment(&spec, volumes.as_ref());
            let is_empty = fragment == Fragment::default();
            Ok((
                if is_empty {
                    spec
                } else {
                    fragment.under(&spec)?
                },
                fragment,
            ))
        };
        let mut completion = Completion::default();
        match effective(active) {
            Ok((spec, fragment)) => {
                (completion.class, completion.objection) =
                    member.conclude(&spec, &self, |it| Ok(effective(it)?.0));
                *self.spec = spec;
                // Defaults in the status are evidence of a record.
                if record != Record::default() {
                    let bare = warning::bare_keys(self.metadata, self.root, self.spec);
                    completion.objection = completion.objection.or_else(|| bare.into_iter().next());
                    completion.defaults = Some(fragment);
                }
            }
            Err::<_, serde_json::Error>(error) => {
                let why = "the operator cannot apply the group's defaults";
                completion.objection = Some(format!("{}: {why}: {error}", self.root));
                completion.defaults = self.reported.cloned();
            }
        }
        let class = completion.class.status.as_ref().filter(|_| has_run);
        annotate(
            self.metadata,
            label::CLASS,
            class.map(|it| json!(it).to_string()),
        );
        annotate(self.metadata, label::DEFAULTS, record.text());
        completion
    }

    /// The spec over a revision of the class.
    fn over(&self, revision: Option<&Revision>) -> serde_json::Result<PipelineSpec> {
        revision.map_or_else(
            || Ok(self.spec.clone()),
            |it| it.under(self.spec, self.metadata),
        )
    }

    /// The record of an existing group. `None` for a new one.
    fn stored_record(&self, holders: &[&ObjectMeta]) -> Option<Record> {
        let read =
            |meta: &ObjectMeta| Record::parse(meta.annotations.as_ref()?.get(label::DEFAULTS)?);
        if let Some(record) = holders.iter().find_map(|it| read(it)) {
            return Some(record);
        }
        match self.reported {
            // The objects are gone, or another client has removed the annotation.
            Some(fragment) => {
                let active = self.class.and_then(|it| it.active(self.maintenance));
                let effective = self.over(active).and_then(|it| fragment.under(&it));
                let mut record = Record::for_running_group(effective.as_ref().unwrap_or(self.spec));
                record.class = self.class.map(|it| it.name.clone()).unwrap_or_default();
                Some(record)
            }
            None if self.has_served || !holders.is_empty() => Some(Record::default()),
            None => read(self.metadata),
        }
    }
}

fn annotate(metadata: &mut ObjectMeta, key: &str, value: Option<String>) {
    let annotations = metadata.annotations.get_or_insert_default();
    annotations.remove(key);
    annotations.extend(value.map(|it| (key.to_owned(), it)));
}

/// The effective Pipeline, and what completing its spec has found.
pub(super) fn effective(mut pipeline: Pipeline, caches: &Caches) -> (Pipeline, Completion) {
    let namespace = pipeline.metadata.namespace.as_deref().unwrap_or_default();
    let holders = Holders::of(caches, namespace, &pipeline.name_any());
    // A shard gets its effective spec and the records from its parent.
    let mut completion = if pipeline.spec.shard.is_some() {
        Completion::default()
    } else {
        let status = pipeline.status.as_ref();
        let subject = Subject {
            has_served: has_had_master(&pipeline),
            has_ready_pod: status.is_some_and(|it| it.ready_replicas > Some(0)),
            metadata: &mut pipeline.metadata,
            root: "spec",
            spec: &mut pipeline.spec,
            reported: status.and_then(|it| it.defaults.as_ref()),
            class: status.and_then(|it| it.class.as_deref()),
            maintenance: status.and_then(|it| it.maintenance.as_deref()),
            volume_size: status.and_then(|it| it.volume_size.as_ref()),
            shards: 0,
        };
        subject.complete(&[], slice::from_ref(&holders), &caches.classes)
    };
    completion.objection = completion
        .objection
        .or_else(|| holders.objection(&pipeline));
    (pipeline, completion)
}
