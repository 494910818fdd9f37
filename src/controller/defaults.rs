//! Completes a spec with the [defaults](crate::api::defaults) that its group was created with. Refuses a spec with which a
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

use super::resolve::warning;
use crate::{
    api::{
        Pipeline, PipelineSpec,
        access::ClientAccess,
        defaults::{Fragment, Record, Volumes},
        label,
        names::{DATA_VOLUME, Names},
        quantity,
    },
    kubernetes::{
        ownership::{Owner, Ownership},
        store::Caches,
    },
    render::{stateful_set::requested_size, user},
};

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
        let size = requested_size(claim.spec.as_ref()?)?;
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
    pub(crate) has_served: bool,
}

impl Subject<'_> {
    /// Fills the defaults into the spec and the record into the annotations. Returns what the status is to report, and
    /// why the manifest is refused. The `shards` of a cluster also carry its record.
    pub(crate) fn complete(
        self,
        shards: &[ObjectMeta],
        holders: &[Holders],
    ) -> (Option<Fragment>, Option<String>) {
        let carriers = shards
            .iter()
            .chain(holders.iter().flat_map(Holders::metadata));
        let record = self.record(&carriers.collect::<Vec<_>>());
        let annotations = self.metadata.annotations.get_or_insert_default();
        annotations.remove(label::DEFAULTS);
        annotations.extend(record.text().map(|it| (label::DEFAULTS.to_owned(), it)));
        let fragment = record.fragment(self.spec, volumes(holders).as_ref());
        if fragment != Fragment::default() {
            match fragment.under(self.spec) {
                Ok(effective) => *self.spec = effective,
                Err(error) => {
                    let why = format!(
                        "{}: the operator cannot apply the group's defaults: {error}",
                        self.root
                    );
                    return (self.reported.cloned(), Some(why));
                }
            }
        }
        // Defaults in the status are evidence of a record.
        if record == Record::default() {
            return (None, None);
        }
        let bare = warning::bare_keys(self.metadata, self.root, self.spec);
        (Some(fragment), bare.into_iter().next())
    }

    fn record(&self, holders: &[&ObjectMeta]) -> Record {
        let read =
            |meta: &ObjectMeta| Record::parse(meta.annotations.as_ref()?.get(label::DEFAULTS)?);
        if let Some(record) = holders.iter().find_map(|it| read(it)) {
            return record;
        }
        match self.reported {
            // The objects are gone, or another client has removed the annotation.
            Some(fragment) => {
                let effective = fragment.under(self.spec);
                Record::for_running_group(effective.as_ref().unwrap_or(self.spec))
            }
            None if self.has_served || !holders.is_empty() => Record::default(),
            None => read(self.metadata).unwrap_or_else(|| Record::for_new_group(self.spec)),
        }
    }
}

/// The effective Pipeline, the defaults for its status, and why the operator must not apply it.
pub(super) fn effective(
    mut pipeline: Pipeline,
    caches: &Caches,
) -> (Pipeline, Option<Fragment>, Option<String>) {
    let namespace = pipeline.metadata.namespace.as_deref().unwrap_or_default();
    let holders = Holders::of(caches, namespace, &pipeline.name_any());
    // A shard gets its effective spec and the record from its parent.
    if pipeline.spec.shard.is_some() {
        let objection = holders.objection(&pipeline);
        return (pipeline, None, objection);
    }
    let subject = Subject {
        has_served: has_had_master(&pipeline),
        metadata: &mut pipeline.metadata,
        root: "spec",
        spec: &mut pipeline.spec,
        reported: pipeline.status.as_ref().and_then(|it| it.defaults.as_ref()),
    };
    let (applied, refusal) = subject.complete(&[], slice::from_ref(&holders));
    let objection = refusal.or_else(|| holders.objection(&pipeline));
    (pipeline, applied, objection)
}
