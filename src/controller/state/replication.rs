//! What successive reports of one master show: its write rate, disconnected clients, and full syncs that keep failing.

use std::{
    collections::BTreeSet,
    time::{Duration, Instant},
};

use crate::{kubernetes::backoff::doubled, redis_client::node::NodeReport};

/// The shortest interval over which the write rate is measured.
const WINDOW: Duration = Duration::from_secs(2);
/// How long all replicas must stay in sync before their failures are forgotten.
const STABLE: Duration = Duration::from_secs(10);
/// From this many failed full syncs on, the master delays the next one.
const FAILURES_MIN: u32 = 2;
/// The first delay. It doubles with each further failure.
const DELAY_MIN: Duration = Duration::from_secs(10);
/// The longest delay.
const DELAY_MAX: Duration = Duration::from_mins(1);

/// The recent history of one master process.
#[derive(Clone, Debug, Default)]
pub(crate) struct Replication {
    run_id: String,
    sample: Option<(Instant, u64)>,
    write_rate: u64,
    full_syncs: u64,
    episode: Option<Episode>,
    /// The master's count of clients that it has disconnected at a buffer limit.
    disconnected: Option<u64>,
    /// When that count last rose.
    pub(crate) disconnected_at: Option<Instant>,
}

/// A period in which replicas are out of sync. A new pod or a changed spec starts another, so that a fix is tried at once.
#[derive(Clone, Debug)]
struct Episode {
    pods: BTreeSet<String>,
    generation: Option<i64>,
    /// The master's count of full syncs once each of the pods has had one.
    expected_syncs: u64,
    since: Instant,
    last_seen: Instant,
}

impl Replication {
    /// Takes in the master's report, the uids of the pods that are out of sync, and the spec's generation.
    pub(crate) fn update(
        &mut self,
        master: &NodeReport,
        lagging: BTreeSet<String>,
        generation: Option<i64>,
        now: Instant,
    ) {
        if self.run_id != master.run_id {
            *self = Self {
                run_id: master.run_id.clone(),
                ..Self::default()
            };
        }
        self.measure(master.offset, now);
        let disconnected = master.usage.disconnected_clients;
        if self
            .disconnected
            .replace(disconnected)
            .is_some_and(|before| before < disconnected)
        {
            self.disconnected_at = Some(now);
        }
        self.full_syncs = master.usage.full_syncs;
        let episode = self.episode.take();
        self.episode = match episode {
            _ if lagging.is_empty() => {
                episode.filter(|it| now.saturating_duration_since(it.last_seen) < STABLE)
            }
            Some(same) if same.generation == generation && lagging.is_subset(&same.pods) => {
                Some(Episode {
                    last_seen: now,
                    ..same
                })
            }
            former => Some(Episode {
                expected_syncs: self.full_syncs + lagging.len() as u64,
                pods: former
                    .into_iter()
                    .flat_map(|it| it.pods)
                    .chain(lagging)
                    .collect(),
                generation,
                since: now,
                last_seen: now,
            }),
        };
    }

    fn measure(&mut self, offset: u64, now: Instant) {
        let (since, before) = *self.sample.get_or_insert((now, offset));
        let elapsed = now.saturating_duration_since(since);
        if elapsed >= WINDOW {
            let rate = u128::from(offset.saturating_sub(before)) * 1000 / elapsed.as_millis();
            self.write_rate = u64::try_from(rate).unwrap_or(u64::MAX);
            self.sample = Some((now, offset));
        }
    }

    /// Bytes of replication stream per second.
    pub(crate) fn write_rate(&self) -> u64 {
        self.write_rate
    }

    /// When the present count of failures began.
    pub(crate) fn failing_since(&self) -> Option<Instant> {
        self.episode.as_ref().map(|it| it.since)
    }

    /// How many full syncs had to be repeated.
    pub(crate) fn failures(&self) -> u32 {
        let expected = self.episode.as_ref().map(|it| it.expected_syncs);
        let repeated = expected.map_or(0, |expected| self.full_syncs.saturating_sub(expected));
        u32::try_from(repeated).unwrap_or(u32::MAX)
    }

    /// How long the master waits before the next full sync, if they keep failing.
    pub(crate) fn backoff(&self) -> Option<Duration> {
        let further = self.failures().checked_sub(FAILURES_MIN)?;
        Some(doubled(DELAY_MIN, further, DELAY_MAX))
    }
}
