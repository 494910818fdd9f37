//! The commands for a sharded Pipeline, and the refusals for a shard whose parent would revert a change.

use anyhow::{Context as _, bail, ensure};
use jiff::{Timestamp, Unit};
use kube::{ResourceExt as _, api::ListParams};
use serde_json::{Value, json};

use super::{
    arguments::{Command, LogArguments, StatusArguments, promote::PromoteArguments},
    cluster::Cluster,
    edit,
    kubectl::logs,
    migrate, order,
    progress::note,
    promote,
    report::Report,
    say,
};
use crate::{
    api::{Pipeline, ShardedPipeline, label, names::Names, shard::SHARDS_MAX},
    kubernetes::request::Api,
};

mod screen;

/// A sharded Pipeline and its shards, in order, with their effective specs.
pub(super) struct Sharded {
    pub(super) parent: ShardedPipeline,
    pub(super) shards: Vec<Pipeline>,
}

/// What the name on a command line refers to.
pub(super) enum Subject {
    /// An unsharded Pipeline, or nothing. The command reports its own errors.
    Other,
    /// The Pipeline of a shard, with the name of its parent.
    Shard(String),
    Sharded(Box<Sharded>),
}

pub(super) fn api(cluster: &Cluster) -> Api<ShardedPipeline> {
    Api::namespaced(cluster.client.clone(), &cluster.namespace)
}

/// A sharded Pipeline with the spec that the user wrote.
async fn stored(cluster: &Cluster, name: &str) -> anyhow::Result<ShardedPipeline> {
    let found = api(cluster).get(name).await;
    found.with_context(|| format!("reading shardedpipeline/{name}"))
}

impl Subject {
    /// Without a name, a sharded Pipeline is meant if all Pipelines of the namespace are its shards.
    pub(super) async fn find(cluster: &Cluster, name: Option<&str>) -> anyhow::Result<Self> {
        let name = match name {
            Some(name) => name.to_owned(),
            None => match only_parent(cluster).await {
                Some(parent) => {
                    return Ok(Self::Sharded(Box::new(
                        Sharded::read(cluster, &parent).await?,
                    )));
                }
                None => return Ok(Self::Other),
            },
        };
        match cluster.pipelines.get_opt(&name).await {
            Ok(Some(pipeline)) => Ok(pipeline
                .spec
                .shard
                .map_or(Self::Other, |it| Self::Shard(it.parent))),
            // The CRD may be missing, or the user may lack the permission to read it.
            Ok(None) if api(cluster).get_metadata(&name).await.is_ok() => Ok(Self::Sharded(
                Box::new(Sharded::read(cluster, &name).await?),
            )),
            Ok(None) | Err(_) => Ok(Self::Other),
        }
    }

    /// The name of the sharded Pipeline that this is, or is a shard of.
    pub(super) fn parent(&self) -> Option<String> {
        match self {
            Self::Other => None,
            Self::Shard(parent) => Some(parent.clone()),
            Self::Sharded(it) => Some(it.name()),
        }
    }
}

async fn only_parent(cluster: &Cluster) -> Option<String> {
    // This many Pipelines cannot all have the same parent.
    let enough = ListParams::default().limit(u32::from(SHARDS_MAX) + 1);
    let all = cluster.pipelines.list_metadata(&enough).await.ok()?;
    let mut parents = all
        .iter()
        .map(|it| it.labels().get(label::SHARDED_PIPELINE));
    let first = parents.next()??;
    parents.all(|it| it == Some(first)).then(|| first.clone())
}

impl Sharded {
    pub(super) async fn read(cluster: &Cluster, name: &str) -> anyhow::Result<Self> {
        let parent = stored(cluster, name).await?.effective();
        let own = ListParams::default().labels(&format!("{}={name}", label::SHARDED_PIPELINE));
        let shards = cluster.pipelines.list(&own).await;
        let shards = shards.context("listing Pipelines")?;
        let mut shards: Vec<_> = shards.items.iter().map(Pipeline::effective).collect();
        shards.sort_by_key(|it| it.spec.shard.as_ref().map(|it| it.index));
        Ok(Self { parent, shards })
    }

    pub(super) fn name(&self) -> String {
        self.parent.name_any()
    }

