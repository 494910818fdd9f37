//! Mistakes that keep the main thread busy for longer than `down-after-milliseconds`.

use std::time::{Duration, Instant};

use anyhow::Result;
use tokio::time::sleep;

use super::Connection;

const BUSY: Duration = Duration::from_secs(3);
/// Lets other clients work between two stalls.
const IDLE: Duration = Duration::from_secs(1);

/// Writes a key, then spins for `ARGV[1]` seconds.
const SPIN: &str = "redis.call('SET', KEYS[1], 'started') local from = redis.call('TIME') \
    repeat local to = redis.call('TIME') until to[1] - from[1] + (to[2] - from[2]) / 1e6 > tonumber(ARGV[1])";

/// Scans the stored keys many times in one transaction. Unlike with a script, the server never replies `BUSY`.
pub(super) async fn list_keys(server: &mut Connection) -> Result<()> {
    const SAMPLE: u32 = 50;
    const KEYS: [&str; 2] = ["KEYS", "*missing*"];
    server.call(&["SELECT", "0"]).await?;
    let mut fastest = BUSY;
    for _ in 0..3 {
        let start = Instant::now();
        server.pipeline(&KEYS, SAMPLE.try_into()?).await?;
        fastest = fastest.min(start.elapsed() / SAMPLE);
    }
    let count = (BUSY.as_micros() / fastest.as_micros().max(1)).min(50_000);
    server.call(&["MULTI"]).await?;
    server.pipeline(&KEYS, count.try_into()?).await?;
    server.call(&["EXEC"]).await?;
    sleep(IDLE).await;
    Ok(())
}

pub(super) async fn compute(server: &mut Connection) -> Result<()> {
    let seconds = BUSY.as_secs().to_string();
    server.call(&["EVAL", SPIN, "1", "job", &seconds]).await?;
    sleep(IDLE).await;
    Ok(())
}
