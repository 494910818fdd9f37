//! The CEL validation rules with which the API server checks a Pipeline.
//!
//! Every message names the field and the remedy. The operator repeats most of these checks, and adds others, when it resolves a
//! spec, because an object may have been stored before a rule existed.

use kube::core::{Message, Rule};

pub use self::storage::claim_is_fixed;
use super::{
    directive::DUKE_SETTINGS,
    names::{NAME_MAX, RESERVED_ENDINGS},
};

pub(crate) mod directives;
pub mod shard;
pub(crate) mod storage;
pub mod user;

/// The maximum number of data pods.
pub const DATA_REPLICAS_MAX: i32 = 64;
/// The maximum number of Dukes. More would make elections slower but not safer.
pub const DUKE_REPLICAS_MAX: i32 = 9;
/// The maximum termination grace period, in seconds.
pub const GRACE_PERIOD_MAX: i64 = 3600;

/// A root-level rule whose failures are reported on `metadata.name`.
fn of_name(rule: impl Into<String>) -> Rule {
    Rule::new(rule).field_path(".metadata.name")
}

/// Limits the name's length, so that all derived names are valid.
#[must_use]
pub fn name_length() -> Rule {
    of_name(format!("self.metadata.name.size() <= {NAME_MAX}")).message(Message::Message(format!(
        "metadata.name: must be at most {NAME_MAX} characters, because pod and Service names \
         include it"
    )))
}

/// Requires a name that is valid within a Service name.
#[must_use]
pub fn name_shape() -> Rule {
    of_name("self.metadata.name.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')").message(
        "metadata.name: must contain only lower-case letters, digits and '-', because DNS names \
         include it",
    )
}

/// Rejects names whose objects could collide with those of another Pipeline.
#[must_use]
pub fn name_ending() -> Rule {
    let test = RESERVED_ENDINGS.map(|ending| format!("!self.metadata.name.endsWith('{ending}')"));
    of_name(test.join(" && ")).message(Message::Message(format!(
        "metadata.name: must not end in {}, which could collide with another Pipeline's Services",
        RESERVED_ENDINGS.join(", "),
    )))
}

/// Requires a Secret name and at least one key.
#[must_use]
pub fn password_secret() -> Rule {
    Rule::new("self.name.size() > 0 && self.keys.size() > 0")
        .message("name and keys must not be empty; omit keys to use 'password'")
}

/// Limits the number of data pods.
#[must_use]
pub fn data_replicas() -> Rule {
    Rule::new(format!("self >= 1 && self <= {DATA_REPLICAS_MAX}")).message(Message::Message(
        format!("spec.pipeline.replicas: must be between 1 and {DATA_REPLICAS_MAX}"),
    ))
}

/// Allows only one source for the certificate.
#[must_use]
pub fn one_certificate() -> Rule {
    Rule::new("!has(self.secretName) || !has(self.issuerRef)")
        .message(Message::Message(format!("spec.tls: {TWO_CERTIFICATES}")))
}

/// The validation message for a spec with two certificate sources.
pub const TWO_CERTIFICATES: &str = "secretName and issuerRef are mutually exclusive; remove one";

/// Requires a replica in the `Acked` classes, to confirm the master's writes.
#[must_use]
pub fn confirming_replicas() -> Rule {
    Rule::new(
        "!has(self.spec.durability) || !self.spec.durability.startsWith('Acked') || \
         !has(self.spec.pipeline) || !has(self.spec.pipeline.replicas) || \
         self.spec.pipeline.replicas >= 2",
    )
    .field_path(".spec.durability")
    .message(Message::Message(format!(
        "spec.durability: {NO_CONFIRMATION}"
    )))
}

pub(crate) const PASSWORD_OR_NONE: &str = "contradicts auth; remove one of them";

pub(crate) fn password_or_none() -> Rule {
    Rule::new("!has(self.spec.auth) || !has(self.spec.noPassword) || !self.spec.noPassword")
        .field_path(".spec.noPassword")
        .message(PASSWORD_OR_NONE)
}

/// The validation message for an `Acked` class with a single data pod.
pub const NO_CONFIRMATION: &str = "needs a replica to acknowledge writes; set \
    spec.pipeline.replicas to 2 or more, or choose Async";

/// Requires three data pods for `Synchronous`, so that one can restart while another replica confirms writes.
pub(crate) fn synchronous_replicas() -> Rule {
    Rule::new(
        "!has(self.spec.durability) || self.spec.durability != 'Synchronous' || \
         !has(self.spec.pipeline) || !has(self.spec.pipeline.replicas) || \
         self.spec.pipeline.replicas >= 3",
    )
    .field_path(".spec.durability")
    .message(Message::Message(format!(
        "spec.durability: {TOO_FEW_FOR_SYNCHRONOUS}"
    )))
}

pub(crate) const TOO_FEW_FOR_SYNCHRONOUS: &str = "Synchronous needs three data pods, because with two every \
    restart stops all replies; set spec.pipeline.replicas to 3 or more, or choose Acked";

/// Limits the number of Dukes, and rejects two.
#[must_use]
pub fn duke_replicas() -> Rule {
    Rule::new(format!(
        "self >= 0 && self <= {DUKE_REPLICAS_MAX} && self != 2"
    ))
    .message(Message::Message(format!(
        "spec.duke.replicas: must be 0, 1, or between 3 and {DUKE_REPLICAS_MAX}; 2 Dukes cannot \
         tolerate a failure"
    )))
}

