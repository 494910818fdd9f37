//! Moves settings from one source object into a Pipeline, and reports every setting that remains.
//!
//! Source paths start at the source's root, and target paths at the Pipeline's `spec`. A *pattern*
//! is the end of a source path, optionally with `=VALUE`. Lists of patterns are space-separated.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::PodSpec;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::{omission::Omissions, tree};
use crate::{
    api::{GROUP, PipelineSpec, label::Component},
    kubernetes::decode::Decode as _,
};

const UNKNOWN: &str = "unknown or unsupported setting; check its spelling";
const TEMPLATE: &str = "contains a template; replace it with the rendered value";
const WRONG_TYPE: &str = "cannot be read, because its type or structure is wrong; correct it";
/// The sections in which sources configure logins.
const LOGIN_KEYS: [&str; 3] = ["auth", "redisSecret", "users"];

/// The objects through which the old deployment is reached.
#[derive(Debug, Default)]
pub(super) struct Endpoints {
    /// The addresses in `spec.standby.source`.
    pub(super) source: Value,
    /// The name and key of the Secret in which a chart stores an inline or generated password.
    pub(super) chart_password: Option<(String, String)>,
    /// The Secret with a chart's generated certificate.
    pub(super) chart_certificate: Option<String>,
    /// What the user has to do before a standby can log in.
    pub(super) login_note: Option<String>,
    /// What the user has to do before a standby can log in to the Sentinels.
    pub(super) sentinel_note: Option<String>,
}

/// A source object whose settings are being converted.
#[derive(Debug)]
#[expect(clippy::struct_excessive_bools, reason = "independent findings")]
pub(super) struct Conversion {
    /// Precedes source paths in messages.
    origin: String,
    /// The settings that have not been handled yet.
    source: Value,
    /// The `(from, to)` paths of values that were moved within the source, oldest first.
    renames: Vec<(String, String)>,
    pub(super) metadata: Value,
    /// Helm's name for the release, if it differs from the name in `metadata`.
    pub(super) helm_name: Option<String>,
    /// The server release series that the chart installs when the values name none.
    pub(super) default_series: Option<&'static str>,
    /// Set if the spec is the template of a `ShardedPipeline`.
    pub(super) shards: Option<u16>,
    /// Whether the source runs in Cluster mode.
    pub(super) is_cluster: bool,
    /// Whether the source is a Pipeline, which has the same defaults as the result.
    pub(super) is_pipeline: bool,
    /// Whether the source is running, so that its logins and protections are known and need no guess.
    pub(super) is_measured: bool,
    /// Whether the source's memory limit was dropped because the default is higher.
    pub(super) fits_default_memory: bool,
    /// Whether the source has a setting for logins that could not be converted.
    pub(super) may_need_login: bool,
    /// The labels of a running source's pods, each with the kind of pod that replaces it.
    pub(super) old_pods: Vec<(Component, BTreeMap<String, String>)>,
    spec: Value,
    pub(super) endpoints: Endpoints,
    pub(super) omitted: Omissions,
}

impl Conversion {
    pub(super) fn new(origin: String, mut source: Value, metadata: Value) -> Self {
        tree::quote_quantities(&mut source);
        Self {
            origin,
            source,
            renames: Vec::new(),
            metadata,
            helm_name: None,
            default_series: None,
            shards: None,
            is_cluster: false,
            is_pipeline: false,
            is_measured: false,
            fits_default_memory: false,
            may_need_login: false,
            old_pods: Vec::new(),
            spec: json!({}),
            endpoints: Endpoints::default(),
            omitted: Omissions::default(),
        }
    }

    /// A source value, even an empty one.
    pub(super) fn peek(&self, path: &str) -> Option<&Value> {
        tree::get(&self.source, path)
    }

