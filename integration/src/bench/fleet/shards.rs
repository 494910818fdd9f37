//! A fleet whose groups are the shards of one cluster. The operator creates their Pipelines.

use anyhow::{Result, ensure};
use k8s_openapi::api::{apps::v1::StatefulSet, core::v1::Secret};
use kube::{Api, Client, api::ListParams};
use pipeline_model::api::{Pipeline, shard};
use serde_json::json;

use super::{
    TIMEOUT,
    operator::Operator,
    requests::{self, CREATE, NAMESPACE},
    servers::Servers,
    workloads,
};
use crate::{scene::patiently, servers::REDIS_8_8};

const NAME: &str = "fleet";

/// Stops `operator` before it starts the pods, so that it never sees a partial group.
pub(super) async fn create(
    client: &Client,
    servers: &Servers,
    operator: Operator,
    size: u16,
) -> Result<()> {
    let manifest = json!({
        "apiVersion": "kubernetes.lol/v1", "kind": "ShardedPipeline", "metadata": crate::scene::without_defaults(NAME),
        // The modelled Dukes cannot switch over.
        "spec": { "shards": size, "spreadMasters": false, "template": { "pipeline": { "image": REDIS_8_8.image } } },
    });
    let path = format!("/apis/kubernetes.lol/v1/namespaces/{NAMESPACE}/shardedpipeline");
    requests::write(client, CREATE, &path, &manifest).await?;
    let sets = Api::<StatefulSet>::namespaced(client.clone(), NAMESPACE);
    patiently("every shard has its StatefulSet", TIMEOUT, async || {
        let count = sets
            .list_metadata(&ListParams::default())
            .await?
            .items
            .len();
        ensure!(
            count == usize::from(size),
            "{count} exist; {}",
            operator.last_log_lines()
        );
        Ok(())
    })
    .await?;
    operator.stop(servers).await?;
    let pipelines = Api::<Pipeline>::namespaced(client.clone(), NAMESPACE);
    let secrets = Api::<Secret>::namespaced(client.clone(), NAMESPACE);
    for index in 0..size {
        let name = shard::name(NAME, index);
        let pipeline = pipelines.get(&name).await?;
        let users = secrets.get(&format!("pipeline-{name}-users")).await?;
        Box::pin(workloads::start_group(
            client,
            servers,
            index,
            &pipeline,
            Some(&users),
        ))
        .await?;
    }
    Ok(())
}
