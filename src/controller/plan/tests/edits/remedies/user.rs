//! A user of one modelled group, and the steps that the rows of `remedies.yaml` consist of.

use std::{mem, time::Duration};

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use kube::core::DeserializeGuard;
use serde::Deserialize;
use serde_json::{Value, json};

use super::super::{
    cluster::{Growth, MIB},
    load::{Incident, Load, setting},
    maintenance::edit,
    storage,
    world::World,
};
use crate::{
    api::{Phase, Pipeline, PipelineSpec, ShardSpec, image, label, shard::Shard},
    controller::{observe::Answer, plan::plan, tests::api::merge},
    kubernetes::cache::Cache,
    tests::{
        advice::{self, Instruction},
        names::{self, PIPELINE, SHARDED},
    },
};

const NAME: &str = "tea";
const PARENT: &str = "shop";
const RECONCILES_MAX: usize = 120;

#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq)]
pub(super) enum Group {
    Plain,
    /// Memory has grown from 128Mi to its bound of 192Mi, and the volumes from 1Gi to their bound of 2Gi.
    Grown,
    /// The planner writes the message for a shard, and the user edits the parent's template. The model has no cluster bus, so
    /// the group heals as an unsharded one.
    Shard,
}

impl Group {
    pub(super) const ALL: [Self; 3] = [Self::Plain, Self::Grown, Self::Shard];
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) enum Step {
    /// Carries out the message's instruction that begins with these words. See [`advice`].
    Follow(String),
    /// The message must have these words. The next steps do what they say.
    Says(String),
    /// A merge patch for the spec.
    Edit(Value),
    Reconcile(u8),
    /// Clients write to a group that has lost its data.
    Write,
    Hours(u64),
    /// Sets the data to this percentage of `maxmemory`, but to at least 20Mi.
    Data(u64),
    /// Fills this percentage of the disk.
    Disk(u64),
    Connections(u64),
    Evictions(u64),
    Incident(Incident),
    Calm(bool),
    NewCommands(bool),
    PartitionDukes(bool),
    /// Pod 1 rejects the operator's login with this reply.
    Reject(String),
    /// A quota leaves so many spare mebibytes.
    Quota(u64),
    /// Whether kubelets and the storage driver can grow what is in use.
    GrowsOnline(bool),
    /// Deletes the pods whose names begin with this.
    DeletePods(String),
    DeleteClaim(u16),
    /// Switches over to the first replica.
    Switchover,
    /// Starts an operator with this image.
    Operator(String),
    /// Starts an operator that offers this patch release, or none.
    Offer(Option<String>),
    /// Offers a patch release that has failed in another group.
    OfferFailed(String),
}

pub(super) struct User<'a> {
    world: World,
    group: Group,
    reason: &'a str,
    pub(super) message: String,
}

impl<'a> User<'a> {
    pub(super) fn new(group: Group, reason: &'a str) -> Self {
        let mut world = World::new();
        world.cluster.load = Some(Load::default());
        Self {
            world,
            group,
            reason,
            message: String::new(),
        }
    }

    /// Creates a healthy group with data.
    pub(super) fn create(&mut self, patch: Option<&Value>) -> Result<(), String> {
        let resources = json!({ "limits": { "memory": "128Mi" } });
        let pipeline =
            json!({ "replicas": 2, "storage": storage(1 << 30), "resources": resources });
        let mut spec = json!({ "pipeline": pipeline, "duke": { "replicas": 1 } });
        if let Some(patch) = patch {
            merge(&mut spec, patch);
        }
        let size = spec["pipeline"]["storage"].get("size").map(|_| "2Gi");
        if self.group == Group::Grown {
            let bounds = json!({ "memory": "192Mi", "storage": size });
            merge(&mut spec, &json!({ "maintenance": { "growTo": bounds } }));
        }
        self.world.apply(spec);
        self.settle(|_| true)?;
        self.world.cluster.write_data();
        if self.group == Group::Grown {
            self.take(&Step::Data(80))?;
            self.take(&Step::Disk(size.map_or(0, |_| 85)))?;
            self.settle(|user| {
                let grown = user.world.status().maintenance.as_ref();
                grown.is_some_and(|it| it.memory.is_some() && it.storage.as_deref() == size)
            })?;
            self.take(&Step::Data(0))?;
            self.take(&Step::Disk(0))?;
        }
        self.tick().map(drop)
    }

