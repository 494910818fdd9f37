//! The documentation's own rules: links lead somewhere, what the operator says is explained, and examples are accepted.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::{Component, Path, PathBuf},
};

use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::{
    JSONSchemaProps, JSONSchemaPropsOrArray,
};
use pipeline_model::{
    api::{Pipeline, crd},
    controller::resolve::{Defaults, resolve},
};
use pulldown_cmark::{CodeBlockKind, Event, Options, Parser, Tag, TagEnd};
use serde_json::Value;

use super::{assert_none, files, root};

/// The pages of the book.
const BOOK: &str = "docs";
/// Wider tables need horizontal scrolling in the book.
const COLUMNS_MAX: usize = 7;

/// What is looked at in a file of documentation.
#[derive(Default)]
struct Page {
    /// What headings are called in links.
    anchors: BTreeSet<String>,
    /// Where links lead, as they are written.
    links: Vec<String>,
    /// Blocks of code by their language.
    blocks: Vec<(String, String)>,
    /// The number of columns in the widest table.
    columns: usize,
}

impl Page {
    fn read(text: &str) -> Self {
        let mut page = Self::default();
        // What is collected of the heading or the block of code that has begun.
        let mut inside = String::new();
        let mut language = String::new();
        for event in Parser::new_ext(text, Options::ENABLE_TABLES) {
            if let Event::Text(text) | Event::Code(text) = &event {
                inside.push_str(text);
            } else if let Event::Start(Tag::Heading { .. }) = event {
                inside.clear();
            } else if let Event::End(TagEnd::Heading(_)) = event {
                page.add_heading(&inside);
            } else if let Event::Start(Tag::Table(columns)) = event {
                page.columns = page.columns.max(columns.len());
            } else if let Event::Start(Tag::CodeBlock(kind)) = event {
                inside.clear();
                language = match kind {
                    CodeBlockKind::Fenced(language) => language.into_string(),
                    CodeBlockKind::Indented => String::new(),
                };
            } else if let Event::End(TagEnd::CodeBlock) = event {
                let block = (std::mem::take(&mut language), std::mem::take(&mut inside));
                page.blocks.push(block);
            } else if let Event::Start(Tag::Link { dest_url, .. } | Tag::Image { dest_url, .. }) =
                event
            {
                page.links.push(dest_url.into_string());
            }
        }
        page
    }

    /// Headings of the same words are numbered from the second one on.
    fn add_heading(&mut self, heading: &str) {
        let anchor = anchor(heading);
        let again = (1..).map(|number| format!("{anchor}-{number}"));
        let mut names = std::iter::once(anchor.clone()).chain(again);
        let free = names.find(|name| !self.anchors.contains(name));
        self.anchors.extend(free);
    }
}

/// What a heading is called in links, by GitHub and in the book alike.
fn anchor(heading: &str) -> String {
    let lower = heading.trim().to_lowercase();
    let kept = lower.chars().filter_map(|character| match character {
        ' ' => Some('-'),
        '-' | '_' => Some(character),
        _ => character.is_alphanumeric().then_some(character),
    });
    kept.collect()
}

fn pages() -> BTreeMap<PathBuf, Page> {
    let documents = files().into_iter();
    let documents = documents.filter(|path| path.extension().is_some_and(|end| end == "md"));
    let pages: BTreeMap<PathBuf, Page> = documents
        .map(|path| {
            let page = Page::read(&read(&path));
            (path, page)
        })
        .collect();
    assert!(pages.len() > 5, "the documentation was found");
    pages
}

fn read(path: &Path) -> String {
    fs::read_to_string(root().join(path)).expect("tracked files are readable text")
}

/// A relative path from the root of the tree, without `..`.
fn resolved(from: &Path, to: &str) -> PathBuf {
    let folder = from.parent().expect("a file has a folder");
    let mut path = PathBuf::new();
    for part in folder.join(to).components() {
        if part == Component::ParentDir {
            path.pop();
        } else if part != Component::CurDir {
            path.push(part);
        }
    }
    path
}

#[test]
fn every_link_leads_somewhere() {
    let pages = pages();
    let mut offenders = Vec::new();
    for (path, page) in &pages {
        let within = page.links.iter().filter(|link| !link.contains("://"));
        for link in within {
            let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
            let target = match file {
                "" => path.clone(),
                file => resolved(path, file),
            };
            let has_anchor = || {
                let page = pages.get(&target);
                page.is_some_and(|page| page.anchors.contains(anchor))
            };
            // A book that is built has nothing but its own pages and pictures.
            let is_there = root().join(&target).exists()
                && (target.starts_with(BOOK) || !path.starts_with(BOOK));
            if !is_there || !(anchor.is_empty() || has_anchor()) {
                offenders.push(format!("{}: {link}", path.display()));
            }
        }
    }
    assert_none(&offenders, "correct the link, or the heading it names");
}

#[test]
fn every_page_is_in_the_book() {
    let pages = pages();
    let summary = Path::new(BOOK).join("SUMMARY.md");
    let listed: BTreeSet<PathBuf> = pages[&summary]
        .links
        .iter()
        .map(|link| resolved(&summary, link))
        .collect();
    let offenders: Vec<String> = pages
        .keys()
        .filter(|path| path.starts_with(BOOK) && **path != summary && !listed.contains(*path))
        .map(|path| path.display().to_string())
        .collect();
    assert_none(&offenders, "name the page in docs/SUMMARY.md");
}

