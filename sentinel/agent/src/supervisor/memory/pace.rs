//! Computes how long writes wait while a fork or a full sync uses up the free memory. Does no I/O.
//!
//! The free memory is a budget that is released at a steady rate, so that it lasts until the work is expected to end. Whenever the
//! container uses more than has been released, writes wait until the budget has caught up. Each delay is capped, so that clients do
//! not time out.

#![expect(
    clippy::cast_precision_loss,
    reason = "sizes in memory are far below 2^52 bytes"
)]

use std::time::Duration;

#[cfg(test)]
mod tests;

const MIB: f64 = 1_048_576.0;
/// Writes are never delayed below this share of the limit.
const UNPACED_SHARE: f64 = 0.75;
/// The share of the free memory that is released at once.
const FIRST_SHARE: f64 = 0.2;
/// The share of the rest that a replica gets when it begins to lag, for its growing input buffer.
const LAG_SHARE: f64 = 0.15;
/// The assumed speed of work that has reported no progress, in used bytes per second.
const ASSUMED_SPEED: f64 = 160.0 * MIB;
/// The seconds that such work is assumed to take beyond that. A fork first reports its progress after a second.
const ASSUMED_START: f64 = 1.5;
/// The bytes that the writes between two delays can use. This much is kept free below the point at which the work is stopped.
const STEP_MAX: f64 = 6.0 * MIB;
/// How many seconds a progress report stays valid.
const REPORT_LIFE: f64 = 3.0;
/// For work that reports progress. A fork on a slow disk or with little CPU therefore still ends.
const ADVANCING: Caution = Caution {
    overrun: 0.25,
    rate_min: 0.25 * MIB,
};
/// For other work. A fork that stalls therefore reaches the limit soon, and is stopped there.
const SILENT: Caution = Caution {
    overrun: 0.5,
    rate_min: 2.0 * MIB,
};
/// The longest first delay, in seconds. The guard notices a fork late, and does not compensate for the writes until then.
const DELAY_FIRST: f64 = 0.04;
/// A delay beyond this many seconds is no longer than recent bursts of writes have needed on average.
const DELAY_SHORT: f64 = 0.08;
/// The weight of the latest burst in that average.
const BURST_WEIGHT: f64 = 0.25;
/// The longest delay, in seconds. Two in a row stay below the shortest default timeout of a client library, redis-rb's second.
const DELAY_MAX: f64 = 0.4;
/// The longest delay after an earlier fork has run out of memory despite those delays.
const DELAY_MAX_AFTER_STOP: f64 = 0.75;

/// How far the expected end of work is trusted.
#[derive(Clone, Copy, Debug)]
struct Caution {
    /// Memory is kept back for the work to take longer than expected, by this share of the time that it has taken.
    overrun: f64,
    /// The lowest rate, in bytes per second.
    rate_min: f64,
}

/// One measurement of the container. Sizes are in bytes.
#[derive(Clone, Copy, Debug)]
pub(super) struct Sample {
    pub(super) at: Duration,
    pub(super) used: u64,
    /// The share of the work that is done, as the server last reported it.
    pub(super) progress: f64,
}

/// The pace of writes during one piece of work. Sizes are in bytes, and times in seconds.
#[derive(Debug)]
pub(super) struct Pace {
    /// The usage at which the whole budget is released.
    ceiling: f64,
    /// The usage that is allowed now.
    line: f64,
    began: f64,
    sampled: f64,
    expected_end: f64,
    /// No report moves the expected end before this. Progress counts keys, and one large key can take most of the time.
    earliest_end: f64,
    /// The first and the latest progress.
    progress: (f64, f64),
    /// When the progress last grew.
    advanced: Option<f64>,
    delayed_until: Option<f64>,
    /// The average delay that would have compensated for recent bursts.
    average: Option<f64>,
    delay_max: f64,
}

impl Pace {
    /// For work that began at the `first` sample, and has to end below `stop`.
    pub(super) fn new(first: Sample, stop: u64, limit: u64) -> Self {
        let (began, used, limit) = (first.at.as_secs_f64(), first.used as f64, limit as f64);
        let ceiling = stop as f64 - (limit / 100.0).max(STEP_MAX);
        let line = (used + (ceiling - used).max(0.0) * FIRST_SHARE).max(limit * UNPACED_SHARE);
        Self {
            ceiling,
            line,
            began,
            sampled: began,
            expected_end: began + ASSUMED_START + used / ASSUMED_SPEED,
            earliest_end: began,
            progress: (first.progress, first.progress),
            advanced: None,
            delayed_until: None,
            average: None,
            delay_max: DELAY_MAX,
        }
    }

    /// Expects the work to take `least` or longer.
    pub(super) fn expect(&mut self, least: Duration) {
        self.earliest_end = self.began + least.as_secs_f64();
    }

    /// Allows longer delays, because an earlier fork had to be stopped.
    pub(super) const fn escalate(&mut self) {
        self.delay_max = DELAY_MAX_AFTER_STOP;
    }

    /// Takes a sample. Returns a delay if one has to begin now.
    pub(super) fn delay(&mut self, sample: Sample) -> Option<Duration> {
        let (now, used) = (sample.at.as_secs_f64(), sample.used as f64);
        if sample.progress < self.progress.1 {
            // The earlier reports were of the previous fork.
            self.progress = (0.0, 0.0);
        }
        let (first, latest) = self.progress;
        let elapsed = now - self.began;
        // A fork reports at each full second, and the server reads that up to a second later.
        let reported = elapsed.floor();
        if sample.progress > latest && reported > 0.0 {
            (self.progress.1, self.advanced) = (sample.progress, Some(now));
            self.expected_end = self.began + reported * (1.0 - first) / (sample.progress - first);
        }
        let is_advancing = self.advanced.is_some_and(|it| now - it < REPORT_LIFE);
        let caution = if is_advancing { ADVANCING } else { SILENT };
        let end = self.expected_end.max(self.earliest_end);
        let horizon = (end - now).max(0.0) + elapsed * caution.overrun;
        let left = (self.ceiling - self.line).max(0.0);
        let rate = (left / horizon.max(DELAY_FIRST)).max(caution.rate_min);
        self.line += rate * (now - self.sampled);
        self.sampled = now;
        if self.delayed_until.is_some_and(|it| now < it) || used <= self.line {
            return None;
        }
        let needed = (used - self.line) / rate;
        let longest = self.delayed_until.map_or(DELAY_FIRST, |_| {
            let average = self.average.get_or_insert(needed);
            *average += (needed - *average) * BURST_WEIGHT;
            average.clamp(DELAY_SHORT, self.delay_max)
        });
        let delay = needed.min(longest);
        // The excess that this delay does not cover is taken from the budget, and lowers the rate.
        self.line = used - rate * delay;
        self.delayed_until = Some(now + delay);
        Some(Duration::from_secs_f64(delay))
    }

    /// Releases more of the budget at once, for a replica that lags instead of taking the delay that was just returned.
    pub(super) fn advance(&mut self) {
        self.line += (self.ceiling - self.line).max(0.0) * LAG_SHARE;
        (self.delayed_until, self.average) = (None, None);
    }

    /// For how long the work has been paced.
    pub(super) fn elapsed(&self) -> Duration {
        Duration::from_secs_f64(self.sampled - self.began)
    }

    /// The bytes that may be used before the next delay.
    #[expect(
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        reason = "the conversion saturates"
    )]
    pub(super) fn allowance(&self, used: u64) -> u64 {
        (self.line as u64).saturating_sub(used)
    }
}
