//! Sends the commands that only a shard needs.

use redis::cmd;

use super::{Error, Executor};
use crate::{
    api::{REDIS_PORT, REDIS_TLS_PORT, shard::replication_user},
    controller::{
        observe::ANSWER_LIMIT,
        plan::step::cluster::{ClusterCommand, Verb},
        shard_access::ShardAccess,
    },
    redis_client::{self, Connection, cluster, duke::slots, node::shard},
};

impl Executor<'_> {
    pub(super) async fn command_cluster(&self, command: &ClusterCommand) -> Result<(), Error> {
        let step = command.verb.name();
        let credentials = match &command.peer {
            Some(peer) => self.access(peer).map(|it| it.credentials),
            None => self.credentials.cloned(),
        };
        let credentials = credentials.ok_or(Error::NoCredentials { step })?;
        let sent = async {
            let connection = &Connection::open(command.address, &credentials, ANSWER_LIMIT).await?;
            match &command.verb {
                Verb::AssignSlots(spec) => slots::assign(connection, spec).await,
                Verb::Fence { is_master, rivals } => fence(connection, *is_master, rivals).await,
                Verb::Forget(ids) => shard::forget(connection, ids).await,
                Verb::Meet { id, masters } => {
                    let port = match credentials.tls {
                        Some(_) => REDIS_TLS_PORT,
                        None => REDIS_PORT,
                    };
                    shard::meet(connection, id, masters, port).await
                }
                Verb::SettleSlots(wanted) => shard::settle_slots(connection, wanted).await,
                Verb::TakeOver {
                    expected,
                    predecessors,
                } => shard::take_over(connection, expected, predecessors).await,
            }
        };
        sent.await.map_err(|source| Error::Server { step, source })
    }

    /// The user with which this Pipeline's servers replicate, if it is a shard.
    pub(super) fn shard_user(&self) -> Option<String> {
        let found = self.caches.pipelines.get(self.namespace, self.name)?;
        let shard = found.0.as_ref().ok()?.spec.shard.as_ref()?;
        Some(replication_user(shard.index))
    }

    fn access(&self, peer: &str) -> Option<ShardAccess> {
        let found = self.caches.pipelines.get(self.namespace, peer)?;
        ShardAccess::of(found.0.as_ref().ok()?, self.caches)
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
