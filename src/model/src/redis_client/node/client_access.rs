//! Who may log in at a data node as a client: asked for and changed while it runs, by hashes alone.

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

/// Who may log in, from the reply to [`list_command`]; nothing if the server refuses that command.
pub(super) async fn logins(
    connection: &Connection,
    listed: Result<Vec<String>, Error>,
) -> Result<Option<Logins>, Error> {
    match listed {
        Ok(lines) => {
            published::refresh(connection, &lines).await?;
            Ok(Logins::from_lines(&lines.join("\n")))
        }
        // One that is busy with a script tells later.
        Err(Error::Answered { message, .. }) if !message.starts_with("BUSY") => Ok(None),
        Err(error) => Err(error),
    }
}

/// Lets exactly these log in as an ordinary client from now on, with or without `CONFIG GET`. Whoever is logged in stays so.
///
/// # Errors
/// When the node cannot be reached or refuses.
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

/// Applies all of these ACL rules, with a blank between two, or none of them. The user is made if there
/// is none; whoever is logged in stays so.
///
/// # Errors
/// When the node cannot be reached or refuses; its words name the rule.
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

/// Lets exactly these log in as users of the group's own from now on, and has the node show `shown` to its master when it
/// connects anew. Whoever is logged in stays so.
///
/// # Errors
/// When the node cannot be reached or refuses.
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

/// Removes a user, and ends its connections.
///
/// # Errors
/// When the node cannot be reached or refuses.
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
