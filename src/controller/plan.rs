//! Decides: what was seen and what is wanted in, steps and a status out. Pure.
//!
//! One module per concern; this one holds their order, which is the order of the steps:
//! who is in the slices and labels, then objects, then a missing master, then what the Dukes know,
//! then settings, then pods that have to go. Each step carries the reason for it, and what is not
//! done now says what it waits for.

use std::{collections::BTreeMap, time::Duration};

use k8s_openapi::api::apps::v1::Deployment;
use kube::ResourceExt as _;

pub use self::halt::{Halt, halt};
use self::{
    config_file::ConfigFile,
    credentials::{PasswordStatus, application},
    membership::{Membership, respread::respread},
    objects::Changes,
    order::{
        OrderAnswer, rotation,
        switchover::{self, Switchover},
    },
    roles::Endpoints,
    roll::Roll,
    seeding::Seeding,
    situation::Situation,
    sizing::Sizing,
    status::{Decisions, figures::Figures, phase},
    step::{Action, Step},
    tls::Wish,
};
use super::{
    client_access::{Decision, overwritten::PasswordHistory, user::UserDecision},
    memory::Memory,
    observe::Observation,
};
use crate::{
    api::{Durability, PipelineStatus, label, names::Names},
    kubernetes::kind::{Kind, Object, ObjectId},
    render::{ApplicationUser, server_config::Files, tls::Bundle, user::rotation::NextStage},
};

pub(crate) mod backup;
pub mod config_file;
pub mod credentials;
pub mod disruption;
mod external;
mod follow;
mod halt;
mod hibernation;
mod manual_failover;
pub mod membership;
pub mod objects;
mod operations;
pub mod order;
mod resize;
pub mod roles;
pub mod roll;
pub mod scale;
pub mod seeding;
pub mod settings;
pub mod situation;
pub(crate) mod sizing;
pub mod status;
pub mod step;
mod storage;
pub(super) mod tls;

#[cfg(test)]
mod tests;

/// How soon to look again while something is under way.
const SOON: Duration = Duration::from_millis(400);

/// How soon to look again when all is well, or waits for a person: servers are asked then, never the
/// API server.
pub(super) const LATER: Duration = Duration::from_secs(5);

/// What a plan has to reach: the spec, reduced to what plans look at.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Requirements {
    /// The names of its objects.
    pub names: Names,
    /// How many data pods.
    pub data: u16,
    /// How many Dukes.
    pub dukes: u32,
    /// How many Dukes must agree that the master is down, if the user says so.
    pub quorum: Option<u32>,
    /// Directives for running data nodes, those that go back to their defaults because the spec no
    /// longer names them included.
    pub live: BTreeMap<String, String>,
    /// The data servers' configuration file.
    pub file: ConfigFile,
    /// Sentinel settings for running Dukes.
    pub duke_settings: BTreeMap<String, String>,
    /// What is promised of clients' writes.
    pub durability: Durability,
    /// Whether the spec leaves that to the number of data pods.
    pub has_default_durability: bool,
    /// Whether a data pod that is stopped in order finds its data again when it is back.
    pub persists: bool,
    /// Which changes the operator may make, and how.
    pub(crate) lifecycle: crate::api::Lifecycle,
    /// What the spec asks of the servers' memory; none if the spec cannot be followed.
    pub(crate) sizing: Option<sizing::Request>,
    /// The backups that the spec asks for.
    pub(crate) backup: Option<backup::Request>,
    /// What is known of the system users' passwords.
    pub passwords: PasswordStatus,
    /// Who may log in as an ordinary client; none if the spec cannot be followed.
    pub clients: Option<Decision>,
    /// The users of applications, by name.
    pub users: BTreeMap<String, UserDecision>,
    /// Which passwords of both were written over.
    pub history: PasswordHistory,
    /// Whether a Secret tells applications how to reach the group.
    pub binding: bool,
    /// The names of the external Services.
    pub(crate) external: Vec<String>,
    /// How the group is to be encrypted; none for one that has nothing to do with TLS.
    pub encryption: Option<Wish>,
    /// The restore, standby or write fence that the spec asks for.
    pub(crate) follow: crate::api::follow::Request,
}

