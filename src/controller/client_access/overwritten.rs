//! Keeps a password valid for a day after it was overwritten in a user's Secret. Pure.
//!
//! When a Secret is rotated in place, as secret managers do, clients keep using the previous password until they restart. Servers
//! do not report which password a client used, so the operator relies on a fixed grace period. Removing a key from the spec
//! revokes all of its passwords immediately.

use std::{collections::BTreeMap, fmt};

use jiff::Timestamp;
use k8s_openapi::api::core::v1::Secret;
use serde::{Deserialize, Serialize};

use super::{FIELD, passwords};
use crate::{
    api::access::ClientAccess,
    kubernetes::store::named_secret::Reading,
    render::{client, user::rotation::end_of_former},
};

/// The key of the [`PasswordHistory`] in the users Secret, where it survives a change of operator. No pod mounts it.
pub const HISTORY_JSON: &str = "history.json";
/// The most previous passwords that stay valid for one key. The oldest is dropped first.
const FORMER_MAX: usize = 24;
/// In seconds.
const HOUR: i64 = 3600;

/// The current and previous passwords of the keys that a spec names: by user, then by `key K of Secret/S`.
#[derive(Clone, Default, Deserialize, Eq, PartialEq, Serialize)]
pub struct PasswordHistory(BTreeMap<String, BTreeMap<String, KeyHistory>>);

/// The hashes of the passwords of one key.
#[derive(Clone, Deserialize, Eq, PartialEq, Serialize)]
struct KeyHistory {
    present: String,
    /// Oldest first, each with its expiry in seconds since 1970.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    former: Vec<(String, i64)>,
}

/// Where the passwords of one user come from.
#[derive(Debug)]
pub struct Source<'a> {
    /// The user's name.
    pub user: &'a str,
    /// The Secret's name.
    pub secret: &'a str,
    /// The keys that hold the passwords.
    pub keys: &'a [String],
    /// The Secret's current content.
    pub reading: Reading,
}

impl fmt::Debug for PasswordHistory {
    /// Leaves the hashes out.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("PasswordHistory")
    }
}

impl PasswordHistory {
    /// Reads the history from the users Secret. A damaged history counts as empty.
    #[must_use]
    pub fn of(secret: &Secret) -> Self {
        let text = secret.data.as_ref().and_then(|data| data.get(HISTORY_JSON));
        let read = text.and_then(|text| serde_json::from_slice::<Self>(&text.0).ok());
        let is_whole = |read: &Self| read.keys().all(|(_, key)| key.is_whole());
        read.filter(is_whole).unwrap_or_default()
    }

    /// The JSON to store in that Secret. `None` if the spec names no key.
    #[must_use]
    pub fn json(&self) -> Option<Vec<u8>> {
        serde_json::to_vec(self).ok().filter(|_| !self.0.is_empty())
    }

    /// Advances the history to `now`, and drops the users that are not in `sources`. A user whose Secret is unusable keeps its entry.
    #[must_use]
    pub fn continued(mut self, sources: &[Source<'_>], now: Timestamp) -> Self {
        let users = sources.iter().map(|source| {
            let Source {
                user,
                secret,
                keys,
                reading,
            } = source;
            let before = self.0.remove(*user).unwrap_or_default();
            let Ok(passwords) = passwords(FIELD, secret, keys, reading) else {
                return ((*user).to_owned(), before);
            };
            let keys = keys.iter().zip(passwords).map(|(key, password)| {
                let name = format!("key {key} of Secret/{secret}");
                let history = KeyHistory::after(before.get(&name), client::hash(password), now);
                (name, history)
            });
            ((*user).to_owned(), keys.collect())
        });
        Self(users.collect())
    }

    /// Adds a user's previous passwords to `access`.
    pub fn admit(&self, user: &str, access: &mut ClientAccess) {
        if let (Some(keys), ClientAccess::Hashes(hashes)) = (self.0.get(user), access) {
            let former = keys.values().flat_map(|key| &key.former);
            hashes.extend(former.map(|(hash, _)| hash.clone()));
        }
    }

    /// A message that lists the previous passwords' expiry times and explains how to revoke them. `None` if there are none.
    #[must_use]
    pub fn notice(&self) -> Option<String> {
        let ends = self.keys().filter_map(|(name, key)| {
            let (_, until) = key.former.last()?;
            Some((name, Timestamp::from_second(*until).ok()?))
        });
        // Users may share a key.
        let told: Vec<String> = ends
            .collect::<BTreeMap<_, _>>()
            .iter()
            .map(|(name, until)| {
                format!("{name} was overwritten, and the previous password is valid until {until}")
            })
            .collect();
        let remedy = "update clients before then. To revoke the previous password now, move the new one to \
             another key and reference that key instead";
        (!told.is_empty()).then(|| format!("{}; {remedy}", told.join("; ")))
    }

    fn keys(&self) -> impl Iterator<Item = (&String, &KeyHistory)> {
        self.0.values().flatten()
    }
}

impl KeyHistory {
    fn after(before: Option<&Self>, present: String, now: Timestamp) -> Self {
        let mut former = Vec::new();
        if let Some(before) = before {
            former.clone_from(&before.former);
            // Round up to a full hour, so that reconciles compute the same expiry until it is stored.
            let until = end_of_former(now).saturating_add(HOUR - 1) / HOUR * HOUR;
            former.push((before.present.clone(), until));
        }
        former.retain(|(hash, until)| *hash != present && now.as_second() < *until);
        former.drain(..former.len().saturating_sub(FORMER_MAX));
        Self { present, former }
    }

