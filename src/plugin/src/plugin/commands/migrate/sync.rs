//! Shows the progress of a standby's first sync, until it is complete or it is clear why it will not be.

use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};
use kube::ResourceExt as _;
use tokio::time::sleep;

use crate::{
    api::{ConditionType, Pipeline, Reason, condition},
    plugin::{
        cluster::{Cluster, group::Group},
        output::progress::{Progress, START_MAX},
    },
};

const POLL: Duration = Duration::from_millis(250);
/// How long a sync may report the same progress, which it does in steps of 10%.
const STEP_MAX: Duration = Duration::from_mins(30);
/// How long the link may fail. A failover of the source takes less.
const TROUBLE_MAX: Duration = Duration::from_mins(1);

/// What a standby is doing, and for how long that is tolerated.
type State = (String, Duration);

/// Returns the group, and the Pipelines that follow the source.
pub(super) async fn wait(
    cluster: &Cluster,
    group: &Group,
) -> anyhow::Result<(Group, Vec<Pipeline>)> {
    let (mut progress, mut troubled) = (Progress::new(), None);
    loop {
        let (group, followers) = Box::pin(read(cluster, group)).await?;
        let Some((message, limit)) = state(&group, &followers) else {
            return Ok((group, followers));
        };
        progress.show(format!("  {message}"));
        // Each attempt may word the same trouble differently.
        troubled = (limit <= TROUBLE_MAX).then(|| troubled.unwrap_or_else(Instant::now));
        let waited = troubled.map_or_else(|| progress.unchanged(), |it| it.elapsed());
        ensure!(waited < limit, "{group} cannot copy the source: {message}");
        sleep(POLL).await;
    }
}

/// The group, and its Pipelines.
pub(super) async fn read(
    cluster: &Cluster,
    group: &Group,
) -> anyhow::Result<(Group, Vec<Pipeline>)> {
    let present = if group.is_sharded() {
        Group::Sharded(cluster.parent(&group.name()).await?.into())
    } else {
        let present = group.reread(cluster).await?;
        present.with_context(|| format!("{group} was deleted"))?
    };
    let followers = present.pipelines(cluster).await?;
    Ok((present, followers))
}

/// A warning if the standby has data that its source may have lost.
pub(super) async fn only_copy(cluster: &Cluster, group: &Group) -> anyhow::Result<Option<String>> {
    let (_, followers) = Box::pin(read(cluster, group)).await?;
    Ok(followers.iter().any(has_lost_its_source).then(|| {
        format!(
            "{group} no longer follows the source, and may have the only copy of the data. To serve that copy, run: \
             kubectl pipeline promote {} --force, and then repeat migrate.",
            group.name()
        )
    }))
}

fn has_lost_its_source(follower: &Pipeline) -> bool {
    follower.status.as_ref().is_some_and(|status| {
        let has_synced = status.standby.iter().any(|it| it.lag_seconds.is_some());
        has_synced && condition::holds(&status.conditions, ConditionType::Following) != Some(true)
    })
}

/// `None` once every follower is in sync.
fn state(group: &Group, followers: &[Pipeline]) -> Option<State> {
    let Group::Sharded(parent) = group else {
        return followers.iter().find_map(of_follower);
    };
    let pending = followers.iter().filter_map(|it| {
        let (message, limit) = of_follower(it)?;
        Some((format!("{}: {message}", it.name_any()), limit))
    });
    pending.min_by_key(|it| it.1).or_else(|| {
        let status = parent.status.as_ref();
        let shards = status.and_then(|it| Some(it.standby.as_ref()?.slot_map.len()));
        let reason = status.and_then(|it| it.phase_reason.clone());
        let message = reason.unwrap_or_else(|| "waiting for the operator".to_owned());
        (followers.is_empty() || shards != Some(followers.len())).then_some((message, START_MAX))
    })
}

