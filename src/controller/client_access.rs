//! Decides which passwords ordinary clients may log in with. Pure.
//!
//! These are the passwords that the spec asks for or, while those are unavailable, the active ones. A Secret that is missing,
//! incomplete or invalid in any key therefore changes nothing: a group that has served clients keeps its passwords, and a new
//! group accepts no client.

use std::{collections::BTreeMap, fmt};

use k8s_openapi::api::core::v1::Secret;

use crate::{
    api::{Reason, access::ClientAccess, resolved::Auth},
    kubernetes::store::named_secret::Reading,
    render::client,
};

pub(crate) mod binding;
pub mod overwritten;
pub mod user;

/// The longest argument that a server accepts from an unauthenticated client, in bytes.
const PASSWORD_MAX: usize = 16_384;

/// The spec field that names the Secret with the client passwords.
const FIELD: &str = "spec.auth.secret";

/// The inputs of the decision.
#[derive(Debug)]
pub struct Facts<'a> {
    /// Access with the generated password.
    pub generated: ClientAccess,
    /// Whether the Secret that publishes the generated password exists.
    pub is_told: bool,
    /// The Secret that the spec names.
    pub named: &'a Reading,
    /// The active access, as last decided or as stored in the servers' ACL file.
    pub in_force: Option<ClientAccess>,
    /// Whether the group has had a master or has running servers, so that clients may rely on it.
    pub has_served: bool,
}

/// The client access to apply, and why it differs from the spec, if it does.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Decision {
    /// The accepted passwords.
    pub access: ClientAccess,
    /// Why the spec cannot be applied yet: a reason, and a message with the remedy.
    pub missing: Option<(Reason, String)>,
    /// Whether clients may run `CONFIG GET`.
    pub reads_config: bool,
    /// The Secret with the client password, if the operator generated it.
    pub generated_in: Option<String>,
    /// The clients' ACL rules, unless the spec restricts them.
    pub unrestricted: String,
    /// The accepted passwords for each of `spec.duke.users`, by name.
    pub duke_users: BTreeMap<String, ClientAccess>,
}

impl From<ClientAccess> for Decision {
    fn from(access: ClientAccess) -> Self {
        Self {
            access,
            missing: None,
            reads_config: false,
            generated_in: None,
            unrestricted: String::new(),
            duke_users: BTreeMap::new(),
        }
    }
}

/// The login to publish in the binding Secret.
#[derive(Clone, Eq, PartialEq)]
pub enum Login {
    /// Without a password.
    Open,
    /// With this password, which is the first if there are several.
    Password(Vec<u8>),
    /// The password is unavailable, so the published login stays unchanged.
    Unknown,
}

impl fmt::Debug for Login {
    /// Leaves the password out.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Login")
    }
}

/// The login to publish for a decision. `generated` is the generated password, and `named` the Secret that the spec names.
#[must_use]
pub fn login(auth: &Auth, decision: &Decision, generated: &str, named: &Reading) -> Login {
    let first = match (auth, named) {
        _ if decision.missing.is_some() => None,
        (Auth::Open, _) => return Login::Open,
        (Auth::Generated, _) => Some(generated.as_bytes()),
        (Auth::Secret { keys, .. }, Reading::Found(secret)) => keys
            .first()
            .and_then(|key| password(secret, key, FIELD).ok()),
        (Auth::Secret { .. }, Reading::Unread | Reading::Missing | Reading::Refused(_)) => None,
    };
    first.map_or(Login::Unknown, |password| {
        Login::Password(password.to_vec())
    })
}

/// Applies the spec's passwords if they are usable, and otherwise keeps the active ones.
#[must_use]
pub fn decide(auth: &Auth, facts: &Facts<'_>) -> Decision {
    let asked = match auth {
        Auth::Open => Ok(ClientAccess::Open),
        // Publish the password before requiring it, so that existing clients can read it.
        Auth::Generated if facts.has_served && !facts.is_told => Err((
            Reason::NotYet,
            "the operator is creating the Secret with the client password".to_owned(),
        )),
        Auth::Generated => Ok(facts.generated.clone()),
        Auth::Secret { name, keys } => {
            passwords(FIELD, name, keys, facts.named).map(client::access)
        }
    };
    match asked {
        Ok(access) => access.into(),
        Err((reason, why)) => postpone(reason, &why, facts),
    }
}

