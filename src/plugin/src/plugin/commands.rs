//! The top layer: the dispatcher, and one module for each command or family of commands.
//!
//! A command that takes a name resolves it once into a [`Group`], and handles both kinds itself.

use std::process::ExitCode;

use self::arguments::{Arguments, Command, promote::PromoteArguments};
use super::{
    cluster::{Cluster, group::Group},
    output::say,
};

pub(super) mod arguments;
mod backup;
mod client;
mod completion;
mod data_loss;
mod drill;
mod explain;
mod fleet;
mod groups;
mod history;
mod import;
mod inspection;
mod lifecycle;
mod logs;
mod memory;
pub(super) mod migrate;
mod order;
mod promote;
mod remedy;
mod repair;
mod report;
mod screen;
mod status;
mod switchover;
mod top;
mod undo;
mod watch;
mod writes;

pub(super) async fn dispatch(arguments: Arguments) -> anyhow::Result<ExitCode> {
    let Arguments {
        command,
        namespace,
        context,
    } = arguments;
    // Some commands work without a cluster, so each opens it itself.
    let open = || Box::pin(Cluster::open(namespace.clone(), context.clone()));
    match command {
        Command::Status(it) => Box::pin(status::run(&open().await?, &it)).await,
        Command::Watch { name } => Box::pin(watch::run(&open().await?, name.as_deref())).await,
        Command::Explain { name, output } => {
            Box::pin(explain::run(&open().await?, name.as_deref(), output)).await
        }
        Command::History { name, output } => {
            Box::pin(history::run(&open().await?, name.as_deref(), output)).await
        }
        Command::Logs(it) => logs::run(&open().await?, &it).await,
        Command::Cli { name, words } => {
            Box::pin(client::run(&open().await?, name.as_deref(), &words)).await
        }
        Command::Report { name, file } => {
            Box::pin(report::run(&open().await?, name.as_deref(), file)).await
        }
        Command::Switchover { name, to } => {
            Box::pin(switchover::run(&open().await?, &name, to)).await
        }
        Command::AcceptDataLoss { name, pod, yes } => {
            Box::pin(data_loss::run(&open().await?, &name, &pod, yes)).await
        }
        Command::Pause { name } => lifecycle::set_paused(&open().await?, &name, true).await,
        Command::Resume { name } => lifecycle::set_paused(&open().await?, &name, false).await,
        Command::Hibernate { name } => lifecycle::set_hibernated(&open().await?, &name, true).await,
        Command::Wake { name } => lifecycle::set_hibernated(&open().await?, &name, false).await,
        Command::Restart { name } => lifecycle::restart(&open().await?, &name).await,
        Command::RotatePasswords { name, clients } => {
            lifecycle::rotate_passwords(&open().await?, &name, clients).await
        }
        Command::Promote(it) => Box::pin(promote(&open().await?, &it)).await,
        Command::Backup(it) => Box::pin(backup::run(it, namespace.clone(), context.clone())).await,
        Command::Import(it) => return Box::pin(import::run(open(), &it)).await,
        Command::Migrate(it) => Box::pin(migrate::run(&open().await?, &it)).await,
        Command::Completion => say(completion::PROGRAM),
        Command::Complete { words } => say(&completion::answer(words).await),
        Command::Drill(it) => Box::pin(drill::run(&open().await?, &it)).await,
        Command::Fleet(it) => Box::pin(fleet::run(&open().await?, &it)).await,
        Command::Memory(it) => Box::pin(memory::run(&open().await?, &it)).await,
        Command::Top(it) => Box::pin(top::run(&open().await?, &it)).await,
        Command::Writes(it) => Box::pin(writes::run(&open().await?, it)).await,
        Command::Undo(it) => Box::pin(undo::run(&open().await?, &it)).await,
    }
    .map(|()| ExitCode::SUCCESS)
}

/// The promotion of a `ShardedPipeline` that takes over the Service of a running deployment is a `migrate`.
async fn promote(cluster: &Cluster, arguments: &PromoteArguments) -> anyhow::Result<()> {
    let group = Box::pin(Group::resolve(cluster, Some(&arguments.name))).await?;
    lifecycle::refuse_shard(&group, "promote")?;
    if group.is_sharded()
        && let Some(it) = Box::pin(migrate::for_promotion(cluster, &group, arguments)).await?
    {
        return Box::pin(migrate::run(cluster, &it)).await;
    }
    Box::pin(promote::run(cluster, &group, arguments)).await
}
