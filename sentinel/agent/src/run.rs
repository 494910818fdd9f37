//! Starts the server and all of the agent's tasks, and coordinates their shutdown.
//!
//! ```text
//!  running ── SIGTERM or preStop hook ──▶ handover and shutdown script ── both done, or a signal ──▶ the server stops
//! ```
//!
//! A master tries to hand its role over before it stops. The attempt ends early enough to leave part of the grace period for the
//! server to save its data.

use std::io::{self, Write as _};
use std::net::SocketAddr;
use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until, timeout, timeout_at};
use tracing::{info, warn};

use self::full_disk::FullDisk;
use self::pre_stop::PreStop;
use self::relief::{Forks, Pauses, Relief};
use self::stall::Stalls;
use self::users::Users;
use crate::dukes::Dukes;
use crate::gate::Gate;
use crate::handover::{Handover, Outcome};
use crate::http::{Endpoints, passwords::Passwords, serve};
use crate::lease::Lease;
use crate::lineage::{EarlierSnapshot, Keeper};
use crate::link::LinkError;
use crate::link::kept::KeptLink;
use crate::metrics::Metrics;
use crate::monitor::{Monitor, upstream::Upstream};
use crate::one_pod::OnePod;
use crate::peers::Peers;
use crate::persistence::Persistence;
use crate::readiness::{Knowledge, Replication, Role};
use crate::recovery::Recovery;
use crate::relay::forwarder::{self, Registration, Report};
use crate::relay::{self, LateClients, Relay};
use crate::settings::{Environment, Settings};
use crate::shard::Shard;
use crate::status::Status;
use crate::supervisor::Supervisor;

mod data_lock;
mod early_exit;
mod full_disk;
pub(crate) mod pre_stop;
mod relief;
mod script_cache;
mod stale_reads;
mod stall;
mod users;

/// The timeout for each check of the server during shutdown.
const LOOK_PATIENCE: Duration = Duration::from_millis(500);
/// The interval between checks for a new snapshot during shutdown.
const SNAPSHOT_LOOK: Duration = Duration::from_millis(50);
/// How long to wait for a promotion that a Duke decided just before `replica-priority` became 0.
const PROMOTION_PATIENCE: Duration = Duration::from_millis(50);
/// The timeout for writing the final lineage file.
const NOTE_PATIENCE: Duration = Duration::from_secs(2);
/// How long to wait for the `SIGTERM` that follows the hook. If the agent exits before the hook does, the hook fails.
const SIGNAL_PATIENCE: Duration = Duration::from_secs(2);
/// The time that the kubelet always grants after that signal.
const LAST_GRACE: Duration = Duration::from_secs(2);
/// If files are damaged again this soon after a repair, the agent exits and leaves the back-off to the container runtime.
const REPAIR_INTERVAL: Duration = Duration::from_mins(10);

/// The signals that request a shutdown.
struct Signals {
    terminate: Signal,
    interrupt: Signal,
}

impl Signals {
    fn hear() -> io::Result<Self> {
        Ok(Self {
            terminate: signal(SignalKind::terminate())?,
            interrupt: signal(SignalKind::interrupt())?,
        })
    }

    async fn next(&mut self) {
        tokio::select! {
            _ = self.terminate.recv() => {}
            _ = self.interrupt.recv() => {}
        }
    }
}

/// The parts of a running agent that take part in stopping or restarting its server.
struct Agent {
    settings: Settings,
    supervisor: Arc<Supervisor>,
    monitor: Arc<Monitor>,
    link: KeptLink,
    dukes: Dukes,
    lineage: Option<Arc<Keeper>>,
    persistence: Option<Arc<Persistence>>,
    recovery: Option<Recovery>,
    relay: Option<Arc<Relay>>,
    gate: Option<Arc<Gate>>,
    shard: Option<Arc<Shard>>,
    one_pod: Option<Arc<OnePod>>,
    status: Arc<Status>,
    is_ephemeral: bool,
}

