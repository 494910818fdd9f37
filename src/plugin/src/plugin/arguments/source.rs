//! The arguments of `kubectl pipeline import` and `migrate`.

use std::path::PathBuf;

use clap::{Args, ValueEnum, ValueHint};
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;

use crate::api::{quantity, shard::SHARDS_MAX};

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

/// What the user decides about the group, and supplies about a running source.
#[derive(Args, Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct Choices {
    /// Memory limit of each server, such as 2Gi. Defaults to what the data needs, or to the source's limit if that is higher.
    #[arg(long, value_name = "SIZE", value_parser = size, value_hint = ValueHint::Other)]
    pub(crate) memory: Option<u64>,
    /// Server image. Defaults to the official image of the source's version.
    #[arg(long, value_hint = ValueHint::Other)]
    pub(crate) image: Option<String>,
    /// Leave out an ACL user of the source. Repeatable.
    #[arg(long = "without-user", value_name = "USER", value_hint = ValueHint::Other)]
    pub(crate) without_users: Vec<String>,
    #[command(flatten)]
    pub(crate) hints: Hints,
}

/// How to log in where the source's pods do not show it.
#[derive(Args, Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct Hints {
    /// A Secret with passwords or the certificate, if the source's pods do not refer to it. Repeatable.
    #[arg(long = "secret", value_name = "NAME", value_hint = ValueHint::Other)]
    pub(crate) secrets: Vec<String>,
    /// The ACL user to log in as. Defaults to the first one that may replicate.
    #[arg(long, value_hint = ValueHint::Other)]
    pub(crate) user: Option<String>,
}

fn size(text: &str) -> Result<u64, &'static str> {
    let bytes = quantity::bytes(&Quantity(text.to_owned()));
    bytes
        .filter(|it| *it >= 1 << 20)
        .ok_or("expected a size such as 512Mi or 2Gi")
}
