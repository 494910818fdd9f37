//! The command `drill`: kills the master's server, or requests a switchover, while a temporary pod writes test keys.
//!
//! It reports the gap in that pod's writes, and how many acknowledged writes were lost. The failover is real, so the command refuses a
//! group that is unhealthy or has no replica.

use std::time::Duration;

use anyhow::{Context as _, bail, ensure};
use k8s_openapi::api::core::v1::Pod;
use kube::ResourceExt as _;
use pipeline_mover_api::session::{Drill, Event, Measurement, Request};
use serde::Serialize;
use tokio::time::sleep;

use super::{arguments::data::DrillArguments, order};
use crate::{
    api::{DUKE_PORT, MASTER_NAME, Phase, Pipeline},
    controller::observe::PodFacts,
    plugin::{
        cluster::{
            Cluster,
            group::Group,
            kubectl::cli::Place,
            session::{self, Session, pod},
        },
        output::{
            error::describe,
            progress::{POLL, Progress, note},
            prompt::agree,
            say, written,
        },
    },
};

const FAILOVER_MAX: Duration = Duration::from_mins(2);
/// The former master may need a full sync.
const RECOVERY_MAX: Duration = Duration::from_mins(10);

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Report {
    /// `Kill` or `Switchover`.
    fault: &'static str,
    old_master: String,
    new_master: Option<String>,
    #[serde(flatten)]
    measured: Measurement,
    /// Why the group did not recover.
    #[serde(skip_serializing_if = "Option::is_none")]
    problem: Option<String>,
}

pub(super) async fn run(cluster: &Cluster, arguments: &DrillArguments) -> anyhow::Result<()> {
    let name = &arguments.name;
    let group = Box::pin(Group::resolve(cluster, Some(name))).await?;
    if let Some(parent) = group.parent() {
        bail!(
            "the drill's writer is not a cluster client. To test your own clients, run: kubectl pipeline switchover {parent}-s0"
        );
    }
    let pipeline = group.view();
    let master = fit_master(&pipeline, arguments)?;
    let master = cluster
        .pods
        .get(master)
        .await
        .context("reading the master's pod")?;
    let worker = pod::drill(&pipeline, &master, arguments.image.as_deref())?;
    let (namespace, old) = (&cluster.namespace, master.name_any());
    note(&if arguments.switchover {
        format!("This switches {namespace}/{name} over from {old}. Its clients have to reconnect.")
    } else {
        format!(
            "This kills the server in {old}, the master of {namespace}/{name}. Its clients have to reconnect, and \
             their writes that no replica has yet are lost."
        )
    });
    agree(arguments.yes).await?;
    let request = Request::Drill(Drill {
        live: worker.live,
        dukes: format!("{}:{DUKE_PORT}", pipeline.names().duke()),
        master_name: MASTER_NAME.to_owned(),
        dukes_need_password: pipeline.spec.dukes_need_login(),
    });
    let report = session::run(cluster, &worker.pod, &request, async |session| {
        conduct(cluster, session, &master, arguments).await
    });
    let report = report.await?;
    match arguments.output {
        Some(format) => say(&written(&report, format)?)?,
        None => say(&report.text(name))?,
    }
    if let Some(problem) = report.problem {
        bail!("{problem}; run: kubectl pipeline explain {name}");
    }
    Ok(())
}

/// The master of a group that can afford to lose it.
fn fit_master<'a>(pipeline: &'a Pipeline, arguments: &DrillArguments) -> anyhow::Result<&'a str> {
    let (name, spec) = (pipeline.name_any(), &pipeline.spec);
    if let Some(problem) = unhealthy(pipeline) {
        bail!(
            "pipeline/{name} is not fit for a drill: {problem}. Run: kubectl pipeline explain {name}"
        );
    }
    ensure!(
        spec.pipeline.replicas > 1,
        "pipeline/{name} has no replica that could take over; set spec.pipeline.replicas and spec.duke.replicas to 3"
    );
    ensure!(
        !spec.read_only,
        "pipeline/{name} rejects writes; remove spec.readOnly"
    );
    ensure!(
        arguments.switchover || spec.automatic_failover != Some(false),
        "pipeline/{name} would stay without a master, because automaticFailover is false; pass --switchover"
    );
    master_of(pipeline).with_context(|| format!("pipeline/{name} has no master"))
}

fn master_of(pipeline: &Pipeline) -> Option<&str> {
    pipeline.status.as_ref()?.master.as_deref()
}

fn unhealthy(pipeline: &Pipeline) -> Option<String> {
    let status = pipeline.status.as_ref();
    let Some(status) = status.filter(|it| it.observed_generation == pipeline.metadata.generation)
    else {
        return Some("the operator has not processed the latest spec".to_owned());
    };
    if status.phase != Some(Phase::Ready) {
        let phase = status.phase.map_or("not reconciled", Phase::as_str);
        let reason = status.phase_reason.as_deref().unwrap_or_default();
        return Some(format!("it is {phase} ({reason})"));
    }
    let mut replicas = status
        .nodes
        .iter()
        .filter(|node| Some(&node.pod) != status.master.as_ref());
    let behind = replicas.find(|node| !node.in_sync)?;
    Some(format!("{} is not in sync", behind.pod))
}

