//! What the status says after a plan: a pure function of what was seen and what was decided.
//!
//! Nothing in it changes while nothing happens but writes: no counters, no remaining times. The
//! field `master` names nobody while nobody is master; the last one is kept beside it for ever,
//! because after a loss of everything it is evidence of where the newest data lies.

use std::collections::BTreeSet;

use k8s_openapi::{
    api::apps::v1::Deployment,
    apimachinery::pkg::apis::meta::v1::{Condition, Time},
};

use super::{
    Halt, config_file,
    credentials::{self, application::Users},
    external,
    follow::Follow,
    objects::Troubles,
    order::{
        data_loss::{self, Order},
        rotation::Rotation,
        switchover::Switchover,
    },
    roles,
    roll::{self, Roll},
    seeding::{self, Seeding, record},
    settings::{Settings, encryption},
    situation::Situation,
    sizing::Sizing,
};
use crate::{
    api::{
        BindingReference, Failover, LastMaster, Phase, PipelineStatus,
        condition::{self, ConditionStatus, ConditionType, Reason, Verdict},
        label::{self, Component},
    },
    controller::{memory::Memory, observe::DataPod},
    kubernetes::kind::Kind,
    redis_client::node::Role,
};

pub mod failover;
pub mod figures;
mod image;
mod nodes;
pub mod phase;
mod pods;
mod replicas;
mod resources;
pub mod spread;
mod sync;

/// What was decided, as far as the status speaks of it.
#[derive(Debug)]
pub struct Decisions<'a> {
    /// About a missing master.
    pub seeding: &'a Seeding,
    /// About what a human ordered.
    pub order: &'a Order<'a>,
    /// About pods that have to go.
    pub roll: &'a Roll,
    /// About pods that have to start anew although they are of the wanted revision, by uid.
    pub restarts: &'a BTreeSet<String>,
    /// About where a human wants the master.
    pub switchover: &'a Switchover,
    /// About directives that running servers take.
    pub settings: &'a Settings,
    /// About the users of applications.
    pub users: &'a Users,
    /// What keeps objects from being as they are wanted.
    pub troubles: &'a Troubles,
    /// The live Deployment of the Dukes.
    pub deployment: Option<&'a Deployment>,
    /// How far a change of the group's own passwords is.
    pub rotation: &'a Rotation,
    /// Whether applications are told how to reach the group.
    pub binding: bool,
    /// The kinds of objects whose pods this version of the operator would make otherwise.
    pub behind: &'a [Kind],
    /// About memory and replication buffers.
    pub(crate) sizing: &'a Sizing,
    /// The operation that keeps pods or volumes from being up to date.
    pub(crate) operation: Option<&'a (Reason, String)>,
    /// About a restore or a standby.
    pub(crate) follow: &'a Follow,
}

/// The whole status.
#[must_use]
pub fn status(now: &Situation<'_>, decisions: &Decisions<'_>, memory: &Memory) -> PipelineStatus {
    let seen = now.seen;
    let mut status = follow(now, memory);
    show_master(&mut status, now, roles::present_master(now));
    record::keep(&mut status, now, memory);
    nodes::show(&mut status, now);
    nodes::count(&mut status, now);
    external::show(&mut status, now);
    status.was_spread = spread::has_room(now).then_some(true);
    status.observed_generation = seen.spec_generation;
    status.memory = decisions.sizing.status();
    status.target_master = decisions.switchover.target(now);
    status.pending_restart = roll::pending(now, decisions.restarts);
    status.binding = decisions.binding.then(|| BindingReference {
        name: now.wanted.names.binding_secret(),
    });
    let selector = label::selector(now.wanted.names.pipeline(), Component::Data);
    status.selector = Some(label::query(&selector));

    let encryption = encryption::verdict(now);
    if encryption.is_none() {
        let kind = ConditionType::TlsReady.as_str();
        status.conditions.retain(|known| known.type_ != kind);
    }
    let verdicts = [
        accepted(),
        objects(decisions.troubles),
        credentials::verdict(now, decisions.users, decisions.rotation),
        master(now, decisions),
        agreement(now),
        sync::explain(replicas::in_sync(now), now, memory),
        configuration(now, decisions.settings),
        pods::updated(now, decisions),
        resources::available(now, decisions.sizing),
    ];
    let mut verdicts: Vec<Verdict> = verdicts.into_iter().chain(encryption).collect();
    decisions.follow.report(now, &mut status, &mut verdicts);
    let (generation, time) = (seen.spec_generation, seen.time);
    condition::merge(&mut status.conditions, &verdicts, generation, time);
    let told = data_loss::loss(now, decisions.order);
    condition::merge(&mut status.conditions, told.as_slice(), generation, time);
    let lost = data_lost(&status.conditions);
    let ready = phase::readiness(&verdicts, lost.as_deref());
    let is_moved = failover::is_freshly_moved(&status, time);
    status.phase = Some(phase::phase(
        &seen.status,
        &verdicts,
        lost.is_some(),
        is_moved,
    ));
    status.phase_reason = (ready.truth != ConditionStatus::True).then(|| ready.message.clone());
    let mut others = vec![ready, spread::verdict(now)];
    others.extend(resources::memory_safe(now, decisions.sizing, memory));
    others.extend(image::supported(now));
    condition::merge(&mut status.conditions, &others, generation, time);
    status
}

