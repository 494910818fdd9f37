//! `restore` for a sharded Pipeline: creates another with `spec.template.bootstrap`, and follows its progress.

use anyhow::{Context as _, anyhow, ensure};
use jiff::{Timestamp, Zoned};
use kube::{ResourceExt as _, api::ListParams};
use pipeline_mover_api::restore::Target;
use serde_json::json;
use tokio::time::sleep;

use super::{
    CHECK_START_MAX, Derived, Inheritance, derive, ensure_target_not_applied, judge,
    require_target_after_loss, wait,
};
use crate::{
    api::{
        Pipeline, ShardedPipeline, image, label, names::Names, shard_backup::RestoreStage,
        sharded::NAME_MAX,
    },
    kubernetes::request::Api,
    plugin::{
        cluster::{Cluster, edit},
        commands::{
            arguments::backup::RestoreArguments,
            backup::{catalogue, preflight, sharded::require_backups},
        },
        output::{
            Format,
            progress::{POLL, Progress, START_MAX, note},
            say, written,
        },
    },
};

const SUFFIX: &str = "-restored";

pub(in crate::plugin::commands::backup) async fn run(
    cluster: anyhow::Result<Cluster>,
    source: &ShardedPipeline,
    shards: &[Pipeline],
    inheritance: &Inheritance,
    arguments: &RestoreArguments,
) -> anyhow::Result<()> {
    let target = preflight::target(arguments, &Zoned::now())?;
    for shard in shards {
        require_target_after_loss(shard, target.as_ref())?;
    }
    let (new, mut derived) = derive_sharded(source, arguments, target)?;
    let mut manifest = json!(new);
    manifest["spec"]["template"] = inheritance.spec(&mut derived)?;
    let notes = || derived.notes.iter().for_each(|it| note(&in_template(it)));
    if arguments.dry_run {
        notes();
        return say(&written(&manifest, Format::Yaml)?);
    }
    let (cluster, name) = (&cluster?, new.name_any());
    Box::pin(outlast_predecessor(cluster, &name)).await?;
    let existing = api(cluster).get_opt(&name).await?;
    ensure!(
        existing.as_ref().is_none_or(|it| is_correctable(it, &new))
            && cluster.pipelines.get_opt(&name).await?.is_none(),
        "{name} already exists or is being deleted; choose another name with --into"
    );
    if !arguments.yes {
        Box::pin(check(cluster, source, shards, &derived, arguments)).await?;
    }
    if let Some(existing) = &existing {
        if existing.spec.template.bootstrap != new.spec.template.bootstrap {
            ensure_target_not_applied(&existing.metadata, &["spec", "template"])?;
        }
        let bootstrap = new.spec.template.bootstrap.clone().unwrap_or_default();
        let target = json!({"backup": bootstrap.backup, "time": bootstrap.time, "before": bootstrap.before, "rdb": null});
        let patch = json!({"spec": {"template": {"bootstrap": target}}});
        let patched = Box::pin(edit::patch(&api(cluster), &name, patch)).await;
        patched.with_context(|| format!("updating shardedpipeline/{name}"))?;
        say(&format!(
            "Updated the unfinished restore of shardedpipeline/{name}\n"
        ))?;
    } else {
        let created = Box::pin(edit::put::<ShardedPipeline>(cluster, &manifest)).await;
        created.with_context(|| format!("creating shardedpipeline/{name}"))?;
        say(&format!("Created shardedpipeline/{name}\n"))?;
    }
    notes();
    if arguments.no_wait {
        return Ok(());
    }
    let message = Box::pin(until_ready(cluster, &name)).await?;
    let service = Names::new(&name).data();
    say(&format!(
        "shardedpipeline/{name} is ready at service/{service}: {message}\n"
    ))
}

fn api(cluster: &Cluster) -> Api<ShardedPipeline> {
    cluster.api()
}

/// The new cluster would take over the slot map of shards that are still being deleted, and restore nothing.
async fn outlast_predecessor(cluster: &Cluster, name: &str) -> anyhow::Result<()> {
    let own = ListParams::default().labels(&format!("{}={name}", label::SHARDED_PIPELINE));
    let mut progress = Progress::new();
    while api(cluster).get_opt(name).await?.is_none() {
        let shards = cluster.pipelines.list_metadata(&own).await?;
        if shards.items.is_empty() && cluster.pods.list_metadata(&own).await?.items.is_empty() {
            break;
        }
        ensure!(
            progress.elapsed() < START_MAX,
            "shards of a former {name} are still there; delete them, or choose another name with --into"
        );
        progress.show(format!(
            "waiting until the shards of the former {name} are deleted"
        ));
        sleep(POLL).await;
    }
    Ok(())
}

