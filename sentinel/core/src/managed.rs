//! Duke's engine in managed mode: it monitors one master and its replicas, and elects a leader to replace a master that
//! has failed. The operator supplies the list of Dukes (the roster) and of data servers (nodes). Nothing is discovered.
//!
//! The engine performs no I/O and reads no clock. Its driver passes in events and the time, and polls for outputs, so
//! the simulator runs the same code as production. Outputs that others rely on, such as a vote, or the reply that sends
//! a client to a new master, are held back until the state behind them has been written.
//!
//! This file holds the state, dispatches inputs and computes the next deadline. The decisions are in the submodules,
//! and in [`crate::group`] where standalone mode shares them. [`Managed::advance`] runs them in order. A failover
//! passes through:
//!
//! - [`liveness`], which detects that the master is down and asks the other Dukes to confirm it;
//! - [`election`], which elects one Duke as the leader of a new epoch;
//! - [`failover`], which selects and promotes a replica, and repoints the other servers;
//! - [`member`], whose hello messages announce the new master to the other Dukes.
//!
//! The submodules share these terms:
//!
//! | Term | Meaning |
//! |---|---|
//! | Agent | The process that supervises a data server in its pod, and reports on it to the Dukes |
//! | Generation | The number of times the operator has bootstrapped the group. Masters are ordered by generation, then epoch |
//! | Election state | The epochs, last vote and master. A Duke that lacks it (`memory` is false) must recover it before voting |
//! | History, position | A replication ID; the point at which a server's data ends along the group's successive IDs |
//! | Set aside | Detached from its master by an elected leader, so that it confirms no more writes: see [`crate::info::aside`] |
//! | Witness | A server that still has every write that it confirmed. Failovers need `witnesses` of them; 0 disables this |

pub(crate) mod address;
mod command;
mod directory;
pub(crate) mod durable;
mod election;
mod epoch;
mod event;
mod external;
mod failover;
mod gate;
mod hostnames;
mod link;
mod liveness;
mod member;
mod node;
mod reason;
mod session;
pub mod settings;
mod shard;
#[cfg(test)]
mod tests;
pub(crate) mod view;

use std::{
    collections::{BTreeMap, BTreeSet},
    net::SocketAddr,
};

use rand::{RngExt as _, SeedableRng as _, rngs::ChaCha8Rng};

use self::{
    directory::Directory,
    durable::Durable,
    failover::{account::Accounts, last_copy::LastCopy},
    link::{Owner, Passwords, links},
    member::Peers,
    node::{Node, Nodes},
    session::{Audience, Session, stranger::Strangers},
    settings::{MasterSettings, Settings},
    shard::Shard,
    view::metrics::Tally,
};
use crate::{
    group::{
        ballot::Ballot,
        choice::GroupView,
        evidence::Agreement,
        history::History,
        last_promotion::LastPromotion,
        ledger::{Ledger, Unsaved},
        master_change::MasterChange,
        observed_state::MasterRole,
    },
    id::ClientId,
    input::{ClientInput, DiskInput, ErrandInput, Input, LinkInput},
    link::{Lapse, Links, STALL},
    mutation::Broken,
    outbox::Outbox,
    output::{Control, Output},
    secret::Secrets,
    time::{Time, earliest, millis},
};

/// The TLS settings that the driver has loaded, for `DUKE STATUS`. Empty without TLS.
#[derive(Debug, Default)]
struct Presented {
    /// The path of the certificate file.
    path: String,
    /// The value of `tls-auth-clients`.
    asks: String,
}