/// Runs the server until the agent is asked to stop, or stops restarting it. Returns the server's exit code.
///
/// # Errors
///
/// The environment is invalid, the server's command cannot be started, or signal handlers cannot be installed.
pub async fn run(settings: Settings) -> io::Result<ExitCode> {
    let mut signals = Signals::hear()?;
    let pre_stop = PreStop::listen(settings.pre_stop.as_deref());
    let claims = async {
        tokio::join!(
            data_lock::acquire(settings.data.as_deref()),
            Registration::reclaim_ports()
        )
    };
    let (data_lock, registration) = tokio::select! {
        claimed = claims => claimed,
        () = signals.next() => return Ok(ExitCode::SUCCESS),
        // The agent must outlive the hook, or the kubelet reports the hook as failed.
        hook = pre_stop.called() => {
            drop(hook);
            drop(timeout(SIGNAL_PATIENCE, signals.next()).await);
            return Ok(ExitCode::SUCCESS);
        }
    };
    let agent = Agent::start(settings, Environment::read()?)?;
    if registration.as_ref().is_some_and(|it| it.was_master) {
        agent.watch_restarted_master();
    }
    agent.report_to_forwarder(registration);
    let guards = agent.start_guards();
    let hook = tokio::select! {
        biased;
        () = signals.next() => None,
        hook = pre_stop.called() => Some(hook),
        never = agent.report_exits_early() => never,
        code = Box::pin(agent.keep_running()) => return Ok(agent.end(code?).await),
    };
    info!("shutting down");
    let preparation = async {
        let time_up = async {
            signals.next().await;
            // The kubelet signals at once when a hook fails, however much time is left.
            if hook.as_ref().is_some_and(pre_stop::has_failed) {
                signals.next().await;
            }
        };
        tokio::select! {
            () = time_up => warn!("the grace period expired; stopping the server before the handover or shutdown script finished"),
            is_replica = agent.prepare_to_stop() => if let Some(hook) = hook {
                drop(hook);
                drop(timeout(SIGNAL_PATIENCE, signals.next()).await);
                if is_replica {
                    if agent.is_ephemeral && let Some(recovery) = &agent.recovery {
                        Box::pin(recovery.skip_final_snapshot(&agent.link)).await;
                    }
                    agent.make_way_if_promoted().await;
                }
            },
        }
    };
    let mut earlier = None;
    tokio::select! {
        biased;
        never = agent.follow_snapshots(&mut earlier) => never,
        () = preparation => {}
    }
    // A server that saves at shutdown is neither busy nor stuck.
    drop(guards);
    let code = agent.stop_server(earlier).await;
    drop(data_lock);
    Ok(agent.end(code).await)
}

/// Waits for a termination signal. With `DUKE_AGENT_FORWARDER`, it forwards clients whenever a master's agent is killed.
///
/// # Errors
///
/// Signal handlers cannot be installed.
pub async fn idle() -> io::Result<ExitCode> {
    let mut signals = Signals::hear()?;
    tokio::spawn(forwarder::run());
    signals.next().await;
    Ok(ExitCode::SUCCESS)
}

fn start_gate(
    settings: &Settings,
    service: Option<String>,
    dukes: &Dukes,
    monitor: &Arc<Monitor>,
    metrics: &Metrics,
) -> Option<Arc<Gate>> {
    let (monitor, status) = (Arc::clone(monitor), Arc::clone(&metrics.status));
    let gate = Arc::new(Gate::new(
        settings,
        service,
        dukes.clone(),
        monitor,
        status,
    )?);
    let running = Arc::clone(&gate);
    tokio::spawn(async move { running.run().await });
    Some(gate)
}

fn start_one_pod(
    settings: &Settings,
    environment: &Environment,
    dukes: &Dukes,
    monitor: &Arc<Monitor>,
    status: &Arc<Status>,
) -> Option<Arc<OnePod>> {
    let one_pod = Arc::new(OnePod::new(settings, environment, dukes.clone())?);
    let (running, monitor, status) = (
        Arc::clone(&one_pod),
        Arc::clone(monitor),
        Arc::clone(status),
    );
    tokio::spawn(async move { running.run(&monitor, &status).await });
    Some(one_pod)
}

/// Starts the task that forwards or disconnects the clients of a former master.
fn start_relay(relay: Option<Arc<Relay>>, settings: &Settings, monitor: Arc<Monitor>) {
    if let Some(relay) = relay {
        tokio::spawn(async move { relay.run(&monitor).await });
    } else {
        let late = LateClients::new(settings);
        tokio::spawn(async move { late.run(&monitor).await });
    }
}

