//! Sets the master of a server whose group has no Dukes: during a restore, and in a standby.

use std::{net::SocketAddr, time::Duration};

use redis::cmd;

use super::{Connection, Credentials, Error, Role, read_report};

/// Sends `REPLICAOF` to the process `run_id`. A master is left alone unless the plan `demotes` it.
///
/// # Errors
/// When the server is unreachable, refuses, or is not in the expected state.
pub async fn replicate(
    address: SocketAddr,
    credentials: &Credentials,
    (run_id, demotes): (&str, bool),
    master: SocketAddr,
    limit: Duration,
) -> Result<(), Error> {
    let connection = Connection::open(address, credentials, limit).await?;
    let report = read_report(&connection).await?;
    if report.run_id != run_id || (report.role == Role::Master && !demotes) {
        let message = "its server has restarted or become master".to_owned();
        return Err(Error::Changed { address, message });
    }
    let (host, port) = (master.ip().to_string(), master.port());
    connection.ask(cmd("REPLICAOF").arg(host).arg(port)).await
}
