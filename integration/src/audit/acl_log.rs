//! A server's record of what it refused (`ACL LOG`), for tests that hold the rights of a group's own users to be enough.
//!
//! Most refusals fail nothing else: whoever is refused goes on in a slower or a less careful way.

use std::collections::BTreeSet;

use anyhow::{Result, ensure};
use pipeline_model::render::user::Identity;

/// Lets the operator's user read the record, which nobody is rendered with.
pub const ALLOW: [&str; 4] = ["ACL", "SETUSER", "operator", "+acl|log"];
/// Asks for as many entries as a server keeps.
pub const READ: [&str; 3] = ["ACL", "LOG", "128"];

/// A user, and a key, a channel or a command as rules name it: `client|kill`.
pub type Grant = (String, String);

/// What the group's own users were refused, wrong passwords aside. `log` has each name and each value in a line of its own,
/// as `redis-cli` prints the answer to [`READ`].
#[must_use]
pub fn refusals(log: &str) -> BTreeSet<Grant> {
    let is_own = |user: &str| Identity::AT_SERVERS.iter().any(|own| own.key() == user);
    let lines: Vec<&str> = log.lines().collect();
    let entries = lines.windows(8).filter_map(|entry| match *entry {
        ["reason", why, _, _, "object", what, "username", user] => {
            (why != "auth" && is_own(user)).then(|| (user.to_owned(), what.to_owned()))
        }
        _ => None,
    });
    entries.collect()
}

/// Holds that there are no [`refusals`].
///
/// # Errors
/// With all that there are.
pub fn check(log: &str) -> Result<()> {
    let lacking = refusals(log);
    ensure!(lacking.is_empty(), "the group's own users lack {lacking:?}");
    Ok(())
}
