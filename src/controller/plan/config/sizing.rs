//! Derives `maxmemory` and the replication buffers, and blocks changes after which pods could not hold the data. Pure.
//!
//! `maxmemory` goes into the configuration file like a directive of the spec, so that it holds while no operator runs. The
//! buffers follow the workload and are only set on running servers.

use std::{collections::BTreeSet, time::Duration};

use pipeline_mover_api::RdbFormat;

use self::{
    budget::{BUFFER_DEFAULT, Budget},
    clients::ClientLimits,
};
use super::{config_file, settings, synchronous};
use crate::{
    api::{ConditionType, MemoryStatus, Reason, directive::is_same, gate::Limits, image},
    controller::{
        observe::{DataPod, incident::Incident},
        plan::{
            input::{
                Requirements, remedy,
                sizing::{
                    BACKLOG, BUFFERS, MAX_MEMORY, MIB, Request, SYNC_DELAY, is_replica_class,
                },
                view::{GroupView, positive},
            },
            step::Step,
        },
        state::{ConfigState, Observations, ReconcileState},
    },
    redis_client::node::{NodeReport, Role, Usage},
};

mod budget;
mod clients;

/// Marks the configuration of a group whose memory the operator sizes. A group that ran under a limit without this line may
/// hold more than the derived `maxmemory`, and is left alone until its spec has the `memory` section.
const MANAGED: &str = "# The operator sizes this group's memory.\n";
/// Marks the configuration of a group whose agents pace writes. It is kept while an agent has yet to report.
const PACED: &str = "# The agents pace this group's writes.\n";
/// The replication backlog that lets an archiver restart without a gap, in bytes.
const ARCHIVE_BACKLOG: u64 = 64 << 20;
/// How long after an overrun the replicas' buffer gets all that the budget allows.
const OVERRUN: Duration = Duration::from_mins(2);

/// The decisions about memory. Sizes are in bytes, and absent where the operator does not set them.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct Sizing {
    is_managed: bool,
    is_paced: bool,
    max_memory: Option<u64>,
    backlog: Option<u64>,
    replica_buffer: Option<u64>,
    clients: ClientLimits,
    /// The derived `maxmemory`, if it is not applied because the data does not fit into it.
    pub(crate) withheld: Option<u64>,
    /// Why the StatefulSet must not be updated, with the remedy.
    pub(crate) blocker: Option<(Reason, String)>,
}

impl Sizing {
    /// Decides, and notes the master's write rate and full syncs in `state`.
    pub(crate) fn of(
        now: &GroupView<'_>,
        state: &mut ConfigState,
        observations: &Observations,
    ) -> Self {
        let Some(request) = &now.desired.config.sizing else {
            return Self::default();
        };
        if let Some(master) = master(now) {
            let lagging = now.others().filter(|pod| !now.says_in_sync(pod));
            let lagging = lagging.map(|pod| pod.facts.uid.clone()).collect();
            let (generation, at) = (now.observed.spec_generation, now.observed.at);
            state.replication.update(master, lagging, generation, at);
        }
        let is_managed = is_managed(now, request);
        let too_small = too_small(now, request, is_managed);
        let usage = fullest(now).map(|(_, report)| &report.usage);
        let blocker = match usage {
            Some(_) => incompatible_image(now, request).or(too_small),
            None => recorded_blocker(now),
        };
        let limit = pod_limits(now).chain(request.limit).min();
        let derived = limit
            .and_then(|limit| request.max_memory(limit))
            .filter(|_| is_managed);
        let max_memory = derived.and_then(|derived| safe_max_memory(now, request, derived));
        // The pods keep their limit while a change is blocked.
        let limit = if blocker.is_some() {
            pod_limits(now).min()
        } else {
            limit
        };
        let before = now.observed.status.memory.unwrap_or_default();
        let budget = Budget {
            write_rate: state.replication.write_rate(),
            ..budget(now, request, limit, max_memory)
        };
        let floor = if budget.is_archived {
            ARCHIVE_BACKLOG
        } else {
            0
        };
        let backlog = positive(before.backlog_bytes);
        let backlog = budget
            .backlog(backlog.max(floor))
            .min(budget.backlog_room(backlog));
        let buffer = positive(before.replica_buffer_bytes);
        let buffer = budget.replica_buffer(buffer, has_overrun(now, state, observations));
        // An upgrade must not break syncs that worked with the default.
        let buffer = if is_managed {
            buffer
        } else {
            buffer.max(BUFFER_DEFAULT)
        };
        let is_unlimited = master(now).is_some() && pod_limits(now).next().is_none();
        Self {
            is_managed,
            is_paced: request.is_paced,
            clients: ClientLimits::of(now, request, &budget, is_unlimited),
            max_memory,
            backlog: (is_managed && request.leaves(BACKLOG)).then_some(backlog),
            replica_buffer: request.leaves(BUFFERS).then_some(buffer),
            withheld: derived
                .filter(|_| max_memory != derived && usage.is_some() && blocker.is_none()),
            blocker,
        }
    }

