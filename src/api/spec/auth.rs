//! Who may log in as a client, and with what.

use kube::KubeSchema;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{
    is_default,
    user::{PasswordSecret, UserSpec},
};

/// Who has the passwords of ordinary clients. `{}` makes one, in the Secret `pipeline-<NAME>-auth`
/// with the keys `username` and `password`.
#[derive(Clone, Debug, Default, Deserialize, Eq, KubeSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct AuthSpec {
    /// A Secret of yours with the passwords, instead of one that is made.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub secret: Option<PasswordSecret>,

    /// Further users, each with passwords and rights of its own. Applied to running servers; one that
    /// is taken out of the list is gone from all of them, and its connections end.
    #[schemars(length(max = 32))]
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["name".into()]))]
    pub users: Vec<UserSpec>,

    /// Whether Dukes, too, ask clients for a password of the user `default` (`Password`), or tell anybody
    /// where the master is (`Open`, unless given). A change replaces the Dukes, one after the other.
    #[serde(default, skip_serializing_if = "is_default")]
    pub discovery: Discovery,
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
