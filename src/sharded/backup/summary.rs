//! The parent's `status.backup`, and its conditions `Restored`, `BackedUp` and `Archiving`. Pure.

use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::ResourceExt as _;

use crate::api::{
    ConditionType, Pipeline, Reason, RecoverableRange, ShardedPipeline, Verdict,
    shard_backup::{ShardedBackup, ShardedRestore},
};

/// The reasons of those conditions that resolve by themselves.
const TRANSIENT: [Reason; 3] = [Reason::Restoring, Reason::NotYet, Reason::AwaitingBackup];

/// The shards that have slots, in order. Those that a resharding has added or drained have nothing to lose.
pub(super) fn with_slots<'a>(shards: &[&'a Pipeline]) -> Vec<&'a Pipeline> {
    let mut shards = shards.to_vec();
    shards.retain(|it| {
        it.spec
            .shard
            .as_ref()
            .is_some_and(|it| !it.slots.is_empty())
    });
    shards.sort_by_key(|it| it.spec.shard.as_ref().map(|it| it.index));
    shards
}

pub(super) fn last_backup(shard: &Pipeline) -> Option<Timestamp> {
    let stored = shard.status.as_ref()?.backup.as_ref()?;
    Some(stored.backups.first()?.time.0)
}

/// The next value of `status.backup`.
pub(crate) fn status(parent: &ShardedPipeline, shards: &[&Pipeline]) -> Option<ShardedBackup> {
    let store = parent.spec.template.backup.as_ref()?.store.location();
    let shards = with_slots(shards);
    let common = shards.iter().copied().map(periods).reduce(|ours, theirs| {
        let pairs = ours
            .iter()
            .flat_map(|a| theirs.iter().map(move |b| (a.0.max(b.0), a.1.min(b.1))));
        pairs.filter(|(from, to)| from < to).collect()
    });
    let range = |(from, to): (Timestamp, Timestamp)| RecoverableRange {
        from: Time(from),
        to: (to < Timestamp::MAX).then_some(Time(to)),
    };
    Some(ShardedBackup {
        store,
        last_backup: shards
            .iter()
            .copied()
            .map(last_backup)
            .min()
            .flatten()
            .map(Time),
        recoverable: common.into_iter().flatten().map(range).collect(),
        held: (shards.iter())
            .filter_map(|it| it.status.as_ref()?.backup.as_ref())
            .flat_map(|it| it.held.clone())
            .collect(),
    })
}

/// The periods in which a shard does not prevent a restore, newest first.
fn periods(shard: &Pipeline) -> Vec<(Timestamp, Timestamp)> {
    let stored = shard.status.iter().filter_map(|it| it.backup.as_ref());
    let ranges = stored.flat_map(|it| &it.recoverable);
    let mut periods: Vec<_> = ranges
        .map(|it| (it.from.0, it.to.as_ref().map_or(Timestamp::MAX, |to| to.0)))
        .collect();
    // Before a scale-out added it, the other shards had its slots.
    if shard.spec.shard.as_ref().is_some_and(|it| it.index > 0)
        && let Some(Time(created)) = shard.creation_timestamp()
    {
        periods.push((
            Timestamp::MIN,
            periods
                .last()
                .map_or(created, |(from, _)| created.min(*from)),
        ));
    }
    periods
}

/// The conditions that apply. Each is True if it is on every shard.
pub(crate) fn verdicts(parent: &ShardedPipeline, shards: &[&Pipeline]) -> Vec<Verdict> {
    let shards = with_slots(shards);
    let restore = parent.status.as_ref().and_then(|it| it.restore.as_ref());
    let mut restored = combined(ConditionType::Restored, &shards);
    if restore.is_some_and(ShardedRestore::is_under_way)
        && restored
            .as_ref()
            .is_none_or(|it| it.reason == Reason::AsWanted)
    {
        restored = Some(verdict(
            ConditionType::Restored,
            Reason::Restoring,
            "waiting for the shards".to_owned(),
        ));
    }
    let has_begun = parent
        .status
        .as_ref()
        .is_some_and(|it| it.slot_map.is_some());
    if has_begun && restore.is_none() && parent.spec.template.bootstrap.is_some() {
        let message = "the shards or PVCs of a former cluster exist, so their data is kept and spec.template.bootstrap is ignored";
        restored = Some(verdict(
            ConditionType::Restored,
            Reason::AsWanted,
            message.to_owned(),
        ));
    }
    let others =
        [ConditionType::BackedUp, ConditionType::Archiving].map(|kind| combined(kind, &shards));
    restored
        .into_iter()
        .chain(others.into_iter().flatten())
        .collect()
}

/// The condition of the shard that most needs attention.
fn combined(kind: ConditionType, shards: &[&Pipeline]) -> Option<Verdict> {
    let own = shards.iter().filter_map(|shard| {
        let status = shard.status.as_ref()?;
        let condition = status
            .conditions
            .iter()
            .find(|it| it.type_ == kind.as_str())?;
        let progress = status
            .restore
            .as_ref()
            .filter(|_| kind == ConditionType::Restored);
        let reason = Reason::of(condition).unwrap_or(Reason::Unknown);
        let is_true = condition.status == "True";
        let rank = (
            is_true,
            TRANSIENT.contains(&reason),
            // A shard that only waits for the others shows no progress, and one that lacks writes must be named.
            progress.is_some_and(|it| {
                if is_true {
                    it.findings.is_empty()
                } else {
                    it.position.is_some()
                }
            }),
            last_backup(shard).filter(|_| kind == ConditionType::BackedUp),
        );
        Some((
            rank,
            verdict(
                kind,
                reason,
                format!("{}: {}", shard.name_any(), condition.message),
            ),
        ))
    });
    own.min_by_key(|(rank, _)| *rank)
        .map(|(_, verdict)| verdict)
}

fn verdict(kind: ConditionType, reason: Reason, message: String) -> Verdict {
    Verdict {
        kind,
        truth: (reason == Reason::AsWanted).into(),
        reason,
        message,
    }
}
