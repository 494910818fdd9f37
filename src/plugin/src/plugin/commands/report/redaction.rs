//! Removes possible secrets from objects and logs before they are written into a report. Pure.
//!
//! Annotations keep their value only if they are on a list. Environment variables lose every value. Directives and command lines
//! lose what follows a name that suggests a password, and URLs in objects lose their credentials. Secrets never pass through here,
//! because their data is not read.

use serde_json::{Map, Value};

use crate::api::label;

/// The placeholder for a removed value.
const REDACTED: &str = "(left out)";

/// The annotations that are known to hold no secret.
const ANNOTATIONS: &[&str] = &[
    label::ACCEPT_DATA_LOSS,
    label::CANDIDATE,
    label::CLOSED_BECAUSE,
    label::DEFAULT_IMAGE,
    label::DEFAULTS,
    label::GROWN_MEMORY,
    label::HASH,
    label::LIVE_DIRECTIVES,
    label::MADE_FOR,
    label::OUTDATED,
    label::RESTARTED_AT,
    label::SUPERSEDED,
    label::SWITCHOVER_TO,
    "deployment.kubernetes.io/revision",
    "kubectl.kubernetes.io/default-container",
];

/// A directive or option whose name contains one of these is assumed to have a secret value.
const SECRET_WORDS: &[&str] = &["pass", "auth", "secret", "token", "credential", "user"];

/// Names that contain one of [`SECRET_WORDS`], but have no secret value.
const HARMLESS: &[&str] = &["tls-auth-clients", "users"];

/// The option of `redis-cli` that takes a password.
const PASSWORD_OPTION: &str = "-a";

/// Fields with messages of the operator or Kubernetes. They contain a secret only if they quote a server's output.
const SENTENCES: &[&str] = &["cause", "message", "phaseReason"];