/// Adapts a message about a Pipeline's spec.
fn in_template(message: &str) -> String {
    let message = message.replace("spec.", "spec.template.");
    message.replace("pipeline/", "shardedpipeline/")
}

fn derive_sharded(
    source: &ShardedPipeline,
    arguments: &RestoreArguments,
    target: Option<Target>,
) -> anyhow::Result<(ShardedPipeline, Derived)> {
    require_backups(source)?;
    let mut arguments = arguments.clone();
    if arguments.file.is_none() {
        let (name, length) = (source.name_any(), NAME_MAX - SUFFIX.len());
        arguments
            .into
            .get_or_insert_with(|| format!("{name:.length$}{SUFFIX}"));
    }
    let derived = derive(&source.as_pipeline(), &arguments, target)?;
    let mut new = ShardedPipeline::new("", source.spec.clone());
    new.metadata.clone_from(&derived.new.metadata);
    new.spec.template.clone_from(&derived.new.spec);
    Ok((new, derived))
}

/// Whether `existing` is a restore from the same store in which no shard has been promoted.
fn is_correctable(existing: &ShardedPipeline, new: &ShardedPipeline) -> bool {
    let [ours, theirs] =
        [new, existing].map(|it| it.spec.template.bootstrap.as_ref().map(|it| &it.store));
    let restore = existing.status.as_ref().and_then(|it| it.restore.as_ref());
    let is_held = restore
        .is_none_or(|it| matches!(it.stage, RestoreStage::Surveying | RestoreStage::Copying));
    ours == theirs && is_held && existing.metadata.deletion_timestamp.is_none()
}

async fn check(
    cluster: &Cluster,
    source: &ShardedPipeline,
    shards: &[Pipeline],
    derived: &Derived,
    arguments: &RestoreArguments,
) -> anyhow::Result<()> {
    let found = Box::pin(catalogue::read_shards(
        cluster,
        source,
        shards,
        arguments.image.as_deref(),
        CHECK_START_MAX,
    ))
    .await;
    let mut spec = derived.data_spec();
    spec.image.get_or_insert_with(|| image::SHARDED.to_owned());
    judge(found, |found| match &derived.target {
        // The catalogue has only the IDs of shard 0.
        Target::Backup(id) if found.backups.iter().all(|it| it.id != *id) => Ok(()),
        target @ (Target::Backup(_)
        | Target::LatestBackup
        | Target::LatestTime
        | Target::Time(_)
        | Target::Before(_)
        | Target::BeforeLastFlush
        | Target::Rdb(_)) => preflight::check(found, target, &spec, Timestamp::now())
            .map_err(|error| anyhow!(in_template(&error.to_string()))),
    })
}

