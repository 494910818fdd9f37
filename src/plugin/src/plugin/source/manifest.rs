//! Reads a Pipeline or `ShardedPipeline` from a file, for the `--file` option of `backups` and `restore`.
//!
//! The manifest is checked against the CRD's schema, and an unknown field or a wrong type is reported with its line. As in
//! `kubectl apply`, fields without a value are dropped. Unlike there, a bare `auth:`, `tls:` or `continuous:` enables its feature, and
//! `-n` overrides the manifest's namespace.

use std::{
    fmt, fs,
    io::{self, Read},
    path::Path,
};

use anyhow::{Context as _, bail, ensure};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::Resource;
use serde::{
    Deserialize, Deserializer,
    de::{MapAccess, SeqAccess, Visitor},
};
use serde_json::{Value, json};
use serde_saphyr::Spanned;

use super::import;
use crate::{
    api::{GROUP, Pipeline, VERSION, crd},
    kubernetes::decode::Decode,
    plugin::{cluster::group::Group, output::progress::note},
};

/// The text of a file, or of standard input for `-` or none.
pub(crate) fn read_text(file: Option<&Path>) -> anyhow::Result<String> {
    let input: Box<dyn Read> = match file.filter(|file| *file != Path::new("-")) {
        Some(file) => {
            Box::new(fs::File::open(file).with_context(|| format!("reading {}", file.display()))?)
        }
        None => Box::new(io::stdin()),
    };
    // One byte over the limit is enough to refuse the input.
    let mut bytes = Vec::new();
    let read = input.take(import::BYTES_MAX + 1).read_to_end(&mut bytes);
    read.context("reading the input")?;
    import::decode(&bytes)
}

/// The Pipeline `name` in a file, or its only one. `namespace` is the value of `-n`.
pub(crate) fn read(
    file: &Path,
    name: Option<&str>,
    namespace: Option<&str>,
) -> anyhow::Result<Group> {
    let text = read_text(Some(file))?;
    parse_either(&text, name, namespace).with_context(|| format!("reading {}", file.display()))
}

fn parse_either(text: &str, name: Option<&str>, namespace: Option<&str>) -> anyhow::Result<Group> {
    let documents = Value::Array(import::documents(text)?);
    let has = |kind: &str| !named(&documents, kind, name).is_empty();
    if !has("ShardedPipeline") {
        return Ok(Group::Pipeline(Box::new(parse(text, name, namespace)?)));
    }
    ensure!(
        !has("Pipeline"),
        "the file has several Pipelines; select one by name"
    );
    Ok(Group::Sharded(Box::new(parse_kind(text, name, namespace)?)))
}

fn named<'a>(
    documents: &'a Value,
    kind: &str,
    name: Option<&str>,
) -> Vec<(Vec<String>, &'a Value)> {
    let mut found = Vec::new();
    collect(documents, &[], &mut found);
    found.retain(|(_, it)| {
        it["kind"] == kind && name.is_none_or(|name| it["metadata"]["name"] == name)
    });
    found
}

pub(crate) fn parse(
    text: &str,
    name: Option<&str>,
    namespace: Option<&str>,
) -> anyhow::Result<Pipeline> {
    parse_kind(text, name, namespace)
}

fn parse_kind<K: Decode + Resource<DynamicType = ()>>(
    text: &str,
    name: Option<&str>,
    namespace: Option<&str>,
) -> anyhow::Result<K> {
    let documents = Value::Array(import::documents(text)?);
    let mut found = named(&documents, &K::kind(&()), name);
    if found.len() > 1
        && let Some(namespace) = namespace
    {
        found.retain(|(_, it)| {
            it["metadata"]["namespace"]
                .as_str()
                .is_none_or(|it| it == namespace)
        });
    }
    ensure!(
        found.len() <= 1,
        "the file has several Pipelines; select one by name, or with -n"
    );
    let (place, object) = found
        .pop()
        .context("the file has no such Pipeline; check its kind and metadata.name")?;
    let version = format!("{GROUP}/{VERSION}");
    ensure!(
        object["apiVersion"].as_str().is_none_or(|it| it == version),
        "the Pipeline's apiVersion must be {version}"
    );
    let mut mistakes = mistakes(object);
    for (_, path) in mistakes.extract_if(.., |it| may_be_section(object, it)) {
        let path = path.join(".");
        note(&format!(
            "This plugin does not know {}; the API server will refuse it unless the CRD has it.",
            path.escape_debug()
        ));
    }
    if !mistakes.is_empty() {
        let lines = Outline::Items(import::documents(text).unwrap_or_default());
        let describe = |(what, path): &Mistake| {
            let line = lines.line_of(&[&place[..], path].concat());
            let line = line
                .map(|line| format!(" at line {line}"))
                .unwrap_or_default();
            format!("{what} {}{line}", path.join(".").escape_debug())
        };
        bail!(mistakes.iter().map(describe).collect::<Vec<_>>().join("; "));
    }
    let mut object = without_empty_values(object);
    // The API server gives a manifest with only a name the empty spec.
    if object["spec"].is_null() {
        object["spec"] = json!({});
    }
    let mut notes = bare_sections(&object);
    notes.extend(
        namespace
            .into_iter()
            .flat_map(|it| relocate(&mut object, it)),
    );
    let pipeline = K::decode_value(&object).context("the Pipeline is invalid")?;
    ensure!(
        pipeline.meta().name.is_some(),
        "the Pipeline has no metadata.name"
    );
    for line in &notes {
        note(line);
    }
    Ok(pipeline)
}