/// Redacts an object recursively.
pub(super) fn redact(value: &mut Value) {
    match value {
        Value::Object(fields) => redact_fields(fields),
        Value::Array(items) => redact_items(items),
        Value::String(text) => *text = lines(text),
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}

fn redact_fields(fields: &mut Map<String, Value>) {
    // This field is long, and does not help with a bug report.
    fields.remove("managedFields");
    for (key, value) in fields.iter_mut() {
        match (key.as_str(), value) {
            ("annotations", Value::Object(annotations)) => {
                for (name, text) in annotations {
                    if name == label::CLASS {
                        redact_json(text);
                    } else if !ANNOTATIONS.contains(&name.as_str()) {
                        *text = REDACTED.into();
                    }
                }
            }
            ("config", Value::Object(directives)) => {
                for (name, value) in directives {
                    if is_secret(name) {
                        *value = REDACTED.into();
                    } else {
                        redact(value);
                    }
                }
            }
            ("defaults", text @ Value::String(_)) => redact_json(text),
            // Names of fields, which would be mistaken for an option and its password.
            ("held", Value::Array(paths)) if paths.iter().all(Value::is_string) => {}
            ("env", Value::Array(variables)) => {
                for value in variables.iter_mut().filter_map(|one| one.get_mut("value")) {
                    *value = REDACTED.into();
                }
            }
            (key, Value::String(text)) if SENTENCES.contains(&key) => *text = sentence(text),
            (_, value) => redact(value),
        }
    }
}

/// Redacts an object that is stored as JSON text, such as the defaults of a class.
fn redact_json(text: &mut Value) {
    let parsed = text.as_str().and_then(|it| it.parse::<Value>().ok());
    *text = match parsed {
        Some(mut object) => {
            redact(&mut object);
            object.to_string().into()
        }
        None => REDACTED.into(),
    };
}

/// Redacts a list of arguments, including each one that follows the name of a password.
fn redact_items(items: &mut [Value]) {
    let mut follows = false;
    for item in items {
        redact(item);
        let Value::String(word) = item else {
            follows = false;
            continue;
        };
        let names = (is_secret(word) || word == PASSWORD_OPTION) && !word.contains([' ', '=']);
        if follows {
            REDACTED.clone_into(word);
        }
        follows = names;
    }
}

/// Removes the credentials from URLs such as `redis://user:password@host`.
fn without_logins(text: &str) -> String {
    let mut parts = text.split("://");
    let first = parts.next().unwrap_or_default().to_owned();
    parts.fold(first, |before, part| {
        let end = part.find(|c: char| c.is_whitespace() || "/'\"".contains(c));
        let host = part.get(..end.unwrap_or(part.len())).unwrap_or_default();
        let login = host.rfind('@').and_then(|at| part.get(at..));
        match login {
            Some(rest) => format!("{before}://{REDACTED}{rest}"),
            None => format!("{before}://{part}"),
        }
    })
}

/// Removes credentials from URLs, and from each line whatever follows the name of a password.
fn lines(text: &str) -> String {
    parts(&without_logins(text), &['\n'], |line| {
        directive_without_secret(line).or_else(|| command_without_secret(line))
    })
}

/// Redacts a log whose lines begin with a timestamp. A server logs the directive that it cannot parse.
pub(super) fn log(text: &str) -> String {
    parts(text, &['\n'], |line| {
        let (time, said) = line.split_once(' ')?;
        Some(format!("{time} {}", directive_without_secret(said)?))
    })
}

/// Redacts a message that may quote a failed server's last output, in which a directive follows `>>>`.
pub(super) fn sentence(text: &str) -> String {
    parts(text, &['\n', '|'], |part| {
        let (before, quoted) = part.split_once(">>>")?;
        Some(format!("{before}>>> {}", directive_without_secret(quoted)?))
    })
}

/// Splits a text after each of `ends`, and replaces the parts for which `anew` returns a value.
fn parts(text: &str, ends: &[char], anew: impl Fn(&str) -> Option<String>) -> String {
    let parts = text.split_inclusive(ends).map(|part| {
        let said = part.trim_end_matches(ends);
        let end = part.get(said.len()..).unwrap_or_default();
        anew(said).map_or_else(|| part.to_owned(), |said| said + end)
    });
    parts.collect()
}

/// Cuts a command line after the first option (`--pass x`) or variable (`PASSWORD=x`) whose name suggests a secret.
fn command_without_secret(line: &str) -> Option<String> {
    let mut end = 0_usize;
    for word in line.split_inclusive([' ', '\t', '=']) {
        end = end.saturating_add(word.len());
        let name = word.trim_matches(|c: char| c.is_whitespace() || "='\"".contains(c));
        let is_followed = end < line.len();
        let is_option = name.starts_with('-') || word.ends_with('=');
        if is_followed && (name == PASSWORD_OPTION || (is_option && is_secret(name))) {
            return Some(format!("{}{REDACTED}", line.get(..end)?));
        }
    }
    None
}

/// Removes the value from a directive or option whose name suggests a secret. `None` for any other line.
fn directive_without_secret(line: &str) -> Option<String> {
    let words = line.trim_start_matches(|c: char| c.is_whitespace() || "'\">".contains(c));
    let at = words.find([' ', '\t', '='])?;
    let (name, rest) = words.split_at_checked(at)?;
    let (first, second) = (is_secret(name), rest.split_whitespace().next());
    // As in `sentinel auth-pass mymaster …`.
    let second = name == "sentinel" && second.is_some_and(is_secret);
    let has_secret = (first || second) && is_directive(name);
    has_secret.then(|| format!("{name} {REDACTED}"))
}

/// Whether a word has the form of a directive or option, as opposed to the capitalised start of a sentence.
fn is_directive(word: &str) -> bool {
    word.chars()
        .all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || "-_".contains(c))
}

