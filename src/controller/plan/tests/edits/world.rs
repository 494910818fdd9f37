//! Runs the real planner against the modelled cluster, and checks each removal of a healthy pod.

use std::{cell::Cell, collections::BTreeMap, slice, sync::Arc, time::Duration};

use duke_core::settings::Encryption;
use jiff::SignedDuration;
use k8s_openapi::{
    api::{
        apps::v1::{Deployment, StatefulSet, StatefulSetStatus},
        core::v1::{self as core, PodSpec},
    },
    apimachinery::pkg::{api::resource::Quantity, apis::meta::v1::Time},
};
use serde_json::{Value, json};

use super::{
    cluster::{Cluster, Growth, STORAGE, has_tiny_limit},
    controllers::{ReplicaSet, claim_size, revision},
};
use crate::{
    api::{
        Pipeline, PipelineSpec, PipelineStatus, follow, maintenance::growth, quantity,
        resolved::Resolved,
    },
    controller::{
        desired_state,
        fleet::{Fleet, Settings},
        observe::ResizeFacts,
        plan::{
            Halt, Kept, Plan, Render, RenderInput, RenderSlices,
            config::config_file,
            halt,
            input::{maintenance::ClassRequest, mode::workloads, view::GroupView},
            master::roles::Endpoints,
            step::{Action, ApiRequest, ServerCommand},
            tests::{
                replan::{copy_decisions, plan},
                scene::{Scene, Traced, lines},
            },
        },
        resolve::{Defaults, resolve},
        state::{Attempt, ReconcileState, Setting},
        tests::api::merge,
    },
    kubernetes::{
        admission::{Trial, Verdict, judge, quota},
        backoff::Refusal,
        decode::Decode as _,
        kind::Object,
        resources::Resources,
        store::classes::Classes,
    },
    render::{
        deployment::{deployment, replace_at_once},
        hash, one_pod,
        server_config::{Files, config_map},
        stateful_set::stateful_set,
    },
};

/// A valid spec, with the objects that decide about its pods.
pub(super) struct Desired {
    pipeline: Pipeline,
    resolved: Resolved,
    class: ClassRequest,
    set: StatefulSet,
    dukes: Deployment,
    /// The state of the data pods' PDB when it was last rendered.
    is_budget_open: Cell<bool>,
}

impl Desired {
    pub(super) fn of(pipeline: Pipeline, resolved: Resolved) -> Self {
        Self {
            set: stateful_set(&resolved),
            dukes: deployment(&resolved),
            is_budget_open: Cell::new(false),
            class: ClassRequest::default(),
            pipeline,
            resolved,
        }
    }
}

impl Render for Desired {
    fn render(&self, input: &RenderInput) -> Vec<Object> {
        self.is_budget_open.set(input.budget_closed.is_none());
        let (mut set, mut dukes) = (self.set.clone(), self.dukes.clone());
        set.spec.replicas = Some(if input.stops_data {
            0
        } else {
            input.data.into()
        });
        dukes.spec.replicas = input.dukes.try_into().ok();
        if input.has_blank_dukes {
            replace_at_once(&mut dukes);
        }
        let files = hash::stamp(config_map(&self.resolved, &input.files));
        let mut all = vec![files.into(), set.into(), dukes.into()];
        if let Some(stage) = input.one_pod {
            one_pod::apply(stage, &mut all, &self.resolved, None, Encryption::default());
        }
        all
    }
}

impl RenderSlices for Desired {
    fn render_slices(&self, _: &Endpoints) -> Vec<Object> {
        Vec::new()
    }

    fn render_kept(&self, _: &Kept) -> Vec<Object> {
        Vec::new()
    }
}

pub(super) struct World {
    pub(super) cluster: Cluster,
    pub(super) spec: Value,
    /// They take effect with the next spec.
    pub(super) annotations: BTreeMap<String, String>,
    /// Whether any valid spec has asked for PVCs.
    pub(super) had_volumes: bool,
    /// Whether any has asked for more than one data pod.
    pub(super) had_replicas: bool,
    pub(super) fleet: Fleet,
    pub(super) defaults: Defaults,
    pub(super) classes: Classes,
    pub(super) scene: Scene,
    desired: Result<Desired, String>,
    replica_sets: Vec<ReplicaSet>,
}

