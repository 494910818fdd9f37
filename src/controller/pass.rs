//! One reconcile of one Pipeline: observes, plans, applies the plan and reports the result.
//!
//! A Duke's `+switch-master` interrupts a reconcile that is still observing. The slices, labels and status are then updated
//! immediately, ahead of the queue, and the reconcile starts again.
//!
//! A reconcile that changes nothing leaves a [`Snapshot`], from which later ones start.

use std::{
    collections::BTreeSet,
    time::{Duration, Instant},
};

use jiff::Timestamp;
use kube::{Resource as _, api::ObjectMeta, runtime::controller::Action};
use tracing::debug;

use super::{
    Context, Error, Group,
    apply::{self, Execution, Executor},
    defaults,
    desired_state::{DesiredState, InvalidSpec, passwords::KnownPasswords},
    group,
    observe::{self, Cached, Observation, Questions, warning},
    pacing,
    plan::{self, Halt, Plan, input::Requirements},
    report,
    snapshot::{Basis, Snapshot},
    state::KubeletProbe,
};
use crate::{
    api::{Durability, Pipeline, PipelineSpec, names::Names},
    kubernetes::{
        cache::NamespacedName,
        event::EventSink,
        request::Api,
        store::{Guarded, Reads},
    },
    redis_client::{Credentials, listen::Targets},
    render::one_pod::Stage,
};

/// Reconciles until no master change is pending, and returns when to reconcile next.
pub(super) async fn pass(key: &NamespacedName, context: &Context) -> Result<Action, Error> {
    let group = group(&context.groups, key);
    let mut may_be_poll = true;
    loop {
        let switched = group.switched().take();
        let is_unresponsive = group.state().observations.is_unresponsive;
        let is_poll =
            std::mem::take(&mut may_be_poll) && !is_unresponsive && group.snapshot().is_some();
        let turns = if is_unresponsive {
            &context.unresponsive_turns
        } else if is_poll {
            &context.poll_turns
        } else {
            &context.turns
        };
        let _turn = if switched.is_some() {
            None
        } else {
            tokio::select! {
                biased;
                () = group.wake.notified() => continue,
                () = group.changed.notified(), if is_poll => continue,
                turn = turns.acquire() => match turn {
                    Ok(turn) => Some(turn),
                    // The operator is shutting down.
                    Err(_) => return Ok(Action::await_change()),
                },
            }
        };
        let found = context.caches.pipelines.get(&key.0, &key.1);
        let Some(pipeline) = served(found.as_deref())? else {
            return Ok(Action::await_change());
        };
        let pass = Pass {
            key,
            context,
            group: &group,
            pipeline,
        };
        if let Some(since) = switched {
            *group.snapshot() = None;
            Box::pin(pass.follow_switch()).await?;
            context.metrics.announced(since.elapsed());
            continue;
        }
        let ended = Box::pin(pass.full_pass()).await?;
        if let Some(action) = ended.filter(|_| group.switched().is_none()) {
            return Ok(action);
        }
    }
}

/// The garbage collector's finalizers. With one of these, the owned objects are deleted or orphaned before the Pipeline disappears.
const OF_GARBAGE_COLLECTION: [&str; 2] = ["foregroundDeletion", "orphan"];

/// The finalizers that block a Pipeline's deletion and so keep its group running. `None` if the deletion is not blocked.
fn kept_by(pipeline: &ObjectMeta) -> Option<String> {
    let finalizers = pipeline.finalizers.clone().unwrap_or_default();
    let goes = |one: &String| OF_GARBAGE_COLLECTION.contains(&one.as_str());
    let is_kept = !finalizers.is_empty() && !finalizers.iter().any(goes);
    let is_deleted = pipeline.deletion_timestamp.is_some();
    (is_deleted && is_kept).then(|| finalizers.join(", "))
}

fn goes_on(pipeline: &ObjectMeta) -> bool {
    pipeline.deletion_timestamp.is_none() || kept_by(pipeline).is_some()
}

/// The cached Pipeline, unless it is being deleted and no finalizer blocks that.
pub(super) fn served(found: Option<&Guarded>) -> Result<Option<&Pipeline>, Error> {
    let pipeline = found.map(|it| it.0.as_ref()).transpose();
    let pipeline = pipeline.map_err(|source| Error::Unreadable {
        source: Box::new(source.clone()),
    })?;
    Ok(pipeline.filter(|it| goes_on(&it.metadata)))
}

