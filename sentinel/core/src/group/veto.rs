//! In managed mode, delays the failover of an unresponsive master while there are signs that it is still running.
//!
//! A server does not reply while it forks, runs a slow script or is being swapped in. Dukes may also be partitioned
//! from a master that still serves its clients. Replacing such a master costs more than waiting, because clients lose
//! their connections and their latest writes. Each such sign is a *veto*. Every veto has a time limit, because a stall
//! cannot be told from a hang. In the table, down-after is `down-after-milliseconds`, and the ceiling is
//! [`Patience::ceiling`], the limit for a master that keeps showing signs of work.
//!
//! | Veto | Observation | The master counts as down |
//! |---|---|---|
//! | None | | After down-after, or [somewhat sooner](super::latency) |
//! | `host-answers` | Its host accepts connections for it or its agent | Later by twice down-after, at most by two seconds |
//! | `busy` | It reports a running script, or its agent reports CPU use | Down-after from the last sign, up to the ceiling |
//! | `streams-advance` | All its replicas keep receiving data | As for `busy` |

use std::time::Duration;

use crate::time::Time;

/// The most that is added to down-after for a master whose host accepts connections.
const STALL_MAX: Duration = Duration::from_secs(2);
/// How often a silent master's host and replicas are probed within its timeout.
const HOST_PROBES: u32 = 4;

/// Why a silent master does not count as down yet.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Veto {
    HostAnswers,
    Busy,
    StreamsAdvance,
}

impl Veto {
    /// The suffix of the `+veto` event.
    pub(crate) fn remark(self) -> &'static str {
        match self {
            Self::HostAnswers => "#host-answers",
            Self::Busy => "#busy",
            Self::StreamsAdvance => "#streams-advance",
        }
    }
}

/// How long a master may be silent.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Patience {
    /// The limit without a veto.
    pub(crate) down_after: Duration,
    /// The limit for a master that keeps showing signs of work.
    pub(crate) ceiling: Duration,
}

/// What has been observed of a master since it last responded.
#[derive(Debug, Default)]
pub(crate) struct Vetoes {
    /// When its host and replicas were last probed.
    probed: Option<Time>,
    host_answers: bool,
    host_refuses: bool,
    /// How far into its silence it is known to have been working, and the evidence for that.
    worked: Option<(Duration, Veto)>,
    is_told: bool,
}

impl Vetoes {
    /// Forgets all observations, because the master has responded or been replaced.
    pub(crate) fn reset(&mut self) {
        *self = Self::default();
    }

    /// When to send the next probe for a master that has been silent `since` that time.
    pub(crate) fn next_host_probe(&self, since: Time, timeout: Duration) -> Time {
        let period = timeout.checked_div(HOST_PROBES).unwrap_or(timeout);
        let last = self.probed.map_or(since, |at| at.max(since));
        last.after(period.max(Duration::from_millis(1)))
    }

    /// Records that the host and the replicas are probed now.
    pub(crate) fn probe_host(&mut self, now: Time) {
        self.probed = Some(now);
    }

    /// Whether they have been probed during this silence.
    pub(crate) fn is_probed(&self) -> bool {
        self.probed.is_some()
    }

    /// Whether the host has been probed during this silence, and has refused no connection.
    pub(crate) fn is_knock_unheard(&self) -> bool {
        self.is_probed() && !self.host_refuses
    }

    /// Records that the host refused a probe's connection.
    pub(crate) fn note_refusal(&mut self) {
        self.host_refuses = true;
    }

    /// Whether the host has accepted a probe's connection.
    pub(crate) fn has_host_answered(&self) -> bool {
        self.host_answers
    }

    /// Whether there is any sign that the master is running.
    pub(crate) fn is_any(&self) -> bool {
        self.host_answers || self.worked.is_some()
    }

    /// Records that the host accepted a connection or, if `counts` is false, that this is no longer evidence.
    pub(crate) fn note_host(&mut self, counts: bool) {
        self.host_answers = counts;
    }

    /// Records that the master was still working after `silence`.
    pub(crate) fn note_work(&mut self, silence: Duration, how: Veto) {
        if self.worked.is_none_or(|(known, _)| known < silence) {
            self.worked = Some((silence, how));
        }
    }