/// One Duke in managed mode.
///
/// Only this file assigns these fields. The submodules read them, and change them through the methods of their types.
#[derive(Debug)]
pub(crate) struct Managed {
    settings: Settings,
    passwords: Passwords,
    durable: Ledger<Durable>,
    now: Time,
    nodes: Nodes,
    peers: Peers,
    sessions: BTreeMap<ClientId, Session>,
    master_change: MasterChange<SocketAddr>,
    ballot: Ballot,
    last_promotion: LastPromotion<SocketAddr>,
    /// Whether the current master still has its role, has stepped down for a switchover, or has lost the role.
    master_role: MasterRole,
    history: History,
    agreement: Agreement,
    accounts: Accounts,
    last_copy: LastCopy,
    directory: Directory,
    /// Set in Cluster mode.
    pub(crate) shard: Option<Shard>,
    /// Whether outgoing connections use TLS.
    encrypts: bool,
    certificate: Presented,
    /// The nonce of this process's `DUKE RECOVER` requests. Replies with another nonce are ignored.
    nonce: u64,
    /// Counters for the metrics. No decision depends on them.
    tally: Tally,
    strangers: Strangers,
    links: Links<Owner>,
    rng: ChaCha8Rng,
    /// A separate generator, so that an unauthenticated client cannot influence election timing by requesting nonces.
    nonces: ChaCha8Rng,
    outbox: Outbox,
    started: Time,
    /// The next deadline, as computed by the last [`Managed::advance`].
    due: Option<Time>,
    pub(crate) broken: Broken,
}

impl Managed {
    /// Starts a Duke at `now`. `kept` is the content of its state file, if it has one.
    pub(crate) fn new(
        settings: Settings,
        secrets: Secrets,
        kept: Option<Durable>,
        seed: u64,
        now: Time,
    ) -> Self {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let mut nonces = ChaCha8Rng::seed_from_u64(seed);
        nonces.set_stream(1);
        let mut durable = Ledger::new(kept.unwrap_or_default());
        let named = durable
            .id
            .is_empty()
            .then(|| durable.change(|state| state.name(rng.random(), rng.random())));
        let nonce = rng.random();
        let mut engine = Self {
            settings,
            passwords: Passwords::new(secrets),
            durable,
            now,
            nodes: Nodes::default(),
            peers: Peers::default(),
            sessions: BTreeMap::new(),
            master_change: MasterChange::default(),
            ballot: Ballot::default(),
            last_promotion: LastPromotion::new(now),
            accounts: Accounts::default(),
            last_copy: LastCopy::default(),
            directory: Directory::default(),
            shard: None,
            encrypts: false,
            certificate: Presented::default(),
            master_role: MasterRole::default(),
            history: History::default(),
            agreement: Agreement::default(),

            nonce,
            tally: Tally::default(),
            strangers: Strangers::default(),
            links: Links::new(),
            rng,
            nonces,
            outbox: Outbox::default(),
            started: now,
            due: None,
            broken: Broken::default(),
        };
        if let Some(record) = &engine.durable.history {
            engine.history.recall(record);
        }
        if let Some(unsaved) = named {
            engine.persist(unsaved);
        }
        engine.sync_roster();
        engine.emit(Output::Control(Control::Ready(engine.durable.memory)));
        engine.advance();
        engine.shard = engine.settings.cluster.then(Shard::default);
        engine
    }

    /// Handles one input.
    pub(crate) fn handle(&mut self, now: Time, input: Input) {
        self.pass(now);
        let is_idle = self.take(input);
        // Skip the decisions if the input changed nothing and no deadline has passed.
        if !is_idle || self.due.is_some_and(|due| now >= due) {
            self.advance();
        }
    }

    /// Dispatches one input. Returns `true` if it cannot affect any decision.
    fn take(&mut self, input: Input) -> bool {
        match input {
            Input::Client(client, input) => return self.client_input(client, input),
            Input::Link(link, LinkInput::Replied { request, reply }) => {
                return self.replied(link, request, &reply);
            }
            Input::Disk(DiskInput::Failed(_)) => self.persist_failed(),
            Input::Disk(DiskInput::Persisted(sequence)) => self.outbox.acknowledge(sequence),
            Input::Errand(ErrandInput::CertificatesRead { path, asks }) => {
                self.certificate = Presented { path, asks };
            }
            Input::Errand(ErrandInput::HandshakeFailed { from, error }) => {
                self.strangers.fail_to_shake_hands(self.now, from, &error);
                return true;
            }
            Input::Errand(ErrandInput::SecretsChanged(secrets)) => {
                self.passwords.change(self.now, *secrets);
            }
            Input::Link(link, LinkInput::Down(error)) => self.link_down(link, error),
            Input::Link(link, LinkInput::Up) => self.link_up(link),
            // Managed mode runs no scripts, resolves no names, reads no ACL file and subscribes to no channel. It takes
            // its own address from the roster.
            Input::Errand(_) | Input::Link(_, LinkInput::Local(_) | LinkInput::Published(_)) => {}
        }
        false
    }

