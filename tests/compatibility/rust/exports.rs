//! Walks rustdoc's JSON from each library's root, through re-exports, and collects what a program can use.

use serde_json::Value;

use super::signature::{Printer, tagged};
use crate::surface::{Surface, items, word};

/// The automatic traits that programs rely on. The others differ between toolchains.
const AUTO_TRAITS: [&str; 3] = ["Send", "Sync", "Unpin"];

/// The JSON document of each library.
pub(super) struct Libraries(pub(super) Vec<Value>);

/// An entry in a library's index.
#[derive(Clone, Copy)]
struct Item<'a> {
    library: &'a Value,
    entry: &'a Value,
}

impl<'a> Item<'a> {
    fn find(library: &'a Value, id: &Value) -> Option<Self> {
        let entry = library["index"].get(id.to_string())?;
        Some(Self { library, entry })
    }

    /// The items with these IDs. A private tuple field has none.
    fn all(self, ids: &'a Value) -> impl Iterator<Item = Self> {
        items(ids).filter_map(move |id| Self::find(self.library, id))
    }

    fn name(self) -> &'a str {
        self.entry["name"].as_str().unwrap_or_default()
    }

    fn inner(self) -> (&'a str, &'a Value) {
        tagged(&self.entry["inner"])
    }

    fn printer(self) -> Printer<'a> {
        Printer(&self.library["paths"])
    }

    fn is_exhaustive(self) -> bool {
        !items(&self.entry["attrs"]).any(|it| word(it).contains("non_exhaustive"))
    }

    /// The words for a function, constant, alias or field that is known as `name`.
    fn words(self, name: &str) -> Vec<String> {
        let (printer, (kind, inner)) = (self.printer(), self.inner());
        match kind {
            "function" => {
                let is_const = inner["header"]["is_const"] == true;
                let constant = is_const.then(|| format!("const:{name}"));
                [printer.function(name, inner)]
                    .into_iter()
                    .chain(constant)
                    .collect()
            }
            "struct_field" => vec![format!("{name}:{}", printer.type_(inner))],
            "assoc_const" | "constant" | "static" => {
                vec![format!("{name}:{}", printer.type_(&inner["type"]))]
            }
            "assoc_type" | "type_alias" => {
                vec![format!("{name}={}", printer.type_(&inner["type"]))]
            }
            _ => vec![name.to_owned()],
        }
    }
}

impl Libraries {
    pub(super) fn surface(&self) -> Surface {
        let mut surface = Surface::default();
        for library in &self.0 {
            let root = Item::find(library, &library["root"]).expect("a library has a root");
            self.add_members(&mut surface, root.name(), root);
        }
        surface
    }

    /// The item that a `use` names, if one of these libraries defines it.
    fn imported<'a>(&'a self, library: &'a Value, id: &Value) -> Option<Item<'a>> {
        Item::find(library, id).or_else(|| {
            let wanted = library["paths"].get(id.to_string())?;
            self.0.iter().find_map(|other| {
                let mut paths = other["paths"].as_object()?.iter();
                let is_wanted =
                    |it: &Value| it["path"] == wanted["path"] && it["kind"] == wanted["kind"];
                let (id, _) = paths.find(|(_, it)| it["crate_id"] == 0 && is_wanted(it))?;
                Item::find(other, &id.parse::<Value>().ok()?)
            })
        })
    }

    fn add_members(&self, surface: &mut Surface, path: &str, module: Item<'_>) {
        surface.add(path, [""; 0]);
        for member in module.all(&module.inner().1["items"]) {
            let ("use", import) = member.inner() else {
                self.add_item(surface, path, member.name(), member);
                continue;
            };
            let name = word(&import["name"]);
            match self.imported(member.library, &import["id"]) {
                Some(module) if import["is_glob"] == true => {
                    self.add_members(surface, path, module);
                }
                Some(item) => self.add_item(surface, path, &name, item),
                None => surface.add(path, [name]),
            }
        }
    }

