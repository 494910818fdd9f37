//! The command `cli`: replaces this process with `kubectl exec`, which runs a logged-in client in the master's pod.

use std::io::{self, IsTerminal as _};

use anyhow::Context as _;

use crate::{
    api::Pipeline,
    plugin::{
        cluster::{Cluster, group::Group, kubectl::cli},
        output::progress::note,
    },
};

pub(super) async fn run(
    cluster: &Cluster,
    name: Option<&str>,
    words: &[String],
) -> anyhow::Result<()> {
    let group = &Box::pin(Group::resolve(cluster, name)).await?;
    let pipelines = group.pipelines(cluster).await?;
    let has_master = |it: &&Pipeline| it.status.as_ref().is_some_and(|it| it.master.is_some());
    let pipeline = match group {
        Group::Pipeline(it) => &**it,
        Group::Sharded(_) => pipelines.iter().find(has_master).with_context(|| {
            let name = group.name();
            format!("no shard of {name} has a master; for the cause, run: kubectl pipeline explain {name}")
        })?,
    };
    if pipelines.len() > 1 {
        note(
            "Commands without a key, such as DBSIZE, SCAN and FLUSHALL, apply only to the current shard.",
        );
    }
    let (place, login) = cluster.master(pipeline).await?;
    let file = match login.password() {
        None => None,
        Some(password) => {
            let file = cli::new_file();
            let laid = cluster.kubectl.feed(&place.deposit(&file), password).await;
            laid.context(
                "passing the password to the master pod, which requires permission to create pods/exec and a shell in the image",
            )?;
            Some(file)
        }
    };
    let is_terminal = io::stdin().is_terminal() && io::stdout().is_terminal();
    let words = place.open(&login, file.as_deref(), is_terminal, words);
    Err(cluster.kubectl.replace_this_process(&words))
}
