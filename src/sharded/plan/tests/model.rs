//! A model of the API server, the shards and their servers. It panics when a plan endangers keys.

use std::collections::{BTreeMap, BTreeSet};

use jiff::{SignedDuration, Timestamp};
use kube::ResourceExt as _;
use serde_json::{Value, json};

use crate::{
    api::{
        Pipeline, ShardSpec, ShardedPipeline, Slots, label,
        sharded::{MigrationStep, SLOT_OWNER, ShardedPipelineStatus},
    },
    controller::plan::input::maintenance::Request,
    kubernetes::decode::Decode as _,
    sharded::{
        observation::{
            Claim, Job, JobState, Load, Notes, Observation, Question, Server, SharedChanges,
            Snapshot, is_acknowledged,
        },
        plan::{
            self,
            action::{Command, Plan, Write, record_step},
        },
    },
};

/// Ticks until the target's master, and its replica, have the keys of a migration.
const COPIED: u8 = 1;
const REPLICATED: u8 = 3;

#[derive(Clone, Debug)]
struct Migration {
    step: MigrationStep,
    ticks: u8,
    is_held: bool,
}

#[derive(Clone, Debug)]
pub(super) struct World {
    pub(super) observed: Observation,
    /// The slots whose keys each shard has.
    pub(super) data: BTreeMap<u16, Slots>,
    /// The version of the function library on each master.
    pub(super) library: BTreeMap<u16, u8>,
    /// Shards without a master.
    down: BTreeSet<u16>,
    /// How often all servers have restarted.
    pub(super) restarts: u8,
    /// Counts the UIDs.
    objects: u16,
    /// Shards whose servers and Dukes run, but do not answer the operator in time.
    pub(super) silent: BTreeSet<u16>,
    migration: Option<Migration>,
    /// Each slot has one key of 1 KiB.
    pub(super) maxmemory: u64,
    /// The memory limit that the shards have grown to.
    pub(super) grown_memory: Option<u64>,
    pub(super) is_cache: bool,
    /// Whether the target's replica makes no progress.
    pub(super) is_replica_frozen: bool,
    /// Whether the servers accept the hold without obeying it.
    pub(super) ignores_hold: bool,
    /// How many imported commands each master has rejected.
    pub(super) rejected: u64,
    pub(super) snapshot: Snapshot,
    pub(super) commands: Vec<Command>,
    pub(super) events: Vec<&'static str>,
}

pub(super) fn spec(shard: &Pipeline) -> &ShardSpec {
    shard.spec.shard.as_deref().unwrap()
}

impl World {
    pub(super) fn new(spec: &Value) -> Self {
        let parent = json!({
            "apiVersion": "kubernetes.lol/v1", "kind": "ShardedPipeline", "spec": spec,
            "metadata": { "name": "shop", "namespace": "tea", "uid": "1", "generation": 1 },
        });
        let observed = Observation {
            now: Timestamp::UNIX_EPOCH,
            parent: ShardedPipeline::decode_value(&parent).unwrap(),
            defaults: None,
            maintenance: Request::default(),
            invalid: None,
            warnings: Vec::new(),
            failure: None,
            shards: BTreeMap::new(),
            taken: Vec::new(),
            has_namesake: false,
            undo_pod: None,
            old_pods: BTreeMap::new(),
            claims: BTreeMap::new(),
            shared: SharedChanges::default(),
            pod_labels: BTreeMap::new(),
            policies: Ok(Vec::new()),
            servers: BTreeMap::new(),
            notes: Notes::default(),
        };
        Self {
            observed,
            data: BTreeMap::new(),
            library: BTreeMap::new(),
            down: BTreeSet::new(),
            restarts: 0,
            objects: 0,
            silent: BTreeSet::new(),
            migration: None,
            maxmemory: 0,
            grown_memory: None,
            is_cache: false,
            is_replica_frozen: false,
            ignores_hold: false,
            rejected: 0,
            snapshot: Snapshot::Unneeded,
            commands: Vec::new(),
            events: Vec::new(),
        }
    }

    pub(super) fn ready(shards: i32) -> Self {
        let template = json!({ "pipeline": { "replicas": 2 } });
        let mut world = Self::new(&json!({ "shards": shards, "template": template }));
        world.settle();
        world
    }