/// What was lost, until somebody has accepted it.
fn data_lost(conditions: &[Condition]) -> Option<String> {
    let kind = ConditionType::DataLost.as_str();
    let mut found = conditions.iter().filter(|known| known.type_ == kind);
    let lost = found.next().filter(|known| known.status == "True")?;
    Some(lost.message.clone())
}

/// The status with the master that the Dukes agreed on as the last one, and everything else as it
/// was.
#[must_use]
pub fn follow(now: &Situation<'_>, memory: &Memory) -> PipelineStatus {
    let mut status = now.seen.status.clone();
    let (Some(agreed), Some(master)) = (now.agreed, now.master) else {
        return status;
    };
    // The Dukes have yet to hear of that one, and nothing else tells of it.
    if seeding::is_half_seeded(now) {
        return status;
    }
    let address = agreed.address.to_string();
    let name = &master.facts.name;
    let epoch = i64::try_from(agreed.epoch).unwrap_or(i64::MAX);
    let is_later = status.epoch.is_some_and(|known| known < epoch);
    let former = status.last_master.clone();
    if let Some(former) = former.filter(|former| former.address != address && is_later) {
        let (kind, cause) = failover::origin(now, memory, &former, name);
        status.add_failover(Failover {
            epoch,
            from: former.pod,
            to: name.clone(),
            kind,
            cause,
            time: Time(now.seen.time),
            evidence: None,
            timings: None,
            discarded_bytes: None,
        });
    }
    status.seed_generation = i64::try_from(agreed.generation).ok();
    status.epoch = Some(epoch);
    status.last_master = Some(LastMaster {
        pod: name.clone(),
        address,
    });
    failover::add_account(&mut status, now);
    status
}

/// Names the master that is there, or nobody.
fn show_master(status: &mut PipelineStatus, now: &Situation<'_>, master: Option<&DataPod>) {
    let kind = ConditionType::SwitchingOver;
    if master.is_none() && now.has_majority() && now.is_moving_master() {
        let switching = [verdict(kind, true, Reason::FailingOver, failover::IS_MOVED)];
        let (generation, time) = (now.seen.spec_generation, now.seen.time);
        condition::merge(&mut status.conditions, &switching, generation, time);
    } else {
        status
            .conditions
            .retain(|known| known.type_ != kind.as_str());
    }
    status.master = master.map(|pod| pod.facts.name.clone());
    status.master_address = master
        .and_then(DataPod::address)
        .map(|address| address.to_string());
    let made = status.failovers.first();
    let made = made.filter(|last| Some(&last.to) == status.master.as_ref());
    status.master_since = made.map(|last| last.time.clone());
}

/// The status right after a switch, before anybody but the Dukes was asked.
#[must_use]
pub fn announced(now: &Situation<'_>, memory: &Memory) -> PipelineStatus {
    let mut status = follow(now, memory);
    if let (Some(master), false) = (now.master, now.is_failing_over()) {
        show_master(&mut status, now, Some(master));
        let message = format!("{} accepts writes", master.facts.name);
        let verdict = verdict(
            ConditionType::MasterAvailable,
            true,
            Reason::AsWanted,
            message,
        );
        let generation = now.seen.spec_generation;
        condition::merge(
            &mut status.conditions,
            &[verdict],
            generation,
            now.seen.time,
        );
    }
    status
}

