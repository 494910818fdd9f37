//! The modelled cluster's state, admission control, scheduler and kubelets.
//!
//! It has three nodes without labels, node-bound volumes of two classes, and the `PriorityClass` `high`.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Write as _,
};

use jiff::Timestamp;
use k8s_openapi::{
    api::core::v1::{self as core, Container, PodSpec, ResourceQuota},
    apimachinery::pkg::api::resource::Quantity,
};
use serde_json::{Value, json};

use crate::{
    api::{directive, quantity},
    controller::{
        observe::{ClaimFacts, MainContainer, Phase, PodFacts},
        plan::tests::scene::{duke, node},
    },
    kubernetes::{decode::Decode as _, resources::Resources},
    render::server_config::Files,
};

pub(super) const MIB: u64 = 1 << 20;
const NODES: [&str; 3] = ["node-a", "node-b", "node-c"];
const NODE_MEMORY: u64 = 4096 * MIB;
const CLASSES: [&str; 2] = ["standard", "fast"];
/// The `LimitRange`'s maximum and default for a container's memory limit.
const LIMIT_MAX: &str = "2Gi";
const PODS: &str = "pods";
const MEMORY: &str = "requests.memory";
pub(super) const STORAGE: &str = "requests.storage";

/// What a running server or Duke knows.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum State {
    Started,
    /// A replica in sync, or a Duke with election state.
    Synced,
    Master,
}

pub(super) struct Pod {
    pub(super) facts: PodFacts,
    pub(super) is_duke: bool,
    /// The ordinal, or the number from which a Duke has its address.
    pub(super) index: u16,
    /// The spec after admission.
    pub(super) spec: PodSpec,
    /// The spec that the kubelet has applied.
    pub(super) applied: PodSpec,
    pub(super) state: State,
    pub(super) has_data: bool,
    pub(super) config: BTreeMap<String, String>,
}

impl Pod {
    pub(super) fn runs(&self) -> bool {
        self.facts.main == MainContainer::Running
    }
}

pub(super) struct Claim {
    pub(super) facts: ClaimFacts,
    pub(super) node: Option<&'static str>,
    pub(super) has_data: bool,
}

/// How kubelets and the storage driver answer a request to grow something that is in use.
#[derive(Clone, Copy, Default, Eq, PartialEq)]
pub(super) enum Growth {
    #[default]
    Online,
    NeedsRestart,
}

#[derive(Default)]
pub(super) struct Cluster {
    pub(super) growth: Growth,
    pub(super) time: Timestamp,
    pub(super) pods: Vec<Pod>,
    pub(super) claims: BTreeMap<u16, Claim>,
    pub(super) ended: BTreeSet<String>,
    pub(super) has_limit_range: bool,
    /// The bytes that clients have added to the first 20 MiB.
    pub(super) added_data: u64,
    pub(super) evicted_keys: u64,
    /// The hard limit of each resource. Each has a quota of its own.
    quotas: BTreeMap<&'static str, u64>,
    /// The memory requests of a data pod and of a Duke when the quotas were set.
    requests: [u64; 2],
    pub(super) faults: super::faults::Faults,
    pub(super) group: super::group::Group,
    pub(super) one_pod: super::one_pod::Agent,
    pub(super) cordoned: BTreeSet<String>,
    pub(super) load: Option<super::load::Load>,
    pub(super) trace: String,
}

fn request_of(container: &Container) -> u64 {
    let resources = container.resources.as_ref();
    quantity::memory(resources.and_then(|it| it.requests.as_ref())).unwrap_or(0)
}

fn limit_of(container: &Container) -> Option<&Quantity> {
    container.resources.as_ref()?.limits.as_ref()?.get("memory")
}

fn requested(spec: &PodSpec) -> u64 {
    spec.containers.iter().map(request_of).sum()
}

/// Whether a container has a memory limit that the runtime rejects.
pub(super) fn has_tiny_limit(spec: &PodSpec) -> bool {
    let mut limits = spec.containers.iter().filter_map(limit_of);
    limits.any(|it| quantity::milli(&it.0) < Some(i128::from(MIB) * 1000))
}

fn main_container(spec: &PodSpec) -> &Container {
    let mut all = spec.containers.iter();
    all.find(|it| it.name == "pipeline" || it.name == "duke")
        .unwrap()
}

fn has_image(container: &Container) -> bool {
    let image = container.image.as_ref();
    image.is_some_and(|it| it.contains(':') && !it.contains("typo"))
}

impl Cluster {
    pub(super) fn note(&mut self, line: &str) {
        writeln!(self.trace, "{:5} s  {line}", self.time.as_second()).unwrap();
    }

