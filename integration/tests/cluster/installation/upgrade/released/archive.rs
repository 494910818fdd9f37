//! An archive that a released operator started continues through the upgrade, and the new operator restores from it.

use anyhow::{Context, Result, ensure};
use integration::{
    image::released::{SIXTH, THIRD},
    progress,
    scene::{patiently, volumes},
};
use pipeline_model::api::BackupStatus;
use serde_json::json;

use super::{Upgrade, under_release};
use crate::{
    backup::restore::CLAIM,
    bed::SETTLE,
    support::{Group, SOME, rotation::nothing_failed},
};

const PROTECTED: [&str; 2] = ["BackedUp=True", "Archiving=True"];
/// Returns the number of keys, and a digest of their names and values.
const DESCRIBE: &str = "local keys, digest = redis.call('KEYS', '*'), '' table.sort(keys) \
    for _, key in ipairs(keys) do digest = redis.sha1hex(digest .. key .. redis.call('GET', key)) end return #keys .. ' ' .. digest";

#[tokio::test(flavor = "multi_thread")]
async fn from_85a70445_with_an_archive() -> Result<()> {
    Box::pin(under_release(THIRD, async |bed| {
        let group = Group::of(bed, bed.scene("released-archive").await?);
        group.scene.apply(CLAIM).await?;
        // A scheduled backup during the test would look like the one that follows a gap.
        let schedule = format!(
            "0 {} * * *",
            (jiff::Timestamp::now().as_second() / 3600 + 12) % 24
        );
        let backup =
            json!({ "store": { "claimName": "backups" }, "schedule": schedule, "continuous": {} });
        let spec = json!({ "pipeline": { "storage": volumes("64Mi") }, "backup": backup });
        group.change(&spec).await?;
        group.says(&PROTECTED, SETTLE).await?;
        // The first backup is empty, so every restored key comes from the archive.
        let test = Upgrade::fill(&group, false).await?;
        Box::pin(test.restart_under_e3b53e21()).await?;
        progress::step("operator upgrade", Box::pin(test.upgrade_with_archiver())).await?;
        progress::step("failover after the upgrade", test.fail_over()).await?;
        progress::step("restore", Box::pin(test.undo_flush())).await?;

        // The new mover adds a backup to the store that the old archiver still writes to.
        test.plugin("backup demo").await?;
        group.says(&PROTECTED, SETTLE).await?;
        group.end().await
    }))
    .await
}

impl Upgrade<'_> {
    /// Runs the plugin, whose commands wait without a limit.
    async fn plugin(&self, line: &str) -> Result<String> {
        let words: Vec<&str> = line.split(' ').collect();
        let output = tokio::time::timeout(2 * SETTLE, Box::pin(self.group.plugin(&words))).await;
        output.with_context(|| format!("{line} hangs"))?
    }

    /// The UID, image and restart count of the archiver's pod.
    async fn archiver(&self) -> Result<String> {
        let format = "jsonpath={.items[*].metadata.uid} {.items[*].spec.containers[*].image} \
            {.items[*].status.containerStatuses[*].restartCount}";
        self.kubectl(&[
            "get",
            "pod",
            "-l",
            "kubernetes.lol/task=archive",
            "-o",
            format,
        ])
        .await
    }

    async fn upgrade_with_archiver(&self) -> Result<()> {
        let before = self.archiver().await?;
        let is_released = [THIRD, SIXTH].iter().any(|it| before.contains(&it.tag()));
        ensure!(is_released, "the archiver is {before}");
        let writer = self.group.writes_by_sentinel(50).await?;
        self.upgrade_operator().await?;
        self.group.says(&PROTECTED, SETTLE).await?;
        nothing_failed("a writer during the upgrade", &writer.stop().await?)?;
        let after = self.archiver().await?;
        ensure!(before == after, "the archiver {before} became {after}");
        Ok(())
    }

    async fn describe(&self, pipeline: &str) -> Result<String> {
        let master = self.group.scene.ready(pipeline, SETTLE).await?.master;
        self.eval(&master, DESCRIBE).await
    }

    async fn undo_flush(&self) -> Result<()> {
        let before = self.describe("demo").await?;
        let keys: usize = before.split(' ').next().unwrap_or_default().parse()?;
        ensure!(keys > SOME, "the writer added no keys: {before}");
        self.plugin("cli demo -- FLUSHALL").await?;
        let listing = patiently("the flush is archived", SETTLE, async || {
            let listing: BackupStatus =
                serde_json::from_str(&self.plugin("backups demo -o json").await?)?;
            ensure!(listing.flushes.len() == 1, "{listing:?}");
            Ok(listing)
        })
        .await?;
        // After a gap the operator would have taken another backup.
        ensure!(
            listing.recoverable.len() == 1 && listing.backups.len() == 1,
            "the archive has a gap: {listing:?}"
        );
        self.plugin("restore demo --before-flush").await?;
        let restored = self.describe("demo-restored").await?;
        ensure!(
            restored == before,
            "restored {restored} instead of {before}"
        );
        Ok(())
    }
}
