//! What applications are told of a group.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::yes;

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
}

impl Default for BindingSpec {
    fn default() -> Self {
        Self {
            enabled: yes(),
            template: BTreeMap::new(),
        }
    }
}