impl World {
    pub(super) fn new() -> Self {
        let mut scene = Scene::fresh(0, 0);
        scene.observed.live.clear();
        scene.observed.spec_generation = Some(0);
        Self {
            cluster: Cluster::default(),
            spec: Value::Null,
            annotations: BTreeMap::new(),
            had_volumes: false,
            had_replicas: false,
            fleet: Fleet::default(),
            defaults: Defaults::default(),
            classes: Classes::default(),
            scene,
            desired: Err(String::new()),
            replica_sets: Vec::new(),
        }
    }

    pub(super) fn status(&self) -> &PipelineStatus {
        &self.scene.observed.status
    }

    pub(super) fn desired(&self) -> Option<&Desired> {
        self.desired.as_ref().ok()
    }

    /// Gives a Pipeline the recorded decisions, which the fleet and the resolver read.
    pub(super) fn with_decisions(&self, mut pipeline: Pipeline) -> Pipeline {
        copy_decisions(
            self.status(),
            pipeline.status.insert(PipelineStatus::default()),
        );
        pipeline
    }

    /// Whether a pod that the spec no longer has was in sync once.
    pub(super) fn has_surplus_copy(&self) -> bool {
        let desired = &self.scene.desired;
        let mut recorded = self.status().data_nodes.iter();
        recorded.any(|it| desired.names.ordinal(&it.pod) >= Some(desired.data))
    }

    /// Changes the spec, unless the CRD rejects it.
    pub(super) fn apply(&mut self, spec: Value) {
        let object = json!({ "apiVersion": "kubernetes.lol/v1", "kind": "Pipeline", "metadata": { "name": "tea" }, "spec": spec });
        let Ok(mut pipeline) = Pipeline::decode_value(&object) else {
            return;
        };
        pipeline.metadata.annotations = Some(self.annotations.clone());
        let pipeline = self.with_decisions(pipeline);
        let resolved = resolve(&pipeline, &self.defaults).map_err(|it| it.to_string());
        if let Ok(resolved) = &resolved {
            let bytes = |size: Option<&String>| quantity::bytes(&Quantity(size?.clone()));
            let size = bytes(resolved.lifecycle.volume_size.as_ref());
            let is_changed = size != bytes(self.scene.desired.pods.lifecycle.volume_size.as_ref());
            if (is_changed && size < bytes(self.status().volume_size.as_ref()))
                || (self.had_volumes && size.is_none())
            {
                return;
            }
            self.had_volumes |= size.is_some();
            self.had_replicas |= resolved.data.replicas > 1;
        }
        self.desired = resolved.map(|resolved| Desired::of(pipeline, resolved));
        self.cluster.note(&format!("spec: {spec}"));
        self.spec = spec;
        *self.scene.observed.spec_generation.as_mut().unwrap() += 1;
    }

    /// Lets each agent report a disk of this size and use.
    pub(super) fn report_disks(&mut self, total: u64, used: u64) {
        let disk = json!({ "totalBytes": total, "availableBytes": total - used });
        let page = json!({ "incidents": [], "disk": disk });
        let Scene {
            observed, state, ..
        } = &mut self.scene;
        for pod in &observed.data {
            let page = serde_json::from_value(page.clone()).unwrap();
            state
                .observations
                .incidents
                .record(pod, Some(page), observed.at);
        }
    }

    pub(super) fn allows_eviction(&self) -> bool {
        self.desired
            .as_ref()
            .is_ok_and(|it| it.is_budget_open.get())
    }

    pub(super) fn restart_operator(&mut self) {
        self.cluster.note("the operator restarts");
        self.scene.state = ReconcileState::default();
    }

    /// Deletes the Pipeline with its objects and pods. The PVCs stay.
    pub(super) fn delete(&mut self) {
        self.cluster.note("the Pipeline is deleted");
        let mut cluster = std::mem::take(&mut self.cluster);
        cluster.pods.clear();
        cluster.group = super::group::Group::default();
        cluster.one_pod = super::one_pod::Agent::default();
        for claim in cluster.claims.values_mut() {
            claim.facts.inherited = true;
        }
        *self = Self {
            cluster,
            had_volumes: self.had_volumes,
            ..Self::new()
        };
    }

