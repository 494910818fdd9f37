//! The `DUKE` command, through which the operator configures the group, agents report on their servers, and Dukes
//! recover their election state from each other. `docs/duke/protocol.md` lists the subcommands.
//!
//! Each subcommand requires a [`Right`], and none is available on the external port. Membership lists and bootstraps
//! carry a version or generation, and an outdated one is rejected with `STALE`. A delayed or repeated command therefore
//! cannot undo a newer one, with two exceptions: a Duke without election state accepts any version of the list of
//! Dukes, and a list with the current version still sets the quorum and the Dukes' addresses. `DUKE EXTERNAL` has no
//! version.

use std::{
    collections::BTreeSet,
    net::{IpAddr, SocketAddr},
};

use duke_resp::Frame;

use crate::{
    group::{
        ballot::epoch,
        roster::{Members, Version},
    },
    id::ClientId,
    info::Role,
    managed::{
        Managed,
        durable::Durable,
        reason::AWAITS_REQUEST,
        session::Right,
        settings::{CONFIRMATIONS, Durability, Encryption, HOSTNAMES, WITNESSES},
    },
    output::{Control, Output},
    session::report::{Fields, row},
    words::{Words, no_permission, shortened, wrong_arity, yes_no},
};

/// The most words in a command that lists Dukes or servers, which bounds the size of a group.
const GROUP_MAX: usize = 256;

impl Managed {
    pub(super) fn duke_command(&mut self, client: ClientId, words: Words<'_>) -> Frame {
        let sub = words.lower(1);
        let needed = match sub.as_str() {
            "challenge" | "prove" => Right::Discover,
            "busy" | "diskfull" | "exited" | "group" | "handover" => Right::Agent,
            "recover" => Right::Peer,
            _ => Right::Admin,
        };
        if self.right(client) < needed || self.is_external(client) {
            return no_permission(&format!("duke|{sub}"));
        }
        match (sub.as_str(), words.len()) {
            ("busy", 3) => {
                self.process_computes(words.text(2));
                Frame::ok()
            }
            ("challenge", 5) => self.take_challenge(client, words),
            ("diskfull", 6) => self.order_move_from_full_disk(words),
            ("exited", 3) => {
                self.process_exited(words.text(2));
                Frame::ok()
            }
            ("external", _) => self.take_external(words),
            ("forget", 3) => self.forget(words),
            ("group", 2) => self.report_group(false),
            ("group", 3) if words.lower(2) == CONFIRMATIONS => self.report_group(true),
            ("handover", 4 | 6) => self.order_handover(words),
            ("nodes", 4..) => self.take_nodes(words),
            // Up to four proofs: two passwords during a rotation, and the two previous ones if a rotation was
            // interrupted.
            ("prove", 3..=6) => self.take_proof(client, words),
            ("recover", 3) => self.tell_past(words),
            ("roster", 6..) => self.take_dukes(words),
            ("seed", 8..) => self.take_seed(words),
            ("slots", _) if self.shard.is_some() => self.take_slots(words),
            ("status", 2) => self.status(),
            ("switchover", 2 | 4) => self.order_switchover(words),
            (
                "busy" | "challenge" | "diskfull" | "exited" | "forget" | "group" | "handover"
                | "nodes" | "prove" | "recover" | "roster" | "seed" | "status" | "switchover",
                _,
            ) => wrong_arity(&format!("duke|{sub}")),
            (_, _) => Frame::error(format!(
                "ERR unknown subcommand '{}'. Try DUKE EXTERNAL, FORGET, GROUP, HANDOVER, NODES, ROSTER, SEED, STATUS or SWITCHOVER.",
                shortened(words.text(1))
            )),
        }
    }

    /// `DUKE ROSTER generation version quorum id@ip:port …`: sets the list of Dukes. The version is one higher than
    /// that of the list from which it was derived.
    fn take_dukes(&mut self, words: Words<'_>) -> Frame {
        let numbers = [2, 3].map(|index| words.text(index).parse::<u64>().ok());
        let [Some(generation), Some(number)] = numbers else {
            return Frame::error("ERR generation and version must be numbers");
        };
        let (quorum, members) = match read_members(words, 4) {
            Ok(read) => read,
            Err(error) => return Frame::error(error),
        };
        self.offer_dukes(Version::of(generation, number, &members), members, quorum)
    }