async fn until_ready(cluster: &Cluster, name: &str) -> anyhow::Result<String> {
    let read = async || {
        let found = api(cluster).get(name).await;
        let found = found.with_context(|| format!("reading shardedpipeline/{name}"))?;
        ensure!(
            found
                .status
                .as_ref()
                .is_none_or(|it| it.restore.is_some() || it.slot_map.is_none()),
            "shardedpipeline/{name} found the PVCs of a former cluster and kept their data, so nothing was restored. \
             Choose another name with --into, or delete it and those PVCs"
        );
        let mut pipeline = found.as_pipeline();
        // The archive of an idle shard may not have reached the time of another shard's flush yet.
        if let Some(bootstrap) = pipeline
            .spec
            .bootstrap
            .as_mut()
            .filter(|it| it.before.is_some())
        {
            bootstrap.time = found.creation_timestamp().map(|it| it.0.to_string());
        }
        Ok(pipeline)
    };
    wait::follow("shardedpipeline", name, read).await
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        kubernetes::decode::Decode as _,
        plugin::cluster::{
            group::Group,
            protection::tests::{with_defaults, without_defaults},
        },
    };

    #[tokio::test]
    async fn a_loss_in_one_shard_requires_a_target() {
        let lost = json!({"type": "DataLost", "status": "True", "lastTransitionTime": "2027-01-01T12:00:00Z"});
        let shard = |name: &str, conditions| {
            let shard = json!({"metadata": {"name": name}, "spec": {}, "status": {"conditions": conditions}});
            serde_json::from_value(shard).unwrap()
        };
        let template = json!({"backup": {"store": {"claimName": "c"}}});
        let parent =
            json!({"metadata": {"name": "shop"}, "spec": {"shards": 2, "template": template}});
        let source = serde_json::from_value(parent).unwrap();
        let shards = [shard("shop-0", json!([])), shard("shop-1", json!([lost]))];
        let mut group = Group::Sharded(Box::new(ShardedPipeline::clone(&source)));
        let inheritance = Inheritance::read(None, &mut group).await.unwrap();
        let refusal = async |backup: Option<&str>| {
            let cluster = Err(anyhow!("no cluster"));
            let arguments = RestoreArguments {
                backup: backup.map(str::to_owned),
                ..RestoreArguments::default()
            };
            let outcome = Box::pin(run(cluster, &source, &shards, &inheritance, &arguments)).await;
            outcome.unwrap_err().to_string()
        };
        assert!(refusal(None).await.starts_with("pipeline/shop-1 lost data"));
        assert_eq!(
            refusal(Some("20270101T110000Z-0123abcd")).await,
            "no cluster"
        );
    }

    #[test]
    fn a_copy_has_the_shards_and_the_image_of_its_source_and_reads_the_common_prefix() {
        let name = "a".repeat(NAME_MAX);
        let template =
            json!({"backup": {"store": {"claimName": "c", "path": "shop"}, "continuous": {}}});
        let source = json!({"metadata": {"name": name}, "spec": {"shards": 5, "template": template}, "status": {"image": "valkey:9.1"}});
        let source: ShardedPipeline = serde_json::from_value(source).unwrap();
        let (mut new, _) = derive_sharded(&source, &RestoreArguments::default(), None).unwrap();
        assert!(new.name_any().len() == NAME_MAX && new.name_any().ends_with(SUFFIX));
        let spec = json!(new.spec);
        assert_eq!(
            (&spec["shards"], &spec["template"]["pipeline"]["image"]),
            (&json!(5), &json!("valkey:9.1"))
        );
        assert_eq!(
            spec["template"]["bootstrap"],
            json!({"store": template["backup"]["store"], "time": "latest"})
        );
        assert!(spec["template"]["backup"].is_null());

        assert!(!is_correctable(&source, &new));
        for (stage, expected) in [("Copying", true), ("Promoting", false), ("Done", false)] {
            new.status = serde_json::from_value(json!({"restore": {"stage": stage}})).unwrap();
            assert_eq!(is_correctable(&new, &new), expected, "{stage}");
        }
    }

    #[test]
    fn a_copy_has_the_protections_of_its_source() {
        for (status, has_defaults) in [(with_defaults(), true), (without_defaults(), false)] {
            let template = json!({"backup": {"store": {"claimName": "c"}}});
            let source = json!({"metadata": {"name": "shop"}, "spec": {"template": template}, "status": status});
            let source = ShardedPipeline::decode_value(&source).unwrap();
            let (new, _) = derive_sharded(&source, &RestoreArguments::default(), None).unwrap();
            let spec = new.spec.template;
            let storage = spec.pipeline.storage.unwrap();
            assert_eq!(
                [
                    spec.auth.is_some(),
                    !spec.no_password,
                    storage.size.is_some(),
                    storage.empty_dir.is_none()
                ],
                [has_defaults; 4]
            );
        }
    }

    #[test]
    fn a_copy_renames_its_binding_secrets() {
        let template = json!({
            "backup": {"store": {"claimName": "c"}},
            "auth": {"users": [{"name": "a", "passwordSecret": {"name": "own"}, "permissions": "+get"}]},
            "bindings": [{"user": "a", "secretName": "a"}],
        });
        let source = json!({"metadata": {"name": "shop"}, "spec": {"template": template}});
        let source = ShardedPipeline::decode_value(&source).unwrap();
        let (new, _) = derive_sharded(&source, &RestoreArguments::default(), None).unwrap();
        let bindings = &json!(new)["spec"]["template"]["bindings"];
        assert_eq!(bindings[0]["secretName"], "a-shop-restored");
    }

    #[test]
    fn a_copy_keeps_unknown_sections() {
        let template = json!({"backup": {"store": {"claimName": "c"}}, "later": [1]});
        let source =
            json!({"metadata": {"name": "shop"}, "spec": {"template": template, "later": [2]}});
        let source = ShardedPipeline::decode_value(&source).unwrap();
        let (new, _) = derive_sharded(&source, &RestoreArguments::default(), None).unwrap();
        let new = json!(new);
        assert_eq!(new["spec"]["template"]["later"], json!([1]));
        assert_eq!(new["spec"]["later"], json!([2]));
        assert_eq!(new["metadata"], json!({"name": "shop-restored"}));
    }
}