/// Follows the events of all Dukes that have an address.
pub(super) fn listen(
    key: &NamespacedName,
    context: &Context,
    observed: &Observation,
    credentials: Option<&Credentials>,
) {
    let Some(credentials) = credentials else {
        return;
    };
    let dukes: BTreeSet<_> = observed
        .dukes
        .iter()
        .filter(|pod| pod.facts.is_living())
        .filter_map(observe::DukePod::address)
        .collect();
    let targets = Targets {
        credentials: credentials.only_for(&dukes),
        dukes,
    };
    context.listeners.follow(key, targets);
}

/// What a reconcile derives from the caches, for a valid spec.
struct Inputs {
    desired: DesiredState,
    cached: Cached,
    reads: Reads,
    time: Timestamp,
}

/// The context of one reconcile.
struct Pass<'a> {
    key: &'a NamespacedName,
    context: &'a Context,
    group: &'a Group,
    pipeline: &'a Pipeline,
}

impl Pass<'_> {
    fn desired_state(&self) -> Result<DesiredState, Box<InvalidSpec>> {
        let mut kept = self.group.passwords();
        let mut certificates = self.group.certificates();
        DesiredState::at(
            Timestamp::now(),
            self.pipeline,
            &self.context.caches,
            &self.context.defaults,
            &mut kept,
            &mut certificates,
        )
    }

    fn inputs(&self) -> Result<Box<Inputs>, Box<InvalidSpec>> {
        let (time, pipeline, defaults) = (Timestamp::now(), self.pipeline, &self.context.defaults);
        let (derived, reads) = self.context.caches.record(|caches| {
            let (kept, known) = (&mut self.group.passwords(), &mut self.group.certificates());
            let desired = DesiredState::at(time, pipeline, caches, defaults, kept, known);
            desired.map(|it| (it, Cached::read(caches, pipeline)))
        });
        let (desired, cached) = derived?;
        Ok(Box::new(Inputs {
            desired,
            cached,
            reads,
            time,
        }))
    }

    fn is_password_proven(&self) -> bool {
        let kept = self.group.passwords();
        kept.as_ref().is_some_and(KnownPasswords::is_proven)
    }

    fn is_current(&self, basis: &Basis) -> bool {
        basis.is_current(
            self.pipeline,
            &self.context.caches,
            self.is_password_proven(),
        )
    }

    /// Updates the slices, labels and status after a master change.
    async fn follow_switch(&self) -> Result<(), Error> {
        match self.desired_state() {
            Ok(desired) => {
                let questions = desired.questions();
                self.announce_master(&desired.requirements, &questions, &desired)
                    .await
            }
            Err(invalid) => {
                let questions = invalid.questions();
                self.announce_master(&invalid.requirements, &questions, &*invalid)
                    .await
            }
        }
    }

    async fn announce_master(
        &self,
        requirements: &Requirements,
        questions: &Questions,
        renderer: &impl plan::RenderSlices,
    ) -> Result<(), Error> {
        let (caches, pool) = (&self.context.caches, &self.group.connections);
        let observed = observe::observe_switch(caches, self.pipeline, pool, questions).await;
        let plan = {
            let mut state = self.group.state();
            plan::announce(requirements, &observed, renderer, &mut state)
        };
        self.announce(&self.sparing_orphans(plan)).await
    }

    /// Writes the slices and then the labels, concurrently with the status; each write is valid without the others. Slices come
    /// first because they route clients to the new master. Labels and events trigger other controllers, whose requests would
    /// delay them.
    async fn announce(&self, plan: &Plan) -> Result<(), Error> {
        let executor = self.executor(None);
        // Discard the outcomes: the next reconcile repeats any failed request and records it then.
        let mut state = self.group.state().clone();
        let (Execution { errors, .. }, reported) = futures::join!(
            executor.execute(&plan.steps, &mut state, Instant::now()),
            self.write_status(&executor, plan),
        );
        reported?;
        self.publish_changes(plan).await;
        complete(plan, errors)
    }

    /// Runs a full reconcile. Returns `None` if it must start again, as after a master change.
    async fn full_pass(&self) -> Result<Option<Action>, Error> {
        let caches = &self.context.caches;
        let snapshot = self.group.snapshot().take();
        if let Some(snapshot) = snapshot.filter(|it| self.is_current(&it.basis)) {
            return self.poll(snapshot).await;
        }
        // The class may name Secrets and kinds too.
        let named = {
            let (effective, _) = defaults::effective(self.pipeline.clone(), caches);
            caches.watch_kinds_of(&effective.spec);
            named_secrets(&effective.spec, &Names::new(&self.key.1))
        };
        let named: Vec<&str> = named.iter().map(String::as_str).collect();
        tokio::select! {
            biased;
            () = self.group.wake.notified() => return Ok(None),
            () = caches.named_secrets.follow(self.key, &named) => {}
        }
        let inputs = match self.inputs() {
            Ok(inputs) => inputs,
            Err(invalid) => {
                let (halt, questions) = (Halt::BadSpec(&invalid.errors), invalid.questions());
                let kept = self.keep(halt, &invalid.requirements, &questions, &*invalid);
                return Box::pin(kept).await.map(Some);
            }
        };
        let (desired, questions) = (&inputs.desired, inputs.desired.questions());
        if let Some(finalizers) = kept_by(&self.pipeline.metadata) {
            let message = format!(
                "deletion of the Pipeline is waiting for finalizers ({finalizers}); the group keeps \
                 running until they are removed"
            );
            let halt = Halt::Deletion(&message);
            let kept = self.keep(halt, &desired.requirements, &questions, desired);
            return Box::pin(kept).await.map(Some);
        }
        match self
            .look(&desired.requirements, &questions, &inputs.cached)
            .await
        {
            Some(observed) => self.decide(inputs, questions, &observed).await.map(Some),
            None => Ok(None),
        }
    }

    /// Reconciles from a snapshot. Returns `None` if the reconcile must start again.
    async fn poll(&self, mut snapshot: Box<Snapshot>) -> Result<Option<Action>, Error> {
        let Snapshot {
            basis,
            requirements,
            questions,
            cached,
            settled,
        } = &mut *snapshot;
        let Some(mut observed) = self.look(requirements, questions, cached).await else {
            return Ok(None);
        };
        let fleet = &self.context.fleet;
        fleet.complete(&mut requirements.maintenance, self.pipeline);
        let plan = plan::replan(requirements, &observed, settled, &mut self.group.state());
        if let Some(plan) = plan {
            self.expect_backups(requirements);
            // The status is unchanged. This updates the metrics.
            self.write_status(&self.executor(None), &plan).await?;
            let is_calm = self.is_calm(requirements, &observed);
            let action = self.requeue(plan.requeue, questions, is_calm);
            *self.group.snapshot() = Some(snapshot);
            return Ok(Some(action));
        }
        // Asking again could take another timeout. But the replies must not be older than the objects that they are planned with.
        let Some(inputs) = self.inputs().ok().filter(|_| self.is_current(basis)) else {
            return Ok(None);
        };
        inputs.cached.complete(&mut observed);
        let decided = self.decide(inputs, snapshot.questions, &observed);
        decided.await.map(Some)
    }

    /// Collects everything that the planner needs. Returns `None` if a master change interrupted it.
    async fn look(
        &self,
        requirements: &Requirements,
        questions: &Questions,
        cached: &Cached,
    ) -> Option<Observation> {
        let credentials = questions.credentials.as_ref();
        let observed = tokio::select! {
            biased;
            () = self.group.wake.notified() => return None,
            observed = Box::pin(self.observe(requirements, questions, cached)) => observed,
        };
        let observed = self.collect_warnings(requirements, observed).await;
        let observed = self.ask_kubelets(requirements, observed).await;
        let observed = tokio::select! {
            biased;
            () = self.group.wake.notified() => return None,
            observed = self.ask_agents(requirements, observed, credentials) => observed,
        };
        debug!(seen = observed.summary(), "observed");
        listen(self.key, self.context, &observed, credentials);
        Some(observed)
    }

    /// Plans with the whole objects, carries the plan out, and leaves a snapshot if it changed nothing.
    async fn decide(
        &self,
        mut inputs: Box<Inputs>,
        questions: Questions,
        observed: &Observation,
    ) -> Result<Action, Error> {
        let request = &mut inputs.desired.requirements.maintenance;
        self.context.fleet.complete(request, self.pipeline);
        let desired = &inputs.desired;
        let (plan, settled) = plan::plan(
            &desired.requirements,
            observed,
            desired,
            &mut self.group.state(),
        );
        self.expect_backups(&desired.requirements);
        Box::pin(self.carry_out(&plan, questions.credentials.as_ref())).await?;
        let is_calm = settled.is_some() && self.is_calm(&desired.requirements, observed);
        let action = self.requeue(plan.requeue, &questions, is_calm);
        let snapshot = settled.and_then(|it| self.snapshot(*inputs, questions, it, observed));
        *self.group.snapshot() = snapshot;
        Ok(action)
    }

    fn snapshot(
        &self,
        inputs: Inputs,
        questions: Questions,
        settled: plan::Settled,
        observed: &Observation,
    ) -> Option<Box<Snapshot>> {
        let Inputs {
            desired,
            cached,
            reads,
            time,
        } = inputs;
        let basis = Basis::new(self.pipeline, reads, self.is_password_proven(), time);
        let lasts = self.is_current(&basis)
            && desired.lasts_until(
                basis.period.end,
                self.pipeline,
                &self.context.caches,
                &self.context.defaults,
                self.group.passwords().as_ref(),
                &self.group.certificates(),
            );
        lasts.then(|| {
            Box::new(Snapshot {
                basis,
                cached: cached.with_outline(
                    settled.outline(&desired.requirements, observed),
                    plan::Settled::slices(observed),
                ),
                requirements: desired.requirements,
                questions,
                settled,
            })
        })
    }

    fn expect_backups(&self, requirements: &Requirements) {
        let backup = requirements.backup.as_ref();
        let backup = backup.filter(|_| !requirements.pods.lifecycle.hibernated);
        let age_max = backup.and_then(|it| Some(it.age_max?.as_secs()));
        self.context
            .metrics
            .expect_backups(&self.key.0, &self.key.1, age_max);
    }

    fn is_calm(&self, requirements: &Requirements, observed: &Observation) -> bool {
        pacing::is_calm(
            requirements,
            observed,
            &self.group.state().observations.incidents,
        )
    }

    /// Schedules the next poll. A large installation may close an idle group's connections until then.
    fn requeue(&self, planned: Duration, questions: &Questions, is_calm: bool) -> Action {
        let pipelines = self.context.caches.pipelines.store().len();
        let stretched = pacing::stretched(planned, pipelines, is_calm);
        let uses_tls = questions.credentials.iter().any(|it| it.tls.is_some());
        if stretched.is_some_and(|it| pacing::disconnects(it, uses_tls)) {
            self.group.connections.close();
        }
        self.group.connections.close_unused();
        let interval = stretched.unwrap_or(planned);
        Action::requeue(pacing::jittered(interval, rand::random()))
    }

    async fn observe(
        &self,
        requirements: &Requirements,
        questions: &Questions,
        objects: &Cached,
    ) -> Observation {
        let (caches, connections) = (&self.context.caches, &self.group.connections);
        let observed = objects.observation(caches, self.pipeline);
        let mut observed = observe::ask_all(observed, connections, questions).await;
        {
            let mut state = self.group.state();
            state.observations.is_in_reach = observed.is_in_reach();
            state.observations.is_unresponsive = observed.has_timeouts();
            state.objects.note_old_pods(&observed);
            state.mark_older_claims(&mut observed, &Names::new(&self.key.1));
        }
        if observed.anyone_answers() {
            KnownPasswords::have_worked(&mut self.group.passwords());
        }
        // A pod that times out may mean a failover, which must not wait for the API server.
        let client = (!observed.has_timeouts()).then_some(&self.context.client);
        let mut zones = self.group.state().observations.zones.clone();
        let mut pods: Vec<_> = observed.data.iter_mut().map(|pod| &mut pod.facts).collect();
        pods.extend(observed.dukes.iter_mut().map(|pod| &mut pod.facts));
        Box::pin(zones.fill(
            &self.context.nodes,
            client,
            pods,
            &observed.status.nodes,
            observed.at,
        ))
        .await;
        self.group.state().observations.zones = zones;
        let survey =
            plan::master::shard::join::survey(requirements, &observed, &self.group.state());
        if let Some(survey) = survey {
            Box::pin(observed.peers.ask(caches, &self.key.0, survey)).await;
        }
        if plan::config::credentials::binding::is_pending(requirements, &observed) {
            Box::pin(observed.peers.ask_logins(caches, &self.key.0)).await;
        }
        observed
    }

    /// Reads the agents' incidents and gates, and what a group of one pod depends on.
    async fn ask_agents(
        &self,
        requirements: &Requirements,
        mut observed: Observation,
        credentials: Option<&Credentials>,
    ) -> Observation {
        let mut incidents = self.group.state().observations.incidents.clone();
        incidents.refresh(&observed, credentials).await;
        self.group.state().observations.incidents = incidents;
        if requirements.master.durability == Durability::Synchronous
            || observed.gate_file(&requirements.names).is_some()
        {
            observed.gates = Box::pin(observe::gate::ask(&observed, credentials)).await;
        }
        let stage = observed.one_pod_stage(&requirements.names);
        if stage.is_some_and(|it| it != Stage::InUse) {
            observed.one_pod.confirmed =
                Box::pin(observe::one_pod::ask_agent(&observed, credentials)).await;
        }
        let node = observed.first_pod().and_then(|pod| pod.facts.node.clone());
        if let Some(node) = node.filter(|_| requirements.pods.one_pod.is_some()) {
            let (hosts, client) = (&self.context.nodes.hosts, &self.context.client);
            observed.one_pod.host = Box::pin(hosts.state(client, &node, observed.at)).await;
            let (caches, namespace) = (&self.context.caches, &self.key.0);
            let pod = caches.pods.get(namespace, &requirements.names.pod(0));
            let set = caches
                .stateful_sets
                .get(namespace, &requirements.names.data());
            let spec = pod.as_ref().and_then(|it| it.spec.as_ref());
            observed.one_pod.is_resized = observe::one_pod::is_resized(spec, set.as_deref());
        }
        observed
    }

    /// Adds Kubernetes' warning events while pods are missing or do not start.
    async fn collect_warnings(
        &self,
        requirements: &Requirements,
        mut observed: Observation,
    ) -> Observation {
        let (own, movers) = (
            warning::subjects(&observed, &requirements.names),
            observed.waiting_movers(),
        );
        let subjects = [own.as_slice(), movers.as_slice()].concat();
        let known = std::mem::take(&mut self.group.state().observations.warnings);
        if subjects.is_empty() {
            return observed;
        }
        let (namespace, _) = self.key;
        let client = &self.context.client;
        let known = warning::ask(client, namespace, &subjects, &known, observed.at).await;
        observed.warnings = warning::messages(&own, &known);
        observed.mover_warnings = warning::messages(&movers, &known);
        self.group.state().observations.warnings = known;
        observed
    }

    /// Checks the nodes from which data pods have vanished, if a bootstrap depends on them.
    async fn ask_kubelets(
        &self,
        requirements: &Requirements,
        mut observed: Observation,
    ) -> Observation {
        let nodes = plan::master::seeding::nodes_to_ask(requirements, &observed);
        if nodes.is_empty() {
            return observed;
        }
        let known = self.group.state().observations.kubelets.clone();
        let fresh = known
            .as_ref()
            .filter(|known| known.answers(&nodes, observed.at));
        observed.kubelets = if let Some(known) = fresh {
            known.found.clone()
        } else {
            let found = observe::ask_kubelets(&self.context.client, &nodes).await;
            let probe = KubeletProbe::of(found.clone(), known.as_ref(), Instant::now());
            self.group.state().observations.kubelets = Some(probe);
            found
        };
        observed
    }

    /// Keeps serving the existing group, and reports why its spec is not applied.
    async fn keep(
        &self,
        why: Halt<'_>,
        requirements: &Requirements,
        questions: &Questions,
        renderer: &impl plan::RenderSlices,
    ) -> Result<Action, Error> {
        let cached = Cached::read(&self.context.caches, self.pipeline);
        let observed = self.observe(requirements, questions, &cached).await;
        listen(
            self.key,
            self.context,
            &observed,
            questions.credentials.as_ref(),
        );
        let plan = {
            let mut state = self.group.state();
            self.sparing_orphans(plan::halt(
                requirements,
                &observed,
                renderer,
                why,
                &mut state,
            ))
        };
        self.carry_out(&plan, questions.credentials.as_ref())
            .await?;
        Ok(self.requeue(plan.requeue, questions, false))
    }

    /// Applies a plan and reports it.
    async fn carry_out(&self, plan: &Plan, credentials: Option<&Credentials>) -> Result<(), Error> {
        if plan.adopts() && !self.is_still_there().await? {
            return Ok(());
        }
        let executor = self.executor(credentials);
        // Work on a copy, so that the lock is not held during requests.
        let mut state = self.group.state().clone();
        let Execution {
            done,
            errors,
            is_overtaken,
        } = executor
            .execute(&plan.steps, &mut state, Instant::now())
            .await;
        *self.group.state() = state;
        // Completed steps get their events even if other steps or the status write fail.
        report::publish_steps(&self.event_sink(), &done).await;
        // A bootstrap step has already written the status. The status of an abandoned plan would describe work that was not done.
        if !plan.records_seed() && !is_overtaken {
            self.write_status(&executor, plan).await?;
            self.publish_changes(plan).await;
            for answer in &plan.answers {
                self.answer(&executor, answer).await?;
            }
        }
        complete(plan, errors)
    }

    /// Drops adoptions if the Pipeline is being deleted. Objects that `--cascade=orphan` released would otherwise be deleted with it.
    fn sparing_orphans(&self, mut plan: Plan) -> Plan {
        if self.pipeline.metadata.deletion_timestamp.is_some() {
            plan.steps.retain(|step| !step.action.adopts());
        }
        plan
    }

    /// Confirms with the API server that the Pipeline is not being deleted. The caches may show objects that `--cascade=orphan`
    /// released before they show the deletion, and adopting those objects would delete them.
    async fn is_still_there(&self) -> Result<bool, Error> {
        let (namespace, name) = self.key;
        let pipelines = Api::<Pipeline>::namespaced(self.context.client.clone(), namespace);
        let found = pipelines.get_metadata_opt(name).await.map_err(|source| {
            let error = apply::Error::Api {
                step: "Adopt",
                target: format!("Pipeline/{name}"),
                source: Box::new(source),
            };
            Error::Incomplete {
                steps: 1,
                errors: vec![error],
            }
        })?;
        let is_same = |meta: &ObjectMeta| meta.uid == self.pipeline.metadata.uid;
        Ok(found
            .is_some_and(|it| is_same(&it.metadata) && it.metadata.deletion_timestamp.is_none()))
    }

    /// Publishes the answer to a user's request, and then removes its annotation. The status is written first, so a user who
    /// waits for the removal finds the result. A repeated answer counts as one event.
    async fn answer(
        &self,
        executor: &Executor<'_>,
        answer: &plan::step::answer::OrderAnswer,
    ) -> Result<(), Error> {
        report::publish_answer(&self.event_sink(), answer).await;
        executor
            .remove_order(answer.annotation, &answer.order)
            .await
            .map_err(|source| Error::Report { source })
    }

    fn executor<'h>(&'h self, credentials: Option<&'h Credentials>) -> Executor<'h> {
        let (namespace, name) = self.key;
        Executor {
            client: &self.context.client,
            caches: &self.context.caches,
            metrics: &self.context.metrics,
            namespace,
            name,
            uid: self.pipeline.metadata.uid.as_deref().unwrap_or_default(),
            credentials,
            connections: &self.group.connections,
            switched: &self.group.switched,
        }
    }

    fn event_sink(&self) -> EventSink<'_> {
        EventSink {
            recorder: &self.context.recorder,
            subject: self.pipeline.object_ref(&()),
        }
    }

    async fn write_status(&self, executor: &Executor<'_>, plan: &Plan) -> Result<(), Error> {
        let version = self
            .pipeline
            .metadata
            .resource_version
            .as_deref()
            .unwrap_or_default();
        let mut unkept = self.group.state().outcomes.unkept.clone();
        let before = self.pipeline.status.clone().unwrap_or_default();
        let written = report::write_status(executor, &before, version, plan, &mut unkept);
        let written = Box::pin(written).await;
        self.group.state().outcomes.unkept = unkept;
        written.map_err(|source| Error::Report { source })
    }

    async fn publish_changes(&self, plan: &Plan) {
        let before = self.pipeline.status.clone().unwrap_or_default().migrated();
        report::publish_changes(&self.event_sink(), &before, &plan.status).await;
    }
}

/// The names of the externally managed Secrets that a spec refers to.
fn named_secrets(spec: &PipelineSpec, names: &Names) -> Vec<String> {
    let password = spec.auth.as_ref().and_then(|auth| auth.secret.as_ref());
    let users = spec.auth.iter().flat_map(|auth| &auth.users);
    let passwords = users.map(|user| &user.password_secret).chain(password);
    let tls = spec.tls.as_ref();
    let certificate = tls.and_then(|tls| tls.written_by_others(names));
    passwords
        .chain(spec.duke.users.iter().map(|user| &user.password_secret))
        .map(|secret| secret.name.clone())
        .chain(certificate)
        .collect()
}

fn complete(plan: &Plan, errors: Vec<apply::Error>) -> Result<(), Error> {
    if errors.is_empty() {
        return Ok(());
    }
    Err(Error::Incomplete {
        steps: plan.steps.len(),
        errors,
    })
}
