//! `kubectl pipeline promote`: checks a standby, requests its promotion and shows the progress.
//!
//! The request is part of the spec, so the command can be interrupted and repeated at any point.

use std::{
    io::{self, IsTerminal as _},
    slice,
    time::Duration,
};

use anyhow::{Context as _, ensure};

use self::cut_over::AtFence;
use super::{arguments::promote::PromoteArguments, remedy::spent_standby as spent};
use crate::{
    api::{AdditionalService, Pipeline, Promote},
    plugin::{
        cluster::{Cluster, edit, group::Group},
        output::{
            prompt::{agree, ask},
            say, terminal,
        },
    },
};

pub(super) mod cut_over;
mod finding;
mod force;
mod link;
mod logins;
mod obstacles;
mod progress;
pub(super) mod service;
mod shards;
mod standby;

/// Short, because applications cannot write until the command has moved their Services.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
const READ_TIMEOUT: Duration = Duration::from_secs(5);

pub(super) async fn run(
    cluster: &Cluster,
    group: &Group,
    arguments: &PromoteArguments,
) -> anyhow::Result<()> {
    match group {
        Group::Pipeline(it) => Box::pin(promote(cluster, group, it, arguments)).await,
        Group::Sharded(it) => {
            let shards = group.pipelines(cluster).await?;
            Box::pin(shards::run(cluster, group, it, &shards, arguments)).await
        }
    }
}

/// `group` is the `pipeline`.
async fn promote(
    cluster: &Cluster,
    group: &Group,
    pipeline: &Pipeline,
    arguments: &PromoteArguments,
) -> anyhow::Result<()> {
    let name = &arguments.name;
    let standby = pipeline.spec.standby.as_ref();
    let standby = standby
        .with_context(|| format!("pipeline/{name} is not a standby: it has no spec.standby"))?;
    if arguments.cancel {
        return Box::pin(cut_over::cancel(cluster, group)).await;
    }
    let is_spent = progress::is_promoted(pipeline);
    ensure!(
        !(is_spent && arguments.prepare),
        "do not fence the source: {}",
        spent(name)
    );
    check_services(cluster, group, &arguments.services).await?;
    if !group.has_begun() {
        let groups = slice::from_ref(pipeline);
        let warnings = Box::pin(check(
            cluster,
            group,
            groups,
            &arguments.services,
            arguments.force,
        ))
        .await?;
        say(&finding::missing_commands(groups))?;
        if arguments.force {
            let warnings = warnings.iter().map(|it| ["Warning: ", it, "\n"].concat());
            confirm(
                &(warnings.collect::<String>() + &progress::risk(pipeline)),
                arguments.yes,
            )?;
            group.request(cluster, Promote::Force).await?;
            say(&format!(
                "The request stays in effect if you interrupt this command. To withdraw it: kubectl pipeline promote {name} --cancel\n"
            ))?;
        } else if standby.promote == Promote::Never {
            edit::ensure_not_applied(&pipeline.metadata, &["spec", "standby", "promote"])?;
            say(&progress::check(groups, &warnings, arguments.yes)?)?;
            accept_missing_commands(groups, arguments).await?;
            group.request(cluster, Promote::WhenFenced).await?;
            say(&format!(
                "Requested the promotion. To withdraw it, run: kubectl pipeline promote {name} --cancel\n"
            ))?;
        }
    }
    let at_fence = if arguments.prepare {
        AtFence::Return
    } else {
        AtFence::Wait
    };
    let Some(promoted) = Box::pin(cut_over::wait(cluster, group, at_fence)).await? else {
        return say(&format!(
            "Ready for the cut-over. To start it, {}.\n",
            progress::FENCE
        ));
    };
    if is_spent {
        say(&format!("Note: {}\n", spent(name)))?;
    }
    finish(cluster, &promoted, &arguments.services).await
}

/// Lets a user at a terminal stop a cut-over that would follow the warning at once. A script gets only the warning.
async fn accept_missing_commands(
    groups: &[Pipeline],
    arguments: &PromoteArguments,
) -> anyhow::Result<()> {
    let is_interactive = io::stdin().is_terminal() && terminal::is_there();
    let asks =
        is_interactive && !arguments.prepare && !finding::missing_commands(groups).is_empty();
    agree(arguments.yes || !asks).await
}

/// The checks before the cut-over of `migrate`, whose user has agreed to the plan. Returns the warnings.
///
/// # Errors
/// When applications could not use the group, or it differs from the source in what they rely on.
pub(super) async fn check_for_move(
    cluster: &Cluster,
    group: &Group,
    followers: &[Pipeline],
    services: &[AdditionalService],
) -> anyhow::Result<Vec<String>> {
    // The link stops copying from the master within seconds.
    let failures = finding::failures(followers).filter(|it| it.kind != finding::Kind::Topology);
    let failures: Vec<_> = failures.map(|it| it.text).collect();
    ensure!(
        failures.is_empty(),
        "checks failed:\n  {}",
        failures.join("\n  ")
    );
    say(&finding::missing_commands(followers))?;
    check(cluster, group, followers, services, false).await
}

/// Checks the logins and the spec. Returns the warnings, and with `force` also what would be a refusal.
async fn check(
    cluster: &Cluster,
    group: &Group,
    followers: &[Pipeline],
    services: &[AdditionalService],
    force: bool,
) -> anyhow::Result<Vec<String>> {
    let view = group.view();
    let logins = logins::check(cluster, &view, followers).await;
    let extended = service::extended(&view, services);
    if group.is_sharded() {
        obstacles::check_template(&extended, logins, force)
    } else {
        obstacles::check(&extended, logins, force)
    }
}

/// Checks that the Services can be taken over, and warns of the ports that they lose.
async fn check_services(
    cluster: &Cluster,
    group: &Group,
    services: &[AdditionalService],
) -> anyhow::Result<()> {
    let losses = Box::pin(service::check(cluster, group, services)).await?;
    losses
        .iter()
        .try_for_each(|it| say(&format!("Warning: {it}.\n")))
}

/// Takes the Services over, and prints what is left to do.
async fn finish(
    cluster: &Cluster,
    group: &Group,
    services: &[AdditionalService],
) -> anyhow::Result<()> {
    Box::pin(service::take_over(cluster, group, services)).await?;
    let root = group.root().join(".");
    for AdditionalService { name, target, .. } in services {
        say(&format!(
            "Keep {{ name: {name}, target: {target:?} }} in {root}.services.additional.\n"
        ))?;
    }
    say(&progress::next_steps(&group.view()))
}

pub(super) fn confirm(risk: &str, yes: bool) -> anyhow::Result<()> {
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
