//! From what a user wrote to what can be followed: defaults filled in, texts parsed.
//!
//! Pure. Checks everything that the API server checks, and more, because an object may be older
//! than a rule. Collects all problems of a spec before it gives up, each with its field and its
//! remedy.

use std::{collections::BTreeMap, fmt};

use k8s_openapi::{
    api::core::v1::{Affinity, ResourceRequirements, Toleration},
    apimachinery::pkg::api::resource::Quantity,
};

pub use self::duke::DUKE_CONFIG;
pub use crate::api::resolved::{
    Auth, Claim, Container, Data, Duke, Exporter, Placement, Resolved, Storage,
};
use crate::api::{
    AuthSpec, DataSpec, Discovery, ExporterSpec, PasswordSecret, Pipeline, PipelineSpec, TlsSpec,
    directive::{self, Directive},
    image, label,
    names::{NAME_MAX, Names, RESERVED_ENDINGS},
    rule::{self, DATA_REPLICAS_MAX, GRACE_PERIOD_MAX},
};

/// How long a data pod may take to stop unless the spec says otherwise, in seconds.
const GRACE_PERIOD: i64 = 30;
/// Where a data server finds its configuration.
pub const SERVER_CONFIG: &str = "/etc/pipeline/redis.conf";

/// What the operator adds to a spec from its own environment.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Defaults {
    /// The image of the Dukes of Pipelines that name none, and of all agents.
    pub duke_image: String,
    /// The namespace of the operator's own pods.
    pub operator_namespace: String,
}

impl Default for Defaults {
    fn default() -> Self {
        Self {
            duke_image: image::DUKE.to_owned(),
            operator_namespace: "default".to_owned(),
        }
    }
}

/// One thing that keeps a spec from being followed.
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

/// Everything that keeps a spec from being followed.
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
pub fn resolve(pipeline: &Pipeline, defaults: &Defaults) -> Result<Resolved, Unresolvable> {
    let mut problems = Problems::default();
    let PipelineSpec {
        durability,
        auth,
        tls,
        binding,
        monitoring,
        networking,
        pipeline: data,
        duke,
        hard_anti_affinity,
        node_affinity,
        tolerations,
    } = &pipeline.spec;
    let common = Placement {
        node_affinity: node_affinity.clone(),
        pod_affinity: None,
        pod_anti_affinity: None,
        hard_anti_affinity: *hard_anti_affinity,
        tolerations: tolerations.clone(),
    };
    let name = pipeline.metadata.name.clone().unwrap_or_default();
    check_name(&name, &mut problems);
    let annotations = pipeline.metadata.annotations.as_ref();
    let restarted_at = annotations.and_then(|all| all.get(label::RESTARTED_AT).cloned());
    let names = Names::new(&name);
    if let Some(tls) = tls {
        check_tls(tls, &names, &mut problems);
    }
    let mut data = Data {
        speaks_tls: tls.is_some(),
        ..resolve_data(data, &common, defaults, &mut problems)
    };
    let durability = durability::resolve(*durability, &mut data, &mut problems);
    let resolved = Resolved {
        name,
        namespace: pipeline.metadata.namespace.clone().unwrap_or_default(),
        uid: pipeline.metadata.uid.clone().unwrap_or_default(),
        generation: pipeline.metadata.generation,
        template_hashes: template_hashes::of(&pipeline.spec, restarted_at.as_deref()),
        restarted_at,
        auth: resolve_auth(auth.as_ref(), &mut problems),
        users: user::resolve(auth.as_ref().map_or(&[], |auth| &auth.users), &mut problems),
        binding: binding.enabled,
        binding_template: binding::resolve(binding, &mut problems),
        monitoring: monitoring.clone(),
        network: network::resolve(networking, defaults, &mut problems),
        names,
        data,
        duke: duke::resolve(duke, &common, defaults, &mut problems),
        durability,
        discovery: auth.as_ref().map_or(Discovery::Open, |auth| auth.discovery),
    };
    if resolved.duke.exporter.is_some() && resolved.discovery == Discovery::Password {
        let why = "cannot authenticate with spec.auth.discovery: Password; disable it and scrape \
            the Dukes' own metrics";
        problems.add("spec.duke.exporter", why);
    }
    if problems.0.is_empty() {
        Ok(resolved)
    } else {
        Err(Unresolvable {
            problems: problems.0,
        })
    }
}

/// The problems found so far.
#[derive(Default)]
struct Problems(Vec<Problem>);

impl Problems {
    fn add(&mut self, field: impl Into<String>, message: impl Into<String>) {
        self.0.push(Problem {
            field: field.into(),
            message: message.into(),
        });
    }