    /// Adds the policies, pods and volumes to the trace.
    pub(super) fn describe(&mut self) {
        let mut text = format!(
            "LimitRange {}, quotas {:?}",
            self.has_limit_range, self.quotas
        );
        for pod in &self.pods {
            let PodFacts {
                name,
                node,
                revision,
                trouble,
                ..
            } = &pod.facts;
            let (size, state) = (requested(&pod.spec) / MIB, pod.state);
            write!(
                text,
                "\n{:11}{name} {revision:.4} {size}Mi {node:?} {state:?} {trouble:?}",
                ""
            )
            .unwrap();
        }
        for Claim { facts, node, .. } in self.claims.values() {
            write!(
                text,
                "\n{:11}{} {:?} {node:?}",
                "", facts.name, facts.volume.class
            )
            .unwrap();
        }
        self.note(&text);
    }

    /// Limits the namespace to its present usage and this much more.
    pub(super) fn set_quotas(&mut self, pods: Option<u64>, memory: Option<u64>) {
        for pod in &self.pods {
            self.requests[usize::from(pod.is_duke)] = requested(&pod.spec);
        }
        for (resource, spare) in [(PODS, pods), (MEMORY, memory), (STORAGE, Some(40 << 30))] {
            if let Some(spare) = spare {
                self.quotas
                    .insert(resource, self.used(resource, &[]) + spare);
            }
        }
    }

    /// Lifts the quotas if the operator could free them only at a risk to the data, so that it just reports them. Either
    /// outdated pods occupy what a missing pod of their own kind needs, or surplus pods that were in sync keep the Dukes out.
    pub(super) fn lift_occupied_quotas(&mut self, spec: &Value, has_surplus_copy: bool) -> bool {
        let is_occupied =
            [(false, "pipeline"), (true, "duke")]
                .into_iter()
                .any(|(is_duke, section)| {
                    let mut pods = self.pods.iter().filter(|it| it.is_duke == is_duke);
                    spec[section]["replicas"].as_u64() > pods.clone().count().try_into().ok()
                        && pods.any(|it| {
                            it.runs() && requested(&it.spec) > self.requests[usize::from(is_duke)]
                        })
                });
        let has_dukes = self.pods.iter().any(|it| it.is_duke && it.facts.ready);
        let is_lifted = is_occupied || (has_surplus_copy && !has_dukes);
        self.quotas.retain(|_, _| !is_lifted);
        is_lifted
    }

    /// The usage without the pods or PVCs of these names.
    fn used(&self, resource: &str, without: &[String]) -> u64 {
        let pods = self
            .pods
            .iter()
            .filter(|it| !without.contains(&it.facts.name));
        let claims = self
            .claims
            .values()
            .filter(|it| !without.contains(&it.facts.name));
        match resource {
            PODS => pods.map(|_| 1).sum(),
            MEMORY => pods.map(|it| requested(&it.spec)).sum(),
            _ => claims.filter_map(|it| it.facts.volume.request).sum(),
        }
    }

    pub(super) fn listed_quotas(&self) -> Vec<ResourceQuota> {
        let quota = |(resource, hard): (&&str, &u64)| {
            let [used, hard] =
                [self.used(resource, &[]), *hard].map(|it| json!({ *resource: it.to_string() }));
            let quota = json!({ "metadata": { "name": resource }, "status": { "used": used, "hard": hard } });
            ResourceQuota::decode_value(&quota).unwrap()
        };
        self.quotas.iter().map(quota).collect()
    }

    pub(super) fn charge(
        &self,
        resource: &str,
        amount: u64,
        without: &[String],
    ) -> Result<(), String> {
        let used = self.used(resource, without);
        match self.quotas.get(resource) {
            Some(hard) if used + amount > *hard => Err(format!(
                "exceeded quota: {resource}, requested: {resource}={amount}, used: {resource}={used}, limited: {resource}={hard}"
            )),
            Some(_) | None => Ok(()),
        }
    }

    /// Admission control without the quotas. Returns the spec with its defaults.
    pub(super) fn validate(&self, spec: &PodSpec) -> Result<PodSpec, String> {
        if self.faults.is_namespace_terminating {
            let cause =
                "unable to create new content in namespace shop because it is being terminated";
            return Err(cause.to_owned());
        }
        if let Some(name) = spec.priority_class_name.as_ref().filter(|it| *it != "high") {
            return Err(format!("no PriorityClass with name {name} was found"));
        }
        let mut spec = spec.clone();
        for container in &mut spec.containers {
            let resources = container.resources.get_or_insert_default();
            let limits = resources.limits.get_or_insert_default();
            let requests = resources.requests.get_or_insert_default();
            let default = self.has_limit_range.then(|| Quantity("64Mi".to_owned()));
            if let Some(request) = limits.get("memory").cloned().or(default) {
                requests.entry("memory".to_owned()).or_insert(request);
            }
            let maximum = Quantity(LIMIT_MAX.to_owned());
            let is_too_large = quantity::memory(Some(limits)) > quantity::bytes(&maximum);
            if self.has_limit_range && is_too_large {
                return Err(format!("maximum memory usage per Container is {LIMIT_MAX}"));
            } else if self.has_limit_range {
                limits.entry("memory".to_owned()).or_insert(maximum);
            }
            let limit = quantity::memory(Some(limits));
            if limit.is_some() && quantity::memory(Some(requests)) > limit {
                return Err("requests must be less than or equal to the memory limit".to_owned());
            }
        }
        Ok(spec)
    }

