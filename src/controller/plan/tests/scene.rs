//! A Pipeline `tea` to tell stories with. Data pod N listens at 10.0.0.N+1, Duke N at 10.0.1.N+1.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::{Duration, Instant},
};

use jiff::Timestamp;
use k8s_openapi::api::{
    apps::v1::{Deployment, DeploymentStatus, StatefulSet, StatefulSetSpec, StatefulSetStatus},
    core::v1::{ConfigMap, Secret},
    discovery::v1::EndpointSlice,
    policy::v1::PodDisruptionBudget,
};

use crate::{
    api::{self, ConditionType, PipelineStatus, label, names::Names},
    controller::{
        observe::{Answer, DataPod, DukePod, MainContainer, Observation, Phase, peer::Peers},
        plan::{
            Halt, Kept, Plan, Render, RenderInput, RenderSlices, halt,
            input::Requirements,
            master::roles::Endpoints,
            step::{Action, ApiRequest},
            tests::replan::plan,
        },
        state::ReconcileState,
    },
    kubernetes::kind::{Kind, Object, ObjectId},
    redis_client::{
        duke::{DukeReport, KnownNode},
        node::NodeReport,
    },
    render::{hash, server_config::Files},
};

pub(super) use transcript::lines;

pub(super) use fixture::{
    blank, data_pod, duke, duke_pod, follower, last_master, loaded, master, member, newcomer, node,
    orphan, recorded, restarted, syncing, unheard, version,
};

use fixture::{duke_name, known, silence};

mod fixture;
mod transcript;

/// Draws what is there: objects have tests of their own.
pub(super) struct Traced(pub(super) Vec<Object>);

impl Render for Traced {
    fn render(&self, input: &RenderInput) -> Vec<Object> {
        let mut objects = self.0.clone();
        for object in &mut objects {
            if let Object::ConfigMap(_) = object {
                *object = config_map(&input.files);
            }
        }
        objects
    }
}

/// The data pods' ConfigMap, stamped.
pub(super) fn config_map(files: &Files) -> Object {
    let names = Names::new("tea");
    let mut drawn = ConfigMap::default();
    drawn.metadata.name = Some(names.data());
    files.write(&names, &mut drawn);
    Object::ConfigMap(Arc::new(hash::stamp(drawn)))
}

impl RenderSlices for Traced {
    fn render_slices(&self, _endpoints: &Endpoints) -> Vec<Object> {
        Vec::new()
    }

    fn render_kept(&self, _kept: &Kept) -> Vec<Object> {
        Vec::new()
    }
}

/// Draws one slice that is called after the pod it leads to.
struct MasterSlice;

impl RenderSlices for MasterSlice {
    fn render_slices(&self, endpoints: &Endpoints) -> Vec<Object> {
        let mut slice = EndpointSlice::default();
        slice.metadata.name = endpoints.master.as_ref().map(|master| master.pod.clone());
        vec![Object::EndpointSlice(Arc::new(slice))]
    }

    /// A budget that says how it is, and a Secret with the certificate if there is one.
    fn render_kept(&self, kept: &Kept) -> Vec<Object> {
        let names = Names::new("tea");
        let mut budget = PodDisruptionBudget::default();
        budget.metadata.name = Some(names.data());
        let is_open = kept.budget.map(|open| open.is_ok());
        budget.metadata.annotations = Some([("open".to_owned(), format!("{is_open:?}"))].into());
        let secret = kept.tls.as_ref().map(|bundle| {
            let mut secret = Secret::default();
            secret.metadata.name = Some(names.tls_secret());
            let chain = bundle.certificate.chain.clone();
            secret.string_data = Some([("tls.crt".to_owned(), chain)].into());
            Object::Secret(Arc::new(hash::stamp(secret)))
        });
        let budget = Object::DisruptionBudget(Arc::new(hash::stamp(budget)));
        [budget].into_iter().chain(secret).collect()
    }
}

/// What is wanted, seen and remembered.
pub(super) struct Scene {
    pub(super) desired: Requirements,
    pub(super) observed: Observation,
    pub(super) state: ReconcileState,
}

