//! Publishes the servers' roles to Kubernetes: the pod labels that the Services select, and the endpoints of the operator's own
//! EndpointSlices. Pure.
//!
//! A pod whose processes have ended is removed from the slices first, because its address may soon be reused. While no Duke
//! responds, the master in the status keeps its role.

use std::net::SocketAddr;

use k8s_openapi::api::core::v1::Service;

use crate::{
    api::{
        Phase,
        label::{ROLE_DUKE, ROLE_MASTER, ROLE_OUT_OF_SYNC, ROLE_REPLICA},
        mover::Task,
    },
    controller::{
        observe::{Answer, DataPod, DukePod, MainContainer, PodFacts},
        plan::{
            input::{topology, view::GroupView},
            step::{Action, ApiRequest, Step},
        },
    },
    kubernetes::kind::{Kind, ObjectId},
    redis_client::{
        duke::KnownNode,
        node::{NodeReport, Role},
    },
    render::Endpoint,
};

/// The endpoints of the operator's slices for the Service `pipeline-<NAME>`.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Endpoints {
    /// The master, until Kubernetes' own slices list it.
    pub master: Option<Endpoint>,
    /// The Dukes.
    pub dukes: Vec<Endpoint>,
    /// The data pods, for their exporters.
    pub exporters: Vec<Endpoint>,
}

/// The master according to the Dukes or, if they report none, to the status.
#[must_use]
pub fn master_pod<'a>(now: &GroupView<'a>) -> Option<&'a DataPod> {
    if now.agreed.is_some() || now.is_following() {
        return now.master;
    }
    let last = now.observed.status.last_master.as_ref()?;
    now.observed
        .data
        .iter()
        .filter(|pod| pod.facts.name == last.pod)
        .filter(|pod| {
            pod.address()
                .is_some_and(|known| known.to_string() == last.address)
        })
        .find(|pod| !pod.facts.is_over() && !says_otherwise(pod))
}

/// The master to report in the status. `None` while it is gone, considered down or being replaced.
#[must_use]
pub fn present_master<'a>(now: &GroupView<'a>) -> Option<&'a DataPod> {
    let pod = master_pod(now).filter(|pod| !pod.facts.is_over())?;
    let holds = if now.has_majority() {
        !now.is_failing_over() && !now.master_is_down() && !says_otherwise(pod)
    } else {
        // Without a majority of the Dukes, only the server itself can confirm its role.
        pod.answers_as_master()
    };
    holds.then_some(pod)
}

/// Whether a pod's server reports that it is not master.
pub(crate) fn says_otherwise(pod: &DataPod) -> bool {
    pod.answer
        .given()
        .is_some_and(|report| report.role != Role::Master)
}

/// Whether the master's pod must leave the Service because its server has restarted. A master that stepped down in a switchover
/// stays until its successor is known: its agent is about to forward clients, and proxies without an endpoint would refuse them
/// for a second.
fn is_restarted(now: &GroupView<'_>, master: &DataPod) -> bool {
    let has_made_way = now.is_moving_master() && master.facts.role.as_deref() == Some(ROLE_MASTER);
    says_otherwise(master) && !has_made_way
}

/// Whether the replicas Service has to select the master, because it would have no endpoint otherwise.
pub(crate) fn reads_from_master(now: &GroupView<'_>) -> bool {
    let serves = |role| {
        let mut pods = now.observed.data.iter().map(|pod| &pod.facts);
        // The master of a group of one pod serves while it terminates.
        let may_terminate = role == ROLE_MASTER && now.desired.pods.one_pod.is_some();
        pods.any(|it| {
            it.role.as_deref() == Some(role) && it.ready && (may_terminate || !it.terminating)
        })
    };
    serves(ROLE_MASTER) && !serves(ROLE_REPLICA)
}

