//! Drives the leader election: reads the Lease, and sends the writes that `Election` decides on to the API server.

use std::{pin::pin, time::Duration};

use futures::{Stream, StreamExt as _, future::ready};
use jiff::Timestamp;
use k8s_openapi::{
    api::coordination::v1::{Lease, LeaseSpec},
    apimachinery::pkg::apis::meta::v1::{MicroTime, ObjectMeta},
};
use kube::{
    Client,
    api::PostParams,
    runtime::{WatchStreamExt as _, watcher},
};
use tokio::time::Instant;
use tracing::{info, warn};

use super::{Election, LeaseAction, LeaseTiming, Record};
use crate::kubernetes::request::Api;

/// How long one request about the lease may take; two fit between a renewal and giving up.
const REQUEST_LIMIT: Duration = Duration::from_secs(2);

/// Pause after a failed request.
const RETRY: Duration = Duration::from_millis(250);

/// The lease could not be kept.
#[derive(Debug, thiserror::Error)]
pub enum LeaseLost {
    /// No renewal succeeded in time.
    #[error("the lease was not renewed within {} ms", .limit.as_millis())]
    Expired {
        /// The time allowed.
        limit: Duration,
    },
    /// Another replica's name is in the lease.
    #[error("the lease was taken by {holder}")]
    Taken {
        /// The new holder's identity.
        holder: String,
    },
}

/// One replica as a candidate for the lease, and then as its holder.
pub struct Leader {
    api: Api<Lease>,
    /// The Lease API through the client for watches.
    watched: Api<Lease>,
    name: String,
    election: Election,
    acquired: Option<Timestamp>,
    /// The response to the last write, if there was one. It saves a read, because no other replica changes a valid lease.
    written: Option<Record>,
}

impl std::fmt::Debug for Leader {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Leader")
            .field("election", &self.election)
            .finish_non_exhaustive()
    }
}

impl Leader {
    /// A candidate for the lease `name` in `namespace`, with a client for requests and one for watches.
    #[must_use]
    pub fn new(
        requests: Client,
        watches: Client,
        namespace: &str,
        name: &str,
        identity: String,
    ) -> Self {
        Self {
            api: Api::namespaced(requests, namespace),
            watched: Api::namespaced(watches, namespace),
            name: name.to_owned(),
            election: Election::new(identity, LeaseTiming::DEFAULT),
            acquired: None,
            written: None,
        }
    }

    /// Waits until this replica leads. `looked` is called each time the API server has answered.
    pub async fn stand(&mut self, looked: impl Fn()) {
        info!(
            identity = self.election.identity(),
            lease = self.name,
            "joined the leader election"
        );
        let mut releases = pin!(self.releases());
        loop {
            match self.step().await {
                Ok(pause) => {
                    looked();
                    if self.election.leads(Instant::now()) {
                        info!(identity = self.election.identity(), "became the leader");
                        return;
                    }
                    drop(tokio::time::timeout(pause, releases.next()).await);
                }
                Err(error) => {
                    warn!(%error, lease = self.name, "failed to read the lease");
                    tokio::time::sleep(RETRY).await;
                }
            }
        }
    }

    /// Yields whenever the lease is released. A drain that stops the holder may also cause switchovers, which need a leader soon.
    /// This only triggers an early read, and decides nothing.
    fn releases(&self) -> impl Stream<Item = ()> + use<> {
        let config = watcher::Config::default().fields(&format!("metadata.name={}", self.name));
        let changes = self.watched.clone().watch(config).default_backoff();
        changes.applied_objects().filter_map(|change| {
            let lease = change.inspect_err(|error| warn!(%error, "failed to watch the lease"));
            let is_free = lease.is_ok_and(|lease| Record::from(lease).holder.is_empty());
            ready(is_free.then_some(()))
        })
    }

    /// Renews until the lease is lost; resolves then, never before.
    pub async fn hold(&mut self) -> LeaseLost {
        loop {
            let limit = self.election.timing().give_up;
            let Some(until) = self.election.leads_until() else {
                return LeaseLost::Expired { limit };
            };
            let renewed = tokio::time::timeout_at(until, async {
                tokio::time::sleep(self.election.timing().renew).await;
                loop {
                    match self.renew().await {
                        Ok(taken) => return taken,
                        Err(error) => warn!(%error, lease = self.name, "failed to renew the lease"),
                    }
                    tokio::time::sleep(RETRY).await;
                }
            })
            .await;
            match renewed {
                Ok(None) => {}
                Ok(Some(holder)) => return LeaseLost::Taken { holder },
                Err(_elapsed) => return LeaseLost::Expired { limit },
            }
        }
    }