impl Agent {
    /// Starts the background tasks that run until the agent exits.
    fn start(settings: Settings, environment: Environment) -> io::Result<Self> {
        let metrics = Arc::<Metrics>::default();
        let is_shard = environment.shard.is_some();
        let supervisor = Supervisor::new(&settings, Arc::clone(&metrics))?;
        let supervisor = Arc::new(supervisor.in_cluster_mode(is_shard));
        let (server, users) = (&settings.server, &settings.users);
        let monitor = Monitor::new(server.clone(), users.clone());
        let monitor = Arc::new(monitor.in_cluster_mode(is_shard));
        let asking = Arc::clone(&monitor);
        tokio::spawn(async move { asking.run().await });
        let dukes = Dukes::new(&settings);
        let link = || KeptLink::new(server.clone(), users.clone());
        tokio::spawn(dukes.clone().encrypt_like(link()));
        let (upstream, told) = (Upstream::new(link(), dukes.clone()), Arc::clone(&monitor));
        tokio::spawn(async move { upstream.run(&told).await });
        tokio::spawn(Users::new(&settings).run());
        let passwords = Arc::new(Passwords::new(users.clone()));
        let lineage = Keeper::new(&settings).map(Arc::new);
        let service = environment.master_service.clone();
        let gate = start_gate(&settings, service.clone(), &dukes, &monitor, &metrics);
        let relay = Relay::new(&settings, service, dukes.clone(), &supervisor, &metrics);
        let relay = relay.map(|it| Arc::new(it.in_cluster_mode(is_shard)));
        let endpoints = Endpoints {
            host: settings.announce_ip,
            monitor: Arc::clone(&monitor),
            metrics: Arc::clone(&metrics),
            passwords: Arc::clone(&passwords),
            lineage: lineage.clone(),
            relay: relay.clone(),
            denied: AtomicBool::new(true),
        };
        let address = SocketAddr::new(settings.announce_ip, settings.port);
        let certificate = dukes.tls.clone().map(|tls| tls as _);
        tokio::spawn(serve(address, certificate, endpoints));
        tokio::spawn(async move { passwords.run().await });
        if let Some(lineage) = lineage.clone() {
            let watching = Arc::clone(&monitor);
            tokio::spawn(async move { lineage.run(&watching).await });
        }
        start_relay(relay.clone(), &settings, Arc::clone(&monitor));
        if let Some(folder) = settings.data.clone() {
            Arc::clone(&metrics.status).watch_disk(folder)?;
        }
        let recovery = lineage.clone().map(|keeper| Recovery {
            dukes: dukes.clone(),
            keeper,
            peers: Peers::new(dukes.clone(), settings.port),
            status: Arc::clone(&metrics.status),
        });
        let status = Arc::clone(&metrics.status);
        let lease = Lease::new(&settings, dukes.clone(), metrics);
        let asking = Arc::clone(&monitor);
        tokio::spawn(async move { lease.run(&asking).await });
        let shard = |it| Arc::new(Shard::new(it, &settings, &dukes, &supervisor, &monitor));
        let persistence = |keeper| Arc::new(Persistence::new(keeper, Arc::clone(&supervisor)));
        Ok(Self {
            link: link(),
            persistence: lineage.clone().map(persistence),
            one_pod: start_one_pod(&settings, &environment, &dukes, &monitor, &status),
            shard: environment.shard.map(shard),
            settings,
            supervisor,
            monitor,
            dukes,
            lineage,
            recovery,
            relay,
            gate,
            status,
            is_ephemeral: environment.is_ephemeral,
        })
    }

    /// Starts the task that disconnects clients whose writes a restarted master rejects with `READONLY`.
    fn watch_restarted_master(&self) {
        let (late, monitor) = (LateClients::new(&self.settings), Arc::clone(&self.monitor));
        tokio::spawn(async move { late.watch_restarted(&monitor).await });
    }

    fn report_to_forwarder(&self, registration: Option<Registration>) {
        let Some(registration) = registration else {
            return;
        };
        let (settings, dukes, gate) =
            (self.settings.clone(), self.dukes.clone(), self.gate.clone());
        let report = move || {
            Report::new(
                &settings,
                &dukes,
                gate.as_deref().map(Gate::ports).unwrap_or_default(),
            )
        };
        let monitor = Arc::clone(&self.monitor);
        tokio::spawn(async move { registration.run(&monitor, report).await });
    }

