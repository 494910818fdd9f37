//! The arguments of `drill`, `fleet`, `memory`, `top`, `writes` and `undo`.

use clap::{Args, ValueHint};

use crate::plugin::output::Format;

#[derive(Args, Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct DrillArguments {
    /// Pipeline name.
    pub(crate) name: String,
    /// Request a switchover instead of killing the master.
    #[arg(long)]
    pub(crate) switchover: bool,
    /// Skip the confirmation prompt.
    #[arg(long)]
    pub(crate) yes: bool,
    /// Operator image for the writer. Defaults to the one that the master's pod runs.
    #[arg(long, value_hint = ValueHint::Other)]
    pub(crate) image: Option<String>,
    /// Output format. Defaults to text.
    #[arg(short, long, value_enum)]
    pub(crate) output: Option<Format>,
}

#[derive(Args, Clone, Debug, Eq, PartialEq)]
pub(crate) struct FleetArguments {
    /// List the groups of all namespaces.
    #[arg(short = 'A', long)]
    pub(crate) all_namespaces: bool,
    /// Output format. Defaults to text.
    #[arg(short, long, value_enum)]
    pub(crate) output: Option<Format>,
}

#[derive(Args, Clone, Debug, Eq, PartialEq)]
pub(crate) struct MemoryArguments {
    /// Pipeline name. Optional if the namespace has only one.
    pub(crate) name: Option<String>,
    /// Read this backup instead of a new snapshot.
    #[arg(long, value_name = "BACKUP", allow_hyphen_values = true, value_hint = ValueHint::Other)]
    pub(crate) backup: Option<String>,
    /// Rank the patterns by their growth since this backup.
    #[arg(long, value_name = "BACKUP", allow_hyphen_values = true, value_hint = ValueHint::Other)]
    pub(crate) since: Option<String>,
    /// Rows for patterns and for shards. A third as many keys are listed. JSON and YAML have all.
    #[arg(long, value_name = "ROWS", default_value_t = 8, value_parser = clap::value_parser!(u16).range(2..))]
    pub(crate) limit: u16,
    /// Operator image for the temporary pod. Defaults to that of the data pods, or to the operator's if theirs is too old.
    #[arg(long, conflicts_with_all = ["backup", "since"], value_hint = ValueHint::Other)]
    pub(crate) image: Option<String>,
    /// Output format. Defaults to text.
    #[arg(short, long, value_enum)]
    pub(crate) output: Option<Format>,
}

#[derive(Args, Clone, Debug, Eq, PartialEq)]
pub(crate) struct TopArguments {
    /// Pipeline name. Optional if the namespace has only one.
    pub(crate) name: Option<String>,
    /// Print one interval and exit.
    #[arg(long)]
    pub(crate) once: bool,
    /// Operator image for the temporary pod. Defaults to that of the data pods, or to the operator's if theirs is too old.
    #[arg(long, value_hint = ValueHint::Other)]
    pub(crate) image: Option<String>,
    /// Output format, which implies --once. Defaults to text.
    #[arg(short, long, value_enum)]
    pub(crate) output: Option<Format>,
}

#[derive(Args, Clone, Debug, Eq, PartialEq)]
pub(crate) struct WritesArguments {
    /// Pipeline name. Optional if the namespace has only one.
    pub(crate) name: Option<String>,
    /// Only writes to keys that match this glob pattern, and flushes. Repeatable.
    #[arg(long = "match", value_name = "PATTERN", value_hint = ValueHint::Other)]
    pub(crate) patterns: Vec<String>,
    /// Only these commands, such as DEL,UNLINK.
    #[arg(long = "command", value_name = "NAMES", value_delimiter = ',', value_hint = ValueHint::Other)]
    pub(crate) commands: Vec<String>,
    /// Start of the period.
    #[arg(long, value_name = "TIME", default_value = "1h", allow_hyphen_values = true, value_hint = ValueHint::Other)]
    pub(crate) since: String,
    /// End of the period. Defaults to the end of the archive.
    #[arg(long, value_name = "TIME", allow_hyphen_values = true, value_hint = ValueHint::Other)]
    pub(crate) until: Option<String>,
    /// Count the writes by minute and command instead of listing them.
    #[arg(long, conflicts_with_all = ["values", "limit"])]
    pub(crate) summary: bool,
    /// Show each command's arguments, including values.
    #[arg(long)]
    pub(crate) values: bool,
    /// Stop after this many writes, or 0 for no limit.
    #[arg(long, default_value_t = 1000)]
    pub(crate) limit: u64,
    /// Output format. Defaults to text.
    #[arg(short, long, value_enum)]
    pub(crate) output: Option<Format>,
}

#[derive(Args, Clone, Debug, Eq, PartialEq)]
#[expect(clippy::struct_excessive_bools, reason = "each is a command-line flag")]
pub(crate) struct UndoArguments {
    /// Pipeline name.
    pub(crate) name: String,
    /// Time or position of the first bad write, as `writes` shows it.
    #[arg(long, value_name = "TIME|POSITION", allow_hyphen_values = true, value_hint = ValueHint::Other)]
    pub(crate) from: String,
    /// Time of the last bad write, or `now`.
    #[arg(long, value_name = "TIME", allow_hyphen_values = true, value_hint = ValueHint::Other)]
    pub(crate) to: String,
    /// Only keys that match this glob pattern. Repeatable.
    #[arg(long = "match", value_name = "PATTERN", value_hint = ValueHint::Other)]
    pub(crate) patterns: Vec<String>,
    /// Only keys in this database. Repeatable.
    #[arg(long = "database", visible_alias = "db", value_name = "NUMBER", value_delimiter = ',', value_hint = ValueHint::Other)]
    pub(crate) databases: Vec<u32>,
    /// Also replace keys that were written after the period, which discards those writes.
    #[arg(long)]
    pub(crate) overwrite: bool,
    /// List every key. By default, the plan shows the first 20 for each action.
    #[arg(long)]
    pub(crate) list: bool,
    /// Show the plan and change nothing.
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Skip the confirmation prompt.
    #[arg(long)]
    pub(crate) yes: bool,
    #[command(flatten)]
    pub(crate) repair: RepairOptions,
}

#[derive(Args, Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct RepairOptions {
    /// Do not take a backup before changing the running group.
    #[arg(long)]
    pub(crate) no_backup: bool,
    /// Memory of the scratch pod, such as 8Gi. Defaults to that of a data pod, plus 256Mi.
    #[arg(long, value_name = "SIZE", value_hint = ValueHint::Other)]
    pub(crate) scratch_memory: Option<String>,
}
