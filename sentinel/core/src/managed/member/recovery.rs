//! Recovers the election state of a Duke that starts without a state file, as every new pod does.
//!
//! Such a Duke does not know the current master or which epochs are used, so it must not vote. It sends `DUKE RECOVER`
//! to its peers until a majority of the roster has answered, or the only peer in a group of two. An answer counts only
//! if the peer has election state and holds the same roster, and one peer must know that this roster is committed.
//! Those Dukes overlap with every majority that has elected a leader, so their highest epoch covers all completed
//! elections.
//!
//! The Duke adopts that epoch, the newest master and the strictest durability settings. It then becomes ready, and
//! votes only in later epochs. If too few peers have election state, the operator must bootstrap the group.

use std::{net::SocketAddr, time::Duration};

use duke_resp::Frame;

use crate::{
    group::{ballot::epoch, gate::Gate, history::Record, roster::RosterReport},
    managed::{
        Managed,
        epoch::STEP,
        link::purpose::Purpose,
        settings::{CLIENT_PORTS, CONFIRMATIONS, Durability, MasterSettings, WITNESSES},
    },
    mutation::Mutant,
    output::{Control, Output},
};

/// The interval between `DUKE RECOVER` requests to each peer.
const RECOVERY_PERIOD: Duration = Duration::from_millis(250);

/// A peer's election state, from its reply to `DUKE RECOVER`.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct Recollection {
    pub(crate) generation: u64,
    pub(crate) current_epoch: u64,
    pub(crate) config_epoch: u64,
    pub(crate) leader_epoch: u64,
    pub(crate) master: Option<SocketAddr>,
    /// The peer's roster versions.
    pub(crate) roster: RosterReport,
    /// The server processes that the peer knows to have caught up.
    pub(crate) caught_up: Vec<(SocketAddr, String)>,
    /// Whether the durability is [bounded](Durability::Bounded). A new Duke's configuration file may not have that
    /// setting yet.
    pub(crate) is_bounded: bool,
    /// The number of [witnesses](MasterSettings::witnesses) that a failover needs, which the file may also lack.
    pub(crate) witnesses: u32,
    pub(crate) gate: Gate,
    /// The replication history as the peer knows it.
    pub(crate) history: Option<Record>,
}

impl Managed {
    /// Sends `DUKE RECOVER` to the peers that are due, while this Duke has no election state.
    pub(crate) fn recover(&mut self) {
        if self.durable.memory {
            return;
        }
        let nonce = self.nonce.to_string();

        let next = self.now.after(RECOVERY_PERIOD);
        for id in self.peers.take_recovery_turns(self.now, next) {
            self.ask_peer(&id, Purpose::Recovery, &["DUKE", "RECOVER", &nonce]);
        }
    }

    /// Handles a peer's reply to `DUKE RECOVER`.
    pub(crate) fn recollection(&mut self, id: &str, reply: &Frame) {
        let Some(items) = reply.as_array() else {
            return;
        };
        let text = |index: usize| {
            items
                .get(index)
                .and_then(Frame::as_text)
                .map(|text| String::from_utf8_lossy(text))
        };
        let number = |index: usize| text(index).and_then(|text| text.parse::<u64>().ok());
        if text(0).as_deref() != Some(self.nonce.to_string().as_str()) || self.durable.memory {
            return;
        }
        let memory = text(1).as_deref() == Some("yes");
        let master = text(6)
            .and_then(|ip| ip.parse().ok())
            .zip(text(7).and_then(|port| port.parse().ok()))
            .map(|(ip, port)| SocketAddr::new(ip, port));
        let process = |index: usize| {
            let word = text(index)?;
            let (run_id, node) = word.split_once('@')?;
            Some((node.parse().ok()?, run_id.to_owned()))
        };
        let named = |name: &str| {
            let mut words = (10..items.len()).filter_map(text);
            words.find_map(|word| Some(word.strip_prefix(name)?.strip_prefix('=')?.to_owned()))
        };
        let bounded = Durability::Bounded.as_str();
        let set = |gate: Gate, option| {
            named(option)
                .and_then(|it| gate.with(option, &it))
                .unwrap_or(gate)
        };
        let read = (|| {
            Some(Recollection {
                generation: number(2)?,
                current_epoch: number(3)?,
                config_epoch: number(4)?,
                leader_epoch: number(5)?,
                master,
                roster: RosterReport {
                    holds: text(8)?.parse().ok()?,
                    in_force: text(9)?.parse().ok()?,
                    epoch: 0,
                },
                caught_up: (10..items.len()).filter_map(process).collect(),
                is_bounded: (10..items.len())
                    .filter_map(text)
                    .any(|word| word == bounded),
                witnesses: named(WITNESSES).and_then(|it| it.parse().ok()).unwrap_or(0),
                gate: [CONFIRMATIONS, CLIENT_PORTS]
                    .into_iter()
                    .fold(Gate::default(), set),
                history: named("history").and_then(|word| Record::read(&word)),
            })
        })();

        if let Some(peer) = self.peers.get_mut(id) {
            peer.record_past(memory, read);
        }
        self.remember();
    }

