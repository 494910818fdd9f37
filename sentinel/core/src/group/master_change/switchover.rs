//! Moves the master role from a running server to a replica without losing an acknowledged write, provided that the
//! master responds and can pause writes.
//!
//! ```text
//!                target keeps up      target has all      old master is demoted
//!   CatchingUp ────────────────▶ Holding ────────▶ Demoting ────────▶ Draining ──▶ promote the target
//!       ▲   │                     │   │ master fails   │ refused         │ target lacks writes
//!       │   │ not in time         │   │                ▼                 ▼
//!       │   └──▶ abandon ◀────────│───┴─────────── abandon          promote the old master again
//!       └──── Resting ◀───────────┘ too slow
//! ```
//!
//! 1. While writes continue, the target must reach the master's current offset within half the length of a pause. A
//!    lagging target is thus waited for without blocking clients.
//! 2. The master pauses writes (`CLIENT PAUSE … WRITE`, since Redis 6.2) and reports its offset. Replication continues,
//!    so the target has the last write a moment later. The leader asks the target directly, because a replica reports
//!    its offset to the master only once a second.
//! 3. While the pause is certain to be active, the master is made a replica of an unused address and disconnects its
//!    clients. From then on it accepts no write, even if the leader fails. It reports its final offset.
//! 4. If the target has reached that offset, it is promoted. If not, or if the promotion fails, the old master is
//!    promoted again in the same epoch, and writes resume. Where that is [not safe](super::progress), a new election
//!    decides.
//!
//! Nothing needs undoing before step 3, because a pause expires by itself.
//!
//! If the [`Terms`] allow it, a master that cannot pause writes is demoted while they continue, and disconnects its
//! clients in the same transaction. The writes that it has acknowledged are then on their way to the target, but may
//! still be lost. The terms may also allow the target to be promoted when the master stops responding, as
//! `SENTINEL FAILOVER` does in Redis Sentinel. That too can lose the last writes.
//!
//! Managed and standalone mode share this module, which knows no addresses and sends nothing. The leader passes both
//! servers' `INFO` to [`Switchover::advance`], and carries out the result.

use std::time::Duration;

use super::{Cause, cut::Old};
use crate::{
    group::{
        ballot::LAPSE,
        choice::{GroupView, Terms},
    },
    info::{Info, Role},
    mutation::Mutant,
    time::Time,
};

/// How often the target's offset is polled.
pub(crate) const POLL: Duration = Duration::from_millis(3);
/// The minimum pause before the demotion in a coordinated switchover. It lets the replies to the last writes leave
/// before the connections are closed.
const STANDSTILL: Duration = Duration::from_millis(30);
/// How long writes continue between two attempts to pause.
const REST: Duration = Duration::from_millis(500);
/// How long the master may take to confirm its demotion.
const DEMOTION_PATIENCE: Duration = Duration::from_millis(500);
/// How long the target may take to read what the old master sent before it was demoted.
const DRAIN_PATIENCE: Duration = Duration::from_millis(100);

/// The leader's next action.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Next {
    /// Wait for a reply or for [`Switchover::deadline`].
    Wait,
    /// Request a fresh offset from the master.
    AskMaster,
    /// Request the target's offset now, ahead of the next poll.
    AskTarget,
    /// Pause writes on the master for this long, and then request its offset.
    Hold(Duration),
    /// End the pause.
    Release,
    /// Demote the master, and then request its `INFO`.
    Demote {
        /// Writes are paused.
        held: bool,
        /// An earlier attempt's pause may still be active, and must be ended in the same transaction.
        unpause: bool,
    },
    /// Promote the target.
    Promote,
    /// Promote the old master again.
    GiveBack,
    /// Give up without changing any role, for this reason.
    Abandon(Why),
}

/// Why a switchover is abandoned.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Why {
    /// The master does not respond, is no longer a master, or does not pause writes.
    Master,
    /// The target lags, is unreachable, or is no longer eligible.
    Target,
    /// This Duke has stalled, or another one was elected.
    Lapse,
}

/// The fresh `INFO` of the master and the target, where there is any.
#[derive(Clone, Copy, Debug)]
pub(super) struct Pair<'a> {
    pub(super) master: Option<&'a Info>,
    /// Whether the master counts as down.
    pub(super) master_down: bool,
    pub(super) target: Option<&'a Info>,
    /// A deliberate fault for the simulator: ignore whether the pause is still active.
    pub(super) careless: bool,
}

