//! Generates `docs/api.md` from the CRD: one table per top-level field, and one per type that several fields share.
//!
//! Units, and defaults that the schema does not store, come from the descriptions ("in seconds",
//! a closing "Defaults to X."), so the page and `kubectl explain` cannot disagree.

use std::collections::BTreeMap;

use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::{
    CustomResourceDefinition, JSONSchemaProps, JSONSchemaPropsOrArray,
};
use pipeline_operator::api::{
    directive::{REFUSED, REFUSED_PREFIXES},
    names::{NAME_MAX, RESERVED_ENDINGS},
};

const BEGINNING: &str = "\
# API reference

<!-- Made by `UPDATE=1 cargo test --test generated`; do not edit. -->

The CRD `pipeline.kubernetes.lol` defines the kind `Pipeline` in `kubernetes.lol/v1`. Fields are optional
unless marked as required, so `spec: {}` is a complete Pipeline. `kubectl explain pipeline` also describes
the fields that only the operator uses, and `example/` has a manifest for each feature.
";

const SHARDED_BEGINNING: &str = "\
# ShardedPipeline API reference

<!-- Made by `UPDATE=1 cargo test --test generated`; do not edit. -->

The CRD `shardedpipeline.kubernetes.lol` defines the kind `ShardedPipeline` in `kubernetes.lol/v1`.
`spec.template` has the fields of [a Pipeline's spec](api.md#spec).
[Features on shards](sharding.md#features-on-shards) lists those that it refuses.
";

const DIRECTIVES: &str = "
## Directives that customConfig refuses

| Directive | Reason or alternative |
|---|---|
";

/// Kubernetes types, by field name. The page does not repeat their fields.
const KUBERNETES: &[(&str, &str)] = &[
    ("affinity", "Affinity"),
    ("conditions", "Condition"),
    ("emptyDir", "EmptyDirVolumeSource"),
    ("env", "EnvVar"),
    ("imagePullSecrets", "LocalObjectReference"),
    ("installerResources", "ResourceRequirements"),
    ("namespaceSelector", "LabelSelector"),
    ("nodeAffinity", "NodeAffinity"),
    ("podSelector", "LabelSelector"),
    ("resources", "ResourceRequirements"),
    ("spec", "PersistentVolumeClaimSpec"),
    ("tolerations", "Toleration"),
];

const UNITS: [&str; 4] = ["bytes", "milliseconds", "percent", "seconds"];

/// Objects that only the operator uses, or that are deprecated. The page does not list their fields.
const UNLISTED: [&str; 4] = [
    "spec.shard",
    "status.lastFailover",
    "status.restore.backupStore",
    "status.shard",
];

/// An object type, named by the path of the first field that has it.
struct Type<'a> {
    path: String,
    schema: &'a JSONSchemaProps,
    is_shared: bool,
    /// The page that describes it, or empty for the current one.
    page: &'static str,
}

impl Type<'_> {
    /// Otherwise its fields are rows in the table of its parent.
    fn has_table(&self) -> bool {
        self.is_shared || self.path.matches('.').count() < 2
    }
}

/// Adds the types of the spec and the status to `known`.
fn types<'a>(definition: &'a CustomResourceDefinition, mut known: Vec<Type<'a>>) -> Vec<Type<'a>> {
    let schema = definition.spec.versions[0].schema.as_ref();
    let roots = schema.and_then(|schema| schema.open_api_v3_schema.as_ref()?.properties.as_ref());
    let roots = roots.expect("there is a schema");
    for root in ["spec", "status"] {
        collect(root, &roots[root], &mut known);
    }
    known
}

fn tables(types: &[Type<'_>]) -> String {
    let own = types.iter().filter(|it| it.page.is_empty());
    let own = own.filter(|it| it.has_table());
    own.map(|one| table(one, types)).collect()
}

/// The page of the `ShardedPipeline`, which repeats neither the template's fields nor a table of the Pipeline's page.
pub(crate) fn sharded_page(
    definition: &CustomResourceDefinition,
    pipeline: &CustomResourceDefinition,
) -> String {
    let mut definition = serde_json::json!(definition);
    let template = "/spec/versions/0/schema/openAPIV3Schema/properties/spec/properties/template";
    let template = definition
        .pointer_mut(template)
        .expect("there is a template");
    template["properties"].take();
    let definition = serde_json::from_value(definition).expect("it is still a CRD");
    let mut known = types(pipeline, Vec::new());
    known.retain(Type::has_table);
    for one in &mut known {
        one.page = "api.md";
    }
    SHARDED_BEGINNING.to_owned() + &tables(&types(&definition, known))
}

/// The whole page.
pub(crate) fn page(definition: &CustomResourceDefinition) -> String {
    let tables = tables(&types(definition, Vec::new()));
    format!(
        "{BEGINNING}\n`metadata.name`, written `<NAME>` below, has at most {NAME_MAX} lower-case \
         letters, digits and hyphens.\nThese endings are reserved: `{}`.\n{tables}{}",
        RESERVED_ENDINGS.join("`, `"),
        directives()
    )
}

/// Adds the type of `schema` and the types of its fields, each once.
fn collect<'a>(path: &str, schema: &'a JSONSchemaProps, types: &mut Vec<Type<'a>>) {
    if schema.properties.is_none() || UNLISTED.contains(&path) {
        return;
    }
    if let Some(index) = find(schema, types) {
        types[index].is_shared = true;
        return;
    }
    types.push(Type {
        path: path.to_owned(),
        schema,
        is_shared: false,
        page: "",
    });
    let mut fields: Vec<_> = schema.properties.iter().flatten().collect();
    fields.retain(|(name, _)| kubernetes_type(name).is_none());
    fields.sort_by_key(|(name, _)| (*name != "pipeline", *name != "duke"));
    for (name, field) in fields {
        collect(
            &format!("{path}.{name}"),
            items(field).unwrap_or(field),
            types,
        );
    }
}

