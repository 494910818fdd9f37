//! The parts of a reconcile that do no I/O and that the plugin and the tests also use: spec resolution, pod state and event
//! reasons.

pub mod event;
pub mod observe;
pub mod resolve;
