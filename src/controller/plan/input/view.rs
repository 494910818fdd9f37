//! Interprets an observation before any decision is made: which server the Dukes regard as master, and whether a majority of them
//! can vote. Pure.
//!
//! All stages read the group through one [`GroupView`], so they agree on these facts. A Duke *remembers* the group if it has
//! election state. A new Duke has none until it recovers that from the others, or is bootstrapped.

use std::net::{IpAddr, SocketAddr};

use k8s_openapi::api::{
    apps::v1::{Deployment, StatefulSet},
    core::v1::Service,
};
use serde::de::DeserializeOwned;

use super::{
    Requirements,
    mode::{Change, Mode, workloads},
};
use crate::{
    api::{
        Durability, ExternalEndpoint, FollowStage, follow::under_way, label::ROLE_MASTER,
        mover::Task, resolved::default_durability,
    },
    controller::observe::{Answer, DataPod, DukePod, MainContainer, Observation, Phase},
    kubernetes::kind::{Kind, ObjectId},
    redis_client::{
        duke::{DukeReport, KnownNode},
        node::{NodeReport, Unwritten},
    },
    render::service::external::endpoint,
};

mod confirmation;
mod dukeless;

/// The master that the Dukes report.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct AgreedMaster {
    /// Its address.
    pub address: SocketAddr,
    /// The group's generation, which counts its bootstraps.
    pub generation: u64,
    /// The epoch in which it was promoted.
    pub epoch: u64,
}

/// The desired and the observed state of a group, with the facts that follow from them.
#[derive(Clone, Debug)]
pub struct GroupView<'a> {
    /// The desired state.
    pub desired: &'a Requirements,
    /// The observed state.
    pub observed: &'a Observation,
    /// The report of the Duke with election state that holds the newest membership list. Between two lists with the same number,
    /// the active one wins, and then the one with more holders.
    pub newest: Option<&'a DukeReport>,
    /// The number of Dukes from which a majority is computed: that of the newest list, or else the desired number.
    pub size: u32,
    /// The master with the highest credible generation and epoch.
    pub agreed: Option<AgreedMaster>,
    /// Its pod, if that is still at its address.
    pub master: Option<&'a DataPod>,
}

impl<'a> GroupView<'a> {
    /// Interprets an observation.
    #[must_use]
    pub fn of(desired: &'a Requirements, observed: &'a Observation) -> Self {
        let is_managed = !is_following(desired, observed);
        let newest = newest(observed).filter(|_| is_managed);
        let size = newest.map_or(desired.dukes, electors);
        let agreed = agreed(observed, newest, size).filter(|_| is_managed);
        let master = agreed.and_then(|agreed| pod_of(observed, agreed));
        let found = Self {
            desired,
            observed,
            newest,
            size,
            agreed,
            master,
        };
        found.without_dukes().unwrap_or(found)
    }

    pub(crate) fn mode(&self) -> Mode {
        Mode {
            activity: self.desired.activity,
            is_paused: self.desired.pods.lifecycle.paused,
        }
    }

    /// Whether the mode allows a class of changes.
    pub(crate) fn may(&self, change: Change) -> bool {
        self.mode().allows(change)
    }

