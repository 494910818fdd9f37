//! The second layer: access to the Kubernetes cluster.
//!
//! [`Cluster`] holds the client, and reads the Pipelines, pods and events of one namespace. The modules below it resolve names,
//! write to groups, run kubectl and start temporary pods. Every request uses the caller's own Kubernetes credentials.

use std::net::IpAddr;

use anyhow::{Context as _, anyhow, bail};
use futures::{
    StreamExt as _,
    stream::{self, BoxStream},
};
use hyper_util::client::proxy::matcher::Matcher;
use jiff::Timestamp;
use k8s_openapi::api::core::v1::{Event, Pod, Secret};
use kube::{
    Client, Config, Resource, ResourceExt,
    api::ListParams,
    config::KubeConfigOptions,
    runtime::{WatchStreamExt as _, watcher},
};

use self::kubectl::{
    Kubectl,
    cli::{Login, Place},
};
use crate::{
    api::{Pipeline, ShardedPipeline, label, names::Names},
    controller::event::SWITCHOVER_REFUSED,
    kubernetes::request::Api,
    render::tls::SOCKET,
};

pub(crate) mod backup_job;
pub(crate) mod capacity;
pub(crate) mod class;
pub(crate) mod coverage;
pub(crate) mod edit;
pub(crate) mod group;
pub(crate) mod kubectl;
pub(crate) mod protection;
pub(crate) mod session;
pub(crate) mod workload;

/// The connection to one namespace.
pub(crate) struct Cluster {
    pub(crate) client: Client,
    pub(crate) pipelines: Api<Pipeline>,
    pub(crate) namespace: String,
    pub(crate) kubectl: Kubectl,
    pub(crate) pods: Api<Pod>,
}

impl Cluster {
    /// The objects of a kind in the namespace.
    pub(crate) fn api<K: Resource<DynamicType = ()>>(&self) -> Api<K> {
        Api::namespaced(self.client.clone(), &self.namespace)
    }

    /// Finds the cluster as kubectl does.
    ///
    /// # Errors
    /// When there is no usable kubeconfig.
    pub(crate) async fn open(
        namespace: Option<String>,
        context: Option<String>,
    ) -> anyhow::Result<Self> {
        let mut config = if context.is_some() {
            let options = KubeConfigOptions {
                context: context.clone(),
                ..KubeConfigOptions::default()
            };
            Config::from_kubeconfig(&options)
                .await
                .context("reading the kubeconfig")?
        } else {
            Config::infer()
                .await
                .context("finding the cluster; is there a kubeconfig?")?
        };
        if ignores_proxy(&config) {
            config.proxy_url = None;
        }
        let namespace = namespace.unwrap_or_else(|| config.default_namespace.clone());
        let client = Client::try_from(config).context("creating the Kubernetes client")?;
        Ok(Self::new(client, Kubectl { context, namespace }))
    }

    /// Uses the namespace of `kubectl`.
    pub(crate) fn new(client: Client, kubectl: Kubectl) -> Self {
        Self {
            pipelines: Api::namespaced(client.clone(), &kubectl.namespace),
            pods: Api::namespaced(client.clone(), &kubectl.namespace),
            namespace: kubectl.namespace.clone(),
            client,
            kubectl,
        }
    }

    /// The names of all Pipelines.
    pub(crate) async fn names(&self) -> anyhow::Result<Vec<String>> {
        let found = self.pipelines.list_metadata(&ListParams::default()).await;
        let found = found.context("listing Pipelines")?;
        Ok(found.iter().map(ResourceExt::name_any).collect())
    }

    /// The given name, or else that of the namespace's only Pipeline.
    pub(crate) async fn name(&self, given: Option<String>) -> anyhow::Result<String> {
        if let Some(name) = given {
            return Ok(name);
        }
        match self.names().await?.as_slice() {
            [name] => Ok(name.clone()),
            [] => bail!(
                "there is no Pipeline in namespace {}; select another namespace with -n",
                self.namespace
            ),
            all => bail!(
                "the namespace has several Pipelines; specify one of: {}",
                all.join(", ")
            ),
        }
    }

