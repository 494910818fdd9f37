//! Crashes a master while its replicas receive nothing, which loses every write that was acknowledged without them.

use std::time::Duration;

use anyhow::Result;
use integration::scene::PodView;
use rustix::process::Signal;
use tokio::time::sleep;

use crate::support::{Group, stall::Stall};

/// Long enough for each client to try several writes. After seconds, the Dukes would not promote these replicas.
const STALL: Duration = Duration::from_millis(400);

/// What is killed.
#[derive(Clone, Copy, Debug)]
pub(super) enum Victim {
    Server,
    Container,
}

/// Returns when another pod is master.
pub(super) async fn crash(group: &Group<'_>, master: &PodView, victim: Victim) -> Result<()> {
    let Group { bed, scene, .. } = group;
    let container = bed.container(scene, &master.name).await?;
    let server = container.server().await?;
    let stall = Stall::begin(bed, scene, master, &group.data().await?).await?;
    sleep(STALL).await;
    match victim {
        Victim::Server => server.signal(Signal::KILL)?,
        Victim::Container => container.kill()?,
    }
    // The dead master's kernel retransmits what the replicas missed, so the filter stays until the failover is over.
    group.has_another_master(&master.name).await?;
    stall.end().await
}
