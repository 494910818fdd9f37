//! The state machine that changes the master, in a failover or a requested switchover.
//!
//! ```text
//!            agreed down, own turn          majority
//!   Idle ───────────────────────▶ Candidate ────────▶ Selecting ──────▶ Promoting ──────▶ Following ──▶ Idle
//!    ▲ ▲   a request ──────────────────│──────────────▶ │  │ none eligible │ ▲ │ refused   (the master has changed;
//!    │ └───────── no majority, or the master is back ───┘  │               │ │ │ or silent  replicas are repointed)
//!    │                   requested, and the master is alive └▶ HandingOver ┘ │ │
//!    │                                                              │        └─┤ the old master is promoted again
//!    └──────────────────────────────────────────────────────────────┴──────────┘
//! ```
//!
//! A leader first queries the servers, so that it selects from current offsets. In a switchover, the master is demoted
//! before its replacement is promoted, and is promoted again if that fails, provided that this is [safe](progress).
//! Where replicas confirm writes, they are [set aside](crate::info::aside) while a failed master's replacement is
//! selected. A leader whose own process has stalled gives up, because another leader may have been elected meanwhile.
//!
//! Managed and standalone mode share this state machine, which sends nothing itself. Only standalone mode enters
//! `Following`. The caller carries out the steps from [`MasterChange::poll`] in order, and passes in the servers'
//! replies. `N` identifies a data server.

mod authorisation;
pub(crate) mod cut;
mod notice;
mod progress;
mod selection;
mod step;
mod switchover;
pub(crate) mod transaction;

use std::{
    collections::{BTreeSet, VecDeque},
    fmt::Debug,
    time::Duration,
};

pub(crate) use self::{
    authorisation::Authorisation,
    step::{Setback, Step},
    switchover::POLL,
};
use self::{
    cut::Old,
    notice::Notice,
    switchover::{Switchover, Why},
};
use crate::{group::choice::GroupView, time::Time};

/// The event that a leader publishes when it starts to select a server.
pub(crate) const SELECTS: &str = "+failover-state-select-slave";
/// How long servers may take to report their offsets in the first attempt.
pub(crate) const SELECTION_PATIENCE: Duration = Duration::from_millis(200);
/// How long an uncoordinated switchover waits for a lagging replica.
pub(crate) const ORDER_PATIENCE: Duration = Duration::from_secs(5);
/// How long a promotion may take after the old master has stepped down.
const HANDOVER_PATIENCE: Duration = Duration::from_millis(500);
/// How long the old master may take to connect to the new one, if that must happen before the switchover is announced.
/// Client writes wait meanwhile.
const PROOF_PATIENCE: Duration = Duration::from_millis(500);

/// Why the master is being replaced.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(crate) enum Cause {
    /// A quorum of Dukes considers it down.
    #[default]
    Outage,
    /// An authorised client requested it.
    Order,
    /// An authorised client requested a coordinated switchover, in which the master must pause writes so that none is
    /// lost.
    Coordination,
    /// The master is healthy, but an unfinished election has left replicas [set aside](crate::info::aside).
    Unfinished,
}

/// The progress of the promotion command.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Answer {
    /// The reply is outstanding.
    Awaited,
    /// The server accepted the command.
    Obeyed,
    /// The connection was lost before the reply. The server may or may not have run the command.
    Lost,
    /// The server accepted the command, and the old master must connect to it before the change is announced.
    Proving,
}

/// The stage of the master change on this Duke.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
enum State<N> {
    /// No change is in progress.
    #[default]
    Idle,
    Candidate(Candidacy),
    Selecting(Selection<N>),
    HandingOver(HandOver<N>),
    Promoting(Promotion<N>),
    /// The master has changed, and replicas are being repointed until this time.
    Following(Time),
}

/// This Duke is requesting votes. Even if elected, it does not lead until the notice to clients has ended.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) struct Candidacy {
    pub(crate) epoch: u64,
    /// The state sequence number that holds this Duke's vote for itself.
    pub(crate) own: u64,
    notice: Notice,
    until: Time,
}

