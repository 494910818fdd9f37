//! The state of a mover pod.

#![expect(missing_docs, reason = "the remaining names explain themselves")]

use k8s_openapi::api::core::v1::Pod;
use kube::ResourceExt as _;
use serde::de::DeserializeOwned;

use super::{Answer, PodFacts};
use crate::{
    api::mover::{STORE, Task},
    kubernetes::pod::main_status,
};

/// A pod that runs `pipeline-mover`.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct MoverPod {
    pub facts: PodFacts,
    pub task: Task,
    /// The UID of its Job or `ReplicaSet`.
    pub owner: Option<String>,
    /// The location of its store.
    pub store: Option<String>,
    /// Its status page or, for a backup, its termination message.
    pub answer: Answer<String>,
}

impl MoverPod {
    pub fn of(pod: &Pod) -> Option<Self> {
        let task = Task::of(pod.labels())?;
        let state = main_status(pod).and_then(|it| it.state.as_ref()?.terminated.as_ref());
        let report = state.and_then(|it| it.message.clone());
        Some(Self {
            facts: PodFacts::of(pod)?,
            task,
            owner: pod.owner_references().first().map(|it| it.uid.clone()),
            store: pod.annotations().get(STORE).cloned(),
            answer: report
                .filter(|_| task == Task::Backup)
                .map_or(Answer::NotAsked, Answer::Given),
        })
    }

    /// The parsed answer.
    #[must_use]
    pub fn status<T: DeserializeOwned>(&self) -> Option<T> {
        serde_json::from_str(self.answer.given()?).ok()
    }
}