impl<'a> Pair<'a> {
    pub(super) fn of<N: Ord>(group: &GroupView<'a, N>, master: &N, target: &N) -> Self {
        Self {
            master: group.fresh(master),
            master_down: group.nodes.get(master).is_none_or(|said| said.is_down),
            target: group.fresh(target),
            careless: group.broken.is(Mutant::DemoteLate),
        }
    }

    /// Whether the target is connected to the master and has reached offset `end`.
    fn keeps_up(self, end: u64) -> bool {
        self.target
            .is_some_and(|target| target.role.is_in_touch() && has(target, self.master, end))
    }
}

/// The stage of a switchover.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Step {
    /// Writes continue. `mark` is the master's offset at `since`, once that is known.
    CatchingUp { since: Time, mark: Option<u64> },
    /// The pause was requested at `sent`. `end` is the master's offset during it, once that is known.
    Holding { sent: Time, end: Option<u64> },
    /// Writes continue for a while before the next attempt.
    Resting { until: Time },
    /// The demotion has been sent. The target had reached `end` before that.
    Demoting { end: u64, held: bool, until: Time },
    /// The master is demoted, and `end` is its final offset.
    Draining { end: u64, held: bool, until: Time },
}

/// The leader's state during a switchover.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(super) struct Switchover {
    /// The length of one pause. `None` if the master cannot pause writes.
    hold: Option<Duration>,
    /// Whether the switchover is coordinated, so that the pause lasts at least [`STANDSTILL`].
    strict: bool,
    /// Whether the switchover fails if writes cannot be paused.
    holds: bool,
    /// Whether the target is promoted even if the master does not respond.
    insists: bool,
    /// The deadline for the target to catch up.
    limit: Time,
    /// The run IDs of the master and the target.
    processes: [String; 2],
    step: Step,
}

impl Switchover {
    /// Starts a switchover. The caller must then request fresh `INFO` from the master.
    pub(super) fn begin(
        now: Time,
        cause: Cause,
        terms: Terms,
        [master, target]: [&Info; 2],
    ) -> Self {
        let strict = cause == Cause::Coordination;
        Self {
            hold: Some(terms.hold).filter(|_| master.hands_over),
            strict,
            holds: strict || terms.holds,
            insists: terms.insists && !strict,
            limit: now.after(terms.catch_up),
            processes: [master.run_id.clone(), target.run_id.clone()],
            step: Step::CatchingUp {
                since: now,
                mark: None,
            },
        }
    }

    /// Whether the demotion has been sent.
    pub(super) fn has_demoted(&self) -> bool {
        matches!(self.step, Step::Demoting { .. } | Step::Draining { .. })
    }

    /// Describes the old master, which is `at`, if its demotion has been sent.
    pub(super) fn made_way<T>(&self, at: T) -> Option<Old<T>> {
        self.has_demoted().then(|| Old {
            at,
            process: self.processes[0].clone(),
        })
    }

    /// Whether writes may be paused on the master.
    pub(super) fn may_hold(&self) -> bool {
        match self.step {
            Step::Holding { .. } => true,
            Step::Demoting { held, .. } | Step::Draining { held, .. } => held,
            Step::CatchingUp { .. } | Step::Resting { .. } => false,
        }
    }

