//! A namespace with an old deployment, a shell in it, and the applications that write to it.

use std::{collections::HashSet, fs, time::Duration};

use anyhow::{Context, Result, ensure};
use integration::{
    build, place,
    servers::{self, REDIS_7_2},
    verify::clients::{self, Client, Program, Write, longest},
};
use tempfile::TempDir;
use tokio::time::Instant;

use crate::{
    bed::{Bed, SETTLE},
    support::{Group, figure, group::CLIENTS},
};

pub(super) const PASSWORD: &str = "tea & biscuits";
const HANG: Duration = Duration::from_mins(12);

/// Shell functions. `refused WORDS ARGUMENTS` expects the plugin to fail with these words, and to change no object.
const HELPERS: &str = r#"
trap 'echo "failed: $BASH_COMMAND" >&2' ERR
ask() { kubectl exec $1 -c redis -- env REDISCLI_AUTH='tea & biscuits' redis-cli "${@:2}"; }
ip() { kubectl get pod $1 -o jsonpath='{.status.podIP}'; }
retry() { for _ in $(seq 120); do eval "$1" > /dev/null && return; sleep 1; done; echo "timed out: $1" >&2; return 1; }
in_sync() { for pod; do retry "ask $pod ROLE | grep -x connected"; done; }
fill() { ask $1 DEBUG POPULATE $2 key $3; ask $1 SET 'with a space' x EX 86400; ask $1 -n 3 SADD leaves green black; }
objects() {
  kubectl get secrets,services -o custom-columns=:.metadata.name,:.metadata.resourceVersion
  kubectl get pipeline,shardedpipeline,statefulsets,deployments -o custom-columns=:.metadata.name,:.metadata.generation
}
refused() {
  local before=$(objects) output
  if output=$(kubectl pipeline "${@:2}" 2>&1) || [[ $output != *"$1"* || $(objects) != "$before" ]]; then
    echo "expected a refusal with '$1' that changes nothing: $output" >&2; return 1
  fi
}
"#;

/// The command blocks of a page of the manual.
pub(super) fn blocks(page: &str) -> Result<Vec<String>> {
    let page = fs::read_to_string(place::workspace().join(page))?;
    let blocks = page.split("```console").skip(1);
    let blocks = blocks.filter_map(|rest| Some(rest.split_once("```")?.0));
    let commands = |block: &str| {
        let lines = block.lines().filter_map(|it| it.trim().strip_prefix("$ "));
        lines.collect::<Vec<_>>().join("\n")
    };
    Ok(blocks.map(commands).collect())
}

/// A client library on its default settings, which knows only an old Service.
pub(super) struct Application {
    library: &'static str,
    way: &'static str,
    service: &'static str,
    port: u16,
    pub(super) environment: Vec<(&'static str, String)>,
}

impl Application {
    pub(super) fn of_service(library: &'static str, service: &'static str, port: u16) -> Self {
        Self {
            library,
            way: "service",
            service,
            port,
            environment: vec![("REDIS_PASSWORD", PASSWORD.to_owned())],
        }
    }

    pub(super) fn of_sentinels(library: &'static str, service: &'static str) -> Self {
        Self {
            way: "",
            ..Self::of_service(library, service, 26379)
        }
    }

    pub(super) fn of_cluster(library: &'static str, service: &'static str) -> Self {
        Self {
            way: "cluster",
            ..Self::of_service(library, service, 6379)
        }
    }
}

struct Writer {
    library: &'static str,
    client: Client,
    acknowledged: Vec<Write>,
}

pub(super) struct Move<'a> {
    pub(super) group: Group<'a>,
    /// The shell's working directory.
    pub(super) folder: TempDir,
    writers: Vec<Writer>,
}

impl<'a> Move<'a> {
    pub(super) async fn begin(bed: &'a Bed, namespace: &str, manifests: &str) -> Result<Self> {
        let group = Group::of(bed, bed.scene(namespace).await?);
        if !manifests.is_empty() {
            let manifests = manifests.replace(REDIS_7_2.image, servers::default_image());
            group.scene.apply(&manifests).await?;
        }
        Ok(Self {
            group,
            folder: TempDir::new()?,
            writers: Vec::new(),
        })
    }

    /// Types lines in the namespace, where Helm and `kubectl pipeline` are installed.
    pub(super) async fn typed(&self, lines: &str) -> Result<String> {
        let bed = self.group.bed;
        let mut path = bed.plugin_folder().await?.display().to_string();
        if !bed.cluster().is_existing() {
            path = format!(
                "{path}:$(dirname {})",
                build::ensure_helm().await?.display()
            );
        }
        let script = format!(
            "set -e; export PATH={path}:$PATH REPOSITORY=$PWD; cd {}\n\
             (umask 077; kubectl config view --minify --flatten > config); export KUBECONFIG=$PWD/config\n\
             kubectl config set-context --current --namespace={} > /dev/null{HELPERS}{lines}",
            self.folder.path().display(),
            self.group.scene.namespace,
        );
        let output = tokio::time::timeout(HANG, bed.shell(&script)).await;
        output.with_context(|| format!("timed out: {lines}"))?
    }

