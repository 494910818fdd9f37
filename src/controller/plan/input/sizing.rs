//! Extracts the spec's memory and storage settings, and derives `maxmemory` from a container's limit.

use crate::{
    api::{
        MemorySpec,
        directive::{
            is_same,
            value::{is_from_agent, size},
        },
        gate::Limits,
        quantity,
        resolved::{Data, Storage},
        share,
    },
    render::server_config::{DISKLESS_LOAD, NO_COMPRESSION},
};

/// One mebibyte.
pub(crate) const MIB: u64 = 1 << 20;
/// The directive that limits the data.
pub(crate) const MAX_MEMORY: &str = "maxmemory";
/// The directive that sizes the replication backlog.
pub(crate) const BACKLOG: &str = "repl-backlog-size";
/// The directive that limits output buffers, by class of client.
pub(crate) const BUFFERS: &str = "client-output-buffer-limit";
/// The directive that delays a full sync.
pub(crate) const SYNC_DELAY: &str = "repl-diskless-sync-delay";
/// The directive that limits the buffers of all clients together.
pub(crate) const CLIENTS: &str = "maxmemory-clients";
/// The directive that limits the size of one string.
pub(crate) const VALUE_SIZE: &str = "proto-max-bulk-len";
/// The directive that limits the table of client-side caching.
pub(crate) const TRACKED_KEYS: &str = "tracking-table-max-keys";
/// The directives that the operator derives unless the spec sets them.
pub(crate) const DERIVED: [&str; 7] = [
    MAX_MEMORY,
    BACKLOG,
    BUFFERS,
    SYNC_DELAY,
    CLIENTS,
    VALUE_SIZE,
    TRACKED_KEYS,
];
/// Below this memory limit, a full sync takes only seconds with the default settings.
const FAST_SYNC_LIMIT: u64 = 512 * MIB;

/// The parts of the spec that decide whether and how the data fits into new pods. Sizes are in bytes.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub(crate) struct Request {
    /// The server's image.
    pub(crate) image: String,
    /// The container's memory limit.
    pub(crate) limit: Option<u64>,
    /// The container's memory request.
    pub(crate) reserved: Option<u64>,
    /// How much a memory-backed data directory may hold, which counts against the limit.
    pub(crate) files: u64,
    /// The size of an `emptyDir` on disk at which the kubelet evicts the pod.
    pub(crate) disk: Option<u64>,
    /// `maxMemoryPercent`, if the spec has it.
    pub(crate) percent: Option<u64>,
    /// Whether the spec has an empty `memory` section.
    pub(crate) wants_default_share: bool,
    /// Whether the agents delay writes while a fork runs short of memory. Observed, not read from the spec.
    pub(crate) is_paced: bool,
    /// Whether the agent's gate takes part of the limit.
    pub(crate) has_gate: bool,
    /// `clientsPercent`, if the spec has it.
    pub(crate) clients_percent: Option<u64>,
    /// Whether the spec limits the output buffers of normal clients.
    pub(crate) limits_replies: bool,
    /// Those of [`DERIVED`] that the spec sets.
    pub(crate) custom: Vec<&'static str>,
    /// The directives and values that speed up full syncs and are safe with this storage.
    pub(crate) fast_sync: Vec<(&'static str, &'static str)>,
}

impl Request {
    /// Reads a resolved spec.
    pub(crate) fn of(data: &Data) -> Self {
        let resources = &data.container.resources;
        let files = match &data.storage {
            Storage::EmptyDir(directory) if directory.medium.as_deref() == Some("Memory") => {
                let size = directory.size_limit.as_ref();
                size.and_then(quantity::bytes).unwrap_or(u64::MAX)
            }
            Storage::EmptyDir(_) | Storage::Claim(_) => 0,
        };
        Self {
            image: data.container.image.clone(),
            limit: quantity::memory(resources.limits.as_ref()),
            reserved: quantity::memory(resources.requests.as_ref()),
            files,
            disk: disk_limit(data),
            percent: data
                .memory
                .and_then(|it| Some(it.max_memory_percent?.unsigned_abs().into())),
            wants_default_share: data.memory == Some(MemorySpec::default()),
            is_paced: false,
            has_gate: false,
            clients_percent: data
                .memory
                .and_then(|it| Some(it.clients_percent?.unsigned_abs().into())),
            limits_replies: sets_class(data, BUFFERS, |word| word.eq_ignore_ascii_case("normal")),
            custom: DERIVED.into_iter().filter(|it| sets(data, it)).collect(),
            fast_sync: fast_sync(data),
        }
    }

