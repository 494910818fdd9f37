//! The part of an observation that follows from a Pipeline and its cached objects alone, and so lasts until one of them changes.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
    sync::Arc,
    time::Instant,
};

use jiff::Timestamp;
use k8s_openapi::api::discovery::v1::EndpointSlice;
use kube::ResourceExt as _;

use super::{
    Answer, ClaimFacts, DataPod, DukePod, Observation, PodFacts, claim, job, master_slices, mover,
    one_pod::OnePodFacts, peer, pods, selected,
};
use crate::{
    api::{
        label::{self, Component},
        names::Names,
        resource::Pipeline,
    },
    kubernetes::{
        kind::{Object, ObjectId},
        ownership::{Owner, Ownership},
        store::Caches,
    },
};

/// The fields are those of [`Observation`].
#[derive(Debug)]
pub(crate) struct Cached {
    live: BTreeMap<ObjectId, Object>,
    lost: BTreeMap<ObjectId, Object>,
    data: Box<[(u16, PodFacts)]>,
    has_owned_pods: bool,
    dukes: Box<[PodFacts]>,
    movers: Vec<mover::MoverPod>,
    jobs: Vec<job::BackupJob>,
    claims: Box<[(u16, ClaimFacts)]>,
    selected: BTreeSet<IpAddr>,
    master_slices: Vec<Arc<EndpointSlice>>,
}

impl Cached {
    pub(crate) fn read(caches: &Caches, pipeline: &Pipeline) -> Self {
        let namespace = pipeline.metadata.namespace.as_deref().unwrap_or_default();
        let names = Names::new(pipeline.metadata.name.as_deref().unwrap_or_default());
        let owner = Owner::of(pipeline);
        let labelled = caches.labelled(namespace, owner.pipeline);
        let objects = |ownership: Ownership| {
            let chosen = labelled
                .iter()
                .filter(|it| owner.ownership(it.meta()) == ownership);
            chosen.map(|object| (object.id(), object.clone())).collect()
        };
        let [data, dukes] =
            [Component::Data, Component::Duke].map(|it| pods(caches, namespace, &names, it));
        let has_owned_pods = data.iter().any(|pod| !pod.owner_references().is_empty());
        let [data, dukes] =
            [data, dukes].map(|it| it.into_iter().filter_map(|pod| PodFacts::of(&pod)));
        let data = data.filter_map(|it| Some((names.ordinal(&it.name)?, it)));
        let mut data: Box<[(u16, PodFacts)]> = data.collect();
        data.sort_by_key(|(ordinal, _)| *ordinal);
        let master_slices = master_slices(caches, namespace, &names);
        Self {
            live: objects(Ownership::Ours),
            lost: objects(Ownership::Lost),
            data,
            has_owned_pods,
            dukes: dukes.filter(|it| !it.is_over()).collect(),
            movers: mover::read(caches, namespace, &names),
            jobs: job::read(caches, namespace, pipeline),
            claims: claim::of(caches, pipeline, &names).into_iter().collect(),
            selected: selected(&master_slices),
            master_slices,
        }
    }

    /// Replaces the objects by their outline.
    pub(crate) fn with_outline(
        self,
        live: BTreeMap<ObjectId, Object>,
        master_slices: Vec<Arc<EndpointSlice>>,
    ) -> Self {
        Self {
            live,
            master_slices,
            ..self
        }
    }

    /// Gives an observation that was made with the outline these objects instead.
    pub(crate) fn complete(&self, seen: &mut Observation) {
        seen.live.clone_from(&self.live);
        seen.master_slices.clone_from(&self.master_slices);
    }

    /// The observation at this moment, before any server is asked.
    pub(crate) fn observation(&self, caches: &Caches, pipeline: &Pipeline) -> Observation {
        let data = self.data.iter().cloned().map(|(ordinal, facts)| DataPod {
            facts,
            ordinal,
            answer: Answer::NotAsked,
            passwords: Answer::NotAsked,
            lineage: Answer::NotAsked,
        });
        let dukes = self.dukes.iter().cloned().map(|facts| DukePod {
            facts,
            answer: Answer::NotAsked,
        });
        let stored = pipeline.status.clone().unwrap_or_default();
        let status = stored.base.migrated();
        let order = |annotation: &str| pipeline.annotations().get(annotation).cloned();
        let recorded = status.data_nodes.iter().map(|node| node.uid.as_str());
        let recorded: Vec<&str> = recorded.collect();
        Observation {
            at: Instant::now(),
            time: Timestamp::now(),
            spec_generation: pipeline.metadata.generation,
            resource_version: pipeline.metadata.resource_version.clone(),
            live: self.live.clone(),
            lost: self.lost.clone(),
            warnings: Vec::new(),
            movers: self.movers.clone(),
            peers: peer::Peers::of(caches, pipeline),
            jobs: self.jobs.clone(),
            mover_warnings: Vec::new(),
            data: data.collect(),
            has_owned_pods: self.has_owned_pods,
            gates: BTreeMap::new(),
            one_pod: OnePodFacts::default(),
            dukes: dukes.collect(),
            claims: self.claims.iter().cloned().collect(),
            ended: &caches.ended.among(&recorded) | &status.stopped_pods.iter().cloned().collect(),
            kubelets: BTreeMap::new(),
            order: order(label::ACCEPT_DATA_LOSS),
            switchover: order(label::SWITCHOVER_TO),
            selected: self.selected.clone(),
            master_slices: self.master_slices.clone(),
            rotation: order(label::ROTATE_PASSWORDS),
            status,
            added: stored.added,
        }
    }
}
