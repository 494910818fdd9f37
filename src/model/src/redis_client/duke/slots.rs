//! Sends a shard's hash slots to one of its Dukes with `DUKE SLOTS`, and reads the Cluster mode fields of `DUKE STATUS`.

use redis::cmd;

use super::{Connection, DukeReport, Error};
use crate::api::{ShardSpec, Slots};

/// Kept in [`DukeReport::settings`] if the Duke reports them.
pub(crate) const FIELDS: [&str; 2] = [VERSION, AWAITS_BOOTSTRAP];
const VERSION: &str = "slots-version";
const AWAITS_BOOTSTRAP: &str = "awaits-bootstrap";

impl DukeReport {
    /// The version of the slot map that the Duke holds; 0 if it has none.
    #[must_use]
    pub fn slots_version(&self) -> i64 {
        let version = self.settings.get(VERSION);
        version.and_then(|it| it.parse().ok()).unwrap_or(0)
    }

    /// Whether the server that the Duke would promote is not a cluster member, so that only the operator can promote it.
    #[must_use]
    pub fn awaits_bootstrap(&self) -> bool {
        let server = self.settings.get(AWAITS_BOOTSTRAP);
        server.is_some_and(|it| !it.is_empty())
    }
}

/// Gives a Duke the shard's slots and its open step.
///
/// # Errors
/// When the Duke is unreachable or refuses.
pub async fn assign(connection: &Connection, shard: &ShardSpec) -> Result<(), Error> {
    let step = shard.step.as_ref().map(|step| &step.slots);
    let mut command = cmd("DUKE");
    command.arg("SLOTS").arg(shard.version);
    command.arg(shard.slots.to_string());
    command.arg(step.map(Slots::to_string));
    connection.ask(&command).await
}