    /// The live Deployment of the Dukes.
    pub(crate) fn deployment(&self) -> Option<&'a Deployment> {
        let [_, id] = workloads(&self.desired.names);
        self.observed.live.get(&id)?.as_deployment()
    }

    /// Whether a pod's server failed to write its AOF or its last snapshot. As master it rejects writes then.
    pub(crate) fn cannot_write(&self, pod: &DataPod) -> bool {
        let save = self.desired.config.live.get("save");
        match pod.answer.given().map(|report| report.unwritten) {
            None | Some(Unwritten::Nothing) => false,
            Some(Unwritten::Snapshot) => save.is_none_or(|save| !save.is_empty()),
            Some(Unwritten::Log) => true,
        }
    }

    /// Whether the master runs and only lacks disk space.
    pub(crate) fn is_master_full(&self) -> bool {
        self.master_answers() && self.master.is_some_and(|pod| self.cannot_write(pod))
    }

    /// How many data pods must respond before a promotion so that no confirmed write is lost, if that is known.
    ///
    /// A pod counts from its first sync, because it has confirmed nothing before, until another pod has replaced it.
    pub(crate) fn witnesses(&self) -> Option<usize> {
        let durability = self.desired.master.durability;
        let pods = self.observed.status.data_nodes.len();
        let is_known = pods > 0 || self.is_fresh() || !durability.is_confirmed();
        let pods = if self.is_synchronous() {
            self.counted_pods()
        } else {
            pods
        };
        is_known.then(|| durability.witnesses(pods))
    }

    /// Whether the group has no master by design, because it is being restored or is a standby.
    pub(crate) fn is_following(&self) -> bool {
        is_following(self.desired, self.observed)
    }

    /// The recorded stage of a restore or standby that is under way.
    pub(crate) fn stage(&self) -> Option<FollowStage> {
        Some(under_way(&self.observed.status)?.1.stage)
    }

    /// The mover of that restore or standby.
    pub(crate) fn followed_task(&self) -> Option<Task> {
        Some(under_way(&self.observed.status)?.0)
    }

    /// The address of that mover's Service.
    pub(crate) fn mover_address(&self) -> Option<IpAddr> {
        let id = ObjectId {
            kind: Kind::Service,
            name: self.followed_task()?.name(&self.desired.names),
        };
        let service: &Service = self.observed.live.get(&id)?.downcast()?;
        service.spec.as_ref()?.cluster_ip.as_ref()?.parse().ok()
    }

    /// The status that a mover reported.
    pub(crate) fn mover_status<T: DeserializeOwned>(&self, task: Task) -> Option<T> {
        self.observed.mover(task)?.status()
    }

    /// How many data pods should be replicas.
    pub(crate) fn replicas_wanted(&self) -> u16 {
        self.desired
            .data
            .saturating_sub((!self.is_following()).into())
    }

    /// The data pods that respond and are not being deleted, with their reports.
    pub(crate) fn servers(&self) -> impl Iterator<Item = (&'a DataPod, &'a NodeReport)> + use<'a> {
        let living = self
            .observed
            .data
            .iter()
            .filter(|pod| pod.facts.is_living());
        living.filter_map(|pod| Some((pod, pod.answer.given()?)))
    }

    /// The addresses of the live external Services.
    pub(crate) fn external_endpoints(&self) -> Vec<ExternalEndpoint> {
        let objects = self.observed.live.values();
        objects.filter_map(|it| endpoint(it.downcast()?)).collect()
    }

    /// The name of a desired data pod that is not among [`Self::servers`].
    pub(crate) fn silent_server(&self) -> Option<String> {
        let is_silent = |ordinal: &u16| self.servers().all(|(pod, _)| pod.ordinal != *ordinal);
        Some(
            self.desired
                .names
                .pod((0..self.desired.data).find(is_silent)?),
        )
    }

    /// How many Dukes make a majority.
    #[must_use]
    pub fn majority(&self) -> usize {
        if self.is_dukeless() {
            return 0;
        }
        majority(self.size)
    }

    /// The Dukes that answered, with their answers.
    pub fn answering(&self) -> impl Iterator<Item = (&'a DukePod, &'a DukeReport)> + use<'a> {
        self.observed
            .dukes
            .iter()
            .filter_map(|duke| Some((duke, duke.answer.given()?)))
    }

    /// The Dukes that answered and have election state. A replaced Duke is excluded: it may still run, but learns of no later master.
    pub fn remembering(&self) -> impl Iterator<Item = (&'a DukePod, &'a DukeReport)> + use<'a> {
        let newest = self.newest;
        let belongs = move |report: &DukeReport| {
            newest.is_none_or(|newest| newest.lists(report) || newest.electors.contains(&report.id))
        };
        self.answering()
            .filter(move |(_, report)| report.memory && belongs(report))
    }

    /// Whether a Duke should be kept up to date. That includes a listed Duke that is stuck terminating: its kubelet may be dead,
    /// and it may be the only Duke that can replace a master.
    #[must_use]
    pub fn is_in_office(&self, pod: &DukePod, report: &DukeReport) -> bool {
        !pod.facts.terminating || self.lingers(pod, report)
    }

    /// Whether a Duke should be gone by now, and is still on the newest list.
    #[must_use]
    pub fn lingers(&self, pod: &DukePod, report: &DukeReport) -> bool {
        let is_listed = self.newest.is_some_and(|newest| newest.lists(report));
        is_listed && pod.facts.is_overdue(self.observed.time)
    }

    /// Whether a majority of the Dukes responds and has election state. Only then can they elect a master.
    #[must_use]
    pub fn has_majority(&self) -> bool {
        self.electing() >= self.majority()
    }

    /// How many Dukes have election state and can vote under the newest list, or can still accept it. A Duke that holds a
    /// different list with the same number can do neither. In a group of two, one Duke with state can restore the other's.
    fn electing(&self) -> usize {
        // Dukes that missed a bootstrap may hold its list, but vote under it only after another Duke has sent them its master.
        let is_begun = |newest: &&DukeReport| {
            self.remembering()
                .any(|(_, it)| it.generation >= newest.version.generation)
        };
        let Some(newest) = self.newest.filter(is_begun) else {
            return 0;
        };
        let place = |report: &DukeReport| (report.version.generation, report.version.number);
        let elects = |report: &DukeReport| {
            let same = newest.in_force || newest.version == report.version;
            let other = place(newest) == place(report) && !same;
            !other && (newest.electors.is_empty() || newest.electors.contains(&report.id))
        };
        let there = self.answering().filter(|(_, report)| elects(report));
        let (old, new): (Vec<_>, Vec<_>) = there.partition(|(_, report)| report.memory);
        let learns = newest.in_force && newest.members.len() == 2 && old.len() == 1;
        old.len() + usize::from(learns && new.len() == 1)
    }

    /// Whether a majority with election state may exist. Running Dukes that do not respond are counted, because they may be
    /// voting behind a partition.
    #[must_use]
    pub fn may_have_majority(&self) -> bool {
        let voting = self.silent().filter(|duke| !self.is_stranger(duke));
        self.electing() + voting.count() >= self.majority()
    }

    /// Whether a Duke is crash-looping and on no other Duke's membership list, so that it cannot take part in any vote.
    fn is_stranger(&self, duke: &DukePod) -> bool {
        let names_it = |report: &DukeReport| {
            let former = report.former.iter().flat_map(|(_, members)| members);
            let mut listed = report.members.iter().chain(former);
            listed.any(|member| Some(member.address) == duke.address())
        };
        let ends = duke.facts.main == MainContainer::Stopped && duke.facts.trouble.is_some();
        ends && self.newest.is_some() && !reports(self.observed).any(names_it)
    }

    /// The Dukes that run, as far as is known, and do not answer.
    pub fn silent(&self) -> impl Iterator<Item = &'a DukePod> + use<'a> {
        self.observed.dukes.iter().filter(|duke| is_silent(duke))
    }

    /// Whether the group was never bootstrapped, and has copied no data from elsewhere.
    #[must_use]
    pub fn is_fresh(&self) -> bool {
        self.stage().is_none() && self.generation() == 0 && self.remembering().next().is_none()
    }

    /// Whether a bootstrap needs different Dukes: too few respond, and each existing one has no election state, has never run or
    /// is crash-looping.
    #[must_use]
    pub fn cannot_be_seeded(&self) -> bool {
        let is_blank = |duke: &DukePod| match (duke.answer.given(), duke.facts.main) {
            (Some(report), _) => !report.memory,
            (None, MainContainer::NeverRan) => true,
            (None, MainContainer::Stopped) => duke.facts.trouble.is_some(),
            (None, MainContainer::Running) => false,
        };
        let dukes = &self.observed.dukes;
        let are_few = self.answering().count() < majority(self.desired.dukes);
        !dukes.is_empty() && dukes.iter().all(is_blank) && are_few
    }

    /// The highest generation in the status or in any Duke's report.
    #[must_use]
    pub fn generation(&self) -> u64 {
        // Earlier operator versions used another field name. Each generation starts an epoch, so the epoch is an upper bound.
        let recorded = positive(
            self.observed
                .status
                .seed_generation
                .or(self.observed.status.epoch),
        );
        self.answering()
            .map(|(_, report)| report.generation)
            .max()
            .unwrap_or(0)
            .max(recorded)
    }

    /// The highest epoch in the status or in any Duke's report.
    #[must_use]
    pub fn epoch(&self) -> u64 {
        let recorded = positive(self.observed.status.epoch);
        self.answering()
            .map(|(_, report)| report.current_epoch)
            .max()
            .unwrap_or(0)
            .max(recorded)
    }

    /// Whether a failover is under way at any Duke.
    #[must_use]
    pub fn is_failing_over(&self) -> bool {
        self.remembering()
            .any(|(_, report)| report.is_failing_over())
    }

    /// Whether the running master change is a switchover: no Duke considers the master down, and its server is the recorded process.
    #[must_use]
    pub fn is_moving_master(&self) -> bool {
        let is_of_record = |pod: &DataPod| {
            let mut nodes = self.observed.status.data_nodes.iter();
            let server = nodes.find(|server| server.uid == pod.facts.uid);
            let recorded = server.and_then(|server| server.run_id.as_ref());
            pod.answer
                .given()
                .is_some_and(|it| Some(&it.run_id) == recorded)
        };
        let is_missed = self.remembering().any(|(_, it)| it.holds_master_down());
        self.is_failing_over() && !is_missed && self.master.is_some_and(is_of_record)
    }

    /// Whether the Dukes are replacing a lost master: one leads a failover, or none reports a reason why it cannot.
    #[must_use]
    pub fn is_replacing_master(&self) -> bool {
        let mut reports = self.remembering().map(|(_, report)| report);
        reports.any(DukeReport::leads_failover)
            || self
                .remembering()
                .all(|(_, report)| report.reason.is_empty())
    }

    /// Whether a majority of the Dukes considers the master down.
    #[must_use]
    pub fn master_is_down(&self) -> bool {
        let reports = self.remembering().map(|(_, report)| report);
        !self.is_dukeless()
            && reports.filter(|it| it.holds_master_down()).count() >= self.majority()
    }

    /// The answers of the Dukes that remember the group and name the agreed master.
    pub fn agreeing_reports(&self) -> impl Iterator<Item = &'a DukeReport> + use<'a> {
        let agreed = self.agreed.map(|agreed| agreed.address);
        let reports = self.remembering().map(|(_, report)| report);
        reports.filter(move |report| report.master == agreed)
    }

    /// The number of [`Self::agreeing_reports`].
    #[must_use]
    pub fn agreeing(&self) -> usize {
        self.agreeing_reports().count()
    }

    /// The replica count of the live StatefulSet. If that was deleted, the count covers all existing pods, so that its
    /// replacement adopts them and removes none without the usual checks.
    #[must_use]
    pub fn live_data(&self) -> Option<u16> {
        let live = self.observed.stateful_set(&self.desired.names);
        let replicas = live.and_then(|live| u16::try_from(live.spec.replicas?).ok());
        if replicas == Some(0) {
            // A group wakes with all its volumes, because any of them may have the newest data.
            let recorded = self.observed.status.data_nodes.iter();
            let ordinals = recorded.filter_map(|server| self.desired.names.ordinal(&server.pod));
            return Some(ordinals.max().map_or(0, |last| last.saturating_add(1)));
        }
        let old = self.observed.old_pods.iter().map(|(ordinal, _)| *ordinal);
        let ordinals = self.observed.data.iter().map(|pod| pod.ordinal).chain(old);
        replicas.or_else(|| ordinals.max().map(|last| last.saturating_add(1)))
    }

    /// The ordinal below which pods and volumes may hold the group's data. A pod that is to be scaled away may have the only copy.
    #[must_use]
    pub fn holders_end(&self) -> u16 {
        let live = self.live_data().unwrap_or_default();
        live.max(self.desired.data)
    }

    /// The durability class that applies now. For the default class, a pod that is to be scaled away counts until it may leave,
    /// because it may have more data than the others. A group of one pod is fenced while its Duke has a second copy to promote.
    #[must_use]
    pub fn durability(&self) -> Durability {
        if !self.desired.master.has_default_durability {
            self.desired.master.durability
        } else if self.has_borrowed_copy() {
            Durability::Bounded
        } else {
            default_durability(self.holders_end())
        }
    }

    /// Whether the agreed master's server reports the role master.
    #[must_use]
    pub fn master_answers(&self) -> bool {
        self.master.is_some_and(DataPod::answers_as_master)
    }

    /// The living data pods other than the master's.
    pub fn others(&self) -> impl Iterator<Item = &'a DataPod> + use<'a> {
        let master = self.master.map(|pod| pod.facts.uid.as_str());
        self.observed
            .data
            .iter()
            .filter(move |pod| pod.facts.is_living() && Some(pod.facts.uid.as_str()) != master)
    }

    /// Why a data pod may be unable to sync: a server cannot be relied on to read the RDB format of a newer or different server.
    #[must_use]
    pub fn why_unreadable(&self, pod: &DataPod) -> Option<String> {
        let server = pod.answer.given()?;
        let master = self.master?.answer.given()?;
        let is_readable = server.rdb_format()?.reads(master.rdb_format()?);
        (!is_readable).then(|| {
            format!(
                "its server, {:?} {}, may not be able to load the RDB format of the master, {:?} {}; \
                 use the master's image",
                server.product, server.version, master.product, master.version
            )
        })
    }

    /// Whether a data pod reports that it is fully synced with the agreed master, or with the mover.
    #[must_use]
    pub fn says_in_sync(&self, pod: &DataPod) -> bool {
        let master = if self.is_following() {
            self.mover_address()
        } else {
            self.agreed.map(|agreed| agreed.address.ip())
        };
        let Some(master) = master else {
            return false;
        };
        pod.answer
            .given()
            .is_some_and(|report| report.is_in_sync_with(master))
    }

    /// Whether a pod is in sync and has recently heard from its master. A partitioned replica reports being in sync for another minute.
    #[must_use]
    pub fn keeps_up(&self, pod: &DataPod) -> bool {
        let is_silent = pod.answer.given().is_some_and(NodeReport::is_link_silent);
        self.says_in_sync(pod) && !is_silent
    }

    /// How many of the agreeing Dukes see a data pod in a state that matches `is_like`.
    #[must_use]
    pub fn how_many_find(&self, pod: &DataPod, is_like: impl Fn(&KnownNode) -> bool) -> usize {
        let is_it = |server: &KnownNode| Some(server.address) == pod.address() && is_like(server);
        let reports = self.agreeing_reports();
        reports
            .filter(|report| report.nodes.iter().any(is_it))
            .count()
    }

    /// Whether a majority of the Dukes sees a data pod in a state that matches `is_like`.
    #[must_use]
    pub fn most_find(&self, pod: &DataPod, is_like: impl Fn(&KnownNode) -> bool) -> bool {
        self.how_many_find(pod, is_like) >= self.majority()
    }
}

