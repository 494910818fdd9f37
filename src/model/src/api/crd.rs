//! Generates the CRDs from the Rust types, adds what the derive cannot express, and renders them as YAML.

use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::{
    CustomResourceDefinition, JSON, JSONSchemaProps, JSONSchemaPropsOrArray,
};
use kube::CustomResourceExt;

use super::{Pipeline, PipelineClass, ShardedPipeline, class, sharded};

/// Fields with built-in Kubernetes types.
///
/// Their nested fields keep their schemas but lose their descriptions, which `kubectl explain pod` shows anyway. With them,
/// the CRD would not fit into the annotation that `kubectl apply` writes.
const FOREIGN: &[&str] = &[
    "affinity",
    "conditions",
    "emptyDir",
    "env",
    "imagePullSecrets",
    "installerResources",
    "namespaceSelector",
    "nodeAffinity",
    "persistentVolumeClaim.spec",
    "podSelector",
    "resources",
    "tolerations",
];

/// The custom resource definition of a Pipeline.
#[must_use]
pub fn definition() -> CustomResourceDefinition {
    completed(Pipeline::crd(), &["spec"])
}

/// The custom resource definition of a `ShardedPipeline`.
#[must_use]
pub fn sharded_definition() -> CustomResourceDefinition {
    let mut definition = completed(ShardedPipeline::crd(), &["spec", "template"]);
    let rules = serde_json::from_value(serde_json::json!(sharded::rule::all()));
    let versions = definition.spec.versions.iter_mut();
    let mut schemas = versions.filter_map(|it| it.schema.as_mut()?.open_api_v3_schema.as_mut());
    if let Some(schema) = schemas.next() {
        schema.x_kubernetes_validations = rules.ok();
    }
    definition
}

/// The custom resource definition of a `PipelineClass`. Its defaults have the schema of a Pipeline's spec, so that the API server
/// refuses a misspelt field.
#[must_use]
pub fn class_definition() -> CustomResourceDefinition {
    let (mut definition, mut pipeline) = (PipelineClass::crd(), definition());
    let spec = field(&mut pipeline, &["spec"]).map(std::mem::take);
    if let Some((defaults, mut spec)) = field(&mut definition, &["spec", "defaults"]).zip(spec) {
        let fields = spec.properties.get_or_insert_default();
        fields.retain(|name, _| !class::OF_ONE_GROUP.contains(&name.as_str()));
        // Admission must see how a group is exposed, to check its password, TLS and source ranges.
        let networking = fields.get_mut("networking");
        networking.and_then(|it| it.properties.as_mut()?.remove("external"));
        make_partial(&mut spec);
        silence_below(&mut spec);
        spec.description = defaults.description.take();
        *defaults = spec;
    }
    if let Some(schema) = field(&mut definition, &[]) {
        allow_no_spec(schema);
    }
    definition
}

/// The schema of the field at `path`.
fn field<'a>(
    definition: &'a mut CustomResourceDefinition,
    path: &[&str],
) -> Option<&'a mut JSONSchemaProps> {
    let schema = definition.spec.versions.first_mut()?.schema.as_mut()?;
    let root = schema.open_api_v3_schema.as_mut()?;
    let mut path = path.iter();
    path.try_fold(root, |at, name| at.properties.as_mut()?.get_mut(*name))
}

/// Drops the rules between fields, because a group's spec may supply the others. Lists are taken whole, so their items keep theirs.
fn make_partial(schema: &mut JSONSchemaProps) {
    schema.default = None;
    if let Some(fields) = &mut schema.properties {
        schema.x_kubernetes_validations = None;
        fields.values_mut().for_each(make_partial);
    }
}

/// Moves the defaults below a spec into the descriptions. The API server would store them, and so override the group's class.
///
/// A class contributes nothing to lists or to the objects that are named here, so those keep their defaults.
fn describe_defaults(schema: &mut JSONSchemaProps) {
    for (name, inner) in schema.properties.iter_mut().flatten() {
        if ["issuerRef", "secret", "shard"].contains(&name.as_str()) {
            continue;
        }
        describe_defaults(inner);
        match inner.default.take() {
            Some(JSON(value)) if value.is_object() => {
                inner.default = Some(JSON(serde_json::json!({})));
            }
            Some(JSON(value)) if !value.is_array() => {
                let text = inner.description.get_or_insert_default();
                if !text.contains("Defaults to") {
                    *text = format!("{text} Defaults to `{value}`.");
                }
            }
            other => inner.default = other,
        }
    }
}

