//! Drives the modelled cluster step by step, and lists the steps that affect pods and volumes.
//!
//! A test may change what the operator sees in `scene`. Changed pods and PVCs are copied to the cluster before it continues.

use std::{
    ops::{Deref, DerefMut},
    time::Duration,
};

use serde_json::Value;

use super::super::{
    cluster::State,
    world::{Desired, World},
};
use crate::{
    api::Pipeline,
    controller::{
        observe::VolumeFacts,
        plan::{
            Plan,
            input::sizing::Request,
            step::{Action, ApiRequest, DukeCommand},
            tests::{
                replan::plan,
                scene::{duke, lines, node},
            },
        },
        resolve::{lifecycle::keep_pinned_template, resolve},
        state::ReconcileState,
    },
    kubernetes::{admission::Verdict, decode::Decode},
};

/// After so many reconciles without a change, 5 s apart, no short wait of the planner is left.
const IDLE: usize = 8;

pub(super) struct Model {
    pub(super) world: World,
    pub(super) spec: Value,
    /// Whether the operator is killed after each write, and loses its memory.
    pub(super) crashes: bool,
    /// The verdict of every dry run.
    pub(super) admission: Verdict,
}

impl Deref for Model {
    type Target = World;

    fn deref(&self) -> &World {
        &self.world
    }
}

impl DerefMut for Model {
    fn deref_mut(&mut self) -> &mut World {
        &mut self.world
    }
}

impl Model {
    /// A healthy group of this spec, with data, and with pod 0 as master.
    pub(super) fn running(spec: &Value) -> Self {
        let mut model = Self {
            world: World::new(),
            spec: spec.clone(),
            crashes: false,
            admission: Ok(()),
        };
        model.settle();
        model.cluster.write_data();
        model.observe();
        model.settle();
        model
    }

    /// The plan that follows the dry runs.
    pub(super) fn plan(&mut self) -> Plan {
        let plan = self.plan_once();
        let mut is_final = true;
        for step in plan.steps.iter().filter(|it| it.action.name() == "DryRun") {
            self.execute(step.action.clone());
            is_final = false;
        }
        if is_final { plan } else { self.plan() }
    }

    pub(super) fn plan_once(&mut self) -> Plan {
        let pipeline = Pipeline::new("tea", Decode::decode_value(&self.spec).unwrap());
        let mut resolved = resolve(&pipeline, &self.defaults).unwrap();
        keep_pinned_template(&mut resolved, &pipeline.spec, self.set());
        let scene = &mut self.world.scene;
        let desired = &mut scene.desired;
        (desired.data, desired.dukes) = (resolved.data.replicas, resolved.duke.replicas.into());
        desired.pods.persists = resolved.data.persists();
        desired.pods.lifecycle = resolved.lifecycle.clone();
        desired.config.sizing = resolved.data.memory.map(|_| Request::of(&resolved.data));
        plan(
            desired,
            &mut scene.observed,
            &Desired::of(pipeline, resolved),
            &mut scene.state,
        )
    }

    /// Reconciles until nothing changes. Returns the steps that affect pods and volumes, in short form.
    pub(super) fn settle(&mut self) -> String {
        let (mut log, mut idle) = (Vec::new(), 0);
        for _ in 0..200 {
            self.wait(Duration::from_secs(5));
            let mut plan = self.plan();
            let is_idle = plan.steps.is_empty() && plan.status == *self.status();
            idle = if is_idle { idle + 1 } else { 0 };
            if idle == IDLE {
                let routine = ["Apply", "Create", "Label", "Mark", "Finish", "Tell"];
                log.retain(|line: &String| !routine.iter().any(|it| line.starts_with(it)));
                log.retain(|line| !line.contains("client-output-buffer-limit"));
                let noise = ["data-", "pipeline-tea-", " pipeline-tea", " by 10.0.1.1"];
                return noise
                    .iter()
                    .fold(log.join(", "), |log, it| log.replace(it, ""));
            }
            if self.crashes && !is_idle {
                plan.steps.truncate(1);
                self.scene.state = ReconcileState::default();
            }
            log.extend(lines(&plan));
            if !plan.records_seed() && (!self.crashes || plan.steps.is_empty()) {
                self.scene.observed.status = plan.status;
            }
            for step in plan.steps {
                self.execute(step.action);
            }
            // Long enough for a new pod to be created, scheduled, started and synced.
            self.change(|world| (0..4).for_each(|_| world.run_cluster()));
        }
        panic!("the plans do not settle: {log:?}");
    }

    pub(super) fn wait(&mut self, time: Duration) {
        self.change(|world| world.cluster.time += time);
        self.scene.wait(time);
    }

    /// The phase, and the reason of `Updated`.
    pub(super) fn state(&self) -> String {
        let status = self.status();
        let updated = status.conditions.iter().find(|it| it.type_ == "Updated");
        let reason = updated.map_or("-", |it| &it.reason);
        format!("{} {reason}", status.phase.unwrap().as_str())
    }

    pub(super) fn volume(&mut self, ordinal: u16) -> &mut VolumeFacts {
        &mut self.scene.observed.claims.get_mut(&ordinal).unwrap().volume
    }

    /// Makes pod 1 the master.
    pub(super) fn switch_over(&mut self) {
        self.execute(Action::Duke(
            duke(0),
            DukeCommand::FailOver {
                from: node(0),
                to: Some(node(1)),
            },
        ));
    }

    pub(super) fn execute(&mut self, action: Action) {
        let has_dukes = !self.scene.observed.dukes.is_empty();
        let mut masters = self
            .cluster
            .pods
            .iter()
            .filter(|it| it.state == State::Master);
        if let Action::Api(ApiRequest::DeletePod { name, .. }) = &action {
            let is_served = has_dukes && masters.any(|it| it.facts.name == *name);
            assert!(!is_served, "the master was deleted");
        } else if let Action::Api(request) = &action {
            if let ApiRequest::DryRun(_, trial) = request {
                let scene = &mut self.world.scene;
                let verdict = self.admission.clone();
                scene
                    .state
                    .pods
                    .admissions
                    .record(&trial.key, verdict, scene.observed.at);
                return;
            } else if let ApiRequest::DeleteClaim(claim, _) = request {
                let is_in_use = masters.any(|it| it.facts.claim.as_ref() == Some(&claim.name));
                assert!(!is_in_use, "the master's volume was deleted");
            } else if let ApiRequest::Orphan(..) = request {
                let policy = self
                    .set()
                    .unwrap()
                    .spec
                    .persistent_volume_claim_retention_policy
                    .clone();
                assert_eq!(policy.unwrap().when_deleted.as_deref(), Some("Retain"));
            }
        }
        self.change(|world| world.execute(action));
    }

    fn change(&mut self, change: impl FnOnce(&mut World)) {
        let World { cluster, scene, .. } = &mut self.world;
        for observed in &scene.observed.data {
            cluster.pod(&observed.facts.name).unwrap().facts = observed.facts.clone();
        }
        for (ordinal, observed) in &scene.observed.claims {
            cluster.claims.get_mut(ordinal).unwrap().facts = observed.clone();
        }
        change(&mut self.world);
        self.observe();
    }

    fn observe(&mut self) {
        self.world.cluster.observe(&mut self.world.scene.observed);
    }
}