    /// How long a connection to the master may be silent before it is replaced.
    ///
    /// A stalled server replies on the old connection first, and may by then have too many clients to accept a new one.
    /// If its replicas still receive data, the connection itself is at fault and is replaced sooner.
    pub(crate) fn link_patience(&self, patience: Patience) -> Duration {
        let down_after = patience.down_after;
        let half = down_after.checked_div(2).unwrap_or_default();
        // Replicas keep reading for a moment after the master has stopped.
        if matches!(self.worked, Some((silence, Veto::StreamsAdvance)) if silence >= half) {
            return down_after;
        }
        let (span, _) = self.allowance(patience);
        span.saturating_sub(half).max(down_after)
    }

    /// How long the master may be silent, and the veto that extends this beyond down-after, if any.
    pub(crate) fn allowance(&self, patience: Patience) -> (Duration, Option<Veto>) {
        let Patience {
            down_after,
            ceiling,
        } = patience;
        let stall = down_after.saturating_add(down_after.saturating_mul(2).min(STALL_MAX));
        let host = self.host_answers.then_some((stall, Veto::HostAnswers));
        let work = self.worked.map(|(silence, how)| {
            let span = silence.saturating_add(down_after);
            (span.min(ceiling.max(stall)), how)
        });
        let longest = host.into_iter().chain(work).max_by_key(|(span, _)| *span);
        let longest = longest.filter(|(span, _)| *span > down_after);
        longest.map_or((down_after, None), |(span, veto)| (span, Some(veto)))
    }

    /// The veto to publish once `silence` exceeds down-after. It is returned only once per silence.
    pub(crate) fn news(&mut self, silence: Duration, patience: Patience) -> Option<Veto> {
        let (_, veto) = self.allowance(patience);
        let veto = veto.filter(|_| !self.is_told && silence > patience.down_after);
        self.is_told |= veto.is_some();
        veto
    }
}

/// The latest time after which every replica has received data from the master, given that time for each replica.
///
/// A majority is not enough. Unless all replicas follow the master, its agent pauses client writes, and only heartbeats
/// flow.
pub(crate) fn streamed(replicas: impl Iterator<Item = Option<Time>>) -> Option<Time> {
    replicas.min()?
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(millis: u64) -> Time {
        Time::from_millis(millis)
    }

    fn allowed(vetoes: &Vetoes, down_after: u64) -> (u128, Option<Veto>) {
        let patience = Patience {
            down_after: Duration::from_millis(down_after),
            ceiling: Duration::from_secs(10),
        };
        let (span, veto) = vetoes.allowance(patience);
        (span.as_millis(), veto)
    }

    #[test]
    fn a_host_that_answers_earns_its_master_two_seconds_at_most() {
        let mut vetoes = Vetoes::default();
        assert_eq!(allowed(&vetoes, 1_000), (1_000, None));
        vetoes.note_host(true);
        for (down_after, span) in [(200, 600), (1_000, 3_000), (30_000, 32_000)] {
            let host = Some(Veto::HostAnswers);
            assert_eq!(allowed(&vetoes, down_after), (span, host));
        }
    }

    #[test]
    fn silence_counts_from_the_last_work_and_ends_at_the_ceiling() {
        let (mut vetoes, streams) = (Vetoes::default(), Some(Veto::StreamsAdvance));
        vetoes.note_work(Duration::ZERO, Veto::StreamsAdvance);
        assert_eq!(allowed(&vetoes, 1_000), (1_000, None), "that was before");
        vetoes.note_work(Duration::from_millis(500), Veto::StreamsAdvance);
        vetoes.note_work(Duration::from_millis(400), Veto::Busy);
        assert_eq!(allowed(&vetoes, 1_000), (1_500, streams));
        vetoes.note_work(Duration::from_mins(1), Veto::StreamsAdvance);
        assert_eq!(allowed(&vetoes, 1_000), (10_000, streams));
        assert_eq!(allowed(&vetoes, 30_000), (32_000, streams));
    }

    #[test]
    fn it_takes_all_replicas_to_speak_for_a_master() {
        let of = |moments: &[Option<u64>]| streamed(moments.iter().map(|one| one.map(at)));
        assert_eq!(of(&[]), None);
        assert_eq!(of(&[Some(7)]), Some(at(7)));
        assert_eq!(of(&[Some(7), None]), None);
        assert_eq!(of(&[Some(7), Some(3)]), Some(at(3)));
        assert_eq!(of(&[None, Some(3), Some(7)]), None);
    }
}
