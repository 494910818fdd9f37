//! The conditions about the master and the Dukes. Pure.

use super::{Decisions, failover, figures, pods};
use crate::{
    api::{ConditionStatus, ConditionType, Phase, Reason, Verdict},
    controller::{
        plan::{
            input::view::GroupView,
            master::{
                manual_failover, roles,
                seeding::{self, Seeding},
            },
        },
        state::ReconcileState,
    },
    redis_client::node::Role,
};

/// The condition `MasterAvailable`.
pub(super) fn available(
    now: &GroupView<'_>,
    decisions: &Decisions<'_>,
    state: &ReconcileState,
) -> Verdict {
    let no = |reason, message: String| {
        Verdict::new(ConditionType::MasterAvailable, false, reason, message)
    };
    if let Some(request) = manual_failover::awaited_request(now) {
        return no(Reason::SwitchoverRequired, request);
    }
    match decisions.seeding {
        Seeding::Waiting(why) => {
            let why = match pods::trouble(now, decisions.deployment, state) {
                Some(trouble) => format!("{why}; {trouble}"),
                None => why.clone(),
            };
            return no(Reason::NoMaster, why);
        }
        Seeding::Undecided(why) => return no(Reason::NeedsDecision, why.clone()),
        Seeding::Steps(_) if now.is_dukeless() && now.master_answers() => {}
        Seeding::Steps(_) => {
            return no(
                Reason::Seeding,
                "the operator is selecting a master".to_owned(),
            );
        }
        Seeding::NotNeeded => {}
    }
    let found = by_dukes(now);
    // Clients that waited for a new group connect at once, so its Service must route to the master first. Later, the agents
    // forward misrouted clients.
    let is_new = matches!(
        now.observed.status.phase,
        None | Some(Phase::Pending | Phase::Hibernating | Phase::Hibernated)
    );
    let selected = &now.observed.selected;
    let is_selected = now.master.is_some_and(|pod| pod.facts.is_among(selected));
    if is_new && found.truth == ConditionStatus::True && !is_selected {
        let why = format!(
            "waiting for Service/{} to route to the master",
            now.desired.names.data()
        );
        return no(Reason::NotYet, why);
    }
    found
}

/// Leads with the pods in back-off while the group has no master.
pub(super) fn with_back_off(now: &GroupView<'_>, mut found: Verdict) -> Verdict {
    let waits = matches!(
        found.reason,
        Reason::FailingOver | Reason::NoMaster | Reason::NeedsDecision
    );
    if waits
        && !now.master_answers()
        && let Some(pods) = seeding::back_off(now)
    {
        found.message = format!("{pods}; {}", found.message);
    }
    found
}

/// The verdict on whether the Dukes' master accepts writes.
pub(super) fn by_dukes(now: &GroupView<'_>) -> Verdict {
    let no = |reason, message: String| {
        Verdict::new(ConditionType::MasterAvailable, false, reason, message)
    };
    if !now.has_majority() {
        return no(Reason::NoMajority, lack_of_dukes(now));
    }
    // The Dukes report why a promotion has to wait.
    let said = now.remembering().map(|(_, report)| report.reason.as_str());
    let said = said.into_iter().find(|reason| !reason.is_empty());
    let with = |what: &str| match said {
        Some(why) => format!("{what}: {why}"),
        None => what.to_owned(),
    };
    if now.is_failing_over() || now.master_is_down() {
        let what = if now.is_moving_master() {
            failover::IS_MOVED
        } else {
            "the Dukes are performing a failover"
        };
        return no(Reason::FailingOver, with(what));
    }
    let Some(pod) = now.master else {
        return no(Reason::FailingOver, with("the master's pod is gone"));
    };
    let name = &pod.facts.name;
    if pod
        .answer
        .given()
        .is_some_and(|report| report.role != Role::Master)
    {
        return no(
            Reason::FailingOver,
            format!("{name} has been restarted and is not master yet"),
        );
    }
    if now.desired.master.follow.read_only {
        let message = format!("{name} is master; spec.readOnly makes it reject writes");
        return Verdict::new(
            ConditionType::MasterAvailable,
            true,
            Reason::ReadOnly,
            message,
        );
    }
    if now.is_master_full() {
        let message =
            format!("{name} is master and serves reads; see ResourcesAvailable for its disk");
        return Verdict::new(
            ConditionType::MasterAvailable,
            true,
            Reason::AsWanted,
            message,
        );
    }
    let following = figures::replicas_in_sync(now);
    let needed = now.desired.config.live.get("min-replicas-to-write");
    let needed = needed.and_then(|number| number.parse::<usize>().ok());
    if let Some(needed) = needed.filter(|needed| following < *needed) {
        return no(
            Reason::TooFewReplicas,
            format!("{name} rejects writes until {needed} of its replicas are in sync"),
        );
    }
    let kind = ConditionType::MasterAvailable;
    Verdict::new(
        kind,
        true,
        Reason::AsWanted,
        format!("{name} accepts writes"),
    )
}

