//! The `duke` program: reads its arguments, runs Duke on a single-threaded runtime, and flushes the log before it exits.

use std::io::{Write as _, stderr, stdout};
use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;

use duke::argument::{self, Arguments, USAGE};

fn main() -> ExitCode {
    let failed = match argument::parse(std::env::args().skip(1)) {
        Ok(Arguments::Help) => print(USAGE).err(),
        Ok(Arguments::Run { config, lines }) => start(&config, &lines).err(),
        Ok(Arguments::Version) => print(concat!("duke ", env!("CARGO_PKG_VERSION"), "\n")).err(),
        Err(error) => Some(error.into()),
    };
    duke::log::finish();
    let Some(error) = failed else {
        return ExitCode::SUCCESS;
    };
    if matches!(error.downcast_ref(), Some(duke::RunError::Told)) {
        return ExitCode::FAILURE;
    }
    // A failure to print the error cannot be reported anywhere.
    drop(writeln!(stderr(), "{error:#}"));
    ExitCode::FAILURE
}

fn start(config: &Path, lines: &[String]) -> anyhow::Result<()> {
    // A single engine makes all decisions, so a second thread would only add wake-ups.
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        // Keep the thread that persists votes. Once the process limit is reached, no new one could be started.
        .thread_keep_alive(Duration::MAX)
        .build()?;
    runtime.block_on(duke::run(config, lines))?;
    duke::log::finish();
    // Exit without waiting for thousands of connections or for a write to a hanging disk. Such a write has not been acknowledged as
    // durable.
    std::process::exit(0);
}

fn print(text: &str) -> anyhow::Result<()> {
    Ok(stdout().write_all(text.as_bytes())?)
}
