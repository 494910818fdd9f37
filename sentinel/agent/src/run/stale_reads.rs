//! Lets a replica serve reads without a master only while it has a whole data set.
//!
//! A server that restarted empty would report every key as missing to clients that still reach it. The supervisor therefore starts
//! it with `replica-serve-stale-data no`. Keeping that value would fail reads on every replica during each switchover, so it is
//! lifted after the first sync, and set again for a full sync, which can break off and leave the server empty. The agent leaves the
//! directive alone if the configuration sets it, or if a script starts the server.

use std::time::Duration;

use tokio::time::sleep;
use tracing::debug;

use crate::link::kept::KeptLink;
use crate::monitor::Monitor;
use crate::readiness::{Knowledge, Replication, Role, Said};
use crate::supervisor::{SERVE_STALE_DATA, Supervisor};

const RETRY: Duration = Duration::from_secs(1);

pub(super) async fn run(server: &KeptLink, monitor: &Monitor, supervisor: &Supervisor) -> ! {
    loop {
        monitor.wait_until(|it| value(it).is_some()).await;
        let Some(desired) = value(&monitor.knowledge()) else {
            continue;
        };
        let words = ["CONFIG", "SET", SERVE_STALE_DATA, desired];
        if supervisor.controls_stale_reads()
            && let Err(error) = server.order(&words).await
        {
            debug!(%error, "cannot set {SERVE_STALE_DATA} yet");
            sleep(RETRY).await;
            continue;
        }
        monitor.wait_until(|it| value(it) != Some(desired)).await;
    }
}

/// The value for this state. A replica without a master keeps the one that it has.
fn value(known: &Knowledge) -> Option<&'static str> {
    match known.answered?.1 {
        Said::Role(Role::Master { .. } | Role::Replica(Replication::InSync)) => Some("yes"),
        Said::Loading | Said::Role(Role::Replica(Replication::Copying)) => Some("no"),
        Said::Role(Role::Replica(Replication::Down | Replication::Nobody)) => None,
    }
}
