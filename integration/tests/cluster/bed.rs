//! The cluster that all these tests share: up, with the operator installed, and its faults.
//!
//! Brought up by the first test that asks, or before; left standing for the next run.

use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
    sync::{Arc, LazyLock, OnceLock},
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};
use integration::{
    audit, client,
    cluster::{Cluster, Profile, Settings, diary, operator},
    place, process, progress,
    scene::{Scene, patiently},
    servers::{REDIS_7_0, REDIS_7_2, REDIS_8_0, VALKEY_8_1, chosen_image},
};
use k8s_openapi::api::{
    coordination::v1::Lease,
    core::v1::{Pod, Service},
};
use kube::{
    Api, Client, ResourceExt as _,
    api::{DeleteParams, ListParams},
};
use tokio::{
    process::Command,
    sync::{Mutex, OwnedRwLockReadGuard, OwnedRwLockWriteGuard, RwLock},
};

pub(crate) mod chart;
pub(crate) mod existing;
mod fault;
mod fidelity;
mod login;
mod namespaces;
mod policy;
pub(crate) mod registry;
pub(crate) mod shell;

/// How long a group may take to settle; a busy machine, not a promise.
pub(crate) const SETTLE: Duration = Duration::from_mins(3);
/// The servers that the main stories are told with.
pub(crate) const IMAGES: [(&str, &str); 4] = [
    ("redis-7", REDIS_7_0.image),
    ("redis-8", REDIS_8_0.image),
    ("valkey-8", VALKEY_8_1.image),
    ("default", REDIS_7_2.image),
];
/// The cluster's name, unless `TESTBED_CLUSTER` gives another; `TESTBED_KUBERNETES` gives its version.
const NAME: &str = "verify";

/// The shared cluster.
#[derive(Debug)]
pub(crate) struct Bed {
    cluster: Cluster,
    /// Held for as long as the test uses the cluster.
    _place: Place,
    /// Since when it does.
    since: Instant,
    namespaces: namespaces::Reservations,
    /// On an existing cluster, the test's first namespace, which has the pod for its clients.
    clients: OnceLock<String>,
}

impl Drop for Bed {
    /// Says how long the cluster was used, by whose thread: the time of the whole suite is made of that.
    fn drop(&mut self) {
        let thread = std::thread::current();
        let (test, took) = (thread.name().unwrap_or("a test"), self.since.elapsed());
        progress::say(&format!("figure: {test}: {} s", took.as_secs()));
    }
}

/// Who else uses the cluster meanwhile.
#[derive(Debug)]
enum Place {
    /// Others, too.
    Beside { _guard: OwnedRwLockReadGuard<()> },
    /// Nobody.
    Alone { _guard: OwnedRwLockWriteGuard<()> },
}

/// Taken by those who use the cluster.
static PLACES: LazyLock<Arc<RwLock<()>>> = LazyLock::new(Arc::default);

/// The servers that a story is told with: the one that is called `usual`, or all in the long form.
pub(crate) fn servers(usual: &str) -> impl Iterator<Item = (&'static str, &'static str)> {
    let is_told = move |(name, _): &(&str, &str)| is_long() || *name == usual;
    let chosen = chosen_image();
    let told = IMAGES.into_iter().filter(is_told);
    told.map(move |(name, image)| (name, chosen.filter(|_| name == usual).unwrap_or(image)))
}

/// Tells a story with the server that is called `usual`; in the long form with every one, side by side.
pub(crate) async fn with_servers<F>(usual: &str, story: F) -> Result<()>
where
    F: AsyncFn(&'static str, &'static str) -> Result<()>,
{
    let told = servers(usual).map(|(name, image)| {
        let told = story(name, image);
        async move { told.await.context(name) }
    });
    futures::future::try_join_all(told).await.map(drop)
}

/// Whether the long form is asked for.
pub(crate) fn is_long() -> bool {
    std::env::var_os("STORIES_LONG").is_some()
}

/// Held while the cluster and the operator are made ready, once per run.
static READY: OnceLock<Mutex<bool>> = OnceLock::new();

impl Bed {
    /// The cluster with the operator of this source tree in it, together with other tests.
    pub(crate) async fn get() -> Result<Self> {
        let guard = Arc::clone(&PLACES).read_owned().await;
        Self::at(Place::Beside { _guard: guard }).await
    }

