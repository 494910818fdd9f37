//! Observes the mover pods, which copy data for a backup, an archive, a restore or a standby: their state in the API server, and
//! the status page that running ones serve.

use std::net::SocketAddr;

use duke_http::StatusCode;
use futures::future::join_all;
use kube::ResourceExt as _;
pub(crate) use pipeline_model::controller::observe::mover::MoverPod;
use pipeline_mover_api::{STATUS_PATH, STATUS_PORT};

use super::{ANSWER_LIMIT, Answer, MainContainer, Observation, PodFacts, job::BackupJob};
use crate::{
    api::{FollowStage, PipelineStatus, mover::Task, names::Names},
    kubernetes::{
        kind::{Kind, ObjectId},
        store::Caches,
    },
    redis_client::Error,
};

impl Observation {
    /// The newest pod of a task that has not ended and is not being deleted.
    pub(crate) fn mover(&self, task: Task) -> Option<&MoverPod> {
        let mut all = self.movers.iter();
        all.rfind(|pod| pod.task == task && !pod.facts.is_over() && !pod.facts.terminating)
    }

    /// Why a task's Deployment has no pod that answers, unless the pod is just starting.
    pub(crate) fn mover_trouble(&self, task: Task, names: &Names) -> Option<String> {
        if let Some(pod) = self.mover(task) {
            return self.trouble_of(pod);
        }
        let id = ObjectId {
            kind: Kind::Deployment,
            name: task.name(names),
        };
        let status = self.live.get(&id)?.as_deployment()?.status.as_ref()?;
        let mut conditions = status.conditions.iter().flatten();
        let failure = conditions.find(|it| it.type_.as_deref() == Some("ReplicaFailure"))?;
        Some(format!("{id}: {}", failure.message.as_ref()?))
    }

    /// A Job's pods, oldest first.
    pub(crate) fn pods_of(&self, job: &BackupJob) -> impl DoubleEndedIterator<Item = &MoverPod> {
        let all = self.movers.iter();
        all.filter(|pod| pod.owner.as_ref() == Some(&job.uid))
    }

    /// Why a mover pod does not run.
    pub(crate) fn trouble_of(&self, pod: &MoverPod) -> Option<String> {
        let PodFacts { name, trouble, .. } = &pod.facts;
        let trouble = trouble.as_ref().map(|why| format!("{name}: {why}"));
        trouble.or_else(|| self.mover_warning(name))
    }

    /// The last warning event of a mover pod that does not start, or of a Job without a pod.
    pub(crate) fn mover_warning(&self, subject: &str) -> Option<String> {
        let prefix = format!("{subject}: ");
        let mut warnings = self.mover_warnings.iter();
        warnings.find(|it| it.starts_with(&prefix)).cloned()
    }

    /// The UIDs and names of the objects for [`Self::mover_warning`].
    pub(crate) fn waiting_movers(&self) -> Vec<(String, String)> {
        let pods = self.movers.iter().map(|pod| &pod.facts);
        let pods = pods
            .filter(|it| it.main == MainContainer::NeverRan && !it.is_over())
            .filter(|it| it.node.is_some() && it.trouble.is_none() && !it.terminating)
            .map(|it| (it.uid.clone(), it.name.clone()));
        let jobs = self.jobs.iter().filter(|job| job.is_active());
        let jobs = jobs
            .filter(|job| self.pods_of(job).next().is_none())
            .map(|job| (job.uid.clone(), job.name.clone()));
        pods.chain(jobs).take(4).collect()
    }
}

/// The Pipeline's mover pods, oldest first.
pub(super) fn read(caches: &Caches, namespace: &str, names: &Names) -> Vec<MoverPod> {
    let mut pods = caches.pods.of_pipeline(namespace, names.pipeline());
    pods.sort_by_key(|pod| pod.creation_timestamp());
    pods.iter().filter_map(|pod| MoverPod::of(pod)).collect()
}

/// Fetches the status of every mover that serves one.
pub(super) async fn ask(movers: &mut [MoverPod], status: &PipelineStatus) {
    // A link answers only after a round trip to its source, and clients are waiting for the promotion.
    if status
        .standby
        .as_ref()
        .is_some_and(|it| it.stage == FollowStage::Promoting)
    {
        return;
    }
    let serves = |pod: &&mut MoverPod| pod.task != Task::Backup && pod.facts.is_living();
    let requests: Vec<_> = movers.iter_mut().filter(serves).map(fetch).collect();
    join_all(requests).await;
}

async fn fetch(pod: &mut MoverPod) {
    let Some(ip) = pod.facts.ip else {
        return;
    };
    let address = SocketAddr::new(ip, STATUS_PORT);
    pod.answer = match duke_http::get(address, STATUS_PATH, ANSWER_LIMIT).await {
        Ok((StatusCode::OK, page)) => Answer::Given(page),
        Ok((_, message)) => Answer::Missing(Error::Answered { address, message }),
        Err(error) => {
            let message = error.to_string();
            Answer::Missing(Error::Unreachable { address, message })
        }
    };
}
