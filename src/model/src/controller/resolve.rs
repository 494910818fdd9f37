//! Validates a Pipeline's spec and converts it to [`Resolved`], with defaults applied and text fields parsed. No I/O.
//!
//! It repeats most of the API server's checks and adds others, because a stored object may predate a rule. It reports all
//! problems of a spec at once, each with its field and its remedy.

use std::{collections::BTreeMap, fmt};

use k8s_openapi::{
    api::core::v1::ResourceRequirements, apimachinery::pkg::api::resource::Quantity,
};
use kube::ResourceExt as _;

pub use self::{data::SERVER_CONFIG, defaults::Defaults, duke::DUKE_CONFIG};
pub use crate::api::resolved::Resolved;
use crate::api::{
    self, AuthSpec, Discovery, PasswordSecret, Pipeline, PipelineSpec, TlsSpec, label,
    names::{NAME_MAX, Names, RESERVED_ENDINGS},
    resolved::{Auth, Data, Placement},
    rights, rule,
};

/// The default grace period in a group of one pod, in seconds. It leaves time to start a temporary replica.
const ONE_POD_GRACE_PERIOD: i64 = 300;

/// One error in a spec.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Problem {
    /// The field's path from the object's root.
    pub field: String,
    /// What is wrong, and what to do.
    pub message: String,
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.field, self.message)
    }
}

/// All errors in a spec.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
#[error("{}", .problems.iter().map(Problem::to_string).collect::<Vec<_>>().join("; "))]
pub struct Unresolvable {
    /// At least one problem.
    pub problems: Vec<Problem>,
}

/// Resolves a Pipeline.
///
/// # Errors
/// All problems of the spec.
#[expect(clippy::too_many_lines, reason = "names every field twice")]
pub fn resolve(pipeline: &Pipeline, defaults: &Defaults) -> Result<Resolved, Unresolvable> {
    let mut problems = Problems::default();
    let PipelineSpec {
        class_name: _,
        durability,
        auth,
        no_password,
        default_user_permissions,
        tls,
        internal_tls: _,
        binding,
        monitoring,
        networking,
        pipeline: data,
        duke,
        hard_anti_affinity: _,
        node_affinity: _,
        tolerations: _,
        inherited_metadata,
        bootstrap: _,
        standby: _,
        read_only: _,
        services,
        backup: _,
        shard: _,
        paused: _,
        hibernated: _,
        automatic_failover: _,
        bindings,
        maintenance,
        discovery: _,
        written: _,
        unknown: _,
    } = &pipeline.spec;
    let common = common_placement(&pipeline.spec);
    let (name, names) = (pipeline.name_any(), pipeline.names());
    check_name(&name, &mut problems);
    let restarted_at = pipeline.annotations().get(label::RESTARTED_AT).cloned();
    if *no_password && auth.is_some() {
        problems.add("spec.noPassword", rule::PASSWORD_OR_NONE);
    }
    if let Some(tls) = tls {
        check_tls(tls, &names, &mut problems);
    }
    let has_default_grace = data.termination_grace_period_seconds.is_none();
    let mut data = Data {
        speaks_tls: pipeline.spec.group_tls().is_some(),
        has_tls_clients: pipeline.spec.has_tls_clients(),
        ..data::resolve(data, &common, defaults, &mut problems)
    };
    if duke.replicas == 0 && has_default_grace {
        data.grace_period = ONE_POD_GRACE_PERIOD;
    }
    let durability = durability::resolve(*durability, &mut data, &mut problems);
    let mut resolved = Resolved {
        backup: None,
        name,
        namespace: pipeline.metadata.namespace.clone().unwrap_or_default(),
        uid: pipeline.metadata.uid.clone().unwrap_or_default(),
        generation: pipeline.metadata.generation,
        template_hashes: template_hashes::of(&pipeline.spec, restarted_at.as_deref()),
        restarted_at,
        defaults: pipeline.annotations().get(label::DEFAULTS).cloned(),
        class: pipeline.annotations().get(label::CLASS).cloned(),
        auth: resolve_auth(auth.as_ref(), &mut problems),
        allows_config_get: auth.as_ref().is_some_and(|auth| auth.allow_config_get),
        default_user_rules: user::default_rules(default_user_permissions, &mut problems),
        duke_users: user::of_dukes(duke, &mut problems),
        users: user::resolve(auth.as_ref(), &mut problems),
        binding: binding.enabled,
        binding_template: binding::resolve(binding, &mut problems),
        binding_tls: match tls.as_ref().map(|it| it.plaintext) {
            Some(api::Plaintext::Allowed) => binding.tls,
            Some(api::Plaintext::Denied) => Some(true),
            None => Some(false),
        },
        cluster_domain: networking.cluster_domain.clone(),
        monitoring: monitoring.clone(),
        external: external::resolve(pipeline, &mut problems),
        network: network::resolve(networking, defaults, &mut problems),
        names,
        data,
        duke: duke::resolve(duke, &common, defaults, &mut problems),
        durability,
        discovery: if pipeline.spec.dukes_need_login() {
            Discovery::Password
        } else {
            Discovery::Open
        },
        inherited: metadata::resolve("spec.inheritedMetadata", inherited_metadata, &mut problems),
        services: service::resolve(services, &mut problems),
        master_requires_readiness: services.master_requires_readiness,
        follow: api::follow::Request::default(),
        follow_pods: None,
        shard: None,
        bindings: bindings.clone(),
        maintenance: maintenance.clone(),
        lifecycle: api::Lifecycle::default(),
        ip_families: networking.ip_families.clone(),
        ip_family_policy: Some(networking.ip_family_policy.clone()).filter(|it| !it.is_empty()),
    };
    resolve_dependent(pipeline, &mut resolved, &mut problems);
    problems.into_result().map(|()| resolved)
}

