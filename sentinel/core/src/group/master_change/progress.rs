//! The transitions of the failover and switchover state machine.
//!
//! Each call compares the current stage with a snapshot of the group or with a server's reply, and queues the next
//! steps. A promotion counts only once the same process reports itself as a master. If it fails, a master that stepped
//! down is promoted again, unless that could discard writes or conflict with another leader.

use std::{fmt::Debug, time::Duration};

use duke_resp::Frame;

use super::{
    Answer, Candidacy, Cause, HANDOVER_PATIENCE, HandOver, MasterChange, Promotion, State, Step,
    cut::Old,
    switchover::{self, Next, Switchover, Why},
    transaction::{Besides, NO_ONE, NOWHERE, ended_a_term, is_carried_out, refusal},
};
use crate::{
    group::{
        ballot::{LAPSE, NOBODY_FIT, Outcome},
        choice::GroupView,
    },
    info::Role,
    mutation::Mutant,
    time::Time,
};

/// How often servers are set aside in one election. A server that appears after that is not waited for.
const ROUNDS: u32 = 3;
/// How long to wait for a master that may have been promoted again. It covers a connection, a login and a query over a
/// slow network, and is well below the second for which voters wait for their leader.
const MASTER_PATIENCE: Duration = Duration::from_millis(500);

impl<N: Copy + Debug + Ord> MasterChange<N> {
    /// Advances the state machine as far as `group` allows.
    pub(crate) fn advance(&mut self, now: Time, group: &GroupView<'_, N>) {
        if self.is_needless(now, group) {
            // The quorum also ends when other Dukes have replaced the master, or a replica's confirmation is
            // outstanding.
            let is_down = group.nodes.get(&group.master).is_some_and(|it| it.is_down);
            let event = if is_down {
                "-failover-abort-not-elected"
            } else {
                "-failover-abort-master-is-back"
            };
            self.publish(event, None);
            self.end();
        }
        match &self.state {
            State::Idle | State::Following(_) => {}
            State::Candidate(_) => self.wait_elected(now, group),
            State::Selecting(_) => self.wait_selected(now, group),
            State::HandingOver(_) => self.hand_over(now, group),
            State::Promoting(_) => self.wait_promoted(now, group),
        }
    }

    /// Whether the failover has lost its reason, because no quorum considers the master down any more.
    ///
    /// It is too late to stop once a server has been promoted or set aside. A Duke that has stalled gives up for that
    /// reason instead.
    fn is_needless(&self, now: Time, group: &GroupView<'_, N>) -> bool {
        let until = match &self.state {
            State::Candidate(it) => Some(it.until),
            State::Selecting(it) => Some(it.until).filter(|_| it.round == 0),
            State::Idle | State::HandingOver(_) | State::Promoting(_) | State::Following(_) => None,
        };
        let gone = self.cause == Cause::Outage && !group.agreed_down;
        let in_time = until.is_some_and(|until| now.since(until) <= LAPSE);
        gone && in_time && !group.broken.is(Mutant::GoOnWithoutReason)
    }

    fn wait_elected(&mut self, now: Time, group: &GroupView<'_, N>) {
        let State::Candidate(stands) = &mut self.state else {
            return;
        };
        let own_vote = group.durable >= stands.own || group.broken.is(Mutant::LeadBeforeOwnVote);
        if own_vote && stands.notice.lasts(now) {
            return;
        }
        let Candidacy { epoch, own, .. } = *stands;
        match group.electorate.count(now, epoch, own_vote, stands.until) {
            Outcome::Open => {}
            Outcome::Elected => self.lead(now, group, self.cause, (epoch, own)),
            Outcome::Lost => {
                self.publish("-failover-abort-not-elected", None);
                self.retry(false);
            }
        }
    }

    fn wait_selected(&mut self, now: Time, group: &GroupView<'_, N>) {
        let State::Selecting(it) = &mut self.state else {
            return;
        };
        let (epoch, own, round, timed_out) = (it.epoch, it.own, it.round, now >= it.until);
        let durable = group.durable >= own;
        // A server that was set aside responded a moment ago and may have the most data. Wait for it until it is down.
        let is_there = |node: &N| group.nodes.get(node).is_some_and(|said| !said.is_down);
        let waits = (round > 0 && it.asked.iter().any(is_there))
            || group.has_unheard_claim()
            || (group.may_be_master_again() && now.since(it.since) < MASTER_PATIENCE);
        let is_complete = it.asked.is_empty() && (round > 0 || !group.has_latecomer());
        let all_said = !waits && (is_complete || timed_out);
        if now.since(it.until) > LAPSE || (timed_out && !durable && group.disk_fails) {
            self.give_up(Why::Lapse);
        } else if timed_out && waits {
            it.extend(now.after(self.selection));
        } else if durable && all_said {
            self.choose(now, group, (epoch, own, round));
        } else if timed_out {
            self.ask_all(now, group, (epoch, own, round));
        }
    }

