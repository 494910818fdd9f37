//! Sets, changes and removes every spec field that the CRD's schema lists.
//!
//! After each step, the objects must equal those of a Pipeline that was created with that spec. Each
//! field must also make a difference to them. The model has no pods, so what the operator sends to
//! running servers is tested elsewhere. `FIELD=duke.exporter` runs only the fields below that path.

use std::{
    collections::{BTreeMap, BTreeSet},
    env, fs,
    sync::Arc,
};

use anyhow::{Context as _, Result, bail, ensure};
use k8s_openapi::{ByteString, api::core::v1::Secret};
use regex::RegexSet;
use serde::Deserialize;
use serde_json::{Value, json};

use super::{
    Context, PIPELINE, SECRET,
    api::{Api, merge},
    caches, cluster, key, operator, pass,
};
use crate::{api::crd, kubernetes::store::named_secret::Reading};

const HINTS: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/src/controller/tests/fields.yaml"
);
const STATEFUL_SET: &str = "/apis/apps/v1/namespaces/tea/statefulsets/pipeline-oolong";
/// The values of string fields. A Secret of each name exists.
const WORDS: [&str; 2] = ["one", "two"];

/// What the schema does not say about a field. `fields.yaml` describes the keys.
#[derive(Clone, Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
struct Hint {
    values: Vec<Value>,
    with: Option<Value>,
    ignore: Vec<String>,
    steps: Option<usize>,
    is_invisible: bool,
}

/// The specs that a Pipeline goes through for one field, before it returns to the first.
struct Case {
    path: String,
    specs: Vec<Value>,
    is_leaf: bool,
    hint: Hint,
}

#[derive(Default)]
struct Generator {
    /// The hints that no field has used yet.
    hints: BTreeMap<String, Hint>,
    cases: Vec<Case>,
}

impl Generator {
    fn of_schema() -> Self {
        let mut generator = Self {
            hints: serde_saphyr::from_str(&fs::read_to_string(HINTS).unwrap()).unwrap(),
            ..Self::default()
        };
        let schema = json!(crd::definition().spec.versions[0].schema);
        let fields = &schema["openAPIV3Schema"]["properties"]["spec"]["properties"];
        for (name, schema) in fields.as_object().unwrap() {
            generator.visit(name, schema, &json!({}), &Hint::default());
        }
        generator
    }

    fn visit(&mut self, path: &str, schema: &Value, outer: &Value, inherited: &Hint) {
        let mut hint = self.hints.remove(path).unwrap_or_default();
        hint.ignore.extend_from_slice(&inherited.ignore);
        hint.is_invisible |= inherited.is_invisible;
        let mut base = outer.clone();
        if let Some(with) = &hint.with {
            merge(&mut base, with);
        }
        let children = children(path, schema);
        let is_leaf = children.is_empty() || !hint.values.is_empty();
        let specs = if is_leaf {
            let given = Some(hint.values.clone()).filter(|it| !it.is_empty());
            let values = given.unwrap_or_else(|| samples(schema)).into_iter();
            let changed = values.map(|value| with_field(&base, path, value));
            [base.clone()].into_iter().chain(changed).collect()
        } else {
            for (path, schema) in children {
                self.visit(&path, schema, &base, &hint);
            }
            if base == *outer {
                return;
            }
            vec![outer.clone(), base]
        };
        self.cases.push(Case {
            path: path.to_owned(),
            specs,
            is_leaf,
            hint,
        });
    }
}

/// A spec for each sample value of each field, with what else the field needs.
pub(in crate::controller) fn examples() -> Vec<Value> {
    let cases = Generator::of_schema().cases.into_iter();
    cases
        .flat_map(|case| case.specs.into_iter().skip(1))
        .collect()
}

/// The fields of an object, or of a list's first item.
fn children<'a>(path: &str, schema: &'a Value) -> Vec<(String, &'a Value)> {
    if let Some(item) = schema.get("items") {
        return children(&format!("{path}.0"), item);
    }
    let fields = schema["properties"].as_object().into_iter().flatten();
    fields
        .map(|(name, it)| (format!("{path}.{name}"), it))
        .collect()
}

fn samples(schema: &Value) -> Vec<Value> {
    if let Some(variants) = schema["enum"].as_array() {
        return variants
            .iter()
            .filter(|it| !it.is_null())
            .cloned()
            .collect();
    }
    let inner = |keyword: &str| samples(&schema[keyword]).into_iter();
    match schema["type"].as_str() {
        Some("boolean") => vec![json!(true), json!(false)],
        Some("integer") => vec![json!(4), json!(5)],
        Some("array") => inner("items").map(|it| json!([it])).collect(),
        Some("object") => inner("additionalProperties")
            .zip(WORDS)
            .map(|(it, key)| json!({ key: it }))
            .collect(),
        Some(_) | None => WORDS.map(Value::from).into(),
    }
}

fn with_field(spec: &Value, path: &str, value: Value) -> Value {
    let mut spec = spec.clone();
    let field = path.split('.').fold(&mut spec, |node, name| {
        if name != "0" {
            return &mut node[name];
        }
        if node.is_null() {
            *node = json!([{}]);
        }
        &mut node[0]
    });
    *field = value;
    spec
}

