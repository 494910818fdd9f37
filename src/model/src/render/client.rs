//! Renders the Secret with the generated client password, and hashes passwords for ACL rules.

use std::collections::BTreeMap;

use k8s_openapi::{ByteString, api::core::v1::Secret};
use sha2::{Digest, Sha256};

use super::{hash::hex, metadata};
use crate::api::{
    access::{CLIENT_USER, ClientAccess},
    label::Component,
    resolved::Resolved,
};

/// Key of the Secret: the user name.
pub const USERNAME: &str = "username";
/// Key of the Secret: the password.
pub const PASSWORD: &str = "password";
/// The type of Secrets with these two keys.
const TYPE: &str = "kubernetes.io/basic-auth";

/// The Secret with the generated client password.
#[must_use]
pub fn secret(resolved: &Resolved, password: &str) -> Secret {
    let data = [(USERNAME, CLIENT_USER), (PASSWORD, password)];
    let bytes = |(key, text): (&str, &str)| (key.to_owned(), ByteString(text.into()));
    Secret {
        data: Some(BTreeMap::from(data.map(bytes))),
        metadata: metadata(resolved, Component::Data, resolved.names.auth_secret()),
        type_: Some(TYPE.to_owned()),
        ..Secret::default()
    }
}

/// Access for clients that present any of these passwords.
#[must_use]
pub fn access<P: AsRef<[u8]>>(passwords: impl IntoIterator<Item = P>) -> ClientAccess {
    ClientAccess::Hashes(passwords.into_iter().map(hash).collect())
}

/// The SHA-256 hash of a password, as ACL rules contain it.
#[must_use]
pub fn hash(password: impl AsRef<[u8]>) -> String {
    hex(&Sha256::digest(password))
}