/// Explains a missing majority of Dukes. Dukes on a dead node count as voters until they are known to be gone.
fn lack_of_dukes(now: &GroupView<'_>) -> String {
    let what = "too few Dukes are available to identify the master";
    let lost = now
        .silent()
        .filter(|duke| duke.facts.is_overdue(now.observed.time));
    let lost: Vec<String> = lost
        .map(|duke| {
            let node = duke.facts.node.as_deref().unwrap_or("no node");
            format!("{} on {node}", duke.facts.name)
        })
        .collect();
    if lost.is_empty() {
        return what.to_owned();
    }
    format!(
        "{what}; {} may still be voting. If that node is permanently gone, remove it with \
         kubectl delete node so that the operator can replace its Dukes",
        lost.join(", ")
    )
}

/// The condition `DukesAgree`.
pub(super) fn agreement(now: &GroupView<'_>) -> Verdict {
    let kind = ConditionType::DukesAgree;
    if now.is_dukeless() {
        let pod = now.desired.names.pod(0);
        return if now.is_agent_in_use() {
            let message = format!("the agent of {pod} stands in for the Dukes");
            Verdict::new(kind, true, Reason::AsWanted, message)
        } else {
            let message =
                format!("neither a Duke nor the agent of {pod} answers Sentinel clients yet");
            Verdict::new(kind, false, Reason::NotYet, message)
        };
    }
    let (answering, remembering) = (now.answering().count(), now.remembering().count());
    let (majority, size) = (now.majority(), now.size);
    if answering < majority {
        let message = format!("fewer than {majority} of {size} Dukes respond");
        return Verdict::new(kind, false, Reason::NoMajority, message);
    }
    if remembering < majority {
        let message = format!("fewer than {majority} of {size} Dukes have election state");
        return Verdict::new(kind, false, Reason::NoMemory, message);
    }
    if now.agreeing() < majority {
        let message = format!("fewer than {majority} of {size} Dukes agree on the master");
        return Verdict::new(kind, false, Reason::Disagreement, message);
    }
    Verdict::new(
        kind,
        true,
        Reason::AsWanted,
        "a majority of the Dukes agrees on the master",
    )
}

/// The condition `MasterAvailable` while the operator does not apply the spec.
pub(super) fn available_while_halted(now: &GroupView<'_>) -> Verdict {
    if !seeding::is_needed(now) {
        return by_dukes(now);
    }
    let message =
        "the group has no master, and the operator selects none while it is not applying the spec";
    Verdict::new(
        ConditionType::MasterAvailable,
        false,
        Reason::NoMaster,
        message,
    )
}

/// The condition `SwitchingOver`, which is present only during a switchover.
pub(super) fn switching_over(now: &GroupView<'_>) -> Option<Verdict> {
    let is_moving =
        roles::present_master(now).is_none() && now.has_majority() && now.is_moving_master();
    let kind = ConditionType::SwitchingOver;
    is_moving.then(|| Verdict::new(kind, true, Reason::FailingOver, failover::IS_MOVED))
}
