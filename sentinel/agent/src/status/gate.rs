//! The state that the [gate](crate::gate), the proxy for synchronous replication, reports: the JSON that the operator reads at
//! `/gate`, its metrics, and its effect on the pod's readiness.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use duke_http::{Page, StatusCode};
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::{Histogram, exponential_buckets};
use prometheus_client::registry::Registry;
use serde_json::json;
use tracing::warn;

/// A client that keeps bypassing the gate is logged this often.
const LOG_INTERVAL: Duration = Duration::from_mins(1);

/// What the gate does. The variant names are the wire format.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Mode {
    /// Passes replies without waiting, while synchronous replication is being turned off.
    Passing,
    /// Holds replies.
    Holding,
    /// Also disconnects applications that bypass it.
    Exclusive,
}

impl Mode {
    pub(crate) fn named(name: &str) -> Option<Self> {
        let mut all = [Self::Passing, Self::Holding, Self::Exclusive].into_iter();
        all.find(|mode| format!("{mode:?}") == name)
    }
}

#[derive(Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
struct State {
    mode: Option<Mode>,
    is_open: bool,
    error: Option<String>,
    is_stuck: bool,
    /// Whether the master's direct clients were disconnected.
    is_swept: bool,
    is_forwarding: bool,
    is_stopping: bool,
    /// The confirmation count in use, while the server is a master that the Dukes have authorised.
    confirmations: Option<usize>,
    /// Since when replies have waited for replicas, if that is overdue.
    waiting_since: Option<Instant>,
    /// The last client that bypassed the gate.
    bypass: Option<(Instant, String)>,
    logged: Option<Instant>,
}

#[derive(Debug)]
pub(crate) struct GateStatus {
    state: Mutex<State>,
    heartbeat: AtomicBool,
    pub(crate) connections: Gauge,
    pub(crate) held_bytes: Gauge,
    pub(crate) hold_seconds: Histogram,
    pub(crate) refused: Counter,
    forwarded: Counter,
    waiting: Gauge,
    bypasses: Counter,
}

impl Default for GateStatus {
    fn default() -> Self {
        Self {
            state: Mutex::default(),
            heartbeat: AtomicBool::new(false),
            connections: Gauge::default(),
            held_bytes: Gauge::default(),
            hold_seconds: Histogram::new(exponential_buckets(0.000_25, 4.0, 8)),
            refused: Counter::default(),
            forwarded: Counter::default(),
            waiting: Gauge::default(),
            bypasses: Counter::default(),
        }
    }
}

impl GateStatus {
    pub(crate) fn register(&self, to: &mut Registry) {
        to.register(
            "gate_connections",
            "Client connections through the gate",
            self.connections.clone(),
        );
        to.register(
            "gate_held_bytes",
            "Bytes of replies and requests that the gate buffers",
            self.held_bytes.clone(),
        );
        to.register(
            "gate_hold_seconds",
            "How long the oldest reply of each released batch waited in the gate",
            self.hold_seconds.clone(),
        );
        to.register(
            "gate_waiting",
            "1 if replies have waited for replicas for more than 100 ms, otherwise 0",
            self.waiting.clone(),
        );
        to.register(
            "gate_refused_connections",
            "Connections that the gate refused at its limit",
            self.refused.clone(),
        );
        to.register(
            "gate_forwarded_connections",
            "Connections that the gate of a former master forwarded to the new one",
            self.forwarded.clone(),
        );
        to.register(
            "gate_bypasses",
            "Checks that found and disconnected applications which bypassed the gate",
            self.bypasses.clone(),
        );
    }

    /// `None` if the gate is to be closed.
    pub(crate) fn configure(&self, mode: Option<Mode>) {
        self.state().mode = mode;
    }

    pub(crate) fn is_configured(&self) -> bool {
        self.state().mode.is_some()
    }

    pub(crate) fn set_open(&self, is_open: bool) {
        let mut state = self.state();
        (state.is_open, state.is_stuck, state.is_swept) = (is_open, false, false);
        (state.confirmations, state.waiting_since) = (None, None);
        self.waiting.set(0);
        self.held_bytes.set(0);
    }

    /// Returns whether the error has changed.
    pub(crate) fn set_error(&self, error: Option<String>) -> bool {
        let mut state = self.state();
        let is_new = state.error != error;
        state.error = error;
        is_new
    }

    pub(crate) fn set_stuck(&self, is_stuck: bool) {
        self.state().is_stuck = is_stuck;
    }

    pub(crate) fn set_swept(&self, is_swept: bool) {
        self.state().is_swept = is_swept;
    }

    pub(crate) fn set_forwarding(&self, is_forwarding: bool) {
        self.state().is_forwarding = is_forwarding;
    }

    pub(crate) fn note_stop(&self) {
        self.state().is_stopping = true;
    }

    pub(crate) fn set_progress(
        &self,
        confirmations: Option<usize>,
        waiting_since: Option<Instant>,
    ) {
        let mut state = self.state();
        (state.confirmations, state.waiting_since) = (confirmations, waiting_since);
        self.waiting.set(waiting_since.is_some().into());
    }

    pub(crate) fn note_bypass(&self, client: String) {
        let mut state = self.state();
        if state.logged.is_none_or(|at| at.elapsed() > LOG_INTERVAL) {
            warn!(client, "disconnected a client that bypassed the gate");
            state.logged = Some(Instant::now());
        }
        state.bypass = Some((Instant::now(), client));
        self.bypasses.inc();
    }

    pub(crate) fn note_forwarded(&self) {
        self.forwarded.inc();
    }

    pub(crate) fn forwarded(&self) -> u64 {
        self.forwarded.get()
    }

    pub(crate) fn beat(&self) {
        self.heartbeat.store(true, Ordering::Relaxed);
    }

    /// Whether the worker has run since the last call.
    pub(crate) fn take_heartbeat(&self) -> bool {
        self.heartbeat.swap(false, Ordering::Relaxed)
    }

    /// Whether a stopping pod forwards clients. Proxies route to it only while it is ready.
    pub(crate) fn is_lingering(&self) -> bool {
        let state = self.state();
        state.is_stopping && state.is_forwarding
    }

    /// Why the pod is not ready although its server may be.
    pub(crate) fn obstacle(&self) -> Option<String> {
        let state = self.state();
        if state.is_stuck {
            return Some("the gate's thread is stalled".to_owned());
        }
        // In the other modes, clients can still use the server's ports.
        let is_needed = state.mode == Some(Mode::Exclusive) && !state.is_open;
        let why = state.error.as_deref().unwrap_or("it is starting");
        is_needed.then(|| format!("the gate is closed: {why}"))
    }

    /// The page `/gate`.
    pub(crate) fn page(&self) -> Page {
        let state = self.state();
        let mode = state.mode.filter(|_| state.is_open && !state.is_stuck);
        let bypass = |(at, client): &(Instant, String)| json!({ "ageSeconds": at.elapsed().as_secs(), "client": client });
        let body = json!({
            "mode": mode.map(|mode| format!("{mode:?}")),
            "error": state.error,
            "confirmations": state.confirmations,
            "swept": state.is_swept,
            "waitingSeconds": state.waiting_since.map(|since| since.elapsed().as_secs()),
            "bypass": state.bypass.as_ref().map(bypass),
        });
        Page {
            format: "application/json",
            ..Page::line(StatusCode::OK, &body.to_string())
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
