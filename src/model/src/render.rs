//! Renders the Kubernetes objects of a resolved Pipeline. It does no I/O, and the same input always gives the same bytes.
//!
//! Every object carries an owner reference, labels and a [`hash`] of its content, so that it is applied only when it has
//! changed. Each object is built from scratch, and server-side apply removes any field that is no longer rendered.
//! EndpointSlices depend on the current pods, so [`slices`] renders them separately.

use std::{collections::BTreeMap, fmt};

use duke_core::settings::Encryption;
use k8s_openapi::{
    ByteString,
    api::{
        apps::v1::{Deployment, StatefulSet},
        core::v1::{ConfigMap, Secret, Service},
        networking::v1::NetworkPolicy,
        policy::v1::PodDisruptionBudget,
    },
    apimachinery::pkg::apis::meta::v1::ObjectMeta,
};

pub mod agent;
pub mod announcement;
pub mod backup;
pub mod binding;
pub mod budget;
pub mod client;
pub mod deployment;
pub mod duke_config;
pub mod follow;
pub mod gate;
pub mod hash;
mod monitoring;
mod mover;
pub mod network_policy;
pub mod one_pod;
pub mod pod;
pub mod server_config;
pub mod service;
pub mod shard;
pub mod stateful_set;
pub mod tls;
pub mod user;

pub use mover::config_variable;
pub use service::slice::{AddressFamily, Endpoint, Slices, slices};
pub use user::{
    application::ApplicationUser,
    password::{Known, Passwords, RANDOM_BYTES},
};

use self::{gate::GateState, server_config::Files};
use crate::{
    api::{
        Durability, IssuerRef,
        access::ClientAccess,
        cert_manager::Certificate,
        discovery::DiscoveryStatus,
        label::{self, Component},
        prometheus::{PodMonitor, PrometheusRule},
        resolved::{Auth, Resolved},
    },
    certificate::Authority,
    kubernetes::kind::Object,
};

/// All objects of a Pipeline that do not depend on its current pods. [`Self::into_list`] orders them so that each Secret
/// and ConfigMap is created before the pods that mount it.
#[derive(Clone, PartialEq)]
pub struct Objects {
    /// The system users' passwords and the files derived from them.
    pub users: Secret,
    /// The TLS files that the pods mount, if the group uses TLS. See [`tls::Bundle::secret`].
    pub tls: Option<Secret>,
    /// The group's CA, if the operator manages one. See [`tls::authority_secret`].
    pub authority: Option<Secret>,
    /// The request to cert-manager, if the spec names an issuer. See [`tls::certificate::wanted`].
    pub certificate: Option<Certificate>,
    /// The data servers' configuration.
    pub data_config: ConfigMap,
    /// The Dukes' configuration.
    pub duke_config: ConfigMap,
    /// The group's main Service. It selects the master by its role label, and reaches the Dukes and exporters through the
    /// operator's EndpointSlices.
    pub data_service: Service,
    /// The Service that selects the replicas by their role label.
    pub replicas_service: Service,
    /// The headless Service that gives the data pods their DNS names.
    pub pods_service: Service,
    /// The Service of the Dukes.
    pub duke_service: Service,
    /// The disruption budget of the data pods.
    pub data_budget: PodDisruptionBudget,
    /// The disruption budget of the Dukes.
    pub duke_budget: PodDisruptionBudget,
    /// The network policy of the data pods, if they have one.
    pub data_policy: Option<NetworkPolicy>,
    /// The network policy of the Dukes, if they have one.
    pub duke_policy: Option<NetworkPolicy>,
    /// The data pods.
    pub stateful_set: StatefulSet,
    /// The Dukes.
    pub deployment: Deployment,
    /// The generated client password, if the spec asks for one. No pod mounts this Secret.
    pub client: Option<Secret>,
    /// The connection details for applications. See [`binding::Published::secret`].
    pub binding: Option<Secret>,
    /// The Prometheus scrape configuration, if the spec enables it.
    pub pod_monitor: Option<PodMonitor>,
    /// The group's Prometheus alerts, if the spec enables them.
    pub prometheus_rule: Option<PrometheusRule>,
    /// The Services of `spec.services.additional` and `spec.networking.external`.
    pub additional_services: Vec<Service>,
}

