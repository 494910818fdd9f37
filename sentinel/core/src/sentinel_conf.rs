//! sentinel.conf, as the stock sentinels of Redis and Valkey read and rewrite it.
//!
//! Decides what every directive means and what is wrong with a line; touches no file. The text is
//! kept line by line, so that a rewrite changes only the lines the engine owns.

mod bytes;
pub(crate) mod directive;
mod document;
mod rename;
mod sentinel;
mod tls;

use std::{collections::BTreeMap, net::IpAddr, path::PathBuf};

use duke_resp::split_words;
use thiserror::Error;

pub use bytes::{decode, encode};
pub use directive::{LocalConf, ServerConf, Supervision};
pub use document::{Document, Owned, quote};
pub use rename::Renames;
pub use sentinel::{MasterConf, Place, SentinelConf};
pub use tls::read as read_tls;

/// A line that cannot be obeyed.
#[derive(Clone, Debug, Eq, Error, PartialEq)]
#[error("line {line}: '{text}': {reason}")]
pub struct ConfError {
    /// Its number, from 1; those of the command line are counted on.
    pub line: usize,
    /// The line, without a pass phrase.
    pub text: String,
    /// What is wrong, in the stock server's words.
    pub reason: String,
}

/// A file another one includes.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Included {
    /// Where it is.
    pub path: String,
    /// What it says.
    pub text: String,
}

/// How many files may include one another in a row.
const INCLUDED_MAX: usize = 16;

/// Reads the files that the argument of an `include` names, or says why they cannot be read.
pub type Include<'a> = &'a dyn Fn(&str) -> Result<Vec<Included>, String>;

/// Everything a sentinel.conf says.
#[derive(Clone, Debug, Default)]
pub struct Conf {
    /// The lines.
    pub document: Document,
    /// What every server is told: ports, paths, passwords.
    pub server: ServerConf,
    /// What this Duke is told about itself.
    pub sentinel: SentinelConf,
    /// The monitored masters by name.
    pub masters: BTreeMap<String, MasterConf>,
    /// Where the file is, for INFO.
    pub path: String,
    /// The running program, for INFO.
    pub executable: String,
    /// When this process started, in milliseconds since 1970, for `ACL LOG`.
    pub started_unix_ms: u64,
    /// What the command line said besides, which is owned by this process: `(key, line)`.
    pub added: Vec<(String, String)>,
}

/// Whether a configuration is that of a closed group, which the operator writes.
#[must_use]
pub fn is_closed(text: &str) -> bool {
    text.lines().any(|line| {
        let mut words = line.split_whitespace().map(str::to_ascii_lowercase);
        words.next().as_deref() == Some("duke") && words.next().as_deref() == Some("group")
    })
}

impl Conf {
    /// Reads the file's text and then `added`, the command line's; no other file.
    ///
    /// # Errors
    /// The first line that cannot be obeyed.
    pub fn read(text: &str, added: &[String]) -> Result<Self, ConfError> {
        let nothing = |_: &str| Err("no file can be included here".to_owned());
        Self::read_including(text, added, &nothing)
    }

    /// The same with the files it includes, each obeyed where it is named.
    ///
    /// `sentinel` directives are obeyed in stock's order, wherever they stand: what is said of the
    /// sentinel itself, then the masters, then what is said of these.
    ///
    /// # Errors
    /// The first line that cannot be obeyed.
    pub fn read_including(
        text: &str,
        added: &[String],
        include: Include<'_>,
    ) -> Result<Self, ConfError> {
        let mut conf = Self {
            document: Document::read(text),
            ..Self::default()
        };
        let mut lines = Vec::new();
        gather(&mut lines, text, None, include, 0)?;
        let count = text.lines().count();
        for (index, raw) in added.iter().enumerate() {
            let number = count.saturating_add(index).saturating_add(1);
            let Some(line) = Line::read(number, raw, None)? else {
                continue;
            };
            lines.push(line);
            if let Some(key) = document::key(raw) {
                conf.added.push((key, raw.to_owned()));
            }
        }
        let mut declared = None;
        let mut passes: [Vec<Line>; 3] = Default::default();
        for line in lines {
            if line.name(0) == "sentinel" {
                if let Some(pass) = passes.get_mut(sentinel::pass(&line.name(1))) {
                    pass.push(line);
                }
            } else {
                let obeyed = directive::obey(&mut conf.server, &line.words);
                obeyed.map_err(|reason| line.wrong(reason))?;
                if line.name(0) == "user" {
                    declared = Some(line);
                }
            }
        }
        if let Some(line) = declared.filter(|_| conf.server.aclfile.is_some()) {
            // As stock: one of the two would be forgotten some day.
            let reason = "define users either in the aclfile or in this file, not in both";
            return Err(line.wrong(reason.to_owned()));
        }
        for line in passes.iter().flatten() {
            let arguments = line.words.get(1..).unwrap_or_default();
            let obeyed = sentinel::obey(&mut conf.sentinel, &mut conf.masters, arguments);
            obeyed.map_err(|reason| line.wrong(reason))?;
        }
        Ok(conf)
    }