/// A group with a master keeps it until the stage `Demoting` records a user's consent.
fn is_following(desired: &Requirements, observed: &Observation) -> bool {
    let has_master = || {
        observed.data.iter().any(DataPod::answers_as_master)
            || reports(observed).any(|it| it.memory)
    };
    let is_labelled = |pod: &DataPod| pod.facts.role.as_deref() == Some(ROLE_MASTER);
    match under_way(&observed.status).map(|(_, progress)| progress.stage) {
        Some(FollowStage::Demoting) => true,
        Some(FollowStage::Following) => !has_master(),
        Some(FollowStage::Promoting | FollowStage::Promoted) => false,
        Some(FollowStage::Pending) | None => {
            desired.master.follow.origin.is_some()
                && observed.status.last_master.is_none()
                && !has_master()
                && !observed.data.iter().any(is_labelled)
        }
    }
}

/// The revision that new pods get, once the controller manager has seen the present template.
#[must_use]
pub fn current_revision(live: &StatefulSet) -> Option<&str> {
    let status = live.status.as_ref()?;
    let is_observed = status.observed_generation >= live.metadata.generation;
    status.update_revision.as_deref().filter(|_| is_observed)
}

/// More than half.
#[must_use]
pub fn majority(size: u32) -> usize {
    usize::try_from(size / 2 + 1).unwrap_or(usize::MAX)
}

