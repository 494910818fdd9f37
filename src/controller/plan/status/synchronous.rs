//! The condition `Synchronous`: whether every reply of the master waits for replicas. Pure.
//!
//! It is advisory. What keeps it from being True also shows in `MasterAvailable` or `ConfigApplied`, which decide the phase.

use super::figures;
use crate::{
    api::{
        ConditionType, Phase, Reason, Verdict,
        gate::{self, Mode},
    },
    controller::plan::{
        config::synchronous::{Synchronous, Wait, is_announced},
        input::{mode::Activity, view::GroupView},
    },
};

/// For how long a client that bypassed the gate is reported.
const BYPASS_SECONDS: u64 = 60;

#[derive(Clone, Debug, Eq, PartialEq)]
pub(super) enum Finding {
    Absent,
    InForce(String),
    /// The class is being turned on, or off if the condition is not shown.
    Changing {
        wait: Wait,
        is_shown: bool,
    },
    /// Another condition has the cause.
    Unobserved(String),
    Broken(Reason, String),
}

impl Finding {
    pub(super) fn of(now: &GroupView<'_>, plan: &Synchronous) -> Self {
        let is_shown = now.is_synchronous();
        let changing = |wait| Self::Changing { wait, is_shown };
        let waits = |what: &str| changing(Wait::For(what.to_owned()));
        if now.mode().activity != Activity::Serving || (!is_shown && plan.wait.is_none()) {
            return Self::Absent;
        }
        if let Some(wait) = plan.wait.clone() {
            return changing(wait);
        }
        let Some(master) = now.master.filter(|_| now.master_answers()) else {
            return Self::Unobserved("the group has no master that responds".to_owned());
        };
        let (name, status) = (&master.facts.name, &now.observed.status);
        let is_new = matches!(
            status.phase,
            None | Some(Phase::Pending | Phase::Hibernating | Phase::Hibernated)
        );
        let Some(report) = now.gate_of(master) else {
            let why = format!("the agent of {name} does not respond");
            return if is_new {
                waits(&why)
            } else {
                Self::Unobserved(why)
            };
        };
        let needed = report
            .confirmations
            .unwrap_or_else(|| gate::confirmations(now.counted_pods()));
        if report.waiting_seconds > Some(0) || figures::replicas_in_sync(now) < needed {
            let why = format!(
                "{name} answers nothing after a write until {needed} of its replicas confirm it; restore the replicas, or choose another \
                 spec.durability to serve without them"
            );
            return if is_new {
                waits("waiting for replicas to sync")
            } else {
                Self::Broken(Reason::WaitingForReplicas, why)
            };
        }
        if report.mode != Some(Mode::Exclusive) || !report.swept || !is_announced(now, true) {
            return waits("clients are moving to the gate");
        }
        // Without a majority of the Dukes, the gate keeps its count and no election can happen.
        if report.confirmations.is_none() || (now.has_majority() && !now.do_counts_overlap()) {
            return waits(
                "waiting for the Dukes and the master's gate to apply the confirmation count",
            );
        }
        if let Some(bypass) = report
            .bypass
            .as_ref()
            .filter(|it| it.age_seconds < BYPASS_SECONDS)
        {
            // With several such clients, a message that named the latest one would change on every reconcile.
            let known = ConditionType::Synchronous.find(&status.conditions);
            let known = known.filter(|it| it.reason == Reason::Bypassed.as_str());
            let why = known.map_or_else(
                || bypassed(name, &bypass.client, &now.desired.names.data()),
                |it| it.message.clone(),
            );
            return Self::Broken(Reason::Bypassed, why);
        }
        Self::InForce(format!(
            "{name} holds each reply until {needed} of its replicas have the writes behind it"
        ))
    }

    /// What shows in `MasterAvailable` or `ConfigApplied`, if that has nothing else to report.
    pub(super) fn effect(&self) -> Option<Verdict> {
        let (reason, message) = match self {
            Self::Absent | Self::InForce(_) | Self::Unobserved(_) => return None,
            Self::Broken(reason, message) => (*reason, message),
            Self::Changing { wait, .. } => match wait {
                Wait::For(what) => (Reason::NotYet, what),
                Wait::Blocked(why) => (Reason::Blocked, why),
            },
        };
        let kind = if reason == Reason::WaitingForReplicas {
            ConditionType::MasterAvailable
        } else {
            ConditionType::ConfigApplied
        };
        Some(Verdict::new(kind, false, reason, message))
    }

    pub(super) fn verdict(self) -> Option<Verdict> {
        let (holds, reason, message) = match self {
            Self::Absent
            | Self::Changing {
                is_shown: false, ..
            } => return None,
            Self::InForce(message) => (true, Reason::InForce, message),
            Self::Changing {
                wait: Wait::For(why) | Wait::Blocked(why),
                ..
            }
            | Self::Unobserved(why) => (false, Reason::NotYet, why),
            Self::Broken(reason, message) => (false, reason, message),
        };
        Some(Verdict::new(
            ConditionType::Synchronous,
            holds,
            reason,
            message,
        ))
    }
}

fn bypassed(master: &str, client: &str, service: &str) -> String {
    format!(
        "{master} disconnected a client ({client}) that used the pod's address, where writes are not protected; connect through \
         Service/{service} or Sentinel discovery"
    )
}
