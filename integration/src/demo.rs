//! `cargo demo`: the whole thing once, for real: cluster, operator, example, a master that dies.
//!
//! Uses a cluster of its own, or with `--context` one that is there. Leaves it standing, and says
//! how to look around and how to take it away.

use std::{
    fs,
    io::{Seek as _, Write as _},
    path::Path,
    time::Duration,
};

use anyhow::{Context, Result, ensure};
use pipeline_model::api::image::{EXPORTER, OPERATOR, REDIS};
use tokio::process::Command;

use crate::{
    client::run::Writer,
    cluster::{Cluster, Images, Settings},
    image, place, process, progress,
    scene::eventually,
};

mod recording;

/// The Pipeline of `example/pipeline.yaml`.
const PIPELINE: &str = "example";
/// How long the example may take to become Ready, images of a foreign cluster included.
const PATIENCE: Duration = Duration::from_mins(5);

/// Where the demo takes place.
#[derive(Debug)]
enum Stage {
    /// A cluster of our own.
    Own(Cluster),
    /// A context of the user's kubeconfig.
    Foreign(String),
}

/// Runs the demo on a cluster of its own called `name`, or on an existing one; draws a recording of it into the file `record`.
///
/// # Errors
/// When something on the way does not come about; the message says what.
pub async fn run(name: &str, context: Option<&str>, record: Option<&Path>) -> Result<()> {
    let programs = image::development_build(&[]).await?;
    if record.is_some() {
        progress::record();
    }
    let stage = match context {
        Some(context) => {
            progress::say(&format!(
                "the nodes of {context} need two images:\n  {OPERATOR} (docs/quickstart.md explains how to build it)\n  {REDIS}"
            ));
            Stage::Foreign(context.to_owned())
        }
        None => Stage::Own(Cluster::up_with(&Settings::new(name)?, images(name)?).await?),
    };
    stage.apply("example/operator.yaml").await?;
    // The API server needs a moment before it knows the new kind.
    let kind = "customresourcedefinition/pipeline.kubernetes.lol";
    let wait = ["wait", "--for=condition=Established", "--timeout=60s", kind];
    progress::step("waiting for the CRD", stage.kubectl(&wait)).await?;
    stage.apply("example/pipeline.yaml").await?;
    progress::step("waiting for the Pipeline to be Ready", stage.await_ready()).await?;
    progress::print("\n$ kubectl get pipeline");
    progress::print(&stage.kubectl(&["get", "pipeline"]).await?);
    stage.fail_over().await?;
    progress::print("\n$ kubectl get pipeline");
    progress::print(&stage.kubectl(&["get", "pipeline"]).await?);
    if let Some(file) = record {
        let picture = recording::svg("cargo demo", &progress::recorded());
        fs::write(file, picture).with_context(|| format!("writing {}", file.display()))?;
    }
    stage.farewell();
    progress::print(&format!(
        "the plugin:   {} status {PIPELINE}",
        programs.join("kubectl-pipeline").display()
    ));
    Ok(())
}

/// The images for the cluster `name`. One that `cargo testbed up` has filled keeps them all, and so keeps the mover.
fn images(name: &str) -> Result<Images> {
    let mut clusters = Cluster::list()?.into_iter();
    let manifest = clusters
        .find(|(it, _)| it.as_str() == name)
        .and_then(|(_, it)| it);
    let has_all = manifest.is_some_and(|it| it.whole() && it.images.contains_key(EXPORTER));
    Ok(if has_all {
        Images::All
    } else {
        Images::Default
    })
}

impl Stage {
    fn command(&self) -> Command {
        match self {
            Self::Own(cluster) => cluster.kubectl(),
            Self::Foreign(context) => {
                let mut command = Command::new("kubectl");
                command.args(["--context", context]);
                command
            }
        }
    }

    async fn kubectl(&self, words: &[&str]) -> Result<String> {
        process::run(self.command().args(words)).await
    }

    async fn apply(&self, file: &str) -> Result<()> {
        let path = place::workspace().join(file).display().to_string();
        self.kubectl(&["apply", "--server-side", "--force-conflicts", "-f", &path])
            .await?;
        progress::say(&format!("applied {file}"));
        Ok(())
    }

    /// One field of the Pipeline, empty when it is not there yet.
    async fn field(&self, path: &str) -> Result<String> {
        let output = format!("jsonpath={{{path}}}");
        self.kubectl(&["get", "pipeline", PIPELINE, "-o", &output])
            .await
    }

    /// The generated password, from the Secret that applications read.
    async fn password(&self) -> Result<String> {
        let secret = format!("secret/pipeline-{PIPELINE}-binding");
        let output = "--output=go-template={{.data.password | base64decode}}";
        let password = self.kubectl(&["get", &secret, output]).await?;
        Ok(password.trim().to_owned())
    }

    async fn await_ready(&self) -> Result<()> {
        eventually("the Pipeline is Ready", PATIENCE, async || {
            let phase = self.field(".status.phase").await?;
            ensure!(
                !phase.is_empty(),
                "it has no status: check that the operator's pods can pull {OPERATOR}"
            );
            ensure!(
                phase == "Ready",
                "it is {phase}: {}",
                self.field(".status.phaseReason").await?
            );
            Ok(())
        })
        .await
    }