    /// A Pipeline with its effective spec. Writing that back would add the defaults to the user's spec.
    pub(crate) async fn get(&self, name: &str) -> anyhow::Result<Pipeline> {
        Ok(self.stored(name).await?.effective())
    }

    /// A Pipeline with the spec that the user wrote.
    pub(crate) async fn stored(&self, name: &str) -> anyhow::Result<Pipeline> {
        let found = self.pipelines.get_opt(name).await;
        let found = found.with_context(|| format!("reading pipeline/{name}"))?;
        found.with_context(|| {
            let namespace = &self.namespace;
            format!("there is no Pipeline {name} in namespace {namespace}; select another namespace with -n")
        })
    }

    /// A `ShardedPipeline` with its effective spec.
    pub(crate) async fn parent(&self, name: &str) -> anyhow::Result<ShardedPipeline> {
        Ok(self.stored_parent(name).await?.effective())
    }

    /// A `ShardedPipeline` with the spec that the user wrote.
    pub(crate) async fn stored_parent(&self, name: &str) -> anyhow::Result<ShardedPipeline> {
        let found = self.api::<ShardedPipeline>().get(name).await;
        found.with_context(|| format!("reading shardedpipeline/{name}"))
    }

    /// The shards of a `ShardedPipeline` in order, with their effective specs.
    pub(crate) async fn shards(&self, parent: &str) -> anyhow::Result<Vec<Pipeline>> {
        let own = ListParams::default().labels(&format!("{}={parent}", label::SHARDED_PIPELINE));
        let shards = self.pipelines.list(&own).await;
        let shards = shards.context("listing Pipelines")?;
        let mut shards: Vec<_> = shards.items.iter().map(Pipeline::effective).collect();
        shards.sort_by_key(|it| it.spec.shard.as_ref().map(|it| it.index));
        Ok(shards)
    }

    /// The data pods, Dukes and other pods of a Pipeline.
    pub(crate) async fn pods(&self, name: &str) -> anyhow::Result<Vec<Pod>> {
        let ours = ListParams::default().labels(&of_group(name));
        let pods = self.pods.list(&ours).await.context("listing pods")?;
        Ok(pods.items)
    }

    /// The events about a Pipeline, the newest first.
    ///
    /// # Errors
    /// When they cannot be listed, for example without the permission.
    pub(crate) async fn events(&self, pipeline: &Pipeline) -> Result<Vec<Event>, kube::Error> {
        let uid = pipeline.uid().unwrap_or_default();
        self.events_of(&format!("involvedObject.uid={uid}")).await
    }

    /// The message of the operator's last refusal of a switchover, if its event can be read.
    pub(crate) async fn last_refusal(&self, pipeline: &Pipeline) -> Option<String> {
        let about = format!(
            "involvedObject.uid={},reason={SWITCHOVER_REFUSED}",
            pipeline.uid()?
        );
        let found = self.events_of(&about).await;
        found.ok()?.into_iter().next()?.message
    }

    async fn events_of(&self, about: &str) -> Result<Vec<Event>, kube::Error> {
        let events = self.api::<Event>();
        let found = events.list(&ListParams::default().fields(about)).await?;
        let mut found = found.items;
        found.sort_by_key(|event| std::cmp::Reverse(told_at(event)));
        Ok(found)
    }

    /// The master's pod, and the credentials with which applications log in.
    ///
    /// # Errors
    /// When the group has no master, or the password cannot be read.
    pub(crate) async fn master(&self, pipeline: &Pipeline) -> anyhow::Result<(Place, Login)> {
        let name = pipeline.name_any();
        let master = pipeline.status.as_ref();
        let master = master.and_then(|status| status.master.as_ref());
        let master = master.with_context(|| {
            format!("{name} has no master; for the cause, run: kubectl pipeline explain {name}")
        })?;
        let pod = self.pods.get(master).await;
        let place = Place::read(&pod.with_context(|| format!("reading pod/{master}"))?)?;
        let mut login = if pipeline.spec.auth.is_none() && pipeline.spec.tls.is_none() {
            Login::default()
        } else {
            self.login(pipeline, master).await?
        };
        login.is_sharded = pipeline.spec.shard.is_some();
        Ok((place, login))
    }

