//! The requests to the API server. Pure data.

use jiff::Timestamp;
use k8s_openapi::api::{apps::v1::StatefulSet, discovery::v1::Endpoint};

use super::{Action, Step};
use crate::{
    api::PipelineStatus,
    kubernetes::{
        admission::Trial,
        kind::{Kind, Object, ObjectId},
        resources::Resources,
    },
};

/// The name of [`ApiRequest::ResizePod`].
pub(crate) const RESIZE_POD: &str = "ResizePod";
/// The name of [`ApiRequest::GrowClaim`].
pub(crate) const GROW_CLAIM: &str = "GrowClaim";

/// A request to the API server.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum ApiRequest {
    /// Adopt an object of this group that lost its owner, and keep its content.
    Adopt {
        /// The desired object. Only its owner and labels are written.
        object: Box<Object>,
        /// Precondition: the object's uid.
        uid: String,
        /// Precondition: its resource version.
        resource_version: String,
    },
    /// Apply a whole owned object. Its uid is a precondition.
    Apply(Box<Object>),
    /// Create an object. Another owner's object of the same name is left unchanged.
    Create(Box<Object>),
    /// Delete an owned object that is no longer needed.
    DeleteObject {
        /// Its kind and name.
        id: ObjectId,
        /// Precondition: the object's uid.
        uid: String,
        /// Precondition: its resource version.
        resource_version: String,
    },
    /// Evict or delete a pod.
    DeletePod {
        /// Its name.
        name: String,
        /// Precondition: the pod's uid.
        uid: String,
        /// Whether to evict or delete it.
        removal: Removal,
    },
    /// Set or remove a pod's role label.
    LabelPod {
        /// Its name.
        name: String,
        /// Precondition: the pod's uid.
        uid: String,
        /// The role. `None` removes the label.
        role: Option<&'static str>,
        /// Whether the pod is labelled master now. That label must go before another pod gets it.
        deposes: bool,
    },
    /// Write the status that begins a bootstrap, conditional on the version that it was planned from.
    RecordSeed {
        /// The whole new status.
        status: Box<PipelineStatus>,
        /// The Pipeline's version.
        resource_version: String,
    },
    /// Annotate a pod, so that its kubelet refreshes the mounted files now instead of within a minute or two.
    RenewFiles {
        /// The pod's name.
        name: String,
        /// Precondition: the pod's uid.
        uid: String,
        /// The time of the request.
        at: Timestamp,
    },
    /// Touch an EndpointSlice that Kubernetes manages, so that proxies read its endpoints again.
    RefreshSlice {
        /// The slice's name.
        name: String,
        /// The name of the operator's slice that was emptied.
        emptied: String,
    },
    /// Set a pod's resize mark to this value.
    MarkPod(Target, String),
    /// Change a running pod's CPU and memory.
    ResizePod(Target, Resources),
    /// Remove a pod's resize mark, and label it with this revision.
    FinishResize(Target, String),
    /// Set the size that a PVC requests.
    ExpandClaim(Target, String),
    /// Expand a PVC automatically, without an edit of the spec. A refusal does not degrade the group.
    GrowClaim(Target, String),
    /// Set or remove the grown memory limit on a PVC.
    RecordMemory(Target, Option<String>),
    /// Mark a PVC as left by a scale-down, or remove that mark.
    MarkSuperseded(Target, bool),
    /// Delete a PVC that has this resource version.
    DeleteClaim(Target, String),
    /// Delete the StatefulSet but not its pods, to make room for this one.
    Orphan(Target, Box<StatefulSet>),
    /// Replace the endpoints of a slice that Kubernetes manages, if it has this resource version.
    Redirect(Target, String, Box<Endpoint>),
    /// Ask the API server whether it would admit a pod.
    DryRun(Target, Box<Trial>),
}

/// One pod, PVC, StatefulSet or EndpointSlice.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct Target {
    pub(crate) name: String,
    /// The request fails if another object has taken the name.
    pub(crate) uid: String,
}

impl Target {
    pub(crate) fn new(name: &str, uid: &str) -> Self {
        Self {
            name: name.to_owned(),
            uid: uid.to_owned(),
        }
    }
}