    /// Removes a source value; `None` if it is absent, empty or unusable. The last is reported.
    pub(super) fn take<T: DeserializeOwned>(&mut self, path: &str) -> Option<T> {
        let value = tree::remove(&mut self.source, path).filter(|it| !tree::is_empty(it))?;
        if value.to_string().contains("{{") {
            self.omit(path, TEMPLATE);
            return None;
        }
        // Charts and some CRDs accept quoted numbers.
        let number = value.as_str().and_then(|it| it.parse::<i64>().ok());
        let read = T::deserialize(value)
            .ok()
            .or_else(|| T::deserialize(json!(number?)).ok());
        if read.is_none() {
            self.omit(path, WRONG_TYPE);
        }
        read
    }

    /// Takes a string that YAML may have read as a number, such as the tag `7.2`.
    pub(super) fn text(&mut self, path: &str) -> Option<String> {
        if self.peek(path)?.is_number() {
            return self.take::<Value>(path).map(|it| it.to_string());
        }
        self.take(path)
    }

    /// Takes a section's `enabled` flag, and discards the section if it is disabled.
    pub(super) fn is_enabled(&mut self, section: &str, default: bool) -> bool {
        let is_enabled = self
            .take(&tree::join(section, "enabled"))
            .unwrap_or(default);
        if !is_enabled {
            self.discard(section);
        }
        is_enabled
    }

    /// Removes a source value that has no effect, and returns whether it was set.
    pub(super) fn discard(&mut self, path: &str) -> bool {
        tree::remove(&mut self.source, path).is_some_and(|it| !tree::is_empty(&it))
    }

    /// Moves a value within the source. Reports keep using the path that the user wrote.
    pub(super) fn rename(&mut self, from: &str, to: &str) {
        if let Some(value) = tree::remove(&mut self.source, from) {
            tree::insert(&mut self.source, to, value);
            self.renames.push((from.to_owned(), to.to_owned()));
        }
    }

    /// Adds a chart's default to the source, unless the user set a value.
    pub(super) fn default_to(&mut self, path: &str, value: impl Into<Value>) {
        if self.peek(path).is_none_or(Value::is_null) {
            tree::insert(&mut self.source, path, value.into());
        }
    }

    /// Replaces a source value.
    pub(super) fn replace(&mut self, path: &str, value: Value) {
        self.discard(path);
        tree::insert(&mut self.source, path, value);
    }

    /// Discards matching settings: defaults, and internals of the old deployment.
    pub(super) fn prune(&mut self, patterns: &str) {
        extract(&mut self.source, "", patterns);
    }

    /// Reports matching settings with their reason, unless they are empty or turned off.
    pub(super) fn reject(&mut self, reasons: &[(&str, &str)]) {
        for (patterns, why) in reasons {
            for (path, value) in extract(&mut self.source, "", patterns) {
                if !tree::is_empty(&value) && value != false && value["enabled"] != false {
                    self.omit(&path, *why);
                }
            }
        }
    }

    pub(super) fn omit(&mut self, path: &str, why: impl Into<String>) {
        let why = why.into();
        let is_unread = [TEMPLATE, WRONG_TYPE].contains(&why.as_str());
        let mut keys = path.split('.');
        self.may_need_login |=
            keys.any(|key| key == "acl" || (is_unread && LOGIN_KEYS.contains(&key)));
        let mut path = path.to_owned();
        for (from, to) in self.renames.iter().rev() {
            let rest = path.strip_prefix(to.as_str());
            if let Some(rest) = rest.filter(|it| it.is_empty() || it.starts_with(['.', '['])) {
                path = format!("{from}{rest}");
            }
        }
        self.omitted.add(tree::join(&self.origin, &path), why);
    }

    /// A value of the Pipeline so far.
    pub(super) fn result(&self, path: &str) -> Option<&Value> {
        tree::get(&self.spec, path)
    }

    /// Sets a value that is known to have the right type. `None` sets nothing.
    pub(super) fn set(&mut self, to: &str, value: impl Into<Value>) {
        let value = value.into();
        if !value.is_null() {
            tree::insert(&mut self.spec, to, value);
        }
    }

