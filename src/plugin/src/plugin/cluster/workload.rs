//! Finds the workload that runs a pod, from the pod's metadata alone. This needs no permission to read the workload.

use std::fmt;

use k8s_openapi::{api::core::v1::Pod, apimachinery::pkg::apis::meta::v1::OwnerReference};
use kube::ResourceExt as _;

/// The Deployment, StatefulSet, Job or other object that runs a pod.
pub(crate) struct Workload<'a> {
    pub(crate) kind: &'a str,
    pub(crate) name: &'a str,
    /// The pod's direct owner. For a Deployment, this is the replica set of one revision.
    pub(crate) controller: &'a OwnerReference,
}

impl<'a> Workload<'a> {
    /// `None` if the pod has no controller.
    pub(crate) fn of(pod: &'a Pod) -> Option<Self> {
        let mut owners = pod.owner_references().iter();
        let controller = owners.find(|it| it.controller == Some(true))?;
        // A Deployment names each replica set after itself and the hash of the pod template.
        let hash = pod.labels().get("pod-template-hash");
        let hash = hash.filter(|_| controller.kind == "ReplicaSet");
        let deployment = hash.and_then(|it| controller.name.strip_suffix(it)?.strip_suffix('-'));
        let (kind, name) = match deployment {
            Some(name) => ("Deployment", name),
            None => (controller.kind.as_str(), controller.name.as_str()),
        };
        Some(Self {
            kind,
            name,
            controller,
        })
    }
}

/// As kubectl names it.
impl fmt::Display for Workload<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.kind.to_lowercase(), self.name)
    }
}
