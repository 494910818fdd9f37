//! Builds the desired state of one Pipeline: the planner's `Requirements`, and the inputs for rendering its objects.
//!
//! It combines the resolved spec with the passwords and certificates in the live Secrets. Directives that were removed from the
//! spec are found in the live ConfigMap, so that they can be reset. An invalid spec yields an [`InvalidSpec`], which is enough to
//! keep serving the existing group.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use jiff::Timestamp;
use k8s_openapi::api::core::v1::Secret;
use kube::ResourceExt as _;

use self::{encryption::DesiredTls, objects::Routing, passwords::KnownPasswords};
use super::{
    client_access::Login,
    observe::{self, PodFacts, Questions},
    plan::{
        input::{Requirements, config::ConfigFile, mode::Activity},
        master::follow::timers,
    },
    resolve::{Defaults, lifecycle::keep_pinned_template, resolve},
};
use crate::{
    api::{
        ExporterSpec, IssuerRef, Pipeline, PipelineSpec,
        access::ClientAccess,
        directive, discovery,
        label::{self, Component},
        names::Names,
        resolved::Resolved,
        shard::Shard,
    },
    certificate::Authority,
    controller::plan::input::{
        DiscoveryRequirements, MasterRequirements, StatusRequirements, backup,
        config::ConfigRequirements,
        credentials::CredentialsRequirements,
        maintenance,
        pods::{OnePod, PodsRequirements},
        sizing,
    },
    kubernetes::{
        ownership::{Owner, Ownership},
        store::Caches,
    },
    redis_client::{Credentials, Tls, node},
    render::{
        Passwords, announcement, server_config,
        user::{Identity, password::RANDOM_BYTES},
    },
};

mod bindings;
pub mod encryption;
mod external;
pub(crate) mod hostnames;
mod logins;
mod objects;
pub mod passwords;
mod restart;

/// The desired state of a Pipeline with a valid spec.
#[derive(Debug)]
pub struct DesiredState {
    /// The planner's input.
    pub requirements: Requirements,
    /// The operator's login, once the users Secret exists.
    pub credentials: Option<Credentials>,
    /// The last intact version of the users Secret, if it was deleted or tampered with.
    lost: Option<Arc<Secret>>,
    resolved: Resolved,
    /// Random bytes for the next passwords.
    random: [u8; RANDOM_BYTES],
    /// The time for rendering, which reads no clock.
    now: Timestamp,
    /// Whether a rotation of the group's internal passwords is requested or running.
    is_being_changed: bool,
    clients: ClientAccess,
    /// How applications log in.
    login: Login,
    /// The CA to store for the group, if the operator issues its certificate.
    authority: Option<Authority>,
    /// The cert-manager issuer of the group's certificate.
    issuer: Option<IssuerRef>,
    routing: Routing,
}

/// What is needed to keep serving an existing group whose spec has become invalid.
#[derive(Debug)]
pub struct InvalidSpec {
    /// The requirements that can be derived without a valid spec.
    pub requirements: Requirements,
    /// The operator's login, if the group was created before the spec became invalid.
    pub credentials: Option<Credentials>,
    /// The validation errors, with remedies.
    pub errors: String,
    /// The last intact version of the users Secret, if it was deleted or tampered with.
    lost: Option<Arc<Secret>>,
    /// A minimal spec for rendering the slices and other essential objects. `None` if the Pipeline's name is invalid.
    plain: Option<Resolved>,
    routing: Routing,
}

