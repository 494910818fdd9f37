//! The operator's binary: arguments, logs and traces, and which command to run.

use std::io::Write as _;

use anyhow::Context as _;
use clap::Parser as _;
use pipeline_operator::{
    api, cli, plugin, run,
    telemetry::{self, traces::Traces},
};

fn main() -> anyhow::Result<()> {
    let arguments = cli::Arguments::parse();
    match arguments.command.unwrap_or_default() {
        cli::Command::Crd => std::io::stdout()
            .write_all(api::crd::crds_yaml().as_bytes())
            .context("writing the CRDs"),
        cli::Command::Run => {
            let (log, run) = (arguments.log, arguments.run);
            let runtime = tokio::runtime::Builder::new_multi_thread()
                .enable_all()
                .build()
                .context("starting the runtime")?;
            // Dropped before the runtime, which sends the last spans.
            let traces = Some(log.otlp_endpoint)
                .filter(|endpoint| !endpoint.is_empty())
                .map(|endpoint| Traces::start(&endpoint, &run.pod_name, runtime.handle()))
                .transpose()?;
            telemetry::init(&log.log_level, log.log_format, traces.as_ref())?;
            runtime.block_on(run::run(run))
        }
        cli::Command::Switchover => tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()
            .context("starting the runtime")?
            .block_on(Box::pin(plugin::run_switchover())),
        cli::Command::Version => writeln!(
            std::io::stdout(),
            "pipeline-operator {}",
            env!("CARGO_PKG_VERSION")
        )
        .context("writing the version"),
    }
}
