//! Mistakes that fill query buffers and transaction queues.

use anyhow::Result;

use super::{Connection, MB};
use crate::client::wire::encode;

/// Sends the value in parts, so that the requests of all clients are incomplete at the same time.
pub(super) async fn send_huge_value(server: &mut Connection) -> Result<()> {
    const PARTS: usize = 30;
    let header = format!("*3\r\n$3\r\nSET\r\n$6\r\nupload\r\n${}\r\n", PARTS * MB);
    server.wire.send(&header).await?;
    let part = "v".repeat(MB);
    for _ in 0..PARTS {
        server.wire.send(&part).await?;
        tokio::task::yield_now().await;
    }
    server.wire.send("\r\n").await?;
    server.wire.next().await.map(drop)
}

/// Reads no reply before the end, like a client library's transactional pipeline.
pub(super) async fn queue_huge_transaction(server: &mut Connection) -> Result<()> {
    server.call(&["MULTI"]).await?;
    let batch = encode(&["SET", "counter", "1"])?.repeat(10_000);
    for _ in 0..200 {
        server.wire.send(&batch).await?;
    }
    server.send(&["EXEC"]).await
}
