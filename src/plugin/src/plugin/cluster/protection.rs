//! Reports which protections a group has or lacks: password, volume, AOF, memory limit, fencing and internal TLS. Pure.

use kube::ResourceExt as _;
use serde::Serialize;

use crate::api::{
    DataSpec, Durability, Pipeline, PipelineSpec, label, resolved::default_durability,
};

/// What a group's effective spec sets.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Protections {
    password: bool,
    /// The size of each PVC.
    volume: Option<String>,
    aof: bool,
    memory_limit: Option<String>,
    durability: Durability,
    #[serde(skip)]
    pub(crate) missing: Vec<Missing>,
}

/// A protection that a group lacks.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Missing {
    pub(crate) protection: &'static str,
    risk: &'static str,
    remedy: String,
}

impl Protections {
    /// Takes an effective Pipeline. Returns `None` until the operator has chosen its defaults.
    pub(crate) fn of(pipeline: &Pipeline) -> Option<Self> {
        let is_shard = pipeline.spec.shard.is_some();
        Self::at(if is_shard { "spec.template" } else { "spec" }, pipeline)
    }

    /// Like [`Self::of`], for a spec at the path `root` of the user's manifest.
    pub(crate) fn at(root: &str, pipeline: &Pipeline) -> Option<Self> {
        let spec = has_defaults(pipeline).then_some(&pipeline.spec)?;
        let data = &spec.pipeline;
        let pods = u16::try_from(data.replicas).unwrap_or(1);
        let durability = spec.durability.unwrap_or_else(|| default_durability(pods));
        let mut found = Self {
            password: spec.auth.is_some(),
            volume: volume_size(data),
            aof: durability == Durability::AckedDurable
                || data.directive("appendonly").is_some_and(|it| it == "yes"),
            memory_limit: memory_limit(data),
            durability,
            missing: Vec::new(),
        };
        found.missing = found.find_missing(root, spec);
        if pipeline.annotations().contains_key(label::CHART_VALUES) {
            for missing in &mut found.missing {
                missing.remedy += " Make the change in the Helm values, and run helm upgrade.";
            }
        }
        Some(found)
    }

    fn find_missing(&self, root: &str, spec: &PipelineSpec) -> Vec<Missing> {
        let data = &spec.pipeline;
        let has_empty_dir = data.storage.iter().any(|it| it.empty_dir.is_some());
        let has_aof_line =
            data.directive("appendonly").is_some() && !data.config.contains_key("appendonly");
        let removal = |is_set: bool, what: &str| {
            let text = is_set.then(|| format!(", and remove {what}"));
            text.unwrap_or_default()
        };
        [
            (!self.password).then(|| Missing {
                protection: "password",
                risk: "any pod can read and write the data",
                remedy: format!(
                    "Set {root}.auth to {{}}{}. Clients then need the password.",
                    removal(spec.no_password, "noPassword")
                ),
            }),
            self.volume.is_none().then(|| Missing {
                protection: "volume",
                risk: "the data is lost when all pods are gone at once",
                remedy: format!(
                    "Set {root}.pipeline.storage.size{}.",
                    removal(has_empty_dir, "emptyDir")
                ),
            }),
            (!self.aof).then(|| Missing {
                protection: "AOF",
                risk: "a crash of all servers loses the writes since the last snapshot",
                remedy: format!(
                    "Set {root}.pipeline.config.appendonly to \"yes\"{}.",
                    removal(has_aof_line, "it from customConfig")
                ),
            }),
            self.memory_limit.is_none().then(|| Missing {
                protection: "memory limit",
                risk: "a server can use up its node's memory",
                remedy: format!("Set {root}.pipeline.resources.limits.memory."),
            }),
            // No other server can replace the master of a single pod.
            (self.durability == Durability::Async && data.replicas > 1).then(|| Missing {
                protection: "fencing",
                risk: "a partitioned master acknowledges writes that are later discarded",
                remedy: format!("Set {root}.durability to Bounded."),
            }),
            spec.group_tls().is_none().then(|| Missing {
                protection: "internal TLS",
                risk: "a pod that reuses a member's IP address receives the group's internal passwords",
                remedy: match root {
                    "spec" => "Set spec.internalTls to true, which triggers a rolling update.",
                    _ => "Restore a backup into a new ShardedPipeline with spec.template.internalTls set to true.",
                }
                .to_owned(),
            }),
        ]
        .into_iter()
        .flatten()
        .collect()
    }

    /// The line of `status`.
    pub(crate) fn summary(&self) -> String {
        let flag = |is_on: bool, name: &str| format!("{}{name}", if is_on { "" } else { "no " });
        let sized = |size: Option<&str>, name: &str| format!("{} {name}", size.unwrap_or("no"));
        format!(
            "Effective spec: {}, {}, {}, {}, durability {:?}.\n",
            flag(self.password, "password"),
            sized(self.volume.as_deref(), "volume"),
            flag(self.aof, "AOF"),
            sized(self.memory_limit.as_deref(), "memory limit"),
            self.durability
        )
    }

