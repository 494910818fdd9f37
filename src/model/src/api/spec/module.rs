//! Server modules.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::is_default;

/// Modules that the servers load.
#[derive(Clone, Debug, Default, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ModulesSpec {
    /// Load the modules bundled with `redis:8` or `valkey-bundle` images, such as JSON and search.
    /// Defaults to `false`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub bundled: bool,

    /// Modules to load, in order, from the image or from a volume in `podTemplate`.
    #[schemars(length(max = 32))]
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub load: Vec<Module>,
}

/// A module and its arguments.
#[derive(Clone, Debug, Default, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Module {
    /// Absolute path of the shared library.
    #[schemars(length(max = 512), regex(pattern = "^/"))]
    pub path: String,

    /// Module arguments.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub args: Vec<String>,
}
