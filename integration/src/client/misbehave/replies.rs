//! Mistakes that fill output buffers.

use std::time::Duration;

use anyhow::Result;
use futures::future::try_join_all;
use tokio::time::sleep;

use super::{Connection, KB, MB};

const SUBSCRIBERS: usize = 100;

pub(super) async fn read_slowly(server: &mut Connection) -> Result<()> {
    store(server, "page", 4 * MB).await?;
    server.send(&["GET", "page"]).await?;
    sleep(Duration::from_secs(1)).await;
    server.wire.next().await.map(drop)
}

pub(super) async fn fetch_huge(server: &mut Connection) -> Result<()> {
    store(server, "item", MB).await?;
    server.call(&[&["MGET"][..], &["item"; 200]].concat()).await
}

/// Publishes `count` messages of `size` bytes to subscribers that do not read.
pub(super) async fn publish(server: &mut Connection, size: usize, count: usize) -> Result<()> {
    let subscribe = (0..SUBSCRIBERS).map(|_| server.abandon(&["SUBSCRIBE", "news"]));
    let _subscribers = try_join_all(subscribe).await?;
    let message = "m".repeat(size);
    for _ in 0..count {
        sleep(Duration::from_millis(5)).await;
        server.call(&["PUBLISH", "news", &message]).await?;
    }
    Ok(())
}

/// The monitor receives each of these bytes as an escape sequence of four, which makes 200 MB.
pub(super) async fn monitor(server: &mut Connection) -> Result<()> {
    let _monitor = server.abandon(&["MONITOR"]).await?;
    let key = "\u{1}".repeat(50 * KB);
    for _ in 0..1000 {
        server.call(&["EXISTS", &key]).await?;
    }
    Ok(())
}

/// Creates a value of `size` bytes. A full server may refuse, and the reads must continue then.
async fn store(server: &mut Connection, key: &str, size: usize) -> Result<()> {
    match server
        .call(&["SETRANGE", key, &size.to_string(), "v"])
        .await
    {
        Err(error) if error.to_string().starts_with("OOM") => Ok(()),
        result => result,
    }
}