/// Requires Dukes unless there is only one data pod.
pub(crate) fn dukes_for_replicas() -> Rule {
    Rule::new(
        "self.?spec.?duke.?replicas.orValue(3) > 0 || self.?spec.?pipeline.?replicas.orValue(3) == 1",
    )
    .field_path(".spec.duke.replicas")
    .message(Message::Message(format!(
        "spec.duke.replicas: {ONLY_ONE_POD}"
    )))
}

pub(crate) const ONLY_ONE_POD: &str = "several data pods need Dukes to elect their master; set spec.duke.replicas to 3, \
    or spec.pipeline.replicas to 1";

/// Requires a quorum between 1 and the number of Dukes.
#[must_use]
pub fn quorum() -> Rule {
    Rule::new("!has(self.quorum) || (self.quorum >= 1 && self.quorum <= self.?replicas.orValue(3))")
        .message(
            "spec.duke.quorum: must be between 1 and spec.duke.replicas; omit it to use a majority",
        )
}

/// Limits the termination grace period.
#[must_use]
pub fn grace_period() -> Rule {
    Rule::new(format!("self >= 1 && self <= {GRACE_PERIOD_MAX}")).message(Message::Message(
        format!(
            "spec.pipeline.terminationGracePeriodSeconds: must be between 1 and \
             {GRACE_PERIOD_MAX}"
        ),
    ))
}

/// Requires a pod or namespace selector for each network policy client.
#[must_use]
pub fn client_pods() -> Rule {
    Rule::new("has(self.podSelector) || has(self.namespaceSelector)").message(Message::Message(
        format!("spec.networking.networkPolicy.clients: {NO_SELECTOR}"),
    ))
}

/// The validation message for a client without a selector.
pub const NO_SELECTOR: &str = "each item needs podSelector or namespaceSelector; {} selects all";

/// Allows only one kind of storage.
#[must_use]
pub fn one_storage() -> Rule {
    Rule::new("!(has(self.emptyDir) && has(self.persistentVolumeClaim))").message(
        "spec.pipeline.storage: emptyDir and persistentVolumeClaim are mutually exclusive; \
         remove one",
    )
}

/// Requires a size in a claim template.
#[must_use]
pub fn claim_size() -> Rule {
    Rule::new(
        "has(self.spec.resources) && has(self.spec.resources.requests) && 'storage' in \
         self.spec.resources.requests",
    )
    .message(
        "spec.pipeline.storage.persistentVolumeClaim.spec.resources.requests.storage: required; \
         set a volume size such as 1Gi",
    )
}

/// Requires each custom configuration item to be one line: a directive, a comment or empty.
#[must_use]
pub fn line_shape(section: &str) -> Rule {
    Rule::new(
        r"self.all(line, !line.matches(r'[\r\n]') && line.matches(r'^\s*($|#|[A-Za-z][-_A-Za-z0-9]*($|\s))'))",
    )
    .message(Message::Message(format!(
        "spec.{section}.customConfig: each item must be one line: an unquoted directive name, \
         then its values"
    )))
}

/// Allows only supported options in the Dukes' custom configuration.
#[must_use]
pub fn duke_directives() -> Rule {
    let names: Vec<&str> = DUKE_SETTINGS.iter().map(|(name, _)| *name).collect();
    let taken = format!(r"(?i)^\s*($|#|({})\s+[0-9]+\s*$)", names.join("|"));
    Rule::new(format!("self.all(line, line.matches(r'{taken}'))")).message(Message::Message(
        format!(
            "spec.duke.customConfig: each line must be 'option number', where option is one of \
             {}",
            names.join(", "),
        ),
    ))
}

pub(crate) const HOST_NETWORK: &str =
    "the host network is not supported, because each pod needs its own IP address; remove it";

/// The message for an additional Service with a reserved name.
pub const SERVICE_NAME: &str =
    "the prefixes pipeline- and duke- are reserved for generated Services; choose another name";

pub(crate) fn service_name() -> Rule {
    Rule::new("!self.startsWith('pipeline-') && !self.startsWith('duke-')").message(SERVICE_NAME)
}

pub(crate) const IP_FAMILIES: &str =
    "two ipFamilies must differ, and need ipFamilyPolicy PreferDualStack or RequireDualStack";

pub(crate) fn ip_families() -> Rule {
    Rule::new(
        "!has(self.ipFamilies) || self.ipFamilies.size() < 2 || \
         (self.ipFamilies[0] != self.ipFamilies[1] && has(self.ipFamilyPolicy) && \
         self.ipFamilyPolicy.endsWith('DualStack'))",
    )
    .message(IP_FAMILIES)
}

pub(crate) const STORAGE_SHORTHAND: &str = "set only one of size, emptyDir and persistentVolumeClaim; \
    storageClassName goes with size or alone";

pub(crate) fn storage_shorthand() -> Rule {
    Rule::new(
        "!(has(self.size) || has(self.storageClassName)) || \
         !(has(self.emptyDir) || has(self.persistentVolumeClaim))",
    )
    .message(STORAGE_SHORTHAND)
}

/// Adds an example to the API server's refusal, which otherwise only quotes the field's pattern.
pub(crate) fn storage_unit() -> Rule {
    Rule::new("!has(self.size) || self.size.matches('^(auto|[0-9.]+[MGTP]i?)$')")
        .message("size must be auto, or a number with a Kubernetes unit, such as 10Gi or 500Mi")
}
