//! Sends the commands that only a shard needs.

use super::{Error, Executor};
use crate::{
    api::{REDIS_PORT, REDIS_TLS_PORT, shard::replication_user},
    controller::{
        observe::ANSWER_LIMIT,
        plan::step::cluster::{ClusterCommand, Verb},
        shard_access::ShardAccess,
    },
    redis_client::{Connection, duke::slots, node::shard},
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