    /// The requirements with the derived `maxmemory`, and without the defaults that [`Self::steps`] replaces.
    pub(crate) fn applied_to(&self, mut desired: Requirements) -> Requirements {
        self.clients.apply(&mut desired);
        if self.is_paced {
            desired.config.file.text.push_str(PACED);
        }
        if self.is_managed {
            for (name, value) in desired.config.sizing.iter().flat_map(|it| &it.fast_sync) {
                desired.config.file.text.extend([*name, " ", *value, "\n"]);
            }
            desired.config.file.text.push_str(MANAGED);
        }
        if let Some(size) = self.max_memory {
            add(&mut desired, MAX_MEMORY, &size.to_string());
        }
        if let Some(others) = self
            .replica_buffer
            .and_then(|_| without_class(&desired, is_replica_class))
        {
            desired.config.live.insert(BUFFERS.to_owned(), others);
        }
        desired
    }

    /// Sets the buffers on running servers, and the back-off of full syncs on the master.
    pub(crate) fn steps(&self, now: &GroupView<'_>, state: &ReconcileState) -> Vec<Step> {
        let request = now.desired.config.sizing.as_ref();
        let may_delay = request.is_some_and(|it| it.leaves(SYNC_DELAY))
            && !now.desired.config.live.contains_key(SYNC_DELAY);
        let backoff = state.config.replication.backoff();
        let of_pod = |pod: &DataPod| {
            let is_master = now.master.is_some_and(|it| it.ordinal == pod.ordinal);
            let delay = backoff.filter(|_| is_master).unwrap_or_default();
            let buffer = self.replica_buffer;
            [
                (BACKLOG, self.backlog.map(|size| size.to_string())),
                (BUFFERS, buffer.map(|size| format!("replica {size} 0 0"))),
                (SYNC_DELAY, may_delay.then(|| delay.as_secs().to_string())),
            ]
            .map(|(directive, value)| set(pod, directive, value?, state))
        };
        now.observed
            .data
            .iter()
            .flat_map(of_pod)
            .flatten()
            .collect()
    }

    /// The sizes for the status.
    pub(crate) fn status(&self) -> Option<MemoryStatus> {
        let signed = |size: Option<u64>| size?.try_into().ok();
        let status = MemoryStatus {
            max_memory_bytes: signed(self.max_memory),
            backlog_bytes: signed(self.backlog),
            replica_buffer_bytes: signed(self.replica_buffer),
            clients_bytes: signed(self.clients.total),
        };
        (status != MemoryStatus::default()).then_some(status)
    }

    /// Whether the operator sets `maxmemory`.
    pub(crate) fn derives_max_memory(&self) -> bool {
        self.max_memory.is_some()
    }

    /// Whether the operator sets the limits on clients' buffers.
    pub(crate) fn derives_client_limits(&self) -> bool {
        self.clients.total.is_some()
    }

    /// Whether the group has a memory limit, and its spec has yet to opt in to limits on clients.
    pub(crate) fn lacks_client_limits(&self) -> bool {
        self.clients.is_missing
    }
}

