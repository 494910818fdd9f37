//! What speaks for a master that is silent, and for how much longer it is waited for because of that.
//!
//! Silence is no death. A server answers nobody while it forks, runs a slow script or is swapped in, and Dukes may be cut off from
//! one that serves everybody else. To replace such a master costs more than to wait for it: clients lose their connections, and
//! what it took last. Every veto has a bound, because nobody can tell a stall from a hang.
//!
//! | veto | what was seen | the master is down |
//! |---|---|---|
//! | none | | after down-after, or [somewhat sooner](super::latency) |
//! | `host-answers` | its host takes connections for it, or for its agent | twice down-after later, two seconds at most |
//! | `busy` | it says that a script is running, or its agent that it is computing | down-after behind the last time, and at the ceiling |
//! | `streams-advance` | all its replicas get more and more from it | the same |

use std::time::Duration;

use crate::time::Time;

/// The most that is added to down-after for a master whose host answers.
const STALL_MAX: Duration = Duration::from_secs(2);
/// So often within its time-out a silent master's host and replicas are asked.
const HOST_PROBES: u32 = 4;

/// Why a silent master is not found down yet.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Veto {
    HostAnswers,
    Busy,
    StreamsAdvance,
}

impl Veto {
    /// What the event `+veto` says of it.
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
    /// If nothing speaks for it.
    pub(crate) down_after: Duration,
    /// If it is seen to work all the time.
    pub(crate) ceiling: Duration,
}

/// What was found out about a master since its last sign of life.
#[derive(Debug, Default)]
pub(crate) struct Vetoes {
    /// When its host and replicas were last asked.
    probed: Option<Time>,
    host_answers: bool,
    host_refuses: bool,
    /// How far into its silence it is known to have worked, and how that is known.
    worked: Option<(Duration, Veto)>,
    is_told: bool,
}

impl Vetoes {
    /// It showed life, or is master no more.
    pub(crate) fn reset(&mut self) {
        *self = Self::default();
    }

    /// When to ask next about a master that has been silent `since` then.
    pub(crate) fn next_host_probe(&self, since: Time, timeout: Duration) -> Time {
        let period = timeout.checked_div(HOST_PROBES).unwrap_or(timeout);
        let last = self.probed.map_or(since, |at| at.max(since));
        last.after(period.max(Duration::from_millis(1)))
    }

    /// Its host and replicas are asked now.
    pub(crate) fn probe_host(&mut self, now: Time) {
        self.probed = Some(now);
    }

    /// Whether they were asked in this silence.
    pub(crate) fn is_probed(&self) -> bool {
        self.probed.is_some()
    }

    /// Whether its host was knocked at before in this silence, and has refused nothing.
    pub(crate) fn is_knock_unheard(&self) -> bool {
        self.is_probed() && !self.host_refuses
    }

    /// Its host said that nobody listens where it was knocked at.
    pub(crate) fn note_refusal(&mut self) {
        self.host_refuses = true;
    }

    /// Whether its host took a connection for it.
    pub(crate) fn has_host_answered(&self) -> bool {
        self.host_answers
    }

    /// Whether anything has spoken for it.
    pub(crate) fn is_any(&self) -> bool {
        self.host_answers || self.worked.is_some()
    }

    /// Its host took a connection for it; or, if not `counts`, that tells nothing any more.
    pub(crate) fn note_host(&mut self, counts: bool) {
        self.host_answers = counts;
    }

    /// It was still at work when it had been silent for so long.
    pub(crate) fn note_work(&mut self, silence: Duration, how: Veto) {
        if self.worked.is_none_or(|(known, _)| known < silence) {
            self.worked = Some((silence, how));
        }
    }

    /// How long a connection to it may be silent before a new one is tried.
    ///
    /// One that stands still answers on the old connection first, and may be too full by then to let a new one in. Where its
    /// streams advance it is the connection that is at fault.
    pub(crate) fn link_patience(&self, patience: Patience) -> Duration {
        let down_after = patience.down_after;
        let half = down_after.checked_div(2).unwrap_or_default();
        // Replicas are still reading for a moment when it has stopped.
        if matches!(self.worked, Some((silence, Veto::StreamsAdvance)) if silence >= half) {
            return down_after;
        }
        let (span, _) = self.allowance(patience);
        span.saturating_sub(half).max(down_after)
    }

    /// How long its silence may last, and why longer than down-after.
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

    /// The veto by which the master is waited for, once its `silence` has outlasted down-after; only the first time.
    pub(crate) fn news(&mut self, silence: Duration, patience: Patience) -> Option<Veto> {
        let (_, veto) = self.allowance(patience);
        let veto = veto.filter(|_| !self.is_told && silence > patience.down_after);
        self.is_told |= veto.is_some();
        veto
    }
}

/// The last moment after which every replica has got something from the master, by that of each.
///
/// A majority is not enough: unless all follow it the master's agent holds clients' writes, and only heartbeats flow.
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
