//! The state that must survive a crash of Duke, and the format of the state file.
//!
//! It includes the epochs, the last vote, the master and the roster. A Duke that forgot its vote could vote twice in
//! one epoch, and so elect two leaders. A file that does not parse is therefore an error, and is never treated as
//! empty.
//!
//! The format uses the state directives of `sentinel.conf`, and lines that start with `duke` for what Redis Sentinel
//! lacks. This module only converts between text and values, and performs no I/O.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::SocketAddr,
};

use thiserror::Error;

use crate::{
    group::{
        history::Record,
        roster::{Members, Roster},
    },
    info::is_id,
    managed::{
        address::ExternalAddress,
        settings::{self, MasterSettings},
    },
};

/// The longest path that is stored, in bytes.
const PATH_MAX: usize = 255;

/// The state that must survive a crash.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Durable {
    /// This Duke's ID, 40 hexadecimal digits.
    pub id: String,
    /// Whether this Duke has its election state, from a bootstrap or a recovery. It cannot vote without it.
    pub memory: bool,
    /// The number of times the operator has bootstrapped the group.
    pub generation: u64,
    /// The highest epoch that this Duke has accepted.
    pub current_epoch: u64,
    /// The epoch in which the master was chosen.
    pub config_epoch: u64,
    /// The last epoch in which this Duke voted, or may have voted before it recovered its state.
    pub leader_epoch: u64,
    /// The ID of the Duke that received that vote. Empty if unknown.
    pub leader: String,
    /// The master.
    pub master: Option<SocketAddr>,
    /// The run ID of the master's process. Empty until that process has been seen as master. A different run ID at the
    /// master's address reveals a restart, even one that happened while this Duke was not running.
    pub process: String,
    /// The path of that process's configuration file. Empty if unknown. It distinguishes the restarted master from
    /// another server that has taken over its address.
    pub config_file: String,
    /// The server processes, by address and run ID, that were seen with everything that their master had written before
    /// they started. Any other process may lack writes that it confirmed before a restart. Recorded only in groups with
    /// witnesses.
    pub caught_up: BTreeSet<(SocketAddr, String)>,
    /// The replication history as known at the time of this write.
    pub history: Option<Record>,
    /// The group's Dukes and data servers.
    pub roster: Roster,
    /// Settings changed at run time.
    pub settings: Option<MasterSettings>,
    /// Where clients of the external port reach each data node.
    pub external: BTreeMap<SocketAddr, ExternalAddress>,
}

/// A state file that cannot be parsed.
#[derive(Clone, Debug, Eq, Error, PartialEq)]
#[error(
    "line {line} of the state cannot be read: '{text}': if the file is damaged, delete it; this Duke then \
     recovers its state from the other Dukes"
)]
pub struct DurableError {
    /// The line's number, from 1.
    pub line: usize,
    /// The line.
    pub text: String,
}

impl Durable {
    /// The text that [`Durable::read`] reads back.
    #[must_use]
    pub fn print(&self, group: &str) -> String {
        let mut lines = vec![
            format!("sentinel myid {}", self.id),
            format!("duke memory {}", if self.memory { "yes" } else { "no" }),
            format!("duke generation {}", self.generation),
            format!("sentinel current-epoch {}", self.current_epoch),
        ];
        if let Some(master) = self.master {
            let (ip, port, quorum) = (master.ip(), master.port(), self.roster.quorum().max(1));
            lines.push(format!("sentinel monitor {group} {ip} {port} {quorum}"));
        }
        if !self.process.is_empty() {
            lines.push(format!("duke process {}", self.process));
        }
        if !self.config_file.is_empty() {
            lines.push(format!("duke config-file {}", self.config_file));
        }
        lines.extend(self.history.iter().map(|it| format!("duke history {it}")));
        let caught_up = self.caught_up.iter();
        lines.extend(caught_up.map(|(node, run_id)| format!("duke caught-up {node} {run_id}")));
        lines.push(format!(
            "sentinel config-epoch {group} {}",
            self.config_epoch
        ));
        lines.push(format!(
            "sentinel leader-epoch {group} {}",
            self.leader_epoch
        ));
        if !self.leader.is_empty() {
            lines.push(format!("duke leader {}", self.leader));
        }
        let settings = self.settings.iter().flat_map(MasterSettings::words);
        lines.extend(settings.map(|(option, value)| format!("sentinel {option} {group} {value}")));
        lines.extend(self.roster.lines(group));
        let external = self.external.iter();
        lines.extend(external.map(|(node, address)| format!("duke external {node} {address}")));
        lines.push(String::new());
        lines.join("\n")
    }

