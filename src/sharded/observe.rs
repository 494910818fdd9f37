//! Reads a `ShardedPipeline`'s objects from the caches, and queries the servers that a resharding involves.

use std::{collections::BTreeMap, sync::Arc};

use futures::future::join_all;
use jiff::Timestamp;
use k8s_openapi::api::{core::v1::Pod, networking::v1::NetworkPolicy};
use kube::{Client, ResourceExt as _, api::ListParams};

use super::{
    compatibility,
    migration::Shard,
    observation::{Claim, Exposure, Notes, Observation, Policies, Question, Server, SharedChanges},
    plan::{shards, standby},
    shared,
};
use crate::{
    api::{
        Pipeline, PipelineSpec, ShardedPipeline, label,
        mover::{TASK, UNDO_TASK},
        names::Names,
        shard::SHARDS_MAX,
        sharded::{MigrationStep, SLOT_MAP},
    },
    controller::{
        desired_state::{encryption::Known, hostnames},
        observe::{MainContainer, PodFacts},
        plan::input::{maintenance::Request, remedy::in_template},
        resolve::{Defaults, Resolved, resolve},
    },
    kubernetes::{request::Api, store::Caches},
    render::stateful_set::stateful_set,
};

/// Everything but the servers.
pub(super) fn objects(
    parent: &ShardedPipeline,
    caches: &Caches,
    defaults: &Defaults,
    certificates: &mut Known,
) -> Observation {
    let (namespace, name) = (parent.namespace().unwrap_or_default(), parent.name_any());
    let (parent, completion) = super::defaults::effective(parent, caches);
    let mut observed = Observation {
        now: Timestamp::now(),
        parent,
        defaults: completion.defaults,
        maintenance: Request::default(),
        invalid: None,
        warnings: Vec::new(),
        failure: None,
        shards: BTreeMap::new(),
        taken: Vec::new(),
        has_namesake: caches.pipelines.get(&namespace, &name).is_some(),
        undo_pod: None,
        old_pods: BTreeMap::new(),
        claims: BTreeMap::new(),
        shared: SharedChanges::default(),
        pod_labels: BTreeMap::new(),
        policies: Ok(Vec::new()),
        servers: BTreeMap::new(),
        notes: Notes::default(),
    };
    for index in 0..SHARDS_MAX {
        let shard = observed.shard_name(index);
        let pods = caches.pods.of_pipeline(&namespace, &shard);
        if let Some(found) = caches.pipelines.get(&namespace, &shard) {
            match found.0.as_ref().ok().filter(|it| is_shard_of(it, &name)) {
                Some(pipeline) => drop(observed.shards.insert(index, pipeline.clone())),
                None => observed.taken.push(index),
            }
        } else if let Some(pod) = departing_pod(caches, &namespace, &shard, &pods) {
            observed.old_pods.insert(index, pod);
        }
        let claims = claims(&observed.parent.spec.template, caches, &namespace, &shard);
        observed.claims.insert(index, claims);
        if observed.undo_pod.is_none() {
            observed.undo_pod = undo_pod(&pods);
        }
    }
    let class = completion.class;
    observed.maintenance.class = class.request(|template| {
        let mut offered = observed.clone();
        offered.parent.spec.template.clone_from(template);
        resolved(&offered, defaults).map(|(shard, _)| shard)
    });
    let refusal = completion.objection.or_else(|| standby::refusal(&observed));
    let own = || resolved(&observed, defaults).map_err(|it| class.explain(it));
    match refusal.map_or_else(own, Err) {
        Ok((shard, mut whole)) => {
            whole.names = whole.names.with_pod_hosts(pod_hosts(&observed, caches));
            let exposure = Exposure::of(&observed, caches);
            whole.names = whole.names.with_external_hosts(exposure.hosts.clone());
            if let Some(external) = &mut whole.external {
                external.endpoints.extend(exposure.seed.clone());
            }
            whole.external.take_if(|_| !exposure.allows_seed);
            observed.shared = shared::changes(&observed, &whole, caches, certificates);
            observed.shared.exposure = exposure;
            observed.warnings = compatibility::warnings(&shard.data);
            observed.warnings.extend(class.warnings);
            let pods = stateful_set(&shard).spec.template.metadata;
            observed.pod_labels = pods.and_then(|it| it.labels).unwrap_or_default();
        }
        Err(why) => observed.invalid = Some(why),
    }
    observed
}

