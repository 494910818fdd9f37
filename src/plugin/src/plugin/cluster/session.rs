//! Runs one request in a temporary pod, and exchanges messages with it through `kubectl exec`. The pod runs the mover, the program that
//! reads backups and copies data. A command for a sharded Pipeline runs one such pod for each shard, all at once.
//!
//! The pod is deleted afterwards, also after Ctrl-C. It stays if the connection is lost after the user has confirmed a change, so that
//! it can finish that change.

use std::sync::atomic::{AtomicBool, Ordering};

use anyhow::{Context as _, anyhow, bail, ensure};
use futures::future::try_join_all;
use k8s_openapi::api::core::v1::Pod;
use kube::{
    ResourceExt as _,
    api::{DeleteParams, ListParams, PostParams},
};
use pipeline_mover_api::session::{CHOOSE, Event, PROCEED, Request};
use tokio::{
    io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader, Lines},
    process::{Child, ChildStdin, ChildStdout},
    time::sleep,
};

use super::Cluster;
use crate::{
    api::{
        label,
        mover::{COMPONENT, TASK},
    },
    controller::observe::{MainContainer, PodFacts},
    kubernetes::pod::main_status,
    plugin::output::{
        error::describe,
        progress::{POLL, Progress, START_MAX, note},
    },
};

pub(crate) mod pod;

/// How often to look for the cause after the connection has ended.
const CAUSE_POLLS: u32 = 6;

/// Whether Ctrl-C must leave time to delete pods. A command can create pods more than once.
static HAS_PODS: AtomicBool = AtomicBool::new(false);

/// A pod to create, and what it is to do.
pub(crate) struct PodRequest {
    /// The shard that the pod's messages name.
    pub(crate) shard: Option<String>,
    pub(crate) pod: Pod,
    pub(crate) request: Request,
}

/// The connection to the pod.
pub(crate) struct Session<'a> {
    cluster: &'a Cluster,
    pod: String,
    /// Begins each message from the pod.
    prefix: String,
    kubectl: Child,
    requests: ChildStdin,
    events: Lines<BufReader<ChildStdout>>,
    progress: Progress,
    warnings: Vec<String>,
    is_confirmed: bool,
    /// Whether the pod continues confirmed work without the connection, and so must stay.
    is_detached: bool,
}

