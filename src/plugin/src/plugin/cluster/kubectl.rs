//! Runs kubectl for `exec`, `logs` and `port-forward`, with the plugin's context and namespace.

use std::{
    io,
    process::{Command, Stdio},
};

use anyhow::{Context as _, bail};
use tokio::io::AsyncWriteExt as _;

pub(crate) mod cli;

/// The options for kubectl. It inherits the environment, and so finds the same cluster as the plugin.
#[derive(Clone, Debug)]
pub(crate) struct Kubectl {
    /// The context of the kubeconfig, if one was named.
    pub(crate) context: Option<String>,
    /// The namespace of the Pipeline.
    pub(crate) namespace: String,
}

impl Kubectl {
    fn command(&self, words: &[String]) -> Command {
        let mut command = Command::new("kubectl");
        if let Some(context) = &self.context {
            command.args(["--context", context]);
        }
        command.args(["--namespace", &self.namespace]);
        command.args(words);
        command
    }

    /// Replaces this process with kubectl. Returns only if that fails.
    pub(crate) fn replace_this_process(&self, words: &[String]) -> anyhow::Error {
        use std::os::unix::process::CommandExt as _;
        not_started(self.command(words).exec())
    }

    /// Starts kubectl with pipes for its input and both outputs. It ends when the result is dropped.
    ///
    /// # Errors
    /// When kubectl cannot be started.
    pub(crate) fn spawn(&self, words: &[String]) -> anyhow::Result<tokio::process::Child> {
        let mut command = tokio::process::Command::from(self.command(words));
        command.stdin(Stdio::piped()).stdout(Stdio::piped());
        command.stderr(Stdio::piped()).kill_on_drop(true);
        command.spawn().map_err(not_started)
    }

    /// Runs kubectl with `input` on its standard input.
    ///
    /// # Errors
    /// With kubectl's error output, if it fails.
    pub(crate) async fn feed(&self, words: &[String], input: &[u8]) -> anyhow::Result<()> {
        let mut running = self.spawn(words)?;
        if let Some(mut stdin) = running.stdin.take() {
            let written = stdin.write_all(input).await;
            // If kubectl ends before it has read everything, its error output has the cause.
            if let Err(error) = written
                && error.kind() != io::ErrorKind::BrokenPipe
            {
                return Err(error).context("writing to kubectl");
            }
        }
        let output = running.wait_with_output().await;
        let output = output.context("waiting for kubectl")?;
        if !output.status.success() {
            bail!("{}", String::from_utf8_lossy(&output.stderr).trim());
        }
        Ok(())
    }
}

fn not_started(error: io::Error) -> anyhow::Error {
    let told = if error.kind() == io::ErrorKind::NotFound {
        "kubectl was not found; add its directory to PATH"
    } else {
        "starting kubectl"
    };
    anyhow::Error::new(error).context(told)
}
