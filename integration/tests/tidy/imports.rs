//! Imports run one way: no file leads back to itself by what it uses. Only a module and those inside it may use each other.
//!
//! Goes by the `use` lines at the top of files, without those of tests.

use std::collections::{BTreeMap, BTreeSet};

use super::{assert_none, sources};

/// Modules of the operator, lowest layer first. Within a list, a module may import only from those before it.
const LAYERS: [&[&str]; 3] = [
    &["api", "kubernetes", "render", "controller"],
    &[
        "controller::observe",
        "controller::resolve",
        "controller::plan",
        "controller::apply",
    ],
    &[
        "controller::plan::step",
        "controller::plan::input",
        "controller::plan::config",
        "controller::plan::pods",
        "controller::plan::master",
        "controller::plan::objects",
        "controller::plan::update",
        "controller::plan::backup",
        "controller::plan::status",
        "controller::plan::maintenance",
        "controller::plan",
    ],
];

/// The files that run the planner's stages together with `plan.rs`, and share its layer.
const RUNNERS: [&str; 3] = ["halt", "route", "settled"];

/// A module: the folder of its crate, and its path there.
type Module = Vec<String>;

/// The module that a file is; nothing for tests, and outside of `src`.
fn module(path: &str) -> Option<Module> {
    let (home, inside) = path.strip_suffix(".rs")?.rsplit_once("src/")?;
    let parts = inside.split('/').filter(|part| *part != "lib");
    let module: Module = [home].into_iter().chain(parts).map(str::to_owned).collect();
    (!module.iter().any(|part| part == "tests")).then_some(module)
}

/// The text of every module in the repository.
fn modules() -> BTreeMap<Module, String> {
    let sources = sources().into_iter();
    sources
        .filter_map(|(path, text)| Some((module(path.to_str()?)?, text)))
        .collect()
}

/// The paths that one `use` names: `a::{b, c::d}` has `a::b` and `a::c::d`.
fn paths(tree: &str) -> Vec<String> {
    let (mut all, mut begun, mut path) = (Vec::new(), Vec::new(), String::new());
    for piece in tree.split_inclusive(['{', ',', '}']) {
        let name = piece.split(['{', ',', '}']).next().unwrap_or_default();
        let name = name.split_whitespace().next().unwrap_or_default();
        if piece.ends_with('{') {
            begun.push(path.len());
            path.push_str(name);
        } else if !name.is_empty() {
            all.push(format!("{path}{name}"));
        }
        if piece.ends_with('}') {
            path.truncate(begun.pop().unwrap_or(0));
        }
    }
    all
}

/// The file to which a path leads from a module; nothing for other crates.
fn target(from: &Module, path: &str, known: &BTreeMap<Module, String>) -> Option<Module> {
    let mut at = from.clone();
    for (index, part) in path.split("::").enumerate() {
        let inner = [&at[..], &[part.to_owned()]].concat();
        match part {
            "crate" => at.truncate(1),
            "super" => drop(at.pop()),
            "self" => {}
            _ if index == 0 => return None,
            _ if known.contains_key(&inner) => at = inner,
            _ => break,
        }
    }
    Some(at)
}

/// The operator's `plan.rs`.
fn planner() -> Module {
    ["", "controller", "plan"].map(str::to_owned).into()
}

/// The files that each one uses, except those inside it and around it. An import from `plan.rs` always counts.
fn imports(known: &BTreeMap<Module, String>) -> BTreeMap<&Module, BTreeSet<Module>> {
    let of = |from: &Module, text: &str| {
        let text = text.replace("#[cfg(test)]\nuse ", "");
        let text = text.replace("\npub use ", "\nuse ");
        let trees = text.split("\nuse ").skip(1);
        let all = trees.flat_map(|rest| paths(rest.split(';').next().unwrap_or_default()));
        let used = all.filter_map(|path| target(from, &path, known));
        used.filter(|to| !to.starts_with(from) && (!from.starts_with(to) || *to == planner()))
            .collect()
    };
    known
        .iter()
        .map(|(from, text)| (from, of(from, text)))
        .collect()
}