    /// Selects the best server and promotes it. If the master is running, starts a switchover instead.
    fn choose(
        &mut self,
        now: Time,
        group: &GroupView<'_, N>,
        (epoch, own, round): (u64, u64, u32),
    ) {
        let lost = matches!(self.cause, Cause::Outage | Cause::Unfinished)
            || (self.cause == Cause::Order && group.agreed_down)
            || group.broken.is(Mutant::PromoteAtOnce);
        let alive = !lost && group.has_living_master();
        // Servers that have returned or been discovered meanwhile are set aside too.
        let may_confirm = lost && group.needs_witnesses() && group.may_confirm(epoch);
        let is_early = may_confirm && round < ROUNDS;
        let chosen = match self.aim.filter(|_| alive) {
            // A leader that this Duke has not heard of may have replaced this master long ago.
            _ if alive && !group.has_witnesses() => None,
            Some(aim) => Some(aim).filter(|aim| group.may_inherit(aim)),
            None if alive => group.best(),
            None => group.successor(Some(epoch).filter(|_| !is_early)),
        };
        let Some(target) = chosen else {
            self.publish(NOBODY_FIT, None);
            return self.retry(false);
        };
        if lost && group.agreed_down && !self.authorisation.covers(group, target) {
            self.publish("-failover-abort-not-elected", None);
            return self.retry(true);
        }
        if is_early {
            return self.ask_all(now, group, (epoch, own, round.saturating_add(1)));
        }
        self.publish("+selected-slave", Some(target));
        let insists = self.cause == Cause::Order && group.terms.insists;
        match (group.nodes.get(&group.master), group.nodes.get(&target)) {
            (Some(old), Some(new)) if alive => {
                let terms = group.terms;
                let both = [old.info, new.info];
                let plan = Switchover::begin(now, self.cause, terms, both);
                self.enter(State::HandingOver(HandOver {
                    epoch,
                    master: group.master,
                    target,
                    plan,
                }));
                let ask = [Step::AskAnew(group.master), Step::Ask(target)];
                self.request(ask);
            }
            _ if lost || insists => self.promote(now, group, epoch, target, None),
            _ => self.give_up(Why::Master),
        }
    }

    /// Takes the next step of a switchover, if one is due.
    fn hand_over(&mut self, now: Time, group: &GroupView<'_, N>) {
        if let State::HandingOver(it) = &mut self.state {
            let both = switchover::Pair::of(group, &it.master, &it.target);
            let next = it.plan.advance(now, both);
            self.take(now, group, next);
        }
    }

    fn take(&mut self, now: Time, group: &GroupView<'_, N>, next: Next) {
        let State::HandingOver(it) = &self.state else {
            return;
        };
        let (epoch, master, target) = (it.epoch, it.master, it.target);
        let old = it.plan.made_way(master);
        match next {
            Next::Wait => {}
            Next::AskMaster => self.request([Step::AskAnew(master)]),
            Next::AskTarget => self.request([Step::Ask(target)]),
            Next::Hold(span) => {
                let hold = Step::Hold {
                    master,
                    span,
                    epoch,
                };
                self.request([hold, Step::AskAnew(master), Step::Ask(target)]);
            }
            Next::Release => {
                let node = master;
                self.request([Step::Release { node, epoch }]);
            }
            Next::Demote { .. } if group.broken.is(Mutant::PromoteFirst) => {
                self.promote(now, group, epoch, target, None);
            }
            Next::Demote { held, unpause } => {
                // REPLICAOF answers blocked clients with UNBLOCKED, on which job workers exit. Closing their connections in
                // the same transaction discards that reply.
                let besides = Besides {
                    unpause: held || unpause,
                    ..Besides::CUT
                };
                self.order(epoch, master, NOWHERE, besides);
            }
            Next::Promote => self.promote(now, group, epoch, target, old),
            Next::GiveBack => self.undo(now, group, epoch, target, old),
            Next::Abandon(why) => self.give_up(why),
        }
    }

