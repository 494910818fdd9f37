//! Chooses the source server from which one server of the standby replicates, and forwards its `PSYNC`.

use std::time::Duration;

use pipeline_mover_api::link::Source;
use tokio::time::sleep;
use tracing::warn;

use super::guard::has_backlog;
use super::source::Probe;
use crate::client::{Client, Error, Info, Psync};

/// The `REPLCONF capa` values that are forwarded. Others need a second connection or change the format.
const CAPABILITIES: [&str; 2] = ["eof", "psync2"];
const CATCH_UP_POLLS: u32 = 20;
const CATCH_UP_INTERVAL: Duration = Duration::from_millis(50);

/// What a server of the standby asked for.
pub(super) struct Request {
    pub(super) history: String,
    /// The offset of the first byte that it lacks, or -1.
    pub(super) offset: i64,
    pub(super) capabilities: Vec<String>,
    pub(super) version: Option<String>,
}

impl Request {
    /// The offset that the server has.
    pub(super) fn reached(&self) -> u64 {
        u64::try_from(self.offset).unwrap_or(0).saturating_sub(1)
    }
}

/// A connection to a server that has the master's replication ID.
pub(super) struct Upstream {
    pub(super) address: String,
    pub(super) client: Client,
    pub(super) info: Info,
}

impl Upstream {
    /// Returns `None` if the server does not have the master's replication ID.
    pub(super) async fn connect(
        address: &str,
        source: &Source,
        master: &Probe,
    ) -> Result<Option<Self>, Error> {
        let mut client = Client::connect(address, &source.access).await?;
        let info = client.info().await?;
        let is_current = info.get("master_replid") == Some(master.history());
        let address = address.to_owned();
        Ok(is_current.then_some(Self {
            address,
            client,
            info,
        }))
    }

    /// The first of `addresses` that is a replica in sync and has reached `offset`.
    pub(super) async fn replica(
        addresses: &[String],
        source: &Source,
        master: &Probe,
        offset: u64,
    ) -> Option<Self> {
        for address in addresses {
            match Self::connect(address, source, master).await {
                Ok(Some(mut replica)) => {
                    if replica
                        .catch_up(offset.min(master.offset()))
                        .await
                        .is_some()
                    {
                        return Some(replica);
                    }
                }
                Ok(None) => {}
                Err(error) => warn!(address, %error, "cannot use a replica of the source"),
            }
        }
        None
    }

    /// Waits briefly for the replica to reach `offset`, because one that is behind the standby would answer with a full sync.
    async fn catch_up(&mut self, offset: u64) -> Option<()> {
        for _ in 0..CATCH_UP_POLLS {
            if !self.info.is_synced_replica() {
                break;
            }
            if self.info.number("master_repl_offset") >= Some(offset) {
                return Some(());
            }
            sleep(CATCH_UP_INTERVAL).await;
            let info = self.client.info().await.ok()?;
            if info.get("master_replid") != self.info.get("master_replid") {
                break;
            }
            self.info = info;
        }
        None
    }

    /// Sends `PSYNC`. Returns the replication ID, and the offset of the snapshot if one follows.
    ///
    /// No `listening-port` is sent, so that Sentinels cannot reach or promote the standby.
    pub(super) async fn psync(
        &mut self,
        request: &Request,
    ) -> Result<(String, Option<u64>), Error> {
        let mut words = vec!["REPLCONF"];
        for capability in &request.capabilities {
            if CAPABILITIES.contains(&capability.as_str()) {
                words.extend(["capa", capability]);
            }
        }
        self.client.call(&words).await?;
        if let Some(version) = &request.version {
            match self.client.call(&["REPLCONF", "version", version]).await {
                // Only Valkey 8 and later know this option.
                Ok(_) | Err(Error::Refused { .. }) => {}
                Err(error) => return Err(error),
            }
        }
        let checked = self.info.get("master_replid").unwrap_or_default();
        let (history, snapshot) = match self.client.psync(&request.history, request.offset).await? {
            Psync::Full { history, offset } => (history, Some(offset)),
            Psync::Continue { history } => (history.unwrap_or_else(|| checked.to_owned()), None),
        };
        // A master without a backlog takes a new ID for its first replica.
        if history != checked && has_backlog(&self.info) {
            return Err(Error::Protocol(
                "the replication ID changed during the handshake".to_owned(),
            ));
        }
        Ok((history, snapshot))
    }
}