    /// The same for nobody else, not even for what an earlier test left to be removed.
    pub(crate) async fn alone() -> Result<Self> {
        let guard = Arc::clone(&PLACES).write_owned().await;
        let bed = Self::at(Place::Alone { _guard: guard }).await?;
        if !bed.cluster.is_existing() {
            Scene::all_gone(&bed.cluster).await?;
        }
        Ok(bed)
    }

    /// The cluster's name.
    pub(crate) fn name() -> String {
        std::env::var("TESTBED_CLUSTER").unwrap_or_else(|_| NAME.to_owned())
    }

    fn on(cluster: Cluster, place: Place) -> Self {
        Self {
            cluster,
            _place: place,
            since: Instant::now(),
            namespaces: namespaces::Reservations::default(),
            clients: OnceLock::new(),
        }
    }

    async fn at(place: Place) -> Result<Self> {
        if let Some(cluster) = Cluster::existing()? {
            existing::admit()?;
            return Ok(Self::on(cluster, place));
        }
        let name = Self::name();
        let mut ready = READY.get_or_init(|| Mutex::new(false)).lock().await;
        // `TESTBED_REUSE` skips rebuilding and reinstalling the operator, for work on a test alone.
        if *ready || std::env::var_os("TESTBED_REUSE").is_some() {
            let cluster = Cluster::open(&name).await?;
            Profile::from_environment()?.check(cluster.name())?;
            return Ok(Self::on(cluster, place));
        }
        let mut settings = Settings::new(&name)?;
        if let Ok(version) = std::env::var("TESTBED_KUBERNETES") {
            settings.kubernetes = version;
        }
        let bed = Self::on(Cluster::up(&settings).await?, place);
        bed.install().await?;
        // A run that was killed may have left a default class, which every new group would get.
        bed.kubectl(&["delete", "pipelineclass", "--all"]).await?;
        *ready = true;
        Ok(bed)
    }

    /// The cluster itself, for faults of its cables and for its logs.
    pub(crate) fn cluster(&self) -> &Cluster {
        &self.cluster
    }

    /// How often something is done: more in the long form, which `STORIES_LONG` asks for.
    pub(crate) fn often(usually: usize, long: usize) -> usize {
        if is_long() { long } else { usually }
    }

    /// A client program of the testbed, to run on a node.
    pub(crate) fn client_program(&self, node: &str, words: &[&str]) -> Result<Command> {
        let mut command = self.program_on(node, place::program()?)?;
        command.args(words);
        Ok(command)
    }

    /// Any program, to run where pods are reachable: on a node, or in the pod for clients.
    pub(crate) fn program_on(&self, node: &str, program: impl AsRef<Path>) -> Result<Command> {
        match self.clients.get() {
            Some(namespace) => client::pod::command(namespace, program.as_ref()),
            None => self.cluster.command_in_node(node, program),
        }
    }

    /// A namespace of the test's own.
    pub(crate) async fn scene(&self, name: &str) -> Result<Scene> {
        self.namespaces.reserve(name).await;
        let scene = Scene::open(&self.cluster, name).await?;
        if self.cluster.is_existing() && self.clients.set(scene.namespace.clone()).is_ok() {
            Box::pin(client::pod::start(&self.cluster, &scene)).await?;
        }
        Ok(scene)
    }

    async fn client(&self) -> Result<Client> {
        self.cluster.client().await
    }

    /// kubectl's output.
    pub(crate) async fn kubectl(&self, words: &[&str]) -> Result<String> {
        process::run(self.cluster.kubectl().args(words)).await
    }

    /// The administrator's rights, for a program that runs beside the cluster.
    pub(crate) fn kubeconfig(&self) -> PathBuf {
        self.cluster.kubeconfig()
    }

    async fn install(&self) -> Result<()> {
        operator::install(&self.cluster).await?;
        self.scale_operator(operator::REPLICAS).await
    }

    /// Scales the operator and waits until exactly so many of its pods are ready.
    pub(crate) async fn scale_operator(&self, replicas: i32) -> Result<()> {
        operator::scale(&self.cluster, replicas).await
    }

    /// Waits until one of the operator's pods holds the lease.
    pub(crate) async fn operator_leads(&self) -> Result<()> {
        self.leading_operator().await.map(drop)
    }

    /// The same; returns that pod.
    pub(crate) async fn leading_operator(&self) -> Result<Pod> {
        operator::leader(&self.cluster).await
    }