impl Objects {
    /// Lists the objects in the order in which they are applied, without disabled budgets.
    pub fn into_list(self, resolved: &Resolved) -> Vec<Object> {
        let backups = if self.stateful_set.spec.replicas == Some(0) {
            backup::stopped_objects(resolved)
        } else {
            backup::objects(resolved)
        };
        let Self {
            users,
            tls,
            authority,
            certificate,
            data_config,
            duke_config,
            data_service,
            replicas_service,
            pods_service,
            duke_service,
            data_budget,
            duke_budget,
            data_policy,
            duke_policy,
            stateful_set,
            deployment,
            client,
            binding,
            pod_monitor,
            prometheus_rule,
            additional_services,
        } = self;
        let all = [
            certificate.map(Object::from),
            Some(users.into()),
            authority.map(Object::from),
            tls.map(Object::from),
            data_policy.map(Object::from),
            duke_policy.map(Object::from),
            Some(data_config.into()),
            Some(duke_config.into()),
            Some(pods_service.into()),
            Some(stateful_set.into()),
            Some(deployment.into()),
            Some(data_service.into()),
            Some(duke_service.into()),
            Some(replicas_service.into()),
            resolved.data.has_budget.then(|| data_budget.into()),
            resolved.duke.has_budget.then(|| duke_budget.into()),
            client.map(Object::from),
            binding.map(Object::from),
            pod_monitor.map(Object::from),
            prometheus_rule.map(Object::from),
        ];
        let additional = additional_services.into_iter().map(Object::from);
        all.into_iter()
            .flatten()
            .chain(additional)
            .chain(backups)
            .collect()
    }
}

impl fmt::Debug for Objects {
    /// Prints only names, because the Secrets hold passwords.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Objects")
            .field("stateful_set", &self.stateful_set.metadata.name)
            .field("deployment", &self.deployment.metadata.name)
            .finish_non_exhaustive()
    }
}

/// What the objects depend on besides the spec: credentials, and how far each change has progressed.
#[expect(missing_docs, reason = "the remaining names explain themselves")]
pub struct State<'a> {
    pub passwords: &'a Passwords,
    pub clients: &'a ClientAccess,
    pub users: &'a BTreeMap<String, ApplicationUser>,
    /// The passwords of `spec.duke.users`, by name.
    pub duke_users: &'a BTreeMap<String, ClientAccess>,
    /// The key and content of the record of overwritten passwords.
    pub password_history: Option<(&'a str, &'a [u8])>,
    /// What the binding Secret contains, once that is known.
    pub binding: Option<Binding<'a>>,
    pub files: &'a Files,
    /// The mover that a shard's servers replicate from.
    pub placeholder: Option<std::net::SocketAddr>,
    /// The addresses that servers announce.
    pub announced: Option<&'a DiscoveryStatus>,
    pub data_replicas: u16,
    /// Whether the StatefulSet is scaled to zero. The Services of its pods stay.
    pub stops_data: bool,
    /// Whether the replicas Service selects the master.
    pub reads_from_master: bool,
    pub duke_replicas: u32,
    /// Whether the Dukes have no state, so that all can be replaced at once.
    pub has_blank_dukes: bool,
    /// The durability class that Dukes start with.
    pub durability: Durability,
    pub gate: GateState,
    /// The TLS mode that Dukes start with.
    pub encryption: Encryption,
    /// Why no data pod may be evicted, if so.
    pub data_budget_closed: Option<&'a str>,
    /// Why no Duke may be evicted, if so.
    pub duke_budget_closed: Option<&'a str>,
    pub tls: Option<&'a tls::Bundle>,
    /// The CA, if the operator issues the certificate.
    pub authority: Option<&'a Authority>,
    /// The issuer, if cert-manager issues the certificate.
    pub issuer: Option<&'a IssuerRef>,
}

/// The login and the previously published values for the binding Secret.
#[derive(Clone, Copy)]
#[expect(missing_docs, reason = "the remaining names explain themselves")]
pub struct Binding<'a> {
    pub password: Option<&'a [u8]>,
    pub published: &'a binding::Published,
}

/// Renders all objects of a Pipeline with these passwords for the user `default` and these application users.
///
/// Assumes that no change is in progress, and omits the objects that need a certificate or a client password.
#[must_use]
pub fn objects(
    resolved: &Resolved,
    passwords: &Passwords,
    clients: &ClientAccess,
    users: &BTreeMap<String, ApplicationUser>,
) -> Objects {
    let state = State {
        passwords,
        clients,
        users,
        duke_users: &BTreeMap::new(),
        password_history: None,
        binding: None,
        files: &Files::of(resolved),
        placeholder: None,
        announced: None,
        data_replicas: resolved.data.replicas,
        duke_replicas: resolved.duke.replicas.into(),
        stops_data: false,
        reads_from_master: false,
        has_blank_dukes: false,
        durability: resolved.durability,
        gate: GateState::settled(resolved),
        encryption: Encryption::default(),
        data_budget_closed: None,
        duke_budget_closed: None,
        tls: None,
        authority: None,
        issuer: None,
    };
    objects_with(resolved, &state)
}

/// Renders each object of a Pipeline for the given state.
#[must_use]
pub fn objects_with(resolved: &Resolved, state: &State<'_>) -> Objects {
    let mut objects = without_gate(resolved, state);
    state.gate.apply(&mut objects, resolved);
    objects
}