/// The hostnames for the shared certificate. It gets those of an added shard or replica before the pod exists.
fn pod_hosts(observed: &Observation, caches: &Caches) -> Vec<String> {
    let (meta, template) = (&observed.parent.metadata, &observed.parent.spec.template);
    let is_needed =
        |index: &u16| *index < observed.desired_shards() || observed.shards.contains_key(index);
    let has_tls = template.group_tls().is_some();
    let shards = (0..SHARDS_MAX).filter(|it| has_tls && is_needed(it));
    let names = shards.map(|index| Names::new(&observed.shard_name(index)));
    names
        .flat_map(|names| hostnames::of_pods(&names, meta, template, caches))
        .collect()
}

fn is_shard_of(pipeline: &Pipeline, parent: &str) -> bool {
    let shard = pipeline.spec.shard.as_ref();
    shard.is_some_and(|shard| shard.parent == parent)
}

/// A data pod that Kubernetes is deleting or is about to delete. Pods that `--cascade=orphan` left do not count.
fn departing_pod(
    caches: &Caches,
    namespace: &str,
    shard: &str,
    pods: &[Arc<Pod>],
) -> Option<String> {
    let names = Names::new(shard);
    let is_departing = |pod: &Pod| {
        let set = caches.stateful_sets.get(namespace, &names.data());
        let is_orphaned = pod.owner_references().is_empty()
            || set.is_some_and(|it| it.owner_references().is_empty());
        pod.metadata.deletion_timestamp.is_some() || !is_orphaned
    };
    pods.iter()
        .find(|pod| names.ordinal(&pod.name_any()).is_some() && is_departing(pod))
        .map(|pod| pod.name_any())
}

/// The plugin's pod that is about to change a shard's keys, or is changing them.
fn undo_pod(pods: &[Arc<Pod>]) -> Option<String> {
    let undoing = pods
        .iter()
        .filter(|pod| pod.labels().get(TASK).is_some_and(|it| it == UNDO_TASK));
    // An injected sidecar can keep the pod running.
    let active = undoing
        .filter_map(|pod| PodFacts::of(pod))
        .find(|it| !it.is_over() && !it.terminating && it.main != MainContainer::Stopped);
    active.map(|it| it.name)
}

/// The PVCs that the pods of `shard` would mount.
fn claims(template: &PipelineSpec, caches: &Caches, namespace: &str, shard: &str) -> Vec<Claim> {
    let Some(volume) = template.pipeline.volume_name() else {
        return Vec::new();
    };
    let prefix = format!("{volume}-");
    let names = Names::new(shard);
    let found = caches.claims.of_pipeline(namespace, shard);
    let claims = found.iter().map(|claim| Claim {
        name: claim.name_any(),
        uid: claim.uid().unwrap_or_default(),
        record: claim.annotations().get(SLOT_MAP).cloned(),
        is_deleted: claim.metadata.deletion_timestamp.is_some(),
        is_dependent: claim
            .owner_references()
            .iter()
            .any(|it| it.kind == "StatefulSet"),
    });
    let is_mounted = |claim: &Claim| {
        let pod = claim.name.strip_prefix(&prefix);
        pod.is_some_and(|pod| names.ordinal(pod).is_some())
    };
    claims.filter(is_mounted).collect()
}