/// The files that lead back to themselves.
fn circular(known: &BTreeMap<Module, String>) -> Vec<String> {
    let imports = imports(known);
    let leads_back = |start: &&Module| {
        let (mut seen, mut open) = (BTreeSet::new(), vec![*start]);
        while let Some(at) = open.pop() {
            let next = imports.get(at).into_iter().flatten();
            open.extend(next.filter(|to| seen.insert(*to)));
        }
        seen.contains(start)
    };
    known
        .keys()
        .filter(leads_back)
        .map(|module| module.join(" "))
        .collect()
}

/// The imports that lead from a lower one of [`LAYERS`] to a higher one.
fn upward(known: &BTreeMap<Module, String>) -> Vec<String> {
    let rank = |layers: &[&str], module: &Module| {
        // The operator and its model share one tree of module paths.
        let path = module.join("::").replace("src/model/", "") + "::";
        layers
            .iter()
            .position(|layer| path.starts_with(&format!("::{layer}::")))
    };
    let mut found = Vec::new();
    for (from, targets) in imports(known) {
        for to in targets {
            let mut ranks = LAYERS
                .iter()
                .filter_map(|layers| rank(layers, from).zip(rank(layers, &to)));
            if ranks.any(|(importer, imported)| importer < imported) {
                found.push(format!(
                    "{} imports {}",
                    from[1..].join("::"),
                    to[1..].join("::")
                ));
            }
        }
    }
    found
}

#[test]
fn no_layer_imports_a_higher_one() {
    assert_none(
        &upward(&modules()),
        "move the imported item to the lower layer, or pass it in",
    );
}

#[test]
fn an_upward_import_is_found() {
    let files = [
        ("src/api.rs", ""),
        ("src/controller.rs", "\nuse crate::kubernetes;"),
        ("src/kubernetes.rs", "\nuse crate::{api, controller::Pass};"),
    ];
    let known = files.map(|(path, text)| (module(path).unwrap(), text.to_owned()));
    assert_eq!(upward(&known.into()), ["kubernetes imports controller"]);
}

#[test]
fn a_folder_of_the_planner_may_not_import_from_plan_rs() {
    let files = [
        ("src/controller/plan.rs", ""),
        ("src/controller/plan/halt.rs", "\nuse super::Plan;"),
        ("src/controller/plan/pods.rs", "\nuse super::Plan;"),
    ];
    let known = files.map(|(path, text)| (module(path).unwrap(), text.to_owned()));
    assert_eq!(
        upward(&known.into()),
        ["controller::plan::pods imports controller::plan"]
    );
}

#[test]
fn every_folder_of_the_planner_has_a_layer() {
    let mut found = BTreeSet::new();
    for module in modules().keys() {
        let folder = module
            .strip_prefix(planner().as_slice())
            .and_then(<[_]>::first);
        found.extend(folder.cloned());
    }
    let listed = LAYERS[2]
        .iter()
        .filter_map(|layer| layer.strip_prefix("controller::plan::"));
    assert_eq!(
        found,
        listed
            .chain(RUNNERS)
            .map(str::to_owned)
            .collect::<BTreeSet<_>>()
    );
}

#[test]
fn no_file_leads_back_to_itself() {
    assert_none(
        &circular(&modules()),
        "move what both need into a file of its own",
    );
}

#[test]
fn a_circle_is_found_wherever_it_runs() {
    let files = [
        ("src/a.rs", "\nuse crate::{b::{self, inner::Thing}, d};"),
        ("src/b.rs", "\nuse self::inner::Thing;"),
        ("src/b/inner.rs", "\nuse super::{super::a as first, Other};"),
        ("src/d.rs", "\nuse std::a;\n#[cfg(test)]\nuse crate::a;"),
    ];
    let known = files.map(|(path, text)| (module(path).unwrap(), text.to_owned()));
    assert_eq!(circular(&known.into()), [" a", " b inner"]);
}