    /// Starts an operator with this image, which offers this patch release.
    pub(super) fn upgrade_operator(&mut self, image: &str, patch: Option<&str>) {
        image.clone_into(&mut self.defaults.duke_image);
        let settings = Settings {
            settling: SignedDuration::from_mins(1),
            patches: patch.into_iter().map(str::to_owned).collect(),
            ..Settings::default()
        };
        self.fleet = Fleet::new(&settings, &self.defaults);
        self.restart_operator();
        self.resolve_again();
    }

    pub(super) fn resolve_again(&mut self) {
        if let Ok(desired) = &self.desired {
            let mut pipeline = self.with_decisions(desired.pipeline.clone());
            let class = super::class::complete(self, &mut pipeline);
            let resolved = resolve(&pipeline, &self.defaults).unwrap();
            self.desired = Ok(Desired {
                class,
                ..Desired::of(pipeline, resolved)
            });
        }
    }

    pub(super) fn set(&self) -> Option<&StatefulSet> {
        self.scene.observed.stateful_set(&self.scene.desired.names)
    }

    fn dukes(&self) -> Option<&Deployment> {
        let [_, id] = workloads(&self.scene.desired.names);
        self.scene.observed.live.get(&id)?.as_deployment()
    }

    fn files(&self) -> Option<Files> {
        config_file::present(&GroupView::of(&self.scene.desired, &self.scene.observed))
    }

    /// Reconciles, then lets the cluster react. Returns whether the operator changed anything, or else the violated property.
    pub(super) fn tick(&mut self) -> Result<bool, String> {
        let mut is_active = false;
        // The reconcile that uses a dry run follows it at once.
        for _ in 0..3 {
            let (stored, plan) = (self.status().clone(), self.plan());
            let (all, records_seed) = (lines(&plan), plan.records_seed());
            let is_dry = |line: &String| line.starts_with("DryRun");
            is_active |= !all.iter().all(is_dry) || plan.status != *self.status();
            self.log(&plan, &all);
            if records_seed {
                copy_decisions(&stored, &mut self.scene.observed.status);
            } else {
                self.scene.observed.status = plan.status;
                if !self.status().has_decisions_of(&stored) {
                    is_active = true;
                    self.resolve_again();
                }
            }
            let asked: Vec<_> = plan
                .steps
                .iter()
                .filter_map(|it| Some(it.action.request()?.0))
                .collect();
            self.scene
                .state
                .outcomes
                .refusals
                .retain(|target, _| asked.contains(target));
            for step in plan.steps {
                self.check(&step.action)?;
                self.execute(step.action);
            }
            if !all.iter().any(is_dry) {
                break;
            }
        }
        let time = Duration::from_secs(if is_active { 5 } else { 20 });
        self.cluster.time += time;
        self.scene.wait(time);
        self.run_cluster();
        self.cluster.check_single_master()?;
        Ok(is_active)
    }

    /// Lets the cluster run for a minute without a reconcile.
    pub(super) fn stall_operator(&mut self) {
        self.cluster.note("the operator stalls");
        let time = Duration::from_secs(20);
        for _ in 0..3 {
            self.cluster.time += time;
            self.scene.wait(time);
            self.run_cluster();
        }
    }

    fn log(&mut self, plan: &Plan, lines: &[String]) {
        let routine = ["Set", "Tell", "Label", "Seed", "Renew", "DryRun"];
        for line in lines
            .iter()
            .filter(|line| !routine.iter().any(|it| line.starts_with(it)))
        {
            self.cluster.note(&format!("  {line}"));
        }
        if plan.status.phase_reason != self.status().phase_reason {
            let why = plan.status.phase_reason.as_deref().unwrap_or("Ready");
            self.cluster.note(&format!("    {why:.220}"));
        }
    }

