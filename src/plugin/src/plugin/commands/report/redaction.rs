//! Takes out of objects what may be a secret, before anything of them is written down. Pure.
//!
//! What is left is named, not guessed: of annotations those that mean something here, of environment variables no value,
//! of configuration no word that follows the name of a password. Secrets never come here; their data is not even read.

use serde_json::{Map, Value};

use crate::api::label;

/// What stands where something was.
const REDACTED: &str = "(left out)";

/// Annotations that may be read by anybody.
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

/// In the name of a directive or an option: what follows is a secret.
const SECRET_WORDS: &[&str] = &["pass", "auth", "secret", "token", "credential", "user"];

/// Directives that sound like one and are none.
const HARMLESS: &[&str] = &["tls-auth-clients", "users"];

/// The password of `redis-cli` stands behind it.
const PASSWORD_OPTION: &str = "-a";

/// Fields with sentences of the operator and of Kubernetes, which tell no secret unless they quote a server.
const SENTENCES: &[&str] = &["cause", "message", "phaseReason"];

/// Redacts an object, with all that is in it.
pub(super) fn redact(value: &mut Value) {
    match value {
        Value::Object(fields) => redact_fields(fields),
        Value::Array(items) => redact_items(items),
        Value::String(text) => *text = lines(text),
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}

fn redact_fields(fields: &mut Map<String, Value>) {
    // Who wrote which field when: long, and of no use to anybody here.
    fields.remove("managedFields");
    for (key, value) in fields.iter_mut() {
        match (key.as_str(), value) {
            ("annotations", Value::Object(annotations)) => {
                for (name, text) in annotations {
                    if !ANNOTATIONS.contains(&name.as_str()) {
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

/// The words of a command: the one behind the name of a password is redacted.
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

/// The same text without who logs in to an address, as in `redis://user:password@host`.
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

/// The same text, each line without what follows the name of a password.
fn lines(text: &str) -> String {
    parts(&without_logins(text), &['\n'], |line| {
        directive_without_secret(line).or_else(|| command_without_secret(line))
    })
}

/// A log, whose lines begin with their time. A server that cannot read its configuration quotes it.
pub(super) fn log(text: &str) -> String {
    parts(text, &['\n'], |line| {
        let (time, said) = line.split_once(' ')?;
        Some(format!("{time} {}", directive_without_secret(said)?))
    })
}

/// Sentences of which one may quote the last words of a server, which quote its configuration.
pub(super) fn sentence(text: &str) -> String {
    parts(text, &['\n', '|'], |part| {
        let (before, quoted) = part.split_once(">>>")?;
        Some(format!("{before}>>> {}", directive_without_secret(quoted)?))
    })
}

/// The same text, with some of its parts written anew; `ends` end them.
fn parts(text: &str, ends: &[char], anew: impl Fn(&str) -> Option<String>) -> String {
    let parts = text.split_inclusive(ends).map(|part| {
        let said = part.trim_end_matches(ends);
        let end = part.get(said.len()..).unwrap_or_default();
        anew(said).map_or_else(|| part.to_owned(), |said| said + end)
    });
    parts.collect()
}

/// A command without what follows the first option (`--pass x`) or variable (`PASSWORD=x`) that sounds like a secret.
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

/// A line that is a directive or an option with a secret in it, without that.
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

/// Whether a word looks like a name in a configuration or on a command line, rather than one of a sentence.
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
