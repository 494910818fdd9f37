//! Plans everything that concerns the master: bootstrap, switchover requests, the Dukes' membership, role labels, restores and
//! standbys. Pure.

use self::{
    data_loss::Order, follow::Follow, membership::Membership, seeding::Seeding,
    switchover::Switchover,
};
use super::{
    input::{mode::Change, view::GroupView},
    step::Step,
};
use crate::controller::state::{MasterState, Outcomes};

pub mod data_loss;
pub(crate) mod follow;
pub(super) mod manual_failover;
pub mod membership;
pub(super) mod redirect;
pub mod roles;
mod rollback;
pub mod seeding;
pub(crate) mod shard;
pub mod switchover;

/// The decisions about the master.
#[derive(Debug)]
pub(super) struct Master<'a> {
    pub(super) follow: Follow,
    /// The request to accept a data loss.
    pub(super) order: Order<'a>,
    pub(super) switchover: Switchover,
    pub(super) seeding: Seeding,
}

impl<'a> Master<'a> {
    pub(super) fn plan(now: &GroupView<'a>, state: &mut MasterState, outcomes: &Outcomes) -> Self {
        let mut follow = Follow::of(now);
        shard::join::remember(now, state);
        if !now.may(Change::Master) {
            return Self::hibernating(now, follow, state);
        }
        let order = follow.order(now);
        let switchover = switchover::read(now, state, outcomes);
        let seeding = follow.intercept(now, manual_failover::seed(now, state, &order));
        Self {
            switchover,
            seeding: shard::bootstrap::adapt(now, state, seeding),
            follow,
            order,
        }
    }

    /// Refuses requests, which would otherwise take effect when the group wakes.
    fn hibernating(now: &GroupView<'a>, follow: Follow, state: &mut MasterState) -> Self {
        seeding::remember(now, state);
        state.switchover = None;
        let why = "the group is hibernated";
        let (order, target) = (
            now.observed.order.as_deref(),
            now.observed.switchover.as_deref(),
        );
        let order = order.map(|it| data_loss::refusal(it, why));
        let switchover = target.map(|it| switchover::refusal(it, why));
        Self {
            follow,
            order: order.map_or(Order::None, Order::Answered),
            switchover: switchover.map_or(Switchover::None, Switchover::Answered),
            seeding: Seeding::NotNeeded,
        }
    }

    /// A bootstrap, or else the membership lists, which Dukes also need to recover their state from each other.
    pub(super) fn duke_steps(&self, now: &GroupView<'_>) -> Vec<Step> {
        match &self.seeding {
            Seeding::Steps(steps) => [shard::join::slot_steps(now), steps.clone()].concat(),
            Seeding::NotNeeded | Seeding::Waiting(_) | Seeding::Undecided(_) => lists(now),
        }
    }

    /// What the bootstrap and a restore or standby wait for.
    pub(super) fn waiting_for(&self) -> Vec<String> {
        let bootstrap = match &self.seeding {
            Seeding::Waiting(why) | Seeding::Undecided(why) => Some(why),
            Seeding::NotNeeded | Seeding::Steps(_) => None,
        };
        let all = bootstrap.into_iter().chain(&self.follow.waiting);
        all.cloned().collect()
    }
}

/// The steps that bring the Dukes' membership lists up to date.
pub(super) fn lists(now: &GroupView<'_>) -> Vec<Step> {
    let membership = Membership::of(now).filter(|_| now.may(Change::Membership));
    let lists = membership.map(|it| it.steps(now)).unwrap_or_default();
    [shard::join::slot_steps(now), lists, shard::join::steps(now)].concat()
}