    fn plan(&mut self) -> Plan {
        self.cluster.observe(&mut self.scene.observed);
        let stored = self.with_decisions(Pipeline::new("tea", PipelineSpec::default()));
        let live = self.files().map(|it| it.live).unwrap_or_default();
        match &self.desired {
            Ok(renderer) => {
                let Scene {
                    desired,
                    observed,
                    state,
                } = &mut self.scene;
                *desired = desired_state::requirements(
                    &renderer.pipeline,
                    &renderer.resolved,
                    &live,
                    None,
                );
                desired.backup = None;
                desired.maintenance.class.clone_from(&renderer.class);
                desired.discovery.external.clear();
                desired.master.follow = follow::Request::default();
                self.fleet.complete(&mut desired.maintenance, &stored);
                plan(desired, observed, renderer, state)
            }
            Err(errors) => {
                let data = self
                    .set()
                    .and_then(|it| it.spec.replicas)
                    .unwrap_or(1)
                    .max(1);
                let dukes = self
                    .dukes()
                    .and_then(|it| it.spec.replicas)
                    .unwrap_or(1)
                    .max(1);
                let Scene {
                    desired,
                    observed,
                    state,
                } = &mut self.scene;
                *desired = Scene::fresh(data.try_into().unwrap(), dukes.unsigned_abs()).desired;
                halt(
                    desired,
                    observed,
                    &Traced(Vec::new()),
                    Halt::BadSpec(errors),
                    state,
                )
            }
        }
    }

    pub(super) fn run_cluster(&mut self) {
        let files = self.files();
        self.cluster.run_pods(files.as_ref());
        let stage = self.scene.observed.one_pod_stage(&self.scene.desired.names);
        self.cluster.run_agent(stage);
        let (observed, [set, dukes]) = (
            &mut self.scene.observed,
            workloads(&self.scene.desired.names),
        );
        observed.warnings.clear();
        if let Some(Object::StatefulSet(set)) = observed.live.get(&set) {
            let failure = self.cluster.run_stateful_set(set).err();
            let pods = self.cluster.pods.iter().filter(|it| !it.is_duke).count();
            // The operator reads events only while there are too few pods.
            let lacks_pods = set.spec.replicas > pods.try_into().ok();
            observed.warnings.extend(failure.filter(|_| lacks_pods));
        }
        if let Some(Object::Deployment(dukes)) = observed.live.get_mut(&dukes) {
            let status = self.cluster.run_deployment(dukes, &mut self.replica_sets);
            Arc::make_mut(dukes).status = Some(status);
        }
        self.cluster.run_group();
    }

    /// Fails if the action costs a healthy pod whose successor cannot run, for a reason that the operator could know.
    fn check(&self, action: &Action) -> Result<(), String> {
        let is_deleted = self.cluster.faults.is_namespace_terminating;
        if self.scene.desired.pods.lifecycle.hibernated || is_deleted {
            return Ok(());
        }
        let cluster = &self.cluster;
        let replaceable = |template: Option<&PodSpec>, pods: &[String]| {
            let spec = cluster.admit(template.unwrap(), pods.len() as u64, pods)?;
            if has_tiny_limit(&spec) {
                Err("the memory limit has a mistaken unit".to_owned())
            } else {
                Ok(())
            }
        };
        let mut healthy = cluster.pods.iter().filter(|it| it.facts.ready);
        let checked = if let Action::Api(ApiRequest::DeletePod { name, .. }) = action {
            match (healthy.find(|it| it.facts.name == *name), self.set()) {
                (Some(pod), _) if pod.is_duke => replaceable(
                    self.dukes().unwrap().spec.template.spec.as_ref(),
                    slice::from_ref(name),
                ),
                (Some(pod), Some(set)) if Some(i32::from(pod.index)) < set.spec.replicas => {
                    let claim = cluster.claims.get(&pod.index).map(|it| &it.facts);
                    let size = claim_size(set).filter(|_| claim.is_none_or(|it| it.leaving));
                    let freed = Vec::from_iter(claim.map(|it| it.name.clone()));
                    replaceable(set.spec.template.spec.as_ref(), slice::from_ref(name)).and_then(
                        |()| size.map_or(Ok(()), |size| cluster.charge(STORAGE, size, &freed)),
                    )
                }
                _ => Ok(()),
            }
        } else if let Action::Api(ApiRequest::Apply(object)) = action
            && let Some(new) = object.as_deployment()
            && revision(&new.metadata) != revision(&self.dukes().unwrap().metadata)
            && healthy.any(|it| it.is_duke)
        {
            let dukes = cluster.pods.iter().filter(|it| it.is_duke);
            let dukes: Vec<_> = dukes.map(|it| it.facts.name.clone()).collect();
            replaceable(new.spec.template.spec.as_ref(), &dukes)
        } else {
            Ok(())
        };
        checked.map_err(|why| format!("{} costs a healthy pod: {why}", action.name()))
    }

