//! With `automaticFailover: false`, a user decides which pod replaces a failed master. Pure.

use super::{
    data_loss::Order,
    seeding::{self, Seeding},
};
use crate::{
    api::label,
    controller::{
        plan::{
            input::view::GroupView,
            step::{Action, ServerCommand},
        },
        state::MasterState,
    },
};

const WHAT: &str = "the master is down and spec.automaticFailover is false";

/// What a user has to do, if the Dukes could replace a failed master and wait for a request.
pub(crate) fn awaited_request(now: &GroupView<'_>) -> Option<String> {
    let is_down = now.has_majority() && now.master_is_down() && !now.is_failing_over();
    let is_awaited = is_down && now.remembering().any(|(_, duke)| duke.awaits_request);
    let name = now.desired.names.pipeline();
    is_awaited
        .then(|| format!("{WHAT}; to promote a replica, run kubectl pipeline switchover {name}"))
}

/// Plans the bootstrap, but asks for a decision where the Dukes wait for one, or where a bootstrap would move the master to another pod.
pub(crate) fn seed(now: &GroupView<'_>, state: &mut MasterState, order: &Order<'_>) -> Seeding {
    let seeding = seeding::seed(now, state, order);
    if now.desired.pods.lifecycle.automatic_failover || *order != Order::None {
        return seeding;
    }
    let last = now.observed.status.last_master.as_ref();
    if let Seeding::Steps(steps) = &seeding {
        let promoted = steps.iter().find_map(|step| {
            let Action::Server(server, ServerCommand::Promote { .. }) = &step.action else {
                return None;
            };
            let pod = now.observed.data_at(server.ip())?;
            Some((&pod.facts.name, pod.answer.given()?))
        });
        if let Some((pod, report)) =
            promoted.filter(|(pod, _)| last.is_some_and(|last| last.pod != **pod))
        {
            return Seeding::Undecided(format!(
                "{WHAT}. {pod} has the newest data ({} keys, offset {}); to promote it, annotate the Pipeline with {}={pod}",
                report.keys,
                report.offset,
                label::ACCEPT_DATA_LOSS
            ));
        }
    } else if let Some(request) = awaited_request(now) {
        return Seeding::Undecided(request);
    }
    seeding
}
