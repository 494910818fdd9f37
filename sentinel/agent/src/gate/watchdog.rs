//! Detects a stall of the gate's worker thread, and takes the pod out of service. The Dukes cannot, because they see a healthy
//! server.

use std::time::Duration;

use tokio::time::sleep;
use tracing::warn;

use crate::dukes::Dukes;
use crate::handover::Handover;
use crate::monitor::Monitor;
use crate::status::gate::GateStatus;

const PERIOD: Duration = Duration::from_millis(500);
/// Three seconds, counted in periods so that a stall of the whole agent uses up only one.
const MISSED_MAX: u32 = 6;
/// The pause after a handover that did not move the master.
const RETRY: Duration = Duration::from_secs(5);

/// Makes the pod unready while the worker is stalled, and requests a switchover if the server is master.
pub(super) async fn run(gate: &GateStatus, monitor: &Monitor, dukes: &Dukes, time: Duration) -> ! {
    loop {
        let mut missed = 0;
        while missed < MISSED_MAX {
            sleep(PERIOD).await;
            missed = if gate.take_heartbeat() { 0 } else { missed + 1 };
        }
        warn!("the gate's thread is stalled");
        gate.set_stuck(true);
        let recovery = async {
            while !gate.take_heartbeat() {
                sleep(PERIOD).await;
            }
        };
        tokio::select! {
            () = recovery => gate.set_stuck(false),
            never = hand_over(monitor, dukes, time) => never,
        }
    }
}

async fn hand_over(monitor: &Monitor, dukes: &Dukes, time: Duration) -> ! {
    loop {
        if monitor.knowledge().is_master() {
            Handover::new(monitor, dukes, time).run().await;
        }
        sleep(RETRY).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::stage::{IN_SYNC, MASTER, Obedient, Says, Server};

    #[tokio::test(start_paused = true)]
    async fn a_stalled_worker_makes_the_pod_unready_and_moves_the_master() {
        let server = Server::start(MASTER);
        let duke = Obedient::start(&server, &[Says::Begins(IN_SYNC)], 2);
        let monitor = Monitor::new(server.address(), server.users.clone());
        let announced = "10.0.0.7:6379".parse().unwrap();
        let dukes = Dukes::behind(duke.address.clone(), announced, server.users.clone());
        let gate = GateStatus::default();
        let beat_for = async |periods| {
            for _ in 0..periods {
                gate.beat();
                sleep(PERIOD).await;
            }
        };
        let scenario = async {
            beat_for(20).await;
            assert!(gate.obstacle().is_none() && duke.heard().is_empty());
            sleep(PERIOD * (MISSED_MAX + 2)).await;
            assert_eq!(gate.obstacle().unwrap(), "the gate's thread is stalled");
            assert_eq!(duke.heard(), ["DUKE HANDOVER 10.0.0.7 6379"]);
            beat_for(2).await;
            assert_eq!(gate.obstacle(), None);
        };
        tokio::select! {
            () = scenario => {}
            never = Box::pin(monitor.run()) => never,
            never = Box::pin(run(&gate, &monitor, &dukes, Duration::from_secs(30))) => never,
        }
    }
}
