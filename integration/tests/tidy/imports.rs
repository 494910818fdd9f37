//! Imports run one way: no file leads back to itself by what it uses. Only a module and those inside it may use each other.
//!
//! Reads every path that begins with `crate::` or `super::`, in `use` lines and elsewhere, except in tests and comments.

use std::collections::{BTreeMap, BTreeSet};

use super::{assert_none, sources};

/// Modules of the operator and the plugin, lowest layer first. Within a list, a module may import only from those before it.
const LAYERS: [&[&str]; 4] = [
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
    &[
        "plugin::output",
        "plugin::cluster",
        "plugin::source",
        "plugin::commands",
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

/// The paths within its own crate that a file names, except in its tests, comments and visibilities.
fn named(text: &str) -> Vec<String> {
    let lines = text
        .split("mod tests {\n")
        .next()
        .unwrap_or_default()
        .lines();
    let lines: Vec<_> = lines
        .filter(|line| !line.trim_start().starts_with("//"))
        .collect();
    let code = lines.join("\n");
    let is_in_path = |it: char| it.is_alphanumeric() || it == '_' || it == ':';
    let (mut all, mut rest) = (Vec::new(), code.as_str());
    while let Some(start) = rest.find(is_in_path) {
        let before = &code[..code.len() - rest.len() + start];
        rest = &rest[start..];
        let mut end = rest.find(|it| !is_in_path(it)).unwrap_or(rest.len());
        if rest[..end].ends_with("::") && rest[end..].starts_with('{') {
            end = rest.find(';').unwrap_or(rest.len());
        }
        let is_local = rest.starts_with("crate::") || rest.starts_with("super::");
        if is_local && !before.ends_with("pub(in ") && !before.ends_with("#[cfg(test)]\nuse ") {
            all.extend(paths(&rest[..end]));
        }
        rest = &rest[end..];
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

/// A module of the plugin, by its path below `plugin`.
fn plugin(path: &[&str]) -> Module {
    let parts = ["src/plugin/", "plugin"].iter().chain(path);
    parts.map(|part| (*part).to_owned()).collect()
}

/// The plugin's entry point and its dispatcher.
fn dispatchers() -> [Module; 2] {
    [plugin(&[]), plugin(&["commands"])]
}

/// The files that each one uses, except those inside it and around it. An import from `plan.rs` or a dispatcher always counts.
fn imports(known: &BTreeMap<Module, String>) -> BTreeMap<&Module, BTreeSet<Module>> {
    let always_counts = |to: &Module| *to == planner() || dispatchers().contains(to);
    let of = |from: &Module, text: &str| {
        let all = named(text).into_iter();
        let used = all.filter_map(|path| target(from, &path, known));
        used.filter(|to| !to.starts_with(from) && (!from.starts_with(to) || always_counts(to)))
            .collect()
    };
    known
        .iter()
        .map(|(from, text)| (from, of(from, text)))
        .collect()
}

/// The files that one uses, directly or through others.
fn reachable<'a>(
    imports: &'a BTreeMap<&Module, BTreeSet<Module>>,
    start: &'a Module,
) -> BTreeSet<&'a Module> {
    let (mut seen, mut open) = (BTreeSet::new(), vec![start]);
    while let Some(at) = open.pop() {
        let next = imports.get(at).into_iter().flatten();
        open.extend(next.filter(|to| seen.insert(*to)));
    }
    seen
}

/// The files that lead back to themselves.
fn circular(known: &BTreeMap<Module, String>) -> Vec<String> {
    let imports = imports(known);
    let leads_back = |start: &&Module| reachable(&imports, start).contains(start);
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
        let path = module
            .join("::")
            .replace("src/model/", "")
            .replace("src/plugin/", "")
            + "::";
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
fn an_inline_path_counts_unless_it_is_in_a_test_a_comment_or_a_visibility() {
    let ignored = "/// [`super::commands`]\npub(in crate::plugin::commands) fn f() {}\nmod tests {\n crate::plugin::commands::f() }";
    let files = [
        ("src/plugin/src/plugin.rs", ""),
        ("src/plugin/src/plugin/cluster.rs", ignored),
        ("src/plugin/src/plugin/commands.rs", ""),
        (
            "src/plugin/src/plugin/output.rs",
            "fn f(_: &crate::plugin::cluster::Cluster) {}",
        ),
        (
            "src/plugin/src/plugin/source.rs",
            "fn f() { g(super::commands::f()) }",
        ),
    ];
    let known = files.map(|(path, text)| (module(path).unwrap(), text.to_owned()));
    assert_eq!(
        upward(&known.into()),
        [
            "plugin::output imports plugin::cluster",
            "plugin::source imports plugin::commands"
        ]
    );
}

#[test]
fn every_module_of_the_plugin_has_a_layer() {
    let (known, root) = (modules(), plugin(&[]));
    let inside = known
        .keys()
        .filter_map(|module| module.strip_prefix(root.as_slice())?.first());
    let found: BTreeSet<_> = inside.map(|name| format!("plugin::{name}")).collect();
    let listed: BTreeSet<_> = LAYERS[3].iter().map(|it| (*it).to_owned()).collect();
    assert_eq!(found, listed);
}

#[test]
fn nothing_imports_from_a_dispatcher_of_the_plugin() {
    let known = modules();
    let mut offenders = imports(&known);
    offenders.retain(|_, used| dispatchers().iter().any(|it| used.contains(it)));
    let offenders: Vec<_> = offenders.keys().map(|it| it[1..].join("::")).collect();
    assert_none(&offenders, "move the imported item to a module of its own");
}

#[test]
fn the_import_from_a_running_server_uses_nothing_of_helm() {
    let known = modules();
    let imports = imports(&known);
    let [running, helm] = ["running", "helm"].map(|name| plugin(&["source", "import", name]));
    assert!(known.contains_key(&running) && known.contains_key(&helm));
    let starts = known.keys().filter(|it| it.starts_with(&running));
    let used = starts.flat_map(|start| reachable(&imports, start));
    let offenders = used.filter(|it| it.starts_with(&helm));
    let offenders: Vec<_> = offenders.map(|it| it[1..].join("::")).collect();
    assert_none(&offenders, "move what both need out of the folder helm");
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
