//! The repository's own rules, as tests: headers, lengths, banned words, purity.
//!
//! Reads every tracked file; needs nothing but the source tree.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

mod documentation;
mod imports;
mod ownership;

/// The longest a source file may be, not counting tests.
const LINES_MAX: usize = 800;
/// The longest a line of code may be.
const COLUMNS_MAX: usize = 140;

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .parent()
        .expect("the crate lies in the tree")
        .to_owned()
}

/// All files git tracks or would track, relative to the root.
fn files() -> Vec<PathBuf> {
    let output = Command::new("git")
        .args(["ls-files", "--cached", "--others", "--exclude-standard"])
        .current_dir(root())
        .output()
        .expect("git lists the files");
    let mut files: Vec<PathBuf> = String::from_utf8(output.stdout)
        .expect("paths are text")
        .lines()
        .map(PathBuf::from)
        .filter(|path| root().join(path).is_file())
        .collect();
    files.sort();
    assert!(files.len() > 20, "git found the tree");
    files
}

fn sources() -> Vec<(PathBuf, String)> {
    files()
        .into_iter()
        .filter(|path| path.extension().is_some_and(|extension| extension == "rs"))
        .map(|path| {
            let text = fs::read_to_string(root().join(&path)).expect("sources are readable");
            (path, text)
        })
        .collect()
}

/// The sources outside `tests` directories and `tests.rs` files, each without its inline test module.
fn sources_without_tests() -> Vec<(PathBuf, String)> {
    let mut sources = sources();
    sources.retain(|(path, _)| !path.with_extension("").iter().any(|part| part == "tests"));
    for (_, text) in &mut sources {
        if let Some(start) = text.find("mod tests {\n") {
            text.truncate(start);
        }
    }
    sources
}

#[track_caller]
fn assert_none(offenders: &[String], rule: &str) {
    assert!(
        offenders.is_empty(),
        "{rule}:\n  {}",
        offenders.join("\n  ")
    );
}

#[test]
fn every_source_file_says_what_it_decides() {
    let offenders: Vec<String> = sources()
        .iter()
        .filter(|(_, text)| !text.starts_with("//! "))
        .map(|(path, _)| path.display().to_string())
        .collect();
    assert_none(
        &offenders,
        "begin the file with a `//!` header: what it decides, what it may touch",
    );
}

#[test]
fn no_source_file_is_too_long() {
    let offenders: Vec<String> = sources_without_tests()
        .iter()
        .filter(|(_, text)| text.lines().count() > LINES_MAX)
        .map(|(path, text)| format!("{}: {} lines", path.display(), text.lines().count()))
        .collect();
    assert_none(&offenders, "split the file by the questions it answers");
}

#[test]
fn no_line_is_too_long() {
    let offenders: Vec<String> = sources()
        .iter()
        .flat_map(|(path, text)| {
            text.lines()
                .enumerate()
                .filter(|(_, line)| line.chars().count() > COLUMNS_MAX)
                .map(|(index, _)| format!("{}:{}", path.display(), index + 1))
                .collect::<Vec<_>>()
        })
        .collect();
    assert_none(&offenders, "break the line");
}

#[test]
fn no_unfinished_work_is_marked_in_the_sources() {
    let words = [
        ["TO", "DO"].concat(),
        ["FIX", "ME"].concat(),
        ["XX", "X"].concat(),
    ];
    let offenders: Vec<String> = sources()
        .iter()
        .flat_map(|(path, text)| {
            text.lines()
                .enumerate()
                .filter(|(_, line)| {
                    line.split(|c: char| !c.is_alphanumeric())
                        .any(|w| words.iter().any(|x| x == w))
                })
                .map(|(index, _)| format!("{}:{}", path.display(), index + 1))
                .collect::<Vec<_>>()
        })
        .collect();
    assert_none(&offenders, "finish it, or say in an issue what is left");
}

