//! Parses a `podTemplate`, and refuses unknown fields and settings that would break the group.

use std::{collections::BTreeSet, path::Path};

use k8s_openapi::{
    DeepMerge as _,
    api::core::v1::{Affinity, Container, EnvVar, LocalObjectReference, PodSpec, Toleration},
};
use serde_json::{Value, json};

use super::{Defaults, Problems, metadata};
use crate::api::{
    AGENT_PORT, DUKE_METRICS_PORT, DUKE_PORT, DUKE_READY_PORT, DataSpec, DukeSpec, ExporterSpec,
    METRICS_PORT, PodTemplate, REDIS_PORT, REDIS_TLS_PORT,
    names::DATA_VOLUME,
    resolved::{Placement, PodOverrides},
    rule,
};
use crate::kubernetes::decode::Decode;
use crate::render::{agent, stateful_set::VOLUMES};

/// The workload stores its template in an annotation, and all annotations share 256 KiB.
const BYTES_MAX: usize = 64 * 1024;

/// Pod fields that cannot be set, with the reason.
const REFUSED: [(&str, &str); 7] = [
    ("activeDeadlineSeconds", "the pods must run indefinitely"),
    ("ephemeralContainers", "only kubectl debug can add them"),
    ("hostname", "each pod needs its own name"),
    ("resources", "maxmemory follows the container's resources"),
    ("restartPolicy", "the containers must always restart"),
    ("subdomain", "the operator manages the pods' DNS names"),
    (
        "terminationGracePeriodSeconds",
        "use spec.pipeline.terminationGracePeriodSeconds for data pods",
    ),
];

/// What a template can set in the operator's containers.
const CONTAINER_FIELDS: [&str; 6] = [
    "env",
    "envFrom",
    "livenessProbe",
    "securityContext",
    "startupProbe",
    "volumeMounts",
];

/// Variables that the operator sets or depends on. All three lists include those of disabled
/// features, so that enabling one never invalidates a template.
const VARIABLES: &[&str] = &[
    "DUKE_AGENT_CONTROL_HOST",
    "DUKE_AGENT_EPHEMERAL",
    "DUKE_AGENT_FORWARDER",
    "DUKE_AGENT_MASTER_SERVICE",
    "DUKE_AGENT_ONE_POD",
    "DUKE_HOST",
    "DUKE_INSTANCE",
    "DUKE_PORT",
    "PIPELINE_NAME",
    "POD_IP",
    "POD_NAME",
    "REDIS_ADDR",
    "REDIS_EXPORTER_SKIP_TLS_VERIFICATION",
    "REDIS_EXPORTER_TLS_CLIENT_CERT_FILE",
    "REDIS_EXPORTER_TLS_CLIENT_KEY_FILE",
    "REDIS_EXPORTER_WEB_LISTEN_ADDRESS",
    "REDIS_PASSWORD_FILE",
    "REDIS_USER",
];
const MOUNTS: &[&str] = &[
    "/data",
    "/etc/agent",
    "/etc/duke",
    "/etc/duke-users",
    "/etc/exporter",
    "/etc/pipeline/redis.conf",
    "/etc/pipeline-config",
    "/etc/pipeline-tls",
    "/etc/pipeline-users",
    "/launch",
    "/pipeline-shutdown",
];
const PORTS: &[u16] = &[
    AGENT_PORT,
    DUKE_METRICS_PORT,
    DUKE_PORT,
    DUKE_READY_PORT,
    REDIS_PORT,
    REDIS_TLS_PORT,
];

/// The fields of `spec.pipeline` or `spec.duke` that shape its pods.
pub(super) struct Section<'a> {
    path: &'static str,
    /// The operator's containers.
    containers: Vec<&'static str>,
    data_volume: &'a str,
    template: &'a PodTemplate,
    pull_secrets: &'a [LocalObjectReference],
    affinity: Option<&'a Affinity>,
    tolerations: Option<&'a Vec<Toleration>>,
}

impl<'a> Section<'a> {
    pub(super) fn data(spec: &'a DataSpec) -> Self {
        let storage = spec.storage.as_ref();
        let claim = storage.and_then(|it| it.persistent_volume_claim.as_ref()?.metadata.as_ref());
        Self {
            path: "spec.pipeline",
            containers: with_exporter(vec!["pipeline", "installer"], spec.exporter.as_ref()),
            data_volume: claim
                .and_then(|it| it.name.as_deref())
                .unwrap_or(DATA_VOLUME),
            template: &spec.pod_template,
            pull_secrets: &spec.image_pull_secrets,
            affinity: spec.affinity.as_ref(),
            tolerations: spec.tolerations.as_ref(),
        }
    }