    /// Changes a server's role, and then queries it for the result.
    fn order(&mut self, epoch: u64, node: N, role: [&'static str; 2], besides: Besides) {
        let order = Step::Order {
            node,
            role,
            besides,
            epoch,
        };
        self.request([order, Step::AskAnew(node)]);
    }

    /// Promotes `target`. `old` is the master that stepped down for it, if any.
    fn promote(
        &mut self,
        now: Time,
        group: &GroupView<'_, N>,
        epoch: u64,
        target: N,
        old: Option<Old<N>>,
    ) {
        self.publish("+failover-state-send-slaveof-noone", Some(target));
        self.begin_promotion(now, group, epoch, (target, Besides::CUT), old);
    }

    fn begin_promotion(
        &mut self,
        now: Time,
        group: &GroupView<'_, N>,
        epoch: u64,
        (target, besides): (N, Besides),
        old: Option<Old<N>>,
    ) {
        self.order(epoch, target, NO_ONE, besides);
        let patience = match &old {
            Some(_) => HANDOVER_PATIENCE.min(group.terms.promotion),
            None => group.terms.promotion,
        };
        let said = group.nodes.get(&target);
        self.enter(State::Promoting(Promotion {
            epoch,
            target,
            process: said.map_or_else(String::new, |said| said.info.run_id.clone()),
            answer: Answer::Awaited,
            is_refused: false,
            until: now.after(patience),
            old,
        }));
    }

    /// Checks the progress of a promotion against the servers' fresh `INFO`.
    fn wait_promoted(&mut self, now: Time, group: &GroupView<'_, N>) {
        let State::Promoting(it) = &self.state else {
            return;
        };
        let (epoch, target, is_late) = (it.epoch, it.target, now >= it.until);
        if let (Answer::Proving, Some(old)) = (it.answer, &it.old) {
            let said = group.fresh(&old.at);
            // The old master had no master until it was pointed at the new one. Once it loads that one's data, it has
            // none of its own to go back to.
            let follows = said.is_some_and(|said| said.loading || said.role.is_in_touch());
            // It lacks almost nothing, so a full sync means that the new master has refused a partial one.
            let is_refused = said.is_some_and(|said| said.copying);
            if follows {
                let old = old.clone();
                self.conclude(epoch, target, Some(old));
            } else if is_refused || is_late {
                self.abort_promotion(now, group);
            }
            return;
        }
        let Some(info) = group.fresh(&target) else {
            if is_late {
                self.abort_promotion(now, group);
            }
            return;
        };
        let is_other = !it.process.is_empty() && info.run_id != it.process;
        match (it.answer, info.role == Role::Master) {
            // The target has restarted, and may no longer have the data for which it was selected.
            _ if is_other => self.abort_promotion(now, group),
            (Answer::Obeyed | Answer::Lost, true) => {
                let old = it.old.clone();
                let proves = self.cause == Cause::Coordination && group.terms.proves;
                match old.as_ref().filter(|_| proves) {
                    Some(old) => self.prove(now, old.at, target),
                    None => self.conclude(epoch, target, old),
                }
            }
            _ if is_late || group.is_taken(&target, epoch) => {
                self.abort_promotion(now, group);
            }
            // The command was lost with the connection.
            (Answer::Lost, false) => {
                let old = it.old.clone();
                self.promote(now, group, epoch, target, old);
            }
            (Answer::Awaited | Answer::Proving, _) | (Answer::Obeyed, false) => {}
        }
    }

    /// Points the old master at the new one before the change is announced.
    fn prove(&mut self, now: Time, old: N, target: N) {
        if let State::Promoting(it) = &mut self.state {
            it.await_proof(now);
            let follow = Step::Follow {
                node: old,
                master: target,
            };
            self.request([follow, Step::AskAnew(old)]);
        }
    }

    /// Completes the promotion of `by`.
    fn conclude(&mut self, epoch: u64, by: N, old: Option<Old<N>>) {
        self.publish("+promoted-slave", Some(by));
        self.publish("+failover-state-reconf-slaves", None);
        self.end();
        self.request([Step::Replace { by, epoch, old }]);
    }

    fn abort_promotion(&mut self, now: Time, group: &GroupView<'_, N>) {
        let State::Promoting(it) = &self.state else {
            return;
        };
        let (epoch, target, old) = (it.epoch, it.target, it.old.clone());
        let proved = old.as_ref().filter(|_| it.answer == Answer::Proving);
        let proved = proved.map(|old| old.at);
        self.undo(now, group, epoch, target, old);
        // The target was never announced. It is demoted only if the old master is being promoted again.
        let last = match proved.filter(|_| self.is_on()) {
            Some(master) => Step::Follow {
                node: target,
                master,
            },
            None => Step::Withdraw(target),
        };
        self.request([last]);
    }

    /// Gives up on the target. If the old master has stepped down, it is promoted again where that is safe.
    fn undo(
        &mut self,
        now: Time,
        group: &GroupView<'_, N>,
        epoch: u64,
        target: N,
        old: Option<Old<N>>,
    ) {
        self.publish("-failover-abort-slave-timeout", None);
        self.spare(target);
        // After a stall, another leader may already have replaced the master that stepped down.
        let is_late = self
            .deadline()
            .is_some_and(|until| now.since(until) > LAPSE);
        // Only the process that stepped down is certain to have all the data. If it is unreachable or another leader
        // has set it aside, the group stays without a master until a new election.
        let same = |old: &Old<N>| {
            let said = group.fresh(&old.at);
            let same = said.is_some_and(|said| said.run_id == old.process);
            same && !group.is_taken(&old.at, epoch)
        };
        // A target that may be accepting writes keeps them: a new election finds it, or waits until it is down.
        let was_ordered = matches!(&self.state, State::Promoting(it) if !it.is_refused);
        let may_lead = group
            .fresh(&target)
            .is_none_or(|it| it.role == Role::Master);
        let is_public = group.terms.redirects && was_ordered && may_lead;
        let keeps = is_public || group.broken.is(Mutant::KeepRole);
        let Some(old) = old.filter(|old| same(old) && !keeps && !is_late) else {
            return self.retry(true);
        };
        tracing::warn!(node = ?old.at, "the switchover failed; promoting the old master again");
        self.begin_promotion(now, group, epoch, (old.at, Besides::default()), None);
    }

    // --- replies from servers ---

    /// Handles the master's reply to the `CLIENT PAUSE` that was sent in `in_epoch`.
    pub(crate) fn hold_answered(
        &mut self,
        now: Time,
        group: &GroupView<'_, N>,
        in_epoch: u64,
        reply: &Frame,
    ) {
        let State::HandingOver(it) = &mut self.state else {
            return;
        };
        if let Some(error) = reply.as_error().filter(|_| it.epoch == in_epoch) {
            tracing::warn!(
                ?reply,
                "the master rejected CLIENT PAUSE; if the error is NOPERM, grant +client|pause +client|unpause"
            );
            let next = it.plan.refused_to_hold(now, error, group.fresh(&it.target));
            self.take(now, group, next);
        }
    }

    /// Handles a server's reply to the role change that was sent in `in_epoch`.
    pub(crate) fn role_answered(
        &mut self,
        now: Time,
        group: &GroupView<'_, N>,
        (node, in_epoch): (N, u64),
        reply: &Frame,
    ) {
        let is_to_yield = self.heir().is_some() && self.awaits(node, in_epoch);
        // Unless the demotion failed, the `INFO` that follows it decides the next step.
        if is_to_yield && !ended_a_term(reply) {
            let refusal = refusal(reply);
            tracing::warn!(
                ?refusal,
                "the master rejected its demotion, or another Duke had already demoted it"
            );
            if let (Some(_), State::HandingOver(it)) = (refusal, &mut self.state) {
                it.plan.refused_to_yield();
            }
            return self.give_up(Why::Master);
        }
        let State::Promoting(it) = &mut self.state else {
            return;
        };
        if (it.target, it.epoch) != (node, in_epoch) {
            return;
        }
        if is_carried_out(reply) {
            it.obeyed();
            self.publish("+failover-state-wait-promotion", Some(node));
        } else {
            tracing::warn!(?node, ?reply, "a server rejected its promotion");
            it.refused();
            self.abort_promotion(now, group);
        }
    }

    /// Gives up if the promotion of `node` was withdrawn before it was sent.
    pub(crate) fn order_unsent(&mut self, node: N) {
        let is_unsent = matches!(&self.state, State::Promoting(it)
            if it.answer == Answer::Awaited && it.target == node);
        if is_unsent {
            self.give_up(Why::Lapse);
        }
    }

    /// Handles a lost or failed connection to `node`. `stood` is whether it had been established.
    pub(crate) fn link_lost(&mut self, now: Time, group: &GroupView<'_, N>, node: N, stood: bool) {
        self.heard(node);
        match &mut self.state {
            State::Promoting(it) if it.target == node && stood => {
                // The server may or may not have run the command. Its next `INFO` will show which.
                it.link_lost();
            }
            State::Promoting(it) if it.target == node => self.abort_promotion(now, group),
            // An established connection is retried at once, so a target that only closed it returns in time.
            State::HandingOver(it) if it.target == node && !stood => {
                let next = it.plan.target_lost();
                self.take(now, group, next);
            }
            State::Idle
            | State::Candidate(_)
            | State::Selecting(_)
            | State::HandingOver(_)
            | State::Promoting(_)
            | State::Following(_) => {}
        }
    }
}
