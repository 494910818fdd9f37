//! A majority of Dukes, as the agent of a master sees it.

use std::future::pending;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::{Arc, Mutex};

use duke_resp::Frame;
use tokio::sync::Notify;
use tokio::task::AbortHandle;

use super::{Users, converse, listen};
use crate::dukes::Dukes;

/// Dukes that name whom a test has them name.
#[derive(Debug)]
pub(crate) struct Electorate {
    /// Of the first one.
    pub(crate) address: String,
    /// Of all of them.
    pub(crate) addresses: Vec<SocketAddr>,
    state: Arc<Mutex<State>>,
    stall: Arc<Notify>,
    users: Users,
    /// Lets in whoever comes to the first one.
    service: AbortHandle,
}

/// What they say.
#[derive(Debug)]
struct State {
    named: Vec<Option<String>>,
    durability: &'static str,
    nodes: String,
    are_one: bool,
    asked: usize,
}

impl State {
    fn answer(&mut self, duke: usize, others: &[SocketAddr], words: &[String]) -> Frame {
        self.asked += 1;
        if words[1] != "GROUP" {
            return Frame::Null;
        }
        let others: Vec<String> = others.iter().map(SocketAddr::to_string).collect();
        let speaker = if self.are_one { 0 } else { duke };
        let texts = [
            self.named[duke].clone().unwrap_or_default(),
            others.join(" "),
            self.nodes.clone(),
            self.durability.to_owned(),
            speaker.to_string(),
            "0".to_owned(),
        ];
        Frame::Array(texts.map(Frame::bulk).into())
    }
}

impl Electorate {
    /// So many Dukes, who know so many data nodes besides the master, and no master yet.
    pub(crate) fn start(dukes: usize, replicas: usize) -> Self {
        let (addresses, calls): (Vec<_>, Vec<_>) = (0..dukes).map(|_| listen()).unzip();
        let address = addresses.first().unwrap().to_string();
        let state = Arc::new(Mutex::new(State {
            named: vec![None; dukes],
            durability: "async",
            nodes: vec!["127.0.0.1:6379"; replicas + 1].join(" "),
            are_one: false,
            asked: 0,
        }));
        let stall = Arc::new(Notify::new());
        let mut services = Vec::new();
        for (duke, mut calls) in calls.into_iter().enumerate() {
            let mut others = addresses.clone();
            others.remove(duke);
            let (state, stall) = (Arc::clone(&state), Arc::clone(&stall));
            let answer = move |words: &[String]| state.lock().unwrap().answer(duke, &others, words);
            let service = tokio::spawn(async move {
                while let Some(stream) = calls.recv().await {
                    let (talk, stall) = (converse(stream, answer.clone()), Arc::clone(&stall));
                    tokio::spawn(async move {
                        let mut talk = pin!(talk);
                        tokio::select! {
                            () = &mut talk => {}
                            () = stall.notified() => pending().await,
                        }
                    });
                }
            });
            services.push(service.abort_handle());
        }
        Self {
            service: services.swap_remove(0),
            users: Users::new(&address),
            address,
            addresses,
            state,
            stall,
        }
    }

    /// How many questions they have answered, all together.
    pub(crate) fn asked(&self) -> usize {
        self.state.lock().unwrap().asked
    }

    /// It is the first one who answers at all their addresses from now on.
    pub(crate) fn become_one(&self) {
        self.state.lock().unwrap().are_one = true;
    }

    /// Nothing comes any more on the connections that they have now.
    pub(crate) fn stall_connections(&self) {
        self.stall.notify_waiters();
    }

    /// What may become of writes at a master that is cut off, as Dukes write it.
    pub(crate) fn give_durability(&self, durability: &'static str) {
        self.state.lock().unwrap().durability = durability;
    }

    /// Where the data nodes are, as Dukes write it.
    pub(crate) fn give_nodes(&self, nodes: &str) {
        nodes.clone_into(&mut self.state.lock().unwrap().nodes);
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
        self.state.lock().unwrap().named = owned.collect();
    }
}
