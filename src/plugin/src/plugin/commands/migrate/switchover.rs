//! Moves the clients from the old deployment to the group, or back. It runs as a Job, so it finishes even if the plugin is interrupted.
//!
//! 1. It pauses writes on the serving side, and waits until the other side has the last one.
//! 2. It has the other side promoted. The clients' Services do not lead there yet, so a failure up to here lifts the pause again. The
//!    exception is an old master that dies after the group's promotion has begun: it may restart without its last writes, so the Job
//!    continues.
//! 3. It makes the pause permanent, checks that it has held, and switches the Services.
//! 4. It closes the client connections of the side that served before, and stops its pods, so that no restart lifts the pause.
//!
//! The first switched Service is the point of no return. A restarted Job reads the Services to decide whether to finish or roll back.

use std::{fs, time::Duration};

use anyhow::{Context as _, bail, ensure};
use futures::future::{join_all, try_join_all};
use k8s_openapi::api::core::v1::Service;
use kube::{
    ResourceExt as _,
    api::{DeleteParams, Patch, PatchParams},
};
use serde_json::json;
use tokio::time::{Instant, sleep, timeout};

use self::{
    keys::Keys,
    script::{Action, Change, PAUSE, Script, Step, Transfer},
    side::{Mark, Side},
};
use super::{inventory, record::Record};
use crate::{
    api::{FollowStage, Promote, label},
    kubernetes::decode::Decode as _,
    plugin::{
        cluster::{Cluster, edit, group::Group},
        commands::promote::cut_over::{self, AtFence},
        output::{
            error::describe,
            progress::{START_MAX, note},
        },
        source::survey::{self, member::Role},
    },
    render::service::POD_NAME,
};

pub(super) mod job;
mod keys;
pub(super) mod script;
mod settle;
mod side;

const POLL: Duration = Duration::from_millis(10);
const SECOND: Duration = Duration::from_secs(1);
const MINUTE: Duration = Duration::from_mins(1);
/// How long the promotion may take. The rest of the pause is a margin.
const PROMOTION_MAX: Duration = PAUSE.saturating_sub(Duration::from_secs(5));
/// kube-proxy applies a change within a second, unless its node is busy.
const ROUTING_MAX: Duration = Duration::from_millis(2500);
/// Cluster clients ask for the slot map only after a failure, so their connections are closed repeatedly.
const REDIRECTS: u32 = 8;
const REDIRECT_INTERVAL: Duration = Duration::from_millis(400);
/// Errors of the API server are retried in the process, because a restart of the container backs off.
const ATTEMPTS: u32 = 600;

/// Runs the script that is mounted into this pod, and leaves the outcome as the container's termination message.
///
/// # Errors
/// When the switchover is neither finished nor taken back.
pub async fn run() -> anyhow::Result<()> {
    let script = fs::read(job::SCRIPT_PATH).context("reading the script")?;
    // The parser's error could quote a password.
    let script: Option<Script> = serde_json::from_slice(&script).ok();
    let script = script.context("the plugin and the operator are of different releases")?;
    let cluster = Box::pin(Cluster::open(None, None)).await?;
    for _ in 0..ATTEMPTS {
        let mut switchover = Switchover {
            cluster: &cluster,
            script: &script,
            from: Side::connect(&script.from).await,
            to: Side::connect(&script.to).await,
            paused: None,
        };
        match Box::pin(switchover.attempt()).await {
            Ok(outcome) => {
                note(&outcome);
                return fs::write("/dev/termination-log", outcome).context("writing the outcome");
            }
            Err(error) => note(&describe(error)),
        }
        sleep(SECOND).await;
    }
    bail!("the switchover is unfinished")
}

/// Whether `holds` becomes true in time.
async fn within(limit: Duration, mut holds: impl AsyncFnMut() -> bool) -> bool {
    let wait = async {
        while !holds().await {
            sleep(POLL).await;
        }
    };
    timeout(limit, Box::pin(wait)).await.is_ok()
}

