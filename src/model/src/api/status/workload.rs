//! The status of memory sizing and of full syncs.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The sizes that the operator derived. A size that the spec sets by a directive is absent.
#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct MemoryStatus {
    /// `maxmemory`, in bytes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_memory_bytes: Option<i64>,

    /// `repl-backlog-size`, in bytes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub backlog_bytes: Option<i64>,

    /// The hard `client-output-buffer-limit` of replicas, in bytes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replica_buffer_bytes: Option<i64>,

    /// The memory for all clients' buffers (`maxmemory-clients`), in bytes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub clients_bytes: Option<i64>,
}

/// The progress of a full sync, or of loading data from disk.
#[derive(Clone, Debug, Default, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
pub struct SyncProgress {
    /// `Transferring` or `Loading`.
    pub stage: String,

    /// Progress of the stage in percent, in steps of 10. Absent if the server does not report it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub percent: Option<i32>,
}