    /// Parses the output of [`Durable::print`].
    ///
    /// # Errors
    /// The first invalid line, or a missing `sentinel myid`.
    pub fn read(text: &str) -> Result<Self, DurableError> {
        let mut durable = Self::default();
        let mut size = None;
        for (index, line) in text.lines().enumerate() {
            let line = line.trim();
            if line.is_empty() || line.starts_with('#') {
                continue;
            }
            let words: Vec<&str> = line.split_whitespace().collect();
            if let ["duke", "size", number] = words[..]
                && let Ok(number) = number.parse()
            {
                size = Some(number);
            } else if durable.read_line(&words).is_none() {
                let line_number = index.saturating_add(1);
                return Err(DurableError {
                    line: line_number,
                    text: line.to_owned(),
                });
            }
        }
        if durable.id.is_empty() {
            return Err(DurableError {
                line: text.lines().count().saturating_add(1),
                text: "`sentinel myid` is missing".to_owned(),
            });
        }
        if let Some(size) = size {
            durable.upgrade_roster(size);
        }
        Ok(durable)
    }

    /// The first release stored the group's size and an unversioned list of Dukes, which becomes version 1. A list so
    /// incomplete that it would lower the majority gets no version. This Duke then does not vote until it receives a
    /// new list.
    fn upgrade_roster(&mut self, size: usize) {
        let (members, quorum) = (self.roster.members().clone(), self.roster.quorum());
        if self.memory && !members.is_empty() && self.roster.majority() > size / 2 {
            self.roster.begin(self.generation, members, quorum);
        }
    }

    /// The master's generation and epoch. A greater pair identifies a newer master.
    pub(crate) fn configured(&self) -> (u64, u64) {
        (self.generation, self.config_epoch)
    }

    /// Sets a new Duke's ID from these random bits.
    pub(crate) fn name(&mut self, high: u128, low: u32) {
        self.id = format!("{high:032x}{low:08x}");
    }

    /// Raises the current epoch to at least `epoch`.
    pub(crate) fn raise_epoch(&mut self, epoch: u64) {
        self.current_epoch = self.current_epoch.max(epoch);
    }

    /// Records a vote for a candidate, which may be this Duke.
    pub(crate) fn vote(&mut self, epoch: u64, candidate: &str) {
        (self.current_epoch, self.leader_epoch) = (epoch, epoch);
        candidate.clone_into(&mut self.leader);
    }

    /// Sets the generation and epoch of the next master.
    pub(crate) fn configure(&mut self, configured: (u64, u64)) {
        (self.generation, self.config_epoch) = configured;
    }

    /// Adopts the election state recovered from other Dukes. Any votes that this Duke cast before losing its state are
    /// unknown, so it will not vote in `epoch` or an earlier one.
    pub(crate) fn recover(
        &mut self,
        configured: (u64, u64),
        epoch: u64,
        caught_up: impl Iterator<Item = (SocketAddr, String)>,
    ) {
        self.memory = true;
        self.caught_up
            .extend(caught_up.filter(|(_, run_id)| is_id(run_id)));
        self.configure(configured);
        self.vote(epoch, "");
    }