    /// Moves the leading operator to a node of its own, other than `avoided`. Returns that node.
    pub(crate) async fn isolate_leader(&self, avoided: &str) -> Result<String> {
        operator::isolate_leader(&self.cluster, avoided).await
    }

    /// Waits for about half a minute: long enough for whatever the operator does again and again.
    pub(crate) async fn window(&self) -> Result<()> {
        self.lease_is_renewed(15).await
    }

    /// Waits until the operator has renewed its lease so many times, which it does every two seconds.
    pub(crate) async fn lease_is_renewed(&self, times: usize) -> Result<()> {
        let (name, namespace) = operator::DEPLOYMENT;
        let leases: Api<Lease> = Api::namespaced(self.client().await?, namespace);
        let mut versions = BTreeSet::new();
        let what = format!("the lease is renewed {times} times");
        patiently(&what, SETTLE, async || {
            versions.insert(leases.get(name).await?.metadata.resource_version);
            ensure!(versions.len() > times, "it had {} versions", versions.len());
            Ok(())
        })
        .await
    }

    /// Does something under an operator with another variable, and gives it back the one it had.
    pub(crate) async fn with_operator_variable<F>(
        &self,
        name: &str,
        value: &str,
        work: F,
    ) -> Result<()>
    where
        F: AsyncFnOnce() -> Result<()>,
    {
        let (deployment, namespace) = operator::DEPLOYMENT;
        let deployment = format!("deployment/{deployment}");
        let setting = format!("{name}={value}");
        self.kubectl(&["set", "env", &deployment, "-n", namespace, &setting])
            .await?;
        self.scale_operator(operator::REPLICAS).await?;
        let outcome = work().await;
        self.install().await?;
        outcome
    }

    /// Prints the last that the operator did in a namespace.
    pub(crate) fn print_diary(&self, namespace: &str) {
        /// More is not read in the output of a run.
        const LINES: usize = 50;
        let lines = diary::read(&self.cluster, namespace)
            .unwrap_or_else(|error| vec![format!("{error:#}")]);
        let skipped = lines.len().saturating_sub(LINES);
        for line in lines.iter().skip(skipped) {
            progress::say(&format!("operator: {line}"));
        }
    }

    /// What the operator ever wrote, leases apart.
    pub(crate) fn operator_writes(&self) -> Result<Vec<String>> {
        self.operator_requests(audit::Request::is_write)
    }

    /// How often the operator has read or written one object, or made one of its kind in its namespace, answered or refused.
    pub(crate) fn requests_about(
        &self,
        scene: &Scene,
        resource: &str,
        name: &str,
    ) -> Result<usize> {
        let requests = audit::read_about(resource, &self.cluster.log("audit"))?;
        let about = |request: &&audit::Request| {
            request.namespace == scene.namespace
                && (request.name == name || request.name.is_empty())
        };
        Ok(requests.iter().filter(about).count())
    }

    /// What the operator ever listed.
    pub(crate) fn operator_lists(&self) -> Result<Vec<String>> {
        self.operator_requests(|request| request.verb == "list")
    }

    fn operator_requests(&self, wanted: fn(&audit::Request) -> bool) -> Result<Vec<String>> {
        let requests = audit::read(&self.cluster.log("audit"))?;
        Ok(requests
            .iter()
            .filter(|request| wanted(request))
            .map(ToString::to_string)
            .collect())
    }

    /// Waits until nothing in the namespace has been written for a while.
    pub(crate) async fn quiet(&self, scene: &Scene) -> Result<()> {
        let mut last = (String::new(), Instant::now());
        patiently("the namespace is quiet", SETTLE, async || {
            let mut versions = String::new();
            for (group, version, kind) in [
                ("", "v1", "Pod"),
                ("apps", "v1", "StatefulSet"),
                ("apps", "v1", "Deployment"),
                ("discovery.k8s.io", "v1", "EndpointSlice"),
                ("kubernetes.lol", "v1", "Pipeline"),
            ] {
                let api = scene.kind(group, version, kind).await?;
                for object in api.list(&ListParams::default()).await? {
                    versions += &object.metadata.resource_version.unwrap_or_default();
                    versions.push(' ');
                }
            }
            if versions != last.0 {
                last = (versions, Instant::now());
            }
            ensure!(
                last.1.elapsed() >= Duration::from_secs(5),
                "something was written just now"
            );
            Ok(())
        })
        .await
    }