    /// Starts the tasks that guard against overload, outdated files and reads from an empty server. Dropping the result ends them.
    fn start_guards(&self) -> JoinSet<()> {
        let Settings { server, users, .. } = &self.settings;
        let (monitor, supervisor) = (Arc::clone(&self.monitor), Arc::clone(&self.supervisor));
        let stalls = Stalls {
            server: server.clone(),
            monitor: Arc::clone(&monitor),
            supervisor: Arc::clone(&supervisor),
            dukes: self.dukes.clone(),
            recovery: self.recovery.clone(),
        };
        // The polls of the server's memory keep this connection open for the others, which may need it at `maxclients`.
        let link = Arc::new(KeptLink::new(server.clone(), users.clone()));
        let full_disk = FullDisk {
            server: Arc::clone(&link),
            dukes: self.dukes.clone(),
            peers: Peers::new(self.dukes.clone(), self.settings.port),
            status: Arc::clone(&self.status),
        };
        let mut guards = JoinSet::new();
        self.relieve_memory(&link, &mut guards);
        if let Some(shard) = self.shard.clone() {
            guards.spawn(async move { shard.run().await });
        }
        if let Some(persistence) = self.persistence.clone() {
            let link = Arc::clone(&link);
            guards.spawn(async move { Box::pin(persistence.run(&link)).await });
        }
        if let Some(recovery) = self.recovery.clone() {
            let link = Arc::clone(&link);
            guards.spawn(async move { recovery.mark_divergence(&link).await });
        }
        guards.spawn(async move { Box::pin(stalls.run()).await });
        guards.spawn(async move {
            tokio::select! {
                never = Box::pin(full_disk.run(&monitor)) => never,
                never = stale_reads::run(&link, &monitor, &supervisor) => never,
                never = supervisor.shed_clients(&link) => never,
            }
        });
        guards
    }

    fn relieve_memory(&self, link: &Arc<KeptLink>, guards: &mut JoinSet<()>) {
        let relief = Relief {
            server: Arc::clone(link),
            supervisor: Arc::clone(&self.supervisor),
            status: Arc::clone(&self.status),
            is_ephemeral: self.is_ephemeral,
            info: watch::Sender::default(),
        };
        let forks = Forks {
            peers: Peers::new(self.dukes.clone(), self.settings.port),
            settings: self.settings.clone(),
        };
        let pauses = Pauses {
            settings: self.settings.clone(),
            server: Arc::clone(link),
            dukes: self.dukes.clone(),
            monitor: Arc::clone(&self.monitor),
            status: Arc::clone(&self.status),
        };
        let memory = Arc::clone(&self.supervisor.memory);
        let monitor = Arc::clone(&self.monitor);
        guards.spawn(async move {
            tokio::select! {
                never = Box::pin(relief.run()) => never,
                never = Box::pin(forks.run(&relief)) => never,
                never = Box::pin(script_cache::run(&relief)) => never,
                never = Box::pin(relief::lag::run(&relief, &monitor)) => never,
            }
        });
        guards.spawn(async move { Box::pin(pauses.run(&memory)).await });
    }

    /// Runs and restarts the server until the supervisor gives up, and returns its last exit code. Dropping the future leaves the
    /// server running.
    async fn keep_running(&self) -> io::Result<u8> {
        if let Some(lineage) = &self.lineage {
            lineage.before_start().await;
        }
        let after_end = async |known: &Knowledge| {
            if let Some(lineage) = &self.lineage {
                lineage.after_crash();
            }
            // If a replica can succeed this master, forwarding its clients takes priority over the restart.
            if known.was_followed {
                let relay = self.wait_for_relay(Instant::now() + relay::TIME);
                tokio::join!(self.report_exit(), relay);
            }
            if self.is_ephemeral
                && let Some(recovery) = &self.recovery
            {
                Box::pin(recovery.discard_stale_snapshot()).await;
            }
        };
        let before_start = async || {
            if let Some(recovery) = &self.recovery {
                Box::pin(recovery.discard_diverged()).await;
            }
            if let Some(one_pod) = &self.one_pod {
                one_pod.before_start();
            }
            match &self.shard {
                Some(shard) => Box::pin(shard.before_start()).await,
                None => Ok(Vec::new()),
            }
        };
        let supervise = || {
            self.supervisor
                .keep_running(&self.monitor, &before_start, &after_end)
        };
        let Some(recovery) = &self.recovery else {
            return Ok(supervise().await?.0);
        };
        if self.supervisor.selects_files() {
            let server = KeptLink::new(self.settings.server.clone(), self.settings.users.clone());
            recovery
                .prefer_snapshot(Arc::clone(&self.monitor), server)
                .await;
        }
        let mut next_repair = Instant::now();
        loop {
            let (code, fault) = tokio::select! {
                ended = supervise() => ended?,
                never = recovery.restart_when_stuck(&self.monitor, &self.supervisor) => never,
            };
            let Some(fault) = fault.filter(|_| Instant::now() >= next_repair) else {
                return Ok(code);
            };
            if let Err(reason) = Box::pin(recovery.repair(fault, &self.supervisor)).await {
                // Plain text, because the operator leaves JSON lines out of a termination message.
                drop(writeln!(io::stdout(), "{reason}"));
                // Redis exits with 0 when a module is missing, and the kubelet keeps the message only after a failure.
                return Ok(code.max(1));
            }
            next_repair = Instant::now() + REPAIR_INTERVAL;
        }
    }

