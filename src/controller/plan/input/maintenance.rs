//! What the operator may change in a group by itself, and whether it is that group's turn.

use std::sync::Arc;

use jiff::SignedDuration;
use kube::ResourceExt as _;

use super::sizing;
use crate::{
    api::{
        Pipeline,
        class::{GroupClass, Revision},
        label,
        maintenance::{MaintenanceSpec, growth::bytes, window::Window},
        resolved::Resolved,
    },
    controller::resolve::maintenance::patchable_image,
};

/// The updates that this operator offers to groups with `autoUpdate`.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct Offer {
    /// Identifies the pod templates that it renders.
    pub(crate) operator: String,
    /// Server patch releases.
    pub(crate) patches: Vec<String>,
    /// How long an updated group must stay ready, and how long a new pod may fail to start.
    pub(crate) settling: SignedDuration,
}

/// The answer to a group whose update is waiting.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) enum Turn {
    #[default]
    Wait,
    Granted,
    /// The limit is 0.
    Disabled,
    /// A shard of the same cluster is not ready, or is moving slots.
    ClusterBusy,
    /// A target of the update has failed in this group.
    Stopped(String),
}

/// What a group has from its class, and what the class offers it.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct ClassRequest {
    pub(crate) status: Option<Box<GroupClass>>,
    pub(crate) offer: Option<Box<ClassOffer>>,
    /// The revision that takes a running update back. `None` while the class is missing or invalid, which changes no group.
    pub(crate) rollback: Option<Box<Revision>>,
}

/// A revision of the class that would change the group.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct ClassOffer {
    pub(crate) revision: Revision,
    /// The window with that revision. A class can thus move the window without waiting for the old one.
    pub(crate) window: Option<Window>,
    /// The data pods with that revision, if it gives a valid spec.
    pub(crate) sizing: Option<sizing::Request>,
    /// The memory limit that they may grow to, in bytes.
    pub(crate) memory_bound: Option<u64>,
    /// Why the spec shows that the group cannot take it.
    pub(crate) obstacle: Option<String>,
}

/// `spec.maintenance`, and what the reconcile has learnt from the fleet.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct Request {
    pub(crate) spec: Option<Box<MaintenanceSpec>>,
    pub(crate) auto_update: bool,
    pub(crate) window: Option<Box<Window>>,
    /// The server image before any patch release, unless it is pinned.
    pub(crate) patchable_image: Option<String>,
    /// The memory limit that a new shard starts with, in bytes.
    pub(crate) initial_memory: Option<u64>,
    pub(crate) class: ClassRequest,
    pub(crate) offer: Arc<Offer>,
    /// The answer for the update in the stored status.
    pub(crate) turn: Turn,
}

impl Request {
    pub(crate) fn of(pipeline: &Pipeline, resolved: &Resolved) -> Self {
        let spec = resolved.maintenance.as_deref();
        let window = spec.and_then(|it| Window::of(it.window.as_ref()?).ok());
        Self {
            spec: resolved.maintenance.clone(),
            auto_update: spec.is_some_and(|it| it.auto_update),
            window: window.map(Box::new),
            patchable_image: patchable_image(pipeline, resolved).map(str::to_owned),
            initial_memory: bytes(pipeline.annotations().get(label::GROWN_MEMORY)),
            ..Self::default()
        }
    }
}