    /// Removes a value from the Pipeline, and returns whether it was set.
    pub(super) fn unset(&mut self, path: &str) -> bool {
        tree::remove(&mut self.spec, path).is_some()
    }

    /// Sets a value that came from `from`, and reports wrong types and unknown fields in it.
    pub(super) fn set_checked(&mut self, from: &str, to: &str, value: &Value) {
        let mut spec = self.spec.clone();
        tree::insert(&mut spec, to, value.clone());
        let is_valid = |parsed: &PipelineSpec| {
            let templates = [&parsed.pipeline.pod_template, &parsed.duke.pod_template];
            templates
                .iter()
                .all(|it| PodSpec::decode_value(&json!(it.spec)).is_ok())
        };
        let Some(mut parsed) = PipelineSpec::decode_value(&spec).ok().filter(is_valid) else {
            return self.omit(from, WRONG_TYPE);
        };
        parsed.drop_unknown_pod_fields();
        if let (Some(written), Some(kept)) = (tree::get(&spec, to), tree::get(&json!(parsed), to)) {
            self.report_unknown(from, written, kept);
        }
        self.spec = spec;
    }

    pub(super) fn copy(&mut self, from: &str, to: &str) {
        if let Some(value) = self.take(from) {
            self.set_checked(from, to, &value);
        }
    }

    /// Copies the space-separated `keys` from one section to another.
    pub(super) fn copy_keys(&mut self, from: &str, to: &str, keys: &str) {
        for key in keys.split_whitespace() {
            self.copy(&tree::join(from, key), &tree::join(to, key));
        }
    }

    /// Reports the remaining settings and returns the manifest.
    pub(super) fn finish(mut self, omitted: &mut Omissions) -> Value {
        let rest = self.source.take();
        self.report_unknown("", &rest, &Value::Null);
        omitted.0.append(&mut self.omitted.0);
        json!({ "apiVersion": format!("{GROUP}/v1"), "kind": "Pipeline", "metadata": self.metadata, "spec": self.spec })
    }

    /// Reports the parts of `written` that `kept` lacks.
    pub(super) fn report_unknown(&mut self, path: &str, written: &Value, kept: &Value) {
        if let Value::Object(fields) = written {
            for (key, inner) in fields {
                self.report_unknown(&tree::join(path, key), inner, &kept[key]);
            }
        } else if let (Value::Array(items), Value::Array(kept)) = (written, kept) {
            for (item, kept) in items.iter().zip(kept) {
                self.report_unknown(&format!("{path}[]"), item, kept);
            }
        } else if kept.is_null() && !tree::is_empty(written) {
            self.omit(path, UNKNOWN);
        }
    }
}

/// Removes and returns the values that match a pattern, except inside maps with user-defined keys.
fn extract(node: &mut Value, path: &str, patterns: &str) -> Vec<(String, Value)> {
    let lower = path.to_lowercase();
    let is_free_form = ["annotations", "args", "labels", "selector", "customconfig"]
        .iter()
        .any(|end| lower.ends_with(end));
    let mut found = Vec::new();
    if let Some(fields) = node.as_object_mut().filter(|_| !is_free_form) {
        fields.retain(|key, value| {
            let path = tree::join(path, key);
            let is_match = patterns
                .split_whitespace()
                .any(|it| matches(it, &path, value));
            if is_match {
                found.push((path, value.take()));
            } else {
                found.extend(extract(value, &path, patterns));
            }
            !is_match
        });
    }
    found
}

fn matches(pattern: &str, path: &str, value: &Value) -> bool {
    let (end, expected) = pattern.split_once('=').unzip();
    let parent = path.strip_suffix(end.unwrap_or(pattern));
    parent.is_some_and(|it| it.is_empty() || it.ends_with('.'))
        && expected.is_none_or(|it| it == tree::text(value))
}
