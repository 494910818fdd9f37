//! Handles the annotation `kubernetes.lol/accept-data-loss: <pod>`, and derives the condition `DataLost`. Pure.
//!
//! | The group | The named pod | Action |
//! |---|---|---|
//! | has a master that accepts writes | is that master | acknowledge the data loss, and remove the annotation |
//! | has a master that accepts writes | is another pod | refuse, and remove the annotation |
//! | has no master | is not one of its data pods | refuse, and remove the annotation |
//! | has no master | does not respond, or is loading | wait for the pod |
//! | has a master that the Dukes do not consider down yet, or are replacing | responds | wait for the Dukes |
//! | is being bootstrapped on sufficient evidence | is another pod | none; refuse once the group has its master |
//! | has no master | responds | promote it under a new generation |
//!
//! The annotation is always removed once it is answered. Left in place, it could select a master in an unrelated outage.

use super::rollback;
use crate::{
    api::{ConditionStatus, ConditionType, Reason, Verdict, label},
    controller::{
        observe::DataPod,
        plan::{input::view::GroupView, pods::one_pod, step::answer::OrderAnswer},
    },
    redis_client::node::{LastSave, Unwritten},
};

const ACKNOWLEDGE: &str = ". To acknowledge the loss, annotate the Pipeline with";

/// The decision on a user's request to accept a data loss.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Order<'a> {
    /// There is no request.
    None,
    /// This pod is to become master.
    Seed(&'a DataPod),
    /// The request has to wait; the message explains why.
    Waiting(String),
    /// Answer the request, and remove its annotation.
    Answered(OrderAnswer),
}

impl Order<'_> {
    /// The answer to the request, if it is due.
    #[must_use]
    pub fn answer(self) -> Option<OrderAnswer> {
        match self {
            Self::Answered(answer) => Some(answer),
            Self::None | Self::Seed(_) | Self::Waiting(_) => None,
        }
    }
}

/// Decides on the current request.
#[must_use]
pub fn read<'a>(now: &GroupView<'a>) -> Order<'a> {
    let Some(order) = now.observed.order.as_deref() else {
        return Order::None;
    };
    let name = order.trim();
    let answered = |granted: bool, note: String| Order::Answered(answer(order, granted, note));
    if let Some(master) = serving(now) {
        let master = &master.facts.name;
        return if master == name {
            answered(true, format!("{name} is master with its current data"))
        } else {
            let note = format!(
                "the operator did not promote {name}: {master} is master and accepts writes. To \
                 acknowledge a data loss, specify {master}"
            );
            answered(false, note)
        };
    }
    let ordinal = now.desired.names.ordinal(name);
    if ordinal.is_none_or(|ordinal| ordinal >= now.holders_end()) {
        let note =
            format!("the operator did not promote {name:?}: it is not a data pod of this Pipeline");
        return answered(false, note);
    }
    let pod = now.observed.data.iter().find(|pod| {
        let answers = pod.answer.given().is_some_and(|report| !report.loading);
        pod.facts.name == name && pod.facts.may_serve(now.observed.time) && answers
    });
    let Some(pod) = pod else {
        return Order::Waiting(format!("{name} was selected but does not respond yet"));
    };
    if now.has_majority() && now.master.is_some() && !now.master_is_down() && !now.master_answers()
    {
        return Order::Waiting(format!(
            "{name} was selected, but the Dukes do not consider the master down yet"
        ));
    }
    if now.has_majority() && now.master_is_down() && now.is_replacing_master() {
        return Order::Waiting(format!(
            "{name} was selected, but the Dukes are performing a failover"
        ));
    }
    Order::Seed(pod)
}

/// Refuses a request, whichever pod it names.
#[must_use]
pub fn refusal(order: &str, why: &str) -> OrderAnswer {
    let note = format!("the operator did not promote {:?}: {why}", order.trim());
    answer(order, false, note)
}

fn answer(order: &str, granted: bool, note: String) -> OrderAnswer {
    OrderAnswer {
        annotation: label::ACCEPT_DATA_LOSS,
        order: order.to_owned(),
        granted,
        note,
    }
}

