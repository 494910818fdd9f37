//! Brings a server back into its group by steps that are safe only while another master has its data: setting damaged or
//! diverged files aside, killing a stuck former master, loading the RDB file in place of the AOF, and skipping useless snapshots.
//!
//! Every step passes one check, [`Recovery::healthy_master`]. Without proof the agent changes nothing, except that a group of one
//! pod starts without damaged files that its configuration makes dispensable.

mod damage;
mod diverged;
mod ephemeral;
mod resume;
mod stuck;

use std::net::IpAddr;
use std::sync::Arc;

use thiserror::Error;

use crate::dukes::Dukes;
use crate::lineage::{Keeper, Lineage};
use crate::peers::Peers;
use crate::status::Status;

/// Why this server's data may be the last or newest copy.
#[derive(Debug, Error)]
enum Doubt {
    #[error("their replication ID is unknown")]
    UnknownOrigin,
    #[error("the Dukes report no other master")]
    NoOtherMaster,
    #[error("master {0} is not ready or unreachable")]
    NotReady(IpAddr),
    #[error("master {0} may lack some of their writes")]
    NotCovered(IpAddr),
}

#[derive(Clone, Debug)]
pub(crate) struct Recovery {
    pub(crate) dukes: Dukes,
    pub(crate) keeper: Arc<Keeper>,
    pub(crate) peers: Peers,
    pub(crate) status: Arc<Status>,
}

impl Recovery {
    /// Another server that a majority of the Dukes reports as master, that is ready, and whose replication history includes the
    /// position recorded for the local files.
    async fn healthy_master(&self) -> Result<IpAddr, Doubt> {
        let named = self.dukes.consult_known().await.map(|it| it.master);
        let other = named.filter(|master| *master != self.dukes.announced);
        let master = other.ok_or(Doubt::NoOtherMaster)?.ip();
        let own = self
            .keeper
            .on_disk(|folder| Ok(Lineage::of_files(folder)))
            .await;
        let own = own.ok().flatten().ok_or(Doubt::UnknownOrigin)?;
        let page = self.peers.page_of(master, "master", "/lineage").await;
        let theirs = page
            .as_deref()
            .and_then(Lineage::parse)
            .ok_or(Doubt::NotReady(master))?;
        theirs
            .covers(&own)
            .then_some(master)
            .ok_or(Doubt::NotCovered(master))
    }
}