    /// Writes through a Sentinel client, kills the master's process, and shows what a client noticed.
    async fn fail_over(&self) -> Result<()> {
        let master = self.field(".status.master").await?;
        let former = self.field(".status.masterAddress").await?;
        progress::print(&format!(
            "writing continuously through duke-{PIPELINE}:26379, master name mymaster …"
        ));
        let password = self.password().await?;
        let writer = Writer::start(self.prober(&master, &password)?).await?;
        match self {
            Self::Own(cluster) => {
                progress::print(&format!("killing the server process of {master} (SIGKILL)"));
                cluster.kill_server("default", &master).await?;
            }
            Self::Foreign(_) => {
                progress::print(&format!("force-deleting pod {master}"));
                self.kubectl(&["delete", "pod", &master, "--force", "--grace-period=0"])
                    .await?;
            }
        }
        let report = progress::step("waiting for writes to resume", writer.ended()).await?;
        let [from, to] = &report.masters;
        progress::print(&format!(
            "no write succeeded for {} ms; the master moved from {from} to {to}; of {} acknowledged \
             writes {} were lost",
            report.gap_ms, report.acknowledged, report.lost
        ));
        progress::step(
            "waiting for the replicas to sync with the new master",
            self.await_replaced(&former),
        )
        .await
    }

    /// `former` is an address: a deleted pod's successor has its name, and, if it had followed for
    /// long enough, may be master itself.
    async fn await_replaced(&self, former: &str) -> Result<()> {
        eventually(
            "the Pipeline is Ready with a new master",
            PATIENCE,
            async || {
                let master = self.field(".status.masterAddress").await?;
                ensure!(
                    !master.is_empty() && master != former,
                    "the master is {master:?}"
                );
                let phase = self.field(".status.phase").await?;
                ensure!(phase == "Ready", "its status is {phase:?}");
                Ok(())
            },
        )
        .await
    }

    /// Our own prober on a node, or a loop in a data pod of a foreign cluster.
    fn prober(&self, master: &str, password: &str) -> Result<Command> {
        Ok(match self {
            Self::Own(cluster) => {
                let host = format!("duke-{PIPELINE}.default.svc.cluster.local:26379");
                let program = place::program().unwrap_or_else(|_| "testbed".into());
                let mut command = cluster
                    .command_in_node("node-1", program)
                    .unwrap_or_else(|_| Command::new("false"));
                command.args([
                    "probe",
                    "--sentinel",
                    &host,
                    &format!("--password={password}"),
                    "--settled-ms",
                    "500",
                    "--seconds",
                    "60",
                ]);
                command
            }
            Self::Foreign(_) => {
                let other = if master.ends_with("-0") { "1" } else { "0" };
                let pod = format!("pod/pipeline-{PIPELINE}-{other}");
                let mut command = self.command();
                command.args([
                    "exec", "-i", &pod, "-c", "pipeline", "--", "bash", "-c", LOOP,
                ]);
                // The API server may log the arguments.
                let mut input = tempfile::tempfile()?;
                writeln!(input, "{password}")?;
                input.rewind()?;
                command.stdin(input);
                command
            }
        })
    }

    fn farewell(&self) {
        let lines = match self {
            Self::Own(cluster) => {
                let name = cluster.name();
                format!(
                    "look around:  cargo testbed --cluster {name} kubectl -- get pipeline,pods,services\n              \
                     cargo testbed --cluster {name} run node-1 redis-cli \
                     -h duke-{PIPELINE}.default.svc.cluster.local -p 26379 sentinel masters\n\
                     your kubectl: export KUBECONFIG={}\n\
                     for backups, standbys and other server versions: cargo testbed --cluster {name} up\n\
                     tear down:    cargo testbed --cluster {name} down",
                    cluster.kubeconfig().display()
                )
            }
            Self::Foreign(context) => format!(
                "look around:  kubectl --context {context} get pipeline,pods,services\n\
                 tear down:    kubectl --context {context} delete -f example/pipeline.yaml -f example/operator.yaml\n              \
                 kubectl --context {context} delete pvc -l kubernetes.lol/pipeline={PIPELINE}"
            ),
        };
        progress::print(&format!("\n{lines}"));
    }
}

/// The same probe where only the data image's own programs are at hand: coarser, a process a write. Every
/// write is the number of the acknowledged ones before it, so that the first look at another master tells how
/// many of them it has.
const LOOP: &str = r#"
read -r password
now() { date +%s%3N; }
ask() { REDISCLI_AUTH=$password timeout 1 redis-cli -h "$master" --user default "$@" 2>/dev/null; }
find() { redis-cli -h "duke-example" -p 26379 sentinel get-master-addr-by-name mymaster | head -n 1; }
master=$(find); count=0; last=$(now); first=$master; lost=
while :; do
  if [ "$master" != "$first" ] && [ -z "$lost" ]; then
    kept=$(ask get probe) || kept=unknown
    case $kept in
      ('') lost=$count ;;
      (*[!0-9]*) master=$(find); continue ;;
      (*) lost=$((count - kept - 1)); [ $lost -lt 0 ] && lost=0 ;;
    esac
  fi
  if [ "$(ask set probe $count)" = OK ]; then
    count=$((count + 1)); at=$(now)
    [ $count = 1 ] && echo '"started"'
    if [ "$master" != "$first" ]; then
      echo "{\"ended\":{\"acknowledged\":$count,\"gap_ms\":$((at - last)),\"masters\":[\"$first\",\"$master\"],\"lost\":$lost}}"
      exit
    fi
    last=$at
  else
    master=$(find)
  fi
done
"#;
