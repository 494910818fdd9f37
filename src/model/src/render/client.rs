//! What clients are told of the password that was made for them, and how any password is hashed.

use std::collections::BTreeMap;

use k8s_openapi::{ByteString, api::core::v1::Secret};
use sha2::{Digest, Sha256};

use super::{hash::hex, metadata};
use crate::api::{
    access::{CLIENT_USER, ClientAccess},
    label::Component,
    resolved::Resolved,
};

/// Key of the Secret: as whom clients log in.
pub const USERNAME: &str = "username";
/// Key of the Secret: the password.
pub const PASSWORD: &str = "password";
/// The type of Secrets with these two keys.
const TYPE: &str = "kubernetes.io/basic-auth";

/// The Secret that tells clients their password.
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

/// Whoever knows one of these passwords may log in.
#[must_use]
pub fn access<P: AsRef<[u8]>>(passwords: impl IntoIterator<Item = P>) -> ClientAccess {
    ClientAccess::Hashes(passwords.into_iter().map(hash).collect())
}

/// What servers know a password by.
#[must_use]
pub fn hash(password: impl AsRef<[u8]>) -> String {
    hex(&Sha256::digest(password))
}
