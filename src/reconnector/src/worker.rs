//! The thread that runs the node's self-test and routing check, and sweeps its connections while a pod is suspected.

use std::{
    io::ErrorKind,
    net::SocketAddr,
    path::PathBuf,
    sync::{
        Arc,
        mpsc::{Receiver, RecvTimeoutError},
    },
    time::{Duration, Instant},
};

use anyhow::{Result, anyhow, bail};

use crate::{
    health::Health,
    kernel::{self, namespace::Namespace},
    pods::Targets,
    routing::{self, Routing},
    schedule::Schedule,
    sweep,
    watch::Watch,
};

/// The time between checks while no pod is suspected.
const IDLE_PAUSE: Duration = Duration::from_secs(30);
const ROUTING_CHECK_PAUSE: Duration = Duration::from_mins(10);
const UNCONFIRMED_PAUSE: Duration = Duration::from_mins(1);
const RETRY_PAUSE: Duration = Duration::from_secs(5);

#[derive(Debug)]
pub(crate) struct Worker {
    pub(crate) node: String,
    /// Holds the network namespaces of the node's pods.
    pub(crate) directory: PathBuf,
    pub(crate) api_service: Option<SocketAddr>,
    pub(crate) watches: Arc<[Watch]>,
    pub(crate) health: Arc<Health>,
}

/// What the worker keeps between its rounds.
#[derive(Debug)]
struct Progress {
    schedule: Schedule,
    /// Whether the self-test has passed. The kernel and the privileges do not change while the process runs.
    is_proven: bool,
    routing_checked: Option<Instant>,
    routing: Routing,
}

impl Progress {
    fn new() -> Self {
        Self {
            schedule: Schedule::new(Instant::now()),
            is_proven: false,
            routing_checked: None,
            routing: Routing::Unconfirmed,
        }
    }
}

impl Worker {
    /// Runs until the channel is closed.
    pub(crate) fn run(&self, woken: &Receiver<()>) {
        let mut progress = Progress::new();
        loop {
            let pause = self.round(&mut progress);
            match woken.recv_timeout(pause) {
                Ok(()) => progress.schedule.restart(Instant::now()),
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => return,
            }
        }
    }

    /// Runs one round and reports the outcome. Returns the pause until the next round.
    fn round(&self, progress: &mut Progress) -> Duration {
        let outcome = self.work(progress);
        let pause = *outcome.as_ref().unwrap_or(&RETRY_PAUSE);
        let hidden = (progress.routing == Routing::Hidden).then(|| anyhow!(routing::HIDDEN));
        let is_traced = progress.routing == Routing::Traced;
        self.health.traced.set(is_traced.into());
        self.health.report(outcome.err().or(hidden));
        pause
    }

    fn work(&self, progress: &mut Progress) -> Result<Duration> {
        if !progress.is_proven {
            kernel::prove()?;
            progress.is_proven = true;
        }
        let (mut targets, mut local) = (Targets::default(), None);
        for watch in self.watches.iter() {
            let mut state = watch.state();
            // An outdated table could name an address that another pod has by now.
            if state.problem.is_none() {
                state.pods.collect(&mut targets, Instant::now());
                local = local.or_else(|| state.pods.running_on(&self.node));
            }
        }
        let mut namespaces = self.namespaces(local.as_deref())?;
        let (pods, mut pause) = (namespaces.len(), IDLE_PAUSE);
        if !targets.suspects.is_empty() {
            namespaces.push(Namespace::of_node()?);
            let aborted = sweep::sweep(&namespaces, &targets)?;
            self.health.aborted.inc_by(aborted);
            pause = progress.schedule.pause(aborted > 0, Instant::now());
        }
        // The check runs after the sweep, so that its failure cannot prevent an abort.
        let period = match progress.routing {
            Routing::Unconfirmed => UNCONFIRMED_PAUSE,
            Routing::Traced | Routing::Hidden => ROUTING_CHECK_PAUSE,
        };
        if progress
            .routing_checked
            .is_none_or(|it| it.elapsed() >= period)
        {
            progress.routing_checked = Some(Instant::now());
            progress.routing = Routing::Unconfirmed;
            progress.routing =
                routing::check(&namespaces[..pods], self.api_service, &targets.members)?;
        }
        Ok(pause)
    }

    /// The pods' namespaces. `local` names a pod that must have one.
    fn namespaces(&self, local: Option<&str>) -> Result<Vec<Namespace>> {
        const REMEDY: &str = "set reconnector.netnsDirectory to the directory in which the container runtime mounts them";
        let directory = self.directory.display();
        let found = Namespace::all_in(&self.directory).map_err(|error| {
            let remedy = if error.kind() == ErrorKind::PermissionDenied {
                "if SELinux or AppArmor denies it, relax them with reconnector.securityContext"
            } else {
                REMEDY
            };
            anyhow!("cannot read the network namespaces in {directory}: {error}; {remedy}")
        })?;
        if let Some(pod) = local.filter(|_| found.is_empty()) {
            bail!(
                "{directory} holds no network namespace, although pod {pod} runs on this node; {REMEDY}"
            );
        }
        Ok(found)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn worker(directory: PathBuf) -> Worker {
        Worker {
            node: "node-1".to_owned(),
            directory,
            api_service: None,
            watches: [].into(),
            health: Arc::new(Health::new([].into())),
        }
    }

    #[test]
    fn a_failed_round_does_not_repeat_the_self_test() {
        let parent = tempfile::tempdir().unwrap();
        let worker = worker(parent.path().join("netns"));
        let mut progress = Progress::new();
        progress.is_proven = true;
        assert_eq!(worker.round(&mut progress), RETRY_PAUSE);
        assert!(progress.is_proven);
        std::fs::create_dir(&worker.directory).unwrap();
        assert_eq!(worker.round(&mut progress), IDLE_PAUSE);
        assert_eq!(worker.health.page("/readyz").status.as_u16(), 200);
    }

    #[test]
    fn a_node_without_evidence_is_ready_but_not_traced() {
        let directory = tempfile::tempdir().unwrap();
        let worker = worker(directory.path().to_owned());
        let mut progress = Progress::new();
        (progress.is_proven, progress.routing) = (true, Routing::Traced);
        worker.round(&mut progress);
        let page = worker.health.page("/metrics");
        let metrics = String::from_utf8_lossy(&page.text);
        for line in [
            "\npipeline_reconnector_ready 1\n",
            "\npipeline_reconnector_service_traced 0\n",
        ] {
            assert!(metrics.contains(line), "{metrics}");
        }
    }

    #[test]
    fn a_directory_without_namespaces_is_a_problem_only_on_a_node_with_pods() {
        let directory = tempfile::tempdir().unwrap();
        // A mount that has not propagated looks like this.
        std::fs::write(directory.path().join("cni-1"), "").unwrap();
        let empty = worker(directory.path().to_owned());
        assert!(empty.namespaces(None).unwrap().is_empty());
        let absent = worker(directory.path().join("absent"));
        for outcome in [empty.namespaces(Some("shop/a")), absent.namespaces(None)] {
            let error = outcome.unwrap_err().to_string();
            assert!(error.contains("set reconnector.netnsDirectory"), "{error}");
        }
    }
}
