//! Creates the standby and its Secrets, and removes them again.

use anyhow::{Context as _, bail};
use k8s_openapi::api::core::v1::{PersistentVolumeClaim, Secret};
use kube::{
    Resource as _,
    api::{DeleteParams, ObjectMeta, PostParams},
};
use tokio::time::{sleep, timeout};

use super::{
    helm,
    inventory::claims,
    plan::Plan,
    record::Record,
    secrets,
    switchover::{
        job,
        script::{Script, Transfer},
    },
    workloads,
};
use crate::{
    api::ShardedPipeline,
    plugin::{
        cluster::{Cluster, edit, group::Group},
        output::{
            progress::{POLL, START_MAX},
            say,
        },
    },
};

/// Has the API server check every write of [`create`].
pub(super) async fn check(cluster: &Cluster, plan: &Plan) -> anyhow::Result<()> {
    let record = &plan.record;
    helm::check(cluster, record).await?;
    let script = Script {
        services: record.services.clone(),
        changes: workloads::stop(&record.workloads, &record.old_pods(cluster).await?),
        ..Script::new(plan.group.name(), Transfer::Replication)
    };
    Box::pin(job::check(cluster, &script)).await?;
    if !plan.record.has_created_group {
        return Ok(());
    }
    let group = &plan.group;
    if let Some(claim) = claims(cluster, group).await?.first() {
        bail!(
            "the PVC {claim} remains from an earlier {group}; delete its PVCs if you do not need their data, or choose another --name"
        );
    }
    Box::pin(write(cluster, plan, true)).await.map(drop)
}

/// Returns the standby, with the record.
pub(super) async fn create(cluster: &Cluster, plan: &Plan) -> anyhow::Result<Group> {
    if !plan.record.has_created_group {
        let group = plan.record.save(cluster, &plan.group).await?;
        return crate::plugin::commands::promote::service::list(
            cluster,
            &group,
            &plan.record.entries,
        )
        .await;
    }
    let group = Box::pin(write(cluster, plan, false)).await?;
    say(&format!(
        "Created {group}. If you interrupt this command, repeat it to continue, or add --undo to go back.\n"
    ))?;
    Ok(group)
}

async fn write(cluster: &Cluster, plan: &Plan, dry_run: bool) -> anyhow::Result<Group> {
    let parameters = PostParams {
        dry_run,
        ..edit::post_parameters()
    };
    for new in &plan.secrets {
        let created = cluster
            .api()
            .create(&parameters, &secrets::object(new))
            .await;
        created.with_context(|| format!("creating the Secret {}", new.name))?;
    }
    let mut group = plan.group.clone();
    let context = format!("creating {group}");
    let record = |metadata: &mut ObjectMeta| {
        metadata.annotations = Some(plan.record.annotation());
        helm::offer(metadata, &plan.record);
    };
    match &mut group {
        Group::Pipeline(it) => {
            record(it.meta_mut());
            **it = cluster
                .pipelines
                .create(&parameters, it)
                .await
                .context(context)?;
            if !dry_run {
                edit::release(&cluster.pipelines, it).await;
            }
        }
        Group::Sharded(it) => {
            record(it.meta_mut());
            let api = cluster.api::<ShardedPipeline>();
            **it = api.create(&parameters, it).await.context(context)?;
            if !dry_run {
                edit::release(&api, it).await;
            }
        }
    }
    Ok(group)
}

/// Deletes the group, and waits until its pods are gone. Its PVCs remain.
async fn delete(cluster: &Cluster, group: &Group) -> anyhow::Result<()> {
    let (name, parameters) = (group.name(), DeleteParams::foreground());
    let deleted = if group.is_sharded() {
        cluster
            .api::<ShardedPipeline>()
            .delete(&name, &parameters)
            .await
            .map(drop)
    } else {
        cluster.pipelines.delete(&name, &parameters).await.map(drop)
    };
    deleted.with_context(|| format!("deleting {group}"))?;
    let gone = async {
        while group.reread(cluster).await?.is_some() {
            sleep(POLL).await;
        }
        anyhow::Ok(())
    };
    let gone = timeout(START_MAX, Box::pin(gone)).await;
    gone.with_context(|| {
        format!("{group} is still being deleted; run: kubectl pipeline explain {name}")
    })?
}

/// Removes all that [`create`] has added. The standby was never promoted, so it holds only a copy.
pub(super) async fn discard(
    cluster: &Cluster,
    group: &Group,
    record: &Record,
) -> anyhow::Result<()> {
    let parameters = DeleteParams::default();
    Box::pin(delete(cluster, group)).await?;
    for name in claims(cluster, group).await? {
        let deleted = cluster
            .api::<PersistentVolumeClaim>()
            .delete(&name, &parameters)
            .await;
        deleted.with_context(|| format!("deleting the PVC {name}"))?;
    }
    for name in &record.created_secrets {
        let deleted = cluster.api::<Secret>().delete(name, &parameters).await;
        deleted.with_context(|| format!("deleting the Secret {name}"))?;
    }
    Ok(())
}
