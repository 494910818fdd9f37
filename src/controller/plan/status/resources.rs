//! The conditions `ResourcesAvailable` and `MemorySafe`: what is exhausted now, and what may get a server killed. Pure.

use std::time::Duration;

use super::disk;
use crate::{
    api::{ConditionType, Reason, Verdict, maintenance::growth},
    controller::{
        observe::{Answer, DataPod, incident::Incident},
        plan::{
            config::sizing::{Sizing, mebibytes},
            input::{remedy, view::GroupView},
        },
        state::ReconcileState,
    },
};

/// How long an incident stays in the status.
pub(super) const SHOWN: Duration = Duration::from_hours(1);
/// How long disconnected clients stay in the status.
const DISCONNECTS_SHOWN: Duration = Duration::from_mins(5);
/// The largest share of the limit, in percent, that a `maxmemory` directive may take without a warning.
const HEADROOM_PERCENT: u64 = 75;
/// Replaces [`HEADROOM_PERCENT`] if the agents delay writes while a fork runs short of memory.
const PACED_HEADROOM_PERCENT: u64 = 85;
/// The share of `maxmemory`, in percent, from which memory is low.
const LOW_PERCENT: u64 = 85;
/// Replaces [`LOW_PERCENT`] once reported, so that the condition does not flap.
const STILL_LOW_PERCENT: u64 = 80;

/// The servers' default of `maxclients`.
const MAX_CLIENTS: u64 = 10_000;

type Finding = Option<(Reason, String)>;

/// Whether the servers have memory, connections and disk space left.
pub(super) fn available(now: &GroupView<'_>, sizing: &Sizing, state: &ReconcileState) -> Verdict {
    let finding = disk::full(now, state)
        .map(|message| (Reason::DiskFull, message))
        .or_else(|| connections(now, state))
        .or_else(|| memory_full(now, sizing, state));
    let fine = "no server is out of memory, connections or disk space";
    of_finding(ConditionType::ResourcesAvailable, finding, fine)
}

/// Whether the servers are safe from OOM kills. Without a report from the master, the previous verdict is kept.
pub(super) fn memory_safe(
    now: &GroupView<'_>,
    sizing: &Sizing,
    state: &ReconcileState,
) -> Option<Verdict> {
    let mut pods = now.observed.data.iter();
    let finding = pods.find_map(|pod| killed(now, pod, state));
    let is_known = finding.is_some() || now.master_answers();
    let finding = finding.or_else(|| unprotected(now, sizing));
    let fine = "the data fits into the memory of the pods";
    is_known.then(|| of_finding(ConditionType::MemorySafe, finding, fine))
}

/// Lesser findings, most urgent first. They show where a condition has nothing worse to report.
pub(super) fn findings(
    now: &GroupView<'_>,
    sizing: &Sizing,
    state: &ReconcileState,
) -> Vec<Verdict> {
    let kind = ConditionType::ResourcesAvailable;
    let warning = |reason, message: String| Verdict::new(kind, true, reason, message);
    let of_space = disk::deleted(now)
        .map(|message| Verdict::new(kind, false, Reason::VolumeDeleted, message))
        .or_else(|| Some(warning(Reason::MemoryLow, memory_low(now, sizing)?)))
        .or_else(|| Some(warning(Reason::DiskLow, disk::low(now, state)?)));
    let of_clients = clients(now, sizing, state)
        .or_else(|| delays(now, sizing, state))
        .map(|(reason, message)| Verdict::new(ConditionType::MemorySafe, false, reason, message));
    of_space.into_iter().chain(of_clients).collect()
}

/// A condition that holds unless something was found.
pub(super) fn of_finding(kind: ConditionType, finding: Finding, fine: &str) -> Verdict {
    match finding {
        Some((reason, message)) => Verdict::new(kind, false, reason, message),
        None => Verdict::new(kind, true, Reason::AsWanted, fine),
    }
}

/// The percentage from which a resource counts as used up. It is lower once reported, so that the condition does not flap.
fn threshold(now: &GroupView<'_>, reason: Reason) -> u64 {
    let mut conditions = now.observed.status.conditions.iter();
    let is_reported = conditions.any(|known| known.reason == reason.as_str());
    if is_reported { 90 } else { 98 }
}

fn connections(now: &GroupView<'_>, state: &ReconcileState) -> Finding {
    let reason = Reason::ConnectionsExhausted;
    let pod = now.observed.data.iter().find(|pod| match &pod.answer {
        Answer::Given(_) => state.status.exhaustion.lacks_connections(pod),
        Answer::Missing(error) => error.is_max_clients(),
        Answer::NotAsked => false,
    })?;
    // A second directive in the other field would contradict the first.
    let is_set = now
        .desired
        .config
        .file
        .live
        .split(' ')
        .any(|it| it == "maxclients");
    // The agent lowers the default, which is the only way for a server to have less without a directive.
    let most = pod.answer.given().map(|it| it.usage.max_connections);
    if !is_set && pod.facts.memory_limit.is_some() && most.is_some_and(|it| it < MAX_CLIENTS) {
        let message = format!(
            "{} refuses new connections, because its memory limit has no room for their buffers; close connections, or {}",
            pod.facts.name,
            remedy::more_memory(now.desired)
        );
        return Some((reason, message));
    }
    let place = if is_set {
        ""
    } else {
        " in spec.pipeline.config"
    };
    let message = format!(
        "{} has reached maxclients and refuses new connections; close idle connections, or raise the maxclients directive{place}",
        pod.facts.name
    );
    Some((reason, message))
}

