//! What people do with Pipelines beyond `kubectl get` and `kubectl apply`: look at one as a whole, ask what it waits
//! for, and give it orders that are no part of its spec.
//!
//! Reads what the operator wrote in the status and what Kubernetes knows of the pods; needs no right beyond those to
//! get, list, watch and patch Pipelines, and to list and watch pods. What takes more says so: events, logs, the Secret
//! with the clients' password, and `exec` in pods. `kubectl` is one of three arms of this module, beside `cluster`, which
//! reads, and `order`, which writes; everything else is pure.

use std::{
    io::{self, IsTerminal as _, Write as _},
    path::PathBuf,
    process::ExitCode,
    slice,
    time::{Duration, Instant},
};

use anyhow::{Context as _, anyhow, bail, ensure};
use jiff::Timestamp;
use serde::Serialize;
use serde_json::json;

pub use self::migrate::switchover::run as run_switchover;
use self::{
    arguments::{Arguments, Command, Format, LogArguments, StatusArguments},
    capacity::{Capacity, Pages},
    cluster::Cluster,
    coverage::Coverage,
    explain::Explanation,
    history::History,
    kubectl::{cli, logs},
    report::Report,
    screen::Overview,
};
use crate::api::yaml;
use clap::{CommandFactory as _, Parser as _};

mod arguments;
mod backup;
mod backup_job;
mod capacity;
mod chart;
mod cluster;
mod completion;
mod coverage;
mod drill;
mod edit;
mod error;
mod explain;
mod fleet;
mod groups;
mod history;
mod import;
mod inspection;
mod kubectl;
mod lifecycle;
mod manifest;
mod memory;
mod migrate;
mod order;
mod progress;
mod promote;
mod protection;
mod remedy;
mod repair;
mod report;
mod screen;
mod session;
mod sharded;
mod survey;
mod table;
mod terminal;
mod time;
mod top;
mod undo;
mod watch;
mod workload;
mod writes;

/// How long a verb may be silent.
const SILENCE: Duration = Duration::from_secs(2);

/// The definition of every command and option of `kubectl pipeline`.
#[must_use]
pub fn command() -> clap::Command {
    Arguments::command()
}

/// Runs the command line of this process.
///
/// # Errors
/// What is wrong, and what to do about it.
pub async fn run() -> anyhow::Result<ExitCode> {
    let result = Box::pin(dispatch(Arguments::parse())).await;
    result.map_err(|it| anyhow!(error::describe(it)))
}

async fn dispatch(arguments: Arguments) -> anyhow::Result<ExitCode> {
    let Arguments {
        command,
        namespace,
        context,
    } = arguments;
    // Nothing is looked for before somebody waits for it: some verbs need no cluster.
    let open = || Box::pin(Cluster::open(namespace.clone(), context.clone()));
    let opened = match sharded::name(&command) {
        Some(_) => Some(open().await?),
        None => None,
    };
    if let Some(cluster) = &opened
        && Box::pin(sharded::run(cluster, &command)).await?
    {
        return Ok(ExitCode::SUCCESS);
    }
    let cluster = async {
        match opened {
            Some(cluster) => Ok(cluster),
            None => open().await,
        }
    };
    match command {
        Command::Status(arguments) => Box::pin(status(&cluster.await?, arguments)).await,
        Command::Watch { name } => watch(&cluster.await?, name).await,
        Command::Explain { name, output } => explain(&cluster.await?, name, output).await,
        Command::History { name, output } => history(&cluster.await?, name, output).await,
        Command::Logs(arguments) => show_logs(&cluster.await?, arguments).await,
        Command::Cli { name, words } => open_client(&cluster.await?, name, &words).await,
        Command::Switchover { name, to } => switch_over(&cluster.await?, &name, to).await,
        Command::Pause { name } => lifecycle::set_paused(&cluster.await?, &name, true).await,
        Command::Resume { name } => lifecycle::set_paused(&cluster.await?, &name, false).await,
        Command::Hibernate { name } => {
            lifecycle::set_hibernated(&cluster.await?, &name, true).await
        }
        Command::Wake { name } => lifecycle::set_hibernated(&cluster.await?, &name, false).await,
        Command::Promote(arguments) => Box::pin(promote::run(&cluster.await?, arguments)).await,
        Command::Restart { name } => restart(&cluster.await?, &name).await,
        Command::RotatePasswords { name, clients } => {
            rotate_passwords(&cluster.await?, &name, clients).await
        }
        Command::AcceptDataLoss { name, pod, yes } => {
            accept_data_loss(&cluster.await?, &name, &pod, yes).await
        }
        Command::Backup(command) => {
            Box::pin(backup::run(command, namespace.clone(), context.clone())).await
        }
        Command::Report { name, file } => write_report(&cluster.await?, name, file).await,
        Command::Import(arguments) => {
            return Box::pin(import::command::run(cluster, &arguments)).await;
        }
        Command::Migrate(arguments) => Box::pin(migrate::run(&cluster.await?, &arguments)).await,
        Command::Completion => say(completion::PROGRAM),
        Command::Complete { words } => say(&completion::answer(words).await),
        Command::Drill(arguments) => {
            let cluster = cluster.await?;
            sharded::refuse_drill(&cluster, &arguments.name).await?;
            Box::pin(drill::run(&cluster, &arguments)).await
        }
        Command::Fleet(arguments) => Box::pin(fleet::run(&cluster.await?, &arguments)).await,
        Command::Memory(arguments) => Box::pin(memory::run(&cluster.await?, &arguments)).await,
        Command::Top(arguments) => Box::pin(top::run(&cluster.await?, &arguments)).await,
        Command::Writes(arguments) => Box::pin(writes::run(&cluster.await?, arguments)).await,
        Command::Undo(arguments) => Box::pin(undo::run(&cluster.await?, &arguments)).await,
    }
    .map(|()| ExitCode::SUCCESS)
}

