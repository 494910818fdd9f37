//! The CEL rules that reject forbidden server directives.
//!
//! The API server's reply names every offending directive, so that a pasted redis.conf can be corrected in one step.

use kube::core::{Message, Rule};
use schemars::Schema;
use serde_json::json;

use crate::api::directive::{REDUNDANT, REFUSED, REFUSED_PREFIXES, value::SIZES};

const WHY: &str = "which the operator sets itself or which would break the group";

/// Adds the rules to the items of `customConfig`, because the API server reports each item that fails.
pub(crate) fn check_each_line(list: &mut Schema) {
    if let Some(line) = list.get_mut("items") {
        line["x-kubernetes-validations"] =
            json!([is_allowed(), has_our_value(), has_readable_sizes()]);
    }
}

/// The names of refused directives that have an entry in [`REDUNDANT`] (`has_value`), or of those that have none.
fn names(has_value: bool) -> impl Iterator<Item = String> {
    let all = REFUSED.iter().map(|(name, _)| (*name).to_owned());
    all.filter(move |name| REDUNDANT.iter().any(|(it, _)| it == name) == has_value)
}

fn refusal(rule: String) -> Rule {
    Rule::new(rule).message(Message::Expression(format!("'remove ' + self + ', {WHY}'")))
}

fn is_allowed() -> Rule {
    let begins = REFUSED_PREFIXES
        .iter()
        .map(|(prefix, _)| format!("{prefix}[-a-z0-9]*"));
    let refused = names(false).chain(begins).collect::<Vec<_>>().join("|");
    refusal(format!(r"!self.matches(r'(?i)^\s*({refused})(\s|$)')"))
}

/// Separate from [`is_allowed`], because a rule's cost grows with the length of its patterns and a combined rule exceeds the limit.
fn has_our_value() -> Rule {
    let refused = names(true).collect::<Vec<_>>().join("|");
    let redundant = REDUNDANT.iter().map(|(name, value)| {
        let value = value.replace('.', r"\.").replace('*', r"\*");
        // `\x22` and `\x27` are the double and the single quote.
        format!(r"{name}\s+[\x22\x27]?{}", value.replace(' ', r"\s+"))
    });
    let redundant = redundant.collect::<Vec<_>>().join("|");
    refusal(format!(
        r"!self.matches(r'(?i)^\s*({refused})(\s|$)') || self.matches(r'(?i)^\s*({redundant})[\x22\x27]?\s*$')"
    ))
}

fn has_readable_sizes() -> Rule {
    let names = SIZES.join("|");
    Rule::new(format!(r"!self.matches(r'(?i)^\s*({names})\s(.*\s)?[0-9.]+[KMGT]iB?(\s|$)')")).message(Message::Expression(
        "'servers cannot read the size in ' + self + '; write kb for Ki, mb for Mi, gb for Gi, as in maxmemory 1gb'".to_owned(),
    ))
}

/// The rule of the `config` map. The message tests each name, because the API server cannot estimate the cost of joining keys.
pub(crate) fn of_map() -> Rule {
    let exact = REFUSED.iter().map(|(name, _)| {
        let values = REDUNDANT.iter().filter(|(redundant, _)| redundant == name);
        let literals = values.flat_map(|(_, value)| {
            let number = value.parse::<u32>().ok().map(|it| it.to_string());
            number.into_iter().chain([format!("'{value}'")])
        });
        let mut tests = vec![format!("'{name}' in self")];
        tests.extend(literals.map(|it| format!("self['{name}'] != {it}")));
        (tests.join(" && "), (*name).to_owned())
    });
    let begins = REFUSED_PREFIXES.iter().map(|(prefix, _)| {
        (
            format!("self.exists(key, key.startsWith('{prefix}'))"),
            format!("{prefix}*"),
        )
    });
    let (tests, named): (Vec<String>, Vec<String>) = exact
        .chain(begins)
        .map(|(test, name)| (test.clone(), format!("({test} ? '{name}, ' : '')")))
        .unzip();
    Rule::new(format!("!({})", tests.join(" || "))).message(Message::Expression(format!(
        "'remove ' + {} + '{WHY}. Instead of cluster-enabled, create a ShardedPipeline'",
        named.join(" + ")
    )))
}