    /// The shard that a data pod belongs to.
    fn shard_of(&self, pod: &str) -> anyhow::Result<String> {
        let name = self.name();
        let shard = self
            .shards
            .iter()
            .find(|it| it.names().ordinal(pod).is_some());
        let shard = shard.with_context(|| {
            format!("{pod} is not a data pod of {name}; expected a name like pipeline-{name}-s0-1")
        });
        Ok(shard?.name_any())
    }

    async fn patch(&self, cluster: &Cluster, patch: Value, done: &str) -> anyhow::Result<()> {
        let name = self.name();
        match Box::pin(edit::patch(&api(cluster), &name, patch)).await {
            Err(kube::Error::Api(refusal)) => bail!("{}", refusal.message),
            written => written
                .map(drop)
                .with_context(|| format!("updating shardedpipeline/{name}"))?,
        }
        say(&format!(
            "{done} shardedpipeline/{name}. Follow it with: kubectl pipeline watch {name}\n"
        ))
    }

    /// Removes the field rather than writing `false`, so that the object matches its manifest again.
    async fn set(
        &self,
        cluster: &Cluster,
        field: &str,
        value: bool,
        done: &str,
    ) -> anyhow::Result<()> {
        let name = self.name();
        ensure!(
            field == "paused" || self.parent.spec.template.paused != Some(true),
            "shardedpipeline/{name} is paused; first run: kubectl pipeline resume {name}"
        );
        if (json!(self.parent.spec.template)[field] == true) != value {
            edit::ensure_not_applied(&self.parent.metadata, &["spec", "template", field])?;
        }
        let patch = json!({ "spec": { "template": { (field): value.then_some(true) } } });
        self.patch(cluster, patch, done).await
    }

    async fn restart(&self, cluster: &Cluster) -> anyhow::Result<()> {
        let now = Timestamp::now().round(Unit::Second)?;
        let patch =
            json!({ "metadata": { "annotations": { (label::RESTARTED_AT): now.to_string() } } });
        self.patch(cluster, patch, "Requested a rolling restart of")
            .await
    }

    async fn rotate_passwords(&self, cluster: &Cluster) -> anyhow::Result<()> {
        for shard in &self.shards {
            order::rotate_passwords(&cluster.pipelines, &shard.name_any(), false).await?;
        }
        let name = self.name();
        say(&format!(
            "Requested a password rotation for every shard of {name}. Follow it with: kubectl pipeline watch {name}\n"
        ))
    }

    async fn open_client(&self, cluster: &Cluster, words: &[String]) -> anyhow::Result<()> {
        let name = self.name();
        let has_master = |it: &&Pipeline| it.status.as_ref().is_some_and(|it| it.master.is_some());
        let shard = self.shards.iter().find(has_master).with_context(|| {
            format!("no shard of {name} has a master; for the cause, run: kubectl pipeline explain {name}")
        })?;
        if self.shards.len() > 1 {
            note(
                "Commands without a key, such as DBSIZE, SCAN and FLUSHALL, apply only to the current shard.",
            );
        }
        super::open_client(cluster, Some(shard.name_any()), words).await
    }

    fn show_logs(&self, cluster: &Cluster, arguments: &LogArguments) -> anyhow::Error {
        let mut words = logs::words(&self.name(), arguments);
        if let Some(selector) = words.iter_mut().find(|it| it.starts_with("--selector=")) {
            *selector = selector.replace(label::PIPELINE, label::SHARDED_PIPELINE);
        }
        cluster.kubectl.replace_this_process(&words)
    }
}

