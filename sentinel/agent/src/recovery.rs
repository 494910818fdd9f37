//! Brings a server back into its group by steps that are safe only while another master has its data: setting damaged files
//! aside, killing a stuck former master, loading the RDB file in place of the AOF, and skipping useless snapshots.
//!
//! Every step passes one check, [`Recovery::healthy_master`]. Without proof the agent changes nothing.

mod damage;
mod ephemeral;
mod resume;
mod stuck;

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use duke_http::StatusCode;
use duke_proof::ticket;
use thiserror::Error;
use tokio::net::TcpStream;

use crate::dukes::Dukes;
use crate::lineage::{Keeper, Lineage};
use crate::link::passwords;
use crate::status::Status;

const REQUEST_TIMEOUT: Duration = Duration::from_secs(1);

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

#[derive(Debug)]
pub(crate) struct Recovery {
    pub(crate) dukes: Dukes,
    pub(crate) keeper: Arc<Keeper>,
    /// The HTTP port of all agents in the group.
    pub(crate) port: u16,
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
        let theirs = self
            .master_lineage(master)
            .await
            .ok_or(Doubt::NotReady(master))?;
        theirs
            .covers(&own)
            .then_some(master)
            .ok_or(Doubt::NotCovered(master))
    }

    async fn master_lineage(&self, host: IpAddr) -> Option<Lineage> {
        self.get(host, "/ready")
            .await
            .filter(|role| role.trim() == "master")?;
        let ticket = ticket::query(host, &passwords(&self.dukes.users).ok()?);
        Lineage::parse(&self.get(host, &format!("/lineage?{ticket}")).await?)
    }

    async fn get(&self, host: IpAddr, path: &str) -> Option<String> {
        let agent = SocketAddr::new(host, self.port);
        let answer = if let Some(tls) = self.dukes.required_tls() {
            let connect = async { tls.handshake(TcpStream::connect(agent).await?).await };
            Box::pin(duke_http::get_by(connect, agent, path, REQUEST_TIMEOUT)).await
        } else {
            duke_http::get(agent, path, REQUEST_TIMEOUT).await
        };
        let (status, body) = answer.ok()?;
        (status == StatusCode::OK).then_some(body)
    }
}