impl Scene {
    /// A group at rest: pod 0 is master since epoch 5 of generation 1.
    pub(super) fn settled(data: u16, dukes: u32) -> Self {
        let mut scene = Self::fresh(data, dukes);
        for ordinal in 0..data {
            let report = if ordinal == 0 {
                master(100)
            } else {
                follower(0, 100)
            };
            scene.data(ordinal, report);
            let role = if ordinal == 0 { "master" } else { "replica" };
            scene.pod(ordinal).facts.role = Some(role.to_owned());
        }
        scene.dukes_know(0, 1, 5);
        scene.observed.status = PipelineStatus {
            seed_generation: Some(1),
            epoch: Some(5),
            master: Some("pipeline-tea-0".to_owned()),
            master_address: Some(node(0).to_string()),
            last_master: Some(last_master(0)),
            phase: Some(api::Phase::Ready),
            data_nodes: (0..data).map(recorded).collect(),
            histories: vec!["lineage".to_owned()],
            had_data: Some(true),
            ..PipelineStatus::default()
        };
        scene
    }

    /// Pods that have just started; nobody was told anything.
    pub(super) fn fresh(data: u16, dukes: u32) -> Self {
        let desired = Requirements::new(Names::new("tea"), data, dukes);
        let observed = Observation {
            at: Instant::now(),
            time: Timestamp::from_second(1_000).unwrap(),
            spec_generation: Some(1),
            status: PipelineStatus::default(),
            resource_version: Some("77".to_owned()),
            live: BTreeMap::new(),
            lost: BTreeMap::new(),
            warnings: Vec::new(),
            movers: Vec::new(),
            jobs: Vec::new(),
            peers: Peers::default(),
            mover_warnings: Vec::new(),
            data: (0..data).map(data_pod).collect(),
            gates: BTreeMap::new(),
            runs: BTreeMap::new(),
            one_pod: crate::controller::observe::one_pod::OnePodFacts::default(),
            dukes: (0..dukes).map(duke_pod).collect(),
            claims: BTreeMap::new(),
            ended: BTreeSet::new(),
            kubelets: BTreeMap::new(),
            order: None,
            switchover: None,
            selected: [node(0).ip()].into(),
            master_slices: Vec::new(),
            old_pods: Vec::new(),
            rotation: None,
        };
        let mut scene = Self {
            desired,
            observed,
            state: ReconcileState::default(),
        };
        scene.live(data, "r1", dukes);
        scene
    }

    /// The live StatefulSet and Deployment.
    pub(super) fn live(&mut self, data: u16, revision: &str, dukes: u32) {
        let mut stateful_set = StatefulSet::default();
        stateful_set.metadata.name = Some(self.desired.names.data());
        stateful_set.spec = StatefulSetSpec {
            replicas: Some(data.into()),
            ..StatefulSetSpec::default()
        };
        stateful_set.status = Some(StatefulSetStatus {
            update_revision: Some(revision.to_owned()),
            ..StatefulSetStatus::default()
        });
        let mut deployment = Deployment::default();
        deployment.metadata.name = Some(self.desired.names.duke());
        let count = i32::try_from(dukes).ok();
        deployment.status = Some(DeploymentStatus {
            replicas: count,
            updated_replicas: count,
            ..DeploymentStatus::default()
        });
        let objects = [
            Object::StatefulSet(Arc::new(stateful_set)),
            Object::Deployment(Arc::new(deployment)),
        ];
        self.observed.live = objects
            .into_iter()
            .map(|object| (object.id(), object))
            .collect();
    }

    /// Changes the live Deployment.
    pub(super) fn live_deployment(&mut self, change: impl FnOnce(&mut Deployment)) -> ObjectId {
        let id = ObjectId {
            kind: Kind::Deployment,
            name: self.desired.names.duke(),
        };
        let Some(Object::Deployment(live)) = self.observed.live.get_mut(&id) else {
            panic!("there is no Deployment");
        };
        change(Arc::make_mut(live));
        id
    }

    /// The data pod of an ordinal.
    pub(super) fn pod(&mut self, ordinal: u16) -> &mut DataPod {
        self.observed
            .data
            .iter_mut()
            .find(|pod| pod.ordinal == ordinal)
            .unwrap()
    }

