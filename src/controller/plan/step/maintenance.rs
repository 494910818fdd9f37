//! The requests that resize pods, change volumes and manage a shard. Pure data.

use k8s_openapi::api::{apps::v1::StatefulSet, discovery::v1::Endpoint};

use super::{Action, Step};
use crate::kubernetes::{admission::Trial, resources::Resources};

/// A request about one pod, PVC, StatefulSet or EndpointSlice.
#[derive(Clone, Debug, PartialEq)]
pub struct Maintenance {
    pub(crate) name: String,
    /// The request fails if another object has taken the name.
    pub(crate) uid: String,
    pub(crate) task: Task,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Task {
    /// Set a pod's resize mark to this value.
    MarkPod(String),
    /// Change a running pod's CPU and memory.
    ResizePod(Resources),
    /// Remove a pod's resize mark, and label it with this revision.
    FinishResize(String),
    /// Set the size that a PVC requests.
    ExpandClaim(String),
    /// The same without an edit of the spec. Its refusal does not degrade the group.
    GrowClaim(String),
    /// Set or remove the grown memory limit on a PVC.
    RecordMemory(Option<String>),
    /// Mark a PVC as left by a scale-down, or remove that mark.
    MarkSuperseded(bool),
    /// Delete a PVC that has this resource version.
    DeleteClaim(String),
    /// Delete the StatefulSet but not its pods, to make room for this one.
    Orphan(Box<StatefulSet>),
    /// Replace the endpoints of a slice that Kubernetes manages, if it has this resource version.
    Redirect(String, Box<Endpoint>),
    /// Ask the API server whether it would admit a pod.
    DryRun(Box<Trial>),
    /// Ask the agent of a terminating master to keep serving until it has a replica.
    DelayStop,
    /// Send a command to a server or Duke of a cluster.
    Cluster(Box<super::ClusterCommand>),
}

/// The name of [`Task::ResizePod`].
pub(crate) const RESIZE_POD: &str = "ResizePod";
/// The name of [`Task::GrowClaim`].
pub(crate) const GROW_CLAIM: &str = "GrowClaim";

impl Task {
    pub(crate) fn step(self, name: &str, uid: &str, why: String) -> Step {
        let maintenance = Maintenance {
            name: name.to_owned(),
            uid: uid.to_owned(),
            task: self,
        };
        Step::new(Action::Maintain(maintenance), why)
    }

    /// The log field and metric label.
    pub(crate) fn name(&self) -> &'static str {
        match self {
            Self::MarkPod(_) => "MarkPod",
            Self::ResizePod(_) => RESIZE_POD,
            Self::FinishResize(_) => "FinishResize",
            Self::ExpandClaim(_) => "ExpandClaim",
            Self::GrowClaim(_) => GROW_CLAIM,
            Self::RecordMemory(_) => "RecordMemory",
            Self::MarkSuperseded(_) => "MarkSuperseded",
            Self::DeleteClaim(_) => "DeleteClaim",
            Self::Orphan(_) => "OrphanStatefulSet",
            Self::Redirect(..) => "RedirectSlice",
            Self::DryRun(_) => "DryRun",
            Self::DelayStop => "DelayStop",
            Self::Cluster(command) => command.verb.name(),
        }
    }

    /// The reason of the event that reports it, if any.
    pub(crate) fn event(&self) -> Option<&'static str> {
        match self {
            Self::MarkPod(_)
            | Self::ResizePod(_)
            | Self::RecordMemory(_)
            | Self::MarkSuperseded(_)
            | Self::Redirect(..)
            | Self::DryRun(_)
            | Self::DelayStop
            | Self::Cluster(_) => None,
            Self::FinishResize(_) => Some("ResizedPod"),
            Self::ExpandClaim(_) | Self::GrowClaim(_) => Some("ExpandingVolume"),
            Self::DeleteClaim(_) | Self::Orphan(_) => Some("DeletedObject"),
        }
    }
}

impl Maintenance {
    /// See [`Action::request`].
    pub(super) fn request(&self) -> Option<(String, String)> {
        if matches!(self.task, Task::Cluster(_) | Task::DelayStop) {
            return None;
        }
        let target = format!("{} {}", self.task.name(), self.name);
        Some((target, format!("{} {:?}", self.uid, self.task)))
    }
}
