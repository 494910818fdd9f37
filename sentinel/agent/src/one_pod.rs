//! Stands in for the Dukes in a group of one pod: promotes the server after a restart, and answers Sentinel clients.
//!
//! The operator permits that with a file, and only while no second server can exist. Before it adds one, it withdraws the permission
//! and waits until `/one-pod` confirms that. The kubelet does not update the files of a terminating pod, so a stopping agent
//! confirms the withdrawal by itself.
//!
//! When the pod is deleted, the operator adds a second one to take over. Either of the two may be master without a replica when it
//! is deleted. Its agent then waits for a replica, whatever the file contains, while one can still come and the grace period
//! allows.

use std::convert::Infallible;
use std::fs;
use std::future::pending;
use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use serde_json::Value;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep, sleep_until, timeout};
use tracing::{info, warn};

use self::discovery::Discovery;
use self::service::Service;
use crate::beat;
use crate::dukes::Dukes;
use crate::lineage::Lineage;
use crate::link::kept::KeptLink;
use crate::monitor::Monitor;
use crate::readiness::{Knowledge, Replication, Role};
use crate::settings::{Environment, Settings};
use crate::status::Status;

mod discovery;
mod service;
mod session;

/// The file's name, in the directory of `--followers`.
const FILE: &str = "one-pod";
/// The interval between reads of the file.
const PERIOD: Duration = Duration::from_millis(250);
/// The interval while the permission is in effect and the pod is not stopping.
const GRANTED_PERIOD: Duration = Duration::from_secs(1);
/// How long Sentinel clients are still answered after a withdrawal. kube-proxy may lead them here for another second.
const LINGER: Duration = Duration::from_millis(1500);
/// How long a stopping agent waits for the operator's first request to delay the stop. A drain may evict the leading operator too.
const FIRST_DELAY: Duration = Duration::from_secs(5);
/// How often a stopping agent checks for a replica.
const REPLICA_POLL: Duration = Duration::from_millis(20);
/// The stages that `/one-pod` reports.
const OFFERED: &str = "Offered";
const WITHDRAWN: &str = "Withdrawn";

/// The content of the file.
#[derive(Clone, Debug, Eq, PartialEq)]
#[expect(clippy::struct_excessive_bools, reason = "independent settings")]
struct Permission {
    is_granted: bool,
    /// Whether a server without data may become master. Otherwise the operator restores it from a backup.
    starts_empty: bool,
    /// The master names that clients may ask for.
    names: Vec<String>,
    /// The hostname to announce in place of the IP address.
    host: Option<String>,
    needs_password: bool,
    needs_tls: bool,
}

impl Permission {
    fn parse(text: &str) -> io::Result<Self> {
        let json: Value = serde_json::from_str(text)?;
        let owned = |value: &Value| value.as_str().map(str::to_owned);
        let flag = |name| json.get(name).and_then(Value::as_bool) == Some(true);
        let names = json.get("names").and_then(Value::as_array);
        let stage = json.get("stage").and_then(Value::as_str);
        Ok(Self {
            is_granted: matches!(stage, Some(OFFERED | "InUse")),
            starts_empty: flag("startsEmpty"),
            names: names.into_iter().flatten().filter_map(owned).collect(),
            host: json.get("host").and_then(owned),
            needs_password: flag("needsPassword"),
            needs_tls: flag("needsTls"),
        })
    }

    /// Whether a server with this lineage may become master. A former replica may hold only part of a sync or a restore.
    fn covers(&self, lineage: Option<&Lineage>) -> bool {
        self.is_granted && lineage.map_or(self.starts_empty, |it| it.is_master)
    }
}

/// The agent's life cycle. It only moves forward, and may skip a phase.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
enum Phase {
    Running,
    /// The pod is stopping, so the agent starts no further server.
    Stopping,
    /// The stopping server has a replica. Dukes manage the group, whatever the file contains.
    Replicated,
}

#[derive(Debug)]
pub(crate) struct OnePod {
    file: PathBuf,
    settings: Settings,
    dukes: Dukes,
    /// Whether the server that is starting is to be promoted.
    is_due: AtomicBool,
    /// Whether the operator adds a replica when this pod is deleted.
    borrows: AtomicBool,
    /// Whether the data directory is deleted with the pod, and the group is not known to be deleted too.
    risks_data: AtomicBool,
    service: Service,
    phase: Mutex<Phase>,
    /// Signals a change of the phase.
    advanced: Notify,
}