impl DesiredState {
    /// Computes the desired state at `now`. `kept` and `certificates` hold the last known passwords and certificates, and are
    /// updated. It reads no clock, so that [`Self::lasts_until`] can look ahead.
    #[expect(
        clippy::too_many_lines,
        reason = "builds both outcomes from the same inputs"
    )]
    pub(super) fn at(
        now: Timestamp,
        pipeline: &Pipeline,
        caches: &Caches,
        defaults: &Defaults,
        kept: &mut Option<KnownPasswords>,
        certificates: &mut encryption::Known,
    ) -> Result<Self, Box<InvalidSpec>> {
        let namespace = pipeline.metadata.namespace.as_deref().unwrap_or_default();
        let requested = restart::with_latest_request(pipeline, caches, now).into_owned();
        let (ref pipeline, completion) = super::defaults::effective(requested, caches);
        let names = external::names(pipeline, caches);
        let owner = Owner::of(pipeline);
        let is_ours = |secret: &Arc<Secret>| !is_foreign(owner, secret);
        let own_secret = |name: String| caches.secrets.get(namespace, &name).filter(is_ours);
        let users = own_secret(names.users_secret());
        let client = own_secret(names.auth_secret());
        let (passwords, status) =
            KnownPasswords::settle(kept, users.as_ref(), client.as_deref(), now);
        let is_damaged = users.is_none() || !status.changed.is_empty();
        let lost = kept.as_ref().filter(|_| is_damaged);
        let lost = lost.map(KnownPasswords::secret);
        let secrets = [names.tls_secret(), names.ca_secret()].map(own_secret);
        let encryption = encryption::of(pipeline, caches, &names, &secrets, certificates, now);
        let is_ordered = pipeline.annotations().contains_key(label::ROTATE_PASSWORDS);
        let tls = encryption.client.clone();
        let credentials = status.is_known.then(|| operator(&passwords, tls));
        let has_served = has_served(pipeline, caches, &names);
        let defaults = &group_defaults(defaults, pipeline, caches, owner);
        // Validate the spec as written, to report errors in `spec.tls` even while pods are rendered without TLS.
        let as_written = resolve(pipeline, defaults);
        let class = completion.class.request(|spec| {
            let mut offered = pipeline.clone();
            offered.spec.clone_from(spec);
            resolve(&offered, defaults).map_err(|it| it.to_string())
        });
        let pipeline = &encryption.in_pods(pipeline, has_served);
        let routing = Routing::of(pipeline, caches, &names);
        let resolved = external::resolve(as_written, pipeline, defaults, caches);
        let resolved = resolved.map_err(|it| completion.class.explain(it.to_string()));
        let resolved = match completion.objection.map_or(resolved, Err) {
            Ok(resolved) => with_pinned_template(resolved, pipeline, caches),
            Err(errors) => {
                let plain = plain(pipeline, caches, defaults, &names);
                let mut requirements = without_spec(pipeline, caches, names);
                requirements.config.encryption = encryption.desired_tls;
                requirements.credentials.passwords = status;
                return Err(Box::new(InvalidSpec {
                    requirements,
                    credentials,
                    errors,
                    lost,
                    plain,
                    routing,
                }));
            }
        };
        let present = logins::Present {
            passwords: &passwords,
            users: users.as_deref().or(lost.as_deref()),
            is_told: client.is_some(),
            has_served,
        };
        let logins = logins::of(caches, &resolved, &present, kept, now);
        let before = live_directives(caches, namespace, &names);
        let mut requirements = requirements(pipeline, &resolved, &before, encryption.desired_tls);
        requirements.credentials = CredentialsRequirements {
            passwords: status,
            clients: Some(logins.clients.clone()),
            users: logins.users,
            history: logins.history,
            binding: resolved.binding,
            bindings: logins.bindings,
        };
        requirements.status.defaults = completion.defaults;
        requirements
            .status
            .warnings
            .extend(completion.class.warnings);
        requirements.maintenance.class = class;
        Ok(Self {
            requirements,
            credentials,
            lost,
            authority: encryption.authority,
            issuer: encryption.issuer,
            clients: logins.clients.access,
            login: logins.login,
            random: rand::random(),
            now,
            is_being_changed: is_ordered || !passwords.are_at_rest(),
            routing,
            resolved,
        })
    }

    /// Whether the same inputs still lead to this state at a later time, and leave `kept` and `certificates` as they are.
    ///
    /// The time is only compared with deadlines, so the state is then also the same at any time in between.
    pub(super) fn lasts_until(
        &self,
        time: Timestamp,
        pipeline: &Pipeline,
        caches: &Caches,
        defaults: &Defaults,
        kept: Option<&KnownPasswords>,
        certificates: &encryption::Known,
    ) -> bool {
        let mut known = (kept.cloned(), certificates.clone());
        let later = Self::at(time, pipeline, caches, defaults, &mut known.0, &mut known.1);
        let Ok(Self {
            mut requirements,
            credentials,
            lost,
            resolved,
            random: _,
            now: _,
            is_being_changed,
            clients,
            login,
            authority,
            issuer,
            routing,
        }) = later
        else {
            return false;
        };
        // Each reconcile gets these from the fleet.
        let own = &self.requirements.maintenance;
        (
            requirements.maintenance.offer,
            requirements.maintenance.turn,
        ) = (own.offer.clone(), own.turn.clone());
        (known.0.as_ref(), &known.1) == (kept, certificates)
            && requirements == self.requirements
            && credentials == self.credentials
            && lost == self.lost
            && resolved == self.resolved
            && is_being_changed == self.is_being_changed
            && clients == self.clients
            && login == self.login
            && authority == self.authority
            && issuer == self.issuer
            && routing == self.routing
    }

    /// What to query from the servers, and with which login.
    #[must_use]
    pub fn questions(&self) -> Questions {
        let of_shard = self.requirements.shard.iter();
        let of_shard = of_shard.flat_map(|_| announcement::DIRECTIVES.map(str::to_owned));
        Questions {
            credentials: self.credentials.clone(),
            config_keys: self
                .requirements
                .config
                .live
                .keys()
                .cloned()
                .chain([server_config::NAME_DIRECTIVE, node::HEARTBEAT_PERIOD].map(str::to_owned))
                .chain(of_shard)
                .chain(sizing::DERIVED.map(str::to_owned))
                .chain(
                    self.requirements
                        .shard
                        .iter()
                        .map(|_| timers::NODE_TIMEOUT.to_owned()),
                )
                .chain(directive::OF_LAST_SNAPSHOT.map(str::to_owned))
                .chain(
                    self.requirements
                        .config
                        .encryption
                        .iter()
                        .flat_map(DesiredTls::directives),
                )
                .chain(
                    self.is_being_changed
                        .then(|| node::MASTER_PASSWORD.to_owned()),
                )
                .collect(),
            passwords: self.is_being_changed,
        }
    }
}