    /// Admits `count` pods of a spec in place of the pods with these names.
    pub(super) fn admit(
        &self,
        spec: &PodSpec,
        count: u64,
        without: &[String],
    ) -> Result<PodSpec, String> {
        let spec = self.validate(spec)?;
        self.charge(PODS, count, without)?;
        self.charge(MEMORY, count * requested(&spec), without)?;
        Ok(spec)
    }

    pub(super) fn object(&self, name: &str) -> Option<core::Pod> {
        let pod = self.pods.iter().find(|it| it.facts.name == name)?;
        Some(core::Pod {
            spec: Some(pod.spec.clone()),
            ..core::Pod::default()
        })
    }

    pub(super) fn pod(&mut self, name: &str) -> Option<&mut Pod> {
        self.pods.iter_mut().find(|it| it.facts.name == name)
    }

    pub(super) fn remove(&mut self, name: &str) {
        let pod = self.pods.iter().position(|it| it.facts.name == name);
        self.ended
            .extend(pod.map(|it| self.pods.remove(it).facts.uid));
    }

    /// The memory of a node that other pods than this one do not occupy.
    fn room(&self, node: &str, pod: &Pod) -> u64 {
        let others = self
            .neighbours(node)
            .filter(|it| it.facts.uid != pod.facts.uid);
        NODE_MEMORY - others.map(|it| requested(&it.applied)).sum::<u64>()
    }

    pub(super) fn neighbours(&self, node: &str) -> impl Iterator<Item = &Pod> {
        self.pods
            .iter()
            .filter(move |it| it.facts.node.as_deref() == Some(node))
    }

