//! The arguments of `backup`, `backups` and `restore`.

use std::path::PathBuf;

use clap::{Args, Subcommand, ValueHint};

use super::data::RepairOptions;
use crate::plugin::output::Format;

/// The commands for backups.
#[derive(Clone, Debug, Eq, PartialEq, Subcommand)]
pub(crate) enum BackupCommand {
    /// Take a backup now, and wait until it is verified.
    Backup {
        /// Pipeline name.
        name: String,
        /// Return as soon as the Job exists.
        #[arg(long)]
        no_wait: bool,
        /// Also let the backups expire that are held because data was lost after them.
        #[arg(long)]
        release: bool,
        /// Skip the confirmation prompt of --release.
        #[arg(long, requires = "release")]
        yes: bool,
    },
    /// List backups, recoverable times and archived flushes.
    Backups {
        /// Pipeline name. Optional if the namespace has only one.
        name: Option<String>,
        /// Read the whole store from a temporary pod. By default, the status supplies the newest ten of each.
        #[arg(long)]
        all: bool,
        /// Output format. Defaults to text.
        #[arg(short, long, value_enum)]
        output: Option<Format>,
        /// Read the Pipeline from its manifest, if it no longer exists. Implies --all.
        #[arg(short, long, value_name = "FILE", value_hint = ValueHint::FilePath)]
        file: Option<PathBuf>,
        /// Operator image that reads the store of --file. Defaults to that of the cluster's operator.
        #[arg(long, requires = "file", value_hint = ValueHint::Other)]
        image: Option<String>,
    },
    /// Restore a Pipeline's data into a new Pipeline, or roll it back with --in-place.
    ///
    /// The new Pipeline copies the source's settings. The source and its store are not changed. Without a target, the
    /// command restores the newest data: the end of the archive, or else the last backup.
    Restore(RestoreArguments),
}

/// What to restore, and under which name.
#[derive(Args, Clone, Debug, Default, Eq, PartialEq)]
#[command(group = clap::ArgGroup::new("repair").args(["no_backup", "scratch_memory"]).multiple(true).requires("in_place"))]
#[expect(clippy::struct_excessive_bools, reason = "each is a command-line flag")]
pub(crate) struct RestoreArguments {
    /// Name of the source Pipeline.
    #[arg(required_unless_present = "file")]
    pub(crate) name: Option<String>,
    /// Read the source Pipeline from its manifest, if it no longer exists. `-` is standard input.
    #[arg(short, long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    pub(crate) file: Option<PathBuf>,
    /// Name of the new Pipeline. Defaults to NAME-restored, or to NAME with --file.
    #[arg(long, value_name = "NEW", value_hint = ValueHint::Other)]
    pub(crate) into: Option<String>,
    /// Restore this backup, or `latest`, without the archive.
    #[arg(long, group = "target", value_name = "ID", value_hint = ValueHint::Other)]
    pub(crate) backup: Option<String>,
    /// Restore the data as of this time, such as 2027-01-01T12:00:00Z, '14:05 UTC' or -5m.
    #[arg(long, group = "target", value_name = "TIME", allow_hyphen_values = true, value_hint = ValueHint::Other)]
    pub(crate) to_time: Option<String>,
    /// Restore the data just before the last FLUSHALL, FLUSHDB or SWAPDB, or before the one at POSITION.
    #[arg(
        long, group = "target", value_name = "POSITION", value_hint = ValueHint::Other,
        num_args = 0..=1, require_equals = true, default_missing_value = "lastFlush"
    )]
    pub(crate) before_flush: Option<String>,
    /// Print the new Pipeline instead of creating it.
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Return as soon as the new Pipeline exists.
    #[arg(long)]
    pub(crate) no_wait: bool,
    /// Roll the running group back instead of creating a Pipeline. Its Services, password and CA stay the same.
    #[arg(long, requires = "target", conflicts_with_all = ["file", "into", "no_wait"])]
    pub(crate) in_place: bool,
    /// Operator image that reads the store of --file. Defaults to that of the cluster's operator.
    #[arg(long, requires = "file", value_hint = ValueHint::Other)]
    pub(crate) image: Option<String>,
    /// Skip the checks of a new Pipeline, or the confirmation prompt of --in-place.
    #[arg(long)]
    pub(crate) yes: bool,
    #[command(flatten)]
    pub(crate) repair: RepairOptions,
}