    pub(super) fn take(&mut self, step: &Step) -> Result<(), String> {
        let World { cluster, scene, .. } = &mut self.world;
        cluster.note(&format!("{step:?}"));
        let master = cluster.master();
        let max_memory = master.and_then(|it| setting(it, "maxmemory")).unwrap_or(0);
        let disk = master.map_or(0, |it| cluster.disk(it));
        match step {
            Step::Follow(words) => return self.follow(words),
            Step::Says(words) if self.message.contains(words) => {}
            Step::Says(words) => return Err(format!("the message does not say {words:?}")),
            Step::Edit(patch) => edit(&mut self.world, patch),
            Step::Reconcile(times) => return (0..*times).try_for_each(|_| self.tick().map(drop)),
            Step::Write => cluster.write_data(),
            Step::Hours(hours) => {
                cluster.time += Duration::from_hours(*hours);
                scene.wait(Duration::from_hours(*hours));
            }
            Step::Data(percent) => {
                // So slowly that the rate causes no growth.
                scene.wait(Duration::from_hours(1));
                cluster.added_data = (max_memory * percent / 100).saturating_sub(20 * MIB);
            }
            Step::Disk(percent) => self.load().files = disk * percent / 100,
            Step::Connections(count) => self.load().connections = *count,
            Step::Evictions(count) => cluster.evicted_keys += count,
            Step::Incident(incident) => {
                let present = cluster.resource(*incident).ok_or("no such limit")?;
                self.load().incident = Some((*incident, present));
            }
            Step::Calm(is_calm) => self.load().is_calm = *is_calm,
            Step::NewCommands(are_used) => self.load().uses_new_commands = *are_used,
            Step::PartitionDukes(is_cut) => self.load().are_dukes_partitioned = *is_cut,
            Step::Reject(reply) => {
                let uid = cluster
                    .pod("pipeline-tea-1")
                    .ok_or("no pod")?
                    .facts
                    .uid
                    .clone();
                self.load().rejecting.insert((uid, reply.clone()));
            }
            Step::Quota(spare) => cluster.set_quotas(None, Some(spare * MIB)),
            Step::GrowsOnline(true) => cluster.growth = Growth::Online,
            Step::GrowsOnline(false) => cluster.growth = Growth::NeedsRestart,
            Step::DeletePods(prefix) => {
                let names = cluster.pods.iter().map(|it| it.facts.name.clone());
                let names: Vec<_> = names.filter(|it| it.starts_with(prefix)).collect();
                for name in names {
                    cluster.remove(&name);
                }
            }
            Step::DeleteClaim(ordinal) => {
                cluster
                    .claims
                    .get_mut(ordinal)
                    .ok_or("no PVC")?
                    .facts
                    .leaving = true;
            }
            Step::Switchover => return self.switch_over(),
            Step::Operator(image) => self.world.upgrade_operator(image, None),
            Step::Offer(patch) => self.world.upgrade_operator(image::DUKE, patch.as_deref()),
            Step::OfferFailed(patch) => return self.offer_failed(patch),
        }
        Ok(())
    }

    /// Waits for the reason, and for its message to be stable.
    pub(super) fn read_message(&mut self) -> Result<(), String> {
        for _ in 0..RECONCILES_MAX {
            self.tick()?;
            let message = self.find(&self.world.status().conditions);
            let before = mem::replace(&mut self.message, message.unwrap_or_default());
            if before.is_empty() || before != self.message {
                continue;
            }
            if self.group == Group::Shard {
                self.message = self
                    .message_of_shard()
                    .ok_or("a shard has another reason")?;
            }
            return names::check(&self.message, &[self.kind()]);
        }
        Err("the reason does not appear".to_owned())
    }

    pub(super) fn expect_health(&mut self) -> Result<(), String> {
        self.settle(|user| user.find(&user.world.status().conditions).is_none())?;
        let is_loss_expected = self.reason == "SeededWithLess";
        if self.world.cluster.has_data() || is_loss_expected {
            Ok(())
        } else {
            Err("the data is lost".to_owned())
        }
    }

    pub(super) fn trace(&mut self) -> &str {
        self.world.cluster.describe();
        &self.world.cluster.trace
    }

    fn load(&mut self) -> &mut Load {
        self.world.cluster.load.get_or_insert_default()
    }

