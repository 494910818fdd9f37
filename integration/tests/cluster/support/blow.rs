//! What can happen to one pod.

use anyhow::{Context, Result};
use futures::future::try_join_all;
use integration::scene::patiently;
use k8s_openapi::api::core::v1::Pod;
use kube::{Api, api::EvictParams};
use rustix::process::Signal;

use super::Group;
use crate::bed::SETTLE;

/// What happens to a pod, mostly to the master's.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Blow {
    /// The Dukes are told to move the master.
    Order,
    /// Its pod is deleted as people do it.
    Deletion,
    /// The same, and another data pod in the same moment.
    DeletionOfTwo,
    /// Its pod is evicted, as soon as the disruption budget allows it.
    Eviction,
    /// Its node is drained.
    Drain,
    /// All data pods are replaced, since the spec asks for something else.
    Roll,
    /// Its pod is deleted by force: Kubernetes forgets it at once, and its kubelet kills what is left.
    ForcedDeletion,
    /// Its server is killed.
    Kill,
    /// Its server is killed, and comes back without its data.
    Loss,
    /// Its agent is killed, with which the container ends.
    KillOfAgent,
    /// All in its container is killed at once, as for want of memory.
    KillOfContainer,
}

impl Blow {
    /// Whether the master is told before: then no write may be lost.
    pub(crate) fn is_planned(self) -> bool {
        [
            Self::Order,
            Self::Deletion,
            Self::DeletionOfTwo,
            Self::Eviction,
            Self::Drain,
            Self::Roll,
        ]
        .contains(&self)
    }

    /// Strikes the master's pod, and waits until the group is whole with another one.
    pub(crate) async fn move_master(self, group: &Group<'_>, master: &str) -> Result<()> {
        let epoch = group.scene.view("demo").await?.epoch;
        self.strike(group, master).await?;
        if self == Self::Drain {
            // Its heir may be on the same node, and hand over to the pod that has come in its place.
            group.has_master_after(epoch).await?;
        } else {
            group.has_another_master(master).await?;
        }
        group.settled().await.map(drop)
    }

    pub(crate) async fn strike(self, group: &Group<'_>, pod: &str) -> Result<()> {
        let Group { bed, scene, .. } = group;
        match self {
            Self::Order => {
                let order = async || group.order_move().await;
                patiently("a Duke takes the order", SETTLE, order).await
            }
            Self::Roll => {
                let millicores = scene.view("demo").await?.generation;
                group.roll("pipeline", u32::try_from(millicores)?).await
            }
            Self::DeletionOfTwo => {
                let data = group.data().await?;
                let other = data.iter().find(|other| other.name != pod);
                let other = other.context("the group has another pod")?;
                let both = [pod, &other.name].map(|pod| scene.delete_pod(pod, false));
                try_join_all(both).await.map(drop)
            }
            Self::Eviction => {
                let pods: Api<Pod> = Api::namespaced(scene.client.clone(), &scene.namespace);
                let evict = async || Ok(pods.evict(pod, &EvictParams::default()).await?);
                patiently("it may be evicted", SETTLE, evict)
                    .await
                    .map(drop)
            }
            Self::Drain => bed.drain(&scene.pod(pod).await?.node).await,
            Self::Deletion => scene.delete_pod(pod, false).await,
            Self::ForcedDeletion => scene.delete_pod(pod, true).await,
            Self::Kill => bed.kill_server(scene, pod).await,
            Self::Loss => bed.empty_server(scene, pod).await,
            Self::KillOfAgent => {
                let agent = bed.container(scene, pod).await?.first;
                agent.signal(Signal::KILL)
            }
            Self::KillOfContainer => bed.kill_container(scene, pod).await,
        }
    }
}