async fn status(cluster: &Cluster, arguments: StatusArguments) -> anyhow::Result<()> {
    let StatusArguments {
        mut name,
        all_namespaces,
        output,
    } = arguments;
    if name.is_none() && !all_namespaces {
        name = groups::only_name(cluster).await;
    }
    let Some(name) = name else {
        return Box::pin(groups::run(cluster, all_namespaces, output)).await;
    };
    let pipeline = cluster.get(&name).await?;
    let mut overview = Overview::of(&pipeline, &cluster.pods(&name).await?);
    let pages = Box::pin(Pages::read(
        &cluster.client,
        &cluster.namespace,
        slice::from_ref(&pipeline),
    ))
    .await;
    overview.memory = Capacity::of(&pipeline, &pages);
    match output {
        Some(format) => say(&written(&overview, format)?),
        None => say(&terminal::coloured(
            overview.text(Timestamp::now()),
            overview.phase,
        )),
    }
}

async fn watch(cluster: &Cluster, name: Option<String>) -> anyhow::Result<()> {
    watch::run(cluster, &cluster.name(name).await?).await
}

async fn explain(
    cluster: &Cluster,
    name: Option<String>,
    output: Option<Format>,
) -> anyhow::Result<()> {
    let name = cluster.name(name).await?;
    let pipeline = cluster.get(&name).await?;
    let overview = Overview::of(&pipeline, &cluster.pods(&name).await?);
    // Who may not read events is told the rest.
    let events = cluster.events(&pipeline).await.unwrap_or_default();
    let now = Timestamp::now();
    let coverage = Coverage::read(cluster).await;
    let Some(format) = output else {
        return say(&[explain::text(&overview, &events, now), coverage.text()].join("\n"));
    };
    let mut all = json!(Explanation::of(&overview, &events, now));
    all["lostNode"] = json!(coverage);
    say(&written(&all, format)?)
}

async fn history(
    cluster: &Cluster,
    name: Option<String>,
    output: Option<Format>,
) -> anyhow::Result<()> {
    let pipeline = cluster.get(&cluster.name(name).await?).await?;
    let history = History::of(&pipeline, cluster.events(&pipeline).await);
    match output {
        Some(format) => say(&written(&history, format)?),
        None => say(&history.text(Timestamp::now())),
    }
}

async fn show_logs(cluster: &Cluster, mut arguments: LogArguments) -> anyhow::Result<()> {
    let name = cluster.name(arguments.name.take()).await?;
    // kubectl finds no pods of a Pipeline that is not there, and says nothing.
    cluster.get(&name).await?;
    let words = logs::words(&name, &arguments);
    Err(cluster.kubectl.replace_this_process(&words))
}

