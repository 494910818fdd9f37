//! What the API server checks of a Pipeline by itself, in its expression language (CEL).
//!
//! Every message names the field and the remedy. The operator checks everything here again, and
//! more, when it resolves a spec: an object may have been stored before a rule existed.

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

/// The most data pods of a Pipeline.
pub const DATA_REPLICAS_MAX: i32 = 64;
/// The most Dukes of a Pipeline. Each further one makes an election slower and none safer.
pub const DUKE_REPLICAS_MAX: i32 = 9;
/// The longest a pod may take to stop, in seconds.
pub const GRACE_PERIOD_MAX: i64 = 3600;

/// A rule of the whole object that speaks of its name: refusals name the field.
fn of_name(rule: impl Into<String>) -> Rule {
    Rule::new(rule).field_path(".metadata.name")
}

/// A name short enough for everything made from it.
#[must_use]
pub fn name_length() -> Rule {
    of_name(format!("self.metadata.name.size() <= {NAME_MAX}")).message(Message::Message(format!(
        "metadata.name: must be at most {NAME_MAX} characters, because pod and Service names \
         include it"
    )))
}

/// A name that can be part of a Service's.
#[must_use]
pub fn name_shape() -> Rule {
    of_name("self.metadata.name.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')").message(
        "metadata.name: must contain only lower-case letters, digits and '-', because DNS names \
         include it",
    )
}

/// A name that leads to no object of another Pipeline.
#[must_use]
pub fn name_ending() -> Rule {
    let test = RESERVED_ENDINGS.map(|ending| format!("!self.metadata.name.endsWith('{ending}')"));
    of_name(test.join(" && ")).message(Message::Message(format!(
        "metadata.name: must not end in {}, which could collide with another Pipeline's Services",
        RESERVED_ENDINGS.join(", "),
    )))
}

/// A Secret with a name, and at least one key to look for.
#[must_use]
pub fn password_secret() -> Rule {
    Rule::new("self.name.size() > 0 && self.keys.size() > 0")
        .message("name and keys must not be empty; omit keys to use 'password'")
}

/// A sensible number of data pods.
#[must_use]
pub fn data_replicas() -> Rule {
    Rule::new(format!("self >= 1 && self <= {DATA_REPLICAS_MAX}")).message(Message::Message(
        format!("spec.pipeline.replicas: must be between 1 and {DATA_REPLICAS_MAX}"),
    ))
}

/// A certificate from one source.
#[must_use]
pub fn one_certificate() -> Rule {
    Rule::new("!has(self.secretName) || !has(self.issuerRef)")
        .message(Message::Message(format!("spec.tls: {TWO_CERTIFICATES}")))
}

/// What is wrong with two sources of one certificate, and what to do.
pub const TWO_CERTIFICATES: &str = "secretName and issuerRef are mutually exclusive; remove one";

/// Somebody confirms the master's writes.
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

/// What is wrong with confirmed writes of a single data pod, and what to do.
pub const NO_CONFIRMATION: &str = "needs a replica to acknowledge writes; set \
    spec.pipeline.replicas to 2 or more, or choose Async";

/// One pod can restart while another replica confirms writes.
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

/// A sensible number of Dukes.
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

/// Only a single data pod can do without Dukes.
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

/// A quorum that can be reached.
#[must_use]
pub fn quorum() -> Rule {
    Rule::new("!has(self.quorum) || (self.quorum >= 1 && self.quorum <= self.replicas)").message(
        "spec.duke.quorum: must be between 1 and spec.duke.replicas; omit it to use a majority",
    )
}

/// A grace period that ends.
#[must_use]
pub fn grace_period() -> Rule {
    Rule::new(format!("self >= 1 && self <= {GRACE_PERIOD_MAX}")).message(Message::Message(
        format!(
            "spec.pipeline.terminationGracePeriodSeconds: must be between 1 and \
             {GRACE_PERIOD_MAX}"
        ),
    ))
}

/// Clients are selected by something.
#[must_use]
pub fn client_pods() -> Rule {
    Rule::new("has(self.podSelector) || has(self.namespaceSelector)").message(Message::Message(
        format!("spec.networking.networkPolicy.clients: {NO_SELECTOR}"),
    ))
}

/// What is wrong with clients that are selected by nothing, and what to do.
pub const NO_SELECTOR: &str = "each item needs podSelector or namespaceSelector; {} selects all";

/// One kind of storage.
#[must_use]
pub fn one_storage() -> Rule {
    Rule::new("!(has(self.emptyDir) && has(self.persistentVolumeClaim))").message(
        "spec.pipeline.storage: emptyDir and persistentVolumeClaim are mutually exclusive; \
         remove one",
    )
}

/// A claim says how much it claims.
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

/// Custom lines begin with a directive (or are empty, or comments) and are one line each.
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

/// Custom lines of a Duke make settings that it takes.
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
