//! `kubectl pipeline`: kubectl runs every program of the name `kubectl-…` that it finds in the path.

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
            // To whom else could a failure to print be told?
            drop(writeln!(io::stderr(), "error: {error:#}"));
            ExitCode::FAILURE
        }
    }
}
