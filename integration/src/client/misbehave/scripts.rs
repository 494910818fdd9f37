//! Mistakes that fill Lua's heap and the script cache, which `maxmemory` does not limit.

use std::time::Duration;

use anyhow::Result;
use tokio::time::sleep;

use super::{Connection, KB};

const ALLOCATE: &str =
    "local all, mb = {}, string.rep('v', 2^20) for i = 1, 200 do all[i] = i .. mb end";

pub(super) async fn allocate(server: &mut Connection) -> Result<()> {
    server.call(&["EVAL", ALLOCATE, "0"]).await
}

/// Sends 100 MB of scripts at up to 50 MB per second. Redis 7.2 keeps each one twice, as text and compiled.
pub(super) async fn generate(server: &mut Connection) -> Result<()> {
    let argument = "v".repeat(50 * KB);
    for number in 0..2000 {
        let script = format!("return #'{number}{argument}'");
        server.call(&["EVAL", &script, "0"]).await?;
        sleep(Duration::from_millis(1)).await;
    }
    Ok(())
}