/// Adds what the derive cannot express. `spec` is the path of a Pipeline's spec.
fn completed(mut definition: CustomResourceDefinition, spec: &[&str]) -> CustomResourceDefinition {
    if let Some(spec) = field(&mut definition, spec) {
        describe_defaults(spec);
        spec.default = Some(JSON(serde_json::json!({})));
    }
    // This label declares to Service Binding implementations that `status.binding` names a Secret.
    let provisioned = "servicebinding.io/provisioned-service".to_owned();
    definition.metadata.labels = Some([(provisioned, "true".to_owned())].into());
    for version in &mut definition.spec.versions {
        if let Some(schema) = version
            .schema
            .as_mut()
            .and_then(|schema| schema.open_api_v3_schema.as_mut())
        {
            trim(schema, "");
            allow_no_spec(schema);
            declare_name(schema);
            default_status(schema);
        }
    }
    definition
}

/// Defaults a missing spec to `{}`.
///
/// Manifests with `spec: {}` need this too. When the last field is removed from a spec, server-side apply leaves `null`,
/// which the API server rejects unless there is a default.
fn allow_no_spec(schema: &mut JSONSchemaProps) {
    let spec = schema
        .properties
        .as_mut()
        .and_then(|all| all.get_mut("spec"));
    if let Some(spec) = spec {
        spec.default = Some(JSON(serde_json::json!({})));
    }
}

/// Gives a new Pipeline a status with an outdated `observedGeneration`. Flux and `kstatus` consider an object without a
/// status healthy.
fn default_status(schema: &mut JSONSchemaProps) {
    let properties = schema.properties.as_mut();
    if let Some(status) = properties.and_then(|all| all.get_mut("status")) {
        status.default = Some(JSON(serde_json::json!({ "observedGeneration": -1 })));
    }
}

/// Declares `metadata.name` in the schema, so that validation rules can use it as their field path.
fn declare_name(schema: &mut JSONSchemaProps) {
    let of_type = |kind: &str| JSONSchemaProps {
        type_: Some(kind.to_owned()),
        ..JSONSchemaProps::default()
    };
    let mut metadata = of_type("object");
    let name = ("name".to_owned(), of_type("string"));
    metadata.properties = Some([name].into());
    let properties = schema.properties.get_or_insert_default();
    properties.insert("metadata".to_owned(), metadata);
}

/// The CRD of a Pipeline as YAML.
///
/// # Panics
/// Never in practice, because the CRD is plain data that always serialises.
#[must_use]
pub fn crd_yaml() -> String {
    yaml(&definition())
}

/// The CRD of a `ShardedPipeline` as YAML.
#[must_use]
pub fn sharded_crd_yaml() -> String {
    yaml(&sharded_definition())
}

/// The CRD of a `PipelineClass` as YAML.
#[must_use]
pub fn class_crd_yaml() -> String {
    yaml(&class_definition())
}

/// All CRDs as YAML, the output of `pipeline-operator crd`.
#[must_use]
pub fn crds_yaml() -> String {
    [crd_yaml(), sharded_crd_yaml(), class_crd_yaml()].join("---\n")
}

fn yaml(definition: &CustomResourceDefinition) -> String {
    match super::yaml::to_string(definition) {
        Ok(text) => text,
        Err(error) => unreachable!("the definition is plain data: {error}"),
    }
}

/// Removes the descriptions inside the [`FOREIGN`] fields below `schema`, which belongs to the field `name`.
fn trim(schema: &mut JSONSchemaProps, name: &str) {
    for (field, inner) in schema.properties.iter_mut().flatten() {
        let path = format!("{name}.{field}");
        if FOREIGN
            .iter()
            .any(|foreign| *foreign == field || *foreign == path)
        {
            silence_below(inner);
        } else {
            trim(inner, field);
        }
    }
}

