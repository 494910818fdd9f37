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
        Pipeline,
        label::{self, Component},
        names::Names,
    },
    kubernetes::{
        kind::{Kind, Object, ObjectId},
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
    old_pods: Vec<(u16, PodFacts)>,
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
        let mut dukes: Box<[PodFacts]> = dukes.filter(|it| !it.is_over()).collect();
        let [live, lost]: [BTreeMap<ObjectId, Object>; 2] =
            [Ownership::Ours, Ownership::Lost].map(objects);
        let mut all = live.keys().chain(lost.keys());
        let are_old = has_owned_pods && !all.any(|id| id.kind == Kind::StatefulSet);
        let old_pods = if are_old { data.to_vec() } else { Vec::new() };
        let status = pipeline.status.as_ref();
        if are_old && status.is_none_or(|it| it.master.is_none() && it.last_master.is_none()) {
            // A recreated Pipeline must ignore these pods, or it would record its predecessor's master and data as its own.
            (data, dukes) = Default::default();
        }
        let master_slices = master_slices(caches, namespace, &names);
        Self {
            live,
            lost,
            data,
            old_pods,
            dukes,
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

    /// Replaces the outline in an observation with the complete objects.
    pub(crate) fn complete(&self, observed: &mut Observation) {
        observed.live.clone_from(&self.live);
        observed.master_slices.clone_from(&self.master_slices);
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
        let status = pipeline.status.clone().unwrap_or_default().migrated();
        let order = |annotation: &str| pipeline.annotations().get(annotation).cloned();
        let recorded = status.data_nodes.iter().map(|server| server.uid.as_str());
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
            old_pods: self.old_pods.clone(),
            gates: BTreeMap::new(),
            runs: BTreeMap::new(),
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
        }
    }
}