/// Notes in the request whether the agents pace writes, and whether they have a gate.
///
/// One server that is not paced decides, because any server can become the master. A new group is presumed to be paced.
pub(crate) fn observe_agents(
    desired: &mut Requirements,
    now: &GroupView<'_>,
    observations: &Observations,
) {
    let Some(request) = &mut desired.config.sizing else {
        return;
    };
    let pods = now.observed.data.iter();
    let reports: Vec<_> = pods.map(|pod| observations.incidents.paces(pod)).collect();
    let is_confirmed = !reports.is_empty() && !reports.contains(&None);
    request.is_paced = !reports.contains(&Some(false))
        && !image::may_hang_clients(&request.image)
        && ((is_confirmed && may_raise_share(now, request)) || is_new_or_marked(now, PACED));
    request.has_gate = now.is_synchronous();
}

/// Whether a running group may get the larger share. Without an AOF, an OOM kill of all servers loses a store's data. A group
/// that was created without defaults has never chosen that, so it keeps half of its limit until its spec sizes the memory.
fn may_raise_share(now: &GroupView<'_>, request: &Request) -> bool {
    let bears_a_kill = |report: &NodeReport| {
        let has_aof = report
            .config
            .get("appendonly")
            .is_some_and(|it| it == "yes");
        has_aof || report.usage.evicts_any_key()
    };
    now.observed.status.defaults.is_some()
        || request.sets_share()
        || !request.leaves(MAX_MEMORY)
        || master(now).is_some_and(bears_a_kill)
}

/// The budget of pods with this `limit` and derived `max_memory`, without their write rate.
fn budget(
    now: &GroupView<'_>,
    request: &Request,
    limit: Option<u64>,
    max_memory: Option<u64>,
) -> Budget {
    let usage = fullest(now).map(|(_, report)| &report.usage);
    let gate = synchronous::limits(now).filter(|_| now.is_synchronous());
    let backup = now.desired.backup.as_ref();
    Budget {
        limit: limit
            .map(|limit| request.usable(limit) - gate.map_or(0, Limits::bytes).min(limit / 8)),
        max_memory: max_memory.or_else(|| Some(usage?.max_memory).filter(|it| *it > 0)),
        dataset: usage.map_or(0, |it| it.dataset),
        store_backlog: usage
            .filter(|it| !it.evicts_any_key())
            .map(|it| it.counted.saturating_sub(it.dataset)),
        write_rate: 0,
        is_archived: backup.is_some_and(|it| it.interval_seconds.is_some()),
        is_paced: request.is_paced,
    }
}

/// Adds a directive as if the spec had it.
fn add(desired: &mut Requirements, name: &str, value: &str) {
    desired.config.file.text.extend([name, " ", value, "\n"]);
    let names = desired.config.file.live.split_whitespace().chain([name]);
    desired.config.file.live = Vec::from_iter(names.collect::<BTreeSet<_>>()).join(" ");
    desired
        .config
        .live
        .insert(name.to_owned(), value.to_owned());
}

/// The output buffer limits for running servers, without one class.
fn without_class(desired: &Requirements, is_class: fn(&str) -> bool) -> Option<String> {
    let words: Vec<&str> = desired
        .config
        .live
        .get(BUFFERS)?
        .split_whitespace()
        .collect();
    let others = words.chunks(4).filter(|class| !is_class(class[0]));
    Some(others.collect::<Vec<_>>().concat().join(" "))
}

/// Whether the group is new, or its configuration file has a marker line.
fn is_new_or_marked(now: &GroupView<'_>, marker: &str) -> bool {
    match config_file::present_or_orphaned(now) {
        Some(files) => files.proven.contains(marker),
        None => now.observed.data.is_empty() && now.observed.status.last_master.is_none(),
    }
}

/// A size for messages, in Kubernetes' spelling.
pub(crate) fn mebibytes(size: u64) -> String {
    format!("{}Mi", size.div_ceil(MIB))
}

/// The step that gives a server a value, unless it has the value or has refused it.
fn set(pod: &DataPod, directive: &str, value: String, state: &ReconcileState) -> Option<Step> {
    let report = pod.answer.given()?;
    let tried = settings::last_attempt(&state.outcomes, report, directive);
    let is_refused = tried.is_some_and(|tried| tried.refusal.is_some());
    if is_refused || is_same(directive, &value, report.config.get(directive)?) {
        return None;
    }
    settings::set(pod, directive, value)
}

