//! Reads the agents' reports on their gates, which hold replies until replicas confirm the write.
//!
//! Only groups that have a gate, or whose spec asks for one, are queried.

use std::collections::BTreeMap;

use futures::future::join_all;
use serde::Deserialize;

use super::{Answer, Observation, agent};
use crate::{
    api::{
        gate::{GateFile, Mode},
        names::Names,
    },
    kubernetes::kind::{Kind, Object, ObjectId},
    redis_client::Credentials,
    render,
};

/// An agent's page `/gate`.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq)]
#[serde(rename_all = "camelCase", default)]
pub(crate) struct GateReport {
    /// `None` while the gate is closed.
    pub(crate) mode: Option<Mode>,
    /// Why it cannot open.
    pub(crate) error: Option<String>,
    /// The count that a master's gate applies, once the Dukes have named that master.
    pub(crate) confirmations: Option<usize>,
    /// Whether the master's direct clients were disconnected.
    pub(crate) swept: bool,
    /// For how long replies have waited for replicas.
    pub(crate) waiting_seconds: Option<u64>,
    pub(crate) bypass: Option<Bypass>,
}

/// The last client that bypassed the gate.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Bypass {
    pub(crate) age_seconds: u64,
    pub(crate) client: String,
}

impl Observation {
    /// The data pods' ConfigMap or master Service, even if a deleted Pipeline of this name has left it.
    pub(crate) fn data_object(&self, kind: Kind, names: &Names) -> Option<&Object> {
        let id = ObjectId {
            kind,
            name: names.data(),
        };
        self.live.get(&id).or_else(|| self.lost.get(&id))
    }

    pub(crate) fn gate_file(&self, names: &Names) -> Option<GateFile> {
        render::gate::read(self.data_object(Kind::ConfigMap, names)?.downcast()?)
    }
}

/// Asks the agents of the servers that answered. The result is by pod uid.
pub(crate) async fn ask(
    observed: &Observation,
    credentials: Option<&Credentials>,
) -> BTreeMap<String, Answer<GateReport>> {
    let answering = observed
        .data
        .iter()
        .filter(|pod| pod.answer.given().is_some());
    let answers = join_all(answering.map(|pod| async move {
        let read = |page: &str| serde_json::from_str(page).ok();
        let answer = agent::ask(&pod.facts, credentials, "/gate", read).await;
        (pod.facts.uid.clone(), answer)
    }));
    answers.await.into_iter().collect()
}
