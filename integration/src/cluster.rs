//! A real Kubernetes in network namespaces of this machine: brought up, found again, taken away.
//!
//! Decides the order in which a cluster comes up. `up` is idempotent: a cluster that is whole is only verified, a
//! damaged one is removed and made anew. Everything waits for conditions.

use std::{collections::BTreeMap, fs, path::PathBuf, sync::Arc, time::Duration};

use anyhow::{Context, Result, bail, ensure};
use futures::future::try_join_all;
use k8s_openapi::api::core::v1::Node as NodeObject;
use kube::{Api, api::ListParams};

use crate::{
    audit,
    build::{self, Programs},
    debian::package,
    image::{self, Archive},
    place, process, progress,
};

pub(crate) mod api_only;
pub(crate) mod bare;
pub(crate) mod cgroup;
mod control;
mod credential;
pub mod diary;
mod existing;
mod forward;
mod furnish;
mod machine;
mod manifest;
pub(crate) mod name;
mod network;
mod node;
mod oom;
pub mod operator;
mod outside;
mod profile;
pub mod reconnector;
mod running;
mod sweep;
mod volume;

pub use forward::serve as forward;
pub use machine::{Machine, enter};
pub use manifest::{Daemon, Manifest};
pub use name::ClusterName;
pub(crate) use name::HOST_ADDRESS;
pub use oom::watch as watch_oom;
pub use outside::Outside;
pub use profile::Profile;
pub use volume::provision;

use control::Control;
use credential::Credentials;
use name::HOST;
use node::Node;

/// How long one part of a cluster may take to come up on a busy machine.
const PATIENCE: Duration = Duration::from_mins(5);
/// By how many percent the heaps of Go programs grow between two collections. At Go's own 100 the API server spends a
/// quarter of its time on them, and processors are what a whole cluster on one machine lacks.
const HEAP_GROWTH: &str = "400";
/// How often a condition is looked at.
const LOOK_PERIOD: Duration = Duration::from_millis(50);

/// What a cluster is to be like.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Settings {
    /// Its name.
    pub name: ClusterName,
    /// How many nodes.
    pub nodes: usize,
    /// The version of Kubernetes: one that has a folder in `integration/go`.
    pub kubernetes: String,
    /// After how many seconds without a sign of life a node counts as `NotReady`. The stock profile ignores it.
    pub grace: u32,
}

impl Settings {
    /// Three nodes of the newest Kubernetes.
    ///
    /// # Errors
    /// When the name is none.
    pub fn new(name: &str) -> Result<Self> {
        Ok(Self {
            name: ClusterName::new(name)?,
            nodes: 3,
            kubernetes: build::KUBERNETES.to_owned(),
            grace: 8,
        })
    }
}

/// Which images a cluster's nodes get.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Images {
    /// Those that a Pipeline with default settings needs.
    Default,
    /// Every server, the exporter and the mover.
    All,
    /// The same, with release builds of the project's programs.
    Release,
}

/// A cluster that is up.
#[derive(Debug, Clone)]
pub struct Cluster {
    name: ClusterName,
    folder: PathBuf,
    nodes: usize,
    programs: Arc<Programs>,
    /// Only an [existing](Self::existing) cluster has one.
    given_kubeconfig: Option<PathBuf>,
}

impl Cluster {
    /// Brings a cluster up, with all images on all nodes, or verifies the one that is.
    ///
    /// # Errors
    /// When something the machine needs is missing, a program does not come up, or a living cluster of
    /// this name is of other size, version or profile.
    pub async fn up(settings: &Settings) -> Result<Self> {
        Self::up_with(settings, Images::All).await
    }

    /// Like [`Self::up`], with a choice of images.
    pub(crate) async fn up_with(settings: &Settings, images: Images) -> Result<Self> {
        Self::start(settings, Profile::from_environment()?, images).await
    }

    /// Like [`Self::up`], with the stock profile whatever the environment selects.
    ///
    /// # Errors
    /// As [`Self::up`].
    pub async fn up_stock(settings: &Settings) -> Result<Self> {
        Self::start(settings, Profile::Stock, Images::All).await
    }