/// Whether the Dukes' Services have to ignore readiness: no Duke passes its probe, although one could answer clients.
pub(crate) fn publishes_unready_dukes(now: &GroupView<'_>) -> bool {
    let is_selected = |pod: &DukePod| !pod.facts.terminating && role_of_duke(now, pod) == ROLE_DUKE;
    // The Dukes of a new group are about to pass their first probe.
    let is_new = now.observed.status.phase == Some(Phase::Pending);
    !is_new
        && !now
            .observed
            .dukes
            .iter()
            .any(|pod| is_selected(pod) && pod.facts.ready)
        && now.remembering().any(|(pod, _)| is_selected(pod))
}

/// The desired endpoints of the operator's slices.
#[must_use]
pub fn endpoints(now: &GroupView<'_>) -> Endpoints {
    // A server that restarted at the master's address accepts no writes and has no data yet.
    let master = master_pod(now)
        .filter(|pod| !is_restarted(now, pod) && is_passed_over(now, &pod.facts))
        .filter(|pod| pod.facts.terminating || !topology::is_starting(now))
        .and_then(|pod| endpoint(&pod.facts))
        .map(|it| Endpoint { ready: true, ..it });
    let ignores_probes = publishes_unready_dukes(now);
    let duke_endpoint = |pod: &DukePod| {
        let mut listed = endpoint(&pod.facts)?;
        listed.ready |= ignores_probes
            && now
                .remembering()
                .any(|(it, _)| it.facts.uid == pod.facts.uid);
        Some(listed)
    };
    let dukes = now
        .observed
        .dukes
        .iter()
        .filter(|pod| !pod.facts.is_over() && role_of_duke(now, pod) == ROLE_DUKE)
        .filter_map(duke_endpoint);
    let dukes = if now.is_agent_in_use() {
        let agent = now
            .observed
            .first_pod()
            .and_then(|pod| endpoint(&pod.facts));
        Vec::from_iter(agent.map(|it| Endpoint { ready: true, ..it }))
    } else {
        dukes.collect()
    };
    let exporters = now
        .observed
        .data
        .iter()
        .filter(|pod| !pod.facts.is_over())
        .filter_map(|pod| endpoint(&pod.facts))
        .collect();
    Endpoints {
        master,
        dukes,
        exporters,
    }
}

/// Whether a master is running, and Kubernetes' own slices do not list it yet.
///
/// Those slices follow the labels, and a master change needs two label writes. The Service would have no endpoint between them
/// and for up to a second afterwards, because Kubernetes rate-limits slice updates. New connections would then be refused.
/// Terminating pods count too: if two are deleted together, one may hand over to the other.
fn is_passed_over(now: &GroupView<'_>, master: &PodFacts) -> bool {
    let runs = master.is_living() && master.main == MainContainer::Running;
    let serves = master.ready || (runs && !requires_readiness(now));
    serves && !master.is_over() && !master.is_among(&now.observed.selected)
}

/// Whether the live master Service skips an unready pod. The operator's slices follow it, also while the spec is invalid.
fn requires_readiness(now: &GroupView<'_>) -> bool {
    let id = ObjectId {
        kind: Kind::Service,
        name: now.desired.names.data(),
    };
    let service = now.observed.live.get(&id);
    let spec = service.and_then(|it| it.downcast::<Service>()?.spec.as_ref());
    spec.is_some_and(|it| it.publish_not_ready_addresses != Some(true))
}

fn endpoint(facts: &PodFacts) -> Option<Endpoint> {
    Some(Endpoint {
        pod: facts.name.clone(),
        uid: facts.uid.clone(),
        node: facts.node.clone(),
        address: facts.ip?,
        second_address: facts.second_ip,
        ready: facts.ready,
        terminating: facts.terminating,
    })
}

/// The steps that update every pod's role label.
#[must_use]
pub fn label(now: &GroupView<'_>) -> Vec<Step> {
    label_data(now)
        .into_iter()
        .chain(label_dukes(now))
        .collect()
}

