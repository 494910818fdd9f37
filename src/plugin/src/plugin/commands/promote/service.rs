//! Hands Services of the old deployment to a promoted Pipeline.
//!
//! A recreated Service would get a new IP, which clients see only when their DNS caches expire. The Service is
//! therefore changed in place, with the labels by which the operator adopts it.

use anyhow::{Context as _, anyhow, bail, ensure};
use futures::future::try_join_all;
use k8s_openapi::api::core::v1::Service;
use kube::{ResourceExt as _, api::PostParams};
use serde_json::json;

use crate::{
    api::{AdditionalService, Pipeline, ServiceTarget, label},
    controller::resolve::{Defaults, resolve},
    plugin::{
        cluster::{Cluster, edit::MANAGER, group::Group},
        output::say,
    },
    render,
};

/// Finds obstacles, including missing permissions, before the source is fenced. Returns which ports the Services lose.
pub(crate) async fn check(
    cluster: &Cluster,
    group: &Group,
    services: &[AdditionalService],
) -> anyhow::Result<Vec<String>> {
    let is_sharded = group.is_sharded();
    ensure!(
        !is_sharded
            || services
                .iter()
                .all(|it| it.target != ServiceTarget::Discovery),
        "Sentinel clients cannot use shards; give applications a cluster client, and use the target Master"
    );
    let mut losses = Vec::new();
    for (old, new) in changes(cluster, group, services).await? {
        write(cluster, &new, true).await?;
        let (name, kept) = (old.name_any(), ports(&new));
        let lost = ports(&old).into_iter().filter(|it| !kept.contains(it));
        losses.extend(lost.map(|port| format!("service/{name} will no longer serve port {port}")));
    }
    Ok(losses)
}

/// Adds the Services to the spec, unless it lists them.
pub(crate) async fn list(
    cluster: &Cluster,
    group: &Group,
    services: &[AdditionalService],
) -> anyhow::Result<Group> {
    let additional = listing(group, services).spec.services.additional;
    if additional == group.view().spec.services.additional {
        return Ok(group.clone());
    }
    group
        .change(cluster, json!({ "services": { "additional": additional } }))
        .await
}

pub(crate) async fn take_over(
    cluster: &Cluster,
    group: &Group,
    services: &[AdditionalService],
) -> anyhow::Result<()> {
    // First, because the operator deletes a Service of its own that the spec does not list.
    let group = list(cluster, group, services).await?;
    let replacements = replacements(cluster, &group, services).await?;
    // All at once, because kube-proxy applies a second change only a second later.
    try_join_all(
        replacements
            .iter()
            .map(|it| Box::pin(write(cluster, it, false))),
    )
    .await?;
    services
        .iter()
        .try_for_each(|it| say(&format!("Took over service/{}.\n", it.name)))
}

/// The live Services as they must be written to belong to the group, with their versions. Those that it owns are omitted.
pub(crate) async fn replacements(
    cluster: &Cluster,
    group: &Group,
    entries: &[AdditionalService],
) -> anyhow::Result<Vec<Service>> {
    let changes = changes(cluster, group, entries).await?;
    Ok(changes.into_iter().map(|(_, new)| new).collect())
}

/// Each Service that the group does not own yet, as it is and as it will be.
async fn changes(
    cluster: &Cluster,
    group: &Group,
    entries: &[AdditionalService],
) -> anyhow::Result<Vec<(Service, Service)>> {
    let (api, pipeline) = (&cluster.api::<Service>(), listing(group, entries));
    let reads = entries.iter().map(|AdditionalService { name, .. }| async move {
        let found = api.get_opt(name).await;
        let found = found.with_context(|| format!("reading service/{name}"))?;
        found.with_context(|| {
            let namespace = &cluster.namespace;
            format!("there is no Service {name} in namespace {namespace}; correct the name in --service")
        })
    });
    let mut live = Box::pin(try_join_all(reads)).await?;
    live.retain(|service| {
        let mut owners = service.owner_references().iter();
        !owners.any(|it| Some(&it.uid) == pipeline.metadata.uid.as_ref())
    });
    let changes = live.into_iter().map(|old| {
        let new = rewritten(&old, &pipeline);
        let mut new = new.with_context(|| format!("taking over service/{}", old.name_any()))?;
        if group.is_sharded() {
            select_all_shards(&mut new);
        }
        Ok((old, new))
    });
    changes.collect()
}

