//! Replacing the master, because it is lost or because somebody ordered it: how far that is, and what comes next.
//!
//! ```text
//!            agreed down, own turn          majority
//!   Idle ───────────────────────▶ Candidate ────────▶ Selecting ──────▶ Promoting ──────▶ Following ──▶ Idle
//!    ▲ ▲   an order ───────────────────│──────────────▶ │  │ nobody fit    │ ▲ │ refused   (the master is another
//!    │ └───────── no majority, or the master is back ───┘  │               │ │ │ or silent  one; replicas follow)
//!    │                     ordered, and the master is alive └▶ HandingOver ┘ │ │
//!    │                                                              │        └─┤ the old master gets its role back
//!    └──────────────────────────────────────────────────────────────┴──────────┘
//! ```
//!
//! Where replicas confirm clients' writes, they are set [aside](crate::info::aside) while a lost master's successor is selected.
//!
//! Decides every step behind the election, in both kinds of groups. It sends nothing: whoever owns it carries out
//! what [`MasterChange::poll`] gives, in order, and tells it what nodes answer. `N` names a data node.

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

/// The event by which a leader tells that it looks for a successor.
pub(crate) const SELECTS: &str = "+failover-state-select-slave";
/// How long nodes may take to say how much they have, at first.
pub(crate) const SELECTION_PATIENCE: Duration = Duration::from_millis(200);
/// How long a replica that lags is waited for after an order that need not be coordinated.
pub(crate) const ORDER_PATIENCE: Duration = Duration::from_secs(5);
/// How long a node may take to become master while a living one waits for it without its role.
const HANDOVER_PATIENCE: Duration = Duration::from_millis(500);
/// How long an old master may take to get in touch with the new one, where that is to be seen before anybody hears of
/// it. Its clients' writes wait meanwhile.
const PROOF_PATIENCE: Duration = Duration::from_millis(500);

/// On whose word a master is replaced.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(crate) enum Cause {
    /// Enough Dukes find it down.
    #[default]
    Outage,
    /// Somebody entitled asked for it.
    Order,
    /// The same, and only if the master holds its clients' writes meanwhile, so that nothing is lost.
    Coordination,
    /// The master is well, but replicas of it are still [aside](crate::info::aside), since an election that came to nothing.
    Unfinished,
}

/// What is known of the order to become master.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Answer {
    /// It is under way.
    Awaited,
    /// The node obeyed.
    Obeyed,
    /// The connection was lost before it answered: it may have obeyed, or never have heard.
    Lost,
    /// The node obeyed, and the old master is to follow it before anybody hears of it.
    Proving,
}

/// How far a succession is on this Duke.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
enum State<N> {
    /// There is none.
    #[default]
    Idle,
    Candidate(Candidacy),
    Selecting(Selection<N>),
    HandingOver(HandOver<N>),
    Promoting(Promotion<N>),
    /// The master is another one; its replicas are told until then.
    Following(Time),
}

/// Asking for votes. Elected or not, it does not lead before the notice is over.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) struct Candidacy {
    pub(crate) epoch: u64,
    /// The sequence with which the own vote is durable.
    pub(crate) own: u64,
    notice: Notice,
    until: Time,
}

/// Elected, or ordered to lead; waiting for nodes to say how much they have, and until the epoch is durable: writes must
/// not stand still while a disk is slow.
#[derive(Clone, Debug, Eq, PartialEq)]
struct Selection<N> {
    epoch: u64,
    /// The sequence with which that is durable.
    own: u64,
    /// In each but the first one whoever has the group's data was set [aside](crate::info::aside) before.
    round: u32,
    asked: BTreeSet<N>,
    /// When they were asked in the first round.
    since: Time,
    until: Time,
}

impl<N> Selection<N> {
    /// Waits for the nodes' answers until then.
    fn extend(&mut self, until: Time) {
        self.until = until;
    }
}

/// The master lives, and is moved to the target as somebody ordered.
#[derive(Clone, Debug, Eq, PartialEq)]
struct HandOver<N> {
    epoch: u64,
    master: N,
    target: N,
    plan: Switchover,
}