async fn conduct(
    cluster: &Cluster,
    session: &mut Session<'_>,
    master: &Pod,
    arguments: &DrillArguments,
) -> anyhow::Result<Report> {
    let Event::Writing { ip, process_id } = session.next().await? else {
        bail!("the writer did not start");
    };
    // The prompt and the pod's start took time.
    let (name, old) = (&arguments.name, master.name_any());
    let pipeline = cluster.get(name).await?;
    let announced = pipeline
        .status
        .as_ref()
        .and_then(|it| it.discovery.as_ref());
    let is_written_to = PodFacts::of(master).is_some_and(|it| it.ip == ip.parse().ok())
        || announced.is_some_and(|it| it.hosts.get(&old) == Some(&ip));
    ensure!(
        fit_master(&pipeline, arguments)? == old && is_written_to,
        "the master has just changed, so nothing was done; run the drill again"
    );
    if arguments.switchover {
        let successor = order::successor(name, &cluster.pods(name).await?)?;
        note(&format!(
            "The writer is running. Switching over to {successor}."
        ));
        Box::pin(order::switch_over(cluster, &pipeline, &successor)).await?;
    } else {
        note(&format!(
            "The writer is running. Killing the server in {old}."
        ));
        let words = Place::read(master)?.kill(process_id);
        let killed = cluster.kubectl.feed(&words, b"").await;
        killed.context(
            "killing the server, which requires a shell in its image; --switchover does not",
        )?;
    }
    let (new_master, problem) = recovery(cluster, name, &old).await;
    session.proceed().await;
    let Event::Drilled(measured) = session.next().await? else {
        bail!("the writer reported no result");
    };
    Ok(Report {
        fault: if arguments.switchover {
            "Switchover"
        } else {
            "Kill"
        },
        old_master: old,
        new_master,
        measured,
        problem,
    })
}

/// Waits until the group is healthy under another master. Returns that master, and the problem if the wait timed out.
async fn recovery(cluster: &Cluster, name: &str, old: &str) -> (Option<String>, Option<String>) {
    let (mut progress, mut new) = (Progress::new(), None);
    loop {
        sleep(POLL).await;
        let problem = match cluster.get(name).await {
            Err(error) => describe(error),
            Ok(pipeline) => {
                new = master_of(&pipeline)
                    .filter(|it| *it != old)
                    .map(str::to_owned);
                match (&new, unhealthy(&pipeline)) {
                    (None, _) => "no other pod has become master".to_owned(),
                    (Some(_), Some(problem)) => {
                        format!("pipeline/{name} has not recovered: {problem}")
                    }
                    (Some(_), None) => return (new, None),
                }
            }
        };
        if progress.elapsed()
            > if new.is_some() {
                RECOVERY_MAX
            } else {
                FAILOVER_MAX
            }
        {
            return (new, Some(problem));
        }
        progress.show(match &new {
            Some(new) => format!("{new} is master; waiting until pipeline/{name} is Ready"),
            None => "waiting for the operator to report a new master".to_owned(),
        });
    }
}

impl Report {
    fn text(&self, name: &str) -> String {
        let Measurement {
            gap_millis,
            acknowledged,
            lost,
        } = self.measured;
        let fault = match self.fault {
            "Kill" => "killed the server in",
            _ => "switched over from",
        };
        let (old, new) = (
            &self.old_master,
            self.new_master.as_deref().unwrap_or("none"),
        );
        let end = match self.problem {
            None => format!("pipeline/{name} is Ready again, and the drill's keys are deleted."),
            Some(_) => "The drill's keys are deleted.".to_owned(),
        };
        format!(
            "Fault:        {fault} {old}\n\
             New master:   {new}\n\
             Write gap:    {gap_millis} ms\n\
             Lost writes:  {lost} of {acknowledged} acknowledged\n\
             {end}\n"
        )
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_a_healthy_group_that_can_fail_over_is_drilled() {
        let node = |pod: &str| json!({ "pod": pod, "inSync": true, "revision": "" });
        let healthy = json!({
            "metadata": { "name": "shop", "generation": 2 },
            "spec": { "pipeline": { "replicas": 2 }, "readOnly": false, "automaticFailover": true },
            "status": { "observedGeneration": 2, "phase": "Ready", "master": "a", "nodes": [node("a"), node("b")] },
        });
        let check = |pointer: &str, value, switchover| {
            let mut pipeline = healthy.clone();
            *pipeline.pointer_mut(pointer).unwrap() = value;
            let arguments = DrillArguments {
                switchover,
                ..DrillArguments::default()
            };
            fit_master(&serde_json::from_value(pipeline).unwrap(), &arguments).map(str::to_owned)
        };
        assert_eq!(
            check("/spec/automaticFailover", json!(false), true).unwrap(),
            "a"
        );
        for (pointer, value, expected) in [
            ("/status/phase", json!("Degraded"), "it is Degraded"),
            ("/status/observedGeneration", json!(1), "latest spec"),
            ("/status/nodes/1/inSync", json!(false), "b is not in sync"),
            ("/spec/pipeline/replicas", json!(1), "no replica"),
            ("/spec/readOnly", json!(true), "spec.readOnly"),
            ("/spec/automaticFailover", json!(false), "--switchover"),
        ] {
            let error = check(pointer, value, false).unwrap_err().to_string();
            assert!(error.contains(expected), "{error}");
        }
    }
}