    pub(super) async fn start(&mut self, application: Application) -> Result<()> {
        let Application {
            library,
            way,
            service,
            port,
            environment,
        } = application;
        let address = format!(
            "{service}.{}.svc.cluster.local:{port}",
            self.group.scene.namespace
        );
        let mut env = self.group.bed.program_on(CLIENTS, "env")?;
        env.env("LIBRARY_DEFAULTS", "1").envs(environment);
        let program = match way {
            "cluster" => clients::cluster_program(library).await?,
            "service" if self.group.bed.cluster().is_existing() => Program::in_bash(PASSWORD),
            "service" => clients::program(library).await?.with_way(way),
            _ => clients::program(library).await?,
        };
        let log = self.folder.path().join("log");
        let client = program.start(env, &address, format!("write:{library}:"), &log)?;
        self.writers.push(Writer {
            library,
            client,
            acknowledged: Vec::new(),
        });
        self.await_writes().await
    }

    /// Waits until every application writes, and collects what was acknowledged.
    pub(super) async fn await_writes(&mut self) -> Result<()> {
        for writer in &mut self.writers {
            let (writes, is_writing) = writer.client.writes(Instant::now(), 20, SETTLE).await;
            ensure!(
                is_writing,
                "{} cannot write: {:?}",
                writer.library,
                fs::read_to_string(self.folder.path().join("log"))?
                    .lines()
                    .next_back()
            );
            // Each batch starts with the last write of the one before.
            writer.acknowledged.pop();
            writer.acknowledged.extend(writes);
        }
        Ok(())
    }

    /// Runs the command, and waits until the applications write again. A second run changes nothing.
    pub(super) async fn migrate(&mut self, arguments: &str) -> Result<()> {
        let (command, began) = (
            format!("kubectl pipeline migrate {arguments} --yes"),
            Instant::now(),
        );
        let printed = self.typed(&command).await?;
        ensure!(
            printed.contains("serves the clients") && !printed.contains(PASSWORD),
            "{printed}"
        );
        self.await_writes().await?;
        self.has_no_error_reply()?;
        for writer in &self.writers {
            let gap = longest(&writer.acknowledged, began).unwrap_or_default();
            let name = format!(
                "{}, {}: write gap, ms",
                self.group.scene.namespace, writer.library
            );
            figure(&name, gap.as_millis());
        }
        let again = self.typed(&command).await?;
        ensure!(printed.ends_with(&again), "{again}");
        Ok(())
    }

    /// A queue worker survives a closed connection, but exits when a write is refused.
    pub(super) fn has_no_error_reply(&self) -> Result<()> {
        let log = fs::read_to_string(self.folder.path().join("log"))?;
        let replies = ["NOREPLICAS", "READONLY", "ReadOnlyError", "ResponseError"];
        let mut lines = log.lines();
        let refusal = lines.find(|line| replies.iter().any(|it| line.contains(it)));
        ensure!(refusal.is_none(), "a client was refused: {refusal:?}");
        Ok(())
    }

    /// `groups` are the Pipelines that share the data, separated by spaces.
    pub(super) async fn has_every_write(&mut self, groups: &str) -> Result<()> {
        self.await_writes().await?;
        let list = format!(
            "for group in {groups}; do kubectl pipeline cli $group -- KEYS 'write:*'; done"
        );
        self.has_writes_in(&list).await
    }

    /// Compares the collected writes with the keys that a command lists.
    pub(super) async fn has_writes_in(&self, command: &str) -> Result<()> {
        let keys = self.typed(command).await?;
        let keys: HashSet<&str> = keys.lines().collect();
        for Writer {
            library,
            client,
            acknowledged,
        } in &self.writers
        {
            let lost = acknowledged
                .iter()
                .filter(|it| !keys.contains(client.key(**it).as_str()));
            let (lost, total) = (lost.count(), acknowledged.len());
            ensure!(lost == 0, "{library} lost {lost} of {total} writes");
        }
        Ok(())
    }

    /// The group has what `fill` wrote, and is Ready without `spec.standby`.
    pub(super) async fn has_filled_keys(&self, group: &str, count: usize) -> Result<()> {
        let script = format!(
            r#"[ $(kubectl pipeline cli {group} -- KEYS 'key:*' | wc -l) = {count} ]
            [ $(kubectl pipeline cli {group} -- TTL 'with a space') -gt 0 ]
            [ $(kubectl pipeline cli {group} -- -n 3 SCARD leaves) = 2 ]
            [ -z "$(kubectl get pipeline {group} -o jsonpath='{{.spec.standby}}')" ]
            kubectl wait pipeline/{group} --for=condition=Ready --timeout=5m"#
        );
        self.typed(&script).await.map(drop)
    }
}