fn master<'a>(now: &GroupView<'a>) -> Option<&'a NodeReport> {
    let report = now.master?.answer.given();
    report.filter(|report| report.role == Role::Master)
}

/// The server whose data a new pod would get: the master, or else the one with most keys.
fn fullest<'a>(now: &GroupView<'a>) -> Option<(&'a DataPod, &'a NodeReport)> {
    now.master.zip(master(now)).or_else(|| {
        let pods = now.observed.data.iter();
        let answers = pods.filter_map(|pod| Some((pod, pod.answer.given()?)));
        let holders = answers.filter(|(_, report)| report.keys > 0 && !report.loading);
        holders.max_by_key(|(_, report)| report.keys)
    })
}

fn pod_limits<'a>(now: &GroupView<'a>) -> impl Iterator<Item = u64> + use<'a> {
    // A pod that never started holds no data, and is replaced if its limit is outdated.
    let running = now
        .observed
        .data
        .iter()
        .filter(|pod| pod.facts.is_running());
    running.filter_map(|pod| pod.facts.memory_limit)
}

/// Whether `maxmemory` and the backlog can be derived without refusing writes that the group has accepted so far.
fn is_managed(now: &GroupView<'_>, request: &Request) -> bool {
    let is_marked = is_new_or_marked(now, MANAGED);
    let before = now.observed.status.memory.unwrap_or_default();
    let was_managed = before.backlog_bytes.or(before.max_memory_bytes).is_some();
    let is_unlimited = master(now).is_some_and(|master| master.usage.max_memory == 0)
        && pod_limits(now).next().is_none();
    is_marked || was_managed || is_unlimited || request.sets_share()
}

/// The derived `maxmemory` if it costs neither writes nor keys, and else the present one.
///
/// The one exception is a cache whose spec asks for less memory: it shrinks by eviction. Creating a Pipeline over retained
/// volumes is not such a request.
fn safe_max_memory(now: &GroupView<'_>, request: &Request, derived: u64) -> Option<u64> {
    let Some((pod, NodeReport { usage, .. })) = fullest(now) else {
        let may_hold_data = now.observed.status.last_master.is_some() || is_recreated(now);
        return if may_hold_data {
            configured_max_memory(now)
        } else {
            Some(derived)
        };
    };
    if (1..=derived).contains(&usage.max_memory) || fits(usage, derived) {
        return Some(derived);
    }
    let present = Some(usage.max_memory).filter(|size| *size > 0);
    let requested = request
        .limit
        .filter(|it| request.max_memory(*it) == Some(derived));
    let Some(limit) = requested.filter(|_| usage.evicts_any_key()) else {
        return present;
    };
    // Another image or durability lowers the default share, but does not ask for fewer keys.
    let has_default = [false, true].into_iter().any(|has_gate| {
        let paced = Request {
            is_paced: true,
            has_gate,
            ..request.clone()
        };
        paced.max_memory(limit) == present
    });
    if has_default {
        return present;
    }
    let is_edited = request.sets_share() && now.observed.spec_generation > Some(1);
    if !is_recreated(now) || is_edited || is_lowered(pod, limit) {
        return Some(derived);
    }
    // Without any `maxmemory` the cache would grow until it is killed. The backlog takes an eighth at most.
    let needed = (usage.dataset / 7 * 8).next_multiple_of(MIB) + MIB;
    present.or_else(|| Some(needed.min(request.usable(limit) / 10 * 9)))
}

/// Whether the group was created over existing volumes, whose data was written under another spec.
fn is_recreated(now: &GroupView<'_>) -> bool {
    now.observed.claims.values().any(|claim| claim.inherited)
}

fn is_lowered(pod: &DataPod, limit: u64) -> bool {
    pod.facts.memory_limit.is_none_or(|present| limit < present)
}

/// The `maxmemory` that the operator wrote into the configuration file.
fn configured_max_memory(now: &GroupView<'_>) -> Option<u64> {
    let text = config_file::present_or_orphaned(now)?.proven;
    let line = text.split_once(MANAGED)?.1.lines().next()?;
    line.strip_prefix(MAX_MEMORY)?.trim().parse().ok()
}

