//! The StatefulSet and Deployment controllers of the modelled cluster.

use std::{collections::BTreeMap, time::Duration};

use k8s_openapi::{
    api::{
        apps::v1::{Deployment, DeploymentStatus, StatefulSet},
        core::v1::{PersistentVolumeClaimSpec, PodSpec},
    },
    apimachinery::pkg::{apis::meta::v1::ObjectMeta, util::intstr::IntOrString},
};
use serde_json::json;

use super::cluster::{Claim, Cluster, Pod, STORAGE, State};
use crate::{
    api::{label, quantity},
    controller::{
        observe::{ClaimFacts, MainContainer, Phase, PodFacts, VolumeFacts},
        plan::tests::scene::{data_pod, duke_pod},
    },
    render::hash,
};

pub(super) struct ReplicaSet {
    revision: String,
    spec: PodSpec,
    size: usize,
}

pub(super) fn revision(workload: &ObjectMeta) -> String {
    hash::digest(workload.annotations.as_ref().unwrap()[label::TEMPLATE].as_bytes())
}

fn replicas(set: &StatefulSet) -> u16 {
    set.spec.replicas.unwrap().try_into().unwrap()
}

fn claim_spec(set: &StatefulSet) -> Option<&PersistentVolumeClaimSpec> {
    set.spec.volume_claim_templates.as_ref()?[0].spec.as_ref()
}

/// The size of a StatefulSet's PVCs, if it has any.
pub(super) fn claim_size(set: &StatefulSet) -> Option<u64> {
    quantity::bytes(quantity::requested_size(claim_spec(set)?)?)
}

impl Cluster {
    fn create(
        &mut self,
        (is_duke, index): (bool, u16),
        spec: &PodSpec,
        revision: &str,
    ) -> Result<&mut Pod, String> {
        let spec = self.admit(spec, 1, &[])?;
        let facts = if is_duke {
            duke_pod(index.into()).facts
        } else {
            data_pod(index).facts
        };
        let grace_period = spec.termination_grace_period_seconds.unwrap_or(30);
        let facts = PodFacts {
            uid: format!("{}-{}", facts.name, self.time.as_second()),
            grace_period: Duration::from_secs(grace_period.unsigned_abs()),
            ip: None,
            node: None,
            phase: Phase::Pending,
            ready: false,
            revision: revision.to_owned(),
            main: MainContainer::NeverRan,
            created: Some(self.time),
            ..facts
        };
        self.pods.push(Pod {
            facts,
            is_duke,
            index,
            applied: spec.clone(),
            spec,
            state: State::Started,
            has_data: false,
            config: BTreeMap::new(),
        });
        Ok(self.pods.last_mut().unwrap())
    }

    fn create_claim(&mut self, set: &StatefulSet, ordinal: u16) -> Result<Option<String>, String> {
        let Some(size) = claim_size(set) else {
            return Ok(None);
        };
        let name = format!("data-pipeline-tea-{ordinal}");
        if !self.claims.contains_key(&ordinal) {
            self.charge(STORAGE, size, &[])?;
            let class = claim_spec(set).and_then(|it| it.storage_class_name.as_deref());
            let facts = ClaimFacts {
                name: name.clone(),
                uid: format!("{name}-{}", self.time.as_second()),
                inherited: false,
                leaving: false,
                superseded: false,
                volume: VolumeFacts {
                    created: Some(self.time),
                    has_template_name: true,
                    class: Some(class.unwrap_or("standard").to_owned()),
                    request: Some(size),
                    is_blank: true,
                    ..VolumeFacts::default()
                },
            };
            self.claims.entry(ordinal).or_insert(Claim {
                facts,
                node: None,
                has_data: false,
            });
        }
        Ok(Some(name))
    }