impl OnePod {
    pub(crate) fn new(
        settings: &Settings,
        environment: &Environment,
        dukes: Dukes,
    ) -> Option<Self> {
        Some(Self {
            file: settings.followers.as_ref()?.with_file_name(FILE),
            settings: settings.clone(),
            dukes,
            is_due: AtomicBool::new(false),
            borrows: AtomicBool::new(environment.is_one_pod),
            risks_data: AtomicBool::new(environment.is_ephemeral),
            service: Service::new(settings.dukes.clone(), environment.control_host.clone()),
            phase: Mutex::new(Phase::Running),
            advanced: Notify::new(),
        })
    }

    fn phase(&self) -> MutexGuard<'_, Phase> {
        self.phase.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Moves on to `next` unless the agent is past it, and returns the previous phase.
    fn advance(&self, next: Phase) -> Phase {
        let mut phase = self.phase();
        let previous = *phase;
        *phase = previous.max(next);
        self.advanced.notify_one();
        previous
    }

    fn read(&self) -> io::Result<Option<Permission>> {
        match fs::read_to_string(&self.file) {
            Ok(text) => Permission::parse(&text).map(Some),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Decides whether the next server process becomes master by itself.
    pub(crate) fn before_start(&self) {
        let is_due = self.read().ok().flatten().is_some_and(|permission| {
            let lineage = self.settings.data.as_deref().and_then(Lineage::read);
            permission.covers(lineage.as_ref())
        });
        self.is_due.store(is_due, Ordering::Relaxed);
    }

    /// Keeps a stopping master serving until it has a replica, while one can still come. Returns whether one has come.
    pub(crate) async fn await_replica(&self, monitor: &Monitor, status: &Status) -> bool {
        self.is_due.store(false, Ordering::Relaxed);
        let is_first = self.advance(Phase::Stopping) == Phase::Running;
        if is_first && self.borrows.load(Ordering::Relaxed) {
            status.delay_stop(FIRST_DELAY);
        }
        let has_replica = tokio::select! {
            biased;
            () = self.lose_hope(status) => false,
            has_replica = find_replica(monitor) => has_replica,
        };
        if has_replica {
            self.advance(Phase::Replicated);
            self.dukes.set_absent(false);
        }
        has_replica
    }

    /// Ends when the operator no longer reports that it is adding a replica. A pod that would take the data with it also waits for a
    /// slow or absent operator, unless the whole group is deleted.
    async fn lose_hope(&self, status: &Status) {
        if self.risks_data.load(Ordering::Relaxed) && self.borrows.load(Ordering::Relaxed) {
            self.service.await_removal().await;
            self.risks_data.store(false, Ordering::Relaxed);
        }
        while let Some(end) = status.stops_at().filter(|it| *it > Instant::now()) {
            sleep_until(end).await;
        }
    }

    pub(crate) async fn run(&self, monitor: &Monitor, status: &Status) -> ! {
        let follow_service = async {
            if self.risks_data.load(Ordering::Relaxed) && self.borrows.load(Ordering::Relaxed) {
                let runs = || *self.phase() == Phase::Running;
                self.service.follow(runs).await;
            }
            pending::<Infallible>().await
        };
        tokio::select! {
            never = self.promote(monitor) => never,
            never = self.follow_file(status) => never,
            never = follow_service => match never {},
        }
    }

    /// Promotes each server process once, when it has loaded its data. Later role changes are left to the operator and the Dukes.
    async fn promote(&self, monitor: &Monitor) -> ! {
        let server = KeptLink::new(self.settings.server.clone(), self.settings.users.clone());
        let has_started =
            |it: &Knowledge| self.is_due.load(Ordering::Relaxed) && it.role().is_some();
        loop {
            monitor.wait_until(has_started).await;
            // The last answer may be that of the former process.
            let role = monitor.look(Duration::ZERO, PERIOD).await.role();
            let is_granted = self.read().ok().flatten().is_some_and(|it| it.is_granted);
            if role == Some(Role::Replica(Replication::Nobody)) && is_granted {
                if let Err(error) = server.order(&["REPLICAOF", "NO", "ONE"]).await {
                    warn!(%error, "cannot promote the only server; retrying");
                    sleep(PERIOD * 4).await;
                    continue;
                }
                info!("promoted the only server of the group");
                self.is_due.store(false, Ordering::Relaxed);
            } else if !is_granted || matches!(role, Some(Role::Replica(_))) {
                self.is_due.store(false, Ordering::Relaxed);
            } else {
                monitor.wait_until(|it| !it.is_master()).await;
            }
        }
    }

    /// Answers Sentinel clients for as long as the file permits it, and reports the stage that is in effect.
    async fn follow_file(&self, status: &Status) -> ! {
        let (mut discovery, mut last_error) = (None::<Discovery>, String::new());
        loop {
            let applied = self.apply_file(&mut discovery).await;
            let is_granted = matches!(applied, Ok(Some(OFFERED)));
            match applied {
                Ok(stage) => status.set_one_pod(stage),
                Err(error) if error.to_string() == last_error => {}
                Err(error) => {
                    warn!(%error, file = %self.file.display(), "cannot stand in for the Dukes");
                    last_error = error.to_string();
                }
            }
            if is_granted {
                drop(timeout(beat::until_next(GRANTED_PERIOD), self.advanced.notified()).await);
            } else {
                sleep(beat::until_next(PERIOD)).await;
            }
        }
    }

    async fn apply_file(
        &self,
        discovery: &mut Option<Discovery>,
    ) -> io::Result<Option<&'static str>> {
        let permission = self.read()?;
        let phase = *self.phase();
        let stage = match &permission {
            Some(it) if it.is_granted && phase == Phase::Running => Some(OFFERED),
            None if phase == Phase::Running => None,
            // A pod that stops before its first file has arrived never gets one.
            Some(_) | None => Some(WITHDRAWN),
        };
        let has_replica = phase == Phase::Replicated;
        let granted = permission.filter(|it| it.is_granted && !has_replica);
        self.dukes.set_absent(granted.is_some());
        self.borrows.fetch_or(granted.is_some(), Ordering::Relaxed);
        match (granted, discovery.as_ref()) {
            (Some(permission), Some(running)) => running.update(permission),
            (Some(permission), None) => {
                let address = SocketAddr::new(self.settings.announce_ip, self.port()?);
                let tls = self.dukes.tls.as_ref().map(Arc::clone);
                *discovery =
                    Some(Discovery::start(address, &self.settings, tls, permission).await?);
                info!(%address, "answering Sentinel clients in place of the Dukes");
            }
            (None, Some(_)) => {
                if !has_replica {
                    sleep(LINGER).await;
                }
                // Subscribers reconnect, and then reach a Duke that can notify them of a switchover.
                *discovery = None;
                info!("the Dukes answer Sentinel clients again");
            }
            (None, None) => {}
        }
        Ok(stage)
    }

    /// The Dukes' port.
    fn port(&self) -> io::Result<u16> {
        let (_, port) = self.settings.dukes.rsplit_once(':').unwrap_or_default();
        port.parse().map_err(io::Error::other)
    }
}

/// Waits while the server is a master without a replica. Returns whether it replicates to or from another server then.
async fn find_replica(monitor: &Monitor) -> bool {
    loop {
        match monitor.look(REPLICA_POLL, PERIOD).await.role() {
            Some(Role::Master { replicas: 0 }) => sleep(REPLICA_POLL).await,
            Some(Role::Replica(Replication::Nobody)) | None => return false,
            Some(Role::Master { .. } | Role::Replica(_)) => return true,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_former_master_or_a_permitted_empty_server_is_promoted() {
        for (stage, starts_empty, lineage, expected) in [
            ("InUse", false, "master log a", true),
            ("Offered", true, "", true),
            ("InUse", false, "", false),
            ("InUse", true, "replica log a", false),
            ("Withdrawn", true, "master log a", false),
            ("OfALaterRelease", true, "master log a", false),
        ] {
            let file = format!(r#"{{"stage":"{stage}","startsEmpty":{starts_empty}}}"#);
            let permission = Permission::parse(&file).unwrap();
            let found = permission.covers(Lineage::parse(lineage).as_ref());
            assert_eq!(found, expected, "{file} {lineage}");
        }
    }
}