    pub(super) fn duke(spec: &'a DukeSpec) -> Self {
        Self {
            path: "spec.duke",
            containers: with_exporter(vec!["duke"], spec.exporter.as_ref()),
            data_volume: DATA_VOLUME,
            template: &spec.pod_template,
            pull_secrets: &spec.image_pull_secrets,
            affinity: spec.affinity.as_ref(),
            tolerations: spec.tolerations.as_ref(),
        }
    }

    pub(super) fn mover(path: &'static str, template: &'a PodTemplate) -> Self {
        Self {
            path,
            containers: vec![crate::api::mover::COMPONENT],
            data_volume: "store",
            template,
            pull_secrets: &[],
            affinity: None,
            tolerations: None,
        }
    }

    /// The section's placement, with `common` for the parts that it does not set.
    pub(super) fn placement(
        &self,
        common: &Placement,
        hard_anti_affinity: Option<bool>,
        problems: &mut Problems,
    ) -> Placement {
        let affinity = self
            .either("affinity", self.affinity, problems)
            .unwrap_or_default();
        let tolerations = self.either("tolerations", self.tolerations, problems);
        Placement {
            node_affinity: affinity
                .node_affinity
                .or_else(|| common.node_affinity.clone()),
            pod_affinity: affinity.pod_affinity,
            pod_anti_affinity: affinity.pod_anti_affinity,
            hard_anti_affinity: hard_anti_affinity.unwrap_or(common.hard_anti_affinity),
            tolerations: tolerations.unwrap_or_else(|| common.tolerations.clone()),
        }
    }

    /// The validated template, without the parts in [`Self::placement`].
    pub(super) fn overrides(&self, defaults: &Defaults, problems: &mut Problems) -> PodOverrides {
        let mut spec = self.parse(problems);
        (spec.affinity, spec.tolerations) = (None, None);
        self.check_pod(&spec, problems);
        self.check_containers(&spec, problems);
        for secret in self.pull_secrets {
            let secrets = spec.image_pull_secrets.get_or_insert_default();
            if !secrets.contains(secret) {
                secrets.push(secret.clone());
            }
        }
        let field = format!("{}.podTemplate.metadata", self.path);
        PodOverrides {
            metadata: metadata::resolve(&field, &self.template.metadata, problems),
            spec: Box::new(spec),
            fixed_ids: self.template.fixed_ids.unwrap_or(defaults.fixed_ids),
        }
    }

    fn field(&self, name: &str) -> String {
        format!("{}.podTemplate.spec.{name}", self.path)
    }

    /// A field that both the section and its template have. [`Self::parse`] reports type errors.
    fn either<T>(&self, name: &str, own: Option<&T>, problems: &mut Problems) -> Option<T>
    where
        T: Clone + Decode + PartialEq,
    {
        let merged = self
            .template
            .spec
            .get(name)
            .and_then(|it| T::decode_value(it).ok());
        if own
            .zip(merged.as_ref())
            .is_some_and(|(own, merged)| own != merged)
        {
            problems.add(
                self.field(name),
                format!("contradicts {}.{name}; remove one", self.path),
            );
        }
        merged.or_else(|| own.cloned())
    }

    /// Parses each field separately, so that a type error names its field.
    fn parse(&self, problems: &mut Problems) -> PodSpec {
        let mut spec = PodSpec::default();
        if json!(self.template).to_string().len() > BYTES_MAX {
            let why = format!("exceeds {BYTES_MAX} bytes; move large values to a ConfigMap");
            problems.add(format!("{}.podTemplate", self.path), why);
            return spec;
        }
        for (name, written) in self.template.spec.iter().filter(|(_, it)| !it.is_null()) {
            let field = self.field(name);
            if let Some((_, why)) = REFUSED.iter().find(|(refused, _)| refused == name) {
                problems.add(field, format!("cannot be set: {why}"));
                continue;
            }
            match PodSpec::decode_value(&json!({ name: written })) {
                Ok(mut part) => {
                    check_known(&field, written, &json!(part)[name], problems);
                    // Merging would hide containers that share a name.
                    spec.containers.append(&mut part.containers);
                    spec.merge_from(part);
                }
                Err(error) => problems.add(field, error.to_string()),
            }
        }
        spec
    }

    fn check_pod(&self, spec: &PodSpec, problems: &mut Problems) {
        if spec.host_network == Some(true) {
            problems.add(self.field("hostNetwork"), rule::HOST_NETWORK);
        }
        if spec.dns_policy.as_deref() == Some("Default") {
            let why = "the pods must resolve Service names; use ClusterFirst with dnsConfig";
            problems.add(self.field("dnsPolicy"), why);
        }
        // kubectl apply and Helm drop nulls, so a null would only work with some tools.
        let context = self.template.spec.get("securityContext");
        for id in ["fsGroup", "runAsGroup", "runAsUser"] {
            if context.and_then(|it| it.get(id)) == Some(&Value::Null) {
                let why = "must not be null; to omit the IDs, set podTemplate.fixedIds to false";
                problems.add(self.field(&format!("securityContext.{id}")), why);
            }
        }
        // For nodes whose disks are mounted noexec.
        let in_memory = json!({ "name": agent::SHARED, "emptyDir": { "medium": "Memory" } });
        for volume in spec.volumes.iter().flatten() {
            if self.owns_volume(&volume.name) && json!(volume) != in_memory {
                let why = "the operator uses this volume name; choose another";
                problems.add(self.field(&format!("volumes[{}]", volume.name)), why);
            }
        }
    }

