//! Reports the state of a standby, and decides when it may be promoted. Pure.
//!
//! The evidence comes from the servers and from the *link*, the mover pod through which they replicate from the source. With
//! `promote: WhenFenced`, the source must have stopped accepting writes and a server must have its last one, so that no write is lost.
//! `Force` waits for neither.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use pipeline_mover_api::{
    Position,
    link::{Cause, Problem, Settings, Status, Target},
};

use super::source::{Finding, Progress, Source, excess_data, replay_error, silent_mover};
use crate::{
    api::{
        FollowStatus, Promote, Reason,
        directive::{self, value},
        follow::{AWAITS_FENCE, REPLACE},
        label,
        mover::Task,
    },
    controller::plan::{input::view::GroupView, master::seeding::promotion::has_reached},
    kubernetes::kind::{Kind, ObjectId},
    redis_client::node::Product,
    render::follow::configured_target,
};

/// The default of `databases` in all servers.
const DATABASES: u32 = 16;

pub(super) fn read(now: &GroupView<'_>, promote: Promote, progress: &mut FollowStatus) -> Source {
    let link = now.mover_status::<Status>(Task::Link);
    let silence = link.is_none().then(|| silent_mover(now, Task::Link));
    let link = link.unwrap_or_default();
    let is_usable = link.problem.is_none() && link.master.is_some();
    let is_receiving = is_usable && now.servers().any(|(pod, _)| now.keeps_up(pod));
    record(now, &link, is_receiving, progress);
    if promote == Promote::Force && is_receiving {
        progress.last_contact = Some(Time(link.last_contact.unwrap_or(now.observed.time)));
    }
    let problem = link.problem.as_ref();
    let trouble = silence
        .or_else(|| problem.map(explain))
        .or_else(|| replay_error(now));
    let finding = trouble.unwrap_or_else(|| describe(progress, is_receiving));
    let is_diverged = problem.is_some_and(|it| it.cause == Cause::SourceDiverged);
    Source {
        is_usable,
        finding,
        progress: match promote {
            Promote::Never => Progress::Continuing,
            Promote::WhenFenced => when_fenced(now, &link),
            Promote::Force => Progress::Complete(None),
        },
        replacement: link.master.filter(|_| is_diverged).map(|it| it.history),
    }
}

/// Copies what must outlast the link's pod. Nothing changes while a standby keeps up.
fn record(now: &GroupView<'_>, link: &Status, is_receiving: bool, progress: &mut FollowStatus) {
    progress.fenced = link.fence.is_some();
    if let Some(master) = &link.master {
        progress.source = Some(master.address.clone());
        let findings = link.findings.iter();
        progress.findings = findings
            .map(|it| format!("{:?}: {}", it.check, it.message))
            .chain(differing_settings(now))
            .collect();
    }
    if link.history.is_some() && link.problem.is_none() {
        progress.history.clone_from(&link.history);
    }
    if is_receiving {
        let seconds = link.lag.unwrap_or_default().milliseconds / 1_000;
        progress.lag_seconds = Some(seconds.checked_ilog2().map_or(0, |power| 1 << power));
        progress.last_contact = None;
    } else if progress.lag_seconds.is_some() && progress.last_contact.is_none() {
        progress.last_contact = Some(Time(link.last_contact.unwrap_or(now.observed.time)));
    }
}