    /// Whether the spec leaves a directive to the operator.
    pub(crate) fn leaves(&self, directive: &str) -> bool {
        !self.custom.contains(&directive)
    }

    /// What the server itself may use of a container's limit.
    pub(crate) fn usable(&self, limit: u64) -> u64 {
        limit - self.files.min(limit / 2)
    }

    /// Whether the spec asks for a derived `maxmemory`.
    pub(crate) fn sets_share(&self) -> bool {
        self.percent.is_some() || self.wants_default_share
    }

    /// `maxmemory` for a container's limit, unless the spec sets it or turns it off.
    ///
    /// A fork can copy all of the data, unless writes are paced.
    pub(crate) fn max_memory(&self, limit: u64) -> Option<u64> {
        let usable = self.usable(limit);
        let derived = match self.percent {
            Some(percent) => usable.saturating_mul(percent) / 100,
            None if self.is_paced => {
                let gate = self.has_gate.then(|| Limits::within(limit, None).bytes());
                let own = usable.saturating_sub(gate.unwrap_or(0));
                share::paced(own).max(usable / 2)
            }
            None => usable / 2,
        };
        (derived > 0 && self.leaves(MAX_MEMORY)).then_some(derived)
    }
}

/// Whether a server that has a `present` value needs no request for the `desired` one.
///
/// The agent may have lowered `maxmemory` against fragmentation, fitted `maxmemory-clients` to the data and the connections, or
/// taken the AOF rewrites over. It restores the configured value itself. A lower `maxmemory` cannot wait for that.
pub(crate) fn is_applied(directive: &str, desired: &str, present: &str) -> bool {
    let can_wait = directive != MAX_MEMORY || size(present) < size(desired);
    is_same(directive, desired, present) || (is_from_agent(directive, present) && can_wait)
}

fn disk_limit(data: &Data) -> Option<u64> {
    let Storage::EmptyDir(directory) = &data.storage else {
        return None;
    };
    let limits = data.container.resources.limits.as_ref();
    let ephemeral = limits.and_then(|it| it.get("ephemeral-storage"));
    let all = directory.size_limit.iter().chain(ephemeral);
    let is_on_disk = directory.medium.as_deref() != Some("Memory");
    all.filter_map(quantity::bytes).min().filter(|_| is_on_disk)
}

/// A replica with a PVC must store the RDB file that it receives, and uncompressed files must not exceed a storage limit.
fn fast_sync(data: &Data) -> Vec<(&'static str, &'static str)> {
    let limits = data.container.resources.limits.as_ref();
    let directory = match &data.storage {
        Storage::EmptyDir(it) if quantity::memory(limits) >= Some(FAST_SYNC_LIMIT) => it,
        Storage::EmptyDir(_) | Storage::Claim(_) => return Vec::new(),
    };
    let has_room = directory.size_limit.is_none()
        && directory.medium.as_deref().is_none_or(str::is_empty)
        && limits.is_none_or(|limits| !limits.contains_key("ephemeral-storage"));
    let safe = [Some(DISKLESS_LOAD), has_room.then_some(NO_COMPRESSION)];
    let safe = safe.into_iter().flatten();
    safe.filter(|(name, _)| !sets(data, name)).collect()
}

/// Whether the spec sets a directive, in the configuration or on the command line.
fn sets(data: &Data, name: &str) -> bool {
    sets_class(data, name, is_replica_class)
}

/// Whether the spec sets a directive, where a line of [`BUFFERS`] counts only if it names a matching class.
fn sets_class(data: &Data, name: &str, is_class: fn(&str) -> bool) -> bool {
    let command = data.container.command.iter();
    let mut words = command.flat_map(|part| part.split_whitespace());
    let mut lines = data.custom.iter().filter(|line| line.name == name);
    words.any(|word| word.strip_prefix("--") == Some(name))
        || lines.any(|line| name != BUFFERS || line.value.split_whitespace().any(is_class))
}

/// Whether a word names the replicas' class of output buffers.
pub(crate) fn is_replica_class(word: &str) -> bool {
    word.eq_ignore_ascii_case("replica") || word.eq_ignore_ascii_case("slave")
}