/// What depends on a spec that is followed.
const UNSEEN_WITHOUT_SPEC: [ConditionType; 8] = [
    ConditionType::ObjectsApplied,
    ConditionType::CredentialsApplied,
    ConditionType::ConfigApplied,
    ConditionType::Updated,
    ConditionType::Spread,
    ConditionType::ResourcesAvailable,
    ConditionType::MemorySafe,
    ConditionType::ImageSupported,
];

/// The status of a Pipeline whose spec is not followed.
#[must_use]
pub fn halted(now: &Situation<'_>, why: Halt<'_>, memory: &Memory) -> PipelineStatus {
    let mut status = follow(now, memory);
    show_master(&mut status, now, roles::present_master(now));
    nodes::show(&mut status, now);
    status.target_master = None;
    status.external = external::endpoints(now);
    status.waiting_for = vec![why.message().to_owned()];
    status.observed_generation = now.seen.spec_generation;
    status.phase_reason = Some(why.message().to_owned());
    let not_ready = |reason, message| verdict(ConditionType::Ready, false, reason, message);
    let (phase, of_its_own) = match why {
        Halt::BadSpec(errors) => {
            let (kind, reason) = (ConditionType::SpecAccepted, Reason::InvalidSpec);
            let ready = not_ready(reason, format!("SpecAccepted: {errors}"));
            let accepted = verdict(kind, false, reason, errors);
            (Phase::Invalid, vec![accepted, ready])
        }
        Halt::Deletion(message) => {
            let ready = not_ready(Reason::Blocked, message.to_owned());
            (Phase::Deleting, vec![ready])
        }
    };
    status.phase = Some(phase);
    let available = if seeding::is_needed(now) {
        let kind = ConditionType::MasterAvailable;
        let message = "the group has no master, and the operator selects none while it is not applying the spec";
        verdict(kind, false, Reason::NoMaster, message)
    } else {
        master_of_dukes(now)
    };
    let group = [available, agreement(now), replicas::in_sync(now)];
    let unknown = |kind: ConditionType| Verdict {
        kind,
        truth: ConditionStatus::Unknown,
        reason: Reason::NotYet,
        message: "not evaluated while the operator is not applying the spec".to_owned(),
    };
    let tls = ConditionType::TlsReady;
    let mut before = status.conditions.iter();
    let tls = before
        .any(|known| known.type_ == tls.as_str())
        .then(|| unknown(tls));
    let verdicts: Vec<Verdict> = of_its_own
        .into_iter()
        .chain(group)
        .chain(encryption::verdict(now).or(tls))
        .chain(UNSEEN_WITHOUT_SPEC.map(unknown))
        .collect();
    condition::merge(
        &mut status.conditions,
        &verdicts,
        now.seen.spec_generation,
        now.seen.time,
    );
    status
}

fn verdict(
    kind: ConditionType,
    holds: bool,
    reason: Reason,
    message: impl Into<String>,
) -> Verdict {
    Verdict {
        kind,
        truth: ConditionStatus::from(holds),
        reason,
        message: message.into(),
    }
}

fn accepted() -> Verdict {
    let kind = ConditionType::SpecAccepted;
    verdict(kind, true, Reason::AsWanted, "the spec is valid")
}

fn objects(troubles: &Troubles) -> Verdict {
    let kind = ConditionType::ObjectsApplied;
    let Troubles {
        foreign,
        refused,
        contested,
        rewritten,
    } = troubles;
    for (reason, sentences) in [
        (Reason::ForeignObject, foreign),
        (Reason::Blocked, refused),
        (Reason::Contested, contested),
    ] {
        if !sentences.is_empty() {
            return verdict(kind, false, reason, sentences.join("; "));
        }
    }
    let mut clauses = vec!["all objects are up to date"];
    clauses.extend(rewritten.iter().map(String::as_str));
    verdict(kind, true, Reason::AsWanted, clauses.join("; "))
}

