//! Finds the possible passwords, user names and certificates in a pod's arguments, environment, Secrets and `ConfigMaps`. They are only
//! candidates: the caller tries them at the server. Pure.

use std::{fmt, sync::LazyLock};

use regex::Regex;
use sha2::{Digest as _, Sha256};

use super::material::{Place, Text};
use crate::{
    api::access::CLIENT_USER,
    certificate::{self, Certificate},
    render::{hash, tls},
};

/// A longer text is no password.
const PASSWORD_BYTES_MAX: usize = 1024;

fn pattern(text: &str) -> Regex {
    Regex::new(text).expect("the pattern is valid")
}

/// The value of a directive with a password, in a file or on a command line.
static PASSWORD_DIRECTIVE: LazyLock<Regex> = LazyLock::new(|| {
    pattern(r#"(?:requirepass|masterauth|primaryauth)[ \t]+(?:"([^"\n]+)"|'([^'\n]+)'|(\S+))"#)
});
/// The name and the rules of an ACL user.
static USER_LINE: LazyLock<Regex> =
    LazyLock::new(|| pattern(r#"(?:^|[\s"'-])user[ \t]+([\w.:@-]+)[ \t]+([^\n]*)"#));

#[derive(Clone, Eq, PartialEq)]
pub(crate) struct Password {
    pub(crate) value: String,
    pub(crate) place: Place,
    /// The key of the Secret, if that holds the password and nothing else.
    pub(crate) key: Option<String>,
}

impl fmt::Debug for Password {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "a password in {}", self.place)
    }
}

impl Password {
    /// As `ACL LIST` shows it.
    pub(crate) fn hash(&self) -> String {
        hash::hex(&Sha256::digest(&self.value))
    }
}

/// Each possible password once. Those that a manifest can refer to come first.
pub(crate) fn passwords(texts: &[Text]) -> Vec<Password> {
    let mut all: Vec<Password> = Vec::new();
    for text in texts {
        let mut add = |value: &str| {
            let is_whole = value == text.content && matches!(text.place, Place::Secret(_));
            all.push(Password {
                value: value.to_owned(),
                place: text.place.clone(),
                key: is_whole.then(|| text.key.clone()),
            });
        };
        let key = text.key.to_lowercase();
        let is_named = key.contains("pass") || key.contains("auth");
        // A shell drops the newline at the end of a file.
        let line = text.content.trim_end_matches('\n');
        if !line.contains('\n') && (is_named || matches!(text.place, Place::Secret(_))) {
            add(line);
        }
        for found in PASSWORD_DIRECTIVE.captures_iter(&text.content) {
            found
                .iter()
                .skip(1)
                .flatten()
                .for_each(|it| add(it.as_str()));
        }
        for found in USER_LINE.captures_iter(&text.content) {
            let rules = found[2].split_whitespace();
            let rules = rules.map(|it| it.trim_matches(['"', '\'']));
            rules
                .filter_map(|it| it.strip_prefix('>'))
                .for_each(&mut add);
        }
    }
    all.retain(|it| (1..=PASSWORD_BYTES_MAX).contains(&it.value.len()));
    all.sort_by_key(|it| it.key.is_none());
    unique(all, |a, b| a.value == b.value)
}

/// The possible names of users, beginning with the one that the user `named`, or else with `default`.
pub(super) fn users(texts: &[Text], named: Option<&str>) -> Vec<String> {
    let mut all: Vec<&str> = named.into_iter().chain([CLIENT_USER]).collect();
    for text in texts {
        let lines = USER_LINE.captures_iter(&text.content);
        all.extend(lines.filter_map(|it| Some(it.get(1)?.as_str())));
        // A server logs the names of refused users, so no password may be tried as one.
        let key = text.key.to_lowercase();
        if key.ends_with("username")
            || (key.ends_with("user") && !matches!(text.place, Place::Secret(_)))
        {
            all.push(text.content.trim());
        }
        if matches!(text.place, Place::Secret(_)) {
            all.push(text.key.trim_end_matches("-password"));
        }
    }
    all.retain(|it| !it.is_empty());
    unique(all.into_iter().map(str::to_owned).collect(), String::eq)
}

fn unique<T>(all: Vec<T>, is_same: impl Fn(&T, &T) -> bool) -> Vec<T> {
    let mut kept: Vec<T> = Vec::new();
    for item in all {
        if !kept.iter().any(|it| is_same(it, &item)) {
            kept.push(item);
        }
    }
    kept
}

/// A server's certificate with its key and CA.
#[derive(Clone, Debug)]
pub(crate) struct Certificates {
    /// The Secret with the key.
    pub(crate) secret: String,
    /// Whether that Secret has all three under the keys that a Pipeline reads.
    pub(crate) is_standard: bool,
    pub(crate) certificate: Certificate,
    pub(crate) authorities: Vec<String>,
}

/// The first private key in a Secret, the certificate that belongs to it, and the CA.
pub(crate) fn certificates(texts: &[Text]) -> Option<Certificates> {
    let holding = |word| texts.iter().filter(move |it| it.content.contains(word));
    let provider = rustls::crypto::ring::default_provider();
    holding("PRIVATE KEY-----").find_map(|key| {
        let Place::Secret(secret) = &key.place else {
            return None;
        };
        let with = |chain: &Text| Certificate {
            chain: chain.content.clone(),
            key: key.content.clone(),
        };
        let mut all: Vec<&Text> = holding("BEGIN CERTIFICATE").collect();
        all.sort_by_key(|it| (it.place != key.place, it.key != tls::CERTIFICATE));
        let mut chains = all.iter();
        let chain = chains.find(|it| certificate::identity(&with(it), &provider).is_ok())?;
        let is_authority = |it: &&&Text| it.key.to_lowercase().contains("ca");
        // A self-signed certificate is its own CA.
        let authority = all.iter().find(is_authority).unwrap_or(chain);
        let found = [chain, &key, authority].map(|it| (&it.place, it.key.as_str()));
        Some(Certificates {
            secret: secret.clone(),
            is_standard: found
                == [tls::CERTIFICATE, tls::KEY, tls::AUTHORITY].map(|it| (&key.place, it)),
            certificate: with(chain),
            authorities: certificate::split(&authority.content),
        })
    })
}
