//! The copy of a class that a group keeps in its status.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The defaults of a class at one time, as one group takes them.
#[derive(Clone, Debug, Default, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
pub struct Revision {
    /// Name of the class.
    pub name: String,

    /// Identifies the class's `spec.defaults`.
    pub digest: String,

    /// Those defaults as JSON, with the group's former values for the fields in `held`.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub defaults: String,

    /// The fields whose change would have cost the group a protection, a login or an address.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub held: Vec<String>,
}
