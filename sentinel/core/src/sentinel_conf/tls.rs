//! Validates the names and values of the `tls-*` directives, and keeps passphrases out of error messages.
//!
//! The engine reads no files, so the Duke program loads the certificates and applies these settings.

use std::collections::BTreeMap;

use super::ConfError;

const YES_NO: &[&str] = &[
    "tls-cluster",
    "tls-prefer-server-ciphers",
    "tls-replication",
    "tls-session-caching",
];
const NUMBERS: &[&str] = &[
    "tls-auto-reload-interval",
    "tls-session-cache-size",
    "tls-session-cache-timeout",
];
const TEXTS: &[&str] = &[
    "tls-ca-cert-dir",
    "tls-ca-cert-file",
    "tls-cert-file",
    "tls-ciphers",
    "tls-ciphersuites",
    "tls-client-cert-file",
    "tls-client-key-file",
    "tls-client-key-file-pass",
    "tls-dh-params-file",
    "tls-key-file",
    "tls-key-file-pass",
];
/// The directives whose values are secret.
const PHRASES: &[&str] = &["tls-client-key-file-pass", "tls-key-file-pass"];
/// The directives with a fixed set of values, spelled as in Redis Sentinel's errors.
const CHOICES: &[(&str, &[&str])] = &[
    ("tls-auth-clients", &["no", "yes", "optional"]),
    ("tls-auth-clients-user", &["CN", "URI", "off"]),
];
const PROTOCOLS: &[&str] = &["tlsv1", "tlsv1.1", "tlsv1.2", "tlsv1.3"];

/// Parses a file that contains only TLS directives, in the syntax of `sentinel.conf`.
///
/// # Errors
/// The first line that is not a TLS directive or has an invalid value.
pub fn read(text: &str) -> Result<BTreeMap<String, String>, ConfError> {
    let mut tls = BTreeMap::new();
    for (index, line) in text.lines().enumerate() {
        let line = line.trim();
        if line.is_empty() || line.starts_with('#') {
            continue;
        }
        let (name, value) = line.split_once(char::is_whitespace).unwrap_or((line, ""));
        let obeyed = obey(&mut tls, &name.to_ascii_lowercase(), value.trim());
        obeyed.map_err(|reason| ConfError {
            line: index.saturating_add(1),
            text: shown(line),
            reason,
        })?;
    }
    Ok(tls)
}

/// A configuration line for an error message, with any passphrase removed.
pub(super) fn shown(line: &str) -> String {
    let lower = line.to_ascii_lowercase();
    let end = PHRASES
        .iter()
        .find_map(|name| Some(lower.find(name)?.saturating_add(name.len())));
    // Cut everything after the directive's name, even if no space follows it.
    end.and_then(|end| line.get(..end))
        .unwrap_or(line)
        .to_owned()
}

/// Validates and stores one directive. Values from a fixed set are stored in lower case.
pub(super) fn obey(
    tls: &mut BTreeMap<String, String>,
    name: &str,
    value: &str,
) -> Result<(), String> {
    let lower = value.to_ascii_lowercase();
    let kept = if YES_NO.contains(&name) {
        if !["yes", "no"].contains(&lower.as_str()) {
            return Err("argument must be 'yes' or 'no'".to_owned());
        }
        lower
    } else if NUMBERS.contains(&name) {
        if value.parse::<u32>().is_err() {
            return Err("argument couldn't be parsed into an integer".to_owned());
        }
        lower
    } else if let Some((_, choices)) = CHOICES.iter().find(|(known, _)| *known == name) {
        if !choices.iter().any(|it| it.eq_ignore_ascii_case(value)) {
            return Err(format!(
                "argument(s) must be one of the following: {}",
                choices.join(", ")
            ));
        }
        lower
    } else if name == "tls-protocols" {
        if !lower
            .split_whitespace()
            .all(|word| PROTOCOLS.contains(&word))
        {
            return Err("protocols are TLSv1, TLSv1.1, TLSv1.2 and TLSv1.3".to_owned());
        }
        lower
    } else if TEXTS.contains(&name) {
        value.to_owned()
    } else {
        return Err("Bad directive or wrong number of arguments".to_owned());
    };
    tls.insert(name.to_owned(), kept);
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn kept(name: &str, value: &str) -> Result<String, String> {
        let mut tls = BTreeMap::new();
        obey(&mut tls, name, value)?;
        Ok(tls.remove(name).unwrap_or_default())
    }

    #[test]
    fn choices_are_kept_in_lower_case_and_paths_as_they_stand() {
        assert_eq!(kept("tls-replication", "YES").as_deref(), Ok("yes"));
        assert_eq!(
            kept("tls-auth-clients", "Optional").as_deref(),
            Ok("optional")
        );
        assert_eq!(kept("tls-auth-clients-user", "Cn").as_deref(), Ok("cn"));
        assert_eq!(kept("tls-cert-file", "/A b").as_deref(), Ok("/A b"));
        assert_eq!(kept("tls-protocols", "TLSv1.3").as_deref(), Ok("tlsv1.3"));
    }

    #[test]
    fn a_file_of_its_own_holds_nothing_else() {
        let text = "# made\n\nTLS-cert-file /a b.crt\n tls-replication yes\n";
        let read = read(text).unwrap();
        assert_eq!(read["tls-cert-file"], "/a b.crt");
        assert_eq!(read["tls-replication"], "yes");
        let error = super::read("tls-replication yes\nport 7\n").unwrap_err();
        assert_eq!((error.line, error.text.as_str()), (2, "port 7"));
    }

    #[test]
    fn errors_show_lines_without_pass_phrases() {
        for (line, expected) in [
            ("tls-key-file-pass my secret", "tls-key-file-pass"),
            (
                "TLS-client-key-file-pass \"secret",
                "TLS-client-key-file-pass",
            ),
            ("tls-key-file-pass=secret", "tls-key-file-pass"),
            ("tls-key-file my key", "tls-key-file my key"),
        ] {
            let conf = crate::sentinel_conf::Conf::read(line, &[]).unwrap_err();
            assert_eq!(conf.text, expected);
            assert!(!conf.to_string().contains("secret"), "{conf}");
        }
    }

    #[test]
    fn what_stock_does_not_know_is_no_directive() {
        for (name, value) in [
            ("tls-replication", "maybe"),
            ("tls-auth-clients", "perhaps"),
            ("tls-auth-clients-user", "yes"),
            ("tls-protocols", "SSLv3"),
            ("tls-session-cache-size", "many"),
            ("tls-everything", "yes"),
        ] {
            assert!(kept(name, value).is_err(), "{name} {value}");
        }
    }
}