fn master(now: &Situation<'_>, decisions: &Decisions<'_>) -> Verdict {
    let no =
        |reason, message: String| verdict(ConditionType::MasterAvailable, false, reason, message);
    if let Some(request) = super::manual_failover::awaited_request(now) {
        return no(Reason::SwitchoverRequired, request);
    }
    match decisions.seeding {
        Seeding::Waiting(why) => {
            let why = match pods::trouble(now, decisions.deployment) {
                Some(trouble) => format!("{why}; {trouble}"),
                None => why.clone(),
            };
            return no(Reason::NoMaster, why);
        }
        Seeding::Undecided(why) => return no(Reason::NeedsDecision, why.clone()),
        Seeding::Steps(_) => {
            return no(
                Reason::Seeding,
                "the operator is selecting a master".to_owned(),
            );
        }
        Seeding::NotNeeded => {}
    }
    let found = master_of_dukes(now);
    // Who waited for a new group connects at once. Later the agents see to those whom the Service sends elsewhere.
    let is_new = matches!(
        now.seen.status.phase,
        None | Some(Phase::Pending | Phase::Hibernating | Phase::Hibernated)
    );
    let selected = &now.seen.selected;
    let is_selected = now.master.is_some_and(|pod| pod.facts.is_among(selected));
    if is_new && found.truth == ConditionStatus::True && !is_selected {
        let why = format!(
            "waiting for Service/{} to route to the master",
            now.wanted.names.data()
        );
        return no(Reason::NotYet, why);
    }
    found
}

/// Whether the master that the Dukes know takes writes.
fn master_of_dukes(now: &Situation<'_>) -> Verdict {
    let no =
        |reason, message: String| verdict(ConditionType::MasterAvailable, false, reason, message);
    if !now.has_majority() {
        return no(Reason::NoMajority, lack_of_dukes(now));
    }
    // The Dukes say why a promotion has to wait.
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
    if now.wanted.follow.read_only {
        let message = format!("{name} is master; spec.readOnly makes it reject writes");
        return verdict(
            ConditionType::MasterAvailable,
            true,
            Reason::ReadOnly,
            message,
        );
    }
    let following = figures::replicas_in_sync(now);
    let needed = now.wanted.live.get("min-replicas-to-write");
    let needed = needed.and_then(|number| number.parse::<usize>().ok());
    if let Some(needed) = needed.filter(|needed| following < *needed) {
        return no(
            Reason::TooFewReplicas,
            format!("{name} rejects writes until {needed} of its replicas are in sync"),
        );
    }
    let kind = ConditionType::MasterAvailable;
    verdict(
        kind,
        true,
        Reason::AsWanted,
        format!("{name} accepts writes"),
    )
}

/// Why nobody is sure who is master. Dukes whose node has died count until they are known to be gone.
fn lack_of_dukes(now: &Situation<'_>) -> String {
    let what = "too few Dukes are available to identify the master";
    let lost = now
        .silent()
        .filter(|duke| duke.facts.is_overdue(now.seen.time));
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

fn agreement(now: &Situation<'_>) -> Verdict {
    let kind = ConditionType::DukesAgree;
    let (answering, remembering) = (now.answering().count(), now.remembering().count());
    let (majority, size) = (now.majority(), now.size);
    if answering < majority {
        let message = format!("fewer than {majority} of {size} Dukes respond");
        return verdict(kind, false, Reason::NoMajority, message);
    }
    if remembering < majority {
        let message = format!("fewer than {majority} of {size} Dukes have election state");
        return verdict(kind, false, Reason::NoMemory, message);
    }
    if now.agreeing() < majority {
        let message = format!("fewer than {majority} of {size} Dukes agree on the master");
        return verdict(kind, false, Reason::Disagreement, message);
    }
    verdict(
        kind,
        true,
        Reason::AsWanted,
        "a majority of the Dukes agrees on the master",
    )
}

fn configuration(now: &Situation<'_>, settings: &Settings) -> Verdict {
    let kind = ConditionType::ConfigApplied;
    if !settings.refused.is_empty() {
        let refused = settings.refused.join("; ");
        return verdict(kind, false, Reason::DirectiveRefused, refused);
    }
    if !settings.steps.is_empty() {
        return verdict(
            kind,
            false,
            Reason::NotYet,
            "the operator is applying the configuration",
        );
    }
    if !settings.unfinished.is_empty() {
        return verdict(kind, false, Reason::NotYet, settings.unfinished.join("; "));
    }
    if let Some((reason, message)) = config_file::progress(now, settings) {
        return verdict(kind, false, reason, message);
    }
    verdict(
        kind,
        true,
        Reason::AsWanted,
        "every server has the desired configuration",
    )
}
