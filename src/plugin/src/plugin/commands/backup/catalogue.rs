//! Lists the contents of a backup store from a temporary pod, so that the user needs no credentials for the store.
//!
//! The pod is derived from the backup CronJob. For a Pipeline that exists only in a file, the plugin renders the pod itself. The pod's
//! image gets the store's credentials, so the plugin warns if it finds that no operator in the cluster uses that image.

use std::{
    collections::BTreeSet,
    io::{self, IsTerminal as _},
    time::Duration,
};

use anyhow::{Context as _, bail, ensure};
use k8s_openapi::api::{apps::v1::Deployment, core::v1::Pod};
use kube::{
    ResourceExt as _,
    api::{ListParams, LogParams, PostParams},
};
use pipeline_mover_api::{
    CONFIG_ENV, PROGRAM,
    catalogue::{Catalogue, Config, Report},
    shard,
};

use super::{cron_job, require_backups};
use crate::{
    api::{
        BackupSpec, BootstrapSpec, Pipeline, ShardedPipeline,
        image::{DUKE, DUKE_VARIABLE},
        mover::COMPONENT,
    },
    controller::{
        observe::{MainContainer, PodFacts},
        resolve::{Defaults, resolve},
    },
    kubernetes::request::Api,
    plugin::{
        cluster::{
            Cluster,
            session::{pod, with_pod},
        },
        output::{
            progress::{POLL, Progress, note},
            prompt::agree,
            terminal,
        },
    },
    render::{self, follow::LinkState, network_policy::OPERATOR, tls},
};

/// The store of a Pipeline that is in the cluster, or only in a file. `image` is the value of `--image`.
/// A failure of the store itself is a `Failure`.
pub(super) async fn read(
    cluster: &Cluster,
    pipeline: &Pipeline,
    is_from_file: bool,
    image: Option<&str>,
    start_max: Duration,
) -> anyhow::Result<Catalogue> {
    let pod = if is_from_file {
        Box::pin(admitted_pod(cluster, pipeline, image)).await?
    } else {
        render::backup::listing_pod(&cron_job(cluster, pipeline).await?)
    };
    list_with(cluster, &pod, start_max).await
}

/// What all shards can restore together. A manifest has no shards.
pub(super) async fn read_shards(
    cluster: &Cluster,
    parent: &ShardedPipeline,
    shards: &[Pipeline],
    image: Option<&str>,
    start_max: Duration,
) -> anyhow::Result<Catalogue> {
    let Some(first) = shards.first() else {
        return Box::pin(read(cluster, &parent.as_pipeline(), true, image, start_max)).await;
    };
    let mut pod = render::backup::listing_pod(&cron_job(cluster, first).await?);
    let mut variables = pod::mover(&mut pod)?.env.iter_mut().flatten();
    let text = variables
        .find(|it| it.name == CONFIG_ENV)
        .and_then(|it| it.value.as_mut());
    let text = text.context("the backup Job has no configuration")?;
    let mut config: Config = serde_json::from_str(text)?;
    config.store.url = shard::root(&config.store.url, 0).to_owned();
    *text = render::config_variable(&config);
    Box::pin(list_with(cluster, &pod, start_max)).await
}

async fn list_with(cluster: &Cluster, pod: &Pod, start_max: Duration) -> anyhow::Result<Catalogue> {
    let log = with_pod(cluster, pod, async |name| {
        final_log(&cluster.pods, name, start_max).await
    });
    let log = log.await?;
    match log
        .lines()
        .rev()
        .find_map(|line| serde_json::from_str(line).ok())
    {
        Some(Report::Listed(catalogue)) => Ok(catalogue),
        Some(Report::Failed(failure)) => Err(failure.into()),
        None => bail!("the pod did not list the store: {log}"),
    }
}

