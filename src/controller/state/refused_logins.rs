//! Whether a master has refused clients recently, and served none.

use std::time::{Duration, Instant};

use crate::redis_client::node::NodeReport;

/// Fewer refusals may be the greetings of replicas that have yet to ask for the stream.
const REFUSALS_MIN: u64 = 3;
/// How long a refusal counts. A crashing application is restarted at least every five minutes.
const RECENT: Duration = Duration::from_mins(6);

/// The counters of one master process.
#[derive(Clone, Debug, Default)]
pub(crate) struct RefusedLogins {
    run_id: Option<String>,
    /// The count of refusals when the operator first saw the process, and when it last did.
    first: u64,
    last: u64,
    rose_at: Option<Instant>,
    has_served: bool,
}

impl RefusedLogins {
    /// Takes in the master's report. With `is_reported`, a restarted operator continues what the status already shows.
    pub(crate) fn update(&mut self, master: &NodeReport, is_reported: bool, now: Instant) {
        let count = master.usage.refused_logins;
        if self.run_id.as_ref() != Some(&master.run_id) {
            let known = if is_reported { 0 } else { count };
            *self = Self {
                run_id: Some(master.run_id.clone()),
                first: known,
                last: known,
                ..Self::default()
            };
        }
        if count > self.last {
            self.rose_at = Some(now);
        }
        self.last = count;
        self.has_served |= master.usage.has_served;
    }

    /// Whether clients still try, and none has succeeded.
    pub(crate) fn are_all(&self, now: Instant) -> bool {
        let is_recent = |at| now.saturating_duration_since(at) < RECENT;
        !self.has_served
            && self.last >= self.first + REFUSALS_MIN
            && self.rose_at.is_some_and(is_recent)
    }
}
