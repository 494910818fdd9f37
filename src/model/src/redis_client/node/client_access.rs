//! Reads and changes the ACL users of a running data server. Passwords in ACL rules are sent and compared only as hashes.

use std::{net::SocketAddr, time::Duration};

use redis::{Cmd, cmd};

use super::{Connection, Credentials, Error, MASTER_PASSWORD, published};
use crate::api::{
    access::{CLIENT_USER, ClientAccess, Logins},
    rights,
};

pub(super) fn list_command() -> Cmd {
    cmd("ACL").arg("LIST").to_owned()
}

/// Parses the reply to [`list_command`], and refreshes the published settings. Returns `None` if the server refuses that command.
pub(super) async fn logins(
    connection: &Connection,
    listed: Result<Vec<String>, Error>,
) -> Result<Option<Logins>, Error> {
    match listed {
        Ok(lines) => {
            published::refresh(connection, &lines).await?;
            Ok(Logins::from_lines(&lines.join("\n")))
        }
        // `BUSY` is not a refusal: a server that is running a script will reply later.
        Err(Error::Answered { message, .. }) if !message.starts_with("BUSY") => Ok(None),
        Err(error) => Err(error),
    }
}

/// Replaces the passwords of the user `default`, and grants or revokes `CONFIG GET`. Existing connections stay authenticated.
///
/// # Errors
/// If the server is unreachable or refuses.
pub async fn set_client_access(
    address: SocketAddr,
    credentials: &Credentials,
    access: &ClientAccess,
    reads_config: bool,
    limit: Duration,
) -> Result<(), Error> {
    let rules = format!(
        "{} {}",
        access.rules().join(" "),
        rights::config_get(reads_config)
    );
    set_user(address, credentials, CLIENT_USER, &rules, limit).await
}

/// Applies these space-separated ACL rules atomically, creating the user if necessary. Existing connections stay authenticated.
///
/// # Errors
/// If the server is unreachable or refuses. Its error names the rejected rule.
pub async fn set_user(
    address: SocketAddr,
    credentials: &Credentials,
    name: &str,
    rules: &str,
    limit: Duration,
) -> Result<(), Error> {
    let connection = Connection::open(address, credentials, limit).await?;
    apply_rules(&connection, name, rules.split(' ')).await
}

async fn apply_rules(
    connection: &Connection,
    name: &str,
    rules: impl Iterator<Item = impl AsRef<str>>,
) -> Result<(), Error> {
    let mut command = cmd("ACL");
    command.arg("SETUSER").arg(name);
    for rule in rules {
        command.arg(rule.as_ref());
    }
    connection.ask::<()>(&command).await
}

/// Replaces the passwords of the system users, and sets `shown` as the password with which the server next connects to its
/// master. Existing connections stay authenticated.
///
/// # Errors
/// If the server is unreachable or refuses.
pub async fn set_own_users(
    address: SocketAddr,
    credentials: &Credentials,
    users: &[(&str, ClientAccess)],
    shown: &str,
    limit: Duration,
) -> Result<(), Error> {
    let connection = Connection::open(address, credentials, limit).await?;
    for (name, access) in users {
        apply_rules(&connection, name, access.rules().into_iter()).await?;
    }
    let command = cmd("CONFIG")
        .arg("SET")
        .arg(MASTER_PASSWORD)
        .arg(shown)
        .to_owned();
    connection.ask::<()>(&command).await
}

/// Deletes a user, which closes its connections.
///
/// # Errors
/// If the server is unreachable or refuses.
pub async fn delete_user(
    address: SocketAddr,
    credentials: &Credentials,
    name: &str,
    limit: Duration,
) -> Result<(), Error> {
    let connection = Connection::open(address, credentials, limit).await?;
    let command = cmd("ACL").arg("DELUSER").arg(name).to_owned();
    connection.ask::<i64>(&command).await.map(drop)
}