impl Requirements {
    /// The quorum for a group of `size` Dukes. Those that are yet to come do not raise it above a majority.
    #[must_use]
    pub fn quorum_of(&self, size: u32) -> u32 {
        let (majority, missing) = (size / 2 + 1, self.dukes.saturating_sub(size));
        let wanted = self.quorum.unwrap_or(majority);
        let most = wanted.saturating_sub(missing).max(majority);
        wanted.min(most).clamp(1, size.max(1))
    }
}

/// What to do, what to say, and what to keep in mind.
#[derive(Clone, Debug, PartialEq)]
pub struct Plan {
    /// The requests, in order.
    pub steps: Vec<Step>,
    /// The status when they are done.
    pub status: PipelineStatus,
    /// Numbers for the metrics; none if too few servers were asked to tell.
    pub figures: Option<Figures>,
    /// When to look again.
    pub requeue: Duration,
    /// The answers to what people ordered, given when the status is written.
    pub answers: Vec<OrderAnswer>,
}

/// What objects are rendered from besides the spec: where Services lead now, and how many pods there may be.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct RenderInput {
    /// Who is behind the Services.
    pub endpoints: Endpoints,
    /// How many data pods there may be now.
    pub data: u16,
    /// How many Dukes there may be now.
    pub dukes: u32,
    /// Whether no Duke has anything to remember, so that all may be replaced at once.
    pub has_blank_dukes: bool,
    /// The class that Dukes start with.
    pub durability: Durability,
    /// Why no data pod may be evicted now, if so.
    pub budget_closed: Option<&'static str>,
    /// The same of the Dukes.
    pub duke_budget_closed: Option<&'static str>,
    /// What the data pods start with.
    pub files: Files,
    /// What the pods need to speak TLS.
    pub tls: Option<Bundle>,
    /// The users of applications that servers know from their start on, by name.
    pub users: BTreeMap<String, ApplicationUser>,
    /// What the group's own passwords are to be written for, if they are being changed.
    pub next_passwords: Option<NextStage>,
    /// What a standby's link has to know of the servers.
    pub(crate) link: crate::render::follow::LinkState,
}

/// Renders the endpoint slices, with their hashes: all that a switch changes.
pub trait RenderSlices {
    /// All of them.
    fn render_slices(&self, endpoints: &Endpoints) -> Vec<Object>;

    /// What a group cannot do without while its spec is not followed.
    fn render_kept(&self, kept: &Kept) -> Vec<Object>;
}

/// What goes on changing while a spec is not followed.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Kept {
    /// Why no data pod may be evicted now, if so; nothing if that cannot be told without the spec.
    pub budget: Option<Result<(), &'static str>>,
    /// Why no Duke may be evicted now, if so.
    pub duke_budget_closed: Option<&'static str>,
    /// The certificate that pods have, or the next one.
    pub tls: Option<Bundle>,
}

/// Renders all wanted objects, with their hashes, in the order in which they are to be applied.
pub trait Render: RenderSlices {
    /// All of them.
    fn render(&self, input: &RenderInput) -> Vec<Object>;
}

impl Plan {
    /// Whether the status is written by one of the steps already.
    #[must_use]
    pub fn records_seed(&self) -> bool {
        self.steps
            .iter()
            .any(|step| matches!(step.action, Action::RecordSeed { .. }))
    }

    /// Whether it takes back an object that has lost its owner.
    #[must_use]
    pub fn adopts(&self) -> bool {
        self.steps.iter().any(|step| step.action.adopts())
    }
}