    /// Lets a data node say something of itself.
    pub(super) fn data(&mut self, ordinal: u16, report: NodeReport) {
        self.pod(ordinal).answer = Answer::Given(report);
    }

    /// Makes a data node unreachable.
    pub(super) fn mute_data(&mut self, ordinal: u16) {
        self.pod(ordinal).answer = Answer::Missing(silence(node(ordinal)));
    }

    /// Lets a data pod's server end again and again.
    pub(super) fn crash(&mut self, ordinal: u16) {
        self.mute_data(ordinal);
        let facts = &mut self.pod(ordinal).facts;
        facts.ready = false;
        facts.main = MainContainer::Stopped;
        facts.trouble = Some("container pipeline waits: CrashLoopBackOff".to_owned());
    }

    /// Lets a data pod wait for something before its server was ever started.
    pub(super) fn strand(&mut self, ordinal: u16) {
        self.mute_data(ordinal);
        let facts = &mut self.pod(ordinal).facts;
        facts.phase = Phase::Pending;
        facts.ready = false;
        facts.role = None;
        facts.main = MainContainer::NeverRan;
        facts.trouble = Some("container pipeline waits: ImagePullBackOff".to_owned());
    }

    /// The pods that the plan deletes.
    pub(super) fn deleted(&mut self) -> Vec<String> {
        let steps = self.steps();
        let deleted = steps
            .iter()
            .filter_map(|line| line.strip_prefix("DeletePod "));
        deleted.map(str::to_owned).collect()
    }

    /// Makes a Duke unreachable.
    pub(super) fn mute_duke(&mut self, index: u32) {
        let address = duke(index);
        self.duke(index).answer = Answer::Missing(silence(address));
    }

    /// One Duke.
    pub(super) fn duke(&mut self, index: u32) -> &mut DukePod {
        let name = duke_name(index);
        self.observed
            .dukes
            .iter_mut()
            .find(|pod| pod.facts.name == name)
            .unwrap()
    }

    /// What one Duke says.
    pub(super) fn report(&mut self, index: u32) -> &mut DukeReport {
        match &mut self.duke(index).answer {
            Answer::Given(report) => report,
            Answer::Missing(_) | Answer::NotAsked => panic!("duke {index} says nothing"),
        }
    }

    /// All Dukes remember the same, and know all Dukes and data nodes there are.
    pub(super) fn dukes_know(&mut self, master: u16, generation: u64, epoch: u64) {
        let count = u32::try_from(self.observed.dukes.len()).unwrap();
        let nodes: Vec<KnownNode> = self
            .observed
            .data
            .iter()
            .map(|pod| known(pod, node(master)))
            .collect();
        for index in 0..count {
            let mut report = newcomer(index);
            report.memory = true;
            report.generation = generation;
            report.current_epoch = epoch;
            report.config_epoch = epoch;
            report.master = Some(node(master));
            report.version = version(generation, 1);
            report.in_force = true;
            report.electors = (0..count).map(|index| member(index).id).collect();
            report.nodes_version = 1;
            report.quorum = count / 2 + 1;
            report.members = (0..count).map(member).collect();
            report.nodes.clone_from(&nodes);
            self.duke(index).answer = Answer::Given(report);
        }
    }

    /// All Dukes have lost their memory, as new pods do.
    pub(super) fn dukes_forget(&mut self) {
        let count = u32::try_from(self.observed.dukes.len()).unwrap();
        for index in 0..count {
            self.duke(index).answer = Answer::Given(newcomer(index));
        }
    }

    /// Lets time pass.
    pub(super) fn wait(&mut self, time: Duration) {
        self.observed.at += time;
    }

    /// Makes the plan.
    pub(super) fn plan(&mut self) -> Plan {
        let renderer = Traced(self.observed.live.values().cloned().collect());
        plan(
            &self.desired,
            &mut self.observed,
            &renderer,
            &mut self.state,
        )
    }