async fn write(cluster: &Cluster, service: &Service, dry_run: bool) -> anyhow::Result<()> {
    let (api, name) = (cluster.api::<Service>(), service.name_any());
    let parameters = PostParams {
        dry_run,
        field_manager: Some(MANAGER.to_owned()),
    };
    let written = api.replace(&name, &parameters, service).await;
    written
        .map(drop)
        .with_context(|| format!("taking over service/{name}"))
}

/// The group's view with these entries. Shards have no port for Sentinel clients.
fn listing(group: &Group, entries: &[AdditionalService]) -> Pipeline {
    let mut pipeline = extended(&group.view(), entries);
    for entry in &mut pipeline.spec.services.additional {
        entry.discovery_port.take_if(|_| group.is_sharded());
    }
    pipeline
}

/// The Pipeline as it is once it has taken the Services over.
pub(super) fn extended(pipeline: &Pipeline, services: &[AdditionalService]) -> Pipeline {
    let mut pipeline = pipeline.clone();
    let additional = &mut pipeline.spec.services.additional;
    for service in services {
        // A name and a target alone do not replace the details that the spec has.
        let is_bare = *service == AdditionalService::new(service.name.clone(), service.target);
        match additional.iter_mut().find(|it| it.name == service.name) {
            Some(listed) if is_bare && listed.target == service.target => {}
            Some(listed) => listed.clone_from(service),
            None => additional.push(service.clone()),
        }
    }
    pipeline
}

fn rewritten(old: &Service, pipeline: &Pipeline) -> anyhow::Result<Service> {
    let mut spec = old.spec.clone().unwrap_or_default();
    if let Some(owner) = old.owner_references().first() {
        let (kind, name) = (owner.kind.to_lowercase(), &owner.name);
        ensure!(
            !["pipeline", "shardedpipeline"].contains(&kind.as_str()),
            "it belongs to {kind}/{name}"
        );
        bail!(
            "it belongs to {kind}/{name}; release it with: kubectl delete {kind} {name} --cascade=orphan"
        );
    }
    let mut entries = pipeline.spec.services.additional.iter();
    let entry = entries.find(|it| Some(&it.name) == old.metadata.name.as_ref());
    check_kind(old, entry.context("it is not in spec.services.additional")?)?;
    let resolved = resolve(pipeline, &Defaults::default()).map_err(|invalid| {
        let problems = invalid
            .problems
            .iter()
            .map(|it| format!("{}: {}", it.field, it.message));
        anyhow!(problems.collect::<Vec<_>>().join("; "))
    })?;
    let desired =
        render::service::additional(&resolved).find(|it| it.metadata.name == old.metadata.name);
    let desired = desired.context("it is not in spec.services.additional")?;
    let (before, after) = (ports(old), ports(&desired));
    ensure!(
        before.iter().any(|port| after.contains(port)),
        "its clients use ports {before:?}, but the target serves {after:?}; check the target"
    );
    let mut routing = desired.spec.unwrap_or_default();
    for port in routing.ports.iter_mut().flatten() {
        let same = spec.ports.iter().flatten().find(|it| it.port == port.port);
        port.node_port = same.and_then(|it| it.node_port);
    }
    (spec.selector, spec.ports) = (routing.selector, routing.ports);
    spec.publish_not_ready_addresses = None;
    let mut new = old.clone();
    (new.metadata.labels, new.spec) = (desired.metadata.labels, Some(spec));
    Ok(new)
}

/// Whether the entry describes a Service of this type, which the operator would otherwise change or fail to write.
fn check_kind(old: &Service, entry: &AdditionalService) -> anyhow::Result<()> {
    let kind = old.spec.as_ref().and_then(|it| it.type_.as_deref());
    let kind = kind.unwrap_or("ClusterIP");
    ensure!(
        kind != "ExternalName",
        "it is of type {kind}; point it at the group yourself"
    );
    ensure!(
        kind == "ClusterIP" || entry.keep_type,
        "it is of type {kind}; to expose the group through it, list it in services.additional with keepType: true"
    );
    let (is_headless, has_hostnames) = (
        render::service::is_headless(old),
        !entry.hostnames.is_empty(),
    );
    ensure!(
        is_headless || !has_hostnames,
        "it has a cluster IP; remove its hostnames"
    );
    ensure!(
        !is_headless || has_hostnames || entry.discovery_port.is_none(),
        "it is headless, so its discoveryPort needs hostnames; list the names of its pods"
    );
    Ok(())
}