/// Makes the whole plan.
#[must_use]
pub fn plan(
    wanted: &Requirements,
    seen: &Observation,
    renderer: &impl Render,
    memory: &mut Memory,
) -> Plan {
    let (mut operations, wanted) = operations::Operations::begin(wanted, seen);
    let sizing = Sizing::of(&Situation::of(&wanted, seen), memory);
    let wanted = &follow::requirements(sizing.applied_to(wanted), seen);
    let now = Situation::of(wanted, seen);
    let follow = follow::Follow::of(&now);
    let order = follow.order(&now);
    let deployment = deployment(seen, &wanted.names);

    let settings = settings::settle(&now, memory);
    let users = application::settle(&now, memory);
    let restarts = config_file::restarts(&now, &settings);
    let switchover = switchover::read(&now, memory);
    let rotation = rotation::read(&now);
    let rolled = roll::roll(&now, seen.stateful_set(&wanted.names), &restarts, memory);
    let rolled = switchover.before(sizing.restrain(rolled, &now), memory);
    let files = config_file::decide(&now, &settings, rolled.next(&now));
    let mut objects = renderer.render(&render_input(&now, files, &users, &rotation, &follow));
    let behind = operations.adapt(&now, &sizing, &mut objects);
    let mut changes = objects::changes(objects, seen, memory);
    let troubles = hold_back_dependents(&now, &sizing, &mut changes, memory);
    let surplus = objects::surplus(&changes.wanted, wanted, seen);
    let seeding = manual_failover::restrain(seeding::seed(&now, memory, &order), &now, &order);
    let blocker = rollout_blocker(&now, &seeding, &changes, &rolled, deployment, memory);
    let roll = blocker.map_or(rolled, Roll::Waiting);
    let roll = operations.decide(&now, &mut changes, roll, memory);
    let decisions = Decisions {
        seeding: &seeding,
        order: &order,
        roll: &roll,
        restarts: &restarts,
        switchover: &switchover,
        settings: &settings,
        users: &users,
        rotation: &rotation,
        troubles: &troubles,
        deployment: unchanged(deployment, &changes),
        behind: &behind,
        sizing: &sizing,
        operation: operations.unfinished.as_ref(),
        follow: &follow,
        binding: tells_applications(&now, &changes, memory),
    };
    let mut status = status::status(&now, &decisions, memory);
    status::failover::remember(&now, memory);

    let jobs = backup::settle(&now, &changes, &mut status, memory);
    follow::refresh_link(&now, &changes, memory);
    let renewals = objects::renewal::steps(&now, &changes, memory);
    let writes = [changes.slices, roles::label(&now), changes.others, surplus];
    let mut steps: Vec<Step> = writes.into_iter().flatten().collect();
    let mut report = Vec::new();
    instruct_dukes(&now, seeding, &mut steps, &mut report);
    steps.extend(settings.steps.into_iter().chain(sizing.steps(&now, memory)));
    steps.extend(credentials::steps(&now, users));
    steps.extend(settings::encryption::steps(&now, memory));
    follow.extend(&mut steps, &mut report);
    go_on_with(roll, &mut steps, &mut report);
    let answer = follow_order(switchover, &mut steps, &mut report);
    // They change the versions of pods, by which deletions go.
    steps.extend(renewals.into_iter().chain(jobs));
    steps.extend(respread(&now, deployment, memory, steps.is_empty()));
    status.waiting_for = report;
    let answers = [order.answer(), answer, rotation.answer()];
    let plan = Plan {
        requeue: follow.pause(&now, pause(&now, &steps, &status, memory)),
        steps,
        status,
        figures: Some(Figures::of(&now)),
        answers: answers.into_iter().flatten().collect(),
    };
    operations.finish(&now, plan)
}

