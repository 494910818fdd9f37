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
    /// Take back an object of ours that lost its owner, with what is in it.
    Adopt {
        /// As it is wanted; only its owner and its labels are written.
        object: Box<Object>,
        /// Only this very object.
        uid: String,
        /// Only in this version.
        resource_version: String,
    },
    /// Apply an owned object, whole; its uid says over which one.
    Apply(Box<Object>),
    /// Make an object; somebody else's of the same name is left as it is.
    Create(Box<Object>),
    /// Delete an owned object that is no longer wanted.
    DeleteObject {
        /// Which one.
        id: ObjectId,
        /// Only this very object.
        uid: String,
        /// Only in this version.
        resource_version: String,
    },
    /// Take a pod away, gracefully.
    DeletePod {
        /// Its name.
        name: String,
        /// Only this very pod.
        uid: String,
        /// In which way.
        removal: Removal,
    },
    /// Write a role into a pod's label, or take the label away.
    LabelPod {
        /// Its name.
        name: String,
        /// Only this very pod.
        uid: String,
        /// The role, none to take the label away.
        role: Option<&'static str>,
        /// Whether it is the label of the former master, which goes before another gets it.
        deposes: bool,
    },
    /// Write the status that begins a seeding, under the version it was decided on.
    RecordSeed {
        /// The whole new status.
        status: Box<PipelineStatus>,
        /// The Pipeline's version.
        resource_version: String,
    },
    /// Have a pod's kubelet look at its files now, and not within the next minute or two: it does when the pod changes.
    RenewFiles {
        /// The pod's name.
        name: String,
        /// Only this very pod.
        uid: String,
        /// When that is asked.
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
    /// The same without an edit of the spec. Its refusal does not degrade the group.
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

/// How a pod is taken away.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) enum Removal {
    /// Its disruption budget has to allow it: whoever drains nodes cannot take another one at the same moment.
    Eviction,
    /// It is deleted, whatever its budget says.
    Deletion {
        /// Only in this version.
        resource_version: String,
        /// How long it may take to stop, in seconds; its own grace period if nothing is said.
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
                // New passwords do not make another request of it.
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
            // One that is refused is the same request whenever it is made.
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