    /// Tries to renew a lease that has run out locally. Returns false if another replica has held it since.
    pub async fn regain(&mut self) -> bool {
        loop {
            match self.renew().await {
                Ok(taken) => return taken.is_none(),
                Err(error) => warn!(%error, lease = self.name, "failed to read the lease"),
            }
            tokio::time::sleep(RETRY).await;
        }
    }

    /// Releases the lease, so that a standby need not wait for it to expire.
    pub async fn give_back(&mut self) {
        let Ok(Some(record)) = self.read().await else {
            return;
        };
        if record.holder != self.election.identity() {
            return;
        }
        let version = record.resource_version.clone();
        match self.write(Some(version), record.transitions, "").await {
            Ok(_) => info!(lease = self.name, "released the lease"),
            Err(error) => warn!(%error, lease = self.name, "failed to release the lease"),
        }
        self.election.depose();
    }

    /// Renews the lease once. Returns the new holder if it has changed.
    async fn renew(&mut self) -> Result<Option<String>, kube::Error> {
        if let Some(record) = self.written.take() {
            match self.carry_out(Some(&record)).await {
                Ok(_) => return Ok(None),
                Err(kube::Error::Api(refusal)) if refusal.is_conflict() => {}
                Err(error) => return Err(error),
            }
        }
        let record = self.read().await?;
        if let Some(record) = &record
            && record.holder != self.election.identity()
        {
            self.election.depose();
            return Ok(Some(record.holder.clone()));
        }
        self.carry_out(record.as_ref()).await?;
        Ok(None)
    }

    /// Reads the lease, and writes it if this replica may hold it. Returns the pause before the next attempt.
    async fn step(&mut self) -> Result<Duration, kube::Error> {
        let record = self.read().await?;
        self.carry_out(record.as_ref()).await
    }

    async fn carry_out(&mut self, record: Option<&Record>) -> Result<Duration, kube::Error> {
        let sent = Instant::now();
        let identity = self.election.identity().to_owned();
        let (version, transitions) = match self.election.judge(sent, record) {
            LeaseAction::Create => (None, 0),
            LeaseAction::Renew {
                resource_version,
                transitions,
            }
            | LeaseAction::Take {
                resource_version,
                transitions,
            } => (Some(resource_version), transitions),
            LeaseAction::Wait(pause) => return Ok(pause),
        };
        self.written = Some(self.write(version, transitions, &identity).await?);
        self.election.confirm(sent);
        Ok(self.election.timing().renew)
    }

    async fn read(&self) -> Result<Option<Record>, kube::Error> {
        let lease = bounded(self.api.get_opt(&self.name)).await?;
        Ok(lease.map(Record::from))
    }

    async fn write(
        &mut self,
        version: Option<String>,
        transitions: i32,
        holder: &str,
    ) -> Result<Record, kube::Error> {
        let now = Timestamp::now();
        let acquired = *self.acquired.get_or_insert(now);
        let seconds = self.election.timing().lease.as_secs();
        let lease = Lease {
            metadata: ObjectMeta {
                name: Some(self.name.clone()),
                resource_version: version.clone(),
                ..ObjectMeta::default()
            },
            spec: Some(LeaseSpec {
                acquire_time: Some(MicroTime(acquired)),
                holder_identity: Some(holder.to_owned()),
                lease_duration_seconds: Some(i32::try_from(seconds).unwrap_or(i32::MAX)),
                lease_transitions: Some(transitions),
                renew_time: Some(MicroTime(now)),
                ..LeaseSpec::default()
            }),
        };
        let params = PostParams::default();
        let written = if version.is_some() {
            bounded(self.api.replace(&self.name, &params, &lease)).await?
        } else {
            bounded(self.api.create(&params, &lease)).await?
        };
        Ok(written.into())
    }
}

impl From<Lease> for Record {
    fn from(lease: Lease) -> Self {
        let spec = lease.spec.unwrap_or_default();
        let seconds = spec.lease_duration_seconds.unwrap_or(0);
        Self {
            resource_version: lease.metadata.resource_version.unwrap_or_default(),
            holder: spec.holder_identity.unwrap_or_default(),
            lease: Duration::from_secs(u64::try_from(seconds).unwrap_or(0)),
            transitions: spec.lease_transitions.unwrap_or(0),
        }
    }
}

/// One request with the lease's own, short limit.
async fn bounded<T>(
    request: impl Future<Output = Result<T, kube::Error>>,
) -> Result<T, kube::Error> {
    tokio::time::timeout(REQUEST_LIMIT, request)
        .await
        .unwrap_or_else(|elapsed| Err(kube::Error::Service(Box::new(elapsed))))
}

#[cfg(test)]
mod tests;
