//! The binding Secrets, which give applications their connection details.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{is_default, yes};

/// The Secret `pipeline-<NAME>-binding`: host, port, `uri`, password and certificates, as the Service
/// Binding specification wants them.
#[derive(Clone, Debug, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
pub struct BindingSpec {
    /// Create the Secret. `false` deletes it.
    #[serde(default = "yes")]
    pub enabled: bool,

    /// Additional keys, such as `REDIS_URL: $(uri)/2`. `$(KEY)` expands to a built-in key of the
    /// Secret, or to an empty string if the group has no such value.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub template: BTreeMap<String, String>,

    /// Whether binding Secrets name the TLS port while `spec.tls.plaintext` is `Allowed`. By default they keep
    /// their port, which in a new group is the TLS port.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tls: Option<bool>,
}

impl Default for BindingSpec {
    fn default() -> Self {
        Self {
            enabled: yes(),
            template: BTreeMap::new(),
            tls: None,
        }
    }
}

/// A binding Secret with the login of one ACL user.
#[derive(Clone, Debug, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct UserBinding {
    /// A name in `auth.users`.
    #[schemars(length(max = 64))]
    pub user: String,

    /// The Secret to create. The prefix `pipeline-` is reserved.
    #[schemars(length(max = 253))]
    pub secret_name: String,

    /// Also create the user's `passwordSecret`, with a random password for each key. Defaults to `false`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub generate_password: bool,
}
