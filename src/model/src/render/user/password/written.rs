//! What the Secret of all users says of their passwords, also after somebody has changed a part of it.
//!
//! Each password stands there twice in clear text, and servers have its hash from a third place. What two of the three agree on
//! is believed.

use std::{borrow::Cow, collections::BTreeMap, fmt};

use k8s_openapi::api::core::v1::Secret;
use sha2::{Digest, Sha256};

use super::Identity;
use crate::render::{hash::hex, user::USERS_ACL};

/// Key of the Secret: all passwords in force, from which one that somebody changed is put back.
/// Nobody mounts it.
pub const IN_FORCE_JSON: &str = "in-force.json";

/// What a Secret says.
pub struct Written<'a> {
    pub(super) secret: &'a Secret,
    /// The passwords that are in force, by key; none of them if that cannot be read.
    in_force: BTreeMap<String, String>,
    /// The file that servers start with.
    acl: Cow<'a, str>,
}

impl fmt::Debug for Written<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Written")
    }
}

impl<'a> Written<'a> {
    /// Reads it.
    #[must_use]
    pub fn of(secret: &'a Secret) -> Self {
        let in_force: BTreeMap<String, String> =
            serde_json::from_slice(held(secret, IN_FORCE_JSON)).unwrap_or_default();
        let in_force = in_force.into_iter();
        let in_force = in_force.filter(|(_, password)| plain(password.as_bytes()).is_some());
        Self {
            secret,
            in_force: in_force.collect(),
            acl: String::from_utf8_lossy(held(secret, USERS_ACL)),
        }
    }

    /// Whether it says which passwords are in force, so that a changed one can be put back.
    #[must_use]
    pub fn says_what_is_in_force(&self) -> bool {
        !self.in_force.is_empty()
    }

    /// The password of the user with this key: the one in force, unless servers know another one that stands in the key itself.
    #[must_use]
    pub fn password(&self, key: &str) -> Option<String> {
        let (in_force, own) = (self.in_force.get(key), first_line(self.secret, key));
        let is_refused = in_force.is_some_and(|password| self.refuses(key, password));
        let own = own.filter(|own| in_force.is_none() || is_refused && !self.refuses(key, own));
        own.or_else(|| in_force.cloned())
    }

    /// The same of clients' password, of which servers know nothing under this name. It is `told` to clients in a Secret of its
    /// own.
    #[must_use]
    pub fn client_password(&self, told: Option<&str>) -> Option<String> {
        let key = Identity::Client.key();
        let own = first_line(self.secret, key);
        let is_told = own.is_some() && own.as_deref() == told;
        own.filter(|_| is_told).or_else(|| self.password(key))
    }

    /// The keys of which nobody can tell any more what the password was: somebody has changed them, and servers know
    /// nothing of what is there now.
    #[must_use]
    pub fn doubtful_keys(&self) -> Vec<&'static str> {
        let keys = Identity::ALL.into_iter().map(Identity::key);
        keys.filter(|key| {
            let believed = self.password(key).unwrap_or_default();
            let in_force = self.in_force.get(*key);
            let stands_twice =
                in_force.is_some() && first_line(self.secret, key).as_ref() == in_force;
            !stands_twice && self.refuses(key, &believed)
        })
        .collect()
    }

    /// Whether servers that start with this know the user, and by other passwords.
    fn refuses(&self, key: &str, password: &str) -> bool {
        let user = format!("user {key} ");
        let hash = format!("#{}", hex(&Sha256::digest(password)));
        let mut lines = self.acl.lines().filter(|line| line.starts_with(&user));
        lines.any(|line| !line.contains(&hash))
    }
}

fn held<'a>(secret: &'a Secret, key: &str) -> &'a [u8] {
    let data = secret.data.as_ref();
    let text = data.and_then(|data| data.get(key));
    text.map(|text| text.0.as_slice()).unwrap_or_default()
}

/// The password in a key, the first if there are several.
pub(super) fn first_line(secret: &Secret, key: &str) -> Option<String> {
    plain(held(secret, key).split(|byte| *byte == b'\n').next()?)
}

/// A password that can stand in a configuration file unquoted.
pub(in crate::render::user) fn plain(bytes: &[u8]) -> Option<String> {
    let is_plain = |byte: &u8| byte.is_ascii_alphanumeric() || b"-_".contains(byte);
    let text = String::from_utf8(bytes.to_vec()).ok()?;
    (!bytes.is_empty() && bytes.iter().all(is_plain)).then_some(text)
}