/// Logs the failure of a step that the later ones make up for.
fn tolerate(result: anyhow::Result<()>) {
    if let Err(error) = result {
        note(&describe(error));
    }
}

struct Switchover<'a> {
    cluster: &'a Cluster,
    script: &'a Script,
    from: Side<'a>,
    to: Side<'a>,
    /// When this attempt paused the writes.
    paused: Option<Instant>,
}

impl Switchover<'_> {
    async fn attempt(&mut self) -> anyhow::Result<String> {
        let mut pending = self.pending_services().await?;
        if pending.len() == self.script.services.len()
            && let Err(error) = Box::pin(self.promote()).await
            && let Some(outcome) = Box::pin(self.take_back(error)).await?
        {
            return Ok(outcome);
        }
        tolerate(self.from.run(Step::Hold, None).await);
        if !self.script.is_return {
            self.select_master(&mut pending).await;
        }
        switch(self.cluster, self.script, &pending).await?;
        let switched = Instant::now();
        let waited = Box::pin(self.retire()).await?;
        if self.script.is_return {
            // The operator may have repaired a Service before it saw that the Service had left.
            pending = self.pending_services().await?;
            switch(self.cluster, self.script, &pending).await?;
            Box::pin(settle::run(
                self.cluster,
                self.script,
                &mut self.to,
                switched,
            ))
            .await;
            let bypassed = self.script.bypasses.iter();
            let bypassed = bypassed.map(|it| Service::decode_value(&it.service));
            switch(
                self.cluster,
                self.script,
                &bypassed.collect::<Result<Vec<_>, _>>()?,
            )
            .await?;
        }
        let waited = waited.map(|it| format!(" Writes waited for {:.1} s.", it.as_secs_f64()));
        Ok(format!(
            "Switched the Services.{}",
            waited.unwrap_or_default()
        ))
    }

    async fn group(&self) -> anyhow::Result<Group> {
        let found = Group::find(self.cluster, &self.script.group).await?;
        found.context("the group was deleted")
    }

    /// The Services that still lead to the side that the clients are to leave.
    async fn pending_services(&self) -> anyhow::Result<Vec<Service>> {
        let mut pending = Vec::new();
        for desired in &self.script.services {
            let desired = Service::decode_value(desired)?;
            let live = self.cluster.api().get_opt(&desired.name_any()).await;
            let live: Option<Service> = live.context("reading the Services")?;
            // A deleted Service is no sign that the switch has begun.
            if live.is_none_or(|it| survey::group_of(&it).is_some() == self.script.is_return) {
                pending.push(desired);
            }
        }
        Ok(pending)
    }

    /// Steps 1 to 3, without the switch.
    async fn promote(&mut self) -> anyhow::Result<()> {
        if self.script.transfer == Transfer::None {
            self.to.run(Step::Promote, None).await?;
            return self.to.run(Step::Follow, None).await;
        }
        self.from.check()?;
        self.to.check()?;
        let group = self.group().await?;
        if self.script.is_return {
            // An earlier process may have died during its pause.
            self.from.run(Step::Resume, None).await?;
        } else {
            let standby = group.view().spec.standby;
            let is_fresh = standby.is_some_and(|it| it.fenced_at.is_empty()) && !group.has_begun();
            ensure!(is_fresh, "the Job was interrupted");
            let ready = Box::pin(cut_over::wait(self.cluster, &group, AtFence::Return));
            let ready = timeout(START_MAX, ready).await;
            ready.context("the standby did not become ready for its promotion")??;
        }
        let keys = if self.script.transfer == Transfer::Keys {
            Some(
                Box::pin(Keys::begin(self.script))
                    .await
                    .context("copying the keys")?,
            )
        } else {
            self.catch_up().await?;
            None
        };
        self.paused = Some(Instant::now());
        let promoted = timeout(PROMOTION_MAX, Box::pin(self.promote_paused(&group, keys))).await;
        let seconds = PROMOTION_MAX.as_secs();
        promoted.with_context(|| format!("the promotion did not finish within {seconds} s"))?
    }

    /// Waits for a small lag, because writes will wait for whatever is left.
    async fn catch_up(&mut self) -> anyhow::Result<()> {
        let deadline = Instant::now() + MINUTE;
        loop {
            let marks = self.from.marks().await?;
            if within(SECOND, async || self.to.has_reached(&marks).await).await {
                return Ok(());
            }
            ensure!(Instant::now() < deadline, "the copy does not catch up");
        }
    }

    async fn promote_paused(&mut self, group: &Group, keys: Option<Keys>) -> anyhow::Result<()> {
        self.from.run(Step::Pause, Some(Role::Master)).await?;
        let marks = self.from.marks().await?;
        // A failover must not find a writable replica. A paused one passes nothing on, so it catches up first.
        within(SECOND, async || {
            self.from.have_replicas_reached(&marks).await
        })
        .await;
        self.from.run(Step::Pause, Some(Role::Replica)).await?;
        if let Some(mut keys) = keys {
            Box::pin(keys.finish()).await.context("copying the keys")?;
        } else {
            within(PAUSE, async || self.to.has_reached(&marks).await).await;
        }
        if self.script.is_return {
            self.to.run(Step::Promote, None).await?;
            self.to.run(Step::Follow, None).await?;
        } else {
            Box::pin(self.promote_group(group, &marks)).await?;
        }
        self.from.run(Step::Hold, None).await?;
        self.check(&marks).await
    }

    async fn promote_group(&mut self, group: &Group, marks: &[Mark]) -> anyhow::Result<()> {
        let positions: Vec<String> = marks.iter().map(|it| it.position.to_string()).collect();
        let request = json!({ "standby": { "fencedAt": positions } });
        let mut group = group.change(self.cluster, request).await?;
        // A shard's master serves only once it knows the others.
        let is_joining = |it: &Group| it.is_sharded() && it.stage() != Some(FollowStage::Promoted);
        while is_joining(&group) || self.to.writable_masters().await.len() < marks.len() {
            self.check(marks).await?;
            sleep(POLL).await;
            if is_joining(&group)
                && let Ok(Some(present)) = Box::pin(group.reread(self.cluster)).await
            {
                group = present;
            }
        }
        Ok(())
    }

    async fn check(&mut self, marks: &[Mark]) -> anyhow::Result<()> {
        let present = self.from.marks().await?;
        let has_held = marks.iter().zip(&present).all(|(it, now)| it.holds(now));
        ensure!(has_held, "another program has ended the pause");
        Ok(())
    }

    /// Lets writes continue where they were. Returns `None` if it is safer to finish the switchover.
    async fn take_back(&mut self, error: anyhow::Error) -> anyhow::Result<Option<String>> {
        let why = describe(error);
        let is_lost = self.from.has_lost_a_master().await;
        let is_standby = !self.script.is_return && self.script.transfer != Transfer::None;
        // The group has every write of a master that has just died, and that master may return without them.
        if is_standby
            && is_lost
            && self.paused.is_some_and(|it| it.elapsed() < PROMOTION_MAX)
            && !self.group().await?.withdraw(self.cluster).await?
        {
            return Ok(None);
        }
        let is_resumed = self.from.run(Step::Resume, None).await.is_ok();
        if is_standby {
            let group = self.group().await?;
            if group.withdraw(self.cluster).await? {
                group.request(self.cluster, Promote::Never).await?;
            } else if !is_lost {
                let mut record = Record::of(&group)?.context("the group has lost its record")?;
                record.is_stale = true;
                record.save(self.cluster, &group).await?;
                // The source takes the writes again, so the group's own Service must not.
                let fence = json!({ "readOnly": true });
                group.change(self.cluster, fence).await?;
            }
        }
        let resume = async || {
            sleep(SECOND).await;
            let mut from = Side::connect(&self.script.from).await;
            from.run(Step::Resume, None).await.is_ok()
        };
        let doubt = if is_resumed || within(PAUSE, resume).await {
            ""
        } else {
            ". Not every server confirmed the end of its pause; if writes hang, repeat the command"
        };
        Ok(Some(format!("the switchover was taken back: {why}{doubt}")))
    }

    /// The master may not have its role label yet, so the Services select it by name until the operator adopts them.
    async fn select_master(&mut self, services: &mut [Service]) {
        let masters = self.to.writable_masters().await;
        let Some(master) = self.script.to.iter().find(|it| masters == [it.address]) else {
            return;
        };
        let specs = services.iter_mut().filter_map(|it| it.spec.as_mut());
        for selector in specs.filter_map(|it| it.selector.as_mut()) {
            if selector.get(label::ROLE).map(String::as_str) == Some(label::ROLE_MASTER) {
                selector.remove(label::ROLE);
                selector.insert(POD_NAME.to_owned(), master.pod.clone());
            }
        }
    }

    /// Step 4. Returns for how long writes have waited.
    async fn retire(&mut self) -> anyhow::Result<Option<Duration>> {
        for change in &self.script.dukes {
            tolerate(apply(self.cluster, change).await);
        }
        if self.script.from.iter().any(|it| it.announces.is_some())
            && let [master] = self.to.writable_masters().await[..]
        {
            self.from.announce(master.ip()).await;
        }
        // A client that reconnected to this side would be disconnected twice, which Celery does not always survive.
        let mut pending = self.script.probes.clone();
        let is_routed = async || {
            while let Some(service) = pending.last()
                && self.to.is_behind(*service).await.unwrap_or(false)
            {
                pending.pop();
            }
            pending.is_empty()
        };
        within(ROUTING_MAX, is_routed).await;
        let waited = self.paused.map(|it| it.elapsed());
        if self.from.has(Step::Redirect) {
            for _ in 0..REDIRECTS {
                tolerate(self.from.run(Step::Redirect, None).await);
                sleep(REDIRECT_INTERVAL).await;
            }
        }
        tolerate(self.from.run(Step::Close, None).await);
        // A workload would replace a pod that is deleted before it.
        let changes = self.script.changes.iter();
        let (pods, others): (Vec<_>, Vec<_>) = changes.partition(|it| it.kind == "Pod");
        for changes in [others, pods] {
            try_join_all(changes.iter().map(|it| Box::pin(apply(self.cluster, it)))).await?;
        }
        // The reply is a closed connection.
        self.from.run(Step::Shutdown, None).await.ok();
        Ok(waited)
    }
}