    /// Hands the master role over, and runs the user's shutdown script. Returns whether the server is then a replica.
    async fn prepare_to_stop(&self) -> bool {
        let mut handover = Handover::new(&self.monitor, &self.dukes, self.settings.grace_period);
        let deadline = handover.deadline();
        self.await_replica(deadline).await;
        if let Some(relay) = &self.relay {
            relay.linger(deadline);
        }
        if let Some(gate) = &self.gate {
            gate.stop_by(deadline);
        }
        let (script_ends, mut script_has_ended) = watch::channel(false);
        let script = async {
            if let Some(script) = &self.settings.shutdown {
                self.supervisor.run_script(script, deadline).await;
            }
            script_ends.send_replace(true);
        };
        let master_change = async {
            // A replica may be promoted for as long as it runs.
            while let Outcome::NotMaster | Outcome::HandedOver = self.make_way(&mut handover).await
            {
                tokio::select! {
                    _ = script_has_ended.wait_for(|has_ended| *has_ended) => {}
                    () = self.monitor.wait_until(Knowledge::is_master) => {}
                }
                let is_last = *script_has_ended.borrow();
                if is_last {
                    self.renounce().await;
                }
                let known = self.monitor.look(Duration::ZERO, LOOK_PATIENCE).await;
                if is_last && !known.is_master() {
                    return true;
                }
            }
            false
        };
        tokio::join!(master_change, script).0
    }

    /// Hands the role over again if the server was promoted after the hook ended. That can happen unless its priority is 0.
    async fn make_way_if_promoted(&self) {
        // The time includes the role check, and half of it is left for the server to save its data.
        let mut handover = Handover::new(&self.monitor, &self.dukes, LAST_GRACE);
        let known = self.monitor.look(Duration::ZERO, LOOK_PATIENCE).await;
        if known.is_master() {
            self.make_way(&mut handover).await;
        }
    }

    /// Sets `replica-priority 0`, so that no switchover selects this server just before it stops with new writes. A replica that
    /// has lost its master stays eligible, because a failover may need it.
    async fn renounce(&self) {
        let follows = self.monitor.knowledge().role() == Some(Role::Replica(Replication::InSync));
        // A server that has just stepped down will follow its successor in a moment.
        if !(follows || self.relay.as_deref().is_some_and(Relay::is_lingering)) {
            return;
        }
        let order = ["CONFIG", "SET", "replica-priority", "0"];
        if let Err(error) = self.link.order(&order).await {
            warn!(%error, "cannot set replica-priority to 0 before shutdown");
        }
        let promoted = self.monitor.wait_until(Knowledge::is_master);
        drop(timeout(PROMOTION_PATIENCE, promoted).await);
    }

    /// In a group of one pod, waits for the replica that the operator adds. Returns whether the server has one.
    async fn await_replica(&self, deadline: Instant) -> bool {
        let Some(one_pod) = &self.one_pod else {
            return false;
        };
        let replica = one_pod.await_replica(&self.monitor, &self.status);
        timeout_at(deadline, replica).await.unwrap_or(false)
    }

    /// Hands the role over if the server is master. If its replica leaves first, it tries again with the next one.
    async fn make_way(&self, handover: &mut Handover<'_>) -> Outcome {
        loop {
            let outcome = self.try_handover(handover).await;
            let lacks_successor = matches!(outcome, Outcome::Alone | Outcome::Futile);
            if !(lacks_successor && self.await_replica(handover.deadline()).await) {
                return outcome;
            }
        }
    }

