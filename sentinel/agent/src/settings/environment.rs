//! Optional settings from environment variables. An older agent ignores these, whereas it would reject an unknown option.

use std::env;

#[derive(Debug)]
pub(crate) struct Environment {
    /// Whether the data directory is deleted with the pod.
    pub(crate) is_ephemeral: bool,
    /// `HOST:PORT` of the Service that routes clients to the master.
    pub(crate) master_service: Option<String>,
}

impl Environment {
    pub(crate) fn read() -> Self {
        Self {
            is_ephemeral: env::var("DUKE_AGENT_EPHEMERAL").is_ok_and(|value| value == "true"),
            master_service: env::var("DUKE_AGENT_MASTER_SERVICE").ok(),
        }
    }
}
