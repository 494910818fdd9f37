//! Enforces the gate's safety rule: while the gate holds replies, only the ledger under which a reply was read releases it, and
//! only by a replication offset that was requested from the server after the reply was read. A state machine without I/O or a
//! clock.
//!
//! A reply therefore gets the ticket (the number) of the next `INFO` request, never of the one in flight. A transition that drops
//! or replaces the [ledger](crate::gate::ledger) returns [`Signal::Abort`], so a later ledger cannot release the replies that
//! remain. A timeout holds back clients' requests or closes their connections, but releases nothing.

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Duration;

use tokio::time::Instant;

use super::session::Signal;
use crate::gate::config::Config;
use crate::gate::ledger::{Authorisation, Ledger, Ticket};
use crate::gate::sample::{Id, Sample};
use crate::status::gate::Mode;

/// How long a reply may wait before the gate stops passing requests. Each further request could pop a job that no client receives.
const STALL: Duration = Duration::from_millis(100);
/// A stall is logged once it has lasted this long.
const LOGGED_STALL: Duration = Duration::from_secs(1);
/// How long the replicas get to confirm the last replies of a server that is dead or replaced.
const LAST_CONFIRMATION: Duration = Duration::from_millis(50);
/// The confirmation time for a demoted server, whose connections the Dukes have closed.
const DEMOTION: Duration = Duration::from_secs(1);
/// How often an idle gate samples its server.
const IDLE_PERIOD: Duration = Duration::from_secs(1);

/// Why a session is about to end.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum End {
    Demoted,
    /// The server is dead, or has not noticed that it was replaced.
    Lost,
}

/// What a transition means for the session that was current before it.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
#[must_use]
pub(super) struct Effects {
    /// Replies up to this ticket may leave.
    pub(super) released: Option<Ticket>,
    /// How long the oldest newly confirmed reply waited.
    pub(super) held_for: Option<Duration>,
    /// Applies after the release. `Abort` also replaces the session.
    pub(super) signal: Signal,
    /// Whether replies were left unconfirmed.
    pub(super) is_waiting: bool,
}

/// What the gate reports about its replies.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) struct Progress {
    /// When the oldest unconfirmed reply was read, if it is overdue.
    pub(super) overdue: Option<Instant>,
    /// Whether a reply or the local server's answer is overdue.
    pub(super) is_stalled: bool,
    /// The confirmation count in use, while the server is a master that the Dukes have authorised.
    pub(super) confirmations: Option<usize>,
    /// The change to log since the last report.
    pub(super) long_stall: Option<LongStall>,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum LongStall {
    Began,
    Ended,
}

#[derive(Debug)]
pub(super) struct State {
    ledger: Option<Ledger>,
    /// Set only while there is a ledger.
    end: Option<(End, Instant)>,
    authorisation: Option<Authorisation>,
    holds: bool,
    next: Ticket,
    /// The ticket of the latest sample.
    sampled: Ticket,
    /// When the first reply with the `next` ticket was read.
    unasked_since: Option<Instant>,
    /// When the first reply was read whose `INFO` request has no answer yet.
    unanswered_since: Option<Instant>,
    /// When the request that is in flight was sent, or else the last one.
    asked: Instant,
    early_barriers: u64,
    was_written: bool,
    is_stall_logged: bool,
}

impl State {
    pub(super) const fn new(now: Instant) -> Self {
        Self {
            ledger: None,
            end: None,
            authorisation: None,
            holds: true,
            next: 1,
            sampled: 0,
            unasked_since: None,
            unanswered_since: None,
            asked: now,
            early_barriers: 0,
            was_written: false,
            is_stall_logged: false,
        }
    }

    pub(super) fn members(&self) -> BTreeSet<IpAddr> {
        self.authorisation
            .iter()
            .flat_map(|it| &it.members)
            .copied()
            .collect()
    }

    /// Whether the session takes new connections.
    pub(super) const fn is_open(&self) -> bool {
        self.end.is_none() && self.ledger.is_some()
    }

    pub(super) const fn next_ticket(&self) -> Ticket {
        self.next
    }

    /// Counts the barriers that probably follow a write, for which the members are asked along with the server.
    pub(super) const fn early_barriers(&self) -> u64 {
        self.early_barriers
    }

    /// Whether a newer sample of this member could release a reply.
    pub(super) fn awaits(&self, host: IpAddr) -> bool {
        self.holds && self.ledger.as_ref().is_some_and(|it| it.awaits(host))
    }

    /// Whether the other members confirmed without this one's last answer.
    pub(super) fn is_spare(&self, host: IpAddr) -> bool {
        let both = self.ledger.as_ref().zip(self.authorisation.as_ref());
        both.is_some_and(|(ledger, authorisation)| ledger.is_outrun(host, authorisation))
    }

    /// The ticket for reply bytes that were just read, and whether to request a sample.
    ///
    /// This runs for every reply, so it evaluates `now` only for the first one with each ticket.
    pub(super) fn ticket(&mut self, now: impl FnOnce() -> Instant) -> (Ticket, bool) {
        if !self.holds {
            return (0, false);
        }
        let is_first = self.unasked_since.is_none();
        if is_first {
            self.unasked_since = Some(now());
        }
        (self.next, is_first)
    }

