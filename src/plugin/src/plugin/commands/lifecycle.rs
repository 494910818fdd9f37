//! The commands `pause`, `resume`, `hibernate`, `wake`, `restart` and `rotate-passwords`.
//!
//! Each writes a field or an annotation, and returns without waiting for the operator.

use anyhow::{Context as _, bail, ensure};
use kube::ResourceExt as _;
use serde_json::{Value, json};

use super::order;
use crate::{
    api::{ShardedPipeline, names::Names},
    plugin::{
        cluster::{Cluster, edit, group::Group},
        output::say,
    },
};

pub(super) async fn set_paused(cluster: &Cluster, name: &str, paused: bool) -> anyhow::Result<()> {
    let group = &Box::pin(Group::resolve(cluster, Some(name))).await?;
    refuse_shard(group, if paused { "pause" } else { "resume" })?;
    set(cluster, group, "paused", paused).await?;
    if paused && !group.is_sharded() {
        return say(&format!(
            "Paused {group}. Failover continues. To resume, run: kubectl pipeline resume {name}\n"
        ));
    }
    let verb = if paused { "Paused" } else { "Resumed" };
    done(&format!("{verb} {group}"), name)
}

pub(super) async fn set_hibernated(
    cluster: &Cluster,
    name: &str,
    hibernated: bool,
) -> anyhow::Result<()> {
    let group = &Box::pin(Group::resolve(cluster, Some(name))).await?;
    refuse_shard(group, if hibernated { "hibernate" } else { "wake" })?;
    ensure!(
        group.view().spec.paused != Some(true),
        "{group} is paused; first run: kubectl pipeline resume {name}"
    );
    set(cluster, group, "hibernated", hibernated).await?;
    let verb = if hibernated { "Hibernating" } else { "Waking" };
    done(&format!("{verb} {group}"), name)
}

pub(super) async fn restart(cluster: &Cluster, name: &str) -> anyhow::Result<()> {
    // The permission to patch is enough to restart a Pipeline.
    let group = Box::pin(Group::resolve(cluster, Some(name))).await.ok();
    if let Some(group) = &group {
        refuse_shard(group, "restart")?;
    }
    let subject = if let Some(group) = group.filter(Group::is_sharded) {
        write(cluster, &group, order::restart_patch()?).await?;
        group.to_string()
    } else {
        order::restart(&cluster.pipelines, name).await?;
        format!("pipeline/{name}")
    };
    done(&format!("Requested a rolling restart of {subject}"), name)
}

pub(super) async fn rotate_passwords(
    cluster: &Cluster,
    name: &str,
    clients: bool,
) -> anyhow::Result<()> {
    // The request reports a Pipeline that cannot be read.
    let group = Box::pin(Group::resolve(cluster, Some(name))).await.ok();
    if let Some(group) = group.as_ref().filter(|_| clients) {
        refuse_shared_password(group)?;
    }
    let subject = if group.is_some_and(|it| it.is_sharded()) {
        for shard in &cluster.shards(name).await? {
            order::rotate_passwords(&cluster.pipelines, &shard.name_any(), false).await?;
        }
        format!("every shard of {name}")
    } else {
        order::rotate_passwords(&cluster.pipelines, name, clients).await?;
        format!("pipeline/{name}")
    };
    done(
        &format!("Requested a password rotation for {subject}"),
        name,
    )
}

/// Refuses a command that changes a shard, because its parent would revert the change.
pub(super) fn refuse_shard(group: &Group, verb: &str) -> anyhow::Result<()> {
    if let Some(parent) = group.parent().filter(|_| !group.is_sharded()) {
        bail!(
            "this is a shard of shardedpipeline/{parent}, which would revert the change; run: kubectl pipeline {verb} {parent}"
        );
    }
    Ok(())
}

fn refuse_shared_password(group: &Group) -> anyhow::Result<()> {
    let Some(parent) = group.parent() else {
        return Ok(());
    };
    let secret = Names::new(&parent).auth_secret();
    bail!(
        "the shards share the client password in secret/{secret}. To change it without refusing clients, \
         list the old and the new one in spec.template.auth.secret of shardedpipeline/{parent}"
    )
}

fn done(what: &str, name: &str) -> anyhow::Result<()> {
    say(&format!(
        "{what}. Follow it with: kubectl pipeline watch {name}\n"
    ))
}

/// Removes the field rather than writing `false`, so that the object matches its manifest again.
async fn set(cluster: &Cluster, group: &Group, field: &str, value: bool) -> anyhow::Result<()> {
    let path = [group.root(), &[field]].concat();
    if (json!(group.view().spec)[field] == true) != value {
        edit::ensure_not_applied(group.metadata(), &path)?;
    }
    let keys = path.iter().rev();
    let change = keys.fold(
        json!(value.then_some(true)),
        |inner, key| json!({ *key: inner }),
    );
    write(cluster, group, change).await
}

/// Unlike [`Group::patch`], this reports a refusal in the API server's words alone, which name the violated rule.
async fn write(cluster: &Cluster, group: &Group, patch: Value) -> anyhow::Result<()> {
    let name = group.name();
    let written = if group.is_sharded() {
        let parents = cluster.api::<ShardedPipeline>();
        Box::pin(edit::patch(&parents, &name, patch))
            .await
            .map(drop)
    } else {
        Box::pin(edit::patch(&cluster.pipelines, &name, patch))
            .await
            .map(drop)
    };
    match written {
        Err(kube::Error::Api(refusal)) => bail!("{}", refusal.message),
        written => written.with_context(|| format!("updating {group}")),
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    /// A Pipeline, a shard and its parent.
    pub(crate) fn groups() -> [Group; 3] {
        let object = |name, spec| json!({ "metadata": { "name": name }, "spec": spec });
        let shard = json!({ "shard": { "parent": "shop", "index": 1, "slots": "0" } });
        [
            Group::Pipeline(serde_json::from_value(object("tea", json!({}))).unwrap()),
            Group::Pipeline(serde_json::from_value(object("shop-s1", shard)).unwrap()),
            Group::Sharded(serde_json::from_value(object("shop", json!({}))).unwrap()),
        ]
    }

    #[test]
    fn each_refusal_names_what_to_do_instead() {
        let [plain, shard, parent] = groups();
        assert!(refuse_shard(&plain, "pause").is_ok() && refuse_shard(&parent, "pause").is_ok());
        let refusal = refuse_shard(&shard, "pause").unwrap_err().to_string();
        assert!(
            refusal.ends_with("kubectl pipeline pause shop"),
            "{refusal}"
        );
        assert!(refuse_shared_password(&plain).is_ok());
        for group in [shard, parent] {
            let refusal = refuse_shared_password(&group).unwrap_err().to_string();
            assert!(
                refusal.ends_with("spec.template.auth.secret of shardedpipeline/shop"),
                "{refusal}"
            );
        }
    }
}
