//! `kubectl pipeline promote`: checks a standby, requests its promotion and shows the progress.
//!
//! The request is part of the spec, so the command can be interrupted and repeated at any point.

use std::{
    io::{self, IsTerminal as _},
    slice,
    time::Duration,
};

use anyhow::{Context as _, ensure};
use kube::ResourceExt as _;
use serde_json::{Value, json};
use tokio::time::{sleep, timeout};

use self::progress::{Progress, Steps};
use super::{
    agree, arguments::promote::PromoteArguments, ask, cluster::Cluster, edit,
    remedy::spent_standby as spent, say, terminal,
};
use crate::api::{Pipeline, Promote};

mod force;
mod link;
mod logins;
mod obstacles;
mod progress;
mod service;
pub(super) mod shards;
mod template;

/// Short, because applications cannot write until the command has moved their Services.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
const READ_TIMEOUT: Duration = Duration::from_secs(5);

pub(super) async fn run(cluster: &Cluster, arguments: PromoteArguments) -> anyhow::Result<()> {
    let name = &arguments.name;
    let pipeline = cluster.get(name).await?;
    let standby = pipeline.spec.standby.as_ref();
    let standby = standby
        .with_context(|| format!("pipeline/{name} is not a standby: it has no spec.standby"))?;
    if arguments.cancel {
        return cancel(cluster, &pipeline).await;
    }
    let is_spent = progress::is_promoted(&pipeline);
    ensure!(
        !(is_spent && arguments.prepare),
        "do not fence the source: {}",
        spent(name)
    );
    service::check(cluster, &pipeline, &arguments.services, false).await?;
    if !progress::has_begun(&pipeline) {
        let extended = service::extended(&pipeline, &arguments.services);
        let groups = slice::from_ref(&pipeline);
        let logins = logins::check(cluster, &pipeline, groups).await;
        let warnings = obstacles::check(&extended, logins, arguments.force)?;
        say(&progress::missing_commands(groups))?;
        if arguments.force {
            let warnings = warnings.iter().map(|it| ["Warning: ", it, "\n"].concat());
            confirm(
                &(warnings.collect::<String>() + &progress::risk(&pipeline)),
                arguments.yes,
            )?;
            request(cluster, &pipeline, Promote::Force).await?;
            say(&format!(
                "The request stays in effect if you interrupt this command. To withdraw it: kubectl pipeline promote {name} --cancel\n"
            ))?;
        } else if standby.promote == Promote::Never {
            edit::ensure_not_applied(&pipeline.metadata, &["spec", "standby", "promote"])?;
            say(&progress::check(groups, &warnings, arguments.yes)?)?;
            accept_missing_commands(groups, &arguments).await?;
            request(cluster, &pipeline, Promote::WhenFenced).await?;
            say(&format!(
                "Requested the promotion. To withdraw it, run: kubectl pipeline promote {name} --cancel\n"
            ))?;
        }
    }
    let Some(promoted) = Box::pin(wait(cluster, name, arguments.prepare)).await? else {
        return say(&format!(
            "Ready for the cut-over. To start it, {}.\n",
            progress::FENCE
        ));
    };
    if is_spent {
        say(&format!("Note: {}\n", spent(name)))?;
    }
    service::take_over(cluster, &promoted, &arguments.services, false).await?;
    say(&progress::next_steps(&promoted))
}

/// Lets a user at a terminal stop a cut-over that would follow the warning at once. A script gets only the warning.
async fn accept_missing_commands(
    groups: &[Pipeline],
    arguments: &PromoteArguments,
) -> anyhow::Result<()> {
    let is_interactive = io::stdin().is_terminal() && terminal::is_there();
    let asks =
        is_interactive && !arguments.prepare && !progress::missing_commands(groups).is_empty();
    agree(arguments.yes || !asks).await
}

/// Prints each step. Returns the promoted Pipeline, or `None` if `until_fence` ended the wait.
async fn wait(
    cluster: &Cluster,
    name: &str,
    until_fence: bool,
) -> anyhow::Result<Option<Pipeline>> {
    let mut steps = Steps::default();
    loop {
        if let Ok(Ok(found)) = timeout(READ_TIMEOUT, cluster.pipelines.get_opt(name)).await {
            let pipeline = found.with_context(|| format!("pipeline/{name} was deleted"))?;
            let pipeline = pipeline.effective();
            let progress = Progress::of(&pipeline)?;
            if until_fence && progress == Progress::Fence {
                return Ok(None);
            }
            say(&steps.unseen(&progress.to_string()))?;
            match progress {
                Progress::Promoted(_) => return Ok(Some(pipeline)),
                Progress::Fence | Progress::Waiting(_) => sleep(POLL_INTERVAL).await,
            }
        } else {
            say(&steps.unseen(&format!("  cannot read pipeline/{name}; retrying")))?;
            sleep(POLL_INTERVAL * 10).await;
        }
    }
}

async fn cancel(cluster: &Cluster, pipeline: &Pipeline) -> anyhow::Result<()> {
    let name = pipeline.name_any();
    // The reply shows whether the operator was faster.
    let is_late = progress::has_begun(pipeline)
        || progress::has_begun(&request(cluster, pipeline, Promote::Never).await?);
    ensure!(
        !is_late,
        "too late: the promotion of pipeline/{name} has begun or finished; keep the source fenced"
    );
    say(&format!(
        "pipeline/{name} remains a standby. If you fenced the source, lift the fence.\n"
    ))
}

fn confirm(risk: &str, yes: bool) -> anyhow::Result<()> {
    say(risk)?;
    if !yes {
        ensure!(
            io::stdin().is_terminal(),
            "standard input is not a terminal; pass --yes to confirm"
        );
        ensure!(
            ask("Type 'lose data' to confirm: ")? == "lose data",
            "cancelled; nothing was changed"
        );
    }
    Ok(())
}

async fn request(
    cluster: &Cluster,
    pipeline: &Pipeline,
    promote: Promote,
) -> anyhow::Result<Pipeline> {
    patch(
        cluster,
        pipeline,
        json!({ "standby": { "promote": promote } }),
    )
    .await
}

async fn patch(cluster: &Cluster, pipeline: &Pipeline, spec: Value) -> anyhow::Result<Pipeline> {
    let name = pipeline.name_any();
    let patch = json!({ "metadata": { "uid": pipeline.uid() }, "spec": spec });
    let patched = Box::pin(edit::patch(&cluster.pipelines, &name, patch)).await;
    let patched = patched.with_context(|| format!("patching pipeline/{name}"))?;
    Ok(patched.effective())
}
