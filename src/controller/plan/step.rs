//! The steps of a plan. Each is one request to the API server, a data server or a Duke, with its reason. Pure data.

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

/// The time until the next reconcile while work is in progress.
pub(super) const SOON: Duration = Duration::from_millis(400);

/// The time until the next reconcile while the group is healthy or waits for a user. Such a poll queries the servers, but never
/// the API server.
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
    /// Removes a pod, provided that it still has the observed uid.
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

    /// The address of the server or Duke. `None` for a request to the API server.
    pub(crate) fn server(&self) -> Option<SocketAddr> {
        match self {
            Self::Api(_) => None,
            Self::Server(address, _) | Self::Duke(address, _) => Some(*address),
        }
    }

    /// Whether it adopts an object that has lost its owner.
    pub(crate) fn adopts(&self) -> bool {
        matches!(self, Self::Api(ApiRequest::Adopt { .. }))
    }

    /// Whether clients cannot reach the master until this action succeeds.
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

    /// The desired version of the owned object that it writes.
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

    /// The target and content of a request to the API server, for backoff: the same request is delayed after a failure, and a
    /// different one is sent at once. `None` for commands to servers and Dukes.
    pub(crate) fn request(&self) -> Option<(String, String)> {
        match self {
            Self::Api(request) => Some(request.identity()),
            Self::Server(..) | Self::Duke(..) => None,
        }
    }

    /// Whether a failure of this step must stop later steps of the same reconcile.
    ///
    /// The steps of a bootstrap depend on each other. No pod may be labelled master before the former one has lost that label,
    /// although other steps continue then. All other steps are independent, so that an unreachable Duke cannot delay a pod's
    /// label.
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

/// What a step responds to, if its action does not show that. It selects the step's event.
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
    /// The reason in typed form, so that no code has to parse `why`.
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