    pub(super) fn status(&self) -> &ShardedPipelineStatus {
        self.observed.parent.status.as_ref().unwrap()
    }

    pub(super) fn phase(&self) -> &str {
        self.status().phase.as_deref().unwrap()
    }

    pub(super) fn resharding_reason(&self) -> &str {
        let mut conditions = self.status().conditions.iter();
        &conditions
            .find(|it| it.type_ == "Resharding")
            .unwrap()
            .reason
    }

    pub(super) fn loss(&self) -> Option<&str> {
        let mut conditions = self.status().conditions.iter();
        Some(&conditions.find(|it| it.type_ == "DataLost")?.message)
    }

    pub(super) fn step(&self) -> Option<&MigrationStep> {
        self.status().resharding.as_ref()?.step.as_ref()
    }

    pub(super) fn kill_master(&mut self, index: u16) {
        self.down.insert(index);
        self.migration
            .take_if(|it| [it.step.source, it.step.target].contains(&index));
        self.report(index);
    }

    /// Deletes the object and creates it again. Only the PVCs remain.
    pub(super) fn recreate(&mut self) {
        self.observed.parent.status = None;
        self.observed.parent.metadata.uid = Some("2".to_owned());
        self.observed.shards.clear();
        self.migration = None;
    }

    fn server(&self, index: u16, is_master: bool, step: Option<&MigrationStep>) -> Server {
        let owns = |shard: &u16| step.is_some_and(|it| !(&self.data[shard] & &it.slots).is_empty());
        let migration = self.migration.as_ref();
        let job = migration.filter(|_| is_master).map(|it| Job {
            slots: it.step.slots.clone(),
            state: if index == it.step.target && it.ticks >= COPIED {
                JobState::Copied
            } else {
                JobState::Running
            },
            expires: false,
        });
        Server {
            pod: format!("pod-{}", u8::from(!is_master)),
            id: format!("{index}-{}-{is_master}", self.restarts),
            is_master,
            owner: self.data.keys().copied().find(owns),
            job,
            has_caught_up: !is_master && migration.is_some_and(|it| it.ticks >= REPLICATED),
            rejected: self.rejected,
            snapshot: self.snapshot,
            ..Server::default()
        }
    }

    /// A shard without a master gives no evidence at all, which is the worst case.
    fn answer(&self, question: &Question) -> (u16, Vec<Server>) {
        let (Question::Migration(index, _) | Question::Load(index, _)) = question;
        let servers = match question {
            _ if self.down.contains(index) || !self.observed.shards.contains_key(index) => {
                Vec::new()
            }
            _ if self.silent.contains(index) => Vec::new(),
            Question::Migration(_, step) => [true, false]
                .map(|it| self.server(*index, it, Some(step)))
                .into(),
            Question::Load(_, slots) => vec![Server {
                load: Some(Load {
                    used: 1024 * u64::try_from(self.data[index].len()).unwrap(),
                    maxmemory: self.maxmemory,
                    is_cache: self.is_cache,
                    bytes_per_key: 1024,
                    keys: slots.iter().map(|slot| (slot, 1)).collect(),
                }),
                ..self.server(*index, true, None)
            }],
        };
        (*index, servers)
    }

    pub(super) fn plan(&mut self) -> Plan {
        let questions = plan::questions(&self.observed);
        self.observed.servers = questions.iter().map(|it| self.answer(it)).collect();
        plan::plan(&self.observed)
    }

    /// The plan if the servers answered as `change` has them.
    pub(super) fn plan_if(&mut self, change: impl Fn(&mut Server)) -> Plan {
        self.plan();
        self.observed
            .servers
            .values_mut()
            .flatten()
            .for_each(change);
        plan::plan(&self.observed)
    }

    /// One reconcile, in which the operator stops after the status and `requests` further requests.
    pub(super) fn reconcile(&mut self, requests: usize) {
        let plan = self.plan();
        self.observed.parent.status = Some(plan.status);
        self.events
            .extend(plan.notices.iter().map(|it| it.reason.as_str()));
        let commands = requests.saturating_sub(plan.writes.len());
        if commands >= plan.commands.len() {
            self.observed.notes = plan.notes;
        }
        for write in plan.writes.into_iter().take(requests) {
            self.write(write);
        }
        for command in plan.commands.into_iter().take(commands) {
            self.commands.push(command.clone());
            self.command(command);
        }
    }

