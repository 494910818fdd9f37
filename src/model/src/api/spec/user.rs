//! `spec.auth.users`: the ACL users of applications, other than `default`.

use kube::KubeSchema;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::is_default;
use crate::api::rule;

/// An ACL user. Anything that is not granted is denied.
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
    /// User name: letters, digits and `-_.:@`. Reserved: agent, client, default, duke, exporter,
    /// operator, peer, replica.
    #[schemars(length(max = 64))]
    pub name: String,

    /// The Secret with the user's passwords.
    pub password_secret: PasswordSecret,

    /// Commands that the user may run. Those that control replication, configuration or ACLs are
    /// always denied. Unless the user may read and write all keys, categories omit the commands
    /// that ignore key patterns, such as `MONITOR` and `FLUSHDB`; grant those by name.
    #[serde(default, skip_serializing_if = "is_default")]
    pub commands: UserCommands,

    /// Key patterns that the user may access, such as `app:*`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub keys: UserKeys,

    /// Pub/Sub channels that the user may access.
    #[serde(default, skip_serializing_if = "is_default")]
    pub channels: UserChannels,

    /// Raw ACL rules, such as `+@read -keys %R~app:* &news`. Excludes `commands`, `keys` and
    /// `channels`.
    #[schemars(length(max = 2048))]
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub permissions: String,

    /// Let a standby replicate as this user, which then needs no other rights. The user can read
    /// all data.
    #[serde(default, skip_serializing_if = "is_default")]
    pub replication: bool,
}

/// Commands (`get`), subcommands (`client|list`) and categories (`@read`).
#[derive(Clone, Debug, Default, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
pub struct UserCommands {
    /// Allowed commands (`get`), subcommands (`client|list`) and categories (`@read`).
    #[schemars(length(max = 64), inner(length(max = 64)))]
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub allow: Vec<String>,

    /// Exceptions to `allow`, in the same form.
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
    /// Channel patterns for publishing and subscribing.
    #[schemars(length(max = 32), inner(length(max = 256)))]
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub patterns: Vec<String>,
}

/// A Secret of the Pipeline's namespace, and which of its keys hold passwords.
#[derive(Clone, Debug, Deserialize, Eq, KubeSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
#[x_kube(validation = rule::password_secret())]
pub struct PasswordSecret {
    /// Name of a Secret in the Pipeline's namespace.
    #[schemars(length(max = 253))]
    pub name: String,

    /// Keys that hold passwords. All are valid at once, which allows rotation without downtime.
    #[schemars(length(max = 16), inner(length(max = 253)))]
    #[serde(default = "password_key")]
    pub keys: Vec<String>,
}

fn password_key() -> Vec<String> {
    vec!["password".to_owned()]
}
