//! The `SENTINEL` command: discovery for clients, failure reports and votes for other Dukes, and `FAILOVER` and `SET`
//! for the operator.
//!
//! Each subcommand requires the matching [`Right`]. Those that would change the membership, such as `MONITOR` and
//! `RESET`, do not exist in managed mode, where the operator owns it.

use std::net::{IpAddr, SocketAddr};

use duke_resp::Frame;

use crate::{
    group::{
        evidence::{Finding, GONE, answer},
        gate::Gate,
    },
    id::ClientId,
    managed::{
        Managed,
        address::Endpoint,
        durable::Durable,
        session::{Audience, Right},
        settings::{self, Durability, Encryption, HOSTNAMES, WITNESSES},
    },
    mutation::Mutant,
    session::report::quorum_reply,
    words::{Words, no_master, no_permission, shortened, unknown_sub, wrong_arity},
};

/// The subcommands that any client may use.
const OPEN: &[&str] = &[
    "ckquorum",
    "get-master-addr-by-name",
    "get-primary-addr-by-name",
    "master",
    "masters",
    "myid",
    "primaries",
    "primary",
    "replicas",
    "sentinels",
    "slaves",
];

/// The subcommands whose reply names the master.
const NAMING: &[&str] = &[
    "get-master-addr-by-name",
    "get-primary-addr-by-name",
    "master",
    "masters",
    "primaries",
    "primary",
];

/// The subcommands with which another Duke asks whether the master is down, and requests a vote.
const OPINION: &[&str] = &["is-master-down-by-addr", "is-primary-down-by-addr"];

/// Whether a subcommand leaves the durable state unchanged: discovery, or `is-master-down-by-addr` without a vote
/// request.
pub(super) fn only_looks(words: Words<'_>) -> bool {
    let wants_no_vote = finding_of(words.text(5)).is_some();
    words.is_among(1, OPEN) || (asks_opinion(words) && wants_no_vote)
}

/// The sender's own finding, from the word that takes the place of a candidate's ID. `None` for a vote request.
fn finding_of(word: &str) -> Option<Finding> {
    let (down, gone) = (word == "*", word == GONE);
    (down || gone).then_some(Finding { down, gone })
}

/// Whether the subcommand is `is-master-down-by-addr`, in either spelling.
pub(super) fn asks_opinion(words: Words<'_>) -> bool {
    words.is_among(1, OPINION)
}

/// Whether the subcommand's reply names the master.
pub(super) fn names_master(words: Words<'_>) -> bool {
    words.is_among(1, NAMING)
}

/// The reply to `get-master-addr-by-name`.
pub(crate) fn address_reply(master: Option<impl Into<Endpoint>>) -> Frame {
    match master.map(Into::into) {
        None => Frame::NullArray,
        Some(master) => Frame::Array(vec![
            Frame::bulk(master.host),
            Frame::bulk(master.port.to_string()),
        ]),
    }
}

impl Managed {
    pub(super) fn sentinel_command(&mut self, client: ClientId, words: Words<'_>) -> Frame {
        let sub = words.lower(1);
        let votes = asks_opinion(words);
        let known =
            votes || OPEN.contains(&sub.as_str()) || matches!(sub.as_str(), "failover" | "set");
        if !known {
            return unknown_sub(words);
        }
        let needed = match sub.as_str() {
            _ if votes => Right::Peer,
            "failover" | "set" => Right::Admin,
            _ => Right::Discover,
        };
        if self.right(client) < needed {
            return no_permission(&format!("sentinel|{sub}"));
        }
        let audience = self.audience(client);
        match (sub.as_str(), words.len()) {
            ("myid", 2) => Frame::bulk(self.durable.id.clone()),
            ("masters" | "primaries", 2) => {
                let report = |name: &String| self.report_master(name, audience);
                Frame::Array(self.settings.names().filter_map(report).collect())
            }
            ("get-master-addr-by-name" | "get-primary-addr-by-name", 3) => {
                self.master_address(audience, words)
            }
            ("is-master-down-by-addr" | "is-primary-down-by-addr", 6..=9) => {
                self.tell_opinion(client, words)
            }
            ("master" | "primary", 3) => self.named(words).unwrap_or_else(|| {
                self.report_master(words.text(2), audience)
                    .unwrap_or_else(no_master)
            }),
            ("replicas" | "slaves", 3) => self
                .named(words)
                .unwrap_or_else(|| Frame::Array(self.report_replicas(audience))),
            ("sentinels", 3) => self
                .named(words)
                .unwrap_or_else(|| Frame::Array(self.report_sentinels(audience))),
            ("ckquorum", 3) => self.named(words).unwrap_or_else(|| self.check_quorum()),
            ("failover", 3 | 4) => self
                .named(words)
                .unwrap_or_else(|| self.order_failover(words)),
            ("set", 5)
                if Gate::has_option(&words.lower(3)) && self.settings.group == words.text(2) =>
            {
                self.set_gate(&words.lower(3), words.text(4))
            }
            ("set", 5) if words.is(3, HOSTNAMES) && self.settings.group == words.text(2) => {
                self.set_hostnames(words.text(4))
            }
            ("set", 5..) => self.named(words).unwrap_or_else(|| self.set(words)),
            (_, _) => wrong_arity(&format!("sentinel|{sub}")),
        }
    }