    /// Starts a generation for `DUKE SEED`. As after a recovery, a Duke that had no election state will not vote in
    /// `epoch` or an earlier one.
    pub(crate) fn seed(&mut self, (generation, epoch): (u64, u64), members: Members, quorum: u32) {
        self.configure((generation, epoch));
        self.raise_epoch(epoch);
        if !std::mem::replace(&mut self.memory, true) {
            self.leader_epoch = self.leader_epoch.max(epoch);
            self.leader.clear();
        }
        self.roster.begin(generation, members, quorum);
    }

    /// Records the master's address, run ID and configuration file. The last two are empty if unknown.
    pub(crate) fn record_master(&mut self, address: SocketAddr, run_id: &str, file: &str) {
        self.master = Some(address);
        process_name(run_id).clone_into(&mut self.process);
        file_name(file).clone_into(&mut self.config_file);
    }

    /// Whether `run_id` is valid, and it or `file` differs from what is recorded for the master.
    pub(crate) fn is_other_process(&self, run_id: &str, file: &str) -> bool {
        let (process, file) = (process_name(run_id), file_name(file));
        !process.is_empty() && (self.process != process || self.config_file != file)
    }

    /// Whether this process is recorded as having caught up.
    pub(crate) fn has_caught_up(&self, node: SocketAddr, run_id: &str) -> bool {
        let mut known = self.caught_up.iter();
        known.any(|(at, id)| *at == node && id == run_id)
    }

    /// Whether `run_id` is valid and not yet recorded as having caught up.
    pub(crate) fn is_newly_caught_up(&self, node: SocketAddr, run_id: &str) -> bool {
        is_id(run_id) && !self.has_caught_up(node, run_id)
    }

    /// Records that a process has caught up. Drops earlier processes at its address, and those of servers that have
    /// left the group.
    pub(crate) fn record_caught_up(&mut self, node: SocketAddr, run_id: &str) {
        let nodes = self.roster.nodes();
        self.caught_up
            .retain(|(at, _)| *at != node && nodes.contains(at));
        self.caught_up.insert((node, run_id.to_owned()));
    }

    /// Replaces the stored replication history.
    pub(crate) fn record_history(&mut self, history: Option<Record>) {
        self.history = history;
    }

    /// Stores settings that take precedence over the configuration file.
    pub(crate) fn override_settings(&mut self, settings: MasterSettings) {
        self.settings = Some(settings);
    }

    /// Replaces the external addresses of all data nodes.
    pub(crate) fn expose(&mut self, addresses: BTreeMap<SocketAddr, ExternalAddress>) {
        self.external = addresses;
    }

    fn read_line(&mut self, words: &[&str]) -> Option<()> {
        match words {
            ["sentinel", "myid", id] => (*id).clone_into(&mut self.id),
            ["duke", "memory", "yes"] => self.memory = true,
            ["duke", "memory", "no"] => self.memory = false,
            ["duke", "generation", number] => self.generation = number.parse().ok()?,
            ["duke", "leader", id] => (*id).clone_into(&mut self.leader),
            ["duke", "process", id] => (*id).clone_into(&mut self.process),
            ["duke", "config-file", path] => (*path).clone_into(&mut self.config_file),
            ["duke", "history", word] => self.history = Some(Record::read(word)?),
            ["duke", "caught-up", node, id] => {
                self.caught_up
                    .insert((node.parse().ok()?, (*id).to_owned()));
            }
            ["duke", "external", node, address] => {
                self.external
                    .insert(node.parse().ok()?, address.parse().ok()?);
            }
            ["sentinel", "current-epoch", number] => self.current_epoch = number.parse().ok()?,
            ["sentinel", "monitor", _, ip, port, _] => self.master = Some(address(ip, port)?),
            ["sentinel", "config-epoch", _, number] => self.config_epoch = number.parse().ok()?,
            ["sentinel", "leader-epoch", _, number] => self.leader_epoch = number.parse().ok()?,
            _ if self.roster.read_line(words).is_some() => {}
            ["sentinel", option, _, value] => {
                let settings = self.settings.get_or_insert_default();
                settings::set(settings, option, value).ok()?;
            }
            _ => return None,
        }
        Some(())
    }
}

