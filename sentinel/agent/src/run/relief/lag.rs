//! Keeps a replica from applying writes while its fork is short of memory, so that the master's writes need not be delayed.
//!
//! The paused replica keeps receiving the writes, and applies all of them at once when the pause expires. It discards them if its
//! link to the master closes first. It therefore lags only while the master's agent confirms that enough other replicas are in
//! sync. If the writes grow too large to apply, the agent closes the link itself, and the replica needs a full sync.

use std::time::Duration;

use tokio::time::{Instant, sleep};
use tracing::{debug, info};

use super::pauses::Master;
use super::{Info, Relief};
use crate::link::LinkError;
use crate::monitor::Monitor;
use crate::status::Kind;
use crate::supervisor::{LAG_PAUSE, memory_to_apply};

const PERIOD: Duration = Duration::from_millis(15);
/// The interval once the lag delays writes, because the writes between two samples determine the next delay.
const PACED_PERIOD: Duration = Duration::from_millis(2);
/// A replica that has lagged for longer is unready.
const READY_MAX: Duration = Duration::from_secs(1);

pub(in crate::run) async fn run(relief: &Relief, monitor: &Monitor) -> ! {
    let memory = &relief.supervisor.memory;
    let mut readings = memory.reading.subscribe();
    loop {
        let reading = readings.wait_for(|it| it.lag_room.is_some()).await;
        let room = reading.map_or(0, |it| it.lag_room.unwrap_or(0));
        info!("the replica applies no writes until its fork has ended");
        let (began, mut end) = (Instant::now(), Instant::now());
        loop {
            let continues = readings.borrow().lag_room.is_some();
            if !continues && Instant::now() > end {
                break;
            }
            match step(relief, continues, room).await {
                Ok(paused_until) => end = paused_until.unwrap_or(end),
                Err(error) => debug!(%error, "cannot pause the replica"),
            }
            monitor.set_lagging(began.elapsed() > READY_MAX);
            let is_paced = readings.borrow().paused_until > Some(began.into_std());
            sleep(if is_paced { PACED_PERIOD } else { PERIOD }).await;
        }
        // The server's timer would notice the end up to 100 ms later.
        if !monitor.knowledge().is_master() {
            drop(Master::Own(&relief.server).resume_at(end).await);
        }
        memory.activity().lag = 0;
        monitor.set_lagging(false);
    }
}

/// Measures the lag, and renews the pause if it `continues`. Returns the end of that pause.
async fn step(relief: &Relief, continues: bool, room: u64) -> Result<Option<Instant>, LinkError> {
    let mut server = Master::Own(&relief.server);
    let info = Info::of(server.order(&["INFO", "replication"]).await?);
    let received = info.number("slave_read_repl_offset");
    let lag = received.saturating_sub(info.number("slave_repl_offset"));
    relief.supervisor.memory.activity().lag = lag;
    if memory_to_apply(lag) > room {
        server.order(&["CLIENT", "KILL", "TYPE", "master"]).await?;
        let detail = format!(
            "discarded {} MiB of writes that the replica had no memory to apply at once, so it needs a full sync",
            lag >> 20
        );
        relief.status.record(Kind::ForkStopped, detail);
    }
    if continues && !info.is_master() {
        return server.pause(LAG_PAUSE).await.map(Some);
    }
    Ok(None)
}
