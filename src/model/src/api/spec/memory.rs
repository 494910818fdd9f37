//! How the container's memory limit is divided.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Memory sizing of the data servers.
#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct MemorySpec {
    /// `maxmemory`, in percent of the container's memory limit. The rest is left for forks and replication buffers. 0 sets no
    /// `maxmemory`. A `maxmemory` directive takes precedence. The default rises with the limit, from 50 below 128Mi to 83 from
    /// about 1Gi. It is 50 for servers whose writes the agent cannot delay.
    #[schemars(range(min = 0, max = 90))]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_memory_percent: Option<i32>,

    /// `maxmemory-clients`, in percent of the container's memory limit. Beyond it, the server disconnects the clients with the
    /// largest buffers. Also limits the size of one reply or value. 0 sets none of these limits. Directives take precedence.
    /// Defaults to 12, except in groups that had a memory limit before the operator had this field.
    #[schemars(range(min = 0, max = 50))]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub clients_percent: Option<i32>,
}
