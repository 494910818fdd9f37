//! `pipeline-mover logins`: checks which users of a standby's source could log in at the standby.
//!
//! It compares the hashes in `ACL LIST`. A Pipeline denies that command to a replication user, so the fallback is to try
//! the standby's passwords at the source. That cannot detect any additional passwords that a user has there.

use std::collections::{BTreeMap, BTreeSet};

use duke_resp::Frame;
use pipeline_mover_api::link::{LoginMethod, LoginReport, Passwords, Source, Verdict};
use pipeline_mover_api::published;
use ring::digest::{SHA256, digest};

use super::frame::text;
use super::source::{self, server_problem};
use crate::client::{Client, Error};

const DEFAULT_USER: &str = "default";

pub(super) async fn run(source: &Source, standby: &Passwords) -> anyhow::Result<LoginReport> {
    let address = source::address(source).await;
    let address = address.map_err(|problem| anyhow::anyhow!(problem.message))?;
    let report = async {
        let mut client = Client::connect(&address, &source.access).await?;
        check(&mut client, standby).await
    };
    let report = Box::pin(report).await;
    report.map_err(|error| anyhow::anyhow!(server_problem(&address, &error).message))
}

async fn check(client: &mut Client, standby: &Passwords) -> Result<LoginReport, Error> {
    if let Some(lines) = acl(client, "LIST").await? {
        let users = lines.iter().filter_map(|line| compare(line, standby));
        return Ok(LoginReport {
            method: LoginMethod::Hashes,
            users: users.collect(),
        });
    }
    let (method, names) = match acl(client, "USERS").await? {
        Some(names) => (LoginMethod::AllUsers, names),
        None => (LoginMethod::DefaultUser, vec![DEFAULT_USER.to_owned()]),
    };
    let mut users = BTreeMap::new();
    for name in names {
        if published::setting(&name).is_none() {
            let verdict = match standby.get(&name) {
                Some(passwords) => try_passwords(client, &name, passwords).await?,
                None => Verdict::Missing,
            };
            users.insert(name, verdict);
        }
    }
    Ok(LoginReport { method, users })
}

/// The lines of the reply to an `ACL` subcommand, or `None` if the server refuses it.
async fn acl(client: &mut Client, subcommand: &str) -> Result<Option<Vec<String>>, Error> {
    let lines = |reply: &Frame| {
        let lines = reply.as_array().into_iter().flatten().filter_map(text);
        lines.map(str::to_owned).collect()
    };
    match client.call(&["ACL", subcommand]).await {
        Ok(reply) => Ok(Some(lines(&reply))),
        Err(Error::Refused { .. }) => Ok(None),
        Err(error) => Err(error),
    }
}

/// Compares one line of `ACL LIST` with the standby's passwords. Returns `None` if that user cannot log in at the source.
fn compare(line: &str, standby: &Passwords) -> Option<(String, Verdict)> {
    let (name, rules) = line.strip_prefix("user ")?.split_once(' ')?;
    let has = |rule: &str| rules.split(' ').any(|it| it == rule);
    let hashes = rules.split(' ').filter_map(|it| it.strip_prefix('#'));
    let hashes: BTreeSet<String> = hashes.map(str::to_owned).collect();
    if !has("on") || (hashes.is_empty() && !has("nopass")) {
        return None;
    }
    let own = standby.get(name);
    let own: Option<BTreeSet<String>> = own.map(|all| all.iter().map(|it| hash(it)).collect());
    let verdict = match own {
        None => Verdict::Missing,
        Some(_) if hashes.is_empty() => Verdict::NoPassword,
        Some(own) if hashes.is_subset(&own) => Verdict::Accepted,
        Some(own) if hashes.is_disjoint(&own) => Verdict::Rejected,
        Some(_) => Verdict::Partial,
    };
    Some((name.to_owned(), verdict))
}

fn hash(password: &str) -> String {
    let sum = digest(&SHA256, password.as_bytes());
    let digits = sum.as_ref().iter().map(|byte| format!("{byte:02x}"));
    digits.collect::<Vec<_>>().concat()
}

async fn try_passwords(
    client: &mut Client,
    name: &str,
    passwords: &[String],
) -> Result<Verdict, Error> {
    for password in passwords {
        // Only the form without a name fails if the user needs no password, and only it exists before Redis 6.
        let mut words = vec!["AUTH"];
        words.extend((name != DEFAULT_USER).then_some(name));
        words.push(password);
        match client.call(&words).await {
            Ok(_) => return Ok(Verdict::Accepted),
            Err(Error::Login(_)) => {}
            Err(Error::Refused { reply, .. }) if reply.contains("invalid password") => {}
            Err(Error::Refused { reply, .. })
                if reply.contains("without any password") || reply.contains("no password") =>
            {
                return Ok(Verdict::NoPassword);
            }
            Err(error) => return Err(error),
        }
    }
    Ok(Verdict::Rejected)
}