#[test]
fn no_table_is_too_wide() {
    let pages = pages();
    let wide = pages.iter().filter(|(_, page)| page.columns > COLUMNS_MAX);
    let offenders: Vec<String> = wide.map(|(path, _)| path.display().to_string()).collect();
    let remedy = format!("keep tables to {COLUMNS_MAX} columns");
    assert_none(&offenders, &remedy);
}

/// The texts in quotes of a source file's part that begins and ends with certain words.
fn quoted(file: &str, begin: &str, end: &str) -> Vec<String> {
    let text = read(Path::new(file));
    let (_, part) = text.split_once(begin).expect("the part is there");
    let (part, _) = part.split_once(end).expect("the part has an end");
    let code = part.lines().filter(|line| !line.trim().starts_with("//"));
    let quoted =
        code.filter_map(|line| Some(line.split_once('"')?.1.split_once('"')?.0.to_owned()));
    let quoted: Vec<String> = quoted.collect();
    assert!(quoted.len() > 5, "the words of {file} were found");
    quoted
}

/// Fails unless a page has each of the words as code.
#[track_caller]
fn assert_explained(page: &str, words: &[String]) {
    let text = read(Path::new(page));
    let missing = words
        .iter()
        .filter(|word| !text.contains(&format!("`{word}`")));
    let missing: Vec<String> = missing.cloned().collect();
    assert_none(&missing, &format!("explain it in {page}"));
}

#[test]
fn every_event_of_a_step_is_explained() {
    let reasons = quoted("src/model/src/controller/event.rs", "OF_STEPS: [", "];");
    assert_explained("docs/conditions.md", &reasons);
}

#[test]
fn every_label_and_annotation_is_explained() {
    let mut names = quoted(
        "src/model/src/api/label.rs",
        "use std",
        "/// The two halves",
    );
    names.retain(|name| name.contains('/'));
    assert_explained("docs/labels.md", &names);
}

/// Fields of `value` that `schema` does not have.
fn unknown_fields(path: &str, value: &Value, schema: &JSONSchemaProps) -> Vec<String> {
    let (fields, items) = (value.as_object(), value.as_array());
    if let (Some(fields), Some(known)) = (fields, &schema.properties) {
        let within = fields.iter().flat_map(|(name, value)| {
            let path = format!("{path}.{name}");
            match known.get(name) {
                Some(schema) => unknown_fields(&path, value, schema),
                // The operator validates these fields when it resolves the spec.
                None if schema.x_kubernetes_preserve_unknown_fields == Some(true) => Vec::new(),
                None => vec![path],
            }
        });
        return within.collect();
    }
    if let (Some(items), Some(JSONSchemaPropsOrArray::Schema(schema))) = (items, &schema.items) {
        let within = items
            .iter()
            .flat_map(|item| unknown_fields(path, item, schema));
        return within.collect();
    }
    Vec::new()
}

/// What is wrong with a Pipeline that the documentation shows, or with a part of one.
fn mistakes(value: &Value) -> Vec<String> {
    let definition = crd::definition();
    let schema = definition.spec.versions[0].schema.as_ref();
    let schema = schema.and_then(|schema| schema.open_api_v3_schema.as_ref());
    let schema = schema.expect("the definition has a schema");
    let spec = &schema.properties.as_ref().expect("it has fields")["spec"];
    unknown_fields("spec", &value["spec"], spec)
}

#[test]
fn every_pipeline_that_is_shown_is_accepted() {
    let mut offenders = Vec::new();
    let mut shown = 0;
    for (path, page) in pages() {
        let blocks = page
            .blocks
            .iter()
            .filter(|(language, _)| language == "yaml");
        for document in blocks.flat_map(|(_, text)| text.split("\n---\n")) {
            let value: Value = serde_saphyr::from_str(document)
                .unwrap_or_else(|error| panic!("{}: {error}\n{document}", path.display()));
            if value["kind"] != "Pipeline" {
                continue;
            }
            shown += 1;
            let unknown = mistakes(&value);
            let refused = match serde_json::from_value::<Pipeline>(value) {
                Ok(pipeline) => resolve(&pipeline.as_new_group(), &Defaults::default())
                    .err()
                    .map(|error| error.to_string()),
                Err(error) => Some(error.to_string()),
            };
            let all = unknown.into_iter().chain(refused);
            offenders.extend(all.map(|why| format!("{}: {why}", path.display())));
        }
    }
    assert!(shown > 0, "the documentation shows Pipelines");
    assert_none(&offenders, "show what the definition accepts");
}

#[test]
fn every_patch_that_is_shown_is_accepted() {
    let mut offenders = Vec::new();
    let mut shown = 0;
    for path in pages().into_keys() {
        let text = read(&path);
        let patches = text.split("kubectl patch pipeline ").skip(1);
        for patch in patches.filter_map(|rest| rest.split_once("-p '")?.1.split_once('\'')) {
            shown += 1;
            let value: Value = serde_json::from_str(patch.0)
                .unwrap_or_else(|error| panic!("{}: {error}\n{}", path.display(), patch.0));
            let all = mistakes(&value).into_iter();
            offenders.extend(all.map(|why| format!("{}: {why}", path.display())));
        }
    }
    assert!(shown > 0, "the documentation shows patches");
    assert_none(&offenders, "change only what the definition has");
}