/// A node, this process of it, was told to become master.
#[derive(Clone, Debug, Eq, PartialEq)]
struct Promotion<N> {
    epoch: u64,
    target: N,
    process: String,
    answer: Answer,
    /// The target answered that it has done nothing.
    is_refused: bool,
    until: Time,
    /// The old master that made way, and gets its role back if this comes to nothing.
    old: Option<Old<N>>,
}

impl<N> Promotion<N> {
    fn refused(&mut self) {
        self.is_refused = true;
    }

    /// The target answered that it has become master.
    fn obeyed(&mut self) {
        self.answer = Answer::Obeyed;
    }

    /// The connection to the target was lost, with any answer that was still to come.
    fn link_lost(&mut self) {
        if self.answer == Answer::Awaited {
            self.answer = Answer::Lost;
        }
    }

    /// The old master was told to follow the target, and is given time to do so.
    fn await_proof(&mut self, now: Time) {
        (self.answer, self.until) = (Answer::Proving, now.after(PROOF_PATIENCE));
    }
}

/// A succession as this Duke takes part in it.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct MasterChange<N> {
    /// Why there is one, or was the last.
    cause: Cause,
    /// Whom a living master is to be moved to, if whoever ordered it said so.
    aim: Option<N>,
    pub(crate) authorisation: Authorisation<N>,
    /// How long nodes may take to say how much they have.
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
    /// Whether there is one.
    pub(crate) fn is_on(&self) -> bool {
        self.state != State::Idle
    }

    pub(crate) fn cause(&self) -> Cause {
        self.cause
    }

    /// Sentinel's word for it.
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

    /// When something is to be done, if nothing is heard before.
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

    /// The election in which this Duke stands.
    pub(crate) fn candidacy(&self) -> Option<Candidacy> {
        if let State::Candidate(it) = &self.state {
            Some(*it)
        } else {
            None
        }
    }

    /// The epoch in which the master is to be replaced, if that did not happen yet.
    pub(crate) fn epoch(&self) -> Option<u64> {
        let stands = self.candidacy().map(|it| it.epoch);
        stands.or_else(|| self.leads().map(|(epoch, _)| epoch))
    }

    /// The epoch in which this Duke leads, and whom it promotes once that is chosen.
    pub(crate) fn leads(&self) -> Option<(u64, Option<N>)> {
        match &self.state {
            State::Idle | State::Candidate(_) | State::Following(_) => None,
            State::Selecting(it) => Some((it.epoch, None)),
            State::HandingOver(it) => Some((it.epoch, Some(it.target))),
            State::Promoting(it) => Some((it.epoch, Some(it.target))),
        }
    }

    /// Whether this node was told to become master in an epoch after this one, and that is not over yet.
    pub(crate) fn promotes(&self, node: N, after: u64) -> bool {
        matches!(&self.state, State::Promoting(it) if it.epoch > after && it.target == node)
    }

    /// Whom this Duke promotes, once that is chosen.
    pub(crate) fn target(&self) -> Option<N> {
        self.leads()?.1
    }

    /// Whom a living master is being moved to.
    pub(crate) fn heir(&self) -> Option<N> {
        if let State::HandingOver(it) = &self.state {
            Some(it.target)
        } else {
            None
        }
    }

    /// Whether clients' writes wait for what this node says of itself.
    pub(crate) fn hurries(&self, node: N) -> bool {
        let proves = matches!(&self.state, State::Promoting(it)
            if it.answer == Answer::Proving && it.old.as_ref().is_some_and(|old| old.at == node));
        proves || self.heir() == Some(node)
    }

    /// Until when replicas are told to follow the new master, if that is what goes on.
    pub(crate) fn following(&self) -> Option<Time> {
        if let State::Following(until) = self.state {
            Some(until)
        } else {
            None
        }
    }

    /// Whether an order to this node, given in this epoch, is still meant.
    pub(crate) fn awaits(&self, node: N, epoch: u64) -> bool {
        match &self.state {
            State::HandingOver(it) => (it.epoch, it.master) == (epoch, node),
            State::Promoting(it) => (it.epoch, it.target) == (epoch, node),
            State::Idle | State::Candidate(_) | State::Selecting(_) | State::Following(_) => false,
        }
    }

    /// Whether another Duke may be voted for. Whoever has had the master make way, or is about to promote, refuses:
    /// two promotions at a time are never better than one.
    pub(crate) fn lets_others_lead(&self) -> bool {
        match &self.state {
            State::Idle | State::Candidate(_) | State::Following(_) => true,
            State::HandingOver(it) => !it.plan.has_demoted(),
            State::Selecting(_) | State::Promoting(_) => false,
        }
    }

    /// Whether something was done to a node that has to be finished or undone.
    pub(crate) fn is_half_way(&self) -> bool {
        matches!(&self.state, State::HandingOver(it) if it.plan.may_hold() || it.plan.has_demoted())
            || matches!(self.state, State::Promoting(_))
    }

    /// The next thing to do.
    pub(crate) fn poll(&mut self) -> Option<Step<N>> {
        self.steps.pop_front()
    }

    /// Something that the next attempt has to know.
    pub(crate) fn take_setback(&mut self) -> Option<Setback<N>> {
        self.setbacks.pop()
    }

    // --- its beginning and its end ---

    /// Stands for election until then; the own vote is durable with sequence `own`.
    pub(crate) fn stand(&mut self, cause: Cause, epoch: u64, own: u64, until: Time) {
        (self.cause, self.aim) = (cause, None);
        self.state = State::Candidate(Candidacy {
            epoch,
            own,
            notice: Notice::Over,
            until,
        });
    }

    /// Whoever ordered this wants this node to be master, and nobody else as long as the present one lives.
    pub(crate) fn aim_at(&mut self, node: Option<N>) {
        self.aim = node;
    }

    /// The next votes are asked for this.
    pub(crate) fn ask_for(&mut self, authorisation: Authorisation<N>) {
        self.authorisation = authorisation;
    }

    /// Waits so long for nodes to say how much they have.
    pub(crate) fn select_within(&mut self, patience: Duration) {
        self.selection = patience;
    }

    /// Has a candidate give clients so much time, from when it can answer who ordered this.
    pub(crate) fn give_notice(&mut self, span: Duration) {
        if let State::Candidate(it) = &mut self.state {
            it.notice = Notice::Owed(span);
        }
    }

    /// Leads from now on: elected, or ordered to without an election.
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

    /// A node said how much it has, or will not.
    pub(crate) fn heard(&mut self, node: N) {
        if let State::Selecting(it) = &mut self.state {
            it.asked.remove(&node);
        }
    }

    /// Goes on until then with telling the replicas whom to follow.
    pub(crate) fn follow(&mut self, until: Time) {
        self.state = State::Following(until);
    }

    /// There is nothing left to do; nothing is undone.
    pub(crate) fn end(&mut self) {
        self.state = State::Idle;
    }

    /// This Duke voted for another one: it does not stand any more.
    pub(crate) fn stand_down(&mut self) {
        if self.candidacy().is_some() {
            self.state = State::Idle;
        }
    }

    /// Another Duke leads, or is about to: gives up what has changed nothing yet.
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

    /// Another Duke's master is at least as new as the one that this Duke was about to make.
    pub(crate) fn outdone(&mut self) {
        self.give_up(Why::Lapse);
    }

    /// Somebody made `by` the master, perhaps this Duke.
    pub(crate) fn superseded(&mut self, by: Option<N>) {
        self.leave(by);
    }

    /// Ends without a new master.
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

    /// Ends. Clients' writes go on, and orders that are not obeyed yet, or were given in the name of another master
    /// than `by`, must not arrive any more: not even the one to `by`, which might come when yet another is master.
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

    /// Ends with nothing to undo, and asks for another attempt.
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

    /// Has the owner carry out these steps, in order.
    fn request(&mut self, steps: impl IntoIterator<Item = Step<N>>) {
        self.steps.extend(steps);
    }

    fn publish(&mut self, event: &'static str, node: Option<N>) {
        self.steps.push_back(Step::Publish(event, node));
    }
}