async fn final_log(pods: &Api<Pod>, name: &str, start_max: Duration) -> anyhow::Result<String> {
    let mut progress = Progress::new();
    // An injected sidecar can keep the pod running.
    let is_busy = |it: &PodFacts| !it.is_over() && it.main != MainContainer::Stopped;
    while let Some(pod) = PodFacts::of(&pods.get(name).await?).filter(is_busy) {
        let state = pod.trouble.as_deref();
        ensure!(
            pod.is_running() || progress.elapsed() < start_max,
            "pod/{name} did not start: {}",
            state.unwrap_or("check the Secrets and the volume that spec.backup.store names")
        );
        progress.show(state.unwrap_or("reading the store").to_owned());
        tokio::time::sleep(POLL).await;
    }
    let container = LogParams {
        container: Some(COMPONENT.to_owned()),
        ..LogParams::default()
    };
    pods.logs(name, &container).await.context("reading the log")
}

/// A restore from the store of `backup`, with the same pod settings and the default target.
pub(super) fn bootstrap_from(backup: &BackupSpec) -> BootstrapSpec {
    BootstrapSpec {
        store: backup.store.clone(),
        resources: backup.resources.clone(),
        pod_template: backup.pod_template.clone(),
        ..BootstrapSpec::default()
    }
}

/// Without a CronJob to copy, the plugin has to find out what the operator would render.
async fn admitted_pod(
    cluster: &Cluster,
    pipeline: &Pipeline,
    image: Option<&str>,
) -> anyhow::Result<Pod> {
    let mut defaults = Defaults {
        duke_image: listing_image(cluster, image).await?,
        ..Defaults::default()
    };
    let pod = listing_pod(pipeline, &defaults)?;
    let trial = PostParams {
        dry_run: true,
        field_manager: None,
    };
    if cluster.pods.create(&trial, &pod).await.is_ok() {
        return Ok(pod);
    }
    // OpenShift assigns user IDs itself.
    defaults.fixed_ids = false;
    listing_pod(pipeline, &defaults)
}

/// The image that gets the store's credentials. `named` is the value of `--image`.
async fn listing_image(cluster: &Cluster, named: Option<&str>) -> anyhow::Result<String> {
    let used = match (operator_images(cluster).await, named) {
        (Ok(used), _) => used,
        // `--image` exists for users who may not list Deployments.
        (Err(_), Some(image)) => return Ok(image.to_owned()),
        (Err(error), None) => return Err(error),
    };
    let (image, warning) = choose_image(named, &used)?;
    if let Some(warning) = warning {
        note(&warning);
        let is_interactive = io::stdin().is_terminal() && terminal::is_there();
        agree(named.is_some() || !is_interactive).await?;
    } else {
        note(&format!("Reading the store with the image {image}"));
    }
    Ok(image.to_owned())
}

/// The images with which the cluster's operators run movers.
pub(crate) async fn operator_images(cluster: &Cluster) -> anyhow::Result<BTreeSet<String>> {
    let all: Api<Deployment> = Api::all(cluster.client.clone());
    let operators = ListParams::default().labels(&format!("{}={}", OPERATOR.0, OPERATOR.1));
    let found = all.list(&operators).await;
    let found = found.context("looking for the operator's image; name it with --image")?;
    let templates = found.into_iter().filter_map(|it| it.spec.template.spec);
    let containers: Vec<_> = templates.flat_map(|it| it.containers).collect();
    let variables = containers.iter().flat_map(|it| it.env.iter().flatten());
    let named = variables.filter(|it| it.name == DUKE_VARIABLE);
    let mut images: BTreeSet<String> = named.filter_map(|it| it.value.clone()).collect();
    if images.is_empty() && !containers.is_empty() {
        images.insert(DUKE.to_owned());
    }
    Ok(images)
}

