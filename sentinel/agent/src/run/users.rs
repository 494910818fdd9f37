//! Applies password changes in the mounted ACL file to the running server.
//!
//! A server reads that file only at startup, and the kubelet updates it up to a minute after a password change. A server that
//! started in between would keep the old passwords until the operator corrected them. A user is changed only if the server has
//! exactly the passwords of the previous file, so the agent keeps newer ones that the operator has already set. The set of users,
//! their permissions and `nopass` are left to the operator.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use tokio::time::sleep;
use tracing::info;

use crate::beat;
use crate::link::LinkError;
use crate::link::kept::KeptLink;
use crate::settings::Settings;

/// The ACL file, in the directory of the agent's password. Without it this module does nothing.
const FILE: &str = "users.acl";
/// The interval between checks of the file.
const PERIOD: Duration = Duration::from_secs(1);

/// The users of one server.
pub(super) struct Users {
    file: PathBuf,
    server: KeptLink,
    /// The last content of the file that was applied. The server has its passwords, or newer ones.
    known: String,
}

impl Users {
    /// Reads the file's current content.
    pub(super) fn new(settings: &Settings) -> Self {
        let file = settings.users.join(FILE);
        Self {
            known: fs::read_to_string(&file).unwrap_or_default(),
            server: KeptLink::new(settings.server.clone(), settings.users.clone()),
            file,
        }
    }

    /// Polls the file forever. A change that cannot be applied is retried.
    pub(super) async fn run(mut self) -> ! {
        loop {
            sleep(beat::until_next(PERIOD)).await;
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

/// The users whose passwords changed from `before` to `now` and are still the old ones in the server's `listed` rules, with their
/// new hashes.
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