impl InvalidSpec {
    /// What to query from the servers, and with which login.
    #[must_use]
    pub fn questions(&self) -> Questions {
        Questions {
            credentials: self.credentials.clone(),
            config_keys: self
                .requirements
                .config
                .encryption
                .iter()
                .flat_map(DesiredTls::directives)
                .chain([node::HEARTBEAT_PERIOD.to_owned()])
                .collect(),
            passwords: false,
        }
    }
}

fn is_foreign(owner: Owner<'_>, secret: &Secret) -> bool {
    matches!(owner.ownership(&secret.metadata), Ownership::Foreign(_))
}

fn with_pinned_template(mut resolved: Resolved, pipeline: &Pipeline, caches: &Caches) -> Resolved {
    let live = caches
        .stateful_sets
        .get(&resolved.namespace, &resolved.names.data());
    keep_pinned_template(&mut resolved, &pipeline.spec, live.as_deref());
    resolved
}

fn group_defaults(
    defaults: &Defaults,
    pipeline: &Pipeline,
    caches: &Caches,
    owner: Owner<'_>,
) -> Defaults {
    let namespace = pipeline.metadata.namespace.as_deref().unwrap_or_default();
    let live = caches
        .stateful_sets
        .get(namespace, &pipeline.names().data());
    let live = live.filter(|it| !matches!(owner.ownership(&it.metadata), Ownership::Foreign(_)));
    defaults.for_group(pipeline, live.as_deref())
}

/// The directives last applied to running servers, as listed in their ConfigMap.
fn live_directives(caches: &Caches, namespace: &str, names: &Names) -> String {
    let live = caches.config_maps.get(namespace, &names.data());
    let listed = live
        .as_ref()
        .and_then(|live| live.annotations().get(label::LIVE_DIRECTIVES));
    listed.cloned().unwrap_or_default()
}

pub(super) fn requirements(
    pipeline: &Pipeline,
    resolved: &Resolved,
    live_before: &str,
    encryption: Option<DesiredTls>,
) -> Requirements {
    let mut live = resolved.data.live();
    let own: BTreeSet<String> = live.keys().cloned().collect();
    let resets: BTreeMap<String, String> = live_before
        .split([',', ' '])
        .filter(|name| !name.is_empty() && !live.contains_key(*name))
        .filter_map(|name| Some((name.to_owned(), directive::default_value(name)?.to_owned())))
        .collect();
    live.extend(resets);
    // A server starts with the AOF on its volume, whatever the spec says, so turn it off afterwards unless it is configured. A
    // custom command or script may enable it too.
    let command = &resolved.data.container.command;
    let is_server = command
        .first()
        .is_some_and(|word| word.ends_with("-server"));
    if is_server && !command.iter().any(|word| word.contains("appendonly")) {
        let log = live.entry("appendonly".to_owned());
        log.or_insert_with(|| "no".to_owned());
    }
    let mut text = server_config::text_for(resolved);
    let speaking = encryption.as_ref().map(|desired_tls| &desired_tls.speaking);
    if speaking.is_some_and(|speaking| !speaking.is_empty()) {
        // A server may restart before its pod is replaced by one without a certificate.
        text = server_config::with_tls(&text);
    }
    let duke = &resolved.duke;
    let numbers = duke.settings.iter();
    let duke_settings = numbers.map(|(option, value)| ((*option).to_owned(), value.to_string()));
    let dukes = u32::from(duke.replicas);
    let quorum = u32::from(duke.quorum);
    Requirements {
        names: resolved.names.clone(),
        data: resolved.data.replicas,
        dukes,
        backup: backup::Request::of(resolved),
        shard: resolved.shard.clone(),
        maintenance: maintenance::Request::of(pipeline, resolved),
        activity: Activity::default(),
        config: ConfigRequirements {
            live,
            file: ConfigFile {
                text,
                live: own.into_iter().collect::<Vec<_>>().join(" "),
            },
            duke_settings: duke_settings.collect(),
            sizing: Some(sizing::Request::of(&resolved.data)),
            encryption,
        },
        credentials: CredentialsRequirements {
            binding: resolved.binding,
            ..CredentialsRequirements::default()
        },
        discovery: DiscoveryRequirements {
            external: external::desired(resolved),
            external_delay: external::delay(pipeline),
            hostnames: discovery::request::Request::of(pipeline),
        },
        pods: PodsRequirements {
            one_pod: (dukes == 0).then(|| OnePod::of(pipeline)),
            persists: resolved.data.persists(),
            lifecycle: resolved.lifecycle.clone(),
        },
        master: MasterRequirements {
            quorum: (quorum != dukes / 2 + 1).then_some(quorum),
            durability: resolved.durability,
            has_default_durability: pipeline.spec.durability.is_none(),
            follow: resolved.follow.clone(),
        },
        status: StatusRequirements {
            chart_values: chart_values(pipeline),
            warnings: super::resolve::warning::of(pipeline),
            defaults: None,
        },
    }
}