fn render_input(
    now: &Situation<'_>,
    files: Files,
    users: &application::Users,
    rotation: &rotation::Rotation,
    follow: &follow::Follow,
) -> RenderInput {
    RenderInput {
        endpoints: roles::endpoints(now),
        data: scale::data_now(now),
        dukes: membership::dukes_now(now),
        has_blank_dukes: membership::may_replace_all(now),
        durability: now.durability(),
        budget_closed: disruption::may_be_evicted(now).err(),
        duke_budget_closed: membership::may_be_evicted(now).err(),
        files,
        tls: settings::encryption::decide(now),
        users: users.in_file.clone(),
        next_passwords: rotation.next(),
        link: follow.link(now),
    }
}

/// How long until the next look.
fn pause(
    now: &Situation<'_>,
    steps: &[Step],
    status: &PipelineStatus,
    memory: &Memory,
) -> Duration {
    let mut recorded = status.data_nodes.iter();
    let is_waiting = now.seen.switchover.is_some()
        || memory.departure.is_some()
        || recorded.any(|node| seeding::record::is_awaited(now, node));
    if steps.is_empty() && !is_waiting && phase::is_at_rest(status) {
        LATER
    } else {
        SOON
    }
}

/// Replaces the next pod, or says what that waits for.
fn go_on_with(roll: Roll, steps: &mut Vec<Step>, report: &mut Vec<String>) {
    match roll {
        Roll::Done => {}
        Roll::Step(step) => steps.push(step),
        Roll::Waiting(why) => report.push(why),
    }
}

/// Does what a human ordered about the master's place; gives the answer if there is one.
fn follow_order(
    order: Switchover,
    steps: &mut Vec<Step>,
    report: &mut Vec<String>,
) -> Option<OrderAnswer> {
    match order {
        Switchover::None => None,
        Switchover::Answered(answer) => Some(answer),
        Switchover::Step(step) => {
            steps.push(step);
            None
        }
        Switchover::Waiting(why) => {
            report.push(why);
            None
        }
    }
}

/// Whether there is a Secret for applications when the steps are done.
fn tells_applications(now: &Situation<'_>, changes: &Changes, memory: &Memory) -> bool {
    let binding = secret(now.wanted.names.binding_secret());
    let is_made = changes.differs(&binding.to_string()) && !memory.is_foreign(&binding);
    now.wanted.binding && (now.seen.live.contains_key(&binding) || is_made)
}

fn secret(name: String) -> ObjectId {
    ObjectId {
        kind: Kind::Secret,
        name,
    }
}

/// What has to happen before the next pod is replaced.
fn rollout_blocker(
    now: &Situation<'_>,
    seeding: &Seeding,
    changes: &Changes,
    rolled: &Roll,
    deployment: Option<&Deployment>,
    memory: &Memory,
) -> Option<String> {
    let names = &now.wanted.names;
    let files = ObjectId {
        kind: Kind::ConfigMap,
        name: names.data(),
    };
    if matches!(seeding, Seeding::Steps(_)) {
        // Whoever is being made master is not replaced in the same breath.
        return Some("the operator is selecting a master".to_owned());
    }
    if let Some(mount) = objects::foreign_mount(names, Kind::StatefulSet, memory) {
        return Some(format!(
            "pods would mount {mount}, which does not belong to this Pipeline"
        ));
    }
    if changes.touches_pods {
        return Some("the StatefulSet is being updated".to_owned());
    }
    // The agent beside a server is of the Dukes' image: that it starts is proven on a Duke first. A
    // pod that is of no use is replaced all the same.
    let next = rolled.next(now);
    let serves = next.is_some_and(|pod| pod.facts.ready);
    if serves && !membership::dukes_are_updated(now, deployment) {
        return Some("waiting for the rolling update of the Dukes".to_owned());
    }
    let is_written = !changes.differs(&files.to_string());
    (next.is_some() && !is_written).then(|| "waiting for the ConfigMap to be updated".to_owned())
}

