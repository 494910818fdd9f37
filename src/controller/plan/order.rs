//! What people order by annotations of a Pipeline, because they want it now and not for good.

use super::situation::Situation;
use super::{
    answer::OrderAnswer,
    config::rotation,
    master::{data_loss, switchover},
};

/// The answers to all orders of this moment while none is followed, for a reason that is a clause.
#[must_use]
pub fn refuse(now: &Situation<'_>, why: &str) -> Vec<OrderAnswer> {
    let moved = now.seen.switchover.as_deref();
    let accepted = now.seen.order.as_deref();
    let moved = moved.map(|order| switchover::refusal(order, why));
    let accepted = accepted.map(|order| data_loss::refusal(order, why));
    let changed = rotation::refusal(now, why);
    [moved, accepted, changed].into_iter().flatten().collect()
}