/// The name that a command is given, if it takes one here. The backup commands look theirs up themselves.
#[expect(
    clippy::option_option,
    reason = "the name of some commands is optional"
)]
pub(super) fn name(command: &Command) -> Option<Option<&str>> {
    match command {
        Command::Status(StatusArguments {
            name,
            all_namespaces: false,
            ..
        })
        | Command::Watch { name }
        | Command::Explain { name, .. }
        | Command::History { name, .. }
        | Command::Logs(LogArguments { name, .. })
        | Command::Cli { name, .. }
        | Command::Report { name, .. } => Some(name.as_deref()),
        Command::Switchover { name, .. }
        | Command::Restart { name }
        | Command::Pause { name }
        | Command::Resume { name }
        | Command::Hibernate { name }
        | Command::Wake { name }
        | Command::RotatePasswords { name, .. }
        | Command::AcceptDataLoss { name, .. } => Some(Some(name.as_str())),
        Command::Promote(arguments) => Some(Some(arguments.name.as_str())),
        Command::Status(StatusArguments {
            all_namespaces: true,
            ..
        })
        | Command::Backup(_)
        | Command::Import(_)
        | Command::Migrate(_)
        | Command::Completion
        | Command::Complete { .. }
        | Command::Drill(_)
        | Command::Fleet(_)
        | Command::Memory(_)
        | Command::Top(_)
        | Command::Writes(_)
        | Command::Undo(_) => None,
    }
}

/// Why a command does not apply to the sharded Pipeline `parent`, or to one of its shards.
fn refusal(command: &Command, parent: &str, is_shard: bool) -> Option<String> {
    let verb = match command {
        Command::RotatePasswords { clients: true, .. } => {
            let secret = Names::new(parent).auth_secret();
            return Some(format!(
                "the shards share the client password in secret/{secret}. To change it without refusing clients, \
                 list the old and the new one in spec.template.auth.secret of shardedpipeline/{parent}"
            ));
        }
        Command::Switchover { to: None, .. } if !is_shard => {
            return Some(format!(
                "{parent} has one master for each shard; name a pod with --to, or a shard: kubectl pipeline switchover {parent}-s0"
            ));
        }
        Command::Promote(_) => "promote",
        Command::Restart { .. } => "restart",
        Command::Pause { .. } => "pause",
        Command::Resume { .. } => "resume",
        Command::Hibernate { .. } => "hibernate",
        Command::Wake { .. } => "wake",
        Command::Status(_)
        | Command::Watch { .. }
        | Command::Explain { .. }
        | Command::History { .. }
        | Command::Logs(_)
        | Command::Cli { .. }
        | Command::Switchover { .. }
        | Command::RotatePasswords { .. }
        | Command::AcceptDataLoss { .. }
        | Command::Backup(_)
        | Command::Report { .. }
        | Command::Import(_)
        | Command::Migrate(_)
        | Command::Completion
        | Command::Complete { .. }
        | Command::Drill(_)
        | Command::Fleet(_)
        | Command::Memory(_)
        | Command::Top(_)
        | Command::Writes(_)
        | Command::Undo(_) => return None,
    };
    is_shard.then(|| {
        format!("this is a shard of shardedpipeline/{parent}, which would revert the change; run: kubectl pipeline {verb} {parent}")
    })
}

/// Runs the command if it names a sharded Pipeline, and returns whether it did.
pub(super) async fn run(cluster: &Cluster, command: &Command) -> anyhow::Result<bool> {
    let subject = Box::pin(Subject::find(cluster, name(command).flatten())).await?;
    let is_shard = matches!(subject, Subject::Shard(_));
    if let Some(why) = subject
        .parent()
        .and_then(|it| refusal(command, &it, is_shard))
    {
        bail!(why);
    }
    let Subject::Sharded(it) = subject else {
        return Ok(false);
    };
    match command {
        Command::Status(status) => Box::pin(screen::status(cluster, &it, status.output)).await,
        Command::Watch { .. } => Box::pin(screen::watch(cluster, &it)).await,
        Command::Explain { output, .. } => Box::pin(screen::explain(cluster, &it, *output)).await,
        Command::History { output, .. } => Box::pin(screen::history(cluster, &it, *output)).await,
        Command::Logs(arguments) => Err(it.show_logs(cluster, arguments)),
        Command::Cli { words, .. } => Box::pin(it.open_client(cluster, words)).await,
        Command::Switchover { to, .. } => {
            let shard = it.shard_of(to.as_deref().unwrap_or_default())?;
            Box::pin(super::switch_over(cluster, &shard, to.clone())).await
        }
        Command::AcceptDataLoss { pod, yes, .. } => {
            Box::pin(super::accept_data_loss(
                cluster,
                &it.shard_of(pod)?,
                pod,
                *yes,
            ))
            .await
        }
        Command::Restart { .. } => it.restart(cluster).await,
        Command::Pause { .. } => it.set(cluster, "paused", true, "Paused").await,
        Command::Resume { .. } => it.set(cluster, "paused", false, "Resumed").await,
        Command::Hibernate { .. } => it.set(cluster, "hibernated", true, "Hibernating").await,
        Command::Wake { .. } => it.set(cluster, "hibernated", false, "Waking").await,
        Command::RotatePasswords { .. } => it.rotate_passwords(cluster).await,
        Command::Report { file, .. } => {
            let status = screen::text(&it);
            let parent = Box::pin(stored(cluster, &it.name())).await?;
            let collect = Report::collect_shards(cluster, &parent, &status, &it.shards);
            let report = super::with_progress("collecting objects and logs", collect).await?;
            super::save_report(&report, &it.name(), file.clone())
        }
        Command::Promote(arguments) => Box::pin(promote_shards(cluster, &it, arguments)).await,
        Command::Backup(_)
        | Command::Import(_)
        | Command::Migrate(_)
        | Command::Completion
        | Command::Complete { .. }
        | Command::Drill(_)
        | Command::Fleet(_)
        | Command::Memory(_)
        | Command::Top(_)
        | Command::Writes(_)
        | Command::Undo(_) => {
            return Ok(false);
        }
    }
    .map(|()| true)
}