/// Whether a server's data and backlog fit into a `maxmemory`.
fn fits(usage: &Usage, max_memory: u64) -> bool {
    if (1..=max_memory).contains(&usage.max_memory) {
        // A full server hovers around its `maxmemory`.
        return usage.dataset <= max_memory + max_memory / 50;
    }
    let backlog = usage.counted.saturating_sub(usage.dataset);
    usage.dataset + backlog.min(max_memory / 8) <= max_memory
}

/// The blocker that the status records for this spec. It is kept while no server responds.
fn recorded_blocker(now: &GroupView<'_>) -> Option<(Reason, String)> {
    // A restore has this reason for the present pods, which new ones have to replace.
    let conditions = now
        .observed
        .status
        .conditions
        .iter()
        .filter(|it| it.type_ != ConditionType::Restored.as_str());
    let mut current =
        conditions.filter(|it| it.observed_generation == now.observed.spec_generation);
    current.find_map(|known| {
        let mut reasons = [Reason::IncompatibleImage, Reason::MemoryLimitTooLow].into_iter();
        let reason = reasons.find(|reason| reason.as_str() == known.reason)?;
        Some((reason, known.message.clone()))
    })
}

fn has_overrun(now: &GroupView<'_>, state: &ConfigState, observations: &Observations) -> bool {
    let overrun = Incident::OutputBufferOverrun;
    let age = |pod| observations.incidents.age(pod, overrun, now.observed.at);
    state.replication.failures() > 0 || now.master.and_then(age).is_some_and(|it| it < OVERRUN)
}

/// Why the data pods could not hold the present data with the `offered` settings. Grown memory stays, up to `bound`.
pub(crate) fn refusal(
    now: &GroupView<'_>,
    offered: &Request,
    bound: Option<u64>,
) -> Option<String> {
    let present = now.desired.config.sizing.as_ref()?;
    let offered = &Request {
        limit: offered
            .limit
            .map(|it| it.max(present.limit.min(bound).unwrap_or(0))),
        is_paced: present.is_paced,
        has_gate: present.has_gate,
        ..offered.clone()
    };
    let is_managed = is_managed(now, offered);
    let blocker = incompatible_image(now, offered).or_else(|| too_small(now, offered, is_managed));
    blocker.map(|(_, why)| why)
}

/// Blocks a lower memory limit that the data does not fit into.
fn too_small(now: &GroupView<'_>, request: &Request, is_managed: bool) -> Option<(Reason, String)> {
    let ((pod, report), limit) = (fullest(now)?, request.limit?);
    let derived = request.max_memory(limit).filter(|_| is_managed);
    let room = derived.unwrap_or_else(|| request.usable(limit) / 10 * 9);
    (is_lowered(pod, limit) && !fits(&report.usage, room)).then(|| {
        let message = format!(
            "the data does not fit into the {} that a memory limit of {} leaves for it, so the operator does not update the \
             data pods; {}, or delete keys",
            mebibytes(room),
            mebibytes(limit),
            remedy::more_memory(now.desired),
        );
        (Reason::MemoryLimitTooLow, message)
    })
}

/// Blocks an image whose server cannot read the data.
fn incompatible_image(now: &GroupView<'_>, request: &Request) -> Option<(Reason, String)> {
    let (pod, report) = fullest(now)?;
    let (present, image) = (pod.facts.image.as_ref()?, &request.image);
    // Admission may have moved the pod's image to a mirror.
    let is_changed = present.rsplit('/').next() != image.rsplit('/').next();
    let (desired, written) = (RdbFormat::of_image(image)?, report.rdb_format()?);
    (is_changed && !desired.reads(written)).then(|| {
        let kind = if now.desired.shard.is_some() {
            "ShardedPipeline"
        } else {
            "Pipeline"
        };
        let route = if desired.reads_translated(written) {
            format!("and create a new {kind} with this image as a standby (spec.standby), which translates the data")
        } else {
            format!("or copy the keys into a new {kind}")
        };
        let message = format!(
            "{image} cannot read the RDB format of {:?} {}, so the operator does not update the data pods; set \
             spec.pipeline.image back to {present}, {route}",
            report.product, report.version,
        );
        (Reason::IncompatibleImage, message)
    })
}