    fn add_item(&self, surface: &mut Surface, parent: &str, name: &str, item: Item<'_>) {
        let (path, (kind, inner)) = (format!("{parent}::{name}"), item.inner());
        match kind {
            "module" if inner["is_stripped"] == true => {}
            "module" => self.add_members(surface, &path, item),
            "enum" | "struct" | "trait" => {
                surface.add(
                    &path,
                    [format!(
                        "{kind}{}",
                        item.printer().generics(&inner["generics"])
                    )],
                );
                match kind {
                    "enum" => add_variants(surface, &path, item),
                    "struct" => add_fields(surface, &path, item),
                    _ => add_trait_items(surface, &path, item),
                }
                for block in item.all(&inner["impls"]) {
                    add_impl(surface, &path, block);
                }
            }
            _ => surface.add(parent, item.words(name)),
        }
    }
}

fn add_variants(surface: &mut Surface, path: &str, item: Item<'_>) {
    let inner = item.inner().1;
    for variant in item.all(&inner["variants"]) {
        let name = variant.name();
        if variant.inner().1["kind"] == "plain" && variant.is_exhaustive() {
            surface.add(path, [name]);
        } else {
            add_fields(surface, &format!("{path}::{name}"), variant);
        }
        if item.is_exhaustive() && inner["has_stripped_variants"] == false {
            surface.add(&format!("full match of {path}"), [format!("{name}!")]);
        }
    }
}

/// Adds the fields of a struct or a variant.
fn add_fields(surface: &mut Surface, path: &str, item: Item<'_>) {
    let (shape, inner) = tagged(&item.inner().1["kind"]);
    let (shape, ids) = match (shape, inner) {
        (_, Value::Null) => ("unit", inner),
        ("tuple", _) => ("tuple", inner),
        _ => ("named", &inner["fields"]),
    };
    for field in item.all(ids) {
        surface.add(path, field.words(field.name()));
    }
    let has_private = inner["has_stripped_fields"] == true || items(ids).any(Value::is_null);
    if item.is_exhaustive() && !has_private {
        let required = item.all(ids).map(|field| format!("{}!", field.name()));
        surface.add(
            &format!("full literal of {path}"),
            required.chain([format!("({shape})")]),
        );
    } else {
        surface.add(path, [""; 0]);
    }
}

fn add_trait_items(surface: &mut Surface, path: &str, item: Item<'_>) {
    let inner = item.inner().1;
    let bounds = items(&inner["bounds"]).map(|it| format!("Self:{}", item.printer().bound(it)));
    surface.add(path, bounds.flat_map(|bound| [format!("{bound}!"), bound]));
    for member in item.all(&inner["items"]) {
        let (name, (kind, inner)) = (member.name(), member.inner());
        surface.add(path, member.words(name));
        let has_default = match kind {
            "function" => inner["has_body"] == true,
            "assoc_const" => !inner["value"].is_null(),
            _ => !inner["type"].is_null(),
        };
        surface.add(path, (!has_default).then(|| format!("{name}!")));
    }
}

fn add_impl(surface: &mut Surface, path: &str, block: Item<'_>) {
    let (printer, inner) = (block.printer(), block.inner().1);
    if inner["trait"].is_null() {
        for member in block.all(&inner["items"]) {
            surface.add(path, member.words(member.name()));
        }
    } else if inner["blanket_impl"].is_null() && inner["is_negative"] == false {
        let name = printer.path(&inner["trait"]);
        let is_automatic = inner["is_synthetic"] == true
            || name == "StructuralPartialEq"
            || name == "TrivialClone";
        if !is_automatic || AUTO_TRAITS.contains(&name.as_str()) {
            let implementor = printer.type_(&inner["for"]);
            let is_own = path.rsplit("::").next() == implementor.split('<').next();
            surface.add(
                path,
                [if is_own {
                    format!("+{name}")
                } else {
                    format!("{implementor}+{name}")
                }],
            );
        }
    }
}