/// The image, and a warning if no operator uses it. Any namespace can have a Deployment with the operator's label, so
/// without `named` all must agree.
fn choose_image<'a>(
    named: Option<&'a str>,
    used: &'a BTreeSet<String>,
) -> anyhow::Result<(&'a str, Option<String>)> {
    ensure!(
        named.is_some() || used.len() <= 1,
        "the cluster has operators with the images {used:?}; choose one with --image"
    );
    let first = used.first().map(String::as_str);
    let image = named.or(first).unwrap_or(DUKE);
    let warning = (!used.contains(image)).then(|| {
        let why = first.map_or_else(
            || "the cluster has no operator".to_owned(),
            |other| format!("the operator uses {other}"),
        );
        format!(
            "Warning: the image {image} gets the store's credentials, but {why}. Name an image that you trust with --image."
        )
    });
    Ok((image, warning))
}

/// The pod of a restore from the Pipeline's store, changed to list it.
fn listing_pod(pipeline: &Pipeline, defaults: &Defaults) -> anyhow::Result<Pod> {
    let mut restoring = Pipeline::new(&pipeline.name_any(), pipeline.as_new_group().spec);
    let spec = &mut restoring.spec;
    spec.bootstrap = Some(bootstrap_from(require_backups(pipeline)?));
    (spec.backup, spec.standby) = (None, None);
    let objects = render::follow::objects(&resolve(&restoring, defaults)?, &LinkState::default());
    let deployment = objects.iter().find_map(|it| it.as_deployment());
    let template = deployment
        .context("a restore has no pod")?
        .spec
        .template
        .clone();
    let mut pod = pod::from_template(template, &restoring, pod::LIST);
    // The group's own Secrets do not exist yet.
    let is_needed = |volume: &str| volume != "users" && volume != tls::VOLUME;
    let volumes = &mut pod.spec.get_or_insert_default().volumes;
    volumes
        .get_or_insert_default()
        .retain(|it| is_needed(&it.name));
    let mover = pod::mover(&mut pod)?;
    mover
        .volume_mounts
        .get_or_insert_default()
        .retain(|it| is_needed(&it.name));
    mover.command = Some(vec![format!("/{PROGRAM}"), "list".to_owned()]);
    (mover.liveness_probe, mover.readiness_probe) = (None, None);
    Ok(pod)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::api::mover::Task;

    #[test]
    fn an_image_that_no_operator_uses_gets_a_warning() {
        for (named, used, expected, words) in [
            (None, &["own:1"][..], "own:1", None),
            (Some("own:2"), &["own:1", "own:2"], "own:2", None),
            (Some("other:1"), &["own:1"], "other:1", Some("uses own:1")),
            (None, &[], DUKE, Some("has no operator")),
        ] {
            let used = used.iter().map(|it| (*it).to_owned()).collect();
            let (image, warning) = choose_image(named, &used).unwrap();
            assert_eq!((image, warning.is_some()), (expected, words.is_some()));
            assert!(words.is_none_or(|it| warning.unwrap().contains(it)));
        }
        let two = ["own:1", "own:2"].map(str::to_owned).into();
        let error = choose_image(None, &two).unwrap_err().to_string();
        assert!(error.contains("choose one with --image"), "{error}");
    }

    #[test]
    fn a_manifests_store_is_listed_without_any_object_of_its_group() {
        let spec = json!({ "tls": {}, "auth": {}, "backup": { "store": { "url": "s3://b/shop", "secretName": "keys" } } });
        let metadata = json!({ "name": "shop", "uid": "of the deleted Pipeline" });
        let pipeline = serde_json::from_value(json!({ "metadata": metadata, "spec": spec }));
        let pod = listing_pod(&pipeline.unwrap(), &Defaults::default()).unwrap();
        assert_eq!(
            (Task::of(pod.labels()), pod.owner_references()),
            (None, &[][..])
        );
        let volumes = pod.spec.unwrap().volumes.unwrap().into_iter();
        let secrets: Vec<_> = volumes.filter_map(|it| it.secret?.secret_name).collect();
        assert_eq!(secrets, ["keys"]);
    }
}
