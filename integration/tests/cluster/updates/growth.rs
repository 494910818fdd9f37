//! Growth of memory up to `maintenance.growTo`, under a client that keeps writing.

use std::{collections::BTreeSet, ops::Range, time::Duration};

use anyhow::{Result, ensure};
use kube::api::DeleteParams;
use serde_json::{Value, json};

use crate::{
    bed::Bed,
    support::{Group, TOLD, diagnosis::step},
};

/// Admits two data pods of 192 MiB and a Duke, but not two data pods of 288 MiB.
const QUOTA: &str = "
apiVersion: v1
kind: ResourceQuota
metadata: { name: narrow }
spec: { hard: { requests.memory: 560Mi } }
";
/// Writes the keys from the first argument to just before the second. Each takes one mebibyte.
const FILL: &str = "for n = tonumber(ARGV[1]), ARGV[2] - 1 do redis.call('SETRANGE', 'big:' .. n, 1000000, 'x') end return 'OK'";
/// The time between two keys of the steady client.
const PACE: Duration = Duration::from_millis(1500);
/// Enough to fill three quarters of `maxmemory` at the bound.
const KEYS: u32 = 112;

#[tokio::test(flavor = "multi_thread")]
async fn memory_grows_to_its_bound_and_the_original_manifest_restores_every_key() -> Result<()> {
    let bed = Bed::get().await?;
    let data = json!({
        "replicas": 2,
        "resources": { "limits": { "memory": "128Mi" } },
        "memory": { "maxMemoryPercent": 50 },
        "storage": { "size": "256Mi", "keepAfterDeletion": true },
    });
    let spec = json!({
        "maintenance": { "growTo": { "memory": "288Mi" } }, "pipeline": data, "duke": { "replicas": 1 },
    });
    let group = Group::whole(&bed, "grow-to", &spec).await?;
    group.scene.apply(QUOTA).await?;
    let (master, before) = (group.settled().await?.name, pods(&group).await?);

    step("fill steadily beyond the first maxmemory", async {
        fill(&group, &master, 0..44).await?;
        let mut pace = tokio::time::interval(PACE);
        pace.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        for key in 44..74 {
            pace.tick().await;
            fill(&group, &master, key..key + 1).await?;
        }
        has_limit(&group, 192).await
    })
    .await?;
    step("the quota blocks the second step", async {
        let words = ["GrowthBlocked", "ResourceQuota narrow", "Ready=True"];
        group.says(&words, TOLD).await?;
        let quotas = group.scene.kind("", "v1", "ResourceQuota").await?;
        quotas.delete("narrow", &DeleteParams::default()).await?;
        has_limit(&group, 288).await
    })
    .await?;
    step("reach the bound, and apply the manifest again", async {
        fill(&group, &master, 74..KEYS).await?;
        group.change(&spec).await?;
        let words = ["GrowthLimitReached", "Ready=True"];
        group.says(&words, TOLD).await?;
        has_limit(&group, 288).await?;
        ensure!(pods(&group).await? == before, "a pod has restarted");
        Ok(())
    })
    .await?;
    step("delete and recreate the group", recreate(&group, &spec)).await?;
    group.end().await
}

async fn recreate(group: &Group<'_>, spec: &Value) -> Result<()> {
    group.delete().await?;
    group.change(spec).await?;
    let master = group.settled().await?.name;
    has_limit(group, 288).await?;
    let keys = group.scene.redis(&master, &["DBSIZE"]).await?;
    ensure!(keys.trim() == KEYS.to_string(), "{keys} keys are left");
    Ok(())
}

/// Fails on any other reply than `OK`, such as `OOM`.
async fn fill(group: &Group<'_>, master: &str, keys: Range<u32>) -> Result<()> {
    let [first, end] = [keys.start, keys.end].map(|it| it.to_string());
    let words = ["EVAL", FILL, "0", &first, &end];
    let reply = group.scene.redis(master, &words).await?;
    ensure!(reply.trim() == "OK", "key {first}: {reply}");
    Ok(())
}

/// Waits for the `maxmemory` of this limit, which the operator sets only when every pod has the limit.
async fn has_limit(group: &Group<'_>, mebibytes: u64) -> Result<()> {
    let half = (mebibytes << 19).to_string();
    group.has_setting(("maxmemory", &half)).await
}

/// The UID and restart count of each data pod and Duke.
async fn pods(group: &Group<'_>) -> Result<BTreeSet<String>> {
    let all = [group.data().await?, group.dukes().await?].concat();
    let describe = all.iter().map(|it| format!("{} {}", it.uid, it.restarts));
    Ok(describe.collect())
}