/// A field of a Pipeline's spec, or of the template of a `ShardedPipeline`.
fn setting<'a>(object: &'a Value, path: &str) -> Option<&'a Value> {
    let spec = &object["spec"];
    path.split('.')
        .try_fold(spec.get("template").unwrap_or(spec), |outer, name| {
            outer.get(name)
        })
}

fn bare_sections(object: &Value) -> Vec<String> {
    let paths = ["auth", "tls", "backup.continuous"].into_iter();
    let bare = paths.filter(|path| setting(object, path).is_some_and(Value::is_null));
    bare.map(|path| {
        format!("{path} has no value. It counts as enabled here, but kubectl apply drops it; remove it if the original ran without.")
    }).collect()
}

/// Applies `-n` to a manifest that names another namespace, and returns the notes for the user.
fn relocate(object: &mut Value, given: &str) -> Vec<String> {
    let written = object["metadata"]["namespace"].as_str();
    let Some(written) = written.filter(|it| !it.is_empty() && *it != given) else {
        return Vec::new();
    };
    let mut notes = vec![format!(
        "-n {given} overrides the manifest's namespace {}, and omits its labels and annotations. Its Secrets and PVCs must exist there.",
        written.escape_debug()
    )];
    // A GitOps tool would prune a copy that has the labels of a live Pipeline.
    object["metadata"] = json!({ "name": object["metadata"]["name"], "namespace": given });
    for path in ["networking.external", "services.additional"] {
        if setting(object, path).is_some() {
            notes.push(format!("Warning: a copy of that name keeps {path}, and may get the original's clients. --into omits it."));
        }
    }
    notes
}

/// Drops fields without a value, as `kubectl apply` does. A bare `auth:`, `continuous:` or `tls:` turns a feature on,
/// and a `podTemplate` is a patch, so those stay as written.
fn without_empty_values(value: &Value) -> Value {
    if let Some(fields) = value.as_object() {
        let kept = fields.iter().filter_map(|(name, it)| match name.as_str() {
            "auth" | "continuous" | "tls" if it.is_null() => Some((name.clone(), Value::Null)),
            "podTemplate" if !it.is_null() => Some((name.clone(), it.clone())),
            _ => (!it.is_null()).then(|| (name.clone(), without_empty_values(it))),
        });
        kept.collect()
    } else if let Some(items) = value.as_array() {
        items.iter().map(without_empty_values).collect()
    } else {
        value.clone()
    }
}

fn extended(path: &[String], step: &dyn fmt::Display) -> Vec<String> {
    [path, &[step.to_string()]].concat()
}

/// Finds the Pipelines among objects and in their lists, each with its path.
fn collect<'a>(objects: &'a Value, path: &[String], found: &mut Vec<(Vec<String>, &'a Value)>) {
    for (index, object) in objects.as_array().into_iter().flatten().enumerate() {
        let path = extended(path, &index);
        // Tekton has a kind of the same name.
        let is_ours = object["apiVersion"]
            .as_str()
            .is_none_or(|it| it.starts_with(GROUP));
        match object["kind"].as_str() {
            Some("Pipeline" | "ShardedPipeline") if is_ours => found.push((path, object)),
            Some(kind) if kind.ends_with("List") => {
                collect(&object["items"], &extended(&path, &"items"), found);
            }
            _ => {}
        }
    }
}

