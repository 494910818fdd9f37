//! Container states that both the pod watch and the controller read. Pure.

use k8s_openapi::api::core::v1::{ContainerStatus, Pod};

use crate::api::label;

/// The status of the main container, which is named after the pod's component.
#[must_use]
pub fn main_status(pod: &Pod) -> Option<&ContainerStatus> {
    let component = pod.metadata.labels.as_ref()?.get(label::COMPONENT)?;
    let mut all = pod.status.as_ref()?.container_statuses.iter().flatten();
    all.find(|status| status.name == *component)
}

pub(crate) fn is_terminated(status: &ContainerStatus) -> bool {
    let state = status.state.as_ref();
    state.is_some_and(|state| state.terminated.is_some())
}

/// Whether the pod is being deleted and the kubelet has seen its main container terminate. A force-deleted pod still
/// reports the container as running.
#[must_use]
pub fn has_ended(pod: &Pod) -> bool {
    pod.metadata.deletion_timestamp.is_some() && main_status(pod).is_some_and(is_terminated)
}
