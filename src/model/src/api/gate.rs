//! The ports and the configuration file of the gate, which implements `durability: Synchronous`.
//!
//! The gate is a proxy in each data pod's agent that holds replies until enough replicas have confirmed the writes behind them.

use serde::{Deserialize, Serialize};

/// The gate's port in front of [`REDIS_PORT`](super::REDIS_PORT).
pub const GATE_PORT: u16 = 6381;
/// The gate's port in front of [`REDIS_TLS_PORT`](super::REDIS_TLS_PORT).
pub const GATE_TLS_PORT: u16 = 6382;
/// The plaintext and TLS Service ports through which movers reach the servers directly, bypassing the gate.
pub(crate) const DIRECT_PORTS: [u16; 2] = [6383, 6384];
/// The file's key in the data pods' ConfigMap. The gate accepts connections while the file exists.
pub const KEY: &str = "gate";
/// The minimum number of data pods. With two, every restart would be an outage.
pub(crate) const PODS_MIN: u16 = 3;

const BUFFER_BYTES_MAX: u64 = 32 << 20;
/// The memory that one connection uses in the agent and the kernel.
const CONNECTION_BYTES: u64 = 16 << 10;
/// The servers' default of `maxclients`.
const MAX_CLIENTS: u64 = 10_000;

/// When the gate forwards the reply to a write.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum Mode {
    /// The gate forwards replies without waiting.
    Passing,
    /// The gate holds replies until replicas confirm the writes.
    Holding,
    /// The master's agent also disconnects applications that bypass the gate.
    Exclusive,
}

/// The content of the key [`KEY`].
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct GateFile {
    /// When the gate forwards replies.
    pub mode: Mode,
    port: u16,
    tls_port: u16,
    /// The number of replicas that must confirm a write, used until the Dukes supply a count.
    confirmations: usize,
    #[serde(flatten)]
    limits: Option<Limits>,
}

impl GateFile {
    /// The file for a group of this many data pods.
    #[must_use]
    pub fn new(mode: Mode, pods: usize, limits: Option<Limits>) -> Self {
        Self {
            mode,
            port: GATE_PORT,
            tls_port: GATE_TLS_PORT,
            confirmations: confirmations(pods),
            limits,
        }
    }
}

/// How many replicas must confirm a write in a group with this many data pods.
#[must_use]
pub fn confirmations(pods: usize) -> usize {
    (pods / 2).max(1)
}

/// The gate's share of a container's memory limit.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Limits {
    buffer_bytes: u64,
    connections: u64,
}

impl Limits {
    /// Reserves enough memory for `maxclients` connections, but at most an eighth of the container's `limit`.
    #[must_use]
    pub fn within(limit: u64, max_clients: Option<&String>) -> Self {
        let max_clients = max_clients
            .and_then(|it| it.parse().ok())
            .unwrap_or(MAX_CLIENTS);
        let share = limit / 8;
        let buffer_bytes = (share / 5).clamp(1, BUFFER_BYTES_MAX);
        Self {
            buffer_bytes,
            connections: (share.saturating_sub(buffer_bytes) / CONNECTION_BYTES)
                .min(max_clients)
                .max(1),
        }
    }

    /// The memory that the gate may use.
    #[must_use]
    pub const fn bytes(self) -> u64 {
        self.buffer_bytes + self.connections * CONNECTION_BYTES
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_gate_takes_at_most_an_eighth_of_the_limit() {
        for (limit, buffer, connections) in [(256, 6, 1638), (1024, 25, 6553), (2048, 32, 10_000)] {
            let limits = Limits::within(limit << 20, None);
            assert_eq!(
                (limits.buffer_bytes >> 20, limits.connections),
                (buffer, connections)
            );
            assert!(limits.bytes() <= (limit << 20) / 8);
        }
    }

    #[test]
    fn the_file_is_read_back_with_and_without_limits() {
        for limits in [None, Some(Limits::within(1 << 30, None))] {
            let file = GateFile::new(Mode::Holding, 5, limits);
            let text = serde_json::to_string(&file).unwrap();
            assert_eq!(serde_json::from_str::<GateFile>(&text).unwrap(), file);
        }
    }
}
