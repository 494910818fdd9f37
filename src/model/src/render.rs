//! From a resolved Pipeline to the objects it has. Pure: the same input makes the same bytes.
//!
//! Every object carries its owner, its labels and the hash of itself ([`hash`]), so that it is
//! applied only when it differs. Each is built whole, from nothing: what is not rendered is removed
//! by server-side apply. Endpoint slices follow the pods of the moment and are made apart, by
//! [`slices`].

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

/// All objects of a Pipeline that do not follow the pods of the moment, in an order in which they
/// can be made: what is mounted stands before what mounts it.
#[derive(Clone, PartialEq)]
pub struct Objects {
    /// The system users' passwords and what is made from them.
    pub users: Secret,
    /// What the pods need to speak TLS, where they do; made by [`tls::Bundle::secret`].
    pub tls: Option<Secret>,
    /// The authority that the operator keeps for the group, if it does; made by [`tls::authority_secret`].
    pub authority: Option<Secret>,
    /// What cert-manager is to issue, if it is asked to; made by [`tls::certificate::wanted`].
    pub certificate: Option<Certificate>,
    /// The data servers' configuration.
    pub data_config: ConfigMap,
    /// The Dukes' configuration.
    pub duke_config: ConfigMap,
    /// The one address of the whole group: the master by its role label, the others by our slices.
    pub data_service: Service,
    /// Leads to the replicas by their role label.
    pub replicas_service: Service,
    /// Governs the data pods' names.
    pub pods_service: Service,
    /// Leads to the Dukes.
    pub duke_service: Service,
    /// How many data pods may be evicted at once.
    pub data_budget: PodDisruptionBudget,
    /// How many Dukes may be evicted at once.
    pub duke_budget: PodDisruptionBudget,
    /// Who may connect to the data pods, where the spec asks for that.
    pub data_policy: Option<NetworkPolicy>,
    /// The same for the Dukes.
    pub duke_policy: Option<NetworkPolicy>,
    /// The data pods.
    pub stateful_set: StatefulSet,
    /// The Dukes.
    pub deployment: Deployment,
    /// The password that was made for clients, when the spec asks for one. No pod mounts it.
    pub client: Option<Secret>,
    /// What applications are told; made by [`binding::Published::secret`].
    pub binding: Option<Secret>,
    /// What has the pods scraped, where the spec asks for that.
    pub pod_monitor: Option<PodMonitor>,
    /// The alerts about the group, likewise.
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
    /// Names them only: one of them holds passwords.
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
    /// The issuer, if cert-manager does.
    pub issuer: Option<&'a IssuerRef>,
}

/// How the binding Secret tells applications to authenticate.
#[derive(Clone, Copy)]
#[expect(missing_docs, reason = "the remaining names explain themselves")]
pub struct Binding<'a> {
    pub password: Option<&'a [u8]>,
    pub published: &'a binding::Published,
}

/// Renders all objects of a Pipeline whose clients may log in as given, or as one of the users of applications.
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
        // Released operators hash in two stages. Another hash would rewrite the Secret on upgrade.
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

/// The same metadata with the record of the group's defaults, for the objects that last as long as its data.
fn with_defaults(mut metadata: ObjectMeta, resolved: &Resolved) -> ObjectMeta {
    if let Some(record) = &resolved.defaults {
        let annotations = metadata.annotations.get_or_insert_default();
        annotations.insert(label::DEFAULTS.to_owned(), record.clone());
    }
    metadata
}

/// The same metadata with what the user asked of the pods that are made from the object.
fn made_for(mut metadata: ObjectMeta, asked: &str) -> ObjectMeta {
    let annotations = metadata.annotations.get_or_insert_default();
    annotations.insert(label::MADE_FOR.to_owned(), asked.to_owned());
    metadata
}

#[cfg(test)]
mod tests;