/// Removes every description below `schema`, but keeps that of `schema` itself.
fn silence_below(schema: &mut JSONSchemaProps) {
    let fields = schema
        .properties
        .iter_mut()
        .flatten()
        .map(|(_, inner)| inner);
    let items = schema.items.iter_mut().flat_map(|items| match items {
        JSONSchemaPropsOrArray::Schema(inner) => vec![inner.as_mut()],
        JSONSchemaPropsOrArray::Schemas(inner) => inner.iter_mut().collect(),
    });
    for inner in fields.chain(items) {
        inner.description = None;
        silence_below(inner);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_definition_fits_into_kubectls_annotation() {
        for definition in [definition(), sharded_definition(), class_definition()] {
            let size = serde_json::to_vec(&definition).unwrap().len();
            // Annotations may total 256 KiB.
            assert!(size < 180_000, "{size} bytes");
        }
    }

    #[test]
    fn the_rules_of_a_sharded_pipeline_refer_to_its_template() {
        let definition = sharded_definition();
        let schema = definition.spec.versions[0].schema.as_ref().unwrap();
        let schema = schema.open_api_v3_schema.as_ref().unwrap();
        let rules = schema.x_kubernetes_validations.as_ref().unwrap();
        assert_eq!(rules.len(), sharded::rule::all().len());
        for rule in rules {
            let outside = rule.rule.replace("elf.spec.template", "");
            assert!(!outside.contains("elf.spec"), "{}", rule.rule);
            let mut path = rule.field_path.as_deref().unwrap().split('.').skip(1);
            let field = path.try_fold(schema, |at, name| at.properties.as_ref()?.get(name));
            assert!(field.is_some(), "{:?}", rule.field_path);
        }
    }

    #[test]
    fn the_definition_has_the_promised_names() {
        let definition = definition();
        assert_eq!(
            definition.metadata.name.as_deref(),
            Some("pipeline.kubernetes.lol")
        );
        let names = &definition.spec.names;
        assert_eq!(
            (names.plural.as_str(), names.kind.as_str()),
            ("pipeline", "Pipeline")
        );
        assert_eq!(
            names.short_names.as_deref(),
            Some(&["pl".into()][..]),
            "no word of another product's: `kubectl delete pipelines --all` may mean that one"
        );
        assert_eq!(
            names.categories, None,
            "`kubectl delete all --all` deletes no databases"
        );
        let columns = definition.spec.versions[0]
            .additional_printer_columns
            .iter()
            .flatten();
        let columns: Vec<&str> = columns.map(|column| column.name.as_str()).collect();
        assert_eq!(
            columns,
            [
                "Master",
                "Replicas",
                "Dukes",
                "Status",
                "Age",
                "Epoch",
                "Last Failover",
                "Version",
                "Last Backup",
                "Reason"
            ]
        );
    }

    #[test]
    fn everything_may_be_taken_out_of_a_spec_again() {
        let definition = definition();
        let schema = definition.spec.versions[0].schema.as_ref().unwrap();
        let schema = schema.open_api_v3_schema.as_ref().unwrap();
        let spec = &schema.properties.as_ref().unwrap()["spec"];
        let sections = ["pipeline", "duke"].map(|name| &spec.properties.as_ref().unwrap()[name]);
        for schema in [spec].into_iter().chain(sections) {
            assert!(schema.default.is_some(), "{:?}", schema.description);
        }
    }

    #[test]
    fn a_refused_name_is_named_as_the_field() {
        let definition = definition();
        let schema = definition.spec.versions[0].schema.as_ref().unwrap();
        let schema = schema.open_api_v3_schema.as_ref().unwrap();
        let rules = schema.x_kubernetes_validations.iter().flatten();
        for rule in rules.filter(|rule| rule.rule.contains("self.metadata.name")) {
            let field = rule.field_path.as_deref();
            assert_eq!(field, Some(".metadata.name"), "{}", rule.rule);
        }
        let metadata = &schema.properties.as_ref().unwrap()["metadata"];
        assert!(metadata.properties.as_ref().unwrap().contains_key("name"));
    }

    #[test]
    fn the_manifest_is_the_definition() {
        let read: CustomResourceDefinition = serde_saphyr::from_str(&crd_yaml()).unwrap();
        assert_eq!(read, definition());
    }
}
