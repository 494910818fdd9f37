//! In the engine a struct's fields are written only in the file that declares it.
//!
//! Goes by names, not by types: a file that writes `.name` must declare a field `name`. Other files may read a field, and
//! call the `&mut self` methods of a field whose type is the engine's own.

use std::collections::BTreeSet;

use super::{assert_none, sources};

/// Types of the standard library, whose methods below count as writing the field.
const CONTAINERS: [&str; 6] = [
    "BTreeMap<",
    "BTreeSet<",
    "Option<",
    "String",
    "Vec<",
    "VecDeque<",
];
/// These methods.
const MUTATORS: &str = "append clear clone_from drain entry extend extract_if get_or_insert get_or_insert_default get_or_insert_with \
                        insert pop pop_back pop_first pop_front push push_back push_front push_str remove remove_entry replace \
                        retain take take_if truncate";
/// Functions that overwrite what they are lent.
const OVERWRITERS: [&str; 4] = [
    "clone_into(&mut ",
    "replace(&mut ",
    "swap(&mut ",
    "take(&mut ",
];

fn is_name(c: char) -> bool {
    c.is_alphanumeric() || c == '_'
}

/// A file without its comments and tests, with each chain of calls on one line.
fn code(text: &str) -> String {
    let text = text
        .split("#[cfg(test)]\nmod tests {")
        .next()
        .unwrap_or_default();
    let lines = text
        .lines()
        .map(str::trim)
        .filter(|line| !line.starts_with("//"));
    lines.collect::<Vec<_>>().join("\n").replace("\n.", ".")
}

/// The names and types of the fields that this code declares.
fn fields(code: &str) -> Vec<(&str, &str)> {
    let mut inside = false;
    let lines = code.lines().filter(|line| {
        inside = (inside && *line != "}") || (line.contains("struct ") && line.ends_with('{'));
        inside
    });
    let fields = lines.filter_map(|line| line.split_once(": "));
    fields
        .filter_map(|(name, kind)| Some((name.rsplit(' ').next()?, kind)))
        .collect()
}

/// The fields that a line writes; `containers` names those that have a type of the standard library.
fn written<'a>(line: &'a str, containers: &BTreeSet<&str>) -> Vec<&'a str> {
    let assignment = [" = ", " += ", " -= ", " |= ", " &= "]
        .iter()
        .find_map(|sign| line.find(sign));
    let mut names = Vec::new();
    for (dot, _) in line.match_indices('.') {
        let (before, rest) = (&line[..dot], &line[dot + 1..]);
        let (name, after) = rest.split_at(rest.find(|c| !is_name(c)).unwrap_or(rest.len()));
        if !name.starts_with(char::is_alphabetic) || before.ends_with('.') {
            continue;
        }
        let end = line.len() - after.len();
        // Also one of several: `(a.x, a.y) = …`.
        let is_in_tuple = line.starts_with('(') && after.starts_with([',', ')']);
        let is_assigned = assignment.is_some_and(|at| at == end || (is_in_tuple && at > end));
        let call = after.strip_prefix('.').and_then(|it| it.split_once('('));
        let is_mutated = containers.contains(name)
            && call.is_some_and(|(method, _)| MUTATORS.split(' ').any(|it| it == method));
        let lender = before.trim_end_matches(|c| is_name(c) || c == '.');
        let is_lent =
            after.starts_with([',', ')']) && OVERWRITERS.iter().any(|it| lender.ends_with(it));
        if is_assigned || is_mutated || is_lent {
            names.push(name);
        }
    }
    names
}

#[test]
fn the_engines_fields_are_written_only_where_they_are_declared() {
    let files: Vec<_> = sources()
        .into_iter()
        .filter(|(path, _)| path.starts_with("sentinel/core/src"))
        .filter(|(path, _)| !path.to_string_lossy().contains("/tests"))
        .map(|(path, text)| (path, code(&text)))
        .collect();
    let all = files.iter().flat_map(|(_, code)| fields(code));
    let all = all.filter(|(_, kind)| CONTAINERS.iter().any(|it| kind.starts_with(it)));
    let containers = all.map(|(name, _)| name).collect();
    let mut offenders = Vec::new();
    for (path, code) in &files {
        let own = fields(code);
        let is_foreign = |name: &&str| own.iter().all(|(own, _)| own != name);
        for line in code.lines() {
            if written(line, &containers).iter().any(is_foreign) {
                offenders.push(format!("{}: {line}", path.display()));
            }
        }
    }
    assert_none(
        &offenders,
        "give the struct a method that says what happened, in its own file",
    );
}

#[test]
fn writing_a_field_is_told_from_reading_it() {
    let containers = BTreeSet::from(["nodes"]);
    for (line, names) in [
        ("node.down = None;", &["down"][..]),
        (
            "(node.down, node.stray) = (other.down, None);",
            &["down", "stray"],
        ),
        ("self.nodes.insert(address, node);", &["nodes"]),
        (
            "let old = std::mem::take(&mut master.server.name);",
            &["name"],
        ),
        ("let down = node.down == other.down;", &[]),
        ("self.link.take(request);", &[]),
        ("self.links.close(&mut self.outbox, link);", &[]),
    ] {
        assert_eq!(written(line, &containers), names, "{line}");
    }
}
