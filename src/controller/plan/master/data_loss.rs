//! What a human orders by the annotation `kubernetes.lol/accept-data-loss: <pod>`, and the answer. Pure.
//!
//! | the group | the named pod | what is done |
//! |---|---|---|
//! | has a master that takes writes | is that master | a loss of data counts as accepted; the annotation is removed |
//! | has a master that takes writes | is another | refused: nothing is to be accepted; the annotation is removed |
//! | has none | is no data pod of it | refused; the annotation is removed |
//! | has none | does not answer, or is loading | waits for it |
//! | has none, but the Dukes do not find it lost, or are replacing it | answers | waits for the Dukes |
//! | is being given one by evidence that is enough | is another | nothing; it is refused when the group has its master |
//! | has none | answers | is made master under a new generation |
//!
//! An order never outlives its answer: one that was left behind would choose a master years later.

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

/// A human's order and what comes of it.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Order<'a> {
    /// There is none.
    None,
    /// This pod is to become master.
    Seed(&'a DataPod),
    /// It will be followed when something has happened; a sentence.
    Waiting(String),
    /// It is answered and taken off the Pipeline.
    Answered(OrderAnswer),
}

impl Order<'_> {
    /// The answer, if the order can be answered now.
    #[must_use]
    pub fn answer(self) -> Option<OrderAnswer> {
        match self {
            Self::Answered(answer) => Some(answer),
            Self::None | Self::Seed(_) | Self::Waiting(_) => None,
        }
    }
}

/// Reads the order of this moment.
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

/// The answer to an order that is not followed, whatever it says.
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

/// The master of a group that needs nobody to choose one.
fn serving<'a>(now: &GroupView<'a>) -> Option<&'a DataPod> {
    now.master
        .filter(|_| now.has_majority() && now.master_answers() && !now.master_is_down())
}

/// What the condition `DataLost` says; nothing for a group that never lost any. Once true it stays so
/// until a human has accepted the loss.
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

/// The condition of a group that has lost something, and goes on with this master.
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

/// A master that the Dukes took back with nothing, in a group that had data: they do so when everybody is empty. Clients may
/// have written there since.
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
    // How much a server read from its log it does not tell.
    let has_log = report.last_save == LastSave::Logged || report.unwritten == Unwritten::Log;
    let may_have_read = report.keys_loaded > 0 || (has_log && report.keys > 0);
    (status.had_data == Some(true) && is_new && !goes_on && !may_have_read).then_some(master)
}