fn is_secret(word: &str) -> bool {
    let word = word.trim_start_matches('-').to_ascii_lowercase();
    let sounds_so = SECRET_WORDS.iter().any(|secret| word.contains(secret));
    sounds_so && !HARMLESS.contains(&word.as_str())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn secret_directives_in_the_config_map_are_redacted() {
        let mut spec = json!({ "config": { "ldap.bind-passwd": "canary", "hz": 20 } });
        redact(&mut spec);
        assert_eq!(
            spec["config"],
            json!({ "ldap.bind-passwd": REDACTED, "hz": 20 })
        );
    }

    #[test]
    fn the_defaults_of_a_class_are_redacted_like_a_spec() {
        let containers = json!([{ "env": [{ "name": "KEY", "value": "canary" }] }]);
        let data =
            json!({ "image": "redis:8", "podTemplate": { "spec": { "containers": containers } } });
        let revision =
            json!({ "defaults": json!({ "pipeline": data }).to_string(), "held": ["auth", "tls"] });
        let class = json!({ "applied": revision });
        let mut object = json!({
            "metadata": { "annotations": { "kubernetes.lol/class": class.to_string() } },
            "status": { "class": class, "maintenance": { "update": { "class": revision } } },
            "broken": { "defaults": "{canary" },
        });
        redact(&mut object);
        let text = object.to_string();
        assert!(!text.contains("canary"), "{text}");
        assert_eq!(
            ["redis:8", "tls"].map(|it| text.matches(it).count()),
            [3, 3]
        );
    }

    #[test]
    fn no_secret_is_left_in_what_people_write() {
        let mut object = json!({
            "metadata": {
                "name": "pipeline-oolong",
                "managedFields": [{ "manager": "kubectl" }],
                "annotations": {
                    "kubectl.kubernetes.io/last-applied-configuration": "{\"password\":\"canary\"}",
                    "vault.example.com/role": "canary",
                    "kubernetes.lol/hash": "1234",
                },
            },
            "spec": {
                "pipeline": { "customConfig": [
                    "masterauth canary", "tls-key-file-pass \"canary\"", "maxmemory 1gb", "tls-auth-clients no",
                ] },
                "containers": [{
                    "name": "pipeline",
                    "command": ["redis-server", "--requirepass", "canary", "--port", "6379", "--pass=canary"],
                    "args": ["-c", "AWS_SECRET_KEY=canary restore; exec redis-server --tls-key-file-pass canary"],
                    "env": [
                        { "name": "AWS", "value": "canary" },
                        { "name": "POD_IP", "valueFrom": { "fieldRef": { "fieldPath": "status.podIP" } } },
                    ],
                }],
            },
            "data": {
                "redis.conf": "port 6379\nuser default on >canary ~* +@all\n  requirepass canary\nappendonly yes\n",
                "duke.conf": "sentinel auth-pass mymaster canary\nsentinel monitor mymaster 10.0.0.1 6379 2\n",
            },
            "status": { "message": "clients' passwords are those of spec.auth", "reason": "PasswordUnusable" },
        });
        redact(&mut object);
        let text = serde_saphyr::to_string(&object).unwrap();
        assert!(!text.contains("canary"), "{text}");
        insta::assert_snapshot!(text);
    }

    #[test]
    fn a_sentence_that_quotes_a_server_tells_no_password() {
        let text = "pipeline-oolong-0 ended: at line 7 | >>> 'user reader on #canary ~*' | Bad directive\nthe rest";
        let wanted =
            "pipeline-oolong-0 ended: at line 7 | >>> user (left out)| Bad directive\nthe rest";
        assert_eq!(sentence(text), wanted);
    }

    #[test]
    fn a_log_that_quotes_the_configuration_tells_no_password() {
        let text = "2026-12-20T12:00:00Z *** FATAL CONFIG FILE ERROR ***\n\
                    2026-12-20T12:00:00Z >>> 'requirepass canary'\n\
                    2026-12-20T12:00:01Z Bad directive or wrong number of arguments\n";
        let wanted = "2026-12-20T12:00:00Z *** FATAL CONFIG FILE ERROR ***\n\
                      2026-12-20T12:00:00Z requirepass (left out)\n\
                      2026-12-20T12:00:01Z Bad directive or wrong number of arguments\n";
        assert_eq!(log(text), wanted);
    }
}
