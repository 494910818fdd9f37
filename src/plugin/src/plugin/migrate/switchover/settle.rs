//! The end of a return: gives the old deployment its own addresses, settings and proxies again. Clients already write to it.

use std::{net::SocketAddr, time::Duration};

use tokio::time::{Instant, sleep};

use super::{
    MINUTE, POLL, SECOND,
    script::{Script, Server, Step},
    side::{self, Side},
    tolerate, within,
};
use crate::plugin::{progress::START_MAX, survey::member::Role};

/// For how long the cluster's DNS lets a cache keep a pod's name.
const DNS_TTL: Duration = Duration::from_secs(30);

/// `switched` is when the Services returned.
pub(super) async fn run(script: &Script, old: &mut Side<'_>, switched: Instant) {
    let Some(master) = script.to.iter().find(|it| it.role == Role::Master) else {
        return;
    };
    if let Some(name) = &script.master_name {
        // A Sentinel that asked another cache than this pod would find no master under the name, and fail over.
        if name.parse::<SocketAddr>().is_err() {
            sleep(DNS_TTL.saturating_sub(switched.elapsed())).await;
        }
        if reaches(old, master, name, MINUTE * 2).await {
            tolerate(old.run(Step::Rename, None).await);
        }
    }
    if old.has(Step::Settle)
        && let Ok(marks) = old.marks().await
    {
        // Replicas reconnect and acknowledge once a second.
        sleep(SECOND * 2).await;
        let marks = old.marks().await.unwrap_or(marks);
        within(START_MAX, async || old.have_replicas_reached(&marks).await).await;
        sleep(SECOND).await;
        tolerate(old.run(Step::Settle, None).await);
    }
    let deadline = Instant::now() + MINUTE;
    for proxy in script.bypasses.iter().flat_map(|it| &it.proxies) {
        let limit = deadline.saturating_duration_since(Instant::now());
        reaches(old, master, &proxy.to_string(), limit).await;
    }
}

/// Waits until an address leads to the master. Gives up if the old Sentinels have failed over, which must stand.
async fn reaches(old: &mut Side<'_>, master: &Server, address: &str, limit: Duration) -> bool {
    let mut is_reached = false;
    let is_decided = async || {
        sleep(POLL * 10).await;
        if old.marks().await.is_err() || old.has_promoted_replica().await {
            return true;
        }
        is_reached = Box::pin(side::connect(master, address)).await.is_ok();
        is_reached
    };
    within(limit, is_decided).await;
    is_reached
}
