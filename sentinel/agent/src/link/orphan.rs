//! Finds out that the server has ended a connection without a word.
//!
//! A child that writes a snapshot has copies of all connections. Redis 7.0 only closes its own, so that one which it cuts off,
//! as in every change of roles, stays open and silent until the snapshot is written: for minutes, with much data.

use std::future::pending;
use std::path::Path;
use std::time::Duration;

use tokio::time::sleep;

use super::Link;
use crate::settings::Server;

/// How long a question may go unanswered until another connection is tried.
const SUSPICION: Duration = Duration::from_millis(100);
/// How much later than on the new connection a server that was only held up may answer on the old one.
const GRACE: Duration = Duration::from_millis(20);

/// To be awaited beside an answer: if this ends first, none will come. Returns a connection that the server has let in meanwhile.
pub(crate) async fn replacement(server: &Server, users: &Path) -> Link {
    sleep(SUSPICION).await;
    // A server that is full lets nobody in, and may still answer.
    let Ok(link) = Link::enter(server, users).await else {
        return pending().await;
    };
    sleep(GRACE).await;
    link
}
