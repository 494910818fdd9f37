//! The master dies while a replica forks, and then that replica dies too. It lags meanwhile, unless the group is `Synchronous`.

use anyhow::{Result, ensure};
use integration::scene::patiently;
use serde_json::json;

use super::full::{Case, Full};
use crate::{
    backup::restore::{CLAIM, plugin},
    bed::{Bed, SETTLE},
    support::{Group, diagnosis::diagnosed},
};

/// A kill may lose this many writes that were on their way to the replica in sync. A lag has thousands.
const UNREPLICATED: u32 = 200;

#[tokio::test(flavor = "multi_thread")]
async fn a_bounded_group_loses_no_lag_with_its_master() -> Result<()> {
    kill_during_forks(Case::new("lag-bounded", 256), UNREPLICATED).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_synchronous_group_loses_nothing_with_its_master_during_a_fork() -> Result<()> {
    let mut case = Case::new("lag-synchronous", 256);
    case.spec["durability"] = json!("Synchronous");
    kill_during_forks(case, 0).await
}

async fn kill_during_forks(mut case: Case, allowed: u32) -> Result<()> {
    let bed = Bed::alone().await?;
    let group = Group::of(&bed, bed.scene(case.namespace).await?);
    group.scene.apply(CLAIM).await?;
    case.spec["backup"] = json!({ "store": { "claimName": "backups" } });
    case.rate = 3000;
    diagnosed(&bed, &group.scene, async {
        let full = Box::pin(Full::create(&group, case)).await?;
        for fork in ["BGREWRITEAOF", "backup"] {
            let lost = full.loaded(fork, kill_during(&full, fork)).await?;
            ensure!(lost <= allowed, "{fork}: {lost} writes are lost");
        }
        full.has_every_key().await
    })
    .await?;
    group.end().await
}

async fn kill_during(full: &Full<'_>, fork: &str) -> Result<()> {
    let (group @ Group { bed, scene, .. }, master) = (full.group, full.whole().await?.name);
    let mut replicas = full.pods().await?;
    replicas.retain(|it| it.name != master);
    for replica in &replicas {
        group
            .set(&replica.name, ("rdb-key-save-delay", "-2"))
            .await?;
    }
    let is_synchronous = full.case.is_synchronous();
    let start = async {
        if fork == "backup" {
            return plugin(group, "backup demo").await.map(drop);
        }
        // The server refuses this while a rewrite runs, which serves as well.
        drop(scene.redis(&replicas[0].name, &[fork]).await);
        Ok(())
    };
    let kill = async {
        let lagging = patiently("a replica lags", SETTLE, async || {
            for replica in &replicas {
                let info = scene.redis(&replica.name, &["INFO"]).await?;
                let number = |name: &str| {
                    let value = info.lines().find_map(|it| it.strip_prefix(name));
                    value
                        .and_then(|it| it.trim().parse::<u64>().ok())
                        .unwrap_or(0)
                };
                let (read, applied) = (
                    number("slave_read_repl_offset:"),
                    number("slave_repl_offset:"),
                );
                let has_copied = number("current_cow_size:") > 20 << 20;
                if read > applied + (2 << 20) || (is_synchronous && has_copied) {
                    return Ok(replica.name.clone());
                }
            }
            anyhow::bail!("none does")
        })
        .await?;
        // The fork keeps its own copy of the setting.
        for replica in &replicas {
            group
                .set(&replica.name, ("rdb-key-save-delay", "0"))
                .await?;
        }
        bed.kill_server(scene, &master).await?;
        group.has_another_master(&master).await?;
        let successor = scene.view("demo").await?.master;
        ensure!(
            successor != lagging || is_synchronous,
            "{lagging} was promoted with its lag"
        );
        if is_synchronous {
            // This class waits for a decision when two of three servers have crashed.
            patiently("the group is whole", SETTLE, async || {
                ensure!(
                    group.info(&successor, "connected_slaves").await? == 2,
                    "it is not"
                );
                full.whole().await
            })
            .await?;
        }
        bed.kill_server(scene, &lagging).await
    };
    tokio::try_join!(Box::pin(start), Box::pin(kill)).map(drop)
}