    /// Requests a switchover if the server is master, and waits until its clients are being forwarded.
    async fn try_handover(&self, handover: &mut Handover<'_>) -> Outcome {
        if self.dukes.are_absent() {
            return Outcome::Alone;
        }
        let known = self.monitor.knowledge();
        if let Some(relay) = self
            .relay
            .as_ref()
            .filter(|_| known.is_master() && known.was_followed)
        {
            relay.prepare_switchover().await;
        }
        let outcome = handover.run().await;
        let until = handover.deadline().min(Instant::now() + relay::TIME);
        // Another party may have started a switchover just before.
        let is_due = self.relay.as_deref().is_some_and(Relay::is_due);
        if outcome == Outcome::HandedOver || (outcome == Outcome::NotMaster && is_due) {
            self.wait_for_relay(until).await;
        } else if outcome == Outcome::Gone && self.monitor.knowledge().was_followed {
            tokio::join!(self.report_exit(), self.wait_for_relay(until));
        }
        outcome
    }

    /// The modification time of the current snapshot.
    async fn find_snapshot(&self) -> Option<EarlierSnapshot> {
        let find = self.lineage.as_ref()?.before_stop();
        timeout(LOOK_PATIENCE, find).await.ok()?
    }

    /// Tracks the last snapshot after which the server kept running. A node shutdown signals the server as well as the agent, so
    /// the server may save and exit before the agent asks it to.
    async fn follow_snapshots(&self, earlier: &mut Option<EarlierSnapshot>) -> ! {
        *earlier = self.find_snapshot().await;
        loop {
            sleep(SNAPSHOT_LOOK).await;
            let present = self.find_snapshot().await;
            if present != *earlier {
                let answer = self.link.order(&["PING"]).await;
                if !matches!(answer, Err(LinkError::Closed | LinkError::Io(_))) {
                    info!("the server saved an RDB file and is still running");
                    *earlier = present;
                }
            }
        }
    }

    /// Stops the server, reports its exit to the Dukes and updates the lineage file. Returns its exit code.
    ///
    /// If the server has already exited, a snapshot that differs from the `earlier` one is its final snapshot.
    async fn stop_server(&self, mut earlier: Option<EarlierSnapshot>) -> u8 {
        if let Some(persistence) = &self.persistence {
            let check = Box::pin(persistence.before_stop(&self.link));
            drop(timeout(LOOK_PATIENCE, check).await);
        }
        if let Some(lineage) = &self.lineage {
            // The final snapshot is compared with this state.
            let look = timeout(LOOK_PATIENCE, lineage.look_and_note());
            let (present, _) = tokio::join!(self.find_snapshot(), look);
            if present != earlier && self.may_take_writes().await {
                earlier = present;
            }
        }
        let code = self.supervisor.stop(&self.monitor).await;
        self.report_exit().await;
        if let (Some(lineage), Some(earlier), 0) = (&self.lineage, earlier, code) {
            drop(timeout(NOTE_PATIENCE, lineage.after_stop(earlier)).await);
        }
        code
    }

    /// Whether the server may accept another write. An exiting server closes its port first, and a wrapper script may outlive it.
    async fn may_take_writes(&self) -> bool {
        self.supervisor.has_server()
            && !self
                .link
                .order(&["PING"])
                .await
                .is_err_and(|it| it.is_absence())
    }

    /// Reports the server's exit to the Dukes, if it was a master with a replica.
    async fn report_exit(&self) {
        let known = self.monitor.knowledge();
        if let Some(run_id) = known.run_id.as_ref().filter(|_| known.was_followed) {
            let dukes = self.dukes.report_exit(run_id).await;
            info!(dukes, "reported the master's exit to the Dukes");
        }
    }

    /// Waits until no client is forwarded any more, after the server's final exit with this code.
    async fn end(&self, code: u8) -> ExitCode {
        self.supervisor.drain_output().await;
        if let Some(relay) = &self.relay {
            relay.wait_for_end().await;
        }
        if let Some(gate) = &self.gate {
            gate.wait_for_end().await;
        }
        code.into()
    }

    /// Waits until the relay forwards the former master's clients, or `until` the Service has moved anyway.
    ///
    /// Without a relay, a running server is kept for that time. It answers `READONLY`, whereas connections to a deleted pod would
    /// hang.
    async fn wait_for_relay(&self, until: Instant) {
        match &self.relay {
            Some(relay) => drop(timeout_at(until, relay.wait_for_start()).await),
            None => sleep_until(until).await,
        }
    }
}
