//! Adds the rules for a standby that is a shard to those in `standby`. Pure.
//!
//! The shard reports the source's slot map, copies only once its link (the mover pod that relays the source) has the shard's slots, and
//! waits for the other shards before a promotion. Once it may promote, it checks again that the source is fenced against writes, so an
//! outdated status cannot cost a write.

use pipeline_mover_api::{
    cluster::Report,
    link::{self, Status},
};

use super::{
    source::{Progress, Source, has_dukes},
    standby,
};
use crate::{
    api::{
        FollowStatus, Promote, Reason, ShardSpec, Slots, follow::AWAITS_FENCE, mover::Task,
        shard::SHARDS_MAX,
    },
    controller::plan::input::view::GroupView,
};

pub(super) fn read(now: &GroupView<'_>, promote: Promote, progress: &mut FollowStatus) -> Source {
    let mut source = standby::read(now, promote, progress);
    let Some(shard) = &now.desired.shard else {
        return source;
    };
    progress.position = None;
    let report = now.mover_status::<Report>(Task::Link);
    if report.as_ref().is_some_and(|it| !describes(it, shard)) {
        let why = "waiting for the link to find this shard's part of the source".to_owned();
        return Source::new(false, (Reason::Syncing, why));
    }
    let report = report.unwrap_or_default();
    if shard.surveys_source {
        return survey(source, &report);
    }
    if let Some(problem) = problem(now).filter(|_| report.is_resharded) {
        let message = format!(
            "{}. To copy again, delete the ShardedPipeline and its PVCs, and create it again. A forced promotion \
             may lack the keys of the slots that moved",
            problem.message
        );
        source.finding = (Reason::SourceChanged, message);
    }
    source.progress = match (source.progress, report.partial_fence) {
        (Progress::Complete(position), _) if !shard.may_promote => {
            // The parent releases the shards once each has recorded its position.
            progress.position = position.filter(|_| has_dukes(now)).map(String::from);
            Progress::Waiting("waiting for the other shards".to_owned())
        }
        (Progress::Waiting(why), Some(gap)) if why == AWAITS_FENCE => {
            Progress::Waiting(format!("{why}; {gap}"))
        }
        (other, _) => other,
    };
    source
}

fn problem(now: &GroupView<'_>) -> Option<link::Problem> {
    now.mover_status::<Status>(Task::Link)?.problem
}

/// The link reloads its configuration with a delay.
fn describes(report: &Report, shard: &ShardSpec) -> bool {
    let slots = (!shard.surveys_source).then(|| shard.slots.to_string());
    report.shard.as_ref().is_some_and(|it| it.slots == slots)
}

fn survey(source: Source, report: &Report) -> Source {
    let masters = report.slot_map.len();
    let finding = if masters > usize::from(SHARDS_MAX) {
        let message = format!(
            "the source has {masters} masters with slots, but a ShardedPipeline has at most {SHARDS_MAX} shards; \
             move the source's slots to fewer masters"
        );
        (Reason::SourceUnavailable, message)
    } else if source.is_usable {
        (Reason::Syncing, "adopting the source's slot map".to_owned())
    } else {
        source.finding
    };
    Source::new(false, finding)
}

/// The slots of each master of the source, once the link of shard 0 has read them.
pub(crate) fn slot_map(now: &GroupView<'_>) -> Vec<Slots> {
    let shard = now.desired.shard.as_ref().filter(|it| it.surveys_source);
    let report = shard.and_then(|_| now.mover_status::<Report>(Task::Link));
    let map = report.map(|it| it.slot_map).unwrap_or_default();
    let parsed: Option<Vec<Slots>> = map.iter().map(|it| it.parse().ok()).collect();
    let parsed = parsed.filter(|it| it.len() <= usize::from(SHARDS_MAX));
    parsed.unwrap_or_default()
}