    /// A number of things from `least` to `most`; `least` after a problem.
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

fn resolve_data(
    spec: &DataSpec,
    common: &Placement,
    defaults: &Defaults,
    problems: &mut Problems,
) -> Data {
    let DataSpec {
        replicas,
        image,
        image_pull_policy,
        resources,
        custom_config,
        command,
        installer_resources,
        exporter,
        shutdown_config_map,
        termination_grace_period_seconds,
        storage,
        affinity,
        tolerations,
        hard_anti_affinity,
    } = spec;
    let image = image.clone().unwrap_or_else(|| image::REDIS.to_owned());
    if command
        .iter()
        .any(|word| word.eq_ignore_ascii_case("--appendonly"))
    {
        problems.add(
            "spec.pipeline.command",
            "with --appendonly, a server that has an RDB file but no AOF starts empty; set it in \
             customConfig instead",
        );
    }
    let command = if command.is_empty() {
        vec![
            image::server_program(&image).to_owned(),
            SERVER_CONFIG.to_owned(),
        ]
    } else {
        command.clone()
    };
    let grace_period = termination_grace_period_seconds.unwrap_or(GRACE_PERIOD);
    if !(1..=GRACE_PERIOD_MAX).contains(&grace_period) {
        problems.add(
            "spec.pipeline.terminationGracePeriodSeconds",
            format!("must be between 1 and {GRACE_PERIOD_MAX}, not {grace_period}"),
        );
    }
    Data {
        replicas: problems.count("spec.pipeline.replicas", *replicas, 1, DATA_REPLICAS_MAX),
        container: Container {
            image,
            pull_policy: image_pull_policy.unwrap_or_default(),
            command,
            resources: resources.clone().unwrap_or_else(|| requests("50m", "64Mi")),
        },
        custom: resolve_directives(custom_config, problems),
        exporter: exporter.as_ref().and_then(resolve_exporter),
        speaks_tls: false,
        agent_image: defaults.duke_image.clone(),
        installer_resources: installer_resources.clone(),
        shutdown: shutdown_config_map.clone(),
        grace_period,
        storage: storage::resolve(storage.clone().unwrap_or_default(), problems),
        placement: place(
            common,
            affinity.as_ref(),
            tolerations.as_deref(),
            *hard_anti_affinity,
        ),
    }
}

fn resolve_exporter(spec: &ExporterSpec) -> Option<Exporter> {
    let ExporterSpec {
        enabled,
        image,
        image_pull_policy,
        resources,
        disable_probes,
    } = spec;
    enabled.then(|| Exporter {
        container: Container {
            image: image.clone().unwrap_or_else(|| image::EXPORTER.to_owned()),
            pull_policy: image_pull_policy.unwrap_or_default(),
            command: Vec::new(),
            resources: resources.clone().unwrap_or_else(|| requests("10m", "24Mi")),
        },
        probes: !disable_probes,
    })
}

fn resolve_directives(lines: &[String], problems: &mut Problems) -> Vec<Directive> {
    let mut directives = Vec::new();
    for (index, line) in lines.iter().enumerate() {
        let field = format!("spec.pipeline.customConfig[{index}]");
        match directive::parse(line) {
            Ok(None) => {}
            Ok(Some(directive)) => {
                if let Some(problem) = directive_problem(&directive) {
                    problems.add(field, problem);
                }
                directives.push(directive);
            }
            Err(error) => problems.add(field, error.to_string()),
        }
    }
    directives
}

/// Why a directive may not stand in a spec, with the remedy.
fn directive_problem(directive: &Directive) -> Option<String> {
    let name = &directive.name;
    if let Some(remedy) = directive::refusal(name) {
        return Some(format!("{name} may not be set: {remedy}; remove the line"));
    }
    if name == "replica-priority" && directive.value.trim() == "0" {
        let why = "it applies to all pods, so no data pod could become master; remove it";
        return Some(format!("{name} may not be 0: {why}"));
    }
    if directive::has_too_many_values(directive) {
        let value = &directive.value;
        return Some(format!(
            "{name} takes one value; quote it: {name} \"{value}\""
        ));
    }
    let (word, remedy) = directive::foreign_size(directive)?;
    Some(format!(
        "servers cannot read the size {word} of {name}; write {remedy}"
    ))
}

/// A section's placement: its own parts where it has them, the spec's for the rest.
fn place(
    common: &Placement,
    affinity: Option<&Affinity>,
    tolerations: Option<&[Toleration]>,
    hard_anti_affinity: Option<bool>,
) -> Placement {
    let affinity = affinity.cloned().unwrap_or_default();
    Placement {
        node_affinity: affinity
            .node_affinity
            .or_else(|| common.node_affinity.clone()),
        pod_affinity: affinity.pod_affinity,
        pod_anti_affinity: affinity.pod_anti_affinity,
        hard_anti_affinity: hard_anti_affinity.unwrap_or(common.hard_anti_affinity),
        tolerations: tolerations.map_or_else(|| common.tolerations.clone(), <[_]>::to_vec),
    }
}

/// Small requests and no limits: enough to be scheduled fairly, too little to stand in the way.
fn requests(cpu: &str, memory: &str) -> ResourceRequirements {
    ResourceRequirements {
        requests: Some(BTreeMap::from([
            ("cpu".to_owned(), Quantity(cpu.to_owned())),
            ("memory".to_owned(), Quantity(memory.to_owned())),
        ])),
        ..ResourceRequirements::default()
    }
}

mod binding;
mod duke;
mod durability;
mod network;
mod storage;
mod template_hashes;
#[cfg(test)]
mod tests;
mod user;
