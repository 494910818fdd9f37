//! Sets up logging: one line per event on standard error, as JSON by default. `traces` exports spans.
//!
//! Use the same field names everywhere, so that logs can be searched: `pipeline` (namespace/name), `address`, `pod`, `epoch`,
//! `step`, `reason`, `error`. Prefer a constant, lower-case message, and put what varies into fields. Never log a secret.

use clap::ValueEnum;
use tracing_subscriber::{
    EnvFilter, Layer as _, fmt, layer::SubscriberExt as _, registry, util::SubscriberInitExt as _,
};

use self::traces::Traces;

#[cfg(test)]
pub(crate) mod collector;
pub mod traces;

/// How log lines look.
#[derive(Clone, Copy, Debug, Eq, PartialEq, ValueEnum)]
pub enum Format {
    /// One JSON object per line.
    Json,
    /// For people at a terminal.
    Text,
}

/// The log filter cannot be parsed.
#[derive(Debug, thiserror::Error)]
#[error("{filter:?} is no log filter")]
pub struct InvalidFilter {
    filter: String,
    source: tracing_subscriber::filter::ParseError,
}

/// Starts logging for the whole process, and tracing if `traces` is given. Only the first call has an effect.
///
/// # Errors
/// When `filter` (a level, or `target=level,…`) cannot be read.
pub fn init(filter: &str, format: Format, traces: Option<&Traces>) -> Result<(), InvalidFilter> {
    let directives = EnvFilter::try_new(filter).map_err(|source| InvalidFilter {
        filter: filter.to_owned(),
        source,
    })?;
    let lines = fmt::layer().with_writer(std::io::stderr);
    let lines = match format {
        Format::Json => lines.json().flatten_event(true).boxed(),
        Format::Text => lines.boxed(),
    };
    let started = registry()
        .with(lines.with_filter(directives))
        .with(traces.map(Traces::layer))
        .try_init();
    if let Err(error) = started {
        tracing::debug!(%error, "kept the logging that had been started before");
    }
    Ok(())
}