    /// Plans once a second for so long; says in which seconds the kubelet of the first data pod was asked to renew its files.
    pub(super) fn renewals_within(&mut self, seconds: u32) -> Vec<u32> {
        let is_asked = |_: &u32| {
            let time = self.observed.time;
            let is_asked = self
                .steps()
                .contains(&"RenewFiles pipeline-tea-0".to_owned());
            if is_asked {
                self.pod(0).facts.files_requested = Some(time);
            }
            self.observed.time += Duration::from_secs(1);
            is_asked
        };
        (0..seconds).filter(is_asked).collect()
    }

    /// Makes the plan in which the Secret of this name, which exists, is wanted otherwise.
    pub(super) fn rewrite_secret(&mut self, name: String) -> Plan {
        let mut secret = Secret::default();
        secret.metadata.name = Some(name);
        let live = Object::Secret(Arc::new(secret.clone()));
        self.observed.live.insert(live.id(), live);
        secret.data = Some([("key".to_owned(), k8s_openapi::ByteString::default())].into());
        let desired = Traced(vec![Object::Secret(Arc::new(hash::stamp(secret)))]);
        plan(&self.desired, &mut self.observed, &desired, &mut self.state)
    }

    /// The files that the data pods have.
    pub(super) fn files(&self) -> Files {
        let names = &self.desired.names;
        let mut live = self.observed.live.values();
        live.find_map(|object| Files::read(names, object.downcast()?))
            .unwrap()
    }

    /// Gives the data pods files.
    pub(super) fn set_files(&mut self, files: &Files) {
        let object = config_map(files);
        self.observed.live.insert(object.id(), object);
    }

    /// Makes the plan, and writes the files as it wants them.
    pub(super) fn write_files(&mut self) -> Vec<String> {
        let plan = self.plan();
        for step in &plan.steps {
            if let Action::Api(ApiRequest::Apply(object)) = &step.action
                && let Object::ConfigMap(_) = object.as_ref()
            {
                self.observed
                    .live
                    .insert(object.id(), object.as_ref().clone());
            }
        }
        lines(&plan)
    }

    /// Makes the plan with a Deployment of the Dukes that is rendered otherwise now, from the same spec.
    pub(super) fn plan_newer_duke(&mut self) -> Plan {
        let id = ObjectId {
            kind: Kind::Deployment,
            name: self.desired.names.duke(),
        };
        let Some(Object::Deployment(live)) = self.observed.live.get(&id) else {
            panic!("there is no Deployment");
        };
        let mut newer = live.as_ref().clone();
        let asked = (label::MADE_FOR.to_owned(), "asked".to_owned());
        newer.metadata.annotations = Some([asked].into());
        newer.spec.template.spec.get_or_insert_default().hostname = Some("newer".to_owned());
        let mut objects = self.observed.live.clone();
        objects.insert(id, Object::Deployment(Arc::new(newer)));
        let renderer = Traced(objects.into_values().collect());
        plan(
            &self.desired,
            &mut self.observed,
            &renderer,
            &mut self.state,
        )
    }

    /// The steps by which a switch is followed at once, one line each.
    pub(super) fn announce(&mut self) -> Vec<String> {
        let (desired, observed) = (&self.desired, &self.observed);
        lines(&super::super::announce(
            desired,
            observed,
            &MasterSlice,
            &mut self.state,
        ))
    }

    /// Makes the plan for a spec that was refused.
    pub(super) fn refuse(&mut self) -> Plan {
        self.halt(Halt::BadSpec("spec.pipeline.replicas: 1 at least"))
    }

    /// Makes the plan for a spec that is not followed.
    pub(super) fn halt(&mut self, why: Halt<'_>) -> Plan {
        halt(
            &self.desired,
            &self.observed,
            &MasterSlice,
            why,
            &mut self.state,
        )
    }

    /// A condition of the plan's status, as reason and message, and the phase.
    pub(super) fn said(&mut self, kind: ConditionType) -> (String, String, api::Phase) {
        let status = self.plan().status;
        let mut all = status.conditions.into_iter();
        let found = all.find(|known| known.type_ == kind.as_str()).unwrap();
        (found.reason, found.message, status.phase.unwrap())
    }

    /// The plan's steps, one line each.
    pub(super) fn steps(&mut self) -> Vec<String> {
        lines(&self.plan())
    }
}
