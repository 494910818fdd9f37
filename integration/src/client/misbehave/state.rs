//! Mistakes that grow what a server keeps about its clients.

use std::time::Duration;

use anyhow::Result;
use tokio::time::sleep;

use super::Connection;

/// More than the default `maxclients`.
const LEAKED: usize = 10_200;

/// Reads 600,000 keys. The server tracks them although they do not exist, and also after the client has disconnected.
pub(super) async fn track_keys(server: &mut Connection) -> Result<()> {
    server.call(&["CLIENT", "TRACKING", "on"]).await?;
    let padding = "k".repeat(200);
    for batch in 0..1200 {
        let keys = (0..500).map(|number| format!("{batch}:{number}:{padding}"));
        let keys: Vec<String> = keys.collect();
        let mut command = vec!["EXISTS"];
        command.extend(keys.iter().map(String::as_str));
        server.call(&command).await?;
    }
    Ok(())
}

/// Keeps every connection, including those that the server has refused or closed.
pub(super) async fn leak_connections(server: &Connection) -> Result<()> {
    let commands: [&[&str]; 2] = [&["PING"], &["BLPOP", "jobs", "0"]];
    let mut leaked = Vec::new();
    for command in commands.into_iter().cycle().take(LEAKED) {
        leaked.extend(server.abandon(command).await.ok());
    }
    sleep(Duration::from_mins(2)).await;
    Ok(())
}
