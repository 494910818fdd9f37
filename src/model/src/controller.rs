//! The pure parts of a reconcile that the plugin and the tests also use.

pub mod event;
pub mod observe;
pub mod resolve;
