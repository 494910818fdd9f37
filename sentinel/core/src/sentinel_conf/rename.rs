//! `rename-command`, which renames or disables this Duke's own commands.
//!
//! A line that names an unknown command stops startup. Otherwise a typing error would leave a command enabled that the
//! user meant to disable.

use std::collections::BTreeMap;

use crate::acl::catalogue;

/// The new name of each renamed command, in lower case. An empty name disables the command.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Renames(BTreeMap<String, String>);

impl Renames {
    /// Applies one line. The errors are Redis Sentinel's.
    pub(super) fn rename(&mut self, command: &str, name: &str) -> Result<(), String> {
        let (command, name) = (command.to_ascii_lowercase(), name.to_ascii_lowercase());
        if !catalogue::has(&command) || self.0.contains_key(&command) {
            return Err("No such command in rename-command".to_owned());
        }
        if !name.is_empty() && self.meant(&name).is_some_and(catalogue::has) {
            return Err("Target command name already exists".to_owned());
        }
        self.0.insert(command, name);
        Ok(())
    }

    /// Maps a client's lower-case command name to the original name. `None` if that command was renamed or disabled.
    pub(crate) fn meant<'a>(&'a self, word: &'a str) -> Option<&'a str> {
        let named = self.0.iter().find(|(_, name)| *name == word);
        match named.filter(|_| !word.is_empty()) {
            Some((command, _)) => Some(command),
            None => Some(word).filter(|word| !self.0.contains_key(*word)),
        }
    }

    /// Whether no command is renamed or disabled.
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_has_one_name_or_none() {
        let mut renames = Renames::default();
        renames.rename("SHUTDOWN", "").unwrap();
        renames.rename("acl", "Hidden").unwrap();
        let meant = ["shutdown", "acl", "hidden", "ping", ""].map(|word| renames.meant(word));
        assert_eq!(meant, [None, None, Some("acl"), Some("ping"), Some("")]);
    }

    #[test]
    fn a_line_that_takes_nothing_away_is_refused() {
        let mut renames = Renames::default();
        for (command, name) in [("shutdwon", ""), ("acl", "ping"), ("", "x")] {
            assert!(renames.rename(command, name).is_err(), "{command} {name}");
        }
        renames.rename("acl", "x").unwrap();
        assert!(renames.rename("acl", "").is_err(), "it is called x");
        assert!(renames.rename("ping", "x").is_err(), "that is another one");
        renames.rename("ping", "acl").unwrap();
        assert_eq!(renames.meant("acl"), Some("ping"));
    }
}
