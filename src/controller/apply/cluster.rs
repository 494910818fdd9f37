//! Sends the commands that only a shard needs.

use std::net::SocketAddr;

use redis::cmd;

use super::Executor;
use crate::{
    api::{REDIS_PORT, REDIS_TLS_PORT, shard::replication_user},
    controller::{observe::ANSWER_LIMIT, plan::step::Verb, shard_access::ShardAccess},
    redis_client::{self, Connection, Credentials, cluster, node::shard},
};

impl Executor<'_> {
    /// The user with which this Pipeline's servers replicate, if it is a shard.
    pub(super) fn shard_user(&self) -> Option<String> {
        let found = self.caches.pipelines.get(self.namespace, self.name)?;
        let shard = found.0.as_ref().ok()?.spec.shard.as_ref()?;
        Some(replication_user(shard.index))
    }

    pub(super) fn access(&self, peer: &str) -> Option<ShardAccess> {
        let found = self.caches.pipelines.get(self.namespace, peer)?;
        ShardAccess::of(found.0.as_ref().ok()?, self.caches)
    }
}

pub(super) async fn send(
    address: SocketAddr,
    credentials: &Credentials,
    verb: &Verb,
) -> Result<(), redis_client::Error> {
    let connection = &Connection::open(address, credentials, ANSWER_LIMIT).await?;
    match verb {
        Verb::Fence { is_master, rivals } => fence(connection, *is_master, rivals).await,
        Verb::Forget(ids) => shard::forget(connection, ids).await,
        Verb::Meet { id, masters } => {
            let port = match credentials.tls {
                Some(_) => REDIS_TLS_PORT,
                None => REDIS_PORT,
            };
            shard::meet(connection, id, masters, port).await
        }
        Verb::SettleSlots(desired) => shard::settle_slots(connection, desired).await,
        Verb::TakeOver {
            expected,
            predecessors,
        } => shard::take_over(connection, expected, predecessors).await,
    }
}

/// Reads the role only after the disconnect, when no command of an earlier leader can change it any more.
async fn fence(
    connection: &Connection,
    is_master: bool,
    rivals: &[String],
) -> Result<(), redis_client::Error> {
    let mut disconnect = cmd("CLIENT");
    disconnect.arg("KILL").arg("USER").arg("duke");
    connection.ask::<()>(&disconnect).await?;
    let view = cluster::view(connection).await?;
    if view.myself().is_none_or(|it| it.is_master != is_master) {
        return Err(redis_client::Error::Changed {
            address: connection.address(),
            message: "its role has changed since the operator selected the master".to_owned(),
        });
    }
    shard::forget(connection, rivals).await
}