    /// Handles an event of a client connection. Returns `true` if it cannot affect any decision.
    fn client_input(&mut self, client: ClientId, input: ClientInput) -> bool {
        match input {
            ClientInput::Asked(words) => return self.asked(client, &words),
            ClientInput::Joined(address) => self.join(client, address, Audience::PLAIN),
            ClientInput::JoinedAs(address, _) | ClientInput::JoinedSecurely(address) => {
                self.join(client, address, Audience::TLS);
            }
            ClientInput::JoinedExternally { address, secured } => {
                self.join(client, address, Audience::external(secured));
            }
            ClientInput::Left => {
                self.sessions.remove(&client);
                self.outbox.forget(client);
            }
            // Idle clients are never disconnected, because the kernel detects dead peers. Managed mode does not report
            // a count of commands either.
            ClientInput::Quiet | ClientInput::Served { .. } => {}
        }
        false
    }

    fn join(&mut self, client: ClientId, address: SocketAddr, audience: Audience) {
        // As in Redis, a client that connected before a password was required stays authenticated.
        let is_admitted = !self.passwords.are_asked_of_clients();
        let session = Session::new(client, address, audience, is_admitted);
        self.sessions.insert(client, session);
        self.trust(client);
    }

    /// Advances the time, and runs everything that is due.
    pub(crate) fn tick(&mut self, now: Time) {
        self.pass(now);
        self.advance();
    }

    /// Returns the next output that does not have to wait for the disk.
    pub(crate) fn poll(&mut self) -> Option<Output> {
        self.outbox.next()
    }

    pub(crate) fn outbox(&self) -> &Outbox {
        &self.outbox
    }

    pub(crate) fn forget_clients(&mut self, clients: &BTreeSet<ClientId>) {
        self.outbox.forget_all(clients);
    }

    /// When [`Managed::tick`] must be called at the latest.
    pub(crate) fn deadline(&self) -> Option<Time> {
        self.due
    }

    /// The earliest deadline of all timers.
    fn next_due(&self) -> Option<Time> {
        let patience = self.patience();
        let nodes = self
            .nodes
            .values()
            .filter_map(|node| node.deadline(patience));
        let (memory, consults) = (self.durable.memory, self.wants_opinions());
        let peers = self
            .peers
            .values()
            .filter_map(|peer| peer.deadline(patience.down_after, memory, consults));
        let own = [
            self.host_probe_deadline(),
            self.candidacy_deadline(),
            self.master_change.deadline(),
            self.handover_expiry(),
            // An overdue disconnect of the old master's clients waits for that server's reply, not for a timer.
            self.last_promotion
                .cut()
                .map(|cut| cut.until)
                .filter(|until| *until > self.now),
            self.vacant_from().filter(|from| *from > self.now),
        ];
        earliest([nodes.min(), peers.min(), earliest(own)])
    }

    fn pass(&mut self, now: Time) {
        let lapse = Lapse::since(self.now, self.deadline(), now);
        self.now = now;
        if lapse.late.is_zero() {
            return;
        }
        // With a short `down-after-milliseconds`, even a brief stall of this process could look like a peer's silence.
        let tenth = self.master_settings().down_after.checked_div(10);
        if lapse.late > STALL.min(tenth.unwrap_or(STALL)) {
            for link in links(&mut self.nodes, &mut self.peers) {
                link.forgive(now, lapse);
            }
        }
        if lapse.late > STALL {
            tracing::warn!(
                late_ms = millis(lapse.late),
                "this process was stalled; check its CPU limit"
            );
            self.tally.count_stall();
            self.ballot.forgive(now, lapse);
            // A `REPLICAOF` that was queued behind a disk write during the stall may be outdated by now.
            self.withdraw_pointing();
        }
    }

