//! Client authentication: `spec.auth`, and the logins of the Dukes.

use kube::KubeSchema;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{
    is_default,
    user::{PasswordSecret, UserSpec},
};

/// Client authentication.
#[derive(Clone, Debug, Default, Deserialize, Eq, KubeSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct AuthSpec {
    /// Your Secret with the passwords of the user `default`. Defaults to a generated password.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub secret: Option<PasswordSecret>,

    /// Additional ACL users, applied without restarts. Removing a user closes its connections.
    #[schemars(length(max = 32))]
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["name".into()]))]
    pub users: Vec<UserSpec>,

    /// With `Password`, Dukes also require a password of the user `default`. A change restarts the
    /// Dukes one at a time. Defaults to `Open`.
    #[serde(default, skip_serializing_if = "is_default")]
    // Server-side apply sets a map to null when it removes the last field. With a default in the CRD, one field always remains.
    #[schemars(extend("default" = "Open"))]
    pub discovery: Discovery,

    /// Allows `CONFIG GET` for the user `default` and for users with `replication`, as Spring
    /// Session needs it. The command reveals the replication password. Defaults to false.
    #[serde(default, skip_serializing_if = "is_default")]
    pub allow_config_get: bool,
}

/// A login that only the Dukes accept.
#[derive(Clone, Debug, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct DukeUser {
    /// User name: letters, digits and `-_.:@`. Clients that send only a password log in as `default`.
    #[schemars(length(max = 64), regex(pattern = "^[A-Za-z0-9][-A-Za-z0-9_.:@]*$"))]
    pub name: String,

    /// The Secret with the user's passwords.
    pub password_secret: PasswordSecret,
}

/// Whom Dukes tell where the master is.
#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
pub enum Discovery {
    /// Anybody.
    #[default]
    Open,
    /// Who has logged in with a password of the user `default`.
    Password,
}
