//! The state of pods and Jobs, as both the operator and the plugin read it. Pure.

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

/// What came back from a server.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Answer<T> {
    /// It answered.
    Given(T),
    /// It was asked and did not answer; the error says how.
    Missing(Error),
    /// It was not asked: no address, not running, or no credentials yet. Or its answer was not waited for.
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