fn common_placement(spec: &PipelineSpec) -> Placement {
    Placement {
        node_affinity: spec.node_affinity.clone(),
        hard_anti_affinity: spec.hard_anti_affinity,
        tolerations: spec.tolerations.clone(),
        ..Placement::default()
    }
}

/// Resolves and checks the fields that depend on other resolved fields.
fn resolve_dependent(pipeline: &Pipeline, resolved: &mut Resolved, problems: &mut Problems) {
    maintenance::resolve(pipeline, resolved, problems);
    for user in &mut resolved.users {
        user.rights = rights::without_backup(&user.rights, &resolved.data.container.image);
    }
    shard::resolve(pipeline, resolved, problems);
    discovery::check(pipeline, resolved, problems);
    one_pod::check(resolved, problems);
    growth::check(resolved, problems);
    size::check(&pipeline.spec, resolved, problems);
    user_binding::check(&pipeline.spec, resolved, problems);
    follow::resolve(pipeline, resolved, problems);
    lifecycle::resolve(&pipeline.spec, resolved, problems);
    durability::report_scripts_in_time(&mut resolved.data, &resolved.duke);
    if resolved.duke.exporter.is_some() && resolved.discovery == Discovery::Password {
        let why = "cannot authenticate with spec.auth.discovery: Password or spec.duke.users; \
            disable it and scrape the Dukes' own metrics";
        problems.add("spec.duke.exporter", why);
    }
    resolved.backup = backup::resolve(pipeline.spec.backup.as_deref(), resolved, problems);
}

/// The problems found so far.
#[derive(Default)]
struct Problems(Vec<Problem>);

impl Problems {
    fn into_result(self) -> Result<(), Unresolvable> {
        if self.0.is_empty() {
            Ok(())
        } else {
            Err(Unresolvable { problems: self.0 })
        }
    }

    fn add(&mut self, field: impl Into<String>, message: impl Into<String>) {
        self.0.push(Problem {
            field: field.into(),
            message: message.into(),
        });
    }

    /// Checks that `value` is between `least` and `most`, and returns it clamped to that range.
    fn count(&mut self, field: &str, value: i32, least: i32, most: i32) -> u16 {
        if value < least || value > most {
            self.add(
                field,
                format!("must be between {least} and {most}, not {value}"),
            );
        }
        u16::try_from(value.clamp(least, most)).unwrap_or(1)
    }
}

fn check_name(name: &str, problems: &mut Problems) {
    let is_plain = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
    if name.len() > NAME_MAX {
        problems.add(
            "metadata.name",
            format!("must be at most {NAME_MAX} characters"),
        );
    }
    if name.is_empty() || !name.chars().all(is_plain) {
        problems.add(
            "metadata.name",
            "must contain only lower-case letters, digits and '-'",
        );
    }
    if let Some(ending) = RESERVED_ENDINGS
        .iter()
        .find(|ending| name.ends_with(*ending))
    {
        problems.add(
            "metadata.name",
            format!(
                "must not end in {ending}, which could collide with another Pipeline's \
                Services"
            ),
        );
    }
}

fn resolve_auth(spec: Option<&AuthSpec>, problems: &mut Problems) -> Auth {
    let Some(AuthSpec { secret, .. }) = spec else {
        return Auth::Open;
    };
    let Some(PasswordSecret { name, keys }) = secret.clone() else {
        return Auth::Generated;
    };
    if name.is_empty() || keys.is_empty() {
        problems.add(
            "spec.auth.secret",
            "name and keys must not be empty; omit keys to use 'password'",
        );
    }
    Auth::Secret { name, keys }
}

fn check_tls(spec: &TlsSpec, names: &Names, problems: &mut Problems) {
    let TlsSpec {
        secret_name,
        issuer_ref,
        client_auth: _,
        plaintext: _,
    } = spec;
    if secret_name.is_some() && issuer_ref.is_some() {
        problems.add("spec.tls", rule::TWO_CERTIFICATES);
    }
    if issuer_ref
        .as_ref()
        .is_some_and(|issuer| issuer.name.is_empty())
    {
        problems.add("spec.tls.issuerRef.name", "must not be empty");
    }
    if secret_name.as_ref().is_some_and(String::is_empty) {
        problems.add(
            "spec.tls.secretName",
            "must not be empty; omit it to use a generated certificate",
        );
    }
    let own = [names.tls_secret(), names.ca_secret()];
    if let Some(name) = secret_name.as_ref().filter(|name| own.contains(name)) {
        problems.add(
            "spec.tls.secretName",
            format!(
                "{name} is the operator's own Secret; rename yours, or omit the field to use a \
                 generated certificate"
            ),
        );
    }
}

/// Resources with requests and no limits. Small requests get a pod its fair share without making it hard to schedule.
fn requests(cpu: &str, memory: &str) -> ResourceRequirements {
    ResourceRequirements {
        requests: Some(BTreeMap::from([
            ("cpu".to_owned(), Quantity(cpu.to_owned())),
            ("memory".to_owned(), Quantity(memory.to_owned())),
        ])),
        ..ResourceRequirements::default()
    }
}

mod backup;
mod binding;
mod config;
mod data;
mod defaults;
mod discovery;
mod duke;
mod durability;
mod exporter;
mod external;
mod follow;
mod growth;
pub mod lifecycle;
pub mod maintenance;
mod metadata;
mod mover;
mod network;
mod one_pod;
mod pod_template;
mod service;
mod shard;
mod size;
mod storage;
mod template_hashes;
#[cfg(test)]
mod tests;
mod user;
mod user_binding;
pub mod warning;