/// How a pod is removed.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) enum Removal {
    /// Evict it. The PDB then keeps a node drain from taking another pod at the same moment.
    Eviction,
    /// Delete it, regardless of the PDB.
    Deletion {
        /// Precondition: the pod's resource version.
        resource_version: String,
        /// The time that it gets to stop, in seconds. Defaults to the pod's own grace period.
        grace_period: Option<u32>,
    },
}

impl ApiRequest {
    pub(crate) fn step(self, why: String) -> Step {
        Step::new(Action::Api(self), why)
    }

    pub(crate) fn name(&self) -> &'static str {
        match self {
            Self::Adopt { .. } => "Adopt",
            Self::Apply(_) => "Apply",
            Self::Create(_) => "Create",
            Self::DeleteObject { .. } => "DeleteObject",
            Self::DeletePod { .. } => "DeletePod",
            Self::LabelPod { .. } => "LabelPod",
            Self::RecordSeed { .. } => "RecordSeed",
            Self::RenewFiles { .. } => "RenewFiles",
            Self::RefreshSlice { .. } => "RefreshSlice",
            Self::MarkPod(..) => "MarkPod",
            Self::ResizePod(..) => RESIZE_POD,
            Self::FinishResize(..) => "FinishResize",
            Self::ExpandClaim(..) => "ExpandClaim",
            Self::GrowClaim(..) => GROW_CLAIM,
            Self::RecordMemory(..) => "RecordMemory",
            Self::MarkSuperseded(..) => "MarkSuperseded",
            Self::DeleteClaim(..) => "DeleteClaim",
            Self::Orphan(..) => "OrphanStatefulSet",
            Self::Redirect(..) => "RedirectSlice",
            Self::DryRun(..) => "DryRun",
        }
    }

    pub(crate) fn target(&self) -> Option<&Target> {
        match self {
            Self::MarkPod(target, _)
            | Self::ResizePod(target, _)
            | Self::FinishResize(target, _)
            | Self::ExpandClaim(target, _)
            | Self::GrowClaim(target, _)
            | Self::RecordMemory(target, _)
            | Self::MarkSuperseded(target, _)
            | Self::DeleteClaim(target, _)
            | Self::Orphan(target, _)
            | Self::Redirect(target, ..)
            | Self::DryRun(target, _) => Some(target),
            Self::Adopt { .. }
            | Self::Apply(_)
            | Self::Create(_)
            | Self::DeleteObject { .. }
            | Self::DeletePod { .. }
            | Self::LabelPod { .. }
            | Self::RecordSeed { .. }
            | Self::RenewFiles { .. }
            | Self::RefreshSlice { .. } => None,
        }
    }

    /// See [`Action::request`].
    pub(super) fn identity(&self) -> (String, String) {
        match self {
            // The object was foreign until now, and the refusal of its creation must not delay this.
            Self::Adopt { object, uid, .. } => (object.id().to_string(), uid.clone()),
            Self::Apply(object) | Self::Create(object) => {
                // Each rendering may have new random passwords, which must not reset the backoff.
                let content = if object.kind() == Kind::Secret {
                    ""
                } else {
                    object.hash()
                };
                (object.id().to_string(), content.to_owned())
            }
            Self::DeleteObject { id, uid, .. } => (format!("delete {id}"), uid.clone()),
            Self::DeletePod { name, uid, .. } => (format!("delete Pod/{name}"), uid.clone()),
            Self::LabelPod {
                name, uid, role, ..
            } => (format!("label Pod/{name}"), format!("{role:?} {uid}")),
            Self::RefreshSlice { name, .. } => {
                (format!("refresh EndpointSlice/{name}"), String::new())
            }
            // The time is left out, so that a refused request backs off.
            Self::RenewFiles { name, uid, at: _ } => (format!("renew Pod/{name}"), uid.clone()),
            Self::RecordSeed { status, .. } => (
                "record a master".to_owned(),
                format!("{:?} {:?}", status.seed_generation, status.last_master),
            ),
            Self::MarkPod(target, _)
            | Self::ResizePod(target, _)
            | Self::FinishResize(target, _)
            | Self::ExpandClaim(target, _)
            | Self::GrowClaim(target, _)
            | Self::RecordMemory(target, _)
            | Self::MarkSuperseded(target, _)
            | Self::DeleteClaim(target, _)
            | Self::Orphan(target, _)
            | Self::Redirect(target, ..)
            | Self::DryRun(target, _) => (
                format!("{} {}", self.name(), target.name),
                format!("{self:?}"),
            ),
        }
    }
}
