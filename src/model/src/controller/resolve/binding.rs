//! Validates `spec.binding.template`, which adds keys to the binding Secret.

use std::collections::BTreeMap;

use super::Problems;
use crate::{
    api::BindingSpec,
    render::binding::{EXTERNAL_KEYS, KEYS, expand},
};

/// The longest key of a Secret.
const KEY_MAX: usize = 253;
/// How often all templates together may reference any key, and `certificates`, which can be large. Each reference makes a
/// copy in the memory of the operator, which other groups share.
const MENTIONS_MAX: [(&str, usize); 2] = [("$(", 256), ("$(certificates)", 4)];

pub(super) fn resolve(spec: &BindingSpec, problems: &mut Problems) -> BTreeMap<String, String> {
    for (key, text) in &spec.template {
        let field = format!("spec.binding.template[{key}]");
        let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_.".contains(c);
        let is_path = key == "." || key.starts_with("..");
        if KEYS.contains(&key.as_str()) {
            problems.add(&field, "is a built-in key; choose another name");
        } else if is_path || !(1..=KEY_MAX).contains(&key.len()) || !key.chars().all(is_plain) {
            problems.add(
                &field,
                "is not a valid Secret key; use letters, digits, '-', '_' and '.'",
            );
        }
        if let Err(unknown) = expand(text, &BTreeMap::new()) {
            let known = [&KEYS[..], &EXTERNAL_KEYS].concat().join(", ");
            problems.add(
                &field,
                format!("$({unknown} is unknown; use $(KEY) with one of {known}"),
            );
        }
    }
    for (mention, most) in MENTIONS_MAX {
        let texts = spec.template.values();
        let count = texts.flat_map(|text| text.matches(mention)).count();
        if count > most {
            let why = format!("{mention:?} appears {count} times; the limit is {most}");
            problems.add("spec.binding.template", why);
        }
    }
    spec.template.clone()
}