/// What is wrong with a field, and its path.
type Mistake = (&'static str, Vec<String>);

const UNKNOWN: &str = "unknown field";

/// Whether a newer CRD could have the field as a section: a mapping or list at the top of a spec.
fn may_be_section(object: &Value, (what, path): &Mistake) -> bool {
    let value = path.iter().fold(object, |outer, name| &outer[name]);
    let is_at_top = path
        .split_last()
        .is_some_and(|(_, outer)| outer == ["spec"] || outer == ["spec", "template"]);
    *what == UNKNOWN && is_at_top && (value.is_object() || value.is_array())
}

/// The fields that the API server would refuse.
fn mistakes(object: &Value) -> Vec<Mistake> {
    let definition = if object["kind"] == "Pipeline" {
        crd::definition()
    } else {
        crd::sharded_definition()
    };
    let mut definition = json!(definition.spec.versions.first());
    let spec = definition["schema"]["openAPIV3Schema"]["properties"]["spec"].take();
    // The CRD has no schema for metadata, but its type drops what it does not know.
    let metadata = ObjectMeta::decode_value(&object["metadata"]).ok();
    let metadata = metadata.map(|known| {
        let written = object["metadata"].as_object().into_iter().flatten();
        let known = json!(known);
        let kept = written.filter(|(name, value)| value.is_null() || known.get(name).is_some());
        kept.map(|(name, _)| (name.clone(), Value::Null))
            .collect::<Value>()
    });
    let schema = json!({ "properties": {
        "apiVersion": {}, "kind": {}, "metadata": { "properties": metadata }, "spec": spec, "status": {},
    } });
    let mut found = Vec::new();
    compare(object, &schema, &[], &mut found);
    found
}

fn compare(value: &Value, schema: &Value, path: &[String], found: &mut Vec<Mistake>) {
    let expected = match schema["type"].as_str() {
        _ if value.is_null() => None,
        Some("integer") if !value.is_number() => Some("expected a number for"),
        Some("boolean") if !value.is_boolean() => Some("expected true or false for"),
        Some("array") if !value.is_array() => Some("expected a list for"),
        Some("object") if !value.is_object() => Some("expected a mapping for"),
        _ => None,
    };
    found.extend(expected.map(|what| (what, path.to_vec())));
    for (index, item) in value.as_array().into_iter().flatten().enumerate() {
        compare(item, &schema["items"], &extended(path, &index), found);
    }
    let is_closed =
        schema["properties"].is_object() && schema["x-kubernetes-preserve-unknown-fields"] != true;
    for (name, field) in value.as_object().into_iter().flatten() {
        let known = schema["properties"].get(name);
        match known.or_else(|| schema.get("additionalProperties")) {
            Some(schema) => compare(field, schema, &extended(path, name), found),
            None if is_closed => found.push((UNKNOWN, extended(path, name))),
            None => {}
        }
    }
}

/// The keys of a document, with their lines.
enum Outline {
    Fields(Vec<(Spanned<String>, Self)>),
    Items(Vec<Self>),
    Scalar,
}

impl Outline {
    fn line_of(&self, path: &[String]) -> Option<u64> {
        let (step, rest) = path.split_first()?;
        match self {
            Self::Fields(fields) => {
                let (key, value) = fields.iter().rfind(|(key, _)| key.value == *step)?;
                value.line_of(rest).or_else(|| Some(key.referenced.line()))
            }
            Self::Items(items) => items.get(step.parse::<usize>().ok()?)?.line_of(rest),
            Self::Scalar => None,
        }
    }
}

impl<'de> Deserialize<'de> for Outline {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(OutlineVisitor)
    }
}

struct OutlineVisitor;

macro_rules! scalars {
    ($($method:ident($($kind:ty)?)),*) => {$(
        fn $method<E>(self $(, _: $kind)?) -> Result<Outline, E> {
            Ok(Outline::Scalar)
        }
    )*};
}

impl<'de> Visitor<'de> for OutlineVisitor {
    type Value = Outline;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a YAML value")
    }

    scalars!(
        visit_unit(),
        visit_none(),
        visit_bool(bool),
        visit_i64(i64),
        visit_u64(u64),
        visit_f64(f64),
        visit_str(&str)
    );

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Outline, A::Error> {
        let all = std::iter::from_fn(|| items.next_element().transpose());
        all.collect::<Result<_, _>>().map(Outline::Items)
    }

    fn visit_map<A: MapAccess<'de>>(self, mut fields: A) -> Result<Outline, A::Error> {
        let all = std::iter::from_fn(|| fields.next_entry().transpose());
        all.collect::<Result<_, _>>().map(Outline::Fields)
    }
}

#[cfg(test)]
mod tests {
    use kube::ResourceExt as _;

    use super::*;

    const LIST: &str = "\
kind: Secret
stringData: { password: hunter2 }
---
kind: List
items:
- { apiVersion: tekton.dev/v1, kind: Pipeline, metadata: { name: build } }
- apiVersion: kubernetes.lol/v1
  kind: Pipeline
  metadata: { name: shop, namespace: basket, labels: { team: a }, creationTimestamp: null }
  spec:
    pipeline:
      config: { maxmemory: 1gb }
      tolerations: [{ key: a }]
      podTemplate: { spec: { priorityClassName: high } }
";