async fn open_client(
    cluster: &Cluster,
    name: Option<String>,
    words: &[String],
) -> anyhow::Result<()> {
    let name = cluster.name(name).await?;
    let (place, login) = cluster.master(&name).await?;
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

async fn switch_over(cluster: &Cluster, name: &str, to: Option<String>) -> anyhow::Result<()> {
    let pipeline = cluster.get(name).await?;
    let to = match to.or_else(|| lifecycle::successor_of_failed_master(&pipeline)) {
        Some(to) => to,
        None => order::successor(name, &cluster.pods(name).await?)?,
    };
    with_progress(
        "waiting for the switchover",
        order::switch_over(cluster, &pipeline, &to),
    )
    .await?;
    say(&format!("{to} is master of pipeline/{name}\n"))
}

async fn restart(cluster: &Cluster, name: &str) -> anyhow::Result<()> {
    order::restart(&cluster.pipelines, name).await?;
    say(&format!(
        "Requested a rolling restart of pipeline/{name}. Follow it with: kubectl pipeline watch {name}\n"
    ))
}

async fn rotate_passwords(cluster: &Cluster, name: &str, clients: bool) -> anyhow::Result<()> {
    order::rotate_passwords(&cluster.pipelines, name, clients).await?;
    say(&format!(
        "Requested a password rotation for pipeline/{name}. Follow it with: kubectl pipeline watch {name}\n"
    ))
}

async fn accept_data_loss(
    cluster: &Cluster,
    name: &str,
    pod: &str,
    yes: bool,
) -> anyhow::Result<()> {
    let pipeline = cluster.get(name).await?;
    let question = order::question(&pipeline, pod)?;
    if yes {
        progress::note(&question);
    } else if !confirm(&question, pod)? {
        bail!("cancelled; nothing was changed");
    }
    let ordered = order::accept_data_loss(&cluster.pipelines, &pipeline, pod);
    with_progress("waiting for the operator", ordered).await?;
    say(&format!(
        "The operator has handled the request. Check the result with: kubectl pipeline status {name}\n"
    ))
}

async fn write_report(
    cluster: &Cluster,
    name: Option<String>,
    file: Option<PathBuf>,
) -> anyhow::Result<()> {
    let name = cluster.name(name).await?;
    let report = with_progress(
        "collecting objects and logs",
        Report::collect(cluster, &name),
    )
    .await?;
    save_report(&report, &name, file)
}

fn save_report(report: &Report, name: &str, file: Option<PathBuf>) -> anyhow::Result<()> {
    let file = file.unwrap_or_else(|| report::default_file(name, Timestamp::now()));
    let files = report.write(&file)?;
    let missing = report.missing().iter().map(|why| format!("  {why}\n"));
    let missing: String = missing.collect();
    let missing = if missing.is_empty() {
        missing
    } else {
        format!("These items could not be read:\n{missing}")
    };
    say(&format!(
        "{}\n{files}{missing}The archive contains no Secret data. Review the logs before sharing it.\n",
        file.display()
    ))
}

/// Says on the standard error what is being done, for as long as that takes.
fn with_progress<T>(what: &str, work: impl Future<Output = T>) -> impl Future<Output = T> {
    let (begun, mut work) = (Instant::now(), Box::pin(work));
    async move {
        loop {
            if let Ok(done) = tokio::time::timeout(SILENCE, &mut work).await {
                return done;
            }
            writeln!(io::stderr(), "{what} ({} s)", begun.elapsed().as_secs()).ok();
        }
    }
}

/// The same for programs.
fn written(value: &impl Serialize, format: Format) -> anyhow::Result<String> {
    match format {
        Format::Json => serde_json::to_string_pretty(value)
            .map(|text| text + "\n")
            .context("writing JSON"),
        Format::Yaml => yaml::to_string(value).context("writing YAML"),
    }
}

fn say(text: &str) -> anyhow::Result<()> {
    let mut out = io::stdout().lock();
    out.write_all(text.as_bytes())
        .and_then(|()| out.flush())
        .context("printing")
}

/// Asks the person at the terminal.
fn confirm(question: &str, name: &str) -> anyhow::Result<bool> {
    if !io::stdin().is_terminal() {
        bail!("{question}\nStandard input is not a terminal. Pass --yes to confirm.");
    }
    is_confirmed(question, name, ask)
}

/// Asks twice: for the name of what is kept, and for a word that nobody types by mistake.
fn is_confirmed(
    question: &str,
    name: &str,
    mut ask: impl FnMut(&str) -> anyhow::Result<String>,
) -> anyhow::Result<bool> {
    let first = format!("{question}\nType the pod's name to continue: ");
    let second = "This cannot be undone. Type 'lose data' to confirm: ";
    Ok(ask(&first)? == name && ask(second)? == "lose data")
}

/// Asks whether to continue, unless `--yes` was passed. Other tasks keep running meanwhile.
async fn agree(yes: bool) -> anyhow::Result<()> {
    if yes {
        return Ok(());
    }
    require_terminal(yes)?;
    let (answer, answered) = tokio::sync::oneshot::channel();
    // The runtime would wait for a blocking task of its own after an interrupt.
    std::thread::spawn(move || answer.send(ask("Continue? [y/N] ")));
    let word = answered.await??.to_lowercase();
    ensure!(
        word == "y" || word == "yes",
        "cancelled; nothing was changed"
    );
    Ok(())
}

/// Fails if a later [`agree`] could not ask.
fn require_terminal(yes: bool) -> anyhow::Result<()> {
    ensure!(
        yes || io::stdin().is_terminal(),
        "standard input is not a terminal; pass --yes to confirm"
    );
    Ok(())
}

fn ask(question: &str) -> anyhow::Result<String> {
    say(question)?;
    let mut line = String::new();
    io::stdin()
        .read_line(&mut line)
        .context("reading an answer")?;
    Ok(line.trim().to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_loss_is_accepted_by_the_pods_name_and_two_words() {
        for (typed, is_ordered) in [
            (&["pod-1", "lose data"][..], true),
            (&["pod-1", "yes"], false),
            (&["pod-1", ""], false),
            (&["pod-2"], false),
        ] {
            let mut typed = typed.iter();
            let person = |_: &str| Ok((*typed.next().unwrap()).to_owned());
            assert_eq!(is_confirmed("?", "pod-1", person).unwrap(), is_ordered);
        }
    }
}
