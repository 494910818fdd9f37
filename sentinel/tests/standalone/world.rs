//! The standalone group that these tests run.

use std::time::Duration;

use anyhow::Result;
use duke_resp::Frame;
pub(crate) use duke_testkit::poll::until as wait_for;
pub(crate) use duke_testkit::standalone::{Group as World, Kind, Sentinel};
use duke_testkit::{address::local, wire::Wire};

/// Sends one command to a port of 127.0.0.1.
pub(crate) fn ask(port: u16, words: &[&str]) -> Result<Frame> {
    Wire::connect(local(port), Duration::from_secs(20))?.ask(words)
}
