//! An ACL selector: one set of permissions for commands, channels and keys.
//!
//! A user has a root selector and may have more. A request is allowed if any one of them allows it. A sentinel has no
//! keys, so key patterns are only stored and listed.

use duke_resp::glob::matches;

use crate::acl::catalogue::{CATEGORIES, categories};

/// The permissions from one set of rules.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct Selector {
    /// Stored, but never enforced.
    pub(crate) keys: Vec<String>,
    pub(crate) channels: Vec<String>,
    /// Valkey 9.1's database rule, unless all databases are allowed. Stored, but never enforced.
    databases: Option<String>,
    /// The command rules in order, such as `+@all` or `-client|kill`. The last matching rule wins.
    pub(crate) commands: Vec<String>,
}

impl Selector {
    /// Allows nothing.
    pub(crate) fn nothing() -> Self {
        Self {
            commands: vec!["-@all".to_owned()],
            ..Self::default()
        }
    }

    /// Allows everything.
    pub(crate) fn everything() -> Self {
        Self {
            keys: vec!["~*".to_owned()],
            channels: vec!["&*".to_owned()],
            databases: None,
            commands: vec!["+@all".to_owned()],
        }
    }

    /// Parses the rules between a selector's parentheses.
    pub(crate) fn read(rules: &str) -> Result<Self, &'static str> {
        let mut selector = Self::nothing();
        for rule in rules.split(' ').filter(|rule| !rule.is_empty()) {
            selector.apply(rule)?;
        }
        Ok(selector)
    }

    /// Applies one rule.
    pub(crate) fn apply(&mut self, rule: &str) -> Result<(), &'static str> {
        match rule.to_ascii_lowercase().as_str() {
            "allkeys" => self.keys = vec!["~*".to_owned()],
            "resetkeys" => self.keys.clear(),
            "allchannels" => self.channels = vec!["&*".to_owned()],
            "resetchannels" => self.channels.clear(),
            "alldbs" => self.databases = None,
            rule if rule == "resetdbs" || is_databases(rule) => {
                self.databases = Some(rule.to_owned());
            }
            "allcommands" | "+@all" => self.commands = vec!["+@all".to_owned()],
            "nocommands" | "-@all" => self.commands = vec!["-@all".to_owned()],
            _ => return self.apply_marked(rule),
        }
        Ok(())
    }

    fn apply_marked(&mut self, rule: &str) -> Result<(), &'static str> {
        let (mark, rest) = rule.split_at_checked(1).unwrap_or_default();
        match mark {
            "~" | "%" | "&" if rest.bytes().any(is_gap) => Err("Syntax error"),
            "~" => add_pattern(&mut self.keys, rule.to_owned(), KEYS_FULL),
            "%" => add_pattern(&mut self.keys, key_pattern(rest)?, KEYS_FULL),
            "&" => add_pattern(&mut self.channels, rule.to_owned(), CHANNELS_FULL),
            "+" | "-" => self.apply_command(mark, &rest.to_ascii_lowercase()),
            _ => Err("Syntax error"),
        }
    }

    fn apply_command(&mut self, mark: &str, name: &str) -> Result<(), &'static str> {
        if !is_command(name) {
            return Err("Unknown command or category name in ACL");
        }
        self.commands.retain(|known| known.get(1..) != Some(name));
        self.commands.push(format!("{mark}{name}"));
        Ok(())
    }

    /// Whether it allows a command, with the subcommand if there is one.
    pub(crate) fn may(&self, command: &str, subcommand: &str) -> bool {
        let mut allowed = false;
        for rule in &self.commands {
            let (sign, name) = rule.split_at_checked(1).unwrap_or_default();
            let applies = match name.strip_prefix('@') {
                Some("all") => true,
                Some(category) => categories(command, subcommand).contains(&category),
                None => match name.split_once('|') {
                    Some((container, own)) => container == command && own == subcommand,
                    None => name == command,
                },
            };
            if applies {
                allowed = sign == "+";
            }
        }
        allowed
    }

    /// Whether the selector allows publishing or subscribing to a channel.
    pub(crate) fn may_hear(&self, channel: &[u8], is_pattern: bool) -> bool {
        self.channels.iter().any(|rule| {
            let pattern = rule.get(1..).unwrap_or_default().as_bytes();
            pattern == b"*"
                || if is_pattern {
                    pattern == channel
                } else {
                    matches(pattern, channel)
                }
        })
    }

    /// The rules as `ACL LIST` shows them.
    pub(crate) fn rules(&self) -> Vec<String> {
        let none = ["resetchannels".to_owned()];
        let channels = if self.channels.is_empty() {
            &none[..]
        } else {
            &self.channels
        };
        [
            &self.keys[..],
            channels,
            self.databases.as_slice(),
            &self.commands,
        ]
        .concat()
    }
}

const KEYS_FULL: &str = "Adding a pattern after the * pattern (or the 'allkeys' flag) is not valid and does not have any \
     effect. Try 'resetkeys' to start with an empty list of patterns";
const CHANNELS_FULL: &str = "Adding a pattern after the * pattern (or the 'allchannels' flag) is not valid and does not have \
     any effect. Try 'resetchannels' to start with an empty list of channels";

/// Adds a pattern, unless all are allowed already.
fn add_pattern(
    patterns: &mut Vec<String>,
    pattern: String,
    full: &'static str,
) -> Result<(), &'static str> {
    let all = |known: &String| known == "~*" || known == "&*";
    if patterns.contains(&pattern) {
        return Ok(());
    }
    if patterns.iter().any(all) {
        return Err(full);
    }
    if all(&pattern) {
        patterns.clear();
    }
    patterns.push(pattern);
    Ok(())
}

/// Parses the `RW~pattern` that follows a `%`.
fn key_pattern(rest: &str) -> Result<String, &'static str> {
    let (flags, pattern) = rest.split_once('~').ok_or("Syntax error")?;
    let flags = flags.to_ascii_uppercase();
    match flags.as_str() {
        "R" | "W" => Ok(format!("%{flags}~{pattern}")),
        "RW" | "WR" => Ok(format!("~{pattern}")),
        _ => Err("Syntax error"),
    }
}

/// Whether a rule has the form `db=0,1`.
fn is_databases(rule: &str) -> bool {
    let numbers = rule.strip_prefix("db=");
    numbers.is_some_and(|all| all.split(',').all(|one| one.parse::<u32>().is_ok()))
}

fn is_gap(byte: u8) -> bool {
    byte.is_ascii_whitespace() || byte == 0
}

fn is_command(name: &str) -> bool {
    if let Some(category) = name.strip_prefix('@') {
        return CATEGORIES.contains(&category);
    }
    // Shared ACL files often name commands that only data servers have, so unknown commands are accepted.
    !name.is_empty()
        && name
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || b"|-_.".contains(&byte))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rules_about_databases_are_taken_and_kept() {
        let kept = |rules: &str| Selector::read(rules).map(|read| read.rules().join(" "));
        assert_eq!(kept("~* &* db=1 alldbs +@all").unwrap(), "~* &* +@all");
        assert_eq!(kept("&* resetdbs db=0,3").unwrap(), "&* db=0,3 -@all");
        assert_eq!(kept("db=one"), Err("Syntax error"));
    }
}