/// Resolves the template as a shard, and then under the parent's name for the shared objects.
fn resolved(observed: &Observation, defaults: &Defaults) -> Result<(Resolved, Resolved), String> {
    let mut whole = Pipeline::new("", observed.parent.spec.template.clone());
    whole.metadata = observed.parent.metadata.clone();
    whole.spec.pipeline.image = Some(shards::image(observed));
    let mut services = whole.spec.services.additional.iter();
    if let Some(service) = services.find(|it| it.discovery_port.is_some()) {
        return Err(format!(
            "spec.template.services.additional[{}]: Sentinel clients cannot use shards; remove discoveryPort",
            service.name
        ));
    }
    // Admission cannot check this, because it does not know the recorded defaults.
    let (wanted, mut live) = (whole.spec.group_tls().is_some(), observed.shards.values());
    if live.any(|it| it.spec.tls.is_some() != wanted) {
        return Err(format!(
            "spec.template.internalTls: cannot be changed, because all shards share one cluster bus; set it to {}, \
             or restore a backup into a new ShardedPipeline",
            !wanted
        ));
    }
    let check = |pipeline: &Pipeline| {
        resolve(pipeline, defaults).map_err(|invalid| {
            let problems = invalid.problems.iter().map(|problem| {
                let field = problem.field.replacen("spec.", "spec.template.", 1);
                format!("{field}: {}", in_template(&problem.message))
            });
            problems.collect::<Vec<_>>().join("; ")
        })
    };
    Ok((check(&shards::sample(observed))?, check(&whole)?))
}

/// Lists the policies that the caches omit.
pub(super) async fn policies(client: &Client, namespace: &str) -> Policies {
    let foreign = format!("{}!={}", label::MANAGED_BY, label::MANAGER);
    let api = Api::<NetworkPolicy>::namespaced(client.clone(), namespace);
    let listed = api.list(&ListParams::default().labels(&foreign)).await;
    listed.map(|it| it.items).map_err(|error| error.to_string())
}

/// The shards of a step by the node IDs of their servers.
fn identities(observed: &Observation, step: &MigrationStep) -> BTreeMap<String, u16> {
    let mut all = BTreeMap::new();
    for index in [step.source, step.target] {
        let status = observed
            .shards
            .get(&index)
            .and_then(|it| it.status.as_ref()?.shard.as_ref());
        let known = status.iter().flat_map(|status| &status.identities);
        all.extend(known.map(|identity| (identity.id.clone(), index)));
    }
    all
}

/// Sends the queries to the servers. A server that does not answer is left out.
pub(super) async fn servers(
    observed: &Observation,
    questions: &[Question],
    caches: &Caches,
) -> BTreeMap<u16, Vec<Server>> {
    let answers = questions.iter().map(|question| async move {
        let (Question::Migration(index, _) | Question::Load(index, _)) = question;
        let shard = Shard::of(observed.shards.get(index)?, caches)?;
        let servers = match question {
            Question::Migration(_, step) => {
                shard
                    .servers(&step.slots, &identities(observed, step))
                    .await
            }
            Question::Load(_, slots) => shard.loaded_master(slots).await.into_iter().collect(),
        };
        Some((*index, servers))
    });
    join_all(answers).await.into_iter().flatten().collect()
}

#[cfg(test)]
mod tests {
    use hyper::{Request, Response};
    use kube::client::Body;
    use serde_json::json;

    use super::*;
    use crate::{certificate, kubernetes::decode::Decode as _, render::tls::Bundle};

    #[tokio::test]
    async fn internal_tls_must_stay_as_the_shards_have_it() {
        let (service, _handle) = tower_test::mock::pair::<Request<Body>, Response<Body>>();
        let caches = Caches::of(Client::new(service, "tea"), |_| b"[]".to_vec());
        for (wanted, tls) in [(true, false), (false, true), (true, true), (false, false)] {
            let metadata = json!({ "name": "shop", "namespace": "tea", "uid": "7a1e" });
            let spec = json!({ "template": { "internalTls": wanted } });
            let parent = json!({ "metadata": metadata, "spec": spec });
            let parent = ShardedPipeline::decode_value(&parent).unwrap();
            let defaults = Defaults::default();
            let mut observed = objects(&parent, &caches, &defaults, &mut Known::default());
            let mut shard = shards::sample(&observed);
            shard.spec.tls = tls.then(Default::default);
            observed.shards.insert(0, shard);
            let refusal = resolved(&observed, &defaults).err();
            let remedy = format!("set it to {tls}");
            let has_remedy = refusal.map(|it| it.contains(&remedy));
            assert_eq!(has_remedy, (wanted != tls).then_some(true));
        }
    }