/// The run ID if it can be stored as one word, otherwise the empty string.
fn process_name(run_id: &str) -> &str {
    if is_id(run_id) { run_id } else { "" }
}

/// The path if it can be stored as one word, otherwise the empty string.
fn file_name(path: &str) -> &str {
    let is_word = path.len() <= PATH_MAX && path.bytes().all(|b| b.is_ascii_graphic());
    if is_word { path } else { "" }
}

fn address(ip: &str, port: &str) -> Option<SocketAddr> {
    Some(SocketAddr::new(ip.parse().ok()?, port.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::group::roster::Version;

    fn any_address() -> impl Strategy<Value = SocketAddr> {
        (any::<u32>(), 1_u16..).prop_map(|(ip, port)| (std::net::Ipv4Addr::from(ip), port).into())
    }

    proptest! {
        #[test]
        fn what_is_printed_is_read_back(
            id in "[0-9a-f]{40}",
            (memory, generation, current_epoch, config_epoch) in any::<(bool, u64, u64, u64)>(),
            (leader_epoch, version, quorum) in any::<(u64, u64, u32)>(),
            leader in "|[0-9a-f]{40}",
            (process, config_file) in ("|[0-9a-f]{40}", "[!-~]{0,40}"),
            master in proptest::option::of(any_address()),
            members in proptest::collection::btree_map("[0-9a-f]{40}", any_address(), 0..4),
            nodes in proptest::collection::btree_set(any_address(), 0..4),
            caught_up in proptest::collection::btree_set((any_address(), "[0-9a-f]{40}"), 0..4),
            (changed, external) in (any::<bool>(), "([a-z.-]{1,20}|::1)(,[0-9]{1,4}){2}"),
            history in proptest::option::of("(former-master|replica|master)(,[0-9a-f]{40}){2}(,[0-9]{1,9}){2}(,uncounted)?\
                (/[0-9a-f]{40},[0-9]{1,9}(,uncounted)?){0,8}"),
        ) {
            let settings = changed.then(MasterSettings::default);
            let external = nodes.iter().map(|node| (*node, external.parse().unwrap())).collect();
            let mut roster = Roster::default();
            roster.begin(generation, members.clone(), quorum);
            let next = Version::of(generation, 2, &members);
            let is_told = !members.is_empty();
            prop_assert_eq!(roster.take("", true, (next, members, quorum)).is_ok(), is_told);
            prop_assert!(roster.take_nodes(version, nodes).is_ok() || version == 0);
            let durable = Durable {
                id, memory, generation, current_epoch, config_epoch, leader_epoch, leader, master, process, external,
                config_file, caught_up, roster, settings, history: history.map(|word| Record::read(&word).unwrap()),
            };
            prop_assert_eq!(Durable::read(&durable.print("mymaster")), Ok(durable));
        }
    }

    #[test]
    fn an_unversioned_list_of_dukes_never_lowers_the_majority() {
        for (size, may_stand) in [(1, true), (3, false)] {
            let text = format!(
                "sentinel myid a\nduke memory yes\nduke generation 2\nduke size {size}\n\
                 sentinel known-sentinel mymaster 127.0.0.1 26379 a\n"
            );
            let roster = Durable::read(&text).unwrap().roster;
            assert_eq!(roster.may_stand("a", 2), may_stand);
        }
    }

    #[test]
    fn a_damaged_state_is_an_error_that_says_what_to_do() {
        let error = Durable::read("sentinel myid abc\nsentinel current-epoch x1\n").unwrap_err();
        assert!(
            error.to_string().starts_with("line 2 of the state"),
            "{error}"
        );
        assert!(error.to_string().contains("delete it"));
        for text in [
            "",
            "duke quorum 3\n",
            "sentinel myid a\nduke memory maybe\n",
        ] {
            assert!(Durable::read(text).is_err(), "{text:?}");
        }
    }
}