fn without_gate(resolved: &Resolved, state: &State<'_>) -> Objects {
    let mut stateful_set = stateful_set::stateful_set(resolved);
    let running = if state.stops_data {
        0
    } else {
        state.data_replicas
    };
    stateful_set.spec.replicas = Some(running.into());
    let mut deployment = deployment::deployment(resolved);
    deployment.spec.replicas = i32::try_from(state.duke_replicas).ok();
    if state.has_blank_dukes {
        deployment::replace_at_once(&mut deployment);
    }
    let for_dukes = Resolved {
        durability: state.durability,
        ..resolved.clone()
    };
    let is_generated = resolved.auth == Auth::Generated;
    let access = resolved.network.as_ref();
    Objects {
        users: users_secret(resolved, state),
        tls: state.tls.map(|bundle| hash::stamp(bundle.secret(resolved))),
        authority: state.authority.zip(state.tls).map(|(ca, bundle)| {
            hash::stamp(tls::authority_secret(resolved, ca, &bundle.authorities))
        }),
        certificate: state
            .issuer
            .map(|issuer| hash::stamp(tls::certificate::wanted(resolved, issuer))),
        data_config: data_config(resolved, state),
        duke_config: hash::stamp(duke_config::config_map(&for_dukes, state.encryption)),
        data_service: hash::stamp(service::data(resolved)),
        replicas_service: hash::stamp(service::with_fallback(
            service::replicas(resolved),
            state.reads_from_master,
        )),
        pods_service: hash::stamp(service::pods(resolved)),
        duke_service: hash::stamp(service::duke(resolved)),
        additional_services: service::optional(
            resolved,
            state.data_replicas,
            state.reads_from_master,
        ),
        data_budget: hash::stamp(budget::data(resolved, state.data_budget_closed)),
        duke_budget: hash::stamp(budget::duke(resolved, state.duke_budget_closed)),
        data_policy: network_policy::of_data_pods(resolved).map(hash::stamp),
        duke_policy: access.map(|access| hash::stamp(network_policy::duke(resolved, access))),
        stateful_set: hash::stamp(stateful_set),
        deployment: hash::stamp(deployment),
        client: is_generated.then(|| {
            hash::stamp(client::secret(
                resolved,
                state.passwords.of(user::Identity::Client),
            ))
        }),
        binding: state
            .binding
            .map(|it| hash::stamp(it.published.secret(resolved, it.password, state.tls))),
        pod_monitor: monitoring::pod_monitor(resolved).map(hash::stamp),
        prometheus_rule: monitoring::prometheus_rule(resolved).map(hash::stamp),
    }
}

fn data_config(resolved: &Resolved, state: &State<'_>) -> ConfigMap {
    let mut config_map = server_config::config_map(resolved, state.files);
    let data = config_map.data.get_or_insert_default();
    data.extend(shard::files(resolved, state.placeholder));
    if let Some(announced) = state.announced.filter(|_| resolved.shard.is_some()) {
        announcement::append(announced, data);
    }
    hash::stamp(config_map)
}

fn users_secret(resolved: &Resolved, state: &State<'_>) -> Secret {
    let mut secret = user::secret(resolved, state.passwords, state.clients, state.users);
    if !resolved.duke_users.is_empty() {
        let list = user::list_with(state.clients, state.duke_users);
        let data = secret.data.get_or_insert_default();
        data.insert(user::CLIENTS.to_owned(), ByteString(list.into()));
    }
    if let Some((key, history)) = state.password_history {
        // Released operators hash this Secret in two stages. A different hash would rewrite it on upgrade.
        secret = hash::stamp(secret);
        let data = secret.data.get_or_insert_default();
        data.insert(key.to_owned(), ByteString(history.to_vec()));
    }
    hash::stamp(secret)
}

/// The metadata of an owned object.
fn metadata(resolved: &Resolved, component: Component, name: String) -> ObjectMeta {
    let mut labels = resolved.inherited.labels.clone();
    labels.extend(label::all(&resolved.name, component));
    ObjectMeta {
        annotations: Some(resolved.inherited.annotations.clone()).filter(|all| !all.is_empty()),
        labels: Some(labels),
        name: Some(name),
        namespace: Some(resolved.namespace.clone()),
        owner_references: Some(vec![resolved.owner()]),
        ..ObjectMeta::default()
    }
}

/// Adds the record of the group's defaults to `metadata`, for objects that last as long as the group's data.
fn with_defaults(mut metadata: ObjectMeta, resolved: &Resolved) -> ObjectMeta {
    if let Some(record) = &resolved.defaults {
        let annotations = metadata.annotations.get_or_insert_default();
        annotations.insert(label::DEFAULTS.to_owned(), record.clone());
    }
    metadata
}

/// Adds the hash of the user's pod settings to the `metadata` of a workload.
fn made_for(mut metadata: ObjectMeta, asked: &str) -> ObjectMeta {
    let annotations = metadata.annotations.get_or_insert_default();
    annotations.insert(label::MADE_FOR.to_owned(), asked.to_owned());
    metadata
}

#[cfg(test)]
mod tests;
