//! `SENTINEL CONFIG GET` and `SET`, for this Duke's own options.
//!
//! `SET` validates all options before it changes any, and replies `OK` once the configuration file is written.

use std::collections::BTreeSet;

use duke_resp::{Frame, glob::matches};

use super::{Reply, set::unwritable};
use crate::{
    output::{Control, LogLevel, Output},
    standalone::Standalone,
    words::{Words, yes_no},
};

/// The options, in the order in which `GET` lists them.
const OPTIONS: &[&str] = &[
    "resolve-hostnames",
    "announce-hostnames",
    "announce-ip",
    "announce-port",
    "sentinel-user",
    "sentinel-pass",
    "loglevel",
];

impl Standalone {
    pub(super) fn config_command(&mut self, words: Words<'_>) -> Reply {
        match words.lower(2).as_str() {
            "get" => Reply::Now(self.config_get(words)),
            "set" if words.len() > 4 => self.config_set(words),
            _ => Reply::Now(Frame::error(
                "ERR Only SENTINEL CONFIG GET <param> [<param> <param> ...] / SET <param> <value> \
                 [<param> <value> ...] are supported.",
            )),
        }
    }

    fn config_get(&self, words: Words<'_>) -> Frame {
        let mut told = BTreeSet::new();
        let mut pairs = Vec::new();
        for index in 3..words.len() {
            let pattern = words.lower(index);
            for option in OPTIONS {
                if matches(pattern.as_bytes(), option.as_bytes()) && told.insert(*option) {
                    pairs.push((Frame::bulk(*option), Frame::bulk(self.config_value(option))));
                }
            }
        }
        Frame::Map(pairs)
    }

    fn config_value(&self, option: &str) -> String {
        let own = &self.settings.sentinel;
        match option {
            "resolve-hostnames" => yes_no(own.resolve_hostnames).to_owned(),
            "announce-hostnames" => yes_no(own.announce_hostnames).to_owned(),
            "announce-ip" => own.announce_ip.clone(),
            "announce-port" => own.announce_port.to_string(),
            "sentinel-user" => own.sentinel_user.clone(),
            "sentinel-pass" => own.sentinel_pass.clone(),
            _ => self.settings.server.loglevel.word().to_owned(),
        }
    }

    fn config_set(&mut self, words: Words<'_>) -> Reply {
        if let Some(refusal) = unwritable(words, "CONFIG SET") {
            return Reply::Now(refusal);
        }
        let pairs = match config_pairs(words) {
            Ok(pairs) => pairs,
            Err(refusal) => return Reply::Now(Frame::error(refusal)),
        };
        for (option, value) in pairs {
            self.config_set_one(&option, &value);
        }
        Reply::WhenSaved(self.save())
    }

    fn config_set_one(&mut self, option: &str, value: &str) {
        self.settings.set(option, value);
        if option == "loglevel" {
            self.tell(Output::Control(Control::LogLevel(
                self.settings.server.loglevel,
            )));
        }
        if option == "announce-hostnames" {
            // Every cached master address may have changed.
            for name in self.masters.keys() {
                self.run_queue.wake_master(name);
            }
        }
        if option.starts_with("sentinel-") {
            // Credentials are sent when connecting, so reconnect to apply them.
            let links: Vec<_> = self
                .peers
                .values()
                .filter_map(|peer| peer.link.id())
                .collect();
            for link in links {
                self.disconnect(link);
            }
        }
    }
}

/// Parses the options and values. Fails if any of them is invalid.
fn config_pairs(words: Words<'_>) -> Result<Vec<(String, String)>, String> {
    let mut pairs: Vec<(String, String)> = Vec::new();
    let mut at = 3;
    while at < words.len() {
        let option = words.lower(at);
        let shown = words.text(at);
        if !OPTIONS.contains(&option.as_str()) {
            return Err(format!(
                "ERR Invalid argument '{shown}' to SENTINEL CONFIG SET"
            ));
        }
        if pairs.iter().any(|(known, _)| *known == option) {
            return Err(format!(
                "ERR Duplicate argument '{shown}' to SENTINEL CONFIG SET"
            ));
        }
        let value = at.saturating_add(1);
        if value >= words.len() {
            return Err(format!("ERR Missing argument '{shown}' value"));
        }
        let value = words.text(value);
        let valid = match option.as_str() {
            "resolve-hostnames" | "announce-hostnames" => {
                value.eq_ignore_ascii_case("yes") || value.eq_ignore_ascii_case("no")
            }
            "announce-port" => value.parse::<u16>().is_ok(),
            "loglevel" => LogLevel::read(value).is_some(),
            _ => true,
        };
        if !valid {
            return Err(format!(
                "ERR Invalid value '{value}' to SENTINEL CONFIG SET '{shown}'"
            ));
        }
        pairs.push((option, value.to_owned()));
        at = at.saturating_add(2);
    }
    Ok(pairs)
}