    /// Whether every hash is valid in an ACL file. An invalid one would prevent servers from starting.
    fn is_whole(&self) -> bool {
        let is_digit = |digit: u8| matches!(digit, b'0'..=b'9' | b'a'..=b'f');
        let former = self.former.iter().map(|(hash, _)| hash);
        let mut hashes = former.chain([&self.present]);
        hashes.all(|hash| hash.len() == 64 && hash.bytes().all(is_digit))
    }
}

#[cfg(test)]
mod tests {
    use k8s_openapi::ByteString;

    use super::*;
    use crate::controller::client_access::tests::secret;

    fn stored(text: Vec<u8>) -> PasswordHistory {
        PasswordHistory::of(&Secret {
            data: Some([(HISTORY_JSON.to_owned(), ByteString(text))].into()),
            ..Secret::default()
        })
    }

    /// After looks by one operator each: at which hour, which key the spec names, and what stands in that.
    fn after(looks: &[(i64, &str, &str)]) -> PasswordHistory {
        let look = |history: PasswordHistory, (hour, key, password): &(i64, &str, &str)| {
            let source = Source {
                user: "reader",
                secret: "app",
                keys: &[(*key).to_owned()],
                reading: secret(&[(key, password.as_bytes())]),
            };
            let now = Timestamp::from_second(hour * HOUR).unwrap();
            stored(history.continued(&[source], now).json().unwrap())
        };
        looks.iter().fold(PasswordHistory::default(), look)
    }

    fn admitted(history: &PasswordHistory, user: &str) -> ClientAccess {
        let mut access = ClientAccess::closed();
        history.admit(user, &mut access);
        access
    }

    #[test]
    fn a_former_password_is_valid_for_a_day_or_until_its_key_is_named_no_more() {
        let table: [(&[_], &[&str]); 7] = [
            (&[], &["old"]),
            (&[(24, "key", "new")], &["old"]),
            (&[(24, "key", "new"), (25, "key", "new")], &[]),
            (&[(2, "key", "newer")], &["old", "new"]),
            (&[(2, "key", "old")], &["new"]),
            (&[(2, "key", ""), (3, "key", "new")], &["old"]),
            (&[(2, "other", "new"), (3, "key", "new")], &[]),
        ];
        for (later, valid) in table {
            let history = after(&[&[(0, "key", "old"), (1, "key", "new")], later].concat());
            assert_eq!(
                admitted(&history, "reader"),
                client::access(valid),
                "{later:?}"
            );
            assert_eq!(admitted(&history, "writer"), ClientAccess::closed());
            assert_eq!(history.notice().is_none(), valid.is_empty(), "{later:?}");
        }
    }

    #[test]
    fn a_key_that_is_written_all_the_time_fills_nothing() {
        let passwords: Vec<String> = (0..100).map(|number| number.to_string()).collect();
        let looks: Vec<_> = passwords.iter().map(|it| (0, "key", it.as_str())).collect();
        let newest = &passwords[99 - FORMER_MAX..99];
        assert_eq!(admitted(&after(&looks), "reader"), client::access(newest));
    }

    #[test]
    fn what_is_no_hash_gets_into_no_file() {
        let forged = br#"{"reader":{"key key of Secret/app":{"present":"00 nopass"}}}"#;
        assert_eq!(stored(forged.to_vec()), PasswordHistory::default());
    }
}