/// All at once, because kube-proxy applies a second change only a second later.
async fn switch(cluster: &Cluster, script: &Script, services: &[Service]) -> anyhow::Result<()> {
    let (api, parameters) = (cluster.api::<Service>(), edit::post_parameters());
    let write = async |service: &Service| {
        let name = service.name_any();
        let written = api.replace(&name, &parameters, service).await;
        let written = written.with_context(|| format!("switching service/{name}"))?;
        if script.is_return {
            edit::release(&api, &written).await;
        }
        Ok(())
    };
    let written = join_all(services.iter().map(|it| Box::pin(write(it)))).await;
    written.into_iter().collect()
}

/// An object that is gone needs no change.
pub(super) async fn apply(cluster: &Cluster, change: &Change) -> anyhow::Result<()> {
    let (api, name) = (inventory::api(cluster, &change.resource()), &change.name);
    let result = match &change.action {
        Action::Patch(patch) => {
            let parameters = PatchParams::apply(edit::MANAGER);
            let patched = api.patch(name, &parameters, &Patch::Merge(patch)).await;
            patched.map(drop)
        }
        Action::Delete(grace_period_seconds) => {
            let parameters = DeleteParams {
                grace_period_seconds: *grace_period_seconds,
                ..DeleteParams::background()
            };
            api.delete(name, &parameters).await.map(drop)
        }
    };
    inventory::ignore_missing(result)
        .with_context(|| format!("changing the {} {name}", change.kind))
}
