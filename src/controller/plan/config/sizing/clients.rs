//! Derives the limits on what clients can make a server allocate besides the data. Pure.
//!
//! Servers check `maxmemory` only for writes. Replies, requests, transactions and subscriptions can therefore grow until the
//! kernel kills the server, and the same clients then kill its successor.

use super::{add, budget::Budget, is_new_or_marked, without_class};
use crate::controller::plan::input::{
    Requirements,
    sizing::{BUFFERS, CLIENTS, MAX_MEMORY, MIB, Request, TRACKED_KEYS, VALUE_SIZE},
    view::GroupView,
};

/// Marks the configuration of a group that gets these limits. Applications of an older group may rely on larger buffers, so
/// an operator upgrade leaves it alone until its spec sets `clientsPercent`.
const MARKER: &str = "# The operator limits this group's clients.\n";
/// The default of `spec.pipeline.memory.clientsPercent`. Servers undercount a transaction of small commands 2.5 times.
const DEFAULT_PERCENT: u64 = 12;
/// The servers' default of `proto-max-bulk-len`.
const VALUE_SIZE_MAX: u64 = 512 * MIB;
/// The servers' default of `tracking-table-max-keys`.
const TRACKED_KEYS_MAX: u64 = 1_000_000;
/// A tracked key takes up to 300 bytes and outlives its client, so the table gets at most a third of the clients' share.
const BYTES_PER_TRACKED_KEY: u64 = 1024;

/// The limits of one group.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(super) struct ClientLimits {
    is_marked: bool,
    /// Whether the group has a memory limit and gets no limits, only because it is older than they are.
    pub(super) is_missing: bool,
    /// `maxmemory-clients` in bytes, if the operator sets it.
    pub(super) total: Option<u64>,
    /// The hard output buffer limit of one normal client. Unlike the total, it applies while a reply is being built.
    reply: Option<u64>,
    others: Vec<(&'static str, u64)>,
}

impl ClientLimits {
    /// `is_unlimited` is whether the running pods have no memory limit.
    pub(super) fn of(
        now: &GroupView<'_>,
        request: &Request,
        budget: &Budget,
        is_unlimited: bool,
    ) -> Self {
        let was_limited = now
            .observed
            .status
            .memory
            .is_some_and(|it| it.clients_bytes.is_some());
        let is_marked = is_new_or_marked(now, MARKER)
            || was_limited
            || is_unlimited
            || request.clients_percent.is_some();
        let percent = request.clients_percent.unwrap_or(DEFAULT_PERCENT);
        let usable = budget.limit;
        // A full server must survive its clients' buffers, or one more value, with the operator's own sizes.
        let is_default = request.clients_percent.is_none()
            && request.percent.is_none()
            && request.leaves(MAX_MEMORY);
        let reserve = budget.small_reserve().filter(|_| is_default);
        let most = reserve.map_or(u64::MAX, |it| it / 2 / MIB * MIB);
        let share = usable.filter(|_| is_marked && percent > 0);
        let Some(share) = share.map(|it| ((it / 100 * percent / MIB).max(1) * MIB).min(most))
        else {
            return Self {
                is_marked,
                is_missing: !is_marked && usable.is_some() && request.leaves(CLIENTS),
                ..Self::default()
            };
        };
        let total = request.leaves(CLIENTS).then_some(share);
        let others = [
            // SETRANGE and SETBIT allocate a whole value in one command.
            (VALUE_SIZE, (2 * share).min(VALUE_SIZE_MAX).min(most)),
            (
                TRACKED_KEYS,
                (share / BYTES_PER_TRACKED_KEY).min(TRACKED_KEYS_MAX),
            ),
        ];
        // A user who sizes the clients' buffers may need larger values too.
        let is_derived = |(name, _): &(&str, u64)| total.is_some() && request.leaves(name);
        Self {
            is_marked,
            is_missing: false,
            total,
            reply: total.filter(|_| !request.limits_replies),
            others: others.into_iter().filter(is_derived).collect(),
        }
    }

    /// Adds the limits to the configuration file and to the directives for running servers.
    pub(super) fn apply(&self, desired: &mut Requirements) {
        if self.is_marked {
            desired.config.file.text.push_str(MARKER);
        }
        let total = self.total.map(|size| (CLIENTS, size));
        for (name, value) in total.iter().chain(&self.others) {
            add(desired, name, &value.to_string());
        }
        if let Some(size) = self.reply {
            let others = without_class(desired, |class| class == "normal");
            let normal = format!("normal {size} 0 0");
            add(desired, BUFFERS, &normal);
            if let Some(others) = others.filter(|it| !it.is_empty()) {
                desired
                    .config
                    .live
                    .insert(BUFFERS.to_owned(), format!("{normal} {others}"));
            }
        }
    }
}
