//! Checks a converted Pipeline against the operator's rules and the CRD's limits. Rejected directives
//! and labels are removed. Other problems are reported for the user to fix.

use std::sync::LazyLock;

use anyhow::Context as _;
use regex::Regex;
use serde_json::{Value, json};

use super::{
    omission::{self, Omissions},
    tree,
};
use crate::{
    api::{Pipeline, ShardSpec, crd, directive, image, names, shard, sharded},
    controller::resolve::{Defaults, Problem, resolve},
    kubernetes::decode::Decode as _,
};

/// Further directives with values that make no difference in a converted group.
const REDUNDANT: [&str; 2] = ["cluster-enabled no", "logfile "];

static SCHEMA: LazyLock<Value> =
    LazyLock::new(|| json!(crd::definition().spec.versions[0].schema)["openAPIV3Schema"].take());

/// With `is_template`, the Pipeline's spec must also suit the shards of a `ShardedPipeline`.
pub(super) fn pipeline(
    mut draft: Value,
    is_template: bool,
    omitted: &mut Omissions,
) -> anyhow::Result<Pipeline> {
    let (kind, root) = if is_template {
        ("ShardedPipeline", "spec.template.")
    } else {
        ("Pipeline", "spec.")
    };
    let title = format!(
        "{kind}/{}",
        draft["metadata"]["name"].as_str().unwrap_or_default()
    );
    let mut report = |field: &str, why: &str| {
        let field = field.replacen("spec.", root, 1);
        let why = if is_template {
            omission::for_template(why)
        } else {
            why.to_owned()
        };
        omitted.add(format!("{title}, {field}"), why);
    };
    let parse = |draft: &Value| {
        Pipeline::decode_value(draft)
            .ok()
            .with_context(|| format!("{title} could not be built from this input"))
    };
    drop_unportable(&mut draft, &mut report);
    // Backwards, so that removing a line does not shift the indices still to come.
    for Problem { field, message } in problems(&parse(&draft)?, is_template).iter().rev() {
        if let Some(name) = remove(&mut draft, field) {
            report(
                &name,
                message
                    .trim_end_matches("; remove the line")
                    .trim_end_matches("; remove it"),
            );
        }
    }
    let mut pipeline = parse(&draft)?;
    pipeline.spec.drop_unknown_pod_fields();
    let mut rest = problems(&pipeline, is_template);
    check_limits(
        "spec",
        &json!(pipeline.spec),
        &SCHEMA["properties"]["spec"],
        &mut rest,
    );
    for Problem { field, mut message } in rest {
        if is_template && field == "metadata.name" {
            // The limit that was checked is that of a shard's longer name.
            message = message.replace(&names::NAME_MAX.to_string(), &sharded::NAME_MAX.to_string());
        }
        report(
            &field,
            &format!("{message}. Fix this before applying the {kind}"),
        );
    }
    Ok(pipeline)
}

fn problems(pipeline: &Pipeline, is_template: bool) -> Vec<Problem> {
    let (mut pipeline, mut defaults) = (pipeline.as_new_group(), Defaults::default());
    if is_template {
        // The last shard has the longest name.
        let last = ShardSpec {
            parent: pipeline.metadata.name.take().unwrap_or_default(),
            index: shard::SHARDS_MAX - 1,
            version: 1,
            ..ShardSpec::default()
        };
        pipeline.metadata.name = Some(shard::name(&last.parent, last.index));
        pipeline.spec.shard = Some(last.into());
        image::SHARDED.clone_into(&mut defaults.redis_image);
    }
    resolve(&pipeline, &defaults)
        .err()
        .map_or_else(Vec::new, |it| it.problems)
}

/// Drops redundant directives, and those whose paths would keep a server from starting.
fn drop_unportable(draft: &mut Value, report: &mut impl FnMut(&str, &str)) {
    let Some(Value::Array(lines)) = tree::get_mut(draft, "spec.pipeline.customConfig") else {
        return;
    };
    lines.retain(|line| {
        let Ok(Some(line)) = directive::parse(line.as_str().unwrap_or_default()) else { return true };
        if directive::is_redundant(&line) || REDUNDANT.contains(&format!("{} {}", line.name, line.value).as_str()) {
            return false;
        }
        let why = match line.name.as_str() {
            "logfile" => "servers log to standard output; use kubectl logs",
            "loadmodule" => "the new pods may lack this file; check the image, then add it to spec.pipeline.modules",
            _ => return true,
        };
        report(&format!("{} {}", line.name, line.value.split(' ').next().unwrap_or_default()), why);
        false
    });
}

/// Removes the directive, label or annotation at `field`, and returns its name.
fn remove(draft: &mut Value, field: &str) -> Option<String> {
    let (parent, key) = field.strip_suffix(']')?.split_once('[')?;
    let node = tree::get_mut(draft, parent)?;
    if !parent.ends_with(".customConfig") {
        return node.as_object_mut()?.remove(key).map(|_| field.to_owned());
    }
    let lines = node.as_array_mut()?;
    let index = key.parse().ok().filter(|index| *index < lines.len())?;
    let line = tree::text(&lines.remove(index));
    Some(
        line.chars()
            .take_while(|c| c.is_alphanumeric() || *c == '-')
            .collect(),
    )
}

/// Finds violations of the limits that only the API server enforces.
fn check_limits(field: &str, value: &Value, schema: &Value, problems: &mut Vec<Problem>) {
    let mut add = |message| {
        problems.push(Problem {
            field: field.to_owned(),
            message,
        });
    };
    for (keyword, size, unit) in [
        ("maxItems", value.as_array().map(Vec::len), "items"),
        (
            "maxProperties",
            value.as_object().map(serde_json::Map::len),
            "entries",
        ),
        (
            "maxLength",
            value.as_str().map(|it| it.chars().count()),
            "characters",
        ),
    ] {
        if let (Some(size), Some(limit)) = (size, schema[keyword].as_u64())
            && size as u64 > limit
        {
            add(format!("has {size} {unit}, but the limit is {limit}"));
        }
    }
    if let (Some(number), Some(limit)) = (value.as_f64(), schema["maximum"].as_f64())
        && number > limit
    {
        add(format!("must be at most {limit}"));
    }
    if let (Some(text), Some(pattern)) = (value.as_str(), schema["pattern"].as_str())
        && Regex::new(pattern).is_ok_and(|it| !it.is_match(text))
    {
        add(format!("must match {pattern}"));
    }
    for (key, inner) in value.as_object().into_iter().flatten() {
        let known = schema["properties"]
            .get(key)
            .unwrap_or_else(|| &schema["additionalProperties"]);
        check_limits(&tree::join(field, key), inner, known, problems);
    }
    for (index, item) in value.as_array().into_iter().flatten().enumerate() {
        check_limits(
            &format!("{field}[{index}]"),
            item,
            &schema["items"],
            problems,
        );
    }
}