/// Like [`label`], but takes the data pods out of their Services. Those that are being deleted leave by themselves.
pub(crate) fn withhold(now: &GroupView<'_>) -> Vec<Step> {
    let pods = now.observed.data.iter().map(|pod| &pod.facts);
    // Without a status, the label is the only record that the group has had a master.
    let is_record = |role: &str| role == ROLE_MASTER && now.observed.status.last_master.is_none();
    let labelled =
        pods.filter(|it| it.is_living() && it.role.as_deref().is_some_and(|role| !is_record(role)));
    let data = labelled.map(|it| {
        step(
            it,
            None,
            format!("{} has not joined the cluster yet", it.name),
        )
    });
    data.chain(label_dukes(now)).collect()
}

fn label_dukes(now: &GroupView<'_>) -> Vec<Step> {
    let dukes = now.observed.dukes.iter().filter(|pod| !pod.facts.is_over());
    dukes
        .map(|pod| (&pod.facts, role_of_duke(now, pod)))
        .filter(|(facts, role)| facts.role.as_deref() != Some(role))
        .map(|(facts, role)| step(facts, Some(role), format!("{} is {role}", facts.name)))
        .collect()
}

/// A Duke's role label. A Duke on a dead node stays Ready for most of a minute, so the label takes it out of the Service sooner.
fn role_of_duke(now: &GroupView<'_>, pod: &DukePod) -> &'static str {
    let is_it = |member: &SocketAddr| Some(member.ip()) == pod.facts.ip;
    let reports = now.remembering().map(|(_, report)| report);
    let missing = reports.filter(|report| report.lost_members.iter().any(is_it));
    let was_out = pod.facts.role.as_deref() == Some(ROLE_OUT_OF_SYNC);
    let is_out = match pod.answer {
        Answer::Given(_) => false,
        // It is also readmitted if no other Duke can report on it, because it may be the only one that clients can reach.
        Answer::Missing(_) if was_out => missing.count() > 0,
        Answer::Missing(_) => pod.facts.ready && missing.count() >= now.majority(),
        Answer::NotAsked => was_out,
    };
    if is_out { ROLE_OUT_OF_SYNC } else { ROLE_DUKE }
}

/// Labels the data pods. The old master is relabelled first, so that the master Service never selects two pods.
fn label_data(now: &GroupView<'_>) -> Vec<Step> {
    if now.is_following() {
        return label_followers(now);
    }
    let Some(master) = master_pod(now) else {
        return unlabel_restarted(now);
    };
    let name = &master.facts.name;
    let mut steps: Vec<Step> = now
        .observed
        .data
        .iter()
        .filter(|pod| !pod.facts.is_over() && pod.facts.uid != master.facts.uid)
        .filter_map(|pod| Some((pod, role_beside_master(now, pod)?)))
        .filter(|(pod, role)| pod.facts.role.as_deref() != Some(role))
        .map(|(pod, role)| {
            let why = format!("{name} is master, and {} is {role}", pod.facts.name);
            step(&pod.facts, Some(role), why)
        })
        .collect();
    // Keep the two label writes that clients wait for adjacent, with no step between them that could fail.
    steps.sort_by_key(|step| !step.action.is_foundation());
    let is_labelled = master.facts.role.as_deref() == Some(ROLE_MASTER);
    if is_restarted(now, master) {
        // A restarted server accepts no writes and may be empty, until it or another server is promoted.
        let why = format!("{name} was restarted and is not master yet");
        steps.extend(is_labelled.then(|| step(&master.facts, None, why)));
    } else if !is_labelled {
        let why = format!("{name} is master");
        steps.push(step(&master.facts, Some(ROLE_MASTER), why));
    }
    steps
}

/// Takes a restarted server out of the master Service, which ignores readiness, while the group has no master.
fn unlabel_restarted(now: &GroupView<'_>) -> Vec<Step> {
    // Without a status, the label is the only record that the group has had a master.
    let pods = now
        .observed
        .data
        .iter()
        .filter(|_| now.observed.status.last_master.is_some());
    pods.filter(|pod| {
        pod.facts.role.as_deref() == Some(ROLE_MASTER) && !pod.facts.ready && says_otherwise(pod)
    })
    .map(|pod| {
        step(
            &pod.facts,
            None,
            format!("{} is no longer master", pod.facts.name),
        )
    })
    .collect()
}

/// A standby's pods serve reads once they have a copy. No Service selects a pod during a restore.
fn label_followers(now: &GroupView<'_>) -> Vec<Step> {
    let is_standby = now.followed_task() == Some(Task::Link);
    let relabel = |pod: &DataPod| {
        let present = pod.facts.role.as_deref();
        let has_copy = now.keeps_up(pod) || present == Some(ROLE_REPLICA);
        let role = (is_standby && has_copy).then_some(ROLE_REPLICA);
        let why = format!("{} follows a source outside the group", pod.facts.name);
        (present != role && !pod.facts.is_over()).then(|| step(&pod.facts, role, why))
    };
    now.observed.data.iter().filter_map(relabel).collect()
}

/// The label for a pod other than the master. `None` leaves it unchanged.
fn role_beside_master(now: &GroupView<'_>, pod: &DataPod) -> Option<&'static str> {
    if now.keeps_up(pod) {
        return Some(ROLE_REPLICA);
    }
    // A pod gets its first label only after its initial sync.
    let role = pod.facts.role.as_deref()?;
    if pod.facts.ready && !pod.facts.terminating && is_cut_off(now, pod) {
        return Some(ROLE_OUT_OF_SYNC);
    }
    (role == ROLE_MASTER || is_back_unseen(now, pod)).then_some(ROLE_REPLICA)
}

/// Whether a pod that does not keep up is partitioned from the group, while the master is not.
///
/// Readiness shows this late or never. An agent takes up to twenty seconds, a partitioned one does not learn that its master was
/// replaced, and the pods of a dead node stay Ready for most of a minute.
fn is_cut_off(now: &GroupView<'_>, pod: &DataPod) -> bool {
    let has_master = !now.master_is_down() && !now.is_failing_over();
    let is_down = |server: &KnownNode| !server.up;
    let is_lost = has_master && now.most_find(pod, is_down);
    match &pod.answer {
        Answer::Given(own) => is_lost || (now.says_in_sync(pod) && another_hears_more(now, own)),
        Answer::Missing(_) => is_lost,
        // Right after a master change, only the Duke that led it may have answered.
        Answer::NotAsked => {
            pod.facts.role.as_deref() == Some(ROLE_MASTER) && now.how_many_find(pod, is_down) > 0
        }
    }
}

/// Whether another replica has heard from the master much more recently, which rules out a stalled master.
fn another_hears_more(now: &GroupView<'_>, own: &NodeReport) -> bool {
    let others = now.others().filter(|other| now.keeps_up(other));
    let mut reports = others.filter_map(|other| other.answer.given());
    // The values are rounded to whole seconds.
    reports.any(|other| own.unheard_seconds.saturating_sub(other.unheard_seconds) >= 2)
}

/// Whether a pod that the operator cannot reach is a working replica, according to its readiness and the Dukes.
fn is_back_unseen(now: &GroupView<'_>, pod: &DataPod) -> bool {
    let follows = |server: &KnownNode| server.up && server.role == ROLE_REPLICA;
    matches!(pod.answer, Answer::Missing(_)) && pod.facts.ready && now.most_find(pod, follows)
}

fn step(facts: &PodFacts, role: Option<&'static str>, why: String) -> Step {
    let action = Action::Api(ApiRequest::LabelPod {
        name: facts.name.clone(),
        uid: facts.uid.clone(),
        role,
        deposes: facts.role.as_deref() == Some(ROLE_MASTER),
    });
    Step::new(action, why)
}