    pub(super) fn execute(&mut self, action: Action) {
        if let Some(object) = action.object() {
            self.store(object.clone());
        } else if let Action::Api(request) = &action
            && let Some(target) = request.target()
        {
            if let Err(message) = self.maintain(&target.name, request) {
                let (target, content) = action.request().unwrap();
                let before = self
                    .scene
                    .state
                    .outcomes
                    .refusals
                    .remove(&target)
                    .filter(|it| it.content == content);
                let refusal = Refusal {
                    content,
                    failures: before.map_or(0, |it| it.failures) + 1,
                    until: self.scene.observed.at,
                    message: Some(message),
                    is_foreign: false,
                };
                self.scene.state.outcomes.refusals.insert(target, refusal);
            }
        } else if let Action::Api(ApiRequest::DeletePod { name, .. }) = action {
            self.cluster.remove(&name);
        } else if let Action::Api(ApiRequest::LabelPod { name, role, .. }) = action {
            self.cluster.pod(&name).unwrap().facts.role = role.map(str::to_owned);
        } else if let Action::Api(ApiRequest::RecordSeed { status, .. }) = action {
            self.scene.observed.status = *status;
        } else {
            if let Action::Server(
                _,
                ServerCommand::SetNode {
                    run_id,
                    directive,
                    value,
                },
            ) = action.clone()
            {
                let is_unknown = directive.contains("no-such");
                let refusal = is_unknown.then(|| "ERR Unknown option".to_owned());
                let attempt = Attempt { value, refusal };
                self.scene
                    .state
                    .outcomes
                    .attempts
                    .insert(Setting { run_id, directive }, attempt);
                if is_unknown {
                    return;
                }
            }
            self.cluster.command(action);
        }
    }

    fn store(&mut self, mut object: Object) {
        if let Object::StatefulSet(set) = &mut object {
            let set = Arc::make_mut(set);
            set.metadata.creation_timestamp = Some(Time(self.cluster.time));
            if let Some(live) = self.set() {
                assert_eq!(
                    live.spec.volume_claim_templates,
                    set.spec.volume_claim_templates
                );
                set.metadata
                    .creation_timestamp
                    .clone_from(&live.metadata.creation_timestamp);
            }
            set.status = Some(StatefulSetStatus {
                update_revision: Some(revision(&set.metadata)),
                ..StatefulSetStatus::default()
            });
        }
        self.scene
            .state
            .objects
            .note_written(object.id(), object.hash());
        self.scene.observed.live.insert(object.id(), object);
    }

