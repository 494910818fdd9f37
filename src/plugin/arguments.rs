//! What people type behind `kubectl pipeline`.

use std::path::PathBuf;

use clap::{Args, Parser, Subcommand, ValueEnum, ValueHint};

/// Shows Pipelines as a whole, explains them, and gives them orders.
#[derive(Clone, Debug, Parser)]
#[command(name = "kubectl-pipeline", bin_name = "kubectl pipeline", version)]
pub struct Arguments {
    /// What to do.
    #[command(subcommand)]
    pub command: Command,
    /// Where the Pipeline is; the namespace of the kubeconfig's context unless given.
    #[arg(short, long, global = true, value_hint = ValueHint::Other)]
    pub namespace: Option<String>,
    /// Which context of the kubeconfig to use; the current one unless given.
    #[arg(long, global = true, value_hint = ValueHint::Other)]
    pub context: Option<String>,
}

/// What to do.
#[derive(Clone, Debug, Eq, PartialEq, Subcommand)]
pub enum Command {
    /// Shows who is master, who follows, and what is wrong.
    Status {
        /// The Pipeline; may be left out where there is only one.
        name: Option<String>,
        /// Print it for programs instead.
        #[arg(short, long, value_enum)]
        output: Option<Format>,
    },
    /// Shows the same again whenever something changes.
    Watch {
        /// The Pipeline; may be left out where there is only one.
        name: Option<String>,
    },
    /// Says what a group waits for, since when, and what to do about it.
    Explain {
        /// The Pipeline; may be left out where there is only one.
        name: Option<String>,
        /// Print it for programs instead.
        #[arg(short, long, value_enum)]
        output: Option<Format>,
    },
    /// Lists the last changes of master and what they came from, with the events of the Pipeline.
    History {
        /// The Pipeline; may be left out where there is only one.
        name: Option<String>,
        /// Print it for programs instead.
        #[arg(short, long, value_enum)]
        output: Option<Format>,
    },
    /// Shows the logs of a group's pods, by `kubectl logs`.
    Logs(LogArguments),
    /// Opens redis-cli or valkey-cli at the master, logged in.
    ///
    /// `kubectl pipeline cli NAME -- GET key` runs one command. It runs in the master's pod by `kubectl exec`, as the
    /// user that applications have, with the password and the certificates that apply. For the password you need the
    /// right to read the Secret `pipeline-<NAME>-binding`.
    Cli {
        /// The Pipeline; may be left out where there is only one.
        name: Option<String>,
        /// Options of redis-cli, and a command for the server.
        #[arg(last = true)]
        words: Vec<String>,
    },
    /// Moves the master to another pod, without losing a write.
    Switchover {
        /// The Pipeline.
        name: String,
        /// The data pod that is to be master; one that has all data unless given.
        #[arg(long, value_name = "POD", value_hint = ValueHint::Other)]
        to: Option<String>,
    },
    /// Replaces all pods, one at a time and the master last, without losing a write.
    Restart {
        /// The Pipeline.
        name: String,
    },
    /// Changes all passwords of the group's own users. No client notices, and nobody is restarted; an exporter before 1.50 has
    /// to be, and the status says so.
    RotatePasswords {
        /// The Pipeline.
        name: String,
        /// Also the password that was made for clients (`auth: {}`). The former one is taken for a day more.
        #[arg(long)]
        clients: bool,
    },
    /// Lets a group without a master go on with the data of one pod, although others may have more.
    AcceptDataLoss {
        /// The Pipeline.
        name: String,
        /// The pod whose data is kept.
        pod: String,
        /// Do not ask.
        #[arg(long)]
        yes: bool,
    },
    /// Writes all that a bug report needs into one archive, without any Secret's data.
    Report {
        /// The Pipeline; may be left out where there is only one.
        name: Option<String>,
        /// The archive to write; a new file of this folder unless given.
        #[arg(short, long, value_name = "FILE", value_hint = ValueHint::FilePath)]
        file: Option<PathBuf>,
    },
    /// Turns a `RedisFailover`, or values of Bitnami's charts for Redis and Valkey, into Pipelines.
    ///
    /// Prints the Pipelines, and on the standard error what has no equivalent, why, and what to do about it. Of a chart
    /// it reads what `helm get values RELEASE --all` prints. It moves no data, and changes nothing in the cluster. The exit
    /// code is 0 if all of it could be kept, 3 if something was left out, 1 if nothing could be read.
    Import {
        /// The file to read; the standard input unless given.
        #[arg(value_name = "FILE", value_hint = ValueHint::FilePath)]
        file: Option<PathBuf>,
        /// What a Pipeline from a chart's values is called.
        #[arg(long, default_value = "redis", value_hint = ValueHint::Other)]
        name: String,
    },
    /// Prints the program by which kubectl completes what you type.
    ///
    /// kubectl asks a program of the name `kubectl_complete-pipeline` in the path (from kubectl 1.26 on, and only where
    /// its own completion is set up: `kubectl completion --help`). Put it there once:
    ///
    ///   kubectl pipeline completion > ~/.local/bin/kubectl_complete-pipeline
    ///   chmod +x ~/.local/bin/kubectl_complete-pipeline
    #[command(verbatim_doc_comment)]
    Completion,
    /// Answers kubectl, which asks how a line may go on.
    #[command(hide = true)]
    Complete {
        /// The words behind `kubectl pipeline`; the last one is to be completed.
        #[arg(last = true)]
        words: Vec<String>,
    },
}