    /// A request is about to go to the local server. Returns its ticket, and whether to ask the members as well.
    pub(super) fn begin_barrier(&mut self, now: Instant) -> (Ticket, bool) {
        let unasked = self.unasked_since.take();
        self.unanswered_since = self.unanswered_since.or(unasked);
        self.asked = now;
        let is_early = unasked.is_some() && self.was_written;
        self.early_barriers += u64::from(is_early);
        (self.take_ticket(), is_early)
    }

    /// Takes the local server's answer.
    pub(super) fn observe(
        &mut self,
        ticket: Ticket,
        sample: Sample,
        same_link: bool,
        now: Instant,
    ) -> Effects {
        let replies = self.unanswered_since.take().map(|since| (ticket, since));
        self.sampled = ticket;
        let current = self.ledger.as_mut();
        let Some(ledger) = current.filter(|it| it.is_continued_by(&sample, same_link)) else {
            let effects = self.abort();
            self.ledger = Some(Ledger::new(sample));
            return effects;
        };
        self.was_written = sample.is_master && sample.offset > ledger.last().offset;
        ledger.observe(sample, replies);
        if ledger.is_demoted() {
            self.end_by(End::Demoted, now + DEMOTION);
        } else {
            self.end = None;
        }
        self.settle(now)
    }

    /// Takes a member's answer. Also returns whether it differs from the one before.
    pub(super) fn hear(&mut self, host: IpAddr, sample: Sample, now: Instant) -> (Effects, bool) {
        let is_new = self.ledger.as_mut().is_some_and(|it| it.hear(host, sample));
        (self.settle(now), is_new)
    }

    /// The server is dead or exiting.
    pub(super) fn lose_server(&mut self, now: Instant) -> Effects {
        if self.ledger.is_some() {
            self.end_by(End::Lost, now + LAST_CONFIRMATION);
        }
        self.settle(now)
    }

    /// Applies a new configuration and authorisation. The server `is_replaced` if it still acts as master while the Dukes name
    /// another.
    pub(super) fn configure(
        &mut self,
        config: &Config,
        authorisation: Option<Authorisation>,
        is_replaced: bool,
        now: Instant,
    ) -> Effects {
        self.authorisation = authorisation.map(|authorisation| Authorisation {
            confirmations: match authorisation.confirmations {
                0 => config.confirmations,
                count => count,
            },
            ..authorisation
        });
        self.holds = config.mode != Mode::Passing;
        // Using up the ticket keeps later replies unreleased if the gate holds again.
        let passed = (!self.holds).then(|| self.take_ticket());
        let mut effects = if is_replaced {
            self.abort()
        } else {
            self.settle(now)
        };
        effects.released = effects.released.max(passed);
        effects
    }

    /// Checks the deadlines. Also returns whether to request a sample.
    pub(super) fn tick(&mut self, now: Instant) -> (Effects, bool) {
        let effects = self.settle(now);
        // Without samples, a stalled gate would never see its server's demotion.
        let needs_sample = effects.is_waiting || now - self.asked >= IDLE_PERIOD;
        (effects, needs_sample)
    }

    /// `master_id` is the server's replication ID, while it is master.
    pub(super) fn progress(&mut self, master_id: Option<Id>, now: Instant) -> Progress {
        let overdue = self.waiting_since().filter(|since| now - *since > STALL);
        let is_answered = self.sampled + 1 >= self.next;
        let is_long = overdue.is_some_and(|since| now - since > LOGGED_STALL);
        let was_logged = std::mem::replace(&mut self.is_stall_logged, is_long);
        let authorisation = self
            .authorisation
            .as_ref()
            .filter(|it| Some(it.term) == master_id);
        Progress {
            overdue,
            is_stalled: overdue.is_some() || (!is_answered && now - self.asked > STALL),
            confirmations: authorisation.map(|it| it.confirmations),
            long_stall: match (was_logged, is_long) {
                (false, true) => Some(LongStall::Began),
                (true, false) => Some(LongStall::Ended),
                _ => None,
            },
        }
    }

    const fn take_ticket(&mut self) -> Ticket {
        let ticket = self.next;
        self.next += 1;
        ticket
    }

    fn end_by(&mut self, end: End, deadline: Instant) {
        let earlier = self.end.map_or(deadline, |(_, at)| at.min(deadline));
        self.end = Some((end, earlier));
    }

    fn abort(&mut self) -> Effects {
        (self.ledger, self.end) = (None, None);
        Effects {
            signal: Signal::Abort,
            ..Effects::default()
        }
    }

    /// Releases what is confirmed, and decides whether the session continues.
    fn settle(&mut self, now: Instant) -> Effects {
        let authorisation = self.authorisation.as_ref();
        let confirmed = self
            .ledger
            .as_mut()
            .and_then(|it| it.release(authorisation));
        let waiting_since = self.waiting_since();
        let signal = match self.end {
            Some((end, deadline))
                if now >= deadline || (end, waiting_since) == (End::Lost, None) =>
            {
                self.abort().signal
            }
            None if waiting_since.is_none_or(|since| now - since <= STALL) => Signal::Flow,
            Some(_) | None => Signal::Stop,
        };
        Effects {
            released: confirmed.map(|(ticket, _)| ticket),
            held_for: confirmed.map(|(_, since)| now - since),
            signal,
            is_waiting: waiting_since.is_some(),
        }
    }

    fn waiting_since(&self) -> Option<Instant> {
        self.ledger.as_ref()?.waiting_since().filter(|_| self.holds)
    }
}