/// Gives a Pipeline's Service to the `ShardedPipeline` of the same name.
fn select_all_shards(service: &mut Service) {
    let selector = service.spec.as_mut().and_then(|it| it.selector.as_mut());
    for labels in service.metadata.labels.iter_mut().chain(selector) {
        if let Some(name) = labels.remove(label::PIPELINE) {
            labels.insert(label::SHARDED_PIPELINE.to_owned(), name);
        }
    }
}

fn ports(service: &Service) -> Vec<i32> {
    let ports = service
        .spec
        .iter()
        .flat_map(|spec| spec.ports.iter().flatten());
    ports.map(|port| port.port).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::Value;

    use super::*;
    use crate::{
        api::PipelineSpec,
        kubernetes::ownership::{Owner, Ownership},
    };

    fn taken_over(pointer: &str, value: Value) -> anyhow::Result<Service> {
        let mut old = json!({
            "metadata": { "name": "rfs-shop", "labels": { "app": "old" }, "ownerReferences": [] },
            "spec": { "type": "ClusterIP", "clusterIP": "", "selector": { "app": "old" }, "ports": [{ "port": 26379 }] },
        });
        *old.pointer_mut(pointer).context("no such field")? = value;
        let service = AdditionalService::new("rfs-shop".to_owned(), ServiceTarget::Discovery);
        let pipeline = Pipeline::new("shop", PipelineSpec::default());
        rewritten(
            &serde_json::from_value(old)?,
            &extended(&pipeline, &[service.clone(), service]),
        )
    }

    #[test]
    fn a_service_keeps_its_ip_and_can_be_adopted() {
        let service = taken_over("/spec/clusterIP", json!("10.0.0.9")).unwrap();
        let owner = Owner {
            pipeline: "shop",
            uid: "1",
        };
        assert_eq!(owner.ownership(&service.metadata), Ownership::Lost);
        let spec = service.spec.unwrap();
        assert_eq!(spec.cluster_ip.as_deref(), Some("10.0.0.9"));
        assert_eq!(
            spec.selector,
            Some(label::role_selector(
                "shop",
                label::Component::Duke,
                label::ROLE_DUKE
            ))
        );
    }

    #[test]
    fn a_load_balancer_keeps_its_node_ports_and_annotations() {
        let old = json!({
            "metadata": { "name": "old", "annotations": { "example.com/internal": "true" } },
            "spec": { "type": "LoadBalancer", "selector": { "app": "old" }, "ports": [
                { "name": "a", "port": 26379, "nodePort": 30002 }, { "name": "b", "port": 6379, "nodePort": 30001 },
            ] },
        });
        let old: Service = serde_json::from_value(old).unwrap();
        let bare = AdditionalService::new("old".to_owned(), ServiceTarget::Master);
        let entry = AdditionalService {
            discovery_port: Some(26379),
            keep_type: true,
            ..bare.clone()
        };
        let pipeline = Pipeline::new("shop", PipelineSpec::default());
        let new = rewritten(&old, &extended(&pipeline, &[bare.clone(), entry, bare])).unwrap();
        assert_eq!(new.annotations(), old.annotations());
        let spec = new.spec.unwrap();
        assert_eq!(spec.type_.as_deref(), Some("LoadBalancer"));
        let ports = spec
            .ports
            .iter()
            .flatten()
            .map(|it| (it.port, it.node_port));
        assert!(ports.eq([(6379, Some(30001)), (26379, Some(30002))]));
    }

    #[test]
    fn a_service_that_would_not_work_is_refused() {
        let owner =
            json!([{ "apiVersion": "v1", "kind": "RedisFailover", "name": "shop", "uid": "2" }]);
        for (pointer, value, remedy) in [
            (
                "/metadata/ownerReferences",
                owner,
                "redisfailover shop --cascade=orphan",
            ),
            ("/spec/type", json!("LoadBalancer"), "keepType: true"),
            ("/spec/ports/0/port", json!(6379), "check the target"),
        ] {
            let error = taken_over(pointer, value).unwrap_err().to_string();
            assert!(error.contains(remedy), "{error}");
        }
    }
}
