//! Extracts the state of pods and Jobs from their API objects, so that the operator and the plugin interpret them alike. No I/O.

use crate::redis_client::Error;

pub use pod::{Hindrance, MainContainer, Phase, PodFacts};
pub use resize::ResizeFacts;
pub use restart::Restart;

pub mod job;
pub mod mover;

mod pod;
mod resize;
mod restart;
mod trouble;

/// The result of querying a server.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Answer<T> {
    /// The server replied.
    Given(T),
    /// The query failed with this error.
    Missing(Error),
    /// The server was not queried, because it has no address, is not running or has no credentials yet. Also used if the
    /// caller did not wait for the reply.
    NotAsked,
}

impl<T> Answer<T> {
    /// Whether the pod was asked and did not respond in time.
    pub fn is_timeout(&self) -> bool {
        matches!(self, Self::Missing(Error::Silent { .. }))
    }

    /// The answer, if there is one.
    pub fn given(&self) -> Option<&T> {
        match self {
            Self::Given(answer) => Some(answer),
            Self::Missing(_) | Self::NotAsked => None,
        }
    }
}