fn memory_full(now: &GroupView<'_>, sizing: &Sizing, state: &ReconcileState) -> Finding {
    let (reason, master) = (Reason::MemoryFull, now.master?);
    let usage = &master.answer.given()?.usage;
    let cannot_evict = usage.policy == "noeviction"
        || (!usage.evicts_any_key() && usage.exceeded_milliseconds > 1_000);
    (state.status.exhaustion.lacks_memory(master) && cannot_evict).then(|| {
        let message = format!(
            "{} has reached maxmemory ({}), where it refuses writes with OOM errors {}",
            master.facts.name,
            mebibytes(usage.max_memory),
            more_room(now, sizing),
        );
        (reason, message)
    })
}

/// Warns before a master that never evicts is full. The message has no measurement, so that it causes no status writes.
fn memory_low(now: &GroupView<'_>, sizing: &Sizing) -> Option<String> {
    let usage = &now.master?.answer.given()?.usage;
    let reported = ConditionType::ResourcesAvailable.find(&now.observed.status.conditions);
    let reported = reported.and_then(Reason::of);
    let percent = if matches!(reported, Some(Reason::MemoryLow | Reason::MemoryFull)) {
        STILL_LOW_PERCENT
    } else {
        LOW_PERCENT
    };
    let is_low =
        usage.max_memory > 0 && usage.counted >= usage.max_memory.saturating_mul(percent) / 100;
    (is_low && usage.policy == "noeviction" && !will_grow(now)).then(|| {
        format!(
            "the master is close to maxmemory, where it will refuse writes with OOM errors {}",
            more_room(now, sizing)
        )
    })
}

/// Whether the memory limit is below `growTo.memory`, and maintenance reports no obstacle.
fn will_grow(now: &GroupView<'_>) -> bool {
    let maintenance = now.desired.maintenance.spec.as_ref();
    let bound = maintenance.and_then(|it| growth::bytes(it.grow_to.as_ref()?.memory.as_ref()));
    let limit = now.desired.config.sizing.as_ref().and_then(|it| it.limit);
    let maintained = ConditionType::Maintained.find(&now.observed.status.conditions);
    limit.zip(bound).is_some_and(|(limit, bound)| limit < bound)
        && maintained.is_none_or(|it| it.status == "True")
}

/// The advice for a master whose data fills `maxmemory`.
fn more_room(now: &GroupView<'_>, sizing: &Sizing) -> String {
    let more = if sizing.derives_max_memory() {
        remedy::more_memory(now.desired)
    } else {
        "raise the maxmemory directive, to at most three quarters of the memory limit".to_owned()
    };
    format!(
        "(kubectl pipeline memory {} shows what fills it); {more}, or delete keys. For a cache, set the maxmemory-policy \
         directive to allkeys-lru",
        now.desired.names.pipeline(),
    )
}

/// With cgroup v2 the kernel kills the whole container, and the kubelet reports it. With v1 the agent survives and does.
fn killed(now: &GroupView<'_>, pod: &DataPod, state: &ReconcileState) -> Finding {
    let age = |kind| state.observations.incidents.age(pod, kind, now.observed.at);
    let is_recent = |age: Option<Duration>| age.is_some_and(|age| age < SHOWN);
    let (reason, what) = if is_recent(oom_age(now, pod, state)) {
        (Reason::OomKilled, "ran out of memory and was OOM-killed")
    } else if is_recent(age(Incident::ForkStopped)) {
        let what = "had to abort a snapshot, AOF rewrite or full sync at its memory limit";
        (Reason::NoHeadroom, what)
    } else if is_recent(age(Incident::MaxMemoryLowered)) {
        let what = "had to lower maxmemory because of memory fragmentation";
        (Reason::NoHeadroom, what)
    } else {
        return None;
    };
    let name = &pod.facts.name;
    let more = remedy::more_headroom(now.desired);
    let message = format!("{name} {what} within the last hour; {more}");
    Some((reason, message))
}

/// How long ago the latest memory kill in a pod was.
pub(super) fn oom_age(
    now: &GroupView<'_>,
    pod: &DataPod,
    state: &ReconcileState,
) -> Option<Duration> {
    let by_kubelet = pod.facts.oom_killed_at;
    let by_kubelet = by_kubelet.map(|at| now.observed.time.duration_since(at).unsigned_abs());
    let by_agent = state
        .observations
        .incidents
        .age(pod, Incident::OutOfMemory, now.observed.at);
    by_kubelet.into_iter().chain(by_agent).min()
}

