//! The `duke-agent` program: reads its arguments, sets up logs and the runtime, and runs.

use std::io::{self, Write as _, stderr, stdout};
use std::process::ExitCode;

use anyhow::Context as _;
use duke_agent::settings::{self, Arguments, USAGE};
use tracing_subscriber::filter::LevelFilter;

/// Threads for blocking work. One can resolve the Dukes' name while another writes to a disk that hangs.
const BLOCKING_THREADS: usize = 2;

fn main() -> ExitCode {
    obey().unwrap_or_else(|error| {
        // A failure to print the error cannot be reported anywhere.
        drop(writeln!(stderr(), "{error:#}"));
        ExitCode::FAILURE
    })
}

fn obey() -> anyhow::Result<ExitCode> {
    match settings::parse(std::env::args_os().skip(1))? {
        Arguments::Help => print(USAGE)?,
        Arguments::Idle => return start(duke_agent::idle()),
        Arguments::Install(folder) => duke_agent::install(&folder)
            .with_context(|| format!("cannot install the agent in {}", folder.display()))?,
        Arguments::PreStop(socket) => duke_agent::pre_stop(&socket)
            .with_context(|| format!("cannot reach an agent at {}", socket.display()))?,
        Arguments::Run(settings) => return start(duke_agent::run(*settings)),
        Arguments::Version => print(concat!("duke-agent ", env!("CARGO_PKG_VERSION"), "\n"))?,
    }
    Ok(ExitCode::SUCCESS)
}

fn start(work: impl Future<Output = io::Result<ExitCode>>) -> anyhow::Result<ExitCode> {
    tracing_subscriber::fmt()
        .json()
        .flatten_event(true)
        // Reporting a failed log write could panic, which would end the agent and the server with it.
        .log_internal_errors(false)
        .with_max_level(LevelFilter::INFO)
        .init();
    // One thread suffices, because all tasks are idle nearly all the time.
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .max_blocking_threads(BLOCKING_THREADS)
        .build()?;
    let ended = runtime.block_on(work);
    // A DNS lookup that hangs must not delay the exit.
    runtime.shutdown_background();
    Ok(ended?)
}

fn print(text: &str) -> anyhow::Result<()> {
    Ok(stdout().write_all(text.as_bytes())?)
}
