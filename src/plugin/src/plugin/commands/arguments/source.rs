//! The arguments of `kubectl pipeline import` and `migrate`.

use std::path::PathBuf;

use clap::{Args, ValueEnum, ValueHint};

use crate::{api::shard::SHARDS_MAX, plugin::source::choices::Choices};

#[derive(Args, Clone, Debug, Eq, PartialEq)]
pub(crate) struct ImportArguments {
    /// service/NAME, or a file to read. Defaults to standard input.
    #[arg(value_name = "SOURCE", value_hint = ValueHint::FilePath)]
    pub(crate) source: Option<PathBuf>,
    /// Name of the result. Defaults to the Service's name without a suffix such as -master, or for chart values to redis.
    #[arg(long, value_hint = ValueHint::Other)]
    pub(crate) name: Option<String>,
    /// Make the Pipeline a standby of the old deployment. For chart values, --name must be the release name.
    #[arg(long)]
    pub(crate) follow: bool,
    /// Write a sharded Pipeline with this many shards, from any source or from a Pipeline. A cluster defaults to its own number.
    #[arg(long, value_name = "NUMBER", value_hint = ValueHint::Other)]
    #[arg(value_parser = clap::value_parser!(u16).range(1..=i64::from(SHARDS_MAX)))]
    pub(crate) shards: Option<u16>,
    /// Convert a file with one server to a group of one pod, without a separate Duke pod. A Service with one server always is.
    #[arg(long, conflicts_with = "shards")]
    pub(crate) one_pod: bool,
    /// What to print.
    #[arg(short, long, value_enum, default_value = "manifest")]
    pub(crate) output: Output,
    #[command(flatten)]
    pub(crate) choices: Choices,
    /// The server's redis.conf, if it refuses CONFIG GET.
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    pub(crate) config: Option<PathBuf>,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq, ValueEnum)]
pub(crate) enum Output {
    /// A manifest for kubectl apply.
    Manifest,
    /// Values for the chart pipeline.
    Values,
}

#[derive(Args, Clone, Debug, Default, Eq, PartialEq)]
#[expect(clippy::struct_excessive_bools, reason = "each is a command-line flag")]
pub(crate) struct MigrateArguments {
    /// A Service of the old deployment, as service/NAME.
    #[arg(value_hint = ValueHint::Other)]
    pub(crate) service: String,
    /// Name of the new group, or of a standby that you have created. Defaults to the Service's name without a suffix such as -master.
    #[arg(long, value_hint = ValueHint::Other)]
    pub(crate) name: Option<String>,
    #[command(flatten)]
    pub(crate) choices: Choices,
    /// Print the plan and change nothing.
    #[arg(long, conflicts_with = "undo")]
    pub(crate) dry_run: bool,
    /// Return to the old deployment, with all writes since the move.
    #[arg(long)]
    pub(crate) undo: bool,
    /// Return without copying the data back. The writes since the move are lost.
    #[arg(long, requires = "undo")]
    pub(crate) discard_writes: bool,
    /// Skip the confirmation.
    #[arg(long)]
    pub(crate) yes: bool,
}
