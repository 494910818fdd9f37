//! Keeps a server's [published settings](pipeline_mover_api::published) equal to its configuration.
//!
//! These settings are encoded in the names of disabled ACL users, so that a standby can read them without `CONFIG GET`.
//! They describe the running process, so they are never in the ACL file: a restarted server has none until it is polled.

use std::collections::{BTreeMap, BTreeSet};

use pipeline_mover_api::published::{self, SETTINGS};
use redis::cmd;

use super::{Connection, Error};
use crate::api::{
    access::{self, HeldUser},
    rights,
};

/// Publishes the current settings if a user of the spec can read them, and withdraws all others. `lines` is the reply to `ACL LIST`.
pub(super) async fn refresh(connection: &Connection, lines: &[String]) -> Result<(), Error> {
    let mut users = lines.iter().filter_map(|line| access::user(line));
    let has_reader = users.any(|(_, rules)| {
        HeldUser::from_rules(rules).is_some() && rights::allows(rules, "acl|users", rights::ADMIN)
    });
    let update = async {
        let mut current = BTreeSet::<String>::new();
        if has_reader {
            let command = cmd("CONFIG").arg("GET").arg(SETTINGS.as_slice()).to_owned();
            let settings: BTreeMap<String, String> = connection.ask(&command).await?;
            current.extend(settings.iter().map(|(key, it)| published::user(key, it)));
        }
        for (name, _) in listed(lines) {
            if !current.remove(name) {
                acl(connection, "DELUSER", name).await?;
            }
        }
        for name in current {
            acl(connection, "SETUSER", &name).await?;
        }
        Ok(())
    };
    match update.await {
        // The next poll retries. A refusal must not fail the report, because the server did respond.
        Err(Error::Answered { .. }) => Ok(()),
        other => other,
    }
}

/// Withdraws a setting of the write fence before it changes, so that a standby never sees a fence that is gone.
///
/// Returns whether the setting was published.
pub(super) async fn withdraw(connection: &Connection, key: &str) -> Result<bool, Error> {
    if !key.starts_with("min-replicas-") {
        return Ok(false);
    }
    let lines: Vec<String> = match connection.ask(cmd("ACL").arg("LIST")).await {
        Err(Error::Answered { message, .. }) if message.starts_with("NOPERM") => Vec::new(),
        other => other?,
    };
    let names: Vec<_> = listed(&lines).filter(|(_, it)| *it == key).collect();
    for (name, _) in &names {
        acl(connection, "DELUSER", name).await?;
    }
    Ok(!names.is_empty())
}

/// Publishes a setting that the server has just accepted.
pub(super) async fn publish(connection: &Connection, key: &str, value: &str) -> Result<(), Error> {
    acl(connection, "SETUSER", &published::user(key, value)).await
}

/// The users that publish a setting, each with the setting's name.
fn listed(lines: &[String]) -> impl Iterator<Item = (&str, &str)> {
    let users = lines.iter().filter_map(|line| access::user(line));
    users.filter_map(|(name, _)| Some((name, published::setting(name)?.0)))
}

/// A user that is created without rules is disabled, and has no password and no permission.
async fn acl(connection: &Connection, verb: &str, user: &str) -> Result<(), Error> {
    let command = cmd("ACL").arg(verb).arg(user).to_owned();
    connection.ask::<redis::Value>(&command).await.map(drop)
}
