//! What a spec may say of the users of applications beside `default`.

use kube::KubeSchema;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::is_default;
use crate::api::rule;

/// A user of an application: its passwords and what it may do. What is not granted is denied.
#[derive(Clone, Debug, Deserialize, Eq, KubeSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
#[x_kube(
    validation = rule::user::name(),
    validation = rule::user::one_kind_of_rights(),
    validation = rule::user::commands(),
    validation = rule::user::allowed_commands(),
    validation = rule::user::patterns(),
    validation = rule::user::permissions(),
    validation = rule::user::allowed_permissions()
)]
pub struct UserSpec {
    /// As whom the application logs in.
    #[schemars(length(max = 64))]
    pub name: String,

    /// The Secret with its passwords. Each of them is valid.
    pub password_secret: PasswordSecret,

    /// The commands it may use. Those with which an application could take the group over are denied
    /// to everybody, whatever is allowed here.
    #[serde(default, skip_serializing_if = "is_default")]
    pub commands: UserCommands,

    /// The keys it may use, by patterns such as `app:*`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub keys: UserKeys,

    /// The channels it may use.
    #[serde(default, skip_serializing_if = "is_default")]
    pub channels: UserChannels,

    /// ACL rules as `ACL SETUSER` takes them, instead of `commands`, `keys` and `channels`:
    /// `+@read -keys %R~app:* &news`.
    #[schemars(length(max = 2048))]
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub permissions: String,
}

/// Commands (`get`), subcommands (`client|list`) and categories (`@read`).
#[derive(Clone, Debug, Default, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
pub struct UserCommands {
    /// What is allowed.
    #[schemars(length(max = 64), inner(length(max = 64)))]
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub allow: Vec<String>,

    /// What of that is denied again.
    #[schemars(length(max = 64), inner(length(max = 64)))]
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub deny: Vec<String>,
}

/// Patterns of keys, by what may be done with them.
#[derive(Clone, Debug, Default, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct UserKeys {
    /// Keys that may be read and written.
    #[schemars(length(max = 32), inner(length(max = 256)))]
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub read_write: Vec<String>,

    /// Keys that may be read.
    #[schemars(length(max = 32), inner(length(max = 256)))]
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub read_only: Vec<String>,

    /// Keys that may be written.
    #[schemars(length(max = 32), inner(length(max = 256)))]
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub write_only: Vec<String>,
}

/// Patterns of channels.
#[derive(Clone, Debug, Default, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
pub struct UserChannels {
    /// Channels that may be published to and subscribed to.
    #[schemars(length(max = 32), inner(length(max = 256)))]
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub patterns: Vec<String>,
}

/// A Secret of the Pipeline's namespace, and which of its keys hold passwords.
#[derive(Clone, Debug, Deserialize, Eq, KubeSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
#[x_kube(validation = rule::password_secret())]
pub struct PasswordSecret {
    /// Its name.
    #[schemars(length(max = 253))]
    pub name: String,

    /// The keys that hold passwords, `password` alone unless given. Each of these passwords is valid,
    /// so that a new one can be in force before the old one is taken away.
    #[schemars(length(max = 16), inner(length(max = 253)))]
    #[serde(default = "password_key")]
    pub keys: Vec<String>,
}

fn password_key() -> Vec<String> {
    vec!["password".to_owned()]
}