/// Reconciles with current caches until a pass writes nothing.
async fn converge(context: &mut Context, api: &Api) -> Result<()> {
    for _ in 0..10 {
        // Storage changes wait for the StatefulSet controller.
        if !api.list::<Value>("statefulsets").is_empty() {
            api.edit(STATEFUL_SET, |it| {
                it["status"] = json!({ "replicas": 0, "updateRevision": "r1" });
            });
        }
        context.caches = caches(api);
        for name in WORDS {
            let entry = |key: &str| (key.to_owned(), ByteString(format!("{name}-{key}").into()));
            let data = Some(WORDS.into_iter().chain(["password"]).map(entry).collect());
            let secret = Arc::new(Secret {
                data,
                ..Secret::default()
            });
            context
                .caches
                .named_secrets
                .put(&key(), name, Reading::Found(secret));
        }
        let before = api.writes();
        Box::pin(pass(&key(), context)).await?;
        if api.writes() == before {
            let status = &api.list::<Value>("pipeline")[0]["status"];
            ensure!(
                status["phase"] != "Invalid",
                "invalid: {}",
                status["conditions"]
            );
            return Ok(());
        }
    }
    bail!("the operator keeps writing: {:?}", api.requests().last())
}

/// The owned objects, as `PLURAL/NAME/PATH=VALUE` lines.
fn lines(api: &Api) -> BTreeSet<String> {
    let mut lines = BTreeSet::new();
    for (path, mut object) in api.objects() {
        if path != PIPELINE && !path.contains("/events/") {
            merge(
                &mut object["metadata"],
                &json!({ "resourceVersion": null, "uid": null }),
            );
            flatten(path.split_once("/tea/").unwrap().1, &object, &mut lines);
        }
    }
    lines
}

fn flatten(path: &str, value: &Value, lines: &mut BTreeSet<String>) {
    if let Some(fields) = value.as_object().filter(|it| !it.is_empty()) {
        for (name, inner) in fields {
            flatten(&format!("{path}/{name}"), inner, lines);
        }
    } else {
        lines.insert(format!("{path}={value}"));
    }
}

/// Newly created Pipelines, by spec. All have the same internal passwords.
#[derive(Default)]
struct Created {
    passwords: Option<Value>,
    by_spec: BTreeMap<String, (Api, BTreeSet<String>)>,
}

impl Created {
    async fn with(&mut self, spec: &Value) -> Result<&(Api, BTreeSet<String>)> {
        let text = spec.to_string();
        if !self.by_spec.contains_key(&text) {
            let api = cluster(spec);
            if let Some(secret) = &self.passwords {
                api.put(SECRET, secret.clone());
            }
            converge(&mut operator(&api), &api)
                .await
                .with_context(|| format!("creating {text}"))?;
            self.passwords
                .get_or_insert_with(|| api.objects()[SECRET].clone());
            self.by_spec
                .insert(text.clone(), (api.clone(), lines(&api)));
        }
        Ok(&self.by_spec[&text])
    }
}

async fn check(case: &Case, created: &mut Created) -> Result<()> {
    let ignored = RegexSet::new(&case.hint.ignore)?;
    let differences = |one: &BTreeSet<String>, other: &BTreeSet<String>| -> Vec<String> {
        let found = one
            .symmetric_difference(other)
            .filter(|it| !ignored.is_match(it));
        found.map(|it| it.chars().take(160).collect()).collect()
    };
    let (api, first) = created.with(&case.specs[0]).await?.clone();
    let api = api.fork();
    let mut context = operator(&api);
    let mut has_effect = false;
    for (step, spec) in case.specs[1..].iter().chain(&case.specs[..1]).enumerate() {
        let (_, expected) = created.with(spec).await?;
        // The operator's annotations hash the spec, so they would change even for an unused field.
        has_effect |= differences(&first, expected)
            .iter()
            .any(|it| !it.contains("/annotations/kubernetes.lol/"));
        if case.hint.steps.is_some_and(|steps| step >= steps) {
            continue;
        }
        api.edit(PIPELINE, |pipeline| {
            pipeline["spec"] = spec.clone();
            pipeline["metadata"]["generation"] = json!(step + 2);
        });
        converge(&mut context, &api)
            .await
            .with_context(|| format!("changing to {spec}"))?;
        let found = differences(&lines(&api), expected);
        ensure!(
            found.is_empty(),
            "after the change to {spec}, objects differ from new ones in\n  {}",
            found.join("\n  ")
        );
    }
    ensure!(
        has_effect || case.hint.is_invisible || !case.is_leaf,
        "changes no object"
    );
    Ok(())
}

#[tokio::test]
async fn a_changed_pipeline_has_the_objects_of_a_new_one() {
    let mut generator = Generator::of_schema();
    let stale = generator
        .hints
        .keys()
        .map(|path| format!("{path}: is not in the schema"));
    let mut failures: Vec<String> = stale.collect();
    let selected = env::var("FIELD").unwrap_or_default();
    generator
        .cases
        .retain(|case| case.path.starts_with(&selected));
    let mut created = Created::default();
    Box::pin(created.with(&json!({}))).await.unwrap();
    for case in &generator.cases {
        if let Err(error) = Box::pin(check(case, &mut created)).await {
            failures.push(format!("{}: {error:#}", case.path));
        }
    }
    println!("checked {} fields", generator.cases.len());
    assert!(
        failures.is_empty(),
        "{}\nA new field may need an entry in {HINTS}",
        failures.join("\n")
    );
}