/// The source's settings that applications would lose at the cut-over. An older link reports none.
fn differing_settings(now: &GroupView<'_>) -> Vec<String> {
    let source = now.mover_status::<Settings>(Task::Link).unwrap_or_default();
    let difference = |(name, theirs): (String, String)| {
        let ours = if name == "databases" {
            let mut lines = now
                .desired
                .config
                .file
                .text
                .lines()
                .filter_map(|line| directive::parse(line).ok()?);
            let count = lines
                .rfind(|it| it.name == name)
                .map_or(DATABASES, |it| it.value.parse().unwrap_or(DATABASES));
            // Having more does no harm.
            (count < theirs.parse().ok()?).then(|| count.to_string())?
        } else {
            let ours = now.desired.config.live.get(&name).map(String::as_str);
            let ours = ours.or_else(|| value::default_value(&name))?;
            (!value::is_same(&name, ours, &theirs)).then(|| ours.to_owned())?
        };
        Some(format!(
            "Settings: the source has {name} {theirs:?}, but this group has {ours:?}; set it in spec.pipeline.config"
        ))
    };
    source
        .source_settings
        .into_iter()
        .filter_map(difference)
        .collect()
}

fn explain(problem: &Problem) -> Finding {
    let reason = match problem.cause {
        Cause::SourceUnreachable
        | Cause::LoginRefused
        | Cause::TlsFailed
        | Cause::PermissionDenied => Reason::SourceUnavailable,
        Cause::IncompatibleSource => Reason::IncompatibleImage,
        Cause::SyncFailed => Reason::SyncFailing,
        Cause::SourceDiverged => {
            let message = format!(
                "{}. If this is the wrong server, correct spec.standby.source. To keep the standby's data, set \
                 spec.standby.promote to Force. To overwrite it, \
                 annotate the Pipeline with {}={REPLACE}",
                problem.message.trim_end_matches('.'),
                label::ACCEPT_DATA_LOSS
            );
            return (Reason::SourceChanged, message);
        }
    };
    (reason, problem.message.clone())
}

fn describe(progress: &FollowStatus, is_receiving: bool) -> Finding {
    let source = progress.source.as_deref().unwrap_or("the source");
    if !is_receiving {
        (
            Reason::Syncing,
            format!("the servers are syncing with {source}"),
        )
    } else if progress.findings.is_empty() {
        (Reason::AsWanted, format!("the standby follows {source}"))
    } else {
        let findings = progress.findings.join(" ");
        (
            Reason::SourceWarning,
            format!("the standby follows {source}. {findings}"),
        )
    }
}

/// The link checks the fence at the source for each status request, so no earlier result is kept.
fn when_fenced(now: &GroupView<'_>, link: &Status) -> Progress {
    if let Some((_, why)) = excess_data(now) {
        return Progress::Waiting(why);
    }
    // Every shard has the positions of all masters.
    let mut stated = now.desired.master.follow.fenced_at.iter();
    let stated = stated.find(|end| now.servers().any(|(_, it)| it.history.id == end.history));
    let seen = link.fence.as_ref().map(|fence| Position {
        history: fence.history.clone(),
        offset: fence.offset,
    });
    let Some(end) = stated.cloned().or(seen) else {
        return Progress::Waiting(AWAITS_FENCE.to_owned());
    };
    if now.servers().any(|(_, it)| has_reached(it, &end)) {
        Progress::Complete(Some(end))
    } else {
        Progress::Waiting("the source is fenced; waiting for its last writes".to_owned())
    }
}

/// The link's ConfigMap.
pub(crate) fn config_id(now: &GroupView<'_>) -> ObjectId {
    ObjectId {
        kind: Kind::ConfigMap,
        name: Task::Link.name(&now.desired.names),
    }
}

/// The oldest server, against which the link checks the source. It stays unchanged while no server responds.
pub(super) fn target(now: &GroupView<'_>) -> Option<Target> {
    let release = |version: &str| -> Vec<u32> {
        version
            .split('.')
            .filter_map(|it| it.parse().ok())
            .collect()
    };
    let Some((_, oldest)) = now.servers().min_by_key(|(_, it)| release(&it.version)) else {
        return configured_target(now.observed.live.get(&config_id(now))?.downcast()?);
    };
    Some(Target {
        valkey: oldest.product == Product::Valkey,
        version: oldest.version.clone(),
        maxmemory: oldest.usage.max_memory,
        modules: oldest.usage.modules.clone(),
    })
}
