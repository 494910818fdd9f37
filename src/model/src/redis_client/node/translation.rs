//! Deletes a leftover function library from a Valkey standby that is promoted.
//!
//! While a Valkey standby follows a Redis source, its link pod translates the replication stream and adds this library to the
//! data.

use pipeline_mover_api::link::TRANSLATION_LIBRARY;
use redis::cmd;

use super::{Connection, Error, Info};

/// Deletes the link's function library from a new master. Fails if there are only other libraries, or if the server
/// refuses writes. The library does no harm if it stays.
pub(super) async fn delete_library(connection: &Connection, own: &str) -> Result<(), Error> {
    let memory: String = connection.ask(cmd("INFO").arg("memory")).await?;
    if Info::parse(&memory).number("number_of_libraries") == 0 {
        return Ok(());
    }
    let grant = ["SETUSER", own, "+function|delete"];
    connection.ask::<()>(cmd("ACL").arg(&grant)).await?;
    let delete = ["DELETE", TRANSLATION_LIBRARY];
    connection.ask(cmd("FUNCTION").arg(&delete)).await
}