#[test]
fn modules_are_named_after_what_they_hold() {
    let banned = [
        "mod", "utils", "util", "helpers", "helper", "common", "manager", "types", "misc",
    ];
    let offenders: Vec<String> = sources()
        .iter()
        .filter(|(path, _)| {
            path.file_stem()
                .is_some_and(|stem| banned.iter().any(|name| stem == *name))
        })
        .map(|(path, _)| path.display().to_string())
        .collect();
    assert_none(&offenders, "name the file after the thing it holds");
}

#[test]
fn the_pure_parts_of_the_operator_stay_pure() {
    let pure = [
        "src/model/src/render",
        "src/model/src/controller",
        "src/controller/plan",
        "src/model/src/api",
        "src/sharded/plan",
    ];
    let impure = ["kube::Client", "async fn", "::now(", "::now)", ".elapsed()"];
    let offenders: Vec<String> = sources_without_tests()
        .iter()
        .filter(|(path, _)| {
            pure.iter()
                .any(|prefix| path.to_string_lossy().starts_with(prefix))
        })
        .filter(|(_, text)| impure.iter().any(|word| text.contains(word)))
        .map(|(path, _)| path.display().to_string())
        .collect();
    assert_none(
        &offenders,
        "rendering, resolving and planning take no client, never wait, and get the time as an argument",
    );
}

#[test]
fn nothing_under_sentinel_knows_kubernetes() {
    let offenders: Vec<String> = files()
        .into_iter()
        .filter(|path| path.starts_with("sentinel") && path.ends_with("Cargo.toml"))
        .filter(|path| {
            let text = fs::read_to_string(root().join(path)).expect("manifests are readable");
            text.contains("kube") || text.contains("k8s")
        })
        .map(|path| path.display().to_string())
        .collect();
    assert_none(
        &offenders,
        "Duke runs anywhere: Kubernetes belongs into the operator",
    );
}

/// The packages that cargo builds when it is told this, each with its features.
fn built_for(words: &[&str]) -> Vec<String> {
    let output = Command::new("cargo")
        .args(["tree", "--locked", "--prefix=none", "--format={p} {f}"])
        .args(words)
        .current_dir(root())
        .output()
        .expect("cargo lists the packages");
    assert!(output.status.success(), "{output:?}");
    let text = String::from_utf8(output.stdout).expect("names are text");
    let lines = text.lines().map(|line| line.trim_end_matches(" (*)"));
    lines.map(str::to_owned).collect()
}

/// The packages of the shipped programs.
const PROGRAMS: [&str; 5] = [
    "--package=duke",
    "--package=duke-agent",
    "--package=pipeline-mover",
    "--package=pipeline-operator",
    "--package=pipeline-reconnector",
];

#[test]
fn the_testbed_and_the_tests_share_one_build() {
    let for_tests = built_for(&["--workspace"]);
    let mut offenders = built_for(&["--package=integration", "--edges=normal,build"]);
    let libraries = ["--package=pipeline-model", "--package=pipeline-plugin"];
    for package in PROGRAMS.into_iter().chain(libraries) {
        offenders.extend(built_for(&[package]));
    }
    offenders.retain(|package| !for_tests.contains(package));
    assert_none(
        &offenders,
        "give these the features in integration/features/Cargo.toml that they have in \
         `cargo tree --workspace --format '{p} {f}'`, or their dependents are compiled twice",
    );
}

#[test]
fn the_default_members_and_their_tests_need_no_crate_for_linux() {
    let mut offenders = built_for(&[]);
    let banned = ["duke ", "duke-agent ", "netlink-", "pipeline-reconnector "];
    offenders.retain(|package| banned.iter().any(|it| package.starts_with(it)));
    assert_none(&offenders, "these compile only on Linux");
}

#[test]
fn shipped_programs_have_no_test_features() {
    let mut offenders = built_for(&[&PROGRAMS[..], &["--edges=normal,build"]].concat());
    let banned = ["test-features", "test-util", "mutation"];
    offenders.retain(|package| package.split([' ', ',']).any(|it| banned.contains(&it)));
    assert_none(&offenders, "enable these only in [dev-dependencies]");
}