    /// Completes the recovery once a majority, not counting this Duke, has replied with the same roster as this Duke's,
    /// and one of them knows that the roster is committed. In a group of two the other Duke is enough, because this one
    /// has never voted.
    fn remember(&mut self) {
        let roster = &self.durable.roster;
        let version = roster.version();
        let told: Vec<Recollection> = self
            .peers
            .values()
            .filter_map(|peer| peer.recollection.clone())
            .filter(|past| past.roster.holds == version)
            .collect();
        let others = roster.members().len().saturating_sub(1).max(1);
        let needed = if self.broken.is(Mutant::RecoverFromOne) {
            1
        } else {
            roster.majority().min(others)
        };
        if !told.iter().any(|past| past.roster.in_force == version) {
            return;
        }
        let told = epoch::reasonable(told, needed, STEP, |past| {
            (past.generation, past.current_epoch)
        });
        if told.len() >= needed {
            self.take_past(&told);
        }
    }

    /// Adopts the newest master, the highest epoch and the strictest settings from the replies.
    fn take_past(&mut self, told: &[Recollection]) {
        let Some(newest) = told
            .iter()
            .max_by_key(|past| (past.generation, past.config_epoch))
        else {
            return;
        };
        let highest = |of: fn(&Recollection) -> u64| told.iter().map(of).max().unwrap_or(0);
        let epoch = highest(|past| past.current_epoch).max(highest(|past| past.leader_epoch));
        let configured = (newest.generation, newest.config_epoch);
        let caught_up = told.iter().flat_map(|past| past.caught_up.iter().cloned());
        let own = self.master_settings();
        let is_bounded = told.iter().any(|past| past.is_bounded);
        let witnesses = told.iter().map(|past| past.witnesses).max().unwrap_or(0);
        let strictest = MasterSettings {
            durability: if is_bounded {
                Durability::Bounded
            } else {
                own.durability
            },
            witnesses: witnesses.max(own.witnesses),
            ..own
        };
        let gates = told.iter().map(|past| past.gate);
        let gate = gates.fold(self.durable.roster.gate(), Gate::or_stricter);
        let unsaved = self.durable.change(|state| {
            state.roster.set_gate(gate);
            state.recover(configured, epoch, caught_up);
            if is_bounded || witnesses > own.witnesses {
                state.override_settings(strictest);
            }
        });
        self.history.forget();
        if let Some(master) = newest.master {
            self.adopt(master, None, unsaved);
        } else {
            self.persist(unsaved);
        }
        let current = told
            .iter()
            .filter(|past| (past.generation, past.config_epoch) == configured);
        if let Some(record) = Record::best(current.filter_map(|past| past.history.as_ref())) {
            self.history.recall(record);
            self.persist_history();
        }
        self.emit(Output::Control(Control::Ready(true)));
    }
}