    /// Like [`Self::up`], with a choice of profile and images.
    pub(crate) async fn start(
        settings: &Settings,
        profile: Profile,
        images: Images,
    ) -> Result<Self> {
        ensure!(
            rustix::process::geteuid().is_root(),
            "a cluster is made of namespaces, mounts and control groups: run as root"
        );
        ensure!(
            (1..=50).contains(&settings.nodes),
            "a cluster has 1 to 50 nodes"
        );
        package::ensure().await?;
        for name in sweep::dead().await? {
            progress::say(&format!("removed what was left of cluster {name}"));
        }
        let project = async {
            match images {
                Images::All => image::ensure_project().await,
                Images::Release => image::ensure_release().await,
                Images::Default => image::ensure_without_mover().await,
            }
        };
        // The operator compiles beside everything else, which waits for single programs now and then.
        let (cluster, own) =
            tokio::join!(Box::pin(Self::stand(settings, profile, images)), project);
        let cluster = cluster?;
        cluster.load_images(&[own?]).await?;
        Ok(cluster)
    }

    /// Finds or makes the cluster, with all images but the project's own.
    async fn stand(settings: &Settings, profile: Profile, images: Images) -> Result<Self> {
        let programs = build::ensure_programs(&settings.kubernetes).await?;
        let archives = match images {
            Images::All | Images::Release => image::ensure(&programs).await?,
            Images::Default => image::ensure_default(&programs).await?,
        };
        let folder = place::clusters()?;
        // Whoever is bringing the same cluster up at this moment will be done, and we verify.
        let lock = place::wait_for_lock(&folder, &settings.name.to_string()).await?;
        if let Some(cluster) = Self::standing(settings, profile, &programs).await? {
            cluster.load_images(&archives).await?;
            return Ok(cluster);
        }
        sweep::remove(&settings.name).await?;
        let cluster = progress::step(
            &format!(
                "starting cluster {} with {} nodes",
                settings.name, settings.nodes
            ),
            Self::raise(settings, profile, programs, &archives),
        )
        .await?;
        drop(lock);
        Ok(cluster)
    }

    /// The cluster of this name when it is up and whole.
    async fn standing(
        settings: &Settings,
        profile: Profile,
        programs: &Programs,
    ) -> Result<Option<Self>> {
        let folder = place::clusters()?.join(settings.name.as_str());
        let Some(manifest) = Manifest::read(&folder).filter(Manifest::whole) else {
            return Ok(None);
        };
        ensure!(
            manifest.nodes == settings.nodes && manifest.kubernetes == settings.kubernetes,
            "cluster {} is up with {} nodes of {}: take it down first",
            settings.name,
            manifest.nodes,
            manifest.kubernetes
        );
        profile.check(&settings.name)?;
        let cluster = Self {
            name: settings.name.clone(),
            folder,
            nodes: manifest.nodes,
            programs: Arc::new(programs.clone()),
            given_kubeconfig: None,
        };
        match cluster.ready().await {
            Ok(()) => Ok(Some(cluster)),
            Err(reason) => {
                progress::say(&format!("recreating cluster {}: {reason:#}", settings.name));
                Ok(None)
            }
        }
    }

    /// The cluster of this name, which must be up; programs of it may be stopped.
    ///
    /// # Errors
    /// When it is not up, or its programs are no longer in the cache.
    pub async fn open(name: &str) -> Result<Self> {
        let name = ClusterName::new(name)?;
        let folder = place::clusters()?.join(name.as_str());
        let manifest = Manifest::read(&folder)
            .filter(Manifest::alive)
            .with_context(|| format!("cluster {name} is not up: cargo testbed up"))?;
        let programs = build::ensure_programs(&manifest.kubernetes).await?;
        Ok(Self {
            name,
            folder,
            nodes: manifest.nodes,
            programs: Arc::new(programs),
            given_kubeconfig: None,
        })
    }

    /// Takes a cluster away; nothing of it is left. Does nothing when there is none.
    ///
    /// # Errors
    /// Names what could not be removed.
    pub async fn down(name: &ClusterName) -> Result<()> {
        sweep::remove(name).await
    }

    /// Takes every cluster away that is not up, left over from a crash.
    ///
    /// # Errors
    /// Names what could not be removed.
    pub async fn sweep() -> Result<Vec<ClusterName>> {
        sweep::dead().await
    }

    /// Every cluster of which anything is there, with its manifest when it has one.
    ///
    /// # Errors
    /// When the cache folder cannot be read.
    pub fn list() -> Result<Vec<(ClusterName, Option<Manifest>)>> {
        let folder = place::clusters()?;
        let names = sweep::existing()?.into_iter();
        Ok(names
            .map(|name| (name.clone(), Manifest::read(&folder.join(name.as_str()))))
            .collect())
    }

