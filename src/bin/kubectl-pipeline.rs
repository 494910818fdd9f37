//! The `kubectl pipeline` executable. kubectl runs any program named `kubectl-…` on `PATH` as a
//! plugin.

use std::{
    io::{self, Write as _},
    process::ExitCode,
};

use pipeline_plugin::plugin;

#[tokio::main(flavor = "current_thread")]
async fn main() -> ExitCode {
    match Box::pin(plugin::run()).await {
        Ok(code) => code,
        Err(error) => {
            // If stderr is closed, there is nowhere left to report the error.
            drop(writeln!(io::stderr(), "error: {error:#}"));
            ExitCode::FAILURE
        }
    }
}