/// Keeps the current passwords, because the spec cannot be applied yet.
pub(super) fn postpone(reason: Reason, why: &str, facts: &Facts<'_>) -> Decision {
    let access = fallback(facts);
    let message = format!("{why}; {}", consequence(&access));
    Decision {
        missing: Some((reason, message)),
        ..access.into()
    }
}

/// The access to apply while the spec's passwords are unavailable.
fn fallback(facts: &Facts<'_>) -> ClientAccess {
    // A new group must not start without authentication if the spec asks for a password. Nor may it accept the passwords of an
    // earlier group, whose Secret may still exist.
    let before = facts.in_force.clone().filter(|_| facts.has_served);
    before.unwrap_or_else(ClientAccess::closed)
}

fn consequence(access: &ClientAccess) -> &'static str {
    match access {
        ClientAccess::Open => "until then clients still need no password",
        ClientAccess::Hashes(hashes) if hashes.is_empty() => "until then no client can log in",
        ClientAccess::Hashes(_) => "until then the current passwords remain valid",
    }
}

/// Reads the passwords from a Secret, or explains why they are unusable. `field` is the spec field that names the Secret.
fn passwords<'s>(
    field: &str,
    name: &str,
    keys: &[String],
    secret: &'s Reading,
) -> Result<Vec<&'s [u8]>, (Reason, String)> {
    let unusable = |why: String| (Reason::PasswordUnusable, why);
    match secret {
        Reading::Unread => Err((
            Reason::NotYet,
            format!("the operator is reading Secret/{name}"),
        )),
        Reading::Missing => Err(unusable(format!(
            "Secret/{name}, referenced by {field}, does not exist; create it, or correct the name"
        ))),
        Reading::Refused(words) => Err(unusable(format!(
            "Secret/{name}, referenced by {field}, cannot be read ({words}); check that the \
             operator may list and watch Secrets"
        ))),
        Reading::Found(secret) => {
            let passwords = keys.iter().map(|key| {
                password(secret, key, field)
                    .map_err(|why| unusable(format!("Secret/{name}: {why}")))
            });
            passwords.collect()
        }
    }
}

