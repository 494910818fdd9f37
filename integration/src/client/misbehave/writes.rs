//! Mistakes that fill the data set, the replication buffer or the AOF.

use std::time::Duration;

use anyhow::Result;
use tokio::time::sleep;

use super::{Connection, KB, MB};

/// Adds up to 200 MB.
pub(super) async fn grow_stream(server: &mut Connection) -> Result<()> {
    let event = "e".repeat(4 * KB);
    let command = ["XADD", "events", "*", "body", &event];
    for _ in 0..1000 {
        server.pipeline(&command, 50).await?;
        sleep(Duration::from_millis(2)).await;
    }
    Ok(())
}

/// Writes 50 MB without a pause.
pub(super) async fn flood(server: &mut Connection) -> Result<()> {
    let value = "v".repeat(50 * KB);
    server.pipeline(&["SET", "snapshot", &value], 1000).await
}

pub(super) async fn set_far_bit(server: &mut Connection) -> Result<()> {
    let offset = (200 * MB * 8).to_string();
    server.call(&["SETBIT", "seen", &offset, "1"]).await
}

pub(super) async fn overwrite(server: &mut Connection) -> Result<()> {
    let value = "v".repeat(10 * KB);
    server.pipeline(&["SET", "session", &value], 40).await
}
