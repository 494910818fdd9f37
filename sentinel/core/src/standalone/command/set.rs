//! `SENTINEL SET`, which changes the options of a monitored master.
//!
//! Options are applied in order, and those before an invalid one stay applied. `OK` is sent only once the configuration
//! file has been written.

use duke_resp::Frame;

use super::Reply;
use crate::{
    output::{Errand, Output},
    standalone::{Standalone, master::Master},
    words::{Words, no_master},
};

/// The error for arguments that cannot be stored safely. These are invalid UTF-8 and, as in Valkey, control characters,
/// which could start a new line in the file.
pub(super) fn unwritable(words: Words<'_>, command: &str) -> Option<Frame> {
    words.0.iter().enumerate().find_map(|(index, word)| {
        let why = if word.iter().any(u8::is_ascii_control) {
            "control characters are not allowed"
        } else {
            str::from_utf8(word).err()?;
            "it has to be UTF-8"
        };
        Some(Frame::error(format!(
            "ERR Invalid argument at index {index} for SENTINEL {command}: {why}"
        )))
    })
}

/// The result of setting one option. `Done` has the number of values that it consumed.
enum Set {
    Done(usize),
    Refused(Frame),
}

fn invalid(option: &str, value: &str) -> Frame {
    Frame::error(format!(
        "ERR Invalid argument '{value}' for SENTINEL SET '{option}'"
    ))
}

impl Standalone {
    pub(super) fn set_command(&mut self, words: Words<'_>) -> Reply {
        if let Some(refusal) = unwritable(words, "SET") {
            return Reply::Now(refusal);
        }
        let name = words.text(2).to_owned();
        if !self.masters.contains_key(&name) {
            return Reply::Now(no_master());
        }
        if self.waits_for_move(|master| master == name) || self.asks_for_files(words) {
            return Reply::AskAgain;
        }
        let refusal = self.with(&name, |duke, master| duke.set_all(master, words));
        let sequence = self.save();
        match refusal.flatten() {
            Some(refusal) => Reply::Now(refusal),
            None => Reply::WhenSaved(sequence),
        }
    }

    /// Starts a check of each new script's file. Returns whether the command must wait for one.
    fn asks_for_files(&mut self, words: Words<'_>) -> bool {
        if self.settings.sentinel.deny_scripts_reconfig {
            return false;
        }
        let mut asked = false;
        for index in 3..words.len().saturating_sub(1) {
            let option = words.lower(index);
            let path = words.text(index.saturating_add(1));
            let script = matches!(
                option.as_str(),
                "notification-script" | "client-reconfig-script"
            );
            if script && !path.is_empty() && !self.files.contains_key(path) {
                self.tell(Output::Errand(Errand::Check {
                    path: path.to_owned(),
                }));
                asked = true;
            }
        }
        asked
    }

    fn set_all(&mut self, master: &mut Master, words: Words<'_>) -> Option<Frame> {
        let mut at = 3;
        while at < words.len() {
            let option = words.lower(at);
            let value = words.text(at.saturating_add(1)).to_owned();
            let second = words.text(at.saturating_add(2)).to_owned();
            let left = words.len().saturating_sub(at).saturating_sub(1);
            let shown = words.text(at).to_owned();
            match self.set_one(master, &option, left, &value, &second) {
                Set::Refused(refusal) => return Some(refusal),
                Set::Done(taken) => {
                    let value = if option == "auth-pass" {
                        "******".to_owned()
                    } else {
                        value
                    };
                    let more = if taken == 2 {
                        format!(" {second}")
                    } else {
                        String::new()
                    };
                    let payload = format!("{} {shown} {value}{more}", self.at_master(master));
                    self.event(Some(master), "+set", &payload);
                    at = at.saturating_add(taken).saturating_add(1);
                }
            }
        }
        None
    }

    fn set_one(
        &mut self,
        master: &mut Master,
        option: &str,
        left: usize,
        value: &str,
        second: &str,
    ) -> Set {
        let unknown = || {
            Set::Refused(Frame::error(format!(
                "ERR Unknown option or number of arguments for SENTINEL SET '{option}'"
            )))
        };
        if left == 0 {
            return unknown();
        }
        let number = value.parse::<u32>();
        let is_valid = match option {
            "down-after-milliseconds" | "failover-timeout" | "parallel-syncs" | "quorum" => {
                number.is_ok_and(|number| number > 0)
            }
            "master-reboot-down-after-period" | "primary-reboot-down-after-period" => {
                number.is_ok()
            }
            "notification-script" | "client-reconfig-script" => {
                match self.refuse_script(option, value) {
                    Some(refusal) => return Set::Refused(refusal),
                    None => true,
                }
            }
            "auth-pass" | "auth-user" => true,
            "rename-command" if left >= 2 => return rename(master, value, second),
            _ => return unknown(),
        };
        if !is_valid || master.settings.set(option, value).is_err() {
            return Set::Refused(invalid(option, value));
        }
        if option.starts_with("auth-") {
            self.reconnect(master);
        }
        Set::Done(1)
    }

    /// The error reply if this script may not be set.
    fn refuse_script(&self, option: &str, path: &str) -> Option<Frame> {
        if self.settings.sentinel.deny_scripts_reconfig {
            return Some(Frame::error(
                "ERR Reconfiguration of scripts path is denied for security reasons. Check the \
                 deny-scripts-reconfig configuration directive in your Sentinel configuration",
            ));
        }
        let usable = path.is_empty() || self.files.get(path).copied().unwrap_or(false);
        let what = match option {
            "notification-script" => "Notification",
            _ => "Client reconfiguration",
        };
        (!usable).then(|| {
            Frame::error(format!(
                "ERR {what} script seems non existing or non executable"
            ))
        })
    }

    /// Reconnects to the master and its replicas, so that new credentials apply at once.
    fn reconnect(&mut self, master: &mut Master) {
        for server in master.servers_mut() {
            self.close_links(server);
            server.command.ended(self.now);
            server.pubsub.ended(self.now);
            server.invalidate_info(self.now);
        }
    }
}

fn rename(master: &mut Master, old: &str, new: &str) -> Set {
    if old.is_empty() || new.is_empty() {
        let option = "rename-command";
        return Set::Refused(invalid(option, if old.is_empty() { old } else { new }));
    }
    master.settings.rename(old, new);
    Set::Done(2)
}
