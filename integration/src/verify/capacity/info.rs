//! Reads a server's `INFO` as an application does.

use std::{net::SocketAddr, time::Duration};

use anyhow::Result;
use duke_testkit::wire::{Wire, text};

/// How long a reply or a step may take. Only catches hangs.
pub(super) const PATIENCE: Duration = Duration::from_mins(2);

#[derive(Debug)]
pub(super) struct Info(String);

impl Info {
    pub(super) fn of(server: SocketAddr) -> Result<Self> {
        Self::read(&mut Wire::connect(server, PATIENCE)?)
    }

    pub(super) fn read(wire: &mut Wire) -> Result<Self> {
        Ok(Self(text(&wire.ask(&["INFO"])?)))
    }

    /// Empty if the field is missing.
    pub(super) fn text(&self, name: &str) -> &str {
        let found = self.0.split_once(&format!("\n{name}:"));
        let value = found.and_then(|(_, rest)| rest.lines().next());
        value.unwrap_or_default()
    }

    /// Zero if the field is missing.
    pub(super) fn number(&self, name: &str) -> u64 {
        self.text(name).parse().unwrap_or(0)
    }

    pub(super) fn is_master(&self) -> bool {
        self.text("role") == "master" && self.number("loading") == 0
    }

    /// Whether a fork runs or is scheduled.
    pub(super) fn is_forking(&self) -> bool {
        let fields = [
            "rdb_bgsave_in_progress",
            "aof_rewrite_in_progress",
            "aof_rewrite_scheduled",
        ];
        fields.iter().any(|it| self.number(it) > 0)
    }

    /// The memory that counts against `maxmemory`.
    pub(super) fn used(&self) -> u64 {
        let excluded = self.number("mem_not_counted_for_evict");
        self.number("used_memory").saturating_sub(excluded)
    }

    /// The number of keys without a TTL.
    pub(super) fn lasting_keys(&self) -> u64 {
        let count = |name: &str| {
            let mut counts = self.text("db0").split(',');
            let count = counts.find_map(|it| it.strip_prefix(name)?.parse().ok());
            count.unwrap_or(0_u64)
        };
        count("keys=").saturating_sub(count("expires="))
    }
}