    /// Empties a node as an administrator does, by the eviction API, and gives it back to the scheduler.
    ///
    /// # Errors
    /// When not everything is gone within the time a careful administrator waits.
    pub(crate) async fn drain(&self, node: &str) -> Result<()> {
        let drained = self
            .kubectl(&[
                "drain",
                node,
                "--ignore-daemonsets",
                "--delete-emptydir-data",
                "--force",
                "--timeout=240s",
            ])
            .await;
        self.kubectl(&["uncordon", node]).await?;
        drained
            .map(drop)
            .with_context(|| format!("draining {node}"))
    }

    /// Keeps new pods off some nodes while something is done.
    pub(crate) async fn cordoned<T>(
        &self,
        nodes: &[&str],
        work: impl AsyncFnOnce() -> Result<T>,
    ) -> Result<T> {
        self.kubectl(&[&["cordon"][..], nodes].concat()).await?;
        let outcome = work().await;
        self.kubectl(&[&["uncordon"][..], nodes].concat()).await?;
        outcome
    }

    /// Cuts a node off from everything else.
    pub(crate) async fn cut(&self, node: &str) -> Result<()> {
        self.cluster.cut(node).await
    }

    /// Heals a node that was cut off, and waits until it takes pods again: groups made meanwhile would
    /// have two of their pods on one node, which is another story.
    pub(crate) async fn heal(&self, node: &str) -> Result<()> {
        self.cluster.heal(node).await?;
        // After a short partition the node is still Ready, but could time out before its kubelet reconnects.
        let leases: Api<Lease> = Api::namespaced(self.client().await?, "kube-node-lease");
        let before = leases.get(node).await?.resource_version();
        patiently("the kubelet renews its Lease", SETTLE, async || {
            ensure!(leases.get(node).await?.resource_version() != before);
            Ok(())
        })
        .await?;
        self.cluster.ready().await
    }

    /// Moves the client pod to another node than this one.
    pub(crate) async fn client_off(&self, scene: &Scene, node: &str) -> Result<()> {
        let pods: Api<Pod> = Api::namespaced(scene.client.clone(), &scene.namespace);
        for other in 1..=self.cluster.nodes() {
            let other = format!("node-{other}");
            if other == node {
                continue;
            }
            let mut pod = pods.get("client").await?;
            pods.delete("client", &DeleteParams::default().grace_period(0))
                .await?;
            patiently("the client pod goes", SETTLE, async || {
                ensure!(pods.get_opt("client").await?.is_none(), "still there");
                Ok(())
            })
            .await?;
            let uid = pod.metadata.uid.take();
            ensure!(uid.is_some(), "the pod had an identity");
            return scene.client_pod_on(Some(&other)).await;
        }
        anyhow::bail!("the cluster has one node only")
    }

    /// An HTTP answer of a Service, asked from a node, through kube-proxy.
    pub(crate) async fn fetch(
        &self,
        scene: &Scene,
        service: &str,
        port: u16,
        path: &str,
    ) -> Result<String> {
        let services: Api<Service> = Api::namespaced(scene.client.clone(), &scene.namespace);
        let spec = services.get(service).await?.spec.unwrap_or_default();
        let ip = spec.cluster_ip.context("the Service has an address")?;
        self.fetch_from(&ip, port, path).await
    }

    /// An HTTP answer of whoever has an address, asked from a node.
    pub(crate) async fn fetch_from(&self, ip: &str, port: u16, path: &str) -> Result<String> {
        let program = place::program()?;
        let program = program.to_str().context("the path is text")?;
        let address = format!("{ip}:{port}");
        self.cluster
            .run_in_node("node-1", &[program, "fetch", &address, path])
            .await
    }

    /// Does something while the operator of `example/operator.yaml` is away.
    pub(crate) async fn without_operator<F>(&self, work: F) -> Result<()>
    where
        F: AsyncFnOnce(&Self) -> Result<()>,
    {
        operator::remove(&self.cluster, place::workspace()).await?;
        let outcome = work(self).await;
        if outcome.is_err() {
            // Also what it installed, and the Pipelines that it left.
            operator::remove(&self.cluster, place::workspace()).await?;
        }
        self.install().await?;
        outcome
    }
}