/// Refuses a drill of a sharded Pipeline or of a shard.
pub(super) async fn refuse_drill(cluster: &Cluster, name: &str) -> anyhow::Result<()> {
    if let Some(parent) = Box::pin(Subject::find(cluster, Some(name))).await?.parent() {
        bail!(
            "the drill's writer is not a cluster client. To test your own clients, run: kubectl pipeline switchover {parent}-s0"
        );
    }
    Ok(())
}

async fn promote_shards(
    cluster: &Cluster,
    sharded: &Sharded,
    arguments: &PromoteArguments,
) -> anyhow::Result<()> {
    let Sharded { parent, shards } = sharded;
    let group = promote::standby::Group::Sharded(parent.clone().into());
    match Box::pin(migrate::for_promotion(cluster, &group, arguments)).await? {
        Some(arguments) => Box::pin(migrate::run(cluster, &arguments)).await,
        None => Box::pin(promote::shards::run(cluster, parent, shards, arguments)).await,
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser as _;

    use super::*;
    use crate::plugin::Arguments;

    #[test]
    fn each_refusal_names_what_to_do_instead() {
        for (line, is_shard, expected) in [
            ("pause shop-s1", true, Some("kubectl pipeline pause shop")),
            ("wake shop-s1", true, Some("kubectl pipeline wake shop")),
            (
                "restart shop-s1",
                true,
                Some("kubectl pipeline restart shop"),
            ),
            ("pause shop", false, None),
            ("switchover shop-s1", true, None),
            ("switchover shop", false, Some("--to")),
            ("switchover shop --to pipeline-shop-s1-0", false, None),
            ("rotate-passwords shop-s1", true, None),
            (
                "rotate-passwords shop --clients",
                false,
                Some("spec.template.auth.secret"),
            ),
            ("promote shop", false, None),
            (
                "promote shop-s1",
                true,
                Some("kubectl pipeline promote shop"),
            ),
            ("status shop-s1", true, None),
        ] {
            let command =
                Arguments::parse_from(["plugin"].into_iter().chain(line.split(' '))).command;
            assert_eq!(name(&command).flatten(), line.split(' ').nth(1));
            let found = refusal(&command, "shop", is_shard);
            assert_eq!(found.is_some(), expected.is_some(), "{line}");
            assert!(
                found
                    .unwrap_or_default()
                    .contains(expected.unwrap_or_default()),
                "{line}"
            );
        }
    }

    #[test]
    fn a_pod_selects_its_shard() {
        let sharded = Sharded {
            parent: serde_json::from_value(json!({"metadata": {"name": "shop"}, "spec": {}}))
                .unwrap(),
            shards: ["shop-s1", "shop-s10"]
                .map(|name| Pipeline::new(name, crate::api::PipelineSpec::default()))
                .into(),
        };
        assert_eq!(sharded.shard_of("pipeline-shop-s10-1").unwrap(), "shop-s10");
        assert!(sharded.shard_of("pipeline-shop-0").is_err());
    }
}
