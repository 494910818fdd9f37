//! Builds a Pipeline, validates it and derives the names of its objects.

use pipeline_operator::{
    api::{DUKE_PORT, DataSpec, MASTER_NAME, Pipeline, PipelineSpec, crd_yaml, names::Names},
    controller::resolve::{Defaults, resolve},
};

#[test]
fn validates_a_pipeline() {
    let spec = PipelineSpec {
        pipeline: DataSpec {
            replicas: 0,
            custom_config: vec!["maxmemory 100mb".to_owned()],
            ..DataSpec::default()
        },
        ..PipelineSpec::default()
    };
    let mut pipeline = Pipeline::new("demo", spec);
    pipeline.metadata.namespace = Some("shop".to_owned());
    pipeline.metadata.uid = Some("1".to_owned());
    let refused = resolve(&pipeline, &Defaults::default()).unwrap_err();
    assert_eq!(refused.problems[0].field, "spec.pipeline.replicas");
    pipeline.spec.pipeline.replicas = 2;
    assert_eq!(
        resolve(&pipeline, &Defaults::default()).unwrap().name,
        "demo"
    );
}

#[test]
fn finds_the_dukes() {
    let address = format!("{}:{DUKE_PORT}/{MASTER_NAME}", Names::new("demo").duke());
    assert_eq!(address, "duke-demo:26379/mymaster");
    assert!(crd_yaml().contains("pipeline.kubernetes.lol"));
}