    #[expect(
        clippy::wildcard_enum_match_arm,
        reason = "an unknown request fails the test"
    )]
    fn maintain(&mut self, name: &String, request: &ApiRequest) -> Result<(), String> {
        let ordinal = || name.rsplit('-').next().unwrap().parse::<u16>().unwrap();
        match request {
            ApiRequest::MarkPod(_, mark) => {
                let pod = self.cluster.pod(name).ok_or("not found")?;
                let resize = pod.facts.resize.get_or_insert_with(|| ResizeFacts {
                    requested: Resources::requested(&pod.spec),
                    actual: Resources::requested(&pod.applied),
                    ..ResizeFacts::default()
                });
                resize.mark.clone_from(mark);
            }
            ApiRequest::ResizePod(_, resources) => self.resize(name, resources)?,
            ApiRequest::RecordMemory(_, limit) => {
                let claim = self.cluster.claims.get_mut(&ordinal()).unwrap();
                claim.facts.volume.grown_memory = growth::bytes(limit.as_ref());
            }
            ApiRequest::MarkSuperseded(_, is_set) => {
                let claim = self.cluster.claims.get_mut(&ordinal()).unwrap();
                claim.facts.superseded = *is_set;
            }
            ApiRequest::FinishResize(_, revision) => {
                let facts = &mut self.cluster.pod(name).ok_or("not found")?.facts;
                (facts.resize, facts.revision) = (None, revision.clone());
            }
            ApiRequest::ExpandClaim(_, size) | ApiRequest::GrowClaim(_, size) => {
                let size = quantity::bytes(&Quantity(size.clone()));
                let (growth, time) = (self.cluster.growth, self.cluster.time);
                self.cluster
                    .charge(STORAGE, size.unwrap(), slice::from_ref(name))?;
                let volume = &mut self
                    .cluster
                    .claims
                    .get_mut(&ordinal())
                    .unwrap()
                    .facts
                    .volume;
                volume.request = size;
                match growth {
                    Growth::Online => (volume.capacity, volume.awaits_mount_since) = (size, None),
                    Growth::NeedsRestart => volume.awaits_mount_since = Some(time),
                }
            }
            ApiRequest::DeleteClaim(..) => {
                self.cluster
                    .claims
                    .get_mut(&ordinal())
                    .unwrap()
                    .facts
                    .leaving = true;
            }
            ApiRequest::Orphan(..) => {
                let [set, _] = workloads(&self.scene.desired.names);
                self.scene.observed.live.remove(&set);
            }
            ApiRequest::DryRun(_, trial) => {
                let verdict = self.dry_run(trial);
                self.scene.state.pods.admissions.record(
                    &trial.key,
                    verdict,
                    self.scene.observed.at,
                );
            }
            _ => unreachable!("the model does not know {request:?}"),
        }
        Ok(())
    }

    fn resize(&mut self, name: &String, resources: &Resources) -> Result<(), String> {
        let present = &self.cluster.pod(name).ok_or("not found")?.spec;
        let mut spec = json!(present);
        for (index, patch) in resources.patch(present).iter().enumerate() {
            merge(&mut spec["containers"][index], patch);
        }
        let spec = serde_json::from_value(spec).map_err(|it| it.to_string())?;
        let spec = self.cluster.admit(&spec, 1, slice::from_ref(name))?;
        let pod = self.cluster.pod(name).ok_or("not found")?;
        let resize = pod.facts.resize.as_mut().unwrap();
        resize.requested = Resources::requested(&spec);
        (resize.pending_since, resize.is_infeasible) = (None, false);
        pod.spec = spec;
        Ok(())
    }

    /// The model's replies to a trial, as the operator judges them.
    fn dry_run(&self, trial: &Trial) -> Verdict {
        let (cluster, quotas) = (&self.cluster, self.cluster.listed_quotas());
        let admitted = cluster.admit(trial.pod.spec.as_ref().unwrap(), 1, &[]);
        let created = core::Pod {
            spec: admitted.clone().ok().or_else(|| trial.pod.spec.clone()),
            ..core::Pod::default()
        };
        let usage = |name: &String| cluster.object(name).map(|it| quota::of_pod(&it));
        let freed: Vec<_> = trial
            .replaced
            .iter()
            .map(|it| usage(it).unwrap_or_default())
            .collect();
        judge(
            admitted.err().as_deref(),
            quota::of_pod(&created),
            &freed,
            &quotas,
        )?;
        let Some(claim) = &trial.claim else {
            return Ok(());
        };
        let mut old = cluster.claims.values().map(|it| &it.facts);
        let old = old.find(|it| Some(&it.name) == claim.metadata.name.as_ref());
        let freed = old
            .and_then(|it| it.volume.request)
            .map(|size| (STORAGE.to_owned(), i128::from(size) * 1000));
        judge(
            None,
            quota::of_claim(claim),
            &[freed.into_iter().collect()],
            &quotas,
        )
    }
}
