//! The test CA, for the unit tests of TLS connections.

pub(crate) use duke_testkit::authority::{Authority, NAME};