/// Leaves out what would make pods with files that are not theirs, or passwords that running
/// servers do not know; says what is wrong with the objects.
fn hold_back_dependents(
    now: &Situation<'_>,
    sizing: &Sizing,
    changes: &mut Changes,
    memory: &mut Memory,
) -> objects::Troubles {
    let names = &now.wanted.names;
    let troubles = objects::troubles(changes, memory);
    let stateful_set = ObjectId {
        kind: Kind::StatefulSet,
        name: names.data(),
    };
    let deployment = ObjectId {
        kind: Kind::Deployment,
        name: names.duke(),
    };
    if sizing.blocker.is_some() && now.seen.stateful_set(names).is_some() {
        changes.hold_back(&stateful_set);
    }
    for id in [&stateful_set, &deployment] {
        if objects::foreign_mount(names, id.kind, memory).is_some() {
            changes.hold_back(id);
        }
    }
    if credentials::client::shortcoming(now).is_some() || credentials::client::is_master_silent(now)
    {
        // Applications are told a password when every server takes it.
        changes.hold_back(&secret(names.binding_secret()));
    }
    external::hold_back(now, changes);
    if !credentials::secret::may_write(now) {
        for name in [names.users_secret(), names.auth_secret()] {
            changes.hold_back(&secret(name));
        }
    }
    if !now.wanted.passwords.is_known {
        // What an earlier Pipeline of the name left goes with it: nobody could log in to its pods.
        for id in [stateful_set, deployment] {
            if now.seen.lost.contains_key(&id) {
                changes.hold_back(&id);
            }
        }
    }
    troubles
}

/// What the Dukes are told: a master if they have none, and otherwise who there is.
fn instruct_dukes(
    now: &Situation<'_>,
    seeding: Seeding,
    steps: &mut Vec<Step>,
    report: &mut Vec<String>,
) {
    steps.extend(external::steps(now));
    let lists = || {
        Membership::of(now)
            .map(|membership| membership.steps(now))
            .unwrap_or_default()
    };
    match seeding {
        Seeding::NotNeeded => {
            steps.extend(lists());
        }
        Seeding::Waiting(why) | Seeding::Undecided(why) => {
            // Dukes recover memory from each other only when they know each other.
            steps.extend(lists());
            report.push(why);
        }
        Seeding::Steps(seeding) => steps.extend(seeding),
    }
}

/// Follows a switch at once: slices, labels, status, and nothing else.
///
/// Unless a Duke has told of a later master than the status, that is left to a whole pass: labels may be ahead of the status.
#[must_use]
pub fn announce(
    wanted: &Requirements,
    seen: &Observation,
    renderer: &impl RenderSlices,
    memory: &mut Memory,
) -> Plan {
    let now = Situation::of(wanted, seen);
    let recorded = situation::positive(seen.status.epoch);
    let mut steps = Vec::new();
    if now.agreed.is_some_and(|agreed| agreed.epoch > recorded) {
        let slices = renderer.render_slices(&roles::endpoints(&now));
        steps = objects::changes(slices, seen, memory).slices;
        steps.extend(roles::label(&now));
    }
    Plan {
        steps,
        status: status::announced(&now, memory),
        figures: None,
        requeue: Duration::ZERO,
        answers: Vec::new(),
    }
}

/// A Deployment whose pods are about to be asked for otherwise says nothing of those that are wanted.
fn unchanged<'a>(live: Option<&'a Deployment>, changes: &Changes) -> Option<&'a Deployment> {
    let made_for = |one: &Deployment| one.annotations().get(label::MADE_FOR).cloned();
    live.filter(|live| {
        let before = made_for(live);
        let objects = changes
            .others
            .iter()
            .filter_map(|step| step.action.object());
        let mut written = objects
            .filter_map(Object::as_deployment)
            .filter(|it| it.metadata.name == live.metadata.name);
        before.is_none() || written.all(|wanted| made_for(wanted) == before)
    })
}

fn deployment<'a>(seen: &'a Observation, names: &Names) -> Option<&'a Deployment> {
    let id = ObjectId {
        kind: Kind::Deployment,
        name: names.duke(),
    };
    seen.live.get(&id)?.as_deployment()
}