    #[tokio::test]
    async fn hostnames_resolve_to_the_seed_once_their_service_is_the_clusters() {
        let (service, _handle) = tower_test::mock::pair::<Request<Body>, Response<Body>>();
        let caches = Caches::of(Client::new(service, "tea"), |_| b"[]".to_vec());
        let parent = json!({
            "apiVersion": "kubernetes.lol/v1",
            "kind": "ShardedPipeline",
            "metadata": { "name": "shop", "namespace": "tea", "uid": "7a1e" },
            "spec": { "shards": 2, "template": { "services": { "additional": [
                { "name": "old", "target": "Master", "hostnames": ["old-0"] },
            ] } } },
        });
        let mut parent = ShardedPipeline::decode_value(&parent).unwrap();
        let observed =
            |parent: &_| objects(parent, &caches, &Defaults::default(), &mut Known::default());
        let slice = || {
            let mut all = observed(&parent).shared.create.into_iter();
            all.find(|it| it.id().name == "pipeline-shop.old")
        };
        for (name, ip) in [("pipeline-shop", "10.96.0.7"), ("old", "None")] {
            assert!(slice().is_none());
            let labels = json!({ (label::SHARDED_PIPELINE): "shop" });
            let service = json!({
                "metadata": { "name": name, "namespace": "tea", "uid": "1", "resourceVersion": "1", "labels": labels },
                "spec": { "clusterIP": ip },
            });
            let service = k8s_openapi::api::core::v1::Service::decode_value(&service).unwrap();
            caches.services.remember_created(service);
        }
        let endpoint = &slice().unwrap().to_value().unwrap()["endpoints"][0];
        assert_eq!(endpoint["addresses"], json!(["10.96.0.7"]));
        parent.spec.template.services.additional[0].discovery_port = Some(26379);
        let refusal = resolved(&observed(&parent), &Defaults::default()).err();
        assert!(refusal.unwrap().contains("remove discoveryPort"));
    }

    #[tokio::test]
    async fn the_seed_follows_the_shards_services_and_the_certificate_covers_all() {
        let networking = json!({ "external": {} });
        let template = json!({ "auth": {}, "tls": {}, "networking": networking });
        let parent = json!({
            "apiVersion": "kubernetes.lol/v1",
            "kind": "ShardedPipeline",
            "metadata": { "name": "shop", "namespace": "tea", "uid": "7a1e" },
            "spec": { "shards": 2, "template": template },
        });
        let parent = ShardedPipeline::decode_value(&parent).unwrap();
        let (service, _handle) = tower_test::mock::pair::<Request<Body>, Response<Body>>();
        let caches = Caches::of(Client::new(service, "tea"), |_| b"[]".to_vec());
        let created = || {
            let observed = objects(
                &parent,
                &caches,
                &Defaults::default(),
                &mut Known::default(),
            );
            observed.shared.create
        };
        let seed = || {
            let mut all = created().into_iter();
            let found = all.find(|it| it.id().name == "external-master-shop")?;
            Some(found.to_value().unwrap()["spec"].clone())
        };
        for index in 0..2 {
            let shard = json!({
                "apiVersion": "kubernetes.lol/v1",
                "kind": "Pipeline",
                "metadata": { "name": format!("shop-s{index}"), "namespace": "tea", "uid": "1", "resourceVersion": "1" },
                "spec": { "tls": {}, "shard": { "parent": "shop", "index": index, "slots": "", "version": 1 } },
            });
            let shard = kube::core::DeserializeGuard(Ok(Pipeline::decode_value(&shard).unwrap()));
            caches.pipelines.remember_created(shard);
        }
        let hosts = ["192.0.2.1", "lb.example.com"].map(str::to_owned);
        for (index, host) in hosts.iter().enumerate() {
            assert_eq!(seed(), None, "shard {index} may have no password");
            let labels = json!({
                (label::EXTERNAL): "Pod", (label::SHARDED_PIPELINE): "shop", (label::PIPELINE): format!("shop-s{index}"),
            });
            let name = format!("external-pod-shop-s{index}-0");
            let service = json!({
                "metadata": { "name": name, "namespace": "tea", "uid": "1", "resourceVersion": "1", "labels": labels },
                "status": { "loadBalancer": { "ingress": [{ "hostname": host }] } },
            });
            let service = k8s_openapi::api::core::v1::Service::decode_value(&service).unwrap();
            caches.services.remember_created(service);
        }
        let selector = &seed().unwrap()["selector"];
        assert_eq!(selector[label::SHARDED_PIPELINE], "shop");
        assert_eq!(selector[label::ROLE], "master");
        let bundle = created().iter().find_map(|it| Bundle::read(it.downcast()?));
        let lacking = certificate::missing_names(&bundle.unwrap().certificate, &hosts);
        assert_eq!(lacking, [""; 0]);
    }