/// Whose logs, and how much of them.
#[derive(Args, Clone, Debug, Default, Eq, PartialEq)]
pub struct LogArguments {
    /// The Pipeline; may be left out where there is only one.
    pub name: Option<String>,
    /// Whose.
    #[command(flatten)]
    pub half: Half,
    /// Go on as they grow.
    #[arg(short, long)]
    pub follow: bool,
    /// Of the containers before their last restart.
    #[arg(short, long)]
    pub previous: bool,
    /// How many lines of each container; `-1` for all. Ten unless given, as kubectl has it.
    #[arg(long, allow_negative_numbers = true)]
    pub tail: Option<i64>,
    /// Only what is newer, as `5s`, `2m` or `3h`.
    #[arg(long, value_name = "DURATION", value_hint = ValueHint::Other)]
    pub since: Option<String>,
    /// Further options of `kubectl logs`.
    #[arg(last = true)]
    pub words: Vec<String>,
}

/// Which pods of a group; all of them if neither is said.
#[derive(Args, Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct Half {
    /// Of the data servers only.
    #[arg(long, conflicts_with = "dukes")]
    pub data: bool,
    /// Of the Dukes only.
    #[arg(long)]
    pub dukes: bool,
}

/// How programs want it.
#[derive(Clone, Copy, Debug, Eq, PartialEq, ValueEnum)]
pub enum Format {
    /// JSON.
    Json,
    /// YAML.
    Yaml,
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory as _;

    use super::*;

    #[test]
    fn the_arguments_are_consistent() {
        Arguments::command().debug_assert();
    }

    #[test]
    fn options_are_taken_where_kubectl_takes_them() {
        for words in [
            ["kubectl-pipeline", "-n", "tea", "restart", "oolong"],
            ["kubectl-pipeline", "restart", "oolong", "-n", "tea"],
        ] {
            let arguments = Arguments::parse_from(words);
            let name = "oolong".to_owned();
            assert_eq!(arguments.command, Command::Restart { name });
            assert_eq!(arguments.namespace.as_deref(), Some("tea"));
        }
    }

    #[test]
    fn what_follows_two_dashes_is_for_the_server() {
        let line = "kubectl-pipeline cli oolong -n tea -- GET -n";
        let arguments = Arguments::parse_from(line.split(' '));
        let wanted = Command::Cli {
            name: Some("oolong".to_owned()),
            words: vec!["GET".to_owned(), "-n".to_owned()],
        };
        assert_eq!(arguments.command, wanted);
        assert_eq!(arguments.namespace.as_deref(), Some("tea"));
    }
}