    fn offer_dukes(&mut self, version: Version, members: Members, quorum: u32) -> Frame {
        let (id, memory) = (&self.durable.id, self.durable.memory);
        if !memory && !members.contains_key(id) {
            return Frame::error(format!(
                "ERR the member list does not contain this Duke, {id}"
            ));
        }
        if self.master_change.is_on() && self.master_change.candidacy().is_none() {
            return Frame::error(
                "EARLY a failover is in progress: send the member list again later",
            );
        }
        let id = id.clone();
        let (taken, unsaved) = self.durable.offer(|state| {
            let roster = &mut state.roster;
            roster.take(&id, memory, (version, members, quorum))
        });
        match taken {
            Ok(None) => unsaved.settle(),
            Ok(Some(epoch)) => {
                // Any votes for this Duke were cast under the previous roster.
                self.yield_to_another();
                self.take_roster(epoch, unsaved);
            }
            Err(refusal) => {
                unsaved.settle();
                return Frame::error(refusal.to_string());
            }
        }
        Frame::ok()
    }

    /// `DUKE NODES version ip:port …`: sets the list of data servers.
    fn take_nodes(&mut self, words: Words<'_>) -> Frame {
        let Ok(version) = words.text(2).parse() else {
            return Frame::error("ERR the version must be a number");
        };
        if words.len() > GROUP_MAX {
            return Frame::error("ERR too many nodes");
        }
        let mut nodes = BTreeSet::new();
        for index in 3..words.len() {
            let Ok(address) = words.text(index).parse() else {
                let word = shortened(words.text(index));
                return Frame::error(format!("ERR invalid node '{word}': expected <ip>:<port>"));
            };
            nodes.insert(address);
        }
        self.offer_nodes(version, nodes)
    }

    fn offer_nodes(&mut self, version: u64, nodes: BTreeSet<SocketAddr>) -> Frame {
        let known = self.durable.roster.nodes().clone();
        let taken = |state: &mut Durable| state.roster.take_nodes(version, nodes);
        let (taken, unsaved) = self.durable.offer(taken);
        match taken {
            Ok(false) => unsaved.settle(),
            Ok(true) => {
                self.sync_roster();
                self.persist(unsaved);
                self.announce_nodes(&known);
            }
            Err(known) => {
                unsaved.settle();
                return Frame::error(format!(
                    "STALE this Duke has version {known} of the list of data nodes"
                ));
            }
        }
        Frame::ok()
    }

    /// `DUKE FORGET id` or `DUKE FORGET ip:port`: creates the next version of the list, without this member or server.
    /// It must be sent to every Duke.
    fn forget(&mut self, words: Words<'_>) -> Frame {
        let roster = &self.durable.roster;
        let word = words.text(2);
        if let Ok(address) = word.parse() {
            let mut nodes = roster.nodes().clone();
            let next = roster.nodes_version().saturating_add(1);
            if nodes.remove(&address) {
                return self.offer_nodes(next, nodes);
            }
            return Frame::ok();
        }
        let (version, quorum) = (roster.version(), roster.quorum());
        let mut members = roster.members().clone();
        if members.remove(word).is_none() {
            return Frame::ok();
        }
        if members.is_empty() {
            return Frame::error("ERR cannot remove the only Duke of the group");
        }
        let next = version.number.saturating_add(1);
        let next = Version::of(version.generation, next, &members);
        self.offer_dukes(next, members, quorum)
    }