    fn owns_volume(&self, name: &str) -> bool {
        name == self.data_volume || VOLUMES.contains(&name)
    }

    fn check_containers(&self, spec: &PodSpec, problems: &mut Problems) {
        let main = spec.containers.iter().map(|it| ("containers", it));
        let init = spec
            .init_containers
            .iter()
            .flatten()
            .map(|it| ("initContainers", it));
        let mut names = BTreeSet::new();
        for (list, container) in main.chain(init) {
            let name = container.name.as_str();
            let field = self.field(&format!("{list}[{name}]"));
            let is_ours = self.containers.contains(&name);
            if name.is_empty() || !names.insert(name) || (is_ours && list != "containers") {
                problems.add(&field, "needs a name that no other container has");
            } else if is_ours {
                self.check_own(&field, container, problems);
            } else {
                self.check_sidecar(&field, container, problems);
            }
            for mount in container.volume_mounts.iter().flatten() {
                let (name, mut volumes) = (&mount.name, spec.volumes.iter().flatten());
                if !self.owns_volume(name) && !volumes.any(|volume| volume.name == *name) {
                    problems.add(
                        &field,
                        format!("mounts the unknown volume {name}; add it to volumes"),
                    );
                }
            }
        }
    }

    fn check_own(&self, field: &str, container: &Container, problems: &mut Problems) {
        let written = json!(container);
        for (key, _) in written.as_object().into_iter().flatten() {
            if key != "name" && !CONTAINER_FIELDS.contains(&key.as_str()) {
                let (allowed, section) = (CONTAINER_FIELDS.join(", "), self.path);
                let why = format!(
                    "the operator manages this field; a template can set {allowed}, and {section} \
                     has fields for images, commands and resources"
                );
                problems.add(format!("{field}.{key}"), why);
            }
        }
        check_env(
            field,
            container.env.as_deref().unwrap_or_default(),
            problems,
        );
        for mount in container.volume_mounts.iter().flatten() {
            let path = &mount.mount_path;
            let overlaps = |ours: &&&str| {
                Path::new(path).starts_with(ours) || Path::new(ours).starts_with(path)
            };
            if let Some(ours) = MOUNTS.iter().find(overlaps) {
                let why = format!("overlaps the operator's mount {ours}; choose another path");
                problems.add(format!("{field}.volumeMounts[{path}]"), why);
            }
        }
    }

    fn check_sidecar(&self, field: &str, container: &Container, problems: &mut Problems) {
        if container.image.as_deref().is_none_or(str::is_empty) {
            let ours = self.containers.join(", ");
            problems.add(
                field,
                format!("a new container needs an image; the existing ones are {ours}"),
            );
        }
        let exporter = self
            .containers
            .contains(&"exporter")
            .then_some(METRICS_PORT);
        for port in container.ports.iter().flatten() {
            let number = port.container_port;
            if PORTS
                .iter()
                .chain(&exporter)
                .any(|ours| i32::from(*ours) == number)
            {
                problems.add(
                    field,
                    format!("the group uses port {number}; choose another"),
                );
            }
        }
    }
}

fn with_exporter(mut names: Vec<&'static str>, spec: Option<&ExporterSpec>) -> Vec<&'static str> {
    names.extend(spec.filter(|it| it.enabled).map(|_| "exporter"));
    names
}

/// Refuses variables that the operator manages in the container at `field`.
pub(super) fn check_env(field: &str, env: &[EnvVar], problems: &mut Problems) {
    for EnvVar { name, .. } in env {
        if VARIABLES.contains(&name.as_str()) {
            problems.add(
                format!("{field}.env[{name}]"),
                "the operator manages this variable; remove it",
            );
        }
    }
}

/// Reports the fields of `written` that parsing dropped.
fn check_known(field: &str, written: &Value, parsed: &Value, problems: &mut Problems) {
    if parsed.is_null() && !written.is_null() {
        problems.add(field, "unknown field; see kubectl explain pod.spec");
    } else if let Value::Object(fields) = written {
        for (name, inner) in fields {
            check_known(&format!("{field}.{name}"), inner, &parsed[name], problems);
        }
    } else if let Value::Array(items) = written {
        for (index, item) in items.iter().enumerate() {
            check_known(&format!("{field}[{index}]"), item, &parsed[index], problems);
        }
    }
}