    fn place(&self, pod: &Pod) -> Result<&'static str, String> {
        let claim = self
            .claims
            .get(&pod.index)
            .filter(|_| pod.facts.claim.is_some());
        let class = claim
            .filter(|it| !it.facts.leaving)
            .and_then(|it| it.facts.volume.class.as_deref());
        if pod.facts.claim.is_some() && !class.is_some_and(|it| CLASSES.contains(&it)) {
            return Err("pod has unbound immediate PersistentVolumeClaims".to_owned());
        }
        let is_exclusive = |spec: &PodSpec| {
            let rules = spec
                .affinity
                .as_ref()
                .and_then(|it| it.pod_anti_affinity.as_ref());
            rules.is_some_and(|it| {
                it.required_during_scheduling_ignored_during_execution
                    .is_some()
            })
        };
        let affinity = pod
            .spec
            .affinity
            .as_ref()
            .and_then(|it| it.node_affinity.as_ref());
        let needs_label = pod.spec.node_selector.is_some()
            || affinity.is_some_and(|it| {
                it.required_during_scheduling_ignored_during_execution
                    .is_some()
            });
        let peers =
            |node: &'static str| self.neighbours(node).filter(|it| it.is_duke == pod.is_duke);
        // In the order of the scheduler's filters.
        let refusal = |node: &'static str| {
            let refusals = [
                (self.cordoned.contains(node), "were unschedulable"),
                (needs_label, "didn't match Pod's node affinity/selector"),
                (
                    requested(&pod.spec) > self.room(node, pod),
                    "Insufficient memory",
                ),
                (
                    claim.and_then(|it| it.node).is_some_and(|it| it != node),
                    "had volume node affinity conflict",
                ),
                (
                    peers(node).any(|it| is_exclusive(&it.spec) || is_exclusive(&pod.spec)),
                    "didn't match pod anti-affinity rules",
                ),
            ];
            refusals
                .into_iter()
                .find_map(|(applies, why)| applies.then_some(why))
        };
        let feasible = NODES.into_iter().filter(|node| refusal(node).is_none());
        feasible
            .min_by_key(|node| peers(node).count())
            .ok_or_else(|| {
                let reasons: BTreeSet<&str> = NODES.into_iter().filter_map(refusal).collect();
                Vec::from_iter(reasons).join(", ")
            })
    }

    /// Stops, schedules, starts and resizes pods.
    pub(super) fn run_pods(&mut self, files: Option<&Files>) {
        self.finish_termination();
        for index in 0..self.pods.len() {
            if self.pods[index].facts.node.is_none() {
                self.schedule(index);
            } else if self.pods[index].runs() {
                self.resize(index);
            } else if !self.pods[index].is_backing_off(self.time) {
                self.start(index, files);
            }
        }
    }

    fn schedule(&mut self, index: usize) {
        let placed = self.place(&self.pods[index]);
        let pod = &mut self.pods[index];
        pod.facts.node = placed.as_ref().ok().map(|it| (*it).to_owned());
        pod.facts.trouble = placed
            .as_ref()
            .err()
            .map(|why| format!("it cannot be scheduled: {why}"));
        let claim = self
            .claims
            .get_mut(&pod.index)
            .filter(|_| pod.facts.claim.is_some());
        if let (Ok(node), Some(claim)) = (placed, claim) {
            let volume = &mut claim.facts.volume;
            (claim.node, volume.capacity, volume.is_blank) = (Some(node), volume.request, false);
            volume.awaits_mount_since = None;
        }
    }

    fn start(&mut self, index: usize, files: Option<&Files>) {
        let pod = &mut self.pods[index];
        let (main, facts) = (main_container(&pod.spec), &mut pod.facts);
        let mut mounted = pod
            .spec
            .volumes
            .iter()
            .flatten()
            .filter_map(|it| it.config_map.as_ref());
        if !has_image(main)
            || has_tiny_limit(&pod.spec)
            || mounted.any(|it| !it.name.ends_with("-tea"))
        {
            facts.trouble = Some("its container cannot be created".to_owned());
            return;
        }
        let address = if pod.is_duke {
            duke(pod.index.into())
        } else {
            node(pod.index)
        };
        (facts.phase, facts.ip) = (Phase::Running, Some(address.ip()));
        let text = files
            .filter(|_| !pod.is_duke)
            .map_or("", |it| it.text_of(&facts.name));
        let mut command = main.command.iter().flatten();
        if text.contains("no-such") || !command.any(|it| it == "/duke" || it == "redis-server") {
            (facts.main, facts.restart) = (MainContainer::Stopped, None);
            facts.trouble = Some("its container terminated with exit code 1".to_owned());
            return;
        }
        facts.main = MainContainer::Running;
        let has_sidecars = pod.spec.containers.iter().all(has_image);
        facts.trouble = (!has_sidecars).then(|| "a sidecar's image cannot be pulled".to_owned());
        facts.memory_limit = limit_of(main_container(&pod.applied)).and_then(quantity::bytes);
        facts.image.clone_from(&main.image);
        let lines = text
            .lines()
            .filter_map(|it| directive::parse(it).ok().flatten());
        pod.config = lines.map(|it| (it.name, it.value)).collect();
        self.load_files(index);
    }

    fn resize(&mut self, index: usize) {
        let pod = &self.pods[index];
        if pod.facts.resize.is_none() {
            return;
        }
        let room = self.room(pod.facts.node.as_ref().unwrap(), pod);
        let Pod {
            facts,
            spec,
            applied,
            ..
        } = &mut self.pods[index];
        let resize = facts.resize.as_mut().unwrap();
        let is_refused = self.growth == Growth::NeedsRestart && spec != applied;
        resize.is_infeasible = is_refused || requested(spec) > NODE_MEMORY;
        if !is_refused && requested(spec) <= room && !has_tiny_limit(spec) {
            applied.clone_from(spec);
            (resize.actual, resize.pending_since) = (Resources::requested(spec), None);
            facts.memory_limit = limit_of(main_container(spec)).and_then(quantity::bytes);
        } else {
            resize.pending_since.get_or_insert(self.time);
        }
    }

    /// Whether exactly the pods of a spec exist, and are ready.
    pub(super) fn is_complete(&self, spec: &Value) -> bool {
        let count = |is_duke: bool| self.pods.iter().filter(|it| it.is_duke == is_duke).count();
        spec["pipeline"]["replicas"] == count(false)
            && spec["duke"]["replicas"] == count(true)
            && self.pods.iter().all(|it| it.facts.ready)
    }

    /// Whether a spec needs two pods on different nodes whose volumes are on the same one. No operator could start both.
    pub(super) fn has_volumes_on_one_node(&self, spec: &Value) -> bool {
        let pods = u16::try_from(spec["pipeline"]["replicas"].as_u64().unwrap()).unwrap();
        let nodes: Vec<&str> = self
            .claims
            .range(..pods)
            .filter_map(|(_, it)| it.node)
            .collect();
        spec["hardAntiAffinity"] == true
            && nodes.iter().collect::<BTreeSet<_>>().len() < nodes.len()
    }
}