fn clients(
    now: &GroupView<'_>,
    sizing: &Sizing,
    state: &ReconcileState,
) -> Option<(Reason, String)> {
    if sizing.lacks_client_limits() {
        let message = "the servers have a memory limit and no limit on clients' buffers, so slow readers or large replies can \
            get them OOM-killed; set spec.pipeline.memory.clientsPercent to 12";
        return Some((Reason::NoClientLimit, message.to_owned()));
    }
    // Redis before 7.4 does not count all of these, so the agents also read them from the log.
    let counted = state
        .config
        .replication
        .disconnected_at
        .map(|at| now.observed.at.saturating_duration_since(at));
    let pod = now.observed.data.iter().find(|pod| {
        let is_master = now.master.is_some_and(|it| it.ordinal == pod.ordinal);
        let logged =
            state
                .observations
                .incidents
                .age(pod, Incident::ClientDisconnected, now.observed.at);
        let mut ages = counted.filter(|_| is_master).into_iter().chain(logged);
        ages.any(|age| age < DISCONNECTS_SHOWN)
    });
    pod.map(|pod| {
        let name = &pod.facts.name;
        let more = if sizing.derives_client_limits() {
            format!(
                "{}, or raise spec.pipeline.memory.clientsPercent. For subscribers, raise the pubsub class of \
                 client-output-buffer-limit",
                remedy::more_memory(now.desired)
            )
        } else {
            "raise the client-output-buffer-limit directive. If it is set, also raise the maxmemory-clients directive".to_owned()
        };
        let message = format!(
            "{name} disconnected clients at a buffer limit within the last 5 minutes; look for slow readers and large \
             replies or requests in its log and CLIENT LIST, or {more}"
        );
        (Reason::ClientsDisconnected, message)
    })
}

/// A fork that may copy every page needs no delays, so the advice is twice the limit for the same data.
fn delays(now: &GroupView<'_>, sizing: &Sizing, state: &ReconcileState) -> Finding {
    let mut pods = now.observed.data.iter();
    let pod = pods.find(|it| state.observations.incidents.delays_often(it))?;
    let is_cache = pod.answer.given()?.usage.evicts_any_key();
    let share = if is_cache && sizing.derives_max_memory() {
        ". Keep the cache from growing with it: set spec.pipeline.memory.maxMemoryPercent to 40"
    } else {
        ""
    };
    let message = format!(
        "forks or a slow disk have delayed writes several times within the last hour, because the data leaves little free \
         memory. Forks need no delays with a limit of {}; {}{share}",
        mebibytes(2 * pod.facts.memory_limit?),
        remedy::more_memory(now.desired),
    );
    Some((Reason::WritesDelayed, message))
}

fn unprotected(now: &GroupView<'_>, sizing: &Sizing) -> Finding {
    if let Some(derived) = sizing.withheld {
        let message = format!(
            "the data does not fit into the maxmemory of {} that the smallest memory limit among the data pods allows, so \
             the operator does not apply it yet; {}, or delete keys",
            mebibytes(derived),
            remedy::more_memory(now.desired)
        );
        return Some((Reason::NoHeadroom, message));
    }
    let master = now.master.filter(|_| !sizing.derives_max_memory())?;
    let usage = &master.answer.given()?.usage;
    let request = now.desired.config.sizing.as_ref();
    let Some(limit) = master.facts.memory_limit else {
        let (reason, reserved) = (Reason::AboveRequest, request?.reserved?);
        let message = format!(
            "the data is near or above the memory request of {}, so nodes that run short of memory may evict all copies at \
             once; set a memory request and limit of twice the data size, and at least 256Mi, in spec.pipeline.resources",
            mebibytes(reserved)
        );
        let is_above = usage.dataset >= reserved / 100 * threshold(now, reason);
        return is_above.then_some((reason, message));
    };
    if usage.max_memory == 0 {
        let change = if remedy::sets_max_memory(now.desired) {
            "remove the maxmemory directive"
        } else if request.is_some_and(|it| it.percent == Some(0)) {
            "remove spec.pipeline.memory.maxMemoryPercent"
        } else {
            "set spec.pipeline.memory to {}"
        };
        let message = format!(
            "the servers have a memory limit of {} and no maxmemory, so growing data gets all of them OOM-killed at once; \
             {change}, after raising the limit to twice the data size",
            mebibytes(limit)
        );
        return Some((Reason::NoMaxMemory, message));
    }
    let percent = if request.is_some_and(|it| it.is_paced) {
        PACED_HEADROOM_PERCENT
    } else {
        HEADROOM_PERCENT
    };
    (usage.max_memory > limit.saturating_mul(percent) / 100).then(|| {
        let message = format!(
            "maxmemory ({}) leaves too little of the memory limit ({}) for forks and replication buffers; {}",
            mebibytes(usage.max_memory),
            mebibytes(limit),
            remedy::more_headroom(now.desired),
        );
        (Reason::NoHeadroom, message)
    })
}