/// This Duke leads, by election or on request, and waits for the servers' offsets. It also waits until the epoch is
/// durable, so that a slow disk cannot prolong a pause of writes.
#[derive(Clone, Debug, Eq, PartialEq)]
struct Selection<N> {
    epoch: u64,
    /// The state sequence number that holds the epoch.
    own: u64,
    /// Counts from 0. In every later round, the witnesses are [set aside](crate::info::aside) before they are queried.
    round: u32,
    asked: BTreeSet<N>,
    /// When the first round began.
    since: Time,
    until: Time,
}

impl<N> Selection<N> {
    /// Extends the wait for the servers' replies.
    fn extend(&mut self, until: Time) {
        self.until = until;
    }
}

/// A requested switchover from a running master to `target`.
#[derive(Clone, Debug, Eq, PartialEq)]
struct HandOver<N> {
    epoch: u64,
    master: N,
    target: N,
    plan: Switchover,
}

/// `target`, whose run ID was `process`, has been told to become master.
#[derive(Clone, Debug, Eq, PartialEq)]
struct Promotion<N> {
    epoch: u64,
    target: N,
    process: String,
    answer: Answer,
    /// The target rejected the command.
    is_refused: bool,
    until: Time,
    /// The master that stepped down. It is promoted again if this promotion fails.
    old: Option<Old<N>>,
}

impl<N> Promotion<N> {
    fn refused(&mut self) {
        self.is_refused = true;
    }

    /// Records that the target has accepted the command.
    fn obeyed(&mut self) {
        self.answer = Answer::Obeyed;
    }

    /// Records that the connection to the target was lost, with any outstanding reply.
    fn link_lost(&mut self) {
        if self.answer == Answer::Awaited {
            self.answer = Answer::Lost;
        }
    }

    /// Starts the wait for the old master to connect to the target.
    fn await_proof(&mut self, now: Time) {
        (self.answer, self.until) = (Answer::Proving, now.after(PROOF_PATIENCE));
    }
}

/// This Duke's part in a failover or switchover.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct MasterChange<N> {
    /// The cause of the current or last master change.
    cause: Cause,
    /// The target of a switchover, if the request named one.
    aim: Option<N>,
    pub(crate) authorisation: Authorisation<N>,
    /// How long servers may take to report their offsets.
    selection: Duration,
    state: State<N>,
    steps: VecDeque<Step<N>>,
    setbacks: Vec<Setback<N>>,
}

impl<N> Default for MasterChange<N> {
    fn default() -> Self {
        Self {
            cause: Cause::default(),
            aim: None,
            authorisation: Authorisation::Free,
            selection: SELECTION_PATIENCE,
            state: State::Idle,
            steps: VecDeque::new(),
            setbacks: Vec::new(),
        }
    }
}

impl<N: Copy + Debug + Ord> MasterChange<N> {
    /// Whether a master change is in progress.
    pub(crate) fn is_on(&self) -> bool {
        self.state != State::Idle
    }

    pub(crate) fn cause(&self) -> Cause {
        self.cause
    }