    #[test]
    fn a_pipeline_is_found_in_a_list_among_other_objects() {
        for namespace in [None, Some("basket")] {
            let pipeline = parse(LIST, None, namespace).unwrap();
            assert_eq!(pipeline.namespace().as_deref(), Some("basket"));
            assert_eq!(pipeline.labels()["team"], "a");
        }
    }

    #[test]
    fn the_namespace_option_overrides_the_manifest() {
        let sharded = "kind: ShardedPipeline\nmetadata: { name: cart, namespace: basket }\nspec: { shards: 2 }";
        for text in [LIST, sharded] {
            let manifest = parse_either(text, None, Some("staging")).unwrap();
            assert_eq!(manifest.metadata().namespace.as_deref(), Some("staging"));
        }
    }

    #[test]
    fn a_copy_in_another_namespace_has_no_labels_and_gets_warnings() {
        assert!(
            parse(LIST, None, Some("staging"))
                .unwrap()
                .labels()
                .is_empty()
        );
        let spec = json!({ "auth": null, "tls": {}, "networking": { "external": {} } });
        for spec in [json!({ "template": spec }), spec] {
            let mut object = json!({ "metadata": { "namespace": "basket" }, "spec": spec });
            assert!(relocate(&mut object, "staging")[1].contains("networking.external"));
            assert!(matches!(&bare_sections(&object)[..], [only] if only.starts_with("auth ")));
        }
    }

    #[test]
    fn a_manifest_needs_no_spec() {
        for rest in ["", "spec:"] {
            let text = format!("kind: Pipeline\nmetadata: {{ name: shop }}\n{rest}");
            assert_eq!(
                parse(&text, None, None).unwrap().spec.as_written(),
                json!({})
            );
        }
    }

    #[test]
    fn a_field_without_a_value_is_accepted() {
        let text = "kind: Pipeline\nmetadata: { name: shop, annotations: { description: } }\n\
            spec: { auth: , duke: , inheritedMetadata: { labels: { team: } } }";
        let pipeline = parse(text, None, None).unwrap();
        assert!(pipeline.annotations().is_empty() && pipeline.spec.auth.is_some());
    }

    #[test]
    fn a_sharded_manifest_is_checked_against_its_own_schema() {
        let sharded = "kind: ShardedPipeline\nmetadata: { name: cart }\nspec: { shards: 2, template: { paused: true } }\n";
        let both = format!("{LIST}---\n{sharded}");
        assert!(
            matches!(parse_either(&both, Some("cart"), None), Ok(Group::Sharded(it)) if it.spec.shards == 2)
        );
        assert!(matches!(
            parse_either(&both, Some("shop"), None),
            Ok(Group::Pipeline(_))
        ));
        for (text, expected) in [
            (both, "several"),
            (
                sharded.replace("paused", "pause"),
                "spec.template.pause at line 3",
            ),
        ] {
            let error = parse_either(&text, None, None).err().unwrap().to_string();
            assert!(error.contains(expected), "{error}");
        }
    }

    #[test]
    fn mistakes_are_refused_with_their_place_and_without_the_text() {
        for (right, wrong, expected) in [
            (
                "config:",
                "Config:",
                "unknown field spec.pipeline.Config at line 12",
            ),
            (
                "key: a",
                "kee: a",
                "spec.pipeline.tolerations.0.kee at line 13",
            ),
            (
                "[{ key: a }]",
                "all",
                "expected a list for spec.pipeline.tolerations at line 13",
            ),
            ("labels:", "label:", "metadata.label at line 9"),
            ("  spec:\n", "  specs:\n", "specs at line 10"),
            ("      config", "\tconfig", "line 12 is indented with a tab"),
            ("lol/v1", "lol/v2", "apiVersion must be"),
            ("name: shop, ", "", "no metadata.name"),
            ("tekton.dev", "kubernetes.lol", "several Pipelines"),
        ] {
            let error = parse(&LIST.replace(right, wrong), None, Some("basket")).unwrap_err();
            let error = format!("{error:#}");
            assert!(
                error.contains(expected) && !error.contains("hunter2"),
                "{error}"
            );
        }
    }

    #[test]
    fn only_an_unknown_section_is_left_to_the_api_server() {
        for (spec, is_accepted) in [
            ("later: []", true),
            ("template: { later: {} }", true),
            ("template: { duke: { later: {} } }", false),
            ("template: { duke: [] }", false),
        ] {
            let text =
                format!("kind: ShardedPipeline\nmetadata: {{ name: cart }}\nspec: {{ {spec} }}\n");
            assert_eq!(
                parse_either(&text, None, None).is_ok(),
                is_accepted,
                "{spec}"
            );
        }
    }
}
