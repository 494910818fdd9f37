//! What `memory` and `top` share: the Pipelines to inspect, and a temporary pod for each.

use anyhow::{Context as _, bail, ensure};
use kube::ResourceExt as _;
use pipeline_mover_api::{Service, session::Live, usage::Servers};

use super::backup::catalogue::operator_images;
use crate::{
    api::{Pipeline, follow, mover::Task},
    plugin::{
        cluster::{
            Cluster,
            group::Group,
            session::{
                UnknownRequest,
                pod::{self, Worker},
            },
        },
        output::progress::note,
    },
};

/// The Pipeline itself, or its shards. Never empty.
pub(super) async fn pipelines(cluster: &Cluster, group: &Group) -> anyhow::Result<Vec<Pipeline>> {
    let (name, all) = (group.name(), group.pipelines(cluster).await?);
    ensure!(
        !all.is_empty(),
        "{name} has no shards yet; run: kubectl pipeline explain {name}"
    );
    Ok(all)
}

/// The name under which a Pipeline's results are shown, if the user has named its parent.
pub(super) fn shard(group: &Group, pipeline: &Pipeline) -> Option<String> {
    group.is_sharded().then(|| pipeline.name_any())
}

pub(super) fn has_replicas(pipeline: &Pipeline) -> bool {
    pipeline.spec.pipeline.replicas > 1
}

pub(super) fn servers(pipeline: &Pipeline, live: Live) -> Servers {
    Servers {
        replicas: has_replicas(pipeline).then(|| Service {
            host: pipeline.names().replicas_service(),
            ..live.master
        }),
        master: live.master,
        group: live.group,
    }
}

/// A pod that reaches the running servers.
pub(super) async fn worker(
    cluster: &Cluster,
    pipeline: &Pipeline,
    image: Option<&str>,
    task: &str,
) -> anyhow::Result<Worker> {
    let name = pipeline.name_any();
    let mut pods = cluster.pods(&name).await?.into_iter();
    let data = pods.find(|it| pipeline.names().ordinal(&it.name_any()).is_some());
    let data = data.with_context(|| {
        format!("{name} has no data pod; for the cause, run: kubectl pipeline explain {name}")
    })?;
    let mut worker = pod::inspector(pipeline, &data, image, task)?;
    // A standby has no master, so only the Service of its replicas has endpoints.
    let following = pipeline
        .status
        .as_ref()
        .and_then(|it| follow::under_way(it));
    if matches!(following, Some((Task::Link, _))) {
        worker.live.master.host = pipeline.names().replicas_service();
    }
    Ok(worker)
}

/// Runs `work` with the `named` image, or with that of the data pods.
///
/// An operator upgrade restarts no data pod, so their image may not know the request. `work` then gets the operator's.
pub(super) async fn with_current_image<T>(
    cluster: &Cluster,
    named: Option<&str>,
    work: impl AsyncFn(Option<&str>) -> anyhow::Result<T>,
) -> anyhow::Result<T> {
    match Box::pin(work(named)).await {
        Err(error) if named.is_none() && error.is::<UnknownRequest>() => {}
        result => return result,
    }
    let cause = "the data pods' operator image is older than this command";
    let images = operator_images(cluster).await.context(cause)?;
    // Any namespace can have a Deployment with the operator's label, so all must agree.
    let (Some(image), 1) = (images.first(), images.len()) else {
        bail!("{cause}; name the operator's current image with --image");
    };
    note(&format!("Using the image {image}, because {cause}."));
    Box::pin(work(Some(image))).await
}
