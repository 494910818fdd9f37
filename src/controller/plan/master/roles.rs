//! Writes down who is master, for those that ask Kubernetes: the role labels of the pods, by which
//! Services select the master, the replicas and the Dukes, and who is in our EndpointSlices. Pure.
//!
//! A pod whose processes are gone is out of the slices before anything else happens, since its
//! address may soon be someone else's. While no Duke can be asked, what is on record stays.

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

/// Where our slices of the Service `pipeline-<NAME>` lead.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Endpoints {
    /// The master, until Kubernetes' own slices lead there.
    pub master: Option<Endpoint>,
    /// The Dukes.
    pub dukes: Vec<Endpoint>,
    /// The data pods, for their exporters.
    pub exporters: Vec<Endpoint>,
}

/// The pod that takes writes, as far as anybody knows.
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

/// The pod that is master at this moment, for people and programs that read the status; nobody
/// while it is gone, held for dead or being replaced.
#[must_use]
pub fn present_master<'a>(now: &GroupView<'a>) -> Option<&'a DataPod> {
    let pod = master_pod(now).filter(|pod| !pod.facts.is_over())?;
    let holds = if now.has_majority() {
        !now.is_failing_over() && !now.master_is_down() && !says_otherwise(pod)
    } else {
        // No majority of Dukes can be asked: only the server itself can say so.
        pod.answers_as_master()
    };
    holds.then_some(pod)
}

/// Whether a pod's server answers that it is no master.
pub(crate) fn says_otherwise(pod: &DataPod) -> bool {
    pod.answer
        .given()
        .is_some_and(|report| report.role != Role::Master)
}

/// Whether the master's pod has to leave the Service since its server was started anew. One that has made way in a planned move
/// stays until its successor is named: its agent is about to pass clients on, and proxies that find no pod refuse them for a second.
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

/// Who is behind the Service `pipeline-<NAME>`.
#[must_use]
pub fn endpoints(now: &GroupView<'_>) -> Endpoints {
    // A server that was started anew at the master's address takes no writes and has no data yet.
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

/// Whether a master runs, and Kubernetes' own slices do not lead there yet.
///
/// They follow the labels, of which a new master changes two. Between them the Service would lead to nobody, and for a second
/// after it, since Kubernetes changes the slices of a Service no more often: who connects then would be refused. That holds
/// for a pod that is being deleted, too: of two that are deleted at once one may hand over to the other.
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

/// The steps that make every pod's label say its role.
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

/// A Duke on a dead node stays ready for most of a minute, in which each client that is led there waits in vain.
fn role_of_duke(now: &GroupView<'_>, pod: &DukePod) -> &'static str {
    let is_it = |member: &SocketAddr| Some(member.ip()) == pod.facts.ip;
    let reports = now.remembering().map(|(_, report)| report);
    let missing = reports.filter(|report| report.lost_members.iter().any(is_it));
    let was_out = pod.facts.role.as_deref() == Some(ROLE_OUT_OF_SYNC);
    let is_out = match pod.answer {
        Answer::Given(_) => false,
        // It is let in again also if no other Duke is left to speak: it may be all that clients have.
        Answer::Missing(_) if was_out => missing.count() > 0,
        Answer::Missing(_) => pod.facts.ready && missing.count() >= now.majority(),
        Answer::NotAsked => was_out,
    };
    if is_out { ROLE_OUT_OF_SYNC } else { ROLE_DUKE }
}

/// The old master's label comes first, so that the Service of the master never leads to two.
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
    // Nothing that may fail stands between the two labels that clients wait for.
    steps.sort_by_key(|step| !step.action.is_foundation());
    let is_labelled = master.facts.role.as_deref() == Some(ROLE_MASTER);
    if is_restarted(now, master) {
        // A server that was started anew takes no writes and may have no data until it has its role
        // back, or another one has it.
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

/// The label of a pod that is not the master's; nothing if it stays as it is.
fn role_beside_master(now: &GroupView<'_>, pod: &DataPod) -> Option<&'static str> {
    if now.keeps_up(pod) {
        return Some(ROLE_REPLICA);
    }
    // The first label is given when the first copy is complete.
    let role = pod.facts.role.as_deref()?;
    if pod.facts.ready && !pod.facts.terminating && is_cut_off(now, pod) {
        return Some(ROLE_OUT_OF_SYNC);
    }
    (role == ROLE_MASTER || is_back_unseen(now, pod)).then_some(ROLE_REPLICA)
}

/// Whether a pod that does not keep up has lost the group, while the master has not.
///
/// Its readiness tells late, or never. An agent takes up to twenty seconds, one behind a cut does not hear that its master was replaced,
/// and the pods of a dead node stay ready for most of a minute.
fn is_cut_off(now: &GroupView<'_>, pod: &DataPod) -> bool {
    let has_master = !now.master_is_down() && !now.is_failing_over();
    let is_down = |server: &KnownNode| !server.up;
    let is_lost = has_master && now.most_find(pod, is_down);
    match &pod.answer {
        Answer::Given(own) => is_lost || (now.says_in_sync(pod) && another_hears_more(now, own)),
        Answer::Missing(_) => is_lost,
        // Right after a switch only the Duke that made it is heard.
        Answer::NotAsked => {
            pod.facts.role.as_deref() == Some(ROLE_MASTER) && now.how_many_find(pod, is_down) > 0
        }
    }
}

/// Whether another replica has heard the master well after this one: then that does not just stand still.
fn another_hears_more(now: &GroupView<'_>, own: &NodeReport) -> bool {
    let others = now.others().filter(|other| now.keeps_up(other));
    let mut reports = others.filter_map(|other| other.answer.given());
    // Their seconds are whole ones.
    reports.any(|other| own.unheard_seconds.saturating_sub(other.unheard_seconds) >= 2)
}

/// Whether a pod that the operator does not reach is a replica by its readiness and by the Dukes' word.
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
