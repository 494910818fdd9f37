//! Limits the loss of a forced promotion to the shards whose source is broken.
//!
//! The other masters of the source would keep acknowledging writes. They are therefore fenced first, and their shards get time to
//! receive the last writes. No failure or timeout here prevents the promotion.

use std::time::Duration;

use kube::{ResourceExt as _, api::ListParams};
use pipeline_mover_api::cluster::FenceReport;
use tokio::time::{sleep, timeout};

use super::{POLL_INTERVAL, link, progress};
use crate::{
    api::{ConditionType, FollowStage, Phase, Pipeline, follow::AWAITS_FENCE, label},
    plugin::{
        cluster::Cluster,
        output::{error::describe, say},
    },
};

/// The limit for the start of the Dukes, and again for the last writes.
const WAIT_MAX: Duration = Duration::from_secs(30);

/// The shards whose writes a fence can save. Empty if the promotion could not begin, because the fence would then only cause an outage.
pub(super) fn healthy(shards: &[Pipeline]) -> Vec<&Pipeline> {
    let may_begin = |shard: &Pipeline| {
        progress::standby(shard).is_some_and(|it| it.stage == FollowStage::Following)
            && shard.spec.paused != Some(true)
            && shard.spec.hibernated != Some(true)
            && shard
                .status
                .as_ref()
                .is_some_and(|it| it.phase != Some(Phase::Invalid))
    };
    let can_begin = shards.iter().all(may_begin);
    shards
        .iter()
        .filter(|it| can_begin && is_following(it))
        .collect()
}

fn is_following(shard: &Pipeline) -> bool {
    progress::condition(shard, ConditionType::Following).is_some_and(|it| it.status == "True")
}

/// Whether a shard that follows has yet to record the position of a fence.
fn lacks_last_write(shard: &Pipeline) -> bool {
    is_following(shard) && progress::standby(shard).is_some_and(|it| it.position.is_none())
}

/// Whether a fence would make applications wait for more than the last writes, such as for the Dukes.
fn is_preparing(shard: &Pipeline) -> bool {
    let mut steps = shard.status.iter().flat_map(|it| &it.waiting_for);
    lacks_last_write(shard) && !steps.any(|it| it.starts_with(AWAITS_FENCE))
}

/// Waits until a fence would make applications wait only for the last writes.
pub(super) async fn prepare(cluster: &Cluster, parent: &str) -> anyhow::Result<()> {
    say("  waiting for the Dukes to start\n")?;
    wait_while(cluster, parent, is_preparing).await;
    Ok(())
}

/// Lifts the fence of [`save_writes`] while the source's configured address is down. Returns how many servers it changed.
pub(super) async fn lift(cluster: &Cluster, parent: &str) -> Option<usize> {
    let shards = cluster.pipelines.list(&shards_of(parent)).await.ok()?;
    let shard = shards.items.iter().find(|it| is_following(it))?;
    let shard = Box::new(shard.effective());
    let Ok(FenceReport::Changed(servers)) = change_fence(cluster, &shard, true).await else {
        return None;
    };
    Some(servers)
}

async fn change_fence(
    cluster: &Cluster,
    shard: &Pipeline,
    lifts: bool,
) -> anyhow::Result<FenceReport> {
    let source = progress::standby(shard).and_then(|it| it.source.as_deref());
    link::partial_fence(
        cluster,
        &shard.name_any(),
        source.unwrap_or_default(),
        lifts,
    )
    .await
}

fn shards_of(parent: &str) -> ListParams {
    ListParams::default().labels(&format!("{}={parent}", label::SHARDED_PIPELINE))
}

/// Fences what it can reach through `shard`, which is [`healthy`]. The parent must have requested `WhenFenced`.
pub(super) async fn save_writes(
    cluster: &Cluster,
    parent: &str,
    shard: &Pipeline,
) -> anyhow::Result<()> {
    let report = change_fence(cluster, shard, false).await;
    let (text, may_be_fenced) = outcome(report);
    say(&text)?;
    if may_be_fenced && !wait_while(cluster, parent, lacks_last_write).await {
        let seconds = WAIT_MAX.as_secs();
        say(&format!(
            "Warning: not every shard that follows has confirmed its source's last write within {seconds} s.\n"
        ))?;
    }
    Ok(())
}

