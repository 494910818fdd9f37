//! Decides whether an existing object with one of a Pipeline's names belongs to that Pipeline. No I/O.
//!
//! An object belongs to the Pipeline if it has an owner reference to it. An object with the Pipeline's labels and no controller
//! has lost that reference, because the Pipeline was deleted with `--cascade=orphan` or the object was restored from a backup.
//! The operator adopts it with its content, as it does an object whose controller is an earlier Pipeline of the same name. Any
//! other object is foreign, and the operator never writes it.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{ObjectMeta, OwnerReference};

use crate::api::{GROUP, Pipeline, label};

/// How an object relates to a Pipeline.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Ownership {
    /// The Pipeline owns it.
    Ours,
    /// It belonged to this Pipeline or an earlier one of the same name, and can be adopted.
    Lost,
    /// It is unrelated to the Pipeline. Holds the reason, as a clause for messages.
    Foreign(String),
}

/// A Pipeline as an owner.
#[derive(Clone, Copy, Debug)]
pub struct Owner<'a> {
    /// Its name.
    pub pipeline: &'a str,
    /// Its UID.
    pub uid: &'a str,
}

impl<'a> Owner<'a> {
    /// A Pipeline as the owner of its objects.
    #[must_use]
    pub fn of(pipeline: &'a Pipeline) -> Self {
        Self {
            pipeline: pipeline.metadata.name.as_deref().unwrap_or_default(),
            uid: pipeline.metadata.uid.as_deref().unwrap_or_default(),
        }
    }

    /// Classifies the object with this metadata.
    #[must_use]
    pub fn ownership(&self, meta: &ObjectMeta) -> Ownership {
        let owners = meta.owner_references.as_deref().unwrap_or_default();
        if owners.iter().any(|owner| owner.uid == self.uid) {
            return Ownership::Ours;
        }
        match owners.iter().find(|owner| owner.controller == Some(true)) {
            Some(owner) if self.is_predecessor(owner) => Ownership::Lost,
            Some(OwnerReference { kind, name, .. }) => {
                Ownership::Foreign(format!("it belongs to {kind} {name}"))
            }
            None if self.is_labelled(meta) => Ownership::Lost,
            None => Ownership::Foreign(match value(meta, label::MANAGED_BY) {
                Some(manager) if manager != label::MANAGER => format!("{manager} manages it"),
                Some(_) | None => "it does not carry this Pipeline's labels".to_owned(),
            }),
        }
    }

    /// Whether an owner reference names an earlier Pipeline of the same name. The garbage collector may not have run yet,
    /// or a backup was restored.
    fn is_predecessor(&self, owner: &OwnerReference) -> bool {
        let group = owner.api_version.split('/').next();
        owner.kind == "Pipeline" && owner.name == self.pipeline && group == Some(GROUP)
    }

    fn is_labelled(&self, meta: &ObjectMeta) -> bool {
        value(meta, label::MANAGED_BY) == Some(label::MANAGER)
            && value(meta, label::PIPELINE) == Some(self.pipeline)
    }
}

fn value<'m>(meta: &'m ObjectMeta, label: &str) -> Option<&'m str> {
    meta.labels.as_ref()?.get(label).map(String::as_str)
}

#[cfg(test)]
mod tests {
    use super::*;

    const OWNER: Owner<'_> = Owner {
        pipeline: "tea",
        uid: "7a1e",
    };

    fn owned_by(kind: &str, name: &str, uid: &str) -> ObjectMeta {
        ObjectMeta {
            owner_references: Some(vec![OwnerReference {
                api_version: "kubernetes.lol/v1".to_owned(),
                controller: Some(true),
                kind: kind.to_owned(),
                name: name.to_owned(),
                uid: uid.to_owned(),
                ..OwnerReference::default()
            }]),
            ..labelled("pipeline-operator", "tea")
        }
    }

    fn labelled(manager: &str, pipeline: &str) -> ObjectMeta {
        let labels = [(label::MANAGED_BY, manager), (label::PIPELINE, pipeline)];
        ObjectMeta {
            labels: Some(
                labels
                    .map(|(key, value)| (key.to_owned(), value.to_owned()))
                    .into(),
            ),
            ..ObjectMeta::default()
        }
    }

    #[test]
    fn an_object_is_ours_lost_or_somebody_elses() {
        let foreign = |why: &str| Ownership::Foreign(why.to_owned());
        let unlabelled = "it does not carry this Pipeline's labels";
        for (meta, ownership) in [
            (owned_by("Pipeline", "tea", "7a1e"), Ownership::Ours),
            (owned_by("Pipeline", "tea", "before"), Ownership::Lost),
            (labelled("pipeline-operator", "tea"), Ownership::Lost),
            (
                owned_by("Pipeline", "coffee", "c0ffee"),
                foreign("it belongs to Pipeline coffee"),
            ),
            (
                owned_by("Deployment", "tea", "d"),
                foreign("it belongs to Deployment tea"),
            ),
            (labelled("pipeline-operator", "coffee"), foreign(unlabelled)),
            (labelled("Helm", "tea"), foreign("Helm manages it")),
            (ObjectMeta::default(), foreign(unlabelled)),
        ] {
            assert_eq!(OWNER.ownership(&meta), ownership, "{meta:?}");
        }
    }
}