    async fn login(&self, pipeline: &Pipeline, master: &str) -> anyhow::Result<Login> {
        let secrets = self.api::<Secret>();
        let parent = pipeline.spec.shard.as_ref().map(|it| it.parent.clone());
        let name = parent.unwrap_or_else(|| pipeline.name_any());
        let secret = Names::new(&name).binding_secret();
        let socket = pipeline.spec.tls.as_ref().map(|_| format!(" -s {SOCKET}"));
        let by_hand = format!(
            "type the password yourself: kubectl exec -it -n {} {master} -c pipeline -- redis-cli{} --user default --askpass",
            self.namespace,
            socket.unwrap_or_default()
        );
        match secrets.get_opt(&secret).await {
            Ok(Some(found)) => Login::read(&found),
            Ok(None) if !pipeline.spec.binding.enabled => bail!(
                "the binding Secret with the credentials is disabled; set spec.binding.enabled, or {by_hand}"
            ),
            Ok(None) => bail!(
                "Secret {secret} with the credentials was not found; run: kubectl pipeline explain {name}"
            ),
            Err(error) => Err(anyhow!(error)).with_context(|| {
                format!(
                    "reading Secret {secret}, which holds the password; request permission to get it, or {by_hand}"
                )
            }),
        }
    }

    /// Yields whenever a Pipeline or one of its pods may have changed. Yields an error if the user may not watch them.
    pub(crate) fn changes(&self, name: &str) -> BoxStream<'static, anyhow::Result<()>> {
        let by_name = watcher::Config::default().fields(&format!("metadata.name={name}"));
        let by_label = watcher::Config::default().labels(&of_group(name));
        let pipeline = self.pipelines.changes(&by_name);
        let pods = self.pods.changes(&by_label);
        let changes = stream::select(pipeline.default_backoff(), pods.default_backoff());
        // Simultaneous changes yield once. A lost watch restarts by itself.
        let changes = changes.ready_chunks(64).map(|changes| {
            let mut lost = changes.into_iter().filter_map(Result::err);
            lost.find(is_denied).map_or(Ok(()), |error| {
                Err(error).context("you need permission to watch Pipelines and pods")
            })
        });
        changes.boxed()
    }
}

fn is_denied(error: &watcher::Error) -> bool {
    let cause = match error {
        watcher::Error::InitialListFailed(cause) | watcher::Error::WatchStartFailed(cause) => cause,
        watcher::Error::WatchError(_)
        | watcher::Error::WatchFailed(_)
        | watcher::Error::NoResourceVersion => return false,
    };
    matches!(cause, kube::Error::Api(status) if status.code == 403)
}

/// Selects the pods of a Pipeline.
pub(crate) fn of_group(name: &str) -> String {
    format!("{}={name}", label::PIPELINE)
}

/// When an event last occurred. A repeated event keeps its first time in `event_time`.
pub(crate) fn told_at(event: &Event) -> Option<Timestamp> {
    let again = event.series.as_ref();
    let again = again.and_then(|all| all.last_observed_time.as_ref());
    let first = again.or(event.event_time.as_ref()).map(|at| at.0);
    let old = event.last_timestamp.as_ref().map(|at| at.0);
    first.max(old)
}

/// Whether to bypass the environment's proxy, as kubectl does for loopback and `NO_PROXY`. Another proxy that the kubeconfig names
/// is never bypassed.
fn ignores_proxy(config: &Config) -> bool {
    let named = ["HTTPS_PROXY", "https_proxy"].map(|name| std::env::var(name).ok());
    let mut named = named.into_iter().flatten();
    let is_of_environment = named.any(|text| text.parse().ok() == config.proxy_url);
    let host = config.cluster_url.host().unwrap_or_default();
    let address = host.trim_matches(['[', ']']).parse::<IpAddr>();
    let is_near = host == "localhost" || address.is_ok_and(|address| address.is_loopback());
    is_of_environment && (is_near || Matcher::from_env().intercept(&config.cluster_url).is_none())
}