/// What to print, and whether any server may be fenced.
fn outcome(report: anyhow::Result<FenceReport>) -> (String, bool) {
    let why = match report {
        Ok(FenceReport::Changed(servers)) => {
            return (
                format!("Fenced the source's servers that respond; servers changed: {servers}.\n"),
                true,
            );
        }
        Ok(FenceReport::Failed(why)) => {
            return (
                format!("Warning: some servers of the source could not be fenced: {why}\n"),
                true,
            );
        }
        Ok(FenceReport::Forbidden(why)) => why,
        Err(error) => describe(error),
    };
    let text = format!(
        "Warning: this command cannot fence the source ({why}). Writes that it still accepts are lost.\n"
    );
    (text, false)
}

/// Returns whether all shards stopped being pending in time.
async fn wait_while(cluster: &Cluster, parent: &str, is_pending: fn(&Pipeline) -> bool) -> bool {
    let own = shards_of(parent);
    let wait = async {
        loop {
            let shards = cluster.pipelines.list(&own).await;
            if shards.is_ok_and(|it| !it.items.iter().any(is_pending)) {
                return;
            }
            sleep(POLL_INTERVAL).await;
        }
    };
    timeout(WAIT_MAX, wait).await.is_ok()
}

#[cfg(test)]
mod tests {
    use anyhow::anyhow;
    use serde_json::{Value, json};

    use super::*;

    fn shard(following: &str, pointer: &str, value: Value) -> Pipeline {
        let condition = json!({
            "type": "Following", "status": following, "reason": "R", "message": "", "lastTransitionTime": "2027-01-01T00:00:00Z",
        });
        let standby = json!({ "stage": "Following", "position": null });
        let mut object = json!({
            "metadata": { "name": "" },
            "spec": { "paused": false, "hibernated": false },
            "status": { "phase": "Ready", "standby": standby, "conditions": [condition], "waitingFor": [] },
        });
        *object.pointer_mut(pointer).unwrap() = value;
        serde_json::from_value(object).unwrap()
    }

    fn named(following: &str, name: &str) -> Pipeline {
        shard(following, "/metadata/name", json!(name))
    }

    #[test]
    fn the_source_is_fenced_through_a_shard_that_follows() {
        let shards = [named("False", "s0"), named("True", "s1")];
        let names: Vec<_> = healthy(&shards)
            .into_iter()
            .map(Pipeline::name_any)
            .collect();
        assert_eq!(names, ["s1"]);
        assert!(healthy(&shards[..1]).is_empty());
    }

    #[test]
    fn the_source_is_not_fenced_for_a_promotion_that_cannot_begin() {
        for (pointer, value) in [
            ("/spec/paused", json!(true)),
            ("/spec/hibernated", json!(true)),
            ("/status/phase", json!("Invalid")),
            ("/status/standby/stage", json!("Pending")),
        ] {
            let shards = [named("True", "s0"), shard("False", pointer, value)];
            assert!(healthy(&shards).is_empty(), "{pointer}");
        }
    }

    #[test]
    fn only_shards_that_follow_are_waited_for() {
        let cases = vec![
            (named("True", "starting"), (true, true)),
            (
                shard("True", "/status/waitingFor", json!([AWAITS_FENCE])),
                (false, true),
            ),
            (
                shard("True", "/status/standby/position", json!("a:1")),
                (false, false),
            ),
            (named("False", "broken"), (false, false)),
        ];
        for (shard, expected) in cases {
            assert_eq!((is_preparing(&shard), lacks_last_write(&shard)), expected);
        }
    }

    #[test]
    fn the_last_writes_are_awaited_even_if_some_servers_are_down() {
        for (report, waits) in [
            (Ok(FenceReport::Changed(4)), true),
            (Ok(FenceReport::Failed("timed out".to_owned())), true),
            (Ok(FenceReport::Forbidden("NOPERM".to_owned())), false),
            (Err(anyhow!("exec is forbidden")), false),
        ] {
            assert_eq!(outcome(report).1, waits);
        }
    }
}
