//! The data pods and their volumes: which may be removed, and how they are replaced, resized, scaled and stopped.

pub mod disruption;
pub(super) mod divergence;
pub(super) mod growth;
pub(super) mod hibernation;
pub(super) mod one_pod;
pub(crate) mod progress;
pub(super) mod resize;
pub(super) mod retained;
pub mod roll;
pub mod scale;
mod shard;
pub(super) mod storage;
pub(super) mod successor;