    async fn raise(
        settings: &Settings,
        profile: Profile,
        programs: Programs,
        archives: &[Archive],
    ) -> Result<Self> {
        let folder = place::folder(place::clusters()?.join(settings.name.as_str()))?;
        for part in ["log", "volumes"] {
            place::folder(folder.join(part))?;
        }
        fs::write(
            folder.join("resolv.conf"),
            format!("nameserver {HOST_ADDRESS}\noptions ndots:1\n"),
        )
        .context("writing the resolver's file")?;
        let cluster = Self {
            name: settings.name.clone(),
            folder,
            nodes: settings.nodes,
            programs: Arc::new(programs),
            given_kubeconfig: None,
        };
        let manifest = Manifest {
            name: settings.name.to_string(),
            nodes: settings.nodes,
            kubernetes: settings.kubernetes.clone(),
            port: 0,
            complete: false,
            images: BTreeMap::new(),
            anchors: BTreeMap::new(),
            daemons: BTreeMap::new(),
        };
        profile.record(&cluster.folder)?;
        manifest.write(&cluster.folder)?;
        cgroup::create(&settings.name.programs())?;
        network::create(&settings.name, settings.nodes).await?;
        if profile == Profile::Stock
            && let Err(error) = network::add_latency(&settings.name, settings.nodes).await
        {
            progress::say(&format!(
                "warning: no latency between nodes, which needs a kernel with netem: {error:#}"
            ));
        }
        let credentials = Credentials::create(&cluster.folder.join("credential"), settings.nodes)?;
        let nodes = (1..=settings.nodes)
            .map(|number| cluster.raise_node(settings, profile, number, &credentials, archives));
        tokio::try_join!(
            cluster.raise_control(settings, profile, &credentials),
            try_join_all(nodes)
        )?;
        cluster.ready().await?;
        cluster.record(|manifest| {
            manifest.complete = true;
            manifest.images = archives.iter().map(Archive::entry).collect();
        })?;
        Ok(cluster)
    }

    /// Brings the control plane up as far as it works without nodes.
    async fn raise_control(
        &self,
        settings: &Settings,
        profile: Profile,
        credentials: &Credentials,
    ) -> Result<()> {
        let control = Control {
            programs: &self.programs,
            credentials,
            folder: &self.folder,
            grace: settings.grace,
            kubernetes: &settings.kubernetes,
        };
        fs::write(self.folder.join("Corefile"), control.corefile())
            .context("writing the Corefile")?;
        fs::write(self.folder.join(control::AUDIT_POLICY), audit::POLICY)
            .context("writing the policy of the audit log")?;
        let host = self.make_machine(HOST).await?;
        self.launch("etcd", control.etcd())?;
        self.launch("apiserver", control.apiserver())?;
        let (process, port) = forward::start(&host, &self.log("forward"))?;
        credentials.outside(&self.kubeconfig(), &format!("testbed-{}", self.name), port)?;
        self.record(|manifest| {
            manifest.port = port;
            manifest.anchors.insert("forward".to_owned(), process);
        })?;
        self.await_api().await?;
        self.launch("controller-manager", control.controller_manager(profile))?;
        self.launch("scheduler", control.scheduler())?;
        self.launch("provisioner", control.provisioner(&place::program()?))?;
        self.launch("coredns", control.coredns())?;
        if !cgroup::unified()? {
            let watcher = control::oom_watcher(&place::program()?, self.name.as_str());
            self.launch("oom-watcher", watcher)?;
        }
        self.furnish().await
    }

    /// Brings one node up: its container runtime with all images, then what needs the API server.
    async fn raise_node(
        &self,
        settings: &Settings,
        profile: Profile,
        number: usize,
        credentials: &Credentials,
        archives: &[Archive],
    ) -> Result<()> {
        let folder = self.folder.join(name::node(number));
        let node = Node {
            cluster: &self.name,
            number,
            programs: &self.programs,
            credentials,
            folder: &folder,
            profile,
            grace: settings.grace,
        };
        let machine = self.make_machine(&node.name()).await?;
        node.configure()?;
        cgroup::create(&node.cgroup())?;
        cgroup::divide(&node.cgroup())?;
        self.launch(&format!("containerd-{number}"), node.containerd())?;
        self.look("containerd answers", async || {
            let mut command = machine.command("ctr");
            process::run(command.args(["--address", node::SOCKET, "version"]))
                .await
                .map(drop)
        })
        .await?;
        node::load(&machine, archives).await?;
        self.await_api().await?;
        self.launch(&format!("kubelet-{number}"), node.kubelet())?;
        self.launch(&format!("proxy-{number}"), node.proxy())
    }

    async fn make_machine(&self, name: &str) -> Result<Machine> {
        let folder = place::folder(self.folder.join(name))?;
        let machine = Machine::start(&self.name, name, &folder, &self.log(name)).await?;
        self.record(|manifest| manifest.anchors.insert(name.to_owned(), machine.anchor))?;
        Ok(machine)
    }

