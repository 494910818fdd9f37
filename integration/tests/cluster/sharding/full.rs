//! Slots leave a shard that is so full that its fork delays writes.

use anyhow::{Result, ensure};
use integration::{scene::patiently, servers::REDIS_8_8};
use serde_json::json;

use super::sharded::{Sharded, small};
use crate::{
    bed::{Bed, SETTLE},
    support::diagnosis::{diagnosed, step},
};

/// Writes 1 KB to a hundred of the first `ARGV[1]` keys, from `ARGV[2]` on or at random. The shard has all slots.
const WRITE: &str = "#!lua flags=allow-cross-slot-keys\nfor i = 1, 100 do redis.call('SET', 'k' .. \
    (ARGV[2] and redis.call('DBSIZE') or math.random(0, ARGV[1] - 1)), string.rep('x', 1000)) end";

#[tokio::test(flavor = "multi_thread")]
async fn delays_cancel_no_migration_on_redis() -> Result<()> {
    let bed = Bed::alone().await?;
    let mut spec = small(1);
    let data = &mut spec["template"]["pipeline"];
    data["image"] = json!(REDIS_8_8.image);
    data["resources"] = json!({ "limits": { "memory": "256Mi" } });
    // A slow fork runs short of memory on any machine.
    data["config"] = json!({ "rdb-key-save-delay": "10" });
    let demo = Sharded::begin(&bed, "full-resharding", &spec).await?;
    diagnosed(&bed, &demo.scene, async {
        step("create", demo.settled()).await?;
        let master = demo.master(0).await?;
        patiently("the default share", SETTLE, async || {
            let info = demo.ask(&master, &["INFO", "memory"]).await?;
            ensure!(info.contains("maxmemory_human:178"), "{info}");
            Ok(())
        })
        .await?;
        demo.ask(&master, &["-r", "1400", "EVAL", WRITE, "0", "0", "next"])
            .await?;
        let keys = demo.ask(&master, &["DBSIZE"]).await?;
        let overwrite = async {
            for _ in 0..1000 {
                let words = ["-r", "100", "-i", "0.02", "EVAL", WRITE, "0", &keys];
                // Scripts fail once some of their keys have moved.
                drop(demo.ask(&master, &words).await);
            }
        };
        let reshard = async {
            demo.scale(2).await?;
            patiently("the second shard exists", SETTLE, async || {
                demo.master(1).await
            })
            .await?;
            demo.settled().await
        };
        tokio::select! {
            () = Box::pin(overwrite) => anyhow::bail!("the writes have ended first"),
            done = Box::pin(step("add a shard", reshard)) => done?,
        }
        let log = demo
            .kubectl(&format!("logs {} -c pipeline", master.name))
            .await?;
        ensure!(!log.contains("client pause requested"), "{log}");
        let metrics = bed.fetch_from(&master.ip, 26381, "/metrics").await?;
        let delayed = metrics
            .lines()
            .find_map(|it| it.strip_prefix("duke_agent_writes_delayed_seconds_total "));
        ensure!(
            delayed.unwrap_or("0").parse::<f64>()? > 0.0,
            "no write was delayed"
        );
        Ok(())
    })
    .await?;
    demo.end().await
}