    /// Redis Sentinel's name for the stage, as in `failover-state`.
    pub(super) fn word(&self) -> &'static str {
        match self.step {
            Step::CatchingUp { .. } | Step::Resting { .. } => "select_slave",
            Step::Holding { .. } | Step::Demoting { .. } | Step::Draining { .. } => {
                "send_slaveof_noone"
            }
        }
    }

    /// When the current stage times out.
    pub(super) fn deadline(&self) -> Time {
        match self.step {
            Step::CatchingUp { .. } => self.limit,
            Step::Holding { sent, .. } => sent.after(self.half()),
            Step::Resting { until }
            | Step::Demoting { until, .. }
            | Step::Draining { until, .. } => until,
        }
    }

    /// Half of a pause, in which the target must catch up. The other half is a margin for the demotion to arrive before
    /// the pause expires.
    fn half(&self) -> Duration {
        let hold = self.hold.unwrap_or_default();
        hold.checked_div(2).unwrap_or_default()
    }

    /// Advances as far as possible, and returns the next action. Call it again after carrying that out.
    pub(super) fn advance(&mut self, now: Time, pair: Pair<'_>) -> Next {
        if now.since(self.deadline()) > LAPSE && !pair.careless {
            self.forget_old_pause(now);
            return Next::Abandon(Why::Lapse);
        }
        if !self.has_demoted() && self.is_target_unfit(pair) {
            return Next::Abandon(Why::Target);
        }
        match self.step {
            Step::CatchingUp { since, mark } => self.catch_up(now, pair, since, mark),
            Step::Holding { sent, end } => self.wait_held(now, pair, sent, end),
            Step::Resting { .. } if pair.master_down => self.without_master(),
            Step::Resting { until } if now >= until => {
                self.step = Step::CatchingUp {
                    since: now,
                    mark: None,
                };
                Next::AskMaster
            }
            Step::Resting { .. } => Next::Wait,
            Step::Demoting { end, held, until } => self.wait_demoted(now, pair, (end, held, until)),
            Step::Draining { end, until, .. } => self.drain(now, pair, end, until),
        }
    }

    /// Forgets a pause that has expired, so that it is not ended explicitly. Any pause by now belongs to another leader
    /// or to the master's agent.
    fn forget_old_pause(&mut self, now: Time) {
        let span = self.hold.unwrap_or_default();
        // The last pause was requested no later than the start of this stage.
        let lasts = |until: Time, patience| now.after(patience).since(until) <= span;
        match &mut self.step {
            Step::Holding { sent, .. } if now.since(*sent) > span => {
                self.step = Step::Resting { until: now };
            }
            Step::Demoting { held, until, .. } => *held &= lasts(*until, DEMOTION_PATIENCE),
            Step::Draining { held, until, .. } => *held &= lasts(*until, DRAIN_PATIENCE),
            Step::CatchingUp { .. } | Step::Holding { .. } | Step::Resting { .. } => {}
        }
    }

    fn catch_up(&mut self, now: Time, pair: Pair<'_>, since: Time, mark: Option<u64>) -> Next {
        if pair.master_down {
            return self.without_master();
        }
        if now >= self.limit {
            let silent = mark.is_none() && pair.master.is_none();
            let why = if silent { Why::Master } else { Why::Target };
            return self.exhausted(now, why);
        }
        let mark = match (mark, pair.master) {
            (Some(mark), _) => mark,
            (None, Some(master)) if !self.is_master(master) => return Next::Abandon(Why::Master),
            (None, Some(master)) => {
                self.step = Step::CatchingUp {
                    since: now,
                    mark: Some(master.offset),
                };
                return self.catch_up(now, pair, now, Some(master.offset));
            }
            (None, None) => return Next::Wait,
        };
        if !pair.keeps_up(mark) {
            return Next::Wait;
        }
        match self.hold {
            None if self.holds => Next::Abandon(Why::Master),
            None => self.demote(now, mark, false),
            Some(span) if now.since(since) <= self.half() => {
                self.step = Step::Holding {
                    sent: now,
                    end: None,
                };
                Next::Hold(span)
            }
            Some(_) => {
                self.step = Step::CatchingUp {
                    since: now,
                    mark: None,
                };
                Next::AskMaster
            }
        }
    }

    fn wait_held(&mut self, now: Time, pair: Pair<'_>, sent: Time, end: Option<u64>) -> Next {
        if pair.master_down {
            return self.without_master();
        }
        if pair.master.is_some_and(|master| !self.is_master(master)) {
            return Next::Abandon(Why::Master);
        }
        let is_news = end.is_none() && pair.master.is_some();
        let end = end.or_else(|| pair.master.map(|master| master.offset));
        self.step = Step::Holding { sent, end };
        let in_time = now <= sent.after(self.half()) || pair.careless;
        let all_wait = !self.strict || now >= sent.after(STANDSTILL);
        if let Some(end) = end.filter(|end| in_time && all_wait && pair.keeps_up(*end)) {
            return self.demote(now, end, true);
        }
        if now < self.deadline() || pair.careless {
            // The last write has been sent to the target by now, but may not have been when the target was last
            // queried.
            return if is_news { Next::AskTarget } else { Next::Wait };
        }
        if end.is_none() || now.after(REST) >= self.limit {
            let why = if end.is_none() {
                Why::Master
            } else {
                Why::Target
            };
            return self.exhausted(now, why);
        }
        self.step = Step::Resting {
            until: now.after(REST),
        };
        Next::Release
    }

    fn wait_demoted(
        &mut self,
        now: Time,
        pair: Pair<'_>,
        (end, held, until): (u64, bool, Time),
    ) -> Next {
        match pair.master {
            // This `INFO` was requested after the demotion, so it shows the result.
            Some(master) if master.role.is_blank() && master.run_id == self.processes[0] => {
                let end = if pair.careless { end } else { master.offset };
                let until = now.after(DRAIN_PATIENCE);
                self.step = Step::Draining { end, held, until };
                self.drain(now, pair, end, until)
            }
            None if pair.master_down && self.insists => Next::Promote,
            None if now < until => Next::Wait,
            None if self.insists => Next::Promote,
            Some(_) | None => Next::Abandon(Why::Master),
        }
    }

    fn drain(&mut self, now: Time, pair: Pair<'_>, end: u64, until: Time) -> Next {
        let target = pair.target;
        if self.is_target_unfit(pair) {
            return Next::GiveBack;
        }
        if target.is_some_and(|target| has(target, pair.master, end)) {
            return Next::Promote;
        }
        // A replica whose link has closed has read everything that was sent.
        let drained = target.is_some_and(|target| !target.role.is_in_touch());
        match target {
            Some(target) if self.hold.is_none() && (drained || now >= until) => {
                let lacks = end.saturating_sub(target.offset);
                tracing::warn!(
                    lacks,
                    "the master could not pause writes: its last writes may be lost"
                );
                Next::Promote
            }
            Some(_) | None if now >= until => Next::GiveBack,
            Some(_) | None => Next::Wait,
        }
    }

    /// Handles the master's rejection of the pause with `error`.
    pub(super) fn refused_to_hold(
        &mut self,
        now: Time,
        error: &[u8],
        target: Option<&Info>,
    ) -> Next {
        if !matches!(self.step, Step::Holding { .. }) {
            return Next::Wait;
        }
        self.hold = None;
        // A running script will finish, and may have written more than the target can read in a switchover without a
        // pause.
        let is_passing = error.starts_with(b"BUSY") && !self.insists;
        if self.holds || is_passing {
            return Next::Abandon(Why::Master);
        }
        self.demote(now, target.map_or(0, |target| target.offset), false)
    }

    /// Records that the master rejected its demotion. No command is in flight any more, but writes may still be paused.
    pub(super) fn refused_to_yield(&mut self) {
        if let Step::Demoting { end, held, until } = self.step {
            self.step = if held {
                let end = Some(end);
                Step::Holding { sent: until, end }
            } else {
                Step::Resting { until }
            };
        }
    }

    /// The next action when the target cannot be reached.
    pub(super) fn target_lost(&self) -> Next {
        match self.step {
            Step::Draining { .. } => Next::GiveBack,
            // First find out whether the master has been demoted.
            Step::Demoting { .. } => Next::Wait,
            Step::CatchingUp { .. } | Step::Holding { .. } | Step::Resting { .. } => {
                Next::Abandon(Why::Target)
            }
        }
    }

    fn demote(&mut self, now: Time, end: u64, held: bool) -> Next {
        let until = now.after(DEMOTION_PATIENCE);
        self.step = Step::Demoting { end, held, until };
        Next::Demote {
            held,
            unpause: !held && self.hold.is_some(),
        }
    }

    /// Handles a timeout. A lagging target is never promoted by force, because the writes that it lacks would be lost.
    fn exhausted(&mut self, now: Time, why: Why) -> Next {
        if self.insists && why == Why::Master {
            self.demote(now, 0, false)
        } else {
            Next::Abandon(why)
        }
    }

    /// Handles a master that goes down before its demotion.
    fn without_master(&self) -> Next {
        if self.insists {
            tracing::warn!(
                "the master went down during the switchover: its last writes may be lost"
            );
            Next::Promote
        } else {
            Next::Abandon(Why::Master)
        }
    }

    fn is_master(&self, info: &Info) -> bool {
        info.role == Role::Master && info.run_id == self.processes[0]
    }

    /// Whether the target has restarted or has priority 0, which its agent sets when it is about to stop.
    fn is_target_unfit(&self, pair: Pair<'_>) -> bool {
        pair.target
            .is_some_and(|target| target.run_id != self.processes[1] || target.priority == 0)
    }
}

/// Whether `target` has synced up to offset `end`, and shares the master's replication history if that is known.
fn has(target: &Info, master: Option<&Info>, end: u64) -> bool {
    let same = master
        .is_none_or(|master| !master.lineage.is_known() || target.lineage.meets(&master.lineage));
    same && !target.unsynced && target.offset >= end
}

#[cfg(test)]
mod tests;