    /// Waits until every node takes pods and names are answered.
    ///
    /// # Errors
    /// When they do not within five minutes.
    pub async fn ready(&self) -> Result<()> {
        let wanted = self.nodes();
        let client = self.client().await?;
        self.look("every node is Ready", async || {
            let nodes: Api<NodeObject> = Api::all(client.clone());
            let list = nodes.list(&ListParams::default()).await?;
            let ready = list.items.iter().filter(|node| is_ready(node)).count();
            ensure!(ready == wanted, "{ready} of {wanted} nodes are Ready");
            Ok(())
        })
        .await?;
        self.look("CoreDNS listens", async || {
            let daemon = self.daemon("coredns")?;
            let pid = daemon.process.context("CoreDNS is stopped")?.pid;
            let table = fs::read_to_string(format!("/proc/{pid}/net/udp"))?;
            // The local address is the second field, in hexadecimal: port 53.
            let found = table.lines().any(|line| {
                line.split_whitespace()
                    .nth(1)
                    .is_some_and(|local| local.ends_with(":0035"))
            });
            ensure!(found, "nothing listens on port 53");
            Ok(())
        })
        .await
    }

    async fn await_api(&self) -> Result<()> {
        self.look("the API server is ready", async || {
            let client = self.client().await?;
            let request = http_get("/readyz")?;
            let answer = client.request_text(request).await?;
            ensure!(answer == "ok", "{answer}");
            Ok(())
        })
        .await
    }

    /// Waits until a condition holds, as long as no program of the cluster has died.
    async fn look(&self, what: &str, mut condition: impl AsyncFnMut() -> Result<()>) -> Result<()> {
        let deadline = tokio::time::Instant::now() + PATIENCE;
        loop {
            let attempt = tokio::time::timeout(Duration::from_secs(10), condition()).await;
            let reason = match attempt {
                Ok(Ok(())) => return Ok(()),
                Ok(Err(reason)) => reason,
                Err(_) => anyhow::anyhow!("no answer within 10 s"),
            };
            if let Some(name) = self.dead() {
                bail!("{name} died: see {}", self.log(&name).display());
            }
            if tokio::time::Instant::now() >= deadline {
                bail!("{what}: not within {} s: {reason:#}", PATIENCE.as_secs());
            }
            tokio::time::sleep(LOOK_PERIOD).await;
        }
    }

    /// A daemon that ought to run and does not.
    fn dead(&self) -> Option<String> {
        self.manifest()
            .ok()?
            .daemons
            .iter()
            .find(|(_, daemon)| daemon.process.is_some_and(|process| !process.alive()))
            .map(|(name, _)| name.clone())
    }

    fn launch(&self, name: &str, daemon: Daemon) -> Result<()> {
        let machine = self.machine(&daemon.machine)?;
        let mut command = machine.command(&daemon.program);
        command.args(&daemon.arguments).env("GOGC", HEAP_GROWTH);
        let process = process::spawn(&mut command, &self.log(name))?;
        cgroup::admit(&self.name.programs(), process.pid)?;
        self.record(|manifest| {
            manifest.daemons.insert(
                name.to_owned(),
                Daemon {
                    process: Some(process),
                    ..daemon
                },
            )
        })
    }

    /// Changes the manifest. Others may do so at the same time: a fault here, an image there.
    fn record<T>(&self, change: impl FnOnce(&mut Manifest) -> T) -> Result<()> {
        let lock = place::lock(&self.folder, "manifest")?;
        let mut manifest = self.manifest()?;
        drop(change(&mut manifest));
        manifest.write(&self.folder)?;
        drop(lock);
        Ok(())
    }

    fn manifest(&self) -> Result<Manifest> {
        Manifest::read(&self.folder).with_context(|| format!("cluster {} is gone", self.name))
    }
}

/// Whether a node lives and takes pods: a node that came back keeps its taint for a while.
fn is_ready(node: &NodeObject) -> bool {
    let taints = node.spec.as_ref().and_then(|spec| spec.taints.as_deref());
    let is_tainted = taints
        .unwrap_or_default()
        .iter()
        .any(|taint| taint.key.starts_with("node.kubernetes.io/"));
    let conditions = node
        .status
        .as_ref()
        .and_then(|status| status.conditions.as_deref());
    let mut conditions = conditions.unwrap_or_default().iter();
    !is_tainted
        && conditions.any(|condition| condition.type_ == "Ready" && condition.status == "True")
}

fn http_get(path: &str) -> Result<http::Request<Vec<u8>>> {
    http::Request::get(path)
        .body(Vec::new())
        .context("building a request")
}
