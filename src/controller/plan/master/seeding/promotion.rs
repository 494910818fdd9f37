//! Chooses the first master of a restored group or a promoted standby. Pure.

use std::cmp::Reverse;

use pipeline_mover_api::Position;

use super::{choice::Choice, evidence::is_last_master};
use crate::{
    api::{FollowStage, FollowStatus, follow::under_way, label},
    controller::{
        observe::DataPod,
        plan::{
            input::view::GroupView,
            step::{Action, ApiRequest, Step},
        },
    },
    redis_client::node::{NodeReport, Role},
};

/// Whether a server has applied a replication stream up to a position.
pub(in crate::controller::plan) fn has_reached(report: &NodeReport, position: &Position) -> bool {
    let own = &report.history;
    let is_past = (own.id == position.history && report.offset >= position.offset)
        || (own.before == position.history && own.left >= position.offset);
    is_past && !report.loading && report.usage.replication_errors == 0
}

/// The servers that may become the first master.
pub(in crate::controller::plan) fn eligible<'a>(
    now: &GroupView<'a>,
    progress: &FollowStatus,
) -> Vec<(&'a DataPod, &'a NodeReport)> {
    let is_complete = |report: &NodeReport| {
        let position = progress.position.as_ref();
        position.is_none_or(|text| text.parse().is_ok_and(|it| has_reached(report, &it)))
    };
    now.servers().filter(|(_, it)| is_complete(it)).collect()
}

/// The choice during a promotion. The ordinary rules apply once a server is, or may be, master.
pub(super) fn choose<'a>(now: &GroupView<'a>) -> Option<Choice<'a>> {
    let status = &now.observed.status;
    let (_, progress) = under_way(status).filter(|(_, it)| it.stage == FollowStage::Promoting)?;
    let eligible = eligible(now, progress);
    let may_be_master =
        status.last_master.is_some() && !eligible.iter().any(|(pod, _)| is_last_master(now, pod));
    if may_be_master || now.servers().any(|(_, it)| it.role == Role::Master) {
        return None;
    }
    // Offsets can be compared only after they have stopped moving.
    // A shard's servers cannot be detached, but the stream of its restore has ended.
    let may_move = |it: &NodeReport| !it.is_blank() && now.desired.shard.is_none();
    if let Some((pod, _)) = eligible.iter().find(|(_, it)| may_move(it) || it.loading) {
        let why = format!("{} is still replicating or loading", pod.facts.name);
        return Some(Choice::Wait(why));
    }
    let is_current = |report: &NodeReport| {
        let ids = [&report.history.id, &report.history.before];
        report.has_place()
            && progress
                .history
                .as_ref()
                .is_some_and(|it| ids.contains(&it))
    };
    let best = eligible.into_iter().max_by_key(|(pod, it)| {
        let amount = (is_current(it), it.has_place(), it.offset, it.keys);
        (amount, Reverse(pod.ordinal))
    });
    let Some((pod, report)) = best else {
        return Some(Choice::Wait(
            "no server with the complete data responds".to_owned(),
        ));
    };
    if progress.position.is_some() {
        let why = "it has all of the source's data".to_owned();
        return Some(Choice::Take {
            pod,
            why,
            lost: None,
        });
    }
    if let Some(silent) = now.silent_server().filter(|_| !is_current(report)) {
        return Some(Choice::Undecided(format!(
            "{silent} may have newer data and does not respond. To continue with {} keys at offset {}, \
             annotate the Pipeline with {}={}",
            report.keys,
            report.offset,
            label::ACCEPT_DATA_LOSS,
            pod.facts.name
        )));
    }
    Some(Choice::Take {
        pod,
        why: "it has the most data, and promotion is forced".to_owned(),
        lost: Some(loss(progress, report)),
    })
}

/// Routes clients to the first master without waiting for the next reconcile. They cannot write until then.
pub(super) fn label_master(now: &GroupView<'_>, pod: &DataPod) -> Option<Step> {
    let is_first =
        now.stage() == Some(FollowStage::Promoting) && now.observed.status.last_master.is_none();
    let action = Action::Api(ApiRequest::LabelPod {
        name: pod.facts.name.clone(),
        uid: pod.facts.uid.clone(),
        role: Some(label::ROLE_MASTER),
        deposes: false,
    });
    is_first.then(|| Step::new(action, format!("{} is master", pod.facts.name)))
}

fn loss(progress: &FollowStatus, report: &NodeReport) -> String {
    let missing = match &progress.last_contact {
        Some(time) if report.has_place() || report.keys > 0 => format!(
            "it may lack writes that the source accepted after about {:.0}, when it was {} s behind",
            time.0,
            progress.lag_seconds.unwrap_or_default()
        ),
        Some(_) | None => "it has no copy of the source's data".to_owned(),
    };
    format!("the standby was promoted by force; {missing}. Keep clients away from the source")
}