    /// The section of `explain`, if a protection is missing.
    pub(crate) fn advice(&self) -> Option<String> {
        let line = |it: &Missing| {
            format!(
                "  No {}: {}.\n    -> {}\n",
                it.protection, it.risk, it.remedy
            )
        };
        let lines: String = self.missing.iter().map(line).collect();
        (!lines.is_empty()).then(|| format!("Missing protections\n{lines}"))
    }
}

/// Whether the status shows which defaults the group has. One that runs without a record of them has none.
fn has_defaults(pipeline: &Pipeline) -> bool {
    let mut status = pipeline.status.iter();
    status.any(|it| it.image.is_some() || it.defaults.is_some())
}

/// The spec that gives a new group exactly the protections of `source`. Returns `None` for a manifest without a status, which
/// does not show whether its group got the defaults.
pub(crate) fn spec_of_copy(source: &Pipeline) -> Option<PipelineSpec> {
    let mut spec = has_defaults(source).then(|| source.effective().spec)?;
    spec.state_opt_outs();
    Some(spec)
}

pub(crate) fn volume_size(data: &DataSpec) -> Option<String> {
    let storage = data.storage.as_ref()?;
    storage.size.clone().or_else(|| {
        let claim = &storage.persistent_volume_claim.as_ref()?.spec;
        let requests = claim.resources.as_ref()?.requests.as_ref()?;
        Some(requests.get("storage")?.0.clone())
    })
}

fn memory_limit(data: &DataSpec) -> Option<String> {
    let limits = data.resources.as_ref()?.limits.as_ref()?;
    Some(limits.get("memory")?.0.clone())
}

#[cfg(test)]
pub(crate) mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::kubernetes::decode::Decode as _;

    /// The status of a group that was created from `spec: {}`.
    pub(crate) fn with_defaults() -> Value {
        let memory = json!({ "memory": "512Mi" });
        json!({ "defaults": {
            "auth": {},
            "durability": "Bounded",
            "internalTls": true,
            "pipeline": {
                "config": { "appendonly": "yes" },
                "resources": { "requests": memory, "limits": memory },
                "storage": { "size": "2Gi" },
            },
        } })
    }

    /// The status of a group that has no defaults.
    pub(crate) fn without_defaults() -> Value {
        json!({ "image": "redis:7.2" })
    }

    fn read(spec: &Value, status: &Value) -> Option<Protections> {
        let object = json!({ "metadata": {}, "spec": spec, "status": status });
        Protections::of(&Pipeline::decode_value(&object).unwrap().effective())
    }

    #[test]
    fn a_default_group_lacks_nothing() {
        let found = read(&json!({}), &with_defaults()).unwrap();
        assert_eq!(
            found.summary(),
            "Effective spec: password, 2Gi volume, AOF, 512Mi memory limit, durability Bounded.\n"
        );
        assert_eq!(found.advice(), None);
    }

    #[test]
    fn nothing_is_claimed_before_the_defaults_are_chosen() {
        assert!(read(&json!({}), &Value::Null).is_none());
        assert!(read(&json!({}), &json!({ "phase": "Invalid" })).is_none());
    }

    #[test]
    fn each_missing_protection_is_listed() {
        let claim = json!({ "spec": { "resources": { "requests": { "storage": "1Gi" } } } });
        for (spec, expected) in [
            (
                json!({}),
                "password, volume, AOF, memory limit, internal TLS",
            ),
            (
                json!({ "pipeline": { "replicas": 2 } }),
                "password, volume, AOF, memory limit, fencing, internal TLS",
            ),
            (
                json!({ "auth": {}, "tls": {}, "pipeline": { "replicas": 1, "customConfig": ["AppendOnly YES"] } }),
                "volume, memory limit",
            ),
            (
                json!({ "durability": "AckedDurable", "pipeline": { "storage": { "persistentVolumeClaim": claim } } }),
                "password, memory limit, internal TLS",
            ),
        ] {
            let missing = read(&spec, &without_defaults()).unwrap().missing;
            let names: Vec<&str> = missing.iter().map(|it| it.protection).collect();
            assert_eq!(names.join(", "), expected, "{spec}");
        }
    }

    #[test]
    fn a_remedy_removes_the_opt_out_and_names_the_template_of_a_shard() {
        let spec = json!({
            "noPassword": true, "durability": "Async", "shard": { "parent": "shop", "index": 0 },
            "pipeline": { "storage": { "emptyDir": {} }, "customConfig": ["appendonly no"] },
        });
        let advice = read(&spec, &without_defaults()).unwrap().advice().unwrap();
        for remedy in [
            "spec.template.auth to {}, and remove noPassword",
            "spec.template.pipeline.storage.size, and remove emptyDir",
            "spec.template.pipeline.config.appendonly to \"yes\", and remove it from customConfig",
            "spec.template.pipeline.resources.limits.memory",
            "spec.template.durability to Bounded",
            "a new ShardedPipeline with spec.template.internalTls",
        ] {
            assert!(advice.contains(remedy), "{advice}");
        }
    }
}
