//! Reads the passwords from the users Secret, even after part of it has been edited.
//!
//! The Secret has each password in three places: its own key, the list of active passwords, and as a hash in the ACL file.
//! The value on which two of the three agree is used.

use std::{borrow::Cow, collections::BTreeMap, fmt};

use k8s_openapi::api::core::v1::Secret;
use sha2::{Digest, Sha256};

use super::Identity;
use crate::render::{hash::hex, user::USERS_ACL};

/// Key of the Secret: all active passwords, from which an edited one is restored. No pod mounts it.
pub const IN_FORCE_JSON: &str = "in-force.json";

/// The parsed content of the users Secret.
pub struct Written<'a> {
    pub(super) secret: &'a Secret,
    /// The active passwords, by key. Empty if that list cannot be parsed.
    in_force: BTreeMap<String, String>,
    /// The ACL file that servers start with.
    acl: Cow<'a, str>,
}

impl fmt::Debug for Written<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Written")
    }
}

impl<'a> Written<'a> {
    /// Parses the Secret.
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

    /// Whether the Secret lists the active passwords, so that an edited one can be restored.
    #[must_use]
    pub fn says_what_is_in_force(&self) -> bool {
        !self.in_force.is_empty()
    }

    /// The password of the user with this key. The list of active passwords wins, unless the ACL file rejects that value
    /// and accepts the one in the user's own key.
    #[must_use]
    pub fn password(&self, key: &str) -> Option<String> {
        let (in_force, own) = (self.in_force.get(key), first_line(self.secret, key));
        let is_refused = in_force.is_some_and(|password| self.refuses(key, password));
        let own = own.filter(|own| in_force.is_none() || is_refused && !self.refuses(key, own));
        own.or_else(|| in_force.cloned())
    }

    /// The generated client password, which the ACL file does not have under this name. `told`, the value in the clients'
    /// own Secret, serves as the third copy.
    #[must_use]
    pub fn client_password(&self, told: Option<&str>) -> Option<String> {
        let key = Identity::Client.key();
        let own = first_line(self.secret, key);
        let is_told = own.is_some() && own.as_deref() == told;
        own.filter(|_| is_told).or_else(|| self.password(key))
    }

    /// The keys whose password cannot be recovered: they have been edited, and the ACL file rejects the value that remains.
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

    /// Whether the ACL file has the user, but not with this password.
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

/// The bytes as a password, if they are valid unquoted in a configuration file.
pub(in crate::render::user) fn plain(bytes: &[u8]) -> Option<String> {
    let is_plain = |byte: &u8| byte.is_ascii_alphanumeric() || b"-_".contains(byte);
    let text = String::from_utf8(bytes.to_vec()).ok()?;
    (!bytes.is_empty() && bytes.iter().all(is_plain)).then_some(text)
}
