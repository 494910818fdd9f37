//! The operator's main loop: serves HTTP, competes for the Lease, reconciles while it holds it, and releases it at shutdown.
//!
//! A replica that fails to renew the Lease in time cancels its reconciles, because a write could reach the API server after
//! another replica has taken over. If none has, it resumes with its state. Otherwise it discards that state and becomes a
//! standby. A leader that reaches too few pods releases the Lease, because a replica on another node may reach more.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use anyhow::Context as _;
use kube::{Client, Config};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use tokio_util::sync::CancellationToken;
use tracing::{error, info, warn};

use crate::{
    cli::Run,
    controller::{Setup, fleet::Settings, namespaces::Controllers, resolve::Defaults, router},
    kubernetes,
    leadership::{Leader, LeaseLost, isolation::Isolation},
    metrics::Metrics,
    serve::{self, Readiness},
    shutdown,
};

/// How long running reconciles may take to finish, after a signal or before the leader steps down.
const FAREWELL_LIMIT: Duration = Duration::from_secs(5);

/// How long a standby gets to take a released Lease, before this replica competes again.
const HEAD_START: Duration = Duration::from_secs(3);

/// The longest pause between attempts at API discovery.
const DISCOVERY_PAUSE_MAX: Duration = Duration::from_secs(2);

/// Why the leader stopped reconciling.
enum Ended {
    /// The operator is shutting down.
    Stopped,
    /// It reaches too few pods.
    Isolated,
    /// Another replica may lead by now.
    Lost(LeaseLost),
}

/// Runs until a signal.
///
/// # Errors
/// When an argument is invalid, the API server cannot be found, or the address for HTTP is taken.
pub async fn run(arguments: Run) -> anyhow::Result<()> {
    let (namespaces, updates) = (arguments.namespaces()?, arguments.updates()?);
    let stop = shutdown::on_signal().context("watching for signals")?;
    allow_all_files();
    let config = Config::infer().await.context("finding the API server")?;
    let metrics = Arc::new(Metrics::new());
    let requests = kubernetes::client::for_requests(config.clone(), &metrics)
        .context("creating the API client")?;
    let watches =
        kubernetes::client::for_watches(config, &metrics).context("creating the watch client")?;
    let readiness = Arc::new(Readiness::default());
    // Keep answering probes until the process exits, because releasing the Lease takes a moment.
    let serving = serve::serve(
        arguments.listen,
        Arc::clone(&metrics),
        Arc::clone(&readiness),
    );
    let instance = format!("{}_{:08x}", arguments.pod_name, rand::random::<u32>());
    let mut leader = Leader::new(
        requests.clone(),
        watches.clone(),
        &arguments.pod_namespace,
        &arguments.lease_name,
        instance.clone(),
    );
    let mut setup = Setup {
        requests,
        watches,
        namespace: None,
        defaults: Defaults {
            duke_image: arguments.duke_image,
            redis_image: arguments.redis_image,
            exporter_image: arguments.exporter_image,
            fixed_ids: true,
            operator_namespace: arguments.pod_namespace,
        },
        metrics: Arc::clone(&metrics),
        instance,
    };
    info!(version = env!("CARGO_PKG_VERSION"), ?namespaces, "started");
    let working = async {
        if let Some(found) = stop
            .run_until_cancelled(is_openshift(&setup.requests))
            .await
        {
            setup.defaults.fixed_ids = !found;
            lead(
                &mut leader,
                &setup,
                &namespaces,
                &updates,
                &readiness,
                &stop,
            )
            .await;
        }
    };
    tokio::select! {
        failed = serving => match failed {
            Err(error) => Err(error).with_context(|| format!("serving on {}", arguments.listen)),
        },
        () = working => Ok(()),
    }
}

/// Whether the cluster assigns user IDs to pods. Retries until the API server answers.
async fn is_openshift(client: &Client) -> bool {
    let mut pause = Duration::from_millis(100);
    loop {
        match client.list_api_groups().await {
            Ok(served) => {
                return served
                    .groups
                    .iter()
                    .any(|group| group.name == "security.openshift.io");
            }
            Err(error) => warn!(%error, "could not list API groups; retrying"),
        }
        tokio::time::sleep(pause).await;
        pause = (pause * 2).min(DISCOVERY_PAUSE_MAX);
    }
}

/// Raises the limit of open files to its maximum. Each Pipeline needs one connection per data pod and two per Duke, and some
/// container runtimes start with a limit of 1,024.
fn allow_all_files() {
    let Rlimit { maximum, .. } = getrlimit(Resource::Nofile);
    let current = maximum;
    if let Err(error) = setrlimit(Resource::Nofile, Rlimit { current, maximum }) {
        warn!(%error, "could not raise the limit of open files");
    }
}

/// Alternates between standby and leader until `stop` is cancelled.
async fn lead(
    leader: &mut Leader,
    setup: &Setup,
    namespaces: &BTreeSet<String>,
    updates: &Settings,
    readiness: &Readiness,
    stop: &CancellationToken,
) {
    let mut isolation = Isolation::default();
    loop {
        tokio::select! {
            () = stop.cancelled() => return,
            () = leader.stand(|| readiness.set_ready()) => {}
            () = Box::pin(router::run(setup, namespaces)) => return,
        }
        let mut controller = Controllers::new(setup, namespaces, updates);
        loop {
            match work(
                leader,
                &mut controller,
                &setup.metrics,
                &mut isolation,
                stop,
            )
            .await
            {
                Ended::Stopped => return leader.give_back().await,
                Ended::Isolated => {
                    warn!("pods on too many nodes are unreachable; releasing leadership");
                    leader.give_back().await;
                    stop.run_until_cancelled(tokio::time::sleep(HEAD_START))
                        .await;
                    break;
                }
                Ended::Lost(lost) => error!(error = %lost, "lost leadership; stopped reconciling"),
            }
            tokio::select! {
                () = stop.cancelled() => return,
                is_ours = leader.regain() => if !is_ours { break },
            }
            info!("regained leadership");
        }
    }
}

/// Works until `stop` is cancelled, the lead is lost, or pods have been out of reach for too long.
async fn work(
    leader: &mut Leader,
    controller: &mut Controllers,
    metrics: &Metrics,
    isolation: &mut Isolation,
    stop: &CancellationToken,
) -> Ended {
    metrics.lead(true);
    let (ending, reach) = (stop.child_token(), controller.reach());
    let lost = tokio::select! {
        lost = leader.hold() => Some(lost),
        () = controller.work(ending.clone()) => None,
        () = async {
            stop.run_until_cancelled(isolation.wait(reach)).await;
            ending.cancel();
            tokio::time::sleep(FAREWELL_LIMIT).await;
        } => None,
    };
    controller.until_idle().await;
    metrics.lead(false);
    match lost {
        // A controller that was cancelled cannot resume.
        Some(lost) if !ending.is_cancelled() => Ended::Lost(lost),
        _ if stop.is_cancelled() => Ended::Stopped,
        _ => Ended::Isolated,
    }
}