fn chart_values(pipeline: &Pipeline) -> String {
    let values = pipeline.annotations().get(label::CHART_VALUES);
    values.cloned().unwrap_or_default()
}

/// The operator's login, with the TLS settings for the pods that use TLS.
fn operator(passwords: &Passwords, tls: Option<Tls>) -> Credentials {
    let identity = Identity::Operator;
    let of_agents = passwords.valid(Identity::Agent);
    Credentials {
        user: identity.key().to_owned(),
        password: passwords.of(identity).to_owned(),
        former: passwords.other(identity).map(str::to_owned),
        of_agents: of_agents.into_iter().map(str::to_owned).collect(),
        tls,
    }
}

/// Whether clients may rely on the group: it has had a master, or its servers are running, as when a recreated Pipeline adopts
/// the pods of its predecessor.
fn has_served(pipeline: &Pipeline, caches: &Caches, names: &Names) -> bool {
    let status = pipeline.status.as_ref();
    if status.is_some_and(|status| status.last_master.is_some()) {
        return true;
    }
    let namespace = pipeline.metadata.namespace.as_deref().unwrap_or_default();
    let stateful_set = caches.stateful_sets.get(namespace, &names.data());
    let uid = stateful_set.and_then(|live| live.metadata.uid.clone());
    let pods = observe::pods(caches, namespace, names, Component::Data);
    pods.iter().any(|pod| {
        // The pods of a deleted StatefulSet will be garbage-collected, not adopted.
        let mut owners = pod.owner_references().iter();
        owners.all(|owner| Some(&owner.uid) == uid.as_ref())
            && PodFacts::of(pod).is_some_and(|facts| facts.is_living())
    })
}

/// The requirements for a group with an invalid spec. The replica counts come from the live workloads.
fn without_spec(pipeline: &Pipeline, caches: &Caches, names: Names) -> Requirements {
    let namespace = pipeline.metadata.namespace.as_deref().unwrap_or_default();
    let stateful_set = caches.stateful_sets.get(namespace, &names.data());
    let data = stateful_set.and_then(|live| u16::try_from(live.spec.replicas?).ok());
    let deployment = caches.deployments.get(namespace, &names.duke());
    let dukes = deployment.and_then(|live| u32::try_from(live.spec.replicas?).ok());
    let mut requirements =
        Requirements::new(names, data.unwrap_or(1).max(1), dukes.unwrap_or(1).max(1));
    requirements.shard = pipeline
        .spec
        .shard
        .clone()
        .map(|spec| Shard { spec: *spec });
    requirements.discovery.external_delay = external::delay(pipeline);
    requirements.status.chart_values = chart_values(pipeline);
    requirements
}

/// Resolves the Pipeline with a default spec, plus the parts that affect its slices: exporters and additional Services.
fn plain(
    pipeline: &Pipeline,
    caches: &Caches,
    defaults: &Defaults,
    names: &Names,
) -> Option<Resolved> {
    let namespace = pipeline.metadata.namespace.as_deref().unwrap_or_default();
    let slice = caches.slices.get(namespace, &names.metrics_slice());
    let mut plain = pipeline.clone();
    plain.spec = PipelineSpec::default();
    plain.spec.pipeline.exporter = slice.map(|_| ExporterSpec {
        enabled: true,
        ..ExporterSpec::default()
    });
    let bare = resolve(&plain, defaults);
    // Admission policies may require these labels, so keep them unless they are what is invalid.
    plain.spec.inherited_metadata = pipeline.spec.inherited_metadata.clone();
    let mut resolved = resolve(&plain, defaults).or(bare).ok()?;
    let of_shard = pipeline.spec.shard.iter().flat_map(|it| it.labels());
    resolved.inherited.labels.extend(of_shard);
    resolved
        .services
        .additional
        .clone_from(&pipeline.spec.services.additional);
    Some(resolved)
}
