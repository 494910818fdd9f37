//! Child processes, ports and polling.

pub(crate) use duke_testkit::poll::{until, until_some as wait};
pub(crate) use duke_testkit::{Process, address::free_port};