/// Converts a count from the API. A missing or negative value becomes 0.
#[must_use]
pub fn positive(number: Option<i64>) -> u64 {
    number
        .and_then(|number| u64::try_from(number).ok())
        .unwrap_or(0)
}

fn reports(observed: &Observation) -> impl Iterator<Item = &DukeReport> {
    observed.dukes.iter().filter_map(|duke| duke.answer.given())
}

/// The number of Dukes that may vote under this report's list.
fn electors(newest: &DukeReport) -> u32 {
    let all = [newest.electors.len(), newest.members.len()];
    let count = all.into_iter().find(|count| *count > 0).unwrap_or(0);
    u32::try_from(count).unwrap_or(u32::MAX)
}

fn newest(observed: &Observation) -> Option<&DukeReport> {
    let held = || reports(observed).filter(|report| report.memory && report.version.number > 0);
    held().max_by_key(|report| {
        let version = &report.version;
        let holders = held().filter(|other| other.version == *version).count();
        let place = (version.generation, version.number);
        let knows = !report.electors.is_empty();
        (place, report.in_force, holders, version, knows)
    })
}

/// Whether a Duke has started and has an address, but did not answer.
fn is_silent(duke: &DukePod) -> bool {
    duke.facts.phase != Phase::Pending && duke.facts.ip.is_some() && {
        match duke.answer {
            Answer::Given(_) => false,
            Answer::Missing(_) | Answer::NotAsked => true,
        }
    }
}