    /// Takes the users of an `aclfile`'s text: lines `user <name> <rule> …`, comments and nothing else.
    ///
    /// # Errors
    /// The first line that names no user or breaks the rules' grammar.
    pub fn read_users(&mut self, text: &str) -> Result<(), ConfError> {
        for (index, raw) in text.lines().enumerate() {
            let Some(line) = Line::read(index.saturating_add(1), raw, None)? else {
                continue;
            };
            if line.name(0) != "user" {
                let reason = "should start with user keyword followed by the username";
                return Err(line.wrong(reason.to_owned()));
            }
            let obeyed = directive::obey(&mut self.server, &line.words);
            obeyed.map_err(|reason| line.wrong(reason))?;
        }
        Ok(())
    }

    /// Changes one option of this Duke while it runs, as its directive in the file would.
    pub(crate) fn set(&mut self, option: &str, value: &str) {
        let obeyed = match option {
            "loglevel" => directive::obey(&mut self.server, &[option, value].map(str::to_owned)),
            _ => sentinel::of_duke(&mut self.sentinel, option, value),
        };
        debug_assert!(obeyed.is_ok(), "the caller checks the value of {option}");
    }

    /// Hands over the masters: the engine keeps them from then on.
    pub(crate) fn take_masters(&mut self) -> BTreeMap<String, MasterConf> {
        std::mem::take(&mut self.masters)
    }

    /// Files that must be there and executable, each with the error if they are not.
    #[must_use]
    pub fn scripts(&self) -> Vec<(&str, &'static str)> {
        let named = |path: &'_ String| !path.is_empty();
        let mut scripts = Vec::new();
        for master in self.masters.values() {
            let notification = Some(&master.notification_script).filter(|path| named(path));
            let reconfig = Some(&master.reconfig_script).filter(|path| named(path));
            scripts.extend(notification.map(|path| {
                let reason = "Notification script seems non existing or non executable.";
                (path.as_str(), reason)
            }));
            scripts.extend(reconfig.map(|path| {
                let reason = "Client reconfiguration script seems non existing or non executable.";
                (path.as_str(), reason)
            }));
        }
        scripts
    }
}

/// Collects the directives of a text and of what it includes, in order. `file` is where it stands, if that
/// is not the file itself.
fn gather(
    lines: &mut Vec<Line>,
    text: &str,
    file: Option<&str>,
    include: Include<'_>,
    depth: usize,
) -> Result<(), ConfError> {
    for (index, raw) in text.lines().enumerate() {
        let Some(line) = Line::read(index.saturating_add(1), raw, file)? else {
            continue;
        };
        if line.name(0) != "include" {
            // It would stand in the file that is rewritten, too, and be a second one at the next start.
            if file.is_some() && line.name(0) == "sentinel" && line.name(1) == "monitor" {
                let reason =
                    "a master must be named in the file that Duke rewrites, not in one it includes";
                return Err(line.wrong(reason.to_owned()));
            }
            lines.push(line);
            continue;
        }
        let [_, wanted] = line.words.as_slice() else {
            return Err(line.wrong("wrong number of arguments".to_owned()));
        };
        if depth >= INCLUDED_MAX {
            return Err(line.wrong("circular include".to_owned()));
        }
        // Redis enters a folder at the line that names it.
        let dirs = lines.iter().filter(|line| line.name(0) == "dir");
        let folder: PathBuf = dirs.filter_map(|line| line.words.get(1)).collect();
        let wanted = folder.join(wanted).display().to_string();
        let found = include(&wanted).map_err(|reason| line.wrong(reason))?;
        for Included { path, text } in found {
            gather(lines, &text, Some(&path), include, depth.saturating_add(1))?;
        }
    }
    Ok(())
}

/// One directive.
struct Line {
    number: usize,
    /// The file it stands in, if that is not the one Duke was started with.
    file: Option<String>,
    text: String,
    words: Vec<String>,
}

impl Line {
    fn read(number: usize, raw: &str, file: Option<&str>) -> Result<Option<Self>, ConfError> {
        let text = raw.trim();
        if text.is_empty() || text.starts_with('#') {
            return Ok(None);
        }
        let mut line = Self {
            number,
            file: file.map(str::to_owned),
            text: text.to_owned(),
            words: Vec::new(),
        };
        let unbalanced = |_| line.wrong("Unbalanced quotes in configuration line".to_owned());
        let words = split_words(&encode(text)).map_err(unbalanced)?;
        let words: Result<_, _> = words
            .into_iter()
            .map(|word| String::from_utf8(word.into()))
            .collect();
        let foreign = |_| line.wrong("directives must be valid UTF-8".to_owned());
        line.words = words.map_err(foreign)?;
        Ok(Some(line))
    }

    fn name(&self, index: usize) -> String {
        self.words
            .get(index)
            .map(|word| word.to_ascii_lowercase())
            .unwrap_or_default()
    }

    fn wrong(&self, reason: String) -> ConfError {
        ConfError {
            line: self.number,
            text: tls::shown(&self.text),
            reason: match &self.file {
                Some(file) => format!("{reason} (in {file})"),
                None => reason,
            },
        }
    }
}

/// An address as it was announced, if it is one.
#[must_use]
pub fn ip(host: &str) -> Option<IpAddr> {
    host.parse().ok()
}

#[cfg(test)]
mod tests;