/// The master, if it is healthy and backed by a majority of the Dukes.
fn serving<'a>(now: &GroupView<'a>) -> Option<&'a DataPod> {
    now.master
        .filter(|_| now.has_majority() && now.master_answers() && !now.master_is_down())
}

/// The verdict on `DataLost`. `None` unless a loss is new or unacknowledged. The condition stays true until a user accepts the loss.
#[must_use]
pub fn loss(now: &GroupView<'_>, order: &Order<'_>) -> Option<Verdict> {
    let kind = ConditionType::DataLost;
    let mut conditions = now.observed.status.conditions.iter();
    let known = conditions.find(|known| known.type_ == kind.as_str() && known.status == "True");
    let Some(known) = known else {
        let master = now.master.filter(|_| now.master_answers())?;
        let name = &master.facts.name;
        let emptied = began_empty(now).map(|_| {
            format!(
                "the server in {name} restarted without its data, and no other server had a copy"
            )
        });
        let what = emptied.or_else(|| rollback::loss(now, master))?;
        return Some(lost_in(now, &what, name));
    };
    let (truth, reason, message) = match order {
        Order::Answered(answer) if answer.granted => {
            let message = format!("accepted: {}", answer.note);
            (ConditionStatus::False, Reason::Accepted, message)
        }
        Order::Answered(_) | Order::None | Order::Seed(_) | Order::Waiting(_) => (
            ConditionStatus::True,
            Reason::SeededWithLess,
            for_present_master(now, &known.message),
        ),
    };
    Some(Verdict {
        kind,
        truth,
        reason,
        message,
    })
}

/// Only the name of the present master acknowledges a loss, so the message follows a failover.
fn for_present_master(now: &GroupView<'_>, message: &str) -> String {
    let both = message.split_once(ACKNOWLEDGE).zip(serving(now));
    both.map_or_else(
        || message.to_owned(),
        |((what, _), master)| lost(what, &master.facts.name).message,
    )
}

/// The verdict for a group that has lost data and continues with `master`.
#[must_use]
pub fn lost(what: &str, master: &str) -> Verdict {
    let annotation = label::ACCEPT_DATA_LOSS;
    Verdict {
        kind: ConditionType::DataLost,
        truth: ConditionStatus::True,
        reason: Reason::SeededWithLess,
        message: format!("{what}{ACKNOWLEDGE} {annotation}={master}"),
    }
}

/// Like [`lost`], but without an acknowledgement if the spec of one pod accepts the loss at every crash.
pub(super) fn lost_in(now: &GroupView<'_>, what: &str, master: &str) -> Verdict {
    if !one_pod::accepts_loss(now) {
        return lost(what, master);
    }
    Verdict {
        kind: ConditionType::DataLost,
        truth: ConditionStatus::False,
        reason: Reason::Accepted,
        message: format!(
            "at {:.0}: {what}. No acknowledgement is needed, because this group of one pod is a cache or has an emptyDir",
            now.observed.time
        ),
    }
}

/// The master, if it restarted empty in a group that had data. The Dukes accept such a master when all servers are empty, and
/// clients may have written to it since.
#[must_use]
pub fn began_empty<'a>(now: &GroupView<'a>) -> Option<&'a DataPod> {
    let (master, status) = (
        now.master.filter(|_| now.master_answers())?,
        &now.observed.status,
    );
    let report = master.answer.given()?;
    let recorded = status
        .data_nodes
        .iter()
        .find(|server| server.pod == master.facts.name)?;
    let is_new = *recorded.run_id.as_ref()? != report.run_id;
    let names = [&report.history.id, &report.history.before];
    let goes_on = names.iter().any(|name| status.histories.contains(name));
    // A server does not report how many keys it loaded from its AOF.
    let has_log = report.last_save == LastSave::Logged || report.unwritten == Unwritten::Log;
    let may_have_read = report.keys_loaded > 0 || (has_log && report.keys > 0);
    (status.had_data == Some(true) && is_new && !goes_on && !may_have_read).then_some(master)
}