fn find(schema: &JSONSchemaProps, types: &[Type<'_>]) -> Option<usize> {
    types
        .iter()
        .position(|one| one.schema.properties == schema.properties)
}

fn kubernetes_type(field: &str) -> Option<&'static str> {
    let found = KUBERNETES.iter().find(|(name, _)| *name == field);
    found.map(|(_, kind)| *kind)
}

fn items(schema: &JSONSchemaProps) -> Option<&JSONSchemaProps> {
    match schema.items.as_ref()? {
        JSONSchemaPropsOrArray::Schema(items) => Some(items),
        JSONSchemaPropsOrArray::Schemas(_) => None,
    }
}

fn table(Type { path, schema, .. }: &Type<'_>, types: &[Type<'_>]) -> String {
    let rows = rows(path, "", schema, types);
    let has_defaults = !path.starts_with("status") && rows.iter().any(|row| !row[2].is_empty());
    let head = [["Field", "Type", "Default", "Description"], ["---"; 4]];
    let head = head.map(|row| row.map(str::to_owned));
    let lines = head.into_iter().chain(rows).map(|row| {
        let mut cells = row.map(|cell| cell.replace('|', r"\|")).to_vec();
        if !has_defaults {
            cells.remove(2);
        }
        format!("| {} |\n", cells.join(" | "))
    });
    format!("\n## {path}\n\n{}", lines.collect::<String>())
}

/// The name, type, default and description of each field, also of nested ones that have no table.
fn rows(
    path: &str,
    prefix: &str,
    schema: &JSONSchemaProps,
    types: &[Type<'_>],
) -> Vec<[String; 4]> {
    let mut all = Vec::new();
    let required = schema.required.as_deref().unwrap_or_default();
    for (name, field) in schema.properties.iter().flatten() {
        let text = field
            .description
            .as_deref()
            .unwrap_or_default()
            .replace('\n', " ");
        assert!(
            !text.is_empty(),
            "{path}.{prefix}{name} needs a description"
        );
        let (text, described) = text.split_once(" Defaults to ").unwrap_or((&text, ""));
        let default = match &field.default {
            _ if required.contains(name) => "required".to_owned(),
            Some(stored) if !stored.0.is_object() => format!("`{}`", stored.0).replace('"', ""),
            _ => described.trim_end_matches('.').to_owned(),
        };
        let kind = kind(name, field, types);
        let kind = match UNITS
            .iter()
            .find(|unit| text.contains(&format!(" in {unit}")))
        {
            Some(unit) => format!("{kind} ({unit})"),
            None => kind,
        };
        all.push([format!("`{prefix}{name}`"), kind, default, text.to_owned()]);
        let (nested, index) = items(field).map_or((field, ""), |item| (item, "[]"));
        if find(nested, types).is_some_and(|found| !types[found].has_table()) {
            let prefix = format!("{prefix}{name}{index}.");
            all.extend(rows(path, &prefix, nested, types));
        }
    }
    all
}

/// The type of the field `name`, with its size limits.
fn kind(name: &str, schema: &JSONSchemaProps, types: &[Type<'_>]) -> String {
    if let Some(items) = items(schema) {
        let most = schema.max_items.map(|most| format!(" (≤{most})"));
        return format!(
            "list{} of {}",
            most.unwrap_or_default(),
            kind(name, items, types)
        );
    }
    if name == "spec" && schema.x_kubernetes_preserve_unknown_fields == Some(true) {
        return "Kubernetes PodSpec".to_owned();
    }
    if let Some(kind) = kubernetes_type(name) {
        return format!("Kubernetes {kind}");
    }
    let found = find(schema, types).map(|index| &types[index]);
    if let Some(Type { path, page, .. }) = found.filter(|it| it.has_table()) {
        return format!("[object]({page}#{})", path.replace('.', "").to_lowercase());
    }
    if let Some(values) = &schema.enum_ {
        let values: Vec<&str> = values.iter().filter_map(|value| value.0.as_str()).collect();
        return format!("`{}`", values.join("`, `"));
    }
    if let Some(most) = schema.max_length {
        return format!("string (≤{most})");
    }
    let kind = match (schema.format.as_deref(), schema.type_.as_deref()) {
        (Some("date-time"), _) => "time",
        (_, Some("object")) if schema.additional_properties.is_some() => "map",
        (_, Some(kind)) => kind,
        (_, None) => "integer or string",
    };
    kind.to_owned()
}

/// The directives that `spec.pipeline.customConfig` refuses, by what to do instead.
fn directives() -> String {
    let mut by_remedy = BTreeMap::<&str, Vec<String>>::new();
    for (name, remedy) in REFUSED {
        let names = by_remedy.entry(remedy).or_default();
        names.push(format!("`{name}`"));
    }
    for (prefix, remedy) in REFUSED_PREFIXES {
        let names = by_remedy.entry(remedy).or_default();
        names.push(format!("`{prefix}…`"));
    }
    let rows = by_remedy.into_iter();
    let rows = rows.map(|(remedy, names)| format!("| {} | {remedy} |\n", names.join(" ")));
    DIRECTIVES.to_owned() + &rows.collect::<String>()
}
