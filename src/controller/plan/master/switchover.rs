//! Handles the annotation `kubernetes.lol/switchover-to: <pod>`. Pure.
//!
//! | The named pod | Action |
//! |---|---|
//! | is not a data pod of the group, or is to be scaled away | refuse |
//! | is any other data pod, while the master is down and `automaticFailover` is false | ask a Duke for a failover first |
//! | is master | answer that the request is fulfilled |
//! | is in sync, and the master responds | ask a Duke for the switchover |
//! | cannot take over yet | wait for up to 30 seconds in total, then refuse |
//!
//! Once a Duke has been asked, no pod is replaced until the request is answered. The annotation is then removed: it asks for one
//! switchover, and does not pin the master.

use std::time::Duration;

use super::manual_failover;
use crate::{
    api::label,
    controller::{
        plan::{
            input::view::GroupView,
            pods::{
                disruption::may_take_over,
                roll::{
                    Roll,
                    hand_over::{FAILOVER_PAUSE, hand_over, request},
                },
            },
            step::{Action, ApiRequest, Step, answer::OrderAnswer},
        },
        state::{MasterState, Outcomes, ReconcileState, SwitchoverOrder, lasted},
    },
};

/// How long the operator tries to fulfil a request.
pub const PATIENCE: Duration = Duration::from_secs(30);

/// What a rolling update reports while a request holds it.
pub(crate) const AWAITED: &str = "waiting for the requested switchover";

/// The decision on a switchover request.
#[derive(Clone, Debug, PartialEq)]
pub enum Switchover {
    /// There is no request.
    None,
    /// Answer the request, and remove its annotation.
    Answered(OrderAnswer),
    /// Ask a Duke for the switchover.
    Step(Step),
    /// The request has to wait; the message explains why.
    Waiting(String),
}

impl Switchover {
    /// The requested pod, until the request is answered.
    #[must_use]
    pub fn target(&self, now: &GroupView<'_>) -> Option<String> {
        match self {
            Self::None | Self::Answered(_) => None,
            Self::Step(_) | Self::Waiting(_) => {
                Some(now.observed.switchover.as_ref()?.trim().to_owned())
            }
        }
    }

    /// Whether the rolling update's next step has to wait for the request.
    pub(crate) fn holds(&self, roll: &Roll, state: &ReconcileState) -> bool {
        let Roll::Step(Step { action, .. }) = roll else {
            return false;
        };
        let has_asked = state
            .master
            .switchover
            .as_ref()
            .is_some_and(|known| known.asked);
        let removes = matches!(
            action,
            Action::Api(ApiRequest::DeletePod { .. } | ApiRequest::DeleteClaim(..))
        );
        matches!(self, Self::Step(_)) || (has_asked && removes)
    }

    /// The step to take, what the request waits for, and its answer. At most one of them exists.
    pub(crate) fn parts(&self) -> (Option<Step>, Option<String>, Option<OrderAnswer>) {
        match self.clone() {
            Self::None => (None, None, None),
            Self::Step(step) => (Some(step), None, None),
            Self::Waiting(why) => (None, Some(why), None),
            Self::Answered(answer) => (None, None, Some(answer)),
        }
    }
}

/// Decides on the current request.
#[must_use]
pub fn read(now: &GroupView<'_>, state: &mut MasterState, outcomes: &Outcomes) -> Switchover {
    let Some(order) = now.observed.switchover.as_deref() else {
        state.switchover = None;
        return Switchover::None;
    };
    let known = state.switchover.take();
    let known = known.filter(|known| known.order == order);
    let mut known = known.unwrap_or_else(|| SwitchoverOrder::new(order, now.observed.at));
    let decided = decide(now, outcomes, &mut known);
    let why = match &decided {
        Switchover::None | Switchover::Answered(_) => None,
        Switchover::Step(_) => Some("the Dukes did not complete the switchover in time"),
        Switchover::Waiting(why) => {
            Some(why.as_str()).filter(|_| !is_followed(now, outcomes, &known))
        }
    };
    let is_late = lasted(Some(known.since), now.observed.at) >= PATIENCE;
    if let Some(why) = why.filter(|_| is_late) {
        let why = known.refusal.as_deref().unwrap_or(why);
        return Switchover::Answered(refusal(order, why));
    }
    if !matches!(decided, Switchover::Answered(_)) {
        state.switchover = Some(known);
    }
    decided
}

/// Whether the Dukes may be executing the request, so that a refusal could turn out to be wrong.
fn is_followed(now: &GroupView<'_>, outcomes: &Outcomes, known: &SwitchoverOrder) -> bool {
    let asked = lasted(outcomes.failover_asked, now.observed.at);
    let has_begun = known.asked && known.refusal.is_none() && asked < FAILOVER_PAUSE;
    has_begun || now.is_failing_over()
}

fn decide(now: &GroupView<'_>, outcomes: &Outcomes, known: &mut SwitchoverOrder) -> Switchover {
    let name = known.order.trim();
    let ordinal = now.desired.names.ordinal(name);
    if ordinal.is_none_or(|ordinal| ordinal >= now.desired.data) {
        let example = now.desired.names.pod(0);
        let why = format!("it is not a data pod of this Pipeline; use a name such as {example}");
        return Switchover::Answered(refusal(&known.order, &why));
    }
    let why = format!("requested by {}", label::SWITCHOVER_TO);
    if manual_failover::awaited_request(now).is_some() {
        // The Dukes promote the replica with the newest data. If that is another pod, a switchover follows.
        let failed = ("the failed master", now.agreed.map(|it| it.address));
        return request(now, failed, None, outcomes, &why)
            .map_or_else(Switchover::Waiting, Switchover::Step);
    }
    let pod = now.observed.data.iter().find(|pod| pod.facts.name == name);
    let (Some(pod), Some(master)) = (pod, now.master) else {
        return Switchover::Waiting(match now.master {
            Some(_) => format!("{name} does not exist"),
            None => "the group has no master".to_owned(),
        });
    };
    if let Err(why) = may_take_over(now, pod) {
        known.refusal = None;
        return Switchover::Waiting(why);
    }
    if pod.facts.uid == master.facts.uid {
        let note = format!("{name} is master, as requested");
        return Switchover::Answered(answer(&known.order, true, note));
    }
    if master.facts.terminating {
        let why = format!(
            "{} is being deleted and must step down first",
            master.facts.name
        );
        return Switchover::Waiting(why);
    }
    match hand_over(now, master, pod.address(), outcomes, &why) {
        Ok(step) => Switchover::Step(step),
        Err(why) => Switchover::Waiting(why),
    }
}

/// Refuses a request, whichever pod it names.
#[must_use]
pub fn refusal(order: &str, why: &str) -> OrderAnswer {
    let note = format!("the switchover to {:?} was refused: {why}", order.trim());
    answer(order, false, note)
}

fn answer(order: &str, granted: bool, note: String) -> OrderAnswer {
    OrderAnswer {
        annotation: label::SWITCHOVER_TO,
        order: order.to_owned(),
        granted,
        note,
    }
}