/// Starts `pod`, sends it `request`, and lets `work` handle the events.
pub(crate) async fn run<T>(
    cluster: &Cluster,
    pod: &Pod,
    request: &Request,
    work: impl AsyncFnOnce(&mut Session<'_>) -> anyhow::Result<T>,
) -> anyhow::Result<T> {
    let only = [PodRequest {
        shard: None,
        pod: pod.clone(),
        request: request.clone(),
    }];
    let all = run_all(cluster, &only, async |all| work(&mut all[0]).await);
    Box::pin(all).await
}

/// The same for several pods. `work` begins once all of them run, and gets their sessions in the same order.
pub(crate) async fn run_all<T>(
    cluster: &Cluster,
    requests: &[PodRequest],
    work: impl AsyncFnOnce(&mut [Session<'_>]) -> anyhow::Result<T>,
) -> anyhow::Result<T> {
    for it in requests {
        remove_leftovers(cluster, &it.pod).await?;
    }
    let mut pods = Vec::new();
    let result = interruptible(Box::pin(async {
        for it in requests {
            pods.push(create(cluster, &it.pod).await?);
        }
        let starts = requests.iter().zip(pods.clone());
        let starts = starts.map(|(it, pod)| Session::start(cluster, pod, it));
        let mut sessions = try_join_all(starts).await?;
        let result = work(&mut sessions).await;
        pods.retain(|pod| !sessions.iter().any(|it| it.is_detached && it.pod == *pod));
        result
    }))
    .await;
    delete(cluster, &pods).await;
    result
}

/// Creates a pod, and deletes it when `work` ends or the user interrupts.
pub(crate) async fn with_pod<T>(
    cluster: &Cluster,
    pod: &Pod,
    work: impl AsyncFnOnce(&str) -> anyhow::Result<T>,
) -> anyhow::Result<T> {
    let name = create(cluster, pod).await?;
    let result = interruptible(Box::pin(work(&name))).await;
    delete(cluster, &[name]).await;
    result
}

async fn create(cluster: &Cluster, pod: &Pod) -> anyhow::Result<String> {
    let created = cluster.pods.create(&PostParams::default(), pod).await;
    Ok(created.context("creating a temporary pod")?.name_any())
}

/// Call [`delete`] afterwards.
async fn interruptible<T>(work: impl Future<Output = anyhow::Result<T>>) -> anyhow::Result<T> {
    HAS_PODS.store(true, Ordering::SeqCst);
    tokio::select! {
        biased;
        Ok(()) = tokio::signal::ctrl_c() => Err(Interrupted.into()),
        result = work => result,
    }
}

/// Deletes the pods, and then lets Ctrl-C end the process again.
async fn delete(cluster: &Cluster, pods: &[String]) {
    for name in pods {
        if let Err(error) = cluster.pods.delete(name, &DeleteParams::default()).await {
            note(&format!("Could not delete pod/{name}: {}", describe(error)));
        }
    }
    HAS_PODS.store(false, Ordering::SeqCst);
    // The handler of `interruptible` has replaced the signal's default action.
    tokio::spawn(async {
        if tokio::signal::ctrl_c().await.is_ok() && !HAS_PODS.load(Ordering::SeqCst) {
            std::process::exit(130);
        }
    });
}

/// The user pressed Ctrl-C.
#[derive(Debug, thiserror::Error)]
#[error("interrupted")]
pub(crate) struct Interrupted;

/// The pod's mover is too old for the request.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(crate) struct UnknownRequest(String);

/// Classifies a pod's failure. Released movers report an [`UnknownRequest`] only as text.
fn failure(message: String) -> anyhow::Error {
    if message.contains("does not understand the request") {
        UnknownRequest(message).into()
    } else {
        anyhow!(message)
    }
}

/// Deletes the finished pods of commands that could not clean up. Fails if one that changes the group still runs.
async fn remove_leftovers(cluster: &Cluster, pod: &Pod) -> anyhow::Result<()> {
    let mut selector = pod.labels().clone();
    selector.retain(|key, _| [label::PIPELINE, label::COMPONENT, TASK].contains(&key.as_str()));
    let is_reader = selector
        .get(TASK)
        .is_some_and(|task| pod::READERS.contains(&task.as_str()));
    let same_task = ListParams::default().labels(&label::query(&selector));
    let found = cluster
        .pods
        .list(&same_task)
        .await
        .context("listing pods")?;
    for other in found.iter().filter_map(PodFacts::of) {
        let name = &other.name;
        if other.is_over() || other.main == MainContainer::Stopped {
            cluster
                .pods
                .delete(name, &DeleteParams::default())
                .await
                .ok();
        } else {
            ensure!(
                is_reader || other.terminating,
                "pod/{name} of another command is still running; wait for it, or stop it with: kubectl delete pod {name}"
            );
        }
    }
    Ok(())
}

async fn wait_until_running(cluster: &Cluster, name: &str) -> anyhow::Result<()> {
    let mut progress = Progress::new();
    loop {
        let pod = cluster.pods.get(name).await;
        let pod = pod.with_context(|| format!("reading pod/{name}"))?;
        if let Some(cause) = cause_of_end(&pod) {
            bail!("pod/{name} ended: {cause}");
        }
        let facts = PodFacts::of(&pod).context("the pod has no name")?;
        if facts.main == MainContainer::Running {
            return Ok(());
        }
        let state = facts.trouble.as_deref().unwrap_or("starting");
        ensure!(
            progress.elapsed() < START_MAX,
            "pod/{name} did not start: {state}"
        );
        progress.show(format!("pod/{name}: {state}"));
        sleep(POLL).await;
    }
}

/// Why a pod has ended, with the remedy.
fn cause_of_end(pod: &Pod) -> Option<String> {
    let status = pod.status.as_ref()?;
    let ended = main_status(pod).and_then(|it| it.state.as_ref()?.terminated.as_ref());
    let Some(ended) = ended else {
        let cause = status.message.as_deref().unwrap_or("its installer failed");
        return (status.phase.as_deref() == Some("Failed")).then(|| cause.to_owned());
    };
    let message = ended.message.as_deref().unwrap_or_default().trim();
    Some(if ended.reason.as_deref() == Some("OOMKilled") {
        "it ran out of memory; raise --scratch-memory, or spec.backup.resources for a command that only reads"
            .to_owned()
    } else {
        format!("exit code {}. {message}", ended.exit_code)
    })
}

impl<'a> Session<'a> {
    /// Connects to the pod once it runs, and sends the request.
    async fn start(cluster: &'a Cluster, pod: String, it: &PodRequest) -> anyhow::Result<Self> {
        let command = pod::connect_command(&it.pod)?;
        wait_until_running(cluster, &pod).await?;
        let words = ["exec", "--stdin", &pod, "--container", COMPONENT, "--"].map(str::to_owned);
        let mut kubectl = cluster
            .kubectl
            .spawn(&words.into_iter().chain(command).collect::<Vec<_>>())?;
        let pipes = kubectl.stdin.take().zip(kubectl.stdout.take());
        let (requests, events) = pipes.context("kubectl has no pipes")?;
        let prefix = it.shard.as_ref().map(|shard| format!("{shard}: "));
        let mut session = Self {
            cluster,
            pod,
            prefix: prefix.unwrap_or_default(),
            kubectl,
            requests,
            events: BufReader::new(events).lines(),
            progress: Progress::new(),
            warnings: Vec::new(),
            is_confirmed: false,
            is_detached: false,
        };
        session.send(&serde_json::to_string(&it.request)?).await;
        Ok(session)
    }

    /// Fails if the pod or the connection has ended while nothing was read.
    pub(crate) async fn check_open(&mut self) -> anyhow::Result<()> {
        if self.kubectl.try_wait()?.is_some() {
            self.next().await?;
        }
        Ok(())
    }

    /// Lets the pod of a shard choose the states of a rollback.
    pub(crate) async fn choose(&mut self) {
        self.send(CHOOSE).await;
    }

    /// If the connection is lost, [`Self::next`] reports the cause.
    async fn send(&mut self, line: &str) {
        let line = format!("{line}\n");
        self.requests.write_all(line.as_bytes()).await.ok();
    }

    /// Confirms the plan, or ends the drill.
    pub(crate) async fn proceed(&mut self) {
        self.is_confirmed = true;
        self.send(PROCEED).await;
    }

    /// Prints the warnings that came with the last plan or result.
    pub(crate) fn show_warnings(&mut self) {
        for warning in self.warnings.drain(..) {
            note(&format!("Warning: {}{warning}", self.prefix));
        }
    }

    /// The next result. Progress is printed, and a failure becomes an error.
    pub(crate) async fn next(&mut self) -> anyhow::Result<Event> {
        while let Some(line) = self
            .events
            .next_line()
            .await
            .context("reading from kubectl")?
        {
            // A later mover may send more kinds of events.
            match serde_json::from_str(&line) {
                Ok(Event::Progress(state)) => self.progress.show(format!("{}{state}", self.prefix)),
                Ok(Event::Warning(text)) => self.warnings.push(text),
                Ok(Event::Failed(cause)) => return Err(failure(format!("{}{cause}", self.prefix))),
                Ok(event) => return Ok(event),
                Err(_) => {}
            }
        }
        Err(failure(Box::pin(self.cause_of_loss()).await))
    }

    async fn cause_of_loss(&mut self) -> String {
        let (name, mut complaint) = (&self.pod, String::new());
        if let Some(mut stderr) = self.kubectl.stderr.take() {
            stderr.read_to_string(&mut complaint).await.ok();
        }
        for _ in 0..CAUSE_POLLS {
            sleep(POLL).await;
            if let Ok(pod) = self.cluster.pods.get(name).await
                && let Some(cause) = cause_of_end(&pod)
            {
                return format!("pod/{name} ended: {cause}");
            }
        }
        if self.is_confirmed {
            self.is_detached = true;
            return format!(
                "the connection was lost, but the pod continues; its status is Completed if it succeeds: kubectl get pod {name} --watch"
            );
        }
        format!("kubectl exec into pod/{name} ended: {}", complaint.trim())
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_pod_that_ends_early_gets_a_remedy() {
        let cause = |state| {
            let status = json!({ "name": COMPONENT, "state": state, "image": "", "imageID": "", "ready": false, "restartCount": 0 });
            let metadata = json!({ "labels": { (label::COMPONENT): COMPONENT } });
            let pod = json!({ "metadata": metadata, "status": { "containerStatuses": [status] } });
            cause_of_end(&serde_json::from_value(pod).unwrap())
        };
        assert_eq!(cause(json!({ "running": {} })), None);
        let killed = json!({ "terminated": { "exitCode": 137, "reason": "OOMKilled" } });
        assert!(cause(killed).unwrap().contains("--scratch-memory"));
    }
}