    /// `DUKE SEED generation ip port epoch quorum id@ip:port …`: bootstraps the group with this master and these Dukes.
    ///
    /// A higher generation and epoch replace the existing master and roster. Unlike `DUKE ROSTER`, this needs no
    /// majority of the previous members.
    fn take_seed(&mut self, words: Words<'_>) -> Frame {
        let generation = words.text(2).parse::<u64>().ok();
        let ip = words.text(3).parse::<IpAddr>().ok();
        let port = words.text(4).parse::<u16>().ok();
        let epoch = words.text(5).parse::<u64>().ok();
        let (Some(generation), Some(ip), Some(port), Some(epoch)) = (generation, ip, port, epoch)
        else {
            return Frame::error(
                "ERR write DUKE SEED <generation> <ip> <port> <epoch> <quorum> <id>@<ip>:<port> …",
            );
        };
        let (quorum, members) = match read_members(words, 6) {
            Ok(read) => read,
            Err(error) => return Frame::error(error),
        };
        let master = SocketAddr::new(ip, port);
        let durable = &self.durable;
        if !members.contains_key(&durable.id) {
            return Frame::error(format!(
                "ERR the member list does not contain this Duke, {}",
                durable.id
            ));
        }
        let roster = durable.roster.version();
        let known = durable.generation.max(roster.generation);
        if generation < known {
            return Frame::error(format!(
                "STALE generation {generation} is older than {known}"
            ));
        }
        if generation.max(epoch) > epoch::HIGHEST {
            // A higher number would leave no room for later elections or bootstraps.
            let highest = epoch::HIGHEST;
            return Frame::error(format!(
                "ERR generation and epoch must be at most {highest}"
            ));
        }
        let same_generation = generation == durable.generation && durable.memory;
        let same =
            same_generation && (durable.config_epoch, durable.master) == (epoch, Some(master));
        let is_told = roster.generation == generation && roster.number > 0;
        if same {
            if !is_told {
                // This Duke learned of the bootstrap from a peer's hello, and still lacks the roster.
                let begin = |state: &mut Durable| state.roster.begin(generation, members, quorum);
                let unsaved = self.durable.change(begin);
                self.take_roster(0, unsaved);
            }
            return Frame::ok();
        }
        let is_over = durable.memory && epoch <= durable.current_epoch;
        if same_generation || is_over {
            let current = durable.current_epoch;
            return Frame::error(format!(
                "STALE this group was seeded in generation {} and is in epoch {current}",
                durable.generation
            ));
        }
        let first = !self.durable.memory;
        let seed = |state: &mut Durable| state.seed((generation, epoch), members, quorum);
        let unsaved = self.durable.change(seed);
        self.history.forget();
        self.adopt(master, None, unsaved);
        self.peers
            .spread_roster(self.now, self.last_promotion.saved());
        if first {
            self.emit(Output::Control(Control::Ready(true)));
        }
        Frame::ok()
    }

    /// `DUKE RECOVER nonce`: returns this Duke's election state to a peer that has none.
    fn tell_past(&self, words: Words<'_>) -> Frame {
        let durable = &self.durable;
        let (ip, port) = address_words(durable.master);
        let roster = durable.roster.report(durable.current_epoch);
        let said = [
            words.text(2).to_owned(),
            yes_no(durable.memory).to_owned(),
            durable.generation.to_string(),
            durable.current_epoch.to_string(),
            durable.config_epoch.to_string(),
            durable.leader_epoch.to_string(),
            ip,
            port,
            roster.holds.to_string(),
            roster.in_force.to_string(),
        ];
        let caught_up = durable.caught_up.iter();
        let caught_up = caught_up.map(|(node, run_id)| format!("{run_id}@{node}"));
        let durability = self.master_settings().durability.as_str().to_owned();
        let witnesses = format!("{WITNESSES}={}", self.master_settings().witnesses);
        let history = self.history.record().map(|it| format!("history={it}"));
        let gate = durable.roster.gate().words_if_set();
        let all = said
            .into_iter()
            .chain(caught_up)
            .chain([durability, witnesses])
            .chain(gate.map(|(option, value)| format!("{option}={value}")))
            .chain(history);
        Frame::Array(all.map(Frame::bulk).collect())
    }

    /// `DUKE STATUS`: returns the full state, for the operator.
    fn status(&self) -> Frame {
        let durable = &self.durable;
        // Omit a master that could not be written to disk. A crash would lose it, so no client may be routed there.
        let known = !self.outbox.is_failing() || self.is_durable(self.last_promotion.saved());
        let (ip, port) = address_words(durable.master.filter(|_| known));
        let roster = &durable.roster;
        let settings = self.master_settings();
        let mut fields = Fields::new(self.now);
        fields.add("myid", &durable.id);
        fields.add("memory", yes_no(durable.memory));
        fields.add("generation", durable.generation);
        fields.add("current-epoch", durable.current_epoch);
        fields.add("config-epoch", durable.config_epoch);
        fields.add("leader-epoch", durable.leader_epoch);
        fields.add("master-ip", ip);
        fields.add("master-port", port);
        fields.add("flags", self.master_flags());
        fields.add("failover-state", self.master_change.word());
        let reason = self.reason();
        fields.add("awaits-request", u8::from(reason == AWAITS_REQUEST));
        fields.add("reason", reason);
        fields.add("roster", roster.version());
        fields.add("roster-in-force", yes_no(roster.is_in_force()));
        fields.add("nodes-version", roster.nodes_version());
        fields.add("quorum", roster.quorum());
        fields.add("passwords", self.passwords.fingerprint());
        if let Some(account) = self.account_of_master() {
            account.tell(&mut fields);
        }
        if let Some(bytes) = self.history.given_up() {
            fields.add("given-up-bytes", bytes);
        }
        for (option, value) in settings.pairs() {
            fields.add(option, value);
        }
        fields.add(Durability::OPTION, settings.durability.as_str());
        fields.add(WITNESSES, settings.witnesses);
        for (option, value) in roster.gate().words() {
            fields.add(option, value);
        }
        fields.add(HOSTNAMES, roster.hostnames());
        fields.add(
            "automatic-failover",
            yes_no(self.settings.automatic_failover),
        );
        if self.settings.tls.is_some() {
            fields.add(Encryption::OPTION, settings.encryption.as_str());
            fields.add("certificate", &self.certificate.path);
            fields.add("tls-auth-clients", &self.certificate.asks);
        }
        self.report_shard(&mut fields);
        let electors = roster.electors().keys().cloned().map(Frame::bulk);
        fields.add_frame("electors", Frame::Array(electors.collect()));
        if let Some((version, members)) = roster.former() {
            let row = |(id, address): (&String, &SocketAddr)| {
                row([id, &address.ip().to_string(), &address.port().to_string()])
            };
            fields.add("former-roster", version);
            let members = members.iter().map(row).collect();
            fields.add_frame("former-members", Frame::Array(members));
        }
        fields.add_frame("members", Frame::Array(self.member_rows()));
        fields.add_frame("nodes", Frame::Array(self.node_rows()));
        if self.settings.external_port.is_some() {
            fields.add_frame("external", Frame::Array(self.external_rows()));
        }
        fields.frame()
    }