    /// The error to return if the command has an unknown master name, or no master is known yet.
    fn named(&self, words: Words<'_>) -> Option<Frame> {
        let known = self.settings.names().any(|name| name == words.text(2))
            && self.durable.master.is_some();
        (!known).then(no_master)
    }

    /// The master's address, or null while there is none that clients could use.
    fn master_address(&self, audience: Audience, words: Words<'_>) -> Frame {
        let ours = self.settings.names().any(|name| name == words.text(2));
        let master = self.usable_master().filter(|_| ours);
        address_reply(master.and_then(|master| self.announced(audience, master)))
    }

    /// `is-master-down-by-addr ip port epoch id [generation roster [nominee]]`: returns this Duke's finding about the
    /// master, and its vote if one is requested.
    fn tell_opinion(&mut self, client: ClientId, words: Words<'_>) -> Frame {
        let (port, epoch) = (words.text(3).parse::<u16>(), words.text(4).parse::<u64>());
        let (Ok(port), Ok(epoch)) = (port, epoch) else {
            return Frame::error("ERR value is not an integer or out of range");
        };
        let address = words
            .text(2)
            .parse::<IpAddr>()
            .map(|ip| SocketAddr::new(ip, port));
        let same = address.is_ok() && self.durable.master == address.ok();
        // A request without a generation may come from an older one, so it gets no vote.
        let current = words.text(6).parse::<u64>().ok() == Some(self.durable.generation);
        let roster = words.text(7).parse().unwrap_or_default();
        let candidate = words.text(5).to_owned();
        let asks = finding_of(&candidate);
        if let Some(finding) = asks
            && same
            && let Some(id) = self.session(client).peer.clone()
        {
            self.asked_opinion(&id, finding);
        }
        let vote = if asks.is_some() {
            ("*".to_owned(), 0)
        } else if !self.is_writing() {
            // The last vote may never reach the disk, so it must not be reported.
            ("*".to_owned(), 0)
        } else if (same && current) || self.broken.is(Mutant::VoteWithoutMemory) {
            self.vote(epoch, &candidate, roster, words.text(8).parse().ok())
        } else {
            ("*".to_owned(), self.durable.leader_epoch)
        };
        let finding = Some(self.finding()).filter(|_| same).unwrap_or_default();
        answer(finding, vote)
    }

    /// `SENTINEL CKQUORUM`: whether enough Dukes are available for a failover.
    fn check_quorum(&self) -> Frame {
        let roster = &self.durable.roster;
        let needed = usize::try_from(roster.quorum()).unwrap_or(usize::MAX);
        quorum_reply(self.usable_dukes(), needed, roster.majority(), None, &[])
    }

    /// `SENTINEL SET name option value …`. Options are applied from left to right, up to the first invalid one.
    fn set(&mut self, words: Words<'_>) -> Frame {
        let mut index = 3;
        while index < words.len() {
            let option = words.lower(index);
            let next = index.saturating_add(1);
            let value = words.text(next);
            let unknown = || {
                let option = shortened(words.text(index));
                Frame::error(format!(
                    "ERR Unknown option or number of arguments for SENTINEL SET '{option}'"
                ))
            };
            let invalid = || {
                let value = shortened(value);
                Frame::error(format!(
                    "ERR Invalid argument '{value}' for SENTINEL SET '{option}'"
                ))
            };
            if next >= words.len() {
                return unknown();
            }
            let unsaved = if option == "quorum" {
                match value.parse::<u32>() {
                    Ok(quorum) if quorum > 0 => {
                        let set = |state: &mut Durable| state.roster.set_quorum(quorum);
                        self.durable.change(set)
                    }
                    Ok(_) | Err(_) => return invalid(),
                }
            } else {
                let mut settings = self.master_settings();
                let is_number = settings.pairs().iter().any(|(name, _)| *name == option);
                let encrypts = option == Encryption::OPTION && self.settings.tls.is_some();
                let is_promise = [Durability::OPTION, WITNESSES].contains(&option.as_str());
                if !is_number && !encrypts && !is_promise {
                    return unknown();
                }
                if settings::set(&mut settings, &option, value).is_err() {
                    return invalid();
                }
                self.durable
                    .change(|state| state.override_settings(settings))
            };
            self.persist(unsaved);
            self.publish_master("+set", &format!("{option} {value}"));
            index = index.saturating_add(2);
        }
        Frame::ok()
    }
}
