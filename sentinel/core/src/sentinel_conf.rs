//! Parses and rewrites `sentinel.conf`, compatibly with the sentinels of Redis and Valkey.
//!
//! This module interprets and validates the directives, but does no I/O: the caller supplies the text and any included
//! files. The original lines are kept, so that a rewrite changes only those that the engine owns.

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

/// An invalid configuration line.
#[derive(Clone, Debug, Eq, Error, PartialEq)]
#[error("line {line}: '{text}': {reason}")]
pub struct ConfError {
    /// The line number, from 1. Command-line directives are numbered after the file's last line.
    pub line: usize,
    /// The line, without any TLS passphrase.
    pub text: String,
    /// The reason, worded as in Redis Sentinel where that has the same error.
    pub reason: String,
}

/// A file loaded by `include`.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Included {
    /// Its path.
    pub path: String,
    /// Its contents.
    pub text: String,
}

/// The maximum nesting depth of `include`.
const INCLUDED_MAX: usize = 16;

/// Reads the files that the argument of an `include` names, or returns why they cannot be read.
pub type Include<'a> = &'a dyn Fn(&str) -> Result<Vec<Included>, String>;

/// A parsed `sentinel.conf`.
#[derive(Clone, Debug, Default)]
pub struct Conf {
    /// The original lines.
    pub document: Document,
    /// The general server directives, such as ports, paths and passwords.
    pub server: ServerConf,
    /// The `sentinel` directives about this Duke itself.
    pub sentinel: SentinelConf,
    /// The monitored masters by name.
    pub masters: BTreeMap<String, MasterConf>,
    /// The file's path, for `INFO`.
    pub path: String,
    /// The path of the running program, for `INFO`.
    pub executable: String,
    /// When this process started, in milliseconds since 1970, for `ACL LOG`.
    pub started_unix_ms: u64,
    /// The directives from the command line, as `(key, line)`. A rewrite adds them to the file.
    pub added: Vec<(String, String)>,
}

/// Whether a configuration selects managed mode, with a `duke group` line.
#[must_use]
pub fn is_managed(text: &str) -> bool {
    text.lines().any(|line| {
        let mut words = line.split_whitespace().map(str::to_ascii_lowercase);
        words.next().as_deref() == Some("duke") && words.next().as_deref() == Some("group")
    })
}

impl Conf {
    /// Parses the file's text, and then the command-line directives in `added`. `include` is not allowed.
    ///
    /// # Errors
    /// The first invalid line.
    pub fn read(text: &str, added: &[String]) -> Result<Self, ConfError> {
        let nothing = |_: &str| Err("no file can be included here".to_owned());
        Self::read_including(text, added, &nothing)
    }

    /// Like [`Self::read`], but expands each `include` in place.
    ///
    /// As in Redis Sentinel, `sentinel` directives are applied in three passes, wherever they appear: the sentinel's
    /// own options, then `monitor`, then the masters' options.
    ///
    /// # Errors
    /// The first invalid line.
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
            // Redis Sentinel rejects this too, because one of the two sources would eventually be overlooked.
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

    /// Adds the users from an `aclfile`, which may contain only comments and lines of the form `user <name> <rule> …`.
    ///
    /// # Errors
    /// The first line that names no user or has an invalid rule.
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

    /// Changes one of this Duke's own options at runtime, as its directive in the file would.
    pub(crate) fn set(&mut self, option: &str, value: &str) {
        let obeyed = match option {
            "loglevel" => directive::obey(&mut self.server, &[option, value].map(str::to_owned)),
            _ => sentinel::of_duke(&mut self.sentinel, option, value),
        };
        debug_assert!(obeyed.is_ok(), "the caller checks the value of {option}");
    }

    /// Moves the masters out, for the engine to own.
    pub(crate) fn take_masters(&mut self) -> BTreeMap<String, MasterConf> {
        std::mem::take(&mut self.masters)
    }

    /// The scripts that must exist and be executable, each with the error to report otherwise.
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

/// Collects the directives of a text and of the files that it includes, in order. `file` is the text's path, unless it
/// is the main file.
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
            // A rewrite would add it to the main file too, which would make it a duplicate at the next start.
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
        // Redis changes its working directory as soon as it reads a `dir` line.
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
    /// The included file that contains it, or `None` for the main file.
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

/// Parses a host as an IP address. `None` for a hostname.
#[must_use]
pub fn ip(host: &str) -> Option<IpAddr> {
    host.parse().ok()
}

#[cfg(test)]
mod tests;
