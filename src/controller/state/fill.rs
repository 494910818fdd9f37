//! What successive reports of a master show about its memory: how fast it fills, and whether it evicts keys.

use std::time::{Duration, Instant};

use crate::redis_client::node::NodeReport;

/// The shortest interval over which the rate is measured. It is a little shorter than that of the idle poll.
const WINDOW: Duration = Duration::from_secs(4);
/// How far the rate is extrapolated, in seconds.
const HORIZON: u64 = 60;
/// How long a shortage stays expected after the rate has fallen, so that a step of growth can finish.
const EXPECTED_FOR: Duration = Duration::from_mins(2);
/// How long an eviction is remembered. It is too short for a single burst to raise the alert.
const REMEMBERED_FOR: Duration = Duration::from_mins(10);

#[derive(Clone, Debug)]
struct Sample {
    run_id: String,
    at: Instant,
    dataset: u64,
    max_memory: u64,
    evicted_keys: u64,
}

/// The master's recent use of memory. Sizes are in bytes.
#[derive(Clone, Debug, Default)]
pub(crate) struct Fill {
    sample: Option<Sample>,
    /// The increase of the dataset per second.
    rate: u64,
    /// The `maxmemory` that the dataset was last expected to reach.
    shortage: Option<(u64, Instant)>,
    /// The `maxmemory` at which the master last evicted keys under the present spec.
    eviction: Option<(u64, Instant)>,
    generation: Option<i64>,
}

impl Fill {
    /// Takes in the master's report, the group's desired `maxmemory`, and the spec's generation.
    pub(crate) fn update(
        &mut self,
        master: &NodeReport,
        max_memory: u64,
        generation: Option<i64>,
        now: Instant,
    ) {
        if self.generation != generation {
            (self.generation, self.eviction) = (generation, None);
        }
        self.measure(master, now);
        let used = master.usage.dataset;
        let expected = used.saturating_add(self.rate.saturating_mul(HORIZON));
        // Memory does not shrink again, so a short burst must not multiply it.
        if expected >= max_memory && used >= max_memory / 3 && self.rate > 0 {
            self.shortage = Some((max_memory, now));
        }
    }

    fn measure(&mut self, master: &NodeReport, now: Instant) {
        let usage = &master.usage;
        if let Some(before) = self.sample.as_ref().filter(|it| it.run_id == master.run_id) {
            let elapsed = now.saturating_duration_since(before.at);
            if elapsed < WINDOW {
                return;
            }
            let added = u128::from(usage.dataset.saturating_sub(before.dataset));
            self.rate = u64::try_from(added * 1000 / elapsed.as_millis()).unwrap_or(u64::MAX);
            if usage.evicted_keys > before.evicted_keys {
                self.eviction = Some((before.max_memory, now));
            }
        } else {
            self.rate = 0;
        }
        self.sample = Some(Sample {
            run_id: master.run_id.clone(),
            at: now,
            dataset: usage.dataset,
            max_memory: usage.max_memory,
            evicted_keys: usage.evicted_keys,
        });
    }

    /// Whether the dataset was recently expected to reach this `maxmemory`.
    pub(crate) fn threatens(&self, max_memory: u64, now: Instant) -> bool {
        recent(self.shortage, EXPECTED_FOR, now) == Some(max_memory)
    }

    /// Whether the master has recently evicted keys at a lower `maxmemory` than this.
    pub(crate) fn has_evicted_below(&self, max_memory: u64, now: Instant) -> bool {
        recent(self.eviction, REMEMBERED_FOR, now).is_some_and(|it| it < max_memory)
    }
}

fn recent(noted: Option<(u64, Instant)>, period: Duration, now: Instant) -> Option<u64> {
    let (size, at) = noted?;
    (now.saturating_duration_since(at) < period).then_some(size)
}