    fn member_rows(&self) -> Vec<Frame> {
        let row = |(id, address): (&String, &SocketAddr)| {
            let peer = self.peers.get(id);
            let refusal = peer.and_then(|peer| peer.link.refusal.as_deref());
            let (state, memory) = match peer {
                None => ("self", Some(self.durable.memory)),
                Some(peer) if peer.link.up().is_some() && peer.down.is_none() => {
                    ("up", peer.memory)
                }
                Some(peer) => ("down", peer.memory),
            };
            let memory = memory.map_or("unknown", yes_no);
            row([
                id,
                &address.ip().to_string(),
                &address.port().to_string(),
                state,
                memory,
                refusal.unwrap_or_default(),
            ])
        };
        self.durable.roster.members().iter().map(row).collect()
    }

    fn node_rows(&self) -> Vec<Frame> {
        let row = |node: &crate::managed::node::Node| {
            let state = if node.is_known() && node.down.is_none() {
                "up"
            } else {
                "down"
            };
            let (role, host, port, link) = match &node.info.role {
                Role::Unknown => ("unknown", "", 0, ""),
                Role::Master => ("master", "", 0, ""),
                Role::Replica {
                    host,
                    port,
                    link_up,
                    ..
                } => {
                    let link = if *link_up { "up" } else { "down" };
                    ("replica", host.as_str(), *port, link)
                }
            };
            row([
                &node.address.ip().to_string(),
                &node.address.port().to_string(),
                state,
                role,
                host,
                &port.to_string(),
                link,
                &node.info.offset.to_string(),
                &node.info.run_id,
                node.link.refusal.as_deref().unwrap_or_default(),
                yes_no(self.is_caught_up(node)),
            ])
        };
        self.nodes
            .values()
            .filter(|node| self.durable.roster.nodes().contains(&node.address))
            .map(row)
            .collect()
    }
}

/// Parses the quorum at index `first`, and the Dukes that follow it.
fn read_members(words: Words<'_>, first: usize) -> Result<(u32, Members), String> {
    let quorum = words.text(first).parse::<u32>().ok();
    let Some(quorum) = quorum.filter(|quorum| *quorum > 0) else {
        return Err("ERR the quorum must be a positive number".to_owned());
    };
    if words.len() > GROUP_MAX {
        return Err("ERR too many Dukes".to_owned());
    }
    let mut members = Members::new();
    for index in first.saturating_add(1)..words.len() {
        let word = words.text(index);
        let read = word.split_once('@').and_then(|(id, address)| {
            let valid = id.len() == 40 && id.bytes().all(|byte| byte.is_ascii_hexdigit());
            Some((id, address.parse().ok().filter(|_| valid)?))
        });
        let Some((id, address)) = read else {
            let word = shortened(word);
            return Err(format!(
                "ERR invalid Duke '{word}': expected <id>@<ip>:<port>"
            ));
        };
        members.insert(id.to_owned(), address);
    }
    Ok((quorum, members))
}

fn address_words(address: Option<SocketAddr>) -> (String, String) {
    address.map_or_else(
        || (String::new(), "0".to_owned()),
        |address| (address.ip().to_string(), address.port().to_string()),
    )
}
