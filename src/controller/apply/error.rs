//! The errors of steps, and their classification for retries, metrics and the status.

use crate::{
    kubernetes::error::{is_budget_spent, is_conflict, is_denied_by_rbac, is_gone},
    redis_client,
};

/// Why a step failed.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The API server refused, or could not be reached.
    #[error("{step} {target} failed")]
    Api {
        /// The kind of step.
        step: &'static str,
        /// The object of the request.
        target: String,
        /// The API server's error.
        source: Box<kube::Error>,
    },
    /// An object with the desired name has another owner.
    #[error(
        "{target} already exists and does not belong to this Pipeline: {why}. The operator \
         will not modify it; use another name in the Pipeline, or delete the object if nothing uses it"
    )]
    Foreign {
        /// Its kind and name.
        target: String,
        /// A clause that explains why it does not belong to this Pipeline.
        why: String,
    },
    /// The kind's CRD is not installed.
    #[error(
        "the operator cannot create {target} because its CRD is not installed; install the \
         CRD, or disable the feature in the spec"
    )]
    UnknownKind {
        /// Its kind and name.
        target: String,
    },
    /// The operator has no credentials for the servers yet.
    #[error("{step} needs credentials that do not exist yet")]
    NoCredentials {
        /// The kind of step.
        step: &'static str,
    },
    /// A server or Duke rejected the command, or could not be reached.
    #[error("{step} failed")]
    Server {
        /// The kind of step.
        step: &'static str,
        /// The server's reply, or the connection error.
        source: redis_client::Error,
    },
}

impl Error {
    /// One word for metrics and backoff.
    #[must_use]
    pub fn reason(&self) -> &'static str {
        match self {
            Self::Api { source, .. } if is_conflict(source) => "Conflict",
            Self::Api { source, .. } if is_gone(source) => "Gone",
            Self::Api { source, .. } if is_budget_spent(source) => "DisruptionBudget",
            Self::Api { .. } => "ApiRefused",
            Self::Foreign { .. } => "ForeignObject",
            Self::UnknownKind { .. } => "UnknownKind",
            Self::NoCredentials { .. } => "NoCredentials",
            Self::Server { source, .. } => source.reason(),
        }
    }

    /// Whether the step failed without a reply from the server.
    pub(super) fn is_unresponsive(&self) -> bool {
        match self {
            Self::Server { source, .. } => source.answer().is_none(),
            Self::Api { .. }
            | Self::Foreign { .. }
            | Self::UnknownKind { .. }
            | Self::NoCredentials { .. } => false,
        }
    }

    /// Whether the step failed only because its observation is out of date. The next reconcile
    /// resolves that.
    #[must_use]
    pub fn is_stale(&self) -> bool {
        match self {
            Self::Api { source, .. } => {
                is_conflict(source) || is_gone(source) || is_budget_spent(source)
            }
            Self::Server { source, .. } => {
                // The Duke's membership lists have changed, or have not settled yet.
                let moved = |text: &str| text.starts_with("STALE") || text.starts_with("EARLY");
                matches!(source, redis_client::Error::Changed { .. })
                    || source.answer().is_some_and(moved)
            }
            Self::Foreign { .. } | Self::UnknownKind { .. } | Self::NoCredentials { .. } => false,
        }
    }

    /// The message for users, including the API server's complete response.
    #[must_use]
    pub fn in_full(&self) -> String {
        match self {
            Self::Api { target, source, .. } => {
                if let kube::Error::Api(status) = source.as_ref() {
                    let remedy = if is_denied_by_rbac(source) {
                        ". Apply the RBAC rules of this operator version"
                    } else {
                        ""
                    };
                    format!("{target}: {} ({}){remedy}", status.message, status.reason)
                } else {
                    format!("{target}: {source}")
                }
            }
            Self::Foreign { .. }
            | Self::UnknownKind { .. }
            | Self::NoCredentials { .. }
            | Self::Server { .. } => self.to_string(),
        }
    }
}