fn of_follower(pipeline: &Pipeline) -> Option<State> {
    let status = pipeline.status.as_ref();
    let Some(status) = status.filter(|it| it.observed_generation >= pipeline.metadata.generation)
    else {
        return Some(("waiting for the operator".to_owned(), START_MAX));
    };
    let with = |reasons: &[Reason], limit| {
        let mut all = status.conditions.iter();
        let found = all.find(|it| reasons.iter().any(|reason| it.reason == reason.as_str()))?;
        Some((found.message.clone(), limit))
    };
    let find = |kind: ConditionType| kind.find(&status.conditions);
    let refused = find(ConditionType::SpecAccepted).filter(|it| it.status == "False");
    let permanent = [
        Reason::Diverged,
        Reason::IncompatibleImage,
        Reason::MemoryLimitTooLow,
        Reason::OomKilled,
        Reason::SourceChanged,
    ];
    let trouble = (refused.map(|it| (it.message.clone(), Duration::ZERO)))
        .or_else(|| with(&permanent, Duration::ZERO))
        .or_else(|| {
            with(
                &[
                    Reason::SourceUnavailable,
                    Reason::SyncFailing,
                    Reason::CertificateUnusable,
                ],
                TROUBLE_MAX,
            )
        })
        .or_else(|| with(&[Reason::PodsStuck, Reason::Blocked], START_MAX));
    let following = find(ConditionType::Following);
    let is_whole = status.nodes.iter().all(|it| it.sync.is_none());
    if trouble.is_some() || (is_whole && following.is_some_and(|it| it.status == "True")) {
        return trouble;
    }
    let syncing = status.nodes.iter().find_map(|node| {
        let sync = node.sync.as_ref()?;
        let percent = sync.percent.map(|it| format!(", {it}%"));
        Some(format!(
            "{} is {} the data{}",
            node.pod,
            sync.stage.to_lowercase(),
            percent.unwrap_or_default()
        ))
    });
    Some(match (syncing, following) {
        (Some(message), _) => (message, STEP_MAX),
        (None, Some(it)) => (it.message.clone(), START_MAX),
        (None, None) => ("waiting for the operator".to_owned(), START_MAX),
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_standby_that_has_synced_and_lost_its_source_is_kept() {
        for (holds, lag, is_kept) in [
            ("False", Some(0), true),
            ("False", None, false),
            ("True", Some(0), false),
        ] {
            let following = json!({
                "type": "Following", "status": holds, "reason": "R", "message": "", "lastTransitionTime": "2027-01-01T00:00:00Z",
            });
            let status = json!({ "conditions": [following], "standby": { "stage": "Following", "lagSeconds": lag } });
            let pipeline =
                serde_json::from_value(json!({ "metadata": {}, "spec": {}, "status": status }));
            assert_eq!(has_lost_its_source(&pipeline.unwrap()), is_kept);
        }
    }

    #[test]
    fn only_a_sync_that_progresses_may_take_long() {
        let loading = json!([{ "pod": "pod", "revision": "", "sync": { "stage": "Loading", "percent": 40 } }]);
        for (holds, reason, nodes, expected) in [
            ("True", "AsWanted", json!([]), None),
            ("True", "AsWanted", loading.clone(), Some(STEP_MAX)),
            ("False", "Syncing", loading, Some(STEP_MAX)),
            ("False", "Syncing", json!([]), Some(START_MAX)),
            ("False", "SourceUnavailable", json!([]), Some(TROUBLE_MAX)),
            ("False", "SourceChanged", json!([]), Some(Duration::ZERO)),
        ] {
            let following = json!({
                "type": "Following", "status": holds, "reason": reason, "message": "", "lastTransitionTime": "2027-01-01T00:00:00Z",
            });
            let pipeline = json!({ "metadata": {}, "spec": {}, "status": { "conditions": [following], "nodes": nodes } });
            let state = of_follower(&serde_json::from_value(pipeline).unwrap());
            assert_eq!(state.map(|it| it.1), expected, "{reason}");
        }
    }
}
