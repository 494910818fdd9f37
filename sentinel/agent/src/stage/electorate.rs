//! A majority of Dukes, as the agent of a master sees it.

use std::sync::{Arc, Mutex};

use duke_resp::Frame;
use tokio::task::AbortHandle;

use super::{Users, converse, listen, row};
use crate::dukes::Dukes;

/// Dukes that name whom a test has them name.
#[derive(Debug)]
pub(crate) struct Electorate {
    /// Of the first one.
    pub(crate) address: String,
    named: Arc<Mutex<Vec<Option<String>>>>,
    durability: Arc<Mutex<&'static str>>,
    nodes: Arc<Mutex<String>>,
    users: Users,
    /// Lets in whoever comes to the first one.
    service: AbortHandle,
}

impl Electorate {
    /// So many Dukes, who know so many data nodes besides the master, and no master yet.
    pub(crate) fn start(dukes: usize, replicas: usize) -> Self {
        let (addresses, calls): (Vec<_>, Vec<_>) = (0..dukes).map(|_| listen()).unzip();
        let address = addresses.first().unwrap().to_string();
        let named = Arc::new(Mutex::new(vec![None; dukes]));
        let durability = Arc::new(Mutex::new("async"));
        let nodes = Arc::<Mutex<String>>::default();
        let mut services = Vec::new();
        for (duke, mut calls) in calls.into_iter().enumerate() {
            let others = addresses.iter().enumerate();
            let others = others.filter(|(other, _)| *other != duke);
            let others: Vec<_> = others.map(|(_, address)| row(address)).collect();
            let named: Arc<Mutex<Vec<Option<String>>>> = Arc::clone(&named);
            let (durability, nodes) = (Arc::clone(&durability), Arc::clone(&nodes));
            let answer = move |words: &[String]| {
                let sub = words.get(1).map(String::as_str);
                if sub == Some("SENTINELS") {
                    return Frame::Array(others.clone());
                }
                let Some(master) = named.lock().unwrap()[duke].clone() else {
                    return Frame::Null;
                };
                let (ip, port) = master.rsplit_once(':').unwrap();
                let durability = *durability.lock().unwrap();
                let replicas = replicas.to_string();
                let nodes = nodes.lock().unwrap();
                let master = [
                    "num-slaves",
                    &replicas,
                    "durability",
                    durability,
                    "data-nodes",
                    &nodes,
                ];
                let told = if sub == Some("MASTER") {
                    &master[..]
                } else {
                    &[ip, port]
                };
                let word = |word: &&str| Frame::bulk((*word).to_owned());
                Frame::Array(told.iter().map(word).collect())
            };
            let service = tokio::spawn(async move {
                while let Some(stream) = calls.recv().await {
                    tokio::spawn(converse(stream, answer.clone()));
                }
            });
            services.push(service.abort_handle());
        }
        Self {
            service: services.swap_remove(0),
            users: Users::new(&address),
            address,
            named,
            durability,
            nodes,
        }
    }

    /// What may become of writes at a master that is cut off, as Dukes write it.
    pub(crate) fn give_durability(&self, durability: &'static str) {
        *self.durability.lock().unwrap() = durability;
    }

    /// Where the data nodes are, as Dukes write it.
    pub(crate) fn give_nodes(&self, nodes: &str) {
        nodes.clone_into(&mut self.nodes.lock().unwrap());
    }

    /// From now on the first one is not found, to which their name leads.
    pub(crate) fn close_service(&self) {
        self.service.abort();
    }

    /// As the agent of the server at `announced` sees them.
    pub(crate) fn seen_by(&self, announced: &str) -> Dukes {
        let (service, users) = (self.address.clone(), self.users.0.clone());
        Dukes::behind(service, announced.parse().unwrap(), users)
    }

    /// Has each Duke name a master, or none.
    pub(crate) fn name(&self, named: &[Option<&str>]) {
        let owned = named.iter().map(|master| master.map(str::to_owned));
        *self.named.lock().unwrap() = owned.collect();
    }
}
