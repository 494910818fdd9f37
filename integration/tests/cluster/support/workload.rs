//! Application traffic for a [`Group`], and the server counters that show its effect.

use std::process::Stdio;

use anyhow::{Context, Result, ensure};
use integration::{client::load::Load, scene::patiently};
use tokio::process::Child;

use super::{Group, group::CLIENTS};
use crate::bed::SETTLE;

impl Group<'_> {
    /// Starts writing values of 1 KB through the Service, on one connection.
    pub(crate) async fn load(&self, per_second: u32) -> Result<Load> {
        let (address, rate) = (self.host("pipeline", 6379), per_second.to_string());
        let words = ["load", &address, "--rate", &rate];
        Load::start(self.bed.client_program(CLIENTS, &words)?).await
    }

    /// Starts `redis-cli` or `redis-benchmark` against the Service. Dropping the result kills it.
    pub(crate) fn spawn(&self, program: &str, arguments: &str) -> Result<Child> {
        let mut command = self.bed.program_on(CLIENTS, program)?;
        command.args(["-u", &format!("redis://{}", self.host("pipeline", 6379))]);
        command.args(arguments.split(' ')).kill_on_drop(true);
        command.stdout(Stdio::piped()).stderr(Stdio::piped());
        Ok(command.spawn()?)
    }

    /// A numeric field of a server's `INFO`.
    pub(crate) async fn info(&self, pod: &str, field: &str) -> Result<u64> {
        let (info, prefix) = (self.scene.redis(pod, &["INFO"]).await?, format!("{field}:"));
        let value = info.lines().find_map(|line| line.strip_prefix(&prefix));
        Ok(value
            .with_context(|| format!("no {field}: {info}"))?
            .parse()?)
    }

    /// Waits until a numeric field of a server's `INFO` is at least `minimum`.
    pub(crate) async fn info_reaches(&self, pod: &str, field: &str, minimum: u64) -> Result<()> {
        patiently(&format!("{field} reaches {minimum}"), SETTLE, async || {
            let value = self.info(pod, field).await?;
            ensure!(value >= minimum, "it is {value}");
            Ok(())
        })
        .await
    }

    /// The name of a replica's pod.
    pub(crate) async fn replica(&self) -> Result<String> {
        let pods = self.data().await?;
        let replica = pods.into_iter().find(|it| it.role == "replica");
        Ok(replica.context("there is no replica")?.name)
    }

    /// Deletes a pod and waits until its replacement exists.
    pub(crate) async fn recreate(&self, pod: &str) -> Result<()> {
        let old = self.scene.pod(pod).await?.uid;
        self.scene.delete_pod(pod, false).await?;
        patiently(&format!("{pod} is recreated"), SETTLE, async || {
            ensure!(self.scene.pod(pod).await?.uid != old, "it is terminating");
            Ok(())
        })
        .await
    }

    /// Waits for an event on the Pipeline whose message contains all of `words`.
    pub(crate) async fn has_event(&self, words: &[&str]) -> Result<()> {
        patiently(&format!("an event has {words:?}"), SETTLE, async || {
            let events = self.scene.events("demo").await?;
            let matches = |event: &String| words.iter().all(|word| event.contains(word));
            ensure!(events.iter().any(matches), "{events:?}");
            Ok(())
        })
        .await
    }
}
