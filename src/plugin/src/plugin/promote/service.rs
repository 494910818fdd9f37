//! Hands Services of the old deployment to a promoted Pipeline.
//!
//! A recreated Service would get a new IP, which clients see only when their DNS caches expire. The Service is
//! therefore changed in place, with the labels by which the operator adopts it.

use anyhow::{Context as _, anyhow, bail, ensure};
use futures::future::try_join_all;
use k8s_openapi::api::core::v1::Service;
use kube::{ResourceExt as _, api::PostParams};
use serde_json::json;

use super::standby::Group;
use crate::{
    api::{AdditionalService, Pipeline, ServiceTarget, label},
    controller::resolve::{Defaults, resolve},
    plugin::{cluster::Cluster, edit::MANAGER, say},
    render,
};

/// Finds obstacles, including missing permissions, before the source is fenced. Returns which ports the Services lose.
pub(in crate::plugin) async fn check(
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
    let (pipeline, mut losses) = (extended(&group.view(), services), Vec::new());
    for AdditionalService { name, .. } in services {
        let ports = replace(cluster, &pipeline, name, is_sharded, true).await?;
        losses.extend(
            ports
                .iter()
                .map(|port| format!("service/{name} will no longer serve port {port}")),
        );
    }
    Ok(losses)
}

/// Adds the Services to the spec, unless it lists them.
pub(in crate::plugin) async fn list(
    cluster: &Cluster,
    group: &Group,
    services: &[AdditionalService],
) -> anyhow::Result<Group> {
    let view = group.view();
    let additional = extended(&view, services).spec.services.additional;
    if additional == view.spec.services.additional {
        return Ok(group.clone());
    }
    group
        .change(cluster, json!({ "services": { "additional": additional } }))
        .await
}

pub(in crate::plugin) async fn take_over(
    cluster: &Cluster,
    group: &Group,
    services: &[AdditionalService],
) -> anyhow::Result<()> {
    // First, because the operator deletes a Service of its own that the spec does not list.
    let pipeline = list(cluster, group, services).await?.view();
    // All at once, because kube-proxy applies a second change only a second later.
    let replaced = services.iter().map(|it| {
        Box::pin(replace(
            cluster,
            &pipeline,
            &it.name,
            group.is_sharded(),
            false,
        ))
    });
    try_join_all(replaced).await?;
    services
        .iter()
        .try_for_each(|it| say(&format!("Took over service/{}.\n", it.name)))
}

/// Returns the ports that the Service loses.
async fn replace(
    cluster: &Cluster,
    pipeline: &Pipeline,
    name: &str,
    is_sharded: bool,
    dry_run: bool,
) -> anyhow::Result<Vec<i32>> {
    let api = cluster.api::<Service>();
    let context = || format!("taking over service/{name}");
    let old = api.get_opt(name).await.with_context(context)?;
    let old = old.with_context(|| {
        let namespace = &cluster.namespace;
        format!(
            "there is no Service {name} in namespace {namespace}; correct the name in --service"
        )
    })?;
    if old
        .owner_references()
        .iter()
        .any(|owner| Some(&owner.uid) == pipeline.metadata.uid.as_ref())
    {
        return Ok(Vec::new());
    }
    let mut new = rewritten(&old, pipeline).with_context(context)?;
    if is_sharded {
        select_all_shards(&mut new);
    }
    let field_manager = Some(MANAGER.to_owned());
    api.replace(
        name,
        &PostParams {
            dry_run,
            field_manager,
        },
        &new,
    )
    .await
    .with_context(context)?;
    Ok(ports(&old)
        .into_iter()
        .filter(|port| !ports(&new).contains(port))
        .collect())
}

/// The Pipeline as it is once it has taken the Services over.
pub(super) fn extended(pipeline: &Pipeline, services: &[AdditionalService]) -> Pipeline {
    let mut pipeline = pipeline.clone();
    let additional = &mut pipeline.spec.services.additional;
    for service in services {
        // An entry of the spec may have ports.
        additional.retain(|it| it.name != service.name || it.target == service.target);
        if !additional.iter().any(|it| it.name == service.name) {
            additional.push(service.clone());
        }
    }
    pipeline
}

fn rewritten(old: &Service, pipeline: &Pipeline) -> anyhow::Result<Service> {
    let mut spec = old.spec.clone().unwrap_or_default();
    let is_internal = spec.type_.as_deref() == Some("ClusterIP");
    if let Some(owner) = old.owner_references().first() {
        let (kind, name) = (owner.kind.to_lowercase(), &owner.name);
        ensure!(
            !["pipeline", "shardedpipeline"].contains(&kind.as_str()),
            "it belongs to {kind}/{name}"
        );
        ensure!(
            is_internal,
            "it belongs to {kind}/{name}, and is not of type ClusterIP; give applications the new address"
        );
        bail!(
            "it belongs to {kind}/{name}; release it with: kubectl delete {kind} {name} --cascade=orphan"
        );
    }
    ensure!(
        is_internal,
        "it is not of type ClusterIP; change its selector yourself"
    );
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
    let routing = desired.spec.unwrap_or_default();
    (spec.selector, spec.ports) = (routing.selector, routing.ports);
    spec.publish_not_ready_addresses = None;
    let mut new = old.clone();
    (new.metadata.labels, new.spec) = (desired.metadata.labels, Some(spec));
    Ok(new)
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
    fn a_service_that_would_not_work_is_refused() {
        let owner =
            json!([{ "apiVersion": "v1", "kind": "RedisFailover", "name": "shop", "uid": "2" }]);
        for (pointer, value, remedy) in [
            (
                "/metadata/ownerReferences",
                owner,
                "redisfailover shop --cascade=orphan",
            ),
            ("/spec/type", json!("LoadBalancer"), "change its selector"),
            ("/spec/ports/0/port", json!(6379), "check the target"),
        ] {
            let error = taken_over(pointer, value).unwrap_err().to_string();
            assert!(error.contains(remedy), "{error}");
        }
    }
}