    fn write(&mut self, write: Write) {
        let claims = self.observed.claims.values_mut();
        match write {
            Write::Create(mut shard) => {
                let index = spec(&shard).index;
                self.objects += 1;
                shard.metadata.generation = Some(1);
                shard.metadata.uid = Some(format!("pipeline-{}", self.objects));
                let uid = format!("claim-{}", self.objects);
                self.observed.claims.entry(index).or_insert_with(|| {
                    let name = format!("data-pipeline-{}-0", shard.name_any());
                    vec![Claim {
                        name,
                        uid,
                        ..Claim::default()
                    }]
                });
                self.data
                    .entry(index)
                    .or_insert_with(|| spec(&shard).slots.clone());
                self.observed.shards.insert(index, *shard);
                self.down.insert(index);
            }
            Write::Update(shard) => {
                let live = self.observed.shards.get_mut(&spec(&shard).index).unwrap();
                let (old, new) = (spec(live), spec(&shard));
                let is_same = (&old.slots, &old.step) == (&new.slots, &new.step);
                assert!(
                    is_same || new.version > old.version,
                    "the Dukes would refuse it"
                );
                let raise = i64::from(live.spec != shard.spec);
                let generation = live.metadata.generation.map(|it| it + raise);
                (live.metadata, live.spec) = (shard.metadata, shard.spec);
                live.metadata.generation = generation;
            }
            Write::ReportLoss(shard) => {
                let live = self.observed.shards.get_mut(&spec(&shard).index).unwrap();
                live.status = shard.status;
            }
            Write::Delete { shard, .. } => {
                let index = shard.rsplit_once('s').unwrap().1.parse().unwrap();
                assert!(
                    self.data[&index].is_empty(),
                    "{shard} was deleted with keys"
                );
                self.observed.shards.remove(&index);
            }
            Write::MarkClaim { claim, record } => {
                let mut claims = claims.flatten();
                claims.find(|it| it.name == claim).unwrap().record = Some(record);
            }
            Write::DeleteClaim { claim, .. } => {
                let mut claims = self.observed.claims.iter();
                let index = *claims.find(|(_, it)| it[0].name == claim).unwrap().0;
                assert!(self.data.remove(&index).unwrap().is_empty());
                self.observed.claims.remove(&index);
            }
            Write::Switchover { shard, pod } => {
                let mut shards = self.observed.shards.values_mut();
                let shard = shards.find(|it| it.name_any() == shard).unwrap();
                shard
                    .annotations_mut()
                    .insert(label::SWITCHOVER_TO.to_owned(), pod);
            }
            Write::RemoveDecision => {
                self.observed.parent.annotations_mut().remove(SLOT_OWNER);
            }
        }
    }

    fn command(&mut self, command: Command) {
        match command {
            Command::CopyFunctions {
                source,
                target,
                replaces,
            } => {
                let is_due = replaces || !self.library.contains_key(&target);
                let version = self.library.get(&source).copied().filter(|_| is_due);
                self.library.extend(version.map(|it| (target, it)));
            }
            Command::Start(step) => {
                assert!(self.migration.is_none(), "two migrations at once");
                self.migration = Some(Migration {
                    step,
                    ticks: 0,
                    is_held: !self.ignores_hold,
                });
            }
            Command::Release(_) => {
                let migration = self.migration.as_mut().unwrap();
                assert!(migration.ticks >= REPLICATED, "the keys have one copy");
                for index in [migration.step.source, migration.step.target] {
                    let shard = &self.observed.shards[&index];
                    assert!(spec(shard).step.is_some() && is_acknowledged(shard));
                }
                migration.is_held = false;
            }
            Command::Hold(_) => self.migration.as_mut().unwrap().is_held = true,
            Command::Cancel(_) => self.migration = None,
            Command::Evict { .. }
            | Command::Revoke { .. }
            | Command::Save(_)
            | Command::AwaitFsync(_) => {}
            Command::Record(step) => {
                record_step(self.observed.parent.status.as_mut().unwrap(), step);
            }
        }
    }