    /// Runs every step that is due. Observations come before the decisions that depend on them.
    fn advance(&mut self) {
        let encrypts = self.encrypts_links();
        if std::mem::replace(&mut self.encrypts, encrypts) != encrypts {
            self.reconnect_all(encrypts);
        }
        self.tend_links();
        self.probe_host();
        self.judge();
        self.consult();
        self.recover();
        self.save_last_copy();
        self.elect();
        self.fail_over();
        self.repoint();
        self.cut_again();
        // This follows every step that sends `INFO` for its own reasons: of two simultaneous requests, only the second
        // one's reply would count.
        self.refresh_info();
        self.send_hellos();
        self.publish_directory();
        self.due = self.next_due();
    }

    // --- shared by the submodules ---

    /// Applies `act` to the master change with the current view of the group, and executes the resulting steps. Returns
    /// `false` if there were none.
    fn decide(
        &mut self,
        act: impl FnOnce(&mut MasterChange<SocketAddr>, Time, &GroupView<'_, SocketAddr>),
    ) -> bool {
        let mut master_change = std::mem::take(&mut self.master_change);
        if let Some(master) = self.durable.master {
            act(&mut master_change, self.now, &self.group_view(master));
        }
        self.master_change = master_change;
        self.carry_out()
    }

    fn session(&mut self, client: ClientId) -> &mut Session {
        let address = SocketAddr::from(([0, 0, 0, 0], 0));
        let unknown = || Session::new(client, address, Audience::PLAIN, false);
        self.sessions.entry(client).or_insert_with(unknown)
    }

    /// The master's node, if there is a master.
    fn master(&self) -> Option<&Node> {
        self.nodes.get(&self.durable.master?)
    }

    /// The active settings: those from `SENTINEL SET` if there are any, otherwise those from the configuration file.
    #[must_use]
    pub(crate) fn master_settings(&self) -> MasterSettings {
        self.durable.settings.unwrap_or(self.settings.master)
    }

    /// Queues an output that leaves only when all state persisted so far is durable.
    pub(crate) fn emit(&mut self, output: Output) {
        self.outbox.hold(output);
    }

    /// Queues an output that need not wait for the disk. It still follows earlier outputs on its connection.
    pub(crate) fn tell(&mut self, output: Output) {
        self.outbox.free(output);
    }

    /// Queues an output ahead of everything that waits for the disk, even on the same connection.
    pub(crate) fn overtake(&mut self, output: Output) {
        self.outbox.overtake(output);
    }

    /// Writes the changed state. Outputs emitted from now on wait for this write. Returns its sequence number.
    pub(crate) fn persist(&mut self, unsaved: Unsaved) -> u64 {
        unsaved.settle();
        let state = self.state_with_history();
        self.outbox.persist(state)
    }

    /// Writes the replication history in the background. No output waits for this write, so a Duke with a failing disk
    /// can still repoint replicas.
    fn persist_history(&mut self) {
        let state = self.state_with_history();
        self.outbox.persist_in_background(state);
    }

    /// Serialises the state. Every write includes the history, so that the stored history always belongs to the stored
    /// master.
    fn state_with_history(&mut self) -> String {
        let history = self.history.record();
        self.durable.note(|state| state.record_history(history));
        self.durable.print(&self.settings.group)
    }

    /// Whether the state must survive a power loss, because this Duke could not safely recover it as a new member.
    ///
    /// Recovery needs a majority among the other Dukes, and therefore at least three members. With witnesses, confirmed
    /// writes must survive the loss of all machines. Only the state files then show which server was master and which
    /// ones had caught up.
    pub(crate) fn needs_sync(&self) -> bool {
        let can_recover = self.durable.memory && self.durable.roster.members().len() >= 3;
        !can_recover || self.master_settings().witnesses > 0
    }

    /// Whether all writes of the state up to this sequence number have completed.
    pub(crate) fn is_durable(&self, sequence: u64) -> bool {
        self.outbox.is_durable(sequence)
    }
}