    #[tokio::test]
    async fn a_removed_shard_is_awaited_unless_its_pods_were_orphaned() {
        let object = |name: &str, owner: Option<&str>, deleted: Option<&str>| {
            let owner = owner.map(|kind| {
                json!({ "apiVersion": "v1", "kind": kind, "name": "old", "uid": "0", "controller": true })
            });
            json!({ "metadata": {
                "name": name, "namespace": "tea", "uid": "1", "resourceVersion": "1",
                "labels": { (label::PIPELINE): "shop-s1" },
                "ownerReferences": Vec::from_iter(owner), "deletionTimestamp": deleted,
            } })
        };
        let set = |owner| vec![object("pipeline-shop-s1", owner, None)];
        let (owner, deleted) = (Some("StatefulSet"), Some("2027-01-01T00:00:00Z"));
        for (case, sets, owner, deleted, is_awaited) in [
            ("Pipeline gone", set(Some("Pipeline")), owner, None, true),
            ("StatefulSet gone", vec![], owner, None, true),
            ("terminating", vec![], None, deleted, true),
            ("StatefulSet orphaned", set(None), owner, None, false),
            ("pod orphaned", vec![], None, None, false),
        ] {
            let pod = object("pipeline-shop-s1-0", owner, deleted);
            let (service, _handle) = tower_test::mock::pair::<Request<Body>, Response<Body>>();
            let caches = Caches::of(Client::new(service, "tea"), |resource| {
                let items = match resource {
                    "pods" => json!([pod]),
                    "statefulsets" => json!(sets),
                    _ => json!([]),
                };
                items.to_string().into_bytes()
            });
            let pods = caches.pods.of_pipeline("tea", "shop-s1");
            let found = departing_pod(&caches, "tea", "shop-s1", &pods);
            assert_eq!(found.is_some(), is_awaited, "{case}");
        }
    }

    #[tokio::test]
    async fn the_shared_certificate_covers_every_pod_before_its_shard_exists() {
        let (service, _handle) = tower_test::mock::pair::<Request<Body>, Response<Body>>();
        let caches = Caches::of(Client::new(service, "tea"), |_| b"[]".to_vec());
        let mut known = Known::default();
        let hosts = ["s0-0", "s1-1", "s1-2", "s2-0"].map(|it| format!("pod-shop-{it}.tea.svc"));
        for (shards, replicas, missing) in [(2, 2, 2), (2, 3, 1), (3, 3, 0)] {
            let parent = json!({
                "apiVersion": "kubernetes.lol/v1",
                "kind": "ShardedPipeline",
                "metadata": { "name": "shop", "namespace": "tea", "uid": "7a1e" },
                "spec": { "shards": shards, "template": {
                    "tls": {}, "discovery": { "announce": "Hostname" }, "pipeline": { "replicas": replicas },
                } },
            });
            let parent = ShardedPipeline::decode_value(&parent).unwrap();
            let observed = objects(&parent, &caches, &Defaults::default(), &mut known);
            let mut created = observed.shared.create.iter();
            let bundle = created.find_map(|it| Bundle::read(it.downcast()?)).unwrap();
            let lacking = certificate::missing_names(&bundle.certificate, &hosts);
            assert_eq!(lacking, hosts[hosts.len() - missing..]);
        }
    }
}
