//! From settings to a running agent, and from the order to stop to its end.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, sleep_until, timeout, timeout_at};
use tracing::info;

use self::users::Users;
use crate::dukes::Dukes;
use crate::handover::{Handover, Outcome, Phase};
use crate::http::{Endpoints, passwords::Passwords, serve};
use crate::launch::PortLock;
use crate::lease::Lease;
use crate::lineage::Keeper;
use crate::link::kept::KeptLink;
use crate::metrics::Metrics;
use crate::monitor::Monitor;
use crate::readiness::Contact;
use crate::relay::{self, LateClients, Relay};
use crate::settings::Settings;

mod users;

/// From one look for the server to the next, when only its end is awaited.
const LOOK: Duration = Duration::from_millis(50);
/// How long one such look may take.
const LOOK_PATIENCE: Duration = Duration::from_millis(500);
/// How long a server that is not there may still be starting.
const LATE: Duration = Duration::from_secs(3);
/// Nobody is starting it if the lock of its port was free for so long: the first process of its container takes that.
const UNLAUNCHED: Duration = Duration::from_secs(1);

/// Runs until the agent was told to stop and the server is gone.
///
/// # Errors
///
/// When the signals of the operating system cannot be heard.
pub async fn run(settings: Settings) -> io::Result<()> {
    let mut terminate = signal(SignalKind::terminate())?;
    let mut interrupt = signal(SignalKind::interrupt())?;
    let monitor = Arc::new(Monitor::new(
        settings.server.clone(),
        settings.users.clone(),
    ));
    let dukes = Dukes::new(&settings);
    let link = KeptLink::new(settings.server.clone(), settings.users.clone());
    tokio::spawn(dukes.clone().encrypt_like(link));
    tokio::spawn(Users::new(&settings).run());
    let metrics = Arc::<Metrics>::default();
    let relay = Relay::new(&settings, dukes.clone(), &metrics).map(Arc::new);
    let passwords = Arc::new(Passwords::new(settings.users.clone()));
    let lineage = Keeper::new(&settings).map(Arc::new);
    let (phase, phases) = watch::channel(Phase::Running);
    let endpoints = Endpoints {
        monitor: Arc::clone(&monitor),
        metrics: Arc::clone(&metrics),
        passwords: Arc::clone(&passwords),
        lineage: lineage.clone(),
        phase: phases,
        grace_period: settings.grace_period,
        denied: AtomicBool::new(true),
    };
    let address = SocketAddr::new(settings.announce_ip, settings.port);
    let asking = Arc::clone(&monitor);
    tokio::spawn(async move { asking.run().await });
    let certificate = dukes.tls.clone().map(|tls| tls as _);
    tokio::spawn(serve(address, certificate, endpoints));
    tokio::spawn(async move { passwords.run().await });
    let lease = Lease::new(&settings, dukes.clone(), metrics);
    let asking = Arc::clone(&monitor);
    tokio::spawn(async move { lease.run(&asking).await });
    if let Some(lineage) = lineage.clone() {
        let watching = Arc::clone(&monitor);
        tokio::spawn(async move { lineage.run(&watching).await });
    }
    let watching = Arc::clone(&monitor);
    if let Some(relay) = relay.clone() {
        tokio::spawn(async move { relay.run(&watching).await });
    } else {
        let late = LateClients::new(&settings);
        tokio::spawn(async move { late.run(&watching).await });
    }
    tokio::select! {
        _ = terminate.recv() => {}
        _ = interrupt.recv() => {}
    }
    info!("was told to stop");
    phase.send_replace(Phase::HandingOver);
    hand_over(&settings, &monitor, &dukes, relay.as_deref()).await;
    if let Some(lineage) = &lineage {
        // What the server writes last is judged by this.
        drop(timeout(LOOK_PATIENCE, lineage.look_and_note()).await);
    }
    phase.send_replace(Phase::Over);
    while !is_gone(&monitor).await {
        sleep(LOOK).await;
    }
    if let Some(relay) = &relay {
        relay.wait_until(false).await;
    }
    info!("ended, for the server is gone");
    Ok(())
}

/// Has another server made master, and stands in for this one until clients have followed.
async fn hand_over(settings: &Settings, monitor: &Monitor, dukes: &Dukes, relay: Option<&Relay>) {
    let handover = Handover::new(monitor, dukes, settings.grace_period);
    let deadline = handover.deadline();
    let late = deadline.min(Instant::now() + LATE);
    wait_for_start(monitor, settings.lock.as_ref(), late).await;
    if handover.run().await == Outcome::HandedOver {
        // If the agent cannot stand in for it, the server goes on for as long as clients may still come: it tells them
        // that it takes no writes, while connections to nobody would hang.
        let until = deadline.min(Instant::now() + relay::TIME);
        match relay {
            Some(relay) => drop(timeout_at(until, relay.wait_until(true)).await),
            None => sleep_until(until).await,
        }
    }
}

/// Waits until the server is there, for it may be starting. As the first process of its container it does not hear the
/// order to stop before it has asked for it, and would be killed at the end of the grace period.
async fn wait_for_start(monitor: &Monitor, lock: Option<&PortLock>, until: Instant) {
    let mut launched = Instant::now();
    while is_gone(monitor).await && Instant::now() < until {
        if !lock.is_some_and(PortLock::is_free) {
            launched = Instant::now();
        }
        if launched.elapsed() >= UNLAUNCHED {
            return;
        }
        sleep(LOOK).await;
    }
}

async fn is_gone(monitor: &Monitor) -> bool {
    let knowledge = monitor.look(LOOK, LOOK_PATIENCE).await;
    knowledge.contact == Contact::Absent
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;
    use std::{env, fs};

    use super::*;
    use crate::settings::Server;

    /// How long it waits for a server that is not there, three seconds at most, with and without somebody at its lock.
    async fn waited(is_launched: bool) -> Duration {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let nobody = listener.local_addr().unwrap();
        drop(listener);
        let monitor = Monitor::new(Server::Tcp(nobody), env::temp_dir());
        let name = format!("duke-agent-run-{}-{is_launched}", std::process::id());
        let path = env::temp_dir().join(name);
        let lock = PortLock::new(path.clone());
        let held = is_launched.then(|| lock.try_take().unwrap().unwrap());
        let begun = Instant::now();
        tokio::select! {
            never = monitor.run() => never,
            () = wait_for_start(&monitor, Some(&lock), begun + LATE) => {}
        }
        drop(held);
        fs::remove_file(path).unwrap();
        begun.elapsed()
    }

    #[tokio::test]
    async fn only_a_server_that_is_being_started_is_waited_for() {
        let (launched, unlaunched) = tokio::join!(waited(true), waited(false));
        assert!(launched >= LATE, "{launched:?}");
        assert!(unlaunched < LATE, "{unlaunched:?}");
    }
}
