//! Gives the running server the passwords that its file of users has gained, and takes those that the file has lost.
//!
//! A server reads that file at its start only, and the file is renewed up to a minute after a password was changed. One that
//! started in between would go by the former passwords until an operator looks. Nothing is decided here: a user is changed only if it
//! has just the passwords of the former file. So one that was told already, or was told something newer, stays as it is. Which users
//! there are, what they may do, and whether they need a password is left to the operator.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use tokio::time::sleep;
use tracing::info;

use crate::link::LinkError;
use crate::link::kept::KeptLink;
use crate::settings::Settings;

/// The file, beside the agent's password. Without one nothing is done.
const FILE: &str = "users.acl";
/// From one look at it to the next.
const PERIOD: Duration = Duration::from_secs(1);

/// The users of one server.
pub(super) struct Users {
    file: PathBuf,
    server: KeptLink,
    /// The text whose passwords the server has, or newer ones.
    known: String,
}

impl Users {
    /// Those of the server of these settings, as they are now.
    pub(super) fn new(settings: &Settings) -> Self {
        let file = settings.users.join(FILE);
        Self {
            known: fs::read_to_string(&file).unwrap_or_default(),
            server: KeptLink::new(settings.server.clone(), settings.users.clone()),
            file,
        }
    }

    /// Follows the file for ever. A server that cannot be told is told later.
    pub(super) async fn run(mut self) -> ! {
        loop {
            sleep(PERIOD).await;
            if let Ok(text) = fs::read_to_string(&self.file)
                && text != self.known
                && self.tell(&text).await.is_ok()
            {
                self.known = text;
            }
        }
    }

    async fn tell(&self, text: &str) -> Result<(), LinkError> {
        let listed = self.server.order(&["ACL", "LIST"]).await?;
        let lines = listed.as_array().unwrap_or_default().iter();
        let lines: Vec<_> = lines
            .filter_map(|line| str::from_utf8(line.as_text()?).ok())
            .collect();
        for (user, hashes) in changes(&self.known, text, &lines.join("\n")) {
            let words: Vec<&str> = ["ACL", "SETUSER", user, "resetpass"]
                .into_iter()
                .chain(hashes)
                .collect();
            self.server.order(&words).await?;
            info!(user, "applied a user's new passwords from users.acl");
        }
        Ok(())
    }
}

/// The users that a server, which has `listed` them, has yet to be told of when a text became another one; with their passwords.
fn changes<'t>(
    before: &'t str,
    now: &'t str,
    listed: &str,
) -> BTreeMap<&'t str, BTreeSet<&'t str>> {
    let (before, mut now, listed) = (hashes(before), hashes(now), hashes(listed));
    now.retain(|user, now| {
        before
            .get(user)
            .is_some_and(|before| before != now && listed.get(user) == Some(before))
    });
    now
}

/// The hashes of all users that need a password, as rules: `#HASH`.
fn hashes(text: &str) -> BTreeMap<&str, BTreeSet<&str>> {
    let users = text.lines().filter_map(|line| {
        let (user, rules) = line.strip_prefix("user ")?.split_once(' ')?;
        let needs_one = rules.split(' ').all(|rule| rule != "nopass");
        let hashes = rules.split(' ').filter(|rule| rule.starts_with('#'));
        needs_one.then(|| (user, hashes.collect()))
    });
    users.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn passwords_are_passed_on_to_a_server_that_was_told_nothing_else() {
        for (before, now, listed, told) in [
            ("a #1", "a #1 #2", "a #1", "#1#2"),
            ("a #1 #2", "a #2 #3", "a #2 #1", "#2#3"),
            ("a #1", "a #2", "a #3", ""),
            ("a #1", "a #2", "a nopass", ""),
            ("a #1", "a #2", "b #1", ""),
            ("a #1 +get", "a #1 +set", "a #1 +get", ""),
            ("a nopass", "a #1", "a nopass", ""),
            ("a #1", "a nopass", "a #1", ""),
        ] {
            let [before, now, listed] = [before, now, listed].map(|it| format!("user {it}"));
            let all: String = changes(&before, &now, &listed)
                .into_values()
                .flatten()
                .collect();
            assert_eq!(all, told, "{before} became {now}, the server has {listed}");
        }
    }
}