/// Reads the password in one key, or explains why it is unusable.
fn password<'s>(secret: &'s Secret, key: &str, field: &str) -> Result<&'s [u8], String> {
    let data = secret.data.as_ref();
    let Some(found) = data.and_then(|data| data.get(key)) else {
        return Err(format!(
            "there is no key {key}; add it, or remove it from {field}.keys"
        ));
    };
    match found.0.as_slice() {
        [] => Err(format!("key {key} is empty; set a password")),
        // Some clients that read this Secret would send the line break and others would strip it, so either choice locks some out.
        [.., b'\n' | b'\r'] => Err(format!(
            "key {key} ends in a line break; remove it, for example by using printf instead of echo"
        )),
        long if long.len() > PASSWORD_MAX => Err(format!(
            "key {key} is longer than the server's limit of {PASSWORD_MAX} bytes; use a shorter \
             password"
        )),
        password => Ok(password),
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use k8s_openapi::ByteString;

    use super::*;

    pub(super) fn secret(data: &[(&str, &[u8])]) -> Reading {
        let data = data
            .iter()
            .map(|(key, bytes)| ((*key).to_owned(), ByteString(bytes.to_vec())));
        Reading::Found(Arc::new(Secret {
            data: Some(data.collect()),
            ..Secret::default()
        }))
    }

    fn named(keys: &[&str]) -> Auth {
        Auth::Secret {
            name: "app".to_owned(),
            keys: keys.iter().map(|key| (*key).to_owned()).collect(),
        }
    }

    fn facts(named: &Reading) -> Facts<'_> {
        Facts {
            generated: client::access(["made"]),
            is_told: true,
            named,
            in_force: Some(client::access(["former"])),
            has_served: true,
        }
    }

    #[test]
    fn passwords_may_be_any_bytes_and_every_key_counts() {
        let long = "ü".repeat(512);
        let odd: [&[u8]; 6] = [
            b"two words",
            b"'\"#%>!\\",
            b"\n in front",
            "пароль".as_bytes(),
            long.as_bytes(),
            &[0, 255],
        ];
        for password in odd {
            let observed = secret(&[("one", password), ("two", b"other"), ("ca.crt", b"")]);
            let decision = decide(&named(&["one", "two"]), &facts(&observed));
            assert_eq!(decision.access, client::access([password, b"other"]));
            assert_eq!(decision.missing, None);
        }
    }

    #[test]
    fn the_hash_is_that_which_servers_make() {
        let ClientAccess::Hashes(hashes) = client::access(["foo"]) else {
            panic!("a password opens nothing to all");
        };
        let hash = "2c26b46b68ffc68ff99b453c1d30413413422d706483bfa0f98a5e886266e7ae";
        assert_eq!(hashes, [hash.to_owned()].into());
    }

    #[test]
    fn applications_are_told_the_first_password_and_nothing_that_is_not_in_force() {
        let observed = secret(&[("new", b"next"), ("old", b"former")]);
        let auth = named(&["new", "old"]);
        let decision = decide(&auth, &facts(&observed));
        let told = login(&auth, &decision, "made", &observed);
        assert_eq!(told, Login::Password(b"next".to_vec()));
        assert!(!format!("{told:?}").contains("110"), "{told:?}");
        let decision = decide(&auth, &facts(&Reading::Missing));
        let told = login(&auth, &decision, "made", &Reading::Missing);
        assert_eq!(told, Login::Unknown);
        for (auth, told) in [
            (Auth::Open, Login::Open),
            (Auth::Generated, Login::Password(b"made".to_vec())),
        ] {
            let decision = decide(&auth, &facts(&observed));
            assert_eq!(login(&auth, &decision, "made", &observed), told);
        }
    }

    #[test]
    fn a_secret_that_cannot_be_used_changes_nothing_and_says_what_to_do() {
        let long = vec![b'x'; PASSWORD_MAX + 1];
        let refused = Reading::Refused("secrets is forbidden".to_owned());
        for (observed, words) in [
            (Reading::Missing, "does not exist; create it"),
            (refused, "(secrets is forbidden); check that"),
            (secret(&[]), "there is no key old; add it"),
            (secret(&[("old", b"former")]), "there is no key new; add it"),
            (secret(&[("old", b"former"), ("new", b"")]), "new is empty"),
            (
                secret(&[("old", b"former"), ("new", b"next\n")]),
                "new ends in a line break",
            ),
            (secret(&[("old", b"former"), ("new", &long)]), "longer than"),
        ] {
            let decision = decide(&named(&["old", "new"]), &facts(&observed));
            assert_eq!(decision.access, client::access(["former"]));
            let (reason, message) = decision.missing.unwrap();
            assert_eq!(reason, Reason::PasswordUnusable);
            assert!(
                message.contains(words) && message.ends_with("remain valid"),
                "{message}"
            );
        }
    }

    #[test]
    fn a_new_group_never_comes_up_open_and_an_open_one_is_not_closed_by_mistake() {
        let (open, closed) = (ClientAccess::Open, ClientAccess::closed());
        let former = client::access(["of an earlier group"]);
        for (has_served, in_force, access, words) in [
            (false, None, &closed, "no client can log in"),
            (false, Some(open.clone()), &closed, "no client can log in"),
            (false, Some(former), &closed, "no client can log in"),
            (true, Some(closed.clone()), &closed, "no client can log in"),
            (true, Some(open.clone()), &open, "need no password"),
        ] {
            let facts = Facts {
                in_force,
                has_served,
                ..facts(&Reading::Missing)
            };
            let decision = decide(&named(&["password"]), &facts);
            assert_eq!(decision.access, *access);
            assert!(decision.missing.unwrap().1.contains(words));
        }
    }

    #[test]
    fn a_password_that_was_made_is_in_force_when_clients_can_learn_it() {
        let observed = Reading::Unread;
        let made = client::access(["made"]);
        for (has_served, is_told, asked) in [
            (false, false, true),
            (true, false, false),
            (true, true, true),
        ] {
            let facts = Facts {
                is_told,
                has_served,
                ..facts(&observed)
            };
            let decision = decide(&Auth::Generated, &facts);
            assert_eq!(decision.access == made, asked, "{has_served} {is_told}");
            assert_eq!(decision.missing.is_none(), asked);
        }
        assert_eq!(
            decide(&Auth::Open, &facts(&observed)).access,
            ClientAccess::Open
        );
    }
}