/// The pod at a master's address, unless it is not the pod that was promoted there. Addresses are reused.
fn pod_of(observed: &Observation, master: AgreedMaster) -> Option<&DataPod> {
    let (pod, status) = (observed.data_at(master.address.ip())?, &observed.status);
    let address = master.address.to_string();
    let last = status.last_master.as_ref();
    let last =
        last.filter(|last| last.address == address && positive(status.epoch) == master.epoch);
    // A status that missed the last failover still shows which pod had the address.
    let mut nodes = status.data_nodes.iter();
    let server = nodes.find(|server| server.address == address);
    let recorded = last.map(|last| &last.pod).or_else(|| Some(&server?.pod));
    // Some networks give a pod the address of its predecessor.
    let is_successor = server.is_some_and(|server| server.uid != pod.facts.uid);
    let is_another = recorded.is_some_and(|name| *name != pod.facts.name)
        || (is_successor && pod.facts.main == MainContainer::NeverRan);
    (pod.answers_as_master() || !is_another).then_some(pod)
}

/// The master with the highest generation and epoch among the Dukes' reports. A report older than the status needs a majority,
/// because a single Duke may have missed a failover. Unlisted Dukes learn of no failover, so they do not count towards that
/// majority.
fn agreed(observed: &Observation, list: Option<&DukeReport>, size: u32) -> Option<AgreedMaster> {
    let newest = reports(observed)
        .filter(|report| report.memory)
        .filter_map(|report| {
            let (generation, epoch) = (report.generation, report.config_epoch);
            Some(AgreedMaster {
                address: report.master?,
                generation,
                epoch,
            })
        })
        .max_by_key(|claim| (claim.generation, claim.epoch))?;
    let recorded = (
        positive(observed.status.seed_generation),
        positive(observed.status.epoch),
    );
    let is_current = (newest.generation, newest.epoch) >= recorded;
    let is_listed = |report: &&DukeReport| list.is_none_or(|list| list.lists(report));
    let naming = reports(observed).filter(|report| report.memory && report.master.is_some());
    (is_current || naming.filter(is_listed).count() >= majority(size)).then_some(newest)
}