    fn kind(&self) -> &'static str {
        if self.group == Group::Shard {
            SHARDED
        } else {
            PIPELINE
        }
    }

    fn tick(&mut self) -> Result<bool, String> {
        self.world.ask_agents();
        self.world.tick()
    }

    /// Reconciles until the group is `Ready`, at rest and as `is_done` wants it.
    fn settle(&mut self, is_done: impl Fn(&Self) -> bool) -> Result<(), String> {
        let mut calm = 0;
        for _ in 0..RECONCILES_MAX {
            let is_ready = !self.tick()? && self.world.status().phase == Some(Phase::Ready);
            calm = if is_ready && is_done(self) {
                calm + 1
            } else {
                0
            };
            if calm == 2 {
                return Ok(());
            }
        }
        let status = self.world.status();
        let why = self.find(&status.conditions);
        let why = why.as_ref().or(status.phase_reason.as_ref());
        Err(format!("the group does not heal: {why:?}"))
    }

    fn find(&self, conditions: &[Condition]) -> Option<String> {
        let mut found = conditions.iter().filter(|it| it.reason == self.reason);
        Some(found.rfind(|it| it.type_ != "Ready")?.message.clone())
    }

    fn message_of_shard(&self) -> Option<String> {
        let scene = &self.world.scene;
        let (mut desired, mut observed) = (scene.desired.clone(), scene.observed.clone());
        let spec = ShardSpec {
            parent: PARENT.to_owned(),
            may_update: true,
            ..ShardSpec::default()
        };
        desired.shard = Some(Shard { spec });
        for duke in &mut observed.dukes {
            if let Answer::Given(report) = &mut duke.answer {
                let version = ("slots-version".to_owned(), "1".to_owned());
                report.settings.extend([version]);
            }
        }
        let (plan, _) = plan(
            &desired,
            &observed,
            self.world.desired()?,
            &mut scene.state.clone(),
        );
        self.find(&plan.status.conditions)
    }

    fn follow(&mut self, words: &str) -> Result<(), String> {
        let (kind, spec) = (self.kind(), &self.world.spec);
        let (manifest, path, owner) = if kind == SHARDED {
            let manifest = json!({ "kind": kind, "spec": { "template": spec } });
            (manifest, "/spec/template", PARENT)
        } else {
            (json!({ "kind": kind, "spec": spec }), "/spec", NAME)
        };
        match advice::follow(&self.message, words, &manifest)? {
            Instruction::Apply(edited) => {
                self.world.apply(edited.pointer(path).ok_or(path)?.clone());
            }
            // The plugin restarts a shard only through its parent, but switches over only a single group.
            Instruction::Run(verb, name) if verb == "restart" && name == owner => {
                let now = self.world.cluster.time.to_string();
                let annotations = &mut self.world.annotations;
                annotations.insert(label::RESTARTED_AT.to_owned(), now);
                edit(&mut self.world, &json!({}));
            }
            Instruction::Run(verb, name) if verb == "switchover" && name == NAME => {
                self.switch_over()?;
            }
            Instruction::Annotate(key, pod) if key == label::ACCEPT_DATA_LOSS => {
                self.world.scene.observed.order = Some(pod);
                self.tick()?;
                self.world.scene.observed.order = None;
            }
            other @ (Instruction::Run(..) | Instruction::Annotate(..)) => {
                return Err(format!("{other:?} does not work for a {kind}"));
            }
        }
        Ok(())
    }

    fn switch_over(&mut self) -> Result<(), String> {
        let master = self.world.cluster.master().ok_or("no master")?;
        let replica = format!("pipeline-tea-{}", u16::from(master.index == 0));
        self.world.scene.observed.switchover = Some(replica.clone());
        self.take(&Step::Reconcile(3))?;
        self.world.scene.observed.switchover = None;
        let is_done = self
            .world
            .status()
            .last_master
            .iter()
            .any(|it| it.pod == replica);
        is_done
            .then_some(())
            .ok_or_else(|| "the switchover fails".to_owned())
    }

    fn offer_failed(&mut self, patch: &str) -> Result<(), String> {
        let mut other = Self::new(Group::Plain, "UpdateFailed");
        other.create(Some(&self.world.spec))?;
        other.world.upgrade_operator(image::DUKE, Some(patch));
        other.read_message()?;
        let failed = Pipeline::new("first", PipelineSpec::default());
        let mut failed = other.world.with_decisions(failed);
        failed.metadata.namespace = Some("market".to_owned());
        self.world.upgrade_operator(image::DUKE, Some(patch));
        let cache = Cache::of(vec![DeserializeGuard(Ok(failed))]);
        self.world.fleet.add(cache);
        Ok(())
    }
}