    /// Redis Sentinel's name for the state, as in `failover-state`.
    pub(crate) fn word(&self) -> &'static str {
        match &self.state {
            State::Idle => "none",
            State::Candidate(_) => "wait_start",
            State::Selecting(_) => "select_slave",
            State::HandingOver(it) => it.plan.word(),
            State::Promoting(it) if matches!(it.answer, Answer::Obeyed | Answer::Proving) => {
                "wait_promotion"
            }
            State::Promoting(_) => "send_slaveof_noone",
            State::Following(_) => "reconf_slaves",
        }
    }

    /// When the current stage times out.
    pub(crate) fn deadline(&self) -> Option<Time> {
        match &self.state {
            State::Idle => None,
            State::Candidate(it) => Some(it.notice.end().unwrap_or(it.until)),
            State::Selecting(it) => Some(it.until),
            State::HandingOver(it) => Some(it.plan.deadline()),
            State::Promoting(it) => Some(it.until),
            State::Following(until) => Some(*until),
        }
    }

    /// This Duke's current candidacy.
    pub(crate) fn candidacy(&self) -> Option<Candidacy> {
        if let State::Candidate(it) = &self.state {
            Some(*it)
        } else {
            None
        }
    }

    /// The epoch of the current attempt, until the master has changed.
    pub(crate) fn epoch(&self) -> Option<u64> {
        let stands = self.candidacy().map(|it| it.epoch);
        stands.or_else(|| self.leads().map(|(epoch, _)| epoch))
    }

    /// The epoch in which this Duke leads, and the server to promote once it has been selected.
    pub(crate) fn leads(&self) -> Option<(u64, Option<N>)> {
        match &self.state {
            State::Idle | State::Candidate(_) | State::Following(_) => None,
            State::Selecting(it) => Some((it.epoch, None)),
            State::HandingOver(it) => Some((it.epoch, Some(it.target))),
            State::Promoting(it) => Some((it.epoch, Some(it.target))),
        }
    }

    /// Whether this Duke is promoting `node` in an epoch later than `after`.
    pub(crate) fn promotes(&self, node: N, after: u64) -> bool {
        matches!(&self.state, State::Promoting(it) if it.epoch > after && it.target == node)
    }

    /// The server to promote, once it has been selected.
    pub(crate) fn target(&self) -> Option<N> {
        self.leads()?.1
    }

    /// The target of a switchover, until its promotion begins.
    pub(crate) fn heir(&self) -> Option<N> {
        if let State::HandingOver(it) = &self.state {
            Some(it.target)
        } else {
            None
        }
    }

    /// Whether client writes may be waiting for this server's next `INFO` reply.
    pub(crate) fn hurries(&self, node: N) -> bool {
        let proves = matches!(&self.state, State::Promoting(it)
            if it.answer == Answer::Proving && it.old.as_ref().is_some_and(|old| old.at == node));
        proves || self.heir() == Some(node)
    }

    /// The deadline for repointing replicas, during that stage.
    pub(crate) fn following(&self) -> Option<Time> {
        if let State::Following(until) = self.state {
            Some(until)
        } else {
            None
        }
    }

    /// Whether a command sent to `node` in `epoch` still belongs to the current attempt.
    pub(crate) fn awaits(&self, node: N, epoch: u64) -> bool {
        match &self.state {
            State::HandingOver(it) => (it.epoch, it.master) == (epoch, node),
            State::Promoting(it) => (it.epoch, it.target) == (epoch, node),
            State::Idle | State::Candidate(_) | State::Selecting(_) | State::Following(_) => false,
        }
    }

    /// Whether this Duke may vote for another. It refuses once it has demoted the master or is about to promote a
    /// server, to avoid two concurrent promotions.
    pub(crate) fn lets_others_lead(&self) -> bool {
        match &self.state {
            State::Idle | State::Candidate(_) | State::Following(_) => true,
            State::HandingOver(it) => !it.plan.has_demoted(),
            State::Selecting(_) | State::Promoting(_) => false,
        }
    }

    /// Whether a server has been changed in a way that must be finished or undone.
    pub(crate) fn is_half_way(&self) -> bool {
        matches!(&self.state, State::HandingOver(it) if it.plan.may_hold() || it.plan.has_demoted())
            || matches!(self.state, State::Promoting(_))
    }

    /// The next step to carry out.
    pub(crate) fn poll(&mut self) -> Option<Step<N>> {
        self.steps.pop_front()
    }

    /// Takes a failure that the next attempt must allow for.
    pub(crate) fn take_setback(&mut self) -> Option<Setback<N>> {
        self.setbacks.pop()
    }

    // --- starting and ending ---

    /// Stands for election until `until`. `own` is the state sequence number that holds this Duke's vote for itself.
    pub(crate) fn stand(&mut self, cause: Cause, epoch: u64, own: u64, until: Time) {
        (self.cause, self.aim) = (cause, None);
        self.state = State::Candidate(Candidacy {
            epoch,
            own,
            notice: Notice::Over,
            until,
        });
    }

    /// Sets the requested target. No other server is promoted while the master is running.
    pub(crate) fn aim_at(&mut self, node: Option<N>) {
        self.aim = node;
    }

    /// Sets what the next vote requests ask the voters to authorise.
    pub(crate) fn ask_for(&mut self, authorisation: Authorisation<N>) {
        self.authorisation = authorisation;
    }

    /// Sets how long servers may take to report their offsets.
    pub(crate) fn select_within(&mut self, patience: Duration) {
        self.selection = patience;
    }

    /// Makes a candidate wait for `span` before it leads, counted from when it can reply to the request.
    pub(crate) fn give_notice(&mut self, span: Duration) {
        if let State::Candidate(it) = &mut self.state {
            it.notice = Notice::Owed(span);
        }
    }

    /// Starts to lead, after an election or on a request that needs none.
    pub(crate) fn lead(
        &mut self,
        now: Time,
        group: &GroupView<'_, N>,
        cause: Cause,
        (epoch, own): (u64, u64),
    ) {
        self.cause = cause;
        self.publish("+elected-leader", None);
        self.publish(SELECTS, None);
        self.ask_all(now, group, (epoch, own, 0));
    }

    /// Stops waiting for a server, because it has reported its offset or never will.
    pub(crate) fn heard(&mut self, node: N) {
        if let State::Selecting(it) = &mut self.state {
            it.asked.remove(&node);
        }
    }

    /// Enters the stage in which replicas are repointed, until `until`.
    pub(crate) fn follow(&mut self, until: Time) {
        self.state = State::Following(until);
    }

    /// Ends the master change without undoing anything.
    pub(crate) fn end(&mut self) {
        self.state = State::Idle;
    }

    /// Ends this Duke's candidacy, because it has voted for another.
    pub(crate) fn stand_down(&mut self) {
        if self.candidacy().is_some() {
            self.state = State::Idle;
        }
    }

    /// Abandons the attempt if it has changed nothing yet, because another Duke leads or is about to.
    pub(crate) fn yield_to_another(&mut self) {
        let gives_up = match &self.state {
            State::Candidate(_) | State::Selecting(_) => true,
            State::HandingOver(it) => !it.plan.has_demoted(),
            State::Idle | State::Promoting(_) | State::Following(_) => false,
        };
        if gives_up {
            self.give_up(Why::Lapse);
        }
    }

    /// Abandons the attempt, because another Duke announced a master whose epoch is at least as high.
    pub(crate) fn outdone(&mut self) {
        self.give_up(Why::Lapse);
    }

    /// Ends the attempt, because this or another Duke has promoted `by`.
    pub(crate) fn superseded(&mut self, by: Option<N>) {
        self.leave(by);
    }

    /// Ends the attempt without a new master, and schedules another.
    fn give_up(&mut self, why: Why) {
        if !self.is_on() {
            return;
        }
        let event = match why {
            Why::Master => "-failover-abort-master-timeout",
            Why::Target => "-failover-abort-slave-timeout",
            Why::Lapse => "-failover-abort-not-elected",
        };
        self.publish(event, None);
        if let Some(target) = self.heir().filter(|_| why == Why::Target) {
            self.spare(target);
        }
        self.leave(None);
        self.retry(false);
    }

    /// Ends the attempt, lifts any pause of writes, and withdraws role changes that may still be in flight.
    ///
    /// Only a completed promotion of the new master `by` needs no withdrawal. An unanswered one is withdrawn too,
    /// because it might arrive after yet another server has become master.
    fn leave(&mut self, by: Option<N>) {
        match std::mem::take(&mut self.state) {
            State::HandingOver(it) => {
                if it.plan.may_hold() {
                    let (node, epoch) = (it.master, it.epoch);
                    self.steps.push_back(Step::Release { node, epoch });
                }
                if it.plan.has_demoted() {
                    self.steps.push_back(Step::Withdraw(it.master));
                }
            }
            State::Promoting(it) => {
                if by != Some(it.target) || it.answer != Answer::Obeyed {
                    self.steps.push_back(Step::Withdraw(it.target));
                }
            }
            State::Idle | State::Candidate(_) | State::Selecting(_) | State::Following(_) => {}
        }
    }

    /// Ends the attempt with nothing to undo, and asks for another.
    fn retry(&mut self, retries_soon: bool) {
        self.end();
        self.setbacks.push(Setback::Failed { retries_soon });
    }

    fn spare(&mut self, node: N) {
        self.setbacks.push(Setback::Unfit(node));
    }

    fn enter(&mut self, state: State<N>) {
        self.state = state;
    }

    /// Queues steps for the caller to carry out in order.
    fn request(&mut self, steps: impl IntoIterator<Item = Step<N>>) {
        self.steps.extend(steps);
    }

    fn publish(&mut self, event: &'static str, node: Option<N>) {
        self.steps.push_back(Step::Publish(event, node));
    }
}
