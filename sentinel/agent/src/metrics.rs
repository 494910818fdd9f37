//! The agent's Prometheus metrics.

use std::sync::Arc;

use prometheus_client::encoding::text::encode;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::info::Info;
use prometheus_client::registry::Registry;
use tracing::warn;

use crate::status::Status;

/// All metrics of the process.
#[derive(Debug)]
pub struct Metrics {
    registry: Registry,
    pub(crate) status: Arc<Status>,
    server_ready: Gauge,
    server_restarts: Counter,
    writes_bounded: Gauge,
    writes_waiting: Gauge,
    writes_stopped: Counter,
    relays: Counter,
    relayed_connections: Counter,
}

impl Default for Metrics {
    fn default() -> Self {
        Self::new()
    }
}

impl Metrics {
    /// Registers all metrics with the value zero.
    #[must_use]
    pub fn new() -> Self {
        let mut metrics = Self {
            registry: Registry::with_prefix("duke_agent"),
            status: Arc::new(Status::new()),
            server_ready: Gauge::default(),
            server_restarts: Counter::default(),
            writes_bounded: Gauge::default(),
            writes_waiting: Gauge::default(),
            writes_stopped: Counter::default(),
            relays: Counter::default(),
            relayed_connections: Counter::default(),
        };
        metrics.register();
        metrics
    }

    fn register(&mut self) {
        let to = &mut self.registry;
        to.register(
            "server_ready",
            "1 if the server is ready (a master, or a replica in sync), otherwise 0",
            self.server_ready.clone(),
        );
        to.register(
            "server_restarts",
            "Server restarts by the agent, which Kubernetes does not count as container restarts",
            self.server_restarts.clone(),
        );
        to.register(
            "writes_bounded",
            "1 if the server is a master that the agent would fence in a network partition, otherwise 0",
            self.writes_bounded.clone(),
        );
        to.register(
            "writes_waiting",
            "1 if writes are paused because neither a majority of the Dukes nor all replicas confirm this master, otherwise 0",
            self.writes_waiting.clone(),
        );
        to.register(
            "writes_stopped",
            "Times the agent fenced the master by pausing writes",
            self.writes_stopped.clone(),
        );
        to.register(
            "relays",
            "Times the agent began to relay clients from a former master to the new one",
            self.relays.clone(),
        );
        to.register(
            "relayed_connections",
            "Connections that the agent relayed",
            self.relayed_connections.clone(),
        );
        to.register(
            "incidents",
            "Replication, disk, memory and recovery incidents of the server, by kind",
            self.status.counts.clone(),
        );
        self.status.gate.register(to);
        self.status.memory.register(to);
        to.register(
            "disk_used_bytes",
            "The size of the data directory",
            self.status.disk_used.clone(),
        );
        let build = Info::new([("version", env!("CARGO_PKG_VERSION"))]);
        to.register("build", "The version of this agent", build);
    }

    /// Counts a restart of the server.
    pub(crate) fn restart_server(&self) {
        self.server_restarts.inc();
    }

    /// Records whether the server accepts writes only under a lease.
    pub(crate) fn bound_writes(&self, are_bounded: bool) {
        self.writes_bounded.set(i64::from(are_bounded));
    }

    /// Records whether the lease has paused clients' writes.
    pub(crate) fn stop_writes(&self, are_stopped: bool) {
        if self.writes_waiting.set(i64::from(are_stopped)) == 0 && are_stopped {
            self.writes_stopped.inc();
        }
    }

    /// Counts the start of a relay.
    pub(crate) fn begin_relay(&self) {
        self.relays.inc();
    }

    /// Counts a forwarded connection.
    pub(crate) fn relay_connection(&self) {
        self.relayed_connections.inc();
    }

    /// All metrics in the text format, with the server's current readiness.
    #[must_use]
    pub fn text(&self, is_ready: bool) -> String {
        self.server_ready.set(i64::from(is_ready));
        let mut text = String::new();
        if let Err(error) = encode(&mut text, &self.registry) {
            warn!(%error, "cannot encode the metrics");
        }
        text
    }
}
