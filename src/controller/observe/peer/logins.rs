//! Reads the ACLs of the other shards' servers.

use std::net::SocketAddr;

use futures::future::join_all;
use redis::cmd;

use super::{Peer, Peers};
use crate::{
    api::{REDIS_PORT, access::Logins, label::Component, names::Names},
    controller::{
        observe::{ANSWER_LIMIT, PodFacts, pods},
        shard_access::ShardAccess,
    },
    kubernetes::store::Caches,
    redis_client::{Connection, Credentials},
};

impl Peers {
    /// Asks all running servers at once.
    pub(crate) async fn ask_logins(&mut self, caches: &Caches, namespace: &str) {
        let asked = self.shards.iter_mut();
        join_all(asked.map(|peer| peer.ask_logins(caches, namespace))).await;
    }
}

impl Peer {
    async fn ask_logins(&mut self, caches: &Caches, namespace: &str) {
        let found = caches.pipelines.get(namespace, &self.name);
        let access = found.and_then(|it| ShardAccess::of(it.0.as_ref().ok()?, caches));
        let Some(ShardAccess { credentials, .. }) = &access else {
            return;
        };
        let pods = pods(caches, namespace, &Names::new(&self.name), Component::Data);
        let mut running: Vec<_> = pods.iter().filter_map(|pod| PodFacts::of(pod)).collect();
        running.retain(PodFacts::is_running);
        let answers = join_all(running.iter().map(|pod| list(pod, credentials))).await;
        for (pod, logins) in running.into_iter().zip(answers) {
            if logins.is_some() || pod.ready || self.master.as_ref() == Some(&pod.name) {
                self.logins.push((pod.name, logins));
            }
        }
    }
}

async fn list(pod: &PodFacts, credentials: &Credentials) -> Option<Logins> {
    let address = SocketAddr::new(pod.ip?, REDIS_PORT);
    let connection = Connection::open(address, credentials, ANSWER_LIMIT)
        .await
        .ok()?;
    let command = cmd("ACL").arg("LIST").to_owned();
    let lines: Vec<String> = connection.ask(&command).await.ok()?;
    Logins::from_lines(&lines.join("\n"))
}
