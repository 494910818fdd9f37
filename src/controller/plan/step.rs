//! The steps a plan is made of: each is one request, with the reason for it. Pure data.

use std::{net::SocketAddr, time::Duration};

pub(crate) use self::{
    api::{ApiRequest, Removal, Target},
    duke::DukeCommand,
    server::{ServerCommand, Verb},
};
use crate::{controller::observe::PodFacts, kubernetes::kind::Object};

pub mod answer;
pub(crate) mod api;
mod duke;
mod server;

/// How soon to look again while something is under way.
pub(super) const SOON: Duration = Duration::from_millis(400);

/// How soon to look again when all is well, or waits for a person: servers are asked then, never the
/// API server.
pub(crate) const LATER: Duration = Duration::from_secs(5);

/// One request, by its recipient.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Action {
    Api(ApiRequest),
    /// For the data server at this address, or for its agent.
    Server(SocketAddr, ServerCommand),
    Duke(SocketAddr, DukeCommand),
}

impl Action {
    /// Takes this very pod away.
    pub(crate) fn delete_pod(facts: &PodFacts, removal: Removal) -> Self {
        Self::Api(ApiRequest::DeletePod {
            name: facts.name.clone(),
            uid: facts.uid.clone(),
            removal,
        })
    }

    /// The kind of step: log field and metric label.
    pub(crate) fn name(&self) -> &'static str {
        match self {
            Self::Api(request) => request.name(),
            Self::Server(_, command) => command.name(),
            Self::Duke(_, command) => command.name(),
        }
    }

    /// The data node or Duke that is asked; none for requests to the API server.
    pub(crate) fn server(&self) -> Option<SocketAddr> {
        match self {
            Self::Api(_) => None,
            Self::Server(address, _) | Self::Duke(address, _) => Some(*address),
        }
    }

    /// Whether it takes back an object that has lost its owner.
    pub(crate) fn adopts(&self) -> bool {
        matches!(self, Self::Api(ApiRequest::Adopt { .. }))
    }

    /// Whether clients do not find the master as long as this is refused.
    pub(crate) fn leads_clients(&self) -> bool {
        matches!(self.object(), Some(Object::EndpointSlice(_)))
            || matches!(
                self,
                Self::Api(
                    ApiRequest::LabelPod { .. }
                        | ApiRequest::RefreshSlice { .. }
                        | ApiRequest::Redirect(..)
                )
            )
    }

    /// The object of ours that is written, as it is wanted.
    pub(crate) fn object(&self) -> Option<&Object> {
        match self {
            Self::Api(
                ApiRequest::Adopt { object, .. }
                | ApiRequest::Apply(object)
                | ApiRequest::Create(object),
            ) => Some(object),
            Self::Api(_) | Self::Server(..) | Self::Duke(..) => None,
        }
    }

    /// What a request to the API server is about, and what it asks for: the same request is
    /// repeated with growing pauses, another one is sent at once. None for orders to servers.
    pub(crate) fn request(&self) -> Option<(String, String)> {
        match self {
            Self::Api(request) => Some(request.identity()),
            Self::Server(..) | Self::Duke(..) => None,
        }
    }

    /// Whether later steps of the same pass must not be taken when this one failed.
    ///
    /// The steps of a seeding build upon each other, and nobody is labelled master before the former
    /// one has lost that label (other steps go on then). All others stand alone: an unreachable Duke must not keep a pod from
    /// its label.
    pub(crate) fn is_foundation(&self) -> bool {
        match self {
            Self::Api(request) => matches!(
                request,
                ApiRequest::RecordSeed { .. } | ApiRequest::LabelPod { deposes: true, .. }
            ),
            Self::Server(_, command) => command.is_foundation(),
            Self::Duke(..) => false,
        }
    }
}

/// What a step responds to, where its action does not say. Selects the step's event.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Cause {
    /// Ordinary progress towards the spec.
    Routine,
    /// Another client changed an owned object.
    Drift,
    /// A user requested a rolling restart.
    Restart,
    /// The number of pods changes.
    Scaling,
    /// The group recovers with less data than it had.
    DataLoss,
}

/// A request and the reason for it.
#[derive(Clone, Debug, PartialEq)]
pub struct Step {
    /// What to do.
    pub(crate) action: Action,
    /// Why: a clause for logs and explanations.
    pub why: String,
    /// The same for code, which never searches `why`.
    pub cause: Cause,
}

impl Step {
    pub(crate) fn new(action: Action, why: impl Into<String>) -> Self {
        Self {
            action,
            why: why.into(),
            cause: Cause::Routine,
        }
    }

    pub(super) fn caused_by(self, cause: Cause) -> Self {
        Self { cause, ..self }
    }
}