    /// Like Kubernetes' controller, it stops at the first error, and then does not remove surplus pods either.
    pub(super) fn run_stateful_set(&mut self, set: &StatefulSet) -> Result<(), String> {
        let pods = &self.pods;
        self.claims.retain(|_, Claim { facts, .. }| {
            let mut scheduled = pods.iter().filter(|it| it.facts.node.is_some());
            !facts.leaving || scheduled.any(|it| it.facts.claim.as_ref() == Some(&facts.name))
        });
        let replicas = replicas(set);
        for ordinal in 0..replicas {
            match self
                .pods
                .iter()
                .find(|it| !it.is_duke && it.index == ordinal)
            {
                Some(pod) if pod.facts.claim.is_none() && claim_size(set).is_some() => {
                    return Err("pod updates may not change volumes".to_owned());
                }
                Some(_) => {}
                None => {
                    let claim = self.create_claim(set, ordinal)?;
                    let spec = set.spec.template.spec.as_ref().unwrap();
                    self.create((false, ordinal), spec, &revision(&set.metadata))?
                        .facts
                        .claim = claim;
                }
            }
        }
        while let Some(pod) = self
            .pods
            .iter()
            .find(|it| !it.is_duke && it.index >= replicas)
        {
            self.remove(&pod.facts.name.clone());
        }
        Ok(())
    }

    fn dukes_of(&self, revision: &str) -> impl Iterator<Item = &Pod> {
        self.pods
            .iter()
            .filter(move |it| it.is_duke && it.facts.revision == revision)
    }

    fn unavailable(&self, set: &ReplicaSet) -> usize {
        let ready = self.dukes_of(&set.revision).filter(|it| it.facts.ready);
        set.size.saturating_sub(ready.count())
    }

    /// A rolling update without surge. The last of `sets` has the current template.
    fn size_replica_sets(&self, deployment: &Deployment, sets: &mut [ReplicaSet]) {
        let replicas = usize::try_from(deployment.spec.replicas.unwrap()).unwrap();
        let total = |sets: &[ReplicaSet]| sets.iter().map(|it| it.size).sum::<usize>();
        while total(sets) > replicas {
            let sized = sets.iter_mut().filter(|it| it.size > 0);
            sized.max_by_key(|it| self.unavailable(it)).unwrap().size -= 1;
        }
        let missing = replicas - total(sets);
        let (new, old) = sets.split_last_mut().unwrap();
        new.size += missing;
        let strategy = deployment.spec.strategy.as_ref().unwrap();
        let Some(IntOrString::Int(allowed)) =
            strategy.rolling_update.as_ref().unwrap().max_unavailable
        else {
            panic!("{strategy:?}");
        };
        let mut budget = usize::try_from(allowed)
            .unwrap()
            .saturating_sub(self.unavailable(new));
        for takes_ready in [false, true] {
            for set in &mut *old {
                let removed = budget.min(if takes_ready {
                    set.size
                } else {
                    self.unavailable(set)
                });
                (set.size, budget) = (set.size - removed, budget - removed);
            }
        }
    }

    pub(super) fn run_deployment(
        &mut self,
        deployment: &Deployment,
        sets: &mut Vec<ReplicaSet>,
    ) -> DeploymentStatus {
        let current = revision(&deployment.metadata);
        if sets.iter().all(|it| it.revision != current) {
            let spec = deployment.spec.template.spec.clone().unwrap();
            sets.push(ReplicaSet {
                revision: current.clone(),
                spec,
                size: 0,
            });
        }
        sets.sort_by_key(|it| it.revision == current);
        self.size_replica_sets(deployment, sets);
        let mut failure = None;
        for set in &*sets {
            while self.dukes_of(&set.revision).count() > set.size {
                let pod = self.dukes_of(&set.revision).min_by_key(|it| it.facts.ready);
                self.remove(&pod.unwrap().facts.name.clone());
            }
            for _ in self.dukes_of(&set.revision).count()..set.size {
                let is_free =
                    |index: &u16| self.pods.iter().all(|it| !it.is_duke || it.index != *index);
                let index = (0..u16::MAX).find(is_free).unwrap();
                failure = self
                    .create((true, index), &set.spec, &set.revision)
                    .err()
                    .or(failure);
            }
        }
        let failure =
            failure.map(|it| json!({ "type": "ReplicaFailure", "status": "True", "message": it }));
        let status = json!({
            "replicas": self.pods.iter().filter(|it| it.is_duke).count(),
            "updatedReplicas": self.dukes_of(&current).count(),
            "conditions": Vec::from_iter(failure),
        });
        serde_json::from_value(status).unwrap()
    }
}
