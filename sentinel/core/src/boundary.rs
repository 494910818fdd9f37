//! The interface between the engine and its driver: inputs, outputs, and the types that they contain.
//!
//! All of them are plain data, so the real process and the simulator can run the same engine.

pub(crate) mod id;
pub(crate) mod input;
pub(crate) mod output;
pub(crate) mod secret;
pub(crate) mod time;
