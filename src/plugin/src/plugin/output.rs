//! The lowest layer: what the plugin prints and asks. Nothing here contacts a cluster.
//!
//! Results go to standard output, as text, JSON or YAML. Progress and notes go to standard error, so that a script can parse the
//! result.

use std::io::{self, Write as _};

use anyhow::Context as _;
use clap::ValueEnum;
use serde::Serialize;

use crate::api::yaml;

pub(crate) mod chart;
pub(crate) mod error;
pub(crate) mod progress;
pub(crate) mod prompt;
pub(crate) mod table;
pub(crate) mod terminal;
pub(crate) mod time;

/// A machine-readable output format.
#[derive(Clone, Copy, Debug, Eq, PartialEq, ValueEnum)]
pub(crate) enum Format {
    /// JSON.
    Json,
    /// YAML.
    Yaml,
}

/// Serialises a result.
pub(crate) fn written(value: &impl Serialize, format: Format) -> anyhow::Result<String> {
    match format {
        Format::Json => serde_json::to_string_pretty(value)
            .map(|text| text + "\n")
            .context("writing JSON"),
        Format::Yaml => yaml::to_string(value).context("writing YAML"),
    }
}

/// Prints to standard output, and flushes it.
pub(crate) fn say(text: &str) -> anyhow::Result<()> {
    let mut out = io::stdout().lock();
    out.write_all(text.as_bytes())
        .and_then(|()| out.flush())
        .context("printing")
}
