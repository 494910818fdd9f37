//! Files of the repository that are made from others or from the program: they are current, or `UPDATE=1` makes them
//! so.

mod alerts;
mod conditions;
mod dashboards;
mod metrics;

use std::{fs, path::PathBuf};

use pipeline_operator::api::{crd, crd_yaml, image};

mod reference;

/// What a generated document begins with.
const HEADER: &str = "# Made by `UPDATE=1 cargo test --test generated`; do not edit.\n";
/// Where one document of a manifest ends and the next begins.
const SEPARATOR: &str = "\n---\n";

fn path(file: &str) -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join(file)
}

fn read(file: &str) -> String {
    fs::read_to_string(path(file)).unwrap_or_else(|error| panic!("{file}: {error}"))
}

/// Compares a file with what it should be, or writes it.
fn check(file: &str, wanted: &str) {
    let present = fs::read_to_string(path(file)).unwrap_or_default();
    if present == wanted {
        return;
    }
    assert!(
        std::env::var_os("UPDATE").is_some(),
        "{file} is out of date: run `UPDATE=1 cargo test --test generated`"
    );
    fs::write(path(file), wanted).expect("the file can be written");
}

#[test]
fn the_charts_definition_is_current() {
    check(
        "charts/pipelineoperator/crds/pipeline.yaml",
        &format!("{HEADER}{}", crd_yaml()),
    );
    check(
        "charts/pipelineoperator/crds/shardedpipeline.yaml",
        &format!("{HEADER}{}", crd::sharded_crd_yaml()),
    );
    check(
        "charts/pipelineoperator/crds/pipelineclass.yaml",
        &format!("{HEADER}{}", crd::class_crd_yaml()),
    );
}

#[test]
fn the_definition_in_the_example_is_current_and_kustomize_has_the_same() {
    let file = "example/operator.yaml";
    let present = fs::read_to_string(path(file)).unwrap();
    let is_crd = |document: &&str| document.contains("\nkind: CustomResourceDefinition\n");
    let rest: Vec<&str> = present.split(SEPARATOR).skip_while(is_crd).collect();
    let (crds, rest) = (crd::crds_yaml(), rest.join(SEPARATOR));
    let wanted = format!("{HEADER}{}{SEPARATOR}{rest}", crds.trim_end());
    check(file, &wanted);
    // Kustomize reads no file outside of its base's folder.
    check("example/kustomize/base/operator.yaml", &wanted);
}

#[test]
fn the_reference_is_current() {
    check("docs/api.md", &reference::page(&crd::definition()));
    check(
        "docs/api-sharded.md",
        &reference::sharded_page(&crd::sharded_definition(), &crd::definition()),
    );
}

#[test]
fn the_charts_permissions_are_those_of_the_example() {
    let example = fs::read_to_string(path("example/operator.yaml")).unwrap();
    let role = example
        .split(SEPARATOR)
        .find(|document| document.contains("\nkind: ClusterRole\n"))
        .expect("there is a role");
    let (_, rules) = role.split_once("\nrules:\n").expect("the rules come last");
    check(
        "charts/pipelineoperator/files/rules.yaml",
        &format!("{HEADER}rules:\n{rules}\n"),
    );
}

#[test]
fn everything_speaks_of_one_version() {
    let (repository, tag) = image::OPERATOR.rsplit_once(':').unwrap();
    assert_eq!(tag, env!("CARGO_PKG_VERSION"));
    let example = fs::read_to_string(path("example/operator.yaml")).unwrap();
    assert_eq!(
        example.matches(image::OPERATOR).count(),
        2,
        "its own image, and the Dukes'"
    );
    for file in [
        "Dockerfile",
        "docs/quickstart.md",
        "example/reconnector.yaml",
    ] {
        let text = fs::read_to_string(path(file)).unwrap();
        assert!(text.contains(image::OPERATOR), "{file}");
    }
    for file in ["docs/installation.md", "docs/upgrades.md"] {
        assert!(
            read(file).contains(&format!("/pipelineoperator:{tag}")),
            "{file}"
        );
    }
    let chart = fs::read_to_string(path("charts/pipelineoperator/Chart.yaml")).unwrap();
    assert!(
        chart.contains(&format!("\nversion: {tag}\nappVersion: {tag}\n")),
        "{chart}"
    );
    assert!(
        chart.contains(&format!("image: {}\n", image::OPERATOR)),
        "{chart}"
    );
    let values = fs::read_to_string(path("charts/pipelineoperator/values.yaml")).unwrap();
    assert!(
        values.contains(&format!("  repository: {repository}\n")),
        "{values}"
    );
}

#[test]
fn descriptions_name_the_default_images() {
    for text in [crd_yaml(), read("charts/pipelineoperator/values.yaml")] {
        assert!(text.contains(image::REDIS) && text.contains(image::EXPORTER));
    }
}

#[test]
fn the_charts_readme_names_every_value() {
    let values = fs::read_to_string(path("charts/pipelineoperator/values.yaml")).unwrap();
    let readme = fs::read_to_string(path("charts/pipelineoperator/README.md")).unwrap();
    let top = values
        .lines()
        .filter_map(|line| line.split_once(':'))
        .map(|(key, _)| key);
    for key in top.filter(|key| key.starts_with(|c: char| c.is_ascii_lowercase())) {
        let named = [format!("`{key}`"), format!("`{key}.")];
        assert!(named.iter().any(|name| readme.contains(name)), "{key}");
    }
}