    fn report(&mut self, index: u16) {
        let is_silent = self.silent.contains(&index);
        let is_up = !self.down.contains(&index) && !is_silent;
        let reason = if is_silent { "NoMajority" } else { "" };
        let Some(shard) = self.observed.shards.get_mut(&index) else {
            return;
        };
        let condition = |kind: &str| {
            json!({
                "type": kind, "status": if is_up { "True" } else { "False" }, "reason": reason,
                "message": "", "lastTransitionTime": "1970-01-01T00:00:00Z",
            })
        };
        let node = |pod: u16| {
            let node = format!("node-{index}-{pod}");
            json!({ "pod": format!("pod-{pod}"), "node": node, "inSync": is_up, "revision": "" })
        };
        let mut conditions = ["Ready", "MasterAvailable", "DukesAgree"]
            .map(condition)
            .to_vec();
        let before = shard.status.iter().flat_map(|it| &it.conditions);
        conditions.extend(
            before
                .filter(|it| it.type_ == "DataLost")
                .map(|it| json!(it)),
        );
        let claim = self.observed.claims.get(&index).map(|all| &all[0].uid);
        let is_derived =
            self.maxmemory > 0 && !shard.spec.pipeline.config.contains_key("maxmemory");
        let status = json!({
            "memory": is_derived.then(|| json!({ "maxMemoryBytes": self.maxmemory })),
            "maintenance": self.grown_memory.map(|it| json!({ "memory": it.to_string() })),
            "hadData": true,
            "dataNodes": [{ "pod": "pod-0", "uid": "", "node": "", "address": "", "claim": claim }],
            "observedGeneration": shard.metadata.generation,
            "phase": if is_up { "Ready" } else { "FailingOver" },
            "master": is_up.then_some("pod-0"),
            "nodes": [node(0), node(1)],
            "conditions": conditions,
            "shard": {
                "slots": is_up.then(|| &self.data[&index]), "joined": is_up,
                "clusterState": "ok", "dukeVersion": spec(shard).version,
            },
        });
        shard.status = serde_json::from_value(status).unwrap();
    }

    /// A second passes for the servers and the shards' own controllers.
    pub(super) fn tick(&mut self) {
        self.observed.now += SignedDuration::from_secs(1);
        if let Some(migration) = &mut self.migration {
            let most = if self.is_replica_frozen {
                COPIED
            } else {
                REPLICATED
            };
            migration.ticks = most.min(migration.ticks + 1);
        }
        if let Some(Migration { step, .. }) = self.migration.take_if(|it| !it.is_held) {
            let (source, target) = (&self.data[&step.source], &self.data[&step.target]);
            let moved = [
                (step.source, source - &step.slots),
                (step.target, target | &step.slots),
            ];
            self.data.extend(moved);
        }
        for index in self.observed.shards.keys().copied().collect::<Vec<_>>() {
            let spec = spec(&self.observed.shards[&index]);
            if spec.step.is_none() && self.down.remove(&index) {
                assert_eq!(spec.slots, self.data[&index], "promoted with other slots");
            }
            self.report(index);
        }
    }

    pub(super) fn run_until(&mut self, is_done: impl Fn(&Self) -> bool) {
        for _ in 0..200 {
            self.reconcile(usize::MAX);
            if is_done(self) {
                return;
            }
            self.tick();
        }
        panic!("stuck: {:#?}", self.status());
    }

    /// Runs until the cluster is ready. A user answers questions with the truth.
    pub(super) fn settle(&mut self) {
        let is_asked = |world: &Self| world.resharding_reason() == "NeedsDecision";
        self.run_until(|world| world.phase() == "Ready" || is_asked(world));
        if is_asked(self) {
            let owner = self.server(0, true, self.step()).owner.unwrap();
            let name = self.observed.shard_name(owner);
            self.observed
                .parent
                .annotations_mut()
                .insert(SLOT_OWNER.to_owned(), name);
            self.run_until(|world| world.phase() == "Ready");
        }
        let map = &self.status().slot_map.as_ref().unwrap().shards;
        assert!(map.iter().eq(self.data.values()), "{map:?} {:?}", self.data);
        assert_eq!(map.len(), usize::from(self.observed.desired_shards()));
    }
}
